/* cli/outbox/service: what workers may dispatch, and in whose name: granting, revoking, and how the grants stand. */
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"

static void print_change(trilha_cli_operation *o) {
  const trilha_arguments *in = &o->call.in;
  if (!trilha_cli_result(o, "changed"))
    trilha_cli_tell(o->cli, SAY_SERVICE_UNCHANGED);
  else if (strcmp(o->cli->verb->name, "grant") == 0)
    trilha_cli_tell(o->cli, SAY_SERVICE_GRANTED, in->credential.data, in->operation.data);
  else
    trilha_cli_tell(o->cli, SAY_SERVICE_REVOKED, in->credential.data, in->operation.data);
  trilha_cli_puts(&o->cli->out, "\n");
}

static int trilha_cli_run_service_grant(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_change, .operand = "credential"}, args, "grantService");
}

static int trilha_cli_run_service_revoke(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_change, .operand = "credential"}, args, "revokeService");
}

static int trilha_cli_run_service_list(trilha_cli *cli, const trilha_cli_args *args) {
  static const trilha_cli_column columns[] = {{"CREDENTIAL", "credential"},
                                              {"DESTINATION", "destination"},
                                              {"TENANT", "tenant_id"},
                                              {"COMPANY", "company_id", .spare = true},
                                              {"OPERATION", "operation"},
                                              {"STATUS", "status"},
                                              {"SINCE", "at"},
                                              {"BY", "user"},
                                              {"REASON", "reason", .spare = true},
                                              {0}};
  return trilha_cli_list(&(trilha_cli_operation){cli}, args, "listServiceGrants", columns,
                         (trilha_cli_words){SAY_NO_SERVICES});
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
   .explains = {"Revokes a grant, named as for 'service grant'. It applies to each worker's next message. After granting again, resume the dead letters with 'trilha retry --destination NAME --code SERVICE_FORBIDDEN'.",
                "Revoga uma concessão, identificada como em 'service grant'. Vale a partir da próxima "
                "mensagem de cada worker. Depois de conceder de novo, reenvie as dead letters com 'trilha "
                "retry --destination NOME --code SERVICE_FORBIDDEN'."},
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
