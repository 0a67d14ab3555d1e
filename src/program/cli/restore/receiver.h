/* cli/receiver: the ways in which `trilha restore reconcile` asks a destination what it has. */
#ifndef TRILHA_CLI_RESTORE_RECEIVER_H
#define TRILHA_CLI_RESTORE_RECEIVER_H

#include "base/clock.h"
#include "cli/core/cli_internal.h"
#include "trilha/resend.h"
#include "trilha/restore.h"

#define TRILHA_CLI_CLOCK_SKEW_US INT64_C(300000000) /* between the producer's clock and the destination's */

typedef struct trilha_cli_received {
  unsigned char id[16]; /* first: sorted and searched by it */
  int64_t sequence;     /* 0: unknown */
  bool in_outbox;       /* the outbox is known to have it */
} trilha_cli_received;

typedef struct trilha_cli_receiver {
  trilha_cli *cli;
  const trilha_cli_args *args;
  trilha_outbox *outbox; /* the producer's */
  const struct trilha_cli_receiver_strategy *strategy;
  trilha_outbox *inbox;
  trilha_text former_name; /* the consumer to ask about instead; usually absent */
  trilha *log;
  trilha_receiver_history history; /* empty unless it is an inbox or a log */
  bool listed;                     /* `received` has what it received in the time that was asked for */
  trilha_cli_received *received;
  size_t count, room;
} trilha_cli_receiver;

typedef struct trilha_cli_answer {
  const char *fact;               /* as in a receipt */
  char at[TRILHA_TIMESTAMP_SIZE]; /* "": unknown */
} trilha_cli_answer;

typedef struct trilha_cli_receiver_strategy {
  const char *option;
  trilha_status (*open)(trilha_cli_receiver *r, trilha_error *error);
  /* Adds what it received since a time, if it can tell. */
  trilha_status (*list)(trilha_cli_receiver *r, int64_t since_us, trilha_error *error);
  trilha_status (*ask)(trilha_cli_receiver *r, trilha_text id, trilha_cli_answer *ret_answer, trilha_error *error);
} trilha_cli_receiver_strategy;

/* NULL unless exactly one of the options is given. */
const trilha_cli_receiver_strategy *trilha_cli_receiver_strategy_of(const trilha_cli_args *args);
/* Fills and sorts `received`. */
trilha_status trilha_cli_receiver_list(trilha_cli_receiver *r, int64_t since_us, trilha_error *error) TRILHA_MUST_USE;
/* The entry of `received`, or NULL. */
trilha_cli_received *trilha_cli_receiver_find(const trilha_cli_receiver *r, trilha_text id);
/* Of purged messages, only an ordered inbox can tell that it has them. */
trilha_status trilha_cli_receiver_has(trilha_cli_receiver *r, const trilha_outbox_delivered *message, bool *ret_has,
                                      trilha_error *error) TRILHA_MUST_USE;
void trilha_cli_receiver_done(trilha_cli_receiver *r);

#endif
