/* cli/subject/keys: `trilha subject keys`, `rotate`, `reapply` and `ledger`, and their part in `trilha restore`. */
#include <stdlib.h>

#include "base/copy_question.h"
#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/sealing.h"
#include "cli/subject/records.h"
#include "cli/subject/subject.h"

/* clang-format off */
#define SAY_SUBJECT_KEYS   "subject keys: %lld live, %lld erased\nwrapped by an older root key: %lld; by one that the keyring lacks: %lld\n", \
                           "chaves de titulares: %lld ativas, %lld apagadas\nsob uma chave raiz antiga: %lld; sob uma que falta: %lld\n"
#define SAY_LEDGER         "erasures in the ledger: %lld; not applied: %lld\n", "apagamentos no livro: %lld; não aplicados: %lld\n"
#define SAY_NO_LEDGER      "no erasure ledger is configured\n", "nenhum livro de apagamentos está configurado\n"
#define SAY_LEDGER_STATE   "erasure ledger %s: %s\n", "livro de apagamentos %s: %s\n"
#define SAY_LEDGER_UNUSED  "nothing was sealed yet, so there is no erasure ledger\n", "nada foi selado ainda, então não há livro de apagamentos\n"
#define SAY_LEDGER_REBUILT "erasures copied from the database to the ledger: %lld\n", "apagamentos copiados do banco para o livro: %lld\n"
#define SAY_REJECTED       "erasures rejected: %lld\n", "apagamentos rejeitados: %lld\n"
#define SAY_UNAPPLIED      "the database lacks erasures of the ledger. " TRILHA_LEDGER_QUESTION, "faltam no banco apagamentos do livro. " TRILHA_LEDGER_QUESTION_PT
#define SAY_KEYS_LOST      "events whose subject key is lost: at least %lld\n", "eventos cuja chave de titular se perdeu: ao menos %lld\n"
#define SAY_REWRAPPED      "keys wrapped with the newest root key: %lld; none is left under an older one\n", \
                           "chaves protegidas com a chave raiz mais nova: %lld; nenhuma resta sob uma antiga\n"
#define SAY_WOULD_ABANDON  "keys that this keyring cannot unwrap: %lld; what they sealed would be lost for good. Nothing changed: repeat with --yes\n", \
                           "chaves que este arquivo de chaves não abre: %lld; o que elas selaram seria perdido para sempre. Nada mudou: repita com --yes\n"
#define SAY_ABANDONED      "keys abandoned: %lld\n", "chaves abandonadas: %lld\n"
#define SAY_IDS_CHANGE     "the key of subject ids is among them: every subject gets a new id, and reports and erasures do not find earlier events, even if their keys survive\n", \
                           "a chave dos ids de titulares está entre elas: cada titular ganha um novo id, e relatórios e apagamentos não encontram eventos anteriores, mesmo que suas chaves sobrevivam\n"
#define SAY_REWRAP_SO_FAR  "%lld of %lld keys", "%lld de %lld chaves"
#define SAY_REAPPLIED      "erasures applied again: %lld", "apagamentos reaplicados: %lld"
#define SAY_NOT_CHECKED    "no erasure ledger is configured. If anybody was erased after the backup, their data is back: repeat this with the keyring and the ledger", \
                           "nenhum livro de apagamentos está configurado. Se alguém foi apagado após o backup, seus dados voltaram: repita com o arquivo de chaves e o livro"
#define SAY_GRANT_RESTORED "restored grant: colony %.*s may open the sealed fields of %.*s", \
                           "permissão restaurada: a colônia %.*s pode abrir os campos selados de %.*s"
/* clang-format on */

enum { PROGRESS_EVERY_MS = 2000 };

static trilha_status show_keys(trilha_cli *cli, const trilha_cli_args *args, trilha *handle, trilha_error *error) {
  trilha_subject_keys_state s = {0};
  trilha_status status = trilha_subject_keys_check(handle, &s, error);
  if (status != TRILHA_OK) return status;
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_subject_keys, &s);
    return TRILHA_OK;
  }
  trilha_cli_tell(cli, SAY_SUBJECT_KEYS, (long long)s.live, (long long)s.erased, (long long)s.old_root,
                  (long long)s.missing_root);
  if (s.ledger == NULL)
    trilha_cli_tell(cli, SAY_NO_LEDGER);
  else
    trilha_cli_tell(cli, SAY_LEDGER, (long long)s.ledger_entries, (long long)s.ledger_pending);
  if (s.ledger_state != NULL && strcmp(s.ledger_state, "ok") != 0)
    trilha_cli_tell(cli, SAY_LEDGER_STATE, s.ledger, s.ledger_state);
  if (s.events_without_key != 0) trilha_cli_tell(cli, SAY_KEYS_LOST, (long long)s.events_without_key);
  return TRILHA_OK;
}

static int run_keys(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_subject_run(cli, args, NULL, show_keys);
}

typedef struct progress {
  trilha_cli *cli;
  trilha_deadline next;
} progress;

static trilha_status show_progress(void *user, int64_t done, int64_t total) {
  progress *p = user;
  if (done == total || !trilha_deadline_passed(p->next)) return TRILHA_OK;
  p->next = trilha_deadline_in_ms(PROGRESS_EVERY_MS);
  trilha_cli_say(p->cli, SAY_REWRAP_SO_FAR, (long long)done, (long long)total);
  return TRILHA_OK;
}

static trilha_status rotate(trilha_cli *cli, const trilha_cli_args *args, trilha *handle, trilha_error *error) {
  progress p = {cli, trilha_deadline_in_ms(0)};
  const bool abandon = trilha_cli_has(args, "abandon-lost");
  const trilha_rotation_options options = {.abandon_lost = abandon,
                                           .dry_run = abandon && !trilha_cli_has(args, "yes"),
                                           .reason = trilha_cli_text(args, "reason"),
                                           .progress = show_progress,
                                           .progress_user = &p};
  trilha_rotation rotation = {0};
  trilha_status status = trilha_subject_keys_rotate(handle, &options, &rotation, error);
  if (status != TRILHA_OK) return status;
  if (options.dry_run) trilha_cli_tell(cli, SAY_WOULD_ABANDON, (long long)rotation.abandoned);
  if (!options.dry_run && abandon) trilha_cli_tell(cli, SAY_ABANDONED, (long long)rotation.abandoned);
  if (rotation.ids_changed) trilha_cli_tell(cli, SAY_IDS_CHANGE);
  if (!options.dry_run) trilha_cli_tell(cli, SAY_REWRAPPED, (long long)rotation.wrapped);
  return TRILHA_OK;
}

static int run_rotate(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const reason_required[] = {"reason", NULL};
  return trilha_cli_subject_run(cli, args, trilha_cli_has(args, "abandon-lost") ? reason_required : NULL, rotate);
}

static trilha_status reapply(trilha_cli *cli, const trilha_cli_args *args, trilha *handle, trilha_error *error) {
  TRILHA_BUFFER_SCOPED ledger = {0};
  int64_t count = 0;
  trilha_status status = trilha_erasures_reapply(handle, (trilha_text){0}, &count, error);
  if (status != TRILHA_OK) return status;
  trilha_cli_find_ledger(cli, NULL, cli->keyring, &ledger);
  if (ledger.size == 0) trilha_cli_say(cli, SAY_NOT_CHECKED);
  trilha_cli_tell(cli, SAY_REAPPLIED, (long long)count);
  trilha_cli_puts(&cli->out, "\n");
  return trilha_cli_subject_sweep(cli, handle, false, error);
}

static int run_reapply(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_subject_run(cli, args, NULL, reapply);
}

static trilha_status ledger(trilha_cli *cli, const trilha_cli_args *args, trilha *handle, trilha_error *error) {
  trilha_subject_keys_state s = {0};
  const bool rebuilds = trilha_cli_has(args, "rebuild"), rejects = trilha_cli_has(args, "reject");
  int64_t count = 0;
  trilha_status status = TRILHA_OK;
  if (rebuilds)
    status = trilha_erasure_ledger_rebuild(handle, (trilha_text){0}, trilha_cli_text(args, "reason"), &count, error);
  if (rejects)
    status = trilha_erasures_reject(handle, (trilha_text){0}, trilha_cli_text(args, "reason"), &count, error);
  if (status == TRILHA_OK) status = trilha_subject_keys_check(handle, &s, error);
  if (status != TRILHA_OK) return status;
  if (rejects) trilha_cli_tell(cli, SAY_REJECTED, (long long)count);
  if (rebuilds) trilha_cli_tell(cli, SAY_LEDGER_REBUILT, (long long)count);
  if (s.ledger == NULL) {
    trilha_cli_tell(cli, SAY_NO_LEDGER);
  } else if (s.ledger_state == NULL) {
    trilha_cli_tell(cli, SAY_LEDGER_UNUSED);
  } else {
    trilha_cli_tell(cli, SAY_LEDGER_STATE, s.ledger, s.ledger_state);
    trilha_cli_tell(cli, SAY_LEDGER, (long long)s.ledger_entries, (long long)s.ledger_pending);
  }
  if (s.ledger_pending != 0) trilha_cli_hint(cli, SAY_UNAPPLIED);
  return TRILHA_OK;
}

static int run_ledger(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const reason[] = {"reason", NULL};
  const bool rebuilds = trilha_cli_has(args, "rebuild"), rejects = trilha_cli_has(args, "reject");
  if (rebuilds && rejects) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "rebuild", "reject");
  return trilha_cli_subject_run(cli, args, rebuilds || rejects ? reason : NULL, ledger);
}

/* --- after a restore --------------------------------------------------------------------------------------- */

typedef struct review {
  trilha_cli *cli;
  trilha *log;
  trilha_text reason;
  bool revoke;
  trilha_error *error;
} review;

static trilha_status review_grant(void *user, const trilha_sealed_grant *restored) {
  const review *r = user;
  const trilha_sealed_grant grant = {.colonia = restored->colonia, .tipo = restored->tipo, .reason = r->reason};
  if (r->revoke) return trilha_sealed_grant_revoke(r->log, &grant, r->error);
  trilha_cli_say(r->cli, SAY_GRANT_RESTORED, (int)grant.colonia.size, grant.colonia.data, (int)grant.tipo.size,
                 grant.tipo.data);
  return TRILHA_OK;
}

/* The handle was opened without the keyring, so it does not know the ledger beside the keyring's file. */
static trilha_status name_ledger(const trilha_cli *cli, trilha *log, trilha_error *error) {
  TRILHA_BUFFER_SCOPED path = {0};
  trilha_cli_find_ledger(cli, NULL, cli->keyring, &path);
  const trilha_sealing_options options = {.erasure_ledger = path.data};
  trilha_status status = trilha_buffer_check(&path, error);
  return status == TRILHA_OK ? trilha_sealing_configure(log, &options, error) : status;
}

trilha_status trilha_cli_open_restored_log(trilha_cli *cli, trilha **ret_log, trilha_error *error) {
  trilha_options options = trilha_cli_options(cli);
  const bool with_keys = (cli->verb->shared & TRILHA_CLI_KEYRING) != 0;
  trilha_error cause = {0};
  if (!with_keys) options.keyring = NULL;
  trilha_status status = trilha_open(&options, ret_log, &cause);
  if (status != TRILHA_OK && strncmp(cause.code, "KEYRING_", strlen("KEYRING_")) != 0)
    return trilha_error_copy(error, &cause);
  if (status != TRILHA_OK) {
    options.keyring = NULL;
    status = trilha_open(&options, ret_log, error);
    if (status == TRILHA_OK) status = name_ledger(cli, *ret_log, error);
  }
  return status == TRILHA_OK ? trilha_cli_load_sealing(cli, *ret_log, error) : status;
}

trilha_status trilha_cli_review_sealed_grants(trilha_cli *cli, trilha *log, trilha_text reason, bool revoke,
                                              trilha_error *error) {
  review r = {cli, log, reason, revoke, error};
  return trilha_sealed_grants_list(log, review_grant, &r, error);
}

/* clang-format off */
const trilha_cli_verb trilha_cli_verb_subject_keys =
  {.noun = "subject",
   .name = "keys",
   .summary = {"count the subject keys and check the erasure ledger", "contar as chaves de titulares e conferir o livro de apagamentos"},
   .explains = {"Counts live and erased keys, those under an older or missing root key, and the erasures of the ledger that the database lacks.",
                "Conta as chaves ativas e apagadas, as que estão sob uma chave raiz antiga ou ausente, e os apagamentos do livro que faltam no banco."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON,
   .examples = {{"trilha subject keys",
                 {"is a rotation or an erasure unfinished?", "há uma rotação ou um apagamento inacabado?"}}},
   .run = run_keys};

static const trilha_cli_option rotate_options[] = {
    {"abandon-lost", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"give up the keys that the keyring cannot unwrap; stop all other processes first",
                                                          "desistir das chaves que o arquivo de chaves não abre; pare antes os outros processos"}},
    SUBJECT_REASON(" (required with --abandon-lost)", " (obrigatório com --abandon-lost)"),
    {"yes", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"abandon; without it --abandon-lost only counts", "abandonar; sem esta opção --abandon-lost apenas conta"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_subject_rotate =
  {.noun = "subject",
   .name = "rotate",
   .summary = {"wrap all subject keys with the newest root key", "proteger todas as chaves de titulares com a chave raiz mais nova"},
   .explains = {"First add a root key with 'trilha keyring add' and restart every process with it; it wraps nothing until this command. This works in short transactions while they run, "
                "and rewrites no event. If it is interrupted, run it again. Audited.",
                "Antes, acrescente uma chave raiz com 'trilha keyring add' e reinicie todos os processos com ela; ela só protege chaves após este comando. Trabalha em transações curtas enquanto "
                "eles rodam e não reescreve nenhum evento. Se for interrompido, execute de novo. Auditado."},
   .manual = "What the keys given up by --abandon-lost sealed is lost for good.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING,
   .options = rotate_options,
   .examples = {{"trilha subject rotate",
                 {"after every process has the new root key", "depois que todos os processos têm a nova chave raiz"}}},
   .run = run_rotate};

const trilha_cli_verb trilha_cli_verb_subject_reapply =
  {.noun = "subject",
   .name = "reapply",
   .summary = {"complete the erasures that a restore or a crash undid", "completar os apagamentos que uma restauração ou queda desfez"},
   .explains = {"Destroys each key that the ledger lists and appends each missing tombstone, as 'trilha restore begin' does. Then it applies the erasures to outboxes that lack them. Audited.",
                "Destrói cada chave listada no livro e acrescenta cada aviso de apagamento que falta, como 'trilha restore begin'. Depois aplica os apagamentos aos outboxes em que faltam. Auditado."},
   .manual = "It fails if the ledger is missing, another installation's, or incomplete.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING,
   .examples = {{"trilha subject reapply",
                 {"after a restore or a crash", "depois de uma restauração ou de uma queda"}}},
   .run = run_reapply};

static const trilha_cli_option ledger_options[] = {
    {"rebuild", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"create the ledger if it is missing, and add the erasures that only the database has", "criar o livro se faltar, e acrescentar os apagamentos que só o banco tem"}},
    {"reject", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"reject all erasures that the database lacks, because a copy of it made them", "rejeitar todos os apagamentos que faltam no banco, porque uma cópia dele os fez"}},
    SUBJECT_REASON(" (required with --rebuild and --reject)", " (obrigatório com --rebuild e --reject)"),
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_subject_ledger =
  {.noun = "subject",
   .name = "ledger",
   .summary = {"check or rebuild the erasure ledger", "conferir ou reconstruir o livro de apagamentos"},
   .explains = {"Shows whether the ledger is ok, incomplete, foreign, missing or unreachable. --rebuild also fills a ledger at a new location. "
                "A restored database lacks the erasures after its backup, so a rebuild from it gives those up. Audited.",
                "Mostra se o livro está correto (ok), incompleto, é de outra instalação (foreign) ou falta. --rebuild também preenche um livro em outro local. "
                "Um banco restaurado não tem os apagamentos posteriores ao backup; reconstruir a partir dele é desistir deles. Auditado."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING,
   .options = ledger_options,
   .examples = {{"trilha subject ledger --rebuild --reason 'disk replaced'", {"from the live database", "a partir do banco em uso"}},
                {"trilha subject ledger --reject --reason 'rehearsed in staging'", {"in production", "na produção"}}},
   .run = run_ledger};
/* clang-format on */
