"""An application on an NFS mount: nfs-client.py writer|contender FILE. In Python, which nfs-common depends on.

The writer opens and locks the file once, then writes numbered records with fsync. The contender requests the same lock
repeatedly. Each prints a line "MONOTONIC_MS OUTCOME" for every attempt. Any other error ends the program.
"""
import fcntl
import itertools
import os
import sys
import time


def report(outcome):
    print(round(time.monotonic() * 1000), outcome, flush=True)


def lock(file):
    fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def writer(path):
    file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
    lock(file)
    for number in itertools.count(1):
        os.write(file, b"%d\n" % number)
        os.fsync(file)
        report("acknowledged")
        time.sleep(0.2)


def contender(path):
    file = os.open(path, os.O_WRONLY)
    while True:
        try:
            lock(file)
            report("granted")
        except BlockingIOError:
            report("refused")
        time.sleep(0.5)


{"writer": writer, "contender": contender}[sys.argv[1]](sys.argv[2])
