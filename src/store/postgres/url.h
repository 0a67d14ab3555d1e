/* store/postgres/url: from a connection string's parameters to libpq's. Private header. */
#ifndef TRILHA_STORE_POSTGRES_URL_H
#define TRILHA_STORE_POSTGRES_URL_H

#include "base/url_pairs.h"
#include "postgres_internal.h"

/* url_parameters.c. Appends the pairs to `out` under libpq's names. */
trilha_status trilha_pg_url_map(const trilha_url_pairs *pairs, trilha_buffer *out, bool *ret_pooled,
                                trilha_error *err) TRILHA_MUST_USE;
/* url_trust.c. Appends to a mapped string what makes libpq verify the server against the system's certificates, if the
 * string or the environment asks for that. */
trilha_status trilha_pg_url_add_trust(trilha_url_dialect dialect, trilha_buffer *conninfo,
                                      trilha_error *err) TRILHA_MUST_USE;
/* Whether libpq finds a CA's file, given sslrootcert, which may be NULL. */
bool trilha_pg_has_root_file(const char *root);

#endif
