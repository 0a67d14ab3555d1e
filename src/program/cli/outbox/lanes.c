/* cli/outbox/lanes: `trilha outbox lanes`. */
#include "cli/core/advice.h"
#include "cli/core/messages.h"
#include "cli/outbox/causes.h"
#include "cli/outbox/lanes_table.h"
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/outbox/waits.h"

/* The rows of a list of lanes, and where it ends. */
typedef struct lane_rows {
  trilha_cli_rows rows;
  trilha_cli_table *narrow; /* NULL: the rows have all columns */
  int64_t last;
  trilha_cli_waits waits;
} lane_rows;

static void add_lane(trilha_cli_operation *o, const void *record) {
  const trilha_outbox_lane *lane = record;
  lane_rows *l = o->context;
  trilha_cli_rows *r = &l->rows;
  r->count++;
  l->last = lane->place;
  trilha_cli_waits_note(&l->waits, lane->wait_reason, lane->held);
  if (l->narrow != NULL) {
    trilha_cli_lanes_table_add(r->cli, l->narrow, lane);
    return;
  }
  trilha_cli_table_add(&r->table, lane->status);
  trilha_cli_table_add(&r->table, lane->destination);
  trilha_cli_table_add(&r->table, lane->tenant_id);
  trilha_cli_table_add(&r->table, lane->aggregate_type);
  trilha_cli_table_add(&r->table, lane->aggregate_key);
  trilha_cli_table_add_number(&r->table, lane->head_sequence);
  trilha_cli_table_add_number(&r->table, lane->behind);
  trilha_cli_table_add_number(&r->table, lane->attempts);
  trilha_cli_table_add(&r->table, lane->message_id);
  trilha_cli_table_add(&r->table, lane->held);
  trilha_cli_table_add(&r->table, lane->error_code);
  TRILHA_BUFFER_SCOPED cause = {0};
  trilha_cause_describe(&cause, lane->cause);
  if (lane->cause != NULL) trilha_buffer_add_string(&cause, ": ");
  trilha_cli_add_error_of(&cause, lane->message_id, lane->error_text);
  trilha_cli_table_add(&r->table, cause.size == 0 ? lane->error_text : trilha_buffer_text(&cause));
}

static void print(trilha_cli_operation *o) {
  lane_rows *l = o->context;
  const int64_t limit = o->call.in.limit == 0 ? TRILHA_OPERATION_ROWS_DEFAULT : o->call.in.limit;
  if (l->narrow != NULL && l->rows.count > 0)
    trilha_cli_lanes_table_print(o->cli, o->call.outbox, l->narrow);
  else
    trilha_cli_rows_end(&l->rows, TRILHA_OK, (trilha_cli_words){SAY_NO_LANES});
  trilha_cli_waits_hint(o->cli, o->call.outbox, l->waits);
  if ((int64_t)l->rows.count >= limit || l->rows.count >= TRILHA_OUTBOX_LANES_MAX)
    trilha_cli_hint(o->cli, SAY_LANES_NEXT, (long long)(o->call.in.after.data != NULL ? l->last : 0));
}

static int trilha_cli_run_outbox_lanes(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const headings[] = {"STATUS", "DESTINATION", "TENANT",     "AGGREGATE", "KEY",  "HEAD",
                                         "BEHIND", "ATTEMPTS",    "MESSAGE_ID", "HELD",      "CODE", "ERROR"};
  if (trilha_cli_has(args, "by-cause")) return trilha_cli_list_outbox_causes(cli, args);
  trilha_cli_table narrow;
  trilha_cli_lanes_table_init(&narrow);
  lane_rows l = {.narrow = trilha_cli_has(args, "wide") ? NULL : &narrow};
  trilha_cli_rows_begin(&l.rows, cli, headings, sizeof headings / sizeof headings[0]);
  l.rows.table.right[5] = l.rows.table.right[6] = l.rows.table.right[7] = l.rows.table.firm[8] = true;
  const int code = trilha_cli_operate(&(trilha_cli_operation){cli, print, add_lane, .context = &l}, args, "listLanes");
  trilha_cli_table_done(&l.rows.table);
  trilha_cli_table_done(&narrow);
  return code;
}

/* clang-format off */
static const trilha_cli_option outbox_lanes_options[] = {
    SCHEMA,
    {"tenant", 't', TRILHA_CLI_TEXT, false, 0, "TENANT", {"only of this tenant", "só deste tenant"}},
    DESTINATION("only to this destination", "só para este destino"),
    {"status", 0, TRILHA_CLI_TEXT, false, 0, "STATUS",
     {"dead, held, ready, waiting, sending, pending or retrying, in any spelling that Trilha shows", "morta, retida, pronta, em-espera, enviando, pendente ou em-nova-tentativa, em qualquer grafia que a Trilha mostre"}},
    {"code", 0, TRILHA_CLI_TEXT, false, 0, "CODE",
     {"only lanes that failed or are held with this error code", "só faixas que falharam ou estão retidas com este código de erro"}},
    {"cause", 0, TRILHA_CLI_TEXT, false, 0, "ID", {"only lanes of this cause", "só faixas desta causa"}},
    WAIT_REASON("only lanes that wait for this reason, as --by-cause lists it", "só faixas que esperam por este motivo, como --by-cause o lista"),
    {"by-cause", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"one row for each cause: the exception's class and where it was thrown", "uma linha por causa: a classe da exceção e onde ela foi lançada"}},
    {"wide", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"one line for each lane, with all columns and whole ids", "uma linha por faixa, com todas as colunas e ids inteiros"}},
    {"after", 0, TRILHA_CLI_NUMBER, false, 0, "PLACE",
     {"paginate: pass 0, then the `place` of the last row, shown by --json", "paginar: informe 0 e depois o `place` da última linha, que --json mostra"}},
    {"limit", 'l', TRILHA_CLI_NUMBER, false, 1, "N", {"maximum number of rows; default 100, at most 1000", "máximo de linhas; padrão 100, no máximo 1000"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_lanes =
  {.noun = "outbox",
   .name = "lanes",
   .summary = {"list waiting lanes and their errors", "listar as faixas em espera e seus erros"},
   .explains = {"Lists the lanes that have undelivered messages: dead ones first, then failing ones. A lane's first message, its head, blocks the rest. A dead head stays until you use `trilha retry`, `outbox correct` or `outbox discard`. HELD gives the reason why a lane is paused, and the lines above the list say how to end each hold.",
                "Lista as faixas com mensagens não entregues: primeiro as bloqueadas por dead letter, depois "
                "as que estão falhando. A primeira mensagem de uma faixa (head) bloqueia as demais. Uma dead "
                "letter fica ali até você usar `trilha retry`, `outbox correct` ou `outbox discard`. RETIDAS dá o "
                "motivo de uma faixa estar retida, e as linhas acima da lista dizem como liberá-la."},
   .manual = "A lane is the queue of one aggregate's messages for one destination. A head is Pending, Dispatching, "
             "Failed (it waits for its next attempt) or DeadLettered. A finished message is Dispatched or Discarded. A "
             "held lane waits without using attempts. The messages behind a head are counted up to 1,000.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_lanes_options,
   .examples = {{"trilha outbox lanes --schema billing --status dead",
                 {"what needs an operator", "o que precisa de um operador"}}},
   .run = trilha_cli_run_outbox_lanes};
/* clang-format on */
