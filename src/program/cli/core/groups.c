/* cli/core/groups: see groups.h. The overview must fit 80 columns and 23 lines in both languages. */
#include "cli/core/groups.h"

#include <stdio.h>

const trilha_cli_group trilha_cli_groups[] = {
    {{"setup", "instalação"}, {"init", "config", "source", "grant", "revoke", "token", "demo", "completion"}},
    {{"operation", "operação"}, {"serve", "status", "doctor", "console", "retry", "errors", "version", "help"}},
    {{"publishing", "publicação"}, {"publish", "events", "registry", "schema"}},
    {{"consuming", "consumo"}, {"consume", "consumers", "dlq", "kafka", "guarantees"}},
    {{"delivery", "entrega"}, {"outbox", "worker", "inbox", "service", "purge"}},
    {{"data", "dados"}, {"log", "archive", "backup", "restore", "subject", "keyring", "audit"}},
    {.name = {NULL, NULL}}};

/* clang-format off */
#define DAILY(X) \
  X(status) X(doctor) X(console) X(serve) X(publish) X(events_list) X(outbox_lanes) X(outbox_show) X(dlq_list) X(retry)
/* clang-format on */
#define DECLARE(name) extern const trilha_cli_verb trilha_cli_verb_##name;
#define ADDRESS(name) &trilha_cli_verb_##name,
DAILY(DECLARE)
const trilha_cli_verb *const trilha_cli_daily[] = {DAILY(ADDRESS) NULL};

const char *trilha_cli_noun_summary(const char *noun) {
  static const char *const summaries[][2] = {
      {"archive", "move old events to Parquet files"},
      {"audit", "list the audit trail and check action names"},
      {"config", "check and show the configuration"},
      {"consumers", "list, pause, move and repair consumers"},
      {"dlq", "list and repair failed deliveries of the event log"},
      {"errors", "explain error codes and list their HTTP statuses"},
      {"events", "search, show, trace, replay and follow events"},
      {"inbox", "list the messages that an inbox accepted"},
      {"kafka", "create topics, forward the log to Kafka, and watch its consumers"},
      {"keyring", "add and list redaction keys"},
      {"log", "show the log's size, and partition and index it"},
      {"outbox", "install, inspect and repair a transactional outbox"},
      {"purge", "delete old settled messages and inbox rows"},
      {"registry", "register, check and explain event types"},
      {"restore", "resume safely after a database went back in time"},
      {"schema", "check JSON documents against a schema"},
      {"service", "allow service credentials to dispatch message types"},
      {"source", "list and check the registered outboxes"},
      {"subject", "grant access to sealed fields, and report or erase a person's data"},
      {"token", "issue API tokens for local development"},
      {"worker", "run, list and drain an outbox's workers"}};
  for (size_t i = 0; i < sizeof summaries / sizeof summaries[0]; i++)
    if (strcmp(summaries[i][0], noun) == 0) return summaries[i][1];
  return noun;
}

const char *trilha_cli_first_word(const trilha_cli_verb *verb) {
  return verb->noun == NULL ? verb->name : verb->noun;
}

const char *trilha_cli_title(const trilha_cli_verb *verb, char out[TRILHA_CLI_TITLE_SIZE]) {
  snprintf(out, TRILHA_CLI_TITLE_SIZE, "%s%s%s", verb->noun == NULL ? "" : verb->noun, verb->noun == NULL ? "" : " ",
           verb->name);
  return out;
}
