/* base/proxy: which outgoing requests go through the configured HTTP proxy. Thread-safe. */
#ifndef TRILHA_BASE_PROXY_H
#define TRILHA_BASE_PROXY_H

#include <stdbool.h>

/* Borrowed texts. A NULL url means a direct connection. */
typedef struct trilha_proxy {
  const char *url, *ca_file;
} trilha_proxy;

/* Whether the host of `url` is in `list`: names or addresses between commas or spaces. A name also covers its
 * subdomains, with or without a leading "." or "*.", and "*" covers every host. Either text may be NULL. */
bool trilha_proxy_excepts(const char *list, const char *url);

#endif
