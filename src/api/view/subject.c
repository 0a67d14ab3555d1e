/* view/subject: grants, erasures, a subject's events and the state of the keys as JSON. */
#include "view/subject.h"

void trilha_view_sealed_grant(trilha_buffer *out, const trilha_sealed_grant *grant) {
  trilha_json_put_text(out, "colonia", grant->colonia);
  trilha_json_put_text(out, "tipo", grant->tipo);
  trilha_json_put_text(out, "granted_by", grant->user);
  trilha_json_put_text(out, "reason", grant->reason);
  trilha_json_put_text(out, "granted_at", grant->granted_at);
}

void trilha_view_erasure(trilha_buffer *out, const trilha_erasure *erasure, bool dry_run) {
  trilha_json_put_string(out, "titular_id", erasure->subject_id);
  trilha_json_put_bool(out, "already_erased", erasure->already_erased);
  trilha_json_put_bool(out, "dry_run", dry_run);
}

void trilha_view_erasures(trilha_buffer *out, const trilha_erasure *erasure, bool dry_run) {
  trilha_json_put_number(out, "subjects", erasure->subjects);
  trilha_json_put_number(out, "unknown", erasure->unknown);
  trilha_json_put_bool(out, "already_erased", erasure->already_erased);
  trilha_json_put_bool(out, "dry_run", dry_run);
}

void trilha_view_subject_keys(trilha_buffer *out, const trilha_subject_keys_state *state) {
  trilha_json_put_number(out, "live", state->live);
  trilha_json_put_number(out, "erased", state->erased);
  trilha_json_put_number(out, "old_root", state->old_root);
  trilha_json_put_number(out, "missing_root", state->missing_root);
  trilha_json_put_bool(out, "keys_logged", state->keys_logged);
  trilha_json_put_string(out, "ledger", state->ledger);
  trilha_json_put_number(out, "ledger_entries", state->ledger_entries);
  trilha_json_put_number(out, "ledger_pending", state->ledger_pending);
  trilha_json_put_string(out, "ledger_state", state->ledger_state);
  trilha_json_put_number(out, "events_without_key", state->events_without_key);
  trilha_json_put_number(out, "erased_keys_kept", state->erased_keys_kept);
}
