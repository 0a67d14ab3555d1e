/* doctor/attachments: what refuses or holds back archiving, and what the archive or partitions do to attached objects.
 */
#include "doctor/check.h"

typedef struct inspection {
  trilha_doctor *d;
  bool configured; /* the service archives */
  bool in_use;     /* or events have been archived */
} inspection;

static trilha_status report_notice(void *user, const trilha_archive_notice *notice) {
  const inspection *i = user;
  const char *kind = notice->kind, *text = notice->text.data;
  const int size = (int)notice->text.size;
  if (strcmp(kind, "exposed") == 0 || strcmp(kind, "left_behind") == 0) {
    trilha_doctor_fix(i->d, "archive restore --all --yes");
    trilha_doctor_report(i->d, TRILHA_FINDING_PROBLEM, "%.*s", "%.*s", size, text);
  } else if (strcmp(kind, "obstacle") == 0 && i->in_use) {
    trilha_doctor_fix_configured(i->d, "archive run");
    trilha_doctor_report(i->d, i->configured ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                         "archiving is refused: %.*s", "o arquivamento é recusado: %.*s", size, text);
  } else if (strcmp(kind, "behind") == 0) {
    i->d->about = (trilha_finding_about){.kind = "lag_incomplete", .colonia = notice->text};
    trilha_doctor_fix(i->d, "consumers list");
    trilha_doctor_report(
        i->d, TRILHA_FINDING_WARNING,
        "%.*s has yet to handle archived events whose ids have expired. It will get them, but its lag does not count "
        "them",
        "%.*s ainda vai tratar eventos arquivados cujos ids expiraram. Vai recebê-los, mas seu atraso não os conta",
        size, text);
  } else if (strcmp(kind, "replication") == 0 || strcmp(kind, "blocked") == 0 ||
             (strcmp(kind, "kept") == 0 && i->in_use)) {
    trilha_doctor_fix(i->d, "log status");
    trilha_doctor_report(i->d, TRILHA_FINDING_WARNING, "%.*s", "%.*s", size, text);
  }
  return TRILHA_OK;
}

void trilha_doctor_attachments(trilha_doctor *d) {
  trilha_error error = {0};
  trilha_log_status log = {0};
  inspection i = {d, .configured = d->options->declared.archives};
  trilha_archive_job job = {.before = d->options->declared.archive_before, .notice = report_notice, .user = &i};
  const trilha_doctor_declared *declared = &d->options->declared;
  if (declared->is_set != NULL && declared->is_set(declared->user, "archive", NULL, "ids_days"))
    job.ids_ms = TRILHA_ARCHIVE_IDS_MS_MIN; /* the obstacles are the same for any age */
  trilha_status status = trilha_log_get_status(d->log, &log, &error);
  i.in_use = i.configured || log.archive_parts + log.unfinished_parts > 0;
  if (!i.in_use || job.before == NULL) job.before = "now"; /* only a time in the future is worth a warning then */
  if (status == TRILHA_OK && trilha_archive_inspect(d->log, &job, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
  d->reported++; /* a line only for a finding; the check of the archive reports a status that cannot be read */
}
