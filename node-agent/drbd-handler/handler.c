/*
 * holdfast-drbd: DRBD calls it when a Primary loses a peer (fence-peer) and when a peer has caught up (unfence-peer).
 *
 * With `fencing resource-and-stonith` every write blocks until this program exits, so it is small and starts in a
 * millisecond. It decides nothing: it queries the local agent through the socket in the state directory, and maps the
 * answer to the kernel's exit code (docs/internals/decisions/0016-drbd.md). An invalid answer never resumes I/O.
 */
#define _GNU_SOURCE

#include "answer.h"

#include <errno.h>
#include <getopt.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

/* The exit codes that the kernel knows (drbd_nl.c, conn_try_outdate_peer). Any other code leaves I/O frozen. */
enum { PEER_IS_OUTDATED = 4, PEER_IS_PRIMARY = 6, UNDECIDED = 1 };

enum { EXIT_USAGE = 64 }; /* same as `holdfast` */

/* The agent probes DRBD and then waits for the coordinator, for at most FENCE_REPLY_MS (schemas/limits.ts). */
#define ANSWER_TIMEOUT_MS 8000
#define RETRY_MS 250
/*
 * While I/O is frozen the handler waits until it has a verdict or the resource is taken down: neither the kernel nor
 * drbdadm has a timeout, and the kernel does not call it again. If it is killed, the agent decides instead
 * (node-agent/groups/drbd-thaw.ts). The kernel ignores a verdict that arrives after the peer has reconnected.
 */
/* Tests shorten these timeouts. */
#ifndef NO_CONTACT_TIMEOUT_MS
#define NO_CONTACT_TIMEOUT_MS 600000 /* applies until an agent reports whether I/O is frozen */
#endif
#ifndef PROMOTION_TIMEOUT_MS
#define PROMOTION_TIMEOUT_MS 2000 /* the caller should retry a promotion; drbdadm itself tries four times */
#endif

#ifndef BLOCK_DEVICES
#define BLOCK_DEVICES "/sys/block"
#endif

enum { RESOURCE_BYTES = 65, LINE_BYTES = 8192 };

static const char help[] =
    "usage: holdfast-drbd [--state-dir DIR] fence-peer|unfence-peer\n"
    "\n"
    "Handlers of DRBD, which sets DRBD_RESOURCE. In its configuration, for each resource or in `common`:\n"
    "  handlers {\n"
    "    fence-peer   \"/usr/lib/holdfast/holdfast-drbd fence-peer\";\n"
    "    unfence-peer \"/usr/lib/holdfast/holdfast-drbd unfence-peer\";\n"
    "  }\n"
    "\n"
    "  --state-dir DIR   state directory of the local node (default /var/lib/holdfast)\n"
    "  --help            print this\n"
    "\n"
    "Exit: 4 the coordinator keeps the group away from that peer, 6 another node has the lease, 1 undetermined, 64 usage.\n";

static int64_t now_ms(void)
{
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* Reads one line into `text`, which has LINE_BYTES. Returns NULL, or an error message. */
static const char *read_line(int fd, char *text, int64_t until_ms)
{
  size_t used = 0;
  while (used < LINE_BYTES - 1) {
    int64_t left = until_ms - now_ms();
    struct pollfd answered = {.fd = fd, .events = POLLIN};
    if (left <= 0 || poll(&answered, 1, (int)left) == 0)
      return "no answer in time";
    ssize_t got = read(fd, text + used, LINE_BYTES - 1 - used);
    if (got < 0 && errno == EINTR)
      continue;
    if (got <= 0)
      return "closed without an answer";
    used += (size_t)got;
    text[used] = '\0';
    char *end = strchr(text, '\n');
    if (end != NULL) {
      *end = '\0';
      return NULL;
    }
  }
  return "its answer is too long";
}

/* Sends the query and reads the answer into `text`. Returns NULL, or an error message. */
static const char *query_agent(const struct sockaddr_un *agent, const char *query, char *text)
{
  const int64_t until_ms = now_ms() + ANSWER_TIMEOUT_MS;
  const struct timeval timeout = {.tv_sec = ANSWER_TIMEOUT_MS / 1000};
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0)
    return strerror(errno);
  const char *problem = NULL;
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout); /* also limits connect() */
  if (connect(fd, (const struct sockaddr *)agent, sizeof *agent) < 0 ||
      send(fd, query, strlen(query), MSG_NOSIGNAL) != (ssize_t)strlen(query))
    problem = strerror(errno);
  else
    problem = read_line(fd, text, until_ms);
  close(fd);
  return problem;
}

/* True if the kernel has a device of the resource, or if DRBD_MINOR names no device. */
static bool is_up(void)
{
  const char *minors = getenv("DRBD_MINOR");
  char path[sizeof BLOCK_DEVICES + 32], *end;
  bool named = false;
  while (minors != NULL) {
    const unsigned long minor = strtoul(minors, &end, 10);
    if (end == minors)
      break;
    named = true;
    snprintf(path, sizeof path, BLOCK_DEVICES "/drbd%lu", minor);
    if (access(path, F_OK) == 0)
      return true;
    minors = end;
  }
  return !named;
}

static int fence(const struct sockaddr_un *agent, const char *resource, const char *query)
{
  static char text[LINE_BYTES];
  static struct answer answer;
  const int64_t started_at_ms = now_ms();
  int frozen = UNKNOWN;
  for (;;) {
    const char *problem = query_agent(agent, query, text);
    bool understood = problem == NULL && answer_read(text, &answer);
    if (problem == NULL)
      problem = answer.why[0] != '\0' ? answer.why : "its answer is not understood";
    if (understood && answer.frozen != UNKNOWN)
      frozen = answer.frozen;
    switch (understood ? answer.verdict : PENDING) {
    case OUTDATED:
      fprintf(stderr, "the peer's copy of %s is outdated: the coordinator does not grant its group there\n", resource);
      return PEER_IS_OUTDATED;
    case OWNED:
      fprintf(stderr, "another node has the lease of %s\n", resource);
      return PEER_IS_PRIMARY;
    case NONE:
      fprintf(stderr, "%s\n", answer.why[0] != '\0' ? answer.why : "this node has no lease");
      return UNDECIDED;
    case PENDING:
      break;
    }
    if (!understood && !is_up()) {
      fprintf(stderr, "%s has been taken down\n", resource);
      return UNDECIDED;
    }
    if (frozen != YES && now_ms() - started_at_ms >= (frozen == NO ? PROMOTION_TIMEOUT_MS : NO_CONTACT_TIMEOUT_MS)) {
      fprintf(stderr, "%s%s\n", understood ? "" : "the agent on this machine gives no answer: ", problem);
      return UNDECIDED; // mutant: fence-peer/patience
    }
    nanosleep(&(struct timespec){.tv_nsec = RETRY_MS * 1000000L}, NULL);
  }
}

/* The agent detects by itself that a peer has caught up; this only triggers an immediate probe. */
static int unfence(const struct sockaddr_un *agent, const char *resource, const char *query)
{
  static char text[LINE_BYTES];
  const char *problem = query_agent(agent, query, text);
  if (problem != NULL)
    fprintf(stderr, "the agent gives no answer (%s); it reports %s when it runs again\n", problem, resource);
  return 0;
}

/* True for resource names that a document allows. None of these characters needs escaping in JSON. */
static bool is_resource(const char *name)
{
  size_t length = strlen(name);
  return length > 0 && length < RESOURCE_BYTES &&
         strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.+-") == length;
}

int main(int argc, char **argv)
{
  static const struct option options[] = {
      {"state-dir", required_argument, NULL, 's'}, {"help", no_argument, NULL, 'h'}, {0}};
  const char *state_dir = "/var/lib/holdfast";
  for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
    if (option == 's')
      state_dir = optarg;
    else if (option == 'h') {
      fputs(help, stdout);
      return 0;
    } else
      return EXIT_USAGE; /* getopt has printed the error */
  }
  const char *handler = optind + 1 == argc ? argv[optind] : "";
  const bool fences = strcmp(handler, "fence-peer") == 0;
  if (!fences && strcmp(handler, "unfence-peer") != 0) {
    fputs(help, stderr);
    return EXIT_USAGE;
  }
  const char *resource = getenv("DRBD_RESOURCE");
  if (resource == NULL || !is_resource(resource)) {
    fprintf(stderr,
            "holdfast-drbd: DRBD_RESOURCE %s: this is a handler that DRBD calls, --help shows its configuration\n",
            resource == NULL ? "is not set" : "is not the name of a resource");
    return EXIT_USAGE;
  }
  struct sockaddr_un agent = {.sun_family = AF_UNIX};
  char query[128];
  if (snprintf(agent.sun_path, sizeof agent.sun_path, "%s/agent.sock", state_dir) >= (int)sizeof agent.sun_path) {
    fprintf(stderr, "holdfast-drbd: --state-dir %s is too long for a socket\n", state_dir);
    return EXIT_USAGE;
  }
  snprintf(query, sizeof query, "{\"query\":\"%s\",\"resource\":\"%s\"}\n", handler, resource);
  return fences ? fence(&agent, resource, query) : unfence(&agent, resource, query);
}
