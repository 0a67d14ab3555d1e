/* view/log: JSON members of the records of the event log and its consumers. */
#include "view/log.h"

#include "base/position_name.h"
#include "view/cause.h"

trilha_status trilha_view_event(void *out, const trilha_event *event, trilha_error *error) {
  trilha_buffer *buffer = out;
  char *json = NULL;
  size_t size = 0;
  const trilha_status status = trilha_event_to_json(event, &json, &size, error);
  if (status != TRILHA_OK) buffer->failed = status;
  trilha_json_put_raw_item(buffer, (trilha_text){json, size});
  trilha_free(json);
  return status;
}

void trilha_view_close_page(trilha_buffer *out, const trilha_events_page *page, bool keyset) {
  trilha_json_close_array(out);
  if (!keyset) trilha_json_put_number(out, "total", page->total);
  trilha_json_put_number(out, "limite", page->limite);
  if (keyset)
    trilha_view_next(out, page->more ? page->linhas[page->count - 1].sequence_number : 0);
  else
    trilha_json_put_number(out, "deslocamento", page->deslocamento);
  trilha_json_close(out);
}

void trilha_view_type(trilha_buffer *out, const trilha_registered_type *type) {
  trilha_json_put_string(out, "tipo", type->tipo);
  trilha_json_put_string(out, "versao", type->versao);
  trilha_json_put_string(out, "descricao", type->descricao);
  trilha_json_put_string(out, "status", type->status);
  trilha_json_put_string(out, "criado_em", type->criado_em);
  trilha_json_put_raw(out, "schema", trilha_text_of(type->schema));
}

void trilha_view_consumer(trilha_buffer *out, const trilha_consumer_state *state) {
  trilha_json_put_string(out, "colonia", state->colonia);
  trilha_json_put_string(out, "grupo", state->grupo);
  trilha_json_put_string(out, "tipo", state->tipo);
  trilha_json_put_sequence(out, "last_sequence", state->last_sequence);
  trilha_json_put_optional(out, "lag_events", state->lag_events, 0);
  trilha_json_put_optional(out, "lag_seconds", state->lag_seconds, 0);
  trilha_json_put_string(out, "state", state->state);
  trilha_json_put_string(out, "holder", state->holder);
  trilha_json_put_string(out, "updated_at", state->updated_at);
  const trilha_position_name name = trilha_position_name_of(state->kafka != NULL ? state->tipo : "");
  trilha_json_put_string(out, "feed", name.feed == TRILHA_FEED_KAFKA ? "kafka" : "log");
  trilha_json_put_text(out, "topic", name.topic);
  trilha_json_put_optional(out, "partition", name.partition, 0);
  if (state->needs_repair) trilha_json_put_sequence(out, "resume_after", state->resume_after);
  if (state->paused_at != NULL) {
    trilha_json_put_string(out, "paused_at", state->paused_at);
    trilha_json_put_string(out, "paused_by", state->paused_by);
    trilha_json_put_string(out, "pause_reason", state->pause_reason);
  }
  if (state->retry_failures != 0) {
    trilha_json_put_sequence(out, "retry_sequence", state->retry_sequence);
    trilha_json_put_number(out, "retry_failures", state->retry_failures);
    trilha_json_put_number(out, "retry_seconds", state->retry_seconds);
    if (state->retry_error != NULL) trilha_json_put_string(out, "retry_error", state->retry_error);
    trilha_view_cause(out, &state->retry_cause);
  }
  if (state->concurrency != 0) {
    trilha_json_put_number(out, "concurrency", state->concurrency);
    trilha_json_put_number(out, "in_flight", state->in_flight);
    trilha_json_put_number(out, "window", state->window);
    trilha_json_put_number(out, "window_used", state->window_used);
  }
  if (state->oldest_unfinished != 0) {
    trilha_json_put_sequence(out, "oldest_unfinished", state->oldest_unfinished);
    trilha_json_put_number(out, "oldest_unfinished_seconds", state->oldest_unfinished_seconds);
  }
  if (state->finished_ahead != 0) trilha_json_put_number(out, "finished_ahead", state->finished_ahead);
  if (state->running_sequence == 0) return;
  trilha_json_put_sequence(out, "running_sequence", state->running_sequence);
  trilha_json_put_number(out, "running_seconds", state->running_seconds);
}

void trilha_view_dead_letter(trilha_buffer *out, const trilha_dead_letter *dead_letter) {
  trilha_json_put_sequence(out, "id", dead_letter->id);
  trilha_json_put_string(out, "event_id", dead_letter->event_id);
  trilha_json_put_sequence(out, "sequence_number", dead_letter->sequence_number);
  trilha_json_put_string(out, "tipo", dead_letter->tipo);
  trilha_json_put_string(out, "colonia", dead_letter->colonia);
  trilha_json_put_string(out, "handler_nome", dead_letter->handler_nome);
  trilha_json_put_string(out, "mensagem_erro", dead_letter->mensagem_erro);
  trilha_json_put_string(out, "pilha_erro", dead_letter->pilha_erro);
  trilha_json_put_number(out, "tentativas", dead_letter->tentativas);
  trilha_json_put_string(out, "ultima_tentativa", dead_letter->ultima_tentativa);
  trilha_json_put_string(out, "status", dead_letter->status);
  trilha_json_put_string(out, "criado_em", dead_letter->criado_em);
  trilha_json_put_string(out, "resolvido_em", dead_letter->resolvido_em);
}

void trilha_view_dead_letter_stats(trilha_buffer *out, const trilha_dead_letter_statistics *stats) {
  trilha_json_put_name(out, "pendentes_por_colonia");
  trilha_json_open(out);
  for (size_t i = 0; i < stats->count; i++) {
    trilha_json_put_item(out, trilha_text_of(stats->pendentes_por_colonia[i].colonia));
    trilha_buffer_add_char(out, ':');
    trilha_buffer_add_i64(out, stats->pendentes_por_colonia[i].pendentes);
  }
  trilha_json_close(out);
  trilha_json_put_number(out, "total_pendentes", stats->total_pendentes);
}

void trilha_view_reprocessed(trilha_buffer *out, const trilha_reprocessed *result) {
  trilha_json_put_number(out, "reprocessados", result->reprocessados);
  trilha_json_put_number(out, "failed", result->failed);
  trilha_json_put_string(out, "reason", result->reason);
  trilha_json_put_number(out, "falhas", result->failed);
  if (result->reason != NULL) trilha_json_put_string(out, "motivo", result->reason);
}

void trilha_view_audit_record(trilha_buffer *out, const trilha_audit_record *record) {
  trilha_json_put_sequence(out, "id", record->id);
  trilha_json_put_string(out, "created_at", record->created_at);
  trilha_json_put_string(out, "action", record->action);
  trilha_json_put_string(out, "user", record->user);
  trilha_json_put_string(out, "change_type", record->change_type);
  trilha_json_put_string(out, "entity", record->entity);
  trilha_json_put_string(out, "entity_id", record->entity_id);
  trilha_json_put_raw(out, "metadata", trilha_text_of(record->metadata));
}

void trilha_view_error_code(trilha_buffer *out, const char *code, unsigned status, const char *rule) {
  trilha_json_put_string(out, "code", code);
  trilha_json_put_number(out, "status", status);
  trilha_json_put_string(out, "rule", rule);
}
