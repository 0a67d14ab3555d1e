/* cli/log/duties: `trilha grant`, `trilha revoke` and `trilha outbox revoke`. */
#include "cli/core/cli_internal.h"
#include "cli/core/messages.h"
#include "cli/outbox/outbox_options.h"
#include "trilha/setup.h"

#define SAY_DUTY_GRANTED   "%s has the duty %s", "%s tem a função %s"
#define SAY_DUTY_REVOKED   "revoked the duty %s from %s", "função %s revogada de %s"
#define SAY_EXTRA_REVOKED  "%s has only the privileges of its duties", "%s tem só os privilégios das suas funções"
#define SAY_DUTIES_REVOKED "revoked all duties from %s", "todas as funções revogadas de %s"

static int set_duty(trilha_cli *cli, const trilha_cli_args *args, const char *schema, bool revoke) {
  const trilha_options shared = trilha_cli_options(cli);
  const trilha_duty_options options = {.store_url = shared.store_url,
                                       .schema = schema,
                                       .role = args->operands[0],
                                       .duty = trilha_cli_value(args, "duty"),
                                       .diagnostics = &shared.diagnostics};
  trilha_error error = {0};
  if ((revoke ? trilha_revoke(&options, &error) : trilha_grant(&options, &error)) != TRILHA_OK)
    return trilha_cli_fail(cli, &error);
  if (!revoke)
    trilha_cli_tell(cli, SAY_DUTY_GRANTED, options.role, options.duty);
  else if (options.duty != NULL && strcmp(options.duty, "extra") == 0)
    trilha_cli_tell(cli, SAY_EXTRA_REVOKED, options.role);
  else if (options.duty != NULL)
    trilha_cli_tell(cli, SAY_DUTY_REVOKED, options.duty, options.role);
  else
    trilha_cli_tell(cli, SAY_DUTIES_REVOKED, options.role);
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_EXIT_OK;
}

static int run_grant(trilha_cli *cli, const trilha_cli_args *args) {
  if (!trilha_cli_has(args, "duty")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "duty");
  return set_duty(cli, args, NULL, false);
}

static int run_revoke(trilha_cli *cli, const trilha_cli_args *args) {
  return set_duty(cli, args, NULL, true);
}

static int run_outbox_revoke(trilha_cli *cli, const trilha_cli_args *args) {
  if (!trilha_cli_has(args, "schema")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "schema");
  cli->of_outbox = true;
  return set_duty(cli, args, trilha_cli_value(args, "schema"), true);
}

/* clang-format off */
static const trilha_cli_option grant_options[] = {
    {"duty", 0, TRILHA_CLI_TEXT, false, 0, "DUTY",
     {"writer, operator or reader (required)", "writer, operator ou reader (obrigatório)"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_grant =
  {.name = "grant",
   .summary = {"give a database role a duty in the log", "dar a um papel do banco uma função no log"},
   .explains = {"PostgreSQL: gives ROLE the privileges of one duty, in this database only. A writer publishes, registers "
                "types and consumes; an operator reads everything and reprocesses dead letters; a reader only reads. "
                "Run it as the owner of the log. It needs no CREATEROLE, and upgrades keep the duty.",
                "PostgreSQL: dá a ROLE os privilégios de uma função, só neste banco. Um writer publica, "
                "registra tipos e consome; um operator lê tudo e reprocessa dead letters; um reader só lê. "
                "Rode como o dono do log. Não exige CREATEROLE, e as atualizações mantêm a função."},
   .operands = "ROLE",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = grant_options,
   .examples = {{"trilha grant shop --duty writer --store postgresql://owner@localhost/app",
                 {"let the login shop publish", "deixar o login shop publicar"}}},
   .run = run_grant};

static const trilha_cli_option revoke_options[] = {
    {"duty", 0, TRILHA_CLI_TEXT, false, 0, "DUTY",
     {"writer, operator or reader; extra for only its hand-made grants; default: all",
      "writer, operator ou reader; extra para só os privilégios dados à mão; padrão: todas"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_revoke =
  {.name = "revoke",
   .summary = {"take a duty in the log from a database role", "tirar de um papel do banco uma função no log"},
   .explains = {"PostgreSQL: ROLE keeps only the privileges of its other duties in this database. An installation from "
                "before 0.8.0 also grants to the cluster-wide roles trilha_writer, trilha_operator and trilha_reader. "
                "Revoke those, and their members lose their access here.",
                "PostgreSQL: ROLE fica só com os privilégios das suas outras funções neste banco. Uma instalação anterior "
                "à 0.8.0 também dá funções aos papéis do cluster trilha_writer, trilha_operator e trilha_reader. "
                "Revogue-os, e seus membros perdem o acesso aqui."},
   .operands = "ROLE",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = revoke_options,
   .examples = {{"trilha revoke shop --duty writer --store postgresql://owner@localhost/app",
                 {"shop no longer publishes", "shop não publica mais"}},
                {"trilha revoke trilha_writer --store postgresql://owner@localhost/app",
                 {"close this database to the cluster-wide role", "fechar este banco ao papel do cluster"}}},
   .run = run_revoke};

static const trilha_cli_option outbox_revoke_options[] = {
    SCHEMA,
    {"duty", 0, TRILHA_CLI_TEXT, false, 0, "DUTY",
     {"producer, relay, consumer, operator or reader; extra for only its hand-made grants; default: all",
      "producer, relay, consumer, operator ou reader; extra para só os privilégios dados à mão; padrão: todas"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_revoke =
  {.noun = "outbox",
   .name = "revoke",
   .summary = {"take a duty from a database role", "tirar uma função de um papel do banco"},
   .explains = {"PostgreSQL: ROLE keeps only the privileges of its other duties in this outbox. Its privileges on the "
                "application's own objects stay.",
                "PostgreSQL: ROLE fica só com os privilégios das suas outras funções neste outbox. Seus privilégios "
                "sobre os objetos da própria aplicação ficam."},
   .operands = "ROLE",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = outbox_revoke_options,
   .examples = {{"trilha outbox revoke billing_app --store postgresql://owner@localhost/app --schema billing --duty producer",
                 {"billing_app no longer enqueues", "billing_app não enfileira mais"}}},
   .run = run_outbox_revoke};
/* clang-format on */
