/* store/postgres/growth: see growth.h. */
#include "growth.h"

#define GROW_NS INT64_C(200000000) /* the pressure that opens one more connection */

enum {
  RELIEF_DIVISOR = 10, /* pressure falls so much more slowly than it rises */
  FIRST_DIVISOR = 16   /* the waits of first uses count for so much less */
};

static void add_pressure(trilha_pg_growth *growth, int64_t ns) {
  const int64_t sum = growth->pressure_ns + ns;
  growth->pressure_ns = sum < 0 ? 0 : sum < 2 * GROW_NS ? sum : 2 * GROW_NS;
}

void trilha_pg_growth_update(trilha_pg_growth *growth, trilha_pg_waiting waiting, int64_t now_ns) {
  const int64_t elapsed_ns = now_ns - growth->updated_ns;
  if (waiting == TRILHA_PG_NOBODY_WAITS)
    add_pressure(growth, -elapsed_ns / RELIEF_DIVISOR);
  else
    add_pressure(growth, waiting == TRILHA_PG_FIRST_USES_WAIT ? elapsed_ns / FIRST_DIVISOR : elapsed_ns);
  growth->updated_ns = now_ns;
}

void trilha_pg_growth_add_delay(trilha_pg_growth *growth, int64_t delay_ns) {
  add_pressure(growth, delay_ns);
}

bool trilha_pg_growth_decide(trilha_pg_growth *growth, unsigned serving, bool is_urgent) {
  if (serving >= TRILHA_PG_BASE_SIZE && growth->pressure_ns < GROW_NS && !is_urgent) return false;
  growth->pressure_ns = 0;
  return true;
}
