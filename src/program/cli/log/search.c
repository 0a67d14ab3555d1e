/* cli/log/search: `trilha events list --where`. */
#include "cli/log/search.h"

#include "cli/log/type_filter.h"
#include "view/search.h"

/* clang-format off */
#define SAY_NEEDS_WHERE "--tenant, --after, --timeout and --reason need --where", "--tenant, --after, --timeout e --reason exigem --where"
#define SAY_NO_OFFSET   "a search counts no rows, so it has no --offset; get the next page with --after", \
                        "uma busca não conta linhas, por isso não tem --offset; obtenha a próxima página com --after"
#define SAY_FOUND       "events found: %zu\n", "eventos encontrados: %zu\n"
#define SAY_MORE        "events found so far: %zu; continue with --after %lld\n", "eventos encontrados até aqui: %zu; continue com --after %lld\n"
#define SAY_NO_INDEX    "this search used no index; `trilha log index` builds one", "esta busca não usou índice; `trilha log index` cria um"
#define SAY_CHECK_NAME  "field names must match exactly; `trilha registry explain` lists a type's fields", \
                        "os nomes de campo devem ser exatos; `trilha registry explain` lista os campos de um tipo"
#define SAY_HASHED      "searched a hashed field by its tokens; the audit trail records that, without the value", \
                        "um campo com hash foi buscado por seus tokens; a auditoria registra isso, sem o valor"
#define SAY_LONGER      "add --after %lld to continue, or give the search more time with --timeout", \
                        "acrescente --after %lld para continuar, ou dê mais tempo à busca com --timeout"
/* clang-format on */

enum { CONDITIONS_ROOM = TRILHA_SEARCH_CONDITIONS_MAX + 1 }; /* the library refuses one too many */

bool trilha_cli_is_search(const trilha_cli_args *args) {
  static const trilha_cli_option options[] = {TRILHA_CLI_SEARCH_OPTIONS};
  for (size_t i = 0; i < sizeof options / sizeof *options; i++)
    if (trilha_cli_has(args, options[i].name)) return true;
  return false;
}

static size_t collect_conditions(const trilha_cli_args *args, trilha_text file, trilha_text out[CONDITIONS_ROOM]) {
  size_t count = 0;
  for (size_t i = 0; i < args->given_count && count < CONDITIONS_ROOM; i++)
    if (strcmp(args->given[i].option->name, "where") == 0) out[count++] = trilha_text_of(args->given[i].value);
  for (size_t at = 0; at < file.size && count < CONDITIONS_ROOM; at++) {
    trilha_text line = {file.data + at, 0};
    for (; at < file.size && file.data[at] != '\n'; at++) line.size++;
    if (line.size > 0 && line.data[line.size - 1] == '\r') line.size--;
    if (line.size > 0) out[count++] = line;
  }
  return count;
}

static trilha_status add_row(void *user, const trilha_event *event, trilha_error *error) {
  trilha_cli_rows *rows = user;
  const char *const cells[] = {event->timestamp, event->tipo, event->origem, event->event_id, event->payload};
  (void)error;
  trilha_cli_table_add_number(&rows->table, event->sequence_number);
  for (size_t i = 0; i < sizeof cells / sizeof *cells; i++)
    trilha_cli_table_add(&rows->table, trilha_text_of(cells[i]));
  rows->count++;
  return TRILHA_OK;
}

static trilha_status print_table(trilha_cli *cli, const trilha_cli_args *args, trilha *handle,
                                 const trilha_search *search, trilha_search_result *result, trilha_error *error) {
  static const char *const headings[] = {"SEQ", "TIMESTAMP", "TIPO", "ORIGEM", "EVENT_ID", "PAYLOAD"};
  trilha_cli_rows rows;
  trilha_cli_rows_begin(&rows, cli, headings, sizeof headings / sizeof *headings);
  trilha_cli_table *table = &rows.table;
  table->right[0] = table->firm[0] = table->firm[1] = table->firm[4] = true;
  table->spare[3] = table->spare[5] = true;
  const trilha_status status = trilha_events_search(handle, search, add_row, &rows, result, error);
  const bool has_page = status == TRILHA_OK || result->timed_out;
  if (has_page && rows.count > 0) trilha_cli_table_print(cli, table);
  trilha_cli_table_done(table);
  if (!has_page) return status;
  if (result->next == 0)
    trilha_cli_tell(cli, SAY_FOUND, rows.count);
  else
    trilha_cli_tell(cli, SAY_MORE, rows.count, (long long)result->next);
  trilha_cli_flush(&cli->out);
  if (rows.count == 0) trilha_cli_warn_of_unknown_types(cli, handle, args);
  if (rows.count == 0 && result->next == 0 && !result->hashed) trilha_cli_say(cli, SAY_CHECK_NAME);
  if (result->hashed) trilha_cli_say(cli, SAY_HASHED);
  const bool can_index =
      result->index == TRILHA_SEARCH_INDEX_MISSING || result->index == TRILHA_SEARCH_INDEX_UNFINISHED;
  if (can_index && !result->timed_out) trilha_cli_say(cli, SAY_NO_INDEX);
  return status;
}

static trilha_status print_json(trilha_cli *cli, trilha *handle, const trilha_search *search,
                                trilha_search_result *result, trilha_error *error) {
  TRILHA_BUFFER_SCOPED page = {0};
  const trilha_status status = trilha_view_search(&page, handle, search, result, error);
  if (page.failed != TRILHA_OK) return trilha_buffer_check(&page, error);
  if (status != TRILHA_OK && !result->timed_out) return status;
  trilha_cli_put_json(&cli->out, trilha_buffer_text(&page));
  trilha_cli_puts(&cli->out, "\n");
  return status;
}

static int run(trilha_cli *cli, const trilha_cli_args *args, const trilha_search *search) {
  trilha *handle = NULL;
  trilha_error error = {0};
  trilha_search_result result = {0};
  int code = trilha_cli_open(cli, &handle);
  if (code != TRILHA_EXIT_OK) return code;
  const trilha_status status = cli->json ? print_json(cli, handle, search, &result, &error)
                                         : print_table(cli, args, handle, search, &result, &error);
  trilha_close(handle);
  if (status != TRILHA_OK) code = trilha_cli_fail(cli, &error);
  if (result.timed_out) trilha_cli_hint(cli, SAY_LONGER, (long long)result.next);
  return code;
}

int trilha_cli_search(trilha_cli *cli, const trilha_cli_args *args, const char *keyring) {
  const char *path = trilha_cli_value(args, "where-file");
  if (path == NULL && !trilha_cli_has(args, "where")) return trilha_cli_usage(cli, SAY_NEEDS_WHERE);
  if (trilha_cli_number(args, "offset", 0) > 0) return trilha_cli_usage(cli, SAY_NO_OFFSET);
  TRILHA_BUFFER_SCOPED file = {0};
  trilha_error error = {0};
  const size_t file_max = (size_t)CONDITIONS_ROOM * TRILHA_SEARCH_CONDITION_BYTES_MAX;
  if (path != NULL && trilha_cli_read_file(path, file_max, &file, &error) != TRILHA_OK)
    return trilha_cli_fail(cli, &error);
  trilha_text conditions[CONDITIONS_ROOM];
  const int64_t timeout_s = trilha_cli_number(args, "timeout", 0);
  const trilha_search search = {.where = conditions,
                                .where_count = collect_conditions(args, trilha_buffer_text(&file), conditions),
                                .tipo = trilha_cli_text(args, "type"),
                                .origem = trilha_cli_text(args, "origin"),
                                .correlacao_id = trilha_cli_text(args, "correlation-id"),
                                .tenant_id = trilha_cli_text(args, "tenant"),
                                .from = trilha_cli_text(args, "from"),
                                .to = trilha_cli_text(args, "to"),
                                .from_sequence = trilha_cli_number(args, "from-sequence", 0),
                                .to_sequence = trilha_cli_number(args, "to-sequence", 0),
                                .after = trilha_cli_number(args, "after", 0),
                                .limit = trilha_cli_number(args, "limit", 0),
                                .timeout_ms = (timeout_s < INT32_MAX ? timeout_s : INT32_MAX) * 1000,
                                .newest_first = trilha_cli_has(args, "newest-first"),
                                .allow_hashed = true,
                                .keyring = keyring,
                                .reason = trilha_cli_text(args, "reason")};
  return run(cli, args, &search);
}
