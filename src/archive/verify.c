/* archive/verify: manifests, and reading whole files. */
#include <stdio.h>
#include <stdlib.h>

#include "archive/archive_internal.h"

trilha_status trilha_archive_manifest(const trilha_archive_record *part, char name[TRILHA_ARCHIVE_FILE_MAX],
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

trilha_status trilha_archive_read_whole(trilha_archive *a, const trilha_archive_record *part,
                                        trilha_archive_rows_visit visit, void *user, trilha_error *err) {
  TRILHA_BUFFER_SCOPED file = {0};
  const trilha_archive_object object = {part->location, part->file, 0, part->bytes,
                                        trilha_deadline_in_ms(TRILHA_ARCHIVE_TRANSFER_MS)};
  trilha_status status = trilha_archive_get(a, &object, part->sha256, true, &file, err);
  if (status != TRILHA_OK) return status;
  if (file.size != (size_t)part->bytes)
    return trilha_archive_fail(&object, TRILHA_CORRUPT, "ARCHIVE_DAMAGED", "it is shorter than recorded", err);
  status = read_groups(trilha_buffer_text(&file), part, visit, user, err);
  if (status != TRILHA_OK) trilha_error_while(err, "reading archive file %s/%s", part->location, part->file);
  return status;
}

static trilha_status check_part(trilha_archive *a, const trilha_archive_record *part, bool quick, trilha_error *err) {
  TRILHA_BUFFER_SCOPED expected = {0};
  TRILHA_BUFFER_SCOPED found = {0};
  trilha_archive_object object = {part->location, part->file, part->bytes - part->footer_bytes, part->footer_bytes,
                                  trilha_archive_soon()};
  if (quick) return trilha_archive_get(a, &object, part->footer_sha256, true, &found, err);
  char name[TRILHA_ARCHIVE_FILE_MAX], hash[TRILHA_ARCHIVE_HEX_SIZE];
  trilha_status status = trilha_archive_read_whole(a, part, NULL, NULL, err);
  if (status == TRILHA_OK) status = trilha_archive_manifest(part, name, &expected, err);
  if (status != TRILHA_OK) return status;
  trilha_archive_hash(trilha_buffer_text(&expected), hash);
  object = (trilha_archive_object){part->location, name, 0, (int64_t)expected.size, trilha_archive_soon()};
  return trilha_archive_get(a, &object, hash, true, &found, err);
}

trilha_status trilha_archive_check(trilha_archive *a, const trilha_archive_job *job, trilha_error *err) {
  trilha_archive_records all = {0};
  trilha_error first = {0};
  trilha_status status = trilha_archive_check_month(job, err);
  if (status == TRILHA_OK) status = trilha_archive_read_parts(a, 0, INT64_MAX, trilha_archive_soon(), &all, err);
  for (size_t i = 0; status == TRILHA_OK && i < all.count; i++) {
    const trilha_archive_record *part = &all.parts[i];
    if (trilha_archive_is(part, "planned") || (job->month != NULL && strcmp(job->month, part->month) != 0)) continue;
    trilha_error problem = {0};
    const bool sound = check_part(a, part, job->quick, &problem) == TRILHA_OK;
    if (!sound) trilha_error_copy(&first, &problem);
    status = trilha_archive_report(job, part, sound ? NULL : &problem, err);
    if (status == TRILHA_OK) status = trilha_archive_go_on(job, err);
  }
  free(all.parts);
  if (status == TRILHA_OK && first.status != TRILHA_OK) return trilha_error_copy(err, &first);
  return status == TRILHA_OK ? trilha_archive_require_readable(a, 0, trilha_archive_soon(), err) : status;
}
