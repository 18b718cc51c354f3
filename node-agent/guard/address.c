/*
 * Both changes made here (delete, set the lifetime) send the kernel's own description of the address back to it with one
 * thing changed, so that label, metric, prefix length and flags stay as they are.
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
  bool registered; /* only in the shape that it was registered in, or with the mark of a lease */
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
  /* An address that was asked for without a length may have any. */
  bool ours = s->vip->prefix == 0 || ifa->ifa_prefixlen == s->vip->prefix, forever = true;
  int left = (int)IFA_PAYLOAD(m);
  for (struct rtattr *a = IFA_RTA(ifa); RTA_OK(a, left); a = RTA_NEXT(a, left)) {
    if (a->rta_type == IFA_CACHEINFO) {
      forever = ((struct ifa_cacheinfo *)RTA_DATA(a))->ifa_valid == FOREVER;
      continue;
    }
    if (a->rta_type == IFA_RT_PRIORITY && *(uint32_t *)RTA_DATA(a) == LEASE_METRIC)
      ours = true;
    /* Where both are there (IPv4, point-to-point) LOCAL is ours and ADDRESS the peer's. */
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
  /* The address counts with another prefix length, too. But one that expires and is not ours came from DHCP or a router: the host keeps it. */
  // mutant: own/guard
  s->present = (ours || (forever && !s->registered)) && local != NULL && memcmp(local, s->vip->bytes, s->vip->family == AF_INET ? 4 : 16) == 0;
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
  /* More than once: the same address may be there with several prefix lengths. */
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
  /* One of IPv6 stays deprecated: the host would speak from it by itself. */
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
 * Lifetimes. The kernel removes an address whose lifetime is over, even if agent and guard are both gone. It counts
 * whole seconds, so a lifetime set at any moment ends up to a second early; only one that is set a whole number of
 * seconds ahead ends at the instant that is meant. Therefore: set one with each renewal, once more at such an instant, and in
 * between early enough that the address never runs out while the lease is good (leases may be as short as 1.5 s).
 *
 * The instant meant is the one to fire, not the deadline: the kernel rounds its timers up (10 to 320 ms late measured,
 * net/ipv4/devinet.c check_lifetime allows about a second), and the address is not needed for longer anyway.
 */
enum {
  MIN_PAUSE_MS = 900,
  REFRESH_BEFORE_MS = 400,
  WAKE_BEFORE_MS = 5, /* a wake-up this late still finds the whole number of seconds */
  CLOSE_ENOUGH_MS = 10,
};

static void plan_refresh(struct vip *v, const struct group *g, int64_t now)
{
  int64_t left = g->fire_at_ms - now;
  v->refresh_at_ms = NEVER;
  if (v->expires_at_ms < g->fire_at_ms - CLOSE_ENOUGH_MS && left >= 1000)
    v->refresh_at_ms =
        earlier(g->fire_at_ms - left / 1000 * 1000 - WAKE_BEFORE_MS, v->expires_at_ms - REFRESH_BEFORE_MS);
}

static void set_lifetime(struct vip *v, const struct group *g, int64_t now)
{
  struct address a;
  int64_t seconds = (g->fire_at_ms - now) / 1000;
  if (seconds < 1)
    seconds = 1; /* 0 is refused */
  /* RTM_NEWADDR creates what is absent, whatever its flags say, hence the look. Should the address go in between, it
   * is back for a lifetime at most, and unhold and disarm read back. */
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
    /* With less than a second left no instant comes that is a whole number of seconds ahead: only a renewal can set it then. */
    const bool last_chance = g->fire_at_ms - now < 1000 && v->expires_at_ms < g->fire_at_ms;
    if (now - v->set_at_ms >= MIN_PAUSE_MS || last_chance)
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
          plan_refresh(v, g, now); /* woken so late that it would only get shorter */
      }
      next = earlier(next, v->refresh_at_ms);
    }
  }
  return next;
}
