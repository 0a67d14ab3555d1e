/* cli/log/audit_outboxes: see audit_outboxes.h. These entries have no ids, so they are paged by time. */
#include "cli/log/audit_outboxes.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/moment.h"
#include "cli/core/record.h"
#include "cli/outbox/sources.h"
#include "sources/declaration.h"
#include "trilha/outbox_browse.h"
#include "view/operator.h"

enum { LIMIT_DEFAULT = 100, LIMIT_MAX = 500 }; /* as for the log's entries */
enum { CREATED_AT, ACTION, USER, SOURCE, ENTITY_ID, REASON, COLUMNS };

typedef struct entry {
  int64_t at_us, rank; /* the rank orders entries of one instant */
  const char *cells[COLUMNS], *json;
} entry;

typedef struct listing {
  trilha_cli *cli;
  const trilha_audit_filter *filter;
  trilha_text user;
  trilha_config *config;
  trilha_declaration declaration;
  int64_t from_us, to_us;
  size_t limit, of_source;
  const char *source;
  bool appendix, source_ended;
  int status;
  trilha_arena arena;
  trilha_buffer entries;
} listing;

static void find_outboxes(listing *l, const trilha_cli_args *args) {
  if (!trilha_cli_has(args, "store")) l->config = trilha_cli_load_sources_quietly(l->cli);
  if (l->config != NULL) (void)!trilha_declaration_init(&l->declaration, l->config, NULL);
  l->declaration.options.store_url = l->cli->store_url == NULL ? "sqlite:trilha.db" : l->cli->store_url;
  l->declaration.options.declared.names_store = l->cli->store_url != NULL;
}

static void listing_done(listing *l) {
  trilha_declaration_done(&l->declaration);
  trilha_config_free(l->config);
  trilha_arena_done(&l->arena);
  trilha_buffer_done(&l->entries);
}

bool trilha_cli_has_only_outboxes(trilha_cli *cli, const trilha_cli_args *args) {
  __attribute__((cleanup(listing_done))) listing l = {.cli = cli};
  find_outboxes(&l, args);
  return !trilha_doctor_expects_log(&l.declaration.options);
}

static bool fits(trilha_text wanted, trilha_text value) {
  return wanted.data == NULL || trilha_text_equal(wanted, value);
}

static trilha_status keep(void *user, const trilha_outbox_trail_entry *e) {
  listing *l = user;
  entry kept = {.rank = -(int64_t)l->entries.size};
  const trilha_text entity = trilha_text_of(e->message_id.data != NULL ? "outbox-message" : "outbox");
  const trilha_text id = e->message_id.data != NULL ? e->message_id : e->subject;
  (void)trilha_timestamp_parse(e->at, &kept.at_us);
  l->source_ended |= kept.at_us < l->from_us || l->of_source > l->limit;
  if (l->source_ended || kept.at_us > l->to_us || !fits(l->filter->action, e->action) || !fits(l->user, e->user) ||
      !fits(l->filter->entity, entity) || !fits(l->filter->entity_id, id))
    return TRILHA_OK;
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_put_string(&json, "source", l->source);
  trilha_json_put_text(&json, "created_at", e->at);
  trilha_json_put_text(&json, "entity", entity);
  trilha_json_put_text(&json, "entity_id", id);
  trilha_view_trail_entry(&json, e);
  const trilha_text cells[COLUMNS] = {e->at, e->action, e->user, trilha_text_of(l->source), id, e->reason};
  for (size_t i = 0; i < COLUMNS; i++)
    kept.cells[i] = cells[i].data == NULL ? NULL : trilha_arena_copy(&l->arena, cells[i]);
  kept.json = trilha_arena_copy(&l->arena, trilha_buffer_text(&json));
  if (kept.json == NULL || json.failed != TRILHA_OK) return TRILHA_NO_MEMORY;
  trilha_buffer_append(&l->entries, &kept, sizeof kept);
  l->of_source++;
  return l->entries.failed;
}

static void read_outbox(void *user, const trilha_doctor_outbox *where) {
  listing *l = user;
  char after[TRILHA_OUTBOX_CURSOR_SIZE] = "", next[TRILHA_OUTBOX_CURSOR_SIZE] = "";
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  l->source = where->name;
  l->of_source = 0;
  l->source_ended = false;
  trilha_status status =
      trilha_outbox_open(&(trilha_outbox_options){.url = where->url, .schema = where->schema}, &outbox, &error);
  while (status == TRILHA_OK && !l->source_ended) {
    status = trilha_outbox_trail(outbox, (trilha_text){0}, trilha_text_of(*after == '\0' ? NULL : after), LIMIT_MAX,
                                 keep, l, next, &error);
    memcpy(after, next, sizeof after);
    l->source_ended |= *after == '\0';
  }
  trilha_outbox_close(outbox);
  if (status == TRILHA_OK) return;
  if (status == TRILHA_NO_MEMORY) (void)trilha_error_no_memory(&error);
  trilha_error_while(&error, "reading the audit trail of the outbox %s", where->name);
  if (l->appendix)
    trilha_cli_hint(l->cli, "the outbox %s is left out: %s", "o outbox %s ficou de fora: %s", where->name, error.code);
  else
    l->status = trilha_cli_fail(l->cli, &error);
}

static int newest_first(const void *a, const void *b) {
  const entry *x = a, *y = b;
  if (x->at_us != y->at_us) return x->at_us > y->at_us ? -1 : 1;
  return (x->rank < y->rank) - (x->rank > y->rank);
}

static void print(listing *l, bool reversed) {
  static const char *const headings[] = {"CREATED_AT", "ACTION", "USER", "SOURCE", "ENTITY_ID", "REASON"};
  entry *all = (entry *)(void *)l->entries.data;
  const size_t found = l->entries.size / sizeof *all, count = found < l->limit ? found : l->limit;
  if (found == 0) return;
  qsort(all, found, sizeof *all, newest_first);
  trilha_cli_table table;
  trilha_cli_table_init(&table, headings, COLUMNS);
  table.firm[CREATED_AT] = table.firm[ACTION] = table.spare[REASON] = true;
  for (size_t i = 0; i < count; i++) {
    const entry *e = &all[reversed ? count - 1 - i : i];
    if (l->cli->json) TRILHA_CLI_PUT_RECORD(l->cli, trilha_buffer_add_string, e->json);
    for (size_t k = 0; k < COLUMNS; k++) trilha_cli_table_add(&table, trilha_text_of(e->cells[k]));
  }
  if (!l->cli->json && l->appendix) trilha_cli_puts(&l->cli->out, "\n");
  if (!l->cli->json) trilha_cli_table_print(l->cli, &table);
  trilha_cli_table_done(&table);
  trilha_cli_flush(&l->cli->out);
  if (found > count)
    trilha_cli_hint(l->cli, "older entries of outboxes: --outboxes --to %s",
                    "entradas mais antigas dos outboxes: --outboxes --to %s", all[count].cells[CREATED_AT]);
}

static bool read_time(trilha_text text, int64_t *us, trilha_error *error) {
  if (text.data == NULL || trilha_moment_parse(text, trilha_clock_wall_us(), us)) return true;
  trilha_error_set(error, TRILHA_USAGE, "FILTER_INVALID", "--from and --to must be %s", trilha_moment_expected(text));
  return false;
}

int trilha_cli_list_outbox_audit(trilha_cli *cli, const trilha_cli_args *args, const trilha_audit_filter *filter,
                                 bool appendix) {
  __attribute__((cleanup(listing_done))) listing l = {.cli = cli,
                                                      .filter = filter,
                                                      .user = trilha_cli_text(args, "by"),
                                                      .to_us = INT64_MAX,
                                                      .limit = LIMIT_DEFAULT,
                                                      .appendix = appendix};
  trilha_error error = {0};
  if (filter->limite > 0) l.limit = filter->limite < LIMIT_MAX ? (size_t)filter->limite : LIMIT_MAX;
  if (!read_time(filter->from, &l.from_us, &error) || !read_time(filter->to, &l.to_us, &error))
    return trilha_cli_fail(cli, &error);
  if (trilha_cli_has(args, "after"))
    return trilha_cli_usage(cli, "the entries of outboxes have no ids: page with --to instead of --after",
                            "as entradas dos outboxes não têm ids: pagine com --to em vez de --after");
  find_outboxes(&l, args);
  trilha_doctor_each_outbox(&l.declaration.options, read_outbox, &l);
  if (l.source == NULL && !appendix) {
    trilha_error_set(&error, TRILHA_NOT_FOUND, "SOURCE_NOT_FOUND",
                     "no outbox was found: check the store and `sources` with `trilha doctor`");
    return trilha_cli_fail(cli, &error);
  }
  print(&l, !trilha_cli_has(args, "newest-first"));
  return l.status;
}
