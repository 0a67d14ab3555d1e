/* cli/kafka/move: `trilha consumers move` for a type of the form kafka:TOPIC/PARTITION. */
#include "cli/core/record.h"
#include "cli/kafka/settings.h"
#include "view/kafka.h"

typedef struct moving {
  trilha_cli *cli;
  trilha_text colony;
} moving;

static trilha_status put_moved(void *user, const trilha_kafka_moved *moved) {
  const moving *m = user;
  trilha_cli *cli = m->cli;
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_kafka_moved, m->colony, moved, cli->dry_run);
    return TRILHA_OK;
  }
  if (moved->offset < 0) {
    const trilha_cli_words removals[] = {{"removed", "removida"}, {"would remove", "seria removida"}};
    trilha_cli_tell(cli, "kafka:%s/%lld: %s the position at offset %lld; records skipped: %lld\n",
                    "kafka:%s/%lld: %s a posição no offset %lld; registros pulados: %lld\n", moved->topic,
                    (long long)moved->partition, trilha_cli_choose(cli, removals[cli->dry_run]),
                    (long long)moved->previous_offset, (long long)moved->skipped);
    return TRILHA_OK;
  }
  const trilha_cli_words verbs[] = {{"moved", "movido"}, {"would move", "seria movido"}};
  trilha_cli_tell(cli, "kafka:%s/%lld: %s from offset %lld to %lld; records skipped: %lld, read again: %lld\n",
                  "kafka:%s/%lld: %s do offset %lld para %lld; registros pulados: %lld, lidos de novo: %lld\n",
                  moved->topic, (long long)moved->partition, trilha_cli_choose(cli, verbs[cli->dry_run]),
                  (long long)moved->previous_offset, (long long)moved->offset, (long long)moved->skipped,
                  (long long)moved->repeated);
  return TRILHA_OK;
}

int trilha_cli_move_partitions(trilha_cli *cli, const trilha_cli_args *args) {
  const trilha_kafka_move_options options = {.colonia = trilha_cli_text(args, "colony"),
                                             .grupo = trilha_cli_text(args, "group"),
                                             .tipo = trilha_cli_text(args, "type"),
                                             .to = trilha_cli_text(args, "after"),
                                             .reason = trilha_cli_text(args, "reason"),
                                             .dry_run = cli->dry_run};
  moving m = {cli, options.colonia};
  trilha *handle = NULL;
  trilha_error error = {0};
  const int code = trilha_cli_open_with_kafka(cli, true, &handle);
  if (code != TRILHA_EXIT_OK) return code;
  const trilha_status status = trilha_kafka_move_position(handle, &options, put_moved, &m, &error);
  trilha_close(handle);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}
