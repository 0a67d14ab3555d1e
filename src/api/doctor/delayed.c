/* doctor/delayed: the check for delayed messages and occurrences that should have entered their lanes. */
#include "trilha/delayed.h"

#include "doctor/check.h"
#include "trilha/private/operations.h"

typedef struct overdue_schedules {
  trilha_doctor *d;
  int64_t count;
} overdue_schedules;

static trilha_status report_schedule(void *user, const trilha_outbox_schedule *schedule) {
  overdue_schedules *found = user;
  if (!schedule->overdue) return TRILHA_OK;
  found->count++;
  found->d->about = (trilha_finding_about){.kind = "schedule_overdue", .since = schedule->next_at};
  trilha_doctor_fix(found->d, "outbox delayed --schedules");
  trilha_doctor_report(found->d, TRILHA_FINDING_PROBLEM,
                       "the schedule %.*s is overdue. Start its application, or look for schedule.failed in its log",
                       "o agendamento %.*s está em atraso. Inicie a aplicação dele ou procure schedule.failed no log",
                       (int)schedule->name.size, schedule->name.data);
  return TRILHA_OK;
}

void trilha_doctor_delayed(trilha_doctor *d) {
  trilha_delayed_counts counts = {0};
  trilha_error error = {0};
  overdue_schedules schedules = {.d = d};
  trilha_status status = trilha_outbox_delayed_count(d->outbox, &counts, &error);
  if (status == TRILHA_OK && counts.overdue > counts.id_taken)
    status = trilha_outbox_schedule_times(d->outbox, report_schedule, &schedules, &error);
  if (status != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
    return;
  }
  const long long late = counts.overdue - counts.id_taken - schedules.count;
  if (late > 0 && counts.late_us > 0) { /* a counted schedule may have advanced since */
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
