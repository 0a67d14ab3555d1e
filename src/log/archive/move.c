/* archive/move: the archiver. Each part is built, planned, written, read back, confirmed and removed, in this order.
 *
 * No lock is held between the steps. A planned range is fixed and a file is named by its content, so a second archiver
 * or a repeated run writes the same file, and the catalogue accepts each step once. */
#include <stdio.h>
#include <stdlib.h>

#include "archive/expiry.h"
#include "archive/place.h"
#include "base/fault.h"

enum { PAGE_ROWS = 1000, REMOVE_ROWS = 500, PREPARE_ATTEMPTS = 20 };

typedef struct run {
  trilha_archive *archive;
  const trilha_archive_job *job;
  const char *user;
  int64_t before_us;
  size_t part_bytes;
  char location[TRILHA_ARCHIVE_LOCATION_MAX];
  bool prepared;
  trilha_archive_pace pace;
  bool is_unmarked;
} run;

static trilha_status fault(bool fails, trilha_error *err) {
  return fails ? trilha_error_set(err, TRILHA_IO, "FAULT", "fault point") : TRILHA_OK;
}

static void month_of(int64_t us, char out[TRILHA_ARCHIVE_MONTH_SIZE]) {
  char text[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(us, text);
  memcpy(out, text, TRILHA_ARCHIVE_MONTH_SIZE - 1);
  out[TRILHA_ARCHIVE_MONTH_SIZE - 1] = '\0';
}

/* Visits events after `after` until the visitor sets *ended and returns CANCELLED, or the log ends. */
static trilha_status scan(run *r, int64_t after, trilha_event_visit visit, void *user, const bool *ended,
                          trilha_error *err) {
  trilha_store *store = r->archive->store;
  for (;;) {
    int64_t next = after;
    trilha_status status = trilha_archive_wait_turn(r->archive, &r->pace, r->job, err);
    if (status == TRILHA_OK)
      status =
          store->op->events_after(store, after, NULL, 0, PAGE_ROWS, trilha_archive_soon(), visit, user, &next, err);
    if (*ended) return TRILHA_OK;
    if (status != TRILHA_OK || next == after) return status;
    after = next;
  }
}

/* --- building ----------------------------------------------------------------------------------------------------- */

typedef struct build {
  const run *run;
  trilha_parquet_writer *writer; /* NULL in a dry run */
  trilha_archive_record part;
  trilha_text file;
  int64_t upto;
  bool planned, ended; /* planned: the part ends at `upto`, whatever the options say */
} build;

static trilha_status add_row(void *user, const trilha_event_row *row, trilha_error *err) {
  build *b = user;
  trilha_archive_record *part = &b->part;
  char month[TRILHA_ARCHIVE_MONTH_SIZE];
  month_of(row->criado_em_us, month);
  const bool full = b->writer != NULL && trilha_parquet_writer_size(b->writer) >= b->run->part_bytes;
  b->ended = row->sequence_number > b->upto ||
             (!b->planned && (row->criado_em_us >= b->run->before_us ||
                              (part->events > 0 && (full || strcmp(month, part->month) > 0))));
  if (b->ended) return TRILHA_CANCELLED;
  if (part->events++ == 0) {
    part->first = row->sequence_number;
    part->min_timestamp_us = part->max_timestamp_us = row->timestamp_us;
    memcpy(part->month, month, sizeof month);
  }
  part->last = row->sequence_number;
  if (row->timestamp_us < part->min_timestamp_us) part->min_timestamp_us = row->timestamp_us;
  if (row->timestamp_us > part->max_timestamp_us) part->max_timestamp_us = row->timestamp_us;
  return b->writer == NULL ? TRILHA_OK : trilha_parquet_writer_add(b->writer, row, err);
}

static trilha_status build_part(run *r, int64_t after, build *b, trilha_error *err) {
  trilha_archive_record *part = &b->part;
  trilha_text footer = {0};
  memcpy(part->location, r->location, sizeof part->location);
  snprintf(part->state, sizeof part->state, "planned");
  trilha_status status = r->job->dry_run ? TRILHA_OK : trilha_parquet_writer_new(&b->writer, err);
  if (status == TRILHA_OK) status = scan(r, after, add_row, b, &b->ended, err);
  if (status != TRILHA_OK || part->events == 0 || b->writer == NULL) return status;
  status = trilha_parquet_writer_finish(b->writer, &b->file, &footer, err);
  if (status != TRILHA_OK) return status;
  part->bytes = (int64_t)b->file.size;
  part->footer_bytes = (int64_t)footer.size;
  trilha_archive_hash(b->file, part->sha256);
  trilha_archive_hash(footer, part->footer_sha256);
  snprintf(part->file, sizeof part->file, "%s/%019lld-%.16s.parquet", part->month, (long long)part->first,
           part->sha256);
  return TRILHA_OK;
}

/* --- preparing the database --------------------------------------------------------------------------------------- */

static trilha_status prepare(run *r, trilha_error *err) {
  const trilha_statement_call triggers = trilha_sql_archive_prepare();
  trilha_status status = TRILHA_OK;
  for (int attempt = 1; status == TRILHA_OK && !r->prepared; attempt++) {
    trilha_error own = {0};
    r->prepared = trilha_archive_sql(r->archive, triggers, trilha_archive_soon(), &own) == TRILHA_OK;
    if (r->prepared) break;
    if (strcmp(own.code, "STORE_BUSY") != 0 || attempt == PREPARE_ATTEMPTS) {
      if (own.status != TRILHA_CONFLICT)
        trilha_error_while(&own, "preparing the log for archiving, which needs its owner");
      return trilha_error_copy(err, &own);
    }
    trilha_clock_sleep_ms(500); /* publishers have queued behind the waiting lock */
    status = trilha_archive_go_on(r->job, err);
  }
  return status;
}

/* --- writing and reading back ------------------------------------------------------------------------------------- */

typedef struct comparison {
  run *run;
  int64_t after;
  const trilha_event_row *rows, *end;
  bool ended;
} comparison;

static trilha_status compare_row(void *user, const trilha_event_row *row, trilha_error *err) {
  comparison *c = user;
  (void)err;
  if (trilha_parquet_rows_equal(row, c->rows)) {
    c->after = row->sequence_number;
    if (++c->rows < c->end) return TRILHA_OK;
  }
  c->ended = true;
  return TRILHA_CANCELLED;
}

static trilha_status compare_group(void *user, const trilha_event_row *rows, size_t count, trilha_error *err) {
  comparison *c = user;
  *c = (comparison){c->run, c->after, rows, rows + count, false};
  trilha_status status = scan(c->run, c->after, compare_row, c, &c->ended, err);
  if (status != TRILHA_OK || c->rows == c->end) return status;
  return trilha_error_set(err, TRILHA_CORRUPT, "ARCHIVE_DAMAGED",
                          "event %lld differs between the file and the database; nothing was removed",
                          (long long)c->rows->sequence_number);
}

static trilha_status confirm(run *r, const trilha_archive_record *part, trilha_error *err) {
  const trilha_sql_archive_confirm_params params = {.first = part->first,
                                                    .last = part->last,
                                                    .events = part->events,
                                                    .min_timestamp_us = part->min_timestamp_us,
                                                    .max_timestamp_us = part->max_timestamp_us,
                                                    .location = trilha_text_of(part->location),
                                                    .file = trilha_text_of(part->file),
                                                    .bytes = part->bytes,
                                                    .sha256 = trilha_text_of(part->sha256),
                                                    .footer_bytes = part->footer_bytes,
                                                    .footer_sha256 = trilha_text_of(part->footer_sha256),
                                                    .verified_at_us = trilha_clock_wall_us(),
                                                    .user = trilha_text_of(r->user)};
  const trilha_statement_call statement = trilha_sql_archive_confirm(&params);
  return trilha_archive_sql(r->archive, statement, trilha_archive_soon(), err);
}

static trilha_status summarise(run *r, const build *b, trilha_error *err) {
  const trilha_sql_archive_summarise_params params = {
      .first = b->part.first, .last = b->part.last, .summary = trilha_parquet_writer_summary(b->writer)};
  const trilha_statement_call statement = trilha_sql_archive_summarise(&params);
  return trilha_archive_sql(r->archive, statement, trilha_archive_soon(), err);
}

static trilha_status enter(run *r, int64_t last, trilha_error *err) {
  return trilha_archive_enter(r->archive, r->location, r->job, last, r->user, &r->is_unmarked, err);
}

static trilha_status store_part(run *r, int64_t after, build *b, trilha_error *err) {
  comparison c = {.run = r, .after = after};
  trilha_archive_object object = {
      .location = r->location, .file = b->part.file, .deadline = trilha_deadline_in_ms(TRILHA_ARCHIVE_TRANSFER_MS)};
  trilha_status status = fault(TRILHA_FAULT("archive.move.planned"), err);
  if (status == TRILHA_OK) status = enter(r, b->part.last, err);
  if (status == TRILHA_OK) status = trilha_archive_put(r->archive, &object, b->file, err);
  if (status == TRILHA_OK) status = summarise(r, b, err);
  trilha_parquet_writer_free(b->writer);
  b->writer = NULL;
  if (status == TRILHA_OK) status = fault(TRILHA_FAULT("archive.move.written"), err);
  if (status == TRILHA_OK) status = trilha_archive_read_whole(r->archive, &b->part, compare_group, &c, err);
  if (status == TRILHA_OK) status = trilha_archive_write_manifest(r->archive, &b->part, err);
  if (status == TRILHA_OK) status = fault(TRILHA_FAULT("archive.move.compared"), err);
  /* The volume may have been unmounted, or the archive taken over, while the file was written. */
  if (status == TRILHA_OK) status = trilha_archive_require_own(r->archive, r->location, err);
  if (status == TRILHA_OK) status = confirm(r, &b->part, err);
  return status == TRILHA_OK ? fault(TRILHA_FAULT("archive.move.confirmed"), err) : status;
}

/* --- removing ----------------------------------------------------------------------------------------------------- */

static trilha_status keep_state(void *user, const trilha_sql_archive_remove_row *row, trilha_error *err) {
  trilha_archive_record *part = user;
  (void)err;
  snprintf(part->state, sizeof part->state, "%.*s", (int)row->state.size,
           row->state.data == NULL ? "" : row->state.data);
  return TRILHA_OK;
}

static trilha_status remove_rows(run *r, trilha_archive_record *part, trilha_error *err) {
  const int64_t few = r->archive->port->remove_rows_beside_publishers;
  trilha_sql_archive_remove_params params = {.first = part->first, .limit = 0};
  const trilha_statement_call remove = trilha_sql_archive_remove(&params, keep_state, part);
  trilha_status status = TRILHA_OK;
  while (status == TRILHA_OK && trilha_archive_is(part, "verified")) {
    *part->state = '\0';
    status = trilha_archive_wait_turn(r->archive, &r->pace, r->job, err);
    params.limit = few > 0 && r->pace.started_ns < r->pace.quiet_from_ns ? few : REMOVE_ROWS;
    if (status == TRILHA_OK) status = trilha_archive_sql(r->archive, remove, trilha_archive_soon(), err);
    if (status == TRILHA_OK) status = fault(TRILHA_FAULT("archive.move.removed_some"), err);
  }
  return status == TRILHA_OK && trilha_archive_is(part, "archived") ? trilha_archive_report(r->job, part, NULL, err)
                                                                    : status;
}

/* --- the run ------------------------------------------------------------------------------------------------------ */

/* What the catalogue says: where the finished parts end, and the unfinished part, whose `last` is 0 without one. */
typedef struct progress {
  int64_t after;
  trilha_archive_record open;
} progress;

static trilha_status read_progress(run *r, progress *out, trilha_error *err) {
  trilha_archive_records all = {0};
  *out = (progress){0};
  trilha_status status = trilha_archive_read_tail(r->archive, &all, err);
  for (size_t i = 0; status == TRILHA_OK && i < all.count && out->open.last == 0; i++) {
    if (trilha_archive_is(&all.parts[i], "archived"))
      out->after = all.parts[i].last;
    else
      out->open = all.parts[i];
  }
  free(all.parts);
  if (status != TRILHA_OK || !trilha_archive_is(&out->open, "restoring")) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_RESTORING",
                          "a restore is unfinished; finish it with `trilha archive restore --month %s --yes`",
                          out->open.month);
}

/* Builds, reserves and stores the part after p->after, as far as no other archiver interferes. */
static trilha_status add_part(run *r, progress *p, build *b, trilha_error *err) {
  const int64_t after = p->after;
  trilha_status status = build_part(r, after, b, err);
  if (status != TRILHA_OK || b->part.events == 0) return status;
  const trilha_sql_archive_plan_params range = {
      .after = after, .first = b->part.first, .last = b->part.last, .month = trilha_text_of(b->part.month)};
  const trilha_statement_call plan = trilha_sql_archive_plan(&range);
  if (b->planned && (b->part.first != p->open.first || b->part.last != p->open.last))
    return trilha_error_set(err, TRILHA_CORRUPT, "STORE_ROW_GONE",
                            "the log lacks events of the planned part %lld to %lld", (long long)p->open.first,
                            (long long)p->open.last);
  status = prepare(r, err);
  if (status == TRILHA_OK) status = trilha_archive_sql(r->archive, plan, trilha_archive_soon(), err);
  if (status == TRILHA_OK) status = read_progress(r, p, err);
  const bool ours = p->after == after && p->open.last == b->part.last && trilha_archive_is(&p->open, "planned");
  return status == TRILHA_OK && ours ? store_part(r, after, b, err) : status;
}

static trilha_status move_all(run *r, int64_t upto, trilha_error *err) {
  char read_back[TRILHA_ARCHIVE_LOCATION_MAX + TRILHA_ARCHIVE_FILE_MAX] = "", name[sizeof read_back];
  for (;;) {
    progress p;
    trilha_status status = read_progress(r, &p, err);
    if (status == TRILHA_OK && trilha_archive_is(&p.open, "verified")) {
      /* A file that another run verified may have been lost since. */
      snprintf(name, sizeof name, "%s/%s", p.open.location, p.open.file);
      if (strcmp(name, read_back) != 0) status = trilha_archive_read_whole(r->archive, &p.open, NULL, NULL, err);
      if (status == TRILHA_OK) status = remove_rows(r, &p.open, err);
    } else if (status == TRILHA_OK) {
      build b = {.run = r, .planned = p.open.last != 0, .upto = p.open.last != 0 ? p.open.last : upto};
      status = add_part(r, &p, &b, err);
      trilha_parquet_writer_free(b.writer);
      if (b.part.events == 0) return status;
      const bool stored = b.writer == NULL;
      snprintf(read_back, sizeof read_back, "%s/%s", b.part.location, stored ? b.part.file : "");
    }
    if (status != TRILHA_OK) return status;
  }
}

/* One visit a month. */
static trilha_status preview(run *r, int64_t upto, trilha_error *err) {
  progress p;
  trilha_status status = read_progress(r, &p, err);
  int64_t after = p.after;
  while (status == TRILHA_OK) {
    build b = {.run = r, .upto = upto};
    status = build_part(r, after, &b, err);
    if (status != TRILHA_OK || b.part.events == 0) break;
    status = trilha_archive_report(r->job, &b.part, NULL, err);
    after = b.part.last;
  }
  return status == TRILHA_OK ? trilha_archive_name_blocker(r->archive, r->job, after, r->before_us, err) : status;
}

static const int64_t SEQUENCES_MS_MAX = INT64_C(36500) * 86400000;

static trilha_status read_options(run *r, trilha_error *err) {
  const trilha_archive_job *job = r->job;
  const trilha_status status = trilha_archive_read_before(job, &r->before_us, err);
  if (status != TRILHA_OK) return status;
  if (job->part_bytes < 0 || job->part_bytes > TRILHA_ARCHIVE_PART_BYTES_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID", "a file's size must be at most 1 GiB");
  if (job->ids_ms != 0 && (job->ids_ms < TRILHA_ARCHIVE_IDS_MS_MIN || job->ids_ms > INT64_MAX / 2000))
    return trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID",
                            "ids must be kept for at least 7 days, or for ever");
  if (job->sequences_ms != 0 && (job->sequences_ms < TRILHA_ARCHIVE_IDS_MS_MIN || job->sequences_ms > SEQUENCES_MS_MAX))
    return trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID",
                            "aggregate sequences must be kept for 7 to 36500 days, or for ever");
  r->part_bytes = job->part_bytes == 0 ? TRILHA_ARCHIVE_PART_BYTES : (size_t)job->part_bytes;
  trilha_archive_configured_location(r->archive, r->location);
  return *r->location != '\0' ? TRILHA_OK : trilha_archive_refuse_no_location("--to", err);
}

trilha_status trilha_archive_move(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                  trilha_error *err) {
  run r = {.archive = a, .job = job, .user = user};
  unsigned char id[16];
  int64_t newest = 0;
  bool any = false;
  trilha_status status = read_options(&r, err);
  if (status == TRILHA_OK) status = trilha_archive_refuse_obstacles(a, "remove", job, err);
  if (status == TRILHA_OK) status = trilha_archive_require_readable(a, 0, trilha_archive_soon(), err);
  if (status == TRILHA_OK) status = enter(&r, 0, err);
  if (status == TRILHA_OK) status = a->database->last_event(a->store, trilha_archive_soon(), &newest, id, &any, err);
  if (status != TRILHA_OK) return status;
  status = job->dry_run ? preview(&r, newest - 1, err)
                        : trilha_archive_name_obstacles(a, "remove", move_all(&r, newest - 1, err), err);
  if (status == TRILHA_OK && !job->dry_run) status = trilha_archive_name_blocker(a, job, 0, r.before_us, err);
  if (status == TRILHA_OK && r.is_unmarked)
    status =
        trilha_archive_notify(job, "unmarked",
                              TRILHA_TEXT("the new folder is not marked, because it cannot be written or root would "
                                          "own it, so a later run may not notice a missing volume. As the user who "
                                          "will archive, run `trilha archive adopt --yes` with this location as --to"),
                              err);
  return status == TRILHA_OK ? trilha_archive_expire(a, job, user, err) : status;
}
