/* The guard's own process: daemonizing, hardening and fatal errors. */
#pragma once

#include "basics.h"

extern int64_t started_at_ms;
extern char weaknesses[64]; /* the protections that failed, comma separated; "-" if none */

/* Prints a line to standard error and exits with `code`. */
_Noreturn void die(int code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Forks twice; only the grandchild returns. The first process waits for daemon_ready and exits with its code. */
void daemonize(void);
/* Reports the result of the start to the waiting parent. */
void daemon_ready(int code);
/* Locks memory, takes real-time priority and opts out of the OOM killer. Failures are listed in `weaknesses`. */
void harden(void);
