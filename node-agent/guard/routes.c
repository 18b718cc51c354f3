/*
 * The kernel drops every IPv4 route whose source is a deleted address, and every route of an interface with its last address. Such a route
 * may be the host's own: heartbeat:IPsrcaddr, or a script, has given it the virtual address as its source. It is put back as it was before
 * it had that source. When the address comes back under its lease, the route gets that source again.
 *
 * The guard learns the routes from the kernel, at the start and with each change. A filter in the kernel leaves out those of routing
 * daemons, so the full table of a router costs nothing.
 */
#include "routes.h"

#include "netlink.h"
#include "state.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

enum { MAX_ROUTES = 256, ROUTE_BYTES = 192, HEARD_AT_ONCE = 64 };

static int watch_fd;

struct route {
  _Alignas(8) char message[ROUTE_BYTES]; /* as the kernel described it, ready to be sent back */
};

static struct known {
  bool used;
  bool gone; /* its source address is gone: the kernel has `before` meanwhile, and `now` waits for the address */
  bool due; /* to be put back once all pending messages are read: the host may be clearing the interface */
  bool orphan; /* the host's last own address has left the interface: without those of leases the route would be gone */
  bool early; /* unchanged since this guard started: nobody knows what it was before */
  struct route now, before;
} known[MAX_ROUTES];

static const uint8_t protocols[] = {RTPROT_KERNEL, RTPROT_BOOT, RTPROT_STATIC, RTPROT_RA, 16 /* DHCP */};

static struct nlmsghdr *header_of(const struct route *r) { return (struct nlmsghdr *)r->message; }

static bool is_some(const struct route *r) { return header_of(r)->nlmsg_len != 0; }

static const struct rtattr *first(const struct rtattr *a, int left, unsigned short type)
{
  while (RTA_OK(a, left) && a->rta_type != type)
    a = RTA_NEXT(a, left);
  return RTA_OK(a, left) ? a : NULL;
}

static const struct rtattr *attribute(const struct nlmsghdr *m, unsigned short type)
{
  return first(RTM_RTA(NLMSG_DATA(m)), (int)RTM_PAYLOAD(m), type);
}

static const struct rtattr *attribute_of_address(const struct nlmsghdr *m, unsigned short type)
{
  return first(IFA_RTA(NLMSG_DATA(m)), (int)IFA_PAYLOAD(m), type);
}

static bool same_attribute(const struct nlmsghdr *a, const struct nlmsghdr *b, unsigned short type)
{
  const struct rtattr *x = attribute(a, type), *y = attribute(b, type);
  if (x == NULL || y == NULL)
    return x == y;
  return x->rta_len == y->rta_len && memcmp(x, y, x->rta_len) == 0;
}

/* What the kernel tells routes apart by. */
static bool same_route(const struct nlmsghdr *a, const struct nlmsghdr *b)
{
  const struct rtmsg *x = NLMSG_DATA(a), *y = NLMSG_DATA(b);
  return x->rtm_family == y->rtm_family && x->rtm_dst_len == y->rtm_dst_len && x->rtm_tos == y->rtm_tos &&
         same_attribute(a, b, RTA_TABLE) && same_attribute(a, b, RTA_DST) && same_attribute(a, b, RTA_PRIORITY);
}

static bool has_source(const struct nlmsghdr *m, uint8_t family, const void *address)
{
  const struct rtattr *source = attribute(m, RTA_PREFSRC);
  return source != NULL && ((struct rtmsg *)NLMSG_DATA(m))->rtm_family == family &&
         memcmp(RTA_DATA(source), address, RTA_PAYLOAD(source)) == 0;
}

/* Has an armed group registered it, or also one that has fired? */
static bool is_registered(uint8_t family, const void *address, bool or_fired)
{
  for (const struct group *g = groups; g < groups + MAX_GROUPS; g++)
    for (int i = 0; (g->state == GROUP_ARMED || (or_fired && g->state == GROUP_FIRED)) && i < g->holding_count; i++)
      if (g->holdings[i].kind == HOLDING_VIP && g->holdings[i].vip.family == family &&
          memcmp(g->holdings[i].vip.bytes, address, family == AF_INET ? 4 : 16) == 0)
        return true;
  return false;
}

static bool is_from_leased(const struct nlmsghdr *m)
{
  const struct rtattr *source = attribute(m, RTA_PREFSRC);
  return source != NULL && is_registered(((struct rtmsg *)NLMSG_DATA(m))->rtm_family, RTA_DATA(source), false);
}

/* Copies a route, without attributes of this type (0: with all). False if the copy could not be sent back. */
static bool keep_route(struct route *r, const struct nlmsghdr *m, unsigned short without)
{
  struct nlmsghdr *copy = header_of(r);
  struct rtmsg *route = NLMSG_DATA(copy);
  *copy = (struct nlmsghdr){.nlmsg_type = RTM_NEWROUTE};
  *route = *(struct rtmsg *)NLMSG_DATA(m);
  route->rtm_flags &= RTNH_F_ONLINK; /* the other flags tell its state */
  char *end = r->message + NLMSG_SPACE(sizeof *route);
  int left = (int)RTM_PAYLOAD(m);
  for (const struct rtattr *a = RTM_RTA(NLMSG_DATA(m)); RTA_OK(a, left); a = RTA_NEXT(a, left)) {
    if (a->rta_type == RTA_CACHEINFO || a->rta_type == without)
      continue;
    if (a->rta_type == RTA_NH_ID || end + RTA_ALIGN(a->rta_len) > r->message + sizeof r->message)
      return false;
    memcpy(end, a, a->rta_len);
    end += RTA_ALIGN(a->rta_len);
  }
  copy->nlmsg_len = (uint32_t)(end - r->message);
  return true;
}

static void forget(struct route *r) { header_of(r)->nlmsg_len = 0; }

static void put_back(struct route *r, uint16_t how)
{
  header_of(r)->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | NLM_F_CREATE | how;
  netlink_request(header_of(r), NULL, NULL); /* should it fail, there is nothing else to try */
}

/* `early`: not NULL while this guard starts. */
static void learn(struct nlmsghdr *m, void *early)
{
  const struct rtattr *metric = attribute(m, RTA_PRIORITY);
  if (metric != NULL && *(uint32_t *)RTA_DATA(metric) == LEASE_METRIC)
    return; /* the agent adds such a route with its address */
  if (((struct rtmsg *)NLMSG_DATA(m))->rtm_table == RT_TABLE_LOCAL)
    return; /* the kernel keeps those itself */
  struct known *found = NULL;
  for (struct known *k = known; k < known + MAX_ROUTES; k++) {
    if (k->used && same_route(header_of(&k->now), m)) {
      found = k;
      break;
    }
    if (!k->used && found == NULL)
      found = k;
  }
  if (found == NULL)
    return;
  const bool from_leased = is_from_leased(m);
  if (!found->used || found->gone || !from_leased)
    forget(&found->before);
  else if (!is_from_leased(header_of(&found->now)))
    found->before = found->now;
  found->gone = found->due = found->orphan = false;
  found->early = early != NULL;
  /* A route of IPv6 only loses its source. */
  found->used = (from_leased || ((struct rtmsg *)NLMSG_DATA(m))->rtm_family == AF_INET) && keep_route(&found->now, m, 0);
}

static void unlearn(const struct nlmsghdr *m)
{
  for (struct known *k = known; k < known + MAX_ROUTES; k++) {
    if (!k->used || !same_route(header_of(&k->now), m))
      continue;
    if (!k->gone)
      k->used = false;
    else if (!same_attribute(header_of(&k->now), m, RTA_PREFSRC))
      forget(&k->before); /* somebody has deleted what was put back, which is not what the kernel has dropped itself */
  }
}

struct look {
  const void *address; /* NULL: any */
  bool own; /* only what does not go with a lease */
  bool seen;
};

static const void *address_in(const struct nlmsghdr *m)
{
  const struct rtattr *local = attribute_of_address(m, IFA_LOCAL), *other = attribute_of_address(m, IFA_ADDRESS);
  return local != NULL ? RTA_DATA(local) : other != NULL ? RTA_DATA(other) : NULL;
}

/* The metric tells it also while its group is not registered yet, or not any more. */
static bool is_leased(const struct nlmsghdr *m, const void *local)
{
  const struct rtattr *metric = attribute_of_address(m, IFA_RT_PRIORITY);
  return (metric != NULL && *(uint32_t *)RTA_DATA(metric) == LEASE_METRIC) ||
         is_registered(((struct ifaddrmsg *)NLMSG_DATA(m))->ifa_family, local, true);
}

static void see_address(struct nlmsghdr *m, void *context)
{
  struct look *l = context;
  if (m->nlmsg_type != RTM_NEWADDR)
    return;
  const void *found = address_in(m);
  if (found != NULL && !(l->own && is_leased(m, found)))
    l->seen |= l->address == NULL || memcmp(found, l->address, 4) == 0;
}

/* Is there no such IPv4 address on the interface (0: on any)? Where the kernel does not say, there may be one. */
static bool is_absent(const void *address, int ifindex, bool own)
{
  struct {
    struct nlmsghdr header;
    struct ifaddrmsg ifa;
  } request = {
      .header = {.nlmsg_len = sizeof request, .nlmsg_type = RTM_GETADDR, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
      .ifa = {.ifa_family = AF_INET, .ifa_index = (unsigned)ifindex},
  };
  struct look look = {.address = address, .own = own};
  return netlink_request(&request.header, see_address, &look) == 0 && !look.seen;
}

static bool leaves_by(const struct nlmsghdr *m, int ifindex)
{
  const struct rtattr *device = attribute(m, RTA_OIF);
  return device != NULL && *(int *)RTA_DATA(device) == ifindex;
}

/* A default route, and one to a subnet of the interface, is always the host's own: it was there without the source. Any other may have come with a service. */
static void guess_before(struct known *k)
{
  const struct nlmsghdr *now = header_of(&k->now);
  const struct rtmsg *route = NLMSG_DATA(now);
  if (!is_some(&k->before) && k->early && (route->rtm_dst_len == 0 || route->rtm_protocol == RTPROT_KERNEL))
    keep_route(&k->before, now, RTA_PREFSRC);
}

/* Routes by a gateway come in the second pass: another route has to lead to the gateway. */
static bool is_turn_of(const struct known *k, int pass)
{
  const struct nlmsghdr *m = header_of(&k->now);
  const bool by_gateway = attribute(m, RTA_GATEWAY) != NULL || attribute(m, RTA_VIA) != NULL || attribute(m, RTA_MULTIPATH) != NULL;
  return k->used && by_gateway == (pass == 1);
}

static void address_left(uint8_t family, const void *address, int ifindex)
{
  /* A route that is still there is not added again: the host may have the address twice. */
  const bool all = family == AF_INET && is_absent(NULL, ifindex, false);
  for (struct known *k = known; k < known + MAX_ROUTES; k++) {
    if (!k->used)
      continue;
    if (has_source(header_of(&k->now), family, address)) {
      k->gone = true;
      guess_before(k);
      k->due = family == AF_INET && is_some(&k->before); // mutant: own/routes
    } else if (all && !k->orphan && leaves_by(header_of(&k->now), ifindex))
      k->due = true;
  }
}

static void put_back_due(void)
{
  for (int pass = 0; pass < 2; pass++)
    for (struct known *k = known; k < known + MAX_ROUTES; k++)
      if (k->due && is_turn_of(k, pass)) {
        put_back(k->gone ? &k->before : &k->now, NLM_F_EXCL);
        k->due = false;
      }
}

/*
 * The host has given up an address of its own: renumbered, or moved it to a bridge. Its routes must not come back; the kernel does
 * not tell of all of them.
 */
static void own_address_left(const void *address, int ifindex)
{
  if (!is_absent(address, 0, false))
    return;
  const bool all = is_absent(NULL, ifindex, false), bare = all || is_absent(NULL, ifindex, true);
  for (struct known *k = known; k < known + MAX_ROUTES; k++) {
    if (!k->used)
      continue;
    if (bare && leaves_by(header_of(&k->now), ifindex)) {
      k->orphan = true;
      k->due = false;
    }
    if (is_some(&k->before) && has_source(header_of(&k->before), AF_INET, address)) {
      const struct route before = k->before;
      keep_route(&k->before, header_of(&before), RTA_PREFSRC);
    }
    if (!k->gone && (has_source(header_of(&k->now), AF_INET, address) || (all && leaves_by(header_of(&k->now), ifindex))))
      k->used = false;
  }
}

static void address_came(uint8_t family, const void *address)
{
  for (int pass = 0; pass < 2; pass++)
    for (struct known *k = known; k < known + MAX_ROUTES; k++)
      if (is_turn_of(k, pass) && k->gone && has_source(header_of(&k->now), family, address)) {
        /* A route of IPv6 has stayed, without its source. */
        put_back(&k->now, is_some(&k->before) || family == AF_INET6 ? NLM_F_REPLACE : NLM_F_EXCL);
        k->gone = k->due = false;
      }
}

void routes_settle(void)
{
  for (struct known *k = known; k < known + MAX_ROUTES; k++) {
    if (!k->used || !k->gone || is_from_leased(header_of(&k->now)))
      continue;
    k->gone = false;
    k->used = is_some(&k->before);
    k->now = k->before;
    forget(&k->before);
  }
}

static void write_route(char *text, const struct route *r)
{
  strcpy(text, "-");
  for (uint32_t i = 0; i < header_of(r)->nlmsg_len; i++)
    sprintf(text + 2 * i, "%02x", (uint8_t)r->message[i]);
}

static bool read_route(const char *text, struct route *r)
{
  const size_t length = strlen(text) / 2;
  memset(r, 0, sizeof *r);
  for (size_t i = 0; i < length && i < sizeof r->message; i++)
    if (sscanf(text + 2 * i, "%2hhx", (uint8_t *)r->message + i) != 1)
      return false;
  return header_of(r)->nlmsg_len == length;
}

const char *routes_tell(int *next)
{
  static char line[16 + 4 * ROUTE_BYTES];
  char now[2 * ROUTE_BYTES + 1], before[2 * ROUTE_BYTES + 1];
  while (*next < MAX_ROUTES) {
    const struct known *k = &known[(*next)++];
    if (!k->used || (!k->gone && !is_some(&k->before)))
      continue; /* the kernel tells of it */
    write_route(now, &k->now);
    write_route(before, &k->before);
    snprintf(line, sizeof line, "route %d %s %s", k->gone, now, before);
    return line;
  }
  return NULL;
}

bool routes_repeat(const char *gone, const char *now, const char *before)
{
  struct known one = {.used = true, .gone = strcmp(gone, "1") == 0}, *place = NULL;
  if (!read_route(now, &one.now) || !is_some(&one.now) || !read_route(before, &one.before))
    return false;
  for (struct known *k = known; k < known + MAX_ROUTES; k++)
    if (k->used ? same_route(header_of(&k->now), header_of(&one.now)) : place == NULL)
      place = k;
  if (place != NULL)
    *place = one;
  return place != NULL;
}

static void hear_address(const struct nlmsghdr *m)
{
  const struct ifaddrmsg *ifa = NLMSG_DATA(m);
  const void *local = address_in(m);
  if (local == NULL)
    return;
  // mutant: own/renumbered
  if (m->nlmsg_type == RTM_NEWADDR)
    address_came(ifa->ifa_family, local);
  else if (is_leased(m, local))
    address_left(ifa->ifa_family, local, (int)ifa->ifa_index);
  else if (ifa->ifa_family == AF_INET)
    own_address_left(local, (int)ifa->ifa_index);
}

static void hear(struct nlmsghdr *m)
{
  if (m->nlmsg_type == RTM_NEWADDR || m->nlmsg_type == RTM_DELADDR)
    hear_address(m);
  else if (m->nlmsg_pid == netlink_port())
    return; /* what was put back here */
  else if (m->nlmsg_type == RTM_NEWROUTE)
    learn(m, NULL);
  else if (m->nlmsg_type == RTM_DELROUTE)
    unlearn(m);
}

int routes_fd(void) { return watch_fd; }

void routes_hear(void)
{
  static _Alignas(8) char heard[4096];
  for (int n = 0; n < HEARD_AT_ONCE; n++) {
    ssize_t got = recv(watch_fd, heard, sizeof heard, MSG_DONTWAIT | MSG_TRUNC);
    if (got < 0 && errno != ENOBUFS) {
      put_back_due();
      return;
    }
    int left = got <= (ssize_t)sizeof heard ? (int)got : 0;
    for (struct nlmsghdr *m = (struct nlmsghdr *)heard; NLMSG_OK(m, left); m = NLMSG_NEXT(m, left))
      hear(m);
  }
}

void routes_open(void)
{
  watch_fd = netlink_listen(RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR);
  /* Addresses, and those routes that neither a routing daemon has brought nor the kernel for the host's own addresses. */
  enum { TYPE = offsetof(struct nlmsghdr, nlmsg_type), ROUTE = NLMSG_HDRLEN };
  struct sock_filter wanted[] = {
      BPF_STMT(BPF_LD | BPF_H | BPF_ABS, TYPE),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htons(RTM_NEWROUTE), 1, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htons(RTM_DELROUTE), 0, 9),
      BPF_STMT(BPF_LD | BPF_B | BPF_ABS, ROUTE + offsetof(struct rtmsg, rtm_table)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, RT_TABLE_LOCAL, 6, 0),
      BPF_STMT(BPF_LD | BPF_B | BPF_ABS, ROUTE + offsetof(struct rtmsg, rtm_protocol)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, protocols[0], 5, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, protocols[1], 4, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, protocols[2], 3, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, protocols[3], 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, protocols[4], 1, 0),
      BPF_STMT(BPF_RET | BPF_K, 0),
      BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
  };
  const struct sock_fprog filter = {.len = sizeof wanted / sizeof *wanted, .filter = wanted};
  if (setsockopt(watch_fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) < 0)
    return;
  const int routes = RTNLGRP_IPV4_ROUTE, routes6 = RTNLGRP_IPV6_ROUTE;
  setsockopt(watch_fd, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &routes, sizeof routes);
  setsockopt(watch_fd, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &routes6, sizeof routes6);
  for (size_t i = 0; i < sizeof protocols; i++) {
    struct {
      struct nlmsghdr header;
      struct rtmsg route;
    } request = {
        .header = {.nlmsg_len = sizeof request, .nlmsg_type = RTM_GETROUTE, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
        .route = {.rtm_family = AF_INET, .rtm_protocol = protocols[i]},
    };
    netlink_request(&request.header, learn, known);
  }
}
