/* seal/erase: erases a data subject, a list of them or a whole tenant.
 *
 * An erasure is a subject and a time, recorded on the key that it destroys. A subject without a live key still gets the
 * time, because its messages may be waiting: on its last erased key or, without one, on the name of a key that never
 * existed. */
#include <stdlib.h>

#include "base/fault.h"
#include "seal/ledger.h"

typedef struct target {
  trilha_key_name name; /* its id is 0 */
  size_t person;        /* the index of its subject in the request */
  bool in_use;          /* a message could be sealed under it; otherwise it matters only if it has keys */
} target;

typedef struct erasing {
  const trilha_subject_request *request;
  trilha_erasures list;   /* what this call has put into the ledger */
  trilha_buffer targets;  /* sorted */
  trilha_buffer keyless;  /* the targets that had no live key when they were recorded */
  int64_t recorded_ms;    /* when the last of those was, by the key store's clock */
  trilha_mention mention; /* as a word, if the messages that mention the subject are erased too */
  int64_t strangers;      /* subjects with neither a key nor a recorded erasure */
  bool any_live;
} erasing;

static void erasing_done(erasing *e) {
  trilha_erasures_done(&e->list);
  trilha_buffer_done(&e->targets);
  trilha_buffer_done(&e->keyless);
}

static trilha_status fault(trilha_error *err) {
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
}

/* --- who is erased ----------------------------------------------------------------------------------------- */

static void sort_targets(trilha_buffer *targets) {
  target *all = TRILHA_ITEMS(target, targets);
  size_t kept = 0;
  trilha_items_sort(targets, sizeof *all);
  for (size_t i = 0; i < TRILHA_ITEM_COUNT(target, targets); i++) {
    if (kept == 0 || !trilha_key_name_equal(&all[kept - 1].name, &all[i].name)) {
      all[kept++] = all[i];
      continue;
    }
    all[kept - 1].in_use |= all[i].in_use;
    if (all[i].person < all[kept - 1].person) all[kept - 1].person = all[i].person;
  }
  targets->size = kept * sizeof *all;
}

static trilha_status name_subjects(trilha_sealer *sealer, erasing *e, trilha_erasure *result, trilha_error *err) {
  TRILHA_BUFFER_SCOPED kinds = {0};
  trilha_subject_request one = *e->request;
  const size_t count = one.subject_count == 0 ? 1 : one.subject_count;
  trilha_status status = trilha_sealer_kinds(sealer, &kinds, err);
  const unsigned forms = trilha_subject_kinds_forms(&kinds, one.kind);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    trilha_subject_names names;
    if (one.subject_count != 0) one.subject = one.subjects[i];
    status = trilha_subject_check_spelling(one.subject, forms, err);
    if (status != TRILHA_OK && one.subject_count != 0)
      trilha_error_while(err, "checking subject %zu of the list", i + 1);
    if (status == TRILHA_OK) status = trilha_subject_names_in(sealer, &one, forms, one.force, &names, err);
    for (size_t k = 0; status == TRILHA_OK && k < names.count; k++)
      trilha_buffer_append(&e->targets, &(target){names.names[k], i, k < names.in_use}, sizeof(target));
    if (status == TRILHA_OK && one.subject_count == 0)
      trilha_hex(names.names[0].subject, sizeof names.names[0].subject, result->subject_id);
  }
  sort_targets(&e->targets);
  return status == TRILHA_OK ? trilha_buffer_check(&e->targets, err) : status;
}

typedef struct tenant_scan {
  erasing *erasing;
  trilha_key_name tenant;
  size_t sorted_size;
  trilha_sealed_page page;
  trilha_seal_scratch scratch;
} tenant_scan;

/* A malformed envelope names no subject. */
static trilha_status add_subjects_of(void *user, const trilha_event *event, trilha_error *err) {
  enum { UNSORTED_BYTES_MIN = 1 << 20 };
  tenant_scan *s = user;
  trilha_buffer *targets = &s->erasing->targets;
  trilha_envelope_cursor cursor;
  trilha_section section;
  if (s->page.current.data == NULL || event->tenant_id == NULL ||
      !trilha_text_is(s->erasing->request->tenant_id, event->tenant_id))
    return TRILHA_OK;
  trilha_status status = trilha_sealed_read_begin(&s->scratch, s->page.current, &cursor, NULL);
  while (status == TRILHA_OK && cursor.done < cursor.count &&
         (status = trilha_sealed_read(&cursor, &section, NULL)) == TRILHA_OK) {
    target found = {.person = SIZE_MAX, .in_use = true};
    memcpy(found.name.subject, section.key.subject, sizeof found.name.subject);
    if (!trilha_key_name_equal(&found.name, &s->tenant)) trilha_buffer_append(targets, &found, sizeof found);
  }
  if (targets->size > 2 * s->sorted_size + UNSORTED_BYTES_MIN) {
    sort_targets(targets);
    s->sorted_size = targets->size;
  }
  return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : trilha_buffer_check(targets, err);
}

/* Keys do not name their tenant, so its subjects come from the events after *cursor. */
static trilha_status scan_tenant(trilha_sealer *sealer, erasing *e, const trilha_key_name *tenant, int64_t *cursor,
                                 trilha_error *err) {
  tenant_scan s = {.erasing = e, .tenant = *tenant};
  const trilha_stream_options options = {.after = *cursor};
  const trilha_status status =
      trilha_eventlog_stream_sealed(sealer->parts.eventlog, &options, add_subjects_of, &s, &s.page, cursor, err);
  trilha_seal_scratch_done(&s.scratch);
  sort_targets(&e->targets);
  for (size_t i = 0; i < TRILHA_ITEM_COUNT(target, &e->targets); i++) TRILHA_ITEMS(target, &e->targets)[i].person = i;
  return status;
}

/* --- their keys -------------------------------------------------------------------------------------------- */

typedef trilha_status (*batch_work)(erasing *e, const target *targets, size_t count, const trilha_buffer *rows,
                                    void *user, trilha_error *err);

static trilha_status each_batch(erasing *e, const trilha_buffer *targets, batch_work work, void *user,
                                trilha_error *err) {
  TRILHA_BUFFER_SCOPED rows = {0};
  trilha_key_name names[TRILHA_ERASURE_BATCH];
  const size_t total = TRILHA_ITEM_COUNT(target, targets);
  trilha_status status = trilha_buffer_check(targets, err);
  for (size_t first = 0; status == TRILHA_OK && first < total; first += TRILHA_ERASURE_BATCH) {
    const target *batch = TRILHA_ITEMS(const target, targets) + first;
    const size_t count = total - first < TRILHA_ERASURE_BATCH ? total - first : TRILHA_ERASURE_BATCH;
    for (size_t i = 0; i < count; i++) names[i] = batch[i].name;
    status = trilha_key_rows_of_all(e->list.keys, names, count, &rows, err);
    if (status == TRILHA_OK) status = work(e, batch, count, &rows, user, err);
  }
  return status;
}

/* The subject's live key, or else its last erased one, or NULL. */
static const trilha_key_row *latest_key(const trilha_buffer *all_rows, const trilha_key_name *subject) {
  size_t count = 0;
  const trilha_key_row *rows = trilha_items_of_subject(all_rows, sizeof *rows, subject, &count), *latest = rows;
  for (size_t i = 0; i < count; i++) {
    if (rows[i].erased_at[0] == '\0') return &rows[i];
    if (trilha_seal_time_ms(trilha_text_of(rows[i].erased_at)) > trilha_seal_time_ms(trilha_text_of(latest->erased_at)))
      latest = &rows[i];
  }
  return latest;
}

enum { LISTED = 1, KNOWN = 2, HAD_KEY = 4 };

/* `user`: those flags for each person. A dry run lists the keys that are erased already. */
static trilha_status survey_batch(erasing *e, const target *targets, size_t count, const trilha_buffer *rows,
                                  void *user, trilha_error *err) {
  unsigned char *people = user;
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    const trilha_key_row *row = latest_key(rows, &targets[i].name);
    people[targets[i].person] |= row == NULL ? LISTED : LISTED | KNOWN;
    if (row == NULL) continue;
    if (trilha_key_row_state(row) != TRILHA_SUBJECT_NEVER_SEALED) people[targets[i].person] |= HAD_KEY;
    e->any_live |= row->erased_at[0] == '\0';
    if (e->request->dry_run) status = trilha_erasures_add(&e->list, &(trilha_ledger_entry){.name = row->name}, err);
  }
  return status;
}

static trilha_status survey(erasing *e, trilha_erasure *result, trilha_error *err) {
  const trilha_subject_request *request = e->request;
  const size_t count = request->whole_tenant ? TRILHA_ITEM_COUNT(target, &e->targets) : request->subject_count;
  unsigned char *people = calloc(count + 1, 1);
  if (people == NULL) return trilha_error_no_memory(err);
  const trilha_status status = each_batch(e, &e->targets, survey_batch, people, err);
  result->subjects = result->unknown = 0;
  for (size_t i = 0; i <= count; i++) {
    result->subjects += people[i] != 0;
    result->unknown += people[i] != 0 && (people[i] & HAD_KEY) == 0;
    e->strangers += people[i] == LISTED;
  }
  free(people);
  if (status != TRILHA_OK || request->force || e->strangers < result->subjects) return status;
  return trilha_error_set(err, TRILHA_NOT_FOUND, "SUBJECT_NOT_FOUND",
                          "nothing was sealed for %s %s: check the spelling, the tenant and the kind (categoria). If "
                          "messages are still on their way to the log, erase with --force. For outbox messages of an "
                          "unregistered type, erase one subject with --mentions",
                          request->subject.data != NULL ? "this subject"
                          : request->whole_tenant       ? "anybody"
                                                        : "these subjects",
                          request->tenant_id.data == NULL ? "without a tenant" : "in this tenant");
}

/* --- erasing ----------------------------------------------------------------------------------------------- */

static trilha_status read_clock(trilha_store *store, int64_t *ret_ms, trilha_error *err) {
  TRILHA_BUFFER_SCOPED now = {0};
  const trilha_status status = trilha_statement_run(store, trilha_sql_erasure_clock_into(&now), err);
  *ret_ms = trilha_seal_time_ms(trilha_buffer_text(&now));
  return status;
}

static trilha_status add_erasure(erasing *e, const target *t, const trilha_buffer *rows, int64_t now_ms,
                                 trilha_buffer *lines, trilha_error *err) {
  const trilha_key_row *row = latest_key(rows, &t->name);
  trilha_ledger_entry entry = {
      .name = row == NULL ? t->name : row->name, .erased_ms = now_ms, .tenant_id = e->request->tenant_id};
  if (row == NULL && !t->in_use) return TRILHA_OK;
  if (row == NULL || row->erased_at[0] != '\0') trilha_buffer_append(&e->keyless, t, sizeof *t);
  /* The id of a key that never existed is the same each time, so that a repeated call leaves one tombstone. */
  if (row == NULL) memset(entry.name.id, TRILHA_NO_KEY_BYTE, sizeof entry.name.id);
  const trilha_status status = trilha_erasures_add(&e->list, &entry, err);
  if (status != TRILHA_OK) return status;
  trilha_erasure_item *item = trilha_erasures_at(&e->list, trilha_erasures_size(&e->list) - 1);
  item->key_left = true;
  item->entry.mention = e->mention;
  trilha_ledger_format(lines, &item->entry);
  return TRILHA_OK;
}

static trilha_status store_mentions(const erasing *e, size_t first, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = first; status == TRILHA_OK && i < trilha_erasures_size(&e->list); i++) {
    const trilha_ledger_entry *entry = &trilha_erasures_at(&e->list, i)->entry;
    status =
        trilha_mention_store(e->list.keys, &(trilha_erased_mention){e->mention, entry->name, entry->erased_ms}, err);
  }
  return status;
}

/* Each batch has its own time, which is directly before its keys are destroyed. */
static trilha_status record_batch(erasing *e, const target *targets, size_t count, const trilha_buffer *rows,
                                  void *user, trilha_error *err) {
  TRILHA_BUFFER_SCOPED lines = {0};
  trilha_sealer *sealer = e->list.sealer;
  const size_t first = trilha_erasures_size(&e->list), keyless = e->keyless.size;
  int64_t now_ms = 0;
  trilha_status status = read_clock(sealer->parts.log, &now_ms, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    status = add_erasure(e, &targets[i], rows, now_ms, &lines, err);
  if (status == TRILHA_OK)
    status = trilha_erasures_audit(&e->list, first, e->request, "Created", "trilha.erasure.requested", err);
  if (status == TRILHA_OK && TRILHA_FAULT("seal.erase.before_ledger")) status = fault(err);
  if (status == TRILHA_OK) status = trilha_ledger_append(sealer, &lines, err);
  if (status == TRILHA_OK && TRILHA_FAULT("seal.erase.after_ledger")) status = fault(err);
  if (status == TRILHA_OK && e->mention.size != 0) status = store_mentions(e, first, err);
  if (status == TRILHA_OK) status = trilha_erasures_destroy(&e->list, first, false, err);
  if (status == TRILHA_OK && TRILHA_FAULT("seal.erase.after_key")) status = fault(err);
  return status == TRILHA_OK && e->keyless.size != keyless ? read_clock(e->list.keys, &e->recorded_ms, err) : status;
}

/* A relay that created a key while the erasure was being recorded may have sealed an older message under it. */
static trilha_status find_raced(erasing *e, const target *targets, size_t count, const trilha_buffer *rows, void *raced,
                                trilha_error *err) {
  for (size_t i = 0; i < count; i++) {
    const trilha_key_row *row = latest_key(rows, &targets[i].name);
    if (row != NULL && row->erased_at[0] == '\0' &&
        trilha_seal_time_ms(trilha_text_of(row->created_at)) <= e->recorded_ms)
      trilha_buffer_append(raced, &targets[i], sizeof targets[i]);
  }
  return trilha_buffer_check(raced, err);
}

static trilha_status destroy_keys(erasing *e, trilha_error *err) {
  TRILHA_BUFFER_SCOPED raced = {0};
  trilha_status status = each_batch(e, &e->targets, record_batch, NULL, err);
  if (status == TRILHA_OK) trilha_erasures_wait();
  if (status == TRILHA_OK) status = each_batch(e, &e->keyless, find_raced, &raced, err);
  if (status != TRILHA_OK || raced.size == 0) return status;
  status = each_batch(e, &raced, record_batch, NULL, err);
  if (status == TRILHA_OK) trilha_erasures_wait();
  return status;
}

/* The tenant's own erasure covers the waiting messages of subjects that the log does not know yet. Those that arrived
 * during the first scan are found by a second one. */
static trilha_status record_tenant(erasing *e, const trilha_key_name *tenant, int64_t cursor, trilha_erasure *result,
                                   trilha_error *err) {
  TRILHA_BUFFER_SCOPED itself = {0};
  trilha_buffer_append(&itself, &(target){.name = *tenant, .in_use = true}, sizeof(target));
  trilha_status status = each_batch(e, &itself, record_batch, NULL, err);
  trilha_buffer_clear(&e->keyless);
  if (status == TRILHA_OK) status = scan_tenant(e->list.sealer, e, tenant, &cursor, err);
  result->subjects = (int64_t)TRILHA_ITEM_COUNT(target, &e->targets);
  return status;
}

static bool lacks_a_tombstone(const trilha_erasures *list) {
  for (size_t i = 0; i < trilha_erasures_size(list); i++)
    if (trilha_erasures_at(list, i)->tombstone_missing) return true;
  return false;
}

static trilha_status erase(erasing *e, const trilha_key_name *tenant, int64_t cursor, trilha_erasure *result,
                           trilha_error *err) {
  trilha_sealer *sealer = e->list.sealer;
  trilha_status status = trilha_erasures_check_rights(&e->list, err);
  if (status == TRILHA_OK) status = trilha_ledger_adopt(sealer, e->request->user, err);
  if (status == TRILHA_OK && e->request->whole_tenant) status = record_tenant(e, tenant, cursor, result, err);
  if (status == TRILHA_OK) status = destroy_keys(e, err);
  if (status == TRILHA_OK) status = trilha_erasures_examine(&e->list, NULL, err);
  if (status == TRILHA_OK)
    status = trilha_erasures_audit(&e->list, 0, e->request, "Deleted", "trilha.subject.erased", err);
  if (status == TRILHA_OK && TRILHA_FAULT("seal.erase.before_tombstone")) status = fault(err);
  if (status == TRILHA_OK) status = trilha_erasures_append_tombstones(&e->list, err);
  return status == TRILHA_OK ? trilha_erasures_catch_up(sealer, e->request->user, err) : status;
}

trilha_status trilha_sealer_erase(trilha_sealer *sealer, const trilha_subject_request *request, bool with_mentions,
                                  trilha_erasure *ret_erasure, trilha_error *err) {
  __attribute__((cleanup(erasing_done))) erasing e = {.request = request};
  trilha_key_name tenant = {0};
  int64_t cursor = 0;
  trilha_status status = request->whole_tenant
                             ? trilha_keys_tenant(sealer, request->tenant_id, request->force, &tenant, err)
                             : name_subjects(sealer, &e, ret_erasure, err);
  if (status == TRILHA_OK && request->whole_tenant) status = scan_tenant(sealer, &e, &tenant, &cursor, err);
  if (status == TRILHA_OK) status = trilha_erasures_open(&e.list, sealer, err);
  if (status == TRILHA_OK) status = survey(&e, ret_erasure, err);
  if (status == TRILHA_OK) status = trilha_ledger_need(sealer, err);
  if (status == TRILHA_OK && with_mentions)
    status = trilha_mention_of(sealer, request->tenant_id, request->subject, true, &e.mention, err);
  if (status == TRILHA_OK)
    status =
        request->dry_run ? trilha_erasures_examine(&e.list, NULL, err) : erase(&e, &tenant, cursor, ret_erasure, err);
  if (status == TRILHA_DENIED) trilha_error_while(err, "erasing, which needs the duties operator and writer");
  ret_erasure->already_erased =
      !e.any_live && e.strangers == 0 && e.list.items.size != 0 && !lacks_a_tombstone(&e.list);
  return status;
}
