/* outbox/former_names: where the handlers of a destination got their messages before they moved (outbox/declare.h). */
#ifndef TRILHA_OUTBOX_FORMER_NAMES_H
#define TRILHA_OUTBOX_FORMER_NAMES_H

#include "base/arena.h"
#include "outbox/outbox.h"

typedef struct trilha_former_name {
  struct trilha_former_name *next; /* within a move, the oldest comes first */
  trilha_text name, type_pattern, move;
  bool has_work;     /* a process that starts now would serve it */
  bool has_later;    /* some of its messages can be later than the destination's, so neither name can go first */
  bool is_forgotten; /* a live build runs the handler only at the destination */
  bool may_follow;   /* it can be resent second: both are paused, and it has later messages or is in a build's code */
  int64_t resent_us; /* its first resend in the last hour and after the destination's last one; 0: none */
} trilha_former_name;

/* Lists each other name once for each move that ends at the destination, or that a rolled-back build follows under
 * that name; NULL: none. They borrow from the arena. */
trilha_status trilha_former_names_read(trilha_outbox *outbox, trilha_text destination, trilha_arena *arena,
                                       trilha_former_name **ret_names, trilha_error *err) TRILHA_MUST_USE;

/* Whether the messages of this type moved from `name`, by one of the listed moves. */
bool trilha_former_names_take(const trilha_former_name *names, trilha_text name, trilha_text message_type);

#endif
