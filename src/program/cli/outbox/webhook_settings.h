/* cli/webhook_settings: the options of `worker run --webhook`, as a destination's entry in the file would have them. */
#ifndef TRILHA_CLI_OUTBOX_WEBHOOK_SETTINGS_H
#define TRILHA_CLI_OUTBOX_WEBHOOK_SETTINGS_H

#include "cli/core/cli_internal.h"
#include "config/node.h"

enum { TRILHA_CLI_STATUS_FIRST = 300, TRILHA_CLI_STATUS_LAST = 599 };

typedef struct trilha_cli_webhook_settings trilha_cli_webhook_settings;

/* Lays the flags and the environment over `declared`, which may be NULL and must outlive the result. Returns an exit
 * status. Free `*ret_settings` also on failure. */
int trilha_cli_webhook_settings_read(trilha_cli *cli, const trilha_cli_args *args, const trilha_config_node *declared,
                                     trilha_cli_webhook_settings **ret_settings);
const trilha_config_node *trilha_cli_webhook_settings_node(const trilha_cli_webhook_settings *settings);
void trilha_cli_webhook_settings_free(trilha_cli_webhook_settings *settings);

/* clang-format off */
#define TRILHA_CLI_WEBHOOK_OPTIONS \
    {"proxy", 0, TRILHA_CLI_TEXT, false, 0, "URL", \
     {"with --webhook: send through this HTTP proxy; with a password, use TRILHA_WEBHOOK_PROXY instead", \
      "com --webhook: enviar por este proxy HTTP; com senha, use TRILHA_WEBHOOK_PROXY"}}, \
    {"proxy-resolves", 0, TRILHA_CLI_FLAG, false, 0, NULL, \
     {"give the proxy the receiver's name, not a checked address; the proxy must then block internal addresses", \
      "passar ao proxy o nome do receptor, não um endereço verificado; o proxy deve então bloquear endereços internos"}}, \
    {"proxy-ca-file", 0, TRILHA_CLI_TEXT, false, 0, "FILE", \
     {"certificates to trust for an https:// proxy", "certificados confiáveis para um proxy https://"}}, \
    {"client-cert", 0, TRILHA_CLI_TEXT, false, 0, "FILE", \
     {"with --webhook: PEM client certificate for mutual TLS", "com --webhook: certificado PEM de cliente para TLS mútuo"}}, \
    {"client-key", 0, TRILHA_CLI_TEXT, false, 0, "FILE", \
     {"its private key; default: in the certificate's file", "sua chave privada; padrão: no arquivo do certificado"}}, \
    {"header", 0, TRILHA_CLI_TEXT, true, 0, "HEADER", \
     {"with --webhook: also send 'Name: value'; repeats; secret ones go in TRILHA_WEBHOOK_HEADERS, one a line", \
      "com --webhook: enviar também 'Nome: valor'; pode ser repetida; os secretos vão em " \
      "TRILHA_WEBHOOK_HEADERS, um por linha"}}, \
    {"permanent-status", 0, TRILHA_CLI_TEXT, false, 0, "LIST", \
     {"with --webhook: statuses that dead-letter a message at once, such as 400,404-406, or none; default 400,413,415,422", \
      "com --webhook: status que geram dead letter de imediato, como 400,404-406, ou none; padrão " \
      "400,413,415,422"}}, \
    {"id-per-revision", 0, TRILHA_CLI_FLAG, false, 0, NULL, \
     {"with --webhook: every correction gets a new webhook-id, also if an earlier revision may have been applied", \
      "com --webhook: toda correção ganha novo webhook-id, mesmo que uma revisão anterior possa ter sido aplicada"}}
/* clang-format on */

#endif
