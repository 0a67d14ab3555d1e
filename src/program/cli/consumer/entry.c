/* cli/consumer/entry: see entry.h. */
#include "cli/consumer/entry.h"

#include <stdlib.h>

#include "cli/consumer/delivery_messages.h"
#include "cli/core/config_file.h"
#include "cli/core/messages.h"
#include "trilha/retry.h"
#include "trilha/subject.h"

enum {
  TIMEOUT_MS = 30000,
  TIMEOUT_S_MAX = 86400,
  LEASE_S_MAX = 3600,
  BATCH_MAX = 1000,
  RETRY_ATTEMPTS_MAX = 1000000000,
  RETRY_MS_MAX = 86400000
};

/* A subcommand without the option --group works on the whole colony, so it takes the longest time limit. */
static const trilha_config_consumer *find_declared(const trilha_cli_consumer_entry *entry, const trilha_cli *cli) {
  const bool any_group = trilha_cli_own_option(cli->verb, "group") == NULL;
  const trilha_config_consumer *found = NULL;
  size_t count = 0;
  const trilha_config_consumer *all = entry->declared == NULL ? NULL : trilha_config_consumers(entry->declared, &count);
  for (size_t i = 0; i < count; i++)
    if (any_group ? found == NULL || all[i].timeout_ms > found->timeout_ms
                  : trilha_text_equal(trilha_text_of(all[i].group), trilha_text_of(entry->consumer.group)))
      found = &all[i];
  return found;
}

/* A shorter time limit was chosen for the declared program, and could fail every call of this one. */
static void inherit_limits(trilha_config_consumer *c, const trilha_config_consumer *declared) {
  if (declared->timeout_ms > c->timeout_ms) c->timeout_ms = declared->timeout_ms;
  c->lease_ms = declared->lease_ms;
  c->retry_attempts = declared->retry_attempts;
  c->retry_delay_ms = declared->retry_delay_ms;
  c->retry_max_delay_ms = declared->retry_max_delay_ms;
}

static int take_lists(trilha_cli_consumer_entry *entry, trilha_cli *cli, const trilha_cli_args *args) {
  const char *const shell[] = {"/bin/sh", "-c", trilha_cli_value(args, "shell")};
  const size_t words = shell[2] != NULL ? 3 : args->command_count;
  size_t types = 0;
  if (shell[2] != NULL && trilha_cli_has(args, "exec")) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "exec", "shell");
  entry->command = (const char **)calloc(words + 1, sizeof *entry->command);
  entry->types = (const char **)calloc(args->given_count + 1, sizeof *entry->types);
  if (entry->command == NULL || entry->types == NULL) return trilha_cli_usage(cli, SAY_NO_MEMORY);
  for (size_t i = 0; i < words; i++) entry->command[i] = shell[2] != NULL ? shell[i] : args->command[i];
  for (size_t i = 0; i < args->given_count; i++)
    if (strcmp(args->given[i].option->name, "type") == 0) entry->types[types++] = args->given[i].value;
  if (words > 0) entry->consumer.command = entry->command;
  if (types > 0) {
    entry->consumer.types = entry->types;
    entry->consumer.type_count = types;
  }
  return TRILHA_EXIT_OK;
}

static int take_numbers(trilha_config_consumer *c, trilha_cli *cli, const trilha_cli_args *args) {
  const struct {
    const char *name;
    int max, scale;
    int64_t *value;
  } numbers[] = {{"timeout", TIMEOUT_S_MAX, 1000, &c->timeout_ms},
                 {"lease", LEASE_S_MAX, 1000, &c->lease_ms},
                 {"batch", BATCH_MAX, 1, &c->batch},
                 {"retry-attempts", RETRY_ATTEMPTS_MAX, 1, &c->retry_attempts},
                 {"retry-delay-ms", RETRY_MS_MAX, 1, &c->retry_delay_ms},
                 {"retry-max-delay-ms", RETRY_MS_MAX, 1, &c->retry_max_delay_ms},
                 {"concurrency", TRILHA_CONCURRENCY_MAX, 1, &c->concurrency},
                 {"window", TRILHA_WINDOW_EVENTS_MAX, 1, &c->window}};
  for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
    const int64_t number = trilha_cli_number(args, numbers[i].name, 0);
    if (number > numbers[i].max) return trilha_cli_usage(cli, SAY_NUMBER_TOO_LARGE, numbers[i].name, numbers[i].max);
    if (trilha_cli_has(args, numbers[i].name)) *numbers[i].value = number * numbers[i].scale;
  }
  return TRILHA_EXIT_OK;
}

static int take_from(trilha_config_consumer *c, trilha_cli *cli, const char *from) {
  if (from == NULL) return TRILHA_EXIT_OK;
  c->from_start = strcmp(from, "start") == 0;
  if (c->from_start || strcmp(from, "end") == 0) return TRILHA_EXIT_OK;
  if (trilha_cli_whole_number(from, &c->from_sequence) && c->from_sequence >= 1) return TRILHA_EXIT_OK;
  return trilha_cli_usage(cli, SAY_FROM_INVALID, from);
}

/* The file's entry was valid, so a mistake is named by its flags. */
static int check(const trilha_config_consumer *c, trilha_cli *cli) {
  if (c->retry_attempts == 0 && (c->retry_delay_ms != 0 || c->retry_max_delay_ms != 0))
    return trilha_cli_usage(cli, SAY_OPTION_MISSING, "retry-attempts");
  if (c->concurrency == 0 && (c->window != 0 || c->order_by != NULL))
    return trilha_cli_usage(cli, SAY_OPTION_NEEDS, c->window != 0 ? "window" : "order-by", "concurrency");
  if (c->concurrency > 1 && c->batch > 1) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "batch", "concurrency");
  if (c->window != 0 && c->window < c->concurrency) return trilha_cli_usage(cli, SAY_WINDOW_TOO_SMALL);
  if (c->order_by != NULL && !trilha_config_is_order_key(c->order_by))
    return trilha_cli_usage(cli, SAY_ORDER_BY_INVALID, c->order_by);
  return TRILHA_EXIT_OK;
}

int trilha_cli_consumer_entry_init(trilha_cli_consumer_entry *entry, trilha_cli *cli, const trilha_cli_args *args) {
  const bool has_handler = trilha_cli_has(args, "exec") || trilha_cli_has(args, "shell");
  trilha_config_consumer *c = &entry->consumer;
  *entry = (trilha_cli_consumer_entry){.consumer = {.colony = trilha_cli_value(args, "colony"),
                                                    .group = trilha_cli_value(args, "group"),
                                                    .timeout_ms = TIMEOUT_MS,
                                                    .batch = 1}};
  if (c->colony == NULL) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "colony");
  int status = trilha_cli_load_entries(cli, "consumers", c->colony, has_handler, &entry->declared);
  const trilha_config_consumer *declared = find_declared(entry, cli);
  if (declared != NULL && has_handler) inherit_limits(c, declared);
  if (declared != NULL && !has_handler) *c = *declared;
  c->each |= trilha_cli_has(args, "each");
  c->require_full |= trilha_cli_has(args, "require-full");
  if (trilha_cli_has(args, "name")) c->name = trilha_cli_value(args, "name");
  if (trilha_cli_has(args, "order-by")) c->order_by = trilha_cli_value(args, "order-by");
  if (status == TRILHA_EXIT_OK) status = take_lists(entry, cli, args);
  if (status == TRILHA_EXIT_OK) status = take_numbers(c, cli, args);
  if (status == TRILHA_EXIT_OK) status = take_from(c, cli, trilha_cli_value(args, "from"));
  return status == TRILHA_EXIT_OK ? check(c, cli) : status;
}

void trilha_cli_consumer_entry_done(trilha_cli_consumer_entry *entry) {
  trilha_config_free(entry->declared);
  free((void *)entry->command);
  free((void *)entry->types);
}

trilha_status trilha_cli_consumer_entry_guard(const trilha_cli_consumer_entry *entry, trilha *log,
                                              trilha_error *error) {
  const trilha_text colony = trilha_text_of(entry->consumer.colony);
  if (entry->consumer.require_full) return trilha_require_full_payload(log, colony, (trilha_text){0}, error);
  size_t count = 0;
  const trilha_config_consumer *all = entry->declared == NULL ? NULL : trilha_config_consumers(entry->declared, &count);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; i < count; i++)
    for (size_t k = 0; status == TRILHA_OK && all[i].require_full && k < all[i].type_count; k++)
      status = trilha_require_full_payload(log, colony, trilha_text_of(all[i].types[k]), error);
  return status;
}
