/* archive: what its files share. Private.
 *
 * All threads of a store share its archive. The archive's mutex guards the settings, the idle HTTP handle and the
 * cache, and is never held across I/O. The last user of a cached block frees it. A reader belongs to one thread. */
#ifndef TRILHA_ARCHIVE_ARCHIVE_INTERNAL_H
#define TRILHA_ARCHIVE_ARCHIVE_INTERNAL_H

#include "archive/archive.h"
#include "base/error.h"
#include "parquet/parquet.h"
#include "store/delivery.h"
#include "store/operator.h"
#include "store/restore.h"

enum {
  TRILHA_ARCHIVE_LOCATION_MAX = 1024, /* bytes of a folder's path or an s3:// URL, with the terminator */
  TRILHA_ARCHIVE_FILE_MAX = 96,
  TRILHA_ARCHIVE_HEX_SIZE = 2 * TRILHA_SHA256_SIZE + 1,
  TRILHA_ARCHIVE_MONTH_SIZE = 8,
  TRILHA_ARCHIVE_PROCESS_WORDS_MAX = 64,
  TRILHA_ARCHIVE_CACHED_MAX = 4, /* footers, and decoded row groups, that a handle keeps */
  TRILHA_ARCHIVE_PART_BYTES = 32 << 20,
  TRILHA_ARCHIVE_PART_BYTES_MAX = 1 << 30,
  TRILHA_ARCHIVE_STATEMENT_MS = 60000,
  TRILHA_ARCHIVE_TRANSFER_MS = 3600000 /* for a file or a query; a stalled transfer ends much earlier */
};

typedef struct trilha_archive_credentials {
  char access_key_id[256], secret_access_key[256], session_token[8192];
  int64_t expires_us, renew_at_us; /* by the wall clock; only of those from a credentials file or a program */
} trilha_archive_credentials;

typedef struct trilha_archive_settings {
  char location[TRILHA_ARCHIVE_LOCATION_MAX], endpoint[512], region[64], ca_file[1024];
  char proxy[1024], proxy_ca_file[1024];
  char secret_access_key_file[4097], credentials_file[1024];
  char credential_process[4096]; /* its words, each with a terminator */
  size_t process_words;
  char problem[TRILHA_ERROR_TEXT_MAX]; /* why the caller could not load its settings */
  uint64_t generation;                 /* rises whenever the handle is configured */
  trilha_archive_credentials credentials;
  const char *slip; /* why the location, as it was written, is probably a mistake; NULL: it is not */
} trilha_archive_settings;

/* A row of the catalogue. */
typedef struct trilha_archive_record {
  int64_t first, last, events, min_timestamp_us, max_timestamp_us, bytes, footer_bytes, verified_at_us;
  char month[TRILHA_ARCHIVE_MONTH_SIZE], state[12];
  char location[TRILHA_ARCHIVE_LOCATION_MAX], file[TRILHA_ARCHIVE_FILE_MAX];
  char sha256[TRILHA_ARCHIVE_HEX_SIZE], footer_sha256[TRILHA_ARCHIVE_HEX_SIZE];
} trilha_archive_record;

typedef struct trilha_archive_block trilha_archive_block;

struct trilha_archive {
  trilha_store_operations op; /* first: the store's `op` points here */
  trilha_delivery_operations delivery;
  trilha_operator_operations statements;
  trilha_restore_operations restore;
  const trilha_store_operations *database;
  const trilha_delivery_operations *database_delivery;
  trilha_store *store;
  const trilha_archive_operations *port;
  trilha_diagnostics diagnostics;
  trilha_archive_watch watch;
  _Atomic int64_t sound_to; /* no event up to this number was left behind in the database */

  pthread_mutex_t mutex;             /* guards what follows and each block's `users`; never held across I/O */
  trilha_archive_settings *settings; /* NULL: none were given */
  trilha_archive_block *footers[TRILHA_ARCHIVE_CACHED_MAX], *groups[TRILHA_ARCHIVE_CACHED_MAX]; /* newest first */
  void *idle_curl;                                                                              /* keeps a connection */
};

/* --- catalogue.c -------------------------------------------------------------------------------------------------- */

static inline trilha_deadline trilha_archive_soon(void) {
  return trilha_deadline_in_ms(TRILHA_ARCHIVE_STATEMENT_MS);
}
static inline bool trilha_archive_is(const trilha_archive_record *part, const char *state) {
  return strcmp(part->state, state) == 0;
}

typedef struct trilha_archive_records {
  trilha_archive_record *parts; /* free() them, also after an error */
  size_t count, capacity;
} trilha_archive_records;

/* The first `limit` parts that end at or after `from`. */
trilha_status trilha_archive_read_parts(trilha_archive *a, int64_t from, int64_t limit, trilha_deadline deadline,
                                        trilha_archive_records *out, trilha_error *err) TRILHA_MUST_USE;
/* The unfinished parts and the newest finished one. */
trilha_status trilha_archive_read_tail(trilha_archive *a, trilha_archive_records *out,
                                       trilha_error *err) TRILHA_MUST_USE;
/* Calls the job's visitor. */
trilha_status trilha_archive_report(const trilha_archive_job *job, const trilha_archive_record *part,
                                    const trilha_error *problem, trilha_error *err) TRILHA_MUST_USE;
/* CANCELLED when the job is asked to stop. */
trilha_status trilha_archive_go_on(const trilha_archive_job *job, trilha_error *err) TRILHA_MUST_USE;
/* USAGE unless the job's month is NULL or YYYY-MM. */
trilha_status trilha_archive_check_month(const trilha_archive_job *job, trilha_error *err) TRILHA_MUST_USE;

/* Leaves the database to publishers between two write transactions, while there are any. Zero-initialised. */
typedef struct trilha_archive_pace {
  int64_t started_ns, log_end, quiet_from_ns;
} trilha_archive_pace;
/* Call it before each transaction. */
trilha_status trilha_archive_wait_turn(trilha_archive *a, trilha_archive_pace *pace, const trilha_archive_job *job,
                                       trilha_error *err) TRILHA_MUST_USE;

/* --- objects.c, folder.c, s3.c: files in a folder or a bucket ------------------------------------------------------
 */

typedef struct trilha_archive_object {
  const char *location, *file;
  int64_t offset, size; /* of a read; a shorter file is ARCHIVE_DAMAGED */
  trilha_deadline deadline;
  const char *query; /* of a read of a bucket itself, whose `file` is "": encoded, and sorted by name */
  /* Of a read: these adjacent row groups make up the bytes, and each must have its SHA-256. */
  const trilha_parquet_group *first_group, *last_group;
  bool if_absent; /* of a write to a bucket: CONFLICT if the file exists */
} trilha_archive_object;

void trilha_archive_hash(trilha_text bytes, char out[TRILHA_ARCHIVE_HEX_SIZE]);
/* The caller wipes and frees the copy with trilha_archive_settings_free(). NULL: out of memory. */
trilha_archive_settings *trilha_archive_settings_copy(trilha_archive *a);
void trilha_archive_settings_free(trilha_archive_settings *settings);
/* Sets an error whose text begins with the file's full name. */
trilha_status trilha_archive_fail(const trilha_archive_object *object, trilha_status status, const char *code,
                                  const char *what, trilha_error *err);
/* The error of a transfer that its caller has ended. */
trilha_status trilha_archive_stopped(const trilha_archive_object *object, trilha_error *err);
/* Replaces the content of `out` with bytes that have this SHA-256; NULL accepts any, and a shorter file. With
 * `or_moved`, a failure is followed by a try at the configured location and at the one that the catalogue has now. */
trilha_status trilha_archive_get(trilha_archive *a, const trilha_archive_object *object, const char *sha256,
                                 bool or_moved, trilha_buffer *out, trilha_error *err) TRILHA_MUST_USE;
/* Durable when it returns, and never visible in part. A folder's location must exist. */
trilha_status trilha_archive_put(trilha_archive *a, const trilha_archive_object *object, trilha_text bytes,
                                 trilha_error *err) TRILHA_MUST_USE;

/* Copies the configured location, which may be "". Returns the settings' `slip`. */
const char *trilha_archive_configured_location(trilha_archive *a, char out[TRILHA_ARCHIVE_LOCATION_MAX]);
static inline bool trilha_archive_is_bucket(const char *location) {
  return strncmp(location, "s3://", 5) == 0;
}
/* Visits the files in the month folders of a location, in any order. A location that does not exist has none. */
typedef trilha_status (*trilha_archive_file_visit)(void *user, const char *file, int64_t bytes, trilha_error *err);
trilha_status trilha_archive_list_files(trilha_archive *a, const char *location, trilha_archive_file_visit visit,
                                        void *user, trilha_error *err) TRILHA_MUST_USE;

trilha_status trilha_archive_folder_create(const char *location, trilha_error *err);
trilha_status trilha_archive_folder_list(const char *location, trilha_archive_file_visit visit, void *user,
                                         trilha_error *err);
trilha_status trilha_archive_folder_get(const trilha_archive_object *object, trilha_buffer *out, trilha_error *err);
trilha_status trilha_archive_folder_put(const trilha_archive_object *object, trilha_text bytes, trilha_error *err);
trilha_status trilha_archive_s3_get(trilha_archive *a, const trilha_archive_object *object, trilha_buffer *out,
                                    trilha_error *err);
trilha_status trilha_archive_s3_put(trilha_archive *a, const trilha_archive_object *object, trilha_text bytes,
                                    trilha_error *err);
trilha_status trilha_archive_s3_list(trilha_archive *a, const char *location, trilha_archive_file_visit visit,
                                     void *user, trilha_error *err);
bool trilha_archive_s3_location_valid(const char *location);
bool trilha_archive_s3_endpoint_valid(const char *endpoint);
/* Sets the secret access key to the first line of a private file. */
trilha_status trilha_archive_read_secret_file(const char *path, trilha_archive_credentials *credentials,
                                              trilha_error *err) TRILHA_MUST_USE;
void trilha_archive_s3_done(trilha_archive *a);

/* --- verify.c ----------------------------------------------------------------------------------------------------- */

/* Reads the whole file, checks it against `part`, and hands each row group to `visit`, which may be NULL. */
typedef trilha_status (*trilha_archive_rows_visit)(void *user, const trilha_event_row *rows, size_t count,
                                                   trilha_error *err);
trilha_status trilha_archive_read_whole(trilha_archive *a, const trilha_archive_record *part,
                                        trilha_archive_rows_visit visit, void *user, trilha_error *err) TRILHA_MUST_USE;

/* The same for a file that is not in the catalogue. Fills `part`, of which location, file and bytes are given. */
trilha_status trilha_archive_read_found(trilha_archive *a, trilha_archive_record *part, trilha_archive_rows_visit visit,
                                        void *user, trilha_error *err) TRILHA_MUST_USE;
/* Checks the file at `location` and nowhere else; with `quick` only its footer. */
trilha_status trilha_archive_check_file_at(trilha_archive *a, const trilha_archive_record *part, const char *location,
                                           bool quick, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_check_manifest_at(trilha_archive *a, const trilha_archive_record *part,
                                               const char *location, trilha_error *err) TRILHA_MUST_USE;
/* Writes the manifest beside the part's file, and reads it back. */
trilha_status trilha_archive_write_manifest(trilha_archive *a, const trilha_archive_record *part,
                                            trilha_error *err) TRILHA_MUST_USE;

/* --- restore.c ---------------------------------------------------------------------------------------------------- */

/* Adds a row to a JSON array that the caller closes, as the statements restore_rows and recover_rows take it. */
void trilha_archive_add_row(trilha_buffer *out, const trilha_event_row *row);

/* --- reader.c: rows by sequence number ---------------------------------------------------------------------------- */

/* A file's footer, or the rows of a batch of row groups or of one rare event. Immutable and shared. */
struct trilha_archive_block {
  size_t users;
  uint64_t changes;    /* of the watch when it was read */
  int64_t first, last; /* it is the block for these sequence numbers, the gap before its first event included */
  trilha_arena arena;
  trilha_archive_record part;   /* of a footer */
  trilha_parquet_group *groups; /* of a footer */
  trilha_event_row *rows;       /* of a row group */
  size_t count;
};

/* One read of the log, under one boundary. Rows reach the caller only while no snapshot has shown another boundary.
 *
 * `deadline` is for the database, and is extended after each transfer, so that slow storage fails no read. */
typedef struct trilha_archive_reader {
  trilha_archive *archive;
  trilha_deadline deadline;
  bool strict;     /* the deadline bounds transfers too, because other work waits behind this read */
  bool sequential; /* it wants every event, so it reads no rare one alone */
  int64_t boundary, horizon;
  uint64_t changes;
  trilha_archive_block *footer, *group;
  trilha_event_visit visit;
  void *user;
  int64_t delivered, last_delivered; /* over all attempts */
  bool visitor_failed;
  bool admitted;      /* see trilha_archive_admit() */
  trilha_error error; /* of the current attempt */
} trilha_archive_reader;

/* Begins an attempt: takes the current boundary. */
void trilha_archive_reader_begin(trilha_archive_reader *r);
/* Ends an attempt. True: the boundary moved, so continue with another one. Otherwise copies the error. */
bool trilha_archive_reader_must_repeat(trilha_archive_reader *r, trilha_status status, trilha_error *err);
/* A trilha_event_visit whose `user` is the reader. */
trilha_status trilha_archive_reader_deliver(void *user, const trilha_event_row *row, trilha_error *err);
/* Both are about the first archived event at or after `sequence`, and fill r->error. The first sets r->footer. The
 * second sets r->group too, and returns the event's index there. */
trilha_status trilha_archive_seek_file(trilha_archive_reader *r, int64_t sequence) TRILHA_MUST_USE;
trilha_status trilha_archive_seek(trilha_archive_reader *r, int64_t sequence, size_t *ret_index) TRILHA_MUST_USE;
trilha_status trilha_archive_deliver_one(trilha_archive_reader *r, int64_t sequence) TRILHA_MUST_USE;
/* Reads only these columns of a row group of r->footer, each verified by its own SHA-256. The rows are in `arena`. */
trilha_status trilha_archive_read_columns(trilha_archive_reader *r, const trilha_parquet_group *group,
                                          trilha_parquet_set columns, trilha_arena *arena,
                                          trilha_event_row **ret_rows) TRILHA_MUST_USE;
/* Removes r->group from the cache: a replay has passed it. */
void trilha_archive_forget_group(trilha_archive_reader *r);
void trilha_archive_cache_done(trilha_archive *a);

/* --- filter.c, query.c -------------------------------------------------------------------------------------------- */

/* A filter, and what only the operators' search adds to it. Absent texts match all. */
typedef struct trilha_archive_search {
  trilha_event_filter filter;
  trilha_text tenant_id, aggregate_type, aggregate_key;
  bool descends;
} trilha_archive_search;
/* The columns that have a condition. */
trilha_parquet_set trilha_archive_search_columns(const trilha_archive_search *s);
/* Tests the conditions on `columns`, which are some of those. */
bool trilha_archive_search_matches(const trilha_archive_search *s, trilha_parquet_set columns,
                                   const trilha_event_row *row);
/* By statistics and summary; `g` may also describe a whole file. False: no row matches. Otherwise every row meets the
 * conditions on all columns but the undecided ones. */
bool trilha_archive_search_may_match(const trilha_archive_search *s, const trilha_parquet_group *g,
                                     trilha_parquet_set *ret_undecided);
/* Delivers up to `limit` archived matches. After `until` it ends with the current row group, and shortens the search's
 * range of sequence numbers to what it has covered. */
trilha_status trilha_archive_find(trilha_archive_reader *r, trilha_archive_search *search, int64_t limit,
                                  trilha_deadline until) TRILHA_MUST_USE;

trilha_status trilha_archive_events_query(trilha_store *store, const trilha_event_filter *filter, int64_t limit,
                                          int64_t offset, trilha_deadline deadline, trilha_event_visit visit,
                                          void *user, int64_t *ret_total, trilha_error *err);

/* --- attachments.c ------------------------------------------------------------------------------------------------ */

/* Calls the job's `notice`. */
trilha_status trilha_archive_notify(const trilha_archive_job *job, const char *kind, trilha_text text,
                                    trilha_error *err) TRILHA_MUST_USE;
/* `operation` is "remove" or "restore". Gives each finding to the job's `notice`, and fails if one is an obstacle. */
trilha_status trilha_archive_refuse_obstacles(trilha_archive *a, const char *operation, const trilha_archive_job *job,
                                              trilha_error *err) TRILHA_MUST_USE;
/* Returns a run's `status`. If an obstacle has appeared during the run, the error that names it replaces the step's. */
trilha_status trilha_archive_name_obstacles(trilha_archive *a, const char *operation, trilha_status status,
                                            trilha_error *err) TRILHA_MUST_USE;
/* Gives the job's `notice` the event after `after` whose time of storage keeps later ones from being archived. */
trilha_status trilha_archive_name_blocker(trilha_archive *a, const trilha_archive_job *job, int64_t after,
                                          int64_t before_us, trilha_error *err) TRILHA_MUST_USE;
/* The job's `before`, or its default. */
trilha_status trilha_archive_read_before(const trilha_archive_job *job, int64_t *ret_us,
                                         trilha_error *err) TRILHA_MUST_USE;
/* Fails if the files would show this role more than the database does, or lack events above `sound_to`. */
trilha_status trilha_archive_require_readable(trilha_archive *a, int64_t sound_to, trilha_deadline deadline,
                                              trilha_error *err) TRILHA_MUST_USE;
/* The same, once for a read. Call it before using or counting archived events, cached ones too. Fills r->error. */
trilha_status trilha_archive_admit(trilha_archive_reader *r) TRILHA_MUST_USE;

/* --- reads.c, repeats.c ------------------------------------------------------------------------------------------- */

/* Leaves *ret_sequence as it is unless the database has this id among the keys of archived events. */
trilha_status trilha_archive_locate(trilha_archive *a, const unsigned char event_id[16], trilha_deadline deadline,
                                    int64_t *ret_sequence, trilha_error *err);
trilha_status trilha_archive_read_by_id(trilha_archive_reader r, const unsigned char event_id[16], trilha_error *err);
trilha_status trilha_archive_append(trilha_store *store, const trilha_event_row *rows, size_t count,
                                    trilha_deadline deadline, trilha_arena *arena, trilha_append_result *results,
                                    int64_t *ret_registry_revision, trilha_error *err);
trilha_status trilha_archive_sequence_taken(trilha_store *store, const trilha_event_row *events, size_t count,
                                            bool *ret_taken, trilha_error *err);

/* --- browse.c ----------------------------------------------------------------------------------------------------- */

trilha_status trilha_archive_on_log(trilha_store *store, const trilha_statement_call *call, trilha_error *err);
trilha_status trilha_archive_events_by_keys(trilha_store *store, const trilha_event_key *wanted, size_t count,
                                            trilha_event_visit visit, void *user, trilha_error *err);

#endif
