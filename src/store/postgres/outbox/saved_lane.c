/* store/postgres/outbox/saved_lane: the lease that a producer took for a relay, and its message.
 *
 * outbox_saved_lease returns both as one JSON object. A producer passes on two with the same members: the report of
 * outbox_save, and the message from its own memory. */
#include <stdlib.h>

#include "base/error.h"
#include "base/uuid.h"
#include "json/number.h"
#include "store/postgres/outbox/outbox.h"

static int64_t number_or(const trilha_json_value *report, const char *name, int64_t absent) {
  const trilha_json_value *v = trilha_json_member(report, name);
  int64_t number = 0;
  return v != NULL && v->type == TRILHA_JSON_NUMBER && trilha_number_to_i64(trilha_json_text(v), &number) ? number
                                                                                                          : absent;
}

static bool is_true(const trilha_json_value *report, const char *name) {
  const trilha_json_value *v = trilha_json_member(report, name);
  return v != NULL && v->type == TRILHA_JSON_TRUE;
}

/* Terminated, like the texts of a result. */
static bool read_text(const trilha_json_value *report, const char *name, trilha_arena *arena, trilha_text *out) {
  *out = trilha_json_member_string(report, name);
  return out->data == NULL || (out->data = trilha_arena_copy(arena, *out)) != NULL;
}

static void read_id(const trilha_json_value *report, const char *name, char out[TRILHA_UUID_TEXT_SIZE]) {
  unsigned char id[16];
  out[0] = '\0';
  if (trilha_uuid_parse(trilha_json_member_string(report, name), id)) trilha_uuid_format(id, out);
}

/* From "(PAGE,ITEM)" to the form of trilha_pg_get_tid(). */
static int64_t place_of(trilha_text terminated) {
  char *comma = NULL;
  if (terminated.size == 0) return 0;
  const uint32_t page = (uint32_t)strtoul(terminated.data + 1, &comma, 10);
  return *comma == ',' ? (int64_t)page << 16 | (uint16_t)strtoul(comma + 1, NULL, 10) : 0;
}

static bool read_lease(const trilha_json_value *report, const trilha_json_value *message, trilha_arena *arena,
                       trilha_lane_lease *out) {
  trilha_text place = {0};
  if (!read_text(report, "place", arena, &place)) return false;
  *out = (trilha_lane_lease){.aggregate_id = number_or(report, "aggregate_id", 0),
                             .head_sequence = number_or(report, "sequence", 0),
                             .token = number_or(report, "token", 0),
                             .until_us = number_or(report, "until", 0),
                             .place = place_of(place),
                             .server_us = number_or(report, "server", 0)};
  return read_text(message, "tenant_id", arena, &out->tenant_id) &&
         read_text(message, "aggregate_type", arena, &out->aggregate_type) &&
         read_text(message, "aggregate_key", arena, &out->aggregate_key);
}

static bool read_head(const trilha_json_value *message, const trilha_saved_lane *lane, trilha_arena *arena,
                      trilha_outbox_row *out) {
  *out = (trilha_outbox_row){
      .aggregate_sequence = lane->ret_lease->head_sequence,
      .previous_sequence = number_or(message, "previous", 0),
      .sent_sequence = number_or(message, "sent_sequence", 0),
      .sent_previous = number_or(message, "sent_previous", 0),
      .created_at_us = lane->ret_lease->until_us - lane->lease_ms * 1000, /* the lease counts from then */
      .revision = number_or(message, "revision", 1),
      .guarded = is_true(message, "guarded"),
      .in_transition = is_true(message, "in_transition")};
  out->occurred_at_us = number_or(message, "occurred_at", out->created_at_us);
  read_id(message, "message_id", out->message_id);
  read_id(message, "correlation_id", out->correlation_id);
  read_id(message, "causation_id", out->causation_id);
  return read_text(message, "company_id", arena, &out->company_id) &&
         read_text(message, "message_type", arena, &out->message_type) &&
         read_text(message, "version", arena, &out->version) && read_text(message, "origin", arena, &out->origin) &&
         read_text(message, "traceparent", arena, &out->traceparent) &&
         read_text(message, "held_by", arena, &out->held_by) && read_text(message, "payload", arena, &out->payload);
}

/* Sets is_found only for this lane's whole message. False: no memory. */
static bool read_lane(const trilha_json_value *report, const trilha_json_value *message, trilha_saved_lane *lane,
                      trilha_arena *arena) {
  char wanted[TRILHA_UUID_TEXT_SIZE];
  if (!read_lease(report, message, arena, lane->ret_lease) || !read_head(message, lane, arena, &lane->head))
    return false;
  trilha_uuid_format(lane->message_id, wanted);
  lane->head.outbox_id = number_or(report, "outbox_id", 0);
  lane->is_free = is_true(report, "is_free");
  lane->is_found = lane->head.payload.data != NULL && strcmp(lane->head.message_id, wanted) == 0;
  return true;
}

static bool read_from_producer(trilha_saved_lane *lane, trilha_arena *arena) {
  trilha_json_document *report = NULL, *message = NULL;
  const bool is_read = lane->report.size > 0 && lane->given.size > 0 &&
                       trilha_json_parse(lane->report, &TRILHA_JSON_LIMITS, &report, NULL, NULL) == TRILHA_OK &&
                       is_true(report->values, "is_plain") &&
                       trilha_json_parse(lane->given, &TRILHA_JSON_LIMITS, &message, NULL, NULL) == TRILHA_OK &&
                       read_lane(report->values, message->values, lane, arena);
  trilha_json_document_free(report);
  trilha_json_document_free(message);
  return is_read && lane->is_found && lane->ret_lease->server_us == lane->server_us;
}

static trilha_status read_answer(trilha_text json, trilha_saved_lane *lane, trilha_arena *arena, trilha_error *err) {
  trilha_json_document *both = NULL;
  trilha_status status = trilha_json_parse(json, &TRILHA_JSON_LIMITS, &both, NULL, err);
  if (status == TRILHA_OK && !read_lane(both->values, both->values, lane, arena)) status = trilha_error_no_memory(err);
  trilha_json_document_free(both);
  return status;
}

trilha_status trilha_pg_outbox_read_saved_lane(trilha_outbox_store *store, trilha_saved_lane *lane, trilha_arena *arena,
                                               trilha_error *err) {
  if (read_from_producer(lane, arena)) return TRILHA_OK;
  lane->is_found = false;
  TRILHA_PG_PARAMETERS_SCOPED p;
  PGresult *r = NULL;
  trilha_pg_parameters_init(&p);
  trilha_pg_add_text(&p, lane->destination);
  trilha_pg_add_uuid(&p, lane->message_id);
  trilha_pg_add_text(&p, lane->owner);
  trilha_pg_add_i64(&p, lane->lease_ms);
  trilha_status status =
      trilha_pg_outbox_call_often(trilha_pg_outbox_of(store), trilha_sql_postgres_outbox_read_saved_lane, &p, &r, err);
  if (status == TRILHA_OK && !PQgetisnull(r, 0, 0)) status = read_answer(trilha_pg_get_text(r, 0, 0), lane, arena, err);
  trilha_pg_clear(&r);
  return status;
}
