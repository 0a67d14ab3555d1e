/* doctor/advice: see advice.h. */
#include "doctor/advice.h"

#include "doctor/doctor.h"
#include "os/shell.h"

#define PROGRAM "trilha "
#define MIGRATE "run `dotnet ef migrations add NAME` and apply it; without migrations, call TrilhaOutbox.InstallAsync()"

const char trilha_advice_hidden_store[] = " --store " TRILHA_OS_VARIABLE("TRILHA_STORE");

/* "Trilha" is also a Portuguese noun, so a handler's error may quote 'trilha sonora'. Only these words begin a command.
 */
static const char *const COMMANDS[] = {
    "--help",  "archive", "audit",  "backup",  "completion", "config",     "console", "consume", "consumers", "demo",
    "dlq",     "doctor",  "errors", "events",  "grant",      "guarantees", "help",    "inbox",   "init",      "kafka",
    "keyring", "log",     "outbox", "publish", "purge",      "registry",   "restore", "retry",   "revoke",    "schema",
    "serve",   "service", "source", "status",  "subject",    "token",      "version", "worker"};

/* The first match counts, and any other subcommand takes a store. A test compares this with the program's help. */
static const struct {
  const char *words;
  trilha_advice_scope scope;
} SCOPES[] = {
    {"outbox", TRILHA_SCOPE_OUTBOX},
    {"inbox", TRILHA_SCOPE_OUTBOX},
    {"worker", TRILHA_SCOPE_OUTBOX},
    {"service", TRILHA_SCOPE_OUTBOX},
    {"purge", TRILHA_SCOPE_OUTBOX},
    {"restore reconcile", TRILHA_SCOPE_OUTBOX},
    {"kafka topics", TRILHA_SCOPE_CONFIG},
    {"source", TRILHA_SCOPE_CONFIG},
    {"audit lint", TRILHA_SCOPE_NONE},
    {"completion", TRILHA_SCOPE_NONE},
    {"demo", TRILHA_SCOPE_NONE},
    {"errors", TRILHA_SCOPE_NONE},
    {"help", TRILHA_SCOPE_NONE},
    {"init --nestjs", TRILHA_SCOPE_NONE},
    {"keyring", TRILHA_SCOPE_NONE},
    {"schema", TRILHA_SCOPE_NONE},
    {"version", TRILHA_SCOPE_NONE},
    {"init --nestjs-outbox", TRILHA_SCOPE_NONE},
    {"retry --destination", TRILHA_SCOPE_OUTBOX}, /* with an id, it searches every outbox */
};

/* The program's options, as the library's texts name them, and each host's words for them. NULL: the same.
 * They are phrases, because an error may also name a payload's field that is spelled like an option. */
static const struct {
  const char *program, *node, *dotnet;
} OPTIONS[] = {
    {"run `trilha outbox show ID --errors --reason TEXT`", "call the operator's revealErrors()",
     "call RevealErrorsAsync"},
    {"run `trilha init`; in .NET, add", NULL, "add"},
    {"; in .NET, add .WithAudit() to AddTrilha and then a new migration", "", NULL},
    {"check its spelling, or add a route", NULL, MIGRATE},
    {"the option HandlerTimeout in .NET, and timeoutMs in Node", "the option timeoutMs", "the option HandlerTimeout"},
    {"a opção HandlerTimeout no .NET, e timeoutMs no Node", "a opção timeoutMs", "a opção HandlerTimeout"},
    {"add --allow-old (allow_old in the API)", "pass allowOld", "pass allowOld"},
    {"--allow-network, or the setting allow_networks", NULL, "the webhook's AllowedNetworks"},
    {"add a kafka section to trilha.yaml, or set TRILHA_KAFKA", "set the option kafka", NULL},
    {"trilha.yaml or TRILHA_KAFKA", "the option kafka", NULL},
    {"trilha.yaml ou TRILHA_KAFKA", "options.kafka", NULL},
    {"erasure_ledger in trilha.yaml", "TRILHA_ERASURE_LEDGER", "TRILHA_ERASURE_LEDGER"},
    {"erasure_ledger em trilha.yaml", "TRILHA_ERASURE_LEDGER", "TRILHA_ERASURE_LEDGER"},
    {"`keyring`, or pass --keyring", "the option keyring", NULL},
    {"max_in_flight allows", "maxInFlight allows", "MaxConcurrency allows"},
    {"max_in_flight permite", "maxInFlight permite", "MaxConcurrency permite"},
    {"sources[].purge_interval_s", "retention", "Retention"},
    {"sources[].messages_days", "retention.messagesDays", "Retention.Messages"},
    {"sources[].inbox_days", "retention.inboxDays", "Retention.Inbox"},
    {"sources[].receipts_days", "retention.receiptsDays", "Retention.Receipts"},
    {"sources[].aggregates_days", "retention.aggregatesDays", "Retention.Aggregates"},
    {"sources[].inbox_marks_days", "retention.inboxMarksDays", "Retention.InboxMarks"},
};

static trilha_text after(trilha_text text, size_t size) {
  return (trilha_text){text.data + size, text.size - size};
}

static bool starts_with(trilha_text text, const char *start) {
  return text.size >= strlen(start) && memcmp(text.data, start, strlen(start)) == 0;
}

static bool starts_with_words(trilha_text text, const char *words) {
  return starts_with(text, words) && (text.size == strlen(words) || text.data[strlen(words)] == ' ');
}

/* The offset of the blank before `word`, or the size of `words`. */
static size_t find_word(trilha_text words, const char *word) {
  size_t at = 0;
  while (at < words.size && !(words.data[at] == ' ' && starts_with_words(after(words, at + 1), word))) at++;
  return at;
}

static bool has_word(trilha_text words, const char *word) {
  return find_word(words, word) < words.size;
}

bool trilha_advice_of_host(trilha_text name, trilha_advice *ret_advice) {
  const bool is_node = trilha_text_is(name, "node");
  if (!is_node && !trilha_text_is(name, "dotnet")) return false;
  *ret_advice = (trilha_advice){.host = is_node ? TRILHA_HOST_NODE : TRILHA_HOST_DOTNET,
                                .program = is_node ? "npx trilha" : "dotnet trilha",
                                .store_flag = trilha_advice_hidden_store,
                                .needs_store_variable = true};
  return true;
}

trilha_advice_scope trilha_advice_scope_of(trilha_text words) {
  if (starts_with(words, "-") || has_word(words, "--help")) return TRILHA_SCOPE_NONE;
  for (size_t i = 0; i < sizeof SCOPES / sizeof SCOPES[0]; i++)
    if (starts_with_words(words, SCOPES[i].words)) return SCOPES[i].scope;
  return TRILHA_SCOPE_STORE;
}

/* --- one command -------------------------------------------------------------------------------------------------- */

static void add_with_message_id(trilha_buffer *out, const trilha_advice *advice, trilha_text words) {
  const size_t id = find_word(words, "ID");
  const bool is_operand = id < words.size && memchr(words.data, '-', id) == NULL;
  if (is_operand && advice->message_id.size > 0) {
    trilha_buffer_append(out, words.data, id);
    trilha_doctor_add_word(out, advice->message_id);
    words = after(words, id + strlen(" ID"));
  }
  trilha_buffer_add_text(out, words);
}

static void add_option(trilha_buffer *out, const char *option, const char *value) {
  trilha_buffer_add_format(out, " %s", option);
  trilha_doctor_add_word(out, trilha_text_of(value));
}

/* Returns whether it added the store. */
static bool add_location(trilha_buffer *out, const trilha_advice *advice, trilha_text words) {
  const trilha_advice_scope scope = trilha_advice_scope_of(words);
  if (scope < TRILHA_SCOPE_STORE || has_word(words, "--store") || has_word(words, "--source")) return false;
  const bool of_outbox = scope == TRILHA_SCOPE_OUTBOX;
  if (of_outbox && advice->source != NULL) {
    add_option(out, "--source", advice->source);
    return false;
  }
  if (of_outbox && advice->outboxes_elsewhere) return false;
  if (of_outbox && advice->schema != NULL && !has_word(words, "--schema")) add_option(out, "--schema", advice->schema);
  if (advice->store_flag != NULL) trilha_buffer_add_string(out, advice->store_flag);
  return advice->store_flag != NULL;
}

/* The program refuses --schema beside --source. */
static void add_without_schema(trilha_buffer *out, const trilha_advice *advice, trilha_text words) {
  const size_t option = find_word(words, "--schema");
  size_t end = option + strlen(" --schema ");
  while (end < words.size && words.data[end] != ' ') end++;
  add_with_message_id(out, advice, (trilha_text){words.data, option});
  if (end < words.size) trilha_buffer_add_text(out, after(words, end));
}

/* Returns whether it added the store. */
static bool add_command(trilha_buffer *out, const trilha_advice *advice, trilha_text command) {
  const trilha_text words = after(command, strlen(PROGRAM));
  const trilha_text own = {words.data, find_word(words, "--exec")}; /* the rest goes to another program */
  const trilha_advice_scope scope = trilha_advice_scope_of(own);
  if (advice->config_variable != NULL && scope >= TRILHA_SCOPE_CONFIG)
    trilha_buffer_add_string(out, advice->config_variable);
  trilha_buffer_add_format(out, "%s ", advice->program == NULL ? "trilha" : advice->program);
  if (scope == TRILHA_SCOPE_OUTBOX && advice->source != NULL && !has_word(own, "--store") && !has_word(own, "--source"))
    add_without_schema(out, advice, own);
  else
    add_with_message_id(out, advice, own);
  const bool added_store = add_location(out, advice, own);
  trilha_buffer_add_text(out, after(words, own.size));
  return added_store;
}

static const char *store_note(const trilha_advice *advice) {
  if (advice->host == TRILHA_HOST_DOTNET)
    return advice->portuguese ? "instale Trilha.Tool e defina TRILHA_STORE como a string de conexão"
                              : "install Trilha.Tool, and set TRILHA_STORE to the connection string";
  return advice->portuguese ? "defina TRILHA_STORE como a URL do banco" : "set TRILHA_STORE to the database's URL";
}

void trilha_advice_add_line(trilha_buffer *out, const trilha_advice *advice, trilha_text line) {
  if (starts_with(line, PROGRAM))
    add_command(out, advice, line);
  else
    trilha_buffer_add_text(out, line);
}

/* --- prose -------------------------------------------------------------------------------------------------------- */

/* The command that `text` begins with, without its quotes; absent if there is none. */
static trilha_text quoted_command(trilha_text text) {
  if (!starts_with(text, "`" PROGRAM) && !starts_with(text, "'" PROGRAM)) return (trilha_text){0};
  const char *start = text.data + 1, *end = trilha_text_find(after(text, 1), text.data[0]);
  if (end == NULL) return (trilha_text){0};
  const trilha_text quoted = {start, (size_t)(end - start)};
  for (size_t i = 0; i < sizeof COMMANDS / sizeof COMMANDS[0]; i++)
    if (starts_with_words(after(quoted, strlen(PROGRAM)), COMMANDS[i])) return quoted;
  return (trilha_text){0};
}

/* Returns whether it added the store. */
static bool add_quoted(trilha_buffer *out, const trilha_advice *advice, trilha_text command, char quote) {
  TRILHA_BUFFER_SCOPED buffer = {0};
  const bool added_store = add_command(&buffer, advice, command);
  const trilha_text completed = buffer.failed == TRILHA_OK ? trilha_buffer_text(&buffer) : command;
  if (!trilha_text_equal(completed, command)) quote = '`'; /* a value may have single quotes */
  trilha_buffer_add_char(out, quote);
  trilha_buffer_add_text(out, completed);
  trilha_buffer_add_char(out, quote);
  return added_store;
}

/* If `text` begins with an option of the program, appends the host's. Returns the size that it replaced. */
static size_t add_host_option(trilha_buffer *out, trilha_advice_host host, trilha_text text) {
  for (size_t i = 0; host != TRILHA_HOST_PROGRAM && i < sizeof OPTIONS / sizeof OPTIONS[0]; i++) {
    const char *own = host == TRILHA_HOST_NODE ? OPTIONS[i].node : OPTIONS[i].dotnet;
    if (own == NULL || text.data[0] != OPTIONS[i].program[0] || !starts_with(text, OPTIONS[i].program)) continue;
    trilha_buffer_add_string(out, own);
    return strlen(OPTIONS[i].program);
  }
  return 0;
}

void trilha_advice_add_text(trilha_buffer *out, const trilha_advice *advice, trilha_text text) {
  bool owes_note = advice->needs_store_variable;
  while (text.size > 0) {
    const trilha_text command = quoted_command(text);
    size_t taken = add_host_option(out, advice->host, text);
    if (taken == 0 && command.data != NULL) {
      if (add_quoted(out, advice, command, text.data[0]) && owes_note) {
        trilha_buffer_add_format(out, " (%s)", store_note(advice));
        owes_note = false;
      }
      taken = command.size + 2;
    } else if (taken == 0) {
      trilha_buffer_add_char(out, text.data[0]);
      taken = 1;
    }
    text = after(text, taken);
  }
}

/* --- errors ------------------------------------------------------------------------------------------------------- */

trilha_text trilha_advice_fault_of(trilha_text text) {
  for (size_t at = text.size; at-- > 0;)
    if (starts_with(after(text, at), ": ")) return (trilha_text){text.data, at};
  return text;
}

/* Its code is released, and also covers an outdated audit trail and a table that another tool made. */
bool trilha_advice_lacks_log(const trilha_error *error) {
  return strcmp(error->code, "STORE_NOT_INITIALIZED") == 0 && error->sqlstate[0] == '\0' &&
         strstr(error->text, "made by another tool") == NULL;
}

/* `outbox install` would create an outbox without the routes that EF Core's migrations add. */
const char *trilha_advice_fix_of_host(trilha_advice_host host, trilha_text code, bool portuguese) {
  if (host != TRILHA_HOST_DOTNET) return NULL;
  if (trilha_text_is(code, "STORE_FILE_MISSING"))
    return portuguese ? "confira o caminho, ou execute `dotnet ef migrations add NAME` e aplique a migração"
                      : "check the path, or " MIGRATE;
  if (!trilha_text_is(code, "OUTBOX_NOT_INSTALLED") && !trilha_text_is(code, "OUTBOX_OUTDATED")) return NULL;
  return portuguese ? "execute `dotnet ef migrations add NAME` e aplique a migração" : MIGRATE;
}

void trilha_advice_add_error(trilha_buffer *out, const trilha_advice *advice, trilha_text code, trilha_text text) {
  const char *fix = trilha_advice_fix_of_host(advice->host, code, advice->portuguese);
  trilha_advice_add_text(out, advice, fix == NULL ? text : trilha_advice_fault_of(text));
  if (fix != NULL) trilha_buffer_add_format(out, ": %s", fix);
}
