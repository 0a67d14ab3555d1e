/* cli/core/verbs: the table of everything that the program can do. Parser, help, completion and manual follow it. */
#include "cli/core/cli_internal.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

const trilha_cli_option trilha_cli_shared_options[] = {
    {"store",
     's',
     TRILHA_CLI_TEXT,
     false,
     0,
     "URL",
     {"the database: sqlite:PATH or postgresql://…; default: $TRILHA_STORE, trilha.yaml, sqlite:trilha.db",
      "o banco: sqlite:CAMINHO ou postgresql://…; padrão: $TRILHA_STORE, trilha.yaml, sqlite:trilha.db"}},
    {"config",
     0,
     TRILHA_CLI_FILE,
     false,
     0,
     "FILE",
     {"the configuration; default: $TRILHA_CONFIG, trilha.yaml",
      "a configuração; padrão: $TRILHA_CONFIG, trilha.yaml"}},
    {"keyring",
     'k',
     TRILHA_CLI_TEXT,
     false,
     0,
     "SOURCE",
     {"redaction keys: file:PATH, env:NAME or credential:NAME; default: $TRILHA_KEYRING, trilha.yaml",
      "chaves de redação: file:CAMINHO, env:NOME ou credential:NOME; padrão: $TRILHA_KEYRING, trilha.yaml"}},
    {"json",
     'j',
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"machine-readable output: one JSON value per line", "saída para programas: JSON, um valor por linha"}},
    {"dry-run",
     'n',
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"show what would be done, and change nothing", "mostrar o que seria feito, sem alterar nada"}},
    {"verbose",
     'v',
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"also show informative diagnostics", "mostrar também diagnósticos informativos"}},
    {"help", 'h', TRILHA_CLI_FLAG, false, 0, NULL, {"this text", "este texto"}},
    {"version", 'V', TRILHA_CLI_FLAG, false, 0, NULL, {"print the version", "mostrar a versão"}},
    {NULL, 0, TRILHA_CLI_FLAG, false, 0, NULL, {NULL, NULL}},
};

unsigned trilha_cli_shared_bit(const trilha_cli_option *option) {
  static const struct {
    const char *name;
    unsigned bit;
  } bits[] = {{"store", TRILHA_CLI_STORE}, {"config", TRILHA_CLI_STORE},    {"keyring", TRILHA_CLI_KEYRING},
              {"json", TRILHA_CLI_JSON},   {"dry-run", TRILHA_CLI_DRY_RUN}, {"version", TRILHA_CLI_TOP}};
  for (size_t i = 0; i < COUNT(bits); i++) {
    bool is_shared =
        option >= trilha_cli_shared_options && option < trilha_cli_shared_options + COUNT(trilha_cli_shared_options);
    if (is_shared && strcmp(bits[i].name, option->name) == 0) return bits[i].bit;
  }
  return 0;
}

/* The subcommands, in the order of the help text. */
/* clang-format off */
#define SUBCOMMANDS(X) \
  X(init) \
  X(status) \
  X(doctor) \
  X(console) \
  X(retry) \
  X(grant) \
  X(revoke) \
  X(backup) \
  X(publish) \
  X(events_list) \
  X(events_show) \
  X(events_trace) \
  X(events_replay) \
  X(events_tail) \
  X(log_status) \
  X(log_index) \
  X(log_partition) \
  X(log_maintain) \
  X(archive_run) \
  X(archive_list) \
  X(archive_verify) \
  X(archive_restore) \
  X(archive_adopt) \
  X(archive_recover) \
  X(consume) \
  X(consumers_list) \
  X(consumers_pause) \
  X(consumers_resume) \
  X(consumers_move) \
  X(consumers_repair) \
  X(consumers_retire) \
  X(dlq_stats) \
  X(dlq_list) \
  X(dlq_show) \
  X(dlq_reprocess) \
  X(dlq_retry) \
  X(dlq_dismiss) \
  X(dlq_purge) \
  X(registry_apply) \
  X(registry_check) \
  X(registry_explain) \
  X(registry_list) \
  X(registry_show) \
  X(registry_deprecate) \
  X(registry_typescript) \
  X(schema_validate) \
  X(keyring_add) \
  X(keyring_list) \
  X(subject_grant) \
  X(subject_revoke) \
  X(subject_grants) \
  X(subject_report) \
  X(subject_export) \
  X(subject_erase) \
  X(subject_id) \
  X(subject_keys) \
  X(subject_rotate) \
  X(subject_reapply) \
  X(subject_ledger) \
  X(outbox_install) \
  X(outbox_grant) \
  X(outbox_revoke) \
  X(outbox_route) \
  X(outbox_routes) \
  X(outbox_status) \
  X(outbox_lanes) \
  X(outbox_breakers) \
  X(outbox_probe) \
  X(outbox_resend) \
  X(outbox_pause) \
  X(outbox_resume) \
  X(outbox_delayed) \
  X(outbox_cancel) \
  X(outbox_guarantees) \
  X(guarantees) \
  X(outbox_show) \
  X(outbox_discard) \
  X(outbox_correct) \
  X(outbox_reconcile) \
  X(outbox_applied) \
  X(outbox_hold) \
  X(outbox_paths) \
  X(outbox_import) \
  X(outbox_take) \
  X(worker_run) \
  X(worker_list) \
  X(worker_drain) \
  X(service_grant) \
  X(service_revoke) \
  X(service_list) \
  X(inbox_list) \
  X(inbox_conflicts) \
  X(purge_plan) \
  X(purge_run) \
  X(restore_status) \
  X(restore_begin) \
  X(restore_reconcile) \
  X(restore_finish) \
  X(restore_acknowledge) \
  X(restore_announce) \
  X(restore_jump) \
  X(restore_detach) \
  X(kafka_topics) \
  X(kafka_forward) \
  X(kafka_lag) \
  X(kafka_set_aside) \
  X(source_list) \
  X(source_check) \
  X(serve) \
  X(config_check) \
  X(config_show) \
  X(token_issue) \
  X(audit_list) \
  X(audit_lint) \
  X(errors_list) \
  X(errors_explain) \
  X(demo) \
  X(version) \
  X(completion) \
  X(help)
/* clang-format on */

#define DECLARE(name) extern const trilha_cli_verb trilha_cli_verb_##name;
#define ADDRESS(name) &trilha_cli_verb_##name,
SUBCOMMANDS(DECLARE)
const trilha_cli_verb *const trilha_cli_verbs[] = {SUBCOMMANDS(ADDRESS)};
const size_t trilha_cli_verb_count = COUNT(trilha_cli_verbs);

const trilha_cli_verb *trilha_cli_verb_find(const char *noun, const char *name) {
  for (size_t i = 0; i < trilha_cli_verb_count; i++) {
    const trilha_cli_verb *verb = trilha_cli_verbs[i];
    bool same_noun = noun == NULL ? verb->noun == NULL : verb->noun != NULL && strcmp(verb->noun, noun) == 0;
    if (same_noun && strcmp(verb->name, name) == 0) return verb;
  }
  return NULL;
}

bool trilha_cli_noun_exists(const char *noun) {
  for (size_t i = 0; i < trilha_cli_verb_count; i++) {
    if (trilha_cli_verbs[i]->noun != NULL && strcmp(trilha_cli_verbs[i]->noun, noun) == 0) return true;
  }
  return false;
}
