#include "protocol.h"

#include "announce.h"
#include "clients.h"
#include "daemon.h"
#include "holdings.h"
#include "request.h"
#include "reset.h"
#include "routes.h"
#include "state.h"

#include <string.h>
#include <unistd.h>

static const char *do_hello(struct client *c, char **f)
{
  if (strcmp(f[1], "1") != 0)
    return "error version this guard speaks version 1";
  const char *problem = agent_adopt(c);
  if (problem != NULL)
    return reply("error agent %s", problem);
  /* Capabilities that early guards lack: resets (`end`, `fire`), passes (`hold` moves holdings), rests (`rest`). */
  return reply("ok %d %lld %s %s resets passes rests", getpid(), (long long)started_at_ms, weaknesses,
               reset_describe());
}

/* Without arguments, reports the watchdog's state. With arguments (agent only), sets timeout and reset latency. */
static const char *do_reset(struct client *c, char **f)
{
  int64_t seconds, milliseconds;
  if (f[1] == NULL)
    return reset_report();
  if (!is_number(f[1], &seconds) || !is_number(f[2], &milliseconds))
    return malformed;
  if (seconds < 1 || seconds * 1000 + milliseconds > MAX_LEASE_MS)
    return "error range a time-out is at least a second, and with the latency of the reset at most an hour";
  reset_times((int)seconds, milliseconds);
  return "ok";
}

static const char *do_incarnation(struct client *c, char **f)
{
  if (!is_token(f[1], sizeof incarnation) || strcmp(f[1], "-") == 0)
    return malformed;
  if (incarnation[0] != '\0')
    return reply("error already the incarnation is %s", incarnation); // mutant: guard-keeps-incarnation
  strcpy(incarnation, f[1]);
  return "ok";
}

static struct note *note_find(const char *key)
{
  for (struct note *n = notes; n < notes + MAX_NOTES; n++)
    if (strcmp(n->key, key) == 0)
      return n;
  return NULL;
}

static const char *do_note(struct client *c, char **f)
{
  const char *value = f[2] != NULL ? f[2] : "";
  if (!is_token(f[1], NAME_BYTES) || strlen(value) >= VALUE_BYTES)
    return malformed;
  struct note *n = note_find(f[1]);
  if (value[0] == '\0') {
    if (n != NULL)
      n->key[0] = '\0';
    return "ok";
  }
  if (n == NULL)
    n = note_find(""); /* a free slot */
  if (n == NULL)
    return reply("error full %d notes are the limit", MAX_NOTES);
  strcpy(n->key, f[1]);
  strcpy(n->value, value);
  return "ok";
}

static const char *do_announce(struct client *c, char **f)
{
  struct vip v;
  const char *code = vip_read(f[1], f[2], false, &v) ? announce_send(&v) : "syntax";
  return code == NULL ? "ok" : reply("error %s cannot announce %s on %s", code, f[2], f[1]);
}

static const char *do_probe(struct client *c, char **f)
{
  struct vip v;
  int64_t timeout_ms;
  const char *code = "syntax";
  if (vip_read(f[1], f[2], false, &v) && is_number(f[3], &timeout_ms) && timeout_ms >= 20 && timeout_ms <= 10000)
    code = probe_start(&v, f[2], timeout_ms, c->serial);
  return code == NULL ? "ok" : reply("error %s cannot probe for %s on %s", code, f[2], f[1]);
}

/* Valid only during a handover. */
static const char *do_route(struct client *c, char **f)
{
  return replaying && routes_import(f[1], f[2], f[3]) ? "ok" : malformed;
}

static const char *do_build(struct client *c, char **f) { return "ok " GUARD_BUILD; }

static const struct request {
  const char *name;
  int min_fields, max_fields; /* including the name */
  bool agent_only;
  handler *handle;
} requests[] = {
    {"pet", 5, 5, true, do_pet},
    {"state", 1, 1, false, do_state},
    {"handover", 1, 1, false, do_handover},
    {"route", 4, 4, true, do_route},
    {"build", 1, 1, false, do_build},
    {"hello", 2, 2, false, do_hello},
    {"reset", 1, 1, false, do_reset},
    {"reset", 3, 3, true, do_reset},
    {"incarnation", 2, 2, true, do_incarnation},
    {"note", 2, 3, true, do_note}, /* the value is the rest of the line */
    {"promise", 5, 5, true, do_promise},
    {"arm", 6, 6, true, do_arm},
    {"hold", 4, 5, true, do_hold},
    {"unhold", 4, 5, true, do_unhold},
    {"disarm", 3, 3, true, do_disarm},
    {"abandon", 3, 3, true, do_abandon},
    {"rest", 5, 5, true, do_rest},
    {"end", 4, 4, true, do_end},
    {"fire", 3, 3, true, do_fire},
    {"announce", 3, 3, true, do_announce},
    {"probe", 4, 4, true, do_probe},
};

/* Returns the answer, or NULL if it has been sent. */
static const char *answer(struct client *c, char *line, size_t length)
{
  char *fields[8] = {line};
  int count = 1;
  const bool is_note = strncmp(line, "note ", 5) == 0;
  bool valid = true;
  for (char *p = line; p < line + length; p++) {
    if (*p < ' ' || *p > '~')
      valid = false;
    if (*p != ' ' || (is_note && count == 3))
      continue;
    *p = '\0';
    if (count == 7)
      valid = false;
    else
      fields[count++] = p + 1;
  }
  for (int i = 0; i < count; i++)
    valid = valid && (fields[i][0] != '\0' || (is_note && i == 2));

  const char *text = malformed;
  // mutant: fuse/agent-only
  for (const struct request *r = requests; valid && r < requests + sizeof requests / sizeof *requests; r++)
    if (strcmp(r->name, fields[0]) == 0 && count >= r->min_fields && count <= r->max_fields &&
        (r->agent_only || !replaying))
      text = r->agent_only && !replaying && !client_is_agent(c)
                 ? "error agent only the agent may do this: say hello first"
                 : r->handle(c, fields);
  return text;
}

const char *request_replay(char *line)
{
  replaying = true;
  const char *text = answer(NULL, line, strlen(line));
  replaying = false;
  return text;
}

void request_handle(struct client *c, char *line, size_t length)
{
  const char *text = answer(c, line, length);
  if (text != NULL)
    report_answer(c, text);
}
