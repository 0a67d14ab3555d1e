/* cli/messages: the sentences of the program, English then Portuguese (help texts: beside each subcommand). Room: cli.
 *
 * A name stands for two arguments, so that the compiler checks both formats against what is passed:
 * trilha_cli_say(cli, SAY_NO_STORE, url). The contract's quoted messages (ruling R5) come from the library and are not
 * here. */
#ifndef TRILHA_CLI_CORE_MESSAGES_H
#define TRILHA_CLI_CORE_MESSAGES_H

#include "os/shell.h"

/* --- the command line ---------------------------------------------------------------------------------- */
#define SAY_UNKNOWN_WORD "unknown command '%s'", "comando desconhecido '%s'"
#define SAY_UNKNOWN_WORD_NEAR \
  "unknown command '%s'; did you mean 'trilha %s'?", "comando desconhecido '%s'; você quis dizer 'trilha %s'?"
#define SAY_UNKNOWN_WORD_NEAR_VERB \
  "unknown command '%s'; did you mean 'trilha %s %s'?", "comando desconhecido '%s'; você quis dizer 'trilha %s %s'?"
#define SAY_UNKNOWN_VERB "'trilha %s' has no command '%s'", "'trilha %s' não tem o comando '%s'"
#define SAY_UNKNOWN_VERB_NEAR                                      \
  "'trilha %s' has no command '%s'; did you mean 'trilha %s %s'?", \
      "'trilha %s' não tem o comando '%s'; você quis dizer 'trilha %s %s'?"
#define SAY_UNKNOWN_OPTION "unknown option '%s'", "opção desconhecida '%s'"
#define SAY_UNKNOWN_OPTION_NEAR \
  "unknown option '%s'; did you mean '--%s'?", "opção desconhecida '%s'; você quis dizer '--%s'?"
#define SAY_OPTION_TWICE        "option --%s was given twice", "a opção --%s foi dada duas vezes"
#define SAY_OPTION_IS_A_FLAG    "option --%s takes no value", "a opção --%s não recebe valor"
#define SAY_OPTION_NEEDS_VALUE  "option --%s needs a value: %s", "a opção --%s precisa de um valor: %s"
#define SAY_OPTION_NOT_FOR_VERB "option --%s does not apply here", "a opção --%s não se aplica aqui"
#define SAY_COMMAND_AS_WORDS                                                    \
  "option --%s takes a program and its arguments as separate words, without =", \
      "a opção --%s recebe um programa e seus argumentos como palavras separadas, sem ="
#define SAY_NOT_A_NUMBER \
  "option --%s must be a whole number, not '%s'", "a opção --%s deve ser um número inteiro, não '%s'"
#define SAY_NUMBER_TOO_SMALL "option --%s must be at least %d", "a opção --%s deve ser no mínimo %d"
#define SAY_NUMBER_TOO_LARGE "option --%s must be at most %d", "a opção --%s deve ser no máximo %d"
#define SAY_OPERAND_MISSING  "missing argument: %s", "falta algo: %s"
#define SAY_OPERAND_TOO_MANY "unexpected argument '%s'", "argumento inesperado: '%s'"
#define SAY_UNKNOWN_SHELL \
  "no completion for '%s': choose bash, zsh or fish", "não há autocompletar para '%s': só bash, zsh e fish"
#define SAY_TRY_HELP "see '%s --help'", "veja '%s --help'"

/* --- the program ------------------------------------------------------------------------------------------ */
#define SAY_NO_MEMORY     "out of memory", "memória esgotada"
#define SAY_OUTPUT_FAILED "cannot write the output: %s", "não foi possível escrever a saída: %s"
#define SAY_PROGRAM_SUMMARY                                                      \
  "Trilha is an event log and a transactional outbox, on SQLite or PostgreSQL.", \
      "A Trilha é um log de eventos e um outbox transacional, em SQLite ou PostgreSQL."
#define SAY_USAGE    "usage", "uso"
#define SAY_COMMANDS "commands", "comandos"
#define SAY_OPTIONS  "options", "opções"
#define SAY_EXAMPLES "examples", "exemplos"
#define SAY_EXITS                                                                                                 \
  "exit status: 0 success, 1 the operation failed, 2 usage, 3 refused by validation, 4 store unavailable",        \
      "código de saída: 0 sucesso, 1 a operação falhou, 2 uso, 3 recusado pela validação, 4 armazenamento " \
      "indisponível"
#define SAY_ENVIRONMENT                                                                      \
  "environment: TRILHA_STORE and TRILHA_KEYRING are the defaults of --store and --keyring; " \
  "NO_COLOR turns colours off",                                                              \
      "ambiente: TRILHA_STORE e TRILHA_KEYRING são os padrões de --store e --keyring; NO_COLOR desliga as cores"
#define SAY_MORE_HELP                                                               \
  "'trilha help NAME' explains a command or group; 'trilha help --all' lists all.", \
      "'trilha help NOME' explica um comando ou grupo; 'trilha help --all' lista tudo."

/* --- errors and what to do about them --------------------------------------------------------------------- */
#define SAY_PLAIN             "%s", "%s"
#define SAY_ERROR             "%s [%s]", "%s [%s]"
#define SAY_ERROR_EXPLAINED   "%s (%s) [%s]", "%s (%s) [%s]"
#define REMEDY_INIT           "", "rode antes 'trilha init' (com o mesmo --store)" /* the library says it in English */
#define REMEDY_UPGRADE_OUTBOX "", "rode 'trilha outbox install'"                   /* likewise */
#define REMEDY_INSTALL        "", "confira o caminho ou rode antes 'trilha outbox install'" /* likewise */
#define REMEDY_NEWER          "use that newer version", "use essa versão mais nova"
#define REMEDY_URL                                          \
  "give --store sqlite:PATH or postgresql://HOST/DATABASE", \
      "use --store sqlite:CAMINHO ou "                      \
      "postgresql://SERVIDOR/BANCO"
#define REMEDY_REGISTER                                                                               \
  "register it with 'trilha registry apply FILE'; 'trilha registry list' shows the registered types", \
      "registre-o com 'trilha registry apply ARQUIVO'; 'trilha registry list' mostra os tipos registrados"
#define REMEDY_DEPRECATED                                                     \
  "that version is deprecated; 'trilha registry list' shows the active ones", \
      "essa versão está obsoleta; 'trilha registry list' mostra as ativas"
#define REMEDY_PAYLOAD_OBJECT "the payload must be a JSON object: {…}", "o payload deve ser um objeto JSON: {…}"
#define REMEDY_KEYRING                                                                                    \
  "make a keyring with 'trilha keyring add FILE' and give it with --keyring file:FILE or TRILHA_KEYRING", \
      "crie um chaveiro com 'trilha keyring add ARQUIVO' e informe-o com --keyring file:ARQUIVO ou TRILHA_KEYRING"
#define REMEDY_RAISE_VERSION "register the change under a higher versao", "registre a mudança sob uma versao maior"
#define REMEDY_REPEAT                                                           \
  "repeat the command; a publish with the same event id is never stored twice", \
      "repita o comando; uma publicação com o mesmo id de evento nunca é gravada duas vezes"
#define REMEDY_KEYRING_SOURCE                                             \
  "write 'file:' before the path, such as --keyring file:trilha.keyring", \
      "escreva 'file:' antes do caminho, como em --keyring file:trilha.keyring"
#define REMEDY_SERVER                                                                       \
  "check the host, port, database, role and password in --store, and that the server runs", \
      "confira servidor, porta, banco, usuário e senha em --store e se o servidor está no ar"
#define REMEDY_CERTIFICATE                                                                              \
  "check that --store has the certificate's host name, and name the server's CA with sslrootcert=FILE", \
      "confira se --store tem o nome de servidor do certificado e indique a CA do servidor com sslrootcert=ARQUIVO"
#define REMEDY_LATER "nothing was stored; try again", "nada foi gravado; tente de novo"
#define REMEDY_PATH                                                                   \
  "check the path and its permissions; a relative path starts at the current folder", \
      "confira o caminho e as permissões; um caminho relativo parte da pasta atual"
#define REMEDY_JSON                                                        \
  "correct the text at that position; it must be one complete JSON value", \
      "corrija o texto nessa posição; deve ser um único valor JSON completo"
#define REMEDY_REQUEST \
  "'trilha publish --help' lists the members of a request", "'trilha publish --help' lista os membros de um pedido"
#define REMEDY_FIND_EVENT                                                            \
  "'trilha events list' lists the events; check that --store names the right store", \
      "'trilha events list' lista os eventos; confira se --store indica o armazenamento certo"
#define REMEDY_FIND_LETTER "'trilha dlq list' lists the dead letters", "'trilha dlq list' lista as dead letters"
#define REMEDY_HANDLER                                                                  \
  "give a program on PATH, or the path of one that may be executed, such as ./handler", \
      "indique um programa do PATH, ou o caminho de um que possa ser executado, como ./handler"
#define REMEDY_SCHEMA                                                    \
  "give --schema NAME, the application schema that contains the outbox", \
      "informe --schema NOME, o schema da aplicação a que o outbox pertence"
#define REMEDY_GRANT                                                                                                    \
  "PostgreSQL: have the owner run 'trilha grant ROLE --duty writer' (operator for trilha serve, reader to read "        \
  "only); only the owner may init, grant and revoke; SQLite: check the file's permissions",                             \
      "PostgreSQL: peça ao dono que rode 'trilha grant ROLE --duty writer' (operator para o trilha serve, reader só " \
      "para ler); só o dono pode rodar init, grant e revoke; SQLite: confira as permissões do arquivo"
#define REMEDY_DUTY                                                                                                     \
  "PostgreSQL: have the schema's owner run 'trilha outbox grant ROLE --duty DUTY'; only the "                           \
  "owner may install, grant and run the steps of a restore; SQLite: check the file's permissions",                      \
      "PostgreSQL: peça ao dono do schema 'trilha outbox grant PAPEL --duty FUNÇÃO'; install, grant e os passos de " \
      "uma restauração cabem só a ele; SQLite: confira as permissões do arquivo"
#define REMEDY_DESTINATION "'trilha outbox routes' lists the destinations", "'trilha outbox routes' lista os destinos"
#define REMEDY_FIND_MESSAGE                                                    \
  "'trilha outbox lanes' shows the ids of waiting messages, under MESSAGE_ID", \
      "'trilha outbox lanes' mostra os ids das mensagens em espera, em MESSAGE_ID"
#define REMEDY_NOT_DEAD                                                                                                 \
  "'trilha outbox show ID' shows its state; 'trilha outbox resend ID --destination NAME' sends a delivered message "    \
  "again",                                                                                                              \
      "'trilha outbox show ID' mostra o estado; 'trilha outbox resend ID --destination NAME' reenvia uma mensagem já " \
      "entregue"
#define REMEDY_RECONCILE                                                                                             \
  "check the destination and record its answer with 'trilha outbox reconcile ID --destination NAME --says FACT' or " \
  "--reconciliation TEXT; --override discards the message unchecked",                                                \
      "consulte o destino e registre a resposta com 'trilha outbox reconcile ID --destination NAME --says FACT' ou " \
      "--reconciliation "                                                                                            \
      "TEXTO; --override descarta a mensagem sem conferir"
#define REMEDY_KEY_FILE                                                                                          \
  "check the path and its permissions; for local development 'trilha token issue dev.pem' makes the keys of "    \
  "tokens",                                                                                                      \
      "confira o nome e as permissões; para desenvolvimento local 'trilha token issue dev.pem' cria as chaves " \
      "dos tokens"
#define REMEDY_OTHER_FILE "choose another file with --store", "escolha outro arquivo com --store"
#define REMEDY_CORRUPT                                                                                     \
  "keep a copy of the file and its -wal, run 'PRAGMA integrity_check' in sqlite3, and restore the backup", \
      "guarde uma cópia do arquivo e do -wal, veja o que diz 'PRAGMA integrity_check' no sqlite3 e restaure o backup"
#define REMEDY_COMPARE                                                                                               \
  "use the Trilha that made this store, or choose another with --store; 'trilha init --print-sql' prints what is "   \
  "expected",                                                                                                        \
      "use a Trilha que criou esse armazenamento, ou escolha outro com --store; 'trilha init --print-sql' mostra o " \
      "esperado"
#define REMEDY_LOCAL_DISK   "put the store on a local disk", "ponha o armazenamento num disco local"
#define REMEDY_KEYRING_MODE "chmod 600 the keyring file", "proteja o arquivo de chaves com chmod 600"

/* --- events ------------------------------------------------------------------------------------------------- */
#define SAY_PAGE_FOOT      "%lld–%lld of %lld", "%lld–%lld de %lld"
#define SAY_PAGE_NONE      "no event matches", "nenhum evento corresponde"
#define SAY_PAGE_EMPTY     "this page is empty; %lld events match", "esta página está vazia; %lld eventos correspondem"
#define SAY_EVENTS         "events", "eventos"
#define SAY_STOPPED        "stopped as asked", "parado a pedido"
#define SAY_CONTINUE_AFTER "continue with --after %lld", "continue com --after %lld"
#define SAY_NOT_TOGETHER \
  "options --%s and --%s cannot be given together", "as opções --%s e --%s não podem ser dadas juntas"
#define SAY_TAILING \
  "waiting for events after sequence %lld; Ctrl-C ends", "aguardando eventos após a sequência %lld; Ctrl-C encerra"

/* --- init --------------------------------------------------------------------------------------------------- */
#define SAY_MIGRATION_APPLIED "applied", "aplicada"
#define SAY_MIGRATION_PRESENT "already there", "já presente"
#define SAY_MIGRATION_ADOPTED "compared and adopted", "comparada e adotada"
#define SAY_MIGRATION_PENDING "would be applied", "seria aplicada"

/* --- publish ------------------------------------------------------------------------------------------------ */
#define SAY_LINE          "line %lld: ", "linha %lld: "
#define SAY_LINES         "lines", "linhas"
#define SAY_PUBLISHED     "%s is on disk as sequence %lld, event %s", "%s está em disco com a sequência %lld, evento %s"
#define SAY_WOULD_PUBLISH "%s@%s would be accepted and stored as %s", "%s@%s seria aceito e gravado como %s"
#define SAY_CHECK_SUMMARY "%lld would be accepted, %lld refused", "%lld seriam aceitos, %lld recusados"
#define SAY_REPEATED_SAME                                           \
  "already there as sequence %lld with the same content, event %s", \
      "já estava lá com a sequência %lld e o mesmo conteúdo, evento %s"
#define SAY_REPEATED_UNKNOWN                                                   \
  "already there as sequence %lld; the contents cannot be compared; event %s", \
      "já estava lá com a sequência %lld; não há como saber se o conteúdo é o mesmo; evento %s"
#define SAY_STOPPED_AT_LINE "stopped at line %lld", "parado na linha %lld"
#define SAY_PUBLISH_SUMMARY \
  "%lld published, %lld repeated, %lld failed", "%lld publicados, %lld repetidos, %lld falharam"
#define SAY_READ_FAILED    "cannot read the input: %s", "não foi possível ler a entrada: %s"
#define SAY_OPEN_FAILED    "cannot open %s: %s", "não foi possível abrir %s: %s"
#define SAY_FILE_TWICE     "the file was given twice", "o arquivo foi dado duas vezes"
#define SAY_OPTION_MISSING "option --%s is required", "falta a opção --%s"
#define SAY_READING_TERMINAL \
  "reading the payload from the terminal; Ctrl-D ends it", "lendo o payload do terminal; Ctrl-D termina"

/* --- registry ----------------------------------------------------------------------------------------------- */
#define SAY_TYPE_ADDED        "added", "adicionado"
#define SAY_TYPE_WOULD_ADD    "would be added", "seria adicionado"
#define SAY_TYPE_CHANGED      "status or description changed", "status ou descrição alterados"
#define SAY_TYPE_WOULD_CHANGE "status or description would change", "status ou descrição seriam alterados"
#define SAY_TYPE_UNCHANGED    "unchanged", "sem mudança"
#define SAY_TYPE_REFUSED      "refused", "recusado"
#define SAY_NOTHING_REGISTERED \
  "nothing was registered: one invalid version rejects all", "nada foi registrado: uma versão inválida rejeita todas"
#define SAY_NO_TYPES                                                   \
  "no type is registered yet; 'trilha registry apply FILE' adds some", \
      "nenhum tipo registrado ainda; 'trilha registry apply ARQUIVO' adiciona"
#define SAY_NO_SUCH_TYPE    "%s%s%s is not registered", "%s%s%s não está registrado"
#define SAY_DEPRECATED      "%s%s%s is deprecated now", "%s%s%s agora está obsoleto"
#define SAY_WOULD_DEPRECATE "%s%s%s would be deprecated", "%s%s%s ficaria obsoleto"

/* --- schema --------------------------------------------------------------------------------------------------- */
#define SAY_INSTANCE_VALID   "valid", "válido"
#define SAY_INSTANCE_INVALID "invalid", "inválido"
#define SAY_MORE_ERRORS      "    … and %zu more", "    … e mais %zu"
#define SAY_USE_REF_DIR                                                        \
  "nothing is fetched; give the folder that holds it with --ref-dir BASE=DIR", \
      "nada é buscado na rede; indique a pasta que o contém com --ref-dir BASE=DIR"
#define SAY_LEFT_OUT "%s was left out: %s", "%s ficou de fora: %s"

/* --- keyring -------------------------------------------------------------------------------------------------- */
#define SAY_KEY_ADDED     "key %s added to %s", "chave %s adicionada a %s"
#define SAY_KEY_WOULD_ADD "key %s would be added to %s", "chave %s seria adicionada a %s"
#define SAY_KEY_KEEP                                                                                          \
  "keep %s secret and backed up: without it, sealed fields are lost and hashes cannot be matched to values",  \
      "mantenha %s em segredo e com backup: sem ele, os campos selados se perdem e os hashes não podem ser " \
      "comparados com valores"
#define SAY_KEY_MADE                                                                   \
  "created the keyring %s; to use it: " TRILHA_OS_EXPORT("TRILHA_KEYRING", "file:%s"), \
      "chaveiro %s criado; para usá-lo: " TRILHA_OS_EXPORT("TRILHA_KEYRING", "file:%s")
#define SAY_KEY_NEWEST "  (newest: used for new events)", "  (mais nova: usada em eventos novos)"

#endif
