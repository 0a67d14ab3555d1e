/* doctor/crashes: names the messages and events whose processes died. */
#include "base/suspects.h"
#include "doctor/check.h"
#include "trilha/inspect.h"

static void report_pause(trilha_doctor *d, const trilha_suspect *first) {
  d->about = (trilha_finding_about){.kind = "handler_crashed",
                                    .code = TRILHA_TEXT("LEASE_EXPIRED"),
                                    .destination = first->receiver,
                                    .next_at = first->paused_until,
                                    .actions = TRILHA_ACTION_PROBE,
                                    .count = 1};
  trilha_doctor_fix(d, "outbox probe");
  trilha_doctor_add_word(&d->fix, TRILHA_TEXT("--destination"));
  trilha_doctor_add_word(&d->fix, first->receiver);
  trilha_doctor_evidence(d, "Fix the handler. A probe then ends the pause",
                         "Corrija o handler. Depois, uma sondagem encerra a pausa");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "several messages crash their process, so %.*s is paused until %.*s",
                       "várias mensagens derrubam o processo, por isso %.*s está em pausa até %.*s",
                       TEXT_ARGUMENTS(first->receiver), TEXT_ARGUMENTS(first->paused_until));
}

static void advise_on_blamed(trilha_doctor *d, const trilha_suspect *suspect) {
  trilha_doctor_evidence(d, "Read the last output of that process, then fix the handler or discard the message",
                         "Leia a última saída desse processo e corrija o handler ou descarte a mensagem");
  if (suspect->next_at.data == NULL) return;
  trilha_doctor_evidence(d, "It waits until %.*s", "Ela aguarda até %.*s", TEXT_ARGUMENTS(suspect->next_at));
  trilha_doctor_extra(d, TRILHA_EXTRA_COMMANDS, "After the fix, `trilha retry %.*s` ends the wait",
                      "Após a correção, `trilha retry %.*s` encerra a espera", TEXT_ARGUMENTS(suspect->id));
}

static trilha_status report_message(void *user, const trilha_suspect *suspect) {
  trilha_doctor *d = user;
  const bool is_blamed = suspect->crashes >= TRILHA_CRASHES_BEFORE_BLAME;
  if (suspect->paused_until.data != NULL) report_pause(d, suspect);
  d->about = (trilha_finding_about){.kind = "handler_crashed",
                                    .code = TRILHA_TEXT("LEASE_EXPIRED"),
                                    .destination = suspect->receiver,
                                    .next_at = suspect->next_at,
                                    .count = 1};
  trilha_doctor_fix(d, "outbox show");
  trilha_doctor_add_word(&d->fix, suspect->id);
  trilha_doctor_evidence(d, "Its type is `%.*s`", "Seu tipo é `%.*s`", TEXT_ARGUMENTS(suspect->type));
  if (suspect->dead)
    trilha_doctor_evidence(d, "Fix its handler before you retry this dead letter",
                           "Corrija o handler antes de tentar de novo essa dead letter");
  else if (is_blamed)
    advise_on_blamed(d, suspect);
  else
    trilha_doctor_evidence(d, "It may not be the cause. Wait for the retry",
                           "Ela pode não ser a causa. Aguarde a nova tentativa");
  /* A dead letter has a problem of its own. */
  trilha_doctor_report(d, is_blamed && !suspect->dead ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                       "a process died or stalled while it held message %.*s for %.*s (%lld in a row)",
                       "um processo morreu ou travou com a mensagem %.*s para %.*s (%lld em sequência)",
                       TEXT_ARGUMENTS(suspect->id), TEXT_ARGUMENTS(suspect->receiver), (long long)suspect->crashes);
  return TRILHA_OK;
}

static trilha_status report_event(void *user, const trilha_suspect *suspect) {
  trilha_doctor *d = user;
  d->about = (trilha_finding_about){
      .kind = "handler_crashed", .code = TRILHA_TEXT("HANDLER_CRASHED"), .colonia = suspect->receiver, .count = 1};
  trilha_buffer_add_string(&d->fix, "trilha errors explain HANDLER_CRASHED");
  trilha_doctor_evidence(d, "Its type is `%.*s`", "Seu tipo é `%.*s`", TEXT_ARGUMENTS(suspect->type));
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "a process died or stalled while it held event %.*s for %.*s (at least %lld in a row). The "
                       "event becomes a dead letter if that goes on. Read the last output of that process",
                       "um processo morreu ou travou com o evento %.*s para %.*s (ao menos %lld em sequência). O "
                       "evento vira dead letter se isso continuar. Leia a última saída desse processo",
                       TEXT_ARGUMENTS(suspect->id), TEXT_ARGUMENTS(suspect->receiver), (long long)suspect->crashes);
  return TRILHA_OK;
}

/* Errors are left to the other checks, which report a database that is unreachable. */

void trilha_doctor_crashed_messages(trilha_doctor *d) {
  (void)!trilha_inspect_suspects(NULL, d->outbox, report_message, d, NULL);
}

void trilha_doctor_crashed_events(trilha_doctor *d) {
  (void)!trilha_inspect_suspects(d->log, NULL, report_event, d, NULL);
}

static trilha_status add_as_cause(void *user, const trilha_suspect *suspect) {
  trilha_doctor *d = user;
  if (suspect->dead || !trilha_text_equal(suspect->receiver, d->about.destination)) return TRILHA_OK;
  trilha_doctor_evidence(d, "A process died or stalled while it held message %.*s. Read its log",
                         "Um processo morreu ou travou com a mensagem %.*s. Leia o log dele",
                         TEXT_ARGUMENTS(suspect->id));
  return TRILHA_CANCELLED; /* the first has the most crashes */
}

bool trilha_doctor_explain_by_crash(trilha_doctor *d) {
  return d->outbox != NULL && trilha_inspect_suspects(NULL, d->outbox, add_as_cause, d, NULL) == TRILHA_CANCELLED;
}
