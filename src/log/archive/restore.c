/* archive/restore: moves events back into the database, from the newest on. Readers use a part's file until all its
 * events are back. */
#include <stdio.h>
#include <stdlib.h>

#include "archive/expiry.h"
#include "base/fault.h"
#include "base/uuid.h"
#include "json/json.h"

enum { BATCH_ROWS = 200, BATCH_BYTES = 1 << 20 }; /* publishers wait for each batch */

typedef struct restore {
  trilha_archive_reader reader;
  const trilha_archive_job *job;
  const char *user;
  trilha_archive_pace pace;
  trilha_buffer rows;
} restore;

/* With two digits of fraction, as SQLite's columns require and PostgreSQL's round. */
static void add_timestamp(trilha_buffer *out, int64_t us) {
  char text[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_timestamp_clamp(us), text);
  trilha_buffer_add_format(out, "\"%.19s.%02dZ\"", text, (int)((us % 1000000 + 1000000) % 1000000 / 10000));
}

static void add_value(trilha_buffer *out, trilha_parquet_kind kind, trilha_text value) {
  char id[TRILHA_UUID_TEXT_SIZE];
  int64_t number = 0;
  if (kind == TRILHA_PARQUET_UUID) {
    trilha_uuid_format((const unsigned char *)value.data, id);
    value = trilha_text_of(id);
  }
  if (kind == TRILHA_PARQUET_UUID || kind == TRILHA_PARQUET_STRING) {
    trilha_json_write_string(out, value);
    return;
  }
  memcpy(&number, value.data, sizeof number);
  if (kind == TRILHA_PARQUET_TIMESTAMP)
    add_timestamp(out, number);
  else
    trilha_buffer_add_i64(out, number);
}

void trilha_archive_add_row(trilha_buffer *out, const trilha_event_row *row) {
  trilha_buffer_add_char(out, out->size == 0 ? '[' : ',');
  for (size_t i = 0; i < TRILHA_PARQUET_COLUMNS; i++) {
    const trilha_parquet_column *column = &trilha_parquet_columns[i];
    const trilha_text value = trilha_parquet_value(column, row);
    if (value.data == NULL) continue;
    trilha_buffer_add_format(out, "%c\"%s\":", i == 0 ? '{' : ',', column->name);
    add_value(out, column->kind, value);
  }
  trilha_buffer_add_char(out, '}');
}

static trilha_status write_batch(restore *r, const trilha_archive_record *part, trilha_error *err) {
  trilha_archive *a = r->reader.archive;
  trilha_buffer_add_char(&r->rows, ']');
  const trilha_sql_archive_restore_rows_params params = {.first = part->first, .rows = trilha_buffer_text(&r->rows)};
  const trilha_statement_call insert = trilha_sql_archive_restore_rows(&params);
  trilha_status status = trilha_buffer_check(&r->rows, err);
  if (status == TRILHA_OK) status = trilha_archive_wait_turn(a, &r->pace, r->job, err);
  if (status == TRILHA_OK) status = trilha_archive_sql(a, insert, trilha_archive_soon(), err);
  if (status == TRILHA_OK && TRILHA_FAULT("archive.restore.inserted_some"))
    status = trilha_error_set(err, TRILHA_IO, "FAULT", "fault point");
  trilha_buffer_clear(&r->rows);
  return status;
}

static trilha_status write_rows(restore *r, const trilha_archive_record *part) {
  trilha_archive_reader *reader = &r->reader;
  trilha_status status = TRILHA_OK;
  for (int64_t sequence = part->last; status == TRILHA_OK && sequence >= part->first;) {
    size_t index = 0;
    reader->deadline = trilha_archive_soon();
    status = trilha_archive_seek(reader, sequence, &index);
    if (status != TRILHA_OK) break;
    sequence = reader->group->first - 1;
    for (size_t left = reader->group->count; status == TRILHA_OK && left > 0;) {
      trilha_archive_add_row(&r->rows, &reader->group->rows[--left]);
      if (left % BATCH_ROWS == 0 || r->rows.size >= BATCH_BYTES) status = write_batch(r, part, &reader->error);
    }
    trilha_archive_forget_group(reader);
  }
  return status;
}

static trilha_status note_begun(void *user, const trilha_sql_archive_restore_begin_row *row, trilha_error *err) {
  (void)err;
  *(bool *)user = row->state.data != NULL;
  return TRILHA_OK;
}

/* Does nothing when the part is no longer the newest. */
static trilha_status restore_part(restore *r, trilha_archive_record *part, trilha_error *err) {
  trilha_archive *a = r->reader.archive;
  bool begun = false;
  int64_t any = 0;
  const trilha_sql_archive_restore_end_params params = {.first = part->first, .user = trilha_text_of(r->user)};
  const trilha_sql_archive_any_removed_params of_part = {.first = part->first};
  const trilha_statement_call begin = trilha_sql_archive_restore_begin(&of_part, note_begun, &begun);
  const trilha_statement_call end = trilha_sql_archive_restore_end(&params);
  trilha_archive_reader_begin(&r->reader);
  trilha_status status = trilha_archive_sql(a, begin, trilha_archive_soon(), &r->reader.error);
  /* A part whose rows are all in the database needs no file. */
  const trilha_statement_call removed = trilha_sql_archive_any_removed_into(&of_part, &any);
  if (status == TRILHA_OK && begun) status = trilha_archive_sql(a, removed, trilha_archive_soon(), &r->reader.error);
  if (status == TRILHA_OK && any != 0) status = write_rows(r, part);
  if (status != TRILHA_OK && any != 0 && strcmp(r->reader.error.code, "STORE_BUSY") == 0)
    trilha_error_while(
        &r->reader.error,
        "moving events back, which must finish before the next archive run, and which a long transaction can block");
  /* A moved boundary: another restore has finished this part. */
  if (trilha_archive_reader_must_repeat(&r->reader, status, err)) return TRILHA_OK;
  if (status != TRILHA_OK || !begun) return status;
  trilha_archive_records left = {0};
  status = trilha_archive_sql(a, end, trilha_archive_soon(), err);
  if (status == TRILHA_OK) status = trilha_archive_read_parts(a, part->last, 1, trilha_archive_soon(), &left, err);
  const bool stuck = left.count > 0 && left.parts->last == part->last && trilha_archive_is(left.parts, "restoring");
  free(left.parts);
  const trilha_archive_object object = {.location = part->location, .file = part->file};
  if (status == TRILHA_OK && stuck)
    return trilha_archive_fail(&object, TRILHA_CORRUPT, "ARCHIVE_DAMAGED", "it lacks events of its range", err);
  snprintf(part->state, sizeof part->state, "restored");
  return status == TRILHA_OK ? trilha_archive_report(r->job, part, NULL, err) : status;
}

static bool is_wanted(const trilha_archive_job *job, const trilha_archive_record *part) {
  return job->month == NULL || strcmp(part->month, job->month) >= 0;
}

trilha_status trilha_archive_bring_back(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                        trilha_error *err) {
  restore r = {.reader = {.archive = a, .admitted = true}, .job = job, .user = user};
  trilha_archive_records all = {0};
  trilha_status status = trilha_archive_check_month(job, err);
  if (status == TRILHA_OK) status = trilha_archive_refuse_obstacles(a, "restore", job, err);
  for (bool more = true; status == TRILHA_OK && more;) {
    status = trilha_archive_read_parts(a, 0, INT64_MAX, trilha_archive_soon(), &all, err);
    size_t first = 0, end = all.count;
    if (end > 0 && trilha_archive_is(&all.parts[end - 1], "planned")) end--;
    while (first < end && !is_wanted(job, &all.parts[first])) first++;
    more = first < end && !job->dry_run;
    if (status == TRILHA_OK && more) status = trilha_archive_end_expiry(a, &all.parts[end - 1], job, err);
    if (status == TRILHA_OK && more)
      status = trilha_archive_name_obstacles(a, "restore", restore_part(&r, &all.parts[end - 1], err), err);
    while (status == TRILHA_OK && job->dry_run && end > first)
      status = trilha_archive_report(job, &all.parts[--end], NULL, err);
  }
  trilha_buffer_done(&r.rows);
  free(all.parts);
  /* The files may be deleted after this answer, also if an earlier call did the work. */
  return status == TRILHA_OK && !job->dry_run ? trilha_store_confirm(a->store, trilha_archive_soon(), err) : status;
}
