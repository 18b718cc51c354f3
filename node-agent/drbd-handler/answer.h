/* The agent's answer to a handler of DRBD: one flat JSON object (FenceVerdict in node-agent/groups/drbd-fences.ts). */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct answer {
  enum { PENDING, OUTDATED, OWNED, NONE } verdict;
  enum { UNKNOWN, YES, NO } frozen;
  char why[400];
};

/* False if `json` is not a valid answer; `why` may then hold the agent's error message. */
bool answer_read(const char *json, struct answer *answer);
