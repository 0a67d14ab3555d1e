/* doctor/growth: the tables that no setting bounds, and the setting that would. It is information, never a warning. */
#include <stdio.h>

#include "doctor/check.h"
#include "trilha/inspect.h"
#include "trilha/purge.h"

enum { ROWS_MIN = 1000, MIB = 1 << 20, NAME_SIZE = 64 };

/* A purge that was turned off leaves its last periods in the outbox. */
static const int64_t SCHEDULE_VALID_MS = INT64_C(7) * 24 * 3600 * 1000;

typedef struct bound {
  const char *table;
  const char *section, *setting; /* a section of the file, or NULL for the source's entry; no setting: none bounds it */
  bool has_default;              /* every scheduled purge of the service applies it */
} bound;

/* docs/reference/tables.md has the reason for each table that is missing here or has no setting. */
static const bound bounds[] = {{"event_log", "archive", "to", false},
                               {"archived_event", "archive", "ids_days", false},
                               {"event_key", "archive", "ids_days", false},
                               {"outbox_progress", "archive", "sequences_days", false},
                               {"dead_letter_queue", "dead_letters", "resolved_days", false},
                               {"outbox_message", NULL, "messages_days", true},
                               {"inbox_message", NULL, "inbox_days", true},
                               {"outbox_aggregate", NULL, "aggregates_days", false},
                               {"outbox_receipt", NULL, "receipts_days", false},
                               {"inbox_order", NULL, "inbox_marks_days", false},
                               {"inbox_purged", NULL, "inbox_marks_days", false},
                               {NULL, NULL, NULL, false}};

typedef struct growth {
  trilha_doctor *doctor;
  trilha_purge_options scheduled; /* by any process, such as an application's relay */
} growth;

static bool is_applied(const trilha_purge_options *r, const char *setting) {
  if (strcmp(setting, "messages_days") == 0) return r->messages_ms >= 0;
  if (strcmp(setting, "inbox_days") == 0) return r->inbox_ms >= 0;
  if (strcmp(setting, "receipts_days") == 0) return r->receipts_ms > 0;
  return (strcmp(setting, "aggregates_days") == 0 ? r->aggregates_ms : r->inbox_marks_ms) > 0;
}

static bool is_declared(const trilha_doctor *d) {
  return d->where != NULL && d->where->is_declared;
}

static bool is_set(const trilha_doctor *d, const bound *b, const char *setting) {
  const trilha_doctor_declared *declared = &d->options->declared;
  return declared->is_set != NULL &&
         declared->is_set(declared->user, b->section, is_declared(d) ? d->where->name : NULL, setting);
}

/* A setting works only if the job that applies it runs. Returns the one that is missing, or NULL. */
static const char *missing_setting(const growth *g, const bound *b) {
  const trilha_doctor *d = g->doctor;
  if (b->section == NULL && is_applied(&g->scheduled, b->setting)) return NULL;
  if (!b->has_default && !is_set(d, b, b->setting)) return b->setting;
  const char *job = b->section == NULL ? "purge_interval_s" : strcmp(b->section, "archive") == 0 ? "to" : b->setting;
  if (is_set(d, b, job)) return NULL;
  const bool others_purge = g->scheduled.messages_ms >= 0 || g->scheduled.inbox_ms >= 0;
  return b->section == NULL && others_purge ? b->setting : job;
}

/* An outbox that the configuration does not declare usually belongs to an application, which has its own options. */
static void name_setting(const trilha_doctor *d, const bound *b, const char *setting, trilha_buffer *out) {
  char name[NAME_SIZE];
  snprintf(name, sizeof name, "%s.%s", b->section == NULL ? "sources[]" : b->section, setting);
  trilha_buffer_add_string(out, name);
  if (b->section != NULL || is_declared(d) || d->options->advice.host != TRILHA_HOST_PROGRAM) return;
  trilha_buffer_add_string(out, " (.NET: ");
  trilha_advice_add_text(out, &(trilha_advice){.host = TRILHA_HOST_DOTNET}, trilha_text_of(name));
  trilha_buffer_add_string(out, "; Node: ");
  trilha_advice_add_text(out, &(trilha_advice){.host = TRILHA_HOST_NODE}, trilha_text_of(name));
  trilha_buffer_add_char(out, ')');
}

static trilha_status report_table(void *user, const char *table, int64_t rows, int64_t bytes) {
  const growth *g = user;
  trilha_doctor *d = g->doctor;
  TRILHA_BUFFER_SCOPED name = {0};
  char size[64] = "", size_pt[64] = "";
  const bound *b = bounds;
  while (b->table != NULL && strcmp(b->table, table) != 0) b++;
  const char *setting = b->table == NULL ? NULL : missing_setting(g, b);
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
  if (setting != NULL) name_setting(d, b, setting, &name);
  /* Both formats take the same arguments, and each prints only its own size. */
  if (setting == NULL)
    trilha_doctor_report(d, TRILHA_FINDING_OK, "%s grows with use%s%.0s; its rows are kept for ever",
                         "%s cresce com o uso%.0s%s; suas linhas ficam para sempre", table, size, size_pt);
  else
    trilha_doctor_report(d, TRILHA_FINDING_OK, "%s grows with use%s%.0s; the setting %s bounds it",
                         "%s cresce com o uso%.0s%s; a configuração %s a limita", table, size, size_pt,
                         trilha_buffer_text(&name).data);
  return TRILHA_OK;
}

void trilha_doctor_growth(trilha_doctor *d) {
  growth g = {d, {.messages_ms = -1, .inbox_ms = -1}};
  trilha_error error = {0};
  d->reported++; /* a line only for a table that grows */
  if (d->options->quick) return;
  trilha_status status =
      d->outbox == NULL ? TRILHA_OK : trilha_purge_scheduled(d->outbox, SCHEDULE_VALID_MS, &g.scheduled, &error);
  if (status == TRILHA_OK) status = trilha_inspect_growth(d->log, d->outbox, report_table, &g, &error);
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
}
