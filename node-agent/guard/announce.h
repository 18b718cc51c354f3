/* Announces an address to the neighbours, and probes whether another host has it (ARP, neighbour discovery). */
#pragma once

#include "state.h"

#include <poll.h>

enum { MAX_PROBES = 64 };

void announce_open(void);
/* Both return NULL, or the error code to answer. */
const char *announce_send(const struct vip *v);
/* The client receives the result later, as an event. */
const char *probe_start(const struct vip *v, const char *text, int64_t timeout_ms, uint64_t client_serial);
/* Resends and times out the probes that are due. Returns the next due time. */
int64_t probes_step(int64_t now);
/* Adds the descriptors of the running probes; returns how many. */
int probes_poll(struct pollfd *into);
void probes_receive(const struct pollfd *from, int count);
