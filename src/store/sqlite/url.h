/* store/sqlite/url: other tools' spellings of a database file. Private header. */
#ifndef TRILHA_STORE_SQLITE_URL_H
#define TRILHA_STORE_SQLITE_URL_H

#include "base/text.h"

/* Appends `url` to `out` as "sqlite:PATH"; text that is no SQLite URL is appended unchanged. Looks at the file system
 * where a spelling has two meanings. USAGE (STORE_URL_INVALID): an unknown parameter. */
trilha_status trilha_sqlite_url_translate(trilha_text url, trilha_buffer *out, trilha_error *err) TRILHA_MUST_USE;

#endif
