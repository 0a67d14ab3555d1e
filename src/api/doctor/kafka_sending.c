/* doctor/kafka_sending: what keeps forwarded events out of Kafka, with the broker's reason. */
#include "doctor/check.h"
#include "trilha/kafka.h"

static trilha_status report_hold(void *user, const trilha_kafka_forward_hold *hold) {
  trilha_doctor *d = user;
  trilha_doctor_fix_configured(d, "kafka forward --once");
  d->about =
      (trilha_finding_about){.kind = "forwarder_held", .code = hold->code, .cause = hold->reason, .since = hold->since};
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "the Kafka forwarder is held. It has waited since %.*s with %.*s: %.*s",
                       "o encaminhador para o Kafka está retido. Ele espera desde %.*s com %.*s: %.*s",
                       TEXT_ARGUMENTS(hold->since), TEXT_ARGUMENTS(hold->code), TEXT_ARGUMENTS(hold->reason));
  return TRILHA_OK;
}

void trilha_doctor_forwarder(trilha_doctor *d) {
  trilha_error error = {0};
  if (trilha_kafka_forward_holds(d->log, report_hold, d, &error) != TRILHA_OK) trilha_doctor_report_error(d, &error);
}
