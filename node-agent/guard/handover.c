/*
 * Taking over from the guard that runs (--replace), of any other build, also the first release: so an upgrade reaches a node that runs
 * something. Leases, holdings, promises, notes, the incarnation and the watchdog pass over; services and addresses are not touched.
 *
 * The steps. Up to the fifth this process may end at any point, and the old guard goes on:
 *   1. It does whatever may fail or take time: memory, priority, sockets (main.c).
 *   2. `hello 1` makes it the agent's connection. The old guard ends the agent, which finds a guard again when it starts, and takes changes from
 *      nobody else. Should a group fire from now on, the old guard kills this process as well.
 *   3. It reads what the old guard knows, and does it here as if an agent had requested it. It gives up on a line that it does not understand,
 *      and where a group has fired or is about to.
 *   4. It shares the watchdog's descriptor, so that the device never closes; the old guard goes on petting.
 *   5. It tells the service manager of the new main process.
 *   6. It kills the old guard. Both know the same instants, and nobody could have changed one since step 2. Should this process end now, that is
 *      as when any guard is lost: addresses end with their lifetime, a watchdog resets, the agent stops the rest.
 *   7. It takes the lock, listens, and goes on.
 */
#include "handover.h"

#include "address.h"
#include "daemon.h"
#include "process.h"
#include "protocol.h"
#include "reset.h"
#include "state.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum {
  ANSWER_MS = 2000,
  MARGIN_MS = 250, /* no group fires for so long: the old guard would end this process, and has to be gone by then */
  END_MS = 200,
};

static struct {
  int socket, pidfd;
  pid_t pid;
  size_t used, read;
  char text[LINE_BYTES * 2];
} old = {.socket = -1, .pidfd = -1};

/* NOTIFY_SOCKET is there when this runs in the guard's unit, and not when the agent starts it. */
static bool tell_service_manager(const char *news)
{
  const char *path = getenv("NOTIFY_SOCKET");
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  if (path == NULL || strlen(path) >= sizeof address.sun_path)
    return true;
  strcpy(address.sun_path, path);
  if (path[0] == '@')
    address.sun_path[0] = '\0';
  int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
  bool told = sendto(fd, news, strlen(news), MSG_NOSIGNAL, (struct sockaddr *)&address, size) >= 0;
  close(fd);
  return told;
}

/* The old guard goes on: nothing has been done to it. The agent reads why in the status of the unit. */
_Noreturn static void give_up(const char *format, ...) __attribute__((format(printf, 1, 2)));

_Noreturn static void give_up(const char *format, ...)
{
  char news[LINE_BYTES * 2] = "STATUS=";
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(news + 7, sizeof news - 7, format, arguments);
  va_end(arguments);
  tell_service_manager(news);
  die(1, "the guard that runs goes on: %s", news + 7);
}

/* The next line of an answer, or NULL. */
static char *line_or_none(void)
{
  for (;;) {
    char *line = old.text + old.read, *end = memchr(line, '\n', old.used - old.read);
    if (end != NULL) {
      *end = '\0';
      old.read = (size_t)(end + 1 - old.text);
      return line;
    }
    old.used -= old.read;
    memmove(old.text, line, old.used);
    old.read = 0;
    ssize_t got = recv(old.socket, old.text + old.used, sizeof old.text - old.used, 0);
    if (got <= 0)
      return NULL;
    old.used += (size_t)got;
  }
}

static char *next_line(void)
{
  char *line = line_or_none();
  if (line == NULL)
    give_up("it did not answer");
  return line;
}

static void request(const char *text)
{
  char line[32];
  int length = snprintf(line, sizeof line, "%s\n", text);
  send(old.socket, line, (size_t)length, MSG_NOSIGNAL); /* what fails has no answer */
}

static char *ask(const char *text)
{
  request(text);
  return next_line();
}

static void wait_for_its_end(void)
{
  struct pollfd ended = {.fd = old.pidfd, .events = POLLIN};
  poll(&ended, 1, END_MS);
}

enum predecessor predecessor_find(void)
{
  const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "guard.sock"};
  const struct timeval patience = {.tv_sec = ANSWER_MS / 1000};
  struct ucred peer;
  socklen_t length = sizeof peer;
  old.socket = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (old.socket < 0 || connect(old.socket, (const struct sockaddr *)&address, sizeof address) < 0) {
    close(old.socket);
    return PREDECESSOR_NONE;
  }
  setsockopt(old.socket, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  /* Held before it is asked for anything: an answer proves that this process, and no later one of its number, is the guard. */
  if (getsockopt(old.socket, SOL_SOCKET, SO_PEERCRED, &peer, &length) == 0 && peer.pid > 0)
    old.pidfd = process_open(peer.pid);
  if (old.pidfd < 0)
    give_up("its process cannot be held by a pidfd");
  old.pid = peer.pid;
  request("build");
  const char *build = line_or_none();
  if (build != NULL)
    return strcmp(build, "ok " GUARD_BUILD) == 0 ? PREDECESSOR_SAME : PREDECESSOR_OTHER;
  /* It is ending; the lock tells whether it has. */
  wait_for_its_end();
  return PREDECESSOR_NONE;
}

static void repeat(const char *line)
{
  char request[LINE_BYTES];
  snprintf(request, sizeof request, "%s", line); /* it is taken apart */
  const char *answer = request_repeat(request);
  if (strncmp(answer, "ok", 2) != 0)
    give_up("of what it knows, \"%s\" cannot be taken over: %s", line, answer);
}

/* One line of what the old guard knows, as `state` or `handover` has it: most are the requests that it had. */
static void take(char *line)
{
  char repeated[LINE_BYTES], name[NAME_BYTES], state[8], voters[VOTERS_BYTES];
  long long epoch, deadline_ms, fire_at_ms, renewed_ms, renewed_fire_ms;
  if (strcmp(line, "incarnation -") == 0)
    return;
  int fields = sscanf(line, "group %63s %lld %lld %lld %7s %1099s %lld %lld", name, &epoch, &deadline_ms, &fire_at_ms, state, voters,
                      &renewed_ms, &renewed_fire_ms);
  if (fields < 6) {
    repeat(line);
    return;
  }
  if (strcmp(state, "armed") != 0)
    give_up("the group %s has fired there, and its agent has not closed that yet", name); // mutant: handover/fired
  const bool rests = fields == 8; /* paused: its lease may have run out long ago */
  snprintf(repeated, sizeof repeated, "arm %s %lld %lld %lld %s", name, epoch, rests ? renewed_ms : deadline_ms,
           rests ? renewed_fire_ms : fire_at_ms, voters);
  repeat(repeated);
  snprintf(repeated, sizeof repeated, "rest %s %lld %lld %lld", name, epoch, deadline_ms, fire_at_ms);
  if (rests)
    repeat(repeated);
}

/* What the old guard has seen for itself and does not tell: takes the safe case for it. */
static void complete(void)
{
  for (struct group *g = groups; g < groups + MAX_GROUPS; g++) {
    if (g->state == GROUP_FREE)
      continue;
    for (struct holding *h = g->holdings; h < g->holdings + g->holding_count; h++) {
      if (h->kind == HOLDING_MOUNT)
        h->mounted.seen = true;
      if (h->kind == HOLDING_VIP && h->vip.ifindex == 0)
        give_up("it may know the interface %s by another name", h->vip.ifname);
    }
  }
}

void take_over(void)
{
  char *line = ask("hello 1"); // mutant: handover/nobody-else
  if (strncmp(line, "ok ", 3) != 0)
    give_up("it says: %s", line);
  for (line = ask("state"); strcmp(line, "end") != 0; line = next_line())
    take(line);
  const char *problem = reset_take(ask("reset"), old.pid, old.pidfd);
  if (problem != NULL)
    give_up("%s", problem);
  /* The first release does not know this request, and has nothing to tell by it. */
  line = ask("handover"); // mutant: handover/whole
  for (; strcmp(line, "end") != 0 && strcmp(line, "error syntax malformed request") != 0; line = next_line())
    take(line);
  complete();

  const int64_t now = boot_ms();
  for (const struct group *g = groups; g < groups + MAX_GROUPS; g++)
    if (g->state != GROUP_FREE && now + MARGIN_MS >= g->fire_at_ms)
      give_up("the lease of %s is about to end", g->name);
  char news[40];
  snprintf(news, sizeof news, "MAINPID=%d\nSTATUS=", getpid());
  if (!tell_service_manager(news))
    give_up("the service manager cannot be told of another one: %s", strerror(errno));
  process_signal(old.pidfd, SIGKILL);
  wait_for_its_end();
  close(old.pidfd);
  close(old.socket);
  /* The old one knew when their addresses have to be told that they live on. */
  for (struct group *g = groups; g < groups + MAX_GROUPS; g++)
    if (g->state == GROUP_ARMED)
      lifetimes_extend(g, boot_ms());
}
