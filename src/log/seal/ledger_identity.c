/* seal/ledger_identity: a log knows its one ledger by a random id, which both store. Several logs may know one ledger.
 */
#include "seal/ledger.h"
#include "store/restore.h"

#define KNOWN_ID "ledger_id" /* in the log's state */

#define WAY_ON                                                                                                    \
  "Supply the right one. If it is lost, `trilha subject ledger --rebuild` writes the erasures that the database " \
  "knows, and gives up the later ones"

trilha_status trilha_ledger_read_known_id(trilha_erasures *list, trilha_error *err) {
  TRILHA_BUFFER_SCOPED id = {0};
  const trilha_sql_state_get_params params = {.name = TRILHA_TEXT(KNOWN_ID)};
  const trilha_statement_call call = trilha_sql_state_get_into(&params, &id);
  const trilha_status status =
      list->copy_depth != 0 ? TRILHA_OK : trilha_statement_run(list->sealer->parts.log, call, err);
  trilha_restore_copy_text(list->known_id, sizeof list->known_id, trilha_buffer_text(&id));
  return status;
}

/* An empty file or table is not a ledger: an empty ledger has a header. */
const char *trilha_ledger_presence(const trilha_erasures *list) {
  const bool is_own = list->has_header || list->items.size != 0;
  if (list->known_id[0] != '\0' ? list->has_known_id : is_own) return "ok";
  if (is_own || list->has_foreign || list->first_id[0] != '\0') return "foreign";
  return list->reading.exists || trilha_ledger_folder_exists(list->sealer->ledger) ? "missing" : "unreachable";
}

static bool is(const trilha_erasures *list, const char *presence) {
  return strcmp(trilha_ledger_presence(list), presence) == 0;
}

trilha_status trilha_ledger_require_present(const trilha_erasures *list, trilha_error *err) {
  const char *name = trilha_ledger_name(list->sealer);
  if (is(list, "ok")) return TRILHA_OK;
  if (is(list, "foreign"))
    return trilha_error_set(
        err, TRILHA_CONFLICT, "ERASURE_LEDGER_FOREIGN",
        "the erasure ledger %s is not this database's, which has one ledger for all its processes. " WAY_ON, name);
  return trilha_error_set(err, TRILHA_USAGE, "ERASURE_LEDGER_MISSING", "the erasure ledger %s is missing. " WAY_ON,
                          name);
}

static trilha_status count_erased(void *user, const trilha_sql_keys_count_row *row, trilha_error *err) {
  int64_t *erased = user;
  for (size_t i = 0; row->kid.data == NULL && i < row->count.size; i++)
    *erased = *erased * 10 + (row->count.data[i] - '0');
  return TRILHA_OK;
}

trilha_status trilha_ledger_require_complete(trilha_erasures *list, trilha_error *err) {
  TRILHA_BUFFER_SCOPED unlisted = {0};
  int64_t erased = 0;
  const trilha_statement_call call = trilha_sql_keys_count(count_erased, &erased);
  trilha_status status = trilha_statement_run(list->keys, call, err);
  if (status == TRILHA_OK) status = trilha_erasures_load(list, (trilha_ledger_mark){0}, err);
  if (status == TRILHA_OK) status = trilha_mentions_only_in_store(list, &unlisted, err);
  if (status != TRILHA_OK || (erased <= (int64_t)trilha_erasures_size(list) && unlisted.size == 0)) return status;
  return trilha_error_set(
      err, TRILHA_CONFLICT, "ERASURE_LEDGER_INCOMPLETE",
      "the erasure ledger %s lacks erasures that the database has, so it may lack later ones too. " WAY_ON,
      trilha_ledger_name(list->sealer));
}

trilha_status trilha_log_may_be_behind(trilha_sealer *sealer, bool *ret_may, trilha_error *err) {
  trilha_store *log = sealer->parts.log;
  trilha_restore_state state = {0};
  const trilha_status status = log->op->restore->state((trilha_restore_target){.log = log}, &state, err);
  *ret_may = trilha_restore_is_open(&state);
  return status;
}

/* The header names no key store, so that the copies of a template do not come to share one. */
static trilha_status append_id(const trilha_erasures *list, const char *id, trilha_error *err) {
  trilha_sealer *sealer = list->sealer;
  TRILHA_BUFFER_SCOPED line = {0};
  char since[TRILHA_TIMESTAMP_SIZE];
  const trilha_status status = trilha_log_since(sealer->parts.log, since, err);
  trilha_ledger_entry header = {.is_header = true,
                                .key_store = "none",
                                .copy_depth = list->copy_depth,
                                .erased_ms = trilha_clock_wall_us() / 1000,
                                .log_since = trilha_text_of(since)};
  memcpy(header.ledger_id, id, sizeof header.ledger_id);
  trilha_ledger_format(&line, &header);
  return status == TRILHA_OK ? trilha_ledger_append(sealer, &line, err) : status;
}

trilha_status trilha_ledger_identify(trilha_erasures *list, trilha_error *err) {
  unsigned char random[TRILHA_LEDGER_ID_SIZE / 2] = {0};
  if (list->has_known_id) return TRILHA_OK;
  if (list->known_id[0] != '\0') return append_id(list, list->known_id, err);
  trilha_status status = TRILHA_OK;
  if (list->first_id[0] == '\0') {
    status = trilha_seal_random(random, sizeof random, err);
    trilha_hex(random, sizeof random, list->first_id);
    if (status == TRILHA_OK) status = append_id(list, list->first_id, err);
  }
  if (list->copy_depth != 0) return status;
  const trilha_sql_state_add_params params = {.name = TRILHA_TEXT(KNOWN_ID), .value = trilha_text_of(list->first_id)};
  if (status == TRILHA_OK) status = trilha_statement_run(list->sealer->parts.log, trilha_sql_state_add(&params), err);
  /* Another process may have been first, with another ledger. */
  if (status == TRILHA_OK) status = trilha_ledger_read_known_id(list, err);
  if (status == TRILHA_OK) status = trilha_erasures_load(list, (trilha_ledger_mark){0}, err);
  return status == TRILHA_OK ? trilha_ledger_require_present(list, err) : status;
}

/* --- the start of a process -------------------------------------------------------------------------------- */

static bool is_on_server(const trilha_sealer *sealer) {
  const trilha_store *log = sealer->parts.log;
  return strcmp(log->op->kind(log), "sqlite") != 0;
}

bool trilha_sealer_lacks_ledger(const trilha_sealer *sealer) {
  return sealer->ledger == NULL && sealer->parts.keyring != NULL && is_on_server(sealer);
}

/* On a server, a missing ledger is another machine's file, or one that vanished with its container. */
static trilha_status refuse_other_ledger(const trilha_erasures *list, trilha_error *refusal) {
  const bool is_other = is(list, "foreign") || (is(list, "missing") && is_on_server(list->sealer));
  return is_other ? trilha_ledger_require_present(list, refusal) : TRILHA_OK;
}

/* A log that has keys takes only the ledger that has their header, and all its erasures. Any other creates one, unless
 * it may have gone back in time. */
static trilha_status take_first_ledger(trilha_erasures *list, trilha_error *refusal, trilha_error *err) {
  const bool has_keys = list->index.wrapped[0] != '\0';
  bool may_be_behind = false;
  trilha_status status = trilha_erasures_load(list, (trilha_ledger_mark){0}, err);
  if (status == TRILHA_OK && has_keys && !is(list, "ok"))
    return is_on_server(list->sealer) ? refuse_other_ledger(list, refusal) : TRILHA_OK;
  if (status == TRILHA_OK) status = trilha_ledger_require_complete(list, err);
  if (status == TRILHA_OK && !is(list, "ok")) status = trilha_log_may_be_behind(list->sealer, &may_be_behind, err);
  return status != TRILHA_OK || may_be_behind ? status : trilha_ledger_identify(list, err);
}

static trilha_status start(trilha_sealer *sealer, bool *ret_erases, trilha_error *refusal, trilha_error *err) {
  TRILHA_ERASURES_SCOPED list = {0};
  TRILHA_BUFFER_SCOPED kinds = {0};
  trilha_status status = trilha_erasures_open(&list, sealer, err);
  const bool has_begun = list.index.wrapped[0] != '\0' || list.known_id[0] != '\0';
  if (status == TRILHA_OK && !has_begun) status = trilha_sealer_kinds(sealer, &kinds, err);
  *ret_erases = has_begun || kinds.size != 0;
  if (status != TRILHA_OK || !*ret_erases) return status;
  if (sealer->ledger == NULL) return trilha_ledger_need(sealer, refusal);
  if (list.copy_depth != 0) return TRILHA_OK;
  if (list.known_id[0] == '\0') return take_first_ledger(&list, refusal, err);
  /* A ledger that has the line up to which it was applied need not be read whole. */
  status = trilha_erasures_load_tail(&list, err);
  return status != TRILHA_OK || list.reading.continued ? status : refuse_other_ledger(&list, refusal);
}

static trilha_status refuse_start(trilha_sealer *sealer, bool *ret_erases, trilha_error *err) {
  trilha_error refusal = {0}, failure = {0};
  if (sealer->ledger == NULL && !trilha_sealer_lacks_ledger(sealer)) return TRILHA_OK;
  if (start(sealer, ret_erases, &refusal, &failure) == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  return trilha_error_copy(err, &refusal);
}

trilha_status trilha_sealer_start(trilha_sealer *sealer, trilha_error *err) {
  bool erases = false;
  return refuse_start(sealer, &erases, err);
}

trilha_status trilha_sealer_expect_subjects(trilha_sealer *sealer, bool *ret_first, trilha_error *err) {
  bool erases = true;
  const trilha_status status =
      trilha_sealer_lacks_ledger(sealer) ? trilha_ledger_need(sealer, err) : refuse_start(sealer, &erases, err);
  *ret_first = !erases;
  return status;
}

void trilha_sealer_create_ledger(trilha_sealer *sealer) {
  TRILHA_ERASURES_SCOPED list = {0};
  trilha_error error = {0};
  trilha_status status = trilha_erasures_open(&list, sealer, &error);
  if (status == TRILHA_OK) status = trilha_erasures_load(&list, (trilha_ledger_mark){0}, &error);
  if (status == TRILHA_OK && list.known_id[0] == '\0') status = trilha_ledger_identify(&list, &error);
  if (status != TRILHA_OK) trilha_ledger_log_not_created(sealer, &error);
}
