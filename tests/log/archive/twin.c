/* archive: every read of a log equals that of its untouched twin: while the log is archived, afterwards, and while it
 * is restored. tests/support/archive.py makes the two. Usage: twin LOG TWIN FOLDER ROUNDS [expire] */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "trilha/archive.h"
#include "trilha/browse.h"
#include "trilha/search.h"

static void require(trilha_status status, const trilha_error *error) {
  if (status == TRILHA_OK) return;
  fprintf(stderr, "%s: %s\n", error->code, error->text);
  _Exit(1);
}

static int64_t below(uint64_t *dice, int64_t bound) {
  *dice = *dice * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
  return (int64_t)((*dice >> 33) % (uint64_t)bound);
}

/* Mostly near the start and the end, where the months change. */
static int64_t any_sequence(uint64_t *dice) {
  static const int64_t from[] = {0, 8400, 0}, width[] = {400, 700, 9100};
  int64_t region = below(dice, 3);
  return from[region] + below(dice, width[region]);
}

static trilha_text any_type(uint64_t *dice) {
  static const char *const types[] = {"pedido.criado", "pedido.pago", "pedido.raro", "pedido.raro", "no.such"};
  return trilha_text_of(types[below(dice, 5)]);
}

static trilha_text any_id(uint64_t *dice, int64_t bound, char out[64]) {
  snprintf(out, 64, "00000000-0000-0000-0000-%012llx", (unsigned long long)below(dice, bound));
  return trilha_text_of(out);
}

static trilha_text any_time(uint64_t *dice, char out[64]) {
  int month = 1 + (int)below(dice, 5), day = 1 + (int)below(dice, 28), centis = 24 + (int)below(dice, 3);
  snprintf(out, 64, "2024-%02d-%02dT10:30:00.%dZ", month, day, centis);
  return trilha_text_of(out);
}

static trilha_status note(void *user, const trilha_event *event, trilha_error *error) {
  char *json = NULL;
  size_t size = 0;
  require(trilha_event_to_json(event, &json, &size, error), error);
  trilha_buffer_append(user, json, size);
  trilha_free(json);
  return TRILHA_OK;
}

static void note_page(trilha_buffer *out, trilha_events_page *page) {
  trilha_error error = {0};
  trilha_buffer_add_format(out, "total %lld, more %d: ", (long long)page->total, page->more);
  for (size_t i = 0; i < page->count; i++) note(out, &page->linhas[i], &error);
  trilha_events_page_free(page);
}

static void query(trilha *log, uint64_t *dice, trilha_buffer *out) {
  char id[64], from[64], to[64];
  trilha_error error = {0};
  trilha_events_page *page = NULL;
  trilha_events_filter f = {.limite = 1 + below(dice, 40)};
  if (below(dice, 3) == 0) f.tipo = any_type(dice);
  if (below(dice, 4) == 0) f.origem = trilha_text_of("app");
  if (below(dice, 5) == 0) f.correlacao_id = any_id(dice, 42, id);
  if (below(dice, 4) == 0) f.timestamp_inicio = any_time(dice, from);
  if (below(dice, 4) == 0) f.timestamp_fim = any_time(dice, to);
  if (below(dice, 2) == 0) f.sequence_inicio = any_sequence(dice);
  if (below(dice, 4) == 0) f.sequence_fim = any_sequence(dice);
  if (below(dice, 2) == 0) f.deslocamento = below(dice, 3) == 0 ? any_sequence(dice) : below(dice, 120);
  f.without_total = below(dice, 2) == 0;
  require(trilha_events_query(log, &f, &page, &error), &error);
  note_page(out, page);
}

static void browse(trilha *log, uint64_t *dice, trilha_buffer *out) {
  char id[64], from[64], to[64];
  trilha_error error = {0};
  trilha_events_browse_filter f = {.limit = 1 + below(dice, 40)};
  int64_t next = 0, newest = 0;
  if (below(dice, 3) == 0) f.tipo = any_type(dice);
  if (below(dice, 4) == 0) f.origem = trilha_text_of("app");
  if (below(dice, 5) == 0) f.correlacao_id = any_id(dice, 42, id);
  if (below(dice, 4) == 0) f.tenant_id = trilha_text_of("acme");
  if (below(dice, 5) == 0) f.aggregate_type = trilha_text_of("order");
  if (below(dice, 4) == 0) f.aggregate_key = trilha_text_of("k3");
  if (below(dice, 5) == 0) f.from = any_time(dice, from);
  if (below(dice, 5) == 0) f.to = any_time(dice, to);
  if (below(dice, 4) == 0) f.since = any_sequence(dice);
  if (below(dice, 3) != 0) f.before = any_sequence(dice);
  require(trilha_events_browse(log, &f, note, out, &next, &newest, &error), &error);
  trilha_buffer_add_format(out, "next %lld, newest %lld", (long long)next, (long long)newest);
}

static void search(trilha *log, uint64_t *dice, trilha_buffer *out) {
  static const char *const texts[] = {"pedido=plain", "pedido=", "pedido=line\nbreak"};
  char id[64], from[64], total[64];
  trilha_error error = {0};
  snprintf(total, sizeof total, "total=%lld", (long long)any_sequence(dice));
  const trilha_text where = trilha_text_of(below(dice, 3) == 0 ? total : texts[below(dice, 3)]);
  trilha_search s = {.where = &where, .where_count = 1, .timeout_ms = 600000};
  trilha_search_result result = {0};
  s.limit = 1 + below(dice, 40);
  s.newest_first = below(dice, 2) == 0;
  if (below(dice, 3) == 0) s.tipo = any_type(dice);
  if (below(dice, 5) == 0) s.correlacao_id = any_id(dice, 42, id);
  if (below(dice, 4) == 0) s.tenant_id = trilha_text_of("acme");
  if (below(dice, 5) == 0) s.aggregate_key = trilha_text_of("k3");
  if (below(dice, 5) == 0) s.from = any_time(dice, from);
  if (below(dice, 3) != 0) s.after = any_sequence(dice);
  require(trilha_events_search(log, &s, note, out, &result, &error), &error);
  trilha_buffer_add_format(out, "next %lld", (long long)result.next);
}

static void look_up(trilha *log, uint64_t *dice, trilha_buffer *out) {
  char id[64];
  trilha_error error = {0};
  trilha_events_page *page = NULL;
  trilha_event *event = NULL;
  require(trilha_events_trace(log, any_id(dice, 42, id), &page, &error), &error);
  note_page(out, page);
  trilha_status status = trilha_event_get(log, any_id(dice, 10000, id), &event, &error);
  if (status == TRILHA_NOT_FOUND) return;
  require(status, &error);
  note(out, event, &error);
  trilha_event_free(event);
}

static void replay(trilha *log, uint64_t *dice, trilha_buffer *out) {
  trilha_error error = {0};
  trilha_replayed *replayed = NULL;
  trilha_text types[2];
  for (size_t i = 0; i < 2; i++) types[i] = any_type(dice);
  trilha_stream_options options = {.types = types, .type_count = (size_t)below(dice, 3)};
  options.after = any_sequence(dice);
  options.until = options.after + 1 + below(dice, 1800);
  int64_t cursor = 0;
  require(trilha_replay_stream(log, &options, note, out, &cursor, &error), &error);
  trilha_buffer_add_i64(out, cursor);
  require(trilha_replay(log, 6800 + below(dice, 2300), types, options.type_count, &replayed, &error), &error);
  for (size_t i = 0; i < replayed->count; i++) note(out, &replayed->events[i], &error);
  trilha_buffer_add_i64(out, replayed->cursor);
  trilha_replayed_free(replayed);
}

static void compare(trilha *const logs[2], uint64_t round) {
  static void (*const reads[])(trilha *, uint64_t *, trilha_buffer *) = {replay, look_up, browse, browse, query,
                                                                         query,  query,   query,  search, search};
  trilha_buffer answers[2] = {{0}, {0}};
  for (size_t i = 0; i < 2; i++) {
    uint64_t dice = round * UINT64_C(0x9e3779b97f4a7c15);
    reads[round % (sizeof reads / sizeof *reads)](logs[i], &dice, &answers[i]);
  }
  if (!trilha_text_equal(trilha_buffer_text(&answers[0]), trilha_buffer_text(&answers[1]))) {
    fprintf(stderr, "round %llu differs\nlog:  %.300s\ntwin: %.300s\n", (unsigned long long)round, answers[0].data,
            answers[1].data);
    _Exit(1);
  }
  for (size_t i = 0; i < 2; i++) trilha_buffer_done(&answers[i]);
}

typedef struct mover {
  trilha *handle;
  trilha_archive_job job;
  atomic_bool done;
} mover;

static void *move(void *user) {
  mover *m = user;
  trilha_error error = {0};
  require((m->job.month == NULL ? trilha_archive_run : trilha_archive_restore)(m->handle, &m->job, &error), &error);
  atomic_store(&m->done, true);
  return NULL;
}

static void require_archived(trilha *log, int64_t events) {
  trilha_error error = {0};
  trilha_log_status status = {0};
  require(trilha_log_get_status(log, &status, &error), &error);
  if (status.archive_events == events) return;
  fprintf(stderr, "%lld events are archived, not %lld\n", (long long)status.archive_events, (long long)events);
  _Exit(1);
}

/* Moves the boundary from inside a replay's handler, between two of its pages. */
typedef struct interrupted {
  mover *mover;
  trilha_buffer seen;
} interrupted;

static trilha_status note_and_move(void *user, const trilha_event *event, trilha_error *error) {
  interrupted *i = user;
  if (!atomic_load(&i->mover->done)) move(i->mover);
  return note(&i->seen, event, error);
}

static void replay_while_moving(trilha *const logs[2], mover *m) {
  trilha_error error = {0};
  interrupted i = {.mover = m};
  TRILHA_BUFFER_SCOPED expected = {0};
  const trilha_stream_options all = {.after = 8000};
  atomic_store(&m->done, false);
  require(trilha_replay_stream(logs[0], &all, note_and_move, &i, NULL, &error), &error);
  require(trilha_replay_stream(logs[1], &all, note, &expected, NULL, &error), &error);
  if (!trilha_text_equal(trilha_buffer_text(&i.seen), trilha_buffer_text(&expected))) {
    fprintf(stderr, "a replay differs when the boundary moves\n");
    _Exit(1);
  }
  trilha_buffer_done(&i.seen);
}

static void compare_while_moving(trilha *const logs[2], mover *m, uint64_t *round) {
  pthread_t thread;
  atomic_store(&m->done, false);
  if (pthread_create(&thread, NULL, move, m) != 0) abort();
  for (; !atomic_load(&m->done); trilha_clock_sleep_ms(10)) compare(logs, ++*round);
  pthread_join(thread, NULL);
}

int main(int argc, char **argv) {
  if (argc < 5) return 2;
  trilha_error error = {0};
  trilha *logs[2] = {NULL, NULL};
  mover m = {.job = {.before = "2024-03-01", .ids_ms = argc > 5 ? TRILHA_ARCHIVE_IDS_MS_MIN : 0}};
  const uint64_t rounds = strtoull(argv[4], NULL, 10);
  uint64_t round = 1000000;
  for (size_t i = 0; i < 2; i++)
    require(trilha_open(&(trilha_options){.store_url = argv[1 + i]}, &logs[i], &error), &error);
  require(trilha_open(&(trilha_options){.store_url = argv[1]}, &m.handle, &error), &error);
  const trilha_archive_options options = {.location = argv[3]};
  require(trilha_archive_configure(m.handle, &options, &error), &error);
  /* On PostgreSQL only the archived log has the payload index. */
  if (trilha_log_index(m.handle, NULL, NULL, &error) != TRILHA_UNSUPPORTED) require(error.status, &error);
  error = (trilha_error){0};

  compare_while_moving(logs, &m, &round);
  require_archived(logs[0], 8700);
  for (uint64_t i = 0; i < rounds; i++) compare(logs, i);
  m.job.before = "now";
  replay_while_moving(logs, &m);
  require_archived(logs[0], 9002);
  for (uint64_t i = 0; i < rounds; i++) compare(logs, rounds + i);
  m.job.month = "2024-04";
  replay_while_moving(logs, &m);
  m.job.month = "2024-03";
  compare_while_moving(logs, &m, &round);
  require_archived(logs[0], 8700);
  trilha_close(m.handle);
  for (size_t i = 0; i < 2; i++) trilha_close(logs[i]);
  return 0;
}
