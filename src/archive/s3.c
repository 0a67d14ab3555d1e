/* archive/s3: archive files in an S3-compatible bucket, through libcurl's Signature Version 4.
 *
 * Older libcurl signs a URL as it is written, so keys use only characters that need no escaping. The endpoint comes
 * from the settings alone: a row of the catalogue cannot send a signed request elsewhere. No redirect is followed. */
#include <stdio.h>

#include "archive/archive_internal.h"
#include "fetch/late_curl.h"

enum { ATTEMPTS = 3, RETRY_PAUSE_MS = 100, CONNECT_MS = 10000, STALLED_S = 30, REFUSAL_MAX = 1024 };

typedef struct exchange {
  CURL *curl;
  const trilha_archive_object *object;
  const trilha_archive_settings *settings;
  trilha_text upload; /* absent: GET */
  size_t uploaded;
  trilha_buffer *out;
  char refusal[REFUSAL_MAX]; /* the start of an error's body */
  long status;
} exchange;

static bool is_key(const char *key) {
  static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/";
  return *key != '\0' && *key != '/' && *key != '.' && key[strspn(key, allowed)] == '\0' && strstr(key, "//") == NULL &&
         strstr(key, "/.") == NULL;
}

bool trilha_archive_s3_location_valid(const char *location) {
  return is_key(location + strlen("s3://"));
}

static size_t on_data(char *data, size_t one, size_t size, void *user) {
  exchange *e = user;
  (void)one;
  curl_easy_getinfo(e->curl, CURLINFO_RESPONSE_CODE, &e->status);
  if (e->out == NULL || e->status / 100 != 2) {
    size_t used = strlen(e->refusal), room = sizeof e->refusal - 1 - used;
    memcpy(e->refusal + used, data, size < room ? size : room);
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

static bool add_header(struct curl_slist **headers, const char *name, const char *value) {
  TRILHA_BUFFER_SCOPED line = {0};
  trilha_buffer_add_format(&line, "%s: %s", name, value);
  struct curl_slist *longer = line.failed == TRILHA_OK ? curl_slist_append(*headers, line.data) : NULL;
  if (longer != NULL) *headers = longer;
  return longer != NULL;
}

static bool make_headers(const exchange *e, struct curl_slist **headers) {
  char hash[TRILHA_ARCHIVE_HEX_SIZE], range[64];
  const bool gets = e->upload.data == NULL;
  trilha_archive_hash(gets ? TRILHA_TEXT("") : e->upload, hash);
  snprintf(range, sizeof range, "bytes=%lld-%lld", (long long)e->object->offset,
           (long long)(e->object->offset + e->object->size - 1));
  return add_header(headers, "x-amz-content-sha256", hash) && (!gets || add_header(headers, "Range", range)) &&
         (*e->settings->session_token == '\0' ||
          add_header(headers, "x-amz-security-token", e->settings->session_token));
}

#define SET(option, value) (code = code == CURLE_OK ? curl_easy_setopt(e->curl, option, value) : code)

/* Sets every option each time, because the handle is reused. */
static CURLcode set_up(exchange *e, struct curl_slist *headers) {
  const trilha_archive_settings *s = e->settings;
  const char *region = *s->region == '\0' ? "us-east-1" : s->region;
  char amazon[128], url[2048], signature[128];
  snprintf(amazon, sizeof amazon, "https://s3.%s.amazonaws.com", region);
  snprintf(url, sizeof url, "%s/%s/%s", *s->endpoint == '\0' ? amazon : s->endpoint,
           e->object->location + strlen("s3://"), e->object->file);
  snprintf(signature, sizeof signature, "aws:amz:%s:s3", region);
  CURLcode code = CURLE_OK;
  SET(CURLOPT_URL, url);
  SET(CURLOPT_PROTOCOLS_STR, "http,https");
  SET(CURLOPT_PROXY, "");
  SET(CURLOPT_NOSIGNAL, 1L);
  SET(CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
  if (*s->ca_file != '\0') SET(CURLOPT_CAINFO, s->ca_file);
  if (*s->ca_file != '\0') SET(CURLOPT_CAPATH, NULL);
  SET(CURLOPT_AWS_SIGV4, signature);
  SET(CURLOPT_USERNAME, s->access_key_id);
  SET(CURLOPT_PASSWORD, s->secret_access_key);
  SET(CURLOPT_HTTPHEADER, headers);
  SET(CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
  SET(CURLOPT_TIMEOUT_MS, (long)trilha_deadline_left_ms(e->object->deadline, TRILHA_ARCHIVE_TRANSFER_MS) + 1);
  SET(CURLOPT_LOW_SPEED_LIMIT, 1L);
  SET(CURLOPT_LOW_SPEED_TIME, (long)STALLED_S);
  SET(CURLOPT_WRITEFUNCTION, on_data);
  SET(CURLOPT_WRITEDATA, e);
  SET(CURLOPT_READFUNCTION, on_upload);
  SET(CURLOPT_READDATA, e);
  SET(CURLOPT_UPLOAD, e->upload.data == NULL ? 0L : 1L);
  SET(CURLOPT_INFILESIZE_LARGE, (curl_off_t)e->upload.size);
  return code;
}

static CURLcode perform(exchange *e, struct curl_slist *headers) {
  for (int attempt = 1;; attempt++) {
    memset(e->refusal, 0, sizeof e->refusal);
    e->uploaded = 0;
    if (e->out != NULL) trilha_buffer_clear(e->out);
    CURLcode code = set_up(e, headers);
    if (code == CURLE_OK) code = curl_easy_perform(e->curl);
    curl_easy_getinfo(e->curl, CURLINFO_RESPONSE_CODE, &e->status);
    const bool transient = code != CURLE_OK || e->status >= 500 || e->status == 429;
    if (!transient || attempt == ATTEMPTS || trilha_deadline_passed(e->object->deadline)) return code;
    trilha_clock_sleep_ms((int64_t)RETRY_PAUSE_MS * attempt);
  }
}

static trilha_status explain(const exchange *e, CURLcode code, trilha_error *err) {
  enum { FORBIDDEN = 403, NOT_FOUND = 404, BEYOND_THE_END = 416 };
  char what[256], name[64] = "";
  if (code == CURLE_OUT_OF_MEMORY) return trilha_error_no_memory(err);
  if (code != CURLE_OK) {
    snprintf(what, sizeof what, "the transfer failed (%s); check archive.s3.endpoint", curl_easy_strerror(code));
    return trilha_archive_fail(e->object, TRILHA_UNAVAILABLE, "ARCHIVE_UNAVAILABLE", what, err);
  }
  if (e->status / 100 == 2 || e->status == BEYOND_THE_END) return TRILHA_OK; /* the caller notices a short file */
  const char *element = strstr(e->refusal, "<Code>");
  if (element != NULL && sscanf(element, "<Code>%63[A-Za-z0-9]", name) != 1) *name = '\0';
  const bool missing = e->status == NOT_FOUND && e->upload.data == NULL;
  snprintf(what, sizeof what, "the server answered %ld %s; %s", e->status, name,
           missing                  ? "put the file back, or set archive.to to where the archive is now"
           : e->status == NOT_FOUND ? "create the bucket first"
           : e->status == FORBIDDEN ? "check the credentials in archive.s3, and their rights on the bucket"
                                    : "check archive.s3.endpoint and archive.s3.region, and the server");
  if (missing) return trilha_archive_fail(e->object, TRILHA_CORRUPT, "ARCHIVE_MISSING", what, err);
  if (e->status == FORBIDDEN) return trilha_archive_fail(e->object, TRILHA_DENIED, "ARCHIVE_DENIED", what, err);
  return trilha_archive_fail(e->object, TRILHA_UNAVAILABLE, "ARCHIVE_UNAVAILABLE", what, err);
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
  if (*e->settings->access_key_id == '\0' || *e->settings->secret_access_key == '\0')
    return trilha_archive_fail(e->object, TRILHA_DENIED, "ARCHIVE_DENIED",
                               "no credentials; set archive.s3.access_key_id and secret_access_key in trilha.yaml, "
                               "call trilha_archive_configure(), or give Node's openBus() the option `archive`",
                               err);
  if (!trilha_archive_s3_location_valid(e->object->location) || !is_key(e->object->file))
    return trilha_archive_fail(e->object, TRILHA_CORRUPT, "ARCHIVE_DAMAGED", "the catalogue has an invalid key", err);
  trilha_status status = trilha_curl_load(err);
  if (status != TRILHA_OK) return status;
  struct curl_slist *headers = NULL;
  e->curl = swap_idle(a, NULL);
  if (e->curl == NULL) e->curl = curl_easy_init();
  status =
      e->curl != NULL && make_headers(e, &headers) ? explain(e, perform(e, headers), err) : trilha_error_no_memory(err);
  curl_easy_cleanup(status == TRILHA_OK ? swap_idle(a, e->curl) : e->curl);
  curl_slist_free_all(headers);
  return status;
}

static trilha_status request(trilha_archive *a, exchange e, trilha_error *err) {
  trilha_archive_settings *settings = trilha_archive_settings_copy(a);
  e.settings = settings;
  trilha_status status = settings == NULL ? trilha_error_no_memory(err) : transfer(a, &e, err);
  trilha_archive_settings_free(settings);
  return status;
}

trilha_status trilha_archive_s3_get(trilha_archive *a, const trilha_archive_object *object, trilha_buffer *out,
                                    trilha_error *err) {
  return request(a, (exchange){.object = object, .out = out}, err);
}

trilha_status trilha_archive_s3_put(trilha_archive *a, const trilha_archive_object *object, trilha_text bytes,
                                    trilha_error *err) {
  return request(a, (exchange){.object = object, .upload = bytes}, err);
}

void trilha_archive_s3_done(trilha_archive *a) {
  if (a->idle_curl != NULL) curl_easy_cleanup(a->idle_curl);
}
