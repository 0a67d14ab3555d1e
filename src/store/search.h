/* store/search: what a payload search needs of a database. Module header. */
#ifndef TRILHA_STORE_SEARCH_H
#define TRILHA_STORE_SEARCH_H

#include "store/operator.h"
#include "trilha/search.h"

/* One step of a search: the first matches in a range of sequence numbers. */
typedef struct trilha_scan {
  trilha_event_filter filter; /* both sequence numbers are set; times are multiples of 1/100 s */
  trilha_text tenant_id, aggregate_type, aggregate_key;
  bool descends;
  bool by_index; /* reads the payload index instead of the range's rows */
  /* The conditions on the payload in two equivalent forms: an SQL/JSON path predicate, and a function. */
  trilha_text predicate;
  trilha_status (*matches)(void *user, trilha_text payload, bool *ret_matches, trilha_error *err);
  void *user;
  trilha_deadline deadline;
  size_t limit;           /* at least 1 */
  trilha_event_key *keys; /* has room for `limit` */
  size_t count;           /* of the keys found */
} trilha_scan;

typedef struct trilha_search_operations {
  /* Narrows the scan's range to the first and last event in it, archived or not; to 1..0 when there is none. */
  trilha_status (*narrow)(trilha_store *store, trilha_scan *scan, trilha_search_index *ret_index, trilha_error *err);
  /* Appends the keys of the matching rows in the database. */
  trilha_status (*scan)(trilha_store *store, trilha_scan *scan, trilha_error *err);
  /* Writes the row unless its user already has `limit` rows of that action from the last minute. */
  trilha_status (*audit_within_limit)(trilha_store *store, const trilha_audit_row *row, int64_t limit,
                                      bool *ret_written, trilha_error *err);
  /* As trilha_log_index(). */
  trilha_status (*index)(trilha_store *store, const trilha_search_index_job *job, trilha_error *err);
} trilha_search_operations;

#endif
