/* cli/retry/retry: `trilha retry`: runs a failed message, a dead letter or a set-aside Kafka record again. */
#include <stdio.h>
#include <stdlib.h>

#include "base/position_name.h"
#include "cli/core/language.h"
#include "cli/core/messages.h"
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/retry/targets.h"

typedef struct option_value {
  const char *name, *value; /* a NULL value leaves the option out */
} option_value;

/* Runs another subcommand. `values` ends with a NULL name, and `operand` may be NULL. */
static int delegate(trilha_cli *cli, const char *noun, const char *name, const char *operand,
                    const option_value *values) {
  enum { OPTIONS_MAX = 10 };
  const trilha_cli_verb *own = cli->verb, *other = trilha_cli_verb_find(noun, name);
  trilha_cli_given given[OPTIONS_MAX];
  trilha_cli_args args = {.given = given, .operands = &operand, .operand_count = operand != NULL};
  for (; values->name != NULL; values++)
    if (values->value != NULL)
      given[args.given_count++] =
          (trilha_cli_given){.option = trilha_cli_own_option(other, values->name), .value = values->value};
  cli->verb = other;
  const int code = other->run(cli, &args);
  cli->verb = own;
  return code;
}

/* Whether a selection of many is only counted. */
static bool only_counts(const trilha_cli *cli, const trilha_cli_args *args) {
  return cli->dry_run || !trilha_cli_has(args, "yes");
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

/* Without an id: the destination's dead heads. */
static int retry_messages(trilha_cli *cli, const trilha_cli_args *args, const trilha_cli_outbox_address *outbox,
                          const char *destination, const char *id) {
  const char *store_url = cli->store_url;
  cli->store_url = outbox->url;
  const int code = trilha_cli_retry_messages(cli, args, outbox->schema, destination, id);
  cli->store_url = store_url;
  return code;
}

static int retry_destination(trilha_cli_targets *t, const char *destination) {
  int code = trilha_cli_targets_list_outboxes(t);
  if (code != TRILHA_EXIT_OK) return code;
  if (t->outbox_count == 0) return trilha_cli_usage(t->cli, SAY_OPTION_MISSING, "schema");
  for (size_t i = 0; i < t->outbox_count; i++) {
    const trilha_cli_outbox_address *outbox = &t->outboxes[i];
    /* As in the outbox subcommands, no --schema means the outbox without a prefix: nothing else can name it. */
    if (t->outbox_count == 1 || (outbox->schema == NULL && !outbox->is_declared))
      return retry_messages(t->cli, t->args, outbox, destination, NULL);
  }
  const bool registered = t->cli->config_path != NULL && !trilha_cli_has(t->args, "store");
  return trilha_cli_usage(t->cli, "there are several outboxes; choose one with --%s",
                          "há vários outboxes; escolha um com --%s", registered ? "source" : "schema");
}

/* --- dead letters of the log -------------------------------------------------------------------------------------- */

static void print_dead_letters(trilha_cli_operation *o) {
  trilha_cli *cli = o->cli;
  const long long selected = trilha_cli_result(o, "selected");
  if (o->call.in.dry_run)
    trilha_cli_tell(cli, "dead letters that would be retried: %lld\n", "dead letters que seriam repetidas: %lld\n",
                    selected - trilha_cli_result(o, "unhandled"));
  else
    trilha_cli_tell(cli, "dead letters: %lld selected, %lld resolved, %lld failed again\n",
                    "dead letters: %lld selecionadas, %lld resolvidas, %lld falharam de novo\n", selected,
                    trilha_cli_result(o, "succeeded"), trilha_cli_result(o, "failed"));
}

/* Says what is left to do, and returns the exit status. */
static int advise_on_dead_letters(const trilha_cli_operation *o) {
  trilha_cli *cli = o->cli;
  const char *colony = o->call.in.colonia.data;
  const int64_t number = *(const int64_t *)o->context;
  const trilha_json_value *reason = trilha_json_member(o->result, "reason");
  const long long selected = trilha_cli_result(o, "selected"), succeeded = trilha_cli_result(o, "succeeded"),
                  failed = trilha_cli_result(o, "failed");
  const long long unhandled = trilha_cli_result(o, "unhandled");
  if (o->call.in.dry_run && !cli->dry_run && selected > unhandled)
    trilha_cli_hint(cli, "add --reason and --yes to retry them", "acrescente --reason e --yes para repeti-las");
  if (unhandled > 0)
    trilha_cli_say(cli,
                   "left alone, because no running consumer of %s handles their type: %lld. Start one that does, or "
                   "use `trilha dlq dismiss`",
                   "não repetidas, pois nenhum consumidor de %s em execução trata o tipo delas: %lld. Inicie um que o "
                   "trate ou use `trilha dlq dismiss`",
                   colony, unhandled);
  if (trilha_cli_result(o, "more"))
    trilha_cli_hint(cli, "there are more; run the command again, with --all for all of them",
                    "há mais; execute o comando de novo, com --all para todas");
  if (number != 0 && selected == 0) {
    trilha_cli_say(cli, "dead letter %lld is resolved, or its retry is running",
                   "a dead letter %lld está resolvida, ou sua repetição está em andamento", (long long)number);
    return TRILHA_EXIT_FAILED;
  }
  if (o->call.in.dry_run || succeeded == selected) return TRILHA_EXIT_OK;
  if (failed > 0)
    trilha_cli_hint(cli, "`trilha dlq list --colony %s` shows the errors",
                    "`trilha dlq list --colony %s` mostra os erros", colony);
  if (succeeded + failed + unhandled == selected && !trilha_json_is(reason, "colony paused")) return TRILHA_EXIT_FAILED;
  if (trilha_json_is(reason, "colony paused"))
    trilha_cli_say(cli, "%s is paused: run `trilha consumers resume --colony %s --reason TEXT`, and retry again",
                   "%s está pausada: execute `trilha consumers resume --colony %s --reason TEXT` e repita", colony,
                   colony);
  else if (trilha_json_is(reason, "no live listener"))
    trilha_cli_say(
        cli,
        "no consumer of %s is running: start it and retry again. Or reopen each failed_permanent or dismissed dead "
        "letter with `trilha dlq retry ID --reason TEXT`, and use `trilha dlq reprocess --colony %s --exec PROGRAM`",
        "nenhum consumidor de %s está em execução: inicie-o e repita. Ou reabra cada dead letter failed_permanent ou "
        "dispensada com `trilha dlq retry ID --reason TEXTO` e use `trilha dlq reprocess --colony %s --exec PROGRAMA`",
        colony, colony);
  else if (trilha_json_is(reason, "not finished in time"))
    trilha_cli_say(cli, "the consumer of %s has not finished; `trilha dlq list` shows the result later",
                   "o consumidor de %s não terminou; `trilha dlq list` mostra o resultado depois", colony);
  return TRILHA_EXIT_FAILED;
}

static void warn_of_dead_letters(trilha_cli_operation *o) {
  o->exit_status = advise_on_dead_letters(o);
}

/* `number` 0: those of the colony. */
static int retry_dead_letters(trilha_cli *cli, const trilha_cli_args *args, trilha *log, const char *colony,
                              int64_t number) {
  char id[24];
  snprintf(id, sizeof id, "%lld", (long long)number);
  trilha_cli_operation o = {cli, print_dead_letters, .warn = warn_of_dead_letters, .context = &number,
                            .call = {.log = log,
                                     .in = {.colonia = trilha_text_of(colony),
                                            .id = trilha_text_of(number == 0 ? NULL : id),
                                            .all = trilha_cli_has(args, "cause")}}};
  return trilha_cli_operate(&o, args, number == 0 ? "runDeadLetters" : "runDeadLetter");
}

static int retry_colony(trilha_cli_targets *t, const char *colony) {
  t->cli->keyring = NULL; /* the colony's own consumer opens sealed fields */
  const int code = trilha_cli_open(t->cli, &t->log);
  return code == TRILHA_EXIT_OK ? retry_dead_letters(t->cli, t->args, t->log, colony, 0) : code;
}

/* --- Kafka records ------------------------------------------------------------------------------------------------ */

static int retry_records(trilha_cli *cli, const trilha_cli_args *args, const char *address) {
  char *copy = strdup(trilha_position_name_of(address).topic.data), *rest = copy;
  if (copy == NULL) {
    trilha_cli_say(cli, SAY_NO_MEMORY);
    return TRILHA_EXIT_FAILED;
  }
  const char *topic = strsep(&rest, "/"), *partition = strsep(&rest, "/"), *offset = rest;
  const bool acts = offset != NULL ? !cli->dry_run : !only_counts(cli, args);
  const option_value values[] = {{"topic", topic},
                                 {"partition", partition},
                                 {"offset", offset},
                                 {"colony", trilha_cli_value(args, "colony")},
                                 {"code", trilha_cli_value(args, "code")},
                                 {"reason", trilha_cli_value(args, "reason")},
                                 {"retry", acts ? "" : NULL},
                                 {NULL, NULL}};
  int64_t number = 0;
  int code;
  if (*topic == '\0' || (partition != NULL && !trilha_cli_whole_number(partition, &number)) ||
      (offset != NULL && !trilha_cli_whole_number(offset, &number)))
    code = trilha_cli_usage(cli, "write a Kafka record as kafka:TOPIC/PARTITION/OFFSET, not '%s'",
                            "escreva um registro do Kafka como kafka:TÓPICO/PARTIÇÃO/OFFSET, não '%s'", address);
  else
    code = delegate(cli, "kafka", "set-aside", NULL, values);
  trilha_cli_flush(&cli->out);
  if (code == TRILHA_EXIT_OK && !acts && !cli->dry_run)
    trilha_cli_hint(cli, "add --reason and --yes to retry them", "acrescente --reason e --yes para repeti-los");
  free(copy);
  return code;
}

/* --- one id ------------------------------------------------------------------------------------------------------- */

static void list_targets(trilha_cli *cli, const trilha_cli_target *first) {
  for (const trilha_cli_target *t = first; t != NULL; t = t->next) {
    TRILHA_BUFFER_SCOPED state = {0};
    trilha_cli_add_state(cli, &state, trilha_text_of(t->status));
    if (t->outbox == NULL)
      trilha_cli_hint(cli, "dead letter %lld of the colony %s, event %s: %s",
                      "dead letter %lld da colônia %s, evento %s: %s", (long long)t->number, t->receiver, t->id,
                      trilha_buffer_text(&state).data);
    else
      trilha_cli_hint(cli, "message %s of %s, to %s: %s", "mensagem %s de %s, para %s: %s", t->id, t->outbox->name,
                      t->receiver, trilha_buffer_text(&state).data);
  }
}

static int report_not_failed(trilha_cli *cli, const trilha_cli_target *first) {
  const char *delivered_to = NULL;
  bool waits = false;
  for (const trilha_cli_target *t = first; t != NULL; t = t->next) {
    if (strcmp(t->status, "Dispatched") == 0) delivered_to = t->receiver;
    waits |= strcmp(t->status, "Pending") == 0 || strcmp(t->status, "Failed") == 0;
  }
  trilha_cli_say(cli, "%s is not dead and has no backoff, so there is nothing to retry",
                 "%s não está morta nem em backoff, e não há o que repetir", first->id);
  list_targets(cli, first);
  if (delivered_to != NULL)
    trilha_cli_hint(
        cli, "`trilha outbox resend ID --destination %s --reason TEXT --yes` sends a delivered message again",
        "`trilha outbox resend ID --destination %s --reason TEXTO --yes` envia de novo uma mensagem entregue",
        delivered_to);
  if (waits)
    trilha_cli_hint(cli, "a worker sends a waiting message by itself; `trilha outbox lanes` shows what delays it",
                    "um worker envia por si uma mensagem em espera; `trilha outbox lanes` mostra o que a atrasa");
  return TRILHA_EXIT_FAILED;
}

/* Points the commands of later hints at this target's message and outbox. */
static void advise_on(trilha_cli *cli, const trilha_cli_target *target) {
  if (target->outbox == NULL) return;
  cli->advice.message_id = trilha_text_of(target->id);
  cli->advice.schema = target->outbox->schema;
  cli->advice.source = target->outbox->is_declared ? target->outbox->name : NULL;
}

/* An abbreviation must match one id, whatever the states: the one that was meant may no longer be dead. */
static int retry_one(trilha_cli_targets *t, const char *id) {
  trilha_cli *cli = t->cli;
  const int code = trilha_cli_targets_find(t, id);
  if (code != TRILHA_EXIT_OK) return code;
  if (t->first == NULL) {
    trilha_cli_say(cli, "no message or dead letter matches %s", "nenhuma mensagem ou dead letter corresponde a %s", id);
    trilha_cli_hint(cli, "`trilha status` shows what has failed", "`trilha status` mostra o que falhou");
    return TRILHA_EXIT_FAILED;
  }
  const trilha_cli_target *chosen = NULL;
  bool ambiguous = false, any_dead = false;
  for (const trilha_cli_target *one = t->first; one != NULL; one = one->next) any_dead |= one->failed;
  for (const trilha_cli_target *one = t->first; one != NULL; one = one->next) {
    const bool eligible = any_dead ? one->failed : one->in_backoff;
    ambiguous |= strcmp(one->id, t->first->id) != 0 || (eligible && chosen != NULL);
    if (eligible) chosen = one;
  }
  if (ambiguous) {
    trilha_cli_say(cli, "%s has several matches; choose by the whole id, --destination, --source or --colony:",
                   "%s tem várias correspondências; escolha pelo id inteiro, --destination, --source ou --colony:", id);
    list_targets(cli, t->first);
    return TRILHA_EXIT_USAGE;
  }
  if (chosen == NULL && t->first->outbox == NULL && t->first->next == NULL) chosen = t->first; /* it may be dismissed */
  advise_on(cli, chosen == NULL ? t->first : chosen);
  if (chosen == NULL) return report_not_failed(cli, t->first);
  /* Ending a backoff only advances an attempt that would come anyway. Reviving a dead letter is a decision. */
  const bool needs_reason = !cli->dry_run && (chosen->failed || chosen->outbox == NULL);
  if (needs_reason && trilha_cli_text(t->args, "reason").size == 0)
    return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  if (chosen->held)
    trilha_cli_hint(
        cli,
        "its lane is held: `trilha status` shows why, and `trilha outbox probe --destination %s` ends a breaker's wait",
        "sua faixa está retida: `trilha status` mostra por quê, e `trilha outbox probe --destination %s` encerra a "
        "espera "
        "de um breaker",
        chosen->receiver);
  return chosen->outbox == NULL ? retry_dead_letters(cli, t->args, t->log, chosen->receiver, chosen->number)
                                : retry_messages(cli, t->args, chosen->outbox, chosen->receiver, chosen->id);
}

static int check_options(trilha_cli *cli, const trilha_cli_args *args, const char *id, bool of_kafka) {
  static const char *const exclusive[][2] = {{"colony", "destination"}, {"colony", "source"}, {"colony", "schema"},
                                             {"source", "schema"},      {"source", "store"},  {"error", "destination"},
                                             {"status", "destination"}};
  static const char *const not_for_kafka[] = {"destination", "source", "schema", "error"};
  for (size_t i = 0; i < sizeof exclusive / sizeof exclusive[0]; i++)
    if (trilha_cli_has(args, exclusive[i][0]) && trilha_cli_has(args, exclusive[i][1]))
      return trilha_cli_usage(cli, SAY_NOT_TOGETHER, exclusive[i][0], exclusive[i][1]);
  for (size_t i = 0; of_kafka && i < sizeof not_for_kafka / sizeof not_for_kafka[0]; i++)
    if (trilha_cli_has(args, not_for_kafka[i])) return trilha_cli_usage(cli, SAY_OPTION_NOT_FOR_VERB, not_for_kafka[i]);
  if (id != NULL && trilha_cli_has(args, "cause")) return trilha_cli_usage(cli, SAY_OPTION_NOT_FOR_VERB, "cause");
  if (id != NULL && trilha_cli_has(args, "status")) return trilha_cli_usage(cli, SAY_OPTION_NOT_FOR_VERB, "status");
  if (id != NULL && trilha_cli_has(args, "error")) return trilha_cli_usage(cli, SAY_OPTION_NOT_FOR_VERB, "error");
  if (trilha_cli_has(args, "tenant") && (id != NULL || trilha_cli_has(args, "colony")))
    return trilha_cli_usage(cli, SAY_OPTION_NOT_FOR_VERB, "tenant");
  if (trilha_cli_has(args, "before") && (id != NULL || trilha_cli_has(args, "colony")))
    return trilha_cli_usage(cli, SAY_OPTION_NOT_FOR_VERB, "before");
  if (!of_kafka && trilha_cli_has(args, "code") && (id != NULL || trilha_cli_has(args, "colony")))
    return trilha_cli_usage(cli, SAY_OPTION_NOT_FOR_VERB, "code");
  if (id == NULL && !trilha_cli_has(args, "colony") && !trilha_cli_has(args, "destination"))
    return trilha_cli_usage(cli, "name what to retry: an id, --destination or --colony",
                            "indique o que repetir: um id, --destination ou --colony");
  const bool acts_on_many = (id == NULL || of_kafka) && !only_counts(cli, args);
  if (acts_on_many && trilha_cli_text(args, "reason").size == 0)
    return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  return TRILHA_EXIT_OK;
}

static int run_retry(trilha_cli *cli, const trilha_cli_args *args) {
  const char *id = args->operand_count > 0 ? args->operands[0] : NULL, *colony = trilha_cli_value(args, "colony");
  const bool of_kafka = id != NULL && trilha_position_name_of(id).feed == TRILHA_FEED_KAFKA;
  int code = check_options(cli, args, id, of_kafka);
  if (code != TRILHA_EXIT_OK) return code;
  if (of_kafka) return retry_records(cli, args, id);
  const trilha_advice advice = cli->advice;
  trilha_cli_targets targets = {.cli = cli, .args = args};
  if (id != NULL)
    code = retry_one(&targets, id);
  else if (colony != NULL)
    code = retry_colony(&targets, colony);
  else
    code = retry_destination(&targets, trilha_cli_value(args, "destination"));
  cli->advice = advice; /* it may borrow from the targets */
  trilha_cli_targets_done(&targets);
  return code;
}

/* clang-format off */
static const trilha_cli_option retry_options[] = {
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"the reason, for the audit trail (required unless it only counts or ends a backoff)", "o motivo, para a trilha de auditoria (obrigatório, salvo para contar ou encerrar um backoff)"}},
    DESTINATION("only messages to this destination; without ID, all its dead ones", "só mensagens para este destino; sem ID, todas as mortas"),
    {"colony", 'c', TRILHA_CLI_TEXT, false, 0, "COLONY", {"only this colony; without ID, all its open dead letters", "só esta colônia; sem ID, todas as suas dead letters abertas"}},
    {"code", 0, TRILHA_CLI_TEXT, false, 0, "CODE", {"of many messages or Kafka records, those with this error code", "de várias mensagens ou registros do Kafka, os que têm este código de erro"}},
    {"tenant", 't', TRILHA_CLI_TEXT, false, 0, "TENANT", {"of a destination's messages, only this tenant's", "das mensagens de um destino, só as deste tenant"}},
    {"before", 0, TRILHA_CLI_TEXT, false, 0, "TIME", {"of a destination's messages, those from before this time", "das mensagens de um destino, as anteriores a este horário"}},
    {"error", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", {"of a colony's dead letters, those with this error text", "das dead letters de uma colônia, as que têm este texto de erro"}},
    {"status", 0, TRILHA_CLI_TEXT, false, 0, "STATUS", {"of a colony's dead letters, only those that are pending, or failed_permanent", "das dead letters de uma colônia, só as pendentes, ou as com falha-definitiva"}},
    {"yes", 'y', TRILHA_CLI_FLAG, false, 0, NULL, {"retry many; without it they are only counted", "repetir várias; sem esta opção, só contar"}},
    WHOLE_GROUP,
    ALLOW_OLD,
    SCHEMA,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_retry =
  {.name = "retry",
   .summary = {"retry a failed message, a dead letter or a Kafka record", "repetir uma mensagem, uma dead letter ou um registro do Kafka"},
   .explains = {"Runs something that has failed again. ID is a message's or an event's id or short id, a dead letter's number, or a set-aside record as kafka:TOPIC/PARTITION/OFFSET. The log and every source are searched, or without sources the outboxes in the store. If several things match, they are listed and nothing changes.\n"
                "A dead message is queued for its workers, with its attempts reset. One that waits for its next attempt becomes due now. A dead letter is run by its colony's consumer, also after its last attempt; the command waits up to 30 seconds, and exits with 1 unless it is resolved. A record is read again by its consumer. User and reason are audited. To send a delivered message again, use 'trilha outbox resend'.",
                "Executa de novo algo que falhou. ID é o id ou id curto de uma mensagem ou de um evento, o número de uma dead letter, ou um registro posto de lado, como kafka:TÓPICO/PARTIÇÃO/OFFSET. A busca cobre o log e todas as fontes ou, sem fontes, os outboxes do banco. Se há várias correspondências, elas são listadas e nada muda.\n"
                "Uma mensagem morta volta aos seus workers, com as tentativas zeradas. Uma que espera a próxima tentativa fica pronta agora. Uma dead letter é executada pelo consumidor da sua colônia, mesmo após a última tentativa; o comando espera até 30 segundos, e sai com 1 se ela não for resolvida. Um registro é lido de novo pelo seu consumidor. Usuário e motivo são auditados. Para enviar de novo uma mensagem entregue, use 'trilha outbox resend'."},
   .operands = "[ID]",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = retry_options,
   .examples = {{"trilha retry 01a2b0fb-1bdad6a5 --reason 'ERP fixed'", {"a message, or an event's dead letter", "uma mensagem, ou a dead letter de um evento"}},
                {"trilha retry 7 --reason 'handler fixed'", {"dead letter 7", "a dead letter 7"}},
                {"trilha retry kafka:demandas/3/1200 --reason 'schema fixed'", {"a set-aside record; kafka:demandas lists all of the topic", "um registro posto de lado; kafka:demandas lista todos os do tópico"}},
                {"trilha retry --destination erp --schema billing --code WEBHOOK_REFUSED", {"count the messages that erp refused", "contar as mensagens que erp recusou"}},
                {"trilha retry --colony D-4 --reason 'handler fixed' --yes", {"all open dead letters of a colony", "todas as dead letters abertas de uma colônia"}}},
   .run = run_retry};
/* clang-format on */
