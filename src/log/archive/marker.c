/* archive/marker: the archive's marker file, and the claims in the database that it refers to. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "archive/place.h"
#include "base/fault.h"
#include "json/json.h"

enum { MARKER_MAX = 4096 };
/* Query engines skip files whose name begins with an underscore. */
static const char marker_name[] = "_trilha-archive";

#define COPY(out, value) snprintf(out, sizeof(out), "%.*s", (int)(value).size, (value).size == 0 ? "" : (value).data)

static trilha_status keep_file(void *user, const trilha_sql_archive_database_file_row *row, trilha_error *err) {
  trilha_archive_place *p = user;
  char path[4096];
  struct stat about;
  (void)err;
  COPY(path, row->path);
  p->device = row->device;
  if (stat(path, &about) != 0) return TRILHA_OK;
  p->inode = (int64_t)about.st_ino;
  p->device = (int64_t)about.st_dev;
  return TRILHA_OK;
}

static trilha_status keep_place(void *user, const trilha_sql_archive_place_row *row, trilha_error *err) {
  trilha_archive_place *p = user;
  (void)err;
  COPY(p->log, row->first_event_id);
  p->log_first = row->first_sequence;
  COPY(p->installed_at, row->installed_at);
  COPY(p->first_stored_at, row->first_stored_at);
  COPY(p->recorded, row->location);
  COPY(p->token, row->token);
  p->claimed = *p->recorded != '\0';
  static const char *const kinships[] = {"same", "successor", "copy", "detached"};
  for (size_t i = 0; i < sizeof kinships / sizeof *kinships; i++)
    if (trilha_text_is(row->kinship, kinships[i])) p->kinship = (trilha_archive_kinship)i;
  return TRILHA_OK;
}

trilha_status trilha_archive_read_record(trilha_archive *a, trilha_archive_place *p, trilha_error *err) {
  char configured[TRILHA_ARCHIVE_LOCATION_MAX];
  trilha_archive_records tail = {0};
  const trilha_statement_call file = trilha_sql_archive_database_file(keep_file, p);
  trilha_status status = trilha_archive_sql(a, file, trilha_archive_soon(), err);
  const trilha_sql_archive_place_params where = {.inode = p->inode, .addresses = trilha_log_addresses(a->store)};
  const trilha_statement_call place = trilha_sql_archive_place(&where, keep_place, p);
  if (status == TRILHA_OK) status = trilha_archive_read_tail(a, &tail, err);
  if (status == TRILHA_OK) status = trilha_archive_sql(a, place, trilha_archive_soon(), err);
  for (size_t i = 0; status == TRILHA_OK && i < tail.count; i++)
    if (!trilha_archive_is(&tail.parts[i], "planned")) p->newest = tail.parts[i];
  free(tail.parts);
  if (!p->claimed) memcpy(p->recorded, p->newest.location, sizeof p->recorded);
  p->slip = trilha_archive_configured_location(a, configured);
  if (*p->location == '\0') memcpy(p->location, *configured == '\0' ? p->recorded : configured, sizeof p->location);
  return status;
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

static trilha_status keep_claim(void *user, const trilha_sql_archive_find_claim_row *row, trilha_error *err) {
  trilha_archive_place *p = user;
  (void)err;
  p->marker = TRILHA_ARCHIVE_MARKER_KNOWN;
  COPY(p->claim_location, row->location);
  p->claim_last = row->last_sequence;
  return TRILHA_OK;
}

/* A backup of an empty log gets another first event after its restore. It is the same installation, and has nothing
 * from before the marker. A new clone of the owner's template looks the same, so only an operator can decide. */
static bool was_empty_at(const trilha_archive_place *p, const trilha_json_document *marker) {
  int64_t written_us = 0, first_us = 0;
  return p->newest.last == 0 && *p->installed_at != '\0' &&
         trilha_text_is(trilha_json_member_string(marker->values, "installed_at"), p->installed_at) &&
         trilha_timestamp_parse(trilha_json_member_string(marker->values, "written_at"), &written_us) &&
         trilha_timestamp_parse(trilha_text_of(p->first_stored_at), &first_us) && written_us <= first_us;
}

static trilha_status classify(trilha_archive *a, trilha_archive_place *p, trilha_text text, trilha_error *err) {
  trilha_json_document *document = NULL;
  unsigned char id[16];
  trilha_status status = trilha_json_parse(text, &TRILHA_JSON_LIMITS, &document, NULL, NULL);
  p->marker = TRILHA_ARCHIVE_MARKER_DAMAGED;
  if (status != TRILHA_OK) return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : TRILHA_OK;
  const trilha_text log = trilha_json_member_string(document->values, "log");
  const trilha_sql_archive_find_claim_params token = {.token = trilha_json_member_string(document->values, "token")};
  const trilha_statement_call find = trilha_sql_archive_find_claim(&token, keep_claim, p);
  if (log.data != NULL && trilha_uuid_parse(token.token, id)) {
    /* A marker that was written while the log was empty names no log. */
    const bool names_other = log.size > 0 && !trilha_text_is(log, p->log);
    p->was_empty = names_other && was_empty_at(p, document);
    const bool foreign = names_other && !(p->was_empty && p->restoring);
    p->marker = foreign ? TRILHA_ARCHIVE_MARKER_FOREIGN : TRILHA_ARCHIVE_MARKER_AHEAD;
    if (!names_other) status = trilha_archive_sql(a, find, trilha_archive_soon(), err);
  }
  trilha_json_document_free(document);
  return status;
}

bool trilha_archive_may_be_absent(const trilha_error *cause) {
  return strcmp(cause->code, "ARCHIVE_MISSING") == 0 || strstr(cause->text, "403 AccessDenied") != NULL;
}

/* Leaves p->marker as it is if the file does not exist. */
static trilha_status read_one(trilha_archive *a, trilha_archive_place *p, trilha_error *err) {
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_error cause = {0};
  const trilha_archive_object object = {p->location, p->marker_file, .size = MARKER_MAX,
                                        .deadline = trilha_archive_soon()};
  if (trilha_archive_get(a, &object, NULL, false, &text, &cause) == TRILHA_OK)
    return classify(a, p, trilha_buffer_text(&text), err);
  return trilha_archive_may_be_absent(&cause) ? TRILHA_OK : trilha_error_copy(err, &cause);
}

/* The name has the token, so the file is never overwritten, and proves nothing once there is a later claim. */
static trilha_archive_object provisional_marker(const trilha_archive_place *p, const char *token,
                                                char file[TRILHA_ARCHIVE_FILE_MAX]) {
  snprintf(file, TRILHA_ARCHIVE_FILE_MAX, "%s-provisional-%s", marker_name, token);
  return (trilha_archive_object){p->location, file, .size = MARKER_MAX, .deadline = trilha_archive_soon()};
}

static trilha_status read_provisional(trilha_archive *a, trilha_archive_place *p, trilha_error *err) {
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_error cause = {0};
  char file[TRILHA_ARCHIVE_FILE_MAX];
  const trilha_archive_object object = provisional_marker(p, p->token, file);
  p->provisional = trilha_archive_get(a, &object, NULL, false, &text, &cause) == TRILHA_OK;
  return p->provisional || trilha_archive_may_be_absent(&cause) ? TRILHA_OK : trilha_error_copy(err, &cause);
}

trilha_status trilha_archive_read_marker(trilha_archive *a, trilha_archive_place *p, trilha_error *err) {
  p->marker = TRILHA_ARCHIVE_MARKER_ABSENT;
  p->provisional = p->was_empty = false;
  snprintf(p->marker_file, sizeof p->marker_file, "%s", marker_name);
  trilha_status status = read_one(a, p, err);
  if (status == TRILHA_OK && p->marker == TRILHA_ARCHIVE_MARKER_ABSENT && p->claimed && p->newest.last == 0)
    return read_provisional(a, p, err);
  if (status != TRILHA_OK || p->marker != TRILHA_ARCHIVE_MARKER_FOREIGN) return status;
  /* Logs that shared a location before it had a marker go on sharing it, each with a marker of its own. */
  snprintf(p->marker_file, sizeof p->marker_file, "%s-%s", marker_name, p->log);
  return read_one(a, p, err);
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static trilha_status write_marker(trilha_archive *a, const trilha_archive_place *p, const char *token, bool provisional,
                                  trilha_error *err) {
  char text[256], now[TRILHA_TIMESTAMP_SIZE], file[TRILHA_ARCHIVE_FILE_MAX];
  const bool absent = p->marker == TRILHA_ARCHIVE_MARKER_ABSENT || p->marker == TRILHA_ARCHIVE_MARKER_FOREIGN;
  trilha_archive_object object = {p->location, p->marker_file, .deadline = trilha_archive_soon(), .if_absent = absent};
  if (provisional) object = provisional_marker(p, token, file);
  trilha_timestamp_format(trilha_clock_wall_us(), now);
  snprintf(text, sizeof text,
           "{\"version\":1,\"log\":\"%s\",\"token\":\"%s\",\"written_at\":\"%s\",\"installed_at\":\"%s\"}\n", p->log,
           token, now, p->installed_at);
  trilha_error cause = {0};
  trilha_status status = trilha_archive_put(a, &object, trilha_text_of(text), &cause);
  if (status != TRILHA_OK && status != TRILHA_CONFLICT) return trilha_error_copy(err, &cause);
  if (provisional) return TRILHA_OK;
  /* Any known token will do: another archiver of this database may have written its own since. */
  trilha_archive_place after = *p;
  status = trilha_archive_read_marker(a, &after, err);
  if (status != TRILHA_OK || after.marker == TRILHA_ARCHIVE_MARKER_KNOWN) return status;
  if (after.marker != p->marker && after.marker == TRILHA_ARCHIVE_MARKER_AHEAD)
    return trilha_archive_require_owner(&after, err);
  return trilha_archive_fail(&object, TRILHA_UNAVAILABLE, "ARCHIVE_UNAVAILABLE",
                             "it cannot be read back as it was written; check the storage and the right to read it",
                             err);
}

trilha_status trilha_archive_write_claim(trilha_archive *a, const trilha_archive_place *p,
                                         const trilha_archive_claim *claim, trilha_error *err) {
  unsigned char id[16];
  char token[TRILHA_UUID_TEXT_SIZE];
  int64_t confirmed = 0;
  if (!trilha_uuid_v4(id))
    return trilha_error_set(err, TRILHA_IO, "ARCHIVE_UNAVAILABLE", "no random bytes for a token");
  trilha_uuid_format(id, token);
  const trilha_sql_archive_claim_params row = {
      .token = trilha_text_of(token),
      .location = trilha_text_of(p->location),
      .last_sequence = claim->last > p->newest.last ? claim->last : p->newest.last,
      .inode = p->inode,
      .addresses = trilha_log_addresses(a->store)};
  const trilha_sql_archive_confirm_claim_params change = {
      .token = trilha_text_of(token),
      .previous_location = trilha_text_of(p->recorded),
      .moved = trilha_text_of(claim->moved == NULL ? "[]" : claim->moved),
      .action = claim->action == NULL ? (trilha_text){0} : trilha_text_of(claim->action),
      .user = trilha_text_of(claim->user)};
  const trilha_statement_call insert = trilha_sql_archive_claim(&row);
  const trilha_statement_call confirm = trilha_sql_archive_confirm_claim_into(&change, &confirmed);
  trilha_status status = trilha_archive_sql(a, insert, trilha_archive_soon(), err);
  if (status != TRILHA_OK) trilha_error_while(err, "claiming the archive, which needs the log's owner");
  if (status == TRILHA_OK) status = write_marker(a, p, token, claim->provisional, err);
  if (status == TRILHA_OK && TRILHA_FAULT("archive.claim.written"))
    status = trilha_error_set(err, TRILHA_IO, "FAULT", "fault point");
  if (status == TRILHA_OK) status = trilha_archive_sql(a, confirm, trilha_archive_soon(), err);
  if (status != TRILHA_OK || confirmed != 0) return status;
  return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_NOT_PROVEN",
                          "%s was not recorded, because another archiver has used another location meanwhile; stop it, "
                          "copy any new files, and try again",
                          p->location);
}
