/* archive/verify: manifests, and reading whole files. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "archive/place.h"

static trilha_status make_manifest(const trilha_archive_record *part, char name[TRILHA_ARCHIVE_FILE_MAX],
                                   trilha_buffer *out, trilha_error *err) {
  char min[TRILHA_TIMESTAMP_SIZE], max[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_timestamp_clamp(part->min_timestamp_us), min);
  trilha_timestamp_format(trilha_timestamp_clamp(part->max_timestamp_us), max);
  /* Query engines skip files whose name begins with an underscore. */
  snprintf(name, TRILHA_ARCHIVE_FILE_MAX, "%s/_%019lld-%.16s.json", part->month, (long long)part->first, part->sha256);
  trilha_buffer_add_format(out,
                           "{\"version\":1,\"file\":\"%s\",\"month\":\"%s\",\"first_sequence\":\"%lld\","
                           "\"last_sequence\":\"%lld\",\"events\":%lld,\"min_timestamp\":\"%s\","
                           "\"max_timestamp\":\"%s\",\"bytes\":%lld,\"sha256\":\"%s\"}\n",
                           part->file, part->month, (long long)part->first, (long long)part->last,
                           (long long)part->events, min, max, (long long)part->bytes, part->sha256);
  return trilha_buffer_check(out, err);
}

static trilha_status read_groups(trilha_text file, const trilha_archive_record *part, trilha_archive_rows_visit visit,
                                 void *user, trilha_error *err) {
  TRILHA_ARENA_SCOPED metadata = {0};
  TRILHA_ARENA_SCOPED arena = {0};
  const trilha_text footer = {file.data + (part->bytes - part->footer_bytes), (size_t)part->footer_bytes};
  char hash[TRILHA_ARCHIVE_HEX_SIZE];
  trilha_parquet_group *groups = NULL;
  size_t count = 0;
  int64_t events = 0;
  trilha_status status = trilha_parquet_read_footer(footer, &metadata, &groups, &count, err);
  if (status != TRILHA_OK) return status;
  trilha_archive_hash(footer, hash);
  bool fits = strcmp(hash, part->footer_sha256) == 0 && groups[0].first_sequence == part->first &&
              groups[count - 1].last_sequence == part->last;
  for (const trilha_parquet_group *g = groups; status == TRILHA_OK && fits && g < groups + count; g++) {
    fits = g->offset + g->size <= part->bytes && g->min_timestamp_us >= part->min_timestamp_us &&
           g->max_timestamp_us <= part->max_timestamp_us;
    if (!fits) break;
    const trilha_text bytes = {file.data + g->offset, (size_t)g->size};
    trilha_event_row *rows = NULL;
    trilha_archive_hash(bytes, hash);
    fits = strcmp(hash, g->sha256) == 0;
    events += g->rows;
    trilha_arena_reset(&arena);
    status = trilha_parquet_read_group(g, bytes, &arena, &rows, err);
    if (status == TRILHA_OK && visit != NULL) status = visit(user, rows, (size_t)g->rows, err);
  }
  if (status != TRILHA_OK || (fits && events == part->events)) return status;
  return trilha_error_set(err, TRILHA_CORRUPT, "ARCHIVE_DAMAGED", "the content differs from the catalogue's record");
}

static trilha_status read_file(trilha_archive *a, const trilha_archive_record *part, const char *location,
                               const char *sha256, bool or_moved, trilha_buffer *file, trilha_error *err) {
  const trilha_archive_object object = {location, part->file, .size = part->bytes,
                                        .deadline = trilha_deadline_in_ms(TRILHA_ARCHIVE_TRANSFER_MS)};
  trilha_status status = trilha_archive_get(a, &object, sha256, or_moved, file, err);
  if (status != TRILHA_OK || file->size == (size_t)part->bytes) return status;
  return trilha_archive_fail(&object, TRILHA_CORRUPT, "ARCHIVE_DAMAGED", "it is shorter than recorded", err);
}

static trilha_status read_whole_at(trilha_archive *a, const trilha_archive_record *part, const char *location,
                                   bool or_moved, trilha_archive_rows_visit visit, void *user, trilha_error *err) {
  TRILHA_BUFFER_SCOPED file = {0};
  trilha_status status = read_file(a, part, location, part->sha256, or_moved, &file, err);
  if (status != TRILHA_OK) return status;
  status = read_groups(trilha_buffer_text(&file), part, visit, user, err);
  if (status != TRILHA_OK) trilha_error_while(err, "reading archive file %s/%s", location, part->file);
  return status;
}

trilha_status trilha_archive_read_whole(trilha_archive *a, const trilha_archive_record *part,
                                        trilha_archive_rows_visit visit, void *user, trilha_error *err) {
  return read_whole_at(a, part, part->location, true, visit, user, err);
}

/* A Parquet file ends with its metadata, the metadata's size in four bytes, and four magic bytes. */
static trilha_status describe(trilha_text file, trilha_archive_record *part, trilha_error *err) {
  enum { TAIL = 8, HASH_IN_NAME = 16 };
  TRILHA_ARENA_SCOPED metadata = {0};
  trilha_parquet_group *groups = NULL;
  size_t count = 0, size = 0;
  trilha_archive_hash(file, part->sha256);
  for (size_t i = 0; file.size >= TAIL && i < 4; i++)
    size |= (size_t)(unsigned char)file.data[file.size - TAIL + i] << (8 * i);
  if (size + TAIL > file.size || strncmp(strrchr(part->file, '-') + 1, part->sha256, HASH_IN_NAME) != 0)
    return trilha_error_set(err, TRILHA_CORRUPT, "ARCHIVE_DAMAGED",
                            "a file does not have the SHA-256 in its name; replace it with a good copy, or move it out "
                            "of the archive to give up its events");
  const trilha_text footer = {file.data + file.size - size - TAIL, size + TAIL};
  part->footer_bytes = (int64_t)footer.size;
  trilha_archive_hash(footer, part->footer_sha256);
  trilha_status status = trilha_parquet_read_footer(footer, &metadata, &groups, &count, err);
  if (status != TRILHA_OK) return status;
  part->first = groups[0].first_sequence;
  part->last = groups[count - 1].last_sequence;
  part->events = 0;
  part->min_timestamp_us = INT64_MAX;
  part->max_timestamp_us = INT64_MIN;
  for (const trilha_parquet_group *g = groups; g < groups + count; g++) {
    part->events += g->rows;
    if (g->min_timestamp_us < part->min_timestamp_us) part->min_timestamp_us = g->min_timestamp_us;
    if (g->max_timestamp_us > part->max_timestamp_us) part->max_timestamp_us = g->max_timestamp_us;
  }
  return TRILHA_OK;
}

trilha_status trilha_archive_read_found(trilha_archive *a, trilha_archive_record *part, trilha_archive_rows_visit visit,
                                        void *user, trilha_error *err) {
  TRILHA_BUFFER_SCOPED file = {0};
  trilha_status status = part->bytes == 0 ? TRILHA_OK : read_file(a, part, part->location, NULL, false, &file, err);
  if (status != TRILHA_OK) return status;
  status = describe(trilha_buffer_text(&file), part, err);
  if (status == TRILHA_OK) status = read_groups(trilha_buffer_text(&file), part, visit, user, err);
  if (status != TRILHA_OK) trilha_error_while(err, "reading archive file %s/%s", part->location, part->file);
  return status;
}

/* --- checking ----------------------------------------------------------------------------------------------------- */

static trilha_status check_file(trilha_archive *a, const trilha_archive_record *part, const char *location,
                                bool or_moved, bool quick, trilha_error *err) {
  TRILHA_BUFFER_SCOPED found = {0};
  const trilha_archive_object footer = {location, part->file, part->bytes - part->footer_bytes, part->footer_bytes,
                                        .deadline = trilha_archive_soon()};
  return quick ? trilha_archive_get(a, &footer, part->footer_sha256, or_moved, &found, err)
               : read_whole_at(a, part, location, or_moved, NULL, NULL, err);
}

trilha_status trilha_archive_check_file_at(trilha_archive *a, const trilha_archive_record *part, const char *location,
                                           bool quick, trilha_error *err) {
  return check_file(a, part, location, false, quick, err);
}

static trilha_status check_manifest(trilha_archive *a, const trilha_archive_record *part, const char *location,
                                    bool or_moved, trilha_error *err) {
  TRILHA_BUFFER_SCOPED expected = {0};
  TRILHA_BUFFER_SCOPED found = {0};
  char name[TRILHA_ARCHIVE_FILE_MAX], hash[TRILHA_ARCHIVE_HEX_SIZE];
  trilha_status status = make_manifest(part, name, &expected, err);
  if (status != TRILHA_OK) return status;
  trilha_archive_hash(trilha_buffer_text(&expected), hash);
  const trilha_archive_object object = {location, name, .size = (int64_t)expected.size,
                                        .deadline = trilha_archive_soon()};
  return trilha_archive_get(a, &object, hash, or_moved, &found, err);
}

trilha_status trilha_archive_check_manifest_at(trilha_archive *a, const trilha_archive_record *part,
                                               const char *location, trilha_error *err) {
  return check_manifest(a, part, location, false, err);
}

trilha_status trilha_archive_write_manifest(trilha_archive *a, const trilha_archive_record *part, trilha_error *err) {
  TRILHA_BUFFER_SCOPED manifest = {0};
  char name[TRILHA_ARCHIVE_FILE_MAX];
  const trilha_archive_object object = {part->location, name, .deadline = trilha_archive_soon()};
  trilha_status status = make_manifest(part, name, &manifest, err);
  if (status == TRILHA_OK) status = trilha_archive_put(a, &object, trilha_buffer_text(&manifest), err);
  if (status != TRILHA_OK) return status;
  status = check_manifest(a, part, part->location, false, err);
  if (status != TRILHA_OK) trilha_error_while(err, "reading back a manifest that was just written");
  return status;
}

/* `only` NULL: wherever a reader would look. */
static trilha_status check_part(trilha_archive *a, const trilha_archive_record *part, const char *only, bool quick,
                                trilha_error *err) {
  const char *location = only == NULL ? part->location : only;
  trilha_status status = check_file(a, part, location, only == NULL, quick, err);
  if (status != TRILHA_OK || quick) return status;
  trilha_error cause = {0};
  status = check_manifest(a, part, location, only == NULL, &cause);
  if (status != TRILHA_CORRUPT) return trilha_error_copy(err, &cause);
  return trilha_error_set(err, status, cause.code, "%s, or let `trilha archive adopt --yes` write this manifest again",
                          cause.text);
}

typedef struct listing {
  const trilha_archive_records *all;
  const char *location;
  bool *trusted; /* for each part; NULL: none is */
} listing;

static trilha_status trust_listed(void *user, const char *file, int64_t bytes, trilha_error *err) {
  const listing *l = user;
  const trilha_archive_record *part = trilha_archive_find_file(l->all, file);
  (void)err;
  if (part != NULL && part->bytes == bytes && strcmp(part->location, l->location) == 0)
    l->trusted[part - l->all->parts] = true;
  return TRILHA_OK;
}

/* One request lists a thousand objects. The sample shows that they can be read too, and includes the oldest, which a
 * lifecycle rule moves to cold storage first. If the listing fails, the files that it did not reach are read. */
static void list_bucket(trilha_archive *a, listing *l) {
  enum { SAMPLE = 8 };
  const size_t count = l->all->count;
  if (count <= SAMPLE || !trilha_archive_is_bucket(l->location)) return;
  l->trusted = calloc(count, sizeof *l->trusted);
  if (l->trusted == NULL) return;
  (void)!trilha_archive_list_files(a, l->location, trust_listed, l, &(trilha_error){0});
  for (size_t i = 0; i < SAMPLE; i++) l->trusted[i * (count - 1) / (SAMPLE - 1)] = false;
}

trilha_status trilha_archive_check(trilha_archive *a, const trilha_archive_job *job, trilha_error *err) {
  trilha_archive_records all = {0};
  trilha_archive_place place = {0};
  trilha_error first = {0};
  trilha_status status = trilha_archive_check_month(job, err);
  if (status == TRILHA_OK) status = trilha_archive_read_record(a, &place, err);
  if (status == TRILHA_OK) status = trilha_archive_read_parts(a, 0, INT64_MAX, trilha_archive_soon(), &all, err);
  /* An archive that is about to move is checked where it will be: the original would hide a bad copy. */
  const bool moves = strcmp(place.location, place.recorded) != 0 &&
                     (trilha_archive_is_bucket(place.location) || access(place.location, F_OK) == 0);
  listing bucket = {&all, place.location, NULL};
  if (status == TRILHA_OK && job->quick && job->trust_listing) list_bucket(a, &bucket);
  for (size_t i = 0; status == TRILHA_OK && i < all.count; i++) {
    const trilha_archive_record *part = &all.parts[i];
    if (trilha_archive_is(part, "planned") || (job->month != NULL && strcmp(job->month, part->month) != 0)) continue;
    trilha_error problem = {0};
    const bool alone = job->alone || (moves && strcmp(part->location, place.recorded) == 0);
    const bool sound = (bucket.trusted != NULL && bucket.trusted[i]) ||
                       check_part(a, part, alone ? place.location : NULL, job->quick, &problem) == TRILHA_OK;
    if (!sound) trilha_error_copy(&first, &problem);
    status = trilha_archive_report(job, part, sound ? NULL : &problem, err);
    if (status == TRILHA_OK) status = trilha_archive_go_on(job, err);
  }
  free(bucket.trusted);
  free(all.parts);
  if (status == TRILHA_OK && first.status != TRILHA_OK) return trilha_error_copy(err, &first);
  return status == TRILHA_OK ? trilha_archive_require_readable(a, 0, trilha_archive_soon(), err) : status;
}
