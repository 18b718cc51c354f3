#include "state.h"

#include "daemon.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

struct group groups[MAX_GROUPS];
struct promise promises[MAX_GROUPS];
struct note notes[MAX_NOTES];
char incarnation[NAME_BYTES];

void state_allocate(void)
{
  /* The tables are large and mostly unused, so pages are locked on first use, which is always before firing. */
  struct {
    struct holding holdings[MAX_HOLDINGS];
    char voters[VOTERS_BYTES];
  } *table = mmap(NULL, MAX_GROUPS * sizeof *table, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (table == MAP_FAILED)
    die(1, "cannot allocate the tables: %s", strerror(errno));
  syscall(SYS_mlock2, table, MAX_GROUPS * sizeof *table, 1 /* MLOCK_ONFAULT */);
  for (int i = 0; i < MAX_GROUPS; i++) {
    groups[i].holdings = table[i].holdings;
    groups[i].voters = table[i].voters;
  }
}

struct group *group_find(const char *name)
{
  for (struct group *g = groups; g < groups + MAX_GROUPS; g++)
    if (g->state != GROUP_FREE && strcmp(g->name, name) == 0)
      return g;
  return NULL;
}
