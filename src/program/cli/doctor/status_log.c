/* cli/doctor/status_log: the section of `trilha status` on the log and its colonies. */
#include <stdlib.h>

#include "cli/doctor/status.h"
#include "trilha/delivery.h"
#include "view/log.h"

/* All cursors of one colony together. */
typedef struct colony {
  const char *name, *state;
  int64_t lag_events, lag_seconds, dead_letters;
  bool needs_repair, is_retrying;
} colony;

static colony *find_or_add(colony *colonies, size_t *count, const char *name) {
  for (size_t i = *count; i-- > 0;)
    if (strcmp(colonies[i].name, name) == 0) return &colonies[i];
  colonies[*count] = (colony){.name = name, .lag_seconds = -1};
  return &colonies[(*count)++];
}

static int worst_first(const void *left, const void *right) {
  const colony *a = left, *b = right;
  if (a->needs_repair != b->needs_repair) return a->needs_repair ? -1 : 1;
  if (a->dead_letters != b->dead_letters) return a->dead_letters > b->dead_letters ? -1 : 1;
  if (a->lag_seconds != b->lag_seconds) return a->lag_seconds > b->lag_seconds ? -1 : 1;
  return strcmp(a->name, b->name);
}

/* A partition's stored lag is out of date while the database takes no writes. */
static const trilha_consumer_state *newest_state(const trilha_consumer_state *stored,
                                                 const trilha_consumer_states *partitions) {
  for (size_t i = 0; partitions != NULL && i < partitions->count; i++) {
    const trilha_consumer_state *each = &partitions->items[i];
    if (strcmp(each->tipo, stored->tipo) == 0 && strcmp(each->colonia, stored->colonia) == 0 &&
        strcmp(each->grupo, stored->grupo) == 0)
      return each;
  }
  return stored;
}

static size_t gather(const trilha_consumer_states *cursors, const trilha_consumer_states *partitions,
                     const trilha_dead_letter_statistics *dead, colony *colonies) {
  size_t count = 0;
  for (size_t i = 0; i < cursors->count; i++) {
    const trilha_consumer_state *cursor = newest_state(&cursors->items[i], partitions);
    colony *c = find_or_add(colonies, &count, cursor->colonia);
    bool broken = cursors->items[i].needs_repair;
    int64_t lag_seconds = cursor->lag_events > 0 ? cursor->lag_seconds : -1;
    if (c->state == NULL || broken || (!c->needs_repair && lag_seconds > c->lag_seconds)) c->state = cursor->state;
    c->needs_repair |= broken;
    c->is_retrying |= cursors->items[i].retry_failures != 0;
    if (c->is_retrying && !c->needs_repair) c->state = "retrying";
    if (cursor->lag_events > 0) c->lag_events += cursor->lag_events;
    if (lag_seconds > c->lag_seconds) c->lag_seconds = lag_seconds;
  }
  for (size_t i = 0; i < dead->count; i++)
    find_or_add(colonies, &count, dead->pendentes_por_colonia[i].colonia)->dead_letters =
        dead->pendentes_por_colonia[i].pendentes;
  qsort(colonies, count, sizeof *colonies, worst_first);
  return count;
}

static void view_colony(trilha_buffer *out, const colony *c) {
  trilha_json_put_string(out, "colonia", c->name);
  trilha_json_put_string(out, "state", c->state);
  trilha_json_put_number(out, "lag_events", c->lag_events);
  trilha_json_put_number(out, "lag_seconds", c->lag_seconds < 0 ? 0 : c->lag_seconds);
  trilha_json_put_number(out, "dead_letters", c->dead_letters);
}

static void show_colonies(const trilha_cli_overview *o, const colony *colonies, size_t count) {
  static const char *const headings[] = {"COLONY", "STATE", "LAG", "OLDEST", "DEAD LETTERS"};
  if (o->json != NULL) {
    trilha_json_open_array(o->json, "colonies");
    for (size_t i = 0; i < count; i++) TRILHA_JSON_PUT_OBJECT(o->json, view_colony, &colonies[i]);
    trilha_json_close_array(o->json);
    return;
  }
  trilha_cli_table table;
  trilha_cli_overview_table(&table, headings, sizeof headings / sizeof headings[0], 2);
  for (const colony *c = colonies; c < colonies + count && c < colonies + TRILHA_STATUS_ROWS_MAX; c++) {
    trilha_cli_table_add(&table, trilha_text_of(c->name));
    trilha_cli_table_add(&table, trilha_text_of(c->state));
    trilha_cli_table_add_number(&table, c->lag_events);
    trilha_cli_overview_age(&table, c->lag_seconds);
    trilha_cli_table_add_number(&table, c->dead_letters);
  }
  trilha_cli_overview_print(o->cli, &table, count);
}

static void show_end(const trilha_cli_overview *o) {
  trilha_events_filter newest = {.limite = 1, .without_total = true};
  trilha_events_page *page = NULL;
  trilha_error error = {0};
  if (trilha_last_sequence(o->log, &newest.sequence_inicio, &error) != TRILHA_OK ||
      trilha_events_query(o->log, &newest, &page, &error) != TRILHA_OK)
    return;
  const char *at = page->count == 0 ? NULL : page->linhas[0].criado_em;
  *o->is_used |= newest.sequence_inicio > 0;
  if (o->json != NULL) {
    trilha_json_put_sequence(o->json, "last_sequence", newest.sequence_inicio);
    trilha_json_put_string(o->json, "last_event_at", at);
  } else if (at == NULL) {
    trilha_cli_tell(o->cli, "log: empty\n", "log: vazio\n");
  } else {
    trilha_cli_tell(o->cli, "log: last event %lld at %s\n", "log: último evento %lld em %s\n",
                    (long long)newest.sequence_inicio, at);
  }
  trilha_events_page_free(page);
}

void trilha_cli_overview_log(const trilha_cli_overview *o) {
  trilha_consumer_states *cursors = NULL;
  trilha_dead_letter_statistics *dead = NULL;
  trilha_error error = {0};
  if (o->log == NULL) return;
  show_end(o);
  if (trilha_consumers_list(o->log, (trilha_text){0}, &cursors, &error) == TRILHA_OK &&
      trilha_dead_letter_stats(o->log, &dead, &error) == TRILHA_OK) {
    *o->is_used |= cursors->count > 0;
    colony *colonies = calloc(cursors->count + dead->count + 1, sizeof *colonies);
    if (colonies != NULL) show_colonies(o, colonies, gather(cursors, o->partitions, dead, colonies));
    free(colonies);
  }
  trilha_consumer_states_free(cursors);
  trilha_dead_letter_statistics_free(dead);
}
