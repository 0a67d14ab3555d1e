/* consumer/pager: waits for events and copies them into entries. Locks and ownership: see pager.h. */
#include "consumer/pager.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/exit.h"
#include "os/os.h"

void trilha_entry_free(trilha_entry *take_entry) {
  free(take_entry->memory);
  free(take_entry);
}

/* --- the pager's thread ----------------------------------------------------------------------------------------- */

static const char *pack(char **at, trilha_text text) {
  if (text.data == NULL) return NULL;
  char *copy = memcpy(*at, text.data, text.size);
  copy[text.size] = '\0';
  *at += text.size + 1;
  return copy;
}

/* One allocation for each event, so that a slow event keeps no other in memory. */
static bool keep_event(trilha_entry *e, trilha_event event, trilha_text sealed) {
  const char **const texts[] = {&event.event_id,    &event.tipo,           &event.versao_schema, &event.timestamp,
                                &event.origem,      &event.correlacao_id,  &event.criado_em,     &event.tenant_id,
                                &event.company_id,  &event.aggregate_type, &event.aggregate_key, &event.causation_id,
                                &event.traceparent, &event.tracestate};
  size_t bytes = sizeof event + event.payload_size + sealed.size + 2;
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) bytes += trilha_text_of(*texts[i]).size + 1;
  e->job.event = e->memory = malloc(bytes);
  if (e->memory == NULL) return false;
  char *at = (char *)(e->memory + 1);
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) *texts[i] = pack(&at, trilha_text_of(*texts[i]));
  event.payload = pack(&at, (trilha_text){event.payload, event.payload_size});
  e->job.due.sealed = (trilha_text){pack(&at, sealed), sealed.size};
  e->job.task.bytes = bytes;
  *e->memory = event;
  return true;
}

static trilha_status add_row(void *user, const trilha_due_row *row, trilha_error *err) {
  trilha_pager *p = user;
  trilha_event event;
  if (p->page.bytes >= TRILHA_CONSUMER_PAGE_BYTES_MAX) return TRILHA_CANCELLED;
  trilha_arena_reset(&p->scratch);
  const trilha_status status = trilha_event_from_row(&p->scratch, row->event, TRILHA_PAYLOAD_REDIGIDO, &event, err);
  if (status != TRILHA_OK) return status;
  trilha_entry *e = calloc(1, sizeof *e);
  if (e == NULL || !keep_event(e, event, row->event->sealed)) {
    free(e);
    return trilha_error_no_memory(err);
  }
  e->type = trilha_consumer_type(p->consumer, event.tipo);
  e->finish = (trilha_finish){.tipo = p->consumer->types[e->type], .sequence_number = event.sequence_number};
  memcpy(e->finish.event_id, row->event->event_id, sizeof e->finish.event_id);
  e->job.due.closed = row->closed;
  e->job.due.attempts = row->attempts;
  p->page.entries[p->page.count++] = e;
  p->page.bytes += e->job.task.bytes;
  return TRILHA_OK;
}

static void read_page(trilha_pager *p) {
  trilha_consumer *c = p->consumer;
  trilha_error *error = &p->page.error;
  const trilha_deadline deadline =
      trilha_deadline_or_stop(trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), &c->stopping);
  const trilha_status status =
      c->store->delivery->events_due(c->store, c->options.colonia, p->from, c->options.type_count, &c->mark,
                                     (int64_t)p->rows, deadline, add_row, p, p->page.scanned_to, error);
  if (status == TRILHA_OK || p->page.bytes >= TRILHA_CONSUMER_PAGE_BYTES_MAX) trilha_error_clear(error);
}

static void *serve(void *user) {
  trilha_pager *p = user;
  for (;;) {
    trilha_os_semaphore_wait(&p->asked);
    if (!atomic_load(&p->ending) && p->wait_after >= 0) trilha_consumer_expect_events(p->consumer, p->wait_after);
    while (!atomic_load(&p->ending) && !trilha_consumer_await_events(p->consumer)) continue;
    if (atomic_load(&p->ending)) return NULL;
    read_page(p);
    atomic_store(&p->state, TRILHA_PAGER_ANSWERED);
    trilha_pool_wake(p->pool);
  }
}

/* --- the consumer's thread -------------------------------------------------------------------------------------- */

trilha_status trilha_pager_start(trilha_pager *p, trilha_consumer *c, trilha_pool *pool, trilha_error *err) {
  *p = (trilha_pager){.consumer = c, .pool = pool};
  trilha_os_semaphore_init(&p->asked);
  const int failed = trilha_thread_start(&p->thread, serve, p);
  if (failed == 0) return TRILHA_OK;
  trilha_os_semaphore_destroy(&p->asked);
  return trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed, "a consumer's thread could not be started");
}

void trilha_pager_stop(trilha_pager *p) {
  atomic_store(&p->ending, true);
  trilha_os_semaphore_post(&p->asked);
  pthread_join(p->thread, NULL);
  trilha_os_semaphore_destroy(&p->asked);
  const trilha_page *page = trilha_pager_take(p);
  for (size_t i = 0; page != NULL && i < page->count; i++) trilha_entry_free(page->entries[i]);
  trilha_arena_done(&p->scratch);
}

bool trilha_pager_is_idle(const trilha_pager *p) {
  return atomic_load(&p->state) == TRILHA_PAGER_IDLE;
}

void trilha_pager_ask(trilha_pager *p, size_t rows, int64_t wait_after) {
  memcpy(p->from, p->consumer->positions, p->consumer->options.type_count * sizeof *p->from);
  p->rows = rows < TRILHA_CONSUMER_PAGE_ROWS ? rows : TRILHA_CONSUMER_PAGE_ROWS;
  p->wait_after = wait_after;
  p->page.count = p->page.bytes = 0;
  trilha_error_clear(&p->page.error);
  atomic_store(&p->state, TRILHA_PAGER_ASKED);
  trilha_os_semaphore_post(&p->asked);
}

const trilha_page *trilha_pager_take(trilha_pager *p) {
  if (atomic_load(&p->state) != TRILHA_PAGER_ANSWERED) return NULL;
  atomic_store(&p->state, TRILHA_PAGER_IDLE);
  return &p->page;
}
