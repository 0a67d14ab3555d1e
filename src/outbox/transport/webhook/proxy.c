/* transport/webhook/proxy: sending through an HTTP proxy while the address guard holds.
 *
 * Behind a proxy the only socket goes to the proxy, so the guard cannot check the receiver when the socket opens. A
 * request therefore starts with a lookup: a direct transfer in which every socket is refused and the offered addresses
 * are recorded. That uses libcurl's resolver, which does not block the thread. The proxy is then asked for a tunnel to
 * a checked address, never to the name, so a second DNS answer changes nothing. TLS and Host still use the name.
 *
 * Only the webhook's thread calls these, except init and done. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/error.h"
#include "transport/webhook/webhook_internal.h"

enum { LOOKUP_VALID_MS = 60000 /* as long as libcurl keeps a DNS answer */ };

/* The caller's, freed with curl_free(); NULL when the URL is invalid or lacks the part. */
static char *part_of(const char *text, CURLUPart part) {
  CURLU *url = curl_url();
  char *value = NULL;
  if (url != NULL && curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK) curl_url_get(url, part, &value, 0);
  curl_url_cleanup(url);
  return value;
}

/* An address in any spelling, or a localhost name: the guard can check these without DNS. */
static bool needs_no_dns(char *host) {
  static const char local[] = "localhost";
  struct in_addr unused;
  size_t size = strlen(host), length = sizeof local - 1;
  if (size > 0 && host[size - 1] == '.') host[--size] = '\0';
  if (host[0] == '[' || inet_aton(host, &unused) != 0) return true;
  return size >= length && strcasecmp(host + size - length, local) == 0 &&
         (size == length || host[size - length - 1] == '.');
}

static bool passes(const trilha_webhook_guard *guard, char *host) {
  struct sockaddr_in four = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
  if (!needs_no_dns(host)) return true;
  if (host[0] == '[') {
    host[strcspn(host, "%]")] = '\0';
    return inet_pton(AF_INET6, host + 1, &six.sin6_addr) != 1 ||
           trilha_webhook_guard_passes(guard, (struct sockaddr *)&six);
  }
  struct in_addr literal;
  const bool is_localhost = inet_aton(host, &literal) == 0;
  if (!is_localhost) four.sin_addr = literal;
  return trilha_webhook_guard_passes(guard, (struct sockaddr *)&four) ||
         (is_localhost && trilha_webhook_guard_passes(guard, (struct sockaddr *)&six));
}

trilha_status trilha_webhook_check_address(const trilha_webhook *webhook, trilha_error *error) {
  if (webhook == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "the webhook must not be NULL");
  char *host = part_of(webhook->url, CURLUPART_HOST);
  const bool allowed = host == NULL || passes(&webhook->guard, host);
  curl_free(host);
  if (allowed) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "WEBHOOK_ADDRESS",
                          "the URL names a loopback, private or other special address: add it to the allowed networks "
                          "(--allow-network, or the setting allow_networks) if that is intended");
}

trilha_status trilha_webhook_proxy_init(trilha_webhook_proxy *proxy, const char *receiver_url,
                                        const trilha_webhook_options *settings, trilha_error *err) {
  if (settings->proxy == NULL && (settings->proxy_ca_file != NULL || settings->proxy_resolves))
    return trilha_error_set(err, TRILHA_USAGE, "WEBHOOK_PROXY", "a proxy setting is given without the proxy's URL");
  if (settings->proxy == NULL) return TRILHA_OK;
  char *scheme = part_of(settings->proxy, CURLUPART_SCHEME), *host = part_of(receiver_url, CURLUPART_HOST);
  bool valid = scheme != NULL && (strcmp(scheme, "http") == 0 || strcmp(scheme, "https") == 0);
  proxy->pins = !settings->proxy_resolves || host == NULL || needs_no_dns(host);
  curl_free(scheme);
  curl_free(host);
  if (!valid) /* not repeated: it may hold a password */
    return trilha_error_set(err, TRILHA_USAGE, "WEBHOOK_PROXY",
                            "the proxy must be an http:// or https:// URL, such as http://proxy.example:3128; "
                            "percent-encode special characters in its password");
  proxy->url = strdup(settings->proxy);
  if (settings->proxy_ca_file != NULL) proxy->ca_file = strdup(settings->proxy_ca_file);
  bool copied = proxy->url != NULL && (settings->proxy_ca_file == NULL || proxy->ca_file != NULL);
  return copied ? TRILHA_OK : trilha_error_no_memory(err);
}

void trilha_webhook_proxy_done(trilha_webhook_proxy *proxy) {
  if (proxy->url != NULL) explicit_bzero(proxy->url, strlen(proxy->url));
  free(proxy->url);
  free(proxy->ca_file);
}

static void use_proxy(trilha_webhook_request *r) {
  const trilha_webhook_proxy *proxy = &r->webhook->proxy;
  trilha_webhook_handle *h = r->handle;
  r->route = TRILHA_WEBHOOK_PROXIED;
  curl_easy_setopt(h->easy, CURLOPT_PROXY, proxy->url);
  curl_easy_setopt(h->easy, CURLOPT_FRESH_CONNECT, 0L);
  if (!proxy->pins) return;
  char address[TRILHA_ADDRESS_SIZE];
  r->turn = proxy->turn;
  trilha_address_format(&proxy->checked.list[r->turn % proxy->checked.count], address);
  bool six = strchr(address, ':') != NULL;
  snprintf(h->connect_to, sizeof h->connect_to, "::%s%s%s:", six ? "[" : "", address, six ? "]" : "");
  h->connect_to_list = (struct curl_slist){.data = h->connect_to};
  curl_easy_setopt(h->easy, CURLOPT_CONNECT_TO, &h->connect_to_list);
  curl_easy_setopt(h->easy, CURLOPT_HTTPPROXYTUNNEL, 1L);
}

void trilha_webhook_proxy_route(trilha_webhook_request *r) {
  const trilha_webhook_proxy *proxy = &r->webhook->proxy;
  if (proxy->url == NULL) return;
  if (!proxy->pins || (proxy->checked.count > 0 && !trilha_deadline_passed(proxy->checked_until))) {
    use_proxy(r);
    return;
  }
  r->route = TRILHA_WEBHOOK_LOOKUP;
  r->deadline = trilha_deadline_in_ms(r->envelope->timeout_ms);
  r->handle->found.count = 0;
  curl_easy_setopt(r->handle->easy, CURLOPT_PROXY, "");
  curl_easy_setopt(r->handle->easy, CURLOPT_CONNECT_TO, NULL);
  curl_easy_setopt(r->handle->easy, CURLOPT_HTTPPROXYTUNNEL, 0L);
  curl_easy_setopt(r->handle->easy, CURLOPT_FRESH_CONNECT, 1L);
}

/* IPv4 goes first, because more proxies can reach it. */
void trilha_webhook_proxy_found(trilha_webhook_request *r, const struct sockaddr *address) {
  trilha_webhook_addresses *found = &r->handle->found;
  trilha_address one;
  if (!trilha_webhook_address_of(address, &one)) return;
  size_t at = address->sa_family == AF_INET ? 0 : found->count;
  if (at == TRILHA_WEBHOOK_ADDRESSES_MAX) return;
  if (found->count < TRILHA_WEBHOOK_ADDRESSES_MAX) found->count++;
  memmove(&found->list[at + 1], &found->list[at], (found->count - 1 - at) * sizeof one);
  found->list[at] = one;
}

bool trilha_webhook_proxy_continue(trilha_webhook_request *r) {
  trilha_webhook_proxy *proxy = &r->webhook->proxy;
  if (r->route != TRILHA_WEBHOOK_LOOKUP || r->handle->found.count == 0) return false;
  proxy->checked = r->handle->found;
  proxy->checked_until = trilha_deadline_in_ms(LOOKUP_VALID_MS);
  r->address_refused = false; /* some of the name's addresses may have been */
  r->reason[0] = '\0';
  int64_t left_ms = trilha_deadline_left_ms(r->deadline, r->envelope->timeout_ms);
  curl_easy_setopt(r->handle->easy, CURLOPT_TIMEOUT_MS, left_ms > 0 ? (long)left_ms : 1L);
  use_proxy(r);
  return true;
}

bool trilha_webhook_proxy_failed(trilha_webhook_request *r, CURLcode ended, long answer, trilha_error *err) {
  enum { PROXY_AUTHENTICATION_REQUIRED = 407 };
  trilha_webhook_proxy *proxy = &r->webhook->proxy;
  long tunnel = 0;
  if (r->route == TRILHA_WEBHOOK_LOOKUP && ended == CURLE_COULDNT_RESOLVE_HOST) {
    trilha_error_set(err, TRILHA_UNAVAILABLE, "WEBHOOK_FAILED",
                     "the receiver's name does not resolve here, so its address cannot be checked; if only the proxy "
                     "can resolve it, use --proxy-resolves");
    return true;
  }
  if (r->route != TRILHA_WEBHOOK_PROXIED) return false;
  curl_easy_getinfo(r->handle->easy, CURLINFO_HTTP_CONNECTCODE, &tunnel);
  curl_off_t ready_us = 0;
  curl_easy_getinfo(r->handle->easy, CURLINFO_PRETRANSFER_TIME_T, &ready_us);
  if (ended != CURLE_OK && ready_us == 0 && r->turn == proxy->turn) proxy->turn++; /* try the name's next address */
  long refusal = tunnel >= 300 ? tunnel : answer == PROXY_AUTHENTICATION_REQUIRED ? answer : 0;
  if (refusal == PROXY_AUTHENTICATION_REQUIRED)
    trilha_error_set(err, TRILHA_UNAVAILABLE, "WEBHOOK_PROXY",
                     "the proxy answered 407: it needs a valid user and password in its URL");
  else if (refusal != 0)
    trilha_error_set(
        err, TRILHA_UNAVAILABLE, "WEBHOOK_PROXY", "the proxy answered %ld to CONNECT%s", refusal,
        refusal == 403 && proxy->pins ? "; if it allows names but not addresses, use --proxy-resolves" : "");
  else if (ended == CURLE_COULDNT_RESOLVE_PROXY || ended == CURLE_COULDNT_CONNECT)
    trilha_error_set(err, TRILHA_UNAVAILABLE, "WEBHOOK_PROXY", "the proxy is unreachable: %s",
                     curl_easy_strerror(ended));
  else
    return false;
  return true;
}
