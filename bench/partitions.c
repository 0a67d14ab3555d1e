/* bench/partitions: a partitioned log against a plain one, and many partitions against one.
 *
 *     partitions [--partitions N] [--events N]       on the server of TRILHA_TEST_POSTGRES_URL
 *
 * Three logs in databases of their own hold the same number of events. They take turns call by call, so that noise
 * reaches all three, and each figure is a ratio of medians. Publishing runs without fsync, whose delay would
 * hide the difference. */
#include <getopt.h>
#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "judge.h"
#include "trilha/partition.h"

enum { PLAIN, ONE, MANY, LOGS };
enum { SAMPLES = 1000, PAGE = 100, TEXT_SIZE = 1024 };
static const trilha_text type = {"pedido.criado", 13};

typedef struct event_log {
  char database[64], url[TEXT_SIZE];
  PGconn *sql;
  trilha *handle;
  PGresult *targets; /* ids and sequence numbers, in random order */
} event_log;

static void check(trilha_status status, const trilha_error *error) {
  if (status == TRILHA_OK) return;
  (void)fprintf(stderr, "%s [%s]\n", error->text, error->code);
  exit(2);
}

static PGresult *query(PGconn *connection, const char *sql) {
  PGresult *result = PQexec(connection, sql);
  if (PQresultStatus(result) == PGRES_COMMAND_OK || PQresultStatus(result) == PGRES_TUPLES_OK) return result;
  (void)fprintf(stderr, "%s", PQerrorMessage(connection));
  exit(2);
}

static void on_database(PGconn *server, const char *command, const event_log *log) {
  char sql[TEXT_SIZE];
  (void)snprintf(sql, sizeof sql, "%s DATABASE %s", command, log->database);
  PQclear(query(server, sql));
}

/* `months` 0: a plain log. */
static void fill(event_log *log, long months, long events) {
  static const char schema[] = "{\"type\":\"object\",\"properties\":{\"pedido\":{\"x-redacao\":\"manter\"}}}";
  const trilha_type_version version = {.tipo = type, .versao = TRILHA_TEXT("1.0.0"), .schema = TRILHA_TEXT(schema)};
  const trilha_options options = {.store_url = log->url, .create = true, .unsafe_no_fsync = true};
  const trilha_partition_job job = {0};
  const long shares = months > 0 ? months : 1;
  trilha_error error = {0};
  char sql[TEXT_SIZE];
  check(trilha_open(&options, &log->handle, &error), &error);
  check(trilha_registry_apply(log->handle, &version, 1, false, TRILHA_TEXT("bench"), NULL, &error), &error);
  if (months > 0) check(trilha_log_partition(log->handle, &job, &error), &error);
  log->sql = PQconnectdb(log->url);
  (void)snprintf(sql, sizeof sql,
                 "INSERT INTO core.event_log (event_id, tipo, origem, correlacao_id, payload) "
                 "SELECT gen_random_uuid(), 'pedido.criado', 'loja', gen_random_uuid(), "
                 "jsonb_build_object('pedido', md5(n::text)) FROM generate_series(1, %ld) n",
                 events / shares);
  for (long month = 0; month < shares; month++) {
    if (month > 0) PQclear(query(log->sql, "UPDATE core.event_log_partition SET month = month - interval '1 month'"));
    check(trilha_log_maintain(log->handle, &job, &error), &error);
    PQclear(query(log->sql, sql));
  }
  PQclear(query(log->sql, "VACUUM ANALYZE"));
  log->targets = query(log->sql, "SELECT event_id, sequence_number FROM core.event_log ORDER BY event_id LIMIT 1000");
}

static void publish(const event_log *log, int n) {
  const trilha_publication p = {.tipo = type,
                                .origem = TRILHA_TEXT("loja"),
                                .correlacao_id = trilha_text_of(PQgetvalue(log->targets, n, 0)),
                                .payload = TRILHA_TEXT("{\"pedido\":\"A-1\"}")};
  trilha_error error = {0};
  trilha_publish_result result;
  check(trilha_publish(log->handle, &p, &result, &error), &error);
  trilha_publish_result_done(&result);
}

static void get(const event_log *log, int n) {
  trilha_error error = {0};
  trilha_event *event = NULL;
  check(trilha_event_get(log->handle, trilha_text_of(PQgetvalue(log->targets, n, 0)), &event, &error), &error);
  trilha_event_free(event);
}

static void read_page(const event_log *log, int n, trilha_text tipo) {
  const trilha_events_filter filter = {.tipo = tipo,
                                       .sequence_inicio = strtoll(PQgetvalue(log->targets, n, 1), NULL, 10),
                                       .limite = PAGE,
                                       .without_total = true};
  trilha_error error = {0};
  trilha_events_page *found = NULL;
  check(trilha_events_query(log->handle, &filter, &found, &error), &error);
  if (found->count == 0) exit(2);
  trilha_events_page_free(found);
}

static void page(const event_log *log, int n) {
  read_page(log, n, (trilha_text){0});
}

static void typed_page(const event_log *log, int n) {
  read_page(log, n, type);
}

static void measure(const event_log *logs, void (*call)(const event_log *, int), double medians_us[LOGS]) {
  static double us[LOGS][SAMPLES];
  for (int n = 0; n < SAMPLES; n++) {
    for (int i = 0; i < LOGS; i++) {
      const int which = (n + i) % LOGS;
      const int64_t begin = trilha_clock_monotonic_ns();
      call(&logs[which], n);
      us[which][n] = trilha_judge_seconds_since(begin) * 1e6;
    }
  }
  for (int i = 0; i < LOGS; i++) medians_us[i] = trilha_judge_at_part(us[i], SAMPLES, 0.5);
}

static bool judge(const event_log *logs, long months, long events) {
  static const struct {
    const char *name;
    void (*call)(const event_log *, int);
    double against_plain, against_one; /* targets; 0: none */
  } calls[] = {{"get by id", get, 0, 1.3},
               {"a page", page, 0, 1.3},
               {"a page of one type", typed_page, 0, 0},
               {"publish", publish, 1.2, 1.3}};
  bool missed = false;
  for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
    double us[LOGS];
    measure(logs, calls[i].call, us);
    for (int log = ONE; log <= MANY; log++) {
      char name[TEXT_SIZE];
      double ratio = us[log] / us[log - 1];
      if (log == ONE)
        (void)snprintf(name, sizeof name, "%s, partitioned against plain", calls[i].name);
      else
        (void)snprintf(name, sizeof name, "%s, %ld partitions against one", calls[i].name, months);
      const double target = log == ONE ? calls[i].against_plain : calls[i].against_one;
      if (target > 0)
        trilha_judge_figure(&missed, name, ratio, target, true, "%.0f against %.0f us, %ld events", us[log],
                            us[log - 1], events);
      else
        trilha_judge_told(name, ratio, "%.0f against %.0f us, %ld events", us[log], us[log - 1], events);
    }
  }
  return missed;
}

int main(int argc, char **argv) {
  static const struct option known[] = {
      {"partitions", required_argument, NULL, 'p'}, {"events", required_argument, NULL, 'e'}, {0}};
  const char *url = getenv("TRILHA_TEST_POSTGRES_URL");
  long months = 120, events = 120000;
  for (int option; (option = getopt_long(argc, argv, "", known, NULL)) != -1;) {
    if (option == '?') return 2;
    *(option == 'p' ? &months : &events) = strtol(optarg, NULL, 10);
  }
  if (url == NULL || months < 1 || events / months * months < SAMPLES) {
    (void)fprintf(stderr, "set TRILHA_TEST_POSTGRES_URL, and ask for at least %d events\n", SAMPLES);
    return 2;
  }
  PGconn *server = PQconnectdb(url);
  event_log logs[LOGS] = {0};
  for (int i = 0; i < LOGS; i++) {
    char name[sizeof logs[i].database] = "";
    (void)snprintf(name, sizeof name, "partitions_%ld_%d", (long)getpid(), i);
    memcpy(logs[i].database, name, sizeof name);
    (void)snprintf(logs[i].url, sizeof logs[i].url, "%.900s%cdbname=%.63s", url, strchr(url, '?') ? '&' : '?', name);
    on_database(server, "CREATE", &logs[i]);
    fill(&logs[i], i == MANY ? months : i, events);
  }
  const bool missed = judge(logs, months, events);
  for (int i = 0; i < LOGS; i++) {
    PQclear(logs[i].targets);
    PQfinish(logs[i].sql);
    trilha_close(logs[i].handle);
    on_database(server, "DROP", &logs[i]);
  }
  PQfinish(server);
  return missed ? TRILHA_JUDGE_MISSED : 0;
}
