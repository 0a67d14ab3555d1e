/* fetch/connection: see connection.h. */
#include "fetch/connection.h"

#include "trilha/version.h"

#define SET(option, value) (code = first_refusal(code, curl_easy_setopt(curl, option, value)))

static CURLcode first_refusal(CURLcode earlier, CURLcode code) {
  return earlier != CURLE_OK ? earlier : code;
}

static bool is_set(const char *text) {
  return text != NULL && *text != '\0';
}

CURLcode trilha_curl_set_up(CURL *curl, const trilha_curl_connection *c) {
  CURLcode code = CURLE_OK;
  SET(CURLOPT_NOSIGNAL, 1L);
  SET(CURLOPT_USERAGENT, "trilha/" TRILHA_VERSION);
  SET(CURLOPT_PROTOCOLS_STR, c->https_only ? "https" : "http,https");
  SET(CURLOPT_FOLLOWLOCATION, 0L);
  SET(CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
  SET(CURLOPT_SSL_VERIFYPEER, 1L);
  SET(CURLOPT_SSL_VERIFYHOST, 2L);
  if (is_set(c->ca_file)) {
    SET(CURLOPT_CAINFO, c->ca_file);
    SET(CURLOPT_CAPATH, NULL); /* or the system's folder is searched too */
  }
  if (is_set(c->client_certificate)) {
    SET(CURLOPT_SSLCERT, c->client_certificate);
    SET(CURLOPT_SSLKEY, c->client_key);
    SET(CURLOPT_KEYPASSWD, ""); /* or OpenSSL would prompt */
  }
  SET(CURLOPT_PROXY, is_set(c->proxy.url) ? c->proxy.url : ""); /* with "" libcurl does not read https_proxy */
  SET(CURLOPT_NOPROXY, "");                                     /* nor no_proxy */
  if (is_set(c->proxy.ca_file)) {
    SET(CURLOPT_PROXY_CAINFO, c->proxy.ca_file);
    SET(CURLOPT_PROXY_CAPATH, NULL);
  }
  SET(CURLOPT_CONNECTTIMEOUT_MS, (long)c->connect_ms);
  SET(CURLOPT_TIMEOUT_MS, (long)c->timeout_ms);
  SET(CURLOPT_LOW_SPEED_LIMIT, c->stalled_s > 0 ? 1L : 0L);
  SET(CURLOPT_LOW_SPEED_TIME, (long)c->stalled_s);
  return code;
}
