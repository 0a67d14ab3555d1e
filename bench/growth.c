/* bench: what one operation costs against the size of everything that may grow.
 *
 *   growth sizes|rows [--largest ROWS] PLACE
 *
 * PLACE is sqlite:FOLDER or the URL of a server on this machine; stores are made there for the run and left. Nothing
 * waits for the disk, whose time would hide what grows. What is measured is the median of a few rounds, in processor
 * time: of this process, and on PostgreSQL of the server's processes that it talks to as well, so that other work on
 * the machine counts for little. A processor's own pace changes from minute to minute, so the sizes of a curve take
 * turns, each in a store, or with a payload, that is there already. sizes: payload, schema, types and callers, in logs
 * of 100,000 events. rows: the log, up to --largest (1,000,000) events. A curve that should be flat has a bar: its
 * dearest point against its first. Logs of a million rows and more that an earlier run left in PLACE are used again.
 * Status 3: a bar was missed. */
#include <fcntl.h>
#include <inttypes.h>
#include <libpq-fe.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "growth_outbox.h"
#include "judge.h"
#include "schema/schema.h"
#include "trilha/delivery.h"

enum {
  ROUNDS = 15,
  EVENTS = 1000,  /* of a round */
  BATCH = 1000,   /* of a publish together */
  MESSAGES = 400, /* of a round of the outbox */
  ROUND_BYTES = 8 << 20,
  CALLERS_MAX = 64,
  CONSUMED_TYPES = 64,
  FEW_TYPES = 10, /* in the log that grows */
  PAGE = 100,
  PAGES = 50,
  REPLAYED = 20000, /* of a round; a replay is one call */
  POINTS_MAX = 8,
  NAME_SIZE = 32
};
#define FLAT_MAX  1.2
#define SMALL_LOG 10000
#define GROWN_LOG 100000
#define KEPT_LOG  1000000 /* what a run adds to it is a twelfth */

/* A store and what is done in it: one point of a curve, or of several. */
typedef struct growth {
  trilha *handle;
  PGconn *watch;   /* knows the server's processes; NULL for SQLite */
  double asked_us; /* what asking it took so far */
  char *payload;   /* of what is published */
  size_t payload_size;
  const char *family; /* types are called so and have a number */
  int64_t types;      /* of the family, taken in turn */
  int64_t callers, rows, turn;
  int64_t file_reads; /* of the last page that was asked for, on SQLite */
  bool rising_ids; /* what is published together brings ids that rise with the time, as UUIDv7 do; else it gets random
                      ones */
  uint64_t seed;
  int properties; /* of its types' schema */
  char url[1024];
  int file; /* of SQLite, else -1. Open as long as the store: closing it would give up SQLite's locks */
} growth;

typedef struct curve {
  const char *what, *by;
  growth *at[POINTS_MAX];
  int64_t sizes[POINTS_MAX];
  double us[POINTS_MAX][ROUNDS];
  size_t count;
  bool rises; /* by its nature: it is told by how much, without a bar */
} curve;

static struct {
  const char *place, *store; /* sqlite or postgresql */
  bool missed;
} bench;

static void die(const trilha_error *err) {
  fprintf(stderr, "growth: %s: %s\n", err->code, err->text);
  exit(2);
}

static void *claim(size_t count, size_t size) {
  static const trilha_error none = {.code = "NO_MEMORY", .text = "out of memory"};
  void *memory = calloc(count, size);
  if (memory == NULL) die(&none);
  return memory;
}

/* --- measuring -------------------------------------------------------------------------------------------------- */

static double ran_us(const char *pid) {
  char path[64];
  uint64_t ran_ns = 0;
  snprintf(path, sizeof path, "/proc/%s/schedstat", pid);
  FILE *file = fopen(path, "r");
  if (file == NULL) return 0; /* its connection has been closed since it was named */
  if (fscanf(file, "%" SCNu64, &ran_ns) != 1) ran_ns = 0;
  fclose(file);
  return (double)ran_ns / 1e3;
}

static double server_us(const growth *g) {
  double us = 0;
  PGresult *r = PQexec(g->watch,
                       "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND "
                       "backend_type = 'client backend' AND pid <> pg_backend_pid()");
  if (PQresultStatus(r) != PGRES_TUPLES_OK) {
    fprintf(stderr, "growth: %s", PQerrorMessage(g->watch));
    exit(2);
  }
  for (int i = 0; i < PQntuples(r); i++) us += ran_us(PQgetvalue(r, i, 0));
  PQclear(r);
  return us;
}

static double own_us(void) {
  struct timespec at;
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &at);
  return (double)at.tv_sec * 1e6 + (double)at.tv_nsec / 1e3;
}

/* What asking the server takes is not counted. */
static double now_us(growth *g) {
  double own = own_us() - g->asked_us;
  if (g->watch == NULL) return own;
  double begin = own_us(), of_server = server_us(g);
  g->asked_us += own_us() - begin;
  return own + of_server;
}

/* How often this process has read from a file; 0 where the kernel does not tell. */
static int64_t reads_so_far(void) {
  char line[64];
  int64_t count = 0;
  FILE *file = fopen("/proc/self/io", "r");
  while (file != NULL && fgets(line, sizeof line, file) != NULL)
    if (sscanf(line, "syscr: %" SCNd64, &count) == 1) break;
  if (file != NULL) fclose(file);
  return count;
}

/* A place to read from, the same ones in every run. */
static int64_t draw(growth *g, int64_t below) {
  g->seed = g->seed * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
  return (int64_t)((g->seed >> 33) % (uint64_t)below);
}

static void add_point(curve *c, int64_t size, growth *at) {
  c->sizes[c->count] = size;
  c->at[c->count++] = at;
}

/* On SQLite the system keeps the file, and whoever has used it keeps it there; on a machine that soon forgets what was
 * read once, or whose other logs came after it, a large log would show the disk's cost, not that of its size.
 * Without reading ahead, so that all logs are kept page by page, as SQLite wrote them: ext4 keeps what was read ahead
 * in large folios, and walks a whole one for each page that is written. */
static void read_whole_file(const growth *g) {
  enum { BLOCK = 1 << 20 };
  char *block = claim(1, BLOCK);
  posix_fadvise(g->file, 0, 0, POSIX_FADV_RANDOM);
  for (off_t at = 0; pread(g->file, block, BLOCK, at) == BLOCK;) at += BLOCK;
  free(block);
}

/* The same for PostgreSQL's buffers. */
static void prewarm(const growth *g) {
  PGresult *r = PQexec(g->watch,
                       "SET client_min_messages = warning; CREATE EXTENSION IF NOT EXISTS pg_prewarm; SELECT "
                       "pg_prewarm('core.event_log'), sum(pg_prewarm(indexrelid)) FROM pg_index WHERE indrelid = "
                       "'core.event_log'::regclass");
  if (PQresultStatus(r) != PGRES_TUPLES_OK) fprintf(stderr, "growth: %s", PQerrorMessage(g->watch));
  PQclear(r);
}

/* The first round of each is not counted: whatever is made at the first use is made there. */
static void measure(curve *c, double (*round)(growth *g)) {
  for (size_t i = 0; i < c->count; i++) (c->at[i]->watch == NULL ? read_whole_file : prewarm)(c->at[i]);
  for (int turn = 0; turn <= ROUNDS; turn++)
    for (size_t i = 0; i < c->count; i++) {
      double us = round(c->at[i]);
      if (turn > 0) c->us[i][turn - 1] = us;
    }
  for (size_t i = 0; i < c->count; i++) {
    char name[96], detail[64] = "us of processor time";
    snprintf(name, sizeof name, "%s: %s, by %s, %lld", bench.store, c->what, c->by, (long long)c->sizes[i]);
    if (c->at[i]->file_reads > 0)
      snprintf(detail, sizeof detail, "us of processor time; %" PRId64 " reads of the file", c->at[i]->file_reads);
    double us[ROUNDS];
    memcpy(us, c->us[i], sizeof us);
    trilha_judge_told(name, trilha_judge_at_part(us, ROUNDS, 0.5), "%s", detail);
    c->at[i]->file_reads = 0;
  }
}

/* What a unit of size costs, from point `from` on; per_size: it is the cost divided by the size that is flat. */
static void judge_flat(const curve *c, size_t from, bool per_size, const char *detail) {
  char name[96];
  double ratios[POINTS_MAX][ROUNDS] = {0};
  size_t dearest = from + 1;
  for (size_t i = from + 1; i < c->count; i++) {
    double times = per_size ? (double)c->sizes[i] / (double)c->sizes[from] : 1;
    for (int turn = 0; turn < ROUNDS; turn++) ratios[i][turn] = c->us[i][turn] / c->us[from][turn] / times;
    if (trilha_judge_at_part(ratios[i], ROUNDS, 0.5) > trilha_judge_at_part(ratios[dearest], ROUNDS, 0.5)) dearest = i;
  }
  snprintf(name, sizeof name, "%s: %s, by %s, %s", bench.store, c->what, c->by, c->rises ? "rises" : "is flat");
  trilha_judge_rounds(&bench.missed, name, ratios[dearest], ROUNDS, c->rises ? 0 : FLAT_MAX, true,
                      "the dearest, %lld, against %lld%s", (long long)c->sizes[dearest], (long long)c->sizes[from],
                      detail);
}

/* --- publishing ------------------------------------------------------------------------------------------------- */

static trilha_publication next_publication(growth *g, int64_t turn, char name[NAME_SIZE]) {
  snprintf(name, NAME_SIZE, "growth.%s%lld", g->family,
           (long long)(turn * 7919 % g->types)); /* a prime: no neighbours */
  return (trilha_publication){
      .tipo = trilha_text_of(name), .origem = TRILHA_TEXT("bench"), .payload = {g->payload, g->payload_size}};
}

static void publish_some(growth *g, int64_t first, int64_t count) {
  char name[NAME_SIZE];
  for (int64_t i = first; i < first + count; i++) {
    trilha_publication p = next_publication(g, i, name);
    trilha_publish_result r;
    trilha_error err = {0};
    if (trilha_publish(g->handle, &p, &r, &err) != TRILHA_OK) die(&err);
    trilha_publish_result_done(&r);
  }
}

static double publish_round(growth *g) {
  int64_t events = 400000 / (int64_t)g->payload_size;
  if (events > EVENTS) events = EVENTS;
  if (events < 4) events = 4;
  double begin = now_us(g);
  publish_some(g, g->turn, events);
  double us = (now_us(g) - begin) / (double)events;
  g->turn += events;
  g->rows += events;
  return us;
}

typedef struct caller {
  growth *g;
  int64_t first, count;
} caller;

static void *call(void *user) {
  const caller *c = user;
  publish_some(c->g, c->first, c->count);
  return NULL;
}

static double callers_round(growth *g) {
  pthread_t threads[CALLERS_MAX];
  caller callers[CALLERS_MAX];
  int64_t each = 2 * EVENTS / g->callers;
  double begin = now_us(g);
  for (int64_t i = 0; i < g->callers; i++) {
    callers[i] = (caller){g, g->turn + i * each, each};
    if (pthread_create(&threads[i], NULL, call, &callers[i]) != 0) exit(2);
  }
  for (int64_t i = 0; i < g->callers; i++) pthread_join(threads[i], NULL);
  double us = (now_us(g) - begin) / (double)(each * g->callers);
  g->turn += each * g->callers;
  return us;
}

static void publish_together(growth *g, int64_t count) {
  char(*names)[NAME_SIZE] = claim(BATCH, sizeof *names);
  trilha_publication *publications = claim(BATCH, sizeof *publications);
  trilha_publish_result *results = claim(BATCH, sizeof *results);
  for (int64_t done = 0; done < count;) {
    size_t n = count - done < BATCH ? (size_t)(count - done) : BATCH;
    trilha_error err = {0};
    for (size_t i = 0; i < n; i++) publications[i] = next_publication(g, g->turn++, names[i]);
    for (size_t i = 0; g->rising_ids && i < n; i++) {
      static char ids[BATCH][48];
      snprintf(ids[i], sizeof ids[i], "019b0000-0000-7000-8000-%012" PRIx64, (uint64_t)(g->rows + done) + i);
      publications[i].event_id = trilha_text_of(ids[i]);
    }
    if (trilha_publish_many(g->handle, publications, n, results, &err) != TRILHA_OK) die(&err);
    for (size_t i = 0; i < n; i++) trilha_publish_result_done(&results[i]);
    done += (int64_t)n;
  }
  g->rows += count;
  free(names);
  free(publications);
  free(results);
}

static double publish_many_round(growth *g) {
  double begin = now_us(g);
  publish_together(g, BATCH);
  return (now_us(g) - begin) / BATCH;
}

static double rising_ids_round(growth *g) {
  g->rising_ids = true;
  double us = publish_many_round(g);
  g->rising_ids = false;
  return us;
}

/* --- types and payloads ------------------------------------------------------------------------------------------ */

static void write_schema(trilha_buffer *schema, int properties) {
  trilha_buffer_init(schema, 0);
  trilha_buffer_add_string(schema, "{\"type\":\"object\",\"x-redacao\":\"manter\",\"properties\":{");
  for (int i = 0; i < properties; i++)
    trilha_buffer_add_format(schema, "%s\"p%d\":{\"type\":\"string\",\"maxLength\":100}", i == 0 ? "" : ",", i);
  trilha_buffer_add_string(schema, "}}");
}

static double compile_round(growth *g) {
  TRILHA_BUFFER_SCOPED text;
  trilha_json_document *document = NULL;
  trilha_schema *schema = NULL;
  trilha_error err = {0};
  const trilha_json_limits limits = TRILHA_JSON_LIMITS;
  write_schema(&text, g->properties);
  double begin = own_us();
  if (trilha_json_parse(trilha_buffer_text(&text), &limits, &document, NULL, &err) != TRILHA_OK ||
      trilha_schema_compile(document, &(trilha_schema_options){.check_metaschema = true}, &schema, &err) != TRILHA_OK)
    die(&err);
  trilha_schema_free(schema);
  trilha_json_document_free(document);
  return own_us() - begin;
}

/* Numbers `from` to `to` of the family, each with so many properties. */
static void register_types(growth *g, int64_t from, int64_t to, int properties) {
  enum { TOGETHER = 500 };
  TRILHA_BUFFER_SCOPED schema;
  write_schema(&schema, properties);
  char(*names)[NAME_SIZE] = claim(TOGETHER, sizeof *names);
  trilha_type_version *versions = claim(TOGETHER, sizeof *versions);
  while (from < to) {
    size_t n = 0;
    trilha_error err = {0};
    for (; n < TOGETHER && from < to; n++, from++) {
      snprintf(names[n], NAME_SIZE, "growth.%s%lld", g->family, (long long)from);
      versions[n] = (trilha_type_version){
          .tipo = trilha_text_of(names[n]), .versao = TRILHA_TEXT("1.0.0"), .schema = trilha_buffer_text(&schema)};
    }
    if (trilha_registry_apply(g->handle, versions, n, false, TRILHA_TEXT("bench"), NULL, &err) != TRILHA_OK) die(&err);
  }
  free(names);
  free(versions);
}

/* Every schema of the family is compiled. */
static void use_types(growth *g) {
  char name[NAME_SIZE];
  for (int64_t i = 0; i < g->types; i++) {
    trilha_publication p = next_publication(g, i, name);
    trilha_publish_result r;
    trilha_error err = {0};
    if (trilha_publish_check(g->handle, &p, &r, &err) != TRILHA_OK) die(&err);
    trilha_publish_result_done(&r);
  }
}

/* Eight short texts, and as many small objects as make up the size. */
static void make_payload(growth *g, size_t size) {
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&text, 0);
  trilha_buffer_add_char(&text, '{');
  for (int i = 0; i < 8; i++) trilha_buffer_add_format(&text, "%s\"p%d\":\"texto %d\"", i == 0 ? "" : ",", i, i);
  trilha_buffer_add_string(&text, ",\"itens\":[");
  for (int i = 0; text.size + 62 < size; i++)
    trilha_buffer_add_format(&text, "%s{\"n\":%d,\"rua\":\"Rua das Flores\",\"aberta\":true}", i == 0 ? "" : ",", i);
  trilha_buffer_add_string(&text, "]}");
  free(g->payload);
  g->payload = claim(text.size + 1, 1);
  memcpy(g->payload, text.data, text.size);
  g->payload_size = text.size;
}

static void begin_family(growth *g, const char *family, int64_t types, int properties) {
  g->family = family;
  g->types = types;
  g->properties = properties;
  register_types(g, 0, types, properties);
}

/* --- reading ----------------------------------------------------------------------------------------------------- */

static void read_pages(growth *g, trilha_text tipo) {
  int64_t reads = g->watch == NULL ? reads_so_far() : 0;
  for (int i = 0; i < PAGES; i++) {
    const trilha_events_filter filter = {.tipo = tipo,
                                         .sequence_inicio = 1 + draw(g, g->rows - PAGE * FEW_TYPES),
                                         .limite = PAGE,
                                         .without_total = true};
    trilha_events_page *page = NULL;
    trilha_error err = {0};
    if (trilha_events_query(g->handle, &filter, &page, &err) != TRILHA_OK) die(&err);
    trilha_events_page_free(page);
  }
  if (g->watch == NULL) g->file_reads = (reads_so_far() - reads) / PAGES;
}

static double page_round(growth *g) {
  double begin = now_us(g);
  read_pages(g, (trilha_text){0});
  return (now_us(g) - begin) / PAGES;
}

static double page_of_type_round(growth *g) {
  char name[NAME_SIZE];
  snprintf(name, sizeof name, "growth.%s3", g->family);
  double begin = now_us(g);
  read_pages(g, trilha_text_of(name));
  return (now_us(g) - begin) / PAGES;
}

static trilha_status take(void *user, const trilha_event *event, trilha_error *err) {
  int64_t *count = user;
  (void)event, (void)err;
  (*count)++;
  return TRILHA_OK;
}

static double replay(growth *g, int64_t after, int64_t many) {
  int64_t count = 0;
  const trilha_stream_options options = {.after = after, .until = after + many};
  trilha_error err = {0};
  double begin = now_us(g);
  if (trilha_replay_stream(g->handle, &options, take, &count, NULL, &err) != TRILHA_OK) die(&err);
  return (now_us(g) - begin) / (double)count;
}

static double replay_round(growth *g) {
  int64_t many = g->rows < REPLAYED ? g->rows / 2 : REPLAYED;
  return replay(g, draw(g, g->rows - many), many);
}

static int64_t rows_in(const growth *g) {
  trilha_events_page *page = NULL;
  trilha_error err = {0};
  if (trilha_events_query(g->handle, &(trilha_events_filter){.limite = 1}, &page, &err) != TRILHA_OK) die(&err);
  int64_t rows = page->total;
  trilha_events_page_free(page);
  return rows;
}

/* So many events, or as many as have the bytes of a round. */
static int64_t at_most(const growth *g, int64_t events) {
  int64_t fit = ROUND_BYTES / (int64_t)g->payload_size;
  return fit < events ? fit : events;
}

static double replay_new_round(growth *g) {
  int64_t after = rows_in(g), many = at_most(g, EVENTS);
  publish_together(g, many);
  return replay(g, after, many);
}

/* --- the outbox --------------------------------------------------------------------------------------------------- */

static double enqueue_round(growth *g) {
  int64_t count = at_most(g, MESSAGES);
  double begin = now_us(g);
  trilha_growth_enqueue((trilha_text){g->payload, g->payload_size}, count, false);
  return (now_us(g) - begin) / (double)count;
}

static double deliver(growth *g, bool to_webhook) {
  int64_t count = at_most(g, MESSAGES);
  trilha_growth_enqueue((trilha_text){g->payload, g->payload_size}, count, to_webhook);
  double begin = now_us(g);
  trilha_growth_deliver();
  return (now_us(g) - begin) / (double)count;
}

static double relay_round(growth *g) {
  return deliver(g, false);
}

static double webhook_round(growth *g) {
  return deliver(g, true);
}

/* --- consuming --------------------------------------------------------------------------------------------------- */

static trilha_status consume(void *user, const trilha_event *events, size_t count, trilha_delivery *delivery) {
  int64_t *sum = user;
  (void)events, (void)delivery;
  *sum += (int64_t)count;
  return TRILHA_OK;
}

static int64_t consumed_once(growth *g) {
  char names[CONSUMED_TYPES][NAME_SIZE], colony[NAME_SIZE];
  trilha_text types[CONSUMED_TYPES];
  trilha_consumer *consumer = NULL;
  trilha_error err = {0};
  int64_t count = 0;
  for (int64_t i = 0; i < g->types; i++) {
    snprintf(names[i], NAME_SIZE, "growth.%s%lld", g->family, (long long)i);
    types[i] = trilha_text_of(names[i]);
  }
  snprintf(colony, sizeof colony, "of_%s%lld", g->family, (long long)g->types);
  const trilha_consumer_options options = {.colonia = trilha_text_of(colony),
                                           .types = types,
                                           .type_count = (size_t)g->types,
                                           .batch_handler = consume,
                                           .user = &count,
                                           .once = true};
  if (trilha_consumer_new(g->handle, &options, &consumer, &err) != TRILHA_OK ||
      trilha_consumer_run(consumer, &err) != TRILHA_OK)
    die(&err);
  trilha_consumer_free(consumer);
  return count;
}

/* The first round of a colony makes its cursors, at the end of the log, and has nothing to consume. */
static double consume_round(growth *g) {
  publish_together(g, at_most(g, 2 * EVENTS));
  double begin = now_us(g);
  int64_t count = consumed_once(g);
  return (now_us(g) - begin) / (double)(count > 0 ? count : 1);
}

/* --- stores ------------------------------------------------------------------------------------------------------ */

static PGconn *connect_to(const char *url) {
  PGconn *connection = PQconnectdb(url);
  if (PQstatus(connection) != CONNECTION_OK) {
    fprintf(stderr, "growth: %s", PQerrorMessage(connection));
    exit(2);
  }
  return connection;
}

static void make_database(const char *name) {
  PGconn *server = connect_to(bench.place);
  char text[96];
  snprintf(text, sizeof text, "CREATE DATABASE %s", name);
  PGresult *r = PQexec(server, text);
  const char *sqlstate = PQresultErrorField(r, PG_DIAG_SQLSTATE);
  bool there = sqlstate != NULL && strcmp(sqlstate, "42P04") == 0;
  if (PQresultStatus(r) != PGRES_COMMAND_OK && !there) {
    fprintf(stderr, "growth: %s", PQerrorMessage(server));
    exit(2);
  }
  PQclear(r);
  PQfinish(server);
}

static growth *open_store(const char *what, int64_t size) {
  bool sqlite = strcmp(bench.store, "sqlite") == 0;
  char name[48], url[1024];
  growth *g = claim(1, sizeof *g);
  *g = (growth){.callers = 1, .types = 1, .seed = 1};
  snprintf(name, sizeof name, "growth_%s_%lld_%d", what, (long long)size, size < KEPT_LOG ? getpid() : 0);
  if (sqlite) {
    snprintf(url, sizeof url, "%s/%s.db", bench.place, name);
  } else {
    make_database(name);
    int before = (int)(strrchr(bench.place, '/') - bench.place);
    snprintf(url, sizeof url, "%.*s/%s", before, bench.place, name);
    g->watch = connect_to(url);
  }
  const trilha_options options = {.store_url = url, .create = true, .unsafe_no_fsync = true, .lock_timeout_ms = 600000};
  trilha_error err = {0};
  if (trilha_open(&options, &g->handle, &err) != TRILHA_OK) die(&err);
  memcpy(g->url, url, sizeof url);
  g->file = sqlite ? open(url + strlen("sqlite:"), O_RDONLY | O_CLOEXEC) : -1;
  return g;
}

static void close_store(growth *g) {
  trilha_close(g->handle);
  if (g->file >= 0) close(g->file);
  PQfinish(g->watch);
  free(g->payload);
  free(g);
}

/* Another way to use the same store; freed with free_another(). */
static growth *another(const growth *of) {
  growth *g = claim(1, sizeof *g);
  *g = *of;
  g->payload = NULL;
  make_payload(g, 200);
  return g;
}

static void free_another(curve *c) {
  for (size_t i = 0; i < c->count; i++) {
    free(c->at[i]->payload);
    free(c->at[i]);
  }
}

/* The index of ids is as wide as it gets: in a small log several publishes share a page of it, and what is measured
 * next would look dearer the later it is measured. */
static growth *open_grown(const char *what, int64_t size) {
  growth *g = open_store(what, size);
  make_payload(g, 200);
  begin_family(g, "g", FEW_TYPES, 8);
  publish_together(g, GROWN_LOG);
  return g;
}

/* --- the curves --------------------------------------------------------------------------------------------------- */

typedef struct way {
  const char *what;
  double (*round)(growth *g);
} way;

static void by_payload(const growth *store) {
  static const way ways[] = {{"publish", publish_round}, {"replay", replay_new_round}, {"consume", consume_round},
                             {"relay", relay_round},     {"webhook", webhook_round},   {"enqueue", enqueue_round}};
  static const size_t sizes[] = {200, 2000, 20000, 200000, 1000000};
  curve c = {.by = "bytes of payload"};
  for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
    growth *g = another(store);
    if (i == 0) begin_family(g, "p", 1, 8);
    g->family = "p";
    g->types = 1;
    make_payload(g, sizes[i]);
    add_point(&c, (int64_t)sizes[i], g);
  }
  trilha_growth_outbox_open(store->url);
  for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
    c.what = ways[i].what;
    measure(&c, ways[i].round);
    judge_flat(&c, 2, true, " bytes, what a byte costs");
  }
  trilha_growth_outbox_close();
  free_another(&c);
}

static void by_schema(const growth *store) {
  static const int sizes[] = {10, 100, 1000};
  static const char *const families[] = {"s10-", "s100-", "s1000-"};
  curve c = {.what = "publish", .by = "properties of the schema"};
  for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
    growth *g = another(store);
    begin_family(g, families[i], 1, sizes[i]);
    add_point(&c, sizes[i], g);
  }
  measure(&c, publish_round);
  judge_flat(&c, 0, false, " properties, of which the payload has eight");
  c.what = "compile";
  measure(&c, compile_round);
  judge_flat(&c, 0, true, " properties, what one costs");
  free_another(&c);
}

static void by_callers(const growth *store) {
  curve c = {.what = "publish", .by = "callers"};
  for (int64_t callers = 1; callers <= CALLERS_MAX; callers *= 4) {
    growth *g = another(store);
    g->types = 1;
    g->callers = callers;
    add_point(&c, callers, g);
  }
  measure(&c, callers_round);
  judge_flat(&c, 0, false, " callers of one handle, what an event costs");
  free_another(&c);
}

/* No bar: a batch moves the cursor of each type that it holds. */
static void by_consumed_types(const growth *store) {
  static const char *const families[] = {"c1-", "c4-", "c16-", "c64-"};
  curve c = {.what = "consume", .by = "types of the consumer"};
  int64_t types = 1;
  for (size_t i = 0; i < sizeof families / sizeof families[0]; i++, types *= 4) {
    growth *g = another(store);
    begin_family(g, families[i], types, 8);
    add_point(&c, types, g);
  }
  measure(&c, consume_round);
  free_another(&c);
}

static void by_types(void) {
  curve c = {.what = "publish", .by = "registered types"};
  for (int64_t types = 1; types <= 10000; types *= 10) {
    growth *g = open_grown("types", types);
    begin_family(g, "t", types, 8);
    use_types(g);
    add_point(&c, types, g);
  }
  measure(&c, publish_round);
  judge_flat(&c, 0, false, " types, all of them published to in turn");
  for (size_t i = 0; i < c.count; i++) close_store(c.at[i]);
}

static void by_rows(int64_t largest) {
  static const way ways[] = {{"publish", publish_round},
                             {"a page of 100", page_round},
                             {"a page of one type", page_of_type_round},
                             {"replay", replay_round},
                             {"many, random ids", publish_many_round},
                             {"many, rising ids", rising_ids_round},
                             {"consume", consume_round}};
  curve logs = {0};
  for (int64_t rows = SMALL_LOG; rows <= largest; rows *= 10) {
    growth *g = open_store("rows", rows);
    make_payload(g, 200);
    begin_family(g, "r", FEW_TYPES, 8);
    g->rows = rows_in(g);
    publish_together(g, rows > g->rows ? rows - g->rows : 0);
    fprintf(stderr, "growth: %s: a log of %lld rows is there\n", bench.store, (long long)rows);
    add_point(&logs, rows, g);
  }
  /* A server process maps a shared buffer when it first meets it, once in its life. That is the cost of a young
   * connection: in a small log the uncounted round pays it, in a large one this does. */
  for (size_t i = 0; i < logs.count && logs.at[i]->watch != NULL; i++) {
    prewarm(logs.at[i]);
    replay(logs.at[i], 0, logs.at[i]->rows);
  }
  for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
    curve c = logs;
    c.what = ways[i].what;
    c.by = "rows of the log";
    c.rises = ways[i].round == publish_many_round; /* a thousand random keys share leaves only in a small index */
    measure(&c, ways[i].round);
    judge_flat(&c, 0, false, " rows");
  }
  for (size_t i = 0; i < logs.count; i++) close_store(logs.at[i]);
}

static void by_sizes(void) {
  trilha_growth_start_receiver();
  growth *store = open_grown("sizes", 0);
  by_payload(store);
  by_schema(store);
  by_consumed_types(store);
  by_callers(store);
  close_store(store);
  by_types();
}

int main(int argc, char **argv) {
  int64_t largest = 1000000;
  bool options_given = argc == 5 && strcmp(argv[2], "--largest") == 0;
  if (argc != 3 && !options_given) return 2;
  if (options_given) largest = atoll(argv[3]);
  bench.place = argv[argc - 1];
  bench.store = strncmp(bench.place, "sqlite:", 7) == 0 ? "sqlite" : "postgresql";
  if (strcmp(argv[1], "rows") == 0)
    by_rows(largest);
  else
    by_sizes();
  return bench.missed ? TRILHA_JUDGE_MISSED : 0;
}
