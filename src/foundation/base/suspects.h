/* base/suspects: gives a call that has crashed twice the process to itself (docs/adr/0106).
 *
 * A crash counts against everything that is running, in all relays and consumers. So this state is the process's.
 *
 *   state      other work                   ends
 *   open       begins                       when a suspect asks for its turn, or a start finds a crash
 *   draining   finishes, and none begins    when none is left, or after the suspect's patience
 *   alone      waits                        when the suspect's call ends, or after its patience
 *
 * Suspects follow each other without a gap for TRILHA_SUSPECT_TURN_MS. The process then stays open for as long, unless
 * it is idle. Nothing here blocks or wakes anyone: whoever is refused asks again after TRILHA_SUSPECT_POLL_MS.
 * Without suspects, no function takes a lock or reads the clock. Thread-safe. */
#ifndef TRILHA_BASE_SUSPECTS_H
#define TRILHA_BASE_SUSPECTS_H

#include <stdbool.h>
#include <stdint.h>

/* The SQL of the claims and of the takeover repeats the first two. */
enum {
  TRILHA_CRASHES_BEFORE_ISOLATION = 2,
  TRILHA_CRASHES_BEFORE_BLAME = 3, /* the last of them happened in isolation */
  TRILHA_SUSPECT_TURN_MS = 5000,   /* the usual patience */
  TRILHA_SUSPECT_POLL_MS = 20
};

/* --- other work --------------------------------------------------------------------------------------------------- */

/* Whether work may begin now. If so, it counts until trilha_suspects_leave(). */
bool trilha_suspects_enter(void);
/* The same for work that cannot be refused. */
void trilha_suspects_enter_anyway(void);
/* Call it once the work's result is stored. */
void trilha_suspects_leave(void);
/* Whether work that has entered must begin no further call. */
bool trilha_suspects_hold_others(void);

/* --- starts ------------------------------------------------------------------------------------------------------- */

/* A relay calls these before it connects, and after it has looked for its suspects. The process's first turn waits for
 * that, so that a crash loop does not always serve the relay that starts first. */
void trilha_suspects_begin_start(void);
void trilha_suspects_end_start(void);
/* A starting relay has found a crash. Other work waits for the other starts too, once in the life of a process. */
void trilha_suspects_note_crash(void);

/* --- suspects ----------------------------------------------------------------------------------------------------- */

/* Fewer crashes go first, and then the earlier `due_us`. */
typedef struct trilha_suspect_rank {
  int64_t crashes, due_us;
  int64_t patience_ms; /* the longest that it waits for other work to end, and then the longest that such work waits */
  /* It will probably crash again, so other work gets TRILHA_SUSPECT_TURN_MS first, unless the process is idle. Such
   * suspects would otherwise end every restart before anything else is delivered. */
  bool yields;
} trilha_suspect_rank;

/* Begins zeroed. Its members are private, and it must not move until it is withdrawn. */
typedef struct trilha_suspect_ticket {
  struct trilha_suspect_ticket *next;
  trilha_suspect_rank rank;
  int64_t asked_ns; /* 0: it has not asked since it was withdrawn */
  bool has_yielded;
} trilha_suspect_ticket;

typedef enum trilha_suspect_answer {
  TRILHA_SUSPECT_YIELDS, /* it lets other work go first */
  TRILHA_SUSPECT_WAITS,
  TRILHA_SUSPECT_ALONE,
  TRILHA_SUSPECT_ACCOMPANIED /* its turn has come, but other work has outlasted its patience */
} trilha_suspect_answer;

/* Queues the ticket if necessary. With the last two answers the suspect has entered, and must leave like other work. */
trilha_suspect_answer trilha_suspects_ask(trilha_suspect_ticket *ticket, trilha_suspect_rank rank);
/* The suspect's result is stored. The ticket stays in the queue, to ask for the next suspect or to be withdrawn. */
void trilha_suspects_end_turn(trilha_suspect_ticket *ticket);
/* Takes the ticket from the queue, if it is there. If it has the turn, other work goes on beside its call. */
void trilha_suspects_withdraw(trilha_suspect_ticket *ticket);

#endif
