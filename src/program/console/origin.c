/* console/origin: where a request comes from and goes to: the guards against DNS rebinding and cross-site requests. */
#include <strings.h>

#include "console/console_internal.h"

static bool is_folded(trilha_text text, const char *name) {
  return text.size == strlen(name) && strncasecmp(text.data, name, text.size) == 0;
}

static bool take_prefix(trilha_text *text, const char *prefix) {
  size_t size = strlen(prefix);
  if (text->size < size || memcmp(text->data, prefix, size) != 0) return false;
  *text = (trilha_text){text->data + size, text->size - size};
  return true;
}

bool trilha_console_is_loopback(trilha_text authority) {
  size_t size = authority.size;
  while (size > 0 && authority.data[size - 1] >= '0' && authority.data[size - 1] <= '9') size--;
  if (size > 0 && authority.data[size - 1] == ':') authority.size = size - 1;
  return is_folded(authority, "127.0.0.1") || is_folded(authority, "localhost") || is_folded(authority, "[::1]");
}

bool trilha_console_url_is_safe(trilha_text url) {
  for (size_t i = 0; i < url.size; i++)
    if ((unsigned char)url.data[i] <= ' ' || (unsigned char)url.data[i] > '~') return false;
  if (take_prefix(&url, "https://")) return url.size > 0;
  if (!take_prefix(&url, "http://")) return false;
  const char *slash = trilha_text_find(url, '/');
  return trilha_console_is_loopback((trilha_text){url.data, slash == NULL ? url.size : (size_t)(slash - url.data)});
}

/* A local console takes any port, so that it works through an SSH tunnel. */
bool trilha_console_host_fits(const trilha_console *console, const trilha_http_request *request) {
  trilha_text host = trilha_http_header_value(request, "Host");
  if (console->local) return trilha_console_is_loopback(host);
  return is_folded(host, strstr(console->origin, "://") + strlen("://"));
}

/* SameSite alone does not keep out a sibling subdomain, or another port of localhost. */
bool trilha_console_is_same_origin(const trilha_console *console, const trilha_http_request *request) {
  trilha_text site = trilha_http_header_value(request, "Sec-Fetch-Site");
  trilha_text origin = trilha_http_header_value(request, "Origin");
  if (site.data != NULL && !trilha_text_is(site, "same-origin") && !trilha_text_is(site, "none")) return false;
  if (origin.data == NULL) return trilha_text_is(request->method, "GET") || trilha_text_is(request->method, "HEAD");
  if (!console->local) return is_folded(origin, console->origin);
  return take_prefix(&origin, "http://") && trilha_text_equal(origin, trilha_http_header_value(request, "Host"));
}
