/*
 * The guard's protocol: requests are lines of text, answered in order. A malformed request is rejected and changes
 * nothing. Only the agent's connection may change state.
 */
#pragma once

#include "basics.h"

struct client;

void request_handle(struct client *c, char *line, size_t length);
/* Replays a request that the previous guard has accepted. Returns the answer. */
const char *request_replay(char *line);
