/* cli/outbox/service: what workers may dispatch, and in whose name: granting, revoking, and how the grants stand. */
#include "cli/core/messages.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"

static trilha_service_grant key_of(const trilha_cli_args *args) {
  return (trilha_service_grant){.credential = trilha_text_of(args->operands[0]),
                                .destination = trilha_cli_text(args, "destination"),
                                .tenant_id = trilha_cli_text(args, "tenant"),
                                .company_id = trilha_cli_text(args, "company"),
                                .operation = trilha_cli_text(args, "operation")};
}

static trilha_status set(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, bool grant,
                         trilha_error *error) {
  char user[256];
  bool changed = false;
  const trilha_service_grant key = key_of(args);
  const trilha_text who = trilha_cli_user(user, sizeof user), why = trilha_cli_text(args, "reason");
  const char *credential = args->operands[0], *operation = trilha_cli_value(args, "operation");
  trilha_status status = grant ? trilha_outbox_service_grant(outbox, &key, who, why, &changed, error)
                               : trilha_outbox_service_revoke(outbox, &key, who, why, &changed, error);
  if (status != TRILHA_OK) return status;
  if (!changed)
    trilha_cli_tell(cli, SAY_SERVICE_UNCHANGED);
  else if (grant)
    trilha_cli_tell(cli, SAY_SERVICE_GRANTED, credential, operation);
  else
    trilha_cli_tell(cli, SAY_SERVICE_REVOKED, credential, operation);
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_OK;
}

static trilha_status grant(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  return set(cli, args, outbox, true, error);
}

static trilha_status revoke(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  return set(cli, args, outbox, false, error);
}

static int run_change(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_outbox_work work) {
  static const char *const needed[] = {"destination", "tenant", "operation", "reason"};
  for (size_t i = 0; i < sizeof needed / sizeof needed[0]; i++)
    if (trilha_cli_text(args, needed[i]).size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, needed[i]);
  return trilha_cli_with_outbox(cli, args, work);
}

static int trilha_cli_run_service_grant(trilha_cli *cli, const trilha_cli_args *args) {
  return run_change(cli, args, grant);
}

static int trilha_cli_run_service_revoke(trilha_cli *cli, const trilha_cli_args *args) {
  return run_change(cli, args, revoke);
}

/* --- list -------------------------------------------------------------------------------------------------------- */

static trilha_status put_standing(void *user, const trilha_service_standing *s) {
  static const char *const members[] = {"credential", "destination", "tenant_id", "company_id", "operation",
                                        "status",     "at",          "user",      "reason"};
  enum { COUNT = sizeof members / sizeof members[0] };
  const trilha_text cells[COUNT] = {s->grant.credential,
                                    s->grant.destination,
                                    s->grant.tenant_id,
                                    s->grant.company_id,
                                    s->grant.operation,
                                    s->granted ? TRILHA_TEXT("granted") : TRILHA_TEXT("revoked"),
                                    s->at,
                                    s->user,
                                    s->reason};
  trilha_cli_rows_put(user, members, cells, COUNT);
  return TRILHA_OK;
}

static trilha_status list(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"CREDENTIAL", "DESTINATION", "TENANT", "COMPANY", "OPERATION",
                                         "STATUS",     "SINCE",       "BY",     "REASON"};
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, sizeof headings / sizeof headings[0]);
  r.table.spare[3] = r.table.spare[8] = true;
  trilha_status status = trilha_outbox_service_grants(outbox, put_standing, &r, error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){SAY_NO_SERVICES});
  return status;
}

static int trilha_cli_run_service_list(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, list);
}

/* clang-format off */
static const trilha_cli_option service_options[] = {
    SCHEMA, DESTINATION("to which destination (required)", "para qual destino (obrigatório)"),
    {"tenant", 't', TRILHA_CLI_TEXT, false, 0, "TENANT", {"of which tenant (required)", "de qual tenant (obrigatório)"}},
    {"company", 0, TRILHA_CLI_TEXT, false, 0, "COMPANY",
     {"of which company; default: messages that name none", "de qual empresa; padrão: mensagens que não nomeiam nenhuma"}},
    {"operation", 0, TRILHA_CLI_TEXT, false, 0, "TYPE", {"the message type that is dispatched (required)", "o tipo de mensagem despachado (obrigatório)"}},
    REASON, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_service_grant =
  {.noun = "service",
   .name = "grant",
   .summary = {"allow a service credential to dispatch a message type", "permitir que uma credencial de serviço despache um tipo de mensagem"},
   .explains = {"Allows CREDENTIAL to dispatch one message type of one tenant and company to one destination. There are no wildcards. The first grant turns enforcement on permanently: a message without a grant then becomes a dead letter (SERVICE_FORBIDDEN). On PostgreSQL a credential is a database role that the worker's login is a member of, and only the outbox's owner may grant. On SQLite it is the name passed to 'worker run --service'. For database privileges, see 'outbox grant'.",
                "Permite que CREDENTIAL despache um tipo de mensagem de um tenant e empresa para um destino. "
                "Não há curingas. A primeira concessão ativa o controle em definitivo: daí em diante, uma "
                "mensagem sem concessão vira dead letter (SERVICE_FORBIDDEN). No PostgreSQL, a credencial é "
                "um papel do banco do qual o login do worker é membro, e só o dono do outbox pode conceder. "
                "No SQLite, é o nome passado a 'worker run --service'. Para privilégios no banco, veja "
                "'outbox grant'."},
   .operands = "CREDENTIAL",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = service_options,
   .examples = {{"trilha service grant billing_relay --schema billing --destination erp --tenant acme --operation invoice.issued --reason 'contract 7'",
                 {"one type of one tenant", "um tipo de um tenant"}}},
   .run = trilha_cli_run_service_grant};

const trilha_cli_verb trilha_cli_verb_service_revoke =
  {.noun = "service",
   .name = "revoke",
   .summary = {"revoke a service grant", "revogar uma concessão de serviço"},
   .explains = {"Revokes a grant, named as for 'service grant'. It applies to each worker's next message. After granting again, resume the dead letters with 'outbox retry --code SERVICE_FORBIDDEN'.",
                "Revoga uma concessão, identificada como em 'service grant'. Vale a partir da próxima "
                "mensagem de cada worker. Depois de conceder de novo, reenvie as dead letters com 'outbox "
                "retry --code SERVICE_FORBIDDEN'."},
   .operands = "CREDENTIAL",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = service_options,
   .examples = {{"trilha service revoke billing_relay --schema billing --destination erp --tenant acme --operation invoice.issued --reason 'contract ended'",
                 {"from the next message on", "a partir da próxima mensagem"}}},
   .run = trilha_cli_run_service_revoke};

static const trilha_cli_option outbox_schema_options[] = {SCHEMA, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_service_list =
  {.noun = "service",
   .name = "list",
   .summary = {"list service grants", "listar as concessões de serviço"},
   .explains = {"Lists every grant with its state and its last change. While there is none, workers need no credential.",
                "Lista cada concessão com seu estado e sua última alteração. Enquanto não houver nenhuma, os "
                "workers não precisam de credencial."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_schema_options,
   .examples = {{"trilha service list --schema billing", {"with who and why", "com quem e por quê"}}},
   .run = trilha_cli_run_service_list};
/* clang-format on */
