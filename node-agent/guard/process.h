/* Signals processes and their descendants by pidfd, so that a reused PID is never signalled. */
#pragma once

#include "basics.h"

/* A pidfd, or negative. */
int process_open(pid_t pid);
/* False if the process has been reaped. */
bool process_signal(int pidfd, int signal);
/* SIGKILLs all descendants of the process that `pid` and `pidfd` name, in any cgroup. False if none was alive. */
bool descendants_kill(pid_t pid, int pidfd);
/* For a child of the guard that waits for other processes, which its real-time priority could starve. */
void leave_real_time(void);
