/* tests/api/async/draining_host STORE_URL KEYRING: publishes in an exit handler that it registered before opening, and
 * drains in a destructor function. Exits with 0 only if every event was stored and delivered. */
#include <stdio.h>
#include <stdlib.h>
#include <trilha/async.h>

enum { PUBLISHES = 200, PATIENCE_MS = 60000 };

static trilha_async *async;

static void check(bool holds, const char *what) {
  if (holds) return;
  (void)fprintf(stderr, "failed: %s\n", what);
  _Exit(1);
}

static void publish(void) {
  const trilha_publication event = {.tipo = trilha_text_of("teste.hashed"),
                                    .origem = trilha_text_of("D-1"),
                                    .payload = trilha_text_of("{\"nome\":\"Ana\"}")};
  check(trilha_async_publish(async, &event, NULL, 0, NULL) == TRILHA_OK, "publishing");
}

static __attribute__((destructor)) void drain(void) {
  int stored = 0, delivered = 0;
  trilha_async_shutdown(async, PATIENCE_MS);
  for (bool closed = false; !closed;) {
    (void)trilha_async_wait(async, PATIENCE_MS);
    const trilha_async_item *first = trilha_async_take(async, 0);
    for (const trilha_async_item *item = first; item != NULL; item = item->next) {
      stored += item->kind == TRILHA_ASYNC_PUBLISHED && item->result->status == TRILHA_OK;
      delivered +=
          item->kind == TRILHA_ASYNC_DELIVERY && trilha_async_ack(async, item->delivery, NULL, NULL) == TRILHA_OK;
      closed |= item->kind == TRILHA_ASYNC_CLOSED;
    }
    trilha_async_items_free(first);
  }
  trilha_async_close(async);
  check(stored == PUBLISHES && delivered == PUBLISHES, "storing and delivering every event");
}

int main(int argc, char **argv) {
  check(argc == 3 && atexit(publish) == 0, "starting");
  const trilha_options options = {.store_url = argv[1], .keyring = argv[2], .unsafe_no_fsync = true};
  const trilha_subscription subscription = {.tipo = trilha_text_of("teste.hashed"), .colonia = trilha_text_of("d1")};
  check(trilha_async_open(&options, NULL, &async, NULL) == TRILHA_OK, "opening");
  check(trilha_async_subscribe(async, &subscription, 1, NULL, NULL) == TRILHA_OK, "subscribing");
  for (int i = 1; i < PUBLISHES; i++) publish();
  return 0;
}
