/* bench/consumer_lag: how far a durable consumer with default settings is behind one publisher at full speed, beside a
 * follower without a cursor. The publisher is another process.
 *
 *     consumer_lag [--seconds N] [STORE_URL]       default: the database of TRILHA_TEST_POSTGRES_URL
 */
#include <getopt.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "judge.h"
#include "trilha/async.h"

enum { ROUNDS = 9, WARM_UP_MS = 300, SAMPLES_MAX = 1 << 20 };
typedef enum way { FOLLOWER, CONSUMER, ASYNC_CONSUMER, WAYS } way;
static const trilha_text type = {"bench.lag", 9};

static void check(trilha_status status, const trilha_error *error) {
  if (status == TRILHA_OK) return;
  (void)fprintf(stderr, "%s [%s]\n", error->text, error->code);
  exit(2);
}

/* Each payload has the time of its publish call; 0 during the warm-up, and -1 in the last event. */
static void publish_at_full_speed(const trilha_options *options, double seconds) {
  trilha_error error = {0};
  trilha *handle = NULL;
  check(trilha_open(options, &handle, &error), &error);
  const trilha_deadline warm = trilha_deadline_in_ms(WARM_UP_MS),
                        end = trilha_deadline_in_ms(WARM_UP_MS + (int64_t)(seconds * 1000));
  for (long long at = 0; at >= 0;) {
    char payload[48];
    trilha_publish_result result;
    if (trilha_deadline_passed(warm)) at = trilha_deadline_passed(end) ? -1 : trilha_clock_monotonic_ns();
    (void)snprintf(payload, sizeof payload, "{\"at\":%lld}", at);
    const trilha_publication p = {.tipo = type, .origem = TRILHA_TEXT("bench"), .payload = trilha_text_of(payload)};
    check(trilha_publish(handle, &p, &result, &error), &error);
    trilha_publish_result_done(&result);
  }
  trilha_close(handle);
  _exit(0);
}

typedef struct listener {
  double *ms;
  size_t count;
  bool stop;
  trilha_consumer *consumer;
} listener;

static trilha_status hear(void *user, const trilha_event *event, trilha_error *error) {
  listener *l = user;
  const long long at = strtoll(event->payload + strlen("{\"at\":"), NULL, 10);
  if (at > 0 && l->count < SAMPLES_MAX) l->ms[l->count++] = (double)(trilha_clock_monotonic_ns() - at) / 1e6;
  l->stop = at < 0;
  return TRILHA_OK;
}

static trilha_status consume(void *user, const trilha_event *event, trilha_delivery *delivery) {
  listener *l = user;
  hear(l, event, NULL);
  if (l->stop) trilha_consumer_stop(l->consumer);
  return TRILHA_OK;
}

static void run_loop(trilha_async *async, listener *l) {
  struct pollfd readable = {.fd = trilha_async_fd(async), .events = POLLIN};
  trilha_error error = {0};
  while (!l->stop && poll(&readable, 1, -1) == 1) {
    const trilha_async_item *items = trilha_async_take(async, 0);
    for (const trilha_async_item *item = items; item != NULL; item = item->next) {
      if (item->error != NULL) check(item->error->status, item->error);
      if (item->kind != TRILHA_ASYNC_DELIVERY) continue;
      hear(l, item->events, NULL);
      check(trilha_async_ack(async, item->delivery, NULL, &error), &error);
    }
    trilha_async_items_free(items);
  }
}

static void listen_to_publisher(const trilha_options *options, double seconds, way how, listener *l) {
  trilha_error error = {0};
  trilha *handle = NULL;
  trilha_async *async = NULL;
  trilha_stream_options stream = {.follow = true, .stop = &l->stop};
  char colonia[32];
  check(trilha_open(options, &handle, &error), &error);
  check(trilha_last_sequence(handle, &stream.after, &error), &error);
  trilha_close(handle);
  (void)snprintf(colonia, sizeof colonia, "lag%lld", (long long)stream.after);
  const trilha_consumer_options durable = {.colonia = trilha_text_of(colonia),
                                           .types = &type,
                                           .type_count = 1,
                                           .handler = consume,
                                           .user = l,
                                           .from = TRILHA_FROM_SEQUENCE,
                                           .from_sequence = stream.after + 1};
  (void)fflush(NULL);
  if (fork() == 0) publish_at_full_speed(options, seconds);
  check(trilha_async_open(options, NULL, &async, &error), &error);
  handle = trilha_async_handle(async);
  if (how == FOLLOWER) {
    check(trilha_replay_stream(handle, &stream, hear, l, NULL, &error), &error);
  } else if (how == CONSUMER) {
    check(trilha_consumer_new(handle, &durable, &l->consumer, &error), &error);
    check(trilha_consumer_run(l->consumer, &error), &error);
    trilha_consumer_free(l->consumer);
  } else {
    check(trilha_async_consume(async, &durable, false, 0, NULL, &error), &error);
    run_loop(async, l);
  }
  while (wait(NULL) > 0) continue;
  trilha_async_close(async);
}

static void register_type(const trilha_options *options) {
  const trilha_type_version version = {
      .tipo = type,
      .versao = TRILHA_TEXT("1.0.0"),
      .schema = TRILHA_TEXT("{\"$schema\":\"https://json-schema.org/draft/2020-12/schema\",\"type\":\"object\","
                            "\"properties\":{\"at\":{\"type\":\"integer\",\"x-redacao\":\"manter\"}}}")};
  trilha_error error = {0};
  trilha *handle = NULL;
  check(trilha_migrate(options, false, NULL, NULL, &error), &error);
  check(trilha_open(options, &handle, &error), &error);
  check(trilha_registry_apply(handle, &version, 1, false, TRILHA_TEXT("bench"), NULL, &error), &error);
  trilha_close(handle);
}

static bool measure(const trilha_options *options, double seconds, double *samples) {
  static const char *const names[WAYS] = {"follower", "durable consumer", "asynchronous durable consumer"};
  double p50[WAYS][ROUNDS], ratio[WAYS][ROUNDS], rate[WAYS][ROUNDS];
  bool missed = false;
  for (int round = 0; round < ROUNDS; round++)
    for (way how = FOLLOWER; how < WAYS; how++) {
      listener l = {.ms = samples};
      listen_to_publisher(options, seconds, how, &l);
      if (l.count == 0) check(TRILHA_INTERNAL, &(trilha_error){.code = "NO_EVENTS", .text = "nothing was measured"});
      rate[how][round] = (double)l.count / seconds;
      p50[how][round] = trilha_judge_at_part(samples, l.count, 0.5);
      ratio[how][round] = p50[how][round] / p50[FOLLOWER][round];
    }
  for (way how = FOLLOWER; how < WAYS; how++) {
    char name[80];
    (void)snprintf(name, sizeof name, "events/s, %s", names[how]);
    trilha_judge_rounds(&missed, name, rate[how], ROUNDS, 0, false, "one publisher at full speed");
    (void)snprintf(name, sizeof name, "lag p50 ms, %s", names[how]);
    trilha_judge_rounds(&missed, name, p50[how], ROUNDS, 0, true, "publish called to handler called");
    (void)snprintf(name, sizeof name, "lag p50 against a follower, %s", names[how]);
    if (how != FOLLOWER) trilha_judge_rounds(&missed, name, ratio[how], ROUNDS, 2, true, "of the same round");
  }
  return missed;
}

int main(int argc, char **argv) {
  static const struct option long_options[] = {{"seconds", 1, NULL, 's'}, {0}};
  static double samples[SAMPLES_MAX];
  double seconds = 1;
  for (int o; (o = getopt_long(argc, argv, "", long_options, NULL)) != -1;)
    seconds = o == 's' ? strtod(optarg, NULL) : 0;
  const trilha_options options = {.store_url = optind < argc ? argv[optind] : getenv("TRILHA_TEST_POSTGRES_URL")};
  if (options.store_url == NULL || seconds <= 0) {
    (void)fputs("usage: consumer_lag [--seconds N] STORE_URL\n", stderr);
    return 2;
  }
  register_type(&options);
  return measure(&options, seconds, samples) ? TRILHA_JUDGE_MISSED : 0;
}
