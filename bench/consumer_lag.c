/* bench/consumer_lag: how far a durable consumer with default settings is behind a steady publisher, beside a follower
 * without a cursor. Each of the three is a process. Both readers get the same events at the same time, so a slow disk
 * or a busy machine delays them alike.
 *
 *     consumer_lag [--seconds N] [--rate EVENTS_A_SECOND] [STORE_URL]
 *
 * The default store is the database of TRILHA_TEST_POSTGRES_URL. Keep the rate far below what the consumer can take:
 * close to that, its lag is the length of a queue, which differs many times over between rounds.
 */
#include <getopt.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "judge.h"
#include "trilha/async.h"

enum { ROUNDS = 9, WARM_UP_MS = 300, SAMPLES_MAX = 1 << 20 };
typedef enum way { CONSUMER, ASYNC_CONSUMER, WAYS } way;
static const trilha_text type = {"bench.lag", 9};
/* A consumer that keeps up has stored its cursor before the next event comes, and a follower has one more query between
 * its read and its handler. */
static const double RATIO_MAX = 1;

typedef struct load {
  double seconds, rate; /* of one turn */
} load;

static void check(trilha_status status, const trilha_error *error) {
  if (status == TRILHA_OK) return;
  (void)fprintf(stderr, "%s [%s]\n", error->text, error->code);
  exit(2);
}

/* Each payload has the time of its publish call; 0 during the warm-up, and -1 in the last event. A late publish is
 * not made up for, because the burst would saturate the consumer. */
static void publish_steadily(const trilha_options *options, load offered) {
  trilha_error error = {0};
  trilha *handle = NULL;
  check(trilha_open(options, &handle, &error), &error);
  const trilha_deadline warm = trilha_deadline_in_ms(WARM_UP_MS),
                        end = trilha_deadline_in_ms(WARM_UP_MS + (int64_t)(offered.seconds * 1000));
  for (long long at = 0; at >= 0;) {
    char payload[48];
    trilha_publish_result result;
    const int64_t next_ns = trilha_clock_monotonic_ns() + (int64_t)(1e9 / offered.rate);
    if (trilha_deadline_passed(warm)) at = trilha_deadline_passed(end) ? -1 : trilha_clock_monotonic_ns();
    (void)snprintf(payload, sizeof payload, "{\"at\":%lld}", at);
    const trilha_publication p = {.tipo = type, .origem = TRILHA_TEXT("bench"), .payload = trilha_text_of(payload)};
    check(trilha_publish(handle, &p, &result, &error), &error);
    trilha_publish_result_done(&result);
    const int64_t left_us = (next_ns - trilha_clock_monotonic_ns()) / 1000;
    if (left_us > 0) trilha_clock_sleep_us(left_us);
  }
  trilha_close(handle);
  _exit(0);
}

typedef struct listener {
  double ms[SAMPLES_MAX];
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

static void follow(const trilha_options *options, int64_t after, listener *l) {
  const trilha_stream_options stream = {.after = after, .follow = true, .stop = &l->stop};
  trilha_error error = {0};
  trilha *handle = NULL;
  check(trilha_open(options, &handle, &error), &error);
  check(trilha_replay_stream(handle, &stream, hear, l, NULL, &error), &error);
  trilha_close(handle);
  _exit(0);
}

static void consume_durably(const trilha_options *options, int64_t after, way how, listener *l) {
  trilha_error error = {0};
  trilha_async *async = NULL;
  char colonia[32];
  (void)snprintf(colonia, sizeof colonia, "lag%lld", (long long)after);
  const trilha_consumer_options durable = {.colonia = trilha_text_of(colonia),
                                           .types = &type,
                                           .type_count = 1,
                                           .handler = consume,
                                           .user = l,
                                           .from = TRILHA_FROM_SEQUENCE,
                                           .from_sequence = after + 1};
  check(trilha_async_open(options, NULL, &async, &error), &error);
  if (how == CONSUMER) {
    check(trilha_consumer_new(trilha_async_handle(async), &durable, &l->consumer, &error), &error);
    check(trilha_consumer_run(l->consumer, &error), &error);
    trilha_consumer_free(l->consumer);
  } else {
    check(trilha_async_consume(async, &durable, false, 0, NULL, &error), &error);
    run_loop(async, l);
  }
  trilha_async_close(async);
}

typedef struct turn {
  double rate, follower_ms, consumer_ms; /* the lags are medians */
} turn;

static turn take_turn(const trilha_options *options, load offered, way how) {
  trilha_error error = {0};
  trilha *handle = NULL;
  int64_t after = 0;
  check(trilha_open(options, &handle, &error), &error);
  check(trilha_last_sequence(handle, &after, &error), &error);
  trilha_close(handle);
  listener *both = mmap(NULL, 2 * sizeof *both, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (both == MAP_FAILED) check(TRILHA_NO_MEMORY, &(trilha_error){.code = "NO_MEMORY", .text = "mmap failed"});
  listener *follower = &both[0], *consumer = &both[1];
  (void)fflush(NULL);
  if (fork() == 0) follow(options, after, follower);
  if (fork() == 0) publish_steadily(options, offered);
  consume_durably(options, after, how, consumer);
  while (wait(NULL) > 0) continue;
  if (consumer->count == 0 || consumer->count != follower->count)
    check(TRILHA_INTERNAL, &(trilha_error){.code = "NO_EVENTS", .text = "a reader got no events, or not all"});
  const turn measured = {.rate = (double)consumer->count / offered.seconds,
                         .follower_ms = trilha_judge_at_part(follower->ms, follower->count, 0.5),
                         .consumer_ms = trilha_judge_at_part(consumer->ms, consumer->count, 0.5)};
  munmap(both, 2 * sizeof *both);
  return measured;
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

static bool measure(const trilha_options *options, load offered) {
  static const char *const names[WAYS] = {"durable consumer", "asynchronous durable consumer"};
  double p50[WAYS][ROUNDS], ratio[WAYS][ROUNDS], rate[WAYS][ROUNDS];
  bool missed = false;
  for (int round = 0; round < ROUNDS; round++)
    for (way how = CONSUMER; how < WAYS; how++) {
      const turn measured = take_turn(options, offered, how);
      rate[how][round] = measured.rate;
      p50[how][round] = measured.consumer_ms;
      ratio[how][round] = measured.consumer_ms / measured.follower_ms;
    }
  for (way how = CONSUMER; how < WAYS; how++) {
    char name[80];
    (void)snprintf(name, sizeof name, "events/s, %s", names[how]);
    trilha_judge_rounds(&missed, name, rate[how], ROUNDS, 0, false, "of %.0f that were offered", offered.rate);
    (void)snprintf(name, sizeof name, "lag p50 ms, %s", names[how]);
    trilha_judge_rounds(&missed, name, p50[how], ROUNDS, 0, true, "publish called to handler called");
    (void)snprintf(name, sizeof name, "lag p50 against a follower, %s", names[how]);
    trilha_judge_rounds(&missed, name, ratio[how], ROUNDS, RATIO_MAX, true, "of the same events");
  }
  return missed;
}

int main(int argc, char **argv) {
  static const struct option long_options[] = {{"seconds", 1, NULL, 's'}, {"rate", 1, NULL, 'r'}, {0}};
  load offered = {.seconds = 1, .rate = 200};
  for (int o; (o = getopt_long(argc, argv, "", long_options, NULL)) != -1;) {
    if (o == '?') return 2;
    *(o == 's' ? &offered.seconds : &offered.rate) = strtod(optarg, NULL);
  }
  const trilha_options options = {.store_url = optind < argc ? argv[optind] : getenv("TRILHA_TEST_POSTGRES_URL")};
  if (options.store_url == NULL || offered.seconds <= 0 || offered.rate <= 0) {
    (void)fputs("usage: consumer_lag [--seconds N] [--rate EVENTS_A_SECOND] STORE_URL\n", stderr);
    return 2;
  }
  register_type(&options);
  return measure(&options, offered) ? TRILHA_JUDGE_MISSED : 0;
}
