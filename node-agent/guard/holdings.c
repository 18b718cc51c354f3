#include "holdings.h"

#include "address.h"
#include "cgroup.h"
#include "drbd.h"
#include "mount.h"
#include "netlink.h"
#include "request.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

bool vip_read(const char *ifname, const char *text, bool with_prefix, struct vip *v)
{
  char address[INET6_ADDRSTRLEN];
  int64_t prefix = 0;
  memset(v, 0, sizeof *v);
  size_t length = strcspn(text, "/");
  if (strlen(ifname) >= IF_NAMESIZE || strchr(ifname, '/') != NULL || strcmp(ifname, ".") == 0 ||
      strcmp(ifname, "..") == 0 || length >= sizeof address || (text[length] == '/') != with_prefix)
    return false;
  memcpy(address, text, length);
  address[length] = '\0';
  if (with_prefix && !is_number(text + length + 1, &prefix))
    return false;
  v->family = strchr(address, ':') != NULL ? AF_INET6 : AF_INET;
  v->prefix = (uint8_t)prefix;
  v->set_at_ms = -1000000;
  v->expires_at_ms = v->refresh_at_ms = NEVER;
  v->ifindex = interface_index(ifname);
  strcpy(v->ifname, ifname);
  return inet_pton(v->family, address, v->bytes) == 1 && prefix <= (v->family == AF_INET ? 32 : 128);
}

/* `<major>:<minor>` and the path, as mountinfo writes them. */
static bool mounted_read(char *number, const char *path, struct mounted *m)
{
  int64_t major, minor;
  char *colon = strchr(number, ':');
  if (colon == NULL || path[0] != '/' || strlen(path) >= sizeof m->path)
    return false;
  *colon = '\0';
  if (!is_number(number, &major) || !is_number(colon + 1, &minor) || major > UINT32_MAX || minor > UINT32_MAX)
    return false;
  m->major = (unsigned)major;
  m->minor = (unsigned)minor;
  strcpy(m->path, path);
  return true;
}

bool holding_read(char **f, struct holding *h)
{
  memset(h, 0, sizeof *h);
  if (strcmp(f[2], "vip") == 0 && f[4] != NULL) {
    h->kind = HOLDING_VIP;
    return vip_read(f[3], f[4], true, &h->vip);
  }
  if (strcmp(f[2], "mount") == 0 && f[4] != NULL) {
    h->kind = HOLDING_MOUNT;
    return mounted_read(f[3], f[4], &h->mounted);
  }
  if (strcmp(f[2], "drbd") == 0 && f[4] == NULL) {
    h->kind = HOLDING_DRBD;
    if (!is_token(f[3], sizeof h->resource))
      return false;
    strcpy(h->resource, f[3]);
    return true;
  }
  if (strcmp(f[2], "cgroup") != 0 || f[4] != NULL || strlen(f[3]) >= PATH_BYTES || f[3][0] != '/')
    return false;
  h->kind = HOLDING_CGROUP;
  strcpy(h->path, f[3]);
  return true;
}

void holding_write(const struct holding *h, char text[HOLDING_TEXT_BYTES])
{
  char address[INET6_ADDRSTRLEN];
  if (h->kind == HOLDING_CGROUP)
    snprintf(text, HOLDING_TEXT_BYTES, "cgroup %s", h->path);
  else if (h->kind == HOLDING_DRBD)
    snprintf(text, HOLDING_TEXT_BYTES, "drbd %s", h->resource);
  else if (h->kind == HOLDING_MOUNT)
    snprintf(text, HOLDING_TEXT_BYTES, "mount %u:%u %s", h->mounted.major, h->mounted.minor, h->mounted.path);
  else
    snprintf(text, HOLDING_TEXT_BYTES, "vip %s %s/%d", h->vip.ifname,
             inet_ntop(h->vip.family, h->vip.bytes, address, sizeof address), h->vip.prefix);
}

static bool same_holding(const struct holding *a, const struct holding *b)
{
  if (a->kind != b->kind)
    return false;
  if (a->kind == HOLDING_CGROUP)
    return strcmp(a->path, b->path) == 0;
  if (a->kind == HOLDING_DRBD)
    return strcmp(a->resource, b->resource) == 0;
  if (a->kind == HOLDING_MOUNT)
    return a->mounted.major == b->mounted.major && a->mounted.minor == b->mounted.minor &&
           strcmp(a->mounted.path, b->mounted.path) == 0;
  /* Ignore the prefix length: it depends on the host's other addresses, and may change while the address is held. */
  return strcmp(a->vip.ifname, b->vip.ifname) == 0 && a->vip.family == b->vip.family &&
         memcmp(a->vip.bytes, b->vip.bytes, 16) == 0;
}

struct holding *holding_find(struct group *g, const struct holding *h)
{
  for (int i = 0; i < g->holding_count; i++)
    if (same_holding(&g->holdings[i], h))
      return &g->holdings[i];
  return NULL;
}

const char *holding_problem(const struct holding *h)
{
  if (h->kind == HOLDING_MOUNT)
    return mount_problem(&h->mounted);
  return h->kind == HOLDING_CGROUP ? cgroup_problem(h->path) : NULL;
}

bool holding_is_held(struct holding *h)
{
  if (h->kind == HOLDING_MOUNT)
    return mount_is_held(&h->mounted);
  if (h->kind == HOLDING_DRBD)
    return drbd_is_held(h->resource); // mutant: disarm-first/role
  return h->kind == HOLDING_CGROUP ? cgroup_is_held(h->path) : address_is_held(&h->vip);
}
