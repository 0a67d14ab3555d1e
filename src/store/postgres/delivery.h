/* store/postgres/delivery: the port of delivery (store/delivery.h). Room: store/postgres, inside. */
#ifndef TRILHA_STORE_POSTGRES_DELIVERY_H
#define TRILHA_STORE_POSTGRES_DELIVERY_H

#include "postgres_internal.h"
#include "store/delivery.h"

extern const trilha_delivery_operations trilha_postgres_delivery;

/* One statement in a write transaction of its own: one round trip; ret_result is its answer, the caller's. */
trilha_status trilha_pg_write_one(trilha_pg_store *s, const char *sql, const trilha_pg_parameters *p,
                                  trilha_deadline deadline, PGresult **ret_result, trilha_error *err) TRILHA_MUST_USE;
/* One transaction; the result is that of step `with_rows`. */
trilha_status trilha_pg_write_steps(trilha_pg_store *s, const trilha_pg_step *given, size_t count, size_t with_rows,
                                    trilha_deadline deadline, PGresult **ret_result, trilha_error *err) TRILHA_MUST_USE;
/* The same on a connection that the caller has taken. */
trilha_status trilha_pg_write_on(trilha_pg_store *s, trilha_pg_connection *c, const trilha_pg_step *given, size_t count,
                                 size_t with_rows, trilha_deadline deadline, PGresult **ret_result, trilha_error *err);
static inline trilha_status trilha_pg_write_step(trilha_pg_store *s, const trilha_pg_step *step,
                                                 trilha_deadline deadline, PGresult **ret_result, trilha_error *err) {
  return trilha_pg_write_steps(s, step, 1, 0, deadline, ret_result, err);
}
/* entity, entity_id, change type, action, user, metadata; all NULL when audit is. */
void trilha_pg_add_audit_row(trilha_pg_parameters *p, const trilha_audit_row *audit);
trilha_status trilha_pg_lease_lost(trilha_error *err);

/* anchors.c */
/* Asks whether the log has the marked event; the answer is read with that of the query events_last. */
trilha_pg_step trilha_pg_mark_query(trilha_pg_parameters *p, const trilha_log_mark *mark);
trilha_status trilha_pg_mark_answer(trilha_pg_store *s, const PGresult *has_mark, const PGresult *last,
                                    trilha_log_mark *mark, trilha_error *err);
trilha_status trilha_pg_log_verify(trilha_store *store, trilha_log_mark *mark, trilha_deadline deadline,
                                   trilha_error *err);
trilha_status trilha_pg_cursor_set(trilha_store *store, trilha_text colonia, const trilha_cursor *cursor,
                                   bool is_rewind, const trilha_audit_row *audit, trilha_deadline deadline,
                                   bool *ret_found, trilha_error *err);
trilha_status trilha_pg_lease_begin(trilha_store *store, const trilha_lease *lease, trilha_deadline deadline,
                                    trilha_lease_history *ret_history, trilha_error *err);
trilha_status trilha_pg_lease_record_attempt(trilha_store *store, const trilha_lease *lease, int64_t sequence_number,
                                             int64_t attempt, trilha_deadline deadline, trilha_error *err);

/* cursors.c */
/* Colony, group and token. */
void trilha_pg_add_lease(trilha_pg_parameters *p, const trilha_lease *lease);
trilha_status trilha_pg_cursors_prepare(trilha_store *store, trilha_text colonia, trilha_deadline deadline,
                                        trilha_error *err);
trilha_status trilha_pg_cursors_read(trilha_store *store, trilha_text colonia, trilha_cursor *cursors, size_t count,
                                     trilha_deadline deadline, trilha_error *err);
trilha_status trilha_pg_cursors_seed(trilha_store *store, const trilha_lease *lease, const trilha_cursor *cursors,
                                     size_t count, const trilha_audit_row *audit, trilha_deadline deadline,
                                     trilha_error *err);
trilha_status trilha_pg_cursors_advance(trilha_store *store, const trilha_lease *lease, const trilha_cursor *cursors,
                                        size_t count, const unsigned char (*resolved_event_ids)[16],
                                        size_t resolved_count, trilha_deadline deadline, trilha_error *err);
/* A statement under a token. It answers one boolean: false is CONFLICT LEASE_LOST. */
trilha_status trilha_pg_write_under_token(trilha_store *store, const char *sql, const trilha_pg_parameters *parameters,
                                          trilha_deadline deadline, trilha_error *err);
/* The same inside the transaction that is open on a connection of the caller's (PGconn *). */
trilha_status trilha_pg_take_part(void *connection, const char *sql, trilha_pg_parameters *parameters,
                                  trilha_error *err);
trilha_status trilha_pg_cursor_step(trilha_store *store, const trilha_lease *lease, const trilha_cursor_step *step,
                                    trilha_deadline deadline, trilha_error *err);
trilha_status trilha_pg_event_finish_in(trilha_store *store, void *connection, const trilha_lease *lease,
                                        const trilha_finish *finish, trilha_error *err);
trilha_status trilha_pg_cursors_advance_in(trilha_store *store, void *connection, const trilha_lease *lease,
                                           const trilha_cursor *cursors, size_t count,
                                           const unsigned char (*resolved_event_ids)[16], size_t resolved_count,
                                           trilha_error *err);
trilha_status trilha_pg_events_due(trilha_store *store, trilha_text colonia, const trilha_cursor *cursors, size_t count,
                                   trilha_log_mark *mark, int64_t limit, trilha_deadline deadline,
                                   trilha_due_visit visit, void *user, int64_t *ret_scanned_to, trilha_error *err);
trilha_status trilha_pg_consumers_list(trilha_store *store, trilha_text colonia, trilha_deadline deadline,
                                       trilha_consumer_visit visit, void *user, trilha_error *err);

#endif
