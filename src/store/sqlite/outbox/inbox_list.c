/* store/sqlite/outbox/inbox_list: lists the inbox and its conflicts. */
#include <stdio.h>

#include "base/uuid.h"
#include "store/sqlite/outbox/outbox.h"

typedef struct inbox_asked {
  const trilha_inbox_filter *filter;
  char id[TRILHA_UUID_TEXT_SIZE]; /* "": any */
  int64_t before;                 /* the time of the row behind which the list begins, or the number below which */
  const trilha_inbox_place *after;
  char after_id[TRILHA_UUID_TEXT_SIZE];
} inbox_asked;

static void bind_inbox(sqlite3_stmt *statement, const void *values) {
  const inbox_asked *asked = values;
  trilha_sqlite_bind(statement, 1, asked->filter->tenant_id);
  trilha_sqlite_bind(statement, 2, asked->filter->consumer);
  if (asked->id[0] != '\0') trilha_sqlite_bind(statement, 3, trilha_text_of(asked->id));
  sqlite3_bind_int64(statement, 4, asked->filter->limit);
  sqlite3_bind_int64(statement, 5, asked->before);
  if (asked->after == NULL) return;
  trilha_sqlite_bind(statement, 6, asked->after->tenant_id);
  trilha_sqlite_bind(statement, 7, asked->after->consumer);
  trilha_sqlite_bind(statement, 8, trilha_text_of(asked->after_id));
}

static trilha_status read_inbox(trilha_outbox_store *store, const char *query, inbox_asked *asked,
                                const unsigned char *message_id, trilha_sqlite_row_teller tell, void *user,
                                trilha_error *err) {
  if (message_id != NULL) trilha_uuid_format(message_id, asked->id);
  if (asked->after != NULL) trilha_uuid_format(asked->after->message_id, asked->after_id);
  trilha_sqlite_reading r = {.query = query, .bind = bind_inbox, .values = asked, .tell = tell, .user = user};
  return trilha_sqlite_outbox_read(store, &r, err);
}

typedef struct entry_listener {
  trilha_inbox_entry_visit visit;
  void *user;
} entry_listener;

static trilha_status tell_entry(sqlite3_stmt *row, void *user) {
  const entry_listener *l = user;
  char at[TRILHA_TIMESTAMP_SIZE], place[TRILHA_INBOX_PLACE_SIZE];
  bool none = sqlite3_column_type(row, 5) == SQLITE_NULL;
  trilha_inbox_entry entry = {.tenant_id = trilha_sqlite_borrow(row, 0),
                              .consumer = trilha_sqlite_borrow(row, 1),
                              .message_id = trilha_sqlite_borrow(row, 2),
                              .payload_sha256 = trilha_sqlite_borrow(row, 3),
                              .accepted_at = trilha_sqlite_time_text(row, 4, at),
                              .result_bytes = none ? -1 : sqlite3_column_int64(row, 5),
                              .duplicates = sqlite3_column_int64(row, 6),
                              .conflicts = sqlite3_column_int64(row, 7)};
  entry.place =
      trilha_inbox_place_write(sqlite3_column_int64(row, 4), entry.message_id, entry.tenant_id, entry.consumer, place);
  return l->visit(l->user, &entry);
}

trilha_status trilha_sqlite_outbox_inbox_list(trilha_outbox_store *store, const trilha_inbox_filter *filter,
                                              const unsigned char *message_id, const trilha_inbox_place *after,
                                              trilha_inbox_entry_visit visit, void *user, trilha_error *err) {
  entry_listener listener = {visit, user};
  inbox_asked asked = {.filter = filter, .after = after, .before = after == NULL ? INT64_MAX : after->accepted_us};
  return read_inbox(store, trilha_sql_sqlite_outbox_inbox_list, &asked, message_id, tell_entry, &listener, err);
}

typedef struct conflict_listener {
  trilha_inbox_conflict_visit visit;
  void *user;
} conflict_listener;

static trilha_status tell_conflict(sqlite3_stmt *row, void *user) {
  const conflict_listener *l = user;
  char times[2][TRILHA_TIMESTAMP_SIZE], place[32];
  snprintf(place, sizeof place, "%lld", (long long)sqlite3_column_int64(row, 7));
  const trilha_inbox_conflict conflict = {.tenant_id = trilha_sqlite_borrow(row, 0),
                                          .consumer = trilha_sqlite_borrow(row, 1),
                                          .message_id = trilha_sqlite_borrow(row, 2),
                                          .accepted_sha256 = trilha_sqlite_borrow(row, 3),
                                          .accepted_at = trilha_sqlite_time_text(row, 4, times[0]),
                                          .received_sha256 = trilha_sqlite_borrow(row, 5),
                                          .received_at = trilha_sqlite_time_text(row, 6, times[1]),
                                          .place = trilha_text_of(place)};
  return l->visit(l->user, &conflict);
}

trilha_status trilha_sqlite_outbox_inbox_conflicts(trilha_outbox_store *store, const trilha_inbox_filter *filter,
                                                   const unsigned char *message_id, int64_t below,
                                                   trilha_inbox_conflict_visit visit, void *user, trilha_error *err) {
  conflict_listener listener = {visit, user};
  inbox_asked asked = {.filter = filter, .before = below};
  return read_inbox(store, trilha_sql_sqlite_outbox_inbox_conflicts, &asked, message_id, tell_conflict, &listener, err);
}
