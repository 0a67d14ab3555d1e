/* cli/restore/detach: `trilha restore detach`, and the checks that keep it away from the original database. */
#include <stdio.h>

#include "base/clock.h"
#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/restore/parts.h"
#include "trilha/inspect.h"
#include "view/restore.h"

/* clang-format off */
#define SAY_OUTBOX  "%s: %lld messages deleted, with %lld deliveries still due\n", "%s: %lld mensagens removidas, com %lld entregas ainda pendentes\n"
#define SAY_LOG     "%s: %lld cursors moved to the end, %lld dead letters closed, %lld requests withdrawn, %lld Kafka colonies paused\n", \
                    "%s: %lld cursores movidos para o fim, %lld dead letters encerradas, %lld pedidos retirados, %lld colônias de Kafka pausadas\n"
#define SAY_DRY_RUN "dry run on %s\n", "simulação em %s\n"
#define SAY_CONFIRM "nothing was changed. If this is the copy, add --reason and --confirm with the name above", \
                    "nada mudou. Se esta é a cópia, acrescente --reason e --confirm com o nome acima"
#define SAY_WAITING "waiting for the heartbeats and leases that the copy inherited to run out", "esperando vencerem os heartbeats e leases que a cópia herdou"
/* clang-format on */

enum { POLL_MS = 250, ADDRESS_SIZE = 4200 };

typedef struct detachment {
  trilha_copy_options options;
  char user[256], address[ADDRESS_SIZE];
  bool recognised; /* a part knows that it is not where it was */
  bool written;    /* and has been used since */
} detachment;

static trilha_copy_options options_of(const detachment *d, const trilha_cli_part *part) {
  trilha_copy_options options = d->options;
  options.log = part->log;
  options.outbox = part->outbox;
  return options;
}

/* --- is this a copy? ------------------------------------------------------------------------------------------ */

static trilha_status keep_address(void *user, const char *name, int64_t value, trilha_text detail) {
  if (strcmp(name, "file") == 0 || strcmp(name, "address") == 0)
    (void)snprintf(user, ADDRESS_SIZE, "%.*s", (int)detail.size, detail.data);
  return TRILHA_OK;
}

static trilha_status note_identity(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  trilha_restore_state state = {0};
  trilha_status status = trilha_restore_status(part->restore, &state, error);
  ((detachment *)user)->recognised |= state.identity_changed;
  return status;
}

static trilha_status note_writes(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  trilha_copy_options options = options_of(user, part);
  trilha_copy_counts counts = {0};
  options.dry_run = true;
  trilha_status status = trilha_copy_detach(&options, &counts, error);
  ((detachment *)user)->written |= counts.written;
  return status;
}

/* A copy inherits the original's heartbeats and leases, but only a running process renews them. */
static trilha_status await_silence(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  const trilha_copy_options options = options_of(user, part);
  int64_t first = 0;
  trilha_status status = trilha_copy_activity(&options, &first, error);
  if (status == TRILHA_OK && first != 0) trilha_cli_say(cli, SAY_WAITING);
  for (int64_t mark = first; status == TRILHA_OK && mark != 0;) {
    trilha_clock_sleep_ms(POLL_MS);
    status = trilha_copy_activity(&options, &mark, error);
    if (status == TRILHA_OK && mark > first)
      return trilha_error_set(error, TRILHA_CONFLICT, "COPY_IN_USE",
                              "a worker or consumer is running on this database, so it may be the original; nothing "
                              "was changed. If it is the copy, stop them first");
  }
  return status;
}

static int check(trilha_cli *cli, const trilha_cli_args *args, detachment *d) {
  trilha_error error = {0};
  if (strcmp(trilha_cli_value(args, "confirm"), d->address) != 0) {
    trilha_error_set(&error, TRILHA_CONFLICT, "COPY_NOT_CONFIRMED",
                     "this store is %s, not the one that --confirm names; nothing was changed. Check --store and "
                     "TRILHA_STORE",
                     d->address);
    return trilha_cli_fail(cli, &error);
  }
  const bool forced = trilha_cli_has(args, "force");
  /* This dry run also finds a part that the role may not detach. */
  const int status = forced || d->recognised ? trilha_cli_each_part(cli, args, note_writes, d) : TRILHA_EXIT_OK;
  if (status != TRILHA_EXIT_OK) return status;
  if (forced || (d->recognised && !d->written)) return trilha_cli_each_part(cli, args, await_silence, d);
  trilha_error_set(&error, TRILHA_CONFLICT, "COPY_NOT_RECOGNISED", "%s",
                   d->written
                       ? "this database was written to since its identity changed, so it may be the original "
                         "after a failover; nothing was changed. If it is a copy, add --force"
                       : "this database has the identity that it recorded, so it may be the original; nothing was "
                         "changed. A copied file, disk or data directory looks the same: if it is one, add --force");
  return trilha_cli_fail(cli, &error);
}

/* --- detaching ------------------------------------------------------------------------------------------------ */

static trilha_status detach(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  const trilha_copy_options options = options_of(user, part);
  trilha_copy_counts c = {0};
  trilha_status status = trilha_copy_detach(&options, &c, error);
  if (status != TRILHA_OK) return status;
  if (cli->json)
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_detached, ((detachment *)user)->address, part->schema, &options, &c);
  else if (part->log != NULL)
    trilha_cli_tell(cli, SAY_LOG, part->name, (long long)c.cursors, (long long)c.dead_letters, (long long)c.requests,
                    (long long)c.kafka_colonies);
  else
    trilha_cli_tell(cli, SAY_OUTBOX, part->name, (long long)c.messages, (long long)c.unsettled);
  return TRILHA_OK;
}

/* Last, so that after a failure the copy is still recognised. A restore in progress is left for `finish`. */
static trilha_status acknowledge(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  const detachment *d = user;
  const trilha_restore_options options = {.user = d->options.user, .reason = d->options.reason, .detached = true};
  trilha_restore_state state = {0};
  trilha_status status = trilha_restore_status(part->restore, &state, error);
  if (status != TRILHA_OK || state.in_progress || !state.identity_changed) return status;
  return trilha_restore_acknowledge(part->restore, &options, error);
}

static int run(trilha_cli *cli, const trilha_cli_args *args) {
  detachment d = {.options = {.dry_run = !trilha_cli_has(args, "confirm"), .reason = trilha_cli_text(args, "reason")}};
  trilha_error error = {0};
  d.options.user = trilha_cli_user(d.user, sizeof d.user);
  if (!d.options.dry_run && d.options.reason.size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  int status = trilha_cli_each_part(cli, args, note_identity, &d);
  if (status != TRILHA_EXIT_OK) return status;
  if (trilha_inspect_database(trilha_cli_outbox_options(cli, args).url, keep_address, d.address, &error) != TRILHA_OK)
    return trilha_cli_fail(cli, &error);
  if (d.options.dry_run && !cli->json) trilha_cli_tell(cli, SAY_DRY_RUN, d.address);
  if (!d.options.dry_run) status = check(cli, args, &d);
  if (status == TRILHA_EXIT_OK) status = trilha_cli_each_part(cli, args, detach, &d);
  if (status != TRILHA_EXIT_OK) return status;
  if (!d.options.dry_run) return trilha_cli_each_part(cli, args, acknowledge, &d);
  trilha_cli_flush(&cli->out); /* before the hint */
  if (!cli->json) trilha_cli_hint(cli, SAY_CONFIRM);
  return TRILHA_EXIT_OK;
}

/* clang-format off */
static const trilha_cli_option options[] = {
    {"confirm", 0, TRILHA_CLI_TEXT, false, 0, "COPY",
     {"the copy's HOST:PORT/DATABASE or full path; without it, only count", "HOST:PORTA/BANCO ou caminho completo da cópia; sem esta opção, só contar"}},
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT",
     {"the reason, for the audit trail (required with --confirm)", "o motivo, para a trilha de auditoria (obrigatório com --confirm)"}},
    {"force", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"although it may be the original: a copied file or disk, or a copy that was written to", "mesmo que possa ser o original: arquivo ou disco copiado, ou cópia que já recebeu escritas"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_restore_detach =
  {.noun = "restore",
   .name = "detach",
   .summary = {"make a copy of a database send nothing that it inherited", "fazer uma cópia do banco nada enviar do que herdou"},
   .explains = {"For a staging or test copy, before anything runs on it. Deletes the messages of every outbox, moves every cursor to the end of the log, closes "
                "dead letters, and pauses colonies that are fed from Kafka. It cannot be undone, and refuses while a worker or consumer is running.",
                "Para uma cópia de homologação ou teste, antes que algo rode nela. Remove as mensagens de todos os outboxes, move os cursores para o fim do "
                "log, encerra dead letters e pausa colônias alimentadas pelo Kafka. Não pode ser desfeito, e recusa se há worker ou consumidor rodando."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = options,
   .examples = {{"trilha restore detach", {"count, and show the name to confirm", "contar, e mostrar o nome a confirmar"}},
                {"trilha restore detach --confirm staging-db:5432/app --reason 'weekly refresh'", {"detach it", "desvinculá-la"}}},
   .run = run};
/* clang-format on */
