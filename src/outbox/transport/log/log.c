/* transport/log: an outbox message becomes an event of the log. */
#include "transport/log/log.h"

#include <stdio.h>
#include <string.h>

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

/* A restored producer can give a new message an aggregate sequence that the log already has. */
static trilha_status check_sequence(trilha_store *log, const trilha_envelope *e, int64_t outbox_id,
                                    trilha_error *error) {
  trilha_event_row event = {.outbox_id = outbox_id,
                            .origem = e->origin,
                            .tenant_id = e->tenant_id,
                            .aggregate_type = e->aggregate_type,
                            .aggregate_key = e->aggregate_key,
                            .aggregate_sequence = e->aggregate_sequence};
  bool taken = false;
  if (!trilha_uuid_parse(e->message_id, event.event_id)) return TRILHA_OK; /* publishing reports it */
  trilha_status status = log->op->restore->aggregate_sequence_taken(log, &event, &taken, error);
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

static bool differs(const trilha_publish_result *result) {
  return result->duplicate && result->content == TRILHA_CONTENT_DIFFERENT;
}

/* A restore or a failover can undo the promotion of a delayed message, which then comes again under another aggregate
 * sequence. It is a duplicate if nothing else differs. */
static trilha_status publish(trilha_bus *bus, trilha_store *log, trilha_publication publication,
                             trilha_bus_enqueued enqueued, trilha_publish_result *result, trilha_error *err) {
  unsigned char id[16];
  int64_t stored = 0;
  trilha_status status = trilha_bus_publish_enqueued(bus, &publication, enqueued, result, err);
  if (status != TRILHA_OK || !differs(result) || !trilha_uuid_parse(publication.event_id, id)) return status;
  status = log->op->event_by_id(log, id, trilha_deadline_in_ms(LOOKUP_MS), keep_sequence, &stored, err);
  if (status != TRILHA_OK && status != TRILHA_NOT_FOUND) return status;
  if (stored == 0 || stored == publication.aggregate_sequence) return TRILHA_OK;
  publication.aggregate_sequence = stored;
  trilha_publish_result_done(result);
  *result = (trilha_publish_result){0};
  return trilha_bus_publish_enqueued(bus, &publication, enqueued, result, err);
}

trilha_status trilha_log_transport_send(trilha_bus *bus, trilha_store *log, const trilha_envelope *e, int64_t outbox_id,
                                        trilha_error *error) {
  /* An outbox's progress is kept for each aggregate, which a program's own transport may have left out. */
  if (e->tenant_id.size == 0 || e->aggregate_type.size == 0 || e->aggregate_key.size == 0 || e->aggregate_sequence == 0)
    outbox_id = 0;
  trilha_status checked = check_sequence(log, e, outbox_id, error);
  if (checked != TRILHA_OK) return checked;
  const trilha_publication publication = {.tipo = e->message_type,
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
  trilha_publish_result result = {0};
  trilha_error own = {0};
  trilha_status status =
      publish(bus, log, publication, (trilha_bus_enqueued){e->enqueued_at_us, outbox_id}, &result, &own);
  if (status == TRILHA_OK && differs(&result))
    status = trilha_error_set(&own, TRILHA_CONFLICT, "EVENT_CONTENT_DIFFERS",
                              "the log already has an event with this id and different content");
  tell_cause(&own, &result, error);
  trilha_publish_result_done(&result);
  return is_refusal(status) ? TRILHA_INVALID : status;
}
