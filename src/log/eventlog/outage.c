/* eventlog/outage: a stream that follows the log waits for a database server that restarts or fails over, and for the
 * archive. */
#include "eventlog/outage.h"

#include <string.h>

#include "base/error.h"

enum { PAUSE_MS = 250 };

static bool is_transient(const trilha_error *error) {
  static const char *const codes[] = {"STORE_UNAVAILABLE",   "STORE_READ_ONLY",  "STORE_TIMEOUT",
                                      "STORE_CONNECTIONS",   "STORE_CONTENTION", "STORE_SESSION_CHANGED",
                                      "ARCHIVE_UNAVAILABLE", "ARCHIVE_DENIED"};
  if (error->status != TRILHA_UNAVAILABLE && error->status != TRILHA_TIMEOUT) return false;
  for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
    if (strcmp(error->code, codes[i]) == 0) return true;
  return false;
}

bool trilha_eventlog_waits_out(const trilha_eventlog *log, const trilha_stream_options *options, trilha_status status,
                               bool *in_outage, trilha_error *err) {
  if (status == TRILHA_OK && *in_outage) {
    *in_outage = false;
    trilha_emit(&log->diagnostics, TRILHA_INFO, "stream.resumed", "the store is reachable again", NULL);
  }
  if (status == TRILHA_OK || !options->follow || !is_transient(err)) return false;
  if (!*in_outage) {
    trilha_fields fields = {0};
    trilha_fields_error(&fields, err);
    trilha_emit(&log->diagnostics, TRILHA_WARNING, "stream.interrupted",
                "the store is unavailable; the stream continues at its cursor when the store is back", &fields);
  }
  *in_outage = true;
  trilha_error_clear(err);
  trilha_clock_sleep_ms(options->wait_ms != 0 && options->wait_ms < PAUSE_MS ? options->wait_ms : PAUSE_MS);
  return true;
}
