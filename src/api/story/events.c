/* story/events: reads a story's events, and their unresolved dead letters, from the log. */
#include "story/story_internal.h"
#include "trilha/browse.h"
#include "trilha/repair.h"

typedef struct failure {
  struct failure *next;
  trilha_text event_id;
  trilha_story_delivery delivery;
} failure;

typedef struct reader {
  trilha *log;
  trilha_story_part *part;
  failure *failures;
  int64_t event_count, failure_count;
  bool out_of_memory;
} reader;

static trilha_text keep(reader *r, const char *text) {
  const char *copy = text == NULL ? NULL : trilha_arena_copy(&r->part->arena, trilha_text_of(text));
  r->out_of_memory |= text != NULL && copy == NULL;
  return trilha_text_of(copy);
}

static trilha_story_step *add_event(reader *r, const trilha_event *event) {
  trilha_story_step *step = trilha_arena_alloc(&r->part->arena, sizeof *step);
  r->out_of_memory |= step == NULL;
  if (step == NULL) return NULL;
  *step = (trilha_story_step){.next = r->part->steps,
                              .kind = TRILHA_STORY_EVENT,
                              .id = keep(r, event->event_id),
                              .correlation_id = keep(r, event->correlacao_id),
                              .causation_id = keep(r, event->causation_id),
                              .type = keep(r, event->tipo),
                              .origin = keep(r, event->origem),
                              .tenant_id = keep(r, event->tenant_id),
                              .aggregate_type = keep(r, event->aggregate_type),
                              .aggregate_key = keep(r, event->aggregate_key),
                              .at = keep(r, event->criado_em),
                              .sequence = event->sequence_number};
  r->event_count++;
  r->part->steps = step;
  return step;
}

static trilha_status add_failure(void *user, const trilha_dead_letter *dead_letter) {
  reader *r = user;
  if (r->failure_count++ >= TRILHA_STORY_STEPS_MAX) {
    r->part->has_gap[TRILHA_GAP_TOO_MANY] = true;
    return TRILHA_OK;
  }
  failure *one = trilha_arena_alloc(&r->part->arena, sizeof *one);
  if (one == NULL) return trilha_error_no_memory(&r->part->error);
  *one = (failure){.next = r->failures,
                   .event_id = keep(r, dead_letter->event_id),
                   .delivery = {.destination = keep(r, dead_letter->colonia),
                                .status = keep(r, dead_letter->status),
                                .dead_letter = dead_letter->id,
                                .is_stuck = true,
                                .can_retry = strcmp(dead_letter->status, "retrying") != 0,
                                .attempts = dead_letter->tentativas}};
  r->failures = one;
  return TRILHA_OK;
}

static trilha_status read_correlation(reader *r, trilha_text id, trilha_error *err) {
  const int64_t left = TRILHA_STORY_STEPS_MAX - r->event_count;
  const trilha_events_filter events = {.correlacao_id = id, .limite = left > 0 ? left : 1, .without_total = true};
  trilha_events_page *page = NULL;
  trilha_status status = trilha_events_query(r->log, &events, &page, err);
  if (status != TRILHA_OK) return status;
  const bool any = page->count > 0;
  for (size_t i = 0; left > 0 && i < page->count; i++) add_event(r, &page->linhas[i]);
  r->part->has_gap[TRILHA_GAP_TOO_MANY] |= left > 0 ? page->more : any;
  trilha_events_page_free(page);
  const trilha_dead_letters_browse_filter failures = {
      .correlacao_id = id, .status = TRILHA_TEXT("unresolved"), .limit = TRILHA_STORY_STEPS_MAX};
  int64_t next = 0;
  if (any) status = trilha_dead_letters_browse(r->log, &failures, add_failure, r, &next, err);
  r->part->has_gap[TRILHA_GAP_TOO_MANY] |= next != 0;
  return status;
}

static trilha_status add_cause(void *user, int64_t id, const trilha_cause *cause) {
  reader *r = user;
  for (failure *one = r->failures; one != NULL; one = one->next) {
    if (one->delivery.dead_letter != id) continue;
    one->delivery.error_class = keep(r, cause->error_class.data);
    one->delivery.error_location = keep(r, cause->location.data);
  }
  return TRILHA_OK;
}

static trilha_status read_causes(reader *r, trilha_error *err) {
  int64_t ids[TRILHA_STORY_STEPS_MAX];
  size_t count = 0;
  for (const failure *one = r->failures; one != NULL; one = one->next) ids[count++] = one->delivery.dead_letter;
  return count == 0 ? TRILHA_OK : trilha_dead_letter_causes(r->log, ids, count, add_cause, r, err);
}

/* Adds the event even beyond the limit. `delivery` may be NULL. */
static trilha_status include_event(reader *r, trilha_text id, trilha_story_delivery *delivery, trilha_error *err) {
  trilha_story_step *step = r->part->steps;
  while (step != NULL && !trilha_text_equal(step->id, id)) step = step->next;
  if (step == NULL) {
    trilha_event *event = NULL;
    const trilha_status status = trilha_event_get(r->log, id, &event, err);
    if (status != TRILHA_OK) return status;
    step = add_event(r, event);
    trilha_event_free(event);
  }
  if (step == NULL || delivery == NULL) return TRILHA_OK;
  delivery->next = step->deliveries;
  step->deliveries = delivery;
  return TRILHA_OK;
}

trilha_status trilha_story_read_events(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                       trilha_error *err) {
  reader r = {.log = reading->stores->log, .part = part};
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < trilha_id_set_count(&reading->correlations); i++) {
    status = trilha_story_check_time(reading, err);
    if (status == TRILHA_OK) status = read_correlation(&r, trilha_id_set_at(&reading->correlations, i), err);
  }
  for (size_t i = 0; status == TRILHA_OK && i < trilha_id_set_count(&part->starts); i++)
    status = include_event(&r, trilha_id_set_at(&part->starts, i), NULL, err);
  for (failure *one = r.failures; status == TRILHA_OK && one != NULL; one = one->next)
    status = include_event(&r, one->event_id, &one->delivery, err);
  if (status == TRILHA_OK) status = read_causes(&r, err);
  if (r.out_of_memory) status = trilha_error_no_memory(err);
  if (status != TRILHA_OK) part->steps = NULL; /* without its dead letters, an event would look handled */
  return status;
}
