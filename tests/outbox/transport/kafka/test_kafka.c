/* tests/outbox/transport/kafka/test_kafka: the conformance suite on the Kafka transport, against a real broker.
 *
 *     test_transport_kafka BROKER PROXY_PORT PROXIED_PORT        (tools/private-kafka has the three)
 *
 * The transport reaches the broker through a proxy in this process, which cuts, delays or swallows requests. Arrivals
 * are read from the topic directly. */
#include <arpa/inet.h>
#include <librdkafka/rdkafka.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "transport/conformance.h"
#include "trilha/kafka.h"

enum { LINKS = 16, CHUNK = 1 << 16, TOO_LARGE = 5 << 20 };

static const char *broker;
static uint16_t proxy_port, proxied_port;

typedef struct subject {
  char topic[64];
  trilha_kafka_producer *producer;
  rd_kafka_t *reader;
  pthread_t thread;
  _Atomic bool ending;
  _Atomic int mood, times, held, turns;
  int listener;
  struct {
    int client, server;
    bool waits, cut, mute; /* after a produce request: its answer is delayed, replaced by a hang-up, or never comes */
  } links[LINKS];
} subject;

/* --- the proxy -------------------------------------------------------------------------------------------------- */

static struct sockaddr_in loopback(uint16_t port) {
  return (struct sockaddr_in){
      .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static void hang_up(subject *s, int i) {
  if (s->links[i].client < 0) return;
  close(s->links[i].client);
  close(s->links[i].server);
  s->links[i].client = s->links[i].server = -1;
}

static void accept_link(subject *s) {
  const struct sockaddr_in to = loopback(proxied_port);
  int i = 0;
  while (i < LINKS - 1 && s->links[i].client >= 0) i++;
  hang_up(s, i);
  s->links[i].client = accept(s->listener, NULL, NULL);
  s->links[i].server = socket(AF_INET, SOCK_STREAM, 0);
  s->links[i].waits = s->links[i].cut = s->links[i].mute = false;
  if (s->links[i].server < 0 || connect(s->links[i].server, (const struct sockaddr *)&to, sizeof to) != 0)
    hang_up(s, i);
}

static bool takes_turn(subject *s, transport_mood mood) {
  return s->mood == (int)mood && atomic_fetch_sub(&s->times, 1) > 0;
}

static void pump(subject *s, int i, bool from_client) {
  static char chunk[CHUNK];
  const ssize_t size = read(from_client ? s->links[i].client : s->links[i].server, chunk, sizeof chunk);
  if (size <= 0 || (!from_client && s->links[i].cut)) {
    hang_up(s, i);
    return;
  }
  int records = 0;
  for (const char *at = chunk; from_client && (at = memmem(at, (size_t)(chunk + size - at), "ce_id", 5)) != NULL; at++)
    records++;
  if (records > 0) {
    s->links[i].cut |= takes_turn(s, TRANSPORT_FAILS);
    s->links[i].mute |= takes_turn(s, TRANSPORT_IS_SILENT);
    s->links[i].waits = s->mood == TRANSPORT_HOLDS;
    if (s->links[i].waits) s->held += records;
  }
  if (!s->links[i].mute &&
      send(from_client ? s->links[i].server : s->links[i].client, chunk, (size_t)size, MSG_NOSIGNAL) < 0)
    hang_up(s, i);
}

static void *run_proxy(void *user) {
  subject *s = user;
  for (; !s->ending; s->turns++) {
    struct pollfd fds[2 * LINKS + 1];
    for (size_t i = 0; i < LINKS; i++) {
      if (s->mood == TRANSPORT_IS_AWAY) hang_up(s, (int)i);
      const bool delayed = s->links[i].waits && s->mood == TRANSPORT_HOLDS;
      fds[2 * i] = (struct pollfd){s->links[i].client, POLLIN, 0};
      fds[2 * i + 1] = (struct pollfd){delayed ? -1 : s->links[i].server, POLLIN, 0};
    }
    struct pollfd *listening = &fds[sizeof fds / sizeof *fds - 1];
    *listening = (struct pollfd){s->listener, POLLIN, 0};
    poll(fds, 2 * LINKS + 1, 10);
    for (int i = 0; i < 2 * LINKS; i++)
      if (fds[i].revents != 0 && s->links[i / 2].client >= 0) pump(s, i / 2, i % 2 == 0);
    if (listening->revents != 0) accept_link(s);
  }
  for (int i = 0; i < LINKS; i++) hang_up(s, i);
  return NULL;
}

/* --- the subject ------------------------------------------------------------------------------------------------ */

static trilha_text settings_for(const subject *s, const char *address, char out[256]) {
  (void)snprintf(out, 256, "{\"brokers\":\"%s\",\"topics\":[{\"name\":\"%s\",\"types\":\"*\",\"partitions\":1}]}",
                 address, s->topic);
  return trilha_text_of(out);
}

static void must(bool holds, const char *what) {
  if (holds) return;
  (void)fprintf(stderr, "# %s\n", what);
  abort();
}

static void *open_subject(const char *folder) {
  static int opened;
  const struct sockaddr_in at = loopback(proxy_port);
  const int yes = 1;
  char settings[256], address[32];
  trilha_error error = {0};
  subject *s = calloc(1, sizeof *s);
  must(s != NULL, "no memory");
  (void)snprintf(s->topic, sizeof s->topic, "%s-%d", strrchr(folder, '/') + 1, opened++);
  for (int i = 0; i < LINKS; i++) s->links[i].client = s->links[i].server = -1;
  s->listener = socket(AF_INET, SOCK_STREAM, 0);
  must(s->listener >= 0 && setsockopt(s->listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
           bind(s->listener, (const struct sockaddr *)&at, sizeof at) == 0 && listen(s->listener, LINKS) == 0 &&
           pthread_create(&s->thread, NULL, run_proxy, s) == 0,
       "the proxy cannot start");
  must(trilha_kafka_topics(settings_for(s, broker, settings), true, NULL, NULL, &error) == TRILHA_OK, error.text);
  (void)snprintf(address, sizeof address, "127.0.0.1:%u", proxy_port);
  must(trilha_kafka_producer_new(settings_for(s, address, settings), NULL, &s->producer, &error) == TRILHA_OK,
       error.text);
  return s;
}

static void close_subject(void *self) {
  subject *s = self;
  trilha_kafka_producer_free(s->producer);
  if (s->reader != NULL) rd_kafka_destroy(s->reader);
  s->ending = true;
  pthread_join(s->thread, NULL);
  close(s->listener);
  free(s);
}

/* The broker refuses for good what is too large for the topic. */
static void begin(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  static char large[TOO_LARGE];
  subject *s = user;
  trilha_envelope sent = *envelope;
  if (takes_turn(s, TRANSPORT_REFUSES)) sent.payload = (trilha_text){large, sizeof large};
  trilha_kafka_transport(s->producer, envelope->destination).begin(s->producer, &sent, sending);
}

static size_t capacity(void *user, int64_t *ret_again_ms) {
  subject *s = user;
  return trilha_kafka_transport(s->producer, (trilha_text){0}).capacity(s->producer, ret_again_ms);
}

static trilha_transport transport(void *self, trilha_text destination) {
  trilha_transport wrapped = trilha_kafka_transport(((subject *)self)->producer, destination);
  wrapped.user = self;
  wrapped.begin = begin;
  wrapped.capacity = capacity;
  wrapped.holding = NULL;
  return wrapped;
}

static bool set(void *self, transport_mood mood, int times) {
  subject *s = self;
  int64_t again_ms = 0;
  s->times = times;
  s->mood = mood;
  for (const int turn = s->turns; s->turns < turn + 2;) transport_sleep_ms(2);
  for (const int64_t end = transport_now_ms() + TRANSPORT_PATIENCE_MS;
       mood == TRANSPORT_ACCEPTS && capacity(s, &again_ms) == 0 && transport_now_ms() < end;)
    transport_sleep_ms(5); /* a run with `once` does not wait for a held destination */
  return true;
}

static size_t holding(void *self) {
  return (size_t)((subject *)self)->held;
}

static const char *header(rd_kafka_message_t *message, const char *name) {
  rd_kafka_headers_t *headers = NULL;
  const void *value = "";
  size_t size = 0;
  if (rd_kafka_message_headers(message, &headers) == 0) rd_kafka_header_get_last(headers, name, &value, &size);
  return value;
}

static void note(rd_kafka_message_t *message, transport_arrival *a) {
  const trilha_envelope content = {.payload = {message->payload, message->len}};
  (void)snprintf(a->message_id, sizeof a->message_id, "%s", header(message, "ce_id"));
  (void)snprintf(a->aggregate_key, sizeof a->aggregate_key, "%s", header(message, "ce_subject"));
  a->sequence = strtoll(header(message, "ce_sequence"), NULL, 10);
  a->revision = strtoll(header(message, "ce_revision"), NULL, 10);
  trilha_envelope_sha256(&content, a->payload_sha256);
}

static size_t arrivals(void *self, transport_arrival *out, size_t max) {
  subject *s = self;
  char why[256] = "";
  int64_t low = 0, high = 0;
  if (s->reader == NULL) {
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set(conf, "bootstrap.servers", broker, NULL, 0);
    rd_kafka_conf_set(conf, "fetch.wait.max.ms", "10", NULL, 0);
    must((s->reader = rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, sizeof why)) != NULL, why);
  }
  rd_kafka_topic_t *topic = rd_kafka_topic_new(s->reader, s->topic, NULL);
  for (const int64_t end = transport_now_ms() + TRANSPORT_PATIENCE_MS;
       rd_kafka_query_watermark_offsets(s->reader, s->topic, 0, &low, &high, TRANSPORT_PATIENCE_MS) != 0;
       transport_sleep_ms(10))
    must(transport_now_ms() < end, "the topic has no leader");
  const size_t count = (size_t)high < max ? (size_t)high : max;
  rd_kafka_consume_start(topic, 0, 0);
  for (size_t i = 0; i < count; i++) {
    rd_kafka_message_t *message = rd_kafka_consume(topic, 0, TRANSPORT_PATIENCE_MS);
    must(message != NULL && message->err == 0, "the topic cannot be read");
    note(message, &out[i]);
    rd_kafka_message_destroy(message);
  }
  rd_kafka_consume_stop(topic, 0);
  rd_kafka_topic_destroy(topic);
  return count;
}

int main(int argc, char **argv) {
  const transport_subject kafka = {.name = "kafka",
                                   .open = open_subject,
                                   .close = close_subject,
                                   .transport = transport,
                                   .set = set,
                                   .arrivals = arrivals,
                                   .holding = holding,
                                   .lacks = 1U << TRANSPORT_NAMES_A_TIME};
  must(argc == 4, "usage: test_transport_kafka BROKER PROXY_PORT PROXIED_PORT");
  broker = argv[1];
  proxy_port = (uint16_t)strtol(argv[2], NULL, 10);
  proxied_port = (uint16_t)strtol(argv[3], NULL, 10);
  return transport_conformance(&kafka);
}
