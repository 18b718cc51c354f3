/* The guard's state: the leases of groups with their holdings, promises, the incarnation and the agent's notes. */
#pragma once

#include "basics.h"

#include <net/if.h>

enum {
  MAX_GROUPS = 200,
  MAX_HOLDINGS = 168,      /* per group: 32 resources, the group's own cgroup, and 128 containers of Compose projects */
  MAX_ALL_HOLDINGS = 8000, /* of all groups: bounds the time of a `hold` and the size of the state */
  MAX_NOTES = 64,
  VOTERS_BYTES = 1100, /* a version of 16 digits and 16 names of 63 bytes; opaque to the guard */
  VALUE_BYTES = 440,
};

/* A deadline further away than this is a mistake (a wall clock, microseconds): the guard would never fire. */
#define MAX_LEASE_MS 3600000

struct vip {
  char ifname[IF_NAMESIZE];
  int ifindex; /* at registration; finds the address even if the interface is renamed */
  uint8_t family, prefix, bytes[16];
  int64_t set_at_ms, expires_at_ms, refresh_at_ms; /* the lifetime that the kernel was given */
};

struct mounted {
  unsigned major, minor;
  bool seen;             /* has been seen mounted at `path` */
  char path[PATH_BYTES]; /* as mountinfo writes it, blanks as \040 */
};

/* An exclusive resource that the guard removes when the lease of its group expires. */
struct holding {
  enum { HOLDING_VIP, HOLDING_CGROUP, HOLDING_MOUNT, HOLDING_DRBD } kind;
  union {
    struct vip vip;
    char path[PATH_BYTES];     /* of the cgroup */
    char resource[NAME_BYTES]; /* of DRBD */
    struct mounted mounted;
  };
};

/* The expiry of a lease or pause, and its firing time: early enough that all holdings are gone by the deadline. */
struct term {
  int64_t deadline_ms, fire_at_ms;
};

/* A new field here or in a holding must be added to do_handover (report.c), or an upgrade of the guard loses it. */
struct group {
  enum { GROUP_FREE, GROUP_ARMED, GROUP_FIRED } state;
  char name[NAME_BYTES];
  int64_t epoch, deadline_ms, fire_at_ms; /* each time is the later of `renewed` and `pause` */
  struct term renewed, pause;             /* the last renewal; the pause, in which no other node gets the group */
  int64_t fired_at_ms, lateness_us, clean_since_ms, held_since_ms, sweep_at_ms;
  bool clean;    /* fired: the last read-back found nothing */
  bool by_reset; /* after firing, only a reset of the machine makes the group clean */
  int holding_count;
  struct holding *holdings;
  char *voters;
};

/* The numbers of a request that arms or renews a lease. */
struct lease {
  int64_t epoch, deadline_ms, fire_at_ms;
};

/* This node will not take the group over before `until_ms`; the owner may rely on that (protocol.md P1). */
struct promise {
  char group[NAME_BYTES], owner[NAME_BYTES];
  int64_t epoch, until_ms; /* an expired entry is free */
};

struct note {
  char key[NAME_BYTES], value[VALUE_BYTES];
};

extern struct group groups[MAX_GROUPS];
extern struct promise promises[MAX_GROUPS];
extern struct note notes[MAX_NOTES];
extern char incarnation[NAME_BYTES]; /* empty: none yet */

/* Allocates the tables of all groups. Exits on failure. */
void state_allocate(void);
/* The group of that name which is armed or has fired, or NULL. */
struct group *group_find(const char *name);
