/* cli/core/language: see language.h. */
#include "cli/core/language.h"

#include <strings.h>
#include <utf8proc.h>

#include "view/words.h"

/* English, Portuguese, and the contract's name where output is written with that. */
static const char *const HEADINGS[][3] = {
    {"ACCEPTED", "ACEITA"},
    {"ACCEPTED_SHA256", "SHA256_ACEITO"},
    {"ACTION", "AÇÃO"},
    {"AGGREGATE", "AGREGADO"},
    {"AGGREGATE_KEY", "CHAVE_AGREGADO"},
    {"AGGREGATE_SEQUENCE", "SEQUÊNCIA_AGREGADO"},
    {"AGGREGATE_TYPE", "TIPO_AGREGADO"},
    {"APPLIED_AT", "APLICADA_EM"},
    {"AT", "QUANDO"},
    {"ATTEMPT", "TENTATIVA"},
    {"ATTEMPTS", "TENTATIVAS", "TENTATIVAS"},
    {"BACKLOG", "A_ENTREGAR"},
    {"BECAUSE", "PORQUE"},
    {"BEHIND", "ATRÁS"},
    {"BY", "POR"},
    {"CAUSATION_ID", "ID_CAUSA"},
    {"CAUSE", "CAUSA"},
    {"CHECK", "VERIFICAÇÃO"},
    {"CODE", "CÓDIGO"},
    {"COLONY", "COLÔNIA", "COLONIA"},
    {"COMPANY", "EMPRESA"},
    {"COMPANY_ID", "ID_EMPRESA"},
    {"CONFLICTS", "CONFLITOS"},
    {"CONSUMER", "CONSUMIDOR"},
    {"CORRELATION_ID", "ID_CORRELAÇÃO", "CORRELACAO_ID"},
    {"COUNT", "QUANTIDADE"},
    {"CREATED_AT", "CRIADO_EM", "CRIADO_EM"},
    {"CREDENTIAL", "CREDENCIAL"},
    {"CRON", "CRON"},
    {"DEAD", "MORTAS"},
    {"DECLARED_BY", "DECLARADO_POR"},
    {"DESCRIPTION", "DESCRIÇÃO", "DESCRICAO"},
    {"DESTINATION", "DESTINO"},
    {"DESTINATIONS", "DESTINOS"},
    {"DETAIL", "DETALHE"},
    {"DIFF", "DIFERENÇA"},
    {"DISPATCHED_AT", "ENTREGUE_EM"},
    {"DISPATCHED_REVISION", "REVISÃO_ENTREGUE"},
    {"DRAINED_BY", "ENCERRADO_POR"},
    {"DUE_AT", "VENCE_EM"},
    {"DUPLICATES", "DUPLICATAS"},
    {"ENTITY", "ENTIDADE"},
    {"ENTITY_ID", "ID_ENTIDADE"},
    {"ERROR", "ERRO", "MENSAGEM_ERRO"},
    {"ERROR_CLASS", "CLASSE_ERRO"},
    {"ERROR_LOCATION", "LOCAL_ERRO"},
    {"EVENTS", "EVENTOS"},
    {"EVENT_ID", "ID_EVENTO"},
    {"FACT", "FATO"},
    {"FAILED_AT", "FALHOU_EM"},
    {"FAILING", "FALHANDO"},
    {"FAILURES", "FALHAS"},
    {"FIELD", "CAMPO"},
    {"FIELDS", "CAMPOS"},
    {"FILE", "ARQUIVO"},
    {"FIRST", "PRIMEIRO"},
    {"GROUP", "GRUPO", "GRUPO"},
    {"GUARANTEE", "GARANTIA"},
    {"HANDLER", "HANDLER", "HANDLER_NOME"},
    {"HEAD", "PRIMEIRA"},
    {"HELD", "RETIDAS"},
    {"HELD_AT", "RETIDO_EM"},
    {"HELD_BECAUSE", "RETIDAS_POR"},
    {"HOLDER", "DETENTOR"},
    {"INSTANCE", "INSTÂNCIA"},
    {"IN_FLIGHT", "EM_ANDAMENTO"},
    {"IN_SYNC", "EM_SINCRONIA"},
    {"KEY", "CHAVE"},
    {"KIND", "CATEGORIA"},
    {"LAG", "ATRASO"},
    {"LAG_S", "ATRASO_S"},
    {"LANES", "FAIXAS"},
    {"LAST", "ÚLTIMO"},
    {"LAST_AT", "ÚLTIMO_EM"},
    {"LAST_ATTEMPT", "ÚLTIMA_TENTATIVA", "ULTIMA_TENTATIVA"},
    {"LEASE_UNTIL", "LEASE_ATÉ"},
    {"LINE", "LINHA"},
    {"LOST", "PERDIDOS"},
    {"MAX_BYTES", "MÁX_BYTES"},
    {"MESSAGE_ID", "ID_MENSAGEM"},
    {"MESSAGE_TYPE", "TIPO_MENSAGEM"},
    {"METADATA", "METADADOS"},
    {"MIN_IN_SYNC", "MÍN_EM_SINCRONIA"},
    {"MONTH", "MÊS"},
    {"NEWEST", "MAIS_NOVO"},
    {"NEXT_AT", "PRÓXIMO_EM"},
    {"NEXT_ATTEMPT_AT", "PRÓXIMA_TENTATIVA"},
    {"NEXT_PROBE", "PRÓXIMO_TESTE"},
    {"NOTE", "OBSERVAÇÃO"},
    {"OCCURRED_AT", "OCORRIDA_EM"},
    {"OF", "DE"},
    {"OLDEST", "MAIS_ANTIGO"},
    {"OPERATION", "OPERAÇÃO"},
    {"OPERATION_ID", "ID_OPERAÇÃO"},
    {"ORIGIN", "ORIGEM", "ORIGEM"},
    {"OVERDUE", "ATRASADAS"},
    {"PARTITION", "PARTIÇÃO"},
    {"PARTITIONS", "PARTIÇÕES"},
    {"PARTS", "PARTES"},
    {"PAYLOAD_STATE", "ESTADO_PAYLOAD", "PAYLOAD_ESTADO"},
    {"PENDING", "PENDENTES", "PENDENTES"},
    {"REASON", "MOTIVO"},
    {"RECEIVED", "RECEBIDA"},
    {"RECEIVED_AT", "RECEBIDA_EM"},
    {"RECEIVED_SHA256", "SHA256_RECEBIDO"},
    {"RECORDED_AT", "REGISTRADO_EM"},
    {"REPLICAS", "RÉPLICAS"},
    {"RESOLVED_AT", "RESOLVIDA_EM", "RESOLVIDO_EM"},
    {"RETRYING", "REPETINDO"},
    {"REVISION", "REVISÃO"},
    {"ROWS", "LINHAS"},
    {"RULE", "REGRA"},
    {"RUNNING_S", "EXECUTANDO_S"},
    {"SAID", "RESPOSTA"},
    {"SAID_AT", "RESPOSTA_EM"},
    {"SCHEDULE", "AGENDAMENTO"},
    {"SCHEMA_VERSION", "VERSÃO_SCHEMA", "VERSAO_SCHEMA"},
    {"SEEN", "VISTO"},
    {"SENDING", "ENVIANDO"},
    {"SEQUENCE_NUMBER", "SEQUÊNCIA"},
    {"SETTING", "OPÇÃO"},
    {"SINCE", "DESDE"},
    {"SIZE", "TAMANHO"},
    {"SOURCE", "FONTE"},
    {"STACK_TRACE", "PILHA", "PILHA_ERRO"},
    {"STARTED", "INÍCIO"},
    {"STATE", "ESTADO"},
    {"STATED_AT", "DECLARADO_EM"},
    {"STATUS", "ESTADO"},
    {"STORE", "BANCO"},
    {"STORED", "GRAVADO"},
    {"SUBJECT", "TITULAR"},
    {"SUCCEEDED_AT", "SUCESSO_EM"},
    {"TENANT_ID", "ID_TENANT"},
    {"TIMEOUT_MS", "LIMITE_MS"},
    {"TIMESTAMP", "HORÁRIO"},
    {"TIME_ZONE", "FUSO"},
    {"TOPIC", "TÓPICO"},
    {"TYPE", "TIPO", "TIPO"},
    {"TYPE/DESTINATION", "TIPO/DESTINO", "TIPO/DESTINATION"},
    {"USER", "USUÁRIO"},
    {"VALUE", "VALOR"},
    {"VARIABLE", "VARIÁVEL"},
    {"VERSION", "VERSÃO", "VERSAO"},
    {"WAITING", "EM_ESPERA"},
    {"WHAT", "O_QUÊ"},
    {"WHAT_TO_DO", "O_QUE_FAZER"},
    {"WHY", "POR_QUÊ"},
};

/* States that only the program shows. */
static const trilha_cli_words STATES[] = {{"active", "ativo"},         {"archived", "arquivado"},
                                          {"atomic", "atômica"},       {"best effort", "melhor esforço"},
                                          {"closed", "fechado"},       {"durable", "durável"},
                                          {"erased", "apagado"},       {"granted", "concedido"},
                                          {"mentioned", "mencionado"}, {"missing", "ausente"},
                                          {"planned", "planejado"},    {"revoked", "revogado"},
                                          {"sealed", "selado"},        {"verified", "verificado"},
                                          {"overdue", "atrasada"},     {"id_taken", "id em uso"}};

static void add_lower(trilha_buffer *out, const char *word) {
  const trilha_text text = trilha_text_of(word);
  for (size_t at = 0; at < text.size;) {
    utf8proc_uint8_t bytes[4];
    const utf8proc_int32_t point = utf8proc_tolower((utf8proc_int32_t)trilha_utf8_next(text.data, text.size, &at));
    trilha_buffer_append(out, (const char *)bytes, (size_t)utf8proc_encode_char(point, bytes));
  }
}

static const char *const *find_heading(const char *name) {
  for (size_t i = 0; i < sizeof HEADINGS / sizeof HEADINGS[0]; i++)
    if (strcasecmp(name, HEADINGS[i][0]) == 0 || (HEADINGS[i][2] != NULL && strcasecmp(name, HEADINGS[i][2]) == 0))
      return HEADINGS[i];
  return NULL;
}

void trilha_cli_add_heading(const trilha_cli *cli, trilha_buffer *out, const char *name) {
  const char *const *heading = find_heading(name);
  if (heading == NULL)
    trilha_buffer_add_string(out, name);
  else if (name[0] >= 'a')
    add_lower(out, heading[cli->portuguese]);
  else
    trilha_buffer_add_string(out, heading[cli->portuguese]);
}

void trilha_cli_add_state(const trilha_cli *cli, trilha_buffer *out, trilha_text value) {
  static const char *const portuguese[] = {"pendente", "ativo", "completo", "redigido"};
  const char *label = cli->portuguese ? trilha_word_label(value, true) : NULL;
  for (size_t i = 0; cli->portuguese && i < sizeof STATES / sizeof STATES[0]; i++)
    if (trilha_text_is(value, STATES[i].en)) label = STATES[i].pt;
  for (size_t i = 0; i < sizeof portuguese / sizeof portuguese[0]; i++)
    if (trilha_text_is(value, portuguese[i])) label = cli->portuguese ? NULL : trilha_word_label(value, false);
  if (label == NULL)
    trilha_buffer_add_text(out, value);
  else
    add_lower(out, label);
}

static bool is_among(const char *name, const char *const *names) {
  for (; *names != NULL; names++)
    if (strcasecmp(name, *names) == 0) return true;
  return false;
}

static void add_error(const trilha_cli *cli, trilha_buffer *out, trilha_text error) {
  TRILHA_BUFFER_SCOPED translated = {0};
  trilha_words_translate(&translated, error, cli->portuguese);
  trilha_advice_add_text(out, &cli->advice, trilha_buffer_text(&translated));
}

void trilha_cli_add_value(const trilha_cli *cli, trilha_buffer *out, const char *name, trilha_text value) {
  static const char *const states[] = {"STATUS", "STATE", "GUARANTEE", "FACT", "SAID", "PAYLOAD_STATE", NULL};
  static const char *const errors[] = {"", "ERROR", "REASON", "DETAIL", "BECAUSE", "HELD_BECAUSE", "WHY", NULL};
  const char *const *heading = find_heading(name);
  if (heading != NULL) name = heading[0];
  if (is_among(name, states))
    trilha_cli_add_state(cli, out, value);
  else if (is_among(name, errors))
    add_error(cli, out, value);
  else
    trilha_buffer_add_text(out, value);
}

void trilha_cli_put_field(trilha_cli *cli, const char *name, trilha_text value, size_t width) {
  if (value.data == NULL) return;
  TRILHA_BUFFER_SCOPED label = {0}, shown = {0};
  trilha_cli_add_heading(cli, &label, name);
  trilha_cli_add_value(cli, &shown, name, value);
  const size_t columns = trilha_cli_columns(trilha_buffer_text(&label));
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_DIM);
  trilha_cli_putf(&cli->out, "%s%*s", trilha_buffer_text(&label).data, (int)(columns < width ? width - columns : 1),
                  "");
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_PLAIN);
  trilha_cli_put_safe(&cli->out, trilha_buffer_text(&shown));
  trilha_cli_puts(&cli->out, "\n");
}

bool trilha_cli_add_message(const trilha_cli *cli, trilha_buffer *out, const char *text) {
  if (!cli->keeps_contract_messages) return trilha_words_translate(out, trilha_text_of(text), cli->portuguese);
  trilha_buffer_add_string(out, text);
  return false;
}

void trilha_cli_resolve_words(const trilha_cli *cli, trilha_cli_args *args) {
  static const struct {
    const char *noun, *option;
    trilha_word_kind kind;
  } options[] = {{"outbox", "status", TRILHA_WORD_MESSAGE_STATE},
                 {"outbox", "says", TRILHA_WORD_FACT},
                 {"dlq", "status", TRILHA_WORD_DEAD_LETTER_STATE},
                 {"retry", "status", TRILHA_WORD_DEAD_LETTER_STATE}};
  const char *noun = cli->verb->noun != NULL ? cli->verb->noun : cli->verb->name;
  for (size_t i = 0; i < args->given_count; i++) {
    trilha_cli_given *given = &args->given[i];
    for (size_t k = 0; k < sizeof options / sizeof options[0]; k++)
      if (strcmp(noun, options[k].noun) == 0 && strcmp(given->option->name, options[k].option) == 0)
        given->value = trilha_word_value(options[k].kind, trilha_text_of(given->value)).data;
  }
}
