/* bench/search: an indexed payload search in a large log against a small one.
 *
 *     search SMALL_URL LARGE_URL UNINDEXED_URL LARGE_EVENTS       bench/search-logs prepares the logs
 *
 * The logs take turns call by call, and each figure is a ratio of medians. Every call asks for another demanda_id. */
#include "trilha/search.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "judge.h"

enum { SMALL, LARGE, UNINDEXED, LOGS, SEARCHED = 2 };
enum { SMALL_EVENTS = 10000, SAMPLES = 500, PUBLISHES = 5000, EVENTS_PER_ID = 4, TEXT_SIZE = 64 };

typedef struct question {
  const char *name;
  bool by_id;
  const char *condition; /* may be NULL */
  int matches;
} question;

static void check(trilha_status status, const trilha_error *error) {
  if (status == TRILHA_OK) return;
  (void)fprintf(stderr, "%s [%s]\n", error->text, error->code);
  exit(2);
}

static trilha_status count(void *user, const trilha_event *event, trilha_error *error) {
  (void)event;
  (void)error;
  ++*(int *)user;
  return TRILHA_OK;
}

static double search_us(trilha *log, const question *q, int64_t id) {
  char by_id[TEXT_SIZE];
  (void)snprintf(by_id, sizeof by_id, "demanda_id=d-%lld", (long long)id);
  const trilha_text where[] = {trilha_text_of(by_id), trilha_text_of(q->condition)};
  const trilha_search search = {.where = q->by_id ? where : where + 1,
                                .where_count = q->by_id && q->condition != NULL ? 2 : 1};
  trilha_search_result result = {0};
  trilha_error error = {0};
  int found = 0;
  const int64_t begin = trilha_clock_monotonic_ns();
  check(trilha_events_search(log, &search, count, &found, &result, &error), &error);
  const double us = trilha_judge_seconds_since(begin) * 1e6;
  if (found == q->matches && result.index == TRILHA_SEARCH_INDEX_READY) return us;
  (void)fprintf(stderr, "%s: %d matches instead of %d, or no index\n", q->name, found, q->matches);
  exit(2);
}

/* Some publishes merge the index's pending list, which shows in the tail. */
static void measure_publishes(trilha *const logs[LOGS]) {
  static double ms[LOGS][PUBLISHES];
  const trilha_type_version type = {.tipo = TRILHA_TEXT("demanda.alterada"),
                                    .versao = TRILHA_TEXT("1.0.0"),
                                    .schema = TRILHA_TEXT("{\"x-redacao\":\"manter\"}")};
  trilha_error error = {0};
  for (int i = LARGE; i < LOGS; i++)
    check(trilha_registry_apply(logs[i], &type, 1, false, TRILHA_TEXT("bench"), NULL, &error), &error);
  for (int n = 0; n < 2 * PUBLISHES; n++) {
    const int i = LARGE + n % 2;
    char payload[2 * TEXT_SIZE];
    (void)snprintf(payload, sizeof payload, "{\"demanda_id\":\"new-%d\",\"status\":\"recebida\",\"prioridade\":1}", n);
    const trilha_publication p = {.tipo = type.tipo, .origem = TRILHA_TEXT("D-1"), .payload = trilha_text_of(payload)};
    trilha_publish_result result;
    const int64_t begin = trilha_clock_monotonic_ns();
    check(trilha_publish(logs[i], &p, &result, &error), &error);
    ms[i][n / 2] = trilha_judge_seconds_since(begin) * 1e3;
    trilha_publish_result_done(&result);
  }
  const double with = trilha_judge_at_part(ms[LARGE], PUBLISHES, 0.5);
  const double without = trilha_judge_at_part(ms[UNINDEXED], PUBLISHES, 0.5);
  trilha_judge_told("publish with the index, median", with / without, "%.3f against %.3f ms", with, without);
  trilha_judge_told("ms of a publish with the index, 99.9th percentile",
                    trilha_judge_at_part(ms[LARGE], PUBLISHES, 0.999), "%.1f without it; slowest %.1f against %.1f",
                    trilha_judge_at_part(ms[UNINDEXED], PUBLISHES, 0.999), ms[LARGE][PUBLISHES - 1],
                    ms[UNINDEXED][PUBLISHES - 1]);
}

int main(int argc, char **argv) {
  static const question questions[] = {{"indexed search for one id", true, NULL, EVENTS_PER_ID},
                                       {"indexed search for an id and a common value", true, "status=triada", 1},
                                       {"indexed search for a common value", false, "status=triada", 100}};
  static double us[SEARCHED][SAMPLES];
  if (argc != 2 + LOGS) return 2;
  trilha *logs[LOGS] = {NULL};
  const int64_t events[SEARCHED] = {SMALL_EVENTS, strtoll(argv[1 + LOGS], NULL, 10)};
  if (events[LARGE] < SMALL_EVENTS) return 2;
  trilha_error error = {0};
  for (int i = 0; i < LOGS; i++)
    check(trilha_open(&(trilha_options){.store_url = argv[1 + i]}, &logs[i], &error), &error);
  bool missed = false;
  int64_t scattered = 0;
  for (size_t k = 0; k < sizeof questions / sizeof *questions; k++) {
    for (int n = 0; n < SAMPLES; n++) {
      scattered += 2654435761;
      for (int turn = 0; turn < SEARCHED; turn++) {
        const int i = (n + turn) % SEARCHED;
        us[i][n] = search_us(logs[i], &questions[k], scattered % (events[i] / EVENTS_PER_ID));
      }
    }
    const double small = trilha_judge_at_part(us[0], SAMPLES, 0.5), large = trilha_judge_at_part(us[1], SAMPLES, 0.5);
    trilha_judge_figure(&missed, questions[k].name, large / small, 3, true,
                        "%.0f us in %lld events against %.0f us in %lld", large, (long long)events[1], small,
                        (long long)events[0]);
  }
  measure_publishes(logs);
  for (int i = 0; i < LOGS; i++) trilha_close(logs[i]);
  return missed ? TRILHA_JUDGE_MISSED : 0;
}
