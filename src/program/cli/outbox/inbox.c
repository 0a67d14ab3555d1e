/* cli/outbox/inbox: what consumers accepted, and what came again. */
#include "cli/core/record.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "view/outbox.h"

static trilha_inbox_filter filter_of(const trilha_cli_args *args) {
  return (trilha_inbox_filter){.tenant_id = trilha_cli_text(args, "tenant"),
                               .consumer = trilha_cli_text(args, "consumer"),
                               .message_id = trilha_cli_text(args, "message"),
                               .limit = trilha_cli_number(args, "limit", 0),
                               .after = trilha_cli_text(args, "after")};
}

static trilha_status put_entry(void *user, const trilha_inbox_entry *e) {
  trilha_cli_rows *r = user;
  r->count++;
  if (r->cli->json) {
    TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_inbox_entry, e);
    return TRILHA_OK;
  }
  trilha_cli_table_add(&r->table, e->tenant_id);
  trilha_cli_table_add(&r->table, e->consumer);
  trilha_cli_table_add(&r->table, e->message_id);
  trilha_cli_table_add(&r->table, e->accepted_at);
  trilha_cli_table_add_number(&r->table, e->duplicates);
  trilha_cli_table_add_number(&r->table, e->conflicts);
  return TRILHA_OK;
}

static trilha_status list(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"TENANT", "CONSUMER", "MESSAGE_ID", "ACCEPTED", "DUPLICATES", "CONFLICTS"};
  const trilha_inbox_filter filter = filter_of(args);
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, sizeof headings / sizeof headings[0]);
  r.table.firm[2] = r.table.right[4] = r.table.right[5] = true;
  trilha_status status = trilha_inbox_list(outbox, &filter, put_entry, &r, error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){SAY_NO_INBOX});
  return status;
}

static int trilha_cli_run_inbox_list(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, list);
}

#define SAY_NOTHING_ACCEPTED                                                                                           \
  "ACCEPTED_SHA256 is '-': a new message reused an aggregate sequence, or the accepted message was purged. Sequences " \
  "are reused after the producer's database is restored: run `trilha restore begin --store URL` there",                \
      "ACCEPTED_SHA256 é '-': uma mensagem nova reusou uma sequência do agregado, ou a mensagem aceita foi "         \
      "expurgada. "                                                                                                    \
      "Sequências são reusadas depois que o banco do produtor é restaurado: execute `trilha restore begin --store " \
      "URL` lá"

typedef struct conflict_rows {
  trilha_cli_rows rows;
  bool any_without_accepted;
} conflict_rows;

static trilha_status put_conflict(void *user, const trilha_inbox_conflict *c) {
  conflict_rows *all = user;
  trilha_cli_rows *r = &all->rows;
  if (c->accepted_sha256.size == 0) all->any_without_accepted = true;
  r->count++;
  if (!r->cli->json) {
    const trilha_text cells[] = {c->received_at, c->tenant_id,       c->consumer,
                                 c->message_id,  c->accepted_sha256, c->received_sha256};
    for (size_t i = 0; i < sizeof cells / sizeof cells[0]; i++) trilha_cli_table_add(&r->table, cells[i]);
    return TRILHA_OK;
  }
  TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_inbox_conflict, c);
  return TRILHA_OK;
}

static trilha_status conflicts(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                               trilha_error *error) {
  static const char *const headings[] = {"RECEIVED",   "TENANT",          "CONSUMER",
                                         "MESSAGE_ID", "ACCEPTED_SHA256", "RECEIVED_SHA256"};
  const trilha_inbox_filter filter = filter_of(args);
  conflict_rows all = {0};
  trilha_cli_rows_begin(&all.rows, cli, headings, sizeof headings / sizeof headings[0]);
  all.rows.table.firm[3] = true;
  trilha_status status = trilha_inbox_conflicts(outbox, &filter, put_conflict, &all, error);
  trilha_cli_rows_end(&all.rows, status, (trilha_cli_words){SAY_NO_CONFLICTS});
  if (status == TRILHA_OK && !cli->json && all.any_without_accepted) trilha_cli_hint(cli, SAY_NOTHING_ACCEPTED);
  return status;
}

static int trilha_cli_run_inbox_conflicts(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, conflicts);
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
