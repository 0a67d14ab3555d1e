/* cli/doctor/status_outboxes: the section of `trilha status` on destinations. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/doctor/status.h"
#include "view/limits.h"
#include "view/object.h"

enum { NAME_SIZE = 64, BACKLOG = 0, HEAD_AGE, READY, LEASED, WAITING, HELD, DEAD, GAUGES };
static const char *const gauge_names[GAUGES] = {"backlog", "head_age_us", "ready", "leased", "waiting", "held", "dead"};

typedef struct destination {
  char source[NAME_SIZE], name[NAME_SIZE];
  int64_t gauges[GAUGES];
  bool is_routed;
} destination;

typedef struct survey {
  trilha_buffer rows; /* of destination */
  size_t first;       /* of the outbox that is being read */
  const char *source;
  const trilha_cli_overview *overview;
  trilha_buffer limits; /* a line for each destination that has its own */
} survey;

static destination *rows_of(const survey *s, size_t *ret_count) {
  *ret_count = s->rows.size / sizeof(destination);
  return (destination *)(void *)s->rows.data;
}

static trilha_status on_gauge(void *user, const trilha_outbox_gauge *gauge) {
  survey *s = user;
  size_t which = 0, count = 0, i = s->first;
  while (which < GAUGES && !trilha_text_is(gauge->name, gauge_names[which])) which++;
  if (which == GAUGES) return TRILHA_OK;
  destination *rows = rows_of(s, &count);
  while (i < count && !trilha_text_is(gauge->label, rows[i].name)) i++;
  if (i < count) {
    rows[i].gauges[which] = gauge->value;
    return TRILHA_OK;
  }
  destination row = {.gauges = {0}};
  snprintf(row.source, sizeof row.source, "%s", s->source);
  snprintf(row.name, sizeof row.name, "%.*s", (int)gauge->label.size, gauge->label.data);
  row.gauges[which] = gauge->value;
  trilha_buffer_append(&s->rows, &row, sizeof row);
  return trilha_buffer_check(&s->rows, NULL);
}

static trilha_status on_route(void *user, trilha_text pattern, trilha_text name) {
  const survey *s = user;
  size_t count = 0;
  destination *rows = rows_of(s, &count);
  for (size_t i = s->first; i < count; i++) rows[i].is_routed |= trilha_text_is(name, rows[i].name);
  return TRILHA_OK;
}

static void view_limits(trilha_buffer *out, const char *source, const trilha_destination_limits *row) {
  trilha_json_put_string(out, "source", source);
  trilha_view_limits(out, row);
}

static trilha_status on_limits(void *user, const trilha_destination_limits *row) {
  survey *s = user;
  if (s->overview->json != NULL) {
    TRILHA_JSON_PUT_OBJECT(s->overview->json, view_limits, s->source, row);
    return TRILHA_OK;
  }
  trilha_buffer_add_format(&s->limits, "%s/", s->source);
  trilha_view_limits_line(&s->limits, row, s->overview->cli->portuguese);
  trilha_buffer_add_char(&s->limits, '\n');
  return s->limits.failed;
}

/* A destination stays in the outbox after its last route and message. */
static void drop_unused(survey *s) {
  size_t count = 0, kept = s->first;
  destination *rows = rows_of(s, &count);
  for (size_t i = s->first; i < count; i++)
    if (rows[i].is_routed || rows[i].gauges[BACKLOG] + rows[i].gauges[DEAD] > 0) rows[kept++] = rows[i];
  s->rows.size = kept * sizeof(destination);
}

static void read_outbox(void *user, const trilha_doctor_outbox *where) {
  survey *s = user;
  const trilha_outbox_options options = {
      .url = where->url, .schema = where->schema, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  rows_of(s, &s->first);
  s->source = where->name;
  if (trilha_outbox_open(&options, &outbox, &error) != TRILHA_OK) return;
  if (trilha_outbox_gauges(outbox, on_gauge, s, &error) != TRILHA_OK) s->rows.size = s->first * sizeof(destination);
  if (trilha_outbox_routes(outbox, on_route, s, NULL) == TRILHA_OK) drop_unused(s);
  (void)!trilha_inspect_limits(outbox, on_limits, s, NULL);
  trilha_outbox_close(outbox);
}

static int worst_first(const void *left, const void *right) {
  static const int order[] = {DEAD, HELD, BACKLOG};
  const destination *a = left, *b = right;
  for (size_t i = 0; i < sizeof order / sizeof order[0]; i++)
    if (a->gauges[order[i]] != b->gauges[order[i]]) return a->gauges[order[i]] > b->gauges[order[i]] ? -1 : 1;
  int by_source = strcmp(a->source, b->source);
  return by_source != 0 ? by_source : strcmp(a->name, b->name);
}

static void view_destination(trilha_buffer *out, const destination *row) {
  trilha_json_put_string(out, "source", row->source);
  trilha_json_put_string(out, "destination", row->name);
  for (size_t i = 0; i < GAUGES; i++) trilha_json_put_number(out, gauge_names[i], row->gauges[i]);
}

static void print_destinations(trilha_cli *cli, const destination *rows, size_t count) {
  static const char *const headings[] = {"SOURCE",  "DESTINATION", "BACKLOG", "OLDEST", "PENDING",
                                         "SENDING", "RETRYING",    "HELD",    "DEAD"};
  trilha_cli_table table;
  trilha_cli_overview_table(&table, headings, sizeof headings / sizeof headings[0], 2);
  for (size_t i = 0; i < count && i < TRILHA_STATUS_ROWS_MAX; i++) {
    const int64_t *gauges = rows[i].gauges;
    trilha_cli_table_add(&table, trilha_text_of(rows[i].source));
    trilha_cli_table_add(&table, trilha_text_of(rows[i].name));
    trilha_cli_table_add_number(&table, gauges[BACKLOG]);
    trilha_cli_overview_age(&table, gauges[BACKLOG] == 0 ? -1 : gauges[HEAD_AGE] / 1000000);
    for (size_t k = READY; k < GAUGES; k++) trilha_cli_table_add_number(&table, gauges[k]);
  }
  trilha_cli_overview_print(cli, &table, count);
}

void trilha_cli_overview_outboxes(const trilha_cli_overview *o) {
  survey s = {.overview = o};
  size_t count = 0;
  trilha_buffer_init(&s.rows, 0);
  if (o->json != NULL) trilha_json_open_array(o->json, "limits");
  trilha_doctor_each_outbox(o->options, read_outbox, &s);
  if (o->json != NULL) trilha_json_close_array(o->json);
  destination *rows = rows_of(&s, &count);
  *o->is_used |= count > 0;
  if (count > 0) qsort(rows, count, sizeof *rows, worst_first);
  if (o->json == NULL) {
    print_destinations(o->cli, rows, count);
    trilha_cli_puts(&o->cli->out, trilha_buffer_text(&s.limits).data);
  } else {
    trilha_json_open_array(o->json, "destinations");
    for (size_t i = 0; i < count; i++) TRILHA_JSON_PUT_OBJECT(o->json, view_destination, &rows[i]);
    trilha_json_close_array(o->json);
  }
  trilha_buffer_done(&s.rows);
  trilha_buffer_done(&s.limits);
}
