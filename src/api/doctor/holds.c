/* doctor/holds: an outbox that waits for the erasure ledger, the workers that would wait after a failover, and a
 * database that looks like a copy. */
#include "base/copy_question.h"
#include "doctor/check.h"

/* The command runs on the log, and finds its outboxes itself. */
void trilha_doctor_fix_on_log(trilha_doctor *d, const char *subcommand) {
  const trilha_doctor_outbox *where = d->where;
  d->where = NULL;
  trilha_doctor_fix(d, subcommand);
  d->where = where;
}

void trilha_doctor_holds(trilha_doctor *d, const trilha_restore_state *state) {
  trilha_outbox_holds holds = {0};
  trilha_error error = {0};
  d->awaits_ledger = false;
  if (d->outbox == NULL || state->in_progress) return;
  if (trilha_inspect_holds(d->outbox, &holds, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
  } else if (holds.awaits_ledger) {
    d->awaits_ledger = true;
    d->about = (trilha_finding_about){.kind = "ledger_awaited", .code = TRILHA_TEXT("ERASURE_NOT_APPLIED")};
    trilha_doctor_fix_on_log(d, "subject reapply");
    trilha_doctor_report(
        d, state->unused_backup ? TRILHA_FINDING_WARNING : TRILHA_FINDING_PROBLEM,
        "the database may have lost an erasure, so delivery waits (ERASURE_NOT_APPLIED). Run `trilha subject reapply` "
        "with the keyring and the ledger, or start a worker that has them. If that worker waits too, `trilha subject "
        "ledger` shows why",
        "o banco pode ter perdido um apagamento, e a entrega espera (ERASURE_NOT_APPLIED). Execute `trilha subject "
        "reapply` com o arquivo de chaves e o livro, ou inicie um worker que os tenha. Se ele também esperar, "
        "`trilha subject ledger` mostra por quê");
  } else if (holds.workers_without_ledger > 0 && !state->unused_backup) {
    d->about = (trilha_finding_about){.kind = "ledger_lacking", .count = holds.workers_without_ledger};
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "%lld {worker lacks|workers lack} the erasure ledger, so delivery would wait after a failover. "
        "Give each the keyring and the ledger. If there is no ledger yet, `trilha subject ledger "
        "--rebuild` creates it",
        "%lld {worker não tem|workers não têm} o livro de apagamentos, e a entrega esperaria após um "
        "failover. Dê a cada um o arquivo de chaves e o livro. Se ainda não há livro, `trilha "
        "subject ledger --rebuild` o cria",
        (long long)holds.workers_without_ledger);
  }
}

/* No command suits both answers, so the fix only shows the state. */
void trilha_doctor_report_copy(trilha_doctor *d) {
  const char *url = d->where != NULL ? d->where->url : d->options->store_url;
  trilha_doctor_omit(d);
  if (!trilha_doctor_is_first(&d->copies, url == NULL ? "" : url)) return;
  d->about = (trilha_finding_about){.kind = "copy_held", .code = TRILHA_TEXT("COPY_HELD")};
  trilha_doctor_fix_restore_step(d, "restore status");
  const char *check = d->check;
  d->check = "restore";
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      "this database looks like a copy, so the work that it inherited waits (COPY_HELD). " TRILHA_COPY_QUESTION,
      "este banco parece uma cópia, e o trabalho herdado espera (COPY_HELD). " TRILHA_COPY_QUESTION_PT);
  d->check = check;
}
