/*
 * The order matters. The agent dies first, because a stopped agent would restore its addresses when resumed. Then come
 * the processes, the addresses, the file systems (now unused) and the DRBD roles (now flushed). The guard reads the
 * state back until nothing is left, because a return code is no proof. It keeps monitoring the group until it is
 * disarmed, because a child of the dead agent, such as a running `ip address add`, could restore an address.
 */
#include "force.h"

#include "address.h"
#include "cgroup.h"
#include "clients.h"
#include "drbd.h"
#include "holdings.h"
#include "mount.h"

enum {
  RETRY_MS = 3,       /* minimum interval between sweeps while a holding remains */
  RETRY_FACTOR = 2,   /* wait at least this multiple of a sweep's duration, to leave CPU time to others */
  RETRY_SLOW_MS = 50, /* the minimum after RETRY_FAST_FOR_MS, e.g. for a process in uninterruptible sleep */
  RETRY_FAST_FOR_MS = 2000,
  RECHECK_MS = 20, /* interval during the first RECHECK_FOR_MS after the group became clean */
  RECHECK_FOR_MS = 300,
  WATCH_MS = 1000, /* polling interval after that; an address change triggers a sweep at once */
};

/*
 * Before the deadline, demotion waits for the other holdings, because a file system writes while it unmounts. After the
 * deadline another node may own the group, so demotion is immediate and forced, which also unblocks processes that wait
 * for a frozen disk (DRBD 9). Returns true if a resource may still be Primary.
 */
static bool demote(struct group *g, bool has_users)
{
  const bool expired = boot_ms() >= g->deadline_ms; // mutant: fuse/demotes-by-force
  bool held = false;
  // mutant: fuse/demotes-last
  for (int i = 0; i < g->holding_count; i++)
    if (g->holdings[i].kind == HOLDING_DRBD)
      held |= (!expired && has_users) || drbd_force(g->holdings[i].resource, expired, g->fired_at_ms);
  return held;
}

/* One pass over the group's holdings: kill, delete, read back. */
static void sweep(struct group *g)
{
  const int64_t began = boot_ms();
  for (int i = 0; i < g->holding_count; i++)
    if (g->holdings[i].kind == HOLDING_CGROUP)
      cgroup_force(g->holdings[i].path, g->fired_at_ms);
  for (int i = 0; i < g->holding_count; i++)
    if (g->holdings[i].kind == HOLDING_VIP)
      address_force(&g->holdings[i].vip);
  /* Retries do not back off before the deadline: an unmount until then spares the node a reset. */
  const int64_t stuck_since_ms = later(g->deadline_ms, g->clean ? began : g->held_since_ms);
  /* Unmounting and demotion can block, so they run in child processes. */
  // mutant: fuse/mounts
  for (int i = 0; i < g->holding_count; i++)
    if (g->holdings[i].kind == HOLDING_MOUNT)
      mount_force(&g->holdings[i].mounted, stuck_since_ms);
  bool held = false;
  for (int i = 0; i < g->holding_count; i++)
    held |= g->holdings[i].kind != HOLDING_DRBD && holding_is_held(&g->holdings[i]); // mutant: fuse/read-back
  held |= demote(g, held);
  // mutant: watchdog/only-a-reset
  held |= g->by_reset; /* the guard cannot see what is left in such a group */

  int64_t now = boot_ms();
  if (held) {
    if (g->clean)
      g->held_since_ms = now;
    g->clean = false;
    const int64_t least = now - g->fired_at_ms < RETRY_FAST_FOR_MS ? RETRY_MS : RETRY_SLOW_MS;
    const int64_t share = RETRY_FACTOR * (now - began);
    g->sweep_at_ms = now + (share > least ? share : least);
    return;
  }
  if (!g->clean)
    g->clean_since_ms = now;
  g->clean = true;
  g->sweep_at_ms = now + (now - g->clean_since_ms < RECHECK_FOR_MS ? RECHECK_MS : WATCH_MS);
}

void fire_due(int64_t now)
{
  bool agent_killed = false;
  for (struct group *g = groups; g < groups + MAX_GROUPS; g++) {
    if (g->state != GROUP_ARMED || now < g->fire_at_ms)
      continue; // mutant: fuse
    g->fired_at_ms = g->held_since_ms = boot_ms();
    g->lateness_us = boot_us() - g->fire_at_ms * 1000;
    if (!agent_killed)
      agent_kill(); // mutant: fuse/agent
    agent_killed = true;
    g->state = GROUP_FIRED;
    g->clean = false;
    sweep(g);
  }
}

int64_t fired_sweep(int64_t now)
{
  int64_t next = NEVER;
  for (struct group *g = groups; g < groups + MAX_GROUPS; g++) {
    if (g->state == GROUP_ARMED)
      next = earlier(next, g->fire_at_ms);
    if (g->state != GROUP_FIRED)
      continue;
    if (g->sweep_at_ms <= now)
      sweep(g); // mutant: fuse/keeps-probing
    next = earlier(next, g->sweep_at_ms);
  }
  return next;
}

void fired_recheck(void)
{
  for (struct group *g = groups; g < groups + MAX_GROUPS; g++)
    g->sweep_at_ms = 0;
}
