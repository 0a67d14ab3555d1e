/* store/sqlite/payloads: the port of payload search. */
#ifndef TRILHA_STORE_SQLITE_PAYLOADS_H
#define TRILHA_STORE_SQLITE_PAYLOADS_H

#include "store/search.h"

extern const trilha_search_operations trilha_sqlite_search;

#endif
