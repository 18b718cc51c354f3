/* Restores host routes that the kernel drops together with a group's address. */
#pragma once

#include "basics.h"

/* Reads the current routes and subscribes to changes. */
void routes_open(void);
/* Readable when addresses or routes have changed. */
int routes_fd(void);
/* Processes pending changes and restores routes as needed. */
void routes_receive(void);
/* Forgets routes that wait for an address that is no longer leased. */
void routes_prune(void);
/* Iterates from `*next` over the `route` requests of a handover: state that the kernel lacks. NULL at the end. */
const char *routes_export(int *next);
/* Imports a `route` request from the previous guard. False if it is malformed or the table is full. */
bool routes_import(const char *gone, const char *now, const char *before);
