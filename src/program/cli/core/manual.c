/* cli/core/manual: see manual.h. */
#include "cli/core/manual.h"

#include <ctype.h>

#include "cli/core/groups.h"

/* Fixed, so that builds are reproducible. */
#define DATE "December 26, 2026"

static const char DESCRIPTION[] =
    "Trilha keeps an event log and transactional outboxes in an SQLite file or a PostgreSQL database, called the "
    "store. Each event is validated against its type's JSON Schema, stripped of personal data, and appended in one "
    "order. An outbox takes messages in your own transaction, and workers deliver them afterwards. A colony is a named "
    "module or service that publishes or consumes events.\n"
    "Results go to standard output, and everything else to standard error. On a terminal, tables are cut to its width "
    "and long runs show their progress. Control and bidirectional characters in data are always escaped. With --json, "
    "sequence numbers are strings.\n"
    "An event, message or correlation is named by its id, by its short id (the first and last eight digits, as in "
    "01a2b0fb-1bdad6a5), by its last eight digits, or by a prefix of at least four characters. A dead letter is named "
    "by its number or its event's id, and a worker by its id or a prefix. An ambiguous abbreviation changes nothing, "
    "and lists its matches. A state is accepted in every spelling that the program or the console shows.\n"
    "For commands on an outbox, the configuration's only source is the default. A keyring file must have mode 0600, or "
    "0640 if root owns it. Without a keyring, types with a hash rule cannot be published.";

typedef struct term {
  const char *name, *text;
} term;

static const term ENVIRONMENT[] = {
    {"TRILHA_STORE", "The default of --store."},
    {"TRILHA_KEYRING", "The default of --keyring."},
    {"TRILHA_CONFIG",
     "The default of --config. In the file, ${NAME} in a value is replaced by that environment variable."},
    {"TRILHA_KEY_DATABASE", "The URL of a separate database for the subject keys. It overrides key_database."},
    {"TRILHA_ERASURE_LEDGER",
     "The file of erasures, or the URL of a database that holds nothing else. It overrides erasure_ledger."},
    {"TRILHA_DATABASE_ALIAS",
     "A name that stands for the address of a PostgreSQL database, on a platform that changes the address by itself. "
     "Give a copy another one."},
    {"TRILHA_KAFKA", "The configuration's section kafka, as JSON. It takes precedence over the file."},
    {"OTEL_EXPORTER_OTLP_ENDPOINT",
     "Where commands that publish or consume send spans and metrics over OTLP/HTTP, as telemetry.otlp.endpoint. "
     "Without either, nothing is sent. OTEL_EXPORTER_OTLP_HEADERS, OTEL_EXPORTER_OTLP_CERTIFICATE, OTEL_SERVICE_NAME "
     "and OTEL_SDK_DISABLED apply too, as do the variables for resource attributes, samplers, the protocol and single "
     "signals. An invalid value is ignored with a warning."},
    {"TRILHA_PROXY_URL , TRILHA_PROXY_EXCEPT , TRILHA_PROXY_CA_FILE",
     "An HTTP proxy for all outgoing requests, the hosts that are reached without it, and its certificates."},
    {"TRILHA_COMMAND", "How printed commands start the program. The npm and .NET packages set it, as to npx trilha."},
    {"NO_COLOR", "Turns colours off."},
    {"COLUMNS", "Overrides the terminal's width."},
    {"LC_ALL , LC_MESSAGES , LANG",
     "The first one that is set selects the language: Portuguese if it begins with pt, and otherwise English. Output "
     "with --json is the same in both."},
    {"TMPDIR", "Where trilha demo creates its folder."},
    {NULL, NULL}};

static const term FILES[] = {
    {"trilha.db", "The default store."},
    {"trilha.db-wal , trilha.db-shm", "Parts of the same database while it is in use. Copy them with it."},
    {"trilha.yaml", "The default configuration."},
    {NULL, NULL}};

static const term EXITS[] = {{"0", "Success."},
                             {"1", "The operation failed."},
                             {"2", "Wrong usage."},
                             {"3", "Refused by validation."},
                             {"4", "The store cannot be reached, opened or written now."},
                             {NULL, NULL}};

/* Text for roff: ASCII only, with hyphens and quotes that can be pasted into a shell. */
static void put_escaped(trilha_cli_output *to, trilha_text text) {
  for (size_t at = 0; at < text.size;) {
    const size_t from = at;
    const unsigned point = (unsigned)trilha_utf8_next(text.data, text.size, &at);
    const char *escape = point == '\\'   ? "\\e"
                         : point == '-'  ? "\\-"
                         : point == '\'' ? "\\(aq"
                         : point == '`'  ? "\\(ga"
                         : point == '"'  ? "\\(dq"
                         : point == '~'  ? "\\(ti"
                                         : NULL;
    if (escape != NULL)
      trilha_cli_puts(to, escape);
    else if (point >= 0x80)
      trilha_cli_putf(to, "\\[u%04X]", point);
    else
      trilha_cli_put(to, (trilha_text){text.data + from, 1});
  }
}

/* A line feed begins a paragraph. Each sentence gets a line of its own, as roff expects. */
static void put_text(trilha_cli_output *to, const char *text) {
  while (*text != '\0') {
    size_t size = 0;
    while (text[size] != '\0' && text[size] != '\n' && !(size > 0 && text[size - 1] == '.' && text[size] == ' '))
      size++;
    if (*text == '.') trilha_cli_puts(to, "\\&");
    put_escaped(to, (trilha_text){text, size});
    trilha_cli_puts(to, text[size] == '\n' ? "\n.Pp\n" : "\n");
    text += size + strspn(text + size, " \n");
  }
}

/* `start` is a macro that takes the text as its last argument. */
static void put_macro(trilha_cli_output *to, const char *start, const char *text) {
  trilha_cli_putf(to, "%s \"", start);
  put_escaped(to, trilha_text_of(text));
  trilha_cli_puts(to, "\"\n");
}

static void put_terms(trilha_cli_output *to, const char *section, const char *macro, const term *terms) {
  trilha_cli_putf(to, ".Sh %s\n.Bl -tag -width Ds\n", section);
  for (; terms->name != NULL; terms++) {
    trilha_cli_putf(to, ".It %s%s\n", macro, terms->name);
    put_text(to, terms->text);
  }
  trilha_cli_puts(to, ".El\n");
}

static void put_option(trilha_cli_output *to, const trilha_cli_option *option) {
  trilha_cli_puts(to, ".It ");
  if (option->letter != 0) trilha_cli_putf(to, "Fl %c , ", option->letter);
  trilha_cli_putf(to, "Fl -%s", option->name);
  if (option->kind == TRILHA_CLI_FLAG)
    trilha_cli_puts(to, "\n");
  else
    put_macro(to, " Ar", option->argument);
  put_text(to, option->help.en);
}

static void put_options(trilha_cli_output *to, const trilha_cli_verb *verb) {
  trilha_cli_puts(to, ".Bl -tag -width Ds\n");
  for (const trilha_cli_option *o = verb->options; o != NULL && o->name != NULL; o++) put_option(to, o);
  for (const trilha_cli_option *o = trilha_cli_shared_options; o->name != NULL; o++) {
    const unsigned bit = trilha_cli_shared_bit(o);
    if (o->letter == 'h' || ((verb->shared & bit) != 0 && trilha_cli_own_option(verb, o->name) == NULL))
      put_option(to, o);
  }
  trilha_cli_puts(to, ".El\n");
}

static void put_examples(trilha_cli_output *to, const trilha_cli_verb *verb) {
  for (size_t i = 0; i < TRILHA_CLI_EXAMPLES_MAX && verb->examples[i].command != NULL; i++) {
    trilha_cli_puts(to, ".Bd -literal\n# ");
    put_escaped(to, trilha_text_of(verb->examples[i].says.en));
    trilha_cli_puts(to, "\n$ ");
    put_escaped(to, trilha_text_of(verb->examples[i].command));
    trilha_cli_puts(to, "\n.Ed\n");
  }
}

static void put_head(trilha_cli_output *to, const char *word) {
  trilha_cli_putf(to, ".Dd " DATE "\n.Dt TRILHA%s", *word == '\0' ? "" : "-");
  for (const char *c = word; *c != '\0'; c++) trilha_cli_putf(to, "%c", toupper((unsigned char)*c));
  trilha_cli_putf(to, " 1\n.Os Trilha\n.Sh NAME\n.Nm trilha%s%s\n", *word == '\0' ? "" : "-", word);
}

static void for_commands(trilha_cli_output *to, const char *word,
                         void (*put)(trilha_cli_output *to, const trilha_cli_verb *verb)) {
  for (size_t i = 0; i < trilha_cli_verb_count; i++)
    if (strcmp(trilha_cli_first_word(trilha_cli_verbs[i]), word) == 0) put(to, trilha_cli_verbs[i]);
}

static void put_synopsis(trilha_cli_output *to, const trilha_cli_verb *verb) {
  char title[TRILHA_CLI_TITLE_SIZE];
  trilha_cli_putf(to, ".Nm trilha Cm %s\n.Op Ar options\n", trilha_cli_title(verb, title));
  if (verb->operands[0] != '\0') put_macro(to, ".Ar", verb->operands);
}

static void put_description(trilha_cli_output *to, const trilha_cli_verb *verb) {
  char title[TRILHA_CLI_TITLE_SIZE];
  if (verb->noun != NULL) trilha_cli_putf(to, ".Ss %s\n", trilha_cli_title(verb, title));
  put_text(to, verb->explains.en);
  if (verb->manual != NULL) {
    trilha_cli_puts(to, ".Pp\n");
    put_text(to, verb->manual);
  }
  put_options(to, verb);
}

void trilha_cli_manual_page(trilha_cli_output *to, const char *word) {
  const trilha_cli_verb *alone = trilha_cli_verb_find(NULL, word);
  put_head(to, word);
  put_macro(to, ".Nd", alone != NULL ? alone->summary.en : trilha_cli_noun_summary(word));
  trilha_cli_puts(to, ".Sh SYNOPSIS\n");
  for_commands(to, word, put_synopsis);
  trilha_cli_puts(to, ".Sh DESCRIPTION\n");
  for_commands(to, word, put_description);
  trilha_cli_puts(to, ".Sh EXAMPLES\n");
  for_commands(to, word, put_examples);
  trilha_cli_puts(to, ".Sh SEE ALSO\n.Xr trilha 1\nfor ids, the environment and exit statuses.\n");
}

static void put_group(trilha_cli_output *to, const trilha_cli_group *group) {
  trilha_cli_putf(to, ".Ss Commands: %s\n.Bl -tag -width \"trilha-completion(1)\" -compact\n", group->name.en);
  for (const char *const *word = group->words; *word != NULL; word++) {
    const trilha_cli_verb *alone = trilha_cli_verb_find(NULL, *word);
    trilha_cli_putf(to, ".It Xr trilha-%s 1\n", *word);
    put_text(to, alone != NULL ? alone->summary.en : trilha_cli_noun_summary(*word));
  }
  trilha_cli_puts(to, ".El\n");
}

void trilha_cli_manual_overview(trilha_cli_output *to) {
  put_head(to, "");
  trilha_cli_puts(to,
                  ".Nd event log and transactional outbox on SQLite or PostgreSQL\n"
                  ".Sh SYNOPSIS\n.Nm\n.Ar command\n.Op Ar options\n.Sh DESCRIPTION\n");
  put_text(to, DESCRIPTION);
  for (const trilha_cli_group *group = trilha_cli_groups; group->name.en != NULL; group++) put_group(to, group);
  trilha_cli_puts(to, ".Ss Shared options\n.Bl -tag -width Ds\n");
  for (const trilha_cli_option *o = trilha_cli_shared_options; o->name != NULL; o++) put_option(to, o);
  trilha_cli_puts(to, ".El\n");
  put_terms(to, "ENVIRONMENT", "Ev ", ENVIRONMENT);
  put_terms(to, "FILES", "Pa ", FILES);
  put_terms(to, "EXIT STATUS", "", EXITS);
  trilha_cli_puts(to, ".Sh EXAMPLES\n");
  for (const trilha_cli_verb *const *verb = trilha_cli_daily; *verb != NULL; verb++) put_examples(to, *verb);
}
