/* doctor/hung: the findings about an application's handlers that do not end, or do not start. */
#include "doctor/check.h"
#include "trilha/inspect.h"

void trilha_doctor_name_time_limit(trilha_doctor *d) {
  if (trilha_text_is(d->about.code, "HANDLER_TIMED_OUT"))
    trilha_doctor_evidence(d, "The time limit is the option HandlerTimeout in .NET, and timeoutMs in Node",
                           "O tempo limite é a opção HandlerTimeout no .NET, e timeoutMs no Node");
}

static void report_calls(trilha_doctor *d, const trilha_hung_worker *hung) {
  d->about = (trilha_finding_about){.kind = "calls_hung",
                                    .code = TRILHA_TEXT("HANDLER_TIMED_OUT"),
                                    .destination = hung->destination,
                                    .count = hung->calls};
  trilha_doctor_evidence(d, "{It|The oldest} has run for %lld s in %.*s, with the message %.*s",
                         "{Ela|A mais antiga} executa há %lld s em %.*s, com a mensagem %.*s", (long long)hung->seconds,
                         TEXT_ARGUMENTS(hung->worker), TEXT_ARGUMENTS(hung->message_id));
  trilha_doctor_name_time_limit(d);
  trilha_doctor_fix(d, "outbox lanes");
  trilha_doctor_fix_option(d, "destination", hung->destination);
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      "%lld {call|calls} of the handler of %.*s {is|are} past the time limit. Other messages can wait behind such "
      "calls for five times that limit. Make the handler stop when it is cancelled, or raise the limit",
      "%lld {chamada|chamadas} do handler de %.*s {passou|passaram} do tempo limite. Outras mensagens podem esperar "
      "por cinco vezes esse limite. Faça o handler parar quando for cancelado, ou aumente o limite",
      (long long)hung->calls, TEXT_ARGUMENTS(hung->destination));
}

/* Only a warning while another worker takes the lanes. */
static void report_blocked(trilha_doctor *d, const trilha_hung_worker *hung) {
  d->about = (trilha_finding_about){.kind = "process_blocked",
                                    .code = TRILHA_TEXT("PROCESS_BLOCKED"),
                                    .destination = hung->destination,
                                    .count = trilha_doctor_waiting(d, hung->destination, TRILHA_WAIT_HELD)};
  trilha_doctor_add_waiting(d);
  trilha_doctor_report(d, d->about.count > 0 ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                       "the event loop or thread pool of %.*s is blocked. It claims no messages to %.*s. Look for "
                       "synchronous work or waits in that process, or restart it",
                       "o event loop ou o pool de threads de %.*s está bloqueado. Ele não pega mensagens para %.*s. "
                       "Procure trabalho ou esperas síncronas nesse processo, ou reinicie-o",
                       TEXT_ARGUMENTS(hung->worker), TEXT_ARGUMENTS(hung->destination));
}

static trilha_status report_worker(void *user, const trilha_hung_worker *hung) {
  if (hung->calls > 0) report_calls(user, hung);
  if (hung->blocked) report_blocked(user, hung);
  return TRILHA_OK;
}

void trilha_doctor_hung_workers(trilha_doctor *d) {
  /* Other checks report any error of the database. */
  (void)!trilha_inspect_hung_workers(d->outbox, report_worker, d, NULL);
}
