/* person/events: the person's events, and the dead letters and inbox rows that have their ids. */
#include <stdio.h>
#include <stdlib.h>

#include "person/person_internal.h"
#include "store/sealed_text.h"

static trilha_status note_origin(trilha_person *p, const trilha_event *e, trilha_error *err) {
  if (e->aggregate_sequence == 0 || e->tenant_id == NULL || e->aggregate_type == NULL || e->aggregate_key == NULL)
    return TRILHA_OK;
  trilha_person_origin *known = NULL, origin = {0};
  for (size_t i = 0; known == NULL && i < TRILHA_PERSON_COUNT(trilha_person_origin, &p->origins); i++)
    if (strcmp(TRILHA_PERSON_ITEMS(trilha_person_origin, &p->origins)[i].origem, e->origem) == 0)
      known = &TRILHA_PERSON_ITEMS(trilha_person_origin, &p->origins)[i];
  if (!trilha_timestamp_parse(trilha_text_of(e->timestamp), &origin.at_us)) origin.at_us = 0;
  if (known != NULL && known->at_us >= origin.at_us) return TRILHA_OK;
  origin.origem = trilha_arena_copy(&p->arena, trilha_text_of(e->origem));
  origin.tenant_id = trilha_arena_copy(&p->arena, trilha_text_of(e->tenant_id));
  origin.aggregate_type = trilha_arena_copy(&p->arena, trilha_text_of(e->aggregate_type));
  origin.aggregate_key = trilha_arena_copy(&p->arena, trilha_text_of(e->aggregate_key));
  if (origin.origem == NULL || origin.tenant_id == NULL || origin.aggregate_type == NULL ||
      origin.aggregate_key == NULL)
    return trilha_error_no_memory(err);
  if (known != NULL)
    *known = origin;
  else
    trilha_buffer_append(&p->origins, &origin, sizeof origin);
  return trilha_buffer_check(&p->origins, err);
}

static trilha_status add_dead_letters(trilha_person *p, const trilha_person_id *id, trilha_error *err);

static trilha_status on_event(void *user, const trilha_subject_event *found, bool shared, trilha_error *err) {
  TRILHA_BUFFER_SCOPED pointers = {0};
  trilha_person *p = user;
  const trilha_event *e = found->event;
  const bool is_tombstone = strcmp(found->state, "tombstone") == 0;
  char sequence[24];
  if (is_tombstone && p->counts) return TRILHA_OK;
  trilha_person_id id = {.erased = strcmp(found->state, "erased") == 0, .shared = shared};
  (void)snprintf(id.id, sizeof id.id, "%s", e->event_id);
  (void)snprintf(sequence, sizeof sequence, "%lld", (long long)e->sequence_number);
  if (!is_tombstone) trilha_buffer_append(&p->ids, &id, sizeof id);
  for (size_t i = 0; i < found->pointer_count; i++)
    trilha_buffer_append(&pointers, found->pointers[i], strlen(found->pointers[i]) + 1);
  trilha_status status = trilha_buffer_check(&pointers, err);
  if (status == TRILHA_OK) status = note_origin(p, e, err);
  if (status != TRILHA_OK) return status;
  trilha_person_add_fields(p, trilha_buffer_text(&pointers));
  trilha_buffer_add_string(&p->json, ",\"event\":");
  trilha_event_write_json(&p->json, e);
  if (!is_tombstone && !p->counts && (status = add_dead_letters(p, &id, err)) != TRILHA_OK) return status;
  for (size_t i = 0; i + 1 < pointers.size; i++)
    if (pointers.data[i] == '\0') pointers.data[i] = ' ';
  const trilha_subject_record record = {.kind = "event",
                                        .state = found->state,
                                        .id = sequence,
                                        .tipo = e->tipo,
                                        .timestamp = e->timestamp,
                                        .fields = pointers.data,
                                        .detail = e->payload};
  return trilha_person_emit(p, record, err);
}

trilha_status trilha_person_events(trilha_person *p, trilha_error *err) {
  trilha_event_search search = {
      .targets = p->targets, .with_values = p->request->with_values, .visit = on_event, .user = p};
  const trilha_status status = trilha_sealer_search(trilha_bus_sealer(p->parts->bus), &search, err);
  p->saw_tenant |= search.saw_tenant;
  return status;
}

/* --- by id ------------------------------------------------------------------------------------------------- */

static int compare_ids(const void *a, const void *b) {
  return strcmp(a, b); /* `id` is the first member */
}

trilha_status trilha_person_sort_ids(trilha_person *p, trilha_error *err) {
  trilha_person_id *ids = TRILHA_PERSON_ITEMS(trilha_person_id, &p->ids);
  const size_t count = TRILHA_PERSON_COUNT(trilha_person_id, &p->ids);
  if (p->ids.failed != TRILHA_OK || count == 0) return trilha_buffer_check(&p->ids, err);
  qsort(ids, count, sizeof *ids, compare_ids);
  trilha_person_id *last = ids;
  for (size_t i = 1; i < count; i++) {
    if (strcmp(last->id, ids[i].id) != 0) *++last = ids[i];
    last->erased |= ids[i].erased;
    last->shared |= ids[i].shared;
    if (last->digest[0] == '\0') memcpy(last->digest, ids[i].digest, sizeof last->digest);
  }
  p->ids.size = (size_t)(last + 1 - ids) * sizeof *ids;
  return TRILHA_OK;
}

/* Rows are copied first: the visitor may call Trilha, and the rows of a write count only after its commit. */
typedef struct batch {
  trilha_arena arena;
  trilha_buffer json, rows;
} batch;

static void batch_done(batch *b) {
  trilha_arena_done(&b->arena);
  trilha_buffer_done(&b->json);
  trilha_buffer_done(&b->rows);
}
#define BATCH_SCOPED __attribute__((cleanup(batch_done))) batch

static trilha_status keep_letter(void *user, const trilha_sql_person_letters_row *row, trilha_error *err) {
  batch *b = user;
  trilha_sql_person_letters_row kept = *row;
  if (!trilha_sql_person_letters_keep(&kept, &b->arena)) return trilha_error_no_memory(err);
  trilha_buffer_append(&b->rows, &kept, sizeof kept);
  return trilha_buffer_check(&b->rows, err);
}

static trilha_status keep_inbox_row(void *user, const trilha_sql_person_inbox_row *row, trilha_error *err) {
  batch *b = user;
  if (row->consumer.data == NULL) return TRILHA_OK; /* the result of a PRAGMA */
  trilha_sql_person_inbox_row kept = *row;
  if (!trilha_sql_person_inbox_keep(&kept, &b->arena)) return trilha_error_no_memory(err);
  trilha_buffer_append(&b->rows, &kept, sizeof kept);
  return trilha_buffer_check(&b->rows, err);
}

/* Writes the next ids from *at on as [[id, digest, erase], …]. */
static trilha_status write_ids(const trilha_person *p, size_t *at, batch *b, trilha_error *err) {
  const size_t from = *at;
  for (; *at < TRILHA_PERSON_COUNT(trilha_person_id, &p->ids) && *at - from < TRILHA_PERSON_BATCH; ++*at) {
    const trilha_person_id *id = &TRILHA_PERSON_ITEMS(const trilha_person_id, &p->ids)[*at];
    trilha_buffer_add_format(&b->json, "%c[\"%s\",", *at == from ? '[' : ',', id->id);
    if (id->digest[0] == '\0')
      trilha_buffer_add_string(&b->json, "null");
    else
      trilha_json_write_string(&b->json, trilha_text_of(id->digest));
    trilha_buffer_add_string(&b->json, p->erases && id->erased ? ",true]" : ",false]");
  }
  trilha_buffer_add_char(&b->json, ']');
  return trilha_buffer_check(&b->json, err);
}

static const trilha_person_id *find_id(const trilha_person *p, const char *id) {
  static const trilha_person_id unknown = {.shared = true};
  const trilha_person_id *found =
      bsearch(id, p->ids.data, TRILHA_PERSON_COUNT(trilha_person_id, &p->ids), sizeof *found, compare_ids);
  return found == NULL ? &unknown : found;
}

/* Adds a dead letter's texts for an export. Those that were sealed and can no longer be opened are left out. */
static trilha_status add_dead_letter_texts(trilha_person *p, const trilha_sql_person_letters_row *r,
                                           trilha_error *err) {
  TRILHA_BUFFER_SCOPED opened_message = {0}, opened_stack = {0};
  trilha_text message = r->mensagem_erro, stack = r->pilha_erro;
  trilha_error own = {0};
  if (trilha_failure_is_sealed(message)) {
    const trilha_status status =
        trilha_failure_open(trilha_bus_sealer(p->parts->bus), r->event_id, stack, &opened_message, &opened_stack, &own);
    if (status == TRILHA_NOT_FOUND || status == TRILHA_CORRUPT) return TRILHA_OK;
    if (status != TRILHA_OK) return trilha_error_copy(err, &own);
    message = trilha_buffer_text(&opened_message);
    stack = (trilha_text){opened_stack.size == 0 ? NULL : opened_stack.data, opened_stack.size};
  }
  trilha_person_add(p, "mensagem_erro", message);
  trilha_person_add(p, "pilha_erro", stack);
  return TRILHA_OK;
}

/* What an erasure leaves in the clear is Trilha's own text. */
static const char *dead_letter_state(const trilha_person_id *id, const char *message) {
  static const char refusal[] = "the handler requires the full payload, ";
  if (trilha_failure_is_sealed(trilha_text_of(message))) return id->erased ? "erased" : "sealed";
  if (strcmp(message, TRILHA_ERROR_TEXT_REMOVED) == 0) return "erased";
  return id->erased && strncmp(message, refusal, sizeof refusal - 1) == 0 ? "erased" : "readable";
}

static trilha_status add_dead_letter(trilha_person *p, const trilha_person_id *id,
                                     const trilha_sql_person_letters_row *r, trilha_error *err) {
  trilha_buffer_add_format(&p->json, "{\"state\":\"%s\"", dead_letter_state(id, r->mensagem_erro.data));
  trilha_person_add(p, "id", r->id);
  trilha_person_add(p, "colonia", r->colonia);
  trilha_person_add(p, "status", r->status);
  const trilha_status status = p->request->with_values && !id->shared ? add_dead_letter_texts(p, r, err) : TRILHA_OK;
  trilha_buffer_add_char(&p->json, '}');
  return status;
}

/* In JSON they are part of their event, so that a report of a log has one line for each event. */
static trilha_status add_dead_letters(trilha_person *p, const trilha_person_id *id, trilha_error *err) {
  BATCH_SCOPED b = {0};
  char ids[sizeof id->id + sizeof "[[\"\"]]"];
  (void)snprintf(ids, sizeof ids, "[[\"%s\"]]", id->id);
  const trilha_sql_person_letters_params params = {.events = trilha_text_of(ids)};
  trilha_status status =
      trilha_statement_on_log(p->parts->log, trilha_sql_person_letters(&params, keep_letter, &b), err);
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_PERSON_COUNT(trilha_sql_person_letters_row, &b.rows); i++) {
    trilha_buffer_add_string(&p->json, i == 0 ? ",\"dead_letters\":[" : ",");
    status = add_dead_letter(p, id, &TRILHA_PERSON_ITEMS(const trilha_sql_person_letters_row, &b.rows)[i], err);
  }
  if (b.rows.size != 0) trilha_buffer_add_char(&p->json, ']');
  return status;
}

static trilha_status emit_dead_letter(trilha_person *p, const trilha_sql_person_letters_row *r, trilha_error *err) {
  TRILHA_BUFFER_SCOPED detail = {0};
  trilha_buffer_add_format(&detail, "%s: %s", r->colonia.data, r->status.data);
  const trilha_subject_record record = {.kind = "dead_letter",
                                        .state = dead_letter_state(find_id(p, r->event_id.data), r->mensagem_erro.data),
                                        .id = r->id.data,
                                        .detail = detail.data};
  const trilha_status status = trilha_buffer_check(&detail, err);
  return status == TRILHA_OK ? trilha_person_emit(p, record, err) : status;
}

trilha_status trilha_person_letters(trilha_person *p, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t at = 0; status == TRILHA_OK && at < TRILHA_PERSON_COUNT(trilha_person_id, &p->ids);) {
    BATCH_SCOPED b = {0};
    status = write_ids(p, &at, &b, err);
    const trilha_sql_person_letters_params params = {.events = trilha_buffer_text(&b.json)};
    if (status == TRILHA_OK)
      status = trilha_statement_on_log(p->parts->log, trilha_sql_person_letters(&params, keep_letter, &b), err);
    for (size_t i = 0; status == TRILHA_OK && i < TRILHA_PERSON_COUNT(trilha_sql_person_letters_row, &b.rows); i++)
      status = emit_dead_letter(p, &TRILHA_PERSON_ITEMS(const trilha_sql_person_letters_row, &b.rows)[i], err);
  }
  return status;
}

/* A row without a result has only a digest. */
static trilha_status emit_inbox_row(trilha_person *p, const trilha_person_source *source,
                                    const trilha_sql_person_inbox_row *r, trilha_error *err) {
  const char *result = r->result.data;
  const trilha_person_id *id = find_id(p, r->message_id.data);
  if (result == NULL) return TRILHA_OK;
  const bool removed = p->erases && id->erased;
  p->changed += removed;
  trilha_person_add(p, "message_id", r->message_id);
  trilha_person_add(p, "consumer", r->consumer);
  if (p->request->with_values && !id->shared) trilha_person_add(p, "result", trilha_text_of(result));
  const trilha_subject_record record = {.kind = "inbox",
                                        .state = removed ? "erased" : "readable",
                                        .source = source->name,
                                        .id = r->message_id.data,
                                        .detail = r->consumer.data};
  return trilha_person_emit(p, record, err);
}

trilha_status trilha_person_inbox(trilha_person *p, const trilha_person_source *source, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t at = 0; status == TRILHA_OK && at < TRILHA_PERSON_COUNT(trilha_person_id, &p->ids);) {
    BATCH_SCOPED b = {0};
    status = write_ids(p, &at, &b, err);
    const trilha_sql_person_inbox_params params = {.search_id = trilha_text_of(p->search_id),
                                                   .tenant_id = p->request->tenant_id,
                                                   .messages = trilha_buffer_text(&b.json)};
    if (status == TRILHA_OK)
      status =
          trilha_statement_on_outbox(source->outbox->store, trilha_sql_person_inbox(&params, keep_inbox_row, &b), err);
    for (size_t i = 0; status == TRILHA_OK && i < TRILHA_PERSON_COUNT(trilha_sql_person_inbox_row, &b.rows); i++)
      status = emit_inbox_row(p, source, &TRILHA_PERSON_ITEMS(const trilha_sql_person_inbox_row, &b.rows)[i], err);
  }
  return status;
}
