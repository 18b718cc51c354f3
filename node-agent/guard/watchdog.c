/*
 * Source: Documentation/watchdog/watchdog-api.rst. To open the device is to arm it: from then on the kernel or the hardware resets the machine
 * unless it is petted within its time-out. So it is opened with the first lease, and sysfs tells what can be known before. Only the magic
 * character stops it, and with some drivers (nowayout) nothing does.
 *
 * Two kinds of drivers have such a device:
 *   - Those of the kernel's watchdog core (softdog, iTCO_wdt, i6300esb, sp5100_tco, hpwdt, wdat_wdt, xen_wdt …) have attributes in sysfs. The core
 *     goes by the options that the driver names: without WDIOF_MAGICCLOSE it stops the watchdog whenever the device is closed, which the
 *     kernel does for a guard that was killed; without WDIOF_KEEPALIVEPING it refuses to be petted by ioctl, and not by a write.
 *   - The others (ipmi_watchdog, and old ones) have none, and name options as they like: IPMI none at all. They take the time-out
 *     and the magic character all the same, and go on when they are closed without it. IPMI's timer begins with the first pet.
 * So the time-out is set and read back, whatever the options say, and a pet is a write.
 *
 * Not detected: a driver that rounds its time-out up and does not say so; softdog with soft_noboot. With IPMI each pet waits for the
 * management controller, and the guard with it.
 */
#include "watchdog.h"

#include "daemon.h"
#include "files.h"
#include "request.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

enum {
  MISC_MAJOR = 10, /* /dev/watchdog is another name of /dev/watchdog0 */
  MISC_MINOR = 130,
  /* A guard that ends although the device cannot be stopped leaves it this time-out: for its successor, or for a shutdown to finish. */
  LEFT_RUNNING_S = 60,
  MAX_DESCRIPTORS = 256, /* of a guard, with room */
};

#define IPMI "/sys/module/ipmi_watchdog/parameters/"

static const char *device;
static char attributes[64]; /* its directory in sysfs */
static int fd = -1;
static int timeout_set_s; /* as read back */
static struct watchdog_info info;

bool watchdog_is_open(void) { return fd >= 0; }

int watchdog_timeout_s(void) { return timeout_set_s; }

/* Returns false where there is no such attribute. */
static bool attribute(const char *name, char *text, size_t size)
{
  char path[sizeof attributes + 32];
  snprintf(path, sizeof path, "%s/%s", attributes, name);
  if (file_read(path, text, size) <= 0)
    return false;
  text[strcspn(text, "\n")] = '\0';
  return true;
}

/* -1: unknown. */
static int number(const char *name)
{
  char text[32];
  return attribute(name, text, sizeof text) ? atoi(text) : -1;
}

/* By the driver of the kernel's watchdog core, which alone has attributes. */
static bool of_core(void) { return number("nowayout") >= 0; }

/* Whether a parameter of IPMI's module begins so. Other drivers outside of the core tell nothing. */
static bool ipmi_has(const char *path, const char *beginning)
{
  char said[8];
  return file_read(path, said, sizeof said) > 0 && strncmp(said, beginning, strlen(beginning)) == 0;
}

bool watchdog_no_way_out(void) { return of_core() ? number("nowayout") == 1 : ipmi_has(IPMI "nowayout", "Y"); }

/* 0: unknown. */
int watchdog_least_s(void) { return number("min_timeout") > 0 ? number("min_timeout") : 0; }
int watchdog_most_s(void) { return number("max_timeout") > 0 ? number("max_timeout") : 0; }

/* "systemd (process 1)", or NULL: who has it open. Source: proc(5). It allocates, which is no harm: nothing is protected by it then. */
static const char *holder(void)
{
  static char text[96];
  DIR *processes = opendir("/proc");
  if (processes == NULL)
    return NULL;
  bool found = false;
  for (struct dirent *p; !found && (p = readdir(processes)) != NULL;) {
    char path[600], target[32], name[32];
    snprintf(path, sizeof path, "/proc/%s/fd", p->d_name);
    DIR *descriptors = isdigit(p->d_name[0]) && atoi(p->d_name) != getpid() ? opendir(path) : NULL;
    for (struct dirent *d; !found && descriptors != NULL && (d = readdir(descriptors)) != NULL;) {
      ssize_t length = readlinkat(dirfd(descriptors), d->d_name, target, sizeof target);
      found = length >= 13 && strncmp(target, "/dev/watchdog", 13) == 0;
    }
    if (descriptors != NULL)
      closedir(descriptors);
    if (!found)
      continue;
    snprintf(path, sizeof path, "/proc/%s/comm", p->d_name);
    if (file_read(path, name, sizeof name) <= 0)
      strcpy(name, "a process");
    snprintf(text, sizeof text, "%.*s (process %d)", (int)strcspn(name, "\n"), name, atoi(p->d_name));
  }
  closedir(processes);
  return found ? text : NULL;
}

static const char *in_use(void)
{
  const char *who = holder();
  return reply("%s is in use by %s%s", device, who != NULL ? who : "something that cannot be found",
               who != NULL && strncmp(who, "systemd ", 8) == 0 ? "; RuntimeWatchdogSec=off in /etc/systemd/system.conf frees it" : "");
}

/* Returns its number. */
static dev_t find(const char *path)
{
  struct stat s;
  device = path;
  if (stat(path, &s) < 0)
    die(1, "--watchdog %s: %s; is the module of the watchdog loaded? softdog needs no hardware: modprobe softdog", path, strerror(errno));
  if (!S_ISCHR(s.st_mode))
    die(1, "--watchdog %s: not a device", path);
  if (major(s.st_rdev) == MISC_MAJOR && minor(s.st_rdev) == MISC_MINOR)
    strcpy(attributes, "/sys/class/watchdog/watchdog0");
  else
    snprintf(attributes, sizeof attributes, "/sys/dev/char/%u:%u", major(s.st_rdev), minor(s.st_rdev));
  return s.st_rdev;
}

void watchdog_start(const char *path)
{
  char text[64];
  find(path);
  bool active = attribute("state", text, sizeof text) && strcmp(text, "active") == 0;
  if (active && holder() != NULL)
    die(1, "%s", in_use());
  /* Armed, and nobody has it open. With this time-out, a guard that could not stop it has left it for the next: pet it. Else its holder has died: let it reset. */
  const char *why = active && number("timeout") == LEFT_RUNNING_S ? watchdog_open(LEFT_RUNNING_S) : NULL;
  if (why != NULL)
    die(1, "%s", why);
  if (watchdog_no_way_out())
    fprintf(stderr, "holdfast-guard: %s cannot be stopped once it is armed (nowayout): from the first lease on, the end of this guard is a reset\n", path);
}

static bool set_timeout(int seconds)
{
  int value = seconds, taken = 0, before = 0;
  /* The core turns a warning off that would come before the time-out began; a management controller refuses the time-out, which nobody is told. */
  if (!of_core() && ioctl(fd, WDIOC_GETPRETIMEOUT, &before) == 0 && before >= seconds)
    ioctl(fd, WDIOC_SETPRETIMEOUT, &(int){0});
  /* One whose time-out is fixed may have the right one. */
  const bool refused = ioctl(fd, WDIOC_SETTIMEOUT, &value) < 0 && errno != EOPNOTSUPP && errno != ENOTTY;
  if (ioctl(fd, WDIOC_GETTIMEOUT, &taken) < 0)
    taken = 0;
  timeout_set_s = taken;
  return !refused && taken == seconds; // mutant: watchdog/read-back
}

void watchdog_close(void)
{
  if (fd < 0 || watchdog_no_way_out() || write(fd, "V", 1) != 1)
    return; // mutant: watchdog/magic, watchdog/no-way-out
  close(fd);
  fd = -1;
  timeout_set_s = 0;
}

static const char *not_taken(int seconds)
{
  return reply("%s (%.31s) does not take a time-out of %d s: it has %d s, and takes %d to %d s (0: unknown)", device,
               (const char *)info.identity, seconds, timeout_set_s, watchdog_least_s(), watchdog_most_s());
}

/* Why it would not reset the machine of a guard that was killed, or NULL. */
static const char *no_watchdog(void)
{
  const char *why = info.options & WDIOF_ALARMONLY ? "it raises an alarm and resets nothing"
                    : of_core() && !(info.options & WDIOF_MAGICCLOSE) && !watchdog_no_way_out()
                        ? "it is stopped whenever it is closed, also when its guard is killed"
                    : !of_core() && ipmi_has(IPMI "action", "none") ? "its module has action=none and resets nothing"
                                                                    : NULL;
  return why == NULL ? NULL : reply("%s (%.31s) is no watchdog for this: %s", device, (const char *)info.identity, why);
}

const char *watchdog_open(int seconds)
{
  if (fd >= 0) {
    const char *why = no_watchdog();
    return why != NULL ? why : timeout_set_s == seconds || set_timeout(seconds) ? NULL : not_taken(seconds);
  }
  fd = open(device, O_WRONLY | O_CLOEXEC);
  if (fd < 0 && errno == EBUSY)
    return in_use(); // mutant: watchdog/in-use
  if (fd < 0)
    return reply("cannot open %s: %s", device, strerror(errno));
  const char *problem;
  memset(&info, 0, sizeof info);
  if (ioctl(fd, WDIOC_GETSUPPORT, &info) < 0) {
    problem = reply("%s is not a watchdog: %s", device, strerror(errno));
  } else {
    problem = no_watchdog(); // mutant: watchdog/outlives-its-guard
    if (problem == NULL && !set_timeout(seconds))
      problem = not_taken(seconds);
  }
  if (problem != NULL)
    watchdog_close();
  else
    watchdog_pet();
  return problem;
}

/* Never closed in between: a device that was closed without its magic character may be busy, or reset the machine at once. */
const char *watchdog_take(const char *path, pid_t pid, int pidfd)
{
  const dev_t number = find(path);
  char name[64];
  int theirs = -1;
  /* The last one: the standard descriptors may be anything. */
  for (int i = 3; i < MAX_DESCRIPTORS; i++) {
    struct stat s;
    snprintf(name, sizeof name, "/proc/%d/fd/%d", pid, i);
    if (stat(name, &s) == 0 && S_ISCHR(s.st_mode) && s.st_rdev == number)
      theirs = i;
  }
  fd = theirs < 0 ? -1 : (int)syscall(SYS_pidfd_getfd, pidfd, theirs, 0);
  if (fd >= 0 && ioctl(fd, WDIOC_GETSUPPORT, &info) == 0 && ioctl(fd, WDIOC_GETTIMEOUT, &timeout_set_s) == 0)
    return NULL;
  return reply("its watchdog %s cannot be shared: %s", path, theirs < 0 ? "it is not found" : strerror(errno));
}

void watchdog_pet(void)
{
  /* Not the magic character. One that fails is like none: the reset comes. */
  if (write(fd, "", 1) != 1)
    return;
}

void watchdog_leave(void)
{
  watchdog_close();
  if (fd < 0)
    return;
  int longest = watchdog_most_s();
  set_timeout(longest > 0 && longest < LEFT_RUNNING_S ? longest : LEFT_RUNNING_S);
  watchdog_pet();
}
