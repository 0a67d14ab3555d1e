/* base/url_pairs: a connection string as a list of parameters. Thread-safe. */
#ifndef TRILHA_BASE_URL_PAIRS_H
#define TRILHA_BASE_URL_PAIRS_H

#include "base/error.h"
#include "base/text.h"

typedef enum trilha_url_dialect {
  TRILHA_URL_DIALECT_LIBPQ, /* a URL or keyword/value pairs */
  TRILHA_URL_DIALECT_JDBC,
  TRILHA_URL_DIALECT_DOTNET /* Key=Value; */
} trilha_url_dialect;

/* Decoded names and values in the order given: name, NUL, value, NUL, and so on. */
typedef struct trilha_url_pairs {
  trilha_buffer texts;
  trilha_url_dialect dialect;
} trilha_url_pairs;

typedef struct trilha_url_pair {
  const char *name, *value;
} trilha_url_pair;

/* Splits a PostgreSQL string of any dialect into zeroed pairs. Call trilha_url_pairs_done() after a failure too. */
trilha_status trilha_url_split(trilha_text url, trilha_url_pairs *pairs, trilha_error *err) TRILHA_MUST_USE;
/* The same for a trimmed `Key=Value;` list, whichever database it names. */
trilha_status trilha_url_split_dotnet(trilha_text list, trilha_url_pairs *pairs, trilha_error *err) TRILHA_MUST_USE;
/* Overwrites and frees the texts. */
void trilha_url_pairs_done(trilha_url_pairs *pairs);
/* Advances `pair`, which starts zeroed. False: there are no more. */
bool trilha_url_next_pair(const trilha_url_pairs *pairs, trilha_url_pair *pair);

/* Compares names or values without regard to case, spaces, '_' and '-'. */
bool trilha_url_alike(const char *a, const char *b);
/* `words` ends with NULL. */
bool trilha_url_is_among(const char *word, const char *const *words);
/* Whether the parameter is the login's password. */
bool trilha_url_is_password(const char *name);

/* Adds `host` and `port` lists for "a:5432,[::1],b"; a host without a port gets `port`. */
trilha_status trilha_url_split_hosts(trilha_text hosts, const char *port, trilha_buffer *names, trilha_buffer *ports,
                                     trilha_error *err) TRILHA_MUST_USE;
/* USAGE (STORE_URL_INVALID), with the formatted cause. */
trilha_status trilha_url_refuse(trilha_error *err, const char *format, ...) TRILHA_PRINTF(2, 3);

#endif
