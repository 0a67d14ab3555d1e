/* cli/serve_messages: what serve, config and token say, English then Portuguese. Room: cli. */
#ifndef TRILHA_CLI_SERVE_SERVE_MESSAGES_H
#define TRILHA_CLI_SERVE_SERVE_MESSAGES_H

#define SAY_AUDIT_MORE  "next page: --after %lld", "próxima página: --after %lld"
#define SAY_CONFIG_FINE "the configuration is fine", "a configuração está correta"
#define SAY_SERVING \
  "API on %s port %u, health and metrics on %s port %u", "API em %s porta %u, saúde e métricas em %s porta %u"
#define SAY_SERVING_WITHOUT_API "no API; health and metrics on %s port %u", "sem API; saúde e métricas em %s porta %u"
#define SAY_SERVE_STOPPING \
  "stopping: waiting for requests in progress", "parando: aguardando as requisições em andamento"
#define SAY_TOKEN_KEY_MADE                                                        \
  "created %s (keep it private) and %s.pub; add the second to serve.access.keys", \
      "criados %s (guarde-o em segredo) e %s.pub; ponha o segundo em serve.access.keys"

#endif
