/* event_loop: one thread and poll(). A handler publishes a follow-up and finishes only when that one is stored.
 *
 *     event_loop [STORE_URL]            default: sqlite:example.db
 */
#include <poll.h>
#include <stdio.h>
#include <trilha/async.h>

static const char schema[] =
    "{\"$schema\":\"https://json-schema.org/draft/2020-12/schema\",\"type\":\"object\","
    "\"properties\":{\"pedido\":{\"type\":\"string\",\"x-redacao\":\"manter\"}}}";

enum { BILLING = 1, MAIL = 2 }; /* the subscriptions' tokens */

static trilha_status subscribe(trilha_async *async, const char *tipo, const char *colonia, uint64_t token,
                               trilha_error *error) {
  const trilha_type_version version = {
      .tipo = trilha_text_of(tipo), .versao = trilha_text_of("1.0.0"), .schema = trilha_text_of(schema)};
  const trilha_subscription subscription = {.tipo = version.tipo, .colonia = trilha_text_of(colonia)};
  const trilha_status status =
      trilha_registry_apply(trilha_async_handle(async), &version, 1, false, trilha_text_of("example"), NULL, error);
  return status == TRILHA_OK ? trilha_async_subscribe(async, &subscription, token, NULL, error) : status;
}

static void acknowledge(trilha_async *async, uint64_t delivery, const trilha_error *error) {
  const trilha_async_failure failure = {.message = trilha_text_of(error->text)};
  trilha_async_ack(async, delivery, error->status == TRILHA_OK ? NULL : &failure, NULL);
}

/* Begins billing's handler. The publish's token is the delivery that waits for it. */
static void invoice(trilha_async *async, const trilha_async_item *order) {
  const trilha_event *event = order->events;
  const trilha_async_parent parent = {.delivery = order->delivery,
                                      .depth = order->depth,
                                      .event_id = trilha_text_of(event->event_id),
                                      .correlacao_id = trilha_text_of(event->correlacao_id),
                                      .traceparent = trilha_text_of(order->traceparent)};
  const trilha_publication issued = {.tipo = trilha_text_of("fatura.emitida"),
                                     .origem = trilha_text_of(order->colonia),
                                     .payload = trilha_text_of(event->payload)};
  trilha_error error = {0};
  if (trilha_async_publish(async, &issued, &parent, order->delivery, &error) != TRILHA_OK)
    acknowledge(async, order->delivery, &error);
}

/* False after the last item. */
static bool handle(trilha_async *async, const trilha_async_item *item) {
  if (item->kind == TRILHA_ASYNC_PUBLISHED) {
    const trilha_publish_result *result = item->result;
    printf("published: %s\n", result->status == TRILHA_OK ? result->event->tipo : result->error.text);
    if (item->token != 0) acknowledge(async, item->token, &result->error);
  } else if (item->kind == TRILHA_ASYNC_DELIVERY) {
    printf("%s got %s at depth %u: %s\n", item->colonia, item->events->tipo, item->depth, item->events->payload);
    if (item->token == BILLING)
      invoice(async, item);
    else
      trilha_async_ack(async, item->delivery, NULL, NULL);
  }
  return item->kind != TRILHA_ASYNC_CLOSED;
}

static void run_loop(trilha_async *async) {
  struct pollfd readable = {.fd = trilha_async_fd(async), .events = POLLIN};
  for (bool open = true; open && poll(&readable, 1, -1) == 1;) {
    const trilha_async_item *items = trilha_async_take(async, 0);
    for (const trilha_async_item *item = items; item != NULL; item = item->next) open &= handle(async, item);
    trilha_async_items_free(items);
  }
}

int main(int argc, char **argv) {
  const trilha_options options = {.store_url = argc > 1 ? argv[1] : "sqlite:example.db", .create = true};
  const trilha_publication order = {.tipo = trilha_text_of("pedido.criado"),
                                    .origem = trilha_text_of("loja"),
                                    .payload = trilha_text_of("{\"pedido\":\"P-1\"}")};
  trilha_async *async = NULL;
  trilha_error error = {0};
  const bool started = trilha_async_open(&options, NULL, &async, &error) == TRILHA_OK &&
                       subscribe(async, "pedido.criado", "billing", BILLING, &error) == TRILHA_OK &&
                       subscribe(async, "fatura.emitida", "mail", MAIL, &error) == TRILHA_OK &&
                       trilha_async_publish(async, &order, NULL, 0, &error) == TRILHA_OK;
  if (started) {
    trilha_async_shutdown(async, 30000); /* a service calls this on SIGTERM; the work in progress still finishes */
    run_loop(async);
  } else {
    (void)fprintf(stderr, "%s [%s]\n", error.text, error.code);
  }
  trilha_async_close(async);
  return started ? 0 : 1;
}
