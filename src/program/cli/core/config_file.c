/* cli/core/config_file: see config_file.h. */
#include "cli/core/config_file.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/core/input_messages.h"
#include "cli/core/messages.h"
#include "cli/core/pem_files.h"
#include "cli/core/record.h"

#define SAY_CONFIG_PROBLEM      "%s: %s %s", "%s: %s %s"
#define SAY_CONFIG_PROBLEM_LINE "%s:%u:%u: %s %s", "%s:%u:%u: %s %s"

#define CONFIG_BYTES_MAX ((size_t)1 << 20)
#define CONFIG_DEFAULT   "trilha.yaml"

static void problem_json(trilha_cli *cli, const trilha_config_problem *p) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_put_string(&json, "source", p->source);
  trilha_json_put_number(&json, "line", p->line);
  trilha_json_put_number(&json, "column", p->column);
  trilha_json_put_text(&json, "pointer", p->pointer);
  trilha_json_put_text(&json, "text", p->text);
  trilha_cli_put_members(cli, &json);
}

static void on_problem(void *user, const trilha_config_problem *p) {
  trilha_cli *cli = user;
  TRILHA_BUFFER_SCOPED pointer, text;
  trilha_buffer_init(&pointer, 0);
  trilha_buffer_init(&text, 0);
  trilha_cli_escape(&pointer, p->pointer.data == NULL ? TRILHA_TEXT("") : p->pointer);
  trilha_cli_escape(&text, p->text);
  const char *where = trilha_buffer_text(&pointer).data, *what = trilha_buffer_text(&text).data;
  if (p->line != 0)
    trilha_cli_say(cli, SAY_CONFIG_PROBLEM_LINE, p->source, p->line, p->column, where, what);
  else
    trilha_cli_say(cli, SAY_CONFIG_PROBLEM, p->source, where, what);
}

/* The problems are the result of what was asked. */
static void on_problem_json(void *user, const trilha_config_problem *p) {
  problem_json(user, p);
  on_problem(user, p);
}

void trilha_cli_config_problem(trilha_cli *cli, const trilha_config_problem *problem) {
  (cli->json ? on_problem_json : on_problem)(cli, problem);
}

static trilha_status read_and_load(trilha_config_sources *sources, trilha_config **ret_config, bool *ret_read,
                                   trilha_error *error) {
  TRILHA_BUFFER_SCOPED yaml = {0};
  const trilha_status status =
      sources->path == NULL ? TRILHA_OK : trilha_cli_read_file(sources->path, CONFIG_BYTES_MAX, &yaml, error);
  *ret_read = status == TRILHA_OK;
  sources->environment = getenv;
  if (sources->path != NULL) sources->yaml = trilha_buffer_text(&yaml);
  return status == TRILHA_OK ? trilha_config_load(sources, ret_config, error) : status;
}

static int load(trilha_cli *cli, trilha_config_sources *sources, trilha_config **ret_config) {
  trilha_error error = {0};
  bool read = false;
  sources->user = cli;
  const trilha_status status = read_and_load(sources, ret_config, &read, &error);
  if (status == TRILHA_OK) return TRILHA_EXIT_OK;
  return read && status == TRILHA_INVALID ? TRILHA_EXIT_REFUSED : trilha_cli_fail(cli, &error);
}

static void take_flags(trilha_config_sources *sources, const trilha_cli_args *args) {
  sources->flags[TRILHA_SETTING_STORE] = trilha_cli_value(args, "store");
  sources->flags[TRILHA_SETTING_SERVE_ONLY] = trilha_cli_value(args, "only");
  sources->flags[TRILHA_SETTING_SERVE_SKIP] = trilha_cli_value(args, "skip");
}

trilha_status trilha_cli_reload_config(const trilha_cli *cli, const trilha_cli_args *args, trilha_config **ret_config,
                                       trilha_error *error) {
  trilha_config_sources sources = {.path = cli->config_path};
  bool read = false;
  take_flags(&sources, args);
  return read_and_load(&sources, ret_config, &read, error);
}

int trilha_cli_load_config(trilha_cli *cli, const trilha_cli_args *args, trilha_config **ret_config) {
  trilha_config_sources sources = {.path = cli->config_path, .report = cli->json ? on_problem_json : on_problem};
  trilha_text *names = NULL;
  if ((cli->verb->shared & TRILHA_CLI_WHOLE_CONFIG) != 0) {
    take_flags(&sources, args);
  } else {
    sources.part = "sources";
    sources.source_names = names = trilha_cli_values(args, "source", &sources.source_name_count);
  }
  int status = load(cli, &sources, ret_config);
  free(names);
  if (status != TRILHA_EXIT_OK || sources.part != NULL) return status;
  /* Only warnings: the server works with its other keys and without telemetry. */
  trilha_cli_check_pem_file(cli, trilha_config_text(*ret_config, TRILHA_SETTING_ACCESS_JWKS_CA).data);
  trilha_cli_check_pem_file(cli, trilha_config_text(*ret_config, TRILHA_SETTING_OTLP_CERTIFICATE).data);
  return status;
}

int trilha_cli_load_section(trilha_cli *cli, const char *name, trilha_config **ret_config) {
  trilha_config_sources sources = {.path = cli->config_path, .part = name, .report = on_problem};
  return load(cli, &sources, ret_config);
}

int trilha_cli_load_optional(trilha_cli *cli, const char *part, trilha_config **ret_config) {
  trilha_config_sources sources = {.path = cli->config_path, .part = part, .report = on_problem};
  if (sources.path == NULL || cli->config_named) return load(cli, &sources, ret_config);
  trilha_config_sources environment = {.part = part, .report = on_problem};
  trilha_config *configured = NULL;
  int status = load(cli, &environment, ret_config);
  if (status != TRILHA_EXIT_OK || cli->config_ignored) return status;
  if (load(cli, &sources, &configured) == TRILHA_EXIT_OK) {
    trilha_config_free(*ret_config);
    *ret_config = configured;
  } else {
    trilha_cli_hint(cli, SAY_CONFIG_IGNORED, sources.path);
    cli->config_ignored = true;
  }
  return TRILHA_EXIT_OK;
}

int trilha_cli_load_entries(trilha_cli *cli, const char *section, const char *name, bool complete,
                            trilha_config **ret_config) {
  trilha_config_sources sources = {
      .path = cli->config_path, .part = section, .entry = name, .replaces_command = complete, .report = on_problem};
  TRILHA_BUFFER_SCOPED yaml = {0};
  if (sources.path == NULL || (complete && cli->config_ignored)) return TRILHA_EXIT_OK;
  if (trilha_cli_read_file(sources.path, CONFIG_BYTES_MAX, &yaml, NULL) == TRILHA_OK &&
      strstr(trilha_buffer_text(&yaml).data, section) == NULL)
    return TRILHA_EXIT_OK;
  const int status = load(cli, &sources, ret_config);
  if (status == TRILHA_EXIT_OK || !complete) return status;
  trilha_cli_say(cli, "warning: continuing without the secrets, limits and guards that %s declares for %s",
                 "aviso: continuando sem os segredos, limites e proteções que %s declara para %s", sources.path, name);
  return TRILHA_EXIT_OK;
}

int trilha_cli_load_telemetry(trilha_cli *cli, trilha_config **ret_config) {
  /* Telemetry never stops a command: without the file's section, or else without any setting. */
  trilha_config_sources sources = {.part = "telemetry", .report = on_problem};
  trilha_config *configured = NULL;
  if (load(cli, &sources, ret_config) != TRILHA_EXIT_OK) {
    trilha_cli_hint(cli, "continuing without telemetry", "continuando sem telemetria");
    return TRILHA_EXIT_OK;
  }
  if (cli->config_path == NULL || cli->config_ignored) return TRILHA_EXIT_OK;
  sources.path = cli->config_path;
  if (load(cli, &sources, &configured) == TRILHA_EXIT_OK) {
    trilha_config_free(*ret_config);
    *ret_config = configured;
  } else {
    trilha_cli_hint(cli, SAY_CONFIG_PART_IGNORED, sources.part, sources.path);
  }
  return TRILHA_EXIT_OK;
}

/* Copies a value that the file gave, and frees the configuration. */
static int take_setting(trilha_cli *cli, trilha_config *take_config, trilha_setting setting, char **ret_value) {
  bool given = trilha_config_origin(take_config, setting) == TRILHA_ORIGIN_FILE;
  if (given) *ret_value = strdup(trilha_config_text(take_config, setting).data);
  trilha_config_free(take_config);
  if (!given || *ret_value != NULL) return TRILHA_EXIT_OK;
  trilha_cli_say(cli, SAY_NO_MEMORY);
  return TRILHA_EXIT_FAILED;
}

static const char *only_store(const void *user, size_t i) {
  return i == 0 ? "store" : NULL;
}

/* Whether a top-level key is `store` or a misspelling of it. It scans the text, because the file may not be valid YAML.
 */
static bool may_name_store(const char *path) {
  enum { KEY_MAX = 16 };
  TRILHA_BUFFER_SCOPED yaml = {0};
  if (trilha_cli_read_file(path, CONFIG_BYTES_MAX, &yaml, NULL) != TRILHA_OK) return true;
  size_t top = SIZE_MAX;
  for (const char *line = trilha_buffer_text(&yaml).data; *line != '\0';
       line += strcspn(line, "\r\n"), line += strspn(line, "\r\n")) {
    const size_t indent = strspn(line, " \t");
    const char *first = line + indent;
    if (strchr("#%-\r\n", *first) != NULL || indent > top) continue;
    if (top == SIZE_MAX && *first == '{' && strstr(first, "stor") != NULL) return true;
    top = indent;
    first += strspn(first, "\"'");
    char key[KEY_MAX] = {0};
    for (size_t i = 0; i + 1 < KEY_MAX && isalpha((unsigned char)first[i]); i++)
      key[i] = (char)tolower((unsigned char)first[i]);
    if (trilha_input_nearest(key, only_store, NULL) != NULL) return true;
  }
  return false;
}

/* A faulty file that may name the store stops the command: falling back to the default would write to the wrong store.
 */
int trilha_cli_apply_store(trilha_cli *cli) {
  if (cli->store_url != NULL || cli->config_path == NULL || cli->store_applied) return TRILHA_EXIT_OK;
  cli->store_applied = true;
  if (!cli->config_named && !may_name_store(cli->config_path)) return TRILHA_EXIT_OK;
  trilha_config_sources sources = {.path = cli->config_path, .part = "store", .report = on_problem};
  trilha_config *config = NULL;
  int status = load(cli, &sources, &config);
  if (status != TRILHA_EXIT_OK) {
    trilha_cli_hint(cli, SAY_CONFIG_NEEDED_FOR_STORE, sources.path);
    return status;
  }
  status = take_setting(cli, config, TRILHA_SETTING_STORE, &cli->configured_store);
  cli->store_url = cli->configured_store;
  if (cli->store_url != NULL && strstr(cli->store_url, "trilha.db") == NULL && access("trilha.db", F_OK) == 0)
    trilha_cli_hint(cli, SAY_DEFAULT_STORE_UNUSED, sources.path);
  return status;
}

static int apply_keyring(trilha_cli *cli) {
  trilha_config *config = NULL;
  int status = trilha_cli_load_optional(cli, "keyring", &config);
  if (status == TRILHA_EXIT_OK) status = take_setting(cli, config, TRILHA_SETTING_KEYRING, &cli->configured_keyring);
  cli->keyring = cli->configured_keyring;
  return status;
}

/* Commands on registered sources take their stores from `sources`; trilha_cli_open() reads `store` if they need it. */
static bool needs_store(const trilha_cli *cli, const trilha_cli_args *args) {
  return (cli->verb->shared & TRILHA_CLI_STORE) != 0 && !trilha_cli_has(args, "source") &&
         !trilha_cli_has(args, "all-sources");
}

/* Tries a few names instead of listing the folder, which may be large. */
static void warn_of_misnamed_file(trilha_cli *cli) {
  static const char *const names[] = {"trilha.yml", "TRILHA.YAML", "TRILHA.YML", "TRILHA.yaml",    "Trilha.yaml",
                                      "Trilha.yml", "trilha.YAML", "trilha.YML", "trilha.yaml.txt"};
  if ((cli->verb->shared & (TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_WHOLE_CONFIG)) == 0) return;
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
    if (access(names[i], F_OK) == 0) trilha_cli_say(cli, SAY_CONFIG_MISNAMED, names[i]);
}

/* A command may go on without a faulty file, but not without one that was only saved wrongly. A pipe is left unread. */
static int check_encoding(trilha_cli *cli) {
  TRILHA_BUFFER_SCOPED yaml = {0};
  trilha_error error = {0};
  struct stat about;
  if ((cli->verb->shared & (TRILHA_CLI_STORE | TRILHA_CLI_KEYRING)) == 0) return TRILHA_EXIT_OK;
  if (stat(cli->config_path, &about) != 0 || !S_ISREG(about.st_mode)) return TRILHA_EXIT_OK;
  const trilha_status status = trilha_cli_read_file(cli->config_path, CONFIG_BYTES_MAX, &yaml, &error);
  return status == TRILHA_INVALID ? trilha_cli_fail(cli, &error) : TRILHA_EXIT_OK;
}

int trilha_cli_apply_config(trilha_cli *cli, const trilha_cli_args *args) {
  const char *path = trilha_cli_value(args, "config"), *variable = getenv("TRILHA_CONFIG");
  if (path == NULL && variable != NULL && variable[0] != '\0') path = variable;
  cli->config_named = path != NULL;
  cli->config_path = path == NULL && access(CONFIG_DEFAULT, F_OK) == 0 ? CONFIG_DEFAULT : path;
  if (cli->config_path == NULL) warn_of_misnamed_file(cli);
  if (cli->config_path == NULL || (cli->verb->shared & TRILHA_CLI_WHOLE_CONFIG) != 0) return TRILHA_EXIT_OK;
  int status = check_encoding(cli);
  if (status == TRILHA_EXIT_OK && needs_store(cli, args)) status = trilha_cli_apply_store(cli);
  bool needs_keyring = (cli->verb->shared & TRILHA_CLI_KEYRING) != 0 && cli->keyring == NULL;
  return status == TRILHA_EXIT_OK && needs_keyring ? apply_keyring(cli) : status;
}
