/* cli/restore/jump: `trilha restore jump` and `announce`, which decide beforehand how sequence numbers jump. */
#include "base/moment.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/restore/parts.h"

/* clang-format off */
#define SAY_TO_CLOCK    "%s: sequence numbers jump to the time in microseconds\n", "%s: os números de sequência saltam para o horário em microssegundos\n"
#define SAY_BY_DISTANCE "%s: sequence numbers jump by %lld\n", "%s: os números de sequência saltam %lld\n"
#define SAY_ANNOUNCED   "%s: sequence numbers do not jump until %s; run `trilha restore acknowledge --reason TEXT` after the move, and before that time\n", \
                        "%s: os números de sequência não saltam até %s; execute `trilha restore acknowledge --reason TEXT` após a mudança, e antes desse horário\n"
#define SAY_PARTITIONED "a partitioned log ignores --by: its numbers grow by a billion each month, and need a bigint", \
                        "um log particionado ignora --by: seus números crescem um bilhão por mês, e exigem um bigint"
#define SAY_DURATION    "--for needs a duration, such as 30m or 2h", "--for exige uma duração, como 30m ou 2h"
/* clang-format on */

typedef struct request {
  trilha_status (*call)(trilha_restore *restore, int64_t value, trilha_text user, trilha_text reason,
                        trilha_error *error);
  int64_t value;
  trilha_text user, reason;
} request;

static void print_rule(trilha_cli *cli, const trilha_cli_part *part, const trilha_restore_jump *jump) {
  const bool announced = jump->announced_until[0] != '\0';
  if (cli->json) {
    TRILHA_BUFFER_SCOPED json = {0};
    trilha_json_put_string(&json, "part", part->log != NULL ? "log" : "outbox");
    trilha_json_put_string(&json, "schema", part->schema);
    trilha_json_put_optional(&json, "distance", jump->distance, 1);
    trilha_json_put_string(&json, "announced_until", announced ? jump->announced_until : NULL);
    trilha_cli_put_members(cli, &json);
    return;
  }
  if (jump->distance > 0)
    trilha_cli_tell(cli, SAY_BY_DISTANCE, part->name, (long long)jump->distance);
  else if (!announced)
    trilha_cli_tell(cli, SAY_TO_CLOCK, part->name);
  if (announced) trilha_cli_tell(cli, SAY_ANNOUNCED, part->name, jump->announced_until);
}

static trilha_status change_and_show(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  const request *r = user;
  trilha_restore_jump jump = {0};
  trilha_status status = r->call == NULL ? TRILHA_OK : r->call(part->restore, r->value, r->user, r->reason, error);
  if (status == TRILHA_OK) status = trilha_restore_get_jump(part->restore, &jump, error);
  if (status != TRILHA_OK) return status;
  if (r->call == trilha_restore_limit_jump && jump.distance != r->value) trilha_cli_say(cli, SAY_PARTITIONED);
  print_rule(cli, part, &jump);
  return TRILHA_OK;
}

/* Reading the rule fails on a part that is not upgraded. A dry run of begin needs the same owner as a change of the
 * rule, and with next_sequence does not read the clock. */
static trilha_status check(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  const request *r = user;
  const trilha_restore_options options = {.user = r->user, .reason = r->reason, .next_sequence = 1, .dry_run = true};
  trilha_restore_jump jump = {0};
  const trilha_status status = trilha_restore_get_jump(part->restore, &jump, error);
  return status == TRILHA_OK ? trilha_restore_begin(part->restore, &options, error) : status;
}

static int run(trilha_cli *cli, const trilha_cli_args *args, request r) {
  char user[256];
  r.user = trilha_cli_user(user, sizeof user);
  r.reason = trilha_cli_text(args, "reason");
  if (r.call != NULL && r.reason.size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  if (trilha_cli_has(args, "log-only") && trilha_cli_has(args, "schema"))
    return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "log-only", "schema");
  if (r.call == NULL) return trilha_cli_each_part(cli, args, change_and_show, &r);
  const int exit_status = trilha_cli_check_parts(cli, args, check, &r);
  if (exit_status != TRILHA_EXIT_OK) return exit_status;
  return trilha_cli_each_part_until_failure(cli, args, change_and_show, &r);
}

static int run_jump(trilha_cli *cli, const trilha_cli_args *args) {
  const bool by = trilha_cli_has(args, "by"), to_clock = trilha_cli_has(args, "to-clock");
  if (by && to_clock) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "by", "to-clock");
  return run(
      cli, args,
      (request){.call = by || to_clock ? trilha_restore_limit_jump : NULL, .value = trilha_cli_number(args, "by", 0)});
}

static int run_announce(trilha_cli *cli, const trilha_cli_args *args) {
  request r = {.call = trilha_restore_announce};
  if (!trilha_cli_has(args, "for") || !trilha_duration_parse(trilha_cli_text(args, "for"), &r.value))
    return trilha_cli_usage(cli, SAY_DURATION);
  return run(cli, args, r);
}

/* clang-format off */
static const trilha_cli_option jump_options[] = {
    {"by", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"jump N above the highest number; from 100000 to 1000000000", "saltar N acima do maior número; de 100000 a 1000000000"}},
    {"to-clock", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"jump to the time in microseconds, the default", "saltar para o horário em microssegundos, o padrão"}},
    ONE_OUTBOX,
    REASON,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_restore_jump =
  {.noun = "restore",
   .name = "jump",
   .summary = {"show or limit how far sequence numbers jump", "mostrar ou limitar o salto dos números de sequência"},
   .explains = {"After a failover, a switchover or a restore, sequence numbers jump beyond what a 32-bit column holds. On PostgreSQL, --by makes "
                "every later jump a fixed distance. Numbers are then reused if the lost writes had got further than that, or if one backup is "
                "restored twice. Without --by or --to-clock, it shows the rule in force.",
                "Após um failover, um switchover ou uma restauração, os números de sequência saltam além do que cabe em 32 bits. No PostgreSQL, --by "
                "fixa a distância dos próximos saltos. Números são então reutilizados se as escritas perdidas foram além dela, ou se um backup é "
                "restaurado duas vezes. Sem --by nem --to-clock, mostra a regra em vigor."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = jump_options,
   .examples = {{"trilha restore jump", {"the rule of the log and of every outbox", "a regra do log e de cada outbox"}},
                {"trilha restore jump --by 1000000 --reason 'integer column'", {"keep the numbers small", "manter os números pequenos"}}},
   .run = run_jump};

static const trilha_cli_option announce_options[] = {
    {"for", 0, TRILHA_CLI_TEXT, false, 0, "DURATION",
     {"how long, such as 2h; at most 7d; 0s withdraws the announcement", "por quanto tempo, como 2h; no máximo 7d; 0s retira o anúncio"}},
    ONE_OUTBOX,
    REASON,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_restore_announce =
  {.noun = "restore",
   .name = "announce",
   .summary = {"announce a move that will lose nothing", "anunciar uma mudança que nada perderá"},
   .explains = {"Run it before a PostgreSQL switchover, pg_upgrade, or a dump and reload. For the given time, sequence numbers continue without a "
                "jump. Run 'trilha restore acknowledge' after the move, within that time. A failover that loses writes in that time reuses their numbers.",
                "Execute antes de um switchover do PostgreSQL, pg_upgrade, ou dump e recarga. Pelo tempo dado, os números de sequência continuam sem "
                "salto. Execute 'trilha restore acknowledge' após a mudança, dentro desse tempo. Um failover que perca escritas nesse tempo reutiliza seus números."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = announce_options,
   .examples = {{"trilha restore announce --for 2h --reason 'planned switchover'", {"before the maintenance", "antes da manutenção"}}},
   .run = run_announce};
/* clang-format on */
