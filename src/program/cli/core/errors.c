/* cli/core/errors: what an error of the library means to a person, and the exit status its kind asks for. */
#include <unistd.h>

#include "cli/core/absent.h"
#include "cli/core/cli_internal.h"
#include "cli/core/language.h"
#include "cli/core/messages.h"

typedef struct explained {
  const char *code;
  const char *pt; /* what it means; NULL: the library's own text is the contract's (ruling R5) and is shown as it is */
  trilha_cli_words remedy; /* what to do about it, or empty */
} explained;

/* In the order of the work: looked through once per failure. */
static const explained explanations[] = {
    {"STORE_NOT_INITIALIZED", "não há nenhuma Trilha nesse armazenamento", {REMEDY_INIT}},
    {"STORE_NEWER", "o armazenamento foi criado por uma versão mais nova da Trilha", {REMEDY_NEWER}},
    {"STORE_OUTDATED", "o armazenamento foi criado por uma versão mais antiga da Trilha", {REMEDY_INIT}},
    {"STORE_URL_INVALID", "o endereço do armazenamento está errado", {REMEDY_URL}},
    {"EVENT_NOT_FOUND", NULL, {REMEDY_FIND_EVENT}},
    {"EVENT_TYPE_NOT_FOUND", NULL, {REMEDY_REGISTER}},
    {"EVENT_TYPE_DEPRECATED", NULL, {REMEDY_DEPRECATED}},
    {"EVENT_TYPE_WITHOUT_SCHEMA", NULL, {REMEDY_REGISTER}},
    {"PAYLOAD_NOT_OBJECT", NULL, {REMEDY_PAYLOAD_OBJECT}},
    {"PAYLOAD_INVALID", NULL, {NULL, NULL}},
    {"REDACTION_KEY_MISSING", "falta a chave que protege os campos com a regra 'hash'", {REMEDY_KEYRING}},
    {"SUBJECT_NOT_FOUND", "nada foi selado para este titular", {NULL, NULL}},
    {"SEALED_GRANT_MISSING", "a colônia não pode abrir estes campos selados", {NULL, NULL}},
    {"SEALED_INVALID", "os valores selados foram alterados", {NULL, NULL}},
    {"SUBJECT_KEY_MISSING", "falta a chave de um titular", {NULL, NULL}},
    {"ROOT_KEY_MISSING", "falta uma chave raiz no arquivo de chaves", {NULL, NULL}},
    {"KEY_DATABASE_MISMATCH", "as chaves dos titulares estão em outro banco", {NULL, NULL}},
    {"ERASURE_LEDGER_MISSING", "o livro de apagamentos falta ou não está configurado", {NULL, NULL}},
    {"ERASURE_LEDGER_FOREIGN", "o livro de apagamentos não é o deste banco", {NULL, NULL}},
    {"ERASURE_LEDGER_INCOMPLETE", "faltam apagamentos no livro", {NULL, NULL}},
    {"ERASURE_NOT_APPLIED", "um apagamento do livro ainda não foi aplicado", {NULL, NULL}},
    {"REDACTION_NO_RULES", "o schema não diz, com x-redacao, o que pode ser gravado", {NULL, NULL}},
    {"REDACTION_RULE_UNKNOWN", "regra x-redacao desconhecida", {NULL, NULL}},
    {"REDACTION_RULE_PLACE", "a regra x-redacao não pode ficar nesse lugar", {NULL, NULL}},
    {"REDACTION_COORDINATES", "lat e lng precisam da mesma regra", {NULL, NULL}},
    {"KEYRING_SOURCE", "a origem das chaves está errada", {REMEDY_KEYRING_SOURCE}},
    {"KEYRING_NOT_FOUND", "não há chaves nesse lugar", {REMEDY_KEYRING}},
    {"KEYRING_MODE", "o arquivo de chaves pode ser lido por outros", {REMEDY_KEYRING_MODE}},
    {"KEYRING_INVALID", "o arquivo de chaves está malformado", {NULL, NULL}},
    {"KEYRING_EMPTY", "não há nenhuma chave no arquivo", {REMEDY_KEYRING}},
    {"KEYRING_KID", "o arquivo de chaves está malformado", {NULL, NULL}},
    {"KEYRING_IO", "não foi possível ler ou escrever o arquivo de chaves", {REMEDY_PATH}},
    {"KEYRING_BUSY", "outro processo está mudando o arquivo de chaves", {NULL, NULL}},
    {"EVENT_TYPE_VERSION_CONFLICT", "essa versão já foi publicada com outro conteúdo", {REMEDY_RAISE_VERSION}},
    {"EVENT_TYPE_VERSION_IMMUTABLE", "uma versão publicada nunca muda", {REMEDY_RAISE_VERSION}},
    {"EVENT_TYPE_VERSION_INVALID", "a versão do tipo é inválida", {NULL, NULL}},
    {"EVENT_TYPE_UNSAFE", "as regras dessa versão perderiam ou exporiam dados", {NULL, NULL}},
    {"EVENT_TYPE_STATUS_INVALID", "o status é ativo ou deprecated", {NULL, NULL}},
    {"EVENT_TYPE_NAME_INVALID", "o nome do tipo é inválido", {NULL, NULL}},
    {"EVENT_TYPE_DESCRIPTION_INVALID", "a descrição é longa demais", {NULL, NULL}},
    {"SCHEMA_INVALID", "não é um JSON Schema válido", {NULL, NULL}},
    {"SCHEMA_REF_UNRESOLVED", "uma referência do schema não leva a lugar nenhum", {NULL, NULL}},
    {"SCHEMA_PATTERN", "uma expressão regular do schema é inválida", {NULL, NULL}},
    {"SCHEMA_TOO_LARGE", "o schema é grande demais", {NULL, NULL}},
    {"SCHEMA_TOO_DEEP", "o schema tem níveis demais", {NULL, NULL}},
    {"PAYLOAD_TOO_LARGE", "o payload passa de 1 MiB", {NULL, NULL}},
    {"PAYLOAD_UNDECIDED", "o payload é custoso demais para ser conferido", {NULL, NULL}},
    {"UUID_INVALID", "o id deve ser um UUID", {NULL, NULL}},
    {"TIMESTAMP_INVALID", "a data e hora devem ser ISO 8601 com Z ou deslocamento", {NULL, NULL}},
    {"TRACEPARENT_INVALID", "o traceparent é inválido", {NULL, NULL}},
    {"VERSION_INVALID", "a versão deve ser como 1.0.0", {NULL, NULL}},
    {"FIELD_MISSING", "falta um campo obrigatório", {NULL, NULL}},
    {"FIELD_LENGTH", "um campo é longo demais", {NULL, NULL}},
    {"FIELD_INVALID", "um campo é inválido", {NULL, NULL}},
    {"FILTER_INVALID", "um filtro é inválido", {NULL, NULL}},
    {"OUTBOX_NOT_INSTALLED", "não há outbox nesse banco (com esse nome e versão)", {NULL, NULL}},
    {"OUTBOX_OUTDATED", "faltam ao outbox migrações desta versão da Trilha", {REMEDY_UPGRADE_OUTBOX}},
    {"OUTBOX_NEWER", "o outbox foi criado por uma versão mais nova da Trilha", {REMEDY_NEWER}},
    {"SCHEMA_INVALID_NAME", "o nome do schema do produtor é inválido", {NULL, NULL}},
    {"SCHEMA_MISSING", "no PostgreSQL um outbox fica em um schema", {REMEDY_SCHEMA}},
    {"DESTINATION_UNKNOWN", "esse outbox não conhece esse destino", {REMEDY_DESTINATION}},
    {"DESTINATION_INVALID", "o nome do destino é inválido", {NULL, NULL}},
    {"PATTERN_INVALID", "o padrão de tipos é inválido", {NULL, NULL}},
    {"ROUTE_NOT_FOUND", "não há essa rota", {NULL, NULL}},
    {"MESSAGE_NOT_FOUND", "não há mensagem com esse id nesse outbox", {REMEDY_FIND_MESSAGE}},
    {"MESSAGE_ID_INVALID", "o id da mensagem deve ser um UUID", {REMEDY_FIND_MESSAGE}},
    {"LANE_NOT_DEAD", "a mensagem não é uma dead letter no início da sua faixa", {REMEDY_NOT_DEAD}},
    {"CONSUMER_RUNNING", "o consumidor está em execução; pare-o antes de aposentá-lo", {NULL, NULL}},
    {"RESTORE_NOT_BEGUN", "nenhuma restauração está em andamento", {NULL, NULL}},
    {"RESTORE_IN_PROGRESS", "há uma restauração em andamento", {NULL, NULL}},
    {"RESTORE_GRANTS_UNDECIDED", "falta confirmar ou revogar as concessões do backup", {NULL, NULL}},
    {"RECONCILIATION_MISSING", "nenhum recibo mostra se o destino tem essa mensagem", {REMEDY_RECONCILE}},
    {"MESSAGE_IN_FLIGHT", "um worker tem a mensagem sob lease", {REMEDY_LATER}},
    {"MESSAGE_FINISHED", "nenhum destino espera mais por essa mensagem", {NULL, NULL}},
    {"REVISION_CHANGED", "a mensagem já tem outra revisão", {NULL, NULL}},
    {"CONTENT_SAME", "a mensagem já tem esse conteúdo", {NULL, NULL}},
    {"FACT_UNKNOWN", "um destino declara Received, Applied, Refused, Unknown ou Conflict", {NULL, NULL}},
    {"WINDOW_INVALID", "os prazos configurados são incompatíveis entre si", {NULL, NULL}},
    {"WORKER_NOT_FOUND", "nenhum worker com esse nome está registrado", {NULL, NULL}},
    {"SOURCE_NOT_FOUND", "a configuração não registra essa fonte", {NULL, NULL}},
    {"COPY_HELD", "este banco parece uma cópia, e o trabalho herdado espera", {NULL, NULL}},
    {"PATH_HELD", "outro despachante ainda entrega esse tipo", {NULL, NULL}},
    {"PATH_HELD_BY_OTHER", "outro despachante já detém esses tipos", {NULL, NULL}},
    {"PATH_NOT_HELD", "ninguém detém esses tipos", {NULL, NULL}},
    {"HOLDER_INVALID", "o outro despachante precisa de um nome de no máximo 100 caracteres", {NULL, NULL}},
    {"IMPORT_MAPPING", "o mapeamento é inválido", {NULL, NULL}},
    {"IMPORT_TABLE", "o mapeamento não combina com o banco", {NULL, NULL}},
    {"IMPORT_PATH", "o despachante do mapeamento não detém os tipos do backlog", {NULL, NULL}},
    {"IMPORT_CLOSED", "essa importação já terminou ou começou com outro mapeamento", {NULL, NULL}},
    {"IMPORT_ORDER", "o agregado de uma linha já tem mensagens que não vieram desta importação", {NULL, NULL}},
    {"IMPORT_CHANGED", "o backlog mudou desde a importação ou não foi todo importado", {NULL, NULL}},
    {"IMPORT_OPTIONS", "uma opção da importação está fora dos limites", {NULL, NULL}},
    {"ANSWER_INVALID", "a resposta do comando não foi entendida", {NULL, NULL}},
    {"RECONCILE_FAILED", "algumas consultas ao destino ficaram sem resposta", {NULL, NULL}},
    {"PURGE_OPTIONS", "uma opção da limpeza está fora dos limites", {NULL, NULL}},
    {"DUTY_UNKNOWN", "essa função não existe", {NULL, NULL}},
    {"ROLE_UNKNOWN", "o servidor não tem esse papel", {NULL, NULL}},
    {"GRANT_UNSUPPORTED", "o SQLite não tem papéis", {NULL, NULL}},
    {"PLATFORM_UNSUPPORTED", "isso não funciona no Windows: use o WSL 2 ou um contêiner Linux", {NULL, NULL}},
    {"LIBRARY_MISSING", "falta neste computador uma biblioteca que isso usa", {NULL, NULL}},
    {"STORE_UNAVAILABLE", "o armazenamento está indisponível", {REMEDY_SERVER}},
    {"STORE_CONNECTIONS",
     "o servidor não tem mais conexões livres",
     {"nothing was stored; try again, and close idle connections, add a pooler or raise max_connections",
      "nada foi gravado; tente de novo, e feche conexões ociosas, use um pooler ou aumente max_connections"}},
    {"STORE_BUSY", "o armazenamento está ocupado", {REMEDY_LATER}},
    {"STORE_DENIED", "o armazenamento recusou a permissão", {REMEDY_GRANT}},
    {"STORE_READ_ONLY", "o armazenamento só pode ser lido", {NULL, NULL}},
    {"STORE_FULL", "o disco está cheio", {NULL, NULL}},
    {"STORE_CANNOT_OPEN", "não foi possível abrir o armazenamento", {NULL, NULL}},
    {"STORE_FILE_MISSING", "o arquivo do outbox não existe", {REMEDY_INSTALL}},
    {"STORE_FOLDER_MISSING", "a pasta do armazenamento não existe", {NULL, NULL}},
    {"STORE_NOT_A_DATABASE", "o arquivo não é um banco SQLite", {REMEDY_OTHER_FILE}},
    {"STORE_CORRUPT", "o armazenamento está danificado", {REMEDY_CORRUPT}},
    {"STORE_IO", "falha de leitura ou escrita no armazenamento", {NULL, NULL}},
    {"STORE_TIMEOUT", "o armazenamento demorou demais", {NULL, NULL}},
    {"STORE_SCHEMA_DIFFERS", "as tabelas existentes não são as esperadas", {REMEDY_COMPARE}},
    {"STORE_ALTERED", "as proteções do armazenamento foram alteradas", {NULL, NULL}},
    {"STORE_SECOND_NAME",
     "o arquivo do armazenamento já está aberto com outro nome ou em outra máquina; monte a pasta, não o arquivo, e em "
     "uma só máquina",
     {NULL, NULL}},
    {"STORE_REPLACED", "o arquivo do armazenamento foi trocado por outro", {NULL, NULL}},
    {"BACKUP_EXISTS", "o destino já existe; escolha outro nome ou use --overwrite", {NULL, NULL}},
    {"BACKUP_DESTINATION_INVALID", "o destino não serve para um backup", {NULL, NULL}},
    {"BACKUP_DESTINATION_IN_USE", "há um banco aberto ou mal fechado com o nome do destino", {NULL, NULL}},
    {"BACKUP_CORRUPT", "a cópia falhou na verificação e foi descartada", {NULL, NULL}},
    {"BACKUP_WRITE", "não foi possível gravar o backup", {NULL, NULL}},
    {"BACKUP_UNSUPPORTED", "só arquivos SQLite são copiados assim; para PostgreSQL use pg_basebackup", {NULL, NULL}},
    {"STORE_SQLITE_BUILD", "esta biblioteca SQLite não serve para a Trilha", {NULL, NULL}},
    {"STORE_LOCK_DENIED", "o arquivo de lock dos escritores não pode ser aberto", {NULL, NULL}},
    {"STORE_LOCK_UNSUPPORTED", "o sistema de arquivos não tem as travas necessárias", {REMEDY_LOCAL_DISK}},
    {"STORE_WAL_UNSUPPORTED", "o sistema de arquivos não tem a memória compartilhada necessária", {REMEDY_LOCAL_DISK}},
    {"STORE_ENCODING", "o banco de dados não está em UTF-8", {NULL, NULL}},
    {"MIGRATION_CHANGED", "o armazenamento foi migrado com outro SQL que o desta versão da Trilha", {REMEDY_COMPARE}},
    {"OUTCOME_UNKNOWN", "a resposta se perdeu: pode estar gravado ou não", {REMEDY_REPEAT}},
    {"STORE_COMMIT_UNKNOWN", "a resposta se perdeu: pode estar gravado ou não", {REMEDY_REPEAT}},
    {"JSON_SYNTAX", "o texto não é JSON", {REMEDY_JSON}},
    {"JSON_UTF8", "o texto não é UTF-8 válido", {NULL, NULL}},
    {"JSON_DUPLICATE_KEY", "um nome aparece duas vezes no mesmo objeto JSON", {NULL, NULL}},
    {"JSON_NUL", "o JSON contém o caractere U+0000, que o armazenamento não guarda", {NULL, NULL}},
    {"JSON_SURROGATE", "o JSON contém meio par substituto (surrogate)", {NULL, NULL}},
    {"JSON_DEPTH", "o JSON tem níveis demais", {NULL, NULL}},
    {"JSON_SIZE", "o JSON é grande demais", {NULL, NULL}},
    {"JSON_EXPANDED_SIZE", "o JSON fica grande demais quando os números são escritos por extenso", {NULL, NULL}},
    {"JSON_NUMBER_SIZE", "um número do JSON tem dígitos demais", {NULL, NULL}},
    {"JSON_NUMBER_RANGE", "um número do JSON é grande demais para ser guardado", {NULL, NULL}},
    {"REQUEST_NOT_OBJECT", "um pedido deve ser um objeto JSON", {NULL, NULL}},
    {"REQUEST_MEMBER_UNKNOWN", "o pedido tem um membro desconhecido", {REMEDY_REQUEST}},
    {"REQUEST_MEMBER_TYPE", "um membro do pedido é do tipo errado", {REMEDY_REQUEST}},
    {"LINE_TOO_LONG", "a linha é longa demais e foi pulada", {NULL, NULL}},
    {"KEY_FILE", "não foi possível ler ou escrever o arquivo de chaves", {REMEDY_KEY_FILE}},
    {"FILE_OPEN", "não foi possível abrir o arquivo", {REMEDY_PATH}},
    {"FILE_READ", "não foi possível ler o arquivo", {NULL, NULL}},
    {"FILE_WRITE", "não foi possível escrever o arquivo", {REMEDY_PATH}},
    {"FILE_ENCODING", "o arquivo não é texto UTF-8; salve-o como UTF-8", {NULL, NULL}},
    {"FILE_TOO_LARGE", "o arquivo é grande demais", {NULL, NULL}},
    {"TYPE_FILES", "nenhum ou demasiados arquivos de tipos", {NULL, NULL}},
    {"TYPE_FILE", "o arquivo não contém uma versão de tipo", {NULL, NULL}},
    {"TYPE_MEMBER", "um membro da versão de tipo está errado", {NULL, NULL}},
    {"COMMAND_FAILED", "não foi possível executar o programa", {REMEDY_HANDLER}},
    {"CONSUMER_OPTION_INVALID", "uma opção do consumidor é inválida", {NULL, NULL}},
    {"CURSOR_LOST", "o cursor do consumidor foi apagado", {NULL, NULL}},
    {"CURSOR_AHEAD", "a posição está além do fim do log", {NULL, NULL}},
    {"CURSOR_DIVERGED", "o log tem, antes do cursor, eventos que o consumidor nunca viu", {NULL, NULL}},
    {"CURSOR_NOT_FOUND", "não há esse cursor", {NULL, NULL}},
    {"LOG_REWOUND", "o log voltou no tempo", {NULL, NULL}},
    {"LEASE_LOST", "outro processo assumiu o lease deste", {NULL, NULL}},
    {"LEASE_HELD", "outro processo detém o lease", {NULL, NULL}},
    {"YAML_SYNTAX", "o texto não é YAML", {NULL, NULL}},
    {"YAML_UTF8", "o texto não é UTF-8 válido", {NULL, NULL}},
    {"SUBJECT_INCOMPLETE", "nem tudo foi alcançado; corrija a causa e repita o comando", {NULL, NULL}},
    {"SEARCH_TIMEOUT", "a busca atingiu o limite de tempo", {NULL, NULL}},
    {"SEARCH_RATE_LIMITED", "buscas demais em campos com hash; aguarde um minuto", {NULL, NULL}},
    {"SEARCH_KEYRING_MISSING", "buscar um campo com hash exige o arquivo de chaves", {NULL, NULL}},
    {"SEARCH_FIELD_NOT_STORED", "a redação remove ou sela este campo", {NULL, NULL}},
    {"SEARCH_FIELD_SALTED", "o hash deste campo é diferente para cada titular", {NULL, NULL}},
    {"SEARCH_INDEX_UNSUPPORTED", "o índice exige uma conexão direta a um PostgreSQL", {NULL, NULL}},
    {"SEARCH_INDEX_BUSY", "uma transação longa continua usando o registro; repita o comando depois", {NULL, NULL}},
    {"ARCHIVE_MISSING", "falta um arquivo do arquivamento", {NULL, NULL}},
    {"ARCHIVE_DAMAGED", "um arquivo do arquivamento está danificado", {NULL, NULL}},
    {"ARCHIVE_UNAVAILABLE", "não foi possível ler ou gravar um arquivo do arquivamento", {NULL, NULL}},
    {"ARCHIVE_DENIED", "faltam credenciais ou permissão para o arquivamento", {NULL, NULL}},
    {"ARCHIVE_TIMEOUT", "a consulta ao arquivamento demorou demais; restrinja-a", {NULL, NULL}},
    {"ARCHIVE_SETTING_INVALID", "uma opção do arquivamento falta ou está errada", {NULL, NULL}},
    {"ARCHIVE_NOT_PROVEN", "não há prova de que o local seja o arquivamento deste log", {NULL, NULL}},
    {"ARCHIVE_NOT_OWNER", "o arquivamento pertence a outra cópia deste banco", {NULL, NULL}},
    {"ARCHIVE_FOREIGN", "o local é o arquivamento de outro log", {NULL, NULL}},
    {"ARCHIVE_AHEAD", "o arquivamento tem eventos que faltam neste banco", {NULL, NULL}},
    {"ARCHIVE_ID_REUSED", "o id de um evento arquivado expirou e foi publicado de novo", {NULL, NULL}},
    {"ARCHIVE_RESTORING", "uma restauração do arquivamento está inacabada", {NULL, NULL}},
    {"ARCHIVE_OBSTACLE", "objetos ligados ao log impedem mover os eventos", {NULL, NULL}},
    {"ARCHIVE_ROW_SECURITY",
     "este papel só pode ler parte do log, e o arquivamento não aplica essa restrição",
     {NULL, NULL}},
    {"ARCHIVE_EVENTS_LEFT_BEHIND",
     "o arquivamento deixou eventos para trás no banco; restaure-o e arquive de novo",
     {NULL, NULL}},
    {"ARCHIVE_COLUMN_UNKNOWN", "o log tem uma coluna que o arquivamento perderia", {NULL, NULL}},
    {"ARCHIVE_FORMAT_NEWER", "uma versão mais nova gravou este arquivo; atualize o programa", {NULL, NULL}},
    {"ARCHIVE_STOPPED", "interrompido; repita o comando para continuar", {NULL, NULL}},
    {"NO_MEMORY", "memória esgotada", {NULL, NULL}},
};

static const explained *explain(const char *code) {
  for (size_t i = 0; i < sizeof explanations / sizeof explanations[0]; i++) {
    if (strcmp(explanations[i].code, code) == 0) return &explanations[i];
  }
  return NULL;
}

/* Adds the error's text. If that stays English for a Portuguese reader, returns what the code means, or NULL. */
static const char *describe(const trilha_cli *cli, const trilha_error *error, trilha_buffer *text) {
  const bool translated = trilha_cli_add_message(cli, text, error->text);
  const explained *e = cli->portuguese && !translated ? explain(error->code) : NULL;
  return e == NULL ? NULL : e->pt;
}

void trilha_cli_put_error(const trilha_cli *cli, trilha_cli_output *to, const trilha_error *error) {
  TRILHA_BUFFER_SCOPED text = {0};
  const char *meaning = describe(cli, error, &text);
  if (meaning != NULL) trilha_cli_putf(to, "%s (", meaning);
  TRILHA_BUFFER_SCOPED completed = {0};
  trilha_advice_add_text(&completed, &cli->advice, trilha_buffer_text(&text));
  trilha_cli_put_safe(to, trilha_buffer_text(&completed));
  trilha_cli_putf(to, "%s [%s]", meaning != NULL ? ")" : "", error->code);
}

int trilha_cli_exit_of(const trilha_error *error) {
  switch (error->status) {
    case TRILHA_OK:
      return TRILHA_EXIT_OK;
    case TRILHA_INVALID:
    case TRILHA_LIMIT:
      return TRILHA_EXIT_REFUSED;
    case TRILHA_USAGE:
      return TRILHA_EXIT_USAGE;
    case TRILHA_UNAVAILABLE:
    case TRILHA_TIMEOUT:
      return TRILHA_EXIT_UNAVAILABLE;
    default:
      return TRILHA_EXIT_FAILED;
  }
}

bool trilha_cli_has_remedy(const trilha_error *error) {
  const explained *e = explain(error->code);
  return e != NULL && e->remedy.en != NULL;
}

bool trilha_cli_hint_at_store(trilha_cli *cli) {
  if (cli->store_url != NULL || cli->config_path != NULL || access("trilha.db", F_OK) == 0) return false;
  if (!trilha_cli_hint_at_service(cli))
    trilha_cli_hint(cli, "for an existing database, pass --store with its URL or connection string",
                    "rode antes 'trilha init' ou, se o banco já existe, use --store com a URL ou a string de conexão");
  return true;
}

/* libpq has no code for these failures, so they are known by its texts. */
static bool is_about_server_certificate(const char *text) {
  return strstr(text, "certificate verify failed") != NULL || strstr(text, "root certificate") != NULL ||
         strstr(text, "server certificate") != NULL;
}

void trilha_cli_hint_remedy(trilha_cli *cli, const trilha_error *error) {
  const explained *e = explain(error->code);
  if (strcmp(error->code, "OUTBOX_NOT_INSTALLED") == 0 || strcmp(error->code, "SCHEMA_MISSING") == 0)
    cli->outbox_not_found = true;
  if (strcmp(error->code, "STORE_NOT_INITIALIZED") == 0 && trilha_cli_hint_at_store(cli)) return;
  if (e == NULL || e->remedy.en == NULL) return;
  bool duty = cli->of_outbox && strcmp(error->code, "STORE_DENIED") == 0; /* not the roles of the event log */
  const char *remedy = trilha_cli_choose(cli, duty ? (trilha_cli_words){REMEDY_DUTY} : e->remedy);
  if (strcmp(error->code, "STORE_UNAVAILABLE") == 0 && is_about_server_certificate(error->text))
    remedy = trilha_cli_choose(cli, (trilha_cli_words){REMEDY_CERTIFICATE});
  if (remedy[0] != '\0') trilha_cli_hint(cli, SAY_PLAIN, remedy);
}

int trilha_cli_fail(trilha_cli *cli, const trilha_error *error) {
  if (trilha_cli_report_absent(cli, error)) return trilha_cli_exit_of(error);
  TRILHA_BUFFER_SCOPED text = {0};
  const char *meaning = describe(cli, error, &text);
  if (meaning != NULL) {
    trilha_cli_say(cli, SAY_ERROR_EXPLAINED, meaning, error->text, error->code);
  } else {
    trilha_cli_say(cli, SAY_ERROR, text.failed == TRILHA_OK ? trilha_buffer_text(&text).data : error->text,
                   error->code);
  }
  trilha_cli_hint_remedy(cli, error);
  return trilha_cli_exit_of(error);
}
