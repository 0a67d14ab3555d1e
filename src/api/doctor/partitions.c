/* doctor/partitions: whether a conversion was finished, and whether maintenance keeps up. */
#include "doctor/check.h"
#include "trilha/partition.h"

void trilha_doctor_partitions(trilha_doctor *d) {
  trilha_partition_state state = {0};
  trilha_error error = {0};
  if (trilha_log_get_partition_state(d->log, &state, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
  } else if (state.layout == TRILHA_LOG_PLAIN) {
    d->reported++; /* no line for a feature that is not in use */
  } else if (state.layout == TRILHA_LOG_CONVERTING) {
    trilha_doctor_fix(d, "log partition --yes");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "the conversion to partitions is unfinished",
                         "a conversão em partições está inacabada");
  } else if (state.room == 0) {
    trilha_doctor_fix(d, "log maintain");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "no partition takes the next sequence number, so publishing fails",
                         "nenhuma partição aceita o próximo número de sequência, e publicar falha");
  } else if (state.overdue) {
    trilha_doctor_fix(d, "log maintain");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "maintenance is overdue: the last partition was opened for %s",
                         "a manutenção está atrasada: a última partição foi aberta para %s", state.month);
  }
}
