/* transport/exec: an outbox message goes to the standard input of a program. */
#ifndef TRILHA_TRANSPORT_EXEC_EXEC_H
#define TRILHA_TRANSPORT_EXEC_EXEC_H

#include "base/text.h"
#include "trilha/relay.h"

typedef struct trilha_exec_transport {
  char **argv;                                          /* ended by NULL */
  int stderr_fd;                                        /* receives the program's standard error, masked */
  void (*escape)(trilha_buffer *out, trilha_text text); /* makes that output safe to store and print */
} trilha_exec_transport;

/* A trilha_send whose `user` is a trilha_exec_transport. Starts one process for the message. Thread-safe. */
trilha_status trilha_exec_transport_send(void *user, const trilha_envelope *envelope,
                                         trilha_error *error) TRILHA_MUST_USE;

#endif
