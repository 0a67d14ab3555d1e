/* cli/service/consumer_part: a durable consumer whose handler is a program. */
#include "cli/service/consumer_part.h"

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
  trilha_consumer_job job;
  _Atomic(trilha_consumer *) running;
  trilha_cli_programs programs;
  /* The job of a declared consumer points to these. */
  trilha_cli cli; /* its own, because the handler may print a warning */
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

static trilha_status read_declared(consumer *c, const trilha_config_consumer *declared, trilha_error *error) {
  const char *slash = strrchr(declared->command[0], '/');
  const char *program = slash == NULL ? declared->command[0] : slash + 1;
  trilha_cli_init(&c->cli);
  c->exec = (trilha_cli_exec){.cli = &c->cli,
                              .argv = trilha_cli_exec_argv(declared->command),
                              .name = declared->name != NULL ? declared->name : program,
                              .each = declared->each,
                              .timeout_ms = declared->timeout_ms};
  trilha_cli_child_init(&c->exec.child, c->cli.err.fd);
  c->types = calloc(declared->type_count, sizeof *c->types);
  c->job = (trilha_consumer_job){.options = {.colonia = trilha_text_of(declared->colony),
                                             .grupo = trilha_text_of(declared->group),
                                             .types = c->types,
                                             .type_count = declared->type_count,
                                             .from = declared->from_start ? TRILHA_FROM_START : TRILHA_FROM_NOW,
                                             .lease_ms = (unsigned)declared->lease_ms,
                                             .batch_max = (unsigned)declared->batch},
                                 .more = {.size = sizeof c->job.more,
                                          .retry_attempts = (unsigned)declared->retry_attempts,
                                          .retry_delay_ms = (unsigned)declared->retry_delay_ms,
                                          .retry_max_delay_ms = (unsigned)declared->retry_max_delay_ms,
                                          .concurrency = (unsigned)declared->concurrency,
                                          .window = (unsigned)declared->window,
                                          .order_by = trilha_text_of(declared->order_by)},
                                 .require_full = declared->require_full,
                                 .exec = &c->exec};
  if (c->types == NULL || c->exec.argv == NULL) return trilha_error_no_memory(error);
  for (size_t i = 0; i < declared->type_count; i++) c->types[i] = trilha_text_of(declared->types[i]);
  return TRILHA_OK;
}

static trilha_status open_consumer(trilha_part *part, trilha_error *error) {
  consumer *c = part->state = calloc(1, sizeof *c);
  if (c == NULL) return trilha_error_no_memory(error);
  if (part->foreground != NULL) c->job = *(const trilha_consumer_job *)part->spec.item;
  trilha_status status = part->foreground != NULL ? TRILHA_OK : read_declared(c, part->spec.item, error);
  if (status == TRILHA_OK && part->foreground == NULL) status = refuse_patterns(part->spec.item, error);
  trilha_cli_exec *exec = c->job.exec;
  exec->give_up = give_up;
  exec->give_up_user = c;
  c->job.options.handler = trilha_cli_programs_handle;
  c->job.options.handler_nome = trilha_text_of(exec->name);
  c->job.options.user = &c->programs;
  c->job.more.own_timeout_ms = (uint64_t)exec->timeout_ms;
  if (status == TRILHA_OK)
    status =
        trilha_cli_programs_init(&c->programs, exec, c->job.more.concurrency == 0 ? 1 : c->job.more.concurrency, error);
  return status == TRILHA_OK ? trilha_cli_exec_find(exec->argv[0], error) : status;
}

/* A type may be registered later, but a misspelt one would never get an event. */
static void warn_of_unknown_types(const trilha_part *part, const trilha_consumer_job *job) {
  for (size_t i = 0; i < job->options.type_count; i++) {
    const trilha_text type = job->options.types[i];
    bool registered = false;
    if (trilha_registry_has_type(part->log, type, &registered, NULL) != TRILHA_OK) return;
    const bool unknown = !registered && !trilha_text_is(type, TRILHA_TOMBSTONE_TYPE) &&
                         !trilha_kafka_feeds(part->log, job->options.colonia, type);
    trilha_fields fields = {0};
    trilha_fields_text(&fields, "tipo", type);
    if (unknown && part->foreground != NULL)
      trilha_cli_say(job->exec->cli, SAY_CONSUMED_UNKNOWN, (int)type.size, type.data);
    else if (unknown)
      trilha_emit(&part->diagnostics, TRILHA_WARNING, "serve.type_unknown",
                  "a consumed type is not registered: check its spelling, or run `trilha registry apply`", &fields);
  }
}

static trilha_status run_consumer(trilha_part *part, trilha_error *error) {
  consumer *c = part->state;
  trilha_consumer *running = NULL;
  trilha_status status = trilha_part_open_log(part, error);
  if (status == TRILHA_OK && c->job.require_full)
    status = trilha_require_full_payload(part->log, c->job.options.colonia, (trilha_text){0}, error);
  if (status == TRILHA_OK) status = trilha_consumer_new_with(part->log, &c->job.options, &c->job.more, &running, error);
  if (status != TRILHA_OK) return status;
  atomic_store(&c->running, running);
  if (trilha_part_stopping(part)) return TRILHA_OK; /* stop_consumer() may have found nothing to stop */
  /* Only the service reports that it is ready. The run does the same, and outlasts an outage of the store. */
  if (part->foreground == NULL) status = trilha_consumer_prepare(running, error);
  if (status != TRILHA_OK) return status;
  atomic_store(&part->is_ready, true);
  warn_of_unknown_types(part, &c->job);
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
  if (part->foreground == NULL) {
    trilha_cli_exec_done(&c->exec);
    trilha_cli_done(&c->cli, TRILHA_EXIT_OK);
  }
  free(c->types);
  free(c);
}

const trilha_part_kind trilha_part_kind_consumer = {"consumer",   plan_consumers, open_consumer,
                                                    run_consumer, stop_consumer,  close_consumer};
