/* lib/ids: finds the ids that an abbreviation stands for. */
#include "trilha/ids.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/short_id.h"
#include "json/json.h"
#include "lib/handle.h"
#include "outbox/outbox.h"
#include "store/operator.h"
#include "trilha/archive.h"

typedef struct id_kind {
  trilha_statement_call (*call)(const trilha_sql_event_ids_params *params, trilha_sql_event_ids_visit visit,
                                void *user);
  const char *noun, *not_found;
} id_kind;

static const id_kind KINDS[] = {
    [TRILHA_ID_EVENT] = {trilha_sql_event_ids, "event id", "EVENT_NOT_FOUND"},
    [TRILHA_ID_CORRELATION] = {trilha_sql_correlation_ids, "correlation id", "EVENT_NOT_FOUND"},
    [TRILHA_ID_DEAD_LETTER] = {trilha_sql_dead_letter_ids, "dead letter", "DEAD_LETTER_NOT_FOUND"},
    [TRILHA_ID_MESSAGE] = {trilha_sql_message_ids, "message id", "MESSAGE_NOT_FOUND"},
    [TRILHA_ID_MESSAGE_CORRELATION] = {trilha_sql_message_correlation_ids, "correlation id", "MESSAGE_NOT_FOUND"},
    [TRILHA_ID_INBOX_MESSAGE] = {trilha_sql_inbox_ids, "message id", "MESSAGE_NOT_FOUND"}};

/* A leading zero marks the start of an id: 0199 must not name dead letter 199. */
static bool is_number(trilha_text text) {
  if (text.size > 0 && text.data[0] == '0') return false;
  for (size_t i = 0; i < text.size; i++)
    if (!isdigit((unsigned char)text.data[i])) return false;
  return true;
}

static trilha_status check_store(const trilha_id_query *query, trilha_error *error) {
  if (query->kind < TRILHA_ID_MESSAGE) return trilha_handle_check(query->log, error);
  return query->outbox == NULL ? trilha_outbox_missing(error, "the outbox") : TRILHA_OK;
}

static trilha_status find(const trilha_id_query *query, const trilha_id_pattern *pattern, size_t limit,
                          trilha_sql_event_ids_visit visit, void *user, trilha_error *error) {
  trilha_status status = check_store(query, error);
  if (status != TRILHA_OK) return status;
  TRILHA_BUFFER_SCOPED tenants = {0};
  trilha_text scope = query->kind == TRILHA_ID_DEAD_LETTER ? query->colonia : (trilha_text){0};
  if (query->kind >= TRILHA_ID_MESSAGE && query->tenants != NULL) {
    trilha_buffer_add_char(&tenants, '[');
    for (size_t i = 0; i < query->tenant_count; i++) {
      if (i > 0) trilha_buffer_add_char(&tenants, ',');
      trilha_json_write_string(&tenants, query->tenants[i]);
    }
    trilha_buffer_add_char(&tenants, ']');
    if (tenants.failed != TRILHA_OK) return trilha_error_no_memory(error);
    scope = trilha_buffer_text(&tenants);
  }
  const trilha_sql_event_ids_params params = {.lowest = trilha_text_of(pattern->low),
                                              .highest = trilha_text_of(pattern->high),
                                              .tail = trilha_text_of(pattern->tail[0] == '\0' ? NULL : pattern->tail),
                                              .limit = limit > INT64_MAX ? INT64_MAX : (int64_t)limit,
                                              .scope = scope};
  TRILHA_ASSERT(query->kind < TRILHA_ID_MESSAGE ? query->log != NULL : query->outbox != NULL);
  const id_kind *kind = &KINDS[query->kind];
  const trilha_statement_call call = kind->call(&params, visit, user);
  return query->kind < TRILHA_ID_MESSAGE ? trilha_statement_on_log(query->log->store, call, error)
                                         : trilha_statement_on_outbox(query->outbox->store, call, error);
}

typedef struct candidates {
  trilha_id_matches *matches;
  trilha_buffer list; /* for the error's text */
} candidates;

static trilha_status keep_match(void *user, const trilha_sql_event_ids_row *row, trilha_error *err) {
  candidates *found = user;
  trilha_id_matches *matches = found->matches;
  if (matches->count == TRILHA_ID_MATCHES_MAX) return TRILHA_OK;
  for (size_t i = 0; i < matches->count; i++)
    if (trilha_text_is(row->id, matches->ids[i])) return TRILHA_OK;
  snprintf(matches->ids[matches->count++], TRILHA_ID_SIZE, "%s", row->id.data);
  const bool is_last = matches->count == TRILHA_ID_MATCHES_MAX;
  trilha_buffer_add_format(&found->list, "%s%s", matches->count == 1 ? "" : ", ", is_last ? "…" : row->id.data);
  if (!is_last && row->colonia.data != NULL) trilha_buffer_add_format(&found->list, " (%s)", row->colonia.data);
  return TRILHA_OK;
}

static trilha_text trimmed(trilha_text text) {
  while (text.size > 0 && isspace((unsigned char)text.data[0])) text = (trilha_text){text.data + 1, text.size - 1};
  while (text.size > 0 && isspace((unsigned char)text.data[text.size - 1])) text.size--;
  return text;
}

static size_t patterns_of(const trilha_id_query *query, trilha_id_pattern ret_patterns[2]) {
  const trilha_text text = query->text;
  if (query->kind != TRILHA_ID_DEAD_LETTER) return trilha_id_patterns(text, ret_patterns);
  if (is_number(text)) return 0;
  if (text.size == TRILHA_ID_SIZE - 1 && trilha_id_pattern_of_prefix(text, ret_patterns)) return 1;
  return trilha_id_patterns(text, ret_patterns);
}

static trilha_status report_none(const trilha_id_query *query, const trilha_id_pattern *pattern,
                                 trilha_id_matches *matches, trilha_error *error) {
  const size_t tail_size = strlen(pattern->tail);
  memcpy(matches->ids[0], pattern->low, TRILHA_ID_SIZE);
  memcpy(matches->ids[0] + TRILHA_ID_SIZE - 1 - tail_size, pattern->tail, tail_size);
  matches->id = trilha_text_of(matches->ids[0]);
  trilha_log_status log = {0};
  const bool of_events = query->kind == TRILHA_ID_EVENT || query->kind == TRILHA_ID_CORRELATION;
  const bool partial =
      of_events && trilha_log_get_status(query->log, &log, NULL) == TRILHA_OK && log.ids_expired_to != 0;
  return trilha_error_set(error, TRILHA_NOT_FOUND, KINDS[query->kind].not_found, "no %s matches %.*s%s%s",
                          KINDS[query->kind].noun, (int)query->text.size, query->text.data,
                          partial ? "; give the whole id for an event that was stored until " : "",
                          partial ? log.ids_expired_at : "");
}

trilha_status trilha_id_resolve(const trilha_id_query *query, trilha_id_matches *ret_matches, trilha_error *error) {
  if (ret_matches == NULL) return trilha_outbox_missing(error, "ret_matches");
  trilha_id_query q = query != NULL ? *query : (trilha_id_query){0};
  if ((size_t)q.kind >= sizeof KINDS / sizeof KINDS[0]) return trilha_outbox_missing(error, "a known kind of id");
  q.text = trimmed(q.text);
  *ret_matches = (trilha_id_matches){.id = q.text};
  trilha_id_pattern patterns[2];
  const size_t count = patterns_of(&q, patterns);
  if (count == 0) return TRILHA_OK;
  candidates found = {.matches = ret_matches};
  trilha_status status = TRILHA_OK;
  /* The second pattern reads the whole index, which is needless once the answer is ambiguous. */
  for (size_t i = 0; i < count && status == TRILHA_OK && ret_matches->count < 2; i++)
    status = find(&q, &patterns[i], TRILHA_ID_MATCHES_MAX, keep_match, &found, error);
  if (status == TRILHA_OK && ret_matches->count == 0)
    status = report_none(&q, patterns, ret_matches, error);
  else if (status == TRILHA_OK && ret_matches->count == 1)
    ret_matches->id = trilha_text_of(ret_matches->ids[0]);
  else if (status == TRILHA_OK)
    status = trilha_error_set(error, TRILHA_CONFLICT, "ID_AMBIGUOUS", "several %ss match %.*s; use one of these: %s",
                              KINDS[q.kind].noun, (int)q.text.size, q.text.data, trilha_buffer_text(&found.list).data);
  trilha_buffer_done(&found.list);
  return status;
}
