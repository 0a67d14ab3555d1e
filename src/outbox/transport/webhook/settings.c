/* transport/webhook/settings: checking and copying the options about headers, statuses, the client certificate and the
 * proxy. */
#include <stdlib.h>
#include <strings.h>

#include "access/client_certificate.h"
#include "base/error.h"
#include "transport/webhook/webhook_internal.h"

static bool is_reserved(const trilha_webhook *w, trilha_text name) {
  /* Those that end with a hyphen are prefixes. */
  static const char *const reserved[] = {
      "ce-",    "connection", "content-encoding", "content-length",    "content-type", "expect",  "host",
      "proxy-", "te",         "traceparent",      "transfer-encoding", "upgrade",      "webhook-"};
  for (size_t i = 0; i < sizeof reserved / sizeof reserved[0]; i++) {
    size_t size = strlen(reserved[i]);
    if ((name.size == size || reserved[i][size - 1] == '-') && strncasecmp(name.data, reserved[i], size) == 0)
      return true;
  }
  return w->authorization != NULL && strncasecmp(name.data, "authorization:", name.size + 1) == 0;
}

/* A value may be a secret, so a message names the header by its position or its name only. */
static trilha_status add_header(trilha_webhook *w, const char *line, size_t position, trilha_error *err) {
  static const char token[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&'*+-.^_`|~";
  trilha_text name = {line, line == NULL ? 0 : strspn(line, token)};
  bool valid =
      name.size > 0 && line[name.size] == ':' && line[name.size + 1 + strspn(line + name.size + 1, " ")] != '\0';
  for (const char *at = line; valid && *at != '\0'; at++) valid = *at >= ' ' && *at <= '~';
  if (!valid)
    return trilha_error_set(err, TRILHA_USAGE, "WEBHOOK_HEADER",
                            "extra header %zu must be 'Name: value' on one line of ASCII, with a value", position);
  if (is_reserved(w, name))
    return trilha_error_set(err, TRILHA_USAGE, "WEBHOOK_HEADER",
                            "the header %.*s is set by the webhook itself: remove it", (int)name.size, name.data);
  struct curl_slist *longer = curl_slist_append(w->headers, line);
  if (longer == NULL) return trilha_error_no_memory(err);
  w->headers = longer;
  return TRILHA_OK;
}

static trilha_status take_statuses(trilha_webhook *w, const trilha_webhook_options *s, trilha_error *err) {
  static const unsigned usual[] = {400, 413, 415, 422};
  const unsigned *list = s->permanent_statuses == NULL ? usual : s->permanent_statuses;
  size_t count = s->permanent_statuses == NULL ? sizeof usual / sizeof usual[0] : s->permanent_status_count;
  for (size_t i = 0; i < count; i++) {
    if (list[i] < TRILHA_WEBHOOK_FIRST_FAILURE || list[i] > TRILHA_WEBHOOK_LAST_FAILURE)
      return trilha_error_set(err, TRILHA_USAGE, "WEBHOOK_PERMANENT_STATUS",
                              "%u cannot be a permanent status: use statuses from 300 to 599", list[i]);
    w->permanent[list[i] - TRILHA_WEBHOOK_FIRST_FAILURE] = true;
  }
  return TRILHA_OK;
}

static trilha_status take_certificate(trilha_webhook *w, const trilha_webhook_options *s, trilha_error *err) {
  if (s->client_certificate_file == NULL && s->client_key_file == NULL) return TRILHA_OK;
  if (s->client_certificate_file == NULL)
    return trilha_error_set(err, TRILHA_USAGE, "CLIENT_CERTIFICATE", "a client key is given without its certificate");
  if (strncasecmp(w->url, "https:", strlen("https:")) != 0)
    return trilha_error_set(err, TRILHA_USAGE, "CLIENT_CERTIFICATE", "a client certificate needs an https:// URL");
  w->client_certificate = strdup(s->client_certificate_file);
  w->client_key = strdup(s->client_key_file != NULL ? s->client_key_file : s->client_certificate_file);
  if (w->client_certificate == NULL || w->client_key == NULL) return trilha_error_no_memory(err);
  return trilha_client_certificate_check(w->client_certificate, w->client_key, err);
}

trilha_status trilha_webhook_settings_init(trilha_webhook *w, const trilha_webhook_options *s, trilha_error *err) {
  if (s->header_count > TRILHA_WEBHOOK_EXTRA_HEADERS_MAX || (s->header_count > 0 && s->headers == NULL))
    return trilha_error_set(err, TRILHA_USAGE, "WEBHOOK_HEADER", "give a list of at most %d extra headers",
                            TRILHA_WEBHOOK_EXTRA_HEADERS_MAX);
  w->id_per_revision = s->id_per_revision;
  trilha_status status = take_statuses(w, s, err);
  for (size_t i = 0; status == TRILHA_OK && i < s->header_count; i++) status = add_header(w, s->headers[i], i + 1, err);
  if (status == TRILHA_OK) status = take_certificate(w, s, err);
  return status == TRILHA_OK ? trilha_webhook_proxy_init(&w->proxy, w->url, s, err) : status;
}

void trilha_webhook_settings_done(trilha_webhook *w) {
  for (struct curl_slist *header = w->headers; header != NULL; header = header->next)
    explicit_bzero(header->data, strlen(header->data));
  curl_slist_free_all(w->headers);
  free(w->client_certificate);
  free(w->client_key);
  trilha_webhook_proxy_done(&w->proxy);
}
