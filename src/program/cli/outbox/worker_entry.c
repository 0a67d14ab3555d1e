/* cli/outbox/worker_entry: see worker_entry.h. Without a transport flag the whole declaration applies. With one, its
 * limits do, and a webhook's credentials only if the URL is the declared one. */
#include "cli/outbox/worker_entry.h"

#include <stdlib.h>

#include "cli/core/messages.h"
#include "trilha/relay.h"

#define SAY_OTHER_URL                                                                      \
  "%s declares another URL for %s, so its secrets, headers and certificates are not used", \
      "%s declara outra URL para %s, então seus segredos, cabeçalhos e certificados não são usados"
#define SAY_OTHER_STORE                                                                            \
  "%s declares %s for another store, or spells it differently: use --source %s to run that entry", \
      "%s declara %s para outro banco, ou o escreve de outro modo: use --source %s para executar essa entrada"

enum { SECONDS_MAX = 86400, COUNT_MAX = 1000000 };

int trilha_cli_transport_flags(const trilha_cli_args *args, const char **ret_kind) {
  static const struct {
    const char *option, *kind;
  } flags[] = {{"bus", "log"}, {"stdout", "stdout"}, {"exec", "exec"}, {"webhook", "webhook"}, {"kafka", "kafka"}};
  int given = 0;
  for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
    if (!trilha_cli_has(args, flags[i].option)) continue;
    given++;
    *ret_kind = flags[i].kind;
  }
  return given;
}

typedef struct declaration {
  const trilha_config_source *source;
  const trilha_config_destination *destination;
  const trilha_config_node *webhook;   /* whose credentials may be used */
  const trilha_config_source *similar; /* without `source`: one that differs only in its store */
} declaration;

/* --store often names the source's database with another login. Only the webhook's URL can match then. */
static declaration find_declaration(const trilha_config *config, const trilha_config_source *given, const char *url) {
  declaration found = {0};
  size_t source_count = 0, count = 0;
  if (config == NULL) return found;
  const trilha_config_source *sources = trilha_config_outboxes(config, &source_count);
  const trilha_config_destination *all = trilha_config_destinations(config, &count);
  for (size_t i = 0; i < count * source_count; i++) {
    const trilha_config_destination *d = &all[i / source_count];
    const trilha_config_source *s = &sources[i % source_count];
    const char *declared_url = trilha_node_text(d->transport, "url");
    const bool same_url = declared_url != NULL && (url == NULL || strcmp(url, declared_url) == 0);
    if (!trilha_config_destination_serves(d, s) || !trilha_text_equal(s->schema, given->schema)) continue;
    if (given->name.data != NULL ? trilha_text_equal(s->name, given->name) : trilha_text_equal(s->store, given->store))
      return (declaration){s, d, same_url ? d->transport : NULL, NULL};
    if (given->name.data == NULL) found.similar = s;
    if (given->name.data == NULL && url != NULL && same_url) found.webhook = d->transport;
  }
  return found;
}

static int take_numbers(trilha_cli_worker_entry *entry, trilha_cli *cli, const trilha_cli_args *args) {
  trilha_config_source *s = &entry->source;
  const struct {
    const char *name;
    int max, scale;
    int64_t *value;
  } numbers[] = {{"timeout", SECONDS_MAX, 1000, &s->timeout_ms},
                 {"lease", SECONDS_MAX, 1000, &s->lease_ms},
                 {"backoff", SECONDS_MAX, 1000, &s->backoff_ms},
                 {"attempts", COUNT_MAX, 1, &s->attempts},
                 {"quota", COUNT_MAX, 1, &s->quota},
                 {"weight", TRILHA_RELAY_WORKERS_MAX, 1, &s->weight},
                 {"batch", TRILHA_RELAY_LANES_MAX, 1, &s->batch},
                 {"max-in-flight", COUNT_MAX, 1, &entry->destination.max_in_flight}};
  for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
    const int64_t number = trilha_cli_number(args, numbers[i].name, 0);
    if (number > numbers[i].max) return trilha_cli_usage(cli, SAY_NUMBER_TOO_LARGE, numbers[i].name, numbers[i].max);
    if (trilha_cli_has(args, numbers[i].name)) *numbers[i].value = number * numbers[i].scale;
  }
  trilha_config_destination *d = &entry->destination;
  if (trilha_cli_has(args, "timeout")) d->timeout_ms = 0;
  if (trilha_cli_has(args, "attempts")) d->max_attempts = d->retry_for_ms = 0;
  if (trilha_cli_has(args, "backoff")) d->initial_backoff_ms = d->max_backoff_ms = 0;
  if (trilha_cli_has(args, "max-in-flight")) d->concurrency = 0;
  s->counts_attempts |= trilha_cli_has(args, "attempts") || trilha_cli_has(args, "backoff");
  return TRILHA_EXIT_OK;
}

static int take_transport(trilha_cli_worker_entry *entry, trilha_cli *cli, const trilha_cli_args *args,
                          const char *kind) {
  entry->words = (const char **)calloc(args->command_count + 1, sizeof *entry->words);
  if (entry->words == NULL) return trilha_cli_usage(cli, SAY_NO_MEMORY);
  for (size_t i = 0; i < args->command_count; i++) entry->words[i] = args->command[i];
  entry->command = (trilha_config_node){.name = "command", .words = entry->words, .count = args->command_count};
  entry->transport = (trilha_config_node){.name = kind, .children = &entry->command, .count = 1};
  entry->destination.transport = &entry->transport;
  return TRILHA_EXIT_OK;
}

int trilha_cli_worker_entry_init(trilha_cli_worker_entry *entry, trilha_cli *cli, const trilha_cli_args *args,
                                 const trilha_config_source *source, const trilha_config *declared) {
  const char *kind = NULL, *url = trilha_cli_value(args, "webhook");
  const bool has_flag = trilha_cli_transport_flags(args, &kind) > 0;
  const declaration found = find_declaration(declared, source, url);
  trilha_config_destination *d = &entry->destination;
  *entry = (trilha_cli_worker_entry){.source = has_flag || found.source == NULL ? *source : *found.source};
  if (found.destination != NULL) *d = *found.destination;
  d->name = trilha_cli_value(args, "destination");
  if (trilha_cli_has(args, "service")) d->credential = trilha_cli_value(args, "service");
  d->inherits_credential = d->credential != NULL && !trilha_cli_has(args, "service");
  if (url != NULL && found.webhook == NULL && trilha_node_text(d->transport, "url") != NULL)
    trilha_cli_say(cli, SAY_OTHER_URL, cli->config_path, d->name);
  if (found.similar != NULL) trilha_cli_say(cli, SAY_OTHER_STORE, cli->config_path, d->name, found.similar->name.data);
  int status = take_numbers(entry, cli, args);
  if (status != TRILHA_EXIT_OK) return status;
  if (has_flag && url == NULL) return take_transport(entry, cli, args, kind);
  if (url == NULL && found.webhook == NULL) return TRILHA_EXIT_OK;
  status = trilha_cli_webhook_settings_read(cli, args, found.webhook, &entry->webhook);
  if (status == TRILHA_EXIT_OK) d->transport = trilha_cli_webhook_settings_node(entry->webhook);
  return status;
}

void trilha_cli_worker_entry_done(trilha_cli_worker_entry *entry) {
  trilha_cli_webhook_settings_free(entry->webhook);
  free((void *)entry->words);
}
