/*
 * To delete an address or set its lifetime, the guard edits the kernel's own description of the address and sends it
 * back. That preserves label, metric, prefix length and flags.
 */
#include "address.h"

#include "netlink.h"

#include <errno.h>
#include <linux/if_addr.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>

enum { FOREVER = 0xffffffff };

struct search {
  const struct vip *vip;
  int ifindex;
  bool registered; /* match only the registered prefix length, or LEASE_METRIC */
  struct address *found;
  bool present;
};

static void compare(struct nlmsghdr *m, void *context)
{
  struct search *s = context;
  struct ifaddrmsg *ifa = NLMSG_DATA(m);
  if (s->present || m->nlmsg_type != RTM_NEWADDR || ifa->ifa_family != s->vip->family)
    return;
  if ((int)ifa->ifa_index != s->ifindex && (int)ifa->ifa_index != s->vip->ifindex)
    return;

  struct nlmsghdr *copy = (struct nlmsghdr *)s->found->message;
  char *end = s->found->message + NLMSG_SPACE(sizeof *ifa);
  memcpy(NLMSG_DATA(copy), ifa, sizeof *ifa);
  s->found->flags = ifa->ifa_flags;
  const void *local = NULL;
  /* A search without a prefix length matches any length. */
  bool ours = s->vip->prefix == 0 || ifa->ifa_prefixlen == s->vip->prefix, forever = true;
  int left = (int)IFA_PAYLOAD(m);
  for (struct rtattr *a = IFA_RTA(ifa); RTA_OK(a, left); a = RTA_NEXT(a, left)) {
    if (a->rta_type == IFA_CACHEINFO) {
      forever = ((struct ifa_cacheinfo *)RTA_DATA(a))->ifa_valid == FOREVER;
      continue;
    }
    if (a->rta_type == IFA_RT_PRIORITY && *(uint32_t *)RTA_DATA(a) == LEASE_METRIC)
      ours = true;
    /* If both attributes are present (IPv4, point-to-point), LOCAL is ours and ADDRESS the peer's. */
    if (a->rta_type == IFA_LOCAL || (a->rta_type == IFA_ADDRESS && local == NULL))
      local = RTA_DATA(a);
    if (a->rta_type == IFA_FLAGS)
      memcpy(&s->found->flags, RTA_DATA(a), sizeof s->found->flags);
    if (end + RTA_ALIGN(a->rta_len) > s->found->message + sizeof s->found->message)
      continue;
    memcpy(end, a, a->rta_len);
    end += RTA_ALIGN(a->rta_len);
  }
  copy->nlmsg_len = (uint32_t)(end - s->found->message);
  /* Another prefix length matches too, unless the address expires: then the host has it from DHCP or SLAAC. */
  // mutant: own/guard
  s->present = (ours || (forever && !s->registered)) && local != NULL &&
               memcmp(local, s->vip->bytes, s->vip->family == AF_INET ? 4 : 16) == 0;
}

static int look_up(const struct vip *v, struct address *a, bool registered)
{
  for (int attempt = 0; attempt < 4; attempt++) {
    struct {
      struct nlmsghdr header;
      struct ifaddrmsg ifa;
    } request = {
        .header = {.nlmsg_len = sizeof request, .nlmsg_type = RTM_GETADDR, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
        .ifa = {.ifa_family = v->family},
    };
    struct search s = {.vip = v, .ifindex = interface_index(v->ifname), .registered = registered, .found = a};
    int error = netlink_request(&request.header, compare, &s);
    if (s.present)
      return 1;
    if (error == 0)
      return 0;
    /* -EINTR: the table changed during the dump, which may then have missed an entry. */
    if (error != -EINTR)
      return -1;
  }
  return -1;
}

int address_read(const struct vip *v, struct address *a) { return look_up(v, a, false); }

bool address_is_held(const struct vip *v)
{
  struct address a;
  return address_read(v, &a) != 0;
}

static int address_delete(struct address *a)
{
  struct nlmsghdr *m = (struct nlmsghdr *)a->message;
  m->nlmsg_type = RTM_DELADDR;
  m->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
  return netlink_request(m, NULL, NULL);
}

void address_force(const struct vip *v)
{
  struct address a;
  /* The same address may be configured with several prefix lengths. */
  for (int n = 0; n < 8 && address_read(v, &a) == 1; n++)
    address_delete(&a); // mutant: fuse/addresses
}

static int address_set_lifetime(struct address *a, uint32_t seconds)
{
  struct nlmsghdr *m = (struct nlmsghdr *)a->message;
  if (m->nlmsg_len + RTA_SPACE(sizeof(struct ifa_cacheinfo)) > sizeof a->message)
    return -EMSGSIZE;
  struct rtattr *attribute = (struct rtattr *)(a->message + m->nlmsg_len);
  const bool six = ((struct ifaddrmsg *)NLMSG_DATA(m))->ifa_family == AF_INET6;
  /* An IPv6 address stays deprecated, so that the host does not select it as a source address. */
  struct ifa_cacheinfo lifetime = {.ifa_valid = seconds, .ifa_prefered = six ? 0 : seconds};
  attribute->rta_type = IFA_CACHEINFO;
  attribute->rta_len = RTA_LENGTH(sizeof lifetime);
  memcpy(RTA_DATA(attribute), &lifetime, sizeof lifetime);
  m->nlmsg_len += RTA_SPACE(sizeof lifetime);
  m->nlmsg_type = RTM_NEWADDR;
  m->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | NLM_F_REPLACE;
  return netlink_request(m, NULL, NULL);
}

/*
 * The kernel removes an address when its lifetime expires, even if agent and guard are both dead. Lifetimes are whole
 * seconds, so an address expires up to a second early unless its lifetime is set a whole number of seconds before the
 * target. The guard therefore sets it at each renewal, again at such an instant, and in between early enough that the
 * address never expires under a valid lease (leases may be as short as 1.5 s).
 *
 * The target is the firing time, not the deadline: the kernel rounds its timers up (measured: 10 to 320 ms late;
 * check_lifetime in net/ipv4/devinet.c allows about a second), and the address is not needed after firing.
 */
enum {
  MIN_INTERVAL_MS = 900,
  REFRESH_BEFORE_MS = 400,
  WAKE_BEFORE_MS = 5, /* margin, so that a late wake-up does not lose a whole second */
  TOLERANCE_MS = 10,
};

static void plan_refresh(struct vip *v, const struct group *g, int64_t now)
{
  int64_t left = g->fire_at_ms - now;
  v->refresh_at_ms = NEVER;
  if (v->expires_at_ms < g->fire_at_ms - TOLERANCE_MS && left >= 1000)
    v->refresh_at_ms =
        earlier(g->fire_at_ms - left / 1000 * 1000 - WAKE_BEFORE_MS, v->expires_at_ms - REFRESH_BEFORE_MS);
}

static void set_lifetime(struct vip *v, const struct group *g, int64_t now)
{
  struct address a;
  int64_t seconds = (g->fire_at_ms - now) / 1000;
  if (seconds < 1)
    seconds = 1; /* the kernel rejects 0 */
  /* RTM_NEWADDR creates a missing address regardless of its flags, hence the lookup. An address that is deleted in
   * between returns for one lifetime at most, and `unhold` and `disarm` verify that it is gone. */
  if (look_up(v, &a, true) != 1 || address_set_lifetime(&a, (uint32_t)seconds) != 0) {
    v->refresh_at_ms = NEVER; /* the next renewal tries again */
    return;
  }
  v->set_at_ms = now;
  v->expires_at_ms = now + seconds * 1000;
  plan_refresh(v, g, now);
}

void lifetimes_extend(struct group *g, int64_t now)
{
  for (int i = 0; i < g->holding_count; i++) {
    struct vip *v = &g->holdings[i].vip;
    if (g->holdings[i].kind != HOLDING_VIP)
      continue;
    /* With less than a second left no refresh can be scheduled, so this renewal has to set the lifetime. */
    const bool last_chance = g->fire_at_ms - now < 1000 && v->expires_at_ms < g->fire_at_ms;
    if (now - v->set_at_ms >= MIN_INTERVAL_MS || last_chance)
      set_lifetime(v, g, now);
    else
      plan_refresh(v, g, now);
  }
}

int64_t lifetimes_refresh(int64_t now)
{
  int64_t next = NEVER;
  for (struct group *g = groups; g < groups + MAX_GROUPS; g++) {
    for (int i = 0; g->state == GROUP_ARMED && i < g->holding_count; i++) {
      struct vip *v = &g->holdings[i].vip;
      if (g->holdings[i].kind != HOLDING_VIP)
        continue;
      if (v->refresh_at_ms <= now) {
        if (now + (g->fire_at_ms - now) / 1000 * 1000 > v->expires_at_ms)
          set_lifetime(v, g, now);
        else
          plan_refresh(v, g, now); /* woken too late: a refresh now would shorten the lifetime */
      }
      next = earlier(next, v->refresh_at_ms);
    }
  }
  return next;
}
