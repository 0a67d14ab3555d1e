/* store/postgres/url: a connection string as a list of parameters. Private header. */
#ifndef TRILHA_STORE_POSTGRES_URL_H
#define TRILHA_STORE_POSTGRES_URL_H

#include "postgres_internal.h"

typedef enum trilha_pg_dialect {
  TRILHA_PG_DIALECT_LIBPQ, /* a URL or keyword/value pairs */
  TRILHA_PG_DIALECT_JDBC,
  TRILHA_PG_DIALECT_NPGSQL
} trilha_pg_dialect;

/* Decoded names and values in the order given: name, NUL, value, NUL, and so on. */
typedef struct trilha_pg_pairs {
  trilha_buffer texts;
  trilha_pg_dialect dialect;
} trilha_pg_pairs;

/* USAGE (STORE_URL_INVALID), with the formatted cause. */
trilha_status trilha_pg_url_refuse(trilha_error *err, const char *format, ...) TRILHA_PRINTF(2, 3);

/* url_syntax.c. Splits a URL, libpq's keyword/value pairs or Npgsql's `Key=Value;` list. Needs no libpq. */
trilha_status trilha_pg_url_split(trilha_text url, trilha_pg_pairs *pairs, trilha_error *err) TRILHA_MUST_USE;
/* url_parameters.c. Appends the pairs to `out` under libpq's names. */
trilha_status trilha_pg_url_map(const trilha_pg_pairs *pairs, trilha_buffer *out, bool *ret_pooled,
                                trilha_error *err) TRILHA_MUST_USE;
/* url_trust.c. Appends to a mapped string what makes libpq verify the server against the system's certificates, if the
 * string or the environment asks for that. */
trilha_status trilha_pg_url_add_trust(trilha_pg_dialect dialect, trilha_buffer *conninfo,
                                      trilha_error *err) TRILHA_MUST_USE;
/* url_syntax.c. Adds `host` and `port` lists for "a:5432,[::1],b"; a host without a port gets `port`. */
trilha_status trilha_pg_url_split_hosts(trilha_text hosts, const char *port, trilha_buffer *names, trilha_buffer *ports,
                                        trilha_error *err) TRILHA_MUST_USE;

#endif
