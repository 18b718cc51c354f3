/* Finds and kills a group's processes: by their cgroup, or through their keepers (keeper.c) if they have escaped. */
#pragma once

#include "basics.h"

enum { KEEPERS_BYTES = PATH_BYTES + 1 };

/* Returns NULL, or why the guard cannot kill this cgroup. */
const char *cgroup_problem(const char *path);
/* True if a process that was started in the cgroup is alive, even outside it, or if the state is unreadable. */
bool cgroup_is_held(const char *cgroup);
/* Kills those processes. `fired_at_ms` is the time of the first attempt. */
void cgroup_force(const char *cgroup, int64_t fired_at_ms);
/* Maps `…/holdfast-groups/…` to `…/holdfast-keepers/…`, the cgroup of its outer keepers. False for other paths. */
bool keepers_of(const char *cgroup, char keepers[KEEPERS_BYTES]);
