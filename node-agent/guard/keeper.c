/*
 * Keepers: `holdfast-guard --keep CGROUP PROGRAM [ARGUMENT…]` runs an action of an OCF agent in the group's cgroup, so that nothing
 * that it starts is lost. A program started by `su -`, `sudo -i` or `podman run` leaves the cgroup: where logind runs, PAM has it put
 * into a session of its own. It still descends from who started it.
 *
 *   agent ─ this process ─ outer keeper ─ inner keeper ─ PROGRAM ─ …
 *
 * The inner keeper is in the group's cgroup, the outer one in a cgroup that mirrors it (`keepers_of`). Both are subreapers: what forks
 * away from PROGRAM becomes a child of the inner one, not of process 1. Both live exactly as long as something lives below them, so the
 * group's cgroup counts as populated until then. Whoever kills the group's cgroup, in whatever way, kills the inner keeper with it; then
 * the outer one ends everything that is left below it, and ends last. The inner one does the same when the outer one was killed.
 *
 * This process ends as PROGRAM does, and when PROGRAM does: its exit code or its signal is what the agent sees.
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
  EXIT_CGROUP = 254, /* with this text: PROGRAM was not started (node-agent/system/process.ts) */
  AGAIN_MS = 3,       /* pause between two passes, for the killed processes to end … */
  AGAIN_SHARE = 2,    /* … and so many times what a pass takes */
  AGAIN_SLOW_MS = 50, /* … instead, after PASSES_FAST of them: something hangs in the kernel */
  PASSES_FAST = 300,
};
static const char no_cgroup[] = "holdfast: the cgroup cannot be entered\n";

/* How PROGRAM ended, and whether something that it has started goes on. */
struct ending {
  int status;
  bool goes_on;
};

static char **arguments; /* of this process; behind them lies its environment */
static sigset_t as_given;

/* Real-time where that may be had: each of them has next to nothing to do, and the end of PROGRAM passes through all. */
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

/* OCF agents find their daemons by `pgrep -f`: a keeper must not look like what it runs, nor show the parameters in its environment. */
static void become_nameless(void)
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

/* Says why PROGRAM is not started. */
_Noreturn static void refuse(int answer, int code, const char *text)
{
  const struct ending e = {.status = W_EXITCODE(code, 0)};
  if (write(STDERR_FILENO, text, strlen(text)) < 0 || write(answer, &e, sizeof e) < 0)
    _exit(code);
  _exit(0);
}

/*
 * Until nothing lives below this process. `first` is its own child: PROGRAM, whose end is answered; or, without an answer, the inner
 * keeper, whose end leaves something only if it was killed. `outer`: the keeper above this one, 0 if there is none.
 */
static void keep(pid_t first, int answer, pid_t outer)
{
  sigset_t news;
  sigemptyset(&news);
  sigaddset(&news, SIGCHLD);
  sigaddset(&news, SIGUSR1);
  const int self = process_open(getpid());
  bool ending = false;
  for (int passes = 0;;) {
    struct ending e = {0};
    bool first_ended = false;
    pid_t ended;
    for (int status; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
      if (ended == first) {
        first_ended = true;
        first = 0; /* its number may be used again below this process */
        e.status = status;
      }
    e.goes_on = ended == 0;
    if (first_ended && answer >= 0) {
      /* Nobody reads it any more: the agent was killed. */
      if (write(answer, &e, sizeof e) < 0)
        errno = 0;
      close(answer);
    }
    if (!e.goes_on)
      return;
    const int64_t began = boot_us();
    if (passes > 0)
      descendants_kill(getpid(), self); // mutant: fuse/keeper
    const int64_t pause_us = (passes < PASSES_FAST ? AGAIN_MS : AGAIN_SLOW_MS) * 1000 + AGAIN_SHARE * (boot_us() - began);
    ending = ending || (first_ended && answer < 0) || (outer != 0 && getppid() != outer);
    if (!ending) {
      sigwaitinfo(&news, NULL);
      continue;
    }
    nanosleep(&(struct timespec){.tv_sec = pause_us / 1000000, .tv_nsec = pause_us % 1000000 * 1000}, NULL);
    passes++;
  }
}

/* Keeps no pipe of the agent open, and no file system busy. */
static void let_go(void)
{
  for (int fd = 0; fd < 3; fd++)
    close(fd);
  if (chdir("/") < 0)
    errno = 0;
  become_nameless();
}

/* As a program is started without keepers: a session of its own, the signals as they were given, nothing of the agent's protection. */
_Noreturn static void run_program(char **program)
{
  setsid();
  schedule(SCHED_OTHER, 0);
  file_write("/proc/self/oom_score_adj", "0");
  sigprocmask(SIG_SETMASK, &as_given, NULL);
  execvp(program[0], program);
  const int why = errno;
  dprintf(STDERR_FILENO, "holdfast: %s: %s\n", program[0], strerror(why));
  _exit(why == ENOENT ? 127 : 126);
}

_Noreturn static void be_inner(const char *cgroup, char **program, int answer, pid_t outer)
{
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  prctl(PR_SET_PDEATHSIG, SIGUSR1);
  if (getppid() != outer)
    _exit(1);
  if (!enter(cgroup))
    refuse(answer, EXIT_CGROUP, no_cgroup);
  pid_t pid = fork();
  if (pid == 0)
    run_program(program);
  if (pid < 0)
    refuse(answer, EXIT_CGROUP, "holdfast: no process can be started\n");
  let_go();
  keep(pid, answer, outer);
  _exit(0);
}

_Noreturn static void be_outer(const char *cgroup, char **program, int answer)
{
  char keepers[KEEPERS_BYTES];
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &as_given);
  setsid();
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  file_write("/proc/self/oom_score_adj", "-1000");
  if (!keepers_of(cgroup, keepers) || !enter(keepers))
    refuse(answer, EXIT_CGROUP, no_cgroup);
  const pid_t self = getpid();
  pid_t pid = fork();
  if (pid == 0)
    be_inner(cgroup, program, answer, self);
  if (pid < 0)
    refuse(answer, EXIT_CGROUP, "holdfast: no process can be started\n");
  close(answer);
  let_go();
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
    be_outer(argv[2], argv + 3, answers[1]);
  }
  close(answers[1]);
  become_nameless();
  struct ending e;
  if (read(answers[0], &e, sizeof e) != sizeof e)
    e = (struct ending){.status = SIGKILL, .goes_on = true}; /* killed with its cgroup */
  if (!e.goes_on)
    waitpid(outer, NULL, 0);
  if (WIFSIGNALED(e.status)) {
    setrlimit(RLIMIT_CORE, &(struct rlimit){0});
    kill(getpid(), WTERMSIG(e.status));
  }
  return WEXITSTATUS(e.status);
}
