/* cli/core/ids: see ids.h. */
#include "cli/core/ids.h"

#include <stdlib.h>

#include "base/short_id.h"
#include "cli/core/messages.h"
#include "cli/core/outbox.h"
#include "trilha/ids.h"

#define SAY_ID_AMBIGUOUS \
  "several ids match %s; use the one that you mean:", "vários ids correspondem a %s; use aquele que você quer:"
#define SAY_PADDED_NUMBER                                                                                               \
  "warning: %s is taken as a dead letter's number; drop the leading zeros, or it may match an event's id",              \
      "aviso: %s foi lido como o número de uma dead letter; tire os zeros à esquerda, ou ele pode casar com o id de " \
      "um evento"

enum { WORKER = -1, CANDIDATES = TRILHA_ID_MATCHES_MAX - 1 };

/* Where the command line has ids: in an option of this name, or in the operands if the first has this name. The first
 * row that fits applies. The options of `publish` give new ids, and are not here. */
static const struct {
  const char *noun, *name;
  int kind;
} IDS[] = {{NULL, "MESSAGE-ID", TRILHA_ID_MESSAGE},
           {NULL, "MESSAGE_ID", TRILHA_ID_MESSAGE},
           {NULL, "EVENT_ID", TRILHA_ID_EVENT},
           {NULL, "CORRELATION_ID", TRILHA_ID_CORRELATION},
           {NULL, "WORKER", WORKER},
           {"dlq", "ID", TRILHA_ID_DEAD_LETTER},
           {"dlq", "id", TRILHA_ID_DEAD_LETTER},
           {"dlq", "event-id", TRILHA_ID_EVENT},
           {"events", "correlation-id", TRILHA_ID_CORRELATION},
           {"inbox", "message", TRILHA_ID_INBOX_MESSAGE},
           {"outbox", "message", TRILHA_ID_MESSAGE}};

bool trilha_cli_names_one_message(trilha_outbox *outbox, trilha_text short_id) {
  const trilha_id_query query = {.kind = TRILHA_ID_MESSAGE, .text = short_id, .outbox = outbox};
  trilha_id_matches matches = {0};
  return trilha_id_resolve(&query, &matches, NULL) == TRILHA_OK && matches.count == 1;
}

static int replace(trilha_cli *cli, trilha_cli_args *args, const char **value, trilha_text id) {
  char **all = realloc(args->whole_ids, (args->whole_id_count + 1) * sizeof *all);
  if (all != NULL) args->whole_ids = all;
  char *copy = all == NULL ? NULL : strndup(id.data, id.size);
  if (copy == NULL) {
    trilha_cli_say(cli, SAY_NO_MEMORY);
    return TRILHA_EXIT_FAILED;
  }
  *value = all[args->whole_id_count++] = copy;
  return TRILHA_EXIT_OK;
}

/* --- workers, whose ids are no UUIDs ------------------------------------------------------------------------------ */

typedef struct workers {
  trilha_text prefix;
  trilha_buffer ids; /* each terminated */
  size_t count;
  bool exact; /* the prefix is itself an id */
} workers;

static trilha_status keep_worker(void *user, const trilha_outbox_worker *worker) {
  workers *found = user;
  const trilha_text id = worker->worker;
  found->exact = found->exact || trilha_text_equal(id, found->prefix);
  if (id.size <= found->prefix.size || memcmp(id.data, found->prefix.data, found->prefix.size) != 0) return TRILHA_OK;
  found->count++;
  trilha_buffer_add_text(&found->ids, id);
  trilha_buffer_add_char(&found->ids, '\0');
  return found->ids.failed;
}

static int resolve_worker(trilha_cli *cli, trilha_cli_args *args, const char **value) {
  if (strlen(*value) < TRILHA_ID_PREFIX_MIN) return TRILHA_EXIT_OK;
  const trilha_outbox_options where = trilha_cli_outbox_options(cli, args);
  workers found = {.prefix = trilha_text_of(*value)};
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_outbox_open(&where, &outbox, &error);
  if (status == TRILHA_OK) status = trilha_outbox_workers(outbox, keep_worker, &found, &error);
  trilha_outbox_close(outbox);
  if (status != TRILHA_OK || found.exact) found.count = 0; /* the subcommand uses the value as it is */
  int code = found.count == 1 ? replace(cli, args, value, trilha_text_of(found.ids.data)) : TRILHA_EXIT_OK;
  if (found.count > 1) {
    code = TRILHA_EXIT_USAGE;
    trilha_cli_say(cli, SAY_ID_AMBIGUOUS, *value);
    const char *id = found.ids.data;
    for (size_t i = 0; i < found.count && i <= CANDIDATES; i++, id += strlen(id) + 1)
      trilha_cli_hint(cli, "%s", "%s", i == CANDIDATES ? "…" : id);
  }
  trilha_buffer_done(&found.ids);
  return code;
}

/* --- UUIDs -------------------------------------------------------------------------------------------------------- */

static trilha_status open_and_resolve(trilha_cli *cli, const trilha_cli_args *args, trilha_id_query *query,
                                      trilha_id_matches *ret_matches, trilha_error *error) {
  trilha_status status;
  if (query->kind >= TRILHA_ID_MESSAGE) {
    const trilha_outbox_options where = trilha_cli_outbox_options(cli, args);
    status = trilha_outbox_open(&where, &query->outbox, error);
  } else {
    trilha_options options = trilha_cli_options(cli);
    options.keyring = NULL;
    status = trilha_open(&options, &query->log, error);
  }
  if (status == TRILHA_OK) status = trilha_id_resolve(query, ret_matches, error);
  trilha_outbox_close(query->outbox);
  trilha_close(query->log);
  return status;
}

static int report_several(trilha_cli *cli, const trilha_id_query *query, const trilha_id_matches *matches,
                          const trilha_error *error) {
  if (query->kind == TRILHA_ID_DEAD_LETTER) { /* the error's text has each one's colony */
    trilha_cli_fail(cli, error);
    return TRILHA_EXIT_USAGE;
  }
  trilha_cli_say(cli, SAY_ID_AMBIGUOUS, query->text.data);
  for (size_t i = 0; i < matches->count; i++) trilha_cli_hint(cli, "%s", "%s", i == CANDIDATES ? "…" : matches->ids[i]);
  return TRILHA_EXIT_USAGE;
}

static int resolve(trilha_cli *cli, trilha_cli_args *args, int kind, const char **value) {
  if (kind == WORKER) return resolve_worker(cli, args, value);
  trilha_id_query query = {
      .kind = (trilha_id_kind)kind, .text = trilha_text_of(*value), .colonia = trilha_cli_text(args, "colony")};
  trilha_id_matches matches = {0};
  trilha_error error = {0};
  /* Without a store, this succeeds for every text that needs no query. */
  trilha_status status = trilha_id_resolve(&query, &matches, NULL);
  if (status != TRILHA_OK) status = open_and_resolve(cli, args, &query, &matches, &error);
  if (status == TRILHA_OK) return replace(cli, args, value, matches.id);
  /* Scripts may pad a number. A mistyped id must not dismiss another dead letter, however. */
  if (status == TRILHA_NOT_FOUND && kind == TRILHA_ID_DEAD_LETTER && trilha_id_is_padded_number(query.text) &&
      strcmp(cli->verb->name, "dismiss") != 0) {
    trilha_cli_say(cli, SAY_PADDED_NUMBER, *value);
    return TRILHA_EXIT_OK;
  }
  return status == TRILHA_CONFLICT ? report_several(cli, &query, &matches, &error) : trilha_cli_fail(cli, &error);
}

static int resolve_named(trilha_cli *cli, trilha_cli_args *args, trilha_text name, const char **value) {
  const char *noun = cli->verb->noun == NULL ? "" : cli->verb->noun;
  for (size_t i = 0; i < sizeof IDS / sizeof IDS[0]; i++)
    if (trilha_text_is(name, IDS[i].name) && (IDS[i].noun == NULL || strcmp(IDS[i].noun, noun) == 0))
      return resolve(cli, args, IDS[i].kind, value);
  return TRILHA_EXIT_OK;
}

int trilha_cli_resolve_ids(trilha_cli *cli, trilha_cli_args *args) {
  const char *first = cli->verb->operands + (cli->verb->operands[0] == '[');
  const trilha_text name = {first, strspn(first, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_")};
  const bool repeats = strchr(first, ' ') == NULL;
  int status = TRILHA_EXIT_OK;
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < args->operand_count && (i == 0 || repeats); i++)
    status = resolve_named(cli, args, name, &args->operands[i]);
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < args->given_count; i++)
    status = resolve_named(cli, args, trilha_text_of(args->given[i].option->name), &args->given[i].value);
  return status;
}
