/* doctor/subjects: the keys of data subjects, and the erasure ledger. */
#include <stdlib.h>

#include "base/copy_question.h"
#include "base/error.h"
#include "doctor/check.h"
#include "trilha/subject_data.h"

#define REBUILD "subject ledger --rebuild --reason REASON"

static void check_ledger(trilha_doctor *d, const trilha_subject_keys_state *s) {
  if (s->ledger == NULL) {
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "no erasure ledger is configured: set erasure_ledger in trilha.yaml",
                         "nenhum livro de apagamentos está configurado: defina erasure_ledger em trilha.yaml");
  } else if (s->ledger_pending != 0) {
    trilha_doctor_fix(d, "subject ledger");
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM, "the database lacks %lld of the erasures in the ledger. " TRILHA_LEDGER_QUESTION,
        "faltam no banco %lld dos apagamentos do livro. " TRILHA_LEDGER_QUESTION_PT, (long long)s->ledger_pending);
  } else if (s->erased_keys_kept != 0) {
    trilha_doctor_fix(d, "subject reapply");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "a restore brought back %lld of the erased keys. Reapply the ledger in each service of this "
                         "key database. If one is gone, erase those subjects again",
                         "uma restauração trouxe de volta %lld das chaves apagadas. Reaplique o livro em cada serviço "
                         "deste banco de chaves. Se algum não existe mais, apague esses titulares de novo",
                         (long long)s->erased_keys_kept);
  } else if (s->ledger_entries < s->erased) {
    trilha_doctor_fix(d, REBUILD);
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "the ledger %s lacks %lld of the erasures. A restore would undo them. Put back its newest copy, or rebuild it",
        "faltam no livro %s %lld dos apagamentos. Uma restauração os desfaria. Reponha a cópia mais nova ou "
        "reconstrua-o",
        s->ledger, (long long)(s->erased - s->ledger_entries));
  } else if (strcmp(s->ledger_state, "foreign") == 0) {
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "the erasure ledger %s is not this database's: check erasure_ledger",
                         "o livro de apagamentos %s não é o deste banco: confira erasure_ledger", s->ledger);
  } else if (strcmp(s->ledger_state, "unreachable") == 0) {
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "the folder of the erasure ledger %s does not exist: mount it, or correct erasure_ledger",
                         "a pasta do livro de apagamentos %s não existe: monte-a ou corrija erasure_ledger", s->ledger);
  } else if (strcmp(s->ledger_state, "missing") == 0) {
    trilha_doctor_fix(d, REBUILD);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "the erasure ledger %s does not exist, so a restore would stop. After a restore, put it back; "
                         "if nobody was ever erased, create it",
                         "o livro de apagamentos %s não existe, e uma restauração pararia. Após uma restauração, "
                         "reponha-o; se ninguém foi apagado, crie-o",
                         s->ledger);
  }
}

static void check_lost_keys(trilha_doctor *d, const trilha_subject_keys_state *s) {
  if (s->events_without_key == 0) return;
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      "subject keys are lost, so at least %lld events cannot be opened. Restore a newer backup of the key store",
      "chaves de titulares se perderam, e ao menos %lld eventos não podem ser abertos. Restaure um backup mais novo "
      "das chaves",
      (long long)s->events_without_key);
}

static void check_key_copies(trilha_doctor *d, const trilha_subject_keys_state *s) {
  if (s->keys_logged)
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "the key store's server logs statement parameters. So its log keeps subject keys after their erasure: set "
        "log_parameter_max_length and log_parameter_max_length_on_error to 0",
        "o servidor das chaves registra parâmetros de comandos. Seu log guarda chaves de titulares após o apagamento: "
        "defina log_parameter_max_length e log_parameter_max_length_on_error como 0");
}

/* The checks of an outbox report one that cannot be read. */
static trilha_status report_outbox(void *user, const trilha_subject_record *record) {
  if (record->code != NULL) return TRILHA_OK;
  trilha_doctor_fix(user, "subject reapply");
  trilha_doctor_report(
      user, TRILHA_FINDING_WARNING,
      "the outbox %s may still hold payloads of erased people. Erasures that are not applied there: %lld",
      "o outbox %s ainda pode ter payloads de pessoas apagadas. Apagamentos não aplicados nele: %lld", record->source,
      (long long)record->count);
  return TRILHA_OK;
}

static void check_outboxes(trilha_doctor *d, trilha *log) {
  const trilha_doctor_declared *declared = &d->options->declared;
  trilha_subject_source *sources = calloc(declared->outbox_count + 1, sizeof *sources);
  const trilha_subject_scope scope = {
      .sources = sources, .source_count = declared->outbox_count, .visit = report_outbox, .user = d};
  trilha_error error = {0};
  for (size_t i = 0; sources != NULL && i < declared->outbox_count; i++)
    sources[i] =
        (trilha_subject_source){declared->outboxes[i].name, declared->outboxes[i].url, declared->outboxes[i].schema};
  const trilha_status status =
      sources == NULL ? trilha_error_no_memory(&error) : trilha_erasures_sweep(log, &scope, true, NULL, &error);
  if (status != TRILHA_OK && strcmp(error.code, "SUBJECT_INCOMPLETE") != 0) trilha_doctor_report_error(d, &error);
  free(sources);
}

void trilha_doctor_subject_keys(trilha_doctor *d) {
  trilha_subject_keys_state s = {0};
  trilha_options options = {.store_url = d->options->store_url, .keyring = d->options->keyring};
  const trilha_sealing_options sealing = {.key_database = d->options->declared.key_database,
                                          .erasure_ledger = d->options->declared.erasure_ledger};
  trilha_error error = {0};
  trilha *log = NULL;
  /* The check of the keyring reports one that cannot be loaded. */
  if (d->options->quick || trilha_open(&options, &log, NULL) != TRILHA_OK) {
    d->reported++;
    return;
  }
  const trilha_doctor_declared *declared = &d->options->declared;
  /* Events with lost keys may be archived. The check of the archive reports settings that cannot be used. */
  if (declared->use_archive != NULL) (void)!declared->use_archive(declared->user, log, &(trilha_error){0});
  if (trilha_sealing_configure(log, &sealing, &error) != TRILHA_OK ||
      trilha_subject_keys_check(log, &s, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
  } else if (!s.in_use) {
    check_lost_keys(d, &s); /* events recovered into a backup from before the first key */
    if (s.ledger_state != NULL) check_ledger(d, &s);
    d->reported++;
  } else {
    if (s.missing_root != 0)
      trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                           "the keyring lacks the root key for %lld of the subject keys. Use the complete keyring or, "
                           "if it is lost, `trilha subject rotate --abandon-lost`",
                           "falta a chave raiz de %lld das chaves de titulares. Use o arquivo de chaves completo ou, "
                           "se ele se perdeu, `trilha subject rotate --abandon-lost`",
                           (long long)s.missing_root);
    if (s.old_root != 0) {
      trilha_doctor_fix(d, "subject rotate");
      trilha_doctor_report(
          d, TRILHA_FINDING_WARNING, "an older root key still protects %lld of the subject keys. Rotate them",
          "uma chave raiz antiga ainda protege %lld das chaves de titulares. Faça a rotação", (long long)s.old_root);
    }
    check_key_copies(d, &s);
    check_lost_keys(d, &s);
    check_ledger(d, &s);
    if (s.erased != 0) check_outboxes(d, log);
  }
  trilha_close(log);
}
