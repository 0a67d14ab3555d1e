/* store/sqlite/watcher: runs the watcher that all stores of one process share for one file.
 *
 * It reads through a store of its own, so that no search of a member delays it. One thread asks the questions. A second
 * one, started with the first watch for events, turns the commits that the lock file counts into notifications.
 *
 * Locks and ownership. `files.lock` guards the list, the references and each store's `watcher`. A store holds a
 * reference from its first watch until it closes. A child of fork() starts with an empty list. */
#include "store/watcher.h"

#include <stdlib.h>

#include "base/periodic.h"
#include "sqlite_queries.h"
#include "store/sqlite/outbox/outbox.h"

enum { READ_MS = 1000, HOUR_MS = 3600000 };
enum { FOLLOW_MS = 100 }; /* one wait for commits; an exiting process waits for its end */

typedef struct trilha_sqlite_watcher {
  struct trilha_sqlite_watcher *next;
  trilha_sqlite_store *reader;
  trilha_watcher watcher;
  trilha_periodic asking, following;
  trilha_writers_lock *commits; /* the reader's; NULL: commits are not followed */
  int64_t newest;               /* of the thread that follows them */
  uint32_t seen;                /* likewise: their count at its last read */
  unsigned references;
} watched_file;

static struct {
  pthread_mutex_t lock;
  pthread_once_t fork_handlers_once;
  watched_file *first;
} files = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_ONCE_INIT, NULL};

/* --- the threads -------------------------------------------------------------------------------------------------- */

static trilha_status answer(trilha_sqlite_connection *c, trilha_question *q, trilha_error *err) {
  static const char *const queries[] = {[TRILHA_QUESTION_EVENTS] = trilha_sql_sqlite_watch_events,
                                        [TRILHA_QUESTION_REQUEST] = trilha_sql_sqlite_watch_request,
                                        [TRILHA_QUESTION_PAUSE] = trilha_sql_sqlite_watch_pause,
                                        [TRILHA_QUESTION_RETRIES] = trilha_sql_sqlite_watch_retries,
                                        [TRILHA_QUESTION_LANES] = trilha_sql_sqlite_outbox_watch_lanes,
                                        [TRILHA_QUESTION_DELAYED] = trilha_sql_sqlite_outbox_watch_delayed};
  TRILHA_SQLITE_SCOPED *s = NULL;
  int64_t unused = 0;
  const trilha_status status =
      trilha_sqlite_outbox_kept(c, q->outbox == NULL ? "" : q->outbox, queries[q->kind], &s, err);
  if (status != TRILHA_OK) return status;
  const int parameters = sqlite3_bind_parameter_count(s);
  if (parameters >= 1) sqlite3_bind_text(s, 1, q->name.data, (int)q->name.size, SQLITE_STATIC);
  if (parameters >= 2) sqlite3_bind_text(s, 2, q->group.data, (int)q->group.size, SQLITE_STATIC);
  if (parameters >= 3) sqlite3_bind_int64(s, 3, q->number);
  if (parameters >= 4) sqlite3_bind_int64(s, 4, trilha_clock_wall_us());
  return trilha_sqlite_value(c, s, &unused, &q->yes, err);
}

/* The owners meet the same error in their own reads, and report it. */
static bool ask(void *user, trilha_question *questions, size_t count) {
  const watched_file *f = user;
  trilha_sqlite_connection *c = NULL;
  trilha_error ignored = {0};
  trilha_status status = trilha_sqlite_read_begin(f->reader, trilha_deadline_in_ms(READ_MS), &c, &ignored);
  if (status != TRILHA_OK) return false;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) status = answer(c, &questions[i], &ignored);
  trilha_sqlite_read_end(f->reader, c);
  return status == TRILHA_OK;
}

static trilha_interval poll_once(void *user) {
  watched_file *f = user;
  return (trilha_interval){.ms = trilha_deadline_left_ms(trilha_watcher_poll(&f->watcher, ask, f), HOUR_MS)};
}

static void wake(void *user) {
  watched_file *f = user;
  trilha_periodic_wake(&f->asking, true);
}

/* The count is read first, so a commit during the read ends the wait at once. Most commits add no event. */
static trilha_interval follow_commits(void *user) {
  watched_file *f = user;
  const uint32_t seen = trilha_writers_lock_commits(f->commits);
  const int64_t before = f->newest;
  unsigned char id[16];
  bool any = false;
  if (seen != f->seen && trilha_watcher_has_watches(&f->watcher))
    (void)!trilha_sqlite_last_event(&f->reader->base, trilha_deadline_in_ms(READ_MS), &f->newest, id, &any, NULL);
  f->seen = seen;
  if (f->newest != before) trilha_watcher_notify(&f->watcher, NULL);
  if (!atomic_load(&f->following.stopping)) trilha_writers_lock_wait_commit(f->commits, seen, FOLLOW_MS);
  return (trilha_interval){0};
}

/* --- sharing ------------------------------------------------------------------------------------------------------ */

static void lock_files(void) {
  pthread_mutex_lock(&files.lock);
}

static void unlock_files(void) {
  pthread_mutex_unlock(&files.lock);
}

static void forget_files(void) {
  files.first = NULL;
  unlock_files();
}

static void install_fork_handlers(void) {
  pthread_atfork(lock_files, unlock_files, forget_files);
}

static void free_file(watched_file *take_file) {
  watched_file *f = take_file;
  atomic_store(&f->following.stopping, true);
  if (f->commits != NULL) trilha_writers_lock_note_commit(f->commits); /* ends the thread's wait */
  trilha_periodic_done(&f->following);
  trilha_periodic_done(&f->asking);
  trilha_watcher_done(&f->watcher);
  if (f->reader != NULL) f->reader->base.op->close(&f->reader->base);
  free(f);
}

static watched_file *new_file(trilha_sqlite_store *s) {
  watched_file *f = calloc(1, sizeof *f);
  if (f == NULL) return NULL;
  trilha_watcher_init(&f->watcher, wake, f);
  trilha_periodic_init(&f->asking, poll_once, f);
  trilha_periodic_init(&f->following, follow_commits, f);
  f->reader = trilha_sqlite_open_again(s);
  if (f->reader != NULL && trilha_periodic_start(&f->asking, 0, "no watcher", NULL) == TRILHA_OK) return f;
  free_file(f);
  return NULL;
}

/* A file that replaced another under the same path gets its own watcher. */
static watched_file *join(trilha_sqlite_store *s) {
  watched_file **link = &files.first;
  while (*link != NULL &&
         (strcmp((*link)->reader->path, s->path) != 0 || trilha_sqlite_check_file((*link)->reader, NULL) != TRILHA_OK))
    link = &(*link)->next;
  if (*link == NULL) *link = new_file(s);
  if (*link != NULL) (*link)->references++;
  return *link;
}

/* Without the file, memory or a thread the watch stays a timer. Without the lock file, its interval holds. */
static void attach(trilha_sqlite_store *s, trilha_watch *watch, const char *outbox) {
  if (trilha_sqlite_check_process(s, NULL) != TRILHA_OK || trilha_sqlite_check_file(s, NULL) != TRILHA_OK) return;
  pthread_once(&files.fork_handlers_once, install_fork_handlers);
  lock_files();
  if (s->watcher == NULL) s->watcher = join(s);
  watched_file *f = s->watcher;
  if (f != NULL) trilha_watcher_attach(&f->watcher, watch, outbox);
  if (f != NULL && f->commits == NULL && watch->kind == TRILHA_QUESTION_EVENTS &&
      trilha_sqlite_lock_file(f->reader, &f->commits, NULL) == TRILHA_OK)
    (void)!trilha_periodic_start(&f->following, 0, "no watcher", NULL);
  unlock_files();
}

void trilha_sqlite_watch(trilha_store *store, trilha_watch *watch) {
  attach(trilha_sqlite_of(store), watch, NULL);
}

void trilha_sqlite_outbox_watch(trilha_outbox_store *store, trilha_watch *watch) {
  trilha_sqlite_outbox *o = trilha_sqlite_outbox_of(store);
  attach(o->s, watch, o->prefix);
}

void trilha_sqlite_leave_watcher(trilha_sqlite_store *s) {
  watched_file *f = s->watcher;
  if (f == NULL) return;
  lock_files();
  const bool is_last = --f->references == 0;
  watched_file **link = &files.first;
  while (*link != f) link = &(*link)->next;
  if (is_last) *link = f->next;
  unlock_files();
  if (is_last) free_file(f);
}
