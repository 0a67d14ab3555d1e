/* doctor/growth: the tables that no setting bounds, and the setting that would. It is information, never a warning. */
#include <stdio.h>

#include "doctor/check.h"
#include "trilha/inspect.h"

enum { ROWS_MIN = 1000, MIB = 1 << 20 };

typedef struct bound {
  const char *table;
  const char *section, *setting; /* a section of the file, or NULL for the source's entry; no setting: none bounds it */
} bound;

/* docs/operating/sizing.md has the reason for each table that is missing here or has no setting. */
static const bound bounds[] = {{"event_log", "archive", "to"},
                               {"archived_event", "archive", "ids_days"},
                               {"event_key", "archive", "ids_days"},
                               {"outbox_progress", "archive", "sequences_days"},
                               {"dead_letter_queue", "dead_letters", "resolved_days"},
                               {"outbox_message", NULL, "purge_interval_s"},
                               {"inbox_message", NULL, "purge_interval_s"},
                               {"outbox_aggregate", NULL, "aggregates_days"},
                               {"outbox_receipt", NULL, "receipts_days"},
                               {"inbox_order", NULL, "inbox_marks_days"},
                               {"inbox_purged", NULL, "inbox_marks_days"},
                               {NULL, NULL, NULL}};

/* A setting works only if the job that applies it runs. Returns the one that is missing, or NULL. */
static const char *missing_setting(const trilha_doctor *d, const bound *b) {
  const trilha_doctor_declared *declared = &d->options->declared;
  const char *source = d->where != NULL && d->where->is_declared ? d->where->name : NULL;
  const char *job = b->section == NULL ? "purge_interval_s" : strcmp(b->section, "archive") == 0 ? "to" : b->setting;
  if (declared->is_set == NULL || !declared->is_set(declared->user, b->section, source, b->setting)) return b->setting;
  return declared->is_set(declared->user, b->section, source, job) ? NULL : job;
}

static trilha_status report_table(void *user, const char *table, int64_t rows, int64_t bytes) {
  trilha_doctor *d = user;
  char size[64] = "", size_pt[64] = "";
  const bound *b = bounds;
  while (b->table != NULL && strcmp(b->table, table) != 0) b++;
  const char *setting = b->table == NULL ? NULL : missing_setting(d, b);
  if ((rows >= 0 && rows < ROWS_MIN) || (b->table != NULL && setting == NULL)) return TRILHA_OK;
  if (rows >= 0 && bytes >= 0) {
    snprintf(size, sizeof size, " (about %lld rows, %lld MiB)", (long long)rows, (long long)(bytes + MIB - 1) / MIB);
    snprintf(size_pt, sizeof size_pt, " (cerca de %lld linhas, %lld MiB)", (long long)rows,
             (long long)(bytes + MIB - 1) / MIB);
  } else if (rows >= 0) {
    snprintf(size, sizeof size, " (up to %lld rows)", (long long)rows);
    snprintf(size_pt, sizeof size_pt, " (até %lld linhas)", (long long)rows);
  }
  d->about =
      (trilha_finding_about){.kind = "table_grows", .cause = trilha_text_of(table), .count = rows < 0 ? 0 : rows};
  /* Both formats take the same arguments, and each prints only its own size. */
  if (setting == NULL)
    trilha_doctor_report(d, TRILHA_FINDING_OK, "%s grows with use%s%.0s; its rows are kept for ever",
                         "%s cresce com o uso%.0s%s; suas linhas ficam para sempre", table, size, size_pt);
  else
    trilha_doctor_report(d, TRILHA_FINDING_OK, "%s grows with use%s%.0s; the setting %s.%s bounds it",
                         "%s cresce com o uso%.0s%s; a configuração %s.%s a limita", table, size, size_pt,
                         b->section == NULL ? "sources[]" : b->section, setting);
  return TRILHA_OK;
}

void trilha_doctor_growth(trilha_doctor *d) {
  trilha_error error = {0};
  if (!d->options->quick && trilha_inspect_growth(d->log, d->outbox, report_table, d, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
  d->reported++; /* a line only for a table that grows */
}
