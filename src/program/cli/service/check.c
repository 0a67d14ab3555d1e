/* cli/service/check: opens the files that a configuration names, and validates its parts. */
#include "cli/service/check.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/signature.h"
#include "access/token.h"
#include "base/error.h"
#include "cli/consumer/exec.h"
#include "cli/service/plan.h"
#include "config/kafka.h"
#include "redaction/redaction.h"
#include "serve/serve.h"
#include "trilha/inspect.h"
#include "trilha/kafka.h"

typedef struct checker {
  trilha_check_visit visit;
  void *user;
  size_t problems;
  bool opens_nothing;
} checker;

static void report(checker *c, const char *subject, const char *path, trilha_status status, const trilha_error *error) {
  c->problems += status != TRILHA_OK;
  c->visit(c->user, subject, path, status == TRILHA_OK ? NULL : error);
}

/* Reads nothing, so that a pipe keeps its content. */
static trilha_status open_file(const char *path, trilha_error *error) {
  struct stat about;
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  int failed = fd < 0 || fstat(fd, &about) != 0 ? errno : S_ISDIR(about.st_mode) ? EISDIR : 0;
  if (fd >= 0) close(fd);
  return failed == 0 ? TRILHA_OK
                     : trilha_error_set_errno(error, TRILHA_IO, "FILE_OPEN", failed, "cannot open %s", path);
}

static trilha_status open_secret(const char *path, trilha_error *error) {
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_status status = trilha_signer_read(path, &text, error);
  if (text.data != NULL) explicit_bzero(text.data, text.size);
  return status;
}

static trilha_status open_keys(const char *path, trilha_error *error) {
  trilha_keys *keys = NULL;
  trilha_status status = trilha_keys_new(&keys, error);
  if (status == TRILHA_OK) status = trilha_keys_add_file(keys, path, error);
  trilha_keys_free(keys);
  return status;
}

typedef trilha_status (*opener)(const char *path, trilha_error *error);

static void check_file(checker *c, const char *subject, const char *path, opener open_it) {
  trilha_error error = {0};
  if (path != NULL) report(c, subject, path, c->opens_nothing ? TRILHA_OK : open_it(path, &error), &error);
}

static void check_node(checker *c, const trilha_config_node *node, trilha_buffer *subject) {
  if (node->opens != NULL) {
    opener open_it = strcmp(node->opens, "program") == 0  ? trilha_cli_exec_find
                     : strcmp(node->opens, "secret") == 0 ? open_secret
                                                          : open_file;
    check_file(c, trilha_buffer_text(subject).data, node->words != NULL ? node->words[0] : node->text, open_it);
    return;
  }
  size_t parent = subject->size;
  for (size_t i = 0; i < node->count; i++) {
    const trilha_config_node *child = &node->children[i];
    subject->size = parent;
    if (child->name == NULL)
      trilha_buffer_add_format(subject, "[%zu]", i);
    else
      trilha_buffer_add_format(subject, "%s%s", parent == 0 ? "" : ".", child->name);
    check_node(c, child, subject);
  }
}

/* These may also come from the environment, so the file's tree does not suffice. */
static void check_settings(checker *c, const trilha_config *config) {
  static const struct {
    trilha_setting setting;
    opener open_it;
  } files[] = {{TRILHA_SETTING_API_CERTIFICATE, open_file},
               {TRILHA_SETTING_API_CERTIFICATE_KEY, open_secret},
               {TRILHA_SETTING_ACCESS_JWKS_CA, open_file},
               {TRILHA_SETTING_OTLP_CERTIFICATE, open_file}};
  for (size_t i = 0; i < sizeof files / sizeof files[0]; i++)
    check_file(c, trilha_setting_name(files[i].setting), trilha_config_text(config, files[i].setting).data,
               files[i].open_it);
  const char *keyring = trilha_config_text(config, TRILHA_SETTING_KEYRING).data;
  if (keyring != NULL && strncmp(keyring, "file:", strlen("file:")) == 0)
    check_file(c, trilha_setting_name(TRILHA_SETTING_KEYRING), keyring + strlen("file:"), open_secret);
  size_t count = 0;
  const trilha_text *list = trilha_config_list(config, TRILHA_SETTING_ACCESS_KEYS, &count);
  for (size_t i = 0; i < count; i++)
    check_file(c, trilha_setting_name(TRILHA_SETTING_ACCESS_KEYS), list[i].data, open_keys);
  list = trilha_config_list(config, TRILHA_SETTING_ALERTS_COMMAND, &count);
  if (count > 0) check_file(c, trilha_setting_name(TRILHA_SETTING_ALERTS_COMMAND), list[0].data, trilha_cli_exec_find);
}

static size_t walk_files(checker c, const trilha_config *config) {
  TRILHA_BUFFER_SCOPED subject = {0};
  check_settings(&c, config);
  if (trilha_config_root(config) != NULL) check_node(&c, trilha_config_root(config), &subject);
  return c.problems;
}

size_t trilha_check_files(const trilha_config *config, trilha_check_visit visit, void *user) {
  return walk_files((checker){.visit = visit, .user = user}, config);
}

void trilha_list_files(const trilha_config *config, trilha_check_visit visit, void *user) {
  (void)walk_files((checker){.visit = visit, .user = user, .opens_nothing = true}, config);
}

trilha_status trilha_check_start(const trilha_plan *plan, trilha_config *config, trilha_error *error) {
  const char *store = trilha_config_text(config, TRILHA_SETTING_STORE).data;
  const trilha_status status = store == NULL ? TRILHA_OK : trilha_inspect_url(store, error);
  return status == TRILHA_OK ? trilha_serve_validate(config, !plan->runs_api, error) : status;
}

/* A file for the other commands alone, with only a store for example, needs none of the API's keys. */
static void check_start(checker *c, trilha_plan *plan, trilha_config *config) {
  trilha_error error = {0};
  plan->runs_api = plan->runs_api && (plan->configures_api || trilha_config_section(config, "serve") != NULL);
  report(c, "serve", NULL, trilha_check_start(plan, config, &error), &error);
}

/* The service starts despite these, and the parts that use them then fail. */
static void check_shared_settings(checker *c, const trilha_config *config) {
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  for (size_t i = 0; i < count; i++) {
    TRILHA_BUFFER_SCOPED subject = {0};
    trilha_error error = {0};
    trilha_buffer_add_format(&subject, "sources[%zu].store", i);
    report(c, trilha_buffer_text(&subject).data, NULL, trilha_inspect_url(sources[i].store.data, &error), &error);
  }
  const trilha_text setting = trilha_config_text(config, TRILHA_SETTING_KEYRING);
  trilha_keyring *keyring = NULL;
  trilha_error error = {0};
  if (setting.size > 0) report(c, "keyring", NULL, trilha_keyring_load(setting, &keyring, &error), &error);
  trilha_keyring_free(keyring);
}

/* Commands and applications read this section too, so it must be valid even if no part does. */
static void check_kafka(checker *c, const trilha_config *config) {
  TRILHA_BUFFER_SCOPED settings = {0};
  trilha_error error = {0};
  if (trilha_config_kafka(config, &settings, &error) == TRILHA_OK && settings.size > 0 &&
      trilha_kafka_check_settings(trilha_buffer_text(&settings), &error) == TRILHA_USAGE)
    report(c, "kafka", NULL, TRILHA_USAGE, &error);
}

size_t trilha_check_parts(const trilha_cli *cli, trilha_config *config, trilha_diagnostics sink,
                          trilha_check_visit visit, void *user) {
  checker c = {visit, user, 0};
  trilha_plan plan = {.cli = cli, .config = config, .sink = sink};
  trilha_error error = {0};
  trilha_status planned = trilha_plan_make(&plan, &error);
  if (planned != TRILHA_OK) report(&c, "serve", NULL, planned, &error);
  if (planned == TRILHA_OK) check_start(&c, &plan, config);
  check_shared_settings(&c, config);
  for (size_t i = 0; planned == TRILHA_OK && i < plan.count; i++) {
    error = (trilha_error){0};
    trilha_status status = trilha_planned_open(plan.parts[i], &error);
    trilha_planned_close(plan.parts[i]);
    report(&c, plan.parts[i]->part.name, NULL, status, &error);
  }
  trilha_plan_done(&plan);
  if (c.problems == 0) check_kafka(&c, config); /* a part may have reported it */
  return c.problems;
}
