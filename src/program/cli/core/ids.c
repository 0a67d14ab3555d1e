/* cli/core/ids: looks a prefix up in the store. */
#include "cli/core/ids.h"

#include <stdlib.h>

#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/outbox.h"
#include "trilha/ids.h"

#define SAY_ID_AMBIGUOUS                                       \
  "several ids begin with %s; type more of the one you mean:", \
      "vários ids começam com %s; digite mais do que você quer:"

enum { PREFIX_MIN = 4, CANDIDATES = 5 };

typedef enum id_kind { NO_ID, MESSAGE, EVENT, CORRELATION, WORKER } id_kind;

typedef struct matches {
  trilha_text prefix;
  trilha_buffer ids; /* each terminated */
  size_t count;
  bool exact; /* the prefix is itself an id */
} matches;

static trilha_status keep_id(void *user, trilha_text id) {
  matches *m = user;
  if (m->count++ >= CANDIDATES) return TRILHA_OK;
  trilha_buffer_add_text(&m->ids, id);
  trilha_buffer_add_char(&m->ids, '\0');
  return m->ids.failed;
}

static trilha_status keep_worker(void *user, const trilha_outbox_worker *worker) {
  matches *m = user;
  trilha_text id = worker->worker;
  m->exact = m->exact || trilha_text_equal(id, m->prefix);
  return id.size > m->prefix.size && memcmp(id.data, m->prefix.data, m->prefix.size) == 0 ? keep_id(m, id) : TRILHA_OK;
}

bool trilha_cli_names_one_message(trilha_outbox *outbox, trilha_text prefix) {
  matches m = {0};
  trilha_error error = {0};
  trilha_status status = trilha_outbox_message_ids(outbox, prefix, 2, keep_id, &m, &error);
  trilha_buffer_done(&m.ids);
  return status == TRILHA_OK && m.count == 1;
}

static trilha_status find_in_outbox(trilha_cli *cli, const trilha_cli_args *args, id_kind kind, matches *m,
                                    trilha_error *error) {
  const trilha_outbox_options where = trilha_cli_outbox_options(cli, args);
  trilha_outbox *outbox = NULL;
  trilha_status status = trilha_outbox_open(&where, &outbox, error);
  if (status == TRILHA_OK)
    status = kind == WORKER ? trilha_outbox_workers(outbox, keep_worker, m, error)
                            : trilha_outbox_message_ids(outbox, m->prefix, CANDIDATES + 1, keep_id, m, error);
  trilha_outbox_close(outbox);
  return status;
}

static trilha_status find_in_log(trilha_cli *cli, id_kind kind, matches *m, trilha_error *error) {
  trilha_options options = trilha_cli_options(cli);
  trilha *handle = NULL;
  options.keyring = NULL;
  trilha_status status = trilha_open(&options, &handle, error);
  if (status == TRILHA_OK)
    status = (kind == EVENT ? trilha_event_ids : trilha_correlation_ids)(handle, m->prefix, CANDIDATES + 1, keep_id, m,
                                                                         error);
  trilha_close(handle);
  return status;
}

static int report_none(trilha_cli *cli, id_kind kind, const char *prefix) {
  trilha_error error = {0};
  trilha_error_set(&error, TRILHA_NOT_FOUND, kind == MESSAGE ? "MESSAGE_NOT_FOUND" : "EVENT_NOT_FOUND",
                   "no %s begins with %s",
                   kind == MESSAGE ? "message id"
                   : kind == EVENT ? "event id"
                                   : "correlation id",
                   prefix);
  return trilha_cli_fail(cli, &error);
}

static int report_several(trilha_cli *cli, const matches *m) {
  trilha_cli_say(cli, SAY_ID_AMBIGUOUS, m->prefix.data);
  const char *id = m->ids.data;
  for (size_t i = 0; i < m->count && i <= CANDIDATES; i++) {
    trilha_cli_puts(&cli->err, "  ");
    trilha_cli_put_safe(&cli->err, trilha_text_of(i == CANDIDATES ? "…" : id));
    trilha_cli_puts(&cli->err, "\n");
    if (i < CANDIDATES) id += strlen(id) + 1;
  }
  return TRILHA_EXIT_USAGE;
}

/* Whole ids and malformed ones are left to the subcommand. */
static bool is_uuid_prefix(const char *text) {
  static const char shape[] = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
  size_t size = strlen(text);
  if (size >= sizeof shape - 1) return false;
  for (size_t i = 0; i < size; i++)
    if (shape[i] == '-' ? text[i] != '-' : strchr("0123456789abcdefABCDEF", text[i]) == NULL) return false;
  return true;
}

static int resolve(trilha_cli *cli, trilha_cli_args *args, id_kind kind, const char **value) {
  if (kind == NO_ID || args->whole_id != NULL || strlen(*value) < PREFIX_MIN) return TRILHA_EXIT_OK;
  if (kind != WORKER && !is_uuid_prefix(*value)) return TRILHA_EXIT_OK;
  matches m = {.prefix = trilha_text_of(*value)};
  trilha_error error = {0};
  trilha_status found = kind == MESSAGE || kind == WORKER ? find_in_outbox(cli, args, kind, &m, &error)
                                                          : find_in_log(cli, kind, &m, &error);
  int status = TRILHA_EXIT_OK;
  if (kind == WORKER && (found != TRILHA_OK || m.exact || m.count == 0))
    status = TRILHA_EXIT_OK; /* the subcommand uses it as it is */
  else if (found != TRILHA_OK)
    status = trilha_cli_fail(cli, &error);
  else if (m.count != 1)
    status = m.count == 0 ? report_none(cli, kind, *value) : report_several(cli, &m);
  else
    *value = args->whole_id = trilha_buffer_take(&m.ids, &m.count);
  trilha_buffer_done(&m.ids);
  return status;
}

static id_kind kind_of_operand(const char *operands) {
  static const char *const names[] = {
      [MESSAGE] = "MESSAGE-ID", [EVENT] = "EVENT_ID", [CORRELATION] = "CORRELATION_ID", [WORKER] = "WORKER"};
  operands += *operands == '[';
  for (id_kind kind = MESSAGE; kind <= WORKER; kind++)
    if (trilha_text_is((trilha_text){operands, strcspn(operands, " ]")}, names[kind])) return kind;
  return NO_ID;
}

int trilha_cli_resolve_ids(trilha_cli *cli, trilha_cli_args *args) {
  const trilha_cli_verb *verb = cli->verb;
  int status = args->operand_count == 0 ? TRILHA_EXIT_OK
                                        : resolve(cli, args, kind_of_operand(verb->operands), &args->operands[0]);
  /* Elsewhere, as in `publish`, these options give new ids. */
  bool filters = verb->noun != NULL && (strcmp(verb->noun, "events") == 0 || strcmp(verb->noun, "dlq") == 0);
  for (size_t i = 0; filters && status == TRILHA_EXIT_OK && i < args->given_count; i++) {
    const char *name = args->given[i].option->name;
    id_kind kind = strcmp(name, "event-id") == 0 ? EVENT : strcmp(name, "correlation-id") == 0 ? CORRELATION : NO_ID;
    status = resolve(cli, args, kind, &args->given[i].value);
  }
  return status;
}
