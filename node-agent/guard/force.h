/* Fires groups whose lease expires: kills the agent, and removes the group's holdings until none is left. */
#pragma once

#include "basics.h"

/* Fires every group whose firing time has come. */
void fire_due(int64_t now);
/* Sweeps the fired groups that are due. Returns the time of the next sweep or firing. */
int64_t fired_sweep(int64_t now);
/* Schedules an immediate sweep of all fired groups. Called when an address changes. */
void fired_recheck(void);
