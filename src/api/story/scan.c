/* story/scan: finds one outbox's messages by their correlation ids, which no index has.
 *
 * A generated id begins with its time, so the scan goes by id: upwards from the story's start, and then downwards. Each
 * direction gets one window, and further ones while the outboxes' shared limit lasts. If the scan stops early, the
 * lanes still lead to every undelivered message. */
#include <stdio.h>

#include "outbox/outbox.h"
#include "store/operator.h"
#include "story/story_internal.h"

typedef struct scan {
  trilha_story_reading *reading;
  trilha_story_part *part;
  trilha_outbox *outbox;
  trilha_id_set found, waiting;
  char edge[TRILHA_UUID_TEXT_SIZE]; /* where the next window begins; empty: there is none */
} scan;

/* An id is made a moment before its message is stored. */
static void format_first_id(int64_t us, char out[TRILHA_UUID_TEXT_SIZE]) {
  enum { SLACK_MS = 1000, LOW_BITS = 16, LOW_MASK = 0xffff };
  const uint64_t ms = us / 1000 > SLACK_MS ? (uint64_t)(us / 1000 - SLACK_MS) : 0;
  snprintf(out, TRILHA_UUID_TEXT_SIZE, "%08x-%04x-0000-0000-000000000000", (uint32_t)(ms >> LOW_BITS),
           (unsigned)(ms & LOW_MASK));
}

static trilha_status add_match(void *user, const trilha_sql_story_window_row *row, trilha_error *err) {
  scan *s = user;
  if (row->is_edge)
    snprintf(s->edge, sizeof s->edge, "%s", row->message_id.data);
  else if (trilha_id_set_count(&s->found) < TRILHA_STORY_STEPS_MAX)
    trilha_id_set_add(&s->found, row->message_id);
  else
    s->part->has_gap[TRILHA_GAP_TOO_MANY] = true;
  return TRILHA_OK;
}

static trilha_status scan_one_way(scan *s, bool upwards, trilha_error *err) {
  trilha_story_reading *reading = s->reading;
  char from[TRILHA_UUID_TEXT_SIZE];
  format_first_id(reading->start_us, from);
  const trilha_sql_story_window_params params = {
      .correlations = reading->correlations_json,
      .tenants = reading->tenants,
      .limit = TRILHA_STORY_STEPS_MAX + 1,
      .from = trilha_text_of(from),
      .upwards = upwards,
      .size = reading->query.scan < TRILHA_STORY_WINDOW ? reading->query.scan : TRILHA_STORY_WINDOW};
  while (!s->part->has_gap[TRILHA_GAP_TOO_MANY]) {
    s->edge[0] = '\0';
    s->part->windows++;
    const trilha_status status =
        trilha_statement_on_outbox(s->outbox->store, trilha_sql_story_window(&params, add_match, s), err);
    if (status != TRILHA_OK || s->edge[0] == '\0') return status;
    if (atomic_fetch_sub(&reading->scan_left, params.size) < params.size ||
        trilha_deadline_passed(reading->scans_end)) {
      s->part->has_gap[TRILHA_GAP_SCAN_LIMIT] = true;
      break;
    }
    memcpy(from, s->edge, sizeof from);
  }
  return TRILHA_OK;
}

static trilha_status read_steps(scan *s, const trilha_id_set *ids, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_id_set_write(ids, &json);
  const trilha_status status = trilha_buffer_check(&json, err);
  if (status != TRILHA_OK || trilha_id_set_count(ids) == 0) return status;
  return trilha_story_read_messages(s->outbox, trilha_buffer_text(&json), s->reading->tenants, &s->part->arena,
                                    &s->part->steps, err);
}

typedef struct waiting_rows {
  scan *scan;
  int64_t count;
} waiting_rows;

static trilha_status add_waiting(void *user, const trilha_sql_story_waiting_row *row, trilha_error *err) {
  waiting_rows *rows = user;
  scan *s = rows->scan;
  if (++rows->count > TRILHA_STORY_STEPS_MAX)
    s->part->has_gap[TRILHA_GAP_TOO_MANY] = true;
  else if (!trilha_id_set_has(&s->found, row->message_id))
    trilha_id_set_add(&s->waiting, row->message_id);
  return TRILHA_OK;
}

static trilha_status read_waiting(scan *s, trilha_error *err) {
  const trilha_sql_story_waiting_params params = {.correlations = s->reading->correlations_json,
                                                  .tenants = s->reading->tenants,
                                                  .limit = TRILHA_STORY_STEPS_MAX + 1};
  waiting_rows rows = {.scan = s};
  const trilha_status status =
      trilha_statement_on_outbox(s->outbox->store, trilha_sql_story_waiting(&params, add_waiting, &rows), err);
  return status == TRILHA_OK ? read_steps(s, &s->waiting, err) : status;
}

trilha_status trilha_story_scan(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                trilha_error *err) {
  scan s = {.reading = reading, .part = part, .outbox = outbox};
  trilha_status status = scan_one_way(&s, true, err);
  if (status == TRILHA_OK) status = scan_one_way(&s, false, err);
  trilha_id_set_merge(&s.found, &part->starts);
  if (status == TRILHA_OK) status = read_steps(&s, &s.found, err);
  if (status == TRILHA_OK && (part->has_gap[TRILHA_GAP_SCAN_LIMIT] || part->has_gap[TRILHA_GAP_TOO_MANY]))
    status = read_waiting(&s, err);
  if (status == TRILHA_OK)
    status =
        trilha_statement_on_outbox(outbox->store, trilha_sql_story_purged_before_into(&part->purged_before_us), err);
  trilha_buffer_done(&s.found.sorted);
  trilha_buffer_done(&s.waiting.sorted);
  return status;
}
