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

static trilha_status keep_entry(void *user, const trilha_cell *row, trilha_error *err) {
  comparison *c = user;
  entry *e = trilha_arena_alloc(&c->arena, sizeof *e);
  if (e == NULL) return trilha_error_no_memory(err);
  *e = (entry){.message = {.size = sizeof e->message, .aggregate_sequence = row[2].number},
               .aggregate_id = row[0].number,
               .run = row[1].number,
               .was_lost = row[7].number > 0};
  if (!copy(c, row[3].text, &e->message.message_id) || !copy(c, row[4].text, &e->message.tenant_id) ||
      !copy(c, row[5].text, &e->message.aggregate_type) || !copy(c, row[6].text, &e->message.aggregate_key))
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

static trilha_status ignore_row(void *user, const trilha_cell *row, trilha_error *err) {
  return TRILHA_OK;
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
  const trilha_value values[] = {trilha_value_text(c->range.destination), trilha_value_text(trilha_buffer_text(&json)),
                                 trilha_value_text(c->user_name)};
  trilha_status stored = trilha_buffer_check(&json, err);
  if (stored == TRILHA_OK && json.size > 0)
    stored = TRILHA_RESEND_RUN(c->outbox, lost_set, values, ignore_row, NULL, err);
  return status == TRILHA_OK ? stored : status;
}

static trilha_status compare_purged(comparison *c, trilha_error *err) {
  const trilha_value values[] = {trilha_value_text(c->range.destination), trilha_value_number(c->since_us),
                                 trilha_value_number(c->range.low), trilha_value_number(c->range.high)};
  clear_page(c);
  trilha_status status = TRILHA_RESEND_RUN(c->outbox, purged_page, values, keep_entry, c, err);
  return status == TRILHA_OK ? compare_page(c, err) : status;
}

static trilha_status compare_kept(comparison *c, trilha_error *err) {
  entry after = {.aggregate_id = c->range.low + 1};
  for (;;) {
    const trilha_value values[] = {trilha_value_text(c->range.destination),
                                   trilha_value_number(c->since_us),
                                   trilha_value_number(after.aggregate_id),
                                   trilha_value_number(after.run),
                                   trilha_value_number(after.message.aggregate_sequence),
                                   trilha_value_number(c->range.high),
                                   trilha_value_number(PAGE_ROWS)};
    clear_page(c);
    trilha_status status = TRILHA_RESEND_RUN(c->outbox, delivered_page, values, keep_entry, c, err);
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
  if (status == TRILHA_OK) status = trilha_outbox_check_who(user_name, TRILHA_TEXT("comparison"), error);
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

static trilha_status visit_loss(void *user, const trilha_cell *row, trilha_error *err) {
  const loss_visitor *v = user;
  const trilha_outbox_loss loss = {sizeof loss, row[0].text, row[1].number, row[2].number};
  return v->visit(v->user, &loss);
}

trilha_status trilha_outbox_losses(trilha_outbox *outbox, trilha_outbox_loss_visit visit, void *user,
                                   trilha_error *error) {
  if (outbox == NULL || visit == NULL) return trilha_outbox_missing(error, "the outbox and the visitor");
  loss_visitor visitor = {visit, user};
  const trilha_statement_call call = {TRILHA_STATEMENT_losses, NULL, 0, visit_loss, &visitor};
  return trilha_statement_on_outbox(outbox->store, &call, error);
}

/* --- the receiver's side -------------------------------------------------------------------------------------- */

trilha_status trilha_inbox_last_sequence(trilha_outbox *inbox, trilha_text consumer,
                                         const trilha_outbox_delivered *message, int64_t *ret_sequence,
                                         trilha_error *error) {
  if (inbox == NULL || message == NULL || ret_sequence == NULL)
    return trilha_outbox_missing(error, "the inbox, the message and ret_sequence");
  const trilha_value values[] = {trilha_value_text(message->tenant_id), trilha_value_text(consumer),
                                 trilha_value_text(message->aggregate_type), trilha_value_text(message->aggregate_key)};
  *ret_sequence = 0;
  return TRILHA_RESEND_RUN(inbox, inbox_position, values, trilha_cells_first_number, ret_sequence, error);
}
