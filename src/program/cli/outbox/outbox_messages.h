/* cli/outbox_messages: what outbox and worker say, English then Portuguese. Room: cli. */
#ifndef TRILHA_CLI_OUTBOX_OUTBOX_MESSAGES_H
#define TRILHA_CLI_OUTBOX_OUTBOX_MESSAGES_H

#define SAY_OUTBOX_GRANTED  "%s now has the duty %s", "%s agora tem a função %s"
#define SAY_ROUTE_ADDED     "%s goes to %s", "%s vai para %s"
#define SAY_ROUTE_REMOVED   "%s no longer goes to %s", "%s não vai mais para %s"
#define SAY_NO_ROUTES       "no routes: no type is accepted yet", "nenhuma rota: nenhum tipo é aceito ainda"
#define SAY_NO_DESTINATIONS "no destinations", "nenhum destino"
#define SAY_NO_HANDLERS     "no handlers", "ninguém trata eventos ou mensagens"
#define SAY_NO_LANES        "nothing is waiting", "nada espera"
#define SAY_ROUTE_LEAVES_LANES                                                                                      \
  "warning: %lld lanes still have messages for %s, and any worker of that destination will send them; "             \
  "`trilha outbox lanes` lists them and `trilha outbox discard ID --destination NAME --reason TEXT` gives them up", \
      "aviso: %lld faixas ainda têm mensagens para %s, e qualquer worker desse destino as enviará; "              \
      "`trilha outbox lanes` as lista e `trilha outbox discard ID --destination NAME --reason TEXT` as descarta"
#define SAY_AT_QUOTA                                                                                      \
  "%.*s is at its quota for %.*s: %lld lanes in flight of %lld allowed for one tenant, and more are due", \
      "%.*s atingiu sua cota em %.*s: %lld faixas em curso de %lld permitidas por tenant, e há outras esperando"
#define SAY_TENANTS_REST "%lld more tenants have lanes with messages", "mais %lld tenants têm faixas com mensagens"
#define SAY_LANES_NEXT                                                            \
  "there may be more; to page through all, repeat the command with --after %lld", \
      "pode haver mais; para paginar, repita o comando com --after %lld"
#define SAY_LANE_RETRIED   "%s is on its way to %s again", "%s está a caminho de %s de novo"
#define SAY_LANE_DISCARDED "%s was discarded for %s", "%s foi descartada para %s"
#define SAY_LANE_WOULD     "%s for %s is %s and would be changed", "%s para %s está %s e seria alterada"
#define SAY_LANE_WOULD_NOT                                                \
  "%s for %s is %s: only a DeadLettered one can be retried or discarded", \
      "%s para %s está %s: só uma DeadLettered pode ser repetida ou descartada"
#define SAY_LANES_WOULD \
  "%lld would be changed; add --yes to apply", "%lld seriam alteradas; acrescente --yes para aplicar"
#define SAY_LANES_CHANGED "%lld changed", "%lld alteradas"
#define SAY_LANES_PASSED                                                \
  "; %lld were being sent, or were changed by somebody else meanwhile", \
      "; %lld estavam em envio, ou foram alteradas por outra pessoa nesse meio-tempo"
#define SAY_LANES_FAILED                                                                                \
  "; %lld failed, the first %s, and %lld were not tried: fix the cause and run the same command again", \
      "; %lld falharam, a primeira %s, e %lld não foram tentadas: corrija a causa e repita o comando"
#define SAY_ONE_OR_MANY                                                \
  "name one message, or select dead ones by --code, --before or both", \
      "indique uma mensagem, ou selecione dead letters com --code, --before ou ambas"
#define SAY_CORRECTED       "%s has revision %lld", "%s tem a revisão %lld"
#define SAY_CORRECTED_WOULD "%s would have revision %lld", "%s teria a revisão %lld"
#define SAY_CORRECTED_LATE \
  "already acknowledged in an earlier revision by: %s", "já aceita numa revisão anterior por: %s"
#define SAY_RECORDED            "%s: %s by %s is recorded", "%s: %s por %s foi registrado"
#define SAY_RECORDED_BEFORE     "%s: %s by %s was already recorded", "%s: %s por %s já estava registrado"
#define SAY_NOT_FOR_DESTINATION "%s does not go to %s", "%s não vai para %s"
#define SAY_WORKER_TRANSPORT                                                                                           \
  "choose a transport: one of --kafka, --bus, --stdout, --webhook URL and --exec CMD; or declare the destination for " \
  "this source in trilha.yaml",                                                                                        \
      "escolha um transporte: --kafka, --bus, --stdout, --webhook URL ou --exec CMD; ou declare o destino para esta "  \
      "fonte no trilha.yaml"
#define SAY_WORKER_DONE \
  "sent %lld, failed attempts %lld, dead letters %lld", "enviadas %lld, tentativas com falha %lld, dead letters %lld"
#define SAY_WORKER_WHY "'trilha outbox lanes' says why", "'trilha outbox lanes' diz por quê"
#define SAY_WORKER_HELD                                                                           \
  "lanes are held: the destination's circuit breaker is open; 'trilha outbox breakers' says why", \
      "há faixas retidas: o circuit breaker do destino está aberto; 'trilha outbox breakers' diz por quê"
#define SAY_WORKER_IDLE                                                           \
  "nothing was due; 'trilha outbox lanes' shows what is waiting, and until when", \
      "nada estava pronto para envio; 'trilha outbox lanes' mostra o que espera, e até quando"
#define SAY_NO_INBOX     "nothing was accepted", "nada foi aceito"
#define SAY_NO_CONFLICTS "no conflicts", "nenhum conflito"
#define SAY_NO_SOURCES   "the configuration registers no source", "a configuração não registra nenhuma fonte"
#define SAY_SOURCE_NOT_WITH                                                           \
  "--source and --all-sources take this setting from the configuration: remove --%s", \
      "--source e --all-sources tiram este ajuste da configuração: remova --%s"
#define SAY_CONFIG_WITHOUT_SOURCE \
  "--config is for --source NAME or --all-sources", "--config é para --source NAME ou --all-sources"
#define SAY_NO_SOURCE_SERVES \
  "none of the chosen sources has the destination %s", "nenhuma das fontes escolhidas tem o destino %s"
#define SAY_PURGE_STOPPED "run it again to resume", "execute de novo para continuar"
#define SAY_ASKED \
  "%lld recorded, %lld known, %lld not answered", "%lld registradas, %lld já conhecidas, %lld sem resposta"
#define SAY_ASKED_FAILED "%s: %s", "%s: %s"
#define SAY_SAYS_OR_EXEC                                                                       \
  "give the destination's answer with --says FACT, or a program that asks it with --exec CMD", \
      "informe a resposta do destino com --says FACT, ou um programa que o consulte com --exec CMD"
#define SAY_EXEC_STATES \
  "with --exec the program gives the answer: remove --%s", "com --exec o programa dá a resposta: remova --%s"
#define SAY_PATH_HELD                                                                                               \
  "%s is delivered by %s: nothing of it is accepted or sent here until 'trilha outbox take PATTERN --reason TEXT'", \
      "%s é entregue por %s: nada disso é aceito ou enviado aqui até 'trilha outbox take PATTERN --reason TEXT'"
#define SAY_PATH_HELD_BEFORE "%s was held by %s already", "%s já estava com %s"
#define SAY_PATH_TAKEN                                      \
  "%s is delivered here from now on; lanes released: %lld", \
      "%s é entregue aqui a partir de agora; faixas liberadas: %lld"
#define SAY_NO_PATHS    "no other dispatcher holds a type", "nenhum outro despachante detém um tipo"
#define SAY_IMPORT_ROWS "rows imported", "linhas importadas"
#define SAY_IMPORT_WOULD                                           \
  "%lld would be imported, %lld already are; add --yes to import", \
      "%lld seriam importadas, %lld já foram; acrescente --yes para importar"
#define SAY_IMPORT_DONE "%lld imported, and nothing is left", "%lld importadas, e nada resta"
#define SAY_IMPORT_STOPPED \
  "%lld of %lld imported; run it again to resume", "%lld de %lld importadas; execute de novo para continuar"
#define SAY_NO_DECLARED_HANDLERS "no running worker declares a handler", "nenhum worker em execução declara um handler"
#define SAY_NO_WORKERS           "no worker is registered", "nenhum worker registrado"
#define SAY_DRAIN_ASKED                                                \
  "%s was asked to finish its lanes and exit; it notices within %d s", \
      "%s deve concluir suas faixas e sair; ele recebe o pedido em até %d s"
#define SAY_SERVICE_GRANTED "%s may now dispatch %s", "%s agora pode despachar %s"
#define SAY_SERVICE_REVOKED "%s may no longer dispatch %s", "%s não pode mais despachar %s"
#define SAY_SERVICE_UNCHANGED \
  "the grant was already in this state: nothing was changed", "a concessão já estava nesse estado: nada foi alterado"
#define SAY_NO_SERVICES \
  "no grants: workers dispatch without a credential", "nenhuma concessão: workers despacham sem credencial"
#define SAY_AGE_INVALID                                                              \
  "--%s must be a number followed by d, h, m or s, such as 30d, and at most 36500d", \
      "--%s recebe um número e d, h, m ou s, no máximo 36500d, como 30d"
#define SAY_PURGE_NOTHING                                       \
  "choose what to delete: --messages AGE, --inbox AGE or both", \
      "escolha o que remover: --messages AGE, --inbox AGE ou ambos"
#define SAY_PURGE_ROWS "rows purged", "linhas removidas"

#endif
