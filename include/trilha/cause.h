/* trilha/cause.h: which bug a failure comes from, in an outbox and among the log's dead letters. */
#ifndef TRILHA_CAUSE_H
#define TRILHA_CAUSE_H

#include "trilha/text.h"

/** In place of a cause's id: the failures without a class, such as those of webhooks. */
#define TRILHA_CAUSE_NONE "none"

enum { TRILHA_CAUSE_TEXT_MAX = 300 /**< bytes that are kept of a class, and of a location */ };

/** An exception's class and the application's frame that threw it. Both describe code, so they need no reveal. */
typedef struct trilha_cause {
  trilha_text id;          /**< 12 hexadecimal digits that depend only on the next two, or TRILHA_CAUSE_NONE */
  trilha_text error_class; /**< absent with TRILHA_CAUSE_NONE */
  trilha_text location;    /**< such as "Ship.HandleAsync (Ship.cs:42)"; may be absent */
} trilha_cause;

#endif
