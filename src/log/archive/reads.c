/* archive/reads: the store's operations, across archive and database.
 *
 * Events up to the boundary come from files, later ones from the database. The archiver may move the boundary during a
 * read. Each snapshot reports the boundary that it sees, so such a read is noticed before a row could be skipped, and
 * continues behind the last row that it delivered. Without an archive this costs no round trip.
 *
 * Locks and ownership: see archive_internal.h, and store/archive.h for the watch. The two mutexes are never held
 * together. Closing the store frees the archive. */
#include <stdlib.h>

#include "archive/expiry.h"
#include "base/uuid.h"

enum { HITS_MAX = 1000, PAGE_MS = 1000, LATER_TRANSFER_MS = 2000 };

trilha_archive *trilha_archive_of(const trilha_store *store) {
  union {
    const trilha_store_operations *op;
    trilha_archive *archive;
  } first_member = {store->op};
  return first_member.archive;
}

/* --- events of some types ----------------------------------------------------------------------------------------- */

typedef struct hit {
  int64_t sequence, attempts;
  bool closed;
} hit;

typedef struct hits {
  hit items[HITS_MAX];
  int64_t count;
} hits;

static trilha_status add_hit(void *user, const trilha_sql_archive_next_of_types_row *row, trilha_error *err) {
  hits *all = user;
  (void)err;
  all->items[all->count++] = (hit){row->sequence_number, row->failures, row->settled};
  return TRILHA_OK;
}

/* The database knows the type of every event after the horizon, so only files that have a wanted one are read. */
static trilha_status find_next(trilha_archive_reader *r, trilha_buffer *positions, trilha_text colonia, int64_t upto,
                               int64_t limit, hits *out) {
  trilha_buffer_add_char(positions, '}');
  trilha_status status = trilha_buffer_check(positions, &r->error);
  const trilha_sql_archive_next_of_types_params params = {.positions = trilha_buffer_text(positions),
                                                          .last = upto,
                                                          .limit = limit < HITS_MAX ? limit : HITS_MAX,
                                                          .colonia = colonia};
  const trilha_statement_call next = trilha_sql_archive_next_of_types(&params, add_hit, out);
  out->count = 0;
  return status == TRILHA_OK ? trilha_archive_sql(r->archive, next, r->deadline, &r->error) : status;
}

/* --- replays ------------------------------------------------------------------------------------------------------ */

static trilha_status replay_expired(trilha_archive_reader *r, const trilha_text *types, size_t type_count,
                                    int64_t limit, int64_t *after) {
  TRILHA_BUFFER_SCOPED found = {0};
  trilha_cursor *cursors = calloc(type_count, sizeof *cursors);
  if (cursors == NULL) return trilha_error_no_memory(&r->error);
  for (size_t i = 0; i < type_count; i++) cursors[i] = (trilha_cursor){.tipo = types[i], .last_sequence = *after};
  trilha_status status = trilha_archive_next_expired(r, cursors, type_count, limit - r->delivered, &found);
  free(cursors);
  const trilha_event_row *rows = (const void *)found.data;
  for (size_t i = 0; status == TRILHA_OK && i < found.size / sizeof *rows; i++)
    status = trilha_archive_reader_deliver(r, &rows[i], &r->error);
  *after = found.size == 0 ? r->horizon : r->last_delivered;
  return status;
}

/* Both move *after, to the boundary unless `limit` rows were delivered first. */
static trilha_status replay_types(trilha_archive_reader *r, const trilha_text *types, size_t type_count, int64_t limit,
                                  int64_t *after) {
  TRILHA_BUFFER_SCOPED positions = {0};
  hits found;
  if (*after < r->horizon) return replay_expired(r, types, type_count, limit, after);
  for (size_t i = 0; i < type_count; i++) trilha_archive_add_position(&positions, types[i], *after);
  trilha_status status = find_next(r, &positions, (trilha_text){0}, r->boundary, limit - r->delivered, &found);
  for (int64_t i = 0; status == TRILHA_OK && i < found.count; i++)
    status = trilha_archive_deliver_one(r, found.items[i].sequence);
  *after = found.count == HITS_MAX || r->delivered == limit ? r->last_delivered : r->boundary;
  return status;
}

static trilha_status replay_group(trilha_archive_reader *r, int64_t limit, int64_t *after) {
  size_t i = 0;
  r->sequential = true;
  trilha_status status = trilha_archive_seek(r, *after + 1, &i);
  for (; status == TRILHA_OK && i < r->group->count && r->delivered < limit; i++)
    status = trilha_archive_reader_deliver(r, &r->group->rows[i], &r->error);
  if (status == TRILHA_OK && i == r->group->count) trilha_archive_forget_group(r);
  *after = r->last_delivered;
  return status;
}

static trilha_status events_after(trilha_store *store, int64_t after, const trilha_text *types, size_t type_count,
                                  int64_t limit, trilha_deadline deadline, trilha_event_visit visit, void *user,
                                  int64_t *ret_scanned_to, trilha_error *err) {
  trilha_archive *a = trilha_archive_of(store);
  trilha_archive_reader r = {.archive = a, .deadline = deadline, .visit = visit, .user = user, .last_delivered = after};
  trilha_status status = TRILHA_OK;
  do {
    trilha_archive_reader_begin(&r);
    int64_t at = r.last_delivered;
    for (status = TRILHA_OK; status == TRILHA_OK && at < r.boundary && r.delivered < limit;)
      status = type_count > 0 ? replay_types(&r, types, type_count, limit, &at) : replay_group(&r, limit, &at);
    *ret_scanned_to = at;
    if (status == TRILHA_OK && r.delivered < limit)
      status = a->database->events_after(store, at, types, type_count, limit - r.delivered, r.deadline,
                                         trilha_archive_reader_deliver, &r, ret_scanned_to, &r.error);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  return status;
}

/* Reading ahead hides a server's latency; its caller goes on with events_after when this fails. */
static trilha_status events_ask(trilha_store *store, int64_t after, const trilha_text *types, size_t type_count,
                                int64_t limit, trilha_deadline deadline, trilha_event_answer *ret_answer,
                                trilha_error *err) {
  trilha_archive *a = trilha_archive_of(store);
  trilha_archive_reader r = {.archive = a};
  trilha_archive_reader_begin(&r);
  if (after >= r.boundary) {
    trilha_status status = a->database->events_ask(store, after, types, type_count, limit, deadline, ret_answer, err);
    if (status != TRILHA_OK || !trilha_archive_reader_must_repeat(&r, status, err)) return status;
    a->database->answer_done(ret_answer);
  }
  return TRILHA_UNSUPPORTED;
}

/* --- durable consumers -------------------------------------------------------------------------------------------- */

typedef struct due_read {
  trilha_archive_reader reader;
  trilha_due_visit visit;
  void *user;
  trilha_due_row row; /* the dead letter of the event that is delivered next */
} due_read;

static trilha_status add_dead_letter(void *user, const trilha_event_row *event, trilha_error *err) {
  due_read *d = user;
  d->row.event = event;
  return d->visit(d->user, &d->row, err);
}

static trilha_status deliver_due(void *user, const trilha_due_row *row, trilha_error *err) {
  due_read *d = user;
  d->row = *row;
  return trilha_archive_reader_deliver(&d->reader, row->event, err);
}

/* Confirming an event, or recording its failure, needs its key. So a consumer puts back the keys of its next expired
 * events. Lowers *upto to the last of those; the page ends before an event whose key cannot come back. */
static trilha_status return_due_keys(trilha_archive_reader *r, const trilha_cursor *cursors, size_t count,
                                     int64_t limit, int64_t *upto) {
  TRILHA_BUFFER_SCOPED found = {0};
  size_t returned = 0;
  trilha_status status = trilha_archive_next_expired(r, cursors, count, limit < HITS_MAX ? limit : HITS_MAX, &found);
  if (status != TRILHA_OK || found.size == 0) return status;
  const trilha_event_row *rows = (const void *)found.data;
  status = trilha_archive_return_keys(r->archive, rows, found.size / sizeof *rows, &returned, &r->error);
  if (returned == 0) return status;
  trilha_error_clear(&r->error);
  *upto = rows[returned - 1].sequence_number;
  return TRILHA_OK;
}

/* Delivers nothing when the cursors have passed all archived events of their types. The page ends before a file that
 * cannot be read, and before the next transfer once PAGE_MS have passed. A transfer that stalls is given up if the
 * page has events; the next page begins with it, and waits. */
static trilha_status due_in_archive(due_read *d, trilha_text colonia, const trilha_cursor *cursors, size_t count,
                                    trilha_log_mark *mark, int64_t limit) {
  trilha_archive_reader *r = &d->reader;
  TRILHA_BUFFER_SCOPED positions = {0};
  for (size_t i = 0; i < count; i++)
    if (cursors[i].last_sequence < r->boundary)
      trilha_archive_add_position(&positions, cursors[i].tipo, cursors[i].last_sequence);
  if (positions.size == 0) return trilha_buffer_check(&positions, &r->error);
  hits found;
  int64_t upto = r->boundary;
  trilha_status status = return_due_keys(r, cursors, count, limit, &upto);
  if (status != TRILHA_OK) return status;
  status = find_next(r, &positions, colonia, upto, limit, &found);
  if (status == TRILHA_OK && found.count > 0)
    status = r->archive->database_delivery->log_verify(r->archive->store, mark, r->deadline, &r->error);
  const trilha_deadline page_ends = trilha_deadline_in_ms(PAGE_MS);
  for (int64_t i = 0; status == TRILHA_OK && i < found.count; i++) {
    if (i > 0 && found.items[i].sequence > r->group->last && trilha_deadline_passed(page_ends)) break;
    r->strict = i > 0;
    if (i == 1) r->deadline.monotonic_ns = trilha_deadline_in_ms(PAGE_MS + LATER_TRANSFER_MS).monotonic_ns;
    d->row = (trilha_due_row){.closed = found.items[i].closed, .attempts = found.items[i].attempts};
    status = trilha_archive_deliver_one(r, found.items[i].sequence);
  }
  return r->delivered > 0 && !r->visitor_failed && status != TRILHA_NO_MEMORY ? TRILHA_OK : status;
}

static trilha_status due_in_database(due_read *d, trilha_text colonia, const trilha_cursor *cursors, size_t count,
                                     trilha_log_mark *mark, int64_t limit, int64_t *ret_scanned_to) {
  trilha_archive_reader *r = &d->reader;
  trilha_cursor *raised = r->boundary == 0 ? NULL : calloc(count + 1, sizeof *raised);
  if (r->boundary != 0 && raised == NULL) return trilha_error_no_memory(&r->error);
  for (size_t i = 0; raised != NULL && i < count; i++) {
    raised[i] = cursors[i];
    if (raised[i].last_sequence < r->boundary) raised[i].last_sequence = r->boundary;
  }
  trilha_status status =
      r->archive->database_delivery->events_due(r->archive->store, colonia, raised == NULL ? cursors : raised, count,
                                                mark, limit, r->deadline, deliver_due, d, ret_scanned_to, &r->error);
  free(raised);
  return status;
}

/* A page may be short, so one that was interrupted is not continued. */
static trilha_status events_due(trilha_store *store, trilha_text colonia, const trilha_cursor *cursors, size_t count,
                                trilha_log_mark *mark, int64_t limit, trilha_deadline deadline, trilha_due_visit visit,
                                void *user, int64_t *ret_scanned_to, trilha_error *err) {
  due_read d = {
      .reader = {.archive = trilha_archive_of(store), .deadline = deadline, .visit = add_dead_letter, .user = &d},
      .visit = visit,
      .user = user};
  trilha_status status = TRILHA_OK;
  do {
    for (size_t i = 0; i < count; i++) ret_scanned_to[i] = cursors[i].last_sequence;
    if (d.reader.delivered > 0) return TRILHA_OK;
    trilha_archive_reader_begin(&d.reader);
    status = due_in_archive(&d, colonia, cursors, count, mark, limit);
    if (status == TRILHA_OK && d.reader.delivered == 0)
      status = due_in_database(&d, colonia, cursors, count, mark, limit, ret_scanned_to);
  } while (trilha_archive_reader_must_repeat(&d.reader, status, err));
  return status;
}

/* --- by id -------------------------------------------------------------------------------------------------------- */

trilha_status trilha_archive_locate(trilha_archive *a, const unsigned char event_id[16], trilha_deadline deadline,
                                    int64_t *ret_sequence, trilha_error *err) {
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_uuid_format(event_id, id);
  const trilha_sql_archive_locate_params params = {.event_id = trilha_text_of(id)};
  const trilha_statement_call statement = trilha_sql_archive_locate_into(&params, ret_sequence);
  return trilha_archive_sql(a, statement, deadline, err);
}

static trilha_status archived_by_id(trilha_archive_reader *r, const unsigned char event_id[16]) {
  int64_t sequence = 0;
  trilha_status status = trilha_archive_locate(r->archive, event_id, r->deadline, &sequence, &r->error);
  trilha_event_row wanted = {0};
  memcpy(wanted.event_id, event_id, sizeof wanted.event_id);
  if (status == TRILHA_OK && sequence == 0) status = trilha_archive_locate_expired(r, &wanted, 1, false, &sequence);
  if (status != TRILHA_OK) return status;
  if (sequence != 0) return r->visit == NULL ? TRILHA_OK : trilha_archive_deliver_one(r, sequence);
  /* A restore may have put it back since the database was asked. */
  return r->archive->database->event_by_id(r->archive->store, event_id, r->deadline, trilha_archive_reader_deliver, r,
                                           &r->error);
}

trilha_status trilha_archive_read_by_id(trilha_archive_reader r, const unsigned char event_id[16], trilha_error *err) {
  trilha_status status = TRILHA_OK;
  do {
    if (r.delivered > 0) return TRILHA_OK;
    trilha_archive_reader_begin(&r);
    status = r.archive->database->event_by_id(r.archive->store, event_id, r.deadline, trilha_archive_reader_deliver, &r,
                                              &r.error);
    if (status == TRILHA_NOT_FOUND && r.delivered == 0 && r.boundary > 0) status = archived_by_id(&r, event_id);
  } while (trilha_archive_reader_must_repeat(&r, status, err));
  return status;
}

static trilha_status event_by_id(trilha_store *store, const unsigned char event_id[16], trilha_deadline deadline,
                                 trilha_event_visit visit, void *user, trilha_error *err) {
  const trilha_archive_reader r = {
      .archive = trilha_archive_of(store), .deadline = deadline, .visit = visit, .user = user};
  return trilha_archive_read_by_id(r, event_id, err);
}

/* --- attaching ---------------------------------------------------------------------------------------------------- */

static void close_store(trilha_store *store) {
  trilha_archive *a = trilha_archive_of(store);
  a->database->close(store);
  trilha_archive_cache_done(a);
  trilha_archive_s3_done(a);
  trilha_archive_settings_free(a->settings);
  pthread_mutex_destroy(&a->watch.mutex);
  pthread_mutex_destroy(&a->mutex);
  free(a);
}

trilha_status trilha_archive_attach(trilha_store *store, const trilha_archive_operations *port,
                                    const trilha_diagnostics *diagnostics, trilha_error *err) {
  trilha_archive *a = malloc(sizeof *a);
  if (a == NULL) return trilha_error_no_memory(err);
  *a = (trilha_archive){.op = *store->op,
                        .delivery = *store->delivery,
                        .database = store->op,
                        .database_delivery = store->delivery,
                        .store = store,
                        .port = port,
                        .diagnostics = *diagnostics};
  pthread_mutex_init(&a->watch.mutex, NULL);
  pthread_mutex_init(&a->mutex, NULL);
  a->statements = *a->op.statements;
  a->statements.on_log = trilha_archive_on_log;
  a->statements.events = trilha_archive_events_by_keys;
  a->op.statements = &a->statements;
  a->op.close = close_store;
  a->op.append = trilha_archive_append;
  a->restore = *a->op.restore;
  a->restore.aggregate_sequence_taken = trilha_archive_sequence_taken;
  a->op.restore = &a->restore;
  a->op.event_by_id = event_by_id;
  a->op.events_query = trilha_archive_events_query;
  a->op.events_after = events_after;
  if (a->op.events_ask != NULL) a->op.events_ask = events_ask;
  a->delivery.events_due = events_due;
  a->delivery.dead_letter_fail = trilha_archive_dead_letter_fail;
  port->watch(store, &a->watch);
  store->op = &a->op;
  store->delivery = &a->delivery;
  return TRILHA_OK;
}
