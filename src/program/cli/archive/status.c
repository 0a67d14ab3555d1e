/* cli/archive/status: `trilha log status`. */
#include "cli/core/archive_settings.h"
#include "cli/core/record.h"
#include "view/archive.h"
#include "view/partition.h"

/* clang-format off */
#define SAY_DATABASE    "database    %s, events %lld to %lld, the oldest stored at %s\n", "banco       %s, eventos %lld a %lld, o mais antigo gravado em %s\n"
#define SAY_NO_EVENTS   "database    %s, no events\n", "banco       %s, sem eventos\n"
#define SAY_FREE        "            %s more in the file are free for new events\n", "            mais %s do arquivo estão livres para novos eventos\n"
#define SAY_PARTITION   "partition   %s, ", "partição    %s, "
#define SAY_ESTIMATE    ", about %lld events", ", cerca de %lld eventos"
#define SAY_NO_ARCHIVE  "archive     none\n", "arquivo     nenhum\n"
#define SAY_ARCHIVE     "archive     %s, %lld events up to %lld, files: %lld, the last written at %s\n", \
                        "arquivo     %s, %lld eventos até %lld, arquivos: %lld, o último gravado em %s\n"
#define SAY_INDEX       "            its index takes %s in the database\n", "            seu índice ocupa %s no banco\n"
#define SAY_UNFINISHED  "            a part is unfinished: see `trilha archive list`\n", "            uma parte está inacabada: veja `trilha archive list`\n"
/* clang-format on */

static trilha_status add_partition(void *user, const trilha_log_partition_size *partition) {
  TRILHA_JSON_PUT_OBJECT((trilha_buffer *)user, trilha_view_log_partition_size, partition);
  return TRILHA_OK;
}

static trilha_status print_json(trilha_cli *cli, trilha *handle, const trilha_log_status *log, trilha_error *error) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_open(&json);
  trilha_view_log_status(&json, log);
  trilha_json_open_array(&json, "partitions");
  trilha_status status = trilha_log_partition_sizes(handle, add_partition, &json, error);
  trilha_json_close_array(&json);
  trilha_partition_state state = {0};
  if (status == TRILHA_OK) status = trilha_log_get_partition_state(handle, &state, error);
  trilha_view_partition_state(&json, &state);
  trilha_json_close(&json);
  if (status == TRILHA_OK) trilha_cli_put_record(cli, &json);
  return status;
}

static trilha_status print_partition(void *user, const trilha_log_partition_size *partition) {
  trilha_cli *cli = user;
  char size[TRILHA_CLI_BYTES_SIZE];
  trilha_cli_tell(cli, SAY_PARTITION, trilha_cli_format_bytes(partition->bytes, size));
  trilha_cli_put_safe(&cli->out, partition->name);
  if (partition->month.size > 0) trilha_cli_puts(&cli->out, ", ");
  if (partition->month.size > 0) trilha_cli_put_safe(&cli->out, partition->month);
  if (partition->estimated_events >= 0) trilha_cli_tell(cli, SAY_ESTIMATE, (long long)partition->estimated_events);
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_OK;
}

static trilha_status print_text(trilha_cli *cli, trilha *handle, const trilha_log_status *log, trilha_error *error) {
  char size[TRILHA_CLI_BYTES_SIZE];
  trilha_cli_format_bytes(log->database_bytes, size);
  if (log->last_sequence == 0)
    trilha_cli_tell(cli, SAY_NO_EVENTS, size);
  else
    trilha_cli_tell(cli, SAY_DATABASE, size, (long long)log->first_sequence, (long long)log->last_sequence,
                    log->oldest_at);
  if (log->free_bytes > 0) trilha_cli_tell(cli, SAY_FREE, trilha_cli_format_bytes(log->free_bytes, size));
  trilha_status status = trilha_log_partition_sizes(handle, print_partition, cli, error);
  if (log->archive_parts == 0)
    trilha_cli_tell(cli, SAY_NO_ARCHIVE);
  else
    trilha_cli_tell(cli, SAY_ARCHIVE, trilha_cli_format_bytes(log->archive_bytes, size), (long long)log->archive_events,
                    (long long)log->archived_to, (long long)log->archive_parts, log->archived_at);
  if (log->archive_parts > 0 && log->archive_index_bytes > 0)
    trilha_cli_tell(cli, SAY_INDEX, trilha_cli_format_bytes(log->archive_index_bytes, size));
  if (log->ids_expired_to != 0)
    trilha_cli_tell(cli, TRILHA_CLI_SAY_IDS_KNOWN, "            ", log->ids_expired_at, (long long)log->ids_expired_to);
  if (log->unfinished_parts > 0) trilha_cli_tell(cli, SAY_UNFINISHED);
  return status;
}

static int run_status(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_error error = {0};
  trilha_log_status log = {0};
  (void)args;
  int code = trilha_cli_open(cli, &handle);
  if (code != TRILHA_EXIT_OK) return code;
  trilha_status status = trilha_log_get_status(handle, &log, &error);
  if (status == TRILHA_OK) status = (cli->json ? print_json : print_text)(cli, handle, &log, &error);
  trilha_close(handle);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

/* clang-format off */
static const trilha_cli_option no_options[] = {TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_log_status =
  {.noun = "log",
   .name = "status",
   .summary = {"show the log's size, partitions and archive", "mostrar tamanho, partições e arquivamento do log"},
   .explains = {"Reads the database's statistics and the archive's catalogue, so it is fast on a log of any size. On SQLite the size is that of the whole file.",
                "Lê as estatísticas do banco e o catálogo do arquivamento, por isso é rápido em qualquer tamanho. No SQLite o tamanho é o do arquivo inteiro."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = no_options,
   .examples = {{"trilha log status", {"what is in the database, and what is archived", "o que está no banco e o que está arquivado"}}},
   .run = run_status};
/* clang-format on */
