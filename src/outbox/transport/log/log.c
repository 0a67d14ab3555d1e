/* transport/log: an outbox message becomes an event of the log. */
#include "transport/log/log.h"

#include <stdio.h>
#include <string.h>

#include "base/arena.h"
#include "base/error.h"
#include "base/uuid.h"
#include "store/restore.h"

enum { LOOKUP_MS = 5000 };

/* What repeating cannot change: the content or its type is refused. */
static bool is_refusal(trilha_status status) {
  return status == TRILHA_INVALID || status == TRILHA_LIMIT || status == TRILHA_NOT_FOUND;
}

/* The text stays with the lane, where operators read it without a reason. It gets the pointers of a schema's refusal
 * (ruling R33), in which unlisted names are masked. */
static void tell_cause(trilha_error *own, const trilha_publish_result *result, trilha_error *error) {
  for (size_t i = 0; i < result->payload_error_count; i++) {
    const trilha_payload_error *e = &result->payload_errors[i];
    size_t used = strlen(own->text), room = sizeof own->text - used;
    int size = snprintf(own->text + used, room, "; %s %s",
                        *e->instance_pointer == '\0' ? "(payload)" : e->instance_pointer, e->text);
    if (size < 0 || (size_t)size >= room) own->text[used] = '\0'; /* whole or not at all */
  }
  trilha_error_copy(error, own);
}

static trilha_publication publication_of(const trilha_envelope *e) {
  return (trilha_publication){.tipo = e->message_type,
                              .origem = e->origin,
                              .payload = e->payload,
                              .event_id = e->message_id,
                              .versao_schema = e->version,
                              .timestamp = e->occurred_at,
                              .correlacao_id = e->correlation_id,
                              .tenant_id = e->tenant_id,
                              .company_id = e->company_id,
                              .aggregate_type = e->aggregate_type,
                              .aggregate_key = e->aggregate_key,
                              .aggregate_sequence = e->aggregate_sequence,
                              .causation_id = e->causation_id,
                              .traceparent = e->traceparent};
}

/* False: the message's id is no UUID. */
static bool row_to_check(const trilha_envelope *e, int64_t outbox_id, trilha_event_row *ret_row) {
  *ret_row = (trilha_event_row){.outbox_id = outbox_id,
                                .origem = e->origin,
                                .tenant_id = e->tenant_id,
                                .aggregate_type = e->aggregate_type,
                                .aggregate_key = e->aggregate_key,
                                .aggregate_sequence = e->aggregate_sequence};
  return trilha_uuid_parse(e->message_id, ret_row->event_id);
}

static bool has_aggregate(const trilha_envelope *e) {
  return e->tenant_id.size != 0 && e->aggregate_type.size != 0 && e->aggregate_key.size != 0 &&
         e->aggregate_sequence != 0;
}

/* A restored producer can give a new message an aggregate sequence that the log already has. */
static trilha_status check_sequence(trilha_store *log, const trilha_envelope *e, int64_t outbox_id,
                                    trilha_error *error) {
  trilha_event_row event;
  bool taken = false;
  if (!row_to_check(e, outbox_id, &event)) return TRILHA_OK; /* publishing reports it */
  trilha_status status = log->op->restore->aggregate_sequence_taken(log, &event, 1, &taken, error);
  if (status != TRILHA_OK || !taken) return status;
  return trilha_error_set(
      error, TRILHA_CONFLICT, "AGGREGATE_SEQUENCE_REUSED",
      "this outbox gave the aggregate sequence to another event of the log, so it was restored: run "
      "`trilha restore begin` and `trilha restore finish` on it. A copy of a template needs its own outbox_id instead");
}

static trilha_status keep_sequence(void *user, const trilha_event_row *row, trilha_error *err) {
  *(int64_t *)user = row->aggregate_sequence;
  return TRILHA_OK;
}

/* A restore or a failover can undo the promotion of a delayed message, which then comes again under another aggregate
 * sequence. It is a duplicate if nothing else differs. */
static trilha_status publish(trilha_bus *bus, trilha_store *log, trilha_publication publication,
                             trilha_bus_enqueued enqueued, trilha_publish_result *result, trilha_error *err) {
  unsigned char id[16];
  int64_t stored = 0;
  trilha_status status = trilha_bus_publish_enqueued(bus, &publication, &enqueued, 1, result, err);
  if (status != TRILHA_OK || !trilha_bus_dropped_content(result) || !trilha_uuid_parse(publication.event_id, id))
    return status;
  status = log->op->event_by_id(log, id, trilha_deadline_in_ms(LOOKUP_MS), keep_sequence, &stored, err);
  if (status != TRILHA_OK && status != TRILHA_NOT_FOUND) return status;
  if (stored == 0 || stored == publication.aggregate_sequence) return TRILHA_OK;
  publication.aggregate_sequence = stored;
  trilha_publish_result_done(result);
  *result = (trilha_publish_result){0};
  return trilha_bus_publish_enqueued(bus, &publication, &enqueued, 1, result, err);
}

trilha_status trilha_log_transport_send(trilha_bus *bus, trilha_store *log, const trilha_envelope *e, int64_t outbox_id,
                                        trilha_error *error) {
  /* An outbox's progress is kept for each aggregate, which a program's own transport may have left out. */
  if (!has_aggregate(e)) outbox_id = 0;
  trilha_status checked = check_sequence(log, e, outbox_id, error);
  if (checked != TRILHA_OK) return checked;
  const trilha_publication publication = publication_of(e);
  trilha_publish_result result = {0};
  trilha_error own = {0};
  trilha_status status =
      publish(bus, log, publication, (trilha_bus_enqueued){e->enqueued_at_us, outbox_id}, &result, &own);
  if (status == TRILHA_OK && trilha_bus_dropped_content(&result))
    status = trilha_error_set(&own, TRILHA_CONFLICT, "EVENT_CONTENT_DIFFERS",
                              "the log already has an event with this id and different content");
  tell_cause(&own, &result, error);
  trilha_publish_result_done(&result);
  return is_refusal(status) ? TRILHA_INVALID : status;
}

/* --- batches ------------------------------------------------------------------------------------------------------ */

typedef struct batch {
  const trilha_envelope *envelopes;
  size_t count;
  int64_t outbox_id;
  trilha_arena arena;
  bool *reused; /* of each envelope: its aggregate sequence belongs to another event */
} batch;

static trilha_status check_sequences(trilha_store *log, batch *b, trilha_error *err) {
  trilha_event_row *rows = trilha_arena_array(&b->arena, b->count, sizeof *rows);
  b->reused = trilha_arena_array(&b->arena, b->count, sizeof *b->reused);
  if (rows == NULL || b->reused == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i < b->count; i++) {
    b->reused[i] = false;
    if (!has_aggregate(&b->envelopes[i]) || !row_to_check(&b->envelopes[i], b->outbox_id, &rows[i]))
      return trilha_error_set(err, TRILHA_INVALID, "MESSAGE_MALFORMED", "a message lacks its id or its aggregate");
  }
  return log->op->restore->aggregate_sequence_taken(log, rows, b->count, b->reused, err);
}

static trilha_status publish_checked(trilha_bus *bus, batch *b, bool *ret_accepted, trilha_error *err) {
  trilha_publication *publications = trilha_arena_array(&b->arena, b->count, sizeof *publications);
  trilha_bus_enqueued *enqueued = trilha_arena_array(&b->arena, b->count, sizeof *enqueued);
  trilha_publish_result *results = trilha_arena_array(&b->arena, b->count, sizeof *results);
  if (publications == NULL || enqueued == NULL || results == NULL) return trilha_error_no_memory(err);
  size_t count = 0;
  for (size_t i = 0; i < b->count; i++) {
    ret_accepted[i] = false;
    if (b->reused[i]) continue;
    publications[count] = publication_of(&b->envelopes[i]);
    enqueued[count++] = (trilha_bus_enqueued){b->envelopes[i].enqueued_at_us, b->outbox_id};
  }
  trilha_error first_failure = {0};
  const trilha_status status = trilha_bus_publish_enqueued(bus, publications, enqueued, count, results, &first_failure);
  bool any_accepted = false;
  trilha_publish_result *result = results;
  for (size_t i = 0; i < b->count; i++) {
    if (b->reused[i]) continue;
    ret_accepted[i] = result->status == TRILHA_OK && !trilha_bus_dropped_content(result);
    any_accepted |= ret_accepted[i];
    trilha_publish_result_done(result++);
  }
  return status == TRILHA_OK || any_accepted ? TRILHA_OK : trilha_error_copy(err, &first_failure);
}

trilha_status trilha_log_transport_send_heads(trilha_bus *bus, trilha_store *log, const trilha_envelope *envelopes,
                                              size_t count, int64_t outbox_id, bool *ret_accepted,
                                              trilha_error *error) {
  batch b = {.envelopes = envelopes, .count = count, .outbox_id = outbox_id};
  trilha_arena_init(&b.arena, 0);
  trilha_status status = check_sequences(log, &b, error);
  if (status == TRILHA_OK) status = publish_checked(bus, &b, ret_accepted, error);
  trilha_arena_done(&b.arena);
  return status;
}
