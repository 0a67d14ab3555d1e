/* base/idle: see idle.h. */
#include "base/idle.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"

static _Atomic int64_t configured_ms;

trilha_status trilha_idle_poll_load(trilha_error *err) {
  const char *text = getenv("TRILHA_IDLE_POLL_MS");
  char *rest = NULL;
  const long long ms = strtoll(text == NULL ? "" : text, &rest, 10);
  if (rest[strspn(rest, " \t\r\n")] != '\0' || ms < 0 || ms > TRILHA_IDLE_POLL_MS_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "IDLE_POLL_INVALID",
                            "TRILHA_IDLE_POLL_MS must be a whole number of milliseconds from 0 to %d, such as 10000",
                            TRILHA_IDLE_POLL_MS_MAX);
  atomic_store(&configured_ms, ms);
  return TRILHA_OK;
}

int64_t trilha_idle_poll_ms(int64_t usual_ms) {
  const int64_t ms = atomic_load(&configured_ms);
  return ms > usual_ms ? ms : usual_ms;
}
