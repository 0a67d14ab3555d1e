/* fetch/connection: libcurl's TLS, proxy and time limits, for every outgoing request. Module header.
 *
 * Only http and https are spoken, no redirect is followed, TLS is 1.2 or later and its certificates are verified, and
 * environment variables that name proxies are ignored. */
#ifndef TRILHA_FETCH_CONNECTION_H
#define TRILHA_FETCH_CONNECTION_H

#include "base/proxy.h"
#include "fetch/late_curl.h"

/* NULL or "" leaves a text unset, and 0 a limit. */
typedef struct trilha_curl_connection {
  bool https_only;
  const char *ca_file;                         /* PEM certificates to trust instead of the system's */
  const char *client_certificate, *client_key; /* PEM files for mutual TLS */
  trilha_proxy proxy;
  int64_t connect_ms, timeout_ms; /* for connecting, and for the whole request */
  int64_t stalled_s;              /* for a transfer that moves no byte */
} trilha_curl_connection;

/* Sets the options on a new or reset handle, also after libcurl has refused one. Returns its first refusal. */
CURLcode trilha_curl_set_up(CURL *curl, const trilha_curl_connection *connection);

#endif
