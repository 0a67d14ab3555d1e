/* archive/s3_list: the files of an archive in a bucket, by ListObjectsV2. */
#include <stdio.h>
#include <stdlib.h>

#include "archive/archive_internal.h"

enum { PAGE_MAX = 8 << 20 }; /* a thousand keys of a kilobyte, with room for XML's escapes */

/* The text of the next element that begins with `tag`. Absent without one. */
static trilha_text element(const char *from, const char *tag) {
  const char *at = strstr(from, tag);
  return at == NULL ? (trilha_text){0} : (trilha_text){at + strlen(tag), strcspn(at + strlen(tag), "<")};
}

/* Keys are sorted and a month begins with a digit, so the listing starts at "0" and ends behind "9". */
static void make_query(trilha_buffer *query, const char *prefix, trilha_text token) {
  trilha_buffer_clear(query);
  if (token.size > 0) {
    trilha_buffer_add_string(query, "continuation-token=");
    trilha_buffer_add_percent_encoded(query, token, "");
    trilha_buffer_add_char(query, '&');
  }
  trilha_buffer_add_string(query, "list-type=2");
  if (*prefix != '\0') trilha_buffer_add_string(query, "&prefix=");
  trilha_buffer_add_percent_encoded(query, trilha_text_of(prefix), "");
  trilha_buffer_add_string(query, "&start-after=");
  trilha_buffer_add_percent_encoded(query, trilha_text_of(prefix), "");
  trilha_buffer_add_char(query, '0');
}

/* Sets *ret_ended when a key is behind all months. */
static trilha_status visit_page(const char *page, const char *prefix, trilha_archive_file_visit visit, void *user,
                                bool *ret_ended, trilha_error *err) {
  const size_t skip = strlen(prefix);
  trilha_status status = TRILHA_OK;
  for (const char *at = page; status == TRILHA_OK && (at = strstr(at, "<Contents>")) != NULL; at++) {
    char file[TRILHA_ARCHIVE_FILE_MAX];
    const trilha_text key = element(at, "<Key>"), size = element(at, "<Size>");
    if (key.size <= skip || size.size == 0 || strncmp(key.data, prefix, skip) != 0) continue;
    *ret_ended = (unsigned char)key.data[skip] > '9';
    if (snprintf(file, sizeof file, "%.*s", (int)(key.size - skip), key.data + skip) < (int)sizeof file)
      status = visit(user, file, strtoll(size.data, NULL, 10), err);
  }
  return status;
}

trilha_status trilha_archive_s3_list(trilha_archive *a, const char *location, trilha_archive_file_visit visit,
                                     void *user, trilha_error *err) {
  TRILHA_BUFFER_SCOPED query = {0};
  TRILHA_BUFFER_SCOPED page = {0};
  char bucket[TRILHA_ARCHIVE_LOCATION_MAX], prefix[TRILHA_ARCHIVE_LOCATION_MAX] = "";
  const size_t size = strlen("s3://") + strcspn(location + strlen("s3://"), "/");
  snprintf(bucket, sizeof bucket, "%.*s", (int)size, location);
  if (location[size] != '\0') snprintf(prefix, sizeof prefix, "%s/", location + size + 1);
  trilha_archive_object object = {bucket, "", .size = PAGE_MAX,
                                  .deadline = trilha_deadline_in_ms(TRILHA_ARCHIVE_TRANSFER_MS)};
  trilha_text token = {0};
  trilha_status status = TRILHA_OK;
  for (bool ended = false; status == TRILHA_OK && !ended; ended |= token.size == 0) {
    make_query(&query, prefix, token);
    object.query = query.data;
    status = trilha_buffer_check(&query, err);
    if (status == TRILHA_OK) status = trilha_archive_s3_get(a, &object, &page, err);
    if (status == TRILHA_OK) status = trilha_buffer_check(&page, err);
    const char *text = trilha_buffer_text(&page).data;
    if (status == TRILHA_OK && (strstr(text, "</ListBucketResult>") == NULL || trilha_deadline_passed(object.deadline)))
      status = trilha_archive_fail(&object, TRILHA_UNAVAILABLE, "ARCHIVE_UNAVAILABLE",
                                   "the server sent no complete listing; check archive.s3.endpoint", err);
    if (status == TRILHA_OK) status = visit_page(text, prefix, visit, user, &ended, err);
    token = element(text, "<NextContinuationToken>");
  }
  return status;
}
