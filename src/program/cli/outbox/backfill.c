/* cli/outbox/backfill: `trilha outbox route --from`, and the progress of backfills. */
#include "trilha/backfill.h"

#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"

#define SAY_FOUND "stored messages found for %.*s: %lld", "mensagens armazenadas encontradas para %.*s: %lld"
#define SAY_KNOWN                                                           \
  "a start from the past is already recorded for %s, so --from is ignored", \
      "um começo do passado já está registrado para %s, e --from é ignorado"
#define SAY_ERASED "erased messages that are left out: %lld", "mensagens apagadas que ficam de fora: %lld"
#define SAY_OVERTAKEN                                                             \
  "messages that are left out, because a worker had just taken newer ones: %lld", \
      "mensagens que ficam de fora, pois um worker acabara de pegar outras mais novas: %lld"
#define SAY_PURGED                                                 \
  "messages that were delivered before %.*s may have been purged", \
      "mensagens entregues antes de %.*s podem ter sido removidas"
#define SAY_UNROUTED                                                                                   \
  "%.*s starts from the past once all of its types have a route: add them with `trilha outbox route`", \
      "%.*s começa do passado quando todos os seus tipos tiverem rota: crie-as com `trilha outbox route`"
#define SAY_REQUESTED "%.*s starts from the past once a worker runs", "%.*s começa do passado quando um worker rodar"
#define SAY_WAITING                                                                            \
  "%.*s starts from the past once the transactions that are open in this database have ended", \
      "%.*s começa do passado quando terminarem as transações abertas neste banco"
#define SAY_READING                                                                                        \
  "%.*s is starting from the past: %lld%% read, %lld stored messages found; its lanes wait until the end", \
      "%.*s está começando do passado: %lld%% lidos, %lld mensagens encontradas; suas faixas esperam até o fim"
#define SAY_LEFT "stopped; any running worker does the rest", "interrompido; qualquer worker em execução faz o resto"

static trilha_status hint_progress(void *user, const trilha_outbox_backfill *b) {
  trilha_cli *cli = user;
  const int size = (int)b->destination.size;
  const char *name = b->destination.data;
  if (b->state == TRILHA_BACKFILL_UNROUTED) trilha_cli_hint(cli, SAY_UNROUTED, size, name);
  if (b->state == TRILHA_BACKFILL_REQUESTED) trilha_cli_hint(cli, SAY_REQUESTED, size, name);
  if (b->state == TRILHA_BACKFILL_WAITING) trilha_cli_hint(cli, SAY_WAITING, size, name);
  if (b->state == TRILHA_BACKFILL_READING)
    trilha_cli_hint(cli, SAY_READING, size, name, (long long)b->percent, (long long)b->found);
  return TRILHA_OK;
}

void trilha_cli_hint_backfills(trilha_cli *cli, trilha_outbox *outbox) {
  trilha_error ignored = {0};
  (void)!trilha_outbox_backfills(outbox, hint_progress, cli, &ignored);
}

static void tell_result(trilha_cli *cli, const trilha_outbox_backfill *b) {
  trilha_cli_tell(cli, SAY_FOUND, (int)b->destination.size, b->destination.data, (long long)b->found);
  trilha_cli_puts(&cli->out, "\n");
  if (b->erased > 0) trilha_cli_say(cli, SAY_ERASED, (long long)b->erased);
  if (b->overtaken > 0) trilha_cli_say(cli, SAY_OVERTAKEN, (long long)b->overtaken);
  if (b->purged_before.data != NULL) trilha_cli_say(cli, SAY_PURGED, (int)b->purged_before.size, b->purged_before.data);
}

typedef struct run {
  trilha_cli *cli;
  int waits; /* steps that met open transactions */
} run;

static trilha_status show(void *user, const trilha_outbox_backfill *b) {
  enum { WAITS_TOLD = 10 };
  run *r = user;
  if (b->state == TRILHA_BACKFILL_READING)
    trilha_cli_progress_show(r->cli, b->found, (trilha_cli_words){"messages found", "mensagens encontradas"});
  else
    trilha_cli_progress_hide(r->cli);
  if (b->state == TRILHA_BACKFILL_ENDED) tell_result(r->cli, b);
  if (b->state == TRILHA_BACKFILL_UNROUTED || (b->state == TRILHA_BACKFILL_WAITING && ++r->waits == WAITS_TOLD))
    return hint_progress(r->cli, b);
  return TRILHA_OK;
}

trilha_status trilha_cli_route_from(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                    trilha_error *error) {
  const char *pattern = args->operands[0], *destination = args->operands[1];
  bool is_new = false;
  trilha_status status = trilha_outbox_route_add_from(outbox, trilha_text_of(pattern), trilha_text_of(destination),
                                                      trilha_cli_text(args, "from"), &is_new, error);
  if (status != TRILHA_OK) return status;
  trilha_cli_tell(cli, SAY_ROUTE_ADDED, pattern, destination);
  trilha_cli_puts(&cli->out, "\n");
  trilha_cli_flush(&cli->out);
  if (!is_new) trilha_cli_say(cli, SAY_KNOWN, destination);
  run r = {.cli = cli};
  trilha_cli_progress_begin(cli);
  status = trilha_outbox_backfill_finish(outbox, trilha_text_of(destination), show, &r, error);
  trilha_cli_progress_hide(cli);
  if (status != TRILHA_OK) trilha_cli_say(cli, SAY_LEFT);
  return status;
}
