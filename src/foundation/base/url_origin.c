/* base/url_origin: the part of an HTTP URL that may be shown. */
#include "base/url_origin.h"

static size_t find_any(trilha_text text, size_t from, const char *bytes) {
  while (from < text.size && strchr(bytes, text.data[from]) == NULL) from++;
  return from;
}

/* A password with a '/' makes "user:pass" look like a host and its port. */
static bool may_be_login(trilha_text url, size_t from, size_t end) {
  const size_t colon = find_any(url, from, ":[");
  if (colon >= end || url.data[colon] == '[') return false;
  for (size_t at = colon + 1; at < end; at++)
    if (url.data[at] < '0' || url.data[at] > '9') return true;
  return false;
}

void trilha_url_add_origin(trilha_buffer *out, trilha_text url) {
  const size_t colon = find_any(url, 0, ":/?#@"), authority = colon + strlen("://");
  const size_t end = find_any(url, authority, "/?#\\");
  if (authority > url.size || memcmp(url.data + colon, "://", 3) != 0) {
    if (url.size > 0) trilha_buffer_add_string(out, "****");
    return;
  }
  size_t host = end;
  while (host > authority && url.data[host - 1] != '@') host--;
  trilha_buffer_append(out, url.data, authority);
  if (host == authority && may_be_login(url, authority, end))
    trilha_buffer_add_string(out, "****");
  else
    trilha_buffer_append(out, url.data + host, end - host);
}

static void mask(trilha_text secret, char *answer, size_t size, bool is_cut) {
  for (size_t at = 0; secret.size > 0 && at < size; at++) {
    const size_t compared = secret.size < size - at ? secret.size : size - at;
    if ((compared == secret.size || is_cut) && memcmp(answer + at, secret.data, compared) == 0)
      memset(answer + at, '*', compared);
  }
}

void trilha_url_mask(const char *url, char *answer, size_t size, bool is_cut) {
  const char *authority = strstr(url, "://");
  const char *path = authority == NULL ? NULL : strpbrk(authority + strlen("://"), "/?");
  if (path == NULL) return;
  const size_t path_size = strcspn(path, "?");
  if (path_size > 1) mask((trilha_text){path, path_size}, answer, size, is_cut);
  /* Each parameter by itself, because an HTML page escapes the '&' between them. */
  for (const char *at = path + path_size; *at != '\0';) {
    const trilha_text parameter = {at + 1, strcspn(at + 1, "&")};
    mask(parameter, answer, size, is_cut);
    at = parameter.data + parameter.size;
  }
}
