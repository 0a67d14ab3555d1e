/* cli/waits: see waits.h. */
#include "cli/outbox/waits.h"

#include "cli/restore/notice.h"

/* The first match counts. */
/* clang-format off */
static const struct {
  trilha_wait_reason reason;
  const char *held; /* NULL: any */
  trilha_cli_words words;
} HINTS[] = {
    {TRILHA_WAIT_COPY, NULL, {SAY_HELD_COPY}},
    {TRILHA_WAIT_DESTINATION_PAUSED, NULL,
     {"an operator paused the destination: `trilha outbox resume --destination NAME --reason TEXT` ends that",
      "um operador pausou o destino: `trilha outbox resume --destination NAME --reason TEXT` encerra a pausa"}},
    {TRILHA_WAIT_TENANT_PAUSED, NULL,
     {"an operator paused the tenant: `trilha outbox resume --tenant ID --reason TEXT` ends that",
      "um operador pausou o tenant: `trilha outbox resume --tenant ID --reason TEXT` encerra a pausa"}},
    {TRILHA_WAIT_HELD, "PATH_HELD",
     {"PATH_HELD: another dispatcher delivers that type; stop it, then `trilha outbox take PATTERN --reason TEXT`",
      "PATH_HELD: outro despachante entrega esse tipo; pare-o, depois `trilha outbox take PATTERN --reason TEXT`"}},
    {TRILHA_WAIT_HELD, "ERASURE_NOT_APPLIED", {SAY_HELD_LEDGER}},
    {TRILHA_WAIT_HELD, "DISPATCH_HELD", {SAY_HELD_RESTORE}},
    {TRILHA_WAIT_HELD, "BACKFILL_RUNNING", {NULL, NULL}},
    {TRILHA_WAIT_HELD, "ENDPOINT_GONE",
     {"ENDPOINT_GONE: the receiver answered 410; it is probed until the endpoint is back or its URL is corrected",
      "ENDPOINT_GONE: o receptor respondeu 410; ele é sondado até o endpoint voltar ou a URL ser corrigida"}},
    {TRILHA_WAIT_HELD, NULL,
     {"held: no worker of the destination is claiming lanes; see `trilha worker list`",
      "retida: nenhum worker do destino está pegando faixas; veja `trilha worker list`"}},
    {TRILHA_WAIT_NO_HANDLER, NULL,
     {"no_handler: no handler takes these messages, so a retry sends nothing; bring it back, or run `trilha outbox "
      "discard --destination NAME --all-of-type TYPE --reason TEXT`",
      "no_handler: nenhum handler aceita estas mensagens, e repeti-las não envia nada; traga-o de volta, ou execute "
      "`trilha outbox discard --destination NAME --all-of-type TYPE --reason TEXT`"}},
    {TRILHA_WAIT_OUTAGE, NULL,
     {"BREAKER_OPEN: the tenant or destination keeps failing; `trilha outbox breakers` shows why, and the next probe",
      "BREAKER_OPEN: o tenant ou o destino falha; `trilha outbox breakers` mostra por quê, e a próxima sondagem"}},
    {TRILHA_WAIT_RATE_LIMIT, NULL,
     {"rate_limited: the messages take their turn under the handler's rate limit",
      "rate_limited: as mensagens aguardam sua vez sob o limite de taxa do handler"}},
};
/* clang-format on */

trilha_text trilha_cli_hold_of(trilha_wait_reason reason, trilha_text held) {
  const trilha_text name = trilha_text_of(trilha_wait_reason_name(reason));
  if (reason == TRILHA_WAIT_RATE_LIMIT) return name;
  if (reason == TRILHA_WAIT_COPY) return TRILHA_TEXT("COPY_HELD");
  if (reason == TRILHA_WAIT_NO_HANDLER) return trilha_text_is(held, "ROUTE_REMOVED") ? held : name;
  if (reason == TRILHA_WAIT_OUTAGE || reason == TRILHA_WAIT_TENANT_OUTAGE)
    return held.data != NULL ? held : TRILHA_TEXT("BREAKER_OPEN");
  return reason != TRILHA_WAIT_NONE && reason < TRILHA_WAIT_DEAD ? held : (trilha_text){0};
}

void trilha_cli_waits_note(trilha_cli_waits *waits, trilha_wait_reason reason, trilha_text held) {
  if (reason == TRILHA_WAIT_TENANT_OUTAGE) reason = TRILHA_WAIT_OUTAGE;
  /* Between a worker's single runs, the hold is what its next run will meet. */
  if (reason == TRILHA_WAIT_NO_WORKER && held.size > 0)
    reason = trilha_text_is(held, "BREAKER_OPEN") ? TRILHA_WAIT_OUTAGE : TRILHA_WAIT_HELD;
  for (unsigned i = 0; i < sizeof HINTS / sizeof HINTS[0]; i++) {
    if (HINTS[i].reason != reason || (HINTS[i].held != NULL && !trilha_text_is(held, HINTS[i].held))) continue;
    waits->hints |= 1U << i;
    return;
  }
}

void trilha_cli_waits_hint(trilha_cli *cli, trilha_outbox *outbox, trilha_cli_waits waits) {
  for (unsigned i = 0; i < sizeof HINTS / sizeof HINTS[0]; i++) {
    if ((waits.hints & 1U << i) == 0) continue;
    if (HINTS[i].words.en == NULL)
      trilha_cli_hint_backfills(cli, outbox);
    else
      trilha_cli_hint(cli, "%s", "%s", trilha_cli_choose(cli, HINTS[i].words));
    if (HINTS[i].reason != TRILHA_WAIT_OUTAGE) continue;
    trilha_cli_hint_refusals(cli, outbox);
    trilha_cli_hint_losses(cli, outbox);
  }
}
