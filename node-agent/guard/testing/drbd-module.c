/*
 * For the tests, linked with --wrap=netlink_exchange and --wrap=access: a kernel module of DRBD whose resources are files. The guard's own
 * code speaks to it, from the question for the family on, and is refused what the module of that version refuses.
 *
 * The directory FAKE_DRBD has one `NAME` per resource with its role and the minors of its volumes (`Primary 0 1`); without the directory the
 * module is not loaded. `version`: of the family, 2 for DRBD 9; left out, 1 for DRBD 8.4; 0, none of that name. `deaf`: it does not answer.
 * `hangs`: not as long as that is there. `NAME.busy`: a demotion is refused, except by force, which 8.4 does not know. What it is asked to
 * change is in `log`.
 *
 * Sources: drbd_nl.c (drbd_adm_prepare, drbd_adm_set_role, the dumps) of Linux 6.1 and of DRBD 9.2, net/netlink/genetlink.c.
 */
#include "../basics.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/genetlink.h>
#include <linux/netlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
  SECONDARY = 15,
  GET_RESOURCES = 30,
  GET_DEVICES = 31,
  CONTEXT = 2,
  NAME = 2,
  ROLE_PARMS = 6,
  FORCE = 1,
  INFO = 15
};
enum { FAMILY = 28, MANDATORY = 1 << 14 };

typedef void (*visitor)(struct nlmsghdr *, void *);

int __real_netlink_exchange(int fd, struct nlmsghdr *request, visitor visit, void *context);
int __wrap_netlink_exchange(int fd, struct nlmsghdr *request, visitor visit, void *context);
int __real_access(const char *path, int mode);
int __wrap_access(const char *path, int mode);

struct drbd {
  uint32_t minor, flags;
};

static struct {
  struct nlmsghdr header;
  struct genlmsghdr generic;
  struct drbd drbd;
  char attributes[512];
} answer;

static char *put(char *at, uint16_t type, const void *content, size_t length)
{
  struct nlattr a = {.nla_type = type, .nla_len = (uint16_t)(NLA_HDRLEN + length)};
  memcpy(at, &a, sizeof a);
  memcpy(at + NLA_HDRLEN, content, length);
  return at + NLA_ALIGN(a.nla_len);
}

/* The attribute of exactly this type, flags included, and where it ends; NULL if there is none. */
static const char *find(const char *at, const char *end, int type, const char **its_end)
{
  while (at < end) {
    struct nlattr a;
    memcpy(&a, at, sizeof a);
    if (a.nla_type == type) {
      *its_end = at + a.nla_len;
      return at + NLA_HDRLEN;
    }
    at += NLA_ALIGN(a.nla_len);
  }
  return NULL;
}

static bool exists(const char *name) { return __real_access(name, F_OK) == 0; }

static const char *line_of(const char *name)
{
  static char line[128];
  FILE *file = fopen(name, "r");
  if (file == NULL || fgets(line, sizeof line, file) == NULL)
    line[0] = '\0';
  if (file != NULL)
    fclose(file);
  return line;
}

static int version(void) { return exists("version") ? atoi(line_of("version")) : 1; }

int __wrap_access(const char *path, int mode)
{
  const char *directory = getenv("FAKE_DRBD");
  if (strcmp(path, "/proc/drbd") != 0)
    return __real_access(path, mode);
  if (directory != NULL && chdir(directory) == 0)
    return 0;
  errno = ENOENT;
  return -1;
}

static int send_family(const struct nlmsghdr *request, visitor visit, void *context)
{
  const char *start = (const char *)NLMSG_DATA(request) + GENL_HDRLEN,
             *end = (const char *)request + request->nlmsg_len;
  const char *name = find(start, end, CTRL_ATTR_FAMILY_NAME, &end);
  while (exists("hangs"))
    usleep(10000);
  if (exists("deaf"))
    return -EIO;
  if (name == NULL || strcmp(name, "drbd") != 0 || version() == 0)
    return -ENOENT;
  struct {
    struct nlmsghdr header;
    struct genlmsghdr generic;
    char attributes[64];
  } family = {.generic = {.cmd = CTRL_CMD_NEWFAMILY, .version = 2}};
  char *at = put(family.attributes, CTRL_ATTR_FAMILY_NAME, "drbd", sizeof "drbd");
  at = put(at, CTRL_ATTR_FAMILY_ID, &(uint16_t){FAMILY}, sizeof(uint16_t));
  at = put(at, CTRL_ATTR_VERSION, &(uint32_t){(uint32_t)version()}, sizeof(uint32_t));
  family.header.nlmsg_len = (uint32_t)(at - (char *)&family);
  visit(&family.header, context);
  return 0;
}

static void send_status(const char *name, uint32_t minor, const char *role, visitor visit, void *context)
{
  char inner[128];
  memset(&answer, 0, sizeof answer);
  answer.drbd.minor = minor;
  char *end = put(inner, NAME | MANDATORY, name, strlen(name) + 1); /* as DRBD marks what has to be understood */
  char *at = put(answer.attributes, CONTEXT, inner, (size_t)(end - inner));
  uint32_t number = strcmp(role, "Primary") == 0 ? 1 : strcmp(role, "Secondary") == 0 ? 2 : 0;
  if (strcmp(role, "Silent") != 0) {
    end = put(inner, 1, &number, sizeof number);
    at = put(at, INFO, inner, (size_t)(end - inner));
  }
  answer.header.nlmsg_len = (uint32_t)(at - (char *)&answer);
  visit(&answer.header, context);
}

static int dump(int command, visitor visit, void *context)
{
  DIR *directory = opendir(".");
  for (struct dirent *e; (e = readdir(directory)) != NULL;) {
    if (e->d_type != DT_REG || strchr(e->d_name, '.') != NULL || strcmp(e->d_name, "log") == 0 ||
        strcmp(e->d_name, "version") == 0)
      continue;
    char line[128], *minor;
    strcpy(line, line_of(e->d_name));
    const char *role = strtok(line, " \n");
    if (role != NULL && command == GET_RESOURCES)
      send_status(e->d_name, UINT32_MAX, role, visit, context);
    while (role != NULL && command == GET_DEVICES && (minor = strtok(NULL, " \n")) != NULL)
      send_status(e->d_name, (uint32_t)atoi(minor), role, visit, context);
  }
  closedir(directory);
  return 0;
}

static bool has_minor(const char *name, uint32_t minor)
{
  char line[128];
  strcpy(line, line_of(name));
  strtok(line, " \n");
  for (const char *word; (word = strtok(NULL, " \n")) != NULL;)
    if ((uint32_t)atoi(word) == minor)
      return true;
  return false;
}

/* What DRBD refuses is in the answer, which is none of netlink's errors. */
static int secondary(const struct genlmsghdr *generic, const char *start, const char *end)
{
  struct drbd drbd;
  char busy[NAME_BYTES + 8];
  const char *context_end = NULL, *parms_end = NULL, *force_end = NULL;
  memcpy(&drbd, start, sizeof drbd);
  start += sizeof drbd;
  if (version() == 2 && generic->version != 2)
    return -EINVAL; /* "Wrong API version" */
  const char *context = find(start, end, CONTEXT | NLA_F_NESTED, &context_end);
  const char *parms = find(start, end, ROLE_PARMS | NLA_F_NESTED, &parms_end);
  if (context == NULL || parms == NULL)
    return -EINVAL; /* since Linux 5.2 a structure has to be marked as one */
  const char *name = find(context, context_end, NAME, &context_end), *force = find(parms, parms_end, FORCE, &force_end);
  const bool known = name != NULL && exists(name), by_minor = drbd.minor != UINT32_MAX;
  if (by_minor && (!known || !has_minor(name, drbd.minor)))
    return 0; /* "minor exists in different resource" */
  if (version() == 2 ? !known : !by_minor)
    return 0; /* "unknown resource", "unknown minor" */

  const bool by_force = version() == 2 && force != NULL && force_end - force == 1 && *force == 1;
  FILE *log = fopen("log", "a");
  if (by_minor)
    fprintf(log, "secondary %s %u%s\n", name, drbd.minor, by_force ? " by force" : "");
  else
    fprintf(log, "secondary %s%s\n", name, by_force ? " by force" : "");
  fclose(log);
  snprintf(busy, sizeof busy, "%s.busy", name);
  if (exists(busy) && !by_force)
    return 0;
  const char *minors = strchr(line_of(name), ' ');
  FILE *file = fopen("new", "w");
  fprintf(file, "Secondary%s", minors != NULL ? minors : "\n");
  fclose(file);
  rename("new", name);
  return 0;
}

int __wrap_netlink_exchange(int fd, struct nlmsghdr *request, visitor visit, void *context)
{
  if (request->nlmsg_type == GENL_ID_CTRL)
    return send_family(request, visit, context);
  if (request->nlmsg_type != FAMILY)
    return __real_netlink_exchange(fd, request, visit, context);
  const struct genlmsghdr *generic = NLMSG_DATA(request);
  const char *start = (const char *)(generic + 1), *end = (const char *)request + request->nlmsg_len;
  const bool dumps = (request->nlmsg_flags & NLM_F_DUMP) == NLM_F_DUMP;
  if (dumps != (generic->cmd == GET_RESOURCES || generic->cmd == GET_DEVICES))
    return -EOPNOTSUPP;
  return dumps ? dump(generic->cmd, visit, context) : secondary(generic, start, end);
}
