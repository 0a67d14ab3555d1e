/* archive/place: decides whether this database may archive to a location. See place.h. */
#include "archive/place.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/copy_question.h"
#include "store/history.h"

typedef enum state { REFUSED, NEW, OWN, UNMARKED, MOVED } state;

trilha_status trilha_archive_refuse_no_location(const char *option, trilha_error *err) {
  return trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID",
                          "the archive has no location: pass %s FOLDER or %s s3://BUCKET/PREFIX, or set archive.to",
                          option, option);
}

trilha_status trilha_archive_refuse_slip(const trilha_archive_place *p, trilha_error *err) {
  if (p->slip == NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID",
                          "the archive's location would be %s, which is probably a mistake: %s. If such a folder is "
                          "meant, write a relative path that begins with ./",
                          p->location, p->slip);
}

static bool is_copy_of_owner(const trilha_archive_place *p) {
  return p->kinship == TRILHA_ARCHIVE_COPY && (p->marker == TRILHA_ARCHIVE_MARKER_KNOWN || p->newest.last != 0);
}

/* A server's database is a copy until somebody answers. A SQLite file is one until it takes the archive over. */
static bool awaits_answer(const trilha_archive_place *p) {
  return is_copy_of_owner(p) && p->inode == 0;
}

trilha_status trilha_archive_require_owner(const trilha_archive_place *p, trilha_error *err) {
  if (p->kinship == TRILHA_ARCHIVE_DETACHED)
    return trilha_error_set(
        err, TRILHA_CONFLICT, "ARCHIVE_NOT_OWNER",
        "this database is a detached copy, and only reads its original's archive; remove archive.to, or "
        "give it an empty location with `trilha archive adopt --to OTHER --allow-missing --yes`");
  if (awaits_answer(p))
    return trilha_error_set(
        err, TRILHA_CONFLICT, "ARCHIVE_NOT_OWNER",
        "this database looks like a copy, and the archive %s is its original's. " TRILHA_COPY_QUESTION, p->location);
  const char *why = p->marker == TRILHA_ARCHIVE_MARKER_DAMAGED ? "has a damaged marker file, so its owner is unknown"
                    : p->marker == TRILHA_ARCHIVE_MARKER_AHEAD
                        ? "was last written by another copy of this database, or after the backup that this one is from"
                    : is_copy_of_owner(p) ? "belongs to the file that this one was copied or restored from"
                                          : NULL;
  if (why == NULL) return TRILHA_OK;
  return trilha_error_set(
      err, TRILHA_CONFLICT, "ARCHIVE_NOT_OWNER",
      "the archive %s %s. If this database has replaced the other for good, run `trilha archive "
      "adopt --take-over --yes` with this location as --to. A copy for tests must not archive there",
      p->location, why);
}

trilha_status trilha_archive_refuse_foreign(const trilha_archive_place *p, trilha_error *err) {
  if (p->was_empty)
    return trilha_error_set(
        err, TRILHA_CONFLICT, "ARCHIVE_FOREIGN",
        "%s is the archive of a log that began as the same empty database. If this one is its restored backup, run "
        "`trilha archive recover --yes` and then `trilha archive adopt --take-over --yes` with that location. If it is "
        "another clone of a template, give it a folder or prefix of its own",
        p->location);
  return trilha_error_set(
      err, TRILHA_CONFLICT, "ARCHIVE_FOREIGN",
      "%s is the archive of another log; check the store, or give this log a folder or prefix of its own", p->location);
}

trilha_status trilha_archive_require_no_other_files(trilha_archive *a, const trilha_archive_place *p,
                                                    const trilha_archive_job *job, trilha_error *err) {
  trilha_archive_strays strays = {0};
  const bool is_used = p->newest.last != 0 && (p->marker != TRILHA_ARCHIVE_MARKER_FOREIGN || !p->claimed) &&
                       trilha_archive_check_file_at(a, &p->newest, p->location, true, NULL) == TRILHA_OK;
  if (p->marker == TRILHA_ARCHIVE_MARKER_FOREIGN && !is_used) return trilha_archive_refuse_foreign(p, err);
  trilha_status status = trilha_archive_count_strays(a, p, job, &strays, err);
  if (status != TRILHA_OK) return status;
  if (strays.newer > 0)
    return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_AHEAD",
                            "the archive %s has files with events that this database lacks, as after a restore from an "
                            "older backup; `trilha archive recover` with this location as --from lists them and takes "
                            "them back. A copy for tests must not archive there",
                            p->location);
  return strays.foreign > 0 && !is_used && p->marker != TRILHA_ARCHIVE_MARKER_AHEAD
             ? trilha_archive_refuse_foreign(p, err)
             : TRILHA_OK;
}

static trilha_status refuse_unproven(const trilha_archive_place *p, trilha_error *err) {
  if (strcmp(p->location, p->recorded) == 0)
    return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_NOT_PROVEN",
                            "%s lacks the marker or the newest file of this log's archive; mount its volume or put the "
                            "files back (they may be hidden beneath a mount point). If they are lost for good, run "
                            "`trilha archive adopt --allow-missing --yes`",
                            p->location);
  return trilha_error_set(
      err, TRILHA_CONFLICT, "ARCHIVE_NOT_PROVEN",
      "this log's archive is %s, not %s. To move it, copy its files and run `trilha archive adopt "
      "--yes` with the new location as --to; add --allow-missing to leave the old files where they are",
      p->recorded, p->location);
}

static trilha_status require_newest_file(trilha_archive *a, const trilha_archive_place *p, trilha_error *err) {
  trilha_error cause = {0};
  if (trilha_archive_check_file_at(a, &p->newest, p->location, true, &cause) == TRILHA_OK) return TRILHA_OK;
  return strcmp(cause.code, "ARCHIVE_MISSING") == 0 ? refuse_unproven(p, err) : trilha_error_copy(err, &cause);
}

/* The location has a marker of this database. */
static trilha_status decide_marked(trilha_archive *a, const trilha_archive_place *p, state *out, trilha_error *err) {
  *out = p->newest.last == 0 || strcmp(p->location, p->recorded) == 0 ? OWN : MOVED;
  /* A marker from before the last move: the archive has left this location. */
  if (*out == MOVED && *p->claim_location != '\0' && strcmp(p->claim_location, p->recorded) != 0)
    return refuse_unproven(p, err);
  /* An outdated marker may be that of an old copy of the archive, such as one beneath a mount point. */
  return *out == OWN && p->claim_last >= p->newest.last ? TRILHA_OK : require_newest_file(a, p, err);
}

static trilha_status decide_first(trilha_archive *a, const trilha_archive_place *p, const trilha_archive_job *job,
                                  trilha_error *err) {
  if (p->claimed && !p->provisional && strcmp(p->location, p->recorded) == 0) return refuse_unproven(p, err);
  trilha_status status = trilha_archive_require_no_other_files(a, p, job, err);
  if (status != TRILHA_OK || trilha_archive_is_bucket(p->location)) return status;
  const char *doubt = trilha_archive_volume_doubt(p->location, p->device);
  if (doubt == NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CONFLICT, "ARCHIVE_NOT_PROVEN",
                          "no archive was created at %s: %s. Mount the volume, or create the archive there on purpose "
                          "with `trilha archive adopt --yes` and this location as --to",
                          p->location, doubt);
}

static trilha_status decide(trilha_archive *a, trilha_archive_place *p, const trilha_archive_job *job, state *out,
                            trilha_error *err) {
  trilha_status status = trilha_archive_read_record(a, p, err);
  if (status != TRILHA_OK || *p->location == '\0') return status;
  status = trilha_archive_refuse_slip(p, err);
  if (status == TRILHA_OK) status = trilha_archive_read_marker(a, p, err);
  if (status == TRILHA_OK && p->marker == TRILHA_ARCHIVE_MARKER_FOREIGN && (p->claimed || p->newest.last == 0))
    return trilha_archive_refuse_foreign(p, err);
  if (status == TRILHA_OK) status = trilha_archive_require_owner(p, err);
  if (status != TRILHA_OK) return status;
  if (p->marker == TRILHA_ARCHIVE_MARKER_KNOWN) return decide_marked(a, p, out, err);
  *out = p->newest.last == 0 ? NEW : strcmp(p->location, p->recorded) == 0 ? UNMARKED : MOVED;
  if (*out == NEW) return decide_first(a, p, job, err);
  if (*out == MOVED && p->claimed) return refuse_unproven(p, err);
  status = require_newest_file(a, p, err);
  return status == TRILHA_OK ? trilha_archive_require_no_other_files(a, p, job, err) : status;
}

trilha_status trilha_archive_describe_place(trilha_archive *a, trilha_archive_location *out, trilha_error *err) {
  static const char *const names[] = {"", "new", "own", "unmarked", "moved"};
  trilha_archive_place p = {0};
  state found = REFUSED;
  trilha_status status = decide(a, &p, &(trilha_archive_job){0}, &found, err);
  snprintf(out->location, sizeof out->location, "%s", p.location);
  snprintf(out->recorded, sizeof out->recorded, "%s", p.recorded);
  snprintf(out->state, sizeof out->state, "%s",
           p.kinship == TRILHA_ARCHIVE_DETACHED ? "detached"
           : status == TRILHA_OK                ? names[found]
           : awaits_answer(&p)                  ? "copy"
                                                : names[REFUSED]);
  return status;
}

trilha_status trilha_archive_require_own(trilha_archive *a, const char *location, trilha_error *err) {
  trilha_archive_place p = {0};
  state found = REFUSED;
  snprintf(p.location, sizeof p.location, "%s", location);
  trilha_status status = decide(a, &p, &(trilha_archive_job){0}, &found, err);
  if (status != TRILHA_OK || (found == OWN && strcmp(p.location, p.recorded) == 0)) return status;
  return refuse_unproven(&p, err);
}

/* A new token shuts out every copy that was made before. An idle run writes one only if it is certainly the owner, so
 * that an idle copy never takes the archive. Storage that never overwrites a file keeps its first marker, which an
 * older backup knows too, so there the files must show that none is newer. */
static trilha_status renew(trilha_archive *a, const trilha_archive_place *p, const trilha_archive_job *job,
                           trilha_archive_claim *claim, trilha_error *err) {
  trilha_error cause = {0};
  if (claim->last == 0 && p->kinship != TRILHA_ARCHIVE_SAME) return TRILHA_OK;
  if (trilha_archive_write_claim(a, p, claim, &cause) == TRILHA_OK) return TRILHA_OK;
  const bool is_recorded = p->claimed && strcmp(p->location, p->recorded) == 0;
  if (!is_recorded || strcmp(cause.code, "ARCHIVE_DENIED") != 0) return trilha_error_copy(err, &cause);
  return trilha_archive_require_no_other_files(a, p, job, err);
}

/* Whether root would create the folder where another user can. That user's service could then not write to it. */
static bool would_lock_out(const char *folder) {
  char path[TRILHA_ARCHIVE_LOCATION_MAX];
  struct stat about;
  if (geteuid() != 0 || stat(folder, &about) == 0) return false;
  snprintf(path, sizeof path, "%s", folder);
  for (char *slash = strrchr(path, '/'); slash != NULL; slash = strrchr(path, '/')) {
    *slash = '\0';
    if (stat(path, &about) == 0) return about.st_uid != 0 || (about.st_mode & (S_IWGRP | S_IWOTH)) != 0;
  }
  return false;
}

trilha_status trilha_archive_enter(trilha_archive *a, const char *location, const trilha_archive_job *job, int64_t last,
                                   const char *user, bool *ret_unmarked, trilha_error *err) {
  trilha_archive_place p = {0};
  trilha_archive_claim claim = {.last = last, .user = user};
  state found = REFUSED;
  snprintf(p.location, sizeof p.location, "%s", location);
  trilha_status status = job->dry_run ? TRILHA_OK : trilha_log_record_address(a->store, err);
  if (status == TRILHA_OK) status = decide(a, &p, job, &found, err);
  if (status != TRILHA_OK) return status;
  if (found == MOVED) return trilha_archive_follow_move(a, &p, job, user, err);
  if (strcmp(p.location, p.recorded) != 0) status = trilha_archive_verify_moved_strays(a, &p, job, false, err);
  if (status != TRILHA_OK) return status;
  claim.provisional = found == NEW && last == 0;
  const bool is_marked = p.provisional && strcmp(p.location, p.recorded) == 0;
  if (job->dry_run) return TRILHA_OK;
  if (claim.provisional && (is_marked || trilha_archive_is_bucket(location))) return TRILHA_OK;
  *ret_unmarked = claim.provisional && would_lock_out(location);
  if (*ret_unmarked) return TRILHA_OK;
  if (found == OWN) return renew(a, &p, job, &claim, err);
  /* An idle run marks a new folder if it can: the first event may be due months later, when the volume is missing. */
  trilha_error cause = {0};
  if (found == NEW && !trilha_archive_is_bucket(location)) status = trilha_archive_folder_create(location, &cause);
  if (!claim.provisional) claim.action = found == NEW ? "trilha.archive.created" : "trilha.archive.adopted";
  if (status == TRILHA_OK) status = trilha_archive_write_claim(a, &p, &claim, &cause);
  *ret_unmarked = status != TRILHA_OK;
  return status == TRILHA_OK || claim.provisional ? TRILHA_OK : trilha_error_copy(err, &cause);
}
