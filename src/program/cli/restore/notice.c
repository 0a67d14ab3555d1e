/* cli/restore/notice: reports a restore, begun or forgotten, from commands other than `trilha restore`. */
#include "cli/restore/notice.h"

#include "base/diagnostics.h"
#include "trilha/inspect.h"
#include "trilha/restore.h"

#define SAY_IDENTITY_CHANGED                                                                                        \
  "the database's identity changed (`trilha restore status`): after a restore or a failover that lost data, run "   \
  "`trilha restore begin --reason TEXT`; otherwise `trilha restore acknowledge --reason TEXT`",                     \
      "a identidade do banco mudou (`trilha restore status`): após uma restauração ou um failover com perda de " \
      "dados, execute `trilha restore begin --reason TEXT`; senão, `trilha restore acknowledge --reason TEXT`"

static trilha_restore_state read_state(trilha_outbox *outbox) {
  trilha_restore *restore = NULL;
  trilha_restore_state state = {0};
  trilha_error ignored = {0};
  trilha_status status = trilha_restore_of_outbox(outbox, &restore, &ignored);
  if (status == TRILHA_OK) status = trilha_restore_status(restore, &state, &ignored);
  trilha_restore_free(restore);
  return status == TRILHA_OK ? state : (trilha_restore_state){0};
}

void trilha_cli_hint_restore(trilha_cli *cli, trilha_outbox *outbox) {
  const trilha_restore_state state = read_state(outbox);
  if (state.in_progress)
    trilha_cli_hint(cli, SAY_HELD_RESTORE);
  else if (state.is_copy)
    trilha_cli_hint(cli, SAY_HELD_COPY);
  else if (state.identity_changed)
    trilha_cli_hint(cli, SAY_IDENTITY_CHANGED);
  trilha_outbox_holds holds = {0};
  if (state.in_progress || !state.identity_changed || trilha_inspect_holds(outbox, &holds, NULL) != TRILHA_OK) return;
  if (holds.awaits_ledger) trilha_cli_hint(cli, SAY_HELD_LEDGER);
}

bool trilha_cli_log_restore(const trilha_outbox_options *options, const char *source) {
  const trilha_outbox_options quiet = {.url = options->url, .schema = options->schema};
  trilha_outbox *outbox = NULL;
  trilha_error ignored = {0};
  if (trilha_outbox_open(&quiet, &outbox, &ignored) != TRILHA_OK) return false;
  const trilha_restore_state state = read_state(outbox);
  trilha_outbox_close(outbox);
  trilha_fields fields = {0};
  if (source != NULL) trilha_fields_string(&fields, "source", source);
  if (state.in_progress)
    trilha_emit(&options->diagnostics, TRILHA_WARNING, "relay.held_by_restore",
                "a restore is in progress; nothing is sent until `trilha restore finish`", &fields);
  else if (state.identity_changed)
    trilha_emit(&options->diagnostics, TRILHA_WARNING, "relay.database_changed",
                state.is_copy ? (trilha_cli_words){SAY_HELD_COPY}.en : (trilha_cli_words){SAY_IDENTITY_CHANGED}.en,
                &fields);
  return state.in_progress;
}
