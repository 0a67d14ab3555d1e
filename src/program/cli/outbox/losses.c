/* cli/outbox/losses: hints at messages that a receiver lost by going back in time, on both sides. */
#include "cli/outbox/outbox_internal.h"
#include "view/resend.h"

/* clang-format off */
#define SAY_LOST     "%s has lost delivered messages: `trilha outbox resend --lost --destination %s` counts them and sends them again", \
                     "%s perdeu mensagens entregues: `trilha outbox resend --lost --destination %s` as conta e reenvia"
#define SAY_GAP      "%s answers as an ordered inbox does when it lacks an earlier message. If it was restored or failed over, its lanes will not drain by " \
                     "themselves: run `trilha restore reconcile`, then `trilha outbox resend --lost`", \
                     "%s responde como um inbox ordenado ao qual falta uma mensagem anterior. Se ele foi restaurado ou sofreu failover, suas faixas não " \
                     "escoam sozinhas: execute `trilha restore reconcile` e depois `trilha outbox resend --lost`"
#define SAY_RECEIVER "this database receives messages, and may have lost some that their producers count as delivered: on each producer in another database, run " \
                     "`trilha restore reconcile`, then `trilha outbox resend --lost`", \
                     "este banco recebe mensagens, e pode ter perdido algumas que seus produtores dão por entregues: em cada produtor de outro banco, execute " \
                     "`trilha restore reconcile` e depois `trilha outbox resend --lost`"
#define SAY_NEWLY_ORDERED \
  "if its inbox has just become ordered, and has purged none of these ids: `trilha outbox resend --destination %s --since 36500d --abandon-purged`", \
  "se o inbox dele acabou de se tornar ordenado e não removeu nenhum desses ids: `trilha outbox resend --destination %s --since 36500d --abandon-purged`"
/* clang-format on */

static trilha_status hint_loss(void *user, const trilha_outbox_loss *loss) {
  trilha_cli_hint(user, SAY_LOST, loss->destination.data, loss->destination.data);
  return TRILHA_OK;
}

static trilha_status hint_gap(void *user, const trilha_outbox_blocked_group *group) {
  if (!trilha_view_waits_for_earlier(group)) return TRILHA_OK;
  trilha_cli_hint(user, SAY_GAP, group->destination.data);
  trilha_cli_hint(user, SAY_NEWLY_ORDERED, group->destination.data);
  return TRILHA_OK;
}

void trilha_cli_hint_losses(trilha_cli *cli, trilha_outbox *outbox) {
  trilha_error ignored = {0};
  (void)!trilha_outbox_blocked(outbox, &(trilha_outbox_blocked_filter){.heads_max = 1}, hint_gap, cli, &ignored);
  (void)!trilha_outbox_losses(outbox, hint_loss, cli, &ignored);
}

void trilha_cli_hint_receiver(trilha_cli *cli, trilha *log, trilha_outbox *inbox) {
  trilha_receiver_history history = {0};
  trilha_error ignored = {0};
  if (trilha_receiver_history_read(log, inbox, &history, &ignored) == TRILHA_OK && history.unanswered &&
      history.receives)
    trilha_cli_hint(cli, SAY_RECEIVER);
}
