/* cli/log/keyring: `trilha keyring add|list`: the file of redaction keys. */
#include <stdio.h>

#include "base/clock.h"
#include "base/error.h"
#include "cli/core/cli_internal.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "os/shell.h"
#include "redaction/redaction.h"

#define KEYRING_BYTES_MAX ((size_t)1 << 20)
enum { KID_MAX = 16 };

/* "file:PATH" is accepted as well as PATH, so that one value serves --keyring and this verb. */
static const char *path_of(const char *operand) {
  return strncmp(operand, "file:", 5) == 0 ? operand + 5 : operand;
}

/* k20260615: the day the key was made says which is newer. */
static void kid_of_today(char kid[KID_MAX + 1]) {
  char today[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_clock_wall_us(), today);
  snprintf(kid, KID_MAX + 1, "k%.4s%.2s%.2s", today, today + 5, today + 8);
}

static int trilha_cli_run_keyring_add(trilha_cli *cli, const trilha_cli_args *args) {
  const char *path = path_of(args->operands[0]), *kid = trilha_cli_value(args, "kid");
  char today[KID_MAX + 1];
  trilha_error error = {0};
  kid_of_today(today);
  if (kid == NULL) kid = today;
  bool dry = cli->dry_run;
  const bool stage = trilha_cli_has(args, "stage"), activate = trilha_cli_has(args, "activate");
  if (stage && activate) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "stage", "activate");
  const trilha_keyring_step step = activate ? TRILHA_KEY_ACTIVATE : stage ? TRILHA_KEY_STAGE : TRILHA_KEY_ADD;
  trilha_status status = trilha_keyring_change(trilha_text_of(path), trilha_text_of(kid), step, dry, &error);
  if (status != TRILHA_OK) return trilha_cli_fail(cli, &error);
  if (cli->json) {
    TRILHA_BUFFER_SCOPED json = {0};
    trilha_json_put_string(&json, "kid", kid);
    trilha_json_put_string(&json, "file", path);
    if (dry) trilha_json_put_bool(&json, "dry_run", true);
    trilha_cli_put_members(cli, &json);
    return TRILHA_EXIT_OK;
  }
  if (activate && dry)
    trilha_cli_tell(cli, "would make %s the newest key of %s", "tornaria %s a chave mais nova de %s", kid, path);
  else if (activate)
    trilha_cli_tell(cli, "%s is now the newest key of %s", "%s agora é a chave mais nova de %s", kid, path);
  else if (dry)
    trilha_cli_tell(cli, SAY_KEY_WOULD_ADD, kid, path);
  else if (stage)
    trilha_cli_tell(cli, "staged the key %s in %s; restart every process, then repeat with --activate",
                    "chave %s preparada em %s; reinicie todos os processos e repita com --activate", kid, path);
  else
    trilha_cli_tell(cli, SAY_KEY_ADDED, kid, path);
  trilha_cli_puts(&cli->out, "\n");
  if (!dry) trilha_cli_hint(cli, SAY_KEY_KEEP, path);
  return TRILHA_EXIT_OK;
}

static void list_kid(trilha_cli *cli, trilha_text kid, bool newest) {
  if (cli->json) {
    TRILHA_BUFFER_SCOPED json = {0};
    trilha_json_put_text(&json, "kid", kid);
    trilha_json_put_bool(&json, "newest", newest);
    trilha_cli_put_members(cli, &json);
    return;
  }
  trilha_cli_put_safe(&cli->out, kid);
  if (newest) trilha_cli_tell(cli, SAY_KEY_NEWEST);
  trilha_cli_puts(&cli->out, "\n");
}

/* The next line that names a key, from *at on; absent at the end. Only what stands before the colon ever leaves this
 * function. */
static trilha_text next_kid(trilha_text text, size_t *at) {
  while (*at < text.size) {
    const char *line = text.data + *at, *end = memchr(line, '\n', text.size - *at);
    size_t size = end == NULL ? text.size - *at : (size_t)(end - line);
    *at += size + 1;
    const char *colon = memchr(line, ':', size);
    if (colon != NULL && line[0] != '#') return (trilha_text){line, (size_t)(colon - line)};
  }
  return (trilha_text){NULL, 0};
}

static int trilha_cli_run_keyring_list(trilha_cli *cli, const trilha_cli_args *args) {
  TRILHA_BUFFER_SCOPED text, source;
  const char *path = path_of(args->operands[0]);
  trilha_keyring *keyring = NULL;
  trilha_error error = {0};
  size_t at = 0;
  trilha_buffer_init(&text, 0);
  trilha_buffer_init(&source, 0);
  trilha_buffer_add_format(&source, "file:%s", path);
  trilha_status status = trilha_keyring_load(trilha_buffer_text(&source), &keyring, &error); /* is it sound? */
  if (status == TRILHA_OK) status = trilha_cli_read_file(path, KEYRING_BYTES_MAX, &text, &error);
  trilha_keyring_free(keyring);
  if (status != TRILHA_OK) return trilha_cli_fail(cli, &error);
  for (trilha_text kid = next_kid(trilha_buffer_text(&text), &at); kid.data != NULL;) {
    trilha_text next = next_kid(trilha_buffer_text(&text), &at);
    list_kid(cli, kid, next.data == NULL);
    kid = next;
  }
  explicit_bzero(text.data, text.capacity);
  return TRILHA_EXIT_OK;
}

/* clang-format off */
static const trilha_cli_option keyring_add_options[] = {
    {"kid",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "NAME",
     {"the key's name, 1-16 of a-z, 0-9 and -; default: k and today's date",
      "nome da chave, 1-16 de a-z, 0-9 e -; padrão: k e a data de hoje"}},
    {"stage", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"add the key as the oldest: it is recognised, and not used yet", "acrescentar a chave como a mais antiga: é reconhecida, mas ainda não usada"}},
    {"activate", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"add nothing; make the staged key the newest", "não acrescentar nada; tornar a chave preparada a mais nova"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_keyring_add =
  {.noun = "keyring",
   .name = "add",
   .summary = {"add a fresh redaction key to a keyring file", "acrescentar uma chave de redação nova a um arquivo"},
   .explains = {"Adds a random key to the file, and creates the file with mode 0600 if needed. New events "
                "use the newest key; tokens made with older keys stay valid.",
                "Acrescenta uma chave aleatória ao arquivo, e o cria com modo 0600 se preciso. Eventos novos "
                "usam a chave mais nova; os tokens das anteriores continuam válidos."},
   .manual = "A lost key cannot be recovered: its tokens can no longer be matched to values, and the fields sealed "
             "under it are lost. Back the file up separately from the database.",
   .operands = "FILE",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = keyring_add_options,
   .examples = {{"trilha keyring add ~/.config/trilha/keyring",
                 {"then: " TRILHA_OS_EXPORT("TRILHA_KEYRING", "file:$HOME/.config/trilha/keyring"),
                  "depois: " TRILHA_OS_EXPORT("TRILHA_KEYRING", "file:$HOME/.config/trilha/keyring")}}},
   .run = trilha_cli_run_keyring_add};

const trilha_cli_verb trilha_cli_verb_keyring_list =
  {.noun = "keyring",
   .name = "list",
   .summary = {"list the key names of a keyring file", "listar os nomes das chaves de um arquivo"},
   .explains = {"Lists the names of the keys, oldest first; never the keys.",
                "Lista os nomes das chaves, da mais antiga à mais nova; nunca as chaves."},
   .operands = "FILE",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_JSON,
   .examples = {{"trilha keyring list trilha.keyring",
                 {"before a rotation", "antes de uma rotação"}}},
   .run = trilha_cli_run_keyring_list};
/* clang-format on */
