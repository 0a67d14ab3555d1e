/* cli/core/absent: see absent.h. */
#include "cli/core/absent.h"

#include <dirent.h>
#include <unistd.h>

#include "cli/core/advice.h"
#include "doctor/doctor.h"

enum { ENTRIES_MAX = 10000 };

static bool is_among(const char *word, const char *const *words) {
  while (*words != NULL && strcmp(word, *words) != 0) words++;
  return *words != NULL;
}

bool trilha_cli_uses_default_store(const trilha_cli *cli) {
  return cli->store_url == NULL && cli->config_path == NULL;
}

/* A URL would read ?, # and % as its own syntax. */
static bool is_database_name(const char *name) {
  static const char *const suffixes[] = {".db", ".sqlite", ".sqlite3", NULL};
  const char *suffix = strrchr(name, '.');
  return suffix != NULL && is_among(suffix, suffixes) && strcmp(name, "trilha.db") != 0 &&
         strpbrk(name, "?#%`") == NULL;
}

void trilha_cli_add_nearby_store(trilha_buffer *url) {
  DIR *folder = opendir(".");
  if (folder == NULL) return;
  TRILHA_BUFFER_SCOPED first = {0};
  const struct dirent *entry;
  size_t found = 0;
  for (size_t i = 0; i < ENTRIES_MAX && (entry = readdir(folder)) != NULL; i++)
    if (is_database_name(entry->d_name) && found++ == 0) trilha_buffer_add_format(&first, "sqlite:%s", entry->d_name);
  closedir(folder);
  if (found == 1) trilha_buffer_add_text(url, trilha_buffer_text(&first));
}

bool trilha_cli_hint_at_service(trilha_cli *cli) {
  if (access("/etc/trilha/trilha.yaml", F_OK) != 0) return false;
  trilha_cli_hint(cli, "for the installed service's store, pass --config /etc/trilha/trilha.yaml",
                  "para o armazenamento do serviço instalado, use --config /etc/trilha/trilha.yaml");
  return true;
}

static void ask_for_store(trilha_cli *cli, const trilha_error *error) {
  TRILHA_BUFFER_SCOPED nearby = {0}, word = {0};
  trilha_cli_add_nearby_store(&nearby);
  trilha_doctor_add_word(&word, nearby.size > 0 ? trilha_buffer_text(&nearby) : TRILHA_TEXT("URL"));
  trilha_cli_say(cli, "there is no trilha.db here: name your database with --store%s [%s]",
                 "não há trilha.db aqui: indique o seu banco com --store%s [%s]", trilha_buffer_text(&word).data,
                 error->code);
  trilha_cli_hint_at_service(cli);
}

static void note_outbox(void *found, const trilha_doctor_outbox *outbox) {
  *(bool *)found = true;
}

static bool has_outbox(const trilha_cli *cli) {
  bool found = false;
  const trilha_doctor_options options = {.store_url = cli->store_url == NULL ? "sqlite:trilha.db" : cli->store_url};
  trilha_doctor_each_outbox(&options, note_outbox, &found);
  return found;
}

static bool wants_log(const trilha_cli *cli) {
  static const char *const about_failures[] = {"console", "dlq", "guarantees", "retry", NULL};
  static const char *const reading[] = {"archive", "audit", "consumers", "events", "log", NULL};
  const char *command = cli->verb->noun != NULL ? cli->verb->noun : cli->verb->name;
  if (is_among(command, about_failures)) return false;
  const bool reads = is_among(command, reading) || strcmp(cli->verb->name, "list") == 0;
  return !reads || (trilha_cli_host(cli) != TRILHA_HOST_DOTNET && !has_outbox(cli));
}

static void report_log(trilha_cli *cli, const trilha_error *error) {
  if (has_outbox(cli))
    trilha_cli_say(cli,
                   "this command is for the event log, and this database has only an outbox: `trilha status` shows its "
                   "failed messages [%s]",
                   "este comando é para o log de eventos, e este banco só tem outbox: `trilha status` mostra as "
                   "mensagens que falharam [%s]",
                   error->code);
  else
    trilha_cli_say(cli, "this database has no outbox and no event log: `trilha status` says what to do [%s]",
                   "este banco não tem outbox nem log de eventos: `trilha status` diz o que fazer [%s]", error->code);
}

bool trilha_cli_report_absent(trilha_cli *cli, const trilha_error *error) {
  if (cli->verb == NULL) return false;
  const bool of_log = trilha_advice_lacks_log(error) && !wants_log(cli);
  const bool of_file = strcmp(error->code, "STORE_FILE_MISSING") == 0;
  const char *fix = trilha_advice_fix_of_host(trilha_cli_host(cli), trilha_text_of(error->code), cli->portuguese);
  if (trilha_advice_lacks_log(error) && trilha_cli_host(cli) == TRILHA_HOST_DOTNET && has_outbox(cli))
    fix = trilha_cli_choose(
        cli, (trilha_cli_words){"for this command, add .WithAudit() to AddTrilha and then a new migration",
                                "para este comando, acrescente .WithAudit() a AddTrilha e crie uma migração"});
  if ((of_log || of_file) && trilha_cli_uses_default_store(cli) && access("trilha.db", F_OK) != 0) {
    ask_for_store(cli, error);
  } else if (of_log) {
    report_log(cli, error);
  } else if (fix != NULL) {
    const trilha_text fault = trilha_advice_fault_of(trilha_text_of(error->text));
    trilha_cli_say(cli, "%.*s: %s [%s]", "%.*s: %s [%s]", (int)fault.size, fault.data, fix, error->code);
    cli->outbox_not_found = !of_file;
  } else {
    return false;
  }
  return true;
}
