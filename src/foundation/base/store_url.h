/* base/store_url: what every module may need to know about a connection string as people paste it.
 * Thread-safe. */
#ifndef TRILHA_BASE_STORE_URL_H
#define TRILHA_BASE_STORE_URL_H

#include "base/text.h"

typedef enum trilha_store_kind {
  TRILHA_STORE_KIND_UNKNOWN,
  TRILHA_STORE_KIND_SQLITE,
  TRILHA_STORE_KIND_POSTGRES
} trilha_store_kind;

/* Removes what comes along from a .env file or a provider's console: a byte order mark, white space, `export`, `NAME=`,
 * `psql` and enclosing quotes. */
trilha_text trilha_store_url_trim(trilha_text url);
/* The length of the scheme with its colon, a `jdbc:` before it and a `+driver` in it; 0: there is none. */
size_t trilha_store_url_scheme_size(trilha_text trimmed);
trilha_store_kind trilha_store_url_kind(trilha_text url);
/* "sqlite", "postgresql", or "" for an unknown kind. */
const char *trilha_store_url_kind_name(trilha_text url);
/* Reports a string of unknown kind: USAGE (STORE_URL_INVALID). `subject` is, for example, "the store". */
trilha_status trilha_store_url_refuse(trilha_text url, const char *subject, trilha_error *err);
/* The offset just after the first `password=` or a synonym of it; url.size when there is none. */
size_t trilha_store_url_password_at(trilha_text url);

#endif
