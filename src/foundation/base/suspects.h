/* base/suspects: keeps apart the calls that may have crashed an earlier process (docs/adr/0106).
 *
 * A crash counts against every call that is running, in all relays and consumers. So this state is the process's.
 * Thread-safe. */
#ifndef TRILHA_BASE_SUSPECTS_H
#define TRILHA_BASE_SUSPECTS_H

#include <stdbool.h>
#include <stdint.h>

/* The SQL of the claims and of the takeover repeats the first two. */
enum {
  TRILHA_CRASHES_BEFORE_ISOLATION = 2,
  TRILHA_CRASHES_BEFORE_BLAME = 3,    /* the last of them happened in isolation */
  TRILHA_SUSPECT_WAIT_MS_MAX = 180000 /* a suspect that hangs without a time limit holds the others for this long */
};

typedef enum trilha_suspicion {
  TRILHA_UNSUSPECTED,
  TRILHA_SUSPECTED, /* runs beside others of its kind */
  TRILHA_ISOLATED   /* runs beside no other suspect */
} trilha_suspicion;

trilha_suspicion trilha_suspicion_after(int64_t crashes);
/* Whether the call may begin now. If so, release it once its result is stored. It never blocks. */
bool trilha_suspect_admit(trilha_suspicion suspicion);
void trilha_suspect_release(trilha_suspicion suspicion);

#endif
