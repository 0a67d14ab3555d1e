/* consumer/pager: reads a window's next page of the log on a thread of its own, so that calls start and end meanwhile.
 * Private header of pager.c and window.c.
 *
 * Locks and ownership: one thread at a time uses the page, the consumer's log mark and its watch for events. The
 * pager's thread has them from trilha_pager_ask() until it stores TRILHA_PAGER_ANSWERED. */
#ifndef TRILHA_CONSUMER_PAGER_H
#define TRILHA_CONSUMER_PAGER_H

#include "consumer/window.h"
#include "os/os.h"

typedef struct trilha_page {
  trilha_entry *entries[TRILHA_CONSUMER_PAGE_ROWS]; /* with their event, its type and its dead letter's state */
  size_t count, bytes;
  int64_t scanned_to[TRILHA_CONSUMER_TYPES_MAX]; /* of an empty page */
  trilha_error error;
} trilha_page;

typedef enum trilha_pager_state { TRILHA_PAGER_IDLE, TRILHA_PAGER_ASKED, TRILHA_PAGER_ANSWERED } trilha_pager_state;

typedef struct trilha_pager {
  trilha_consumer *consumer;
  trilha_pool *pool; /* is woken when a page is there */
  pthread_t thread;
  trilha_os_semaphore asked;
  _Atomic trilha_pager_state state;
  _Atomic bool ending;
  trilha_cursor from[TRILHA_CONSUMER_TYPES_MAX];
  int64_t wait_after;
  size_t rows;
  trilha_arena scratch;
  trilha_page page;
} trilha_pager;

trilha_status trilha_pager_start(trilha_pager *p, trilha_consumer *c, trilha_pool *pool, trilha_error *err);
/* Waits for a read that is under way, and frees a page that was not taken. */
void trilha_pager_stop(trilha_pager *p);

bool trilha_pager_is_idle(const trilha_pager *p);
/* Asks an idle pager for up to `rows` events after the consumer's positions. Unless wait_after is negative, it first
 * waits for an event after that one. */
void trilha_pager_ask(trilha_pager *p, size_t rows, int64_t wait_after);
/* NULL: no page is there. The entries are the caller's, and the page is valid until the next trilha_pager_ask(). */
const trilha_page *trilha_pager_take(trilha_pager *p);

void trilha_entry_free(trilha_entry *take_entry);

#endif
