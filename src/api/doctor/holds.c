/* doctor/holds: an outbox that waits for the erasure ledger, the workers that would wait after a failover, and the
 * consumers that wait in a copy. */
#include "doctor/check.h"

/* The command runs on the log, and finds its outboxes itself. */
void trilha_doctor_fix_reapply(trilha_doctor *d) {
  const trilha_doctor_outbox *where = d->where;
  d->where = NULL;
  trilha_doctor_fix(d, "subject reapply");
  d->where = where;
}

trilha_outbox_holds trilha_doctor_holds(trilha_doctor *d, const trilha_restore_state *state) {
  trilha_outbox_holds holds = {0};
  trilha_error error = {0};
  if (d->outbox == NULL || state->in_progress) return holds;
  if (trilha_inspect_holds(d->outbox, &holds, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
  } else if (holds.awaits_ledger) {
    d->about = (trilha_finding_about){.kind = "ledger_awaited", .code = TRILHA_TEXT("ERASURE_NOT_APPLIED")};
    trilha_doctor_fix_reapply(d);
    trilha_doctor_report(
        d, state->unused_backup ? TRILHA_FINDING_WARNING : TRILHA_FINDING_PROBLEM,
        "the database may have lost an erasure, so delivery waits (ERASURE_NOT_APPLIED). Run `trilha subject reapply` "
        "with the keyring and the ledger, or start a worker that has them",
        "o banco pode ter perdido um apagamento, e a entrega espera (ERASURE_NOT_APPLIED). Execute `trilha subject "
        "reapply` com o arquivo de chaves e o livro, ou inicie um worker que os tenha");
  } else if (holds.workers_without_ledger > 0 && !state->unused_backup) {
    d->about = (trilha_finding_about){.kind = "ledger_lacking", .count = holds.workers_without_ledger};
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "%lld {worker lacks|workers lack} the erasure ledger, so delivery would wait after a failover. "
        "Give each the keyring and the ledger. Before the first erasure, `trilha subject ledger "
        "--rebuild` creates it",
        "%lld {worker não tem|workers não têm} o livro de apagamentos, e a entrega esperaria após um "
        "failover. Dê a cada um o arquivo de chaves e o livro. Antes do primeiro apagamento, `trilha "
        "subject ledger --rebuild` o cria",
        (long long)holds.workers_without_ledger);
  }
  return holds;
}

void trilha_doctor_report_copy_held(trilha_doctor *d, const char *colonia, const char *types) {
  d->about.code = TRILHA_TEXT("COPY_HELD");
  trilha_doctor_clear_fix(d);
  trilha_doctor_fix_restore_step(d, "restore acknowledge --reason 'nothing was lost'");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "this database is a copy, so %s does not read %s (COPY_HELD). If it replaces the original and "
                       "lost nothing, run `trilha restore acknowledge --reason TEXT`. In staging, run `trilha restore "
                       "detach` instead",
                       "este banco é uma cópia, e %s não lê %s (COPY_HELD). Se ele substitui o original e nada perdeu, "
                       "execute `trilha restore acknowledge --reason TEXT`. Em homologação, execute `trilha restore "
                       "detach` em vez disto",
                       colonia, types);
}
