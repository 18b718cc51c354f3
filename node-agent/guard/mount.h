/* Probes the file systems of groups, and unmounts them even if they are busy. */
#pragma once

#include "state.h"

bool mount_is_held(struct mounted *m);
/* Returns NULL, or why the guard cannot unmount this file system. */
const char *mount_problem(const struct mounted *m);
/* Starts a child that kills the users and unmounts, without waiting. Retries back off from `stuck_since_ms`. */
void mount_force(struct mounted *m, int64_t stuck_since_ms);
