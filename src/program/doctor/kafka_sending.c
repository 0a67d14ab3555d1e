/* doctor/kafka_sending: what keeps outbox messages and forwarded events out of Kafka, with the broker's reason. */
#include "doctor/check.h"
#include "trilha/kafka.h"
#include "trilha/outbox_browse.h"

#define TEXT_ARGUMENTS(text) (int)(text).size, (text).data == NULL ? "" : (text).data

trilha_text trilha_doctor_kafka_reason(trilha_text code, trilha_text error_text) {
  static const char prefix[] = "KAFKA_";
  const bool ours = code.size >= sizeof prefix && memcmp(code.data, prefix, sizeof prefix - 1) == 0;
  return ours ? error_text : (trilha_text){0};
}

static trilha_status report_failing(void *user, const trilha_outbox_blocked_group *group) {
  trilha_doctor *d = user;
  const trilha_text reason = trilha_doctor_kafka_reason(group->code, group->error_text);
  if (reason.size == 0 || !trilha_text_is(group->state, "failing")) return TRILHA_OK;
  trilha_doctor_fix(d, "outbox lanes");
  trilha_doctor_fix_option(d, "destination", group->destination);
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "lanes to %.*s that wait with %.*s: %lld. One cause: %.*s",
                       "faixas para %.*s que esperam com %.*s: %lld. Uma causa: %.*s",
                       TEXT_ARGUMENTS(group->destination), TEXT_ARGUMENTS(group->code), (long long)group->lanes,
                       TEXT_ARGUMENTS(reason));
  return TRILHA_OK;
}

trilha_status trilha_doctor_kafka_lanes(trilha_doctor *d, trilha_error *err) {
  return trilha_outbox_blocked(d->outbox, (trilha_text){0}, report_failing, d, err);
}

static trilha_status report_hold(void *user, const trilha_kafka_forward_hold *hold) {
  trilha_doctor *d = user;
  trilha_doctor_fix_configured(d, "kafka forward --once");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "the Kafka forwarder is held since %.*s with %.*s: %.*s",
                       "o encaminhador para o Kafka está retido desde %.*s com %.*s: %.*s", TEXT_ARGUMENTS(hold->since),
                       TEXT_ARGUMENTS(hold->code), TEXT_ARGUMENTS(hold->reason));
  return TRILHA_OK;
}

void trilha_doctor_forwarder(trilha_doctor *d) {
  trilha_error error = {0};
  if (trilha_kafka_forward_holds(d->log, report_hold, d, &error) != TRILHA_OK) trilha_doctor_report_error(d, &error);
}
