/* outbox/recurring: see recurring.h. */
#include "outbox/recurring.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/uuid.h"
#include "outbox/outbox.h"
#include "store/operator.h"
#include "trilha/delayed.h"
#include "trilha/private/operations.h"

enum {
  STANDBY_MS = 5000,     /* between the reads of a process whose definition is not in force */
  WAIT_MS_MAX = 3600000, /* a host's timer drifts from the database's clock, and stops while its machine sleeps */
  NAME_BYTES_MAX = 200
};
#define TIME_MS_MAX INT64_C(253402300799999) /* the end of the year 9999 */

/* What the outbox adds to an occurrence's message. */
typedef struct envelope {
  char at[TRILHA_TIMESTAMP_SIZE], aggregate_key[NAME_BYTES_MAX + 1 + TRILHA_TIMESTAMP_SIZE];
} envelope;

static trilha_status check(trilha_outbox *outbox, trilha_text name, int64_t at_ms, int64_t next_ms, trilha_error *err) {
  if (name.size == 0 || name.size > NAME_BYTES_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_INVALID", "a schedule's name must have 1 to %d bytes",
                            NAME_BYTES_MAX);
  if (at_ms < 0 || at_ms >= next_ms || next_ms > TIME_MS_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_INVALID",
                            "a schedule's times must be in the years 1970 to 9999, and an occurrence before the next");
  return trilha_outbox_check_schema(outbox, err);
}

static envelope envelope_of(trilha_text name, int64_t at_ms) {
  envelope e;
  trilha_timestamp_format(at_ms * 1000, e.at);
  (void)snprintf(e.aggregate_key, sizeof e.aggregate_key, "%.*s/%s", (int)name.size, name.data, e.at);
  return e;
}

static trilha_status new_id(char ret_text[TRILHA_UUID_TEXT_SIZE], trilha_error *err) {
  unsigned char id[16];
  if (!trilha_uuid_v7(id, trilha_clock_wall_us()))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "RANDOM_UNAVAILABLE", "the system's random source failed");
  trilha_uuid_format(id, ret_text);
  return TRILHA_OK;
}

static trilha_status keep_state(void *user, const trilha_sql_schedule_read_row *row, trilha_error *err) {
  const int64_t until_ms = row->next_us > row->now_us ? (row->next_us - row->now_us + 999) / 1000 : 0;
  const int64_t wait_ms = row->is_in_force ? until_ms : STANDBY_MS;
  *(trilha_recurring_state *)user = (trilha_recurring_state){.now_ms = row->now_us / 1000,
                                                             .done_ms = row->done_us / 1000,
                                                             .wait_ms = wait_ms < WAIT_MS_MAX ? wait_ms : WAIT_MS_MAX};
  return TRILHA_OK;
}

trilha_status trilha_recurring_read(trilha_outbox *outbox, const trilha_recurring_definition *schedule,
                                    trilha_recurring_state *ret_state, trilha_error *err) {
  char seed[TRILHA_UUID_TEXT_SIZE];
  trilha_status status = check(outbox, schedule->name, 0, TIME_MS_MAX, err);
  if (status == TRILHA_OK) status = new_id(seed, err);
  if (status != TRILHA_OK) return status;
  const trilha_sql_schedule_read_params params = {.name = schedule->name,
                                                  .cron = schedule->cron,
                                                  .time_zone = schedule->time_zone,
                                                  .id_seed = trilha_text_of(seed)};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_schedule_read(&params, keep_state, ret_state), err);
}

trilha_status trilha_recurring_advance(trilha_outbox *outbox, const trilha_recurring_definition *schedule,
                                       const trilha_occurrence *due, int64_t next_ms, trilha_error *err) {
  const trilha_occurrence o = due != NULL ? *due : (trilha_occurrence){0};
  const trilha_status status = check(outbox, schedule->name, o.at_ms, next_ms, err);
  if (status != TRILHA_OK) return status;
  const envelope e = envelope_of(schedule->name, o.at_ms);
  const trilha_sql_schedule_advance_params params = {.name = schedule->name,
                                                     .cron = schedule->cron,
                                                     .time_zone = schedule->time_zone,
                                                     .next_us = next_ms * 1000,
                                                     .at_us = o.at_ms * 1000,
                                                     .has_at_us = due != NULL,
                                                     .at = trilha_text_of(due != NULL ? e.at : NULL),
                                                     .tenant_id = o.tenant_id,
                                                     .company_id = o.company_id,
                                                     .aggregate_type = TRILHA_TEXT(TRILHA_SCHEDULE_AGGREGATE_TYPE),
                                                     .aggregate_key = trilha_text_of(e.aggregate_key),
                                                     .message_type = o.message_type,
                                                     .version = o.version,
                                                     .origin = o.origin,
                                                     .payload = o.payload};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_schedule_advance(&params), err);
}

trilha_status trilha_recurring_trigger(trilha_outbox *outbox, trilha_text name, const trilha_occurrence *occurrence,
                                       trilha_error *err) {
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_status status = check(outbox, name, occurrence->at_ms, TIME_MS_MAX, err);
  if (status == TRILHA_OK) status = new_id(id, err);
  if (status != TRILHA_OK) return status;
  const envelope e = envelope_of(name, occurrence->at_ms);
  const trilha_sql_schedule_trigger_params params = {.tenant_id = occurrence->tenant_id,
                                                     .aggregate_type = TRILHA_TEXT(TRILHA_SCHEDULE_AGGREGATE_TYPE),
                                                     .aggregate_key = trilha_text_of(e.aggregate_key),
                                                     .message_type = occurrence->message_type,
                                                     .version = occurrence->version,
                                                     .payload = occurrence->payload,
                                                     .origin = occurrence->origin,
                                                     .message_id = trilha_text_of(id),
                                                     .company_id = occurrence->company_id,
                                                     .at = trilha_text_of(e.at)};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_schedule_trigger(&params), err);
}

typedef struct listing {
  trilha_outbox_schedule_visit visit;
  void *user;
} listing;

static trilha_status visit_row(void *user, const trilha_sql_schedules_row *row, trilha_error *err) {
  const listing *l = user;
  const bool failing = row->failed_message_id.data != NULL;
  const trilha_text awaited = row->is_waiting ? row->awaited_message_id : (trilha_text){0};
  const trilha_outbox_schedule schedule = {.name = row->name,
                                           .cron = row->cron,
                                           .time_zone = row->time_zone,
                                           .last_at = row->last_at,
                                           .last_message_id = row->last_message_id,
                                           .next_at = row->next_at,
                                           .waiting = row->is_waiting,
                                           .overdue = row->is_overdue,
                                           .failing = failing,
                                           .succeeded_at = row->succeeded_at,
                                           .stuck_message_id = failing ? row->failed_message_id : awaited};
  return l->visit(l->user, &schedule);
}

static trilha_status list_schedules(trilha_outbox *outbox, bool with_outcome, trilha_outbox_schedule_visit visit,
                                    void *user, trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  trilha_error own = {0};
  if (trilha_outbox_check_schema(outbox, &own) != TRILHA_OK) /* without its migration it has none */
    return strcmp(own.code, "OUTBOX_OUTDATED") == 0 ? TRILHA_OK : trilha_error_copy(error, &own);
  const trilha_sql_schedules_params params = {.overdue_ms = TRILHA_DELAYED_OVERDUE_MS, .with_outcome = with_outcome};
  return trilha_statement_on_outbox(outbox->store, trilha_sql_schedules(&params, visit_row, &(listing){visit, user}),
                                    error);
}

trilha_status trilha_outbox_schedules(trilha_outbox *outbox, trilha_outbox_schedule_visit visit, void *user,
                                      trilha_error *error) {
  return list_schedules(outbox, true, visit, user, error);
}

trilha_status trilha_outbox_schedule_times(trilha_outbox *outbox, trilha_outbox_schedule_visit visit, void *user,
                                           trilha_error *error) {
  return list_schedules(outbox, false, visit, user, error);
}
