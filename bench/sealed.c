/* bench/sealed: what sealing costs, beside a type that keeps the same three fields.
 *
 *     sealed [--subjects N] [--events N] [--erasures N] [STORE_URL]
 *     default: SQLite, then the database of TRILHA_TEST_POSTGRES_URL
 *
 * The sides take turns call by call. --subjects (a million) is for the key cache, and --events (200,000) is the number
 * of events of the subject who is erased last. --erasures (100,000) is the number of earlier erasures. 0 leaves a
 * measure out. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/clock.h"
#include "judge.h"
#include "trilha/subject.h"

enum { ROUNDS = 9, SINGLES = 101, BATCH = 1000, KNOWN = 1000, REPLAYED = 20000, CROWD = 25, PAYLOAD_SIZE = 400 };
enum { PLAIN, KNOWN_SUBJECTS, NEW_SUBJECTS, SIDES, ONE_SUBJECT, CROWDS };

#define SEAL(subject) "{\"type\":\"string\",\"x-redacao\":{\"selar\":{\"titular\":\"" subject "\"}}}"
#define KEEP          "{\"type\":\"string\",\"x-redacao\":\"manter\"}"
#define GUEST         "{\"type\":\"string\",\"x-redacao\":{\"selar\":{\"titular\":\"/people/*\",\"categoria\":\"guest\"}}}"
#define SCHEMA(rule) \
  "{\"type\":\"object\",\"properties\":{\"who\":" KEEP ",\"name\":" rule ",\"address\":" rule ",\"text\":" rule "}}"

typedef struct bench {
  const char *store;
  trilha_options options;
  trilha *handle;
  trilha_error error;
  long published, next_subject;
  int64_t last_sequence;
  bool missed;
  char name[100];
} bench;

static void must(const bench *b, trilha_status status) {
  if (status == TRILHA_OK) return;
  (void)fprintf(stderr, "%s: %s\n", b->error.code, b->error.text);
  exit(2);
}

static const char *named(bench *b, const char *measure) {
  (void)snprintf(b->name, sizeof b->name, "%s, %s", measure, b->store);
  return b->name;
}

static void open_log(bench *b) {
  const trilha_sealing_options sealing = {.erasure_ledger = "ledger"};
  trilha_close(b->handle);
  must(b, trilha_open(&b->options, &b->handle, &b->error));
  must(b, trilha_sealing_configure(b->handle, &sealing, &b->error));
}

/* --- publishing ------------------------------------------------------------------------------------------------- */

static const char *write_payload(bench *b, int side, char *out) {
  if (side == CROWDS) {
    int size = snprintf(out, PAYLOAD_SIZE, "{\"people\":[");
    for (int i = 0; i < CROWD; i++)
      size += snprintf(out + size, (size_t)(PAYLOAD_SIZE - size), "\"%ld\"%s", b->next_subject++,
                       i + 1 < CROWD ? "," : "]}");
    return "crowd";
  }
  const long known = side == ONE_SUBJECT ? 0 : b->published++ % KNOWN;
  (void)snprintf(out, PAYLOAD_SIZE,
                 "{\"who\":\"%ld\",\"name\":\"Maria da Silva Santos\",\"address\":\"Rua das Flores 120, Centro\","
                 "\"text\":\"There is a deep hole in front of the school, and it grows with every rain.\"}",
                 side == NEW_SUBJECTS ? b->next_subject++ : known);
  return side == PLAIN ? "plain" : "sealed";
}

/* Returns the seconds of one call. */
static double publish(bench *b, int side, size_t size) {
  static char payloads[BATCH][PAYLOAD_SIZE];
  static trilha_publication publications[BATCH];
  static trilha_publish_result results[BATCH];
  for (size_t i = 0; i < size; i++) {
    const char *tipo = write_payload(b, side, payloads[i]);
    publications[i] = (trilha_publication){
        .tipo = trilha_text_of(tipo), .origem = trilha_text_of("bench"), .payload = trilha_text_of(payloads[i])};
  }
  const int64_t began_ns = trilha_clock_monotonic_ns();
  must(b, size == 1 ? trilha_publish(b->handle, publications, results, &b->error)
                    : trilha_publish_many(b->handle, publications, size, results, &b->error));
  const double seconds = trilha_judge_seconds_since(began_ns);
  b->last_sequence = results[size - 1].event->sequence_number;
  for (size_t i = 0; i < size; i++) trilha_publish_result_done(&results[i]);
  return seconds;
}

/* The median of single publishes. Batches take the mean, since every few of them pay for a checkpoint. */
static double typical(double *seconds, size_t calls, size_t size) {
  double sum = 0;
  for (size_t i = 0; i < calls; i++) sum += seconds[i];
  return size == 1 ? trilha_judge_at_part(seconds, calls, 0.5) : sum / (double)calls;
}

static void compare_publishes(bench *b, const char *known_name, const char *new_name, size_t calls, size_t size) {
  double known[ROUNDS], fresh[ROUNDS], plain[ROUNDS], seconds[SIDES][SINGLES];
  for (size_t round = 0; round < ROUNDS; round++) {
    for (size_t call = 0; call < calls; call++)
      for (size_t turn = 0; turn < SIDES; turn++) {
        const size_t side = (turn + call + round) % SIDES;
        seconds[side][call] = publish(b, (int)side, size);
      }
    plain[round] = typical(seconds[PLAIN], calls, size);
    known[round] = typical(seconds[KNOWN_SUBJECTS], calls, size) / plain[round];
    fresh[round] = typical(seconds[NEW_SUBJECTS], calls, size) / plain[round];
  }
  const double us = trilha_judge_at_part(plain, ROUNDS, 0.5) * 1e6 / (double)size;
  trilha_judge_rounds(&b->missed, named(b, known_name), known, ROUNDS, 1.3, true, "a plain event takes %.1f us", us);
  trilha_judge_rounds(&b->missed, named(b, new_name), fresh, ROUNDS, 2, true, "a plain event takes %.1f us", us);
}

/* --- replaying -------------------------------------------------------------------------------------------------- */

static trilha_status count_event(void *user, const trilha_event *event, trilha_error *error) {
  ((long *)user)[event->payload_estado == TRILHA_PAYLOAD_COMPLETO]++;
  return TRILHA_OK;
}

static double replay(bench *b, const trilha_stream_options *range, bool opens) {
  long counts[2] = {0};
  trilha_stream_options options = *range;
  if (opens) options.colonia = trilha_text_of("bench");
  const int64_t began_ns = trilha_clock_monotonic_ns();
  must(b, trilha_replay_stream(b->handle, &options, count_event, counts, NULL, &b->error));
  const double seconds = trilha_judge_seconds_since(began_ns);
  if (counts[opens] == REPLAYED) return seconds;
  (void)fprintf(stderr, "the replay delivered %ld events as expected, of %d\n", counts[opens], REPLAYED);
  exit(2);
}

/* Each round has a new handle, whose key cache is empty and whose connections are open. */
static void compare_replays(bench *b) {
  trilha_stream_options ranges[SIDES];
  double plain[ROUNDS], cold[ROUNDS], warm[ROUNDS], distinct[ROUNDS];
  for (int side = 0; side < SIDES; side++) {
    ranges[side] = (trilha_stream_options){.after = b->last_sequence};
    for (int i = 0; i < REPLAYED / BATCH; i++) publish(b, side, BATCH);
    ranges[side].until = b->last_sequence;
  }
  for (size_t round = 0; round < ROUNDS; round++) {
    open_log(b);
    publish(b, ONE_SUBJECT, 1);
    for (int side = 0; side < SIDES; side++) replay(b, &ranges[side], false);
    cold[round] = replay(b, &ranges[KNOWN_SUBJECTS], true);
    plain[round] = replay(b, &ranges[PLAIN], false);
    cold[round] /= plain[round];
    warm[round] = replay(b, &ranges[KNOWN_SUBJECTS], true) / plain[round];
    distinct[round] = replay(b, &ranges[NEW_SUBJECTS], true) / plain[round];
  }
  const double us = trilha_judge_at_part(plain, ROUNDS, 0.5) * 1e6 / REPLAYED;
  trilha_judge_rounds(&b->missed, named(b, "replay, cached keys"), warm, ROUNDS, 1.5, true,
                      "a plain event takes %.2f us", us);
  trilha_judge_rounds(&b->missed, named(b, "replay, empty cache"), cold, ROUNDS, 1.5, true, "%d events a subject",
                      REPLAYED / KNOWN);
  trilha_judge_rounds(&b->missed, named(b, "replay, a key for each event"), distinct, ROUNDS, 1.5, true, "empty cache");
}

/* --- erasure and the key cache ---------------------------------------------------------------------------------- */

/* Returns the milliseconds beyond the erasure's wait. */
static double erase(bench *b, const char *subject, const trilha_text *list, size_t count) {
  const trilha_subject_request request = {.subject = trilha_text_of(subject),
                                          .reason = trilha_text_of("benchmark"),
                                          .force = true,
                                          .subjects = list,
                                          .subject_count = count};
  const int64_t began_ns = trilha_clock_monotonic_ns();
  must(b, trilha_subject_erase(b->handle, &request, NULL, &b->error));
  return trilha_judge_seconds_since(began_ns) * 1000 - TRILHA_ERASURE_BOUND_MS;
}

/* In milliseconds, each the best of three. */
typedef struct costs {
  double erasure, start;
} costs;

static costs measure_costs(bench *b) {
  static const char *const subjects[] = {"1", "2", "3"};
  costs best = {1e9, 1e9};
  for (size_t i = 0; i < 3; i++) {
    publish(b, KNOWN_SUBJECTS, KNOWN);
    const double erasure = erase(b, subjects[i], NULL, 0);
    open_log(b);
    const double start = publish(b, ONE_SUBJECT, 1) * 1000;
    best = (costs){erasure < best.erasure ? erasure : best.erasure, start < best.start ? start : best.start};
  }
  return best;
}

static void compare_log_sizes(bench *b, costs small, long events) {
  for (long i = 0; i < events; i += BATCH) publish(b, ONE_SUBJECT, BATCH);
  const double large = erase(b, "0", NULL, 0);
  trilha_judge_figure(&b->missed, named(b, "erasure, ms more for many events"), large - small.erasure, 20, true,
                      "beyond the wait: %.1f ms for %ld events in a log of %lld, %.1f ms in a small log", large, events,
                      (long long)b->last_sequence, small.erasure);
}

static void compare_ledger_sizes(bench *b, costs small, size_t erasures) {
  enum { NAME_SIZE = 24 };
  char *names = calloc(erasures, NAME_SIZE);
  trilha_text *list = calloc(erasures, sizeof *list);
  if (names == NULL || list == NULL) exit(2);
  for (size_t i = 0; i < erasures; i++) {
    (void)snprintf(names + i * NAME_SIZE, NAME_SIZE, "gone-%zu", i);
    list[i] = trilha_text_of(names + i * NAME_SIZE);
  }
  const double list_ms = erase(b, NULL, list, erasures);
  free(list);
  free(names);
  const costs large = measure_costs(b);
  trilha_judge_figure(&b->missed, named(b, "erasure, ms more after many erasures"), large.erasure - small.erasure, 20,
                      true, "beyond the wait: %.1f ms after %zu erasures, whose list took %.0f ms; %.1f ms before",
                      large.erasure, erasures, list_ms, small.erasure);
  trilha_judge_figure(&b->missed, named(b, "first publish, ms more after many erasures"), large.start - small.start, 5,
                      true, "%.1f ms against %.1f ms", large.start, small.start);
}

static double peak_mib(void) {
  struct rusage usage = {0};
  getrusage(RUSAGE_SELF, &usage);
  return (double)usage.ru_maxrss / 1024;
}

static double resident_mib(void) {
  char line[100] = "", *second = NULL;
  FILE *file = fopen("/proc/self/statm", "re");
  if (file == NULL || fgets(line, sizeof line, file) == NULL) exit(2);
  (void)fclose(file);
  (void)strtol(line, &second, 10);
  return (double)strtol(second, NULL, 10) * (double)sysconf(_SC_PAGESIZE) / (1 << 20);
}

/* The cache is full after a fifth of a million subjects. */
static void measure_cache(bench *b, long subjects) {
  const long calls = subjects / ((long)BATCH * CROWD);
  double early = 0;
  for (long call = 0; call < calls; call++) {
    publish(b, CROWDS, BATCH);
    if (call == calls / 5) early = resident_mib();
  }
  const double late = resident_mib();
  trilha_judge_figure(&b->missed, named(b, "memory, end against first fifth"), late / early, 1.1, true,
                      "%.1f MiB after %ld subjects; the peak is %.1f MiB", late, subjects, peak_mib());
}

/* --- running ---------------------------------------------------------------------------------------------------- */

static void register_type(bench *b, const char *tipo, const char *schema) {
  const trilha_type_version version = {
      .tipo = trilha_text_of(tipo), .versao = trilha_text_of("1.0.0"), .schema = trilha_text_of(schema)};
  const trilha_sealed_grant grant = {trilha_text_of("bench"), version.tipo, .reason = trilha_text_of("benchmark")};
  must(b, trilha_registry_apply(b->handle, &version, 1, false, trilha_text_of("bench"), NULL, &b->error));
  must(b, trilha_sealed_grant_add(b->handle, &grant, &b->error));
}

static bool run(const char *url, long subjects, long events, long erasures) {
  bench b = {.store = url[0] == 's' ? "SQLite" : "PostgreSQL",
             .options = {.store_url = url, .keyring = "env:BENCH_KEYS", .create = true},
             .next_subject = KNOWN};
  open_log(&b);
  register_type(&b, "plain", SCHEMA(KEEP));
  register_type(&b, "sealed", SCHEMA(SEAL("/who")));
  register_type(&b, "crowd", "{\"properties\":{\"people\":{\"items\":" GUEST "}}}");
  publish(&b, KNOWN_SUBJECTS, KNOWN);
  const costs small = events + erasures == 0 ? (costs){0} : measure_costs(&b);
  publish(&b, KNOWN_SUBJECTS, KNOWN);
  compare_publishes(&b, "publish, known subject", "publish, new subject", SINGLES, 1);
  compare_publishes(&b, "batch, known subjects", "batch, new subjects", 3, BATCH);
  compare_replays(&b);
  if (subjects != 0) measure_cache(&b, subjects);
  if (events != 0) compare_log_sizes(&b, small, events);
  if (erasures > 0) compare_ledger_sizes(&b, small, (size_t)erasures);
  trilha_close(b.handle);
  return b.missed;
}

int main(int argc, char **argv) {
  static const struct option options[] = {
      {"subjects", 1, NULL, 's'}, {"events", 1, NULL, 'e'}, {"erasures", 1, NULL, 'r'}, {0}};
  static const char *const files[] = {"trilha.db", "trilha.db-wal", "trilha.db-shm", "trilha.db.lock", "ledger"};
  char folder[] = "sealed-XXXXXX";
  long subjects = 1000000, events = 200000, erasures = 100000;
  for (int letter; (letter = getopt_long(argc, argv, "", options, NULL)) != -1;) {
    if (letter == '?') return 2;
    *(letter == 's' ? &subjects : letter == 'e' ? &events : &erasures) = strtol(optarg, NULL, 10);
  }
  if (subjects != 0 && subjects < (long)BATCH * CROWD) subjects = (long)BATCH * CROWD;
  if (mkdtemp(folder) == NULL || chdir(folder) != 0) return 2;
  setenv("BENCH_KEYS", "bench:YmVuY2htYXJrIGtleSwgZm9yIHRocm93LWF3YXkgZGF0YQ==", 1);
  bool missed = run(optind < argc ? argv[optind] : "sqlite:trilha.db", subjects, events, erasures);
  const char *server = getenv("TRILHA_TEST_POSTGRES_URL");
  if (optind == argc && server != NULL) missed = run(server, subjects, events, erasures) || missed;
  for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) unlink(files[i]);
  if (chdir("..") == 0) rmdir(folder);
  return missed ? TRILHA_JUDGE_MISSED : 0;
}
