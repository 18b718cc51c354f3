/* The addresses of groups: look them up, delete them, and limit their lifetime to that of the lease. */
#pragma once

#include "state.h"

struct address {
  _Alignas(8) char message[512]; /* the kernel's own description, without the lifetime */
  uint32_t flags;
};

/* 1 present, 0 absent, -1 unknown. */
int address_read(const struct vip *v, struct address *a);
/* True if the address is present, or if the lookup fails. */
bool address_is_held(const struct vip *v);
void address_force(const struct vip *v);

/* Extends the lifetimes of the group's addresses to match its extended lease. */
void lifetimes_extend(struct group *g, int64_t now);
/* Refreshes the lifetimes that are due. Returns the time of the next refresh. */
int64_t lifetimes_refresh(int64_t now);
