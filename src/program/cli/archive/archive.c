/* cli/archive/archive: `trilha archive run`, `list`, `verify`, `restore`, `adopt` and `recover`. */
#include "view/archive.h"

#include <stdio.h>

#include "base/moment.h"
#include "cli/archive/newer.h"
#include "cli/archive/partition.h"
#include "cli/core/archive_settings.h"
#include "cli/core/record.h"

/* clang-format off */
#define SAY_PART          "%s  events %lld to %lld (%lld)", "%s  eventos %lld a %lld (%lld)"
#define SAY_NOTHING       "nothing to archive: no event but the newest was stored before %s; the time of storage counts, not `timestamp`\n", \
                          "nada a arquivar: nenhum evento além do mais novo foi gravado antes de %s; vale a hora da gravação, não o `timestamp`\n"
#define SAY_BLOCKED       "nothing was archived\n", "nada foi arquivado\n"
#define SAY_WARNING       "warning: %.*s", "aviso: %.*s"
#define SAY_WOULD_ARCHIVE "events to archive: %lld. Add --yes to move them.\n", \
                          "eventos a arquivar: %lld. Acrescente --yes para movê-los.\n"
#define SAY_ARCHIVED      "events archived: %lld, in %s\n", "eventos arquivados: %lld, em %s\n"
#define SAY_WOULD_RESTORE "events to restore: %lld. Add --yes to move them back.\n", "eventos a restaurar: %lld. Acrescente --yes para trazê-los de volta.\n"
#define SAY_RESTORED      "events restored: %lld; their files were not deleted\n", "eventos restaurados: %lld; seus arquivos não foram apagados\n"
#define SAY_VERIFIED      "files verified: %lld, with %lld events\n", "arquivos verificados: %lld, com %lld eventos\n"
#define SAY_FAILED        "%lld of %lld files failed verification", "%lld de %lld arquivos falharam na verificação"
#define SAY_NO_PARTS      "no such part is archived\n", "não há tal parte arquivada\n"
#define SAY_EMPTY         "nothing is archived", "nada está arquivado"
#define SAY_PLACE         "archive: ", "arquivamento: "
#define SAY_NEW_PLACE     "new archive: ", "novo arquivamento: "
#define SAY_STAYS         "  not here; stays in ", "  não está aqui; continua em "
#define SAY_WOULD_ADOPT   "files checked: %lld. Add --yes to make this location the database's archive.\n", \
                          "arquivos conferidos: %lld. Acrescente --yes para tornar este local o arquivamento do banco.\n"
#define SAY_ADOPTED       "files checked: %lld; this location is now the database's archive\n", \
                          "arquivos conferidos: %lld; este local agora é o arquivamento do banco\n"
#define SAY_NOTHING_NEWER "the archive has no event that the log lacks\n", "o arquivamento não tem evento que falte ao log\n"
#define SAY_WOULD_RECOVER "events to take back: %lld. Add --yes to add them to the log.\n", "eventos a recuperar: %lld. Acrescente --yes para incluí-los no log.\n"
#define SAY_RECOVERED     "events taken back: %lld\n", "eventos recuperados: %lld\n"
#define SAY_RENUMBERED    "the log had gone on, so events were appended with new sequence numbers; their ids are unchanged\n", \
                          "o log havia prosseguido, então eventos foram acrescentados com novos números de sequência; seus ids não mudaram\n"
#define SAY_IDS_AGE       "--ids must be a duration such as 90d", "--ids deve ser uma duração, como 90d"
#define SAY_WOULD_EXPIRE  "archived ids to expire: %lld. Add --yes to leave them to their files.\n", \
                          "ids arquivados a expirar: %lld. Acrescente --yes para deixá-los só nos arquivos.\n"
#define SAY_EXPIRED       "archived ids expired: %lld\n", "ids arquivados expirados: %lld\n"
#define SAY_WHICH_MONTHS  "give either --month or --all", "indique --month ou --all"
/* clang-format on */

typedef struct command {
  trilha_cli *cli;
  trilha *handle;
  trilha_config *config;
  int64_t parts, events, bytes, problems, expired;
  bool blocked;
  bool renumbered;
  const char *adopted; /* the location that is being adopted */
} command;

static int open_command(command *c, const trilha_cli_args *args, bool as_owner) {
  trilha_error error = {0};
  if (trilha_cli_archive_load(c->cli, &c->config, &error) != TRILHA_OK) return trilha_cli_fail(c->cli, &error);
  const trilha_config_node *section = trilha_archive_section(c->config);
  const char *owner = as_owner && !trilha_cli_has(args, "store") ? trilha_node_text(section, "store") : NULL;
  if (owner != NULL) c->cli->store_url = owner;
  int code = trilha_cli_open(c->cli, &c->handle);
  if (owner != NULL) c->cli->store_url = NULL; /* it is freed with the configuration */
  if (code != TRILHA_EXIT_OK) return code;
  trilha_cli_interrupt_install();
  const char *location = trilha_cli_has(args, "to") ? trilha_cli_value(args, "to") : trilha_cli_value(args, "from");
  trilha_status status = trilha_archive_apply_settings(c->handle, c->config, location, &error);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(c->cli, &error);
}

static int close_command(command *c, int code) {
  trilha_close(c->handle);
  trilha_config_free(c->config);
  return code;
}

static bool interrupted(void *user) {
  (void)user;
  return *trilha_cli_interrupted();
}

static trilha_status show_part(void *user, const trilha_archive_part *part) {
  command *c = user;
  trilha_cli *cli = c->cli;
  if (strcmp(part->state, "expired") == 0) {
    c->expired += part->events;
    if (cli->json) TRILHA_CLI_PUT_RECORD(cli, trilha_view_archive_part, part);
    return TRILHA_OK;
  }
  c->parts++;
  c->events += part->events;
  c->bytes += part->bytes;
  c->problems += part->problem != NULL;
  c->renumbered |= strcmp(part->state, "renumbered") == 0;
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_archive_part, part);
  } else {
    trilha_cli_tell(cli, SAY_PART, part->month, (long long)part->first_sequence, (long long)part->last_sequence,
                    (long long)part->events);
    if (*part->file != '\0') trilha_cli_puts(&cli->out, "  ");
    if (part->problem != NULL)
      trilha_cli_put_error(cli, &cli->out, part->problem);
    else
      trilha_cli_put_safe(&cli->out, trilha_text_of(part->file));
    if (part->problem == NULL && c->adopted != NULL && strcmp(c->adopted, part->location) != 0) {
      trilha_cli_tell(cli, SAY_STAYS);
      trilha_cli_put_safe(&cli->out, trilha_text_of(part->location));
    }
    trilha_cli_puts(&cli->out, "\n");
  }
  trilha_cli_flush(&cli->out);
  return TRILHA_OK;
}

static trilha_status show_notice(void *user, const trilha_archive_notice *notice) {
  command *c = user;
  c->blocked |= strcmp(notice->kind, "blocked") == 0;
  if (strcmp(notice->kind, "obstacle") == 0)
    trilha_cli_show_obstacle(c->cli, notice->text);
  else
    trilha_cli_say(c->cli, SAY_WARNING, (int)notice->text.size, notice->text.data);
  return TRILHA_OK;
}

static trilha_archive_job job_of(command *c, const trilha_cli_args *args, char before[TRILHA_TIMESTAMP_SIZE]) {
  trilha_archive_job job = trilha_archive_configured_job(c->config, before);
  if (trilha_cli_has(args, "before")) job.before = trilha_cli_value(args, "before");
  job.month = trilha_cli_value(args, "month");
  job.quick = trilha_cli_has(args, "quick");
  job.alone = trilha_cli_has(args, "from");
  job.take_over = trilha_cli_has(args, "take-over");
  job.allow_missing = trilha_cli_has(args, "allow-missing");
  job.dry_run = c->cli->dry_run || !trilha_cli_has(args, "yes");
  job.visit = show_part;
  job.notice = show_notice;
  job.should_stop = interrupted;
  job.user = c;
  return job;
}

/* A refusal is left to the command itself, which may be the one that overcomes it. */
static void show_location(command *c, trilha_archive_location *ret_place) {
  *ret_place = (trilha_archive_location){0};
  const bool accepted = trilha_archive_check_location(c->handle, ret_place, NULL) == TRILHA_OK;
  if (c->cli->json || *ret_place->location == '\0') return;
  if (accepted && strcmp(ret_place->state, "new") == 0)
    trilha_cli_tell(c->cli, SAY_NEW_PLACE);
  else
    trilha_cli_tell(c->cli, SAY_PLACE);
  trilha_cli_put_safe(&c->cli->out, trilha_text_of(ret_place->location));
  trilha_cli_puts(&c->cli->out, "\n");
  trilha_cli_flush(&c->cli->out);
}

static void show_expiry(const command *c, const trilha_archive_job *job) {
  trilha_log_status log = {0};
  if (c->expired > 0 && job->dry_run) trilha_cli_tell(c->cli, SAY_WOULD_EXPIRE, (long long)c->expired);
  if (c->expired > 0 && !job->dry_run) trilha_cli_tell(c->cli, SAY_EXPIRED, (long long)c->expired);
  if (job->ids_ms != 0 && trilha_log_get_status(c->handle, &log, NULL) == TRILHA_OK && log.ids_expired_to != 0)
    trilha_cli_tell(c->cli, TRILHA_CLI_SAY_IDS_KNOWN, "", log.ids_expired_at, (long long)log.ids_expired_to);
}

static int run_run(trilha_cli *cli, const trilha_cli_args *args) {
  command c = {.cli = cli};
  trilha_error error = {0};
  char before[TRILHA_TIMESTAMP_SIZE], size[TRILHA_CLI_BYTES_SIZE];
  int64_t ids_ms = 0;
  if (trilha_cli_has(args, "ids") && (!trilha_duration_parse(trilha_cli_text(args, "ids"), &ids_ms) || ids_ms == 0))
    return trilha_cli_usage(cli, SAY_IDS_AGE);
  int code = open_command(&c, args, true);
  if (code != TRILHA_EXIT_OK) return close_command(&c, code);
  trilha_archive_job job = job_of(&c, args, before);
  if (ids_ms != 0) job.ids_ms = ids_ms;
  if (trilha_cli_archive_check_sequences(cli, job.sequences_ms, &error) != TRILHA_OK)
    return close_command(&c, trilha_cli_fail(cli, &error));
  trilha_archive_location place;
  if (!cli->json) show_location(&c, &place);
  if (trilha_archive_run(c.handle, &job, &error) != TRILHA_OK) return close_command(&c, trilha_cli_fail(cli, &error));
  if (cli->json) return close_command(&c, code);
  if (c.parts == 0 && c.blocked)
    trilha_cli_tell(cli, SAY_BLOCKED);
  else if (c.parts == 0)
    trilha_cli_tell(cli, SAY_NOTHING, job.before);
  else if (job.dry_run)
    trilha_cli_tell(cli, SAY_WOULD_ARCHIVE, (long long)c.events);
  else
    trilha_cli_tell(cli, SAY_ARCHIVED, (long long)c.events, trilha_cli_format_bytes(c.bytes, size));
  show_expiry(&c, &job);
  return close_command(&c, code);
}

static int run_restore(trilha_cli *cli, const trilha_cli_args *args) {
  command c = {.cli = cli};
  trilha_error error = {0};
  char before[TRILHA_TIMESTAMP_SIZE];
  if (trilha_cli_has(args, "month") == trilha_cli_has(args, "all")) return trilha_cli_usage(cli, SAY_WHICH_MONTHS);
  int code = open_command(&c, args, true);
  if (code != TRILHA_EXIT_OK) return close_command(&c, code);
  const trilha_archive_job job = job_of(&c, args, before);
  if (trilha_archive_restore(c.handle, &job, &error) != TRILHA_OK)
    return close_command(&c, trilha_cli_fail(cli, &error));
  if (cli->json) return close_command(&c, code);
  if (c.parts == 0)
    trilha_cli_tell(cli, SAY_NO_PARTS);
  else if (job.dry_run)
    trilha_cli_tell(cli, SAY_WOULD_RESTORE, (long long)c.events);
  else
    trilha_cli_tell(cli, SAY_RESTORED, (long long)c.events);
  trilha_cli_archive_report_newer(cli, c.handle, false, NULL);
  return close_command(&c, code);
}

static int run_adopt(trilha_cli *cli, const trilha_cli_args *args) {
  command c = {.cli = cli};
  trilha_error error = {0};
  trilha_archive_location place;
  char before[TRILHA_TIMESTAMP_SIZE];
  int code = open_command(&c, args, true);
  if (code != TRILHA_EXIT_OK) return close_command(&c, code);
  const trilha_archive_job job = job_of(&c, args, before);
  show_location(&c, &place);
  c.adopted = place.location;
  if (trilha_archive_adopt(c.handle, &job, &error) != TRILHA_OK) return close_command(&c, trilha_cli_fail(cli, &error));
  if (!cli->json && job.dry_run) trilha_cli_tell(cli, SAY_WOULD_ADOPT, (long long)c.parts);
  if (!cli->json && !job.dry_run) trilha_cli_tell(cli, SAY_ADOPTED, (long long)c.parts);
  return close_command(&c, code);
}

static int run_recover(trilha_cli *cli, const trilha_cli_args *args) {
  command c = {.cli = cli};
  trilha_error error = {0};
  char before[TRILHA_TIMESTAMP_SIZE];
  int code = open_command(&c, args, true);
  if (code != TRILHA_EXIT_OK) return close_command(&c, code);
  const trilha_archive_job job = job_of(&c, args, before);
  if (trilha_archive_recover(c.handle, &job, &error) != TRILHA_OK)
    return close_command(&c, trilha_cli_fail(cli, &error));
  if (cli->json) return close_command(&c, code);
  if (c.parts == 0)
    trilha_cli_tell(cli, SAY_NOTHING_NEWER);
  else if (job.dry_run)
    trilha_cli_tell(cli, SAY_WOULD_RECOVER, (long long)c.events);
  else
    trilha_cli_tell(cli, SAY_RECOVERED, (long long)c.events);
  if (c.renumbered) trilha_cli_tell(cli, SAY_RENUMBERED);
  if (c.parts == 0 || !job.dry_run) trilha_cli_archive_report_owner(cli, c.handle);
  return close_command(&c, code);
}

static int run_verify(trilha_cli *cli, const trilha_cli_args *args) {
  command c = {.cli = cli};
  trilha_error error = {0};
  char before[TRILHA_TIMESTAMP_SIZE];
  int code = open_command(&c, args, false);
  if (code != TRILHA_EXIT_OK) return close_command(&c, code);
  const trilha_archive_job job = job_of(&c, args, before);
  trilha_status status = trilha_archive_verify(c.handle, &job, &error);
  if (status != TRILHA_OK && (c.problems == 0 || status == TRILHA_CANCELLED))
    return close_command(&c, trilha_cli_fail(cli, &error));
  if (c.problems > 0) {
    trilha_cli_say(cli, SAY_FAILED, (long long)c.problems, (long long)c.parts);
    return close_command(&c, trilha_cli_exit_of(&error));
  }
  if (!cli->json) trilha_cli_tell(cli, SAY_VERIFIED, (long long)c.parts, (long long)c.events);
  return close_command(&c, code);
}

static trilha_status list_part(void *user, const trilha_archive_part *part) {
  trilha_cli_rows *rows = user;
  char size[TRILHA_CLI_BYTES_SIZE];
  TRILHA_BUFFER_SCOPED path = {0};
  rows->count++;
  if (rows->cli->json) {
    TRILHA_CLI_PUT_RECORD(rows->cli, trilha_view_archive_part, part);
    return TRILHA_OK;
  }
  if (*part->file != '\0') trilha_buffer_add_format(&path, "%s/%s", part->location, part->file);
  trilha_cli_table_add(&rows->table, trilha_text_of(part->month));
  trilha_cli_table_add(&rows->table, trilha_text_of(part->state));
  trilha_cli_table_add_number(&rows->table, part->first_sequence);
  trilha_cli_table_add_number(&rows->table, part->last_sequence);
  trilha_cli_table_add_number(&rows->table, part->events);
  trilha_cli_table_add(&rows->table, trilha_text_of(trilha_cli_format_bytes(part->bytes, size)));
  trilha_cli_table_add(&rows->table, (trilha_text){path.data, path.size});
  return path.failed;
}

static int run_list(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const headings[] = {"month", "state", "first", "last", "events", "size", "file"};
  trilha *handle = NULL;
  trilha_error error = {0};
  trilha_cli_rows rows;
  (void)args;
  int code = trilha_cli_open(cli, &handle);
  if (code != TRILHA_EXIT_OK) return code;
  trilha_cli_rows_begin(&rows, cli, headings, sizeof headings / sizeof *headings);
  for (size_t number = 2; number <= 5; number++) rows.table.right[number] = true;
  trilha_status status = trilha_archive_list(handle, list_part, &rows, &error);
  trilha_cli_rows_end(&rows, status, (trilha_cli_words){SAY_EMPTY});
  trilha_close(handle);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

/* clang-format off */
#define YES  {"yes", 'y', TRILHA_CLI_FLAG, false, 0, NULL, {"do it; without this option only show what would be moved", "executar; sem esta opção, só mostrar o que seria movido"}}
#define FROM {"from", 0, TRILHA_CLI_FOLDER, false, 0, "LOCATION", \
              {"where to look for a file that cannot be read from its recorded location; default: archive.to", \
               "onde procurar um arquivo que não pode ser lido do local registrado; padrão: archive.to"}}

static const trilha_cli_option run_options[] = {
    {"to", 0, TRILHA_CLI_FOLDER, false, 0, "LOCATION",
     {"a folder or s3://BUCKET/PREFIX; default: archive.to in trilha.yaml", "uma pasta ou s3://BUCKET/PREFIXO; padrão: archive.to no trilha.yaml"}},
    {"before", 0, TRILHA_CLI_TEXT, false, 0, "TIME",
     {"only events stored before this; default: the start of this month (UTC), less archive.keep_months",
      "só eventos gravados antes disto; padrão: o início deste mês (UTC), menos archive.keep_months"}},
    {"ids", 0, TRILHA_CLI_TEXT, false, 0, "AGE",
     {"leave the ids of archived events older than this to their files; at least 7d; default: archive.ids_days, or never",
      "deixar só nos arquivos os ids dos eventos arquivados mais antigos que isto; ao menos 7d; padrão: archive.ids_days, ou nunca"}},
    YES,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_archive_run =
  {.noun = "archive",
   .name = "run",
   .summary = {"move closed months to Parquet files in a folder or bucket", "mover meses fechados para arquivos Parquet em pasta ou bucket"},
   .explains = {"Rows leave the database only after their file was read back and compared. Replays, consumers and queries still find every event. "
                "It is safe to interrupt and to repeat. On PostgreSQL it needs the owner of the log. A bucket's endpoint and credentials come from "
                "archive.s3 in trilha.yaml.",
                "As linhas só saem do banco depois que seu arquivo foi relido e comparado. Replays, consumidores e consultas continuam achando todo "
                "evento. Pode ser interrompido e repetido. No PostgreSQL exige o dono do log. Endpoint e credenciais de um bucket vêm de "
                "archive.s3 no trilha.yaml."},
   .manual = "The newest event always stays. A log's first run creates the archive. Later runs refuse any other "
             "location, and a copy of the database. With --json, the archive commands print one object for each part.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = run_options,
   .examples = {{"trilha archive run --to archive", {"show what would be moved", "mostrar o que seria movido"}},
                {"trilha archive run --to archive --before 2026-01-01 --yes", {"move everything stored before 2026", "mover tudo o que foi gravado antes de 2026"}}},
   .run = run_run};

static const trilha_cli_option no_options[] = {TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_archive_list =
  {.noun = "archive",
   .name = "list",
   .summary = {"list the archive's files", "listar os arquivos do arquivamento"},
   .explains = {"Shows the catalogue in the database and reads no file. A part is planned, then verified (its rows are being removed), then archived.",
                "Mostra o catálogo do banco e não lê arquivo algum. Uma parte é planned, depois verified (suas linhas estão sendo removidas), depois archived."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = no_options,
   .examples = {{"trilha archive list --json", {"with ranges and checksums", "com intervalos e somas de verificação"}}},
   .run = run_list};

static const trilha_cli_option verify_options[] = {
    {"month", 0, TRILHA_CLI_TEXT, false, 0, "YYYY-MM", {"only this month", "só este mês"}},
    {"quick", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"read only each file's footer", "ler só o rodapé de cada arquivo"}},
    {"from", 0, TRILHA_CLI_FOLDER, false, 0, "LOCATION", {"check the copy at this location alone", "conferir só a cópia deste local"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_archive_verify =
  {.noun = "archive",
   .name = "verify",
   .summary = {"read every archive file and check it", "ler e conferir cada arquivo do arquivamento"},
   .explains = {"Compares each file and its manifest with the SHA-256, counts and ranges in the catalogue, and decodes every event. It goes on after a "
                "problem, names each bad file, and then fails.",
                "Compara cada arquivo e seu manifesto com o SHA-256, as contagens e os intervalos do catálogo, e decodifica cada evento. Continua após um "
                "problema, indica cada arquivo ruim e então falha."},
   .manual = "The exit status is 1 if a file is missing or damaged, and 4 if the archive or the store is unavailable.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = verify_options,
   .examples = {{"trilha archive verify", {"all files", "todos os arquivos"}}},
   .run = run_verify};

static const trilha_cli_option restore_options[] = {
    {"month", 0, TRILHA_CLI_TEXT, false, 0, "YYYY-MM", {"this month and all later ones", "este mês e todos os seguintes"}},
    {"all", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"the whole archive", "todo o arquivamento"}},
    FROM,
    YES,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_archive_restore =
  {.noun = "archive",
   .name = "restore",
   .summary = {"move archived events back into the database", "trazer eventos arquivados de volta ao banco"},
   .explains = {"Only plain SQL needs this: Trilha itself reads the archive. Events keep their sequence numbers. No file is deleted, because older backups "
                "refer to them. Raise archive.keep_months first, or 'trilha serve' archives the events again.",
                "Só o SQL direto precisa disto: a Trilha lê o arquivamento por si. Os eventos mantêm seus números de sequência. Nenhum arquivo é apagado, "
                "pois backups antigos se referem a eles. Aumente antes archive.keep_months, ou 'trilha serve' arquiva os eventos de novo."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = restore_options,
   .examples = {{"trilha archive restore --month 2026-06 --yes", {"June 2026 and later", "junho de 2026 em diante"}}},
   .run = run_restore};

static const trilha_cli_option adopt_options[] = {
    {"to", 0, TRILHA_CLI_FOLDER, false, 0, "LOCATION",
     {"a folder or s3://BUCKET/PREFIX; default: archive.to, or the recorded location", "uma pasta ou s3://BUCKET/PREFIXO; padrão: archive.to, ou o local registrado"}},
    {"take-over", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"this database has replaced the one that owns the archive", "este banco substituiu o que é dono do arquivamento"}},
    {"allow-missing", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"a file that is not there keeps its recorded location", "um arquivo que não está lá mantém seu local registrado"}},
    {"yes", 'y', TRILHA_CLI_FLAG, false, 0, NULL, {"do it; without this option only verify", "executar; sem esta opção, só conferir"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_archive_adopt =
  {.noun = "archive",
   .name = "adopt",
   .summary = {"make a location this database's archive", "tornar um local o arquivamento deste banco"},
   .explains = {"Creates an archive, or verifies a copy of it alone and records the move; the old location can then be deleted. It also writes lost "
                "manifests again. After a restore, a dump and reload or pg_upgrade, add --take-over. Never do that on a copy for tests.",
                "Cria um arquivamento, ou confere só a cópia dele e registra a mudança; o local antigo pode então ser apagado. Também regrava "
                "manifestos perdidos. Após restauração, dump e recarga ou pg_upgrade, acrescente --take-over. Nunca o faça numa cópia de testes."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = adopt_options,
   .examples = {{"trilha archive adopt --to archive --yes", {"after copying the files there", "depois de copiar os arquivos para lá"}}},
   .run = run_adopt};

static const trilha_cli_option recover_options[] = {
    {"from", 0, TRILHA_CLI_FOLDER, false, 0, "LOCATION",
     {"the archive; default: archive.to, or the recorded location", "o arquivamento; padrão: archive.to, ou o local registrado"}},
    YES,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_archive_recover =
  {.noun = "archive",
   .name = "recover",
   .summary = {"take back archived events that a restored backup lacks", "recuperar eventos arquivados que faltam num backup restaurado"},
   .explains = {"Reads the files that the catalogue lacks, and adds their events to the log unless it has their ids. Before anything new is published, "
                "they keep their sequence numbers; later they are appended with new ones. It is safe to interrupt and to repeat.",
                "Lê os arquivos que faltam no catálogo e inclui seus eventos no log, salvo se ele já tem seus ids. Antes de qualquer nova publicação, "
                "eles mantêm seus números de sequência; depois são acrescentados com novos. Pode ser interrompido e repetido."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = recover_options,
   .examples = {{"trilha archive recover --from archive", {"list the newer files", "listar os arquivos mais novos"}}},
   .run = run_recover};
/* clang-format on */
