/* serve: the registered outboxes as the routes use them. An outbox is used by one thread at a time, so a request takes
 * an open one, or opens one, and leaves it for the next. */
#include <stdlib.h>

#include "base/arena.h"
#include "base/error.h"
#include "base/wait.h"
#include "serve/serve_internal.h"

enum { WAIT_MS = 10000 }; /* of a write for its turn */

/* A request waits for a free outbox until none has been handed out for this long. The outboxes are then taken for stuck
 * and further requests are refused at once, so that a worker stays free for the other routes. */
enum { STUCK_AFTER_MS = 2000 };

typedef struct served {
  trilha_config_source source; /* its texts in the arena */
  trilha_outbox *idle[TRILHA_SERVE_OUTBOXES_IDLE_MAX];
  size_t idle_count;
} served;

struct trilha_sources {
  trilha_arena arena;
  served *items;
  size_t count;
  unsigned most;         /* taken at once, of all sources */
  pthread_mutex_t mutex; /* taken, and what is idle */
  pthread_cond_t given_back;
  unsigned taken;
  trilha_deadline stuck_at;
  trilha_sources *predecessor; /* replaced by a reload */
  bool replaced;               /* keeps no idle outboxes */
};

static bool copy(trilha_arena *arena, trilha_text *text) {
  if (text->data == NULL) return true;
  text->data = trilha_arena_copy(arena, *text);
  return text->data != NULL;
}

static bool copy_source(trilha_sources *all, const trilha_config_source *from) {
  trilha_config_source *to = &all->items[all->count++].source;
  *to = *from;
  trilha_text *names = trilha_arena_array(&all->arena, from->destination_count + 1, sizeof *names);
  if (names == NULL || !copy(&all->arena, &to->name) || !copy(&all->arena, &to->store) ||
      !copy(&all->arena, &to->schema))
    return false;
  for (size_t i = 0; i < from->destination_count; i++) {
    names[i] = from->destinations[i];
    if (!copy(&all->arena, &names[i])) return false;
  }
  to->destinations = names;
  return true;
}

trilha_status trilha_sources_new(const trilha_config *config, unsigned workers, trilha_sources **ret_sources,
                                 trilha_error *err) {
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  trilha_sources *all = calloc(1, sizeof *all);
  if (all == NULL) return trilha_error_no_memory(err);
  trilha_arena_init(&all->arena, 0);
  pthread_mutex_init(&all->mutex, NULL);
  trilha_cond_init(&all->given_back);
  all->most = workers < 2 ? 1 : workers - 1;
  all->items = calloc(count + 1, sizeof *all->items);
  bool ok = all->items != NULL;
  for (size_t i = 0; ok && i < count; i++) ok = copy_source(all, &sources[i]);
  if (!ok) {
    trilha_sources_free(all);
    return trilha_error_no_memory(err);
  }
  *ret_sources = all;
  return TRILHA_OK;
}

static bool is_same(const trilha_config_source *a, const trilha_config_source *b) {
  bool same = trilha_text_equal(a->name, b->name) && trilha_text_equal(a->store, b->store) &&
              trilha_text_equal(a->schema, b->schema) && a->destination_count == b->destination_count;
  for (size_t i = 0; same && i < a->destination_count; i++)
    same = trilha_text_equal(a->destinations[i], b->destinations[i]);
  int64_t ours = 0, theirs = 0;
  for (size_t i = 0; same && trilha_config_source_number(a, i, &ours) != NULL; i++)
    same = trilha_config_source_number(b, i, &theirs) != NULL && ours == theirs;
  return same;
}

trilha_sources *trilha_sources_succeed(trilha_sources *take_old, trilha_sources *take_new) {
  bool same = take_old->count == take_new->count;
  for (size_t i = 0; same && i < take_old->count; i++)
    same = is_same(&take_old->items[i].source, &take_new->items[i].source);
  if (same) {
    trilha_sources_free(take_new);
    return take_old;
  }
  pthread_mutex_lock(&take_old->mutex);
  take_old->replaced = true;
  for (served *s = take_old->items; s < take_old->items + take_old->count; s++)
    while (s->idle_count > 0) trilha_outbox_close(s->idle[--s->idle_count]);
  pthread_mutex_unlock(&take_old->mutex);
  take_new->predecessor = take_old;
  return take_new;
}

void trilha_sources_free(trilha_sources *all) {
  if (all == NULL) return;
  trilha_sources_free(all->predecessor);
  for (size_t i = 0; i < all->count; i++)
    for (size_t k = 0; k < all->items[i].idle_count; k++) trilha_outbox_close(all->items[i].idle[k]);
  free(all->items);
  trilha_arena_done(&all->arena);
  pthread_cond_destroy(&all->given_back);
  pthread_mutex_destroy(&all->mutex);
  free(all);
}

const trilha_config_source *trilha_sources_at(const trilha_sources *all, size_t i) {
  return i < all->count ? &all->items[i].source : NULL;
}

static served *find(trilha_sources *all, trilha_text name) {
  for (size_t i = 0; i < all->count; i++)
    if (trilha_text_equal(all->items[i].source.name, name)) return &all->items[i];
  return NULL;
}

/* False: too many are taken. *ret_outbox stays NULL when none is idle. */
static bool reserve(trilha_sources *all, served *s, trilha_outbox **ret_outbox) {
  pthread_mutex_lock(&all->mutex);
  while (all->taken == all->most && !trilha_deadline_passed(all->stuck_at))
    trilha_cond_wait(&all->given_back, &all->mutex, all->stuck_at);
  bool room = all->taken < all->most;
  if (room) {
    all->taken++;
    all->stuck_at = trilha_deadline_in_ms(STUCK_AFTER_MS);
  }
  if (room && s->idle_count > 0) *ret_outbox = s->idle[--s->idle_count];
  pthread_mutex_unlock(&all->mutex);
  return room;
}

/* Why it cannot be opened is for /statusz to tell: it may name a place, and is nothing that the caller can mend. */
static trilha_status open_one(const served *s, trilha_outbox **ret_outbox, trilha_error *err) {
  const trilha_outbox_options where = {
      .url = s->source.store.data, .schema = s->source.schema.data, .lock_timeout_ms = WAIT_MS};
  trilha_error own = {0};
  if (trilha_outbox_open(&where, ret_outbox, &own) == TRILHA_OK) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "SOURCE_UNAVAILABLE", "the source cannot be reached: %s", own.code);
}

/* A place among the requests that wait for outboxes, left by trilha_sources_give(); with it an idle outbox, or NULL. */
static trilha_status enter(trilha_sources *all, trilha_text name, trilha_outbox **ret_outbox, trilha_error *err) {
  served *s = find(all, name);
  if (s == NULL)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "SOURCE_NOT_FOUND", "no outbox is registered by this name");
  *ret_outbox = NULL;
  if (!reserve(all, s, ret_outbox))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "OUTBOX_BUSY",
                            "too many requests are waiting for outboxes; retry later");
  return TRILHA_OK;
}

trilha_status trilha_sources_take(trilha_sources *all, trilha_text name, trilha_outbox **ret_outbox,
                                  trilha_error *err) {
  trilha_status status = enter(all, name, ret_outbox, err);
  if (status != TRILHA_OK || *ret_outbox != NULL) return status;
  status = open_one(find(all, name), ret_outbox, err);
  if (status != TRILHA_OK) trilha_sources_give(all, name, NULL);
  return status;
}

void trilha_sources_give(trilha_sources *all, trilha_text name, trilha_outbox *outbox) {
  served *s = find(all, name);
  pthread_mutex_lock(&all->mutex);
  all->taken--;
  pthread_cond_signal(&all->given_back);
  if (outbox != NULL && !all->replaced && s->idle_count < TRILHA_SERVE_OUTBOXES_IDLE_MAX) {
    s->idle[s->idle_count++] = outbox;
    outbox = NULL;
  }
  pthread_mutex_unlock(&all->mutex);
  trilha_outbox_close(outbox);
}

trilha_status trilha_sources_check(trilha_sources *all, trilha_text name, trilha_source_finding tell, void *user,
                                   trilha_error *err) {
  trilha_outbox *idle = NULL; /* not used: an open connection does not tell whether a new one is let in */
  trilha_status status = enter(all, name, &idle, err);
  if (status != TRILHA_OK) return status;
  trilha_source_check_run(&(trilha_source_check){
      .source = &find(all, name)->source, .tell = tell, .user = user, .lock_timeout_ms = WAIT_MS});
  trilha_sources_give(all, name, idle);
  return TRILHA_OK;
}
