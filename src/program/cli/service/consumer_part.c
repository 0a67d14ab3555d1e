/* cli/service/consumer_part: a durable consumer whose handler is a program. */
#include <stdatomic.h>
#include <stdlib.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "cli/consumer/delivery_messages.h"
#include "cli/consumer/programs.h"
#include "cli/service/part.h"
#include "trilha/kafka.h"
#include "trilha/registry.h"
#include "trilha/subject.h"

typedef struct consumer {
  trilha_consumer_options options;
  _Atomic(trilha_consumer *) running;
  trilha_cli_programs programs;
  trilha_cli cli; /* in the service its own, because the handler may print a warning */
  trilha_cli_exec exec;
  trilha_text *types;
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

/* A destination's types may be patterns, so one here is a likely mistake, and it would match no event. A consumer that
 * also has a name works for that type, so it runs, and the health checks warn of its pattern. */
static trilha_status refuse_patterns(const trilha_config_consumer *declared, trilha_error *error) {
  for (size_t i = 0; i < declared->type_count; i++) {
    const char *star = strrchr(declared->types[i], '*');
    if (star == NULL || star[1] != '\0') return TRILHA_OK;
  }
  if (declared->type_count == 0) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID",
                          "a consumer's types are names and not patterns: replace %s by each type that it stands for",
                          declared->types[0]);
}

static trilha_status read_entry(consumer *c, const trilha_config_consumer *entry, trilha_error *error) {
  c->types = calloc(entry->type_count, sizeof *c->types);
  if (c->types == NULL) return trilha_error_no_memory(error);
  for (size_t i = 0; i < entry->type_count; i++) c->types[i] = trilha_text_of(entry->types[i]);
  c->options = (trilha_consumer_options){.colonia = trilha_text_of(entry->colony),
                                         .grupo = trilha_text_of(entry->group),
                                         .types = c->types,
                                         .type_count = entry->type_count,
                                         .handler = trilha_cli_programs_handle,
                                         .handler_nome = trilha_text_of(c->exec.name),
                                         .user = &c->programs,
                                         .from = entry->from_start ? TRILHA_FROM_START : TRILHA_FROM_NOW,
                                         .from_sequence = entry->from_sequence,
                                         .lease_ms = (unsigned)entry->lease_ms,
                                         .batch_max = (unsigned)entry->batch,
                                         .retry_attempts = (unsigned)entry->retry_attempts,
                                         .retry_delay_ms = (unsigned)entry->retry_delay_ms,
                                         .retry_max_delay_ms = (unsigned)entry->retry_max_delay_ms,
                                         .concurrency = (unsigned)entry->concurrency,
                                         .window = (unsigned)entry->window,
                                         .order_by = trilha_text_of(entry->order_by),
                                         .own_timeout_ms = (uint64_t)entry->timeout_ms};
  if (entry->from_sequence != 0) c->options.from = TRILHA_FROM_SEQUENCE;
  return TRILHA_OK;
}

static trilha_status open_consumer(trilha_part *part, trilha_error *error) {
  const trilha_config_consumer *entry = part->spec.item;
  const trilha_foreground *foreground = part->foreground;
  consumer *c = part->state = calloc(1, sizeof *c);
  if (c == NULL) return trilha_error_no_memory(error);
  if (foreground == NULL) trilha_cli_init(&c->cli);
  trilha_status status = trilha_cli_exec_init(&c->exec, foreground == NULL ? &c->cli : foreground->cli, entry, error);
  if (status == TRILHA_OK) status = read_entry(c, entry, error);
  if (status == TRILHA_OK && foreground == NULL) status = refuse_patterns(entry, error);
  c->options.once = foreground != NULL && foreground->once;
  c->exec.give_up = give_up;
  c->exec.give_up_user = c;
  if (status == TRILHA_OK)
    status = trilha_cli_programs_init(&c->programs, &c->exec, c->options.concurrency == 0 ? 1 : c->options.concurrency,
                                      error);
  return status == TRILHA_OK ? trilha_cli_exec_find(entry->command[0], error) : status;
}

/* A type may be registered later, but a misspelt one would never get an event. */
static void warn_of_unknown_types(const trilha_part *part, const consumer *c) {
  for (size_t i = 0; i < c->options.type_count; i++) {
    const trilha_text type = c->options.types[i];
    bool registered = false;
    if (trilha_registry_has_type(part->log, type, &registered, NULL) != TRILHA_OK) return;
    const bool unknown = !registered && !trilha_text_is(type, TRILHA_TOMBSTONE_TYPE) &&
                         !trilha_kafka_feeds(part->log, c->options.colonia, type);
    trilha_fields fields = {0};
    trilha_fields_text(&fields, "tipo", type);
    if (unknown && part->foreground != NULL)
      trilha_cli_say(c->exec.cli, SAY_CONSUMED_UNKNOWN, (int)type.size, type.data);
    else if (unknown)
      trilha_emit(&part->diagnostics, TRILHA_WARNING, "serve.type_unknown",
                  "a consumed type is not registered: check its spelling, or run `trilha registry apply`", &fields);
  }
}

static trilha_status run_consumer(trilha_part *part, trilha_error *error) {
  consumer *c = part->state;
  const trilha_config_consumer *entry = part->spec.item;
  trilha_consumer *running = NULL;
  trilha_status status = trilha_part_open_log(part, error);
  if (status == TRILHA_OK && entry->require_full)
    status = trilha_require_full_payload(part->log, c->options.colonia, (trilha_text){0}, error);
  if (status == TRILHA_OK) status = trilha_consumer_new(part->log, &c->options, &running, error);
  if (status != TRILHA_OK) return status;
  atomic_store(&c->running, running);
  if (trilha_part_stopping(part)) return TRILHA_OK; /* stop_consumer() may have found nothing to stop */
  /* Only the service reports that it is ready. The run does the same, and outlasts an outage of the store. */
  if (part->foreground == NULL) status = trilha_consumer_prepare(running, error);
  if (status != TRILHA_OK) return status;
  atomic_store(&part->is_ready, true);
  warn_of_unknown_types(part, c);
  status = trilha_cli_programs_start(&c->programs, error);
  if (status != TRILHA_OK) return status;
  trilha_error ended = {0};
  const trilha_status ran = trilha_consumer_run(running, &ended);
  status = trilha_cli_programs_check(&c->programs, error); /* first: a program that cannot start cancels the run */
  return status != TRILHA_OK || ran == TRILHA_OK ? status : trilha_error_copy(error, &ended);
}

static void stop_consumer(trilha_part *part) {
  give_up(part->state);
}

static void close_consumer(trilha_part *part) {
  consumer *c = part->state;
  trilha_consumer_free(atomic_load(&c->running));
  trilha_cli_programs_done(&c->programs);
  trilha_cli_exec_done(&c->exec);
  if (part->foreground == NULL) trilha_cli_done(&c->cli, TRILHA_EXIT_OK);
  free(c->types);
  free(c);
}

const trilha_part_kind trilha_part_kind_consumer = {"consumer",   plan_consumers, open_consumer,
                                                    run_consumer, stop_consumer,  close_consumer};
