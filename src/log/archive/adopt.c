/* archive/adopt: makes a location this database's archive, after verifying its files there and nowhere else. */
#include <stdlib.h>
#include <sys/stat.h>

#include "archive/place.h"

typedef struct adoption {
  trilha_archive *archive;
  const trilha_archive_place *place;
  const trilha_archive_job *job;
  bool only_recorded; /* parts at older locations need not be here */
  trilha_archive_records all;
  trilha_buffer moved;
} adoption;

/* Sets the part's location if its file is sound at the new one. A file that is recorded there was verified before. */
static trilha_status verify_part(adoption *d, trilha_archive_record *part, trilha_error *problem) {
  const trilha_archive_place *p = d->place;
  const bool stays = strcmp(part->location, p->location) == 0;
  trilha_status status = trilha_archive_check_file_at(d->archive, part, p->location, stays, problem);
  if (status == TRILHA_OK && !stays) {
    trilha_buffer_add_format(&d->moved, "%c%lld", d->moved.size == 0 ? '[' : ',', (long long)part->last);
    memcpy(part->location, p->location, sizeof part->location);
  }
  const bool optional = d->job->allow_missing || (d->only_recorded && strcmp(part->location, p->recorded) != 0);
  if (!optional || !trilha_archive_may_be_absent(problem)) return status;
  trilha_error_clear(problem);
  return TRILHA_OK;
}

static trilha_status verify_all(adoption *d, trilha_error *err) {
  trilha_error first = {0};
  trilha_status status = trilha_archive_read_parts(d->archive, 0, INT64_MAX, trilha_archive_soon(), &d->all, err);
  /* A part that was added meanwhile is for the claim to notice. */
  while (d->all.count > 0 && d->all.parts[d->all.count - 1].last > d->place->newest.last) d->all.count--;
  for (size_t i = 0; status == TRILHA_OK && i < d->all.count; i++) {
    trilha_error problem = {0};
    const bool sound = verify_part(d, &d->all.parts[i], &problem) == TRILHA_OK;
    if (!sound) trilha_error_copy(&first, &problem);
    status = trilha_archive_report(d->job, &d->all.parts[i], sound ? NULL : &problem, err);
    if (status == TRILHA_OK) status = trilha_archive_go_on(d->job, err);
  }
  if (d->moved.size > 0) trilha_buffer_add_char(&d->moved, ']');
  if (status != TRILHA_OK || first.status == TRILHA_OK)
    return status == TRILHA_OK ? trilha_buffer_check(&d->moved, err) : status;
  trilha_error_while(&first, "verifying %s, which was not recorded; the archive is %s", d->place->location,
                     d->place->recorded);
  return trilha_error_copy(err, &first);
}

static trilha_status repair_manifests(adoption *d, trilha_error *err) {
  const char *location = d->place->location;
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < d->all.count; i++) {
    const trilha_archive_record *part = &d->all.parts[i];
    if (strcmp(part->location, location) == 0 &&
        trilha_archive_check_manifest_at(d->archive, part, location, NULL) != TRILHA_OK)
      status = trilha_archive_write_manifest(d->archive, part, err);
  }
  return status;
}

static trilha_status adopt(adoption *d, const char *action, const char *user, trilha_error *err) {
  const trilha_archive_place *p = d->place;
  trilha_status status = verify_all(d, err);
  if (status == TRILHA_OK && !d->job->allow_missing)
    status = trilha_archive_verify_moved_strays(d->archive, p, d->job, !d->only_recorded, err);
  if (status == TRILHA_OK && !d->job->dry_run) {
    const trilha_archive_claim claim = {
        .moved = d->moved.size == 0 ? NULL : d->moved.data, .action = action, .user = user};
    if (!trilha_archive_is_bucket(p->location)) status = trilha_archive_folder_create(p->location, err);
    if (status == TRILHA_OK) status = trilha_archive_write_claim(d->archive, p, &claim, err);
    if (status == TRILHA_OK) status = repair_manifests(d, err);
  }
  free(d->all.parts);
  trilha_buffer_done(&d->moved);
  return status;
}

trilha_status trilha_archive_follow_move(trilha_archive *a, const trilha_archive_place *p,
                                         const trilha_archive_job *job, const char *user, trilha_error *err) {
  const trilha_archive_job quiet = {.dry_run = job->dry_run, .should_stop = job->should_stop, .user = job->user};
  adoption d = {.archive = a, .place = p, .job = &quiet, .only_recorded = true};
  return adopt(&d, "trilha.archive.relocated", user, err);
}

static bool is_same_folder(const char *one, const char *other) {
  struct stat a, b;
  return stat(one, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

trilha_status trilha_archive_adopt_place(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                         trilha_error *err) {
  trilha_archive_place p = {.restoring = job->take_over};
  trilha_status status = trilha_archive_read_record(a, &p, err);
  if (status == TRILHA_OK && *p.location == '\0') return trilha_archive_refuse_no_location("--to", err);
  if (status == TRILHA_OK) status = trilha_archive_refuse_slip(&p, err);
  if (status == TRILHA_OK) status = trilha_archive_read_marker(a, &p, err);
  const bool stays = strcmp(p.location, p.recorded) == 0;
  /* A copy of the database may have any location that is not its original's. One that has no marker may be the
   * original's under another name, unless it lacks the newest file. */
  const bool is_free = p.marker == TRILHA_ARCHIVE_MARKER_ABSENT && !stays &&
                       (p.claimed || p.newest.last == 0 ||
                        trilha_archive_check_file_at(a, &p.newest, p.location, true, NULL) != TRILHA_OK);
  const bool is_elsewhere = !stays && *p.recorded != '\0' && !is_same_folder(p.location, p.recorded);
  const bool takes_over = job->take_over && (p.kinship != TRILHA_ARCHIVE_DETACHED || is_elsewhere);
  if (status == TRILHA_OK && !takes_over && !is_free) status = trilha_archive_require_owner(&p, err);
  if (status == TRILHA_OK && p.marker != TRILHA_ARCHIVE_MARKER_KNOWN)
    status = trilha_archive_require_no_other_files(a, &p, job, err);
  if (status != TRILHA_OK) return status;
  adoption d = {.archive = a, .place = &p, .job = job, .only_recorded = stays};
  return adopt(&d,
               job->take_over       ? "trilha.archive.taken-over"
               : stays              ? "trilha.archive.adopted"
               : p.newest.last != 0 ? "trilha.archive.relocated"
                                    : "trilha.archive.created",
               user, err);
}
