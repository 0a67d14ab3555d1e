/* store/subjects: the statements on subject keys and on grants to open sealed fields.
 *
 * The rules are in src/log/seal, and the SQL in each store's queries/subjects.sql. Every parameter is a text.
 * A key row is subject_id, key_id, kid, wrapped, created_at, erased_at. A batch is a JSON array of
 * [subject_id, key_id, kid, wrapped]. */
#ifndef TRILHA_STORE_SUBJECTS_H
#define TRILHA_STORE_SUBJECTS_H

/* X(name, access); see store/operator.h. */
/* clang-format off */
#define TRILHA_SUBJECT_STATEMENTS(X) \
  X(keys_of_subject, false) /* subject_id: key rows */ \
  X(keys_of_subjects, false) /* JSON array of [subject_id]: key rows */ \
  X(keys_state, false) /* subject_id, key_id: erasure epoch, that key's key_id or NULL, the state 'ledger_keys' */ \
  X(keys_stale, false) /* kid, after subject_id, limit: live key rows wrapped by another root key, in order */ \
  X(keys_count, false) /* kid (NULL: erased), count; without the index key */ \
  X(keys_erased, false) /* after subject_id, after key_id, limit: erased key rows, in order */ \
  X(keys_begin_current, false) /* a row if the first key may have the current format */ \
  X(keys_logged, false) /* a row if the server may log the parameters of statements */ \
  X(keys_insert, TRILHA_WRITES_KEYS) /* batch: the key rows of its subjects; a given key is stored if none was live */ \
  X(keys_rewrap, TRILHA_WRITES_KEYS) /* batch; replaces kid and wrapped, except in erased rows */ \
  /* JSON array of [subject_id, key_id, erased_at], new epoch, keep. Unless `keep` is NULL the keys move to the resealed \
   * values; if it is, the subjects' resealed values are deleted. A row's erased_at only moves forward. */ \
  X(keys_erase, TRILHA_ERASES) \
  X(keys_expire_caches, true) /* new epoch */ \
  X(key_store_bound, false) /* id of the key store that this log uses, if any */ \
  X(key_store_bind, true) /* id: as key_store_bound; the first id stays */ \
  X(grants_list, false) /* colonia, tipo, granted_by, reason, granted_at */ \
  X(grant_put, true) /* colonia, tipo, user, reason */ \
  X(grant_delete, true) /* colonia, tipo */ \
  X(log_appendable, false) /* a row if this role may append events */ \
  X(log_sequence_at, false) /* time: sequence number of the last event that was stored by then */ \
  X(log_newest_sealed, false) /* count: sequence number of the first sealed event among that many newest events */ \
  X(state_get, false) /* name: value */ \
  X(state_put, true) /* name, value */ \
  X(state_add, true) /* name, value; an existing one stays */ \
  X(erasure_clock, false) /* the database's time */ \
  X(erasures_audit, true) /* JSON array of [subject_id, metadata], change_type, action, user */ \
  X(tombstones_present, false) /* JSON array of [label, event_id]: the label of each that the log has */ \
  X(ledger_lines, false) /* first line number, limit: line number, line */ \
  X(ledger_append, true) /* JSON array of lines */ \
  X(resealed_get, false) /* subject_id, key_id, event_id: event_id, under_key, ciphertext of the value or else the key */ \
  X(resealed_put, true) /* subject_id, key_id, event_id, under_key, ciphertext */ \
  X(resealed_keys, false) /* JSON array of [label, subject_id, key_id]: the label of each key that is kept */ \
  X(resealed_keys_count, false) /* the number of kept keys */ \
  /* JSON array of [subject_id, key_id], log. Deletes the kept keys once each log among the states has called it. */ \
  X(resealed_keys_drop, TRILHA_ERASES)
/* clang-format on */

#endif
