/* view/breaker: JSON members of a destination's circuit breaker. */
#include "view/breaker.h"

void trilha_view_breaker(trilha_buffer *out, const trilha_outbox_breaker *breaker) {
  trilha_view_text(out, "destination", breaker->destination);
  trilha_view_string(out, "state", breaker->open ? "open" : "closed");
  trilha_view_number(out, "failures", breaker->failures);
  trilha_view_text(out, "failing_since", breaker->failing_since);
  trilha_view_text(out, "opened_at", breaker->opened_at);
  trilha_view_text(out, "probe_at", breaker->probe_at);
  trilha_view_text(out, "retry_at", breaker->retry_at);
  trilha_view_text(out, "error_code", breaker->error_code);
  trilha_view_text(out, "error_text", breaker->error_text);
}

void trilha_view_probe(trilha_buffer *out, trilha_text destination, bool asked) {
  trilha_view_text(out, "destination", destination);
  trilha_view_bool(out, "asked", asked);
}
