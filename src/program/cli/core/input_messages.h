/* cli/input_messages: texts about files, times and the configuration, in English and Portuguese. */
#ifndef TRILHA_CLI_CORE_INPUT_MESSAGES_H
#define TRILHA_CLI_CORE_INPUT_MESSAGES_H

#define SAY_TIME_INVALID                                                                                    \
  "--%s '%s' must be " TRILHA_MOMENT_FORMS " [%s]",                                                         \
      "--%s '%s' deve ser data e hora ISO 8601 com Z ou deslocamento, como 2026-06-15T10:30:00Z, uma data " \
      "(2026-06-15, "                                                                                       \
      "meia-noite UTC) ou uma duração antes de agora (90s, 15m, 1h, 7d) [%s]"
#define SAY_TIME_WITHOUT_OFFSET                                                  \
  "--%s '%s' has no time zone: add Z for UTC, or an offset such as -03:00 [%s]", \
      "--%s '%s' não tem fuso horário: acrescente Z para UTC ou um deslocamento como -03:00 [%s]"
#define SAY_USE_NDJSON                                                                                   \
  "the input holds several values; to publish whole requests, use --ndjson without --type and --origin", \
      "a entrada tem vários valores; para publicar pedidos inteiros, use --ndjson sem --type e --origin"
#define SAY_USE_JSONL                                                      \
  "the input holds several values; to validate each of them, use --jsonl", \
      "a entrada tem vários valores; para validar cada um, use --jsonl"
#define SAY_FILE_SKIPPED                                           \
  "skipped %s: only visible .json, .yaml and .yml files are read", \
      "%s foi ignorado: só arquivos .json, .yaml e .yml visíveis são lidos"
#define SAY_MORE_FILES_SKIPPED "skipped %zu more such files", "mais %zu arquivos assim foram ignorados"
#define SAY_TYPE_FILTER_UNKNOWN                                                                    \
  "no type '%s' is registered; --type takes an exact name, and 'trilha registry list' shows them", \
      "nenhum tipo '%s' está registrado; --type recebe um nome exato, e 'trilha registry list' os mostra"
#define SAY_TYPE_FILTER_NEAR "did you mean %s?", "você quis dizer %s?"
#define SAY_CONFIG_NEEDED_FOR_STORE                           \
  "%s may name the store; correct the file, or give --store", \
      "%s pode indicar o armazenamento; corrija o arquivo ou informe --store"
#define SAY_CONFIG_MISNAMED                                                         \
  "warning: %s is not read; rename it to trilha.yaml, or name it in TRILHA_CONFIG", \
      "aviso: %s não é lido; renomeie-o para trilha.yaml ou indique-o em TRILHA_CONFIG"
#define SAY_CONFIG_IGNORED                                                                  \
  "continuing without %s: its keyring, proxy, archive and telemetry settings are not used", \
      "continuando sem %s: seus ajustes de keyring, proxy, archive e telemetry não são usados"
#define SAY_CONFIG_PART_IGNORED "continuing without the '%s' setting of %s", "continuando sem o ajuste '%s' de %s"
#define SAY_DEFAULT_STORE_UNUSED                                                          \
  "using the store that %s names, not the trilha.db in this folder; --store chooses one", \
      "usando o armazenamento indicado em %s, não o trilha.db desta pasta; --store escolhe um"

#endif
