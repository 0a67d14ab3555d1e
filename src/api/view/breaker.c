/* view/breaker: JSON members of a destination's circuit breaker. */
#include "view/breaker.h"

void trilha_view_breaker(trilha_buffer *out, const trilha_outbox_breaker *breaker) {
  trilha_json_put_text(out, "destination", breaker->destination);
  trilha_json_put_string(out, "state", breaker->open ? "open" : "closed");
  trilha_json_put_number(out, "failures", breaker->failures);
  trilha_json_put_text(out, "failing_since", breaker->failing_since);
  trilha_json_put_text(out, "opened_at", breaker->opened_at);
  trilha_json_put_text(out, "probe_at", breaker->probe_at);
  trilha_json_put_text(out, "retry_at", breaker->retry_at);
  trilha_json_put_text(out, "error_code", breaker->error_code);
  trilha_json_put_text(out, "error_text", breaker->error_text);
  trilha_json_put_text(out, "only_tenant", breaker->only_tenant);
}

void trilha_view_tenant_state(trilha_buffer *out, const trilha_outbox_tenant_state *state) {
  trilha_json_put_text(out, "tenant_id", state->tenant_id);
  trilha_json_put_text(out, "destination", state->destination);
  trilha_json_put_text(out, "breaker", state->breaker);
  trilha_json_put_number(out, "lanes", state->lanes);
  trilha_json_put_number(out, "failures", state->failures);
  trilha_json_put_text(out, "failing_since", state->failing_since);
  trilha_json_put_text(out, "probe_at", state->probe_at);
  trilha_json_put_text(out, "retry_at", state->retry_at);
  trilha_json_put_text(out, "error_code", state->error_code);
  trilha_json_put_text(out, "error_text", state->error_text);
  trilha_json_put_text(out, "message_type", state->message_type);
  trilha_json_put_text(out, "paused_at", state->paused_at);
  trilha_json_put_text(out, "paused_by", state->paused_by);
  trilha_json_put_text(out, "pause_reason", state->pause_reason);
}

void trilha_view_probe(trilha_buffer *out, trilha_text destination, bool asked) {
  trilha_json_put_text(out, "destination", destination);
  trilha_json_put_bool(out, "asked", asked);
}
