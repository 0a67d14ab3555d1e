/* cli/service/consumer_part: a durable consumer whose handler is a program. */
#include <stdatomic.h>
#include <stdlib.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "cli/consumer/exec.h"
#include "cli/service/part.h"
#include "trilha/kafka.h"
#include "trilha/subject.h"

typedef struct consumer {
  trilha_cli cli; /* its own, because the handler may print a warning */
  trilha_cli_exec exec;
  trilha_text *types;
  _Atomic(trilha_consumer *) running;
} consumer;

static trilha_status plan_consumers(trilha_plan *plan, const trilha_config *config, trilha_error *error) {
  size_t count = 0;
  const trilha_config_consumer *all = trilha_config_consumers(config, &count);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    const trilha_part_spec spec = {
        .name = all[i].colony, .detail = all[i].group, .settings = all[i].node, .item = &all[i]};
    status = trilha_plan_add(plan, &spec, error);
  }
  return status;
}

static void give_up(void *user) {
  consumer *c = user;
  trilha_consumer *running = atomic_load(&c->running);
  if (running != NULL) trilha_consumer_stop(running);
}

static trilha_status open_consumer(trilha_part *part, trilha_error *error) {
  const trilha_config_consumer *declared = part->spec.item;
  if (declared->retry_attempts == 0 && (declared->retry_delay_ms != 0 || declared->retry_max_delay_ms != 0))
    return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID",
                            "a retry delay has no effect alone: set the consumer's retry_attempts too");
  consumer *c = part->state = calloc(1, sizeof *c);
  if (c == NULL) return trilha_error_no_memory(error);
  const char *slash = strrchr(declared->command[0], '/');
  trilha_cli_init(&c->cli);
  c->exec = (trilha_cli_exec){.cli = &c->cli,
                              .argv = trilha_cli_exec_argv(declared->command),
                              .name = slash == NULL ? declared->command[0] : slash + 1,
                              .each = declared->each,
                              .timeout_ms = declared->timeout_ms,
                              .give_up = give_up,
                              .give_up_user = c};
  trilha_cli_child_init(&c->exec.child, c->cli.err.fd);
  c->types = calloc(declared->type_count, sizeof *c->types);
  if (c->types == NULL || c->exec.argv == NULL) return trilha_error_no_memory(error);
  for (size_t i = 0; i < declared->type_count; i++) c->types[i] = trilha_text_of(declared->types[i]);
  return trilha_cli_exec_find(declared->command[0], error);
}

/* A type may be registered later, but a misspelt one would never get an event. */
static void warn_of_unknown_types(const trilha_part *part, const consumer *c, size_t count) {
  for (size_t i = 0; i < count; i++) {
    trilha_registered_types *found = NULL;
    if (trilha_registry_list(part->log, c->types[i], &found, NULL) != TRILHA_OK) return;
    trilha_fields fields = {0};
    trilha_fields_text(&fields, "tipo", c->types[i]);
    if (found->count == 0 && !trilha_text_is(c->types[i], TRILHA_TOMBSTONE_TYPE) &&
        !trilha_kafka_feeds(part->log, trilha_text_of(part->spec.name), c->types[i]))
      trilha_emit(&part->diagnostics, TRILHA_WARNING, "serve.type_unknown",
                  "a consumed type is not registered: check its spelling, or run `trilha registry apply`", &fields);
    trilha_registered_types_free(found);
  }
}

static trilha_status run_consumer(trilha_part *part, trilha_error *error) {
  const trilha_config_consumer *declared = part->spec.item;
  consumer *c = part->state;
  const trilha_consumer_options options = {.colonia = trilha_text_of(declared->colony),
                                           .grupo = trilha_text_of(declared->group),
                                           .types = c->types,
                                           .type_count = declared->type_count,
                                           .handler = trilha_cli_exec_handle,
                                           .handler_nome = trilha_text_of(c->exec.name),
                                           .user = &c->exec,
                                           .from = declared->from_start ? TRILHA_FROM_START : TRILHA_FROM_NOW,
                                           .lease_ms = (unsigned)declared->lease_ms,
                                           .batch_max = (unsigned)declared->batch};
  const trilha_handler_options more = {.size = sizeof more,
                                       .retry_attempts = (unsigned)declared->retry_attempts,
                                       .retry_delay_ms = (unsigned)declared->retry_delay_ms,
                                       .retry_max_delay_ms = (unsigned)declared->retry_max_delay_ms};
  trilha_consumer *running = NULL;
  trilha_status status = trilha_part_open_log(part, error);
  if (status == TRILHA_OK) status = trilha_consumer_new_with(part->log, &options, &more, &running, error);
  if (status != TRILHA_OK) return status;
  atomic_store(&c->running, running);
  if (trilha_part_stopping(part)) return TRILHA_OK; /* stop_consumer() may have found nothing to stop */
  status = trilha_consumer_prepare(running, error);
  if (status != TRILHA_OK) return status;
  atomic_store(&part->is_ready, true);
  warn_of_unknown_types(part, c, declared->type_count);
  /* A program that cannot start must fail the part, not the first event. */
  if (!declared->each) status = trilha_cli_child_start(&c->exec.child, c->exec.argv, true, error);
  if (status == TRILHA_OK) status = trilha_consumer_run(running, error);
  return status == TRILHA_OK && c->exec.broken ? trilha_error_copy(error, &c->exec.error) : status;
}

static void stop_consumer(trilha_part *part) {
  give_up(part->state);
}

static void close_consumer(trilha_part *part) {
  consumer *c = part->state;
  trilha_consumer_free(atomic_load(&c->running));
  trilha_cli_exec_done(&c->exec);
  trilha_cli_done(&c->cli, TRILHA_EXIT_OK);
  free(c->types);
  free(c);
}

const trilha_part_kind trilha_part_kind_consumer = {"consumer",   plan_consumers, open_consumer,
                                                    run_consumer, stop_consumer,  close_consumer};
