/* story/messages: reads messages as steps, and decides which are stuck. */
#include "outbox/waits.h"
#include "story/story_internal.h"

typedef struct unfinished {
  trilha_story_delivery *delivery;
  trilha_outbox_lane lane;
} unfinished;

typedef struct collector {
  trilha_buffer unfinished;
  trilha_arena *arena;
  trilha_story_step **steps;
  trilha_story_delivery **end; /* of the newest step's deliveries; NULL before the first row */
} collector;

static trilha_story_step step_of(const trilha_sql_story_messages_row *row) {
  return (trilha_story_step){
      .kind = trilha_text_is(row->status, "delayed") ? TRILHA_STORY_DELAYED : TRILHA_STORY_MESSAGE,
      .id = row->message_id,
      .correlation_id = row->correlation_id,
      .causation_id = row->causation_id,
      .type = row->message_type,
      .origin = row->origin,
      .tenant_id = row->tenant_id,
      .aggregate_type = row->aggregate_type,
      .aggregate_key = row->aggregate_key,
      .at = row->created_at,
      .sequence = row->aggregate_sequence};
}

static trilha_story_delivery delivery_of(const trilha_sql_story_messages_row *row) {
  /* A failure during an outage uses no attempt. */
  const bool has_failed =
      row->attempts > 0 || row->failed_at.data != NULL || trilha_text_is(row->head_status, "DeadLettered");
  trilha_story_delivery delivery = {.destination = row->destination,
                                    .status = row->status,
                                    .is_stuck = has_failed,
                                    .can_retry = has_failed && !trilha_text_is(row->head_status, "Dispatching"),
                                    .attempts = row->attempts,
                                    .due_at = row->due_at,
                                    .held = row->held};
  if (has_failed) {
    delivery.error_code = row->error_code;
    delivery.error_class = row->error_class;
    delivery.error_location = row->error_location;
  }
  if (!trilha_text_equal(row->head_id, row->message_id)) {
    delivery.head_id = row->head_id;
    delivery.head_type = row->head_type;
    delivery.head_status = row->head_status;
  }
  return delivery;
}

/* The rows of one message are adjacent. */
static trilha_status add_row(void *user, const trilha_sql_story_messages_row *borrowed, trilha_error *err) {
  collector *c = user;
  trilha_sql_story_messages_row row = *borrowed;
  if (!trilha_sql_story_messages_keep(&row, c->arena)) return trilha_error_no_memory(err);
  trilha_story_step *last = *c->steps;
  if (c->end == NULL || !trilha_text_equal(last->id, row.message_id) || last->sequence != row.aggregate_sequence) {
    trilha_story_step *step = trilha_arena_alloc(c->arena, sizeof *step);
    if (step == NULL) return trilha_error_no_memory(err);
    *step = step_of(&row);
    step->next = last;
    *c->steps = step;
    c->end = &step->deliveries;
  }
  if (row.destination.data == NULL) return TRILHA_OK; /* no route took it */
  trilha_story_delivery *delivery = trilha_arena_alloc(c->arena, sizeof *delivery);
  if (delivery == NULL) return trilha_error_no_memory(err);
  *delivery = delivery_of(&row);
  *c->end = delivery;
  c->end = &delivery->next;
  const unfinished one = {delivery,
                          {.destination = row.destination,
                           .tenant_id = row.tenant_id,
                           .status = row.head_status,
                           .attempts = row.attempts,
                           .error_code = row.error_code,
                           .failed_at = row.failed_at}};
  if (row.head_status.data != NULL) trilha_buffer_append(&c->unfinished, &one, sizeof one);
  return trilha_buffer_check(&c->unfinished, err);
}

/* The reasons are read only if a message is unfinished. */
static trilha_status add_reasons(trilha_outbox *outbox, const collector *c, trilha_error *err) {
  const unfinished *all = (const void *)c->unfinished.data;
  const size_t count = c->unfinished.size / sizeof *all;
  trilha_waits waits = {0};
  const trilha_status status =
      count == 0 ? TRILHA_OK : trilha_waits_read(outbox, (trilha_text){0}, TRILHA_WAITS_HEADS_MAX, &waits, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    trilha_story_delivery *one = all[i].delivery;
    trilha_outbox_lane lane = all[i].lane;
    lane.cause = &(trilha_cause){.error_class = one->error_class, .location = one->error_location};
    one->wait_reason = trilha_waits_reason_of(&waits, &lane);
    one->is_stuck |= one->wait_reason != TRILHA_WAIT_NONE && one->wait_reason != TRILHA_WAIT_NO_WORKER &&
                     one->wait_reason != TRILHA_WAIT_RATE_LIMIT;
    one->can_retry &= one->wait_reason != TRILHA_WAIT_NO_HANDLER;
  }
  trilha_waits_done(&waits);
  return status;
}

trilha_status trilha_story_read_messages(trilha_outbox *outbox, trilha_text ids, trilha_text tenants,
                                         trilha_arena *arena, trilha_story_step **steps, trilha_error *err) {
  const trilha_sql_story_messages_params params = {.ids = ids, .tenants = tenants};
  collector c = {.arena = arena, .steps = steps};
  trilha_status status =
      trilha_statement_on_outbox(outbox->store, trilha_sql_story_messages(&params, add_row, &c), err);
  if (status == TRILHA_OK) status = add_reasons(outbox, &c, err);
  trilha_buffer_done(&c.unfinished);
  return status;
}
