/* base/url_origin: the part of an HTTP URL that may be shown. Its user, path and query can hold a token. Thread-safe.
 */
#ifndef TRILHA_BASE_URL_ORIGIN_H
#define TRILHA_BASE_URL_ORIGIN_H

#include "base/text.h"

/* Adds the scheme, host and port, or "****" if the text does not show where they end. */
void trilha_url_add_origin(trilha_buffer *out, trilha_text url);
/* Overwrites with '*' each copy of the URL's path or query in a server's answer. `is_cut`: the answer goes on after
 * `size`, so its last bytes may be the beginning of one. */
void trilha_url_mask(const char *url, char *answer, size_t size, bool is_cut);

#endif
