/* search: finds events by the values in their payloads. Module header. The contract is in
 * trilha/search.h. */
#ifndef TRILHA_SEARCH_SEARCH_H
#define TRILHA_SEARCH_SEARCH_H

#include "registry/registry.h"
#include "store/search.h"

typedef struct trilha_searcher {
  trilha_store *store;
  const trilha_search_operations *database;
  trilha_registry *registry;
  const trilha_keyring *keyring; /* may be NULL */
} trilha_searcher;

/* Fills `result`, which starts as zeros, after OK and after SEARCH_TIMEOUT. */
trilha_status trilha_search_run(const trilha_searcher *searcher, const trilha_search *search,
                                trilha_event_handler visit, void *user, trilha_search_result *result,
                                trilha_error *err) TRILHA_MUST_USE;

#endif
