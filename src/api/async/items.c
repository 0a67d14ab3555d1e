/* async/items: the list that the caller takes from, and its descriptor. */
#include <stdlib.h>

#include "async/async_internal.h"
#include "os/os.h"

void trilha_async_post(trilha_async *async, trilha_async_node *take_node) {
  take_node->next = NULL;
  *(async->last == NULL ? &async->first : &async->last->next) = take_node;
  async->last = take_node;
  async->items++;
}

void trilha_async_post_before(trilha_async *async, trilha_async_node **at, trilha_async_node *take_node) {
  take_node->next = *at;
  *at = take_node;
  async->items++;
}

void trilha_async_wake(trilha_async *async) {
  if (async->first == NULL || async->signalled) return;
  trilha_os_wake(&async->waker);
  async->signalled = true;
}

void trilha_async_unlock_and_wake(trilha_async *async) {
  const bool signals = async->first != NULL && !async->signalled;
  async->signalled |= signals;
  pthread_mutex_unlock(&async->mutex);
  if (signals) trilha_os_wake(&async->waker);
}

bool trilha_async_wait(trilha_async *async, int timeout_ms) {
  if (trilha_async_check(async, true, "", NULL) != TRILHA_OK) return false;
  const int64_t end_ns = trilha_clock_monotonic_ns() + (int64_t)timeout_ms * 1000000;
  for (;;) {
    pthread_mutex_lock(&async->mutex);
    const bool ready = async->first != NULL;
    if (!ready) trilha_os_waker_clear(&async->waker); /* a signal may arrive after its items were taken */
    pthread_mutex_unlock(&async->mutex);
    const int64_t left_ms = (end_ns - trilha_clock_monotonic_ns() + 999999) / 1000000;
    if (ready || (timeout_ms >= 0 && left_ms <= 0)) return ready;
    struct pollfd readable = {.fd = async->waker.fd, .events = POLLIN};
    (void)poll(&readable, 1, timeout_ms < 0 ? -1 : (int)left_ms);
  }
}

/* Locked. False: the caller must not see this node. */
static bool note_taken(trilha_async *async, const trilha_async_node *node) {
  TRILHA_ASSERT(async->items > 0);
  async->items--;
  if (node == &async->ping.node) {
    async->ping.posted_ns = 0;
    return false;
  }
  if (node->item.kind == TRILHA_ASYNC_PUBLISHED) trilha_async_publish_taken(async, node);
  if (node->item.kind == TRILHA_ASYNC_DIAGNOSTIC) async->diagnostics--;
  return node->item.delivery == 0 || trilha_async_delivery_taken(async, node);
}

const trilha_async_item *trilha_async_take(trilha_async *async, size_t max) {
  const trilha_async_item *first = NULL, **end = &first;
  if (trilha_async_check(async, true, "", NULL) != TRILHA_OK) return NULL;
  pthread_mutex_lock(&async->mutex);
  async->takes++;
  async->caller_seen_ns = trilha_clock_monotonic_ns();
  for (size_t count = 0; async->first != NULL && (max == 0 || count < max);) {
    trilha_async_node *node = async->first;
    async->first = node->next;
    if (!note_taken(async, node)) {
      node->release(node);
      continue;
    }
    *end = &node->item;
    end = &node->item.next;
    count++;
  }
  if (async->first == NULL) {
    TRILHA_ASSERT(async->items == 0);
    async->last = NULL;
    /* A signal may arrive after its items were taken, so an empty take clears the descriptor too. */
    if (async->signalled || first == NULL) trilha_os_waker_clear(&async->waker);
    async->signalled = false;
  }
  pthread_mutex_unlock(&async->mutex);
  return first;
}

void trilha_async_items_free(const trilha_async_item *take_first) {
  while (take_first != NULL) {
    /* Items are const only for the caller. */
    trilha_async_node *node = (trilha_async_node *)(uintptr_t)take_first;
    take_first = take_first->next;
    node->release(node);
  }
}

/* --- diagnostics ------------------------------------------------------------------------------------------------- */

typedef struct queued_diagnostic {
  trilha_async_node node; /* first */
  trilha_diagnostic diagnostic;
  trilha_field fields[]; /* followed by all texts */
} queued_diagnostic;

static void free_diagnostic(trilha_async_node *take_node) {
  free(take_node);
}

static queued_diagnostic *copy_diagnostic(const trilha_diagnostic *from) {
  const trilha_text name = trilha_text_of(from->name), message = trilha_text_of(from->message);
  size_t size = sizeof(queued_diagnostic) + name.size + message.size + 2;
  for (size_t i = 0; i < from->field_count; i++)
    size += sizeof(trilha_field) + strlen(from->fields[i].name) + from->fields[i].text.size + 2;
  queued_diagnostic *copy = calloc(1, size);
  if (copy == NULL) return NULL;
  char *at = (char *)(copy->fields + from->field_count);
  copy->diagnostic =
      (trilha_diagnostic){.level = from->level, .fields = copy->fields, .field_count = from->field_count};
  copy->diagnostic.name = trilha_async_pack(&at, name).data;
  copy->diagnostic.message = trilha_async_pack(&at, message).data;
  for (size_t i = 0; i < from->field_count; i++) {
    copy->fields[i].name = trilha_async_pack(&at, trilha_text_of(from->fields[i].name)).data;
    copy->fields[i].text = trilha_async_pack(&at, from->fields[i].text);
    copy->fields[i].is_number = from->fields[i].is_number;
  }
  copy->node = (trilha_async_node){.item = {.kind = TRILHA_ASYNC_DIAGNOSTIC, .diagnostic = &copy->diagnostic},
                                   .release = free_diagnostic};
  return copy;
}

void trilha_async_emit(void *user, const trilha_diagnostic *diagnostic) {
  trilha_async *async = user;
  if (diagnostic->level < async->options.level) return;
  queued_diagnostic *copy = copy_diagnostic(diagnostic);
  /* Routine diagnostics leave a tenth of the places to warnings and errors. */
  const size_t places =
      TRILHA_ASYNC_DIAGNOSTICS_MAX - (diagnostic->level < TRILHA_WARNING ? TRILHA_ASYNC_DIAGNOSTICS_MAX / 10 : 0);
  pthread_mutex_lock(&async->mutex);
  if (copy != NULL && async->diagnostics < places) {
    async->diagnostics++;
    trilha_async_post(async, &copy->node);
    trilha_async_wake(async);
  } else {
    async->diagnostics_dropped++;
    free(copy);
  }
  pthread_mutex_unlock(&async->mutex);
}
