/* outbox/lost: compares the delivered messages with what a destination has, and keeps those that it lacks. */
#include "trilha/resend.h"

#include "base/arena.h"
#include "base/error.h"
#include "outbox/resend.h"

enum { PAGE_ROWS = 2000 };

typedef struct entry {
  struct entry *next;
  trilha_outbox_delivered message;
  int64_t aggregate_id, run; /* run: the first sequence of the delivery that had it; if purged, its own */
  bool was_lost;
} entry;

typedef struct comparison {
  trilha_outbox *outbox;
  trilha_aggregate_range range;
  int64_t since_us;
  trilha_text user_name;
  trilha_outbox_has_message has;
  void *user;
  /* One page. It is copied, because `has` may use the handle. */
  trilha_arena arena;
  entry *first, *last;
  size_t count;
} comparison;

static bool copy(comparison *c, trilha_text text, trilha_text *ret_copy) {
  if (text.data == NULL) return true;
  *ret_copy = (trilha_text){trilha_arena_copy(&c->arena, text), text.size};
  return ret_copy->data != NULL;
}

static trilha_status keep_entry(void *user, const trilha_sql_delivered_page_row *row, trilha_error *err) {
  comparison *c = user;
  entry *e = trilha_arena_alloc(&c->arena, sizeof *e);
  if (e == NULL) return trilha_error_no_memory(err);
  *e = (entry){.message = {.aggregate_sequence = row->aggregate_sequence},
               .aggregate_id = row->aggregate_id,
               .run = row->run,
               .was_lost = row->lost > 0};
  if (!copy(c, row->message_id, &e->message.message_id) || !copy(c, row->tenant_id, &e->message.tenant_id) ||
      !copy(c, row->aggregate_type, &e->message.aggregate_type) ||
      !copy(c, row->aggregate_key, &e->message.aggregate_key))
    return trilha_error_no_memory(err);
  *(c->last == NULL ? &c->first : &c->last->next) = e;
  c->last = e;
  c->count++;
  return TRILHA_OK;
}

static void clear_page(comparison *c) {
  trilha_arena_reset(&c->arena);
  c->first = c->last = NULL;
  c->count = 0;
}

/* Stores the answers that differ from what is known, also when a later question fails. */
static trilha_status compare_page(comparison *c, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_status status = TRILHA_OK;
  for (const entry *e = c->first; status == TRILHA_OK && e != NULL; e = e->next) {
    bool has = false;
    status = c->has(c->user, &e->message, &has, err);
    if (status == TRILHA_OK && has == e->was_lost)
      trilha_buffer_add_format(&json, "%c[%lld,%lld,%d]", json.size == 0 ? '[' : ',', (long long)e->aggregate_id,
                               (long long)(e->message.message_id.data == NULL ? e->run : e->message.aggregate_sequence),
                               !has);
  }
  if (json.size > 0) trilha_buffer_add_char(&json, ']');
  const trilha_sql_lost_set_params params = {
      .destination = c->range.destination, .answers = trilha_buffer_text(&json), .user = c->user_name};
  trilha_status stored = trilha_buffer_check(&json, err);
  if (stored == TRILHA_OK && json.size > 0)
    stored = trilha_statement_on_outbox(c->outbox->store, trilha_sql_lost_set(&params), err);
  return status == TRILHA_OK ? stored : status;
}

static trilha_status compare_purged(comparison *c, trilha_error *err) {
  const trilha_sql_purged_page_params params = {
      .destination = c->range.destination, .since_us = c->since_us, .low = c->range.low, .high = c->range.high};
  clear_page(c);
  trilha_status status =
      trilha_statement_on_outbox(c->outbox->store, trilha_sql_purged_page(&params, keep_entry, c), err);
  return status == TRILHA_OK ? compare_page(c, err) : status;
}

static trilha_status compare_kept(comparison *c, trilha_error *err) {
  entry after = {.aggregate_id = c->range.low + 1};
  for (;;) {
    const trilha_sql_delivered_page_params params = {.destination = c->range.destination,
                                                     .since_us = c->since_us,
                                                     .after_aggregate = after.aggregate_id,
                                                     .after_run = after.run,
                                                     .after_sequence = after.message.aggregate_sequence,
                                                     .high = c->range.high,
                                                     .limit = PAGE_ROWS};
    clear_page(c);
    trilha_status status =
        trilha_statement_on_outbox(c->outbox->store, trilha_sql_delivered_page(&params, keep_entry, c), err);
    if (status == TRILHA_OK) status = compare_page(c, err);
    if (status != TRILHA_OK || c->count < PAGE_ROWS) return status;
    after = *c->last;
  }
}

trilha_status trilha_outbox_find_lost(trilha_outbox *outbox, trilha_text destination, trilha_text since,
                                      trilha_text user_name, trilha_outbox_has_message has, void *user,
                                      trilha_error *error) {
  if (outbox == NULL || has == NULL) return trilha_outbox_missing(error, "the outbox and the callback");
  comparison c = {
      .outbox = outbox, .range = {.destination = destination}, .user_name = user_name, .has = has, .user = user};
  trilha_status status = trilha_outbox_check_destination(destination, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_repair(outbox, user_name, TRILHA_TEXT("comparison"), error);
  if (status == TRILHA_OK) status = trilha_resend_read_since(since, &c.since_us, error);
  if (status == TRILHA_OK) status = trilha_aggregate_range_next(outbox, &c.range, error);
  while (status == TRILHA_OK && !c.range.ended) {
    /* In this order, a message that is purged meanwhile is in at least one of the two. */
    status = compare_kept(&c, error);
    if (status == TRILHA_OK) status = compare_purged(&c, error);
    if (status == TRILHA_OK) status = trilha_aggregate_range_next(outbox, &c.range, error);
  }
  trilha_arena_done(&c.arena);
  return status;
}

typedef struct loss_visitor {
  trilha_outbox_loss_visit visit;
  void *user;
} loss_visitor;

static trilha_status visit_loss(void *user, const trilha_sql_losses_row *row, trilha_error *err) {
  const loss_visitor *v = user;
  const trilha_outbox_loss loss = {row->destination, row->messages, row->purged_aggregates};
  return v->visit(v->user, &loss);
}

trilha_status trilha_outbox_losses(trilha_outbox *outbox, trilha_outbox_loss_visit visit, void *user,
                                   trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  loss_visitor visitor = {visit, user};
  const trilha_statement_call call = trilha_sql_losses(visit_loss, &visitor);
  return trilha_statement_on_outbox(outbox->store, call, error);
}

/* --- the receiver's side -------------------------------------------------------------------------------------- */

trilha_status trilha_inbox_last_sequence(trilha_outbox *inbox, trilha_text consumer,
                                         const trilha_outbox_delivered *message, int64_t *ret_sequence,
                                         trilha_error *error) {
  if (inbox == NULL || message == NULL || ret_sequence == NULL)
    return trilha_outbox_missing(error, "the inbox, the message and ret_sequence");
  const trilha_sql_inbox_position_params params = {.tenant_id = message->tenant_id,
                                                   .consumer = consumer,
                                                   .aggregate_type = message->aggregate_type,
                                                   .aggregate_key = message->aggregate_key};
  *ret_sequence = 0;
  return trilha_statement_on_outbox(inbox->store, trilha_sql_inbox_position_into(&params, ret_sequence), error);
}
