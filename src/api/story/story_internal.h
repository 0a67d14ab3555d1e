/* story/story_internal: the state of one reading. Private header.
 *
 * A reading is a few passes over all stores. During a pass, one thread owns each part and the reading is constant,
 * except for its atomics. A part that has failed is left out of the later passes. */
#ifndef TRILHA_STORY_STORY_INTERNAL_H
#define TRILHA_STORY_STORY_INTERNAL_H

#include <stdatomic.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/uuid.h"
#include "story/story.h"

/* ids.c. A set of lower-case UUIDs. A lack of memory shows in `sorted.failed`. */
typedef struct trilha_id_set {
  trilha_buffer sorted;
} trilha_id_set;
size_t trilha_id_set_count(const trilha_id_set *set);
trilha_text trilha_id_set_at(const trilha_id_set *set, size_t index);
bool trilha_id_set_has(const trilha_id_set *set, trilha_text id);
/* Ignores an absent text. */
void trilha_id_set_add(trilha_id_set *set, trilha_text id);
void trilha_id_set_merge(trilha_id_set *set, const trilha_id_set *other);
/* Appends a JSON array, and passes a failure on to `out`. */
void trilha_id_set_write(const trilha_id_set *set, trilha_buffer *out);

/* What one outbox, or the log, has of the story. */
typedef struct trilha_story_part {
  trilha_text name; /* absent: the log */
  trilha_error error;
  bool has_gap[TRILHA_GAP_KINDS];
  trilha_id_set matches;      /* of an abbreviation */
  trilha_id_set starts;       /* the messages or events that the query names */
  trilha_id_set correlations; /* theirs */
  int64_t start_us;           /* when the first of them was written; INT64_MAX: there is none */
  bool has_aggregate;
  int64_t purged_before_us, windows;
  trilha_story_step *steps;
  trilha_arena arena;
} trilha_story_part;

typedef struct trilha_story_reading {
  const trilha_story_stores *stores;
  trilha_story_query query;
  trilha_story_part *parts; /* the outboxes, and then the log */
  trilha_text tenants;      /* as JSON; absent: all */
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_id_set correlations;
  trilha_text correlations_json;
  int64_t start_us;
  trilha_deadline scans_end, ends;
  _Atomic int64_t scan_left;
} trilha_story_reading;

/* One part's share of a pass. `outbox` is NULL for the log. */
typedef trilha_status trilha_story_work(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                        trilha_error *err);
/* story.c. Either work may be NULL. An absent `source` stands for all outboxes. */
void trilha_story_pass(trilha_story_reading *reading, trilha_text source, trilha_story_work *of_outbox,
                       trilha_story_work *of_log);
/* UNAVAILABLE (STORE_TIMEOUT) after the query's timeout. */
trilha_status trilha_story_check_time(const trilha_story_reading *reading, trilha_error *err) TRILHA_MUST_USE;

/* start.c. Sets the correlation ids and the time at which the scans begin. */
trilha_status trilha_story_find_start(trilha_story_reading *reading, trilha_error *err) TRILHA_MUST_USE;

/* scan.c and events.c: the last pass, which reads the steps. */
trilha_status trilha_story_scan(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_story_read_events(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                       trilha_error *err) TRILHA_MUST_USE;

/* tree.c. Orders story->steps, drops repeated ones, and sets their depth. */
trilha_status trilha_story_arrange(trilha_story *story, trilha_error *err) TRILHA_MUST_USE;

/* INT64_MAX for a text that is no time. */
static inline int64_t trilha_story_time_us(trilha_text at) {
  int64_t us = 0;
  return trilha_timestamp_parse(at, &us) ? us : INT64_MAX;
}

#endif
