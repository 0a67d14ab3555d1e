/* doctor/delayed: the check for delayed messages that should have entered their lanes. */
#include "trilha/delayed.h"

#include "doctor/check.h"

void trilha_doctor_delayed(trilha_doctor *d) {
  trilha_delayed_counts counts = {0};
  trilha_error error = {0};
  if (trilha_outbox_delayed_count(d->outbox, &counts, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
    return;
  }
  if (counts.overdue > counts.id_taken) {
    const long long late = counts.overdue - counts.id_taken;
    d->about =
        (trilha_finding_about){.kind = "delayed_overdue", .count = late, .since = trilha_text_of(counts.next_due_at)};
    trilha_doctor_fix(d, "outbox delayed --overdue");
    if (d->unserved.size > 0 ||
        !(trilha_doctor_explain_by_blocker(d, (trilha_stall){0}) || trilha_doctor_explain_by_suspect(d)))
      trilha_doctor_evidence(d,
                             "Run a worker, finish the restore, or end the transaction that "
                             "holds their aggregate",
                             "Execute um worker, conclua a restauração ou encerre a "
                             "transação que retém o agregado");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "%lld delayed {message is|messages are} overdue",
                         "%lld {mensagem adiada está|mensagens adiadas estão} em atraso", late);
  }
  if (counts.id_taken == 0) return;
  d->about = (trilha_finding_about){.kind = "delayed_id_taken", .count = counts.id_taken};
  trilha_doctor_fix(d, "outbox delayed --overdue");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "%lld delayed {message|messages} will never be sent. Another message got the same id. Enqueue "
                       "them again if they are needed, and cancel them",
                       "%lld {mensagem adiada nunca será enviada|mensagens adiadas nunca serão enviadas}. Outra ficou "
                       "com o mesmo id. Enfileire-as de novo se forem necessárias e cancele-as",
                       (long long)counts.id_taken);
}
