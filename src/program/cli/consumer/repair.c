/* cli/consumer/repair: `trilha consumers repair`: repositions cursors that were lost or do not fit the log. */
#include "base/error.h"
#include "cli/consumer/delivery_messages.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "trilha/delivery.h"

typedef struct request {
  trilha_text colonia, tipo, reason;
  bool has_after, to_end, dry_run;
  int64_t after;
} request;

static int take_request(trilha_cli *cli, const trilha_cli_args *args, request *r) {
  const char *after = trilha_cli_value(args, "after");
  *r = (request){.colonia = trilha_cli_text(args, "colony"),
                 .tipo = trilha_cli_text(args, "type"),
                 .reason = trilha_cli_text(args, "reason"),
                 .has_after = after != NULL,
                 .to_end = after != NULL && strcmp(after, "end") == 0,
                 .dry_run = trilha_cli_has(args, "dry-run")};
  if (r->colonia.data == NULL) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "colony");
  if (r->reason.size == 0 && !r->dry_run) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  if (after == NULL || r->to_end || strcmp(after, "start") == 0) return TRILHA_EXIT_OK;
  if (trilha_cli_whole_number(after, &r->after) && r->after >= 0) return TRILHA_EXIT_OK;
  return trilha_cli_usage(cli, SAY_AFTER_INVALID, after);
}

static void render(trilha_buffer *out, const trilha_consumer_state *state, int64_t after, bool dry_run) {
  trilha_json_put_string(out, "colonia", state->colonia);
  trilha_json_put_string(out, "tipo", state->tipo);
  trilha_json_put_string(out, "state", state->state);
  trilha_json_put_sequence(out, "previous_sequence", state->last_sequence);
  trilha_json_put_sequence(out, "last_sequence", after);
  trilha_json_put_bool(out, "dry_run", dry_run);
}

static void print_move(trilha_cli *cli, const trilha_consumer_state *state, int64_t after, bool dry_run) {
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, render, state, after, dry_run);
    return;
  }
  trilha_cli_put_safe(&cli->out, trilha_text_of(state->tipo));
  if (dry_run)
    trilha_cli_tell(cli, SAY_CURSOR_WOULD_MOVE, (long long)state->last_sequence, (long long)after);
  else
    trilha_cli_tell(cli, SAY_CURSOR_MOVED, (long long)state->last_sequence, (long long)after);
  trilha_cli_puts(&cli->out, "\n");
}

static trilha_status repair(trilha_cli *cli, trilha *handle, const request *r, const trilha_consumer_states *states,
                            trilha_error *error) {
  size_t matched = 0, moved = 0;
  for (size_t i = 0; i < states->count; i++) {
    const trilha_consumer_state *state = &states->items[i];
    if (state->is_subscription || (r->tipo.data != NULL && !trilha_text_is(r->tipo, state->tipo))) continue;
    matched++;
    if (!state->needs_repair && !(r->tipo.data != NULL && r->has_after)) continue;
    const int64_t after = r->has_after ? r->after : state->resume_after;
    trilha_status status = r->dry_run ? TRILHA_OK
                                      : trilha_consumer_set_cursor(handle, r->colonia, trilha_text_of(state->tipo),
                                                                   after, (trilha_text){0}, r->reason, error);
    if (status != TRILHA_OK) return status;
    print_move(cli, state, after, r->dry_run);
    moved++;
  }
  if (matched == 0)
    return trilha_error_set(error, TRILHA_NOT_FOUND, "CURSOR_NOT_FOUND",
                            "there is no such cursor; 'trilha consumers list' shows colonies and types");
  if (moved == 0) trilha_cli_say(cli, SAY_CURSORS_FIT);
  return TRILHA_OK;
}

static int run_repair(trilha_cli *cli, const trilha_cli_args *args) {
  request r;
  trilha *handle = NULL;
  trilha_consumer_states *states = NULL;
  trilha_error error = {0};
  int exit_status = take_request(cli, args, &r);
  if (exit_status == TRILHA_EXIT_OK) exit_status = trilha_cli_open(cli, &handle);
  if (exit_status != TRILHA_EXIT_OK) return exit_status;
  trilha_status status = r.to_end ? trilha_last_sequence(handle, &r.after, &error) : TRILHA_OK;
  if (status == TRILHA_OK) status = trilha_consumers_list(handle, r.colonia, &states, &error);
  if (status == TRILHA_OK) status = repair(cli, handle, &r, states, &error);
  trilha_consumer_states_free(states);
  trilha_close(handle);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

/* clang-format off */
static const trilha_cli_option repair_options[] = {
    {"colony", 'c', TRILHA_CLI_TEXT, false, 0, "COLONY",
     {"the colony whose cursors to repair (required)", "a colônia cujos cursores reparar (obrigatório)"}},
    {"reason", 0, TRILHA_CLI_TEXT, false, 0, "TEXT",
     {"the reason, for the audit trail (required)", "o motivo, para a trilha de auditoria (obrigatório)"}},
    {"type", 't', TRILHA_CLI_TEXT, false, 0, "TYPE", {"only this type's cursor", "só o cursor deste tipo"}},
    {"after", 'a', TRILHA_CLI_TEXT, false, 0, "SEQUENCE|start|end",
     {"resume after this event; default: the newest that the consumer can have seen",
      "retomar após este evento; padrão: o mais novo que o consumidor pode ter visto"}},
    {"dry-run", 'n', TRILHA_CLI_FLAG, false, 0, NULL,
     {"show what would change", "mostrar o que mudaria"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_consumers_repair =
  {.noun = "consumers",
   .name = "repair",
   .summary = {"reposition cursors that do not fit the log", "reposicionar cursores que não batem com o log"},
   .explains = {"Moves each cursor of the colony that was lost, is ahead of the log or has diverged from it to the "
                "newest event that its consumer can have seen. With both --type and --after it moves that cursor "
                "even if nothing is wrong with it. Every move is audited. A running consumer continues from the "
                "new position.",
                "Move cada cursor da colônia que foi perdido, está à frente do log ou divergiu dele para o "
                "evento mais novo que o seu consumidor pode ter visto. Com --type e --after juntos, move "
                "esse cursor mesmo que nada esteja errado com ele. Cada mudança é auditada. Um consumidor em "
                "execução continua da nova posição."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = repair_options,
   .examples = {{"trilha consumers repair --colony D-4 --reason 'the log was restored'",
                 {"after a restore", "após uma restauração"}},
                {"trilha consumers repair --colony D-4 --type demanda.recebida --after start --reason rebuild",
                 {"consume one type again", "consumir um tipo de novo"}}},
   .run = run_repair};
/* clang-format on */
