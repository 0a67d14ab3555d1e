/* bench/kafka: the single sides that bench/against-kafka compares. Each prints "COUNT FIRST_NS LAST_NS".
 *
 *     kafka produce BROKERS TOPIC COUNT PAYLOAD NAME=VALUE...   bare librdkafka: acks=all, idempotent, these headers
 *     kafka fetch BROKERS TOPIC COUNT                           bare librdkafka: a group member that only reads headers
 *     kafka replay STORE                                        a streaming replay that only counts
 *     kafka consume STORE COLONY BATCH WAIT_US [once]           a durable consumer; TRILHA_KAFKA has the settings */
#include <librdkafka/rdkafka.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "trilha/delivery.h"

static int64_t count, first_ns, last_ns, wait_us;
static trilha_consumer *consumer;

static void note(size_t more) {
  last_ns = trilha_clock_monotonic_ns();
  if (count == 0) first_ns = last_ns;
  count += (int64_t)more;
}

static void on_report(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque) {
  if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR) count++;
}

static rd_kafka_t *open_client(rd_kafka_type_t type, const char *brokers, const char *const *settings) {
  rd_kafka_conf_t *conf = rd_kafka_conf_new();
  rd_kafka_conf_set(conf, "bootstrap.servers", brokers, NULL, 0);
  for (; *settings != NULL; settings += 2) rd_kafka_conf_set(conf, settings[0], settings[1], NULL, 0);
  if (type == RD_KAFKA_PRODUCER) rd_kafka_conf_set_dr_msg_cb(conf, on_report);
  return rd_kafka_new(type, conf, NULL, 0);
}

static void produce(char **argv) {
  static const char *const settings[] = {"enable.idempotence", "true", "partitioner", "murmur2_random", NULL};
  rd_kafka_t *rk = open_client(RD_KAFKA_PRODUCER, argv[0], settings);
  rd_kafka_topic_t *topic = rd_kafka_topic_new(rk, argv[1], NULL);
  const rd_kafka_metadata_t *metadata = NULL;
  if (rd_kafka_metadata(rk, 0, topic, &metadata, 10000) == 0) rd_kafka_metadata_destroy(metadata);
  rd_kafka_headers_t *headers = rd_kafka_headers_new(20);
  for (char **header = argv + 4; *header != NULL; header++)
    rd_kafka_header_add(headers, *header, (ssize_t)strcspn(*header, "="), *header + strcspn(*header, "=") + 1, -1);
  for (int64_t i = 0, total = strtoll(argv[2], NULL, 10); i < total; i++) {
    char key[32];
    const int size = snprintf(key, sizeof key, "acme/pedido/k%d", (int)(i % 10000));
    rd_kafka_headers_t *copy = rd_kafka_headers_copy(headers);
    while (rd_kafka_producev(rk, RD_KAFKA_VTYPE_RKT, topic, RD_KAFKA_VTYPE_KEY, key, (size_t)size, RD_KAFKA_VTYPE_VALUE,
                             argv[3], strlen(argv[3]), RD_KAFKA_VTYPE_HEADERS, copy,
                             RD_KAFKA_VTYPE_END) == RD_KAFKA_RESP_ERR__QUEUE_FULL)
      rd_kafka_poll(rk, 1);
    if (i % 1000 == 0) rd_kafka_poll(rk, 0);
  }
  rd_kafka_flush(rk, 120000);
}

static void fetch(char **argv) {
  char group[32];
  (void)snprintf(group, sizeof group, "bare-%lld", (long long)trilha_clock_wall_us());
  const char *const settings[] = {"group.id", group, "auto.offset.reset", "earliest", "fetch.wait.max.ms", "100", NULL};
  rd_kafka_t *rk = open_client(RD_KAFKA_CONSUMER, argv[0], settings);
  rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
  rd_kafka_topic_partition_list_add(topics, argv[1], RD_KAFKA_PARTITION_UA);
  rd_kafka_poll_set_consumer(rk);
  rd_kafka_subscribe(rk, topics);
  for (const int64_t total = strtoll(argv[2], NULL, 10); count < total;) {
    rd_kafka_message_t *message = rd_kafka_consumer_poll(rk, 30000);
    if (message == NULL) return;
    rd_kafka_headers_t *headers = NULL;
    const char *name = NULL;
    const void *value = NULL;
    size_t size = 0, index = 0;
    if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR && rd_kafka_message_headers(message, &headers) == 0) {
      while (rd_kafka_header_get_all(headers, index, &name, &value, &size) == 0) index++;
      note(1);
    }
    rd_kafka_message_destroy(message);
  }
}

static trilha_status on_event(void *user, const trilha_event *event, trilha_error *error) {
  count++;
  return TRILHA_OK;
}

static trilha_status handle(void *user, const trilha_event *events, size_t size, trilha_delivery *delivery) {
  if (wait_us > 0) trilha_clock_sleep_us(wait_us);
  note(size);
  return TRILHA_OK;
}

static void stop(int number) {
  trilha_consumer_stop(consumer); /* NOLINT(bugprone-signal-handler): it is async-signal-safe */
}

static trilha_status consume(trilha *store, char **argv, trilha_error *error) {
  const trilha_text type = TRILHA_TEXT("pedido.criado");
  const trilha_consumer_options options = {.colonia = trilha_text_of(argv[0]),
                                           .types = &type,
                                           .type_count = 1,
                                           .batch_handler = handle,
                                           .batch_max = (unsigned)strtol(argv[1], NULL, 10),
                                           .from = argv[3] != NULL ? TRILHA_FROM_START : TRILHA_FROM_NOW,
                                           .once = argv[3] != NULL};
  wait_us = strtoll(argv[2], NULL, 10);
  const trilha_status status = trilha_consumer_new(store, &options, &consumer, error);
  (void)signal(SIGTERM, stop);
  return status == TRILHA_OK ? trilha_consumer_run(consumer, error) : status;
}

int main(int argc, char **argv) {
  trilha_error error = {0};
  trilha_status status = TRILHA_OK;
  if (argc >= 6 && strcmp(argv[1], "produce") == 0) {
    produce(argv + 2);
  } else if (argc == 5 && strcmp(argv[1], "fetch") == 0) {
    fetch(argv + 2);
  } else if (argc == 3 || argc >= 6) {
    const trilha_options options = {.store_url = argv[2]};
    const trilha_stream_options everything = {0};
    trilha *store = NULL;
    status = trilha_open(&options, &store, &error);
    if (status == TRILHA_OK && argc == 3)
      status = trilha_replay_stream(store, &everything, on_event, NULL, NULL, &error);
    if (status == TRILHA_OK && argc > 3) status = consume(store, argv + 3, &error);
  } else {
    return 2;
  }
  if (status != TRILHA_OK) (void)fprintf(stderr, "%s: %s\n", error.code, error.text);
  (void)printf("%lld %lld %lld\n", (long long)count, (long long)first_ns, (long long)last_ns);
  return status == TRILHA_OK ? 0 : 1;
}
