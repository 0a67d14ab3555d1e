/* archive/s3: archive files in an S3-compatible bucket, through libcurl's Signature Version 4.
 *
 * libcurl signs a path as it is written, so keys are percent-encoded here as the server will encode them. The endpoint
 * comes from the settings alone: a row of the catalogue cannot send a signed request elsewhere. */
#include <stdio.h>

#include "archive/s3_internal.h"
#include "base/exit.h"
#include "base/uuid.h"
#include "fetch/connection.h"

/* Pauses double from the first to the longest. After RETRY_FOR_MS only a first attempt is repeated. */
enum {
  FIRST_PAUSE_MS = 200,
  LONGEST_PAUSE_MS = 5000,
  RETRY_FOR_MS = 20000,
  ANSWERED_ATTEMPTS = 7,
  UNANSWERED_ATTEMPTS = 4
};
enum { CONNECT_MS = 10000, STALLED_S = 60, STOP_POLL_MS = 100, BEYOND_THE_END = 416 };

#define UNRESERVED "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-~/"

typedef struct exchange {
  trilha_archive *archive;
  CURL *curl;
  const trilha_archive_object *object;
  trilha_archive_settings *settings;
  trilha_text upload; /* absent: GET */
  size_t uploaded;
  trilha_buffer *out;
  trilha_s3_answer answer;
} exchange;

static bool is_key(const char *key) {
  return *key != '\0' && *key != '/' && *key != '.' && key[strspn(key, UNRESERVED "=+,@!()")] == '\0' &&
         strstr(key, "//") == NULL && strstr(key, "/.") == NULL;
}

bool trilha_archive_s3_location_valid(const char *location) {
  const char *bucket = location + strlen("s3://");
  return is_key(bucket) && strspn(bucket, UNRESERVED) >= strcspn(bucket, "/");
}

bool trilha_archive_s3_endpoint_valid(const char *endpoint) {
  const char *host = strncmp(endpoint, "https://", 8) == 0  ? endpoint + 8
                     : strncmp(endpoint, "http://", 7) == 0 ? endpoint + 7
                                                            : "";
  const char *path = host + strcspn(host, "/@?# ");
  return path > host && (*path == '\0' || (*path == '/' && is_key(path + 1) && path[strspn(path, UNRESERVED)] == '\0'));
}

/* --- one attempt -------------------------------------------------------------------------------------------------- */

static size_t on_data(char *data, size_t one, size_t size, void *user) {
  exchange *e = user;
  (void)one;
  curl_easy_getinfo(e->curl, CURLINFO_RESPONSE_CODE, &e->answer.status);
  if (e->out == NULL || e->answer.status / 100 != 2) {
    size_t used = strlen(e->answer.body), room = sizeof e->answer.body - 1 - used;
    memcpy(e->answer.body + used, data, size < room ? size : room);
    return size;
  }
  if (size > (size_t)e->object->size - e->out->size) return 0;
  trilha_buffer_append(e->out, data, size);
  return size;
}

static size_t on_upload(char *data, size_t one, size_t room, void *user) {
  exchange *e = user;
  (void)one;
  size_t size = e->upload.size - e->uploaded < room ? e->upload.size - e->uploaded : room;
  if (size > 0) memcpy(data, e->upload.data + e->uploaded, size);
  e->uploaded += size;
  return size;
}

/* Settings with a problem, such as those of a service that stops, also end the requests under way. */
static bool must_stop(const exchange *e) {
  pthread_mutex_lock(&e->archive->mutex);
  const bool withdrawn = e->archive->settings != NULL && *e->archive->settings->problem != '\0';
  pthread_mutex_unlock(&e->archive->mutex);
  return withdrawn || trilha_deadline_stopped(e->object->deadline);
}

/* libcurl calls it at least once a second. */
static int on_progress(void *user, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d) {
  (void)a, (void)b, (void)c, (void)d;
  return trilha_exit_aborts_transfer() || must_stop(user);
}

static bool add_header(struct curl_slist **headers, const char *name, const char *value) {
  TRILHA_BUFFER_SCOPED line = {0};
  trilha_buffer_add_format(&line, "%s: %s", name, value);
  struct curl_slist *longer = line.failed == TRILHA_OK ? curl_slist_append(*headers, line.data) : NULL;
  if (longer != NULL) *headers = longer;
  return longer != NULL;
}

/* Object Lock requires a checksum. Every server knows Content-MD5, but OpenSSL has no MD5 in FIPS mode. */
static bool add_checksum(struct curl_slist **headers, trilha_text upload) {
  unsigned char digest[TRILHA_SHA256_SIZE];
  char text[2 * TRILHA_SHA256_SIZE];
  const bool has_md5 = trilha_md5(upload, digest);
  if (!has_md5) trilha_sha256(upload, digest);
  size_t size = trilha_base64url(digest, has_md5 ? TRILHA_MD5_SIZE : TRILHA_SHA256_SIZE, text);
  for (char *c = text; (c = strpbrk(c, "-_")) != NULL;) *c = *c == '-' ? '+' : '/';
  while (size % 4 != 0) text[size++] = '=';
  text[size] = '\0';
  return add_header(headers, has_md5 ? "Content-MD5" : "x-amz-checksum-sha256", text);
}

static bool make_headers(const exchange *e, struct curl_slist **headers) {
  char hash[TRILHA_ARCHIVE_HEX_SIZE], range[64];
  const char *token = e->settings->credentials.session_token;
  const bool gets = e->upload.data == NULL;
  trilha_archive_hash(gets ? TRILHA_TEXT("") : e->upload, hash);
  snprintf(range, sizeof range, "bytes=%lld-%lld", (long long)e->object->offset,
           (long long)(e->object->offset + e->object->size - 1));
  return add_header(headers, "x-amz-content-sha256", hash) &&
         (gets ? e->object->query != NULL || add_header(headers, "Range", range) : add_checksum(headers, e->upload)) &&
         (!e->object->if_absent || add_header(headers, "If-None-Match", "*")) &&
         (*token == '\0' || add_header(headers, "x-amz-security-token", token));
}

static void add_key(trilha_buffer *url, const char *key) {
  trilha_buffer_add_char(url, '/');
  trilha_buffer_add_percent_encoded(url, trilha_text_of(key), "/");
}

#define SET(option, value) (code = code == CURLE_OK ? curl_easy_setopt(e->curl, option, value) : code)

static CURLcode set_up(exchange *e, struct curl_slist *headers) {
  const trilha_archive_settings *s = e->settings;
  const char *region = *s->region == '\0' ? "us-east-1" : s->region;
  const trilha_curl_connection connection = {
      .ca_file = s->ca_file,
      .proxy = {s->proxy, s->proxy_ca_file},
      .connect_ms = CONNECT_MS,
      .timeout_ms = trilha_deadline_left_ms(e->object->deadline, TRILHA_ARCHIVE_TRANSFER_MS) + 1,
      .stalled_s = STALLED_S};
  TRILHA_BUFFER_SCOPED url = {0};
  char signature[128];
  trilha_buffer_add_string(&url, s->endpoint);
  if (*s->endpoint == '\0')
    trilha_buffer_add_format(&url, "https://s3.%s.amazonaws.com%s", region,
                             strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
  add_key(&url, e->object->location + strlen("s3://"));
  add_key(&url, e->object->file);
  if (e->object->query != NULL) trilha_buffer_add_format(&url, "?%s", e->object->query);
  snprintf(signature, sizeof signature, "aws:amz:%s:s3", region);
  curl_easy_reset(e->curl); /* it keeps its connection */
  CURLcode code = url.failed == TRILHA_OK ? trilha_curl_set_up(e->curl, &connection) : CURLE_OUT_OF_MEMORY;
  SET(CURLOPT_URL, url.data);
  SET(CURLOPT_AWS_SIGV4, signature);
  SET(CURLOPT_USERNAME, s->credentials.access_key_id);
  SET(CURLOPT_PASSWORD, s->credentials.secret_access_key);
  SET(CURLOPT_HTTPHEADER, headers);
  SET(CURLOPT_WRITEFUNCTION, on_data);
  SET(CURLOPT_WRITEDATA, e);
  SET(CURLOPT_NOPROGRESS, 0L);
  SET(CURLOPT_XFERINFOFUNCTION, on_progress);
  SET(CURLOPT_XFERINFODATA, e);
  SET(CURLOPT_READFUNCTION, on_upload);
  SET(CURLOPT_READDATA, e);
  SET(CURLOPT_UPLOAD, e->upload.data == NULL ? 0L : 1L);
  SET(CURLOPT_INFILESIZE_LARGE, (curl_off_t)e->upload.size);
  return code;
}

/* True: the transfer succeeded. The caller notices a short file. */
static bool attempt(exchange *e) {
  struct curl_slist *headers = NULL;
  e->answer = (trilha_s3_answer){.to_upload = e->upload.data != NULL, .by_proxy = *e->settings->proxy != '\0'};
  e->uploaded = 0;
  if (e->out != NULL) trilha_buffer_clear(e->out);
  CURLcode code = make_headers(e, &headers) ? set_up(e, headers) : CURLE_OUT_OF_MEMORY;
  if (code == CURLE_OK) code = curl_easy_perform(e->curl);
  curl_easy_getinfo(e->curl, CURLINFO_RESPONSE_CODE, &e->answer.status);
  curl_slist_free_all(headers);
  /* A server may refuse an upload and close the connection before the upload has ended. */
  e->answer.code = e->answer.status >= 300 && code != CURLE_OUT_OF_MEMORY ? CURLE_OK : code;
  return code == CURLE_OK && (e->answer.status / 100 == 2 || e->answer.status == BEYOND_THE_END);
}

/* --- retries ------------------------------------------------------------------------------------------------------ */

/* Half of the pause is random, so that clients which were throttled together do not return together. */
static int64_t pause_ms(const exchange *e, int attempts) {
  uint16_t random = 0;
  curl_off_t asked_s = 0;
  int64_t ms = (int64_t)FIRST_PAUSE_MS << (attempts - 1);
  if (ms > LONGEST_PAUSE_MS) ms = LONGEST_PAUSE_MS;
  if (trilha_random_bytes(&random, sizeof random)) ms -= random % (ms / 2);
  if (curl_easy_getinfo(e->curl, CURLINFO_RETRY_AFTER, &asked_s) != CURLE_OK || asked_s <= ms / 1000) return ms;
  return asked_s < RETRY_FOR_MS / 1000 ? asked_s * 1000 : RETRY_FOR_MS;
}

static trilha_status perform(trilha_archive *a, exchange *e, trilha_error *err) {
  trilha_deadline retry_until = TRILHA_NO_DEADLINE;
  bool renewed = false;
  for (int attempts = 1; !attempt(e); attempts++) {
    if (must_stop(e)) return trilha_archive_stopped(e->object, err);
    const trilha_s3_fault fault = trilha_s3_classify(&e->answer);
    if (fault == TRILHA_S3_CREDENTIALS && !renewed) {
      const trilha_status status = trilha_archive_credentials_renew(a, e->settings, e->object, &renewed, err);
      if (status != TRILHA_OK) return status;
      if (renewed) continue;
    }
    if (attempts == 1) retry_until = trilha_deadline_in_ms(RETRY_FOR_MS);
    const int64_t ms = pause_ms(e, attempts);
    if (fault != TRILHA_S3_TRANSIENT || trilha_deadline_passed(retry_until) ||
        attempts >= (e->answer.code == CURLE_OK ? ANSWERED_ATTEMPTS : UNANSWERED_ATTEMPTS) ||
        trilha_deadline_left_ms(e->object->deadline, ms + 1) <= ms)
      return trilha_s3_explain(&e->answer, e->object, trilha_archive_credentials_have_source(e->settings), err);
    for (const trilha_deadline end = trilha_deadline_in_ms(ms); !trilha_deadline_passed(end) && !must_stop(e);)
      trilha_clock_sleep_ms(trilha_deadline_left_ms(end, STOP_POLL_MS));
  }
  return TRILHA_OK;
}

/* Swaps `curl` with the idle handle. */
static CURL *swap_idle(trilha_archive *a, CURL *curl) {
  pthread_mutex_lock(&a->mutex);
  CURL *idle = a->idle_curl;
  a->idle_curl = curl;
  pthread_mutex_unlock(&a->mutex);
  return idle;
}

static trilha_status transfer(trilha_archive *a, exchange *e, trilha_error *err) {
  if (!trilha_archive_s3_location_valid(e->object->location) || (e->object->query == NULL && !is_key(e->object->file)))
    return trilha_archive_fail(e->object, TRILHA_CORRUPT, "ARCHIVE_DAMAGED", "the catalogue has an invalid key", err);
  trilha_status status = trilha_archive_credentials_get(a, e->settings, e->object, err);
  if (status == TRILHA_OK) status = trilha_curl_load(err);
  if (status != TRILHA_OK) return status;
  e->curl = swap_idle(a, NULL);
  if (e->curl == NULL) e->curl = curl_easy_init();
  status = e->curl != NULL ? perform(a, e, err) : trilha_error_no_memory(err);
  curl_easy_cleanup(status == TRILHA_OK ? swap_idle(a, e->curl) : e->curl);
  return status;
}

static trilha_status request(trilha_archive *a, exchange *e, trilha_error *err) {
  e->archive = a;
  e->settings = trilha_archive_settings_copy(a);
  trilha_status status = e->settings == NULL ? trilha_error_no_memory(err) : transfer(a, e, err);
  trilha_archive_settings_free(e->settings);
  return status;
}

trilha_status trilha_archive_s3_get(trilha_archive *a, const trilha_archive_object *object, trilha_buffer *out,
                                    trilha_error *err) {
  return request(a, &(exchange){.object = object, .out = out}, err);
}

/* A repeated run uploads the same bytes, also to a bucket that refuses to overwrite them. */
static bool is_stored(trilha_archive *a, const trilha_archive_object *object, trilha_text bytes) {
  TRILHA_BUFFER_SCOPED stored = {0};
  trilha_archive_object whole = *object;
  whole.size = (int64_t)bytes.size + 1;
  return trilha_archive_s3_get(a, &whole, &stored, &(trilha_error){0}) == TRILHA_OK &&
         trilha_text_equal(trilha_buffer_text(&stored), bytes);
}

trilha_status trilha_archive_s3_put(trilha_archive *a, const trilha_archive_object *object, trilha_text bytes,
                                    trilha_error *err) {
  enum { PRECONDITION_FAILED = 412, NOT_IMPLEMENTED = 501 };
  exchange e = {.object = object, .upload = bytes};
  trilha_error cause = {0};
  if (request(a, &e, &cause) == TRILHA_OK) return TRILHA_OK;
  if (strcmp(cause.code, "ARCHIVE_DENIED") == 0 && !object->if_absent && is_stored(a, object, bytes)) return TRILHA_OK;
  if (object->if_absent && e.answer.status == PRECONDITION_FAILED)
    return trilha_archive_fail(object, TRILHA_CONFLICT, "ARCHIVE_UNAVAILABLE", "it exists already", err);
  if (!object->if_absent || e.answer.status != NOT_IMPLEMENTED) return trilha_error_copy(err, &cause);
  trilha_archive_object plain = *object; /* for a server without conditional writes */
  plain.if_absent = false;
  return request(a, &(exchange){.object = &plain, .upload = bytes}, err);
}

void trilha_archive_s3_done(trilha_archive *a) {
  if (a->idle_curl != NULL) curl_easy_cleanup(a->idle_curl);
}
