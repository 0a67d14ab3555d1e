/* trilha/archive.h: moving old events to Parquet files in a folder or an S3 bucket (docs/operating/archive.md).
 *
 * Every read of the log crosses the archive by itself. A handle needs trilha_archive_configure() only for a bucket, or
 * when the archive was moved. A read that needs a file which is missing, damaged or unreachable fails with
 * ARCHIVE_MISSING, ARCHIVE_DAMAGED, ARCHIVE_UNAVAILABLE or ARCHIVE_DENIED, and names the file. All calls are
 * thread-safe.
 */
#ifndef TRILHA_ARCHIVE_H
#define TRILHA_ARCHIVE_H

#include "trilha/trilha.h"

#ifdef __cplusplus
extern "C" {
#endif

/** NULL or "" leaves a member unset. The library reads no environment variable and asks no metadata service. */
typedef struct trilha_archive_options {
  size_t size;          /**< set to sizeof(trilha_archive_options) */
  const char *location; /**< a folder or s3://BUCKET/PREFIX: where new files go, and where a file is looked for that
                             cannot be read from its recorded location */
  const char *endpoint; /**< of an S3-compatible server, such as https://minio.example:9000, also with a path; default:
                           Amazon S3 */
  const char *region;   /**< default us-east-1 */
  const char *access_key_id, *secret_access_key, *session_token;
  const char *ca_file;                /**< PEM certificates to trust; default: the system's */
  const char *secret_access_key_file; /**< instead of secret_access_key: a private file, which is read now and again
                                           when the server refuses the secret */
  const char *credentials_file; /**< instead of a key: a private file with the JSON of AWS's credential_process, which
                                     is read before every request */
  const char *const *credential_process; /**< instead of a key: a program and its arguments, ended by NULL, that prints
                                              this JSON. It runs without a shell: before the first request, before
                                              the Expiration, and when the server refuses the credentials. */
  const char *proxy;                     /**< an http:// or https:// proxy for requests to the bucket */
  const char *proxy_ca_file;             /**< PEM certificates to trust for an https:// proxy */
  const char *problem; /**< why the caller could not load its settings; a read that needs the bucket then fails with
                            ARCHIVE_DENIED and this text */
} trilha_archive_options;

/** Replaces the handle's archive settings with a copy of these; call it again to rotate credentials.
 * USAGE (ARCHIVE_SETTING_INVALID); IO (FILE_READ) or DENIED (KEY_FILE_OPEN_TO_OTHERS) for secret_access_key_file. */
TRILHA_API trilha_status trilha_archive_configure(trilha *handle, const trilha_archive_options *options,
                                                  trilha_error *error) TRILHA_MUST_USE;

/** One file. Valid during the visit. Times are RFC 3339. Of a planned part only the range and the month are known. */
typedef struct trilha_archive_part {
  size_t size;
  int64_t first_sequence, last_sequence, events, bytes;
  const char *month; /**< in which its events were stored, in UTC: "2026-06" */
  const char *state; /**< "planned", "verified" (its rows are being removed), "archived", "restoring" or "restored";
                          from trilha_archive_recover() "newer", "recovered" or "renumbered"; from trilha_archive_run()
                        also "expired" (its ids have) */
  const char *location, *file, *sha256;
  const char *min_timestamp, *max_timestamp, *verified_at;
  const trilha_error *problem; /**< from trilha_archive_verify(); NULL: none */
} trilha_archive_part;

/** Anything but TRILHA_OK ends the call and is returned. */
typedef trilha_status (*trilha_archive_visit)(void *user, const trilha_archive_part *part);

/** Lists the parts, oldest first. It reads no file. */
TRILHA_API trilha_status trilha_archive_list(trilha *handle, trilha_archive_visit visit, void *user,
                                             trilha_error *error) TRILHA_MUST_USE;

/** Something about the log that matters for moving its events. Valid during the visit. */
typedef struct trilha_archive_notice {
  size_t size;
  /** "obstacle": an attached object prevents the operation. "warning": it goes on, but affects an object or may be
   * stopped by it. "kept": an object keeps an emptied partition from being dropped. "blocked": an event's time of
   * storage holds back later events. "awaited": a consumer keeps ids from expiring. Only from trilha_archive_inspect():
   * "exposed" (row security does not cover archived events), "left_behind" (events below the boundary are still in the
   * database) and "replication" (subscribers will miss partitions), "behind" (the text is a colony whose lag leaves out
   * events whose ids have expired). */
  const char *kind;
  trilha_text text; /**< names the object or event, and the fix */
} trilha_archive_notice;

enum { TRILHA_ARCHIVE_IDS_MS_MIN = 7 * 86400000 };

typedef struct trilha_archive_job {
  size_t size;        /**< set to sizeof(trilha_archive_job) */
  const char *before; /**< run: only events stored before this time, date or duration ago; default: the start of the
                           current month in UTC */
  int64_t part_bytes; /**< run: a file ends once it has this size; 0: 32 MiB; at most 1 GiB */
  const char *month;  /**< verify: only this month; restore: this month and all later ones; NULL: all */
  bool dry_run;       /**< visit what would be moved, and change nothing */
  bool quick;         /**< verify: read only each file's footer; recover: trust a marker that is up to date */
  trilha_archive_visit visit;      /**< called for each finished part; may be NULL */
  bool (*should_stop)(void *user); /**< asked between steps; true ends the call with CANCELLED. May be NULL. */
  void *user;
  /** run, restore, inspect: called for each notice, in a dry run too; it must not use the handle. Anything but
   * TRILHA_OK ends the call. May be NULL. */
  trilha_status (*notice)(void *user, const trilha_archive_notice *notice);
  bool alone;         /**< verify: read every file at the configured location, and nowhere else */
  bool take_over;     /**< adopt: although another copy of this database owns the archive */
  bool allow_missing; /**< adopt: a file that is not at the location keeps its recorded one */
  int64_t ids_ms; /**< run: the ids of archived events expire this long after they were stored, so that only their files
                       know them; at least TRILHA_ARCHIVE_IDS_MS_MIN; 0: none expires */
  /** run: the log stops checking an aggregate for reused sequences this long after an outbox last relayed one of its
   * messages. It must exceed the age of any backup from which an outbox may be restored. At least
   * TRILHA_ARCHIVE_IDS_MS_MIN; 0: it never stops. */
  int64_t sequences_ms;
  /** verify with `quick`: accept the files that a bucket lists with their recorded size, and read only eight of them */
  bool trust_listing;
} trilha_archive_job;

/** Moves events to the configured location, oldest first. The newest event always stays in the database.
 *
 * Rows are removed only after their file was read back and compared with them. The call may be interrupted at any
 * point and repeated, and several processes may run it at once. On PostgreSQL it needs the owner of the log. Give it a
 * handle of its own, or it shares the write connection with that handle's publishers.
 * A log's first run creates the archive. Later runs need the proof that trilha_archive_check_location() describes.
 * CONFLICT (ARCHIVE_OBSTACLE, ARCHIVE_RESTORING, ARCHIVE_OLDER_PROGRAM); UNSUPPORTED (ARCHIVE_COLUMN_UNKNOWN). */
TRILHA_API trilha_status trilha_archive_run(trilha *handle, const trilha_archive_job *job,
                                            trilha_error *error) TRILHA_MUST_USE;

/** Reads every file and its manifest and compares them with the catalogue. It visits all parts, and then returns the
 * first problem. */
TRILHA_API trilha_status trilha_archive_verify(trilha *handle, const trilha_archive_job *job,
                                               trilha_error *error) TRILHA_MUST_USE;

/** Moves events back into the database, newest part first. It deletes no file: older backups refer to them. It may be
 * interrupted and repeated. On PostgreSQL it needs the owner of the log. */
TRILHA_API trilha_status trilha_archive_restore(trilha *handle, const trilha_archive_job *job,
                                                trilha_error *error) TRILHA_MUST_USE;

/** Gives the job's `notice` all that trilha_archive_run() would report, and what is wrong with the log as it is.
 *
 * It reads no file, changes nothing and needs only the reader duty. Obstacles are notices here, not errors. */
TRILHA_API trilha_status trilha_archive_inspect(trilha *handle, const trilha_archive_job *job,
                                                trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_archive_location {
  size_t size;         /**< set to sizeof(trilha_archive_location) */
  char location[1024]; /**< the configured location in full, or else the recorded one; "": neither is known */
  char recorded[1024]; /**< where the database last archived to; "": nowhere */
  char state[16];      /**< "own"; "new": a run creates it; "unmarked": proven by its files, and a run marks it;
                            "moved": a copy, which a run verifies and records; "detached": refused, because the
                            database is a copy for staging; "": refused or unknown */
} trilha_archive_location;

/** Finds out whether this database may archive to the location, and changes nothing. It fills `ret_location` also when
 * it refuses. CONFLICT (ARCHIVE_NOT_PROVEN, ARCHIVE_FOREIGN, ARCHIVE_NOT_OWNER, ARCHIVE_AHEAD). */
TRILHA_API trilha_status trilha_archive_check_location(trilha *handle, trilha_archive_location *ret_location,
                                                       trilha_error *error) TRILHA_MUST_USE;

/** Makes the configured location this database's archive: creates it, or verifies every file there and records the
 * move.
 *
 * It also writes lost manifests again. It visits each part, with its location afterwards or with its problem, and
 * records nothing if there is one. On PostgreSQL it needs the owner of the log. */
TRILHA_API trilha_status trilha_archive_adopt(trilha *handle, const trilha_archive_job *job,
                                              trilha_error *error) TRILHA_MUST_USE;

/** Takes back the events that the archive has and the log lacks, as after a restore from an older backup.
 *
 * Events keep their numbers if those are above the log's end, and are otherwise appended with new ones. It visits each
 * such file, with the number of lacking events in `events`. It writes nothing to the archive, and may be interrupted
 * and repeated. A bucket must allow listing. On PostgreSQL all but a dry run need the owner of the log. */
TRILHA_API trilha_status trilha_archive_recover(trilha *handle, const trilha_archive_job *job,
                                                trilha_error *error) TRILHA_MUST_USE;

/** Sizes are in bytes; -1: this store does not know. Times are RFC 3339; "" means none. */
typedef struct trilha_log_status {
  size_t size;                           /**< set to sizeof(trilha_log_status) */
  int64_t first_sequence, last_sequence; /**< of the events that are read from the database; 0: none */
  char oldest_at[32];                    /**< when the first of them was stored */
  int64_t database_bytes;                /**< the log with its indexes; on SQLite all that is used of the file */
  int64_t archive_index_bytes;           /**< what the database keeps of archived events */
  int64_t free_bytes;                    /**< unused pages of an SQLite file */
  int64_t archived_to;                   /**< the last sequence number that is read from the archive; 0: none */
  int64_t archive_parts, archive_events, archive_bytes;
  int64_t unfinished_parts; /**< planned, verified or restoring */
  char archived_at[32];     /**< when the newest part was verified */
  int64_t ids_expired_to;   /**< the last sequence number whose id has expired; 0: none */
  char ids_expired_at[32];  /**< when that event was stored; a repeated id of any later event is a duplicate */
} trilha_log_status;

/** Reads the catalogue and the database's own statistics; it counts no rows and reads no file. */
TRILHA_API trilha_status trilha_log_get_status(trilha *handle, trilha_log_status *ret_status,
                                               trilha_error *error) TRILHA_MUST_USE;

/** One partition of a PostgreSQL log. Valid during the visit. */
typedef struct trilha_log_partition_size {
  size_t size;
  trilha_text name, bounds;
  int64_t bytes, estimated_events; /**< -1 events: not analysed yet */
  trilha_text month;               /**< YYYY-MM for which it was opened; absent for the spare */
} trilha_log_partition_size;

typedef trilha_status (*trilha_log_partition_size_visit)(void *user, const trilha_log_partition_size *partition);

/** Visits nothing on a log without partitions. The visitor must not use the handle. */
TRILHA_API trilha_status trilha_log_partition_sizes(trilha *handle, trilha_log_partition_size_visit visit, void *user,
                                                    trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
