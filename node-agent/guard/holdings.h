/* Operations on holdings of any kind. A new kind needs a line in each function of holdings.c, and in force.c. */
#pragma once

#include "state.h"

enum { HOLDING_TEXT_BYTES = PATH_BYTES + 40 };

/* `<ifname>` and `<addr>`, or `<addr>/<len>` if with_prefix. False if malformed. */
bool vip_read(const char *ifname, const char *text, bool with_prefix, struct vip *v);
/* Parses fields 3 to 5 of a request. False if malformed. */
bool holding_read(char **f, struct holding *h);
/* The inverse of holding_read. */
void holding_write(const struct holding *h, char text[HOLDING_TEXT_BYTES]);
/* The group's holding that equals `h`, or NULL. */
struct holding *holding_find(struct group *g, const struct holding *h);
/* Returns NULL, or why the guard could not remove this holding. */
const char *holding_problem(const struct holding *h);
/* True if the holding is still present, or if its state is unknown. */
bool holding_is_held(struct holding *h);
