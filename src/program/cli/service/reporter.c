/* cli/service/reporter: see reporter.h. The supervisor calls it with its own mutex held, so the reporter never calls
 * the supervisor while holding the reporter's. */
#include "cli/service/reporter.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/periodic.h"
#include "base/uuid.h"
#include "cli/service/check.h"
#include "doctor/instances.h"
#include "trilha/instances.h"
#include "view/object.h"

enum { HOST_SIZE = 48, NAME_SIZE = 96, SETTING_SIZE = 128, SPACING_MS = 100, FILE_BYTES_MAX = 1 << 20 };

typedef struct reload_state {
  trilha_file_digest loaded;
  bool file_changed, under_way, partial;
  char missing[SETTING_SIZE]; /* the first setting whose file can no longer be read; "": none */
  int64_t count;
  char at[TRILHA_TIMESTAMP_SIZE];
  trilha_error refusal;  /* of the last one */
  trilha_error unstored; /* why the last report could not be stored */
} reload_state;

struct trilha_reporter {
  trilha_supervisor *supervisor;
  const char *path;
  const trilha_diagnostics *diagnostics;
  char name[NAME_SIZE], host[HOST_SIZE], started_at[TRILHA_TIMESTAMP_SIZE];
  trilha *log;
  trilha_serve *server;
  trilha_periodic task;
  bool failing;          /* the thread's own */
  pthread_mutex_t mutex; /* what follows */
  bool outdated;
  reload_state reload;
  trilha_buffer files; /* of the running configuration: a setting and its path, each terminated */
};

trilha_file_digest trilha_file_digest_of(const char *path) {
  TRILHA_BUFFER_SCOPED text = {0};
  struct stat about;
  trilha_file_digest digest = {.known = path != NULL && stat(path, &about) == 0 && S_ISREG(about.st_mode) &&
                                        trilha_cli_read_file(path, FILE_BYTES_MAX, &text, NULL) == TRILHA_OK};
  if (digest.known) trilha_sha256(trilha_buffer_text(&text), digest.bytes);
  if (text.data != NULL) explicit_bzero(text.data, text.size);
  return digest;
}

static reload_state reload_of(trilha_reporter *r) {
  pthread_mutex_lock(&r->mutex);
  const reload_state reload = r->reload;
  pthread_mutex_unlock(&r->mutex);
  return reload;
}

/* Unlocks the mutex. */
static void announce_and_unlock(trilha_reporter *r) {
  r->outdated = true;
  trilha_periodic_wake(&r->task, false);
  pthread_mutex_unlock(&r->mutex);
}

static void on_parts_changed(void *user) {
  trilha_reporter *r = user;
  pthread_mutex_lock(&r->mutex);
  announce_and_unlock(r);
}

void trilha_reporter_set_partial(trilha_reporter *r, bool partial) {
  pthread_mutex_lock(&r->mutex);
  r->reload.partial = partial;
  pthread_mutex_unlock(&r->mutex);
}

void trilha_reporter_begin_reload(trilha_reporter *r) {
  pthread_mutex_lock(&r->mutex);
  r->reload.under_way = true;
  pthread_mutex_unlock(&r->mutex);
}

void trilha_reporter_end_reload(trilha_reporter *r, trilha_file_digest digest, const trilha_error *refusal) {
  pthread_mutex_lock(&r->mutex);
  r->reload.under_way = false;
  r->reload.count++;
  trilha_timestamp_format(trilha_clock_wall_us(), r->reload.at);
  r->reload.refusal = refusal == NULL ? (trilha_error){0} : *refusal;
  if (refusal == NULL) r->reload.loaded = digest;
  if (refusal == NULL) r->reload.file_changed = false;
  announce_and_unlock(r);
}

static void add_if_readable(void *files, const char *setting, const char *path, const trilha_error *problem) {
  struct stat about;
  if (stat(path, &about) != 0 || !S_ISREG(about.st_mode) || access(path, R_OK) != 0) return;
  trilha_buffer_append(files, setting, strlen(setting) + 1);
  trilha_buffer_append(files, path, strlen(path) + 1);
}

void trilha_reporter_watch_files(trilha_reporter *r, const trilha_config *config) {
  trilha_buffer files = {0};
  trilha_list_files(config, add_if_readable, &files);
  if (files.failed != TRILHA_OK) trilha_buffer_clear(&files);
  pthread_mutex_lock(&r->mutex);
  trilha_buffer_done(&r->files);
  r->files = files;
  r->reload.missing[0] = '\0';
  pthread_mutex_unlock(&r->mutex);
}

bool trilha_reporter_reload_refused(trilha_reporter *r) {
  return reload_of(r).refusal.status != TRILHA_OK;
}

const char *trilha_reporter_name(const trilha_reporter *r) {
  return r->name;
}

/* Returns whether the instance waits for an operator. */
static bool write_report(trilha_reporter *r, bool to_store, trilha_buffer *out) {
  const reload_state reload = reload_of(r);
  const bool refused = reload.refusal.status != TRILHA_OK;
  char now[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_clock_wall_us(), now);
  const trilha_instance_state state = {
      .name = r->name,
      .host = r->host,
      .version = trilha_version(),
      .started_at = r->started_at,
      .seen_at = now,
      .pid = getpid(),
      .unstored = to_store || reload.unstored.status == TRILHA_OK
                      ? (trilha_instance_error){0}
                      : (trilha_instance_error){reload.unstored.code, reload.unstored.text, now},
      .partial = reload.partial,
      .file_changed = reload.file_changed,
      .file_missing = reload.missing[0] == '\0' ? NULL : reload.missing,
      .reloading = reload.under_way,
      .reloads = reload.count,
      .reload_at = reload.count == 0 ? NULL : reload.at,
      .reload_code = refused ? reload.refusal.code : NULL,
      .reload_cause = refused ? reload.refusal.text : NULL};
  trilha_json_open(out);
  trilha_instance_view(out, &state, TRILHA_CAUSES_ALL);
  const bool all_work = trilha_supervisor_write_parts(r->supervisor, TRILHA_CAUSES_ALL, out);
  trilha_json_close(out);
  return !all_work || refused || reload.file_changed;
}

void trilha_reporter_write(trilha_reporter *r, trilha_buffer *out) {
  (void)write_report(r, false, out);
}

/* --- the thread ----------------------------------------------------------------------------------------------- */

static void compare_file(trilha_reporter *r) {
  const int64_t reloads = reload_of(r).count;
  const trilha_file_digest now = trilha_file_digest_of(r->path);
  pthread_mutex_lock(&r->mutex);
  reload_state *reload = &r->reload;
  const bool differs =
      now.known && reload->loaded.known && memcmp(now.bytes, reload->loaded.bytes, sizeof now.bytes) != 0;
  if (reload->count == reloads && differs != reload->file_changed) {
    reload->file_changed = differs;
    r->outdated = true;
  }
  pthread_mutex_unlock(&r->mutex);
}

/* The process has what it read, so it would fail only at its next start. A slow file system must not hold the mutex. */
static void find_missing_file(trilha_reporter *r) {
  TRILHA_BUFFER_SCOPED files = {0};
  pthread_mutex_lock(&r->mutex);
  const int64_t reloads = r->reload.count;
  trilha_buffer_add_text(&files, trilha_buffer_text(&r->files));
  pthread_mutex_unlock(&r->mutex);
  const char *missing = "";
  for (size_t at = 0; files.failed == TRILHA_OK && at < files.size && *missing == '\0';) {
    const char *setting = files.data + at, *path = setting + strlen(setting) + 1;
    if (access(path, R_OK) != 0) missing = setting;
    at += strlen(setting) + strlen(path) + 2;
  }
  pthread_mutex_lock(&r->mutex);
  if (r->reload.count == reloads && strncmp(missing, r->reload.missing, SETTING_SIZE - 1) != 0) {
    snprintf(r->reload.missing, SETTING_SIZE, "%s", missing);
    r->outdated = true;
  }
  pthread_mutex_unlock(&r->mutex);
}

/* A request of a later release is ignored. */
static void take_request(void *user, trilha_text request) {
  static const char start[] = "start ";
  trilha_reporter *r = user;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "request", request);
  trilha_emit(r->diagnostics, TRILHA_INFO, "serve.requested", "an operator's request was taken", &fields);
  if (trilha_text_is(request, "reload")) kill(getpid(), SIGHUP);
  if (strncmp(request.data, start, sizeof start - 1) == 0)
    trilha_supervisor_start_again(r->supervisor, request.data + sizeof start - 1);
}

/* Returns the time until the next report. */
static int64_t report(trilha_reporter *r) {
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_error error = {0};
  const bool waits = write_report(r, true, &text);
  trilha_status status = trilha_buffer_check(&text, &error);
  if (status == TRILHA_OK)
    status =
        trilha_instance_report(r->log, trilha_text_of(r->name), trilha_buffer_text(&text), take_request, r, &error);
  if (status != TRILHA_OK && !r->failing) {
    trilha_fields fields = {0};
    trilha_fields_error(&fields, &error);
    trilha_emit(r->diagnostics, TRILHA_WARNING, "serve.report_failed",
                "the state of this instance cannot be stored, so trilha doctor and other instances do not see it",
                &fields);
  }
  pthread_mutex_lock(&r->mutex);
  r->reload.unstored = error;
  pthread_mutex_unlock(&r->mutex);
  if (r->failing != (status != TRILHA_OK)) trilha_serve_check_again(r->server);
  r->failing = status != TRILHA_OK;
  return waits && !r->failing ? TRILHA_REPORT_WAITING_MS : TRILHA_REPORT_MS;
}

static trilha_interval check_and_report(void *user) {
  trilha_reporter *r = user;
  compare_file(r);
  find_missing_file(r);
  pthread_mutex_lock(&r->mutex);
  const bool outdated = r->outdated;
  r->outdated = false;
  pthread_mutex_unlock(&r->mutex);
  if (outdated) trilha_serve_check_again(r->server);
  return (trilha_interval){.ms = r->log == NULL ? TRILHA_REPORT_MS : report(r), .woken_ms = SPACING_MS};
}

trilha_status trilha_reporter_new(trilha_supervisor *supervisor, const char *path, trilha_file_digest loaded,
                                  const trilha_diagnostics *diagnostics, trilha_reporter **ret_reporter,
                                  trilha_error *error) {
  trilha_reporter *r = calloc(1, sizeof *r);
  uint32_t random = 0;
  if (r == NULL) return trilha_error_no_memory(error);
  *r = (trilha_reporter){
      .supervisor = supervisor, .path = path, .diagnostics = diagnostics, .host = "?", .reload = {.loaded = loaded}};
  gethostname(r->host, sizeof r->host - 1);
  (void)trilha_random_bytes(&random, sizeof random); /* containers share host names and process ids */
  snprintf(r->name, sizeof r->name, "%s:%ld:%08x", r->host, (long)getpid(), (unsigned)random);
  trilha_timestamp_format(trilha_clock_wall_us(), r->started_at);
  pthread_mutex_init(&r->mutex, NULL);
  trilha_periodic_init(&r->task, check_and_report, r);
  trilha_supervisor_watch(supervisor, on_parts_changed, r);
  *ret_reporter = r;
  return TRILHA_OK;
}

trilha_status trilha_reporter_start(trilha_reporter *r, trilha *log, trilha_serve *server, trilha_error *error) {
  r->log = log;
  r->server = server;
  return trilha_periodic_start(&r->task, 0, "the instance cannot report its state", error);
}

void trilha_reporter_stop(trilha_reporter *r) {
  if (r == NULL || !trilha_periodic_stop(&r->task)) return;
  /* A store that fails would only delay the exit. */
  if (r->log != NULL && !r->failing)
    (void)!trilha_instance_report(r->log, trilha_text_of(r->name), (trilha_text){0}, NULL, NULL, NULL);
}

void trilha_reporter_free(trilha_reporter *r) {
  if (r == NULL) return;
  trilha_periodic_done(&r->task);
  trilha_buffer_done(&r->files);
  pthread_mutex_destroy(&r->mutex);
  free(r);
}
