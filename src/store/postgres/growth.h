/* store/postgres/growth: decides when the pool opens another connection. It reads no clock and takes no lock.
 * Module: store/postgres, private.
 *
 * Pressure is the time for which some caller has waited for a connection. It falls slowly while nobody waits. */
#ifndef TRILHA_STORE_POSTGRES_GROWTH_H
#define TRILHA_STORE_POSTGRES_GROWTH_H

#include <stdbool.h>
#include <stdint.h>

enum {
  TRILHA_PG_BASE_SIZE = 3,  /* connections that open on demand, and stay open */
  TRILHA_PG_FIRST_USES = 32 /* a store's first uses are a start or a health check, whose burst ends by itself */
};

/* Who waits only because the pool has not grown. A later value takes precedence. */
typedef enum trilha_pg_waiting {
  TRILHA_PG_NOBODY_WAITS,
  TRILHA_PG_FIRST_USES_WAIT,
  TRILHA_PG_STEADY_WORK_WAITS
} trilha_pg_waiting;

/* Zero-initialise. */
typedef struct trilha_pg_growth {
  int64_t pressure_ns, updated_ns;
} trilha_pg_growth;

/* Accounts for the time since the last call. Call it before the queue changes. */
void trilha_pg_growth_update(trilha_pg_growth *growth, trilha_pg_waiting waiting, int64_t now_ns);
/* Adds a delay that is no wait in the queue, such as changing a session's settings. */
void trilha_pg_growth_add_delay(trilha_pg_growth *growth, int64_t delay_ns);
/* Whether a caller that finds no free connection gets a new one, which relieves the pressure. `serving` counts the open
 * connections that no slow statement holds. An urgent caller has used up half of its time. */
bool trilha_pg_growth_decide(trilha_pg_growth *growth, unsigned serving, bool is_urgent);

#endif
