/* Connections to the guard's socket. Only the agent's connection may change state; the others are read-only. */
#pragma once

#include "basics.h"

#include <poll.h>

enum { MAX_CLIENTS = 8, CLIENT_POLLS = MAX_CLIENTS + 1 };

struct client {
  int fd; /* -1: free */
  pid_t pid;
  uint64_t serial; /* grows with every connection */
  size_t used;
  char line[LINE_BYTES];
};

/* Listens on guard.sock in the working directory, replacing any previous socket. Exits on failure. */
void clients_listen(void);
/* Fills in CLIENT_POLLS descriptors. */
void clients_poll(struct pollfd *into);
/* Passes each received line to `handle`, then accepts a pending connection. */
void clients_serve(const struct pollfd *from, void (*handle)(struct client *c, char *line, size_t length));
/* Sends the whole text or closes the connection: the guard never waits for a reader. */
void client_send(struct client *c, const char *text, size_t length);
/* NULL if the client has disconnected. */
struct client *client_by_serial(uint64_t serial);

bool client_is_agent(const struct client *c);
/* Makes `c` the agent's connection and kills the previous agent. Returns NULL, or an error message. */
const char *agent_adopt(struct client *c);
/* SIGKILLs the agent's process, also one that has lost its connection. */
void agent_kill(void);
