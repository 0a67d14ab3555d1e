/* archive/recover: finds files that the catalogue lacks, and takes back their events that the log lacks.
 *
 * Events are compared by id: a restored database may have given their numbers to others. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "archive/expiry.h"
#include "archive/place.h"
#include "base/diagnostics.h"
#include "base/fault.h"

enum { BATCH_ROWS = 200, BATCH_BYTES = 1 << 20 }; /* publishers wait for each batch */

typedef struct stray {
  trilha_archive_record part;
  int64_t lacking;
  bool ours;
} stray;

typedef struct survey {
  trilha_archive *archive;
  const trilha_archive_place *place;
  const trilha_archive_job *job;
  int64_t after; /* files that begin at or below this are left out, except one that may be another log's first */
  trilha_archive_records catalogue;
  bool has_catalogued;
  stray *files, *current;
  size_t count, capacity;
  trilha_buffer json;
  trilha_archive_pace pace;
  int64_t added, renumbered;
  size_t listed; /* files at the location, stray or not */
} survey;

static void survey_done(survey *s) {
  free(s->catalogue.parts);
  free(s->files);
  trilha_buffer_done(&s->json);
}

static trilha_status add_file(void *user, const char *file, int64_t bytes, trilha_error *err) {
  static const char shape[] =
      "????"
      "-??"
      "/???????????????????"
      "-????????????????.parquet";
  survey *s = user;
  s->listed++;
  const int64_t first = trilha_archive_first_in_name(file);
  if (fnmatch(shape, file, FNM_PATHNAME) != 0 || first <= 0) return TRILHA_OK;
  const bool catalogued = trilha_archive_find_file(&s->catalogue, file) != NULL;
  s->has_catalogued |= catalogued;
  if (catalogued || (first <= s->after && first > s->place->log_first)) return TRILHA_OK;
  if (s->count == s->capacity) {
    stray *more = realloc(s->files, (s->capacity * 2 + 1) * sizeof *more);
    if (more == NULL) return trilha_error_no_memory(err);
    s->files = more;
    s->capacity = s->capacity * 2 + 1;
  }
  stray *f = &s->files[s->count++];
  *f = (stray){.part = {.first = first, .bytes = bytes, .state = "newer"}};
  memcpy(f->part.location, s->place->location, sizeof f->part.location);
  memcpy(f->part.month, file, sizeof f->part.month - 1);
  snprintf(f->part.file, sizeof f->part.file, "%s", file);
  return TRILHA_OK;
}

static int by_first(const void *left, const void *right) {
  const trilha_archive_record *a = &((const stray *)left)->part, *b = &((const stray *)right)->part;
  return a->first == b->first ? strcmp(a->file, b->file) : a->first < b->first ? -1 : 1;
}

/* Finishes the array, and passes it in *json, which is among the call's parameters. */
static trilha_status run_with_json(survey *s, trilha_statement_call statement, trilha_text *json, trilha_error *err) {
  trilha_buffer_add_char(&s->json, ']');
  *json = trilha_buffer_text(&s->json);
  trilha_status status = trilha_buffer_check(&s->json, err);
  if (status == TRILHA_OK) status = trilha_archive_sql(s->archive, statement, trilha_archive_soon(), err);
  trilha_buffer_clear(&s->json);
  return status;
}

/* A stray file may repeat events whose ids have expired, which the database would take for lacking. */
static trilha_status without_expired(survey *s, const trilha_event_row *rows, size_t count,
                                     trilha_archive_rows_visit visit, trilha_error *err) {
  TRILHA_BUFFER_SCOPED others = {0};
  trilha_archive_reader r = {.archive = s->archive, .deadline = trilha_archive_soon()};
  int64_t *expired = calloc(count, sizeof *expired);
  if (expired == NULL) return trilha_error_no_memory(err);
  trilha_status status = TRILHA_OK;
  do {
    trilha_archive_reader_begin(&r);
    status = trilha_archive_locate_expired(&r, rows, count, true, expired);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  for (size_t i = 0; i < count; i++)
    if (expired[i] == 0) trilha_buffer_append(&others, &rows[i], sizeof *rows);
  free(expired);
  if (status == TRILHA_OK) status = trilha_buffer_check(&others, err);
  return status == TRILHA_OK && others.size > 0 ? visit(s, (const void *)others.data, others.size / sizeof *rows, err)
                                                : status;
}

static trilha_status count_unknown_ids(void *user, const trilha_event_row *rows, size_t count, trilha_error *err) {
  survey *s = user;
  char id[TRILHA_UUID_TEXT_SIZE];
  int64_t lacking = 0;
  for (size_t i = 0; i < count; i++) {
    trilha_uuid_format(rows[i].event_id, id);
    trilha_buffer_add_format(&s->json, "%c\"%s\"", i == 0 ? '[' : ',', id);
  }
  trilha_sql_archive_count_lacking_params params = {0};
  trilha_status status = run_with_json(s, trilha_sql_archive_count_lacking_into(&params, &lacking), &params.ids, err);
  s->current->lacking += lacking;
  return status == TRILHA_OK ? trilha_archive_go_on(s->job, err) : status;
}

static trilha_status count_lacking(void *user, const trilha_event_row *rows, size_t count, trilha_error *err) {
  return without_expired(user, rows, count, count_unknown_ids, err);
}

/* A file that has an event of the log is the log's. One without any is the log's if the location is, unless another log
 * shares the location. Every log's first file begins at its first event, which gives the other log away. */
static void attribute(survey *s) {
  const trilha_archive_place *p = s->place;
  bool proven = s->has_catalogued || *p->log == '\0' || p->marker == TRILHA_ARCHIVE_MARKER_KNOWN ||
                p->marker == TRILHA_ARCHIVE_MARKER_AHEAD;
  bool shared = p->marker == TRILHA_ARCHIVE_MARKER_FOREIGN && *p->log != '\0';
  for (size_t i = 0; i < s->count; i++) {
    stray *f = &s->files[i];
    f->ours = f->lacking < f->part.events;
    proven |= f->ours;
    shared |= !f->ours && f->part.first <= p->log_first && !(p->was_empty && p->restoring);
  }
  for (size_t i = 0; i < s->count; i++) {
    stray *f = &s->files[i];
    f->ours = (f->ours || (proven && !shared)) && (s->after == 0 || f->part.first > s->after);
  }
}

static void warn_unchecked(const survey *s, const char *message) {
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "location", s->place->location);
  trilha_emit(&s->archive->diagnostics, TRILHA_WARNING, "archive.unchecked", message, &fields);
}

static trilha_status look(survey *s, bool must_list, trilha_error *err) {
  trilha_error cause = {0};
  trilha_status status = trilha_archive_read_parts(s->archive, 0, INT64_MAX, trilha_archive_soon(), &s->catalogue, err);
  if (status != TRILHA_OK) return status;
  status = trilha_archive_list_files(s->archive, s->place->location, add_file, s, &cause);
  /* Archiving needs no right to list. An outage is no such excuse: the next part would hide the newer files. */
  const bool unlisted =
      (status == TRILHA_DENIED || status == TRILHA_CORRUPT) && trilha_archive_is_bucket(s->place->location);
  if (unlisted && !must_list) {
    s->count = 0;
    if (s->catalogue.count > 0)
      warn_unchecked(s,
                     "the bucket cannot be listed, so a restore of the database may go unnoticed: allow s3:ListBucket, "
                     "or overwriting _trilha-archive*");
    return TRILHA_OK;
  }
  if (unlisted)
    trilha_error_while(&cause, "looking for files that are newer than the database, which needs s3:ListBucket");
  else if (status != TRILHA_OK)
    trilha_error_while(&cause, "listing the archive");
  if (status != TRILHA_OK) return trilha_error_copy(err, &cause);
  if (s->count > 1) qsort(s->files, s->count, sizeof *s->files, by_first);
  for (size_t i = 0; status == TRILHA_OK && i < s->count; i++) {
    s->current = &s->files[i];
    status = trilha_archive_read_found(s->archive, &s->current->part, count_lacking, s, err);
  }
  attribute(s);
  return status;
}

static trilha_archive_strays count_of(const survey *s) {
  trilha_archive_strays strays = {0};
  for (size_t i = 0; i < s->count; i++) {
    strays.newer += s->files[i].lacking > 0 && s->files[i].ours;
    strays.foreign += s->files[i].lacking > 0 && !s->files[i].ours;
  }
  return strays;
}

trilha_status trilha_archive_count_strays(trilha_archive *a, const trilha_archive_place *p,
                                          const trilha_archive_job *job, trilha_archive_strays *out,
                                          trilha_error *err) {
  const bool ahead = p->marker == TRILHA_ARCHIVE_MARKER_AHEAD;
  survey s = {.archive = a, .place = p, .job = job, .after = ahead ? 0 : p->newest.last};
  trilha_status status = look(&s, ahead, err);
  *out = count_of(&s);
  survey_done(&s);
  return status;
}

static trilha_status skip_rows(void *user, const trilha_event_row *rows, size_t count, trilha_error *err) {
  const survey *s = user;
  (void)rows;
  (void)count;
  return trilha_archive_go_on(s->job, err);
}

/* Finds the log's stray files at a location that it has used. A file or location that is gone, damaged or someone
 * else's is left out. */
static trilha_status look_at_original(survey *s, trilha_error *err) {
  trilha_error cause = {0};
  s->listed = 0;
  const trilha_status listed = trilha_archive_list_files(s->archive, s->place->location, add_file, s, &cause);
  const bool unlisted =
      listed == TRILHA_CORRUPT || (listed == TRILHA_DENIED && trilha_archive_is_bucket(s->place->location));
  if (listed != TRILHA_OK && !unlisted) return trilha_error_copy(err, &cause);
  const size_t found = s->count;
  for (size_t i = 0; i < s->count;) {
    trilha_error_clear(&cause);
    s->current = &s->files[i];
    const trilha_status status = trilha_archive_read_found(s->archive, &s->current->part, count_lacking, s, &cause);
    if (status == TRILHA_OK)
      i++;
    else if (status == TRILHA_CORRUPT || status == TRILHA_DENIED)
      s->files[i] = s->files[--s->count];
    else
      return trilha_error_copy(err, &cause);
  }
  if (unlisted || s->count < found || s->listed == 0)
    warn_unchecked(s,
                   "the original is gone, empty or partly unreadable, so the files that only older backups need were "
                   "not checked: compare the copy yourself");
  attribute(s);
  return TRILHA_OK;
}

/* `s` surveys the original, and is left without files. */
static trilha_status verify_copies(survey *s, const char *location, bool whole, trilha_error *err) {
  trilha_error problem = {0};
  trilha_status status = look_at_original(s, &problem);
  for (size_t i = 0; status == TRILHA_OK && i < s->count; i++) {
    trilha_archive_record *copy = &s->files[i].part;
    snprintf(copy->location, sizeof copy->location, "%s", location);
    trilha_error_clear(&problem);
    if (s->files[i].ours) status = trilha_archive_read_found(s->archive, copy, skip_rows, s, &problem);
    if (!whole && trilha_archive_may_be_absent(&problem)) status = TRILHA_OK;
  }
  s->count = 0;
  if (status == TRILHA_OK || (!whole && status != TRILHA_CORRUPT)) return trilha_archive_go_on(s->job, err);
  trilha_error_while(&problem,
                     "verifying the copy of files that a restored backup may need; to leave them in the original, "
                     "run `trilha archive adopt --allow-missing --yes` with the new location as --to");
  return trilha_error_copy(err, &problem);
}

trilha_status trilha_archive_verify_moved_strays(trilha_archive *a, const trilha_archive_place *p,
                                                 const trilha_archive_job *job, bool whole, trilha_error *err) {
  trilha_archive_place original = {.marker = TRILHA_ARCHIVE_MARKER_KNOWN, .log_first = p->log_first};
  survey s = {.archive = a, .place = &original, .job = job};
  trilha_status status = trilha_archive_read_parts(a, 0, INT64_MAX, trilha_archive_soon(), &s.catalogue, err);
  for (size_t i = 0; status == TRILHA_OK && i <= s.catalogue.count; i++) {
    const char *used = i < s.catalogue.count ? s.catalogue.parts[i].location : p->recorded;
    if (*used == '\0' || strcmp(used, p->location) == 0 || strcmp(used, original.location) == 0) continue;
    snprintf(original.location, sizeof original.location, "%s", used);
    status = verify_copies(&s, p->location, whole, err);
  }
  survey_done(&s);
  return status;
}

/* --- taking events back ------------------------------------------------------------------------------------------- */

static trilha_status add_counts(void *user, const trilha_sql_archive_recover_rows_row *row, trilha_error *err) {
  survey *s = user;
  (void)err;
  s->added += row->added;
  s->renumbered += row->renumbered;
  return TRILHA_OK;
}

static trilha_status write_rows(void *user, const trilha_event_row *rows, size_t count, trilha_error *err) {
  survey *s = user;
  trilha_sql_archive_recover_rows_params params = {0};
  const trilha_statement_call insert = trilha_sql_archive_recover_rows(&params, add_counts, s);
  trilha_status status = TRILHA_OK;
  for (size_t done = 0; status == TRILHA_OK && done < count;) {
    trilha_archive_add_row(&s->json, &rows[done++]);
    if (done < count && done % BATCH_ROWS != 0 && s->json.size < BATCH_BYTES) continue;
    status = trilha_archive_wait_turn(s->archive, &s->pace, s->job, err);
    if (status == TRILHA_OK) status = run_with_json(s, insert, &params.rows, err);
    s->pace.log_end = 0; /* the log has grown by this batch, which is no sign of a publisher */
    if (status == TRILHA_OK && TRILHA_FAULT("archive.recover.inserted_some"))
      status = trilha_error_set(err, TRILHA_IO, "FAULT", "fault point");
  }
  return status;
}

static trilha_status write_group(void *user, const trilha_event_row *rows, size_t count, trilha_error *err) {
  return without_expired(user, rows, count, write_rows, err);
}

static trilha_status take_back(survey *s, stray *f, const char *user, trilha_error *err) {
  const trilha_sql_archive_recover_begin_params params = {.location = trilha_text_of(f->part.location),
                                                          .file = trilha_text_of(f->part.file),
                                                          .lacking = f->lacking,
                                                          .user = trilha_text_of(user)};
  const trilha_statement_call audit = trilha_sql_archive_recover_begin(&params);
  s->added = s->renumbered = 0;
  trilha_status status = trilha_archive_sql(s->archive, audit, trilha_archive_soon(), err);
  if (status == TRILHA_OK) status = trilha_archive_read_found(s->archive, &f->part, write_group, s, err);
  /* A trigger or rule may have discarded rows without an error. */
  s->current = f;
  f->lacking = 0;
  if (status == TRILHA_OK) status = trilha_archive_read_found(s->archive, &f->part, count_lacking, s, err);
  if (status == TRILHA_OK && f->lacking > 0)
    return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_OBSTACLE",
                            "a trigger or rule of the log discarded %lld events of %s/%s; drop it, and run `trilha "
                            "archive recover --yes` again",
                            (long long)f->lacking, f->part.location, f->part.file);
  f->lacking = s->added;
  snprintf(f->part.state, sizeof f->part.state, "%s", s->renumbered > 0 ? "renumbered" : "recovered");
  return status;
}

static trilha_status require_archive(const survey *s, trilha_error *err) {
  const trilha_archive_place *p = s->place;
  const trilha_archive_strays strays = count_of(s);
  const bool marked = p->marker == TRILHA_ARCHIVE_MARKER_KNOWN || p->marker == TRILHA_ARCHIVE_MARKER_AHEAD;
  if (marked || s->has_catalogued || strays.newer > 0 || (int64_t)s->count > strays.foreign) return TRILHA_OK;
  if (strays.foreign > 0 || p->marker == TRILHA_ARCHIVE_MARKER_FOREIGN) return trilha_archive_refuse_foreign(p, err);
  return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_NOT_PROVEN",
                          "%s has no archive; check the location, and mount its volume. If no event was ever archived, "
                          "there is nothing to recover",
                          p->location);
}

trilha_status trilha_archive_recover_events(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                            trilha_error *err) {
  trilha_archive_place p = {.restoring = !job->quick};
  survey s = {.archive = a, .place = &p, .job = job};
  trilha_status status = trilha_archive_read_record(a, &p, err);
  if (status == TRILHA_OK && *p.location == '\0')
    return job->quick ? TRILHA_OK : trilha_archive_refuse_no_location("--from", err);
  /* The consumers of a copy for staging would act on the original's new events. */
  if (status == TRILHA_OK && p.kinship == TRILHA_ARCHIVE_DETACHED)
    return job->quick ? TRILHA_OK : trilha_archive_require_owner(&p, err);
  if (status == TRILHA_OK) status = trilha_archive_read_marker(a, &p, err);
  if (status != TRILHA_OK || (job->quick && p.marker == TRILHA_ARCHIVE_MARKER_KNOWN)) return status;
  status = look(&s, !job->quick || p.marker == TRILHA_ARCHIVE_MARKER_AHEAD, err);
  if (status == TRILHA_OK && !job->quick) status = require_archive(&s, err);
  if (status == TRILHA_OK && !job->quick && count_of(&s).foreign > 0)
    warn_unchecked(&s,
                   "some files have no event in common with this log, and are not recovered; unless another log shares "
                   "the location, restore a later backup, or recover into an empty log");
  if (status == TRILHA_OK && !job->quick && count_of(&s).newer > 0)
    status = trilha_archive_refuse_obstacles(a, "recover", job, err);
  for (size_t i = 0; status == TRILHA_OK && i < s.count; i++) {
    stray *f = &s.files[i];
    if (!f->ours || f->lacking == 0) continue;
    if (!job->dry_run) status = take_back(&s, f, user, err);
    f->part.events = f->lacking;
    if (status == TRILHA_OK && f->lacking > 0) status = trilha_archive_report(job, &f->part, NULL, err);
  }
  survey_done(&s);
  return status;
}
