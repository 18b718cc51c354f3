/* Netlink requests, on a shared rtnetlink socket or on the caller's socket. */
#pragma once

#include "basics.h"

struct nlmsghdr;

/* The agent marks every leased address with this metric (system/address.ts), to distinguish it from the host's. */
#define LEASE_METRIC 7480

void netlink_open(void);
/* Sends one request and hands every message of the answer to `visit`. Returns 0 or a negative errno. */
int netlink_exchange(int fd, struct nlmsghdr *request, void (*visit)(struct nlmsghdr *, void *), void *context);
/* netlink_exchange on the shared rtnetlink socket. */
int netlink_request(struct nlmsghdr *request, void (*visit)(struct nlmsghdr *, void *), void *context);
/* The shared socket's port, which identifies the guard's own changes in notifications. */
uint32_t netlink_port(void);
/* Opens an rtnetlink socket that subscribes to these multicast groups. */
int netlink_listen(unsigned multicast_groups);
/* 0 if there is no such interface. */
int interface_index(const char *ifname);
