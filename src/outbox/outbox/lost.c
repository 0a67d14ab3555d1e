/* outbox/lost: compares the delivered messages with what a destination has, and keeps those that it lacks. */
#include "trilha/resend.h"

#include "base/arena.h"
#include "base/error.h"
#include "outbox/former_names.h"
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
  const trilha_former_name *former_names; /* while the range is of one of them */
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
  *e = (entry){.message = {.aggregate_sequence = row->aggregate_sequence, .destination = c->range.destination},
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

typedef struct type_check {
  const comparison *comparison;
  bool has_moved;
} type_check;

static trilha_status check_type(void *user, const trilha_outbox_entry *message) {
  type_check *t = user;
  const comparison *c = t->comparison;
  t->has_moved = trilha_former_names_take(c->former_names, c->range.destination, message->message_type);
  return TRILHA_OK;
}

/* A former name's other types are not this destination's, so their state stays. */
static trilha_status ask(const comparison *c, const entry *e, bool *ret_has, trilha_error *err) {
  type_check t = {.comparison = c, .has_moved = true};
  trilha_error own = {0};
  if (c->former_names != NULL && e->message.message_id.data != NULL &&
      trilha_outbox_message(c->outbox, e->message.message_id, check_type, &t, &own) != TRILHA_OK &&
      strcmp(own.code, "MESSAGE_NOT_FOUND") != 0)
    return trilha_error_copy(err, &own);
  if (t.has_moved) return c->has(c->user, &e->message, ret_has, err);
  *ret_has = !e->was_lost;
  return TRILHA_OK;
}

/* Stores the answers that differ from what is known, also when a later question fails. */
static trilha_status compare_page(comparison *c, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_status status = TRILHA_OK;
  for (const entry *e = c->first; status == TRILHA_OK && e != NULL; e = e->next) {
    bool has = false;
    status = ask(c, e, &has, err);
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

static trilha_status compare_ranges(comparison *c, trilha_error *err) {
  trilha_status status = c->former_names != NULL ? trilha_former_range_next(c->outbox, &c->range, err)
                                                 : trilha_aggregate_range_next(c->outbox, &c->range, err);
  while (status == TRILHA_OK && !c->range.ended) {
    /* In this order, a message that is purged meanwhile is in at least one of the two. */
    status = compare_kept(c, err);
    if (status == TRILHA_OK) status = compare_purged(c, err);
    if (status == TRILHA_OK) status = trilha_aggregate_range_next(c->outbox, &c->range, err);
  }
  return status;
}

static trilha_status compare_former_names(comparison *c, trilha_text destination, trilha_error *err) {
  trilha_arena arena = {0};
  trilha_former_name *names = NULL;
  trilha_status status = trilha_former_names_read(c->outbox, destination, &arena, &names, err);
  c->former_names = names;
  for (const trilha_former_name *f = names; status == TRILHA_OK && f != NULL; f = f->next) {
    const trilha_former_name *first = names;
    while (first != f && !trilha_text_equal(first->name, f->name)) first = first->next;
    c->range = (trilha_aggregate_range){.destination = f->name};
    if (first == f) status = compare_ranges(c, err);
  }
  c->former_names = NULL;
  c->range = (trilha_aggregate_range){.destination = destination};
  trilha_arena_done(&arena);
  return status;
}

trilha_status trilha_outbox_find_lost(trilha_outbox *outbox, trilha_text destination, trilha_text since,
                                      trilha_text user_name, trilha_outbox_has_message has, void *user,
                                      trilha_error *error) {
  if (outbox == NULL || has == NULL) return trilha_outbox_missing(error, "the outbox and the callback");
  comparison c = {.outbox = outbox, .user_name = user_name, .has = has, .user = user};
  trilha_status status = trilha_outbox_check_destination(destination, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_repair(outbox, user_name, TRILHA_TEXT("comparison"), error);
  if (status == TRILHA_OK) status = trilha_resend_read_since(since, &c.since_us, error);
  if (status == TRILHA_OK) status = compare_former_names(&c, destination, error);
  if (status == TRILHA_OK) status = compare_ranges(&c, error);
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
