/* bench/archive: an archive's size and replay speed against the database's, and publishing while it is made.
 *
 *     archive [--events N] [STORE_URL]       default: SQLite, then the database of TRILHA_TEST_POSTGRES_URL
 *     archive --memory [--events N]          a replay's peak memory as a SQLite log's archive grows tenfold, then with
 *                                            payloads near the largest size
 *
 * Events have a random id, a hashed field, and a correlation id that four of them share. Each replay runs in a process
 * of its own, whose peak memory is reported. The archiver is another process; one publisher runs at full speed.
 * In each round it runs alone and then beside the archiver, and the figure is the median of the rounds' ratios. */
#include "trilha/archive.h"

#include <ftw.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/uuid.h"
#include "judge.h"

enum { BATCH = 500, ROUNDS = 5, SAMPLES_MAX = 1 << 20, BASELINE_MS = 2000, NAME_SIZE = 128 };
enum { ROUND_SHARE = 40 /* a round archives this fraction of the events */, WIDE_EVENTS = 300, WIDE_BYTES = 900000 };
static const trilha_text type = {"demanda.recebida", 16};

typedef struct bench {
  const char *kind, *location;
  trilha_options options;
  int64_t events, stored; /* wanted, and filled so far */
  bool missed;
} bench;

static void check(trilha_status status, const trilha_error *error) {
  if (status == TRILHA_OK) return;
  (void)fprintf(stderr, "%s [%s]\n", error->text, error->code);
  exit(2);
}

static trilha *open_log(const bench *b, bool fast) {
  trilha_error error = {0};
  trilha *handle = NULL;
  trilha_options options = b->options;
  options.unsafe_no_fsync = fast;
  check(trilha_open(&options, &handle, &error), &error);
  return handle;
}

typedef struct texts {
  char payload[512], correlation[TRILHA_UUID_TEXT_SIZE];
} texts;

static trilha_publication publication(int64_t n, texts *t) {
  static const char *const channels[] = {"web", "whatsapp", "telefone"};
  unsigned char hash[TRILHA_SHA256_SIZE];
  char id[TRILHA_UUID_TEXT_SIZE];
  const int64_t demand = n / 4;
  trilha_sha256((trilha_text){(const char *)&demand, sizeof demand}, hash);
  trilha_uuid_format(hash, t->correlation);
  trilha_uuid_format(hash + 16, id);
  (void)snprintf(t->payload, sizeof t->payload,
                 "{\"demanda_id\":\"%s\",\"canal\":\"%s\",\"cidadao_id\":\"c-%lld\",\"municipio_ibge\":\"35%05d\","
                 "\"categoria\":\"iluminacao_publica\",\"prioridade\":%d,\"quadra\":%d,\"lote\":%d}",
                 id, channels[n % 3], (long long)demand, hash[0] * 7, (int)(n % 5), hash[1] % 100, hash[2] % 100);
  return (trilha_publication){.tipo = type,
                              .origem = TRILHA_TEXT("D-1"),
                              .correlacao_id = trilha_text_of(t->correlation),
                              .payload = trilha_text_of(t->payload)};
}

#define KEPT(name) "\"" name "\":{\"x-redacao\":\"manter\"},"

static void wait_for(pid_t child, struct rusage *usage) {
  int status = 0;
  if (child < 0 || wait4(child, &status, 0, usage) != child || status != 0) exit(2);
}

/* Publishes events up to number `upto`, and ends the process. */
static void fill_narrow(const bench *b, int64_t upto) {
  static const char schema[] = "{\"type\":\"object\",\"properties\":{" KEPT("demanda_id") KEPT("canal") KEPT("quadra")
      KEPT("lote") KEPT("municipio_ibge") KEPT("categoria")
          KEPT("prioridade") "\"cidadao_id\":{\"type\":\"string\",\"x-redacao\":\"hash\"}}}";
  const trilha_type_version version = {.tipo = type, .versao = TRILHA_TEXT("1.0.0"), .schema = TRILHA_TEXT(schema)};
  trilha_error error = {0};
  trilha *handle = open_log(b, true);
  check(trilha_registry_apply(handle, &version, 1, false, TRILHA_TEXT("bench"), NULL, &error), &error);
  texts *all = calloc(BATCH, sizeof *all);
  trilha_publication *batch = calloc(BATCH, sizeof *batch);
  trilha_publish_result *results = calloc(BATCH, sizeof *results);
  if (all == NULL || batch == NULL || results == NULL) _exit(2);
  for (int64_t n = b->stored; n < upto; n += BATCH) {
    const int64_t size = upto - n < BATCH ? upto - n : BATCH;
    for (int64_t i = 0; i < size; i++) batch[i] = publication(n + i, &all[i]);
    check(trilha_publish_many(handle, batch, (size_t)size, results, &error), &error);
    for (int64_t i = 0; i < size; i++) trilha_publish_result_done(&results[i]);
  }
  trilha_close(handle);
  _exit(0);
}

/* As fill_narrow, with payloads of random letters. */
static void fill_wide(const bench *b, int64_t upto) {
  static char payload[WIDE_BYTES] = "{\"canal\":\"";
  const size_t start = strlen(payload);
  trilha *handle = open_log(b, true);
  uint64_t random = 1;
  for (int64_t n = b->stored; n < upto; n++) {
    trilha_error error = {0};
    trilha_publish_result result;
    for (size_t i = start; i < sizeof payload - 2; i++) {
      random = random * 6364136223846793005U + 1442695040888963407U;
      payload[i] = (char)('a' + (random >> 33) % 26);
    }
    payload[sizeof payload - 2] = '"';
    payload[sizeof payload - 1] = '}';
    const trilha_publication p = {.tipo = type, .origem = TRILHA_TEXT("D-1"), .payload = {payload, sizeof payload}};
    check(trilha_publish(handle, &p, &result, &error), &error);
    trilha_publish_result_done(&result);
  }
  trilha_close(handle);
  _exit(0);
}

/* Returns a time that is after these events and before later ones. A child does the work, because later children would
 * inherit this process's memory. */
static void fill(bench *b, void (*work)(const bench *, int64_t), int64_t upto, char ret_before[TRILHA_TIMESTAMP_SIZE]) {
  const pid_t child = fork();
  if (child == 0) work(b, upto);
  wait_for(child, NULL);
  b->stored = upto;
  trilha_clock_sleep_ms(40); /* stored times have 1/100 s */
  trilha_timestamp_format(trilha_clock_wall_us() - 20000, ret_before);
}

/* --- replay ------------------------------------------------------------------------------------------------------- */

static trilha_status count(void *user, const trilha_event *event, trilha_error *error) {
  ++*(int64_t *)user;
  return TRILHA_OK;
}

/* Returns the peak memory, in MB, of a process that replays the events up to `until`. */
static double replay(const bench *b, int64_t until) {
  struct rusage usage;
  const pid_t child = fork();
  if (child == 0) {
    trilha_error error = {0};
    int64_t seen = 0;
    const trilha_stream_options all = {.until = until};
    check(trilha_replay_stream(open_log(b, false), &all, count, &seen, NULL, &error), &error);
    _exit(seen == until ? 0 : 2);
  }
  wait_for(child, &usage);
  return (double)usage.ru_maxrss / 1024;
}

/* The median of the rounds, in events a second. */
static double replay_rate(const bench *b, double *ret_megabytes) {
  double rates[ROUNDS];
  for (int round = 0; round < ROUNDS; round++) {
    const int64_t begin = trilha_clock_monotonic_ns();
    *ret_megabytes = replay(b, b->events);
    rates[round] = (double)b->events / trilha_judge_seconds_since(begin);
  }
  return trilha_judge_at_part(rates, ROUNDS, 0.5);
}

/* --- publishing --------------------------------------------------------------------------------------------------- */

typedef struct latency {
  double p99_ms, seconds;
} latency;

/* Until `child` ends, or without one for BASELINE_MS. */
static latency publish_while(const bench *b, pid_t child) {
  double *ms = calloc(SAMPLES_MAX, sizeof *ms);
  trilha *handle = open_log(b, false);
  const int64_t begin = trilha_clock_monotonic_ns();
  const trilha_deadline end = trilha_deadline_in_ms(BASELINE_MS);
  size_t n = 0;
  int status = 0;
  if (ms == NULL || child < 0) exit(2);
  do {
    trilha_error error = {0};
    trilha_publish_result result;
    texts t;
    const trilha_publication p = publication(b->events + (int64_t)n, &t);
    const int64_t at = trilha_clock_monotonic_ns();
    check(trilha_publish(handle, &p, &result, &error), &error);
    ms[n++] = trilha_judge_seconds_since(at) * 1000;
    trilha_publish_result_done(&result);
  } while (n < SAMPLES_MAX && (child == 0 ? !trilha_deadline_passed(end) : waitpid(child, &status, WNOHANG) == 0));
  if (status != 0 || n == SAMPLES_MAX) exit(2);
  const latency found = {trilha_judge_at_part(ms, n, 0.99), trilha_judge_seconds_since(begin)};
  trilha_close(handle);
  free(ms);
  return found;
}

static pid_t start_archiver(const bench *b, const char *before) {
  const pid_t child = fork();
  if (child != 0) return child;
  trilha_error error = {0};
  trilha *handle = open_log(b, false);
  const trilha_archive_options where = {.location = b->location};
  const trilha_archive_job job = {.before = before};
  check(trilha_archive_configure(handle, &where, &error), &error);
  check(trilha_archive_run(handle, &job, &error), &error);
  _exit(0);
}

static trilha_log_status status_of(const bench *b) {
  trilha_error error = {0};
  trilha_log_status status = {0};
  trilha *handle = open_log(b, false);
  check(trilha_log_get_status(handle, &status, &error), &error);
  trilha_close(handle);
  return status;
}

static const char *named(const bench *b, const char *measure, char out[NAME_SIZE]) {
  (void)snprintf(out, NAME_SIZE, "%s, %s", measure, b->kind);
  return out;
}

static double median(double values[ROUNDS]) {
  return trilha_judge_at_part(values, ROUNDS, 0.5);
}

static void measure_publishing(bench *b, char before[][TRILHA_TIMESTAMP_SIZE]) {
  const int64_t events = b->events / ROUND_SHARE;
  char name[NAME_SIZE];
  double ratios[ROUNDS], alone_ms[ROUNDS], beside_ms[ROUNDS], rates[ROUNDS];
  for (int round = 0; round < ROUNDS; round++) {
    alone_ms[round] = publish_while(b, 0).p99_ms;
    const latency beside = publish_while(b, start_archiver(b, before[round]));
    beside_ms[round] = beside.p99_ms;
    ratios[round] = beside.p99_ms / alone_ms[round];
    rates[round] = (double)events / beside.seconds;
  }
  const double least = trilha_judge_at_part(ratios, ROUNDS, 0), most = trilha_judge_at_part(ratios, ROUNDS, 1);
  trilha_judge_figure(&b->missed, named(b, "publish p99 while archiving", name), median(ratios), 2, true,
                      "%.2f to %.2f in %d rounds; %.2f ms against %.2f", least, most, ROUNDS, median(beside_ms),
                      median(alone_ms));
  trilha_judge_told(named(b, "events archived a second beside a publisher", name), median(rates), "%lld events a round",
                    (long long)events);
}

static void measure(bench *b) {
  char name[NAME_SIZE], before[ROUNDS + 1][TRILHA_TIMESTAMP_SIZE];
  double megabytes = 0;
  b->stored = 0;
  for (int round = 0; round < ROUNDS; round++) fill(b, fill_narrow, b->stored + b->events / ROUND_SHARE, before[round]);
  fill(b, fill_narrow, b->events, before[ROUNDS]);
  sync();
  const trilha_log_status full = status_of(b);
  const double from_database = replay_rate(b, &megabytes);
  measure_publishing(b, before);
  const int64_t left = b->events - status_of(b).archive_events, begin = trilha_clock_monotonic_ns();
  wait_for(start_archiver(b, before[ROUNDS]), NULL);
  trilha_judge_told(named(b, "events archived a second alone", name), (double)left / trilha_judge_seconds_since(begin),
                    "%lld events", (long long)left);
  const trilha_log_status moved = status_of(b);
  if (moved.archive_events != b->events) exit(2);
  const double from_archive = replay_rate(b, &megabytes), events = (double)b->events;
  trilha_judge_figure(&b->missed, named(b, "table against archive", name),
                      (double)full.database_bytes / (double)moved.archive_bytes, 6, false,
                      "%.0f against %.0f bytes an event", (double)full.database_bytes / events,
                      (double)moved.archive_bytes / events);
  if (moved.archive_index_bytes >= 0)
    trilha_judge_told(named(b, "bytes an event that stay in the database", name),
                      (double)moved.archive_index_bytes / events, "table and indexes");
  trilha_judge_figure(&b->missed, named(b, "replay from the archive against the database", name),
                      from_archive / from_database, 1, false, "%.0f against %.0f events a second", from_archive,
                      from_database);
  trilha_judge_figure(&b->missed, named(b, "MB of a replay from the archive", name), megabytes, 64, true,
                      "peak resident memory, %lld events", (long long)b->events);
  (void)fflush(stdout);
}

static void measure_memory(bench *b) {
  const struct {
    const char *name;
    void (*work)(const bench *, int64_t);
    int64_t upto;
  } stages[] = {{"MB of a replay, a tenth of the events", fill_narrow, b->events / 10},
                {"MB of a replay, all events", fill_narrow, b->events},
                {"MB of a replay, with payloads of 900 KB", fill_wide, b->events + WIDE_EVENTS}};
  for (size_t i = 0; i < sizeof stages / sizeof *stages; i++) {
    char before[TRILHA_TIMESTAMP_SIZE];
    fill(b, stages[i].work, stages[i].upto, before);
    wait_for(start_archiver(b, before), NULL);
    const trilha_log_status log = status_of(b);
    if (log.archive_events != b->stored - 1) exit(2); /* the newest event stays */
    trilha_judge_figure(&b->missed, stages[i].name, replay(b, b->stored), 64, true, "%lld events, %lld files, %.0f MB",
                        (long long)log.archive_events, (long long)log.archive_parts, (double)log.archive_bytes / 1e6);
    (void)fflush(stdout);
  }
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *where) {
  return remove(path);
}

int main(int argc, char **argv) {
  static const struct option known[] = {
      {"events", required_argument, NULL, 'e'}, {"memory", no_argument, NULL, 'm'}, {0}};
  void (*run)(bench *) = measure;
  char folder[] = "/tmp/trilha-archive-XXXXXX", sqlite[64], location[64];
  bench b = {.location = location, .events = 100000, .options = {.create = true, .keyring = "env:BENCH_KEYRING"}};
  for (int option; (option = getopt_long(argc, argv, "", known, NULL)) != -1;) {
    if (option == '?') return 2;
    if (option == 'm') run = measure_memory;
    if (option == 'e') b.events = strtoll(optarg, NULL, 10) / BATCH * BATCH;
  }
  if (b.events <= 0 || mkdtemp(folder) == NULL ||
      setenv("BENCH_KEYRING", "bench:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8", 1) != 0)
    return 2;
  (void)snprintf(sqlite, sizeof sqlite, "sqlite:%s/log.db", folder);
  const char *const urls[] = {optind < argc ? argv[optind] : sqlite,
                              optind < argc || run == measure_memory ? NULL : getenv("TRILHA_TEST_POSTGRES_URL")};
  for (size_t i = 0; i < 2 && urls[i] != NULL; i++) {
    b.options.store_url = urls[i];
    b.kind = strncmp(urls[i], "sqlite:", 7) == 0 ? "SQLite" : "PostgreSQL";
    (void)snprintf(location, sizeof location, "%s/%s", folder, b.kind); /* an archive belongs to one log */
    run(&b);
  }
  nftw(folder, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
  return b.missed ? TRILHA_JUDGE_MISSED : 0;
}
