/* DRBD resources of groups: whether they are Primary here, and how they are demoted. */
#pragma once

#include "basics.h"

/* True if the resource is Primary on this node, or if its role is unknown. */
bool drbd_is_held(const char *resource);
/*
 * Starts a child that demotes the resource, without waiting. `by_force` demotes even an open device (DRBD 9). Returns
 * false once a child started at or after `since_ms` has confirmed that the resource is not Primary.
 */
bool drbd_force(const char *resource, bool by_force, int64_t since_ms);
