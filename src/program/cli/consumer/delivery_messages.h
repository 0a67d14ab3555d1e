/* cli/delivery_messages: what consume, consumers and dlq say, English then Portuguese. Room: cli. */
#ifndef TRILHA_CLI_CONSUMER_DELIVERY_MESSAGES_H
#define TRILHA_CLI_CONSUMER_DELIVERY_MESSAGES_H

#include "base/copy_question.h"

#define SAY_COMMAND_MISSING                                          \
  "a handler is required: --exec PROGRAM ARGUMENT… or --shell LINE", \
      "falta o handler: --exec PROGRAMA ARGUMENTO… ou --shell LINHA"
#define SAY_COMMAND_UNASKED                                                  \
  "the command wrote unexpected output between two events and is restarted", \
      "o comando escreveu uma saída inesperada entre dois eventos e será reiniciado"
#define SAY_FROM_INVALID                                                          \
  "option --from must be start, end or a sequence number of 1 or more, not '%s'", \
      "a opção --from deve ser start, end ou um número de sequência a partir de 1, não '%s'"
#define SAY_WINDOW_TOO_SMALL \
  "option --window must be at least --concurrency", "a opção --window deve ser no mínimo igual a --concurrency"
#define SAY_ORDER_BY_INVALID                                                                                             \
  "option --order-by must be aggregate, correlacao_id, tenant_id, none or a JSON Pointer such as /order/id, not '%s'",   \
      "a opção --order-by deve ser aggregate, correlacao_id, tenant_id, none ou um JSON Pointer como /order/id, não " \
      "'%s'"
#define SAY_STATE_LIVE         "live", "em dia"
#define SAY_STATE_CATCHING_UP  "catching-up", "alcançando"
#define SAY_STATE_BEHIND       "behind", "atrasado"
#define SAY_STATE_STOPPED      "stopped", "parado"
#define SAY_STATE_LOST         "cursor-lost", "cursor-perdido"
#define SAY_STATE_AHEAD        "cursor-ahead", "cursor-adiantado"
#define SAY_STATE_DIVERGED     "cursor-diverged", "cursor-divergente"
#define SAY_STATE_SUBSCRIPTION "subscription", "assinatura"
#define SAY_STATE_HELD         "held", "retido"
#define SAY_CONSUMERS_HELD                                                        \
  "held: a restore is in progress; consumers wait until `trilha restore finish`", \
      "retido: há uma restauração em andamento; os consumidores esperam até `trilha restore finish`"
#define SAY_CONSUMERS_IN_COPY                                     \
  "held: this database looks like a copy. " TRILHA_COPY_QUESTION, \
      "retido: este banco parece uma cópia. " TRILHA_COPY_QUESTION_PT
#define SAY_CURSORS_NEED_REPAIR                                                                     \
  "a cursor was lost or does not fit the log: `trilha consumers repair --colony %s --reason TEXT`", \
      "um cursor foi perdido ou não bate com o log: `trilha consumers repair --colony %s --reason TEXTO`"
#define SAY_CURSORS_FIT                                                      \
  "nothing to repair; --type with --after moves a cursor that fits the log", \
      "nada a reparar; --type com --after move um cursor que bate com o log"
#define SAY_CURSOR_MOVED      ": the cursor moved from %lld to %lld", ": o cursor foi de %lld para %lld"
#define SAY_CURSOR_WOULD_MOVE ": the cursor would move from %lld to %lld", ": o cursor iria de %lld para %lld"
#define SAY_AFTER_INVALID                                             \
  "option --after must be start, end or a sequence number, not '%s'", \
      "a opção --after deve ser start, end ou um número de sequência, não '%s'"
#define SAY_TAIL_AGAIN                                                                                                  \
  "sequence numbers may have been reused: continue with --from-start, or with --after the last event that the backup "  \
  "has",                                                                                                                \
      "números de sequência podem ter sido reutilizados: continue com --from-start, ou com --after o último evento " \
      "que o backup tem"
#define SAY_CONSUMED_UNKNOWN                                      \
  "%.*s is not registered, so the log has no event of this type", \
      "%.*s não está registrado, então o log não tem eventos desse tipo"
#define SAY_NO_CONSUMERS "no consumer has a cursor yet", "nenhum consumidor tem cursor ainda"

#define SAY_NO_LETTERS "no dead letters", "nenhuma entrada na DLQ"
#define SAY_LETTERS_OF_OUTBOX                                                         \
  "in the event log; for an outbox, see 'trilha outbox lanes --status DeadLettered'", \
      "no log de eventos; para um outbox, veja 'trilha outbox lanes --status DeadLettered'"
#define SAY_LETTERS_MORE     "next page: --after %lld", "próxima página: --after %lld"
#define SAY_LETTER_NOT_FOUND "there is no dead letter %lld", "não há a dead letter %lld"
#define SAY_LETTERS_TOTAL    "total: %lld", "total: %lld"
#define SAY_LETTER_REOPENED                                                     \
  "dead letter %lld is pending again; `trilha retry ID --reason TEXT` runs it", \
      "a dead letter %lld está pendente de novo; `trilha retry ID --reason TEXT` a executa"
#define SAY_LETTER_WOULD_REOPEN \
  "dead letter %lld (%s) would be pending again", "a dead letter %lld (%s) ficaria pendente de novo"
#define SAY_LETTER_NOT_GIVEN_UP                                                                                      \
  "dead letter %lld is %s; only a failed_permanent one can be reopened, and `trilha retry ID --reason TEXT` runs a " \
  "pending one",                                                                                                     \
      "a dead letter %lld está %s; só uma falha definitiva pode ser reaberta, e `trilha retry ID --reason TEXT` "  \
      "executa uma pendente"
#define SAY_ID_INVALID                                          \
  "'%s' is not a dead letter id; 'trilha dlq list' shows them", \
      "'%s' não é o id de uma dead letter; 'trilha dlq list' os mostra"
#define SAY_OPTION_NEEDS    "option --%s needs --%s", "a opção --%s precisa de --%s"
#define SAY_REPROCESSED     "%lld reprocessed, %lld failed again", "%lld reprocessados, %lld falharam de novo"
#define SAY_REPROCESSED_WHY "%lld reprocessed: %s", "%lld reprocessados: %s"
#define SAY_WOULD_REPROCESS "%lld would be tried", "%lld seriam tentados"
#define SAY_WHY_NO_LISTENER                                                              \
  "no live listener: start the colony's consumer, or give the handler here with --exec", \
      "nenhum consumidor vivo: inicie o consumidor da colônia ou dê o handler aqui com --exec"
#define SAY_WHY_PAUSED                                                     \
  "the colony is paused: resume it, or give the handler here with --exec", \
      "a colônia está pausada: retome-a ou dê o handler aqui com --exec"
#define SAY_WHY_NO_HANDLER                                                                                             \
  "no running consumer handles the type of those left: start one, give the handler here with --exec, or dismiss them", \
      "nenhum consumidor em execução trata o tipo das restantes: inicie um, dê o handler aqui com --exec ou "       \
      "dispense-as"
#define SAY_WHY_NOTHING "nothing is pending", "nada está pendente"
#define SAY_WHY_IN_TIME                                               \
  "not finished in time; the consumer completes what it has started", \
      "não terminou a tempo; o consumidor conclui o que já começou"
#define SAY_WHY_STOPPED "stopped as asked", "parado a pedido"

#endif
