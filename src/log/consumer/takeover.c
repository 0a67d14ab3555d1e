/* consumer/takeover: a hosted consumer ends the lease of a dead holder on its machine, and its own when its process
 * exits with a failure (docs/adr/0106). */
#include "consumer/consumer_internal.h"
#include "store/operator.h"

void trilha_consumer_note_crash(trilha_consumer *c) {
  atomic_store(&c->crashed, true);
}

typedef struct dead_holder {
  const trilha_consumer *consumer;
  const char *name;
} dead_holder;

static trilha_status log_death(void *user, const trilha_sql_holder_died_row *row, trilha_error *err) {
  const dead_holder *holder = user;
  const trilha_consumer *c = holder->consumer;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_string(&fields, "holder", holder->name);
  if (row->suspect.data == NULL) {
    trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.holder_died",
                "a process on this machine ended without a shutdown; its lease was ended", &fields);
    return TRILHA_OK;
  }
  trilha_fields_text(&fields, "event_id", row->suspect);
  trilha_emit(&c->diagnostics, TRILHA_ERROR, "consumer.crashing",
              "the process keeps dying while it handles this event, so the colony waits for the lease; fix the handler",
              &fields);
  return TRILHA_OK;
}

static trilha_status end_lease(void *user, const char *name, trilha_error *err) {
  const trilha_consumer *c = user;
  dead_holder holder = {c, name};
  const trilha_sql_holder_died_params params = {
      .colonia = c->options.colonia, .grupo = c->options.grupo, .holder = trilha_text_of(name)};
  return trilha_statement_on_log(c->store, trilha_sql_holder_died(&params, log_death, &holder), err);
}

void trilha_consumer_end_crashed_lease(trilha_consumer *c) {
  (void)!end_lease(c, c->holder, NULL);
}

/* Only a deferred handler is sure to end with its process: another may have started a program. Kafka's brokers decide
 * by themselves when a member is gone. */
void trilha_consumer_begin_takeover(trilha_consumer *c) {
  if (c->deferred == NULL || c->feed != NULL) return;
  TRILHA_BUFFER_SCOPED scope = {0};
  trilha_buffer_add_format(&scope, "%s\n%s", c->options.colonia.data, c->options.grupo.data);
  if (scope.failed != TRILHA_OK) return;
  c->owner_file =
      trilha_owner_file_new(c->store->op->statements->address(c->store, NULL), scope.data, c->holder, &c->diagnostics);
}

bool trilha_consumer_take_over(trilha_consumer *c) {
  return trilha_owner_file_poll(c->owner_file, end_lease, c);
}

void trilha_consumer_await_takeover(trilha_consumer *c, int64_t ms) {
  const trilha_deadline end = trilha_deadline_in_ms(ms);
  while (!trilha_deadline_passed(end)) {
    const trilha_deadline next = trilha_deadline_earlier(end, trilha_owner_file_next_poll(c->owner_file));
    if (trilha_consumer_pause(c, trilha_deadline_left_ms(next, ms)) || trilha_consumer_take_over(c)) return;
  }
}

void trilha_consumer_end_takeover(trilha_consumer *c) {
  trilha_owner_file_free(c->owner_file, atomic_load(&c->crashed));
  c->owner_file = NULL;
}
