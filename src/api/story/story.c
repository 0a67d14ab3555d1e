/* story: runs the passes over the stores, and joins their parts. */
#include "base/exit.h"
#include "story/story_internal.h"
#include "view/object.h"

/* --- passes ------------------------------------------------------------------------------------------------------- */

typedef struct pass {
  trilha_story_reading *reading;
  trilha_text source;
  trilha_story_work *work;
  atomic_size_t next;
} pass;

trilha_status trilha_story_check_time(const trilha_story_reading *reading, trilha_error *err) {
  if (!trilha_deadline_passed(reading->ends)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_TIMEOUT", "no time was left to search this store");
}

static trilha_status work_on_outbox(const pass *p, size_t index) {
  const trilha_story_stores *stores = p->reading->stores;
  trilha_story_part *part = &p->reading->parts[index];
  trilha_outbox *outbox = NULL;
  trilha_status status = trilha_story_check_time(p->reading, &part->error);
  if (status == TRILHA_OK) status = stores->take(stores->user, index, &outbox, &part->error);
  if (status != TRILHA_OK) return status;
  status = p->work(p->reading, part, outbox, &part->error);
  stores->give(stores->user, index, outbox);
  return status;
}

static void *work_on_outboxes(void *user) {
  pass *p = user;
  for (size_t i; (i = atomic_fetch_add(&p->next, 1)) < p->reading->stores->count;) {
    trilha_story_part *part = &p->reading->parts[i];
    if (!part->has_gap[TRILHA_GAP_UNSEARCHED] && (p->source.data == NULL || trilha_text_equal(p->source, part->name)))
      part->has_gap[TRILHA_GAP_UNSEARCHED] = work_on_outbox(p, i) != TRILHA_OK;
  }
  return NULL;
}

void trilha_story_pass(trilha_story_reading *reading, trilha_text source, trilha_story_work *of_outbox,
                       trilha_story_work *of_log) {
  const trilha_story_stores *stores = reading->stores;
  if (of_outbox != NULL) {
    pass p = {.reading = reading, .source = source, .work = of_outbox};
    pthread_t threads[TRILHA_STORY_THREADS_MAX - 1]; /* the caller's thread works too */
    size_t started = 0;
    while (stores->concurrent && source.data == NULL && started + 1 < stores->count &&
           started + 1 < TRILHA_STORY_THREADS_MAX && trilha_thread_start(&threads[started], work_on_outboxes, &p) == 0)
      started++;
    work_on_outboxes(&p);
    for (size_t i = 0; i < started; i++) pthread_join(threads[i], NULL);
  }
  trilha_story_part *log = &reading->parts[stores->count];
  if (of_log != NULL && stores->log != NULL && !log->has_gap[TRILHA_GAP_UNSEARCHED])
    log->has_gap[TRILHA_GAP_UNSEARCHED] = of_log(reading, log, NULL, &log->error) != TRILHA_OK;
}

/* --- the result --------------------------------------------------------------------------------------------------- */

static void count_step(trilha_story *story, const trilha_story_step *step) {
  bool is_stuck = false, waits = false;
  for (const trilha_story_delivery *one = step->deliveries; one != NULL; one = one->next) {
    is_stuck |= one->is_stuck;
    waits |= !trilha_text_is(one->status, "Dispatched") && !trilha_text_is(one->status, "Discarded");
  }
  story->count++;
  story->stuck += is_stuck;
  story->waiting += waits && !is_stuck;
}

static trilha_status list_gaps(const trilha_story_reading *reading, trilha_story *story, trilha_error *err) {
  trilha_story_part *log = &reading->parts[reading->stores->count];
  int64_t first_us = INT64_MAX;
  for (const trilha_story_step *step = story->steps; step != NULL; step = step->next) {
    const int64_t us = trilha_story_time_us(step->at);
    if (us < first_us) first_us = us;
    log->has_gap[TRILHA_GAP_CAUSE] |= step->lacks_cause;
  }
  for (trilha_story_part *part = reading->parts; part < log; part++)
    part->has_gap[TRILHA_GAP_PURGED] = first_us < part->purged_before_us;
  trilha_story_gap **end = &story->gaps;
  for (trilha_story_gap_kind kind = 0; kind < TRILHA_GAP_KINDS; kind++)
    for (const trilha_story_part *part = reading->parts; part <= log; part++) {
      if (!part->has_gap[kind]) continue;
      trilha_story_gap *gap = trilha_arena_alloc(&story->arena, sizeof *gap);
      if (gap == NULL) return trilha_error_no_memory(err);
      *gap = (trilha_story_gap){.kind = kind, .source = part->name};
      if (kind == TRILHA_GAP_UNSEARCHED) gap->code = trilha_text_of(part->error.code);
      *end = gap;
      end = &gap->next;
    }
  return TRILHA_OK;
}

static trilha_status join_parts(const trilha_story_reading *reading, trilha_story *story, trilha_error *err) {
  trilha_story_step **end = &story->steps;
  for (const trilha_story_part *part = reading->parts; part <= reading->parts + reading->stores->count; part++) {
    story->windows += part->windows;
    for (*end = part->steps; *end != NULL; end = &(*end)->next) {
      (*end)->source = part->name;
      (*end)->is_start = trilha_id_set_has(&part->starts, (*end)->id);
    }
  }
  const trilha_status status = trilha_story_arrange(story, err);
  for (const trilha_story_step *step = story->steps; step != NULL; step = step->next) count_step(story, step);
  return status == TRILHA_OK ? list_gaps(reading, story, err) : status;
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

static void part_done(void *user) {
  trilha_story_part *part = user;
  trilha_buffer_done(&part->matches.sorted);
  trilha_buffer_done(&part->starts.sorted);
  trilha_buffer_done(&part->correlations.sorted);
  trilha_arena_done(&part->arena);
}

/* The parts live as long as the story, whose texts they hold. */
static trilha_status make_parts(trilha_story_reading *reading, trilha_arena *arena, trilha_error *err) {
  const trilha_story_stores *stores = reading->stores;
  reading->parts = trilha_arena_array(arena, stores->count + 1, sizeof *reading->parts);
  if (reading->parts == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i <= stores->count; i++) {
    trilha_story_part *part = &reading->parts[i];
    part->start_us = INT64_MAX;
    if (i < stores->count) part->name = stores->names[i];
    if (!trilha_arena_take_in(arena, part, part_done)) return trilha_error_no_memory(err);
  }
  if (stores->log_failure == NULL) return TRILHA_OK;
  reading->parts[stores->count].error = *stores->log_failure;
  reading->parts[stores->count].has_gap[TRILHA_GAP_UNSEARCHED] = true;
  return TRILHA_OK;
}

/* Otherwise each store would refuse the text, and seem to have failed. */
static trilha_status check_query(const trilha_story_query *query, trilha_error *err) {
  const trilha_text texts[] = {query->aggregate_key, query->aggregate_type, query->tenant_id, query->id};
  for (const trilha_text *text = texts; text < texts + sizeof texts / sizeof texts[0]; text++)
    if (text->size > 0 && (!trilha_utf8_valid(text->data, text->size) || trilha_text_find(*text, '\0') != NULL))
      return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "every text must be UTF-8 without U+0000");
  return TRILHA_OK;
}

static trilha_text write_tenants(const trilha_story_stores *stores, trilha_buffer *out) {
  if (stores->tenants == NULL) return (trilha_text){0};
  trilha_buffer_add_char(out, '[');
  for (size_t i = 0; i < stores->tenant_count; i++) trilha_json_put_item(out, stores->tenants[i]);
  trilha_buffer_add_char(out, ']');
  return trilha_buffer_text(out);
}

trilha_status trilha_story_read(const trilha_story_stores *stores, const trilha_story_query *query,
                                trilha_story *ret_story, trilha_error *err) {
  *ret_story = (trilha_story){.scan = query->scan > 0 ? query->scan : TRILHA_STORY_SCAN_DEFAULT};
  TRILHA_BUFFER_SCOPED tenants = {0}, correlations = {0};
  const int64_t ms = query->timeout_ms;
  trilha_story_reading reading = {.stores = stores,
                                  .query = *query,
                                  .tenants = write_tenants(stores, &tenants),
                                  .scans_end = ms > 0 ? trilha_deadline_in_ms(ms / 2) : TRILHA_NO_DEADLINE,
                                  .ends = ms > 0 ? trilha_deadline_in_ms(ms) : TRILHA_NO_DEADLINE,
                                  .scan_left = ret_story->scan};
  reading.query.scan = ret_story->scan;
  trilha_status status = check_query(query, err);
  if (status == TRILHA_OK) status = trilha_buffer_check(&tenants, err);
  if (status == TRILHA_OK) status = make_parts(&reading, &ret_story->arena, err);
  if (status == TRILHA_OK) status = trilha_story_find_start(&reading, err);
  trilha_id_set_write(&reading.correlations, &correlations);
  reading.correlations_json = trilha_buffer_text(&correlations);
  if (status == TRILHA_OK) status = trilha_buffer_check(&correlations, err);
  if (status == TRILHA_OK && trilha_id_set_count(&reading.correlations) > 0)
    trilha_story_pass(&reading, (trilha_text){0}, trilha_story_scan, trilha_story_read_events);
  if (status == TRILHA_OK) status = join_parts(&reading, ret_story, err);
  trilha_buffer_done(&reading.correlations.sorted);
  return status;
}

void trilha_story_done(trilha_story *story) {
  trilha_arena_done(&story->arena);
}
