/* store/postgres/payloads: the port of payload search. */
#ifndef TRILHA_STORE_POSTGRES_PAYLOADS_H
#define TRILHA_STORE_POSTGRES_PAYLOADS_H

#include "store/search.h"

extern const trilha_search_operations trilha_postgres_search;

trilha_status trilha_pg_payload_index(trilha_store *store, const trilha_search_index_job *job, trilha_error *err);

#endif
