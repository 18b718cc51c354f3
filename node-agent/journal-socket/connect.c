/*
 * holdfast-journal: executes a program with a socket to systemd's journal, so that it can log structured fields.
 *
 * The journal accepts fields only as datagrams. Node cannot open a Unix datagram socket, but can write to an inherited
 * one. The socket is passed as in sd_listen_fds(3), so OpenFile= of systemd 253 can replace this program. If there is
 * no journal, the program runs without the socket and still has its standard error.
 */
#define _GNU_SOURCE

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* Tests override the path. */
#ifndef JOURNAL_SOCKET
#define JOURNAL_SOCKET "/run/systemd/journal/socket"
#endif

enum { FIRST_PASSED = 3 }; /* SD_LISTEN_FDS_START */

enum { EXIT_USAGE = 64, EXIT_NOT_STARTED = 203 }; /* same as `holdfast`; systemd's EXIT_EXEC */

/* Passes a connected socket as descriptor 3, named "journal". Does nothing if there is no journal. */
static void pass_journal(void)
{
  const struct sockaddr_un journal = {.sun_family = AF_UNIX, .sun_path = JOURNAL_SOCKET};
  /* non-blocking: a stuck journal must not block the writer */
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd == -1 || connect(fd, (const struct sockaddr *)&journal, sizeof journal) == -1)
    return;
  if ((fd == FIRST_PASSED ? fcntl(fd, F_SETFD, 0) : dup2(fd, FIRST_PASSED)) == -1)
    return;
  char self[16];
  snprintf(self, sizeof self, "%d", (int)getpid());
  setenv("LISTEN_FDS", "1", 1);
  setenv("LISTEN_FDNAMES", "journal", 1);
  setenv("LISTEN_PID", self, 1);
}

int main(int argc, char **argv)
{
  if (argc < 2 || argv[1][0] != '/') {
    fprintf(stderr, "usage: holdfast-journal /PATH/OF/PROGRAM [ARGUMENT...]\n");
    return EXIT_USAGE;
  }
  /* if the caller passes sockets itself, descriptor 3 is taken */
  if (getenv("LISTEN_FDS") == NULL)
    pass_journal();
  execv(argv[1], argv + 1);
  fprintf(stderr, "<3>holdfast-journal: cannot start %s: %s\n", argv[1], strerror(errno));
  return EXIT_NOT_STARTED;
}
