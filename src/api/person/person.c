/* person: the order of a report, an erasure and a sweep.
 *
 * An erasure destroys the key first, so that nothing that fails later leaves the events readable. Each later step finds
 * its work by reading what is stored, so running it again finishes it. An outbox records the erasure last. */
#include "person/person_internal.h"

static void person_done(trilha_person *p) {
  trilha_arena_done(&p->arena);
  trilha_buffer *const buffers[] = {&p->ids, &p->origins, &p->rules, &p->tallies, &p->json, &p->tenants};
  for (size_t i = 0; i < sizeof buffers / sizeof buffers[0]; i++) trilha_buffer_done(buffers[i]);
}
#define PERSON_SCOPED __attribute__((cleanup(person_done))) trilha_person

#define TARGETS_SCOPED __attribute__((cleanup(trilha_targets_done))) trilha_targets

typedef trilha_status (*source_step)(trilha_person *p, const trilha_person_source *source, trilha_error *err);

static trilha_status notice(trilha_person *p, const char *kind, const char *source, const char *detail,
                            trilha_error *err) {
  return trilha_person_emit(
      p, (trilha_subject_record){.kind = kind, .state = "not_covered", .source = source, .detail = detail}, err);
}

/* NULL: the source is "unreached". */
static const char *reason_to_skip(const trilha_person *p, const trilha_person_source *source,
                                  const trilha_error *cause) {
  if (!source->unregistered || !p->parts->scope.skip_inaccessible) return NULL;
  if (cause->status == TRILHA_DENIED)
    return "it may still hold personal data, but this role may not search it: grant the duty operator with `trilha "
           "outbox grant`, and run this again";
  if (strcmp(cause->code, "OUTBOX_NOT_INSTALLED") == 0)
    return "it may still hold personal data, but is of an older release: upgrade it with `trilha outbox install`, and "
           "run this again";
  return NULL;
}

/* A source that fails is named, and left out of the later steps. */
static trilha_status each_source(trilha_person *p, source_step step, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < p->parts->source_count; i++) {
    trilha_person_source *source = &p->parts->sources[i];
    trilha_error own = source->error;
    if (!source->active || (source->outbox != NULL && step(p, source, &own) == TRILHA_OK)) continue;
    source->active = false;
    if (own.status == TRILHA_DENIED && source->may_be_denied) continue;
    const trilha_subject_record record = {.kind = "outbox", .source = source->name};
    const char *reason = reason_to_skip(p, source, &own);
    p->skipped += reason != NULL;
    status = reason != NULL ? trilha_person_gap(p, "outbox", source->name, reason, err)
                            : trilha_person_unreached(p, record, &own, err);
  }
  return status;
}

static void activate(const trilha_person_parts *parts) {
  for (size_t i = 0; i < parts->source_count; i++) parts->sources[i].active = true;
}

static bool asks_other_tenants(const trilha_person *p) {
  return !p->is_silent && !p->parts->scope.only_its_tenant && !p->parts->scope.exact;
}

/* The results of the statement person_begin. */
enum { BEGUN_WITH_WRITERS = -2, BEGUN_BEFORE = -1, HAS_NO_MESSAGES = 0 };

static trilha_status begin_search(const trilha_person *p, const trilha_person_source *source, int64_t *ret_result,
                                  trilha_error *err) {
  const trilha_subject_request *request = p->request;
  const trilha_sql_person_begin_params params = {
      .search_id = trilha_text_of(p->search_id),
      .subject_id = trilha_text_of(request->subject.data == NULL ? NULL : p->targets->subject_id),
      .user = request->user,
      .reason = request->reason.size == 0 ? TRILHA_TEXT("subject report") : request->reason};
  return trilha_statement_on_outbox(source->outbox->store, trilha_sql_person_begin_into(&params, ret_result), err);
}

/* A transaction that is still open may have enqueued a message that the erasure covers. */
static trilha_status erase_messages(trilha_person *p, const trilha_person_source *source, trilha_error *err) {
  int64_t result = 0;
  trilha_status status;
  do status = begin_search(p, source, &result, err);
  while (status == TRILHA_OK && result == BEGUN_WITH_WRITERS && trilha_person_wait(p));
  if (status == TRILHA_OK) status = trilha_person_messages(p, source, err);
  if (status != TRILHA_OK || result != BEGUN_WITH_WRITERS) return status;
  trilha_error cause = {0};
  trilha_error_set(&cause, TRILHA_CONFLICT, "MESSAGE_NOT_ERASED",
                   "a transaction that enqueued messages before the erasure is still open: wait for it to end");
  return trilha_person_unreached(p, (trilha_subject_record){.kind = "message", .source = source->name}, &cause, err);
}

static trilha_status search_outbox(trilha_person *p, const trilha_person_source *source, trilha_error *err) {
  int64_t result = 0;
  const trilha_status status = begin_search(p, source, &result, err);
  if (status != TRILHA_OK) return status;
  if (result <= BEGUN_BEFORE) { /* it is an earlier source under another URL */
    p->parts->sources[source - p->parts->sources].active = false;
    return TRILHA_OK;
  }
  p->saw_tenant |= result != HAS_NO_MESSAGES; /* every message has one */
  const bool lacks_tenant = p->request->subject.data != NULL && p->request->tenant_id.data == NULL;
  if (lacks_tenant && !asks_other_tenants(p)) return TRILHA_OK;
  return p->erases && !lacks_tenant ? erase_messages(p, source, err) : trilha_person_messages(p, source, err);
}

/* --- erasures in outboxes ---------------------------------------------------------------------------------- */

/* Adds the outbox's record of an erasure: of the targets first, and then of their mentions. Those have records of their
 * own, because a release before 0.7.0 records the subject's erasure without erasing them. */
static void add_erasure(const trilha_targets *targets, size_t index, trilha_buffer *json) {
  const size_t subjects = TRILHA_PERSON_COUNT(trilha_target, &targets->items);
  char id[TRILHA_SUBJECT_ID_SIZE], digest[TRILHA_SUBJECT_ID_SIZE] = "";
  trilha_mention_target t = {0};
  if (index < subjects) {
    t.subject = TRILHA_PERSON_ITEMS(const trilha_target, &targets->items)[index];
  } else {
    t = trilha_targets_mention_at(targets, index - subjects);
    trilha_hex(t.digest, sizeof t.digest, digest);
  }
  trilha_hex(t.subject.id, sizeof t.subject.id, id);
  if (t.subject.covers_us != 0)
    trilha_buffer_add_format(json, "%s[\"%s%s\",%lld]", json->size == 1 ? "" : ",", id, digest,
                             (long long)t.subject.covers_us);
}

/* Counts into *pending the erasures that the outbox lacks or, without `pending`, records them as applied. */
static trilha_status send_erasures(const trilha_person *p, const trilha_person_source *source, int64_t *pending,
                                   trilha_error *err) {
  const size_t count =
      TRILHA_PERSON_COUNT(trilha_target, &p->targets->items) + trilha_targets_mention_count(p->targets);
  trilha_status status = TRILHA_OK;
  for (size_t from = 0; status == TRILHA_OK && from < count; from += TRILHA_PERSON_BATCH) {
    TRILHA_BUFFER_SCOPED json = {0};
    int64_t number = 0;
    trilha_buffer_add_char(&json, '[');
    for (size_t i = from; i < count && i < from + TRILHA_PERSON_BATCH; i++) add_erasure(p->targets, i, &json);
    trilha_buffer_add_char(&json, ']');
    const trilha_sql_person_pending_params params = {.erasures = trilha_buffer_text(&json)};
    const trilha_statement_call call =
        pending != NULL ? trilha_sql_person_pending_into(&params, &number) : trilha_sql_person_applied(&params);
    status = trilha_buffer_check(&json, err);
    if (status == TRILHA_OK) status = trilha_statement_on_outbox(source->outbox->store, call, err);
    if (pending != NULL) *pending += number;
  }
  return status;
}

static trilha_status record_applied(trilha_person *p, const trilha_person_source *source, trilha_error *err) {
  return send_erasures(p, source, NULL, err);
}

/* --- what is not covered ----------------------------------------------------------------------------------- */

typedef struct facts {
  int64_t has_tenants, set_aside, has_relayed;
} facts;

static trilha_status keep_facts(void *user, const trilha_sql_person_facts_row *row, trilha_error *err) {
  (void)err;
  *(facts *)user = (facts){row->has_tenants, row->set_aside, row->has_relayed};
  return TRILHA_OK;
}

static trilha_status keep_purge(void *user, const trilha_sql_inbox_history_row *row, trilha_error *err) {
  int64_t *latest_us = user, before_us = 0;
  if (row->aggregates_purged_before.data != NULL && trilha_timestamp_parse(row->aggregates_purged_before, &before_us) &&
      before_us > *latest_us)
    *latest_us = before_us;
  return TRILHA_OK;
}

static bool is_retired(const trilha_subject_scope *scope, const char *origem) {
  for (size_t i = 0; scope->retired_origins != NULL && i < scope->retired_origin_count; i++)
    if (trilha_text_is(scope->retired_origins[i], origem)) return true;
  return false;
}

/* An outbox that lacks the aggregate is not where the event came from, unless it has purged idle aggregates. */
static trilha_status name_unknown_outbox(trilha_person *p, const trilha_person_origin *origin, trilha_error *err) {
  const trilha_sql_aggregate_id_params params = {.tenant_id = trilha_text_of(origin->tenant_id),
                                                 .aggregate_type = trilha_text_of(origin->aggregate_type),
                                                 .aggregate_key = trilha_text_of(origin->aggregate_key)};
  int64_t aggregate = 0, purged_before_us = 0;
  for (size_t i = 0; aggregate == 0 && i < p->parts->source_count; i++) {
    const trilha_person_source *source = &p->parts->sources[i];
    if (!source->active) continue;
    trilha_outbox_store *store = source->outbox->store;
    trilha_status status = trilha_statement_on_outbox(store, trilha_sql_aggregate_id_into(&params, &aggregate), err);
    if (status == TRILHA_OK && aggregate == 0)
      status = trilha_statement_on_outbox(store, trilha_sql_inbox_history(keep_purge, &purged_before_us), err);
    if (status != TRILHA_OK) return status;
  }
  if (aggregate != 0 || is_retired(&p->parts->scope, origin->origem)) return TRILHA_OK;
  if (origin->at_us < purged_before_us)
    return notice(p, "origin", origin->origem,
                  "no searched outbox knows the events of this origin, probably because of a purge: if they came from "
                  "another outbox, add it to `sources`",
                  err);
  return trilha_person_gap(p, "outbox", origin->origem,
                           "events of this origin came from an outbox that was not searched: add it to `sources`. If "
                           "it no longer exists, add the origin to `retired_origins`",
                           err);
}

static trilha_status name_unknown_outboxes(trilha_person *p, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  /* An outbox that could not be searched is named already, and may be where the events came from. */
  const size_t origins = p->unreached + p->skipped != 0 ? 0 : TRILHA_PERSON_COUNT(trilha_person_origin, &p->origins);
  for (size_t i = 0; status == TRILHA_OK && i < origins; i++)
    status = name_unknown_outbox(p, &TRILHA_PERSON_ITEMS(const trilha_person_origin, &p->origins)[i], err);
  return status;
}

/* Two kinds are two people. But a subject without a kind may be of any. */
static trilha_status name_other_kinds(trilha_person *p, trilha_error *err) {
  TRILHA_BUFFER_SCOPED kinds = {0};
  trilha_status status = trilha_subject_other_kinds(trilha_bus_sealer(p->parts->bus), p->request, &kinds, err);
  for (size_t at = 0; status == TRILHA_OK && at < kinds.size; at += strlen(kinds.data + at) + 1)
    if (kinds.data[at] == '\0')
      status =
          trilha_person_gap(p, "categoria", NULL,
                            "this value is also a subject without a kind: if it is the same person, repeat the request "
                            "without a kind" TRILHA_PERSON_OR_EXACT,
                            err);
    else
      status = (p->request->kind.size == 0 ? trilha_person_gap : notice)(
          p, "categoria", kinds.data + at,
          "this value is also a subject of this kind: if it is the same person, repeat the request with "
          "this kind" TRILHA_PERSON_OR_EXACT,
          err);
  return status;
}

static trilha_status name_tenant(void *user, const trilha_subject_match *match) {
  trilha_person *p = user;
  return trilha_person_tenant_gap(p, match->tenant_id,
                                  match->tenant_id.data == NULL
                                      ? "this subject has readable events without a tenant: if it is the same "
                                        "person, repeat the request without a tenant" TRILHA_PERSON_OR_EXACT
                                      : "this subject has readable events in this tenant: if it is the same "
                                        "person, repeat the request with this tenant" TRILHA_PERSON_OR_EXACT,
                                  NULL);
}

/* The same value in two tenants is two people. But a person's events may have begun without a tenant, and gained one.
 */
static trilha_status name_unstated_tenants(trilha_person *p, trilha_error *err) {
  trilha_error own = {0};
  if (!asks_other_tenants(p)) return TRILHA_OK;
  const trilha_status status =
      trilha_sealer_match(trilha_bus_sealer(p->parts->bus), p->request, true, name_tenant, p, &own);
  if (status == TRILHA_OK || p->stopped != TRILHA_OK) return status;
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  return trilha_person_gap(
      p, "tenant", NULL,
      "the log or its archive could not be searched for this subject in other tenants: run `trilha doctor`", err);
}

static trilha_status name_the_rest(trilha_person *p, const facts *f, trilha_error *err) {
  trilha_status status = p->parts->scope.exact ? TRILHA_OK : name_other_kinds(p, err);
  if (status == TRILHA_OK && (p->request->tenant_id.data != NULL || p->saw_tenant || f->has_tenants != 0))
    status = name_unstated_tenants(p, err);
  if (status == TRILHA_OK) status = name_unknown_outboxes(p, err);
  if (status == TRILHA_OK && f->set_aside != 0)
    status =
        notice(p, "set_aside", NULL,
               "Kafka records were set aside unread, so their subjects are unknown; only Kafka has their content", err);
  if (status == TRILHA_OK && p->request->tenant_id.data == NULL && (p->saw_tenant || f->has_tenants != 0))
    status = notice(p, "tenants", NULL,
                    "the log or an outbox has tenants, which a request without a tenant does not cover: repeat it for "
                    "each tenant of this person",
                    err);
  return status;
}

/* --- a pass ------------------------------------------------------------------------------------------------ */

static trilha_status search_log(trilha_person *p, trilha_error *err) {
  trilha_error own = {0};
  if (trilha_person_events(p, &own) == TRILHA_OK) return TRILHA_OK;
  return trilha_person_unreached(p, (trilha_subject_record){.kind = "log"}, &own, err);
}

static trilha_status remove_clear_texts(trilha_person *p, trilha_error *err) {
  trilha_error own = {0};
  if (trilha_sealer_remove_clear_texts(trilha_bus_sealer(p->parts->bus), &own) == TRILHA_OK) return TRILHA_OK;
  return trilha_person_unreached(p, (trilha_subject_record){.kind = "dead_letter"}, &own, err);
}

static trilha_status name_file(trilha_person *p, const char *source, const trilha_error *cause, trilha_error *err) {
  TRILHA_BUFFER_SCOPED detail = {0};
  trilha_buffer_add_format(&detail, "SQLite's files may still hold erased text: %s", cause->text);
  if (cause->status == TRILHA_NO_MEMORY || detail.failed != TRILHA_OK) return trilha_error_no_memory(err);
  return trilha_person_gap(p, "file", source, detail.data, err);
}

static bool is_in_logs_file(const trilha_person *p, const trilha_person_source *source) {
  trilha_store *log = p->parts->log;
  trilha_outbox_store *outbox = source->outbox->store;
  return trilha_text_equal(log->op->statements->address(log, NULL).name,
                           outbox->op->statements->address(NULL, outbox).name);
}

/* Until a checkpoint, SQLite's main file has the pages as they were before the erasure. Its unused space has whatever
 * the application's own connections left there. */
static trilha_status clean_files(trilha_person *p, bool scrub, trilha_error *err) {
  trilha_error own = {0};
  trilha_status status = trilha_sealer_clean_files(trilha_bus_sealer(p->parts->bus), scrub, &own);
  if (status != TRILHA_OK) status = name_file(p, NULL, &own, err);
  for (size_t i = 0; status == TRILHA_OK && i < p->parts->source_count; i++) {
    const trilha_person_source *source = &p->parts->sources[i];
    trilha_error_clear(&own);
    if (source->active && !is_in_logs_file(p, source) &&
        trilha_clean_outbox_files(source->outbox->store, scrub, &own) != TRILHA_OK)
      status = name_file(p, source->name, &own, err);
  }
  return status;
}

static trilha_status run(trilha_person *p, trilha_error *err) {
  const bool sweeps = p->request->subject.data == NULL;
  unsigned char id[16];
  facts f = {0};
  if (!trilha_uuid_v4(id))
    return trilha_error_set(err, TRILHA_IO, "RANDOM_UNAVAILABLE", "the system's random source failed");
  trilha_uuid_format(id, p->search_id);
  activate(p->parts);
  const trilha_statement_call probe = trilha_sql_person_facts(keep_facts, &f);
  trilha_status status = sweeps ? TRILHA_OK : trilha_statement_on_log(p->parts->log, probe, err);
  /* Without outboxes, destroying the key was all of an erasure, and its time does not depend on the log's size. */
  const bool reads_log = !p->erases || p->parts->source_count != 0 || f.has_relayed != 0;
  if (status == TRILHA_OK && !p->erases) status = search_log(p, err);
  if (status == TRILHA_OK && p->parts->source_count != 0) status = trilha_person_load_rules(p, err);
  if (status == TRILHA_OK) status = each_source(p, search_outbox, err);
  /* Waiting messages are more urgent than the log, which an erasure only reads. */
  if (status == TRILHA_OK && p->erases && reads_log) status = search_log(p, err);
  if (status == TRILHA_OK && p->erases) status = remove_clear_texts(p, err);
  if (status == TRILHA_OK) status = trilha_person_sort_ids(p, err);
  if (status == TRILHA_OK && !sweeps) status = trilha_person_letters(p, err);
  if (status == TRILHA_OK) status = each_source(p, trilha_person_inbox, err);
  if (status == TRILHA_OK && p->erases && p->unreached == 0) status = each_source(p, record_applied, err);
  if (status == TRILHA_OK && p->erases) status = clean_files(p, true, err);
  if (status == TRILHA_OK) status = trilha_person_emit_counts(p, err);
  return status == TRILHA_OK && !sweeps ? name_the_rest(p, &f, err) : status;
}

static trilha_status check_complete(const trilha_person *p, trilha_error *err) {
  const bool tolerates_gaps = p->request->subject.data == NULL && p->parts->scope.skip_inaccessible;
  if (p->unreached == 0 && (p->gaps == 0 || tolerates_gaps)) return TRILHA_OK;
  if (p->unreached == 0)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "SUBJECT_INCOMPLETE", "%s: %s",
                            p->erases ? "the rest is erased, but this is not covered" : "this is not covered",
                            p->first_gap.text);
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "SUBJECT_INCOMPLETE", "%s; fix this and run it again: %s",
                          p->erases ? "the events are erased, but not everything else" : "not everything was searched",
                          p->first_unreached.text);
}

/* A person may have only waiting messages, in an installation that has sealed nothing yet. */
static trilha_status find_targets(const trilha_person_parts *parts, const trilha_subject_request *request,
                                  trilha_targets *targets, trilha_error *err) {
  const bool create = parts->source_count != 0 && request->tenant_id.data != NULL;
  return trilha_targets_of(trilha_bus_sealer(parts->bus), request, create, targets, err);
}

trilha_status trilha_person_search(const trilha_person_parts *parts, const trilha_subject_request *request,
                                   trilha_error *err) {
  TARGETS_SCOPED targets = {0};
  PERSON_SCOPED p = {.parts = parts, .request = request, .targets = &targets};
  trilha_status status = find_targets(parts, request, &targets, err);
  if (status == TRILHA_OK) status = trilha_targets_audit(trilha_bus_sealer(parts->bus), request, &targets, err);
  if (status == TRILHA_OK) status = run(&p, err);
  if (status != TRILHA_OK) return status;
  const bool is_unknown = !targets.has_keys && p.found + p.mentioned + p.unreached + p.skipped == 0;
  return is_unknown ? trilha_subject_not_found(request, err) : check_complete(&p, err);
}

/* Counts what an erasure would find. A subject without a key is erased only if there is something. `incomplete` gets
 * the failure that a dry run ends with. */
static trilha_status preview(const trilha_person_parts *parts, trilha_subject_request *request,
                             const trilha_targets *targets, trilha_error *incomplete, trilha_error *err) {
  PERSON_SCOPED p = {
      .parts = parts, .request = request, .targets = targets, .counts = true, .is_silent = !request->dry_run};
  const trilha_status status = run(&p, err);
  request->force |= p.found != 0 || (p.mentioned != 0 && parts->scope.erase_mentions);
  if (status != TRILHA_OK || (request->force && !request->dry_run)) return status;
  /* An outbox that was skipped may be the only place that knows the subject. */
  if (p.unreached != 0 || (p.skipped != 0 && !targets->has_keys && !request->force)) return check_complete(&p, err);
  (void)check_complete(&p, incomplete);
  return TRILHA_OK;
}

trilha_status trilha_person_erase(const trilha_person_parts *parts, const trilha_subject_request *given,
                                  trilha_erasure *ret_erasure, trilha_error *err) {
  TARGETS_SCOPED targets = {0};
  trilha_sealer *sealer = trilha_bus_sealer(parts->bus);
  trilha_subject_request request = *given;
  request.with_values = false;
  trilha_status status = request.force ? trilha_targets_of(sealer, &request, true, &targets, err)
                                       : find_targets(parts, &request, &targets, err);
  if (status != TRILHA_OK) return status;
  memcpy(ret_erasure->subject_id, targets.subject_id, sizeof targets.subject_id);
  trilha_person_parts silent = *parts;
  silent.scope.visit = NULL;
  trilha_error incomplete = {0};
  if (request.dry_run || (!targets.has_keys && !request.force))
    status = preview(request.dry_run ? parts : &silent, &request, &targets, &incomplete, err);
  if (status == TRILHA_OK)
    status = trilha_sealer_erase(sealer, &request, parts->scope.erase_mentions, ret_erasure, err);
  if (status != TRILHA_OK) return status;
  if (request.dry_run) return trilha_error_copy(err, &incomplete);
  PERSON_SCOPED p = {.parts = parts, .request = &request, .targets = &targets, .counts = true, .erases = true};
  status = trilha_targets_of(sealer, &request, false, &targets, err);
  if (status == TRILHA_OK) status = trilha_targets_load_mentions(sealer, &targets, err);
  if (status == TRILHA_OK) status = run(&p, err);
  ret_erasure->already_erased &= p.changed == 0 && p.unreached == 0;
  return status == TRILHA_OK ? check_complete(&p, err) : status;
}

static trilha_status count_pending(trilha_person *p, const trilha_person_source *source, trilha_error *err) {
  trilha_subject_record record = {.kind = "outbox", .state = "readable", .source = source->name};
  const trilha_status status = send_erasures(p, source, &record.count, err);
  p->pending += record.count;
  if (status != TRILHA_OK || record.count == 0) return status;
  trilha_buffer_add_format(&p->json, ",\"count\":%lld", (long long)record.count);
  return trilha_person_emit(p, record, err);
}

/* For a sweep that had no other reason to read the log. The erasure is done, so a failure is only reported. */
static trilha_status find_origins(trilha_person *p, trilha_error *err) {
  facts f = {0};
  trilha_error own = {0};
  const trilha_statement_call probe = trilha_sql_person_facts(keep_facts, &f);
  trilha_status status = trilha_statement_on_log(p->parts->log, probe, &own);
  if (status == TRILHA_OK && f.has_relayed != 0) status = trilha_person_events(p, &own);
  if (status == TRILHA_OK) return TRILHA_OK;
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  return trilha_person_gap(
      p, "outbox", NULL,
      "the log or its archive could not be searched for events of other outboxes: run `trilha doctor`", err);
}

trilha_status trilha_person_sweep(const trilha_person_parts *parts, trilha_text user, bool dry_run,
                                  int64_t *ret_pending, trilha_error *err) {
  TARGETS_SCOPED targets = {0};
  const trilha_subject_request request = {.user = user, .reason = TRILHA_TEXT("erasure applied again")};
  trilha_person_parts counting = *parts;
  if (!dry_run) counting.scope.visit = NULL;
  PERSON_SCOPED count = {.parts = &counting, .request = &request, .targets = &targets};
  trilha_status status = trilha_targets_erased(trilha_bus_sealer(parts->bus), &targets, err);
  if (status != TRILHA_OK || targets.items.size == 0) return status;
  status = trilha_targets_load_mentions(trilha_bus_sealer(parts->bus), &targets, err);
  if (status != TRILHA_OK) return status;
  activate(parts);
  status = each_source(&count, count_pending, err);
  *ret_pending = count.pending;
  if (status != TRILHA_OK || dry_run) return status == TRILHA_OK ? check_complete(&count, err) : status;
  PERSON_SCOPED p = {.parts = parts, .request = &request, .targets = &targets, .counts = true, .erases = true};
  /* A pass also names the sources that could not be counted. */
  status = count.pending + count.unreached != 0 ? run(&p, err) : remove_clear_texts(&p, err);
  /* An earlier call may have failed at this step. A relay's check must not read the whole file. */
  if (status == TRILHA_OK && count.pending + count.unreached == 0)
    status = clean_files(&p, !parts->scope.skip_inaccessible, err);
  if (status == TRILHA_OK && count.pending + count.unreached == 0 && count.skipped != 0) {
    activate(parts);
    status = each_source(&p, count_pending, err);
  }
  if (status == TRILHA_OK && parts->scope.expects_all_outboxes) {
    if (count.pending + count.unreached == 0) status = find_origins(&p, err);
    if (status == TRILHA_OK) status = name_unknown_outboxes(&p, err);
  }
  return status == TRILHA_OK ? check_complete(&p, err) : status;
}
