/* For the tests, by LD_PRELOAD: a process that is killed at its DIE_AT-th step, which is a request, a message, a wait, a lock or a new name. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/socket.h>

static int step(void)
{
  static int steps;
  if (++steps == atoi(getenv("DIE_AT")))
    raise(SIGKILL);
  return 0;
}

#define STEP(type, name, parameters, arguments)                                                                        \
  type name parameters                                                                                                 \
  {                                                                                                                    \
    step();                                                                                                            \
    return ((type(*) parameters)dlsym(RTLD_NEXT, #name))arguments;                                                     \
  }

STEP(ssize_t, send, (int fd, const void *bytes, size_t size, int flags), (fd, bytes, size, flags))
STEP(int, poll, (struct pollfd * fds, nfds_t count, int timeout), (fds, count, timeout))
STEP(int, flock, (int fd, int operation), (fd, operation))
STEP(int, rename, (const char *from, const char *to), (from, to))
