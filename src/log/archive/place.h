/* archive/place: which location is this log's archive, and whether this database owns it. Private.
 *
 * A log is identified by the id of its first event. The archive's marker file names the log, and has a random token
 * that the owner stored in its database before it wrote the marker. A copy of the database therefore fails one of two
 * tests: it is recognised as a copy, or it lacks the owner's latest token. */
#ifndef TRILHA_ARCHIVE_PLACE_H
#define TRILHA_ARCHIVE_PLACE_H

#include "archive/archive_internal.h"
#include "base/uuid.h"

typedef enum trilha_archive_kinship {
  TRILHA_ARCHIVE_SAME,      /* the server process or file that made the last claim */
  TRILHA_ARCHIVE_SUCCESSOR, /* restarted, promoted, moved or renamed; a copy that looks like that cannot be ruled out */
  TRILHA_ARCHIVE_COPY,
  TRILHA_ARCHIVE_DETACHED /* a copy for staging, which has not adopted a location of its own */
} trilha_archive_kinship;

typedef enum trilha_archive_marker {
  TRILHA_ARCHIVE_MARKER_ABSENT,
  TRILHA_ARCHIVE_MARKER_DAMAGED,
  TRILHA_ARCHIVE_MARKER_FOREIGN, /* only another log has one */
  TRILHA_ARCHIVE_MARKER_AHEAD,   /* of this log, with a token that this database lacks */
  TRILHA_ARCHIVE_MARKER_KNOWN
} trilha_archive_marker;

/* Zero-initialised, or with `location` or `restoring` set. */
typedef struct trilha_archive_place {
  /* What the settings and the database say. */
  char location[TRILHA_ARCHIVE_LOCATION_MAX]; /* the configured one, or else the recorded one */
  char recorded[TRILHA_ARCHIVE_LOCATION_MAX]; /* of the last claim, or else of the newest part */
  const char *slip;
  bool restoring; /* an operator recovers or takes over, and so says that this database replaces the owner */
  bool claimed;
  char token[TRILHA_UUID_TEXT_SIZE]; /* of the last claim */
  char log[TRILHA_UUID_TEXT_SIZE];   /* "": the log is empty */
  int64_t log_first, inode, device;
  char installed_at[TRILHA_TIMESTAMP_SIZE];    /* the same in every backup, also one without events */
  char first_stored_at[TRILHA_TIMESTAMP_SIZE]; /* of the first event; "": there is none, or it is archived */
  trilha_archive_kinship kinship;
  trilha_archive_record newest; /* `last` is 0 when no part has a file */

  /* What the location says. */
  trilha_archive_marker marker;
  bool was_empty;   /* the marker names another first event, but this may be its log, restored from an empty backup */
  bool provisional; /* the last claim left a provisional marker here, which proves the volume and names no owner */
  char marker_file[TRILHA_ARCHIVE_FILE_MAX];
  char claim_location[TRILHA_ARCHIVE_LOCATION_MAX]; /* of a known marker; "": its claim was interrupted */
  int64_t claim_last;
} trilha_archive_place;

/* --- location.c --------------------------------------------------------------------------------------------------- */

/* Why a location, as the user wrote it, is probably a mistake; NULL if it is not. */
const char *trilha_archive_location_slip(const char *location);
/* Why a folder is probably not on the volume that was meant; NULL if nothing suggests that. `database_device` is that
 * of a database on this machine, -1 if that is unknown, and 0 for one on another machine. */
const char *trilha_archive_volume_doubt(const char *folder, int64_t database_device);
/* The first sequence number in the name of a part's file or manifest. */
int64_t trilha_archive_first_in_name(const char *file);
/* The part that has this file, or NULL. */
const trilha_archive_record *trilha_archive_find_file(const trilha_archive_records *records, const char *file);

/* --- marker.c ----------------------------------------------------------------------------------------------------- */

/* Fills the first half of `p`. */
trilha_status trilha_archive_read_record(trilha_archive *a, trilha_archive_place *p, trilha_error *err) TRILHA_MUST_USE;
/* Whether a read failed because the file does not exist. Without the right to list a bucket, Amazon S3 answers
 * AccessDenied for such a file, so that counts too. */
bool trilha_archive_may_be_absent(const trilha_error *cause);
/* Fills the second half. */
trilha_status trilha_archive_read_marker(trilha_archive *a, trilha_archive_place *p, trilha_error *err) TRILHA_MUST_USE;

typedef struct trilha_archive_claim {
  int64_t last;       /* the end of the part that is about to be written, or 0 */
  const char *moved;  /* a JSON array of the ends of parts that were verified at the location; NULL: none */
  const char *action; /* for the audit trail; NULL: a routine claim */
  const char *user;
  bool provisional;
} trilha_archive_claim;
/* Writes a marker with a new token, and records this database and location as the archive's. */
trilha_status trilha_archive_write_claim(trilha_archive *a, const trilha_archive_place *p,
                                         const trilha_archive_claim *claim, trilha_error *err) TRILHA_MUST_USE;

/* --- place.c ------------------------------------------------------------------------------------------------------ */

/* Proves that this database may archive to `location`, and claims it for a part that ends at `last`. With 0 it creates
 * no archive. A dry run only proves. Sets *ret_unmarked if an idle run leaves a new folder without a marker. */
trilha_status trilha_archive_enter(trilha_archive *a, const char *location, const trilha_archive_job *job, int64_t last,
                                   const char *user, bool *ret_unmarked, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_require_own(trilha_archive *a, const char *location, trilha_error *err) TRILHA_MUST_USE;
/* Each refuses with the error that names the way on. */
trilha_status trilha_archive_refuse_no_location(const char *option, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_refuse_foreign(const trilha_archive_place *p, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_refuse_slip(const trilha_archive_place *p, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_require_owner(const trilha_archive_place *p, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_require_no_other_files(trilha_archive *a, const trilha_archive_place *p,
                                                    const trilha_archive_job *job, trilha_error *err) TRILHA_MUST_USE;

/* --- adopt.c ------------------------------------------------------------------------------------------------------ */

/* Verifies the files of the recorded location at the new one, and records it. */
trilha_status trilha_archive_follow_move(trilha_archive *a, const trilha_archive_place *p,
                                         const trilha_archive_job *job, const char *user,
                                         trilha_error *err) TRILHA_MUST_USE;

/* --- recover.c ---------------------------------------------------------------------------------------------------- */

/* Counts of the files at a location that are not in the catalogue and have events which the log lacks. */
typedef struct trilha_archive_strays {
  int64_t newer, foreign; /* of this log, and of another */
} trilha_archive_strays;
/* Looks only at files above the archive's boundary. A bucket that cannot be listed passes unless its marker is ahead.
 */
trilha_status trilha_archive_count_strays(trilha_archive *a, const trilha_archive_place *p,
                                          const trilha_archive_job *job, trilha_archive_strays *out,
                                          trilha_error *err) TRILHA_MUST_USE;
/* Verifies, at the new location, the files of the earlier ones that are not in the catalogue. Unless the copy
 * must be `whole`, only a damaged file is refused. */
trilha_status trilha_archive_verify_moved_strays(trilha_archive *a, const trilha_archive_place *p,
                                                 const trilha_archive_job *job, bool whole,
                                                 trilha_error *err) TRILHA_MUST_USE;

#endif
