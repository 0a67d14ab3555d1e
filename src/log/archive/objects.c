/* archive/objects: the settings, and verified reads and writes of files wherever they are.
 *
 * The archive's mutex guards the settings. A reader takes a copy and owns it, so no lock is held during I/O. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "archive/place.h"
#include "os/os.h"

/* --- settings ----------------------------------------------------------------------------------------------------- */

void trilha_archive_settings_free(trilha_archive_settings *settings) {
  if (settings != NULL) explicit_bzero(settings, sizeof *settings);
  free(settings);
}

trilha_archive_settings *trilha_archive_settings_copy(trilha_archive *a) {
  trilha_archive_settings *copy = calloc(1, sizeof *copy);
  pthread_mutex_lock(&a->mutex);
  if (copy != NULL && a->settings != NULL) *copy = *a->settings;
  pthread_mutex_unlock(&a->mutex);
  return copy;
}

const char *trilha_archive_configured_location(trilha_archive *a, char out[TRILHA_ARCHIVE_LOCATION_MAX]) {
  pthread_mutex_lock(&a->mutex);
  const char *slip = a->settings == NULL ? NULL : a->settings->slip;
  snprintf(out, TRILHA_ARCHIVE_LOCATION_MAX, "%s", a->settings == NULL ? "" : a->settings->location);
  pthread_mutex_unlock(&a->mutex);
  return slip;
}

static trilha_status invalid(const char *name, const char *must, trilha_error *err) {
  return trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID", "the archive's %s must be %s", name, must);
}

/* A control character would end an HTTP header. */
static trilha_status take(char *out, size_t room, const char *value, const char *name, trilha_error *err) {
  const size_t size = value == NULL ? 0 : strlen(value);
  bool plain = size < room && (size == 0 || trilha_utf8_valid(value, size));
  for (size_t i = 0; plain && i < size; i++) plain = (unsigned char)value[i] >= ' ';
  if (!plain)
    return trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID",
                            "the archive's %s must be one line of UTF-8 with fewer than %zu bytes", name, room);
  if (size > 0) memcpy(out, value, size + 1);
  return TRILHA_OK;
}
#define TAKE(member) take(s->member, sizeof s->member, options->member, #member, err)

static void trim_slashes(char *text) {
  for (size_t size = strlen(text); size > 1 && text[size - 1] == '/';) text[--size] = '\0';
}

/* The catalogue is read by processes with other working directories. */
static trilha_status make_absolute(char location[TRILHA_ARCHIVE_LOCATION_MAX], trilha_error *err) {
  char full[2 * TRILHA_ARCHIVE_LOCATION_MAX];
  const char *relative = strncmp(location, "./", 2) == 0 ? location + 2 : location;
  if (getcwd(full, TRILHA_ARCHIVE_LOCATION_MAX) == NULL)
    return trilha_error_set_errno(err, TRILHA_IO, "ARCHIVE_SETTING_INVALID", errno, "no working directory");
  size_t size = strlen(full);
  if (size > 1) full[size++] = '/';
  memcpy(full + size, relative, strlen(relative) + 1);
  return take(location, TRILHA_ARCHIVE_LOCATION_MAX, full, "location", err);
}

static trilha_status check(trilha_archive_settings *s, trilha_error *err) {
  if (*s->location != '\0' && !trilha_os_has.services) return trilha_error_platform(err, "the archive");
  trim_slashes(s->endpoint);
  if (*s->endpoint != '\0' && !trilha_archive_s3_endpoint_valid(s->endpoint))
    return invalid("endpoint", "https://HOST[:PORT][/PATH] or the same with http://, without a user or a query", err);
  if (s->region[strspn(s->region, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0')
    return invalid("region", "a name such as sa-east-1", err);
  s->slip = trilha_archive_location_slip(s->location);
  const bool is_url = strstr(s->location, "://") != NULL;
  trim_slashes(s->location);
  if (is_url && !(trilha_archive_is_bucket(s->location) && trilha_archive_s3_location_valid(s->location)))
    return invalid("location", "a folder, or s3://BUCKET/PREFIX made of letters, digits, '/' and any of ._-~=+,@!()",
                   err);
  return is_url || *s->location == '\0' || *s->location == '/' ? TRILHA_OK : make_absolute(s->location, err);
}

static trilha_status take_process(trilha_archive_settings *s, const char *const *words, trilha_error *err) {
  for (size_t used = 0; words != NULL && *words != NULL; words++) {
    const size_t size = strlen(*words) + 1;
    if (s->process_words++ == TRILHA_ARCHIVE_PROCESS_WORDS_MAX || size > sizeof s->credential_process - used)
      return invalid("credential_process", "at most 64 words with 4,096 bytes in all", err);
    memcpy(s->credential_process + used, *words, size);
    used += size;
  }
  return TRILHA_OK;
}

#define TAKE_CREDENTIAL(member) take(s->credentials.member, sizeof s->credentials.member, options->member, #member, err)

static trilha_status take_access(trilha_archive_settings *s, const trilha_archive_options *options, trilha_error *err) {
  trilha_status status = TAKE_CREDENTIAL(access_key_id);
  if (status == TRILHA_OK) status = TAKE_CREDENTIAL(secret_access_key);
  if (status == TRILHA_OK) status = TAKE_CREDENTIAL(session_token);
  if (status == TRILHA_OK) status = TAKE(secret_access_key_file);
  if (status == TRILHA_OK) status = TAKE(credentials_file);
  if (status == TRILHA_OK) status = take_process(s, options->credential_process, err);
  if (status == TRILHA_OK) status = TAKE(proxy);
  if (status == TRILHA_OK) status = TAKE(proxy_ca_file);
  if (status != TRILHA_OK) return status;
  if (options->problem != NULL) snprintf(s->problem, sizeof s->problem, "%s", options->problem);
  if (*s->proxy != '\0' && strncmp(s->proxy, "http://", 7) != 0 && strncmp(s->proxy, "https://", 8) != 0)
    return invalid("proxy", "an http:// or https:// URL", err);
  const bool has_key = *s->credentials.access_key_id != '\0' || *s->credentials.secret_access_key != '\0' ||
                       *s->secret_access_key_file != '\0';
  if (has_key + (*s->credentials_file != '\0') + (s->process_words > 0) > 1)
    return invalid("credentials", "only one of an access key, credentials_file and credential_process", err);
  return *s->secret_access_key_file == '\0'
             ? TRILHA_OK
             : trilha_archive_read_secret_file(s->secret_access_key_file, &s->credentials, err);
}

trilha_status trilha_archive_set_options(trilha_archive *a, const trilha_archive_options *options, trilha_error *err) {
  trilha_archive_settings *s = calloc(1, sizeof *s);
  if (s == NULL) return trilha_error_no_memory(err);
  trilha_status status = TAKE(location);
  if (status == TRILHA_OK) status = TAKE(endpoint);
  if (status == TRILHA_OK) status = TAKE(region);
  if (status == TRILHA_OK) status = TAKE(ca_file);
  if (status == TRILHA_OK) status = take_access(s, options, err);
  if (status == TRILHA_OK) status = check(s, err);
  if (status == TRILHA_OK) {
    pthread_mutex_lock(&a->mutex);
    trilha_archive_settings *old = a->settings;
    s->generation = old == NULL ? 0 : old->generation + 1;
    a->settings = s;
    s = old;
    pthread_mutex_unlock(&a->mutex);
  }
  trilha_archive_settings_free(s);
  return status;
}

/* --- files -------------------------------------------------------------------------------------------------------- */

void trilha_archive_hash(trilha_text bytes, char out[TRILHA_ARCHIVE_HEX_SIZE]) {
  unsigned char digest[TRILHA_SHA256_SIZE];
  trilha_sha256(bytes, digest);
  trilha_hex(digest, sizeof digest, out);
}

trilha_status trilha_archive_fail(const trilha_archive_object *object, trilha_status status, const char *code,
                                  const char *what, trilha_error *err) {
  return trilha_error_set(err, status, code, "archive file %s/%s: %s", object->location, object->file, what);
}

trilha_status trilha_archive_stopped(const trilha_archive_object *object, trilha_error *err) {
  return trilha_archive_fail(object, TRILHA_UNAVAILABLE, "ARCHIVE_UNAVAILABLE", "the reader is stopping", err);
}

static bool has_hash(trilha_text bytes, const char *sha256) {
  char found[TRILHA_ARCHIVE_HEX_SIZE];
  trilha_archive_hash(bytes, found);
  return strcmp(found, sha256) == 0;
}

static bool is_sound(const trilha_archive_object *object, const char *sha256, trilha_text bytes) {
  if (object->first_group == NULL) return sha256 == NULL || has_hash(bytes, sha256);
  bool sound = bytes.size == (size_t)object->size;
  for (const trilha_parquet_group *g = object->first_group; sound && g <= object->last_group; g++)
    sound = has_hash((trilha_text){bytes.data + (g->offset - object->offset), (size_t)g->size}, g->sha256);
  return sound;
}

static trilha_status get_at(trilha_archive *a, const trilha_archive_object *object, const char *sha256,
                            trilha_buffer *out, trilha_error *err) {
  trilha_buffer_clear(out);
  if (trilha_deadline_stopped(object->deadline)) return trilha_archive_stopped(object, err);
  if (!trilha_buffer_reserve(out, (size_t)object->size)) return trilha_error_no_memory(err);
  trilha_status status = trilha_archive_is_bucket(object->location) ? trilha_archive_s3_get(a, object, out, err)
                                                                    : trilha_archive_folder_get(object, out, err);
  if (status != TRILHA_OK || is_sound(object, sha256, trilha_buffer_text(out))) return status;
  return trilha_archive_fail(object, TRILHA_CORRUPT, "ARCHIVE_DAMAGED",
                             out->size < (size_t)object->size
                                 ? "it is shorter than recorded; replace it with a good copy"
                                 : "it does not have the recorded SHA-256; replace it with a good copy",
                             err);
}

/* A reader's cached record of a part may be older than a move of the archive. */
static void find_current_location(trilha_archive *a, const trilha_archive_object *object,
                                  char out[TRILHA_ARCHIVE_LOCATION_MAX]) {
  trilha_archive_records found = {0};
  const int64_t first = trilha_archive_first_in_name(object->file);
  if (trilha_archive_read_parts(a, first, 1, object->deadline, &found, NULL) == TRILHA_OK && found.count == 1)
    memcpy(out, found.parts->location, TRILHA_ARCHIVE_LOCATION_MAX);
  free(found.parts);
}

trilha_status trilha_archive_get(trilha_archive *a, const trilha_archive_object *object, const char *sha256,
                                 bool or_moved, trilha_buffer *out, trilha_error *err) {
  trilha_error first = {0};
  char others[2][TRILHA_ARCHIVE_LOCATION_MAX] = {"", ""};
  if (get_at(a, object, sha256, out, &first) == TRILHA_OK) return TRILHA_OK;
  for (size_t i = 0; or_moved && i < 2 && !trilha_deadline_passed(object->deadline); i++) {
    if (i == 0) trilha_archive_configured_location(a, others[0]);
    if (i == 1) find_current_location(a, object, others[1]);
    trilha_archive_object moved = *object;
    trilha_error next = {0};
    moved.location = others[i];
    if (*others[i] == '\0' || strcmp(others[i], object->location) == 0 || (i == 1 && strcmp(others[0], others[1]) == 0))
      continue;
    if (get_at(a, &moved, sha256, out, &next) == TRILHA_OK) return TRILHA_OK;
    /* What is wrong with a copy that exists matters more than that the original is gone. */
    const bool prefer = strcmp(first.code, "ARCHIVE_MISSING") == 0 && strcmp(next.code, first.code) != 0;
    const trilha_error *chief = prefer ? &next : &first, *other = prefer ? &first : &next;
    trilha_error both = {0};
    trilha_error_set(&both, chief->status, chief->code, "%s. Also tried %s", chief->text, other->text);
    first = both;
  }
  return trilha_error_copy(err, &first);
}

trilha_status trilha_archive_put(trilha_archive *a, const trilha_archive_object *object, trilha_text bytes,
                                 trilha_error *err) {
  return trilha_archive_is_bucket(object->location) ? trilha_archive_s3_put(a, object, bytes, err)
                                                    : trilha_archive_folder_put(object, bytes, err);
}

trilha_status trilha_archive_list_files(trilha_archive *a, const char *location, trilha_archive_file_visit visit,
                                        void *user, trilha_error *err) {
  return trilha_archive_is_bucket(location) ? trilha_archive_s3_list(a, location, visit, user, err)
                                            : trilha_archive_folder_list(location, visit, user, err);
}
