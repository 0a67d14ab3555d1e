/* cli/outbox/inbox: what consumers accepted, and what came again. */
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"

static int trilha_cli_run_inbox_list(trilha_cli *cli, const trilha_cli_args *args) {
  static const trilha_cli_column columns[] = {{"TENANT", "tenant_id"},
                                              {"CONSUMER", "consumer"},
                                              {"MESSAGE_ID", "message_id", .firm = true},
                                              {"ACCEPTED", "accepted_at"},
                                              {"DUPLICATES", "duplicates", .right = true},
                                              {"CONFLICTS", "conflicts", .right = true},
                                              {0}};
  return trilha_cli_list(&(trilha_cli_operation){cli}, args, "listInbox", columns, (trilha_cli_words){SAY_NO_INBOX});
}

#define SAY_NOTHING_ACCEPTED                                                                                           \
  "ACCEPTED_SHA256 is '-': a new message reused an aggregate sequence, or the accepted message was purged. Sequences " \
  "are reused after the producer's database is restored: run `trilha restore begin --store URL` there",                \
      "ACCEPTED_SHA256 é '-': uma mensagem nova reusou uma sequência do agregado, ou a mensagem aceita foi "         \
      "expurgada. "                                                                                                    \
      "Sequências são reusadas depois que o banco do produtor é restaurado: execute `trilha restore begin --store " \
      "URL` lá"

static void note_conflict(trilha_cli_operation *o, const void *record) {
  *(bool *)o->context |= ((const trilha_inbox_conflict *)record)->accepted_sha256.size == 0;
}

static void hint_at_restore(trilha_cli_operation *o) {
  if (*(bool *)o->context) trilha_cli_hint(o->cli, SAY_NOTHING_ACCEPTED);
}

static int trilha_cli_run_inbox_conflicts(trilha_cli *cli, const trilha_cli_args *args) {
  static const trilha_cli_column columns[] = {{"RECEIVED", "received_at"},
                                              {"TENANT", "tenant_id"},
                                              {"CONSUMER", "consumer"},
                                              {"MESSAGE_ID", "message_id", .firm = true},
                                              {"ACCEPTED_SHA256", "accepted_sha256"},
                                              {"RECEIVED_SHA256", "received_sha256"},
                                              {0}};
  bool lacks_accepted = false;
  trilha_cli_operation o = {cli, hint_at_restore, note_conflict, .context = &lacks_accepted};
  return trilha_cli_list(&o, args, "listInboxConflicts", columns, (trilha_cli_words){SAY_NO_CONFLICTS});
}

/* clang-format off */
static const trilha_cli_option inbox_options[] = {
    SCHEMA,
    {"tenant", 't', TRILHA_CLI_TEXT, false, 0, "TENANT", {"only of this tenant", "só deste tenant"}},
    {"consumer", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {"only of this consumer", "só deste consumidor"}},
    {"message", 0, TRILHA_CLI_TEXT, false, 0, "MESSAGE-ID", {"only this message", "só esta mensagem"}},
    {"limit", 'l', TRILHA_CLI_NUMBER, false, 1, "N", {"maximum number of rows; default 100, at most 1000", "máximo de linhas; padrão 100, no máximo 1000"}},
    {"after", 0, TRILHA_CLI_TEXT, false, 0, "PLACE",
     {"next page: pass the `place` of the last row, shown by --json", "próxima página: informe o `place` da última linha, que --json mostra"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_inbox_list =
  {.noun = "inbox",
   .name = "list",
   .summary = {"list accepted messages and their duplicates", "listar as mensagens aceitas e suas duplicatas"},
   .explains = {"Lists accepted messages, newest first, with their payload's digest and their counts of duplicates (same content) and conflicts (different content). Of a stored result, only the size is shown.",
                "Lista as mensagens aceitas, da mais nova à mais antiga, com o hash do payload e as "
                "contagens de duplicatas (mesmo conteúdo) e conflitos (conteúdo diferente). De um resultado "
                "gravado, mostra só o tamanho."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = inbox_options,
   .examples = {{"trilha inbox list --schema billing --consumer stock", {"of one consumer", "de um consumidor"}}},
   .run = trilha_cli_run_inbox_list};

const trilha_cli_verb trilha_cli_verb_inbox_conflicts =
  {.noun = "inbox",
   .name = "conflicts",
   .summary = {"list messages that contradict an accepted one", "listar as mensagens que contradizem uma já aceita"},
   .explains = {"Lists messages that came again under a known id with different content, or under a known sequence with another id, newest first, with both digests. A conflict is recorded only if the receiver commits the transaction that found it.",
                "Lista as mensagens que voltaram com um id conhecido e conteúdo diferente, ou com uma sequência conhecida e outro id, da mais nova à "
                "mais antiga, com os dois hashes. Um conflito só é registrado se o receptor confirmar a "
                "transação que o encontrou."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = inbox_options,
   .examples = {{"trilha inbox conflicts --schema billing --json", {"for a program", "para um programa"}}},
   .run = trilha_cli_run_inbox_conflicts};
/* clang-format on */
