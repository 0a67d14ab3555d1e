/* doctor/losses: the checks for messages that a receiver lost by going back in time, on both sides. */
#include "doctor/check.h"
#include "trilha/resend.h"

static trilha_status report_loss(void *user, const trilha_outbox_loss *loss) {
  trilha_doctor *d = user;
  if (loss->messages > 0) {
    trilha_doctor_fix(d, "outbox resend --lost --reason 'destination went back in time' --yes");
    trilha_doctor_fix_option(d, "destination", loss->destination);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "%s has lost %lld of the delivered messages. Send them again",
                         "%s perdeu %lld das mensagens entregues. Reenvie-as", loss->destination.data,
                         (long long)loss->messages);
  }
  if (loss->purged == 0) return TRILHA_OK;
  trilha_doctor_fix(d, "outbox resend --lost --abandon-purged --reason 'repaired at the destination' --yes");
  trilha_doctor_fix_option(d, "destination", loss->destination);
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "%s may have lost purged messages in %lld of the aggregates. `trilha restore reconcile` names "
                       "them. Repair their effects at the destination, then abandon them",
                       "%s pode ter perdido mensagens removidas em %lld dos agregados. `trilha restore reconcile` os "
                       "lista. Repare seus efeitos no destino e então abandone-as",
                       loss->destination.data, (long long)loss->purged);
  return TRILHA_OK;
}

void trilha_doctor_advise_on_gap(trilha_doctor *d) {
  const trilha_text name = d->about.destination;
  trilha_doctor_fix(d, "restore reconcile");
  trilha_doctor_fix_option(d, "destination", name);
  trilha_buffer_add_string(&d->fix, " --inbox URL");
  trilha_doctor_evidence(
      d,
      "It answers as an ordered inbox does when it lacks an earlier message. If it was restored or "
      "failed over, waiting and retrying cannot help: list what it lost, and send that again. "
      "If it has just become ordered, and its inbox still has the ids, run `trilha outbox resend --since 36500d "
      "--abandon-purged --destination %.*s`: an effect whose id was purged would repeat. "
      "If it purges with --inbox-marks, purge this outbox with a shorter --aggregates",
      "Ele responde como um inbox ordenado ao qual falta uma mensagem anterior. Se ele foi restaurado "
      "ou sofreu failover, esperar e repetir não ajuda: liste o que ele perdeu e reenvie. "
      "Se acabou de se tornar ordenado e seu inbox ainda tem os ids, execute `trilha outbox resend --since 36500d "
      "--abandon-purged --destination %.*s`: um efeito cujo id foi removido se repetiria. "
      "Se ele usa --inbox-marks, limpe este outbox com um --aggregates mais curto",
      TEXT_ARGUMENTS(name));
}

bool trilha_doctor_losses(trilha_doctor *d) {
  trilha_error error = {0};
  const size_t before = d->reported;
  if (trilha_outbox_losses(d->outbox, report_loss, d, &error) == TRILHA_OK) return d->reported > before;
  trilha_doctor_report_error(d, &error);
  return false;
}

void trilha_doctor_receiver(trilha_doctor *d) {
  trilha_receiver_history history = {0};
  trilha_error error = {0};
  const trilha_status status =
      trilha_receiver_history_read(d->outbox != NULL ? NULL : d->log, d->outbox, &history, &error);
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
  if (status != TRILHA_OK || !history.unanswered || !history.receives) return;
  trilha_buffer_add_format(&d->fix, "trilha restore reconcile --source PRODUCER --destination NAME --%s URL",
                           d->outbox != NULL ? "inbox" : "log");
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "this database receives messages, and may have lost some that their producers count as "
                       "delivered. Reconcile on each producer in another database, then send the lost ones again",
                       "este banco recebe mensagens, e pode ter perdido algumas que seus produtores dão por "
                       "entregues. Concilie em cada produtor de outro banco e reenvie as perdidas");
}
