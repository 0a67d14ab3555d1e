/* eventlog/read_ahead: see read_ahead.h. */
#include "eventlog/read_ahead.h"

#include "base/exit.h"

static trilha_event_answer *page_at(trilha_read_ahead *a, size_t number) {
  return &a->pages[number % TRILHA_READ_AHEAD_PAGES_MAX];
}

/* False: no more is wanted. */
static bool wait_for_room(trilha_read_ahead *a) {
  pthread_mutex_lock(&a->lock);
  while (!a->ended && a->read - a->released == TRILHA_READ_AHEAD_PAGES_MAX) pthread_cond_wait(&a->changed, &a->lock);
  bool wanted = !a->ended;
  pthread_mutex_unlock(&a->lock);
  return wanted;
}

static void *read_pages(void *user) {
  trilha_read_ahead *a = user;
  const trilha_stream_options *o = a->options;
  for (int64_t after = a->after; wait_for_room(a);) {
    trilha_event_answer page = {0};
    trilha_error ignored = {0};
    trilha_status status = a->store->op->events_ask(a->store, after, o->types, o->type_count, a->page_rows,
                                                    trilha_deadline_in_ms(TRILHA_READ_TIMEOUT_MS), &page, &ignored);
    after = page.last_sequence;
    pthread_mutex_lock(&a->lock);
    if (status == TRILHA_OK) *page_at(a, a->read++) = page;
    if (!page.more || (o->until != 0 && after >= o->until)) a->ended = true;
    pthread_mutex_unlock(&a->lock);
    pthread_cond_signal(&a->changed);
  }
  return NULL;
}

static void destroy(trilha_read_ahead *a) {
  pthread_cond_destroy(&a->changed);
  pthread_mutex_destroy(&a->lock);
}

bool trilha_read_ahead_begin(trilha_read_ahead *a, trilha_store *store, const trilha_stream_options *options,
                             int64_t after, int64_t page_rows) {
  if (store->op->events_ask == NULL) return false;
  *a = (trilha_read_ahead){.store = store, .options = options, .after = after, .page_rows = page_rows};
  pthread_mutex_init(&a->lock, NULL);
  pthread_cond_init(&a->changed, NULL);
  if (trilha_thread_start(&a->thread, read_pages, a) == 0) return true;
  destroy(a);
  return false;
}

const trilha_event_answer *trilha_read_ahead_peek(trilha_read_ahead *a) {
  pthread_mutex_lock(&a->lock);
  while (!a->ended && a->read == a->released) pthread_cond_wait(&a->changed, &a->lock);
  const trilha_event_answer *page = a->read > a->released ? page_at(a, a->released) : NULL;
  pthread_mutex_unlock(&a->lock);
  return page;
}

void trilha_read_ahead_release(trilha_read_ahead *a) {
  a->store->op->answer_done(page_at(a, a->released)); /* only this thread changes `released` */
  pthread_mutex_lock(&a->lock);
  a->released++;
  pthread_mutex_unlock(&a->lock);
  pthread_cond_signal(&a->changed);
}

void trilha_read_ahead_end(trilha_read_ahead *a) {
  pthread_mutex_lock(&a->lock);
  a->ended = true;
  pthread_mutex_unlock(&a->lock);
  pthread_cond_signal(&a->changed);
  pthread_join(a->thread, NULL);
  while (a->released < a->read) trilha_read_ahead_release(a);
  destroy(a);
}
