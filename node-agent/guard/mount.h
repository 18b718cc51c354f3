/* File systems of groups: whether they are mounted, and how they are unmounted although somebody uses them. */
#pragma once

#include "state.h"

bool mount_is_held(struct mounted *m);
/* Returns NULL, or why this file system cannot be given to the guard to unmount. */
const char *mount_problem(const struct mounted *m);
/* Has a child kill who uses it and unmount it, and does not wait for that. Retries back off from `stuck_since_ms`. */
void mount_force(struct mounted *m, int64_t stuck_since_ms);
