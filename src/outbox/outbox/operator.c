/* outbox/operator: the street door of what operators see and do. Arguments are checked here. */
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/uuid.h"
#include "json/json.h"
#include "outbox/delayed.h"
#include "outbox/outbox.h"
#include "outbox/resend.h"

trilha_status trilha_outbox_read_id(trilha_text text, unsigned char id[16], trilha_error *error) {
  if (trilha_uuid_parse(text, id)) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "MESSAGE_ID_INVALID", "the message id must be a UUID");
}

/* `absent` stands for no time. */
static trilha_status read_time(trilha_text text, int64_t absent, int64_t *ret_us, trilha_error *error) {
  *ret_us = absent;
  if (text.data == NULL || trilha_timestamp_parse(text, ret_us)) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "TIMESTAMP_INVALID", "a time must be ISO-8601 with Z or an offset");
}

trilha_status trilha_outbox_check_who(trilha_text user, trilha_text reason, trilha_error *error) {
  if (user.size > 0 && reason.size > 0) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_USAGE, "REASON_MISSING",
                          "user and reason are required; both go to the audit trail");
}

/* --- looking ----------------------------------------------------------------------------------------------------- */

trilha_status trilha_outbox_status(trilha_outbox *outbox, trilha_outbox_standing_visit visit, void *user,
                                   trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  return outbox->store->op->status(outbox->store, visit, user, error);
}

trilha_status trilha_outbox_message(trilha_outbox *outbox, trilha_text message_id, trilha_outbox_entry_visit visit,
                                    void *user, trilha_error *error) {
  unsigned char id[16];
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  trilha_status status = trilha_outbox_read_id(message_id, id, error);
  return status == TRILHA_OK ? outbox->store->op->message(outbox->store, id, visit, user, error) : status;
}

trilha_status trilha_outbox_revisions(trilha_outbox *outbox, trilha_text message_id, trilha_outbox_revision_visit visit,
                                      void *user, trilha_error *error) {
  unsigned char id[16];
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  trilha_status status = trilha_outbox_read_id(message_id, id, error);
  return status == TRILHA_OK ? outbox->store->op->revisions(outbox->store, id, visit, user, error) : status;
}

trilha_status trilha_outbox_receipts(trilha_outbox *outbox, trilha_text message_id, trilha_outbox_receipt_visit visit,
                                     void *user, trilha_error *error) {
  unsigned char id[16];
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  trilha_status status = trilha_outbox_read_id(message_id, id, error);
  return status == TRILHA_OK ? outbox->store->op->receipts(outbox->store, id, visit, user, error) : status;
}

trilha_status trilha_outbox_reveal(trilha_outbox *outbox, trilha_text message_id, int64_t revision, trilha_text user,
                                   trilha_text reason, char **ret_payload, int64_t *ret_revision, trilha_error *error) {
  unsigned char id[16];
  int64_t shown = 0;
  if (outbox == NULL || ret_payload == NULL) return trilha_outbox_missing(error, "the outbox and the output pointer");
  trilha_status status = trilha_outbox_check_who(user, reason, error);
  if (status == TRILHA_OK) status = trilha_outbox_read_id(message_id, id, error);
  /* The delayed ones first: a message may move from there to the others at any moment, and never back. */
  char *delayed = NULL;
  if (status == TRILHA_OK && (revision == 0 || revision == 1))
    status = trilha_outbox_reveal_delayed(outbox, id, user, reason, &delayed, error);
  if (delayed != NULL) {
    *ret_payload = delayed;
    shown = 1;
  } else if (status == TRILHA_OK) {
    status = outbox->store->op->reveal(outbox->store, id, revision, user, reason, ret_payload, &shown, error);
  }
  /* An erasure removed this revision's content. It is shown as the first revision then is. */
  if (status == TRILHA_OK && *ret_payload == NULL && (*ret_payload = strdup("{\"trilha_apagado\":{}}")) == NULL)
    status = trilha_error_no_memory(error);
  if (status == TRILHA_OK && ret_revision != NULL) *ret_revision = shown;
  return status;
}

/* --- retry and discard ------------------------------------------------------------------------------------------- */

static trilha_status operate(trilha_outbox *outbox, const trilha_outbox_operation *operation, bool discard,
                             trilha_error *error) {
  unsigned char id[16];
  trilha_status status = trilha_outbox_check_destination(operation->destination, error);
  if (status == TRILHA_OK) status = trilha_outbox_read_id(operation->message_id, id, error);
  if (status != TRILHA_OK) return status;
  trilha_error own = {0};
  status = outbox->store->op->operate(outbox->store, id, operation, discard, &own);
  if (strcmp(own.code, "RECONCILIATION_MISSING") != 0)
    return status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(error, &own);
  bool refused = false;
  status = trilha_outbox_was_refused(outbox, operation->destination, operation->message_id, &refused, error);
  if (status != TRILHA_OK) return status;
  if (!refused)
    return trilha_error_set(error, TRILHA_CONFLICT, "RECONCILIATION_MISSING",
                            "no receipt shows whether the destination has this message: reconcile it, give a "
                            "reconciliation text, or override");
  trilha_outbox_operation reconciled = *operation;
  reconciled.reconciliation = TRILHA_TEXT("the destination refused every attempt as invalid");
  return outbox->store->op->operate(outbox->store, id, &reconciled, discard, error);
}

typedef struct head {
  trilha_text id, due_at;
} head;

/* Dead heads, kept until the reading that found them is over. */
typedef struct selected {
  head *heads; /* their texts are those of `lanes` */
  size_t count;
  const trilha_outbox_operation *operation;
  size_t limit;
  int64_t old_before_us, old; /* 0: no message is old; how many were */
  bool leaves_old;
  trilha_buffer old_ids; /* of the page: the start of a JSON array */
  trilha_buffer refused; /* those of them that had no effect, so that their age does not matter */
  trilha_buffer lanes;   /* the page, as trilha_outbox_lane */
  trilha_arena texts;    /* of those lanes */
  int64_t next_place;    /* 0: this page is the last */
} selected;

static void selected_done(selected *s) {
  free(s->heads);
  trilha_buffer_done(&s->old_ids);
  trilha_buffer_done(&s->refused);
  trilha_buffer_done(&s->lanes);
  trilha_arena_done(&s->texts);
}

static trilha_status read_window(trilha_outbox *outbox, selected *s, bool discard, trilha_error *error) {
  return discard ? TRILHA_OK : trilha_resend_old_before(outbox, s->operation->retry_ms, &s->old_before_us, error);
}

static bool is_old(const selected *s, trilha_text created_at) {
  int64_t us = 0;
  return s->old_before_us != 0 && trilha_timestamp_parse(created_at, &us) && us < s->old_before_us;
}

static void note_if_old(selected *s, trilha_text id, trilha_text created_at) {
  unsigned char bytes[16];
  char lower_case[TRILHA_UUID_TEXT_SIZE];
  if (!is_old(s, created_at) || !trilha_uuid_parse(id, bytes)) return;
  trilha_uuid_format(bytes, lower_case);
  trilha_buffer_add_format(&s->old_ids, "%c\"%s\"", s->old_ids.size == 0 ? '[' : ',', lower_case);
}

static trilha_status keep_refused(void *ids, const trilha_sql_only_refused_row *row, trilha_error *err) {
  trilha_buffer_add_text(ids, row->message_id);
  return trilha_buffer_check(ids, err);
}

static trilha_status find_refused(trilha_outbox *outbox, trilha_text destination, selected *s, trilha_error *error) {
  if (s->old_ids.size > 0) trilha_buffer_add_char(&s->old_ids, ']');
  const trilha_status status = trilha_buffer_check(&s->old_ids, error);
  if (status != TRILHA_OK || s->old_ids.size == 0) return status;
  const trilha_sql_only_refused_params params = {.destination = destination,
                                                 .message_ids = trilha_buffer_text(&s->old_ids)};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_only_refused(&params, keep_refused, &s->refused), error);
}

/* Counts an old message, and returns whether it stays dead. */
static bool is_left(selected *s, trilha_text id, trilha_text created_at) {
  if (!is_old(s, created_at)) return false;
  for (size_t at = 0; at + id.size <= s->refused.size; at += id.size)
    if (memcmp(s->refused.data + at, id.data, id.size) == 0) return false;
  s->old++;
  return s->leaves_old;
}

static trilha_status keep_lane(void *user, const trilha_outbox_lane *lane) {
  selected *s = user;
  trilha_outbox_lane l = *lane;
  trilha_cause *cause = trilha_arena_zalloc(&s->texts, sizeof *cause);
  if (cause == NULL) return TRILHA_NO_MEMORY;
  if (lane->cause != NULL) {
    *cause = *lane->cause;
    l.cause = cause;
  }
  trilha_text *const texts[] = {&l.destination,      &l.tenant_id,    &l.aggregate_type, &l.aggregate_key, &l.status,
                                &l.message_id,       &l.message_type, &l.due_at,         &l.held,          &l.owner,
                                &l.error_code,       &l.error_text,   &l.head_at,        &l.failed_at,     &cause->id,
                                &cause->error_class, &cause->location};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
    if (texts[i]->data != NULL && (texts[i]->data = trilha_arena_copy(&s->texts, *texts[i])) == NULL)
      return TRILHA_NO_MEMORY;
  note_if_old(s, l.message_id, l.head_at);
  trilha_buffer_append(&s->lanes, &l, sizeof l);
  return s->lanes.failed;
}

static trilha_status select_lane(selected *s, const trilha_outbox_lane *lane) {
  if (lane->message_id.size != TRILHA_UUID_TEXT_SIZE - 1) return TRILHA_OK;
  const bool is_dead = trilha_text_is(lane->status, "DeadLettered"); /* any other is sent again anyway */
  if (s->count == s->limit || (is_dead && is_left(s, lane->message_id, lane->head_at))) return TRILHA_OK;
  s->heads[s->count++] = (head){lane->message_id, lane->due_at};
  return s->operation->visit == NULL ? TRILHA_OK : s->operation->visit(s->operation->context, lane);
}

static trilha_status select_page(trilha_outbox *outbox, const trilha_outbox_lanes_filter *filter, selected *s,
                                 trilha_error *error) {
  trilha_status status = trilha_outbox_lanes(outbox, filter, keep_lane, s, error);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(error);
  if (status == TRILHA_OK) status = find_refused(outbox, filter->destination, s, error);
  const trilha_outbox_lane *lanes = (const trilha_outbox_lane *)(const void *)s->lanes.data;
  const size_t count = s->lanes.size / sizeof *lanes;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) status = select_lane(s, &lanes[i]);
  if (filter->by_place && count == s->limit) s->next_place = lanes[count - 1].place;
  return status;
}

/* A refusal of one message is its own; everything else would meet the next one too. */
static bool is_of_one_message(const trilha_error *why) {
  return why->status == TRILHA_CONFLICT;
}

static void keep_first_failure(trilha_outbox_tally *tally, const char *id, const trilha_error *why,
                               trilha_error *first) {
  if (tally->failed++ > 0) return;
  memcpy(tally->first_failed, id, TRILHA_UUID_TEXT_SIZE);
  (void)trilha_error_copy(first, why);
}

static trilha_status operate_each(trilha_outbox *outbox, const selected *s, trilha_outbox_operation operation,
                                  bool discard, trilha_outbox_tally *tally, trilha_error *error) {
  trilha_error first = {0};
  for (bool goes_on = true; goes_on && tally->untried > 0;) {
    trilha_error own = {0};
    const head *next = &s->heads[tally->selected - tally->untried--];
    operation.message_id = next->id;
    operation.due_at = next->due_at;
    if (operate(outbox, &operation, discard, &own) == TRILHA_OK) {
      tally->done++;
    } else if (strcmp(own.code, "LANE_NOT_DEAD") == 0 || strcmp(own.code, "MESSAGE_IN_FLIGHT") == 0) {
      tally->passed++;
    } else {
      keep_first_failure(tally, next->id.data, &own, &first);
      goes_on = is_of_one_message(&own);
    }
  }
  if (tally->failed == 0) return TRILHA_OK;
  trilha_error_while(&first, "changing message %s: of %lld selected %lld are done, %lld failed, %lld were not tried",
                     tally->first_failed, (long long)tally->selected, (long long)tally->done, (long long)tally->failed,
                     (long long)tally->untried);
  return trilha_error_copy(error, &first);
}

/* A bug is fixed for all its messages, so the retry of an exception also takes those that are not dead yet. */
static trilha_text status_to_select(const trilha_outbox_lanes_filter *asked, bool discard) {
  if (asked->wait_reason == TRILHA_WAIT_DEAD) return TRILHA_TEXT("DeadLettered");
  if (asked->wait_reason != TRILHA_WAIT_NONE) return (trilha_text){0};
  if (discard && trilha_text_is(asked->error_code, "ROUTE_REMOVED")) return (trilha_text){0};
  const bool of_exception = asked->cause.data != NULL && !trilha_text_is(asked->cause, "none");
  return !discard && of_exception ? TRILHA_TEXT(TRILHA_LANES_RETRIABLE) : TRILHA_TEXT("DeadLettered");
}

static trilha_status operate_on_selection(trilha_outbox *outbox, selected *s, bool discard, trilha_outbox_tally *tally,
                                          trilha_error *error) {
  trilha_outbox_operation each = *s->operation;
  trilha_outbox_lanes_filter asked = *each.selection;
  if (each.message_id.data != NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_INVALID", "set message_id or selection, not both");
  if (!discard && asked.wait_reason != TRILHA_WAIT_NONE && asked.wait_reason < TRILHA_WAIT_DEAD)
    return trilha_error_set(error, TRILHA_USAGE, "FILTER_INVALID",
                            "a retry does not end the wait reason %s: `trilha status` shows what does",
                            trilha_wait_reason_name(asked.wait_reason));
  trilha_status status = trilha_outbox_check_repair(outbox, each.user, each.reason, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_destination(asked.destination, error);
  if (status == TRILHA_OK) status = read_window(outbox, s, discard, error);
  if (status != TRILHA_OK) return status;
  asked.status = status_to_select(&asked, discard);
  if (asked.limit <= 0 || asked.limit > TRILHA_OUTBOX_LANES_MAX) asked.limit = TRILHA_OUTBOX_LANES_MAX;
  each.destination = asked.destination;
  s->heads = calloc((size_t)asked.limit, sizeof *s->heads);
  if (s->heads == NULL) return trilha_error_no_memory(error);
  s->limit = (size_t)asked.limit;
  if (s->leaves_old && !asked.by_place) asked.limit = TRILHA_OUTBOX_LANES_MAX; /* old heads must not use up the limit */
  status = select_page(outbox, &asked, s, error);
  if (status != TRILHA_OK) return status;
  tally->selected = (int64_t)s->count;
  *(each.dry_run ? &tally->done : &tally->untried) = (int64_t)s->count;
  if (each.dry_run) return TRILHA_OK;
  if (s->count == 0 && s->old != 0 && !asked.by_place) return trilha_resend_refuse_old(s->old, error);
  return operate_each(outbox, s, each, discard, tally, error);
}

static trilha_status note_age(void *user, const trilha_outbox_entry *entry) {
  selected *s = user;
  if (trilha_text_equal(entry->destination, s->operation->destination) && trilha_text_is(entry->status, "DeadLettered"))
    note_if_old(s, s->operation->message_id, entry->created_at);
  return TRILHA_OK;
}

static trilha_status operate_on_message(trilha_outbox *outbox, selected *s, bool discard, trilha_error *error) {
  const trilha_outbox_operation *operation = s->operation;
  trilha_status status =
      operation->dry_run ? TRILHA_OK : trilha_outbox_check_repair(outbox, operation->user, operation->reason, error);
  if (status == TRILHA_OK) status = read_window(outbox, s, discard, error);
  if (status != TRILHA_OK) return status;
  if (operation->dry_run || !discard) status = trilha_outbox_message(outbox, operation->message_id, note_age, s, error);
  if (status == TRILHA_OK) status = find_refused(outbox, operation->destination, s, error);
  s->old = s->old_ids.size > 0 && s->refused.size == 0;
  if (operation->dry_run || (status != TRILHA_OK && status != TRILHA_NOT_FOUND)) return status;
  if (status == TRILHA_NOT_FOUND) trilha_error_clear(error); /* the operation reports what is unknown */
  if (s->old != 0 && s->leaves_old) return trilha_resend_refuse_old(1, error);
  return operate(outbox, operation, discard, error);
}

static trilha_status repair(trilha_outbox *outbox, const trilha_outbox_operation *operation, bool discard,
                            trilha_outbox_tally *ret_tally, trilha_error *error) {
  trilha_outbox_tally unwanted;
  trilha_outbox_tally *tally = ret_tally != NULL ? ret_tally : &unwanted;
  *tally = (trilha_outbox_tally){0};
  if (outbox == NULL || operation == NULL) return trilha_outbox_missing(error, "the outbox and the operation");
  selected s = {.operation = operation, .leaves_old = !discard && !operation->allow_old};
  const trilha_status status = operation->selection != NULL ? operate_on_selection(outbox, &s, discard, tally, error)
                                                            : operate_on_message(outbox, &s, discard, error);
  tally->old = s.old;
  tally->next_place = s.next_place;
  selected_done(&s);
  return status;
}

trilha_status trilha_outbox_retry(trilha_outbox *outbox, const trilha_outbox_operation *operation,
                                  trilha_outbox_tally *ret_tally, trilha_error *error) {
  return repair(outbox, operation, false, ret_tally, error);
}

trilha_status trilha_outbox_discard(trilha_outbox *outbox, const trilha_outbox_operation *operation,
                                    trilha_outbox_tally *ret_tally, trilha_error *error) {
  return repair(outbox, operation, true, ret_tally, error);
}

/* --- correcting -------------------------------------------------------------------------------------------------- */

enum { PAYLOAD_BYTES_MAX = 1048576 };

static trilha_status parse(trilha_text text, const char *whose, trilha_json_document **ret, trilha_error *error) {
  trilha_json_limits limits = TRILHA_JSON_LIMITS;
  trilha_error own = {0};
  trilha_status status = trilha_json_parse(text, &limits, ret, NULL, &own);
  if (status == TRILHA_OK || status == TRILHA_NO_MEMORY)
    return status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(error, &own);
  return trilha_error_set(error, TRILHA_INVALID, "MESSAGE_REFUSED", "%s is not valid JSON: %s", whose, own.text);
}

/* malloc; CONTENT_SAME when nothing differs. */
static trilha_status differ(const char *before, trilha_text after, char **ret_diff, trilha_error *error) {
  TRILHA_BUFFER_SCOPED diff;
  trilha_json_document *a = NULL, *b = NULL;
  size_t count = 0;
  trilha_buffer_init(&diff, 0);
  trilha_status status = after.size > PAYLOAD_BYTES_MAX ? TRILHA_OK : parse(after, "the payload", &b, error);
  if (status == TRILHA_OK && (b == NULL || b->values->type != TRILHA_JSON_OBJECT))
    status = trilha_error_set(error, TRILHA_INVALID, "MESSAGE_REFUSED",
                              "payload must be a JSON object of at most %d bytes", PAYLOAD_BYTES_MAX);
  if (status == TRILHA_OK) status = parse(trilha_text_of(before), "the stored payload", &a, error);
  if (status == TRILHA_OK) status = trilha_json_diff(a, b, &diff, &count, error);
  trilha_json_document_free(a);
  trilha_json_document_free(b);
  if (status == TRILHA_OK && count == 0 && trilha_text_is(after, before))
    return trilha_error_set(error, TRILHA_CONFLICT, "CONTENT_SAME", "the message already has this payload");
  if (status != TRILHA_OK) return status;
  return trilha_buffer_finish(&diff, ret_diff, NULL, error);
}

typedef struct forecast {
  int64_t waiting, revived;
  trilha_buffer accepted;
} forecast;

static trilha_status add_to_forecast(void *user, const trilha_outbox_entry *entry) {
  forecast *f = user;
  if (trilha_text_is(entry->status, "Dispatched")) {
    if (f->accepted.size > 0) trilha_buffer_add_string(&f->accepted, ", ");
    trilha_buffer_add_text(&f->accepted, entry->destination);
  } else if (entry->status.data != NULL && !trilha_text_is(entry->status, "Discarded")) {
    f->waiting++;
    f->revived += trilha_text_is(entry->status, "Failed") || trilha_text_is(entry->status, "DeadLettered");
  }
  return TRILHA_OK;
}

/* What the store would answer to a correction. A lease is no refusal here, because it may end before the real call. */
static trilha_status foretell_correction(trilha_outbox *outbox, trilha_text id, trilha_outbox_corrected *ret,
                                         trilha_error *error) {
  forecast f = {0};
  trilha_status status = trilha_outbox_message(outbox, id, add_to_forecast, &f, error);
  if (status == TRILHA_OK && f.waiting == 0)
    status =
        trilha_error_set(error, TRILHA_CONFLICT, "MESSAGE_FINISHED", "no destination waits for this message any more");
  if (status == TRILHA_OK) status = trilha_buffer_check(&f.accepted, error);
  if (status == TRILHA_OK && f.accepted.size > 0)
    status = trilha_buffer_finish(&f.accepted, &ret->accepted, NULL, error);
  ret->revived = f.revived;
  trilha_buffer_done(&f.accepted);
  return status;
}

static trilha_status correct(trilha_outbox *outbox, const unsigned char id[16], trilha_outbox_correction correction,
                             trilha_outbox_corrected *ret, trilha_error *error) {
  char *before = NULL;
  int64_t last = 0;
  trilha_status status =
      outbox->store->op->reveal(outbox->store, id, 0, correction.user, correction.reason, &before, &last, error);
  if (status != TRILHA_OK) return status;
  if (correction.revision == 0) correction.revision = last;
  if (correction.revision != last)
    status = trilha_error_set(error, TRILHA_CONFLICT, "REVISION_CHANGED",
                              "the message has a newer revision: read it, then correct that revision");
  if (status == TRILHA_OK) status = differ(before, correction.payload, &ret->diff, error);
  free(before);
  ret->revision = last + 1;
  if (status != TRILHA_OK) return status;
  if (correction.dry_run) return foretell_correction(outbox, correction.message_id, ret, error);
  return outbox->store->op->correct(outbox->store, id, &correction, trilha_text_of(ret->diff), ret, error);
}

trilha_status trilha_outbox_correct(trilha_outbox *outbox, const trilha_outbox_correction *correction,
                                    trilha_outbox_corrected *ret_corrected, trilha_error *error) {
  unsigned char id[16];
  trilha_outbox_corrected corrected = {0};
  if (outbox == NULL || correction == NULL || ret_corrected == NULL)
    return trilha_outbox_missing(error, "the outbox, the correction and the output pointer");
  trilha_status status = trilha_outbox_check_repair(outbox, correction->user, correction->reason, error);
  if (status == TRILHA_OK) status = trilha_outbox_read_id(correction->message_id, id, error);
  if (status == TRILHA_OK) status = correct(outbox, id, *correction, &corrected, error);
  if (status == TRILHA_OK)
    *ret_corrected = corrected;
  else
    trilha_outbox_corrected_done(&corrected);
  return status;
}

void trilha_outbox_corrected_done(trilha_outbox_corrected *corrected) {
  if (corrected == NULL) return;
  free(corrected->diff);
  free(corrected->accepted);
  *corrected = (trilha_outbox_corrected){0};
}

/* --- what destinations say --------------------------------------------------------------------------------------- */

static bool is_one_of(trilha_text text, const char *const *words, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (trilha_text_is(text, words[i])) return true;
  return false;
}

static trilha_status check_receipt(const trilha_outbox_receipt *receipt, trilha_error *error) {
  static const char *const facts[] = {"Received", "Applied", "Refused", "Unknown", "Conflict"};
  static const char *const sources[] = {"operator", "query", "callback"};
  if (!is_one_of(receipt->fact, facts, sizeof facts / sizeof facts[0]))
    return trilha_error_set(error, TRILHA_USAGE, "FACT_UNKNOWN",
                            "a receipt must be Received, Applied, Refused, Unknown or Conflict");
  if (!is_one_of(receipt->source, sources, sizeof sources / sizeof sources[0]))
    return trilha_error_set(error, TRILHA_USAGE, "SOURCE_UNKNOWN",
                            "a receipt's source must be operator, query or callback");
  if (receipt->user.size == 0)
    return trilha_error_set(error, TRILHA_USAGE, "USER_MISSING", "the user who records the receipt is required");
  return trilha_outbox_check_destination(receipt->destination, error);
}

trilha_status trilha_outbox_record(trilha_outbox *outbox, const trilha_outbox_receipt *receipt, bool *ret_new,
                                   trilha_error *error) {
  unsigned char id[16];
  int64_t stated_us = 0;
  bool is_new = false;
  if (outbox == NULL || receipt == NULL) return trilha_outbox_missing(error, "the outbox and the receipt");
  trilha_status status = check_receipt(receipt, error);
  if (status == TRILHA_OK) status = trilha_outbox_read_id(receipt->message_id, id, error);
  if (status == TRILHA_OK) status = read_time(receipt->stated_at, 0, &stated_us, error);
  if (status == TRILHA_OK) status = outbox->store->op->record(outbox->store, id, receipt, stated_us, &is_new, error);
  if (status == TRILHA_OK && ret_new != NULL) *ret_new = is_new;
  return status;
}
