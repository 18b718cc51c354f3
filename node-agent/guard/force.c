/*
 * The order matters: first the agent, because an agent that is only stopped would, once resumed, see that its
 * address is gone and put it back; then the processes; then the addresses; then the file systems, which nobody uses any
 * more; then the role of DRBD resources, whose file systems have written everything; then read back until nothing is left,
 * because a return code is no proof. Afterwards the group stays watched until it is disarmed: a child of the dead agent (an
 * `ip address add` that was already started) must not bring an address back.
 */
#include "force.h"

#include "address.h"
#include "cgroup.h"
#include "clients.h"
#include "drbd.h"
#include "holdings.h"
#include "mount.h"

enum {
  RETRY_MS = 3,         /* between two sweeps while something is still held … */
  RETRY_SHARE = 2,      /* … or so many times what a sweep takes: what it waits for needs the processor, which may be slow */
  RETRY_SLOW_MS = 50,   /* … when that has gone on for RETRY_FAST_FOR_MS (a process in an uninterruptible sleep) */
  RETRY_FAST_FOR_MS = 2000,
  RECHECK_MS = 20,      /* nothing is held, for less than RECHECK_FOR_MS */
  RECHECK_FOR_MS = 300,
  WATCH_MS = 1000,      /* later: addresses report themselves, cgroups are looked at */
};

/*
 * In order while there is time: a file system that is being unmounted still writes. When the lease is over somebody else may
 * have the group: then at once and by force, which also lets go who waits for a disk that is frozen (DRBD 9). Returns whether
 * something is still Primary.
 */
static bool demote(struct group *g, bool has_users)
{
  const bool over = boot_ms() >= g->deadline_ms; // mutant: fuse/demotes-by-force
  bool held = false;
  // mutant: fuse/demotes-last
  for (int i = 0; i < g->holding_count; i++)
    if (g->holdings[i].kind == HOLDING_DRBD)
      held |= (!over && has_users) || drbd_force(g->holdings[i].resource, over, g->fired_at_ms);
  return held;
}

/* One pass over everything the group has: kill, delete, read back. */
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
  /* This and the demotion take time: children do them. */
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
    const int64_t share = RETRY_SHARE * (now - began);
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
      sweep(g); // mutant: fuse/looks-on
    next = earlier(next, g->sweep_at_ms);
  }
  return next;
}

void fired_recheck(void)
{
  for (struct group *g = groups; g < groups + MAX_GROUPS; g++)
    g->sweep_at_ms = 0;
}
