/* browse: bounded searches of the log, newest first.
 *
 * An index for every filter would slow publishing. So a filter that no index serves is applied to a window of
 * TRILHA_BROWSE_SCAN_MAX ids, which begins at an existing row and therefore skips the gaps that a restore leaves. */
#include "browse/browse.h"

#include "base/error.h"
#include "base/moment.h"
#include "base/uuid.h"
#include "eventlog/eventlog.h"
#include "store/operator.h"
#include "store/sealed_text.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum { LOWER, UPPER, LIMIT, FILTERS }; /* the parameters of a page statement */

typedef struct search {
  trilha_statement top, page;
  trilha_value *values; /* filled from FILTERS on */
  size_t value_count;
  bool windowed;
  int64_t since, before, limit;
  trilha_cells_visit visit;
  void *user;
  int64_t rows, last, newest, next;
} search;

/* The row beyond the limit only shows that there are more. */
static trilha_status visit_within_limit(void *user, const trilha_cell *row, trilha_error *err) {
  search *s = user;
  if (s->rows++ == s->limit) {
    s->next = s->last;
    return TRILHA_OK;
  }
  s->last = row[0].number;
  return s->visit(s->user, row, err);
}

static trilha_status run(trilha_store *store, search *s, trilha_error *err) {
  if (s->since < 0 || s->before < 0 || s->limit < 0)
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "ids and limits must not be negative");
  const trilha_value below = trilha_value_number(s->before == 0 ? INT64_MAX : s->before);
  const trilha_statement_call top = {s->top, &below, 1, trilha_cells_first_number, &s->newest};
  trilha_status status = trilha_statement_on_log(store, &top, err);
  if (status != TRILHA_OK) return status;
  int64_t lower = s->since;
  if (s->windowed && s->newest - TRILHA_BROWSE_SCAN_MAX > lower) {
    lower = s->newest - TRILHA_BROWSE_SCAN_MAX;
    s->next = lower + 1;
  }
  s->limit = trilha_page_rows(s->limit);
  s->values[LOWER] = trilha_value_number(lower);
  s->values[UPPER] = trilha_value_number(s->newest);
  s->values[LIMIT] = trilha_value_number(s->limit + 1);
  const trilha_statement_call page = {s->page, s->values, s->value_count, visit_within_limit, s};
  return trilha_statement_on_log(store, &page, err);
}

static trilha_status time_bound(trilha_text text, bool is_start, trilha_value *ret_value, trilha_error *err) {
  if (text.data != NULL) *ret_value = (trilha_value){.kind = TRILHA_VALUE_TIME};
  return trilha_moment_bound(text, is_start, TRILHA_LOG_TIME_STEP_US, &ret_value->number, err);
}

static bool any_given(const trilha_value *values, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (values[i].text.data != NULL || values[i].kind == TRILHA_VALUE_TIME || values[i].number != 0) return true;
  return false;
}

/* --- events ------------------------------------------------------------------------------------------------------- */

typedef struct event_page {
  trilha_event_key keys[TRILHA_BROWSE_ROWS_MAX];
  size_t count;
  trilha_event_handler visit;
  void *user;
} event_page;

static trilha_status keep_key(void *user, const trilha_cell *row, trilha_error *err) {
  event_page *page = user;
  trilha_event_key *key = &page->keys[page->count++];
  key->sequence_number = row[0].number;
  if (trilha_uuid_parse(row[1].text, key->event_id)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CORRUPT, "STORE_ROW_MALFORMED", "an event's id is no UUID");
}

static trilha_status visit_event(void *user, const trilha_event_row *row, trilha_error *err) {
  const event_page *page = user;
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_event event;
  trilha_status status = trilha_event_from_row(&arena, row, TRILHA_PAYLOAD_REDIGIDO, &event, err);
  return status == TRILHA_OK ? page->visit(page->user, &event, err) : status;
}

trilha_status trilha_browse_events(trilha_store *store, const trilha_events_browse_filter *filter,
                                   trilha_event_handler visit, void *user, int64_t *ret_next, int64_t *ret_newest,
                                   trilha_error *err) {
  enum { TYPE = FILTERS, ORIGIN, CORRELATION, TENANT, AGGREGATE_TYPE, AGGREGATE_KEY, START, END, VALUES };
  char correlation[TRILHA_UUID_TEXT_SIZE];
  trilha_value values[VALUES] = {[TYPE] = trilha_value_text(filter->tipo),
                                 [ORIGIN] = trilha_value_text(filter->origem),
                                 [TENANT] = trilha_value_text(filter->tenant_id),
                                 [AGGREGATE_TYPE] = trilha_value_text(filter->aggregate_type),
                                 [AGGREGATE_KEY] = trilha_value_text(filter->aggregate_key)};
  trilha_status status =
      trilha_value_uuid(filter->correlacao_id, "correlacao_id", correlation, &values[CORRELATION], err);
  if (status == TRILHA_OK) status = time_bound(filter->from, true, &values[START], err);
  if (status == TRILHA_OK) status = time_bound(filter->to, false, &values[END], err);
  if (status != TRILHA_OK) return status;
  const bool correlated = filter->correlacao_id.data != NULL;
  event_page page = {.visit = visit, .user = user};
  search s = {.top = TRILHA_STATEMENT_events_top,
              .page = correlated                  ? TRILHA_STATEMENT_events_page_of_correlation
                      : filter->tipo.data != NULL ? TRILHA_STATEMENT_events_page_of_type
                                                  : TRILHA_STATEMENT_events_page,
              .values = values,
              .value_count = VALUES,
              .windowed = !correlated && any_given(values + ORIGIN, VALUES - ORIGIN),
              .since = filter->since,
              .before = filter->before,
              .limit = filter->limit,
              .visit = keep_key,
              .user = &page};
  status = run(store, &s, err);
  if (status == TRILHA_OK && page.count > 0)
    status = store->op->statements->events(store, page.keys, page.count, visit_event, &page, err);
  if (status != TRILHA_OK) return status;
  *ret_next = s.next;
  if (ret_newest != NULL) *ret_newest = s.newest;
  return TRILHA_OK;
}

/* --- the audit trail ---------------------------------------------------------------------------------------------- */

typedef struct audit_visitor {
  trilha_audit_record_visit visit;
  void *user;
} audit_visitor;

static trilha_status visit_audit_row(void *user, const trilha_cell *row, trilha_error *err) {
  const audit_visitor *v = user;
  const trilha_audit_record record = {.id = row[0].number,
                                      .entity = row[1].text.data,
                                      .entity_id = row[2].text.data,
                                      .change_type = row[3].text.data,
                                      .action = row[4].text.data,
                                      .user = row[5].text.data,
                                      .metadata = row[6].text.data,
                                      .created_at = row[7].text.data};
  return v->visit(v->user, &record);
}

trilha_status trilha_browse_audit(trilha_store *store, const trilha_audit_browse_filter *filter,
                                  trilha_audit_record_visit visit, void *user, int64_t *ret_next, trilha_error *err) {
  enum { ACTION = FILTERS, ENTITY, ENTITY_ID, USER, CHANGES_ONLY, START, END, VALUES };
  trilha_value values[VALUES] = {[ACTION] = trilha_value_text(filter->action),
                                 [ENTITY] = trilha_value_text(filter->entity),
                                 [ENTITY_ID] = trilha_value_text(filter->entity_id),
                                 [USER] = trilha_value_text(filter->user),
                                 [CHANGES_ONLY] = trilha_value_number(filter->changes_only)};
  trilha_status status = time_bound(filter->from, true, &values[START], err);
  if (status == TRILHA_OK) status = time_bound(filter->to, false, &values[END], err);
  audit_visitor visitor = {visit, user};
  search s = {.top = TRILHA_STATEMENT_audit_top,
              .page = TRILHA_STATEMENT_audit_page,
              .values = values,
              .value_count = VALUES,
              .windowed = any_given(values, VALUES),
              .before = filter->before,
              .limit = filter->limit,
              .visit = visit_audit_row,
              .user = &visitor};
  if (status == TRILHA_OK) status = run(store, &s, err);
  if (status == TRILHA_OK) *ret_next = s.next;
  return status;
}

/* --- dead letters ------------------------------------------------------------------------------------------------- */

typedef struct dead_letter_visitor {
  trilha_dead_letter_record_visit visit;
  void *user;
} dead_letter_visitor;

static trilha_status visit_dead_letter(void *user, const trilha_cell *row, trilha_error *err) {
  const dead_letter_visitor *v = user;
  const trilha_dead_letter dead_letter = {.id = row[0].number,
                                          .sequence_number = row[1].number,
                                          .event_id = row[2].text.data,
                                          .tipo = row[3].text.data,
                                          .colonia = row[4].text.data,
                                          .handler_nome = row[5].text.data,
                                          .mensagem_erro = row[6].text.data,
                                          .pilha_erro = trilha_failure_is_sealed(row[6].text) ? NULL : row[7].text.data,
                                          .tentativas = row[8].number,
                                          .ultima_tentativa = row[9].text.data,
                                          .status = row[10].text.data,
                                          .criado_em = row[11].text.data,
                                          .resolvido_em = row[12].text.data};
  return v->visit(v->user, &dead_letter);
}

static trilha_status check_status(trilha_text status, trilha_error *err) {
  static const char *const known[] = {"unresolved", "pendente",         "retrying",
                                      "resolved",   "failed_permanent", "dismissed"};
  for (size_t i = 0; i < COUNT(known); i++)
    if (status.data == NULL || trilha_text_is(status, known[i])) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID",
                          "status must be unresolved, pendente, retrying, resolved, dismissed or failed_permanent");
}

trilha_status trilha_browse_dead_letters(trilha_store *store, const trilha_dead_letters_browse_filter *filter,
                                         trilha_dead_letter_record_visit visit, void *user, int64_t *ret_next,
                                         trilha_error *err) {
  enum { COLONY = FILTERS, ERROR_TEXT, STATUS, CORRELATION, VALUES };
  char correlation[TRILHA_UUID_TEXT_SIZE];
  trilha_value values[VALUES] = {[COLONY] = trilha_value_text(filter->colonia),
                                 [ERROR_TEXT] = trilha_value_text(filter->error),
                                 [STATUS] = trilha_value_text(filter->status)};
  trilha_status status = check_status(filter->status, err);
  if (status == TRILHA_OK)
    status = trilha_value_uuid(filter->correlacao_id, "correlacao_id", correlation, &values[CORRELATION], err);
  const bool correlated = filter->correlacao_id.data != NULL;
  dead_letter_visitor visitor = {visit, user};
  search s = {.top = TRILHA_STATEMENT_letters_top,
              .page = correlated ? TRILHA_STATEMENT_letters_page_of_correlation : TRILHA_STATEMENT_letters_page,
              .values = values,
              .value_count = VALUES,
              .windowed = !correlated && any_given(values, VALUES),
              .before = filter->before,
              .limit = filter->limit,
              .visit = visit_dead_letter,
              .user = &visitor};
  if (status == TRILHA_OK) status = run(store, &s, err);
  if (status == TRILHA_OK) *ret_next = s.next;
  return status;
}

typedef struct group_visitor {
  trilha_dead_letter_group_visit visit;
  void *user;
} group_visitor;

static trilha_status visit_group(void *user, const trilha_cell *row, trilha_error *err) {
  const group_visitor *v = user;
  const trilha_dead_letter_group group = {.size = sizeof group,
                                          .colonia = row[0].text,
                                          .error = row[1].text,
                                          .count = row[2].number,
                                          .failed_permanent = row[3].number,
                                          .first_at = row[4].text,
                                          .last_at = row[5].text,
                                          .newest_id = row[6].number};
  return v->visit(v->user, &group);
}

trilha_status trilha_browse_groups(trilha_store *store, trilha_text colonia, trilha_dead_letter_group_visit visit,
                                   void *user, trilha_error *err) {
  const trilha_value values[] = {trilha_value_text(colonia), trilha_value_number(TRILHA_BROWSE_ROWS_MAX)};
  group_visitor visitor = {visit, user};
  const trilha_statement_call call = {TRILHA_STATEMENT_letter_groups, values, COUNT(values), visit_group, &visitor};
  return trilha_statement_on_log(store, &call, err);
}
