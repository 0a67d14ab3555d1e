/* doctor/archive: whether the archive's files can be read, whether it agrees with the database, and whether archiving
 * keeps up. */
#include "base/clock.h"
#include "doctor/check.h"

enum { OVERDUE_DAYS = 8 }; /* longer than the longest interval between two runs */

static trilha_status stop_at_problem(void *user, const trilha_archive_part *part) {
  trilha_error *problem = user;
  if (part->problem == NULL) return TRILHA_OK;
  *problem = *part->problem;
  return TRILHA_CANCELLED; /* an unreachable bucket would cost a timeout for each file */
}

/* False: a problem was reported, or the settings of an archive that has no files yet cannot be used here. */
static bool check_files(trilha_doctor *d, bool any) {
  trilha_error problem = {0}, error = {0};
  const trilha_archive_job job = {.quick = true, .trust_listing = true, .visit = stop_at_problem, .user = &problem};
  const trilha_doctor_declared *declared = &d->options->declared;
  trilha_status status =
      declared->use_archive == NULL ? TRILHA_OK : declared->use_archive(declared->user, d->log, &error);
  if (!any) return status == TRILHA_OK;
  if (status == TRILHA_OK) status = trilha_archive_verify(d->log, &job, &error);
  if (status == TRILHA_OK) return true;
  if (strcmp(error.code, "ARCHIVE_EVENTS_LEFT_BEHIND") == 0 || strcmp(error.code, "ARCHIVE_ROW_SECURITY") == 0)
    return false; /* the check of attachments reports these two */
  const trilha_error *cause = problem.status == TRILHA_OK ? &error : &problem;
  const char *why = d->options->may_name_places ? cause->text : cause->code;
  trilha_doctor_fix(d, "archive verify");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "archived events cannot be read. %s",
                       "eventos arquivados não podem ser lidos. %s", why);
  return false;
}

static trilha_status add_events(void *user, const trilha_archive_part *part) {
  *(int64_t *)user += part->events;
  return TRILHA_OK;
}

static void fix_at(trilha_doctor *d, const char *subcommand, const char *option, const char *location) {
  trilha_doctor_fix(d, subcommand);
  if (d->options->may_name_places) trilha_doctor_fix_option(d, option, trilha_text_of(location));
}

/* The fixes that change the archive's owner or accept a loss are dry runs: only a person knows whether they are right.
 */
static void check_location(trilha_doctor *d, bool configured) {
  trilha_archive_location place = {0};
  trilha_error refusal = {0}, error = {0};
  int64_t newer = 0;
  const trilha_archive_job job = {.dry_run = true, .quick = true, .visit = add_events, .user = &newer};
  const bool accepted = trilha_archive_check_location(d->log, &place, &refusal) == TRILHA_OK;
  const bool detached = strcmp(place.state, "detached") == 0;
  if (detached && !configured) return;
  const bool searched = trilha_archive_recover(d->log, &job, &error) == TRILHA_OK;
  const trilha_error *cause = !searched && (accepted || refusal.status == TRILHA_CONFLICT) ? &error : &refusal;
  if (newer > 0) {
    fix_at(d, "archive recover --yes", "from", place.location);
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "the archive has newer files, with %lld events that the log lacks, as after a restore. If a copy for tests "
        "wrote them, move them out of the archive instead",
        "o arquivamento tem arquivos mais novos, com %lld eventos que faltam no log, como após uma restauração. Se uma "
        "cópia de testes os gravou, retire-os do arquivamento em vez de recuperá-los",
        (long long)newer);
  } else if (strcmp(place.state, "copy") == 0) {
    trilha_doctor_report_copy(d);
  } else if (cause->status != TRILHA_OK) {
    const bool not_owner = strcmp(cause->code, "ARCHIVE_NOT_OWNER") == 0 && !detached;
    fix_at(d, not_owner ? "archive adopt --take-over" : "archive run", "to", place.location);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "this database cannot archive. %s",
                         "este banco não pode arquivar. %s", d->options->may_name_places ? cause->text : cause->code);
  } else if (strcmp(place.state, "moved") == 0) {
    fix_at(d, "archive adopt --yes", "to", place.location);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "archive.to names a copy that is not verified and recorded yet. Keep the original until it is",
                         "archive.to indica uma cópia ainda não conferida e registrada. Guarde o original até lá");
  }
}

static bool is_overdue(const char *before, const trilha_log_status *log) {
  int64_t oldest_us = 0, before_us = 0;
  return log->first_sequence < log->last_sequence &&
         trilha_timestamp_parse(trilha_text_of(log->oldest_at), &oldest_us) &&
         trilha_timestamp_parse(trilha_text_of(before), &before_us) &&
         oldest_us < before_us - INT64_C(86400000000) * (31 + OVERDUE_DAYS);
}

/* A command that is still running looks the same, so these are warnings. */
static trilha_status report_unfinished(void *user, const trilha_archive_part *part) {
  trilha_doctor *d = user;
  if (strcmp(part->state, "restoring") == 0) {
    trilha_doctor_fix(d, "archive restore --yes");
    trilha_doctor_fix_option(d, "month", trilha_text_of(part->month));
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "moving archived events back is unfinished, and nothing is archived meanwhile. Unless it is "
                         "running, finish it. This command leaves earlier months in the archive",
                         "a devolução de eventos arquivados está inacabada, e nada é arquivado até lá. Se não está "
                         "rodando, conclua-a. Este comando deixa os meses anteriores no arquivamento");
  } else if (strcmp(part->state, "archived") != 0) {
    trilha_doctor_fix(d, "archive list");
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING, "a part of the archive is unfinished. Unless its command is running, run it again",
        "uma parte do arquivamento está inacabada. Se seu comando não está rodando, execute-o de novo");
  }
  return TRILHA_OK;
}

void trilha_doctor_archive(trilha_doctor *d) {
  const bool configured = d->options->declared.archives;
  trilha_log_status log = {0};
  trilha_error error = {0};
  if (trilha_log_get_status(d->log, &log, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
    return;
  }
  if (!configured && log.archive_parts + log.unfinished_parts == 0) d->reported++;
  if (!d->options->quick && check_files(d, log.archive_parts > 0)) check_location(d, configured);
  if (log.unfinished_parts > 0) {
    if (trilha_archive_list(d->log, report_unfinished, d, &error) != TRILHA_OK) trilha_doctor_report_error(d, &error);
  } else if (configured && d->reported == 0 && is_overdue(d->options->declared.archive_before, &log)) {
    trilha_doctor_fix_configured(d, "archive run --yes");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "archiving is behind: the database still has events stored at %s",
                         "o arquivamento está atrasado: o banco ainda tem eventos gravados em %s", log.oldest_at);
  }
}
