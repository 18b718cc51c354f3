/* What all requests share: reading their fields, and writing an answer. */
#pragma once

#include "basics.h"

#pragma GCC diagnostic ignored "-Wunused-parameter" /* all handlers have one type */

struct client;

/* `f` holds the request's fields: f[0] is its name, absent ones are NULL. Returns the answer, or NULL if sent. */
typedef const char *handler(struct client *c, char **f);

/* In leases.c, and in report.c. */
handler do_promise, do_arm, do_pet, do_rest, do_end, do_fire, do_hold, do_unhold, do_disarm, do_abandon;
handler do_state, do_handover;
/* Sends one line. */
void report_answer(struct client *c, const char *text);

extern const char malformed[];
/* True while requests are replayed in a handover. The previous guard has already checked their times. */
extern bool replaying;

/* Formats an answer or a part of one. Two buffers alternate, so the result survives one further call. */
const char *reply(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* True if `text` is a valid name shorter than `limit` bytes. */
bool is_token(const char *text, size_t limit);
bool is_number(const char *text, int64_t *value);
