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

typedef struct search {
  trilha_statement_call (*top)(const trilha_sql_events_top_params *params, int64_t *ret_id);
  bool windowed;
  int64_t since, before, limit;
  int64_t lower, rows, last, newest, next;
} search;

/* The row beyond the limit only shows that there are more. */
static bool is_within_limit(search *s, int64_t id) {
  if (s->rows++ == s->limit) {
    s->next = s->last;
    return false;
  }
  s->last = id;
  return true;
}

/* Sets the range of ids, (lower, newest], and the limit of the page. */
static trilha_status bound(trilha_store *store, search *s, trilha_error *err) {
  if (s->since < 0 || s->before < 0 || s->limit < 0)
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "ids and limits must not be negative");
  const trilha_sql_events_top_params params = {.below = s->before == 0 ? INT64_MAX : s->before};
  const trilha_statement_call top = s->top(&params, &s->newest);
  trilha_status status = trilha_statement_on_log(store, top, err);
  if (status != TRILHA_OK) return status;
  s->lower = s->since;
  if (s->windowed && s->newest - TRILHA_BROWSE_SCAN_MAX > s->lower) {
    s->lower = s->newest - TRILHA_BROWSE_SCAN_MAX;
    s->next = s->lower + 1;
  }
  s->limit = trilha_page_rows(s->limit);
  return TRILHA_OK;
}

static trilha_status time_bound(trilha_text text, bool is_start, int64_t *ret_us, bool *ret_given, trilha_error *err) {
  *ret_given = text.data != NULL;
  return trilha_moment_bound(text, is_start, TRILHA_LOG_TIME_STEP_US, ret_us, err);
}

static bool any_given(const trilha_text *filters, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (filters[i].data != NULL) return true;
  return false;
}

/* --- events ------------------------------------------------------------------------------------------------------- */

typedef struct event_page {
  trilha_event_key keys[TRILHA_BROWSE_ROWS_MAX];
  size_t count;
  trilha_event_handler visit;
  void *user;
  search *search;
} event_page;

static trilha_status keep_key(void *user, const trilha_sql_events_page_row *row, trilha_error *err) {
  event_page *page = user;
  if (!is_within_limit(page->search, row->sequence_number)) return TRILHA_OK;
  trilha_event_key *key = &page->keys[page->count++];
  key->sequence_number = row->sequence_number;
  if (trilha_uuid_parse(row->event_id, key->event_id)) return TRILHA_OK;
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
  char correlation[TRILHA_UUID_TEXT_SIZE];
  trilha_sql_events_page_params params = {.tipo = filter->tipo,
                                          .origem = filter->origem,
                                          .tenant_id = filter->tenant_id,
                                          .aggregate_type = filter->aggregate_type,
                                          .aggregate_key = filter->aggregate_key};
  trilha_status status =
      trilha_uuid_filter(filter->correlacao_id, "correlacao_id", correlation, &params.correlacao_id, err);
  if (status == TRILHA_OK) status = time_bound(filter->from, true, &params.from_us, &params.has_from_us, err);
  if (status == TRILHA_OK) status = time_bound(filter->to, false, &params.to_us, &params.has_to_us, err);
  if (status != TRILHA_OK) return status;
  const bool correlated = filter->correlacao_id.data != NULL;
  const trilha_text unindexed[] = {filter->origem,        filter->tenant_id, filter->aggregate_type,
                                   filter->aggregate_key, filter->from,      filter->to};
  search s = {.top = trilha_sql_events_top_into,
              .windowed = !correlated && any_given(unindexed, COUNT(unindexed)),
              .since = filter->since,
              .before = filter->before,
              .limit = filter->limit};
  event_page page = {.visit = visit, .user = user, .search = &s};
  status = bound(store, &s, err);
  params.after = s.lower;
  params.until = s.newest;
  params.limit = s.limit + 1;
  const trilha_statement_call call = correlated ? trilha_sql_events_page_of_correlation(&params, keep_key, &page)
                                     : filter->tipo.data != NULL
                                         ? trilha_sql_events_page_of_type(&params, keep_key, &page)
                                         : trilha_sql_events_page(&params, keep_key, &page);
  if (status == TRILHA_OK) status = trilha_statement_on_log(store, call, err);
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
  search *search;
} audit_visitor;

static trilha_status visit_audit_row(void *user, const trilha_sql_audit_page_row *row, trilha_error *err) {
  const audit_visitor *v = user;
  if (!is_within_limit(v->search, row->id)) return TRILHA_OK;
  const trilha_audit_record record = {.id = row->id,
                                      .entity = row->entity.data,
                                      .entity_id = row->entity_id.data,
                                      .change_type = row->change_type.data,
                                      .action = row->action.data,
                                      .user = row->user.data,
                                      .metadata = row->metadata.data,
                                      .created_at = row->created_at.data};
  return v->visit(v->user, &record);
}

trilha_status trilha_browse_audit(trilha_store *store, const trilha_audit_browse_filter *filter,
                                  trilha_audit_record_visit visit, void *user, int64_t *ret_next, trilha_error *err) {
  trilha_sql_audit_page_params params = {.action = filter->action,
                                         .entity = filter->entity,
                                         .entity_id = filter->entity_id,
                                         .user = filter->user,
                                         .changes_only = filter->changes_only};
  trilha_status status = time_bound(filter->from, true, &params.from_us, &params.has_from_us, err);
  if (status == TRILHA_OK) status = time_bound(filter->to, false, &params.to_us, &params.has_to_us, err);
  const trilha_text unindexed[] = {filter->action, filter->entity, filter->entity_id,
                                   filter->user,   filter->from,   filter->to};
  search s = {.top = trilha_sql_audit_top_into,
              .windowed = filter->changes_only || any_given(unindexed, COUNT(unindexed)),
              .before = filter->before,
              .limit = filter->limit};
  audit_visitor visitor = {visit, user, &s};
  if (status == TRILHA_OK) status = bound(store, &s, err);
  params.after = s.lower;
  params.until = s.newest;
  params.limit = s.limit + 1;
  const trilha_statement_call call = trilha_sql_audit_page(&params, visit_audit_row, &visitor);
  if (status == TRILHA_OK) status = trilha_statement_on_log(store, call, err);
  if (status == TRILHA_OK) *ret_next = s.next;
  return status;
}

typedef struct action_visitor {
  trilha_audit_action_visit visit;
  void *user;
} action_visitor;

static trilha_status visit_action(void *user, const trilha_sql_audit_actions_row *row, trilha_error *err) {
  const action_visitor *v = user;
  return v->visit(v->user, row->action);
}

trilha_status trilha_browse_audit_actions(trilha_store *store, trilha_audit_action_visit visit, void *user,
                                          trilha_error *err) {
  const trilha_sql_audit_actions_params params = {.limit = TRILHA_BROWSE_ROWS_MAX};
  action_visitor visitor = {visit, user};
  return trilha_statement_on_log(store, trilha_sql_audit_actions(&params, visit_action, &visitor), err);
}

/* --- dead letters ------------------------------------------------------------------------------------------------- */

typedef struct dead_letter_visitor {
  trilha_dead_letter_record_visit visit;
  void *user;
  search *search;
} dead_letter_visitor;

static trilha_status visit_dead_letter(void *user, const trilha_sql_letters_page_row *row, trilha_error *err) {
  const dead_letter_visitor *v = user;
  if (!is_within_limit(v->search, row->id)) return TRILHA_OK;
  const trilha_dead_letter dead_letter = {
      .id = row->id,
      .sequence_number = row->sequence_number,
      .event_id = row->event_id.data,
      .tipo = row->tipo.data,
      .colonia = row->colonia.data,
      .handler_nome = row->handler_nome.data,
      .mensagem_erro = row->mensagem_erro.data,
      .pilha_erro = trilha_failure_is_sealed(row->mensagem_erro) ? NULL : row->pilha_erro.data,
      .tentativas = row->tentativas,
      .ultima_tentativa = row->ultima_tentativa.data,
      .status = row->status.data,
      .criado_em = row->criado_em.data,
      .resolvido_em = row->resolvido_em.data};
  return v->visit(v->user, &dead_letter);
}

static trilha_status check_status(trilha_text status, trilha_error *err) {
  static const char *const known[] = {"unresolved",       "pendente",  "retrying",     "resolved",
                                      "failed_permanent", "dismissed", "resolved_only"};
  for (size_t i = 0; i < COUNT(known); i++)
    if (status.data == NULL || trilha_text_is(status, known[i])) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID",
                          "status must be unresolved, pendente, retrying, resolved, dismissed or failed_permanent");
}

trilha_status trilha_browse_dead_letters(trilha_store *store, const trilha_dead_letters_browse_filter *filter,
                                         trilha_dead_letter_record_visit visit, void *user, int64_t *ret_next,
                                         trilha_error *err) {
  char correlation[TRILHA_UUID_TEXT_SIZE];
  trilha_sql_letters_page_params params = {
      .colonia = filter->colonia, .error = filter->error, .status = filter->status, .cause = filter->cause};
  trilha_status status = check_status(filter->status, err);
  if (status == TRILHA_OK) status = trilha_cause_check_id(filter->cause, err);
  if (status == TRILHA_OK)
    status = trilha_uuid_filter(filter->correlacao_id, "correlacao_id", correlation, &params.correlacao_id, err);
  const bool correlated = filter->correlacao_id.data != NULL;
  const trilha_text unindexed[] = {filter->colonia, filter->error, filter->status, filter->cause};
  search s = {.top = trilha_sql_letters_top_into,
              .windowed = !correlated && any_given(unindexed, COUNT(unindexed)),
              .before = filter->before,
              .limit = filter->limit};
  dead_letter_visitor visitor = {visit, user, &s};
  if (status == TRILHA_OK) status = bound(store, &s, err);
  params.after = s.lower;
  params.until = s.newest;
  params.limit = s.limit + 1;
  const trilha_statement_call call = correlated
                                         ? trilha_sql_letters_page_of_correlation(&params, visit_dead_letter, &visitor)
                                         : trilha_sql_letters_page(&params, visit_dead_letter, &visitor);
  if (status == TRILHA_OK) status = trilha_statement_on_log(store, call, err);
  if (status == TRILHA_OK) *ret_next = s.next;
  return status;
}

typedef struct group_visitor {
  trilha_dead_letter_group_visit visit;
  void *user;
  bool by_cause;
} group_visitor;

static trilha_status visit_group(void *user, const trilha_sql_letter_groups_row *row, trilha_error *err) {
  const group_visitor *v = user;
  const trilha_cause cause = TRILHA_CAUSE_OF_ROW(row);
  const trilha_dead_letter_group group = {.colonia = row->colonia,
                                          .error = row->error,
                                          .count = row->letters,
                                          .failed_permanent = row->failed_permanent,
                                          .first_at = row->first_at,
                                          .last_at = row->last_at,
                                          .newest_id = row->newest_id,
                                          .cause = v->by_cause ? &cause : NULL};
  return v->visit(v->user, &group);
}

trilha_status trilha_browse_groups(trilha_store *store, const trilha_dead_letter_groups_filter *filter,
                                   trilha_text error, trilha_text status, trilha_dead_letter_group_visit visit,
                                   void *user, trilha_error *err) {
  const trilha_sql_letter_groups_params params = {
      .colonia = filter->colonia,
      .limit = TRILHA_BROWSE_ROWS_MAX,
      .by_cause = filter->by_cause,
      .error = error,
      .status = trilha_text_is(status, "unresolved") ? (trilha_text){0} : status};
  group_visitor visitor = {visit, user, filter->by_cause};
  const trilha_statement_call call = trilha_sql_letter_groups(&params, visit_group, &visitor);
  const trilha_status checked = check_status(status, err);
  return checked == TRILHA_OK ? trilha_statement_on_log(store, call, err) : checked;
}
