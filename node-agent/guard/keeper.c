/*
 * `holdfast-guard --keep CGROUP PROGRAM [ARGUMENT…]` runs an OCF action in the group's cgroup, below two subreapers
 * (keepers) that track every process it starts. A program started by `su -`, `sudo -i` or `podman run` escapes from the
 * cgroup, because PAM has logind move it to a session of its own, but it remains a descendant.
 *
 *   agent ─ this process ─ outer keeper ─ inner keeper ─ PROGRAM ─ …
 *
 * The inner keeper is in the group's cgroup, the outer keeper in a mirror cgroup (`keepers_of`). Orphans of PROGRAM are
 * reparented to the inner keeper, not to PID 1. Both keepers live as long as they have descendants, so the group's
 * cgroup stays populated until then. Killing that cgroup kills the inner keeper; the outer keeper then kills all
 * remaining descendants and exits last. If the outer keeper is killed, the inner keeper does the same.
 *
 * This process exits when PROGRAM does, with the same exit code or signal.
 */
#include "keeper.h"

#include "cgroup.h"
#include "daemon.h"
#include "files.h"
#include "process.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define KEEPER_NAME "holdfast-keeper" /* also in node-agent/system/cgroup.ts */

enum {
  EXIT_CGROUP = 254,  /* with `no_cgroup`: PROGRAM was not started (node-agent/system/process.ts) */
  RETRY_MS = 3,       /* interval between passes, for the killed processes to exit */
  RETRY_FACTOR = 2,   /* plus this multiple of a pass's duration */
  RETRY_SLOW_MS = 50, /* the interval after PASSES_FAST passes: a process hangs in the kernel */
  PASSES_FAST = 300,
};
static const char no_cgroup[] = "holdfast: the cgroup cannot be entered\n";

/* PROGRAM's wait status, and whether processes that it started are still running. */
struct result {
  int status;
  bool has_children;
};

static char **arguments; /* argv; the environment follows it in memory */
static sigset_t original_mask;

/* Keepers take real-time priority if permitted: they use almost no CPU, and they relay PROGRAM's exit. */
static void schedule(int policy, int priority)
{
  syscall(SYS_sched_setscheduler, 0, policy, &(struct sched_param){.sched_priority = priority});
}

static bool enter(const char *cgroup)
{
  char path[KEEPERS_BYTES + 16];
  snprintf(path, sizeof path, "%s/cgroup.procs", cgroup);
  return file_write(path, "0");
}

/* OCF agents find daemons with `pgrep -f`, so a keeper erases its arguments, and the parameters in its environment. */
static void hide_arguments(void)
{
  extern char **environ;
  char *end = arguments[0];
  for (char **a = arguments; *a != NULL; a++)
    end = *a == end ? end + strlen(end) + 1 : end;
  for (char **e = environ; *e != NULL; e++)
    end = *e == end ? end + strlen(end) + 1 : end;
  const size_t room = (size_t)(end - arguments[0]);
  memset(arguments[0], 0, room);
  if (room > strlen(KEEPER_NAME))
    strcpy(arguments[0], KEEPER_NAME);
  static char *nothing[] = {NULL};
  environ = nothing;
}

/* Reports why PROGRAM cannot be started, and exits. */
_Noreturn static void fail_start(int answer, int code, const char *text)
{
  const struct result e = {.status = W_EXITCODE(code, 0)};
  if (write(STDERR_FILENO, text, strlen(text)) < 0 || write(answer, &e, sizeof e) < 0)
    _exit(code);
  _exit(0);
}

/*
 * Reaps until no descendant is left. In the inner keeper, `first` is PROGRAM, whose status is written to `answer`, and
 * `outer` is the parent's PID. In the outer keeper, `first` is the inner keeper, `answer` is -1 and `outer` is 0.
 */
static void keep(pid_t first, int answer, pid_t outer)
{
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGCHLD);
  sigaddset(&signals, SIGUSR1);
  const int self = process_open(getpid());
  bool killing = false;
  for (int passes = 0;;) {
    struct result e = {0};
    bool first_ended = false;
    pid_t ended;
    for (int status; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
      if (ended == first) {
        first_ended = true;
        first = 0; /* another descendant may reuse the PID */
        e.status = status;
      }
    e.has_children = ended == 0;
    if (first_ended && answer >= 0) {
      /* The write fails if the agent was killed, which is harmless. */
      if (write(answer, &e, sizeof e) < 0)
        errno = 0;
      close(answer);
    }
    if (!e.has_children)
      return;
    const int64_t began = boot_us();
    if (passes > 0)
      descendants_kill(getpid(), self); // mutant: fuse/keeper
    const int64_t pause_us =
        (passes < PASSES_FAST ? RETRY_MS : RETRY_SLOW_MS) * 1000 + RETRY_FACTOR * (boot_us() - began);
    killing = killing || (first_ended && answer < 0) || (outer != 0 && getppid() != outer);
    if (!killing) {
      sigwaitinfo(&signals, NULL);
      continue;
    }
    nanosleep(&(struct timespec){.tv_sec = pause_us / 1000000, .tv_nsec = pause_us % 1000000 * 1000}, NULL);
    passes++;
  }
}

/* Closes the agent's pipes, and leaves the working directory so that no file system stays busy. */
static void detach(void)
{
  for (int fd = 0; fd < 3; fd++)
    close(fd);
  if (chdir("/") < 0)
    errno = 0;
  hide_arguments();
}

/* Executes PROGRAM as without keepers: own session, original signal mask, normal priority and OOM score. */
_Noreturn static void run_program(char **program)
{
  setsid();
  schedule(SCHED_OTHER, 0);
  file_write("/proc/self/oom_score_adj", "0");
  sigprocmask(SIG_SETMASK, &original_mask, NULL);
  execvp(program[0], program);
  const int saved_errno = errno;
  dprintf(STDERR_FILENO, "holdfast: %s: %s\n", program[0], strerror(saved_errno));
  _exit(saved_errno == ENOENT ? 127 : 126);
}

_Noreturn static void run_inner(const char *cgroup, char **program, int answer, pid_t outer)
{
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  prctl(PR_SET_PDEATHSIG, SIGUSR1);
  if (getppid() != outer)
    _exit(1);
  if (!enter(cgroup))
    fail_start(answer, EXIT_CGROUP, no_cgroup);
  pid_t pid = fork();
  if (pid == 0)
    run_program(program);
  if (pid < 0)
    fail_start(answer, EXIT_CGROUP, "holdfast: no process can be started\n");
  detach();
  keep(pid, answer, outer);
  _exit(0);
}

_Noreturn static void run_outer(const char *cgroup, char **program, int answer)
{
  char keepers[KEEPERS_BYTES];
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &original_mask);
  setsid();
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  file_write("/proc/self/oom_score_adj", "-1000");
  if (!keepers_of(cgroup, keepers) || !enter(keepers))
    fail_start(answer, EXIT_CGROUP, no_cgroup);
  const pid_t self = getpid();
  pid_t pid = fork();
  if (pid == 0)
    run_inner(cgroup, program, answer, self);
  if (pid < 0)
    fail_start(answer, EXIT_CGROUP, "holdfast: no process can be started\n");
  close(answer);
  detach();
  keep(pid, -1, 0);
  _exit(0);
}

int keep_program(char **argv)
{
  int answers[2];
  arguments = argv;
  prctl(PR_SET_NAME, KEEPER_NAME);
  schedule(SCHED_RR, 1);
  pid_t outer = pipe2(answers, O_CLOEXEC) < 0 ? -1 : fork();
  if (outer < 0)
    die(EXIT_CGROUP, "no process can be started: %s", strerror(errno));
  if (outer == 0) {
    close(answers[0]);
    run_outer(argv[2], argv + 3, answers[1]);
  }
  close(answers[1]);
  hide_arguments();
  struct result e;
  if (read(answers[0], &e, sizeof e) != sizeof e)
    e = (struct result){.status = SIGKILL, .has_children = true}; /* killed with its cgroup */
  if (!e.has_children)
    waitpid(outer, NULL, 0);
  if (WIFSIGNALED(e.status)) {
    setrlimit(RLIMIT_CORE, &(struct rlimit){0});
    kill(getpid(), WTERMSIG(e.status));
  }
  return WEXITSTATUS(e.status);
}
