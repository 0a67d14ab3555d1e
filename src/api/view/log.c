/* view/log: JSON members of the records of the event log and its consumers. */
#include "view/log.h"
#include "base/position_name.h"

trilha_status trilha_view_event(void *out, const trilha_event *event, trilha_error *error) {
  trilha_buffer *buffer = out;
  char *json = NULL;
  size_t size = 0;
  const trilha_status status = trilha_event_to_json(event, &json, &size, error);
  if (status != TRILHA_OK) buffer->failed = status;
  trilha_view_json_item(buffer, (trilha_text){json, size});
  trilha_free(json);
  return status;
}

void trilha_view_close_page(trilha_buffer *out, const trilha_events_page *page, bool keyset) {
  trilha_view_close_array(out);
  if (!keyset) trilha_view_number(out, "total", page->total);
  trilha_view_number(out, "limite", page->limite);
  if (keyset)
    trilha_view_next(out, page->more ? page->linhas[page->count - 1].sequence_number : 0);
  else
    trilha_view_number(out, "deslocamento", page->deslocamento);
  trilha_view_close(out);
}

void trilha_view_type(trilha_buffer *out, const trilha_registered_type *type) {
  trilha_view_string(out, "tipo", type->tipo);
  trilha_view_string(out, "versao", type->versao);
  trilha_view_string(out, "descricao", type->descricao);
  trilha_view_string(out, "status", type->status);
  trilha_view_string(out, "criado_em", type->criado_em);
  trilha_view_json(out, "schema", trilha_text_of(type->schema));
}

void trilha_view_consumer(trilha_buffer *out, const trilha_consumer_state *state) {
  trilha_view_string(out, "colonia", state->colonia);
  trilha_view_string(out, "grupo", state->grupo);
  trilha_view_string(out, "tipo", state->tipo);
  trilha_view_sequence(out, "last_sequence", state->last_sequence);
  trilha_view_optional(out, "lag_events", state->lag_events, 0);
  trilha_view_optional(out, "lag_seconds", state->lag_seconds, 0);
  trilha_view_string(out, "state", state->state);
  trilha_view_string(out, "holder", state->holder);
  trilha_view_string(out, "updated_at", state->updated_at);
  const trilha_position_name name = trilha_position_name_of(state->kafka != NULL ? state->tipo : "");
  trilha_view_string(out, "feed", name.feed == TRILHA_FEED_KAFKA ? "kafka" : "log");
  trilha_view_text(out, "topic", name.topic);
  trilha_view_optional(out, "partition", name.partition, 0);
  if (state->needs_repair) trilha_view_sequence(out, "resume_after", state->resume_after);
  if (state->paused_at != NULL) {
    trilha_view_string(out, "paused_at", state->paused_at);
    trilha_view_string(out, "paused_by", state->paused_by);
    trilha_view_string(out, "pause_reason", state->pause_reason);
  }
  if (state->retry_failures != 0) {
    trilha_view_sequence(out, "retry_sequence", state->retry_sequence);
    trilha_view_number(out, "retry_failures", state->retry_failures);
    trilha_view_number(out, "retry_seconds", state->retry_seconds);
  }
  if (state->concurrency != 0) {
    trilha_view_number(out, "concurrency", state->concurrency);
    trilha_view_number(out, "in_flight", state->in_flight);
    trilha_view_number(out, "window", state->window);
    trilha_view_number(out, "window_used", state->window_used);
  }
  if (state->oldest_unfinished != 0) {
    trilha_view_sequence(out, "oldest_unfinished", state->oldest_unfinished);
    trilha_view_number(out, "oldest_unfinished_seconds", state->oldest_unfinished_seconds);
  }
  if (state->finished_ahead != 0) trilha_view_number(out, "finished_ahead", state->finished_ahead);
  if (state->running_sequence == 0) return;
  trilha_view_sequence(out, "running_sequence", state->running_sequence);
  trilha_view_number(out, "running_seconds", state->running_seconds);
}

void trilha_view_dead_letter(trilha_buffer *out, const trilha_dead_letter *dead_letter) {
  trilha_view_sequence(out, "id", dead_letter->id);
  trilha_view_string(out, "event_id", dead_letter->event_id);
  trilha_view_sequence(out, "sequence_number", dead_letter->sequence_number);
  trilha_view_string(out, "tipo", dead_letter->tipo);
  trilha_view_string(out, "colonia", dead_letter->colonia);
  trilha_view_string(out, "handler_nome", dead_letter->handler_nome);
  trilha_view_string(out, "mensagem_erro", dead_letter->mensagem_erro);
  trilha_view_string(out, "pilha_erro", dead_letter->pilha_erro);
  trilha_view_number(out, "tentativas", dead_letter->tentativas);
  trilha_view_string(out, "ultima_tentativa", dead_letter->ultima_tentativa);
  trilha_view_string(out, "status", dead_letter->status);
  trilha_view_string(out, "criado_em", dead_letter->criado_em);
  trilha_view_string(out, "resolvido_em", dead_letter->resolvido_em);
}

void trilha_view_dead_letter_stats(trilha_buffer *out, const trilha_dead_letter_statistics *stats) {
  trilha_view_name(out, "pendentes_por_colonia");
  trilha_view_open(out);
  for (size_t i = 0; i < stats->count; i++) {
    trilha_view_item(out, trilha_text_of(stats->pendentes_por_colonia[i].colonia));
    trilha_buffer_add_char(out, ':');
    trilha_buffer_add_i64(out, stats->pendentes_por_colonia[i].pendentes);
  }
  trilha_view_close(out);
  trilha_view_number(out, "total_pendentes", stats->total_pendentes);
}

void trilha_view_reprocessed(trilha_buffer *out, const trilha_reprocessed *result) {
  trilha_view_number(out, "reprocessados", result->reprocessados);
  trilha_view_number(out, "failed", result->failed);
  trilha_view_string(out, "reason", result->reason);
  trilha_view_number(out, "falhas", result->failed);
  if (result->reason != NULL) trilha_view_string(out, "motivo", result->reason);
}

void trilha_view_audit_record(trilha_buffer *out, const trilha_audit_record *record) {
  trilha_view_sequence(out, "id", record->id);
  trilha_view_string(out, "created_at", record->created_at);
  trilha_view_string(out, "action", record->action);
  trilha_view_string(out, "user", record->user);
  trilha_view_string(out, "change_type", record->change_type);
  trilha_view_string(out, "entity", record->entity);
  trilha_view_string(out, "entity_id", record->entity_id);
  trilha_view_json(out, "metadata", trilha_text_of(record->metadata));
}

void trilha_view_error_code(trilha_buffer *out, const char *code, unsigned status, const char *rule) {
  trilha_view_string(out, "code", code);
  trilha_view_number(out, "status", status);
  trilha_view_string(out, "rule", rule);
}
