/* cli/demo_messages: what the demo says, English then Portuguese. Room: cli. */
#ifndef TRILHA_CLI_DEMO_DEMO_MESSAGES_H
#define TRILHA_CLI_DEMO_DEMO_MESSAGES_H

#define DEMO_WELCOME                                                                             \
  "Trilha lets modules react to each other's changes without losing or reordering one. "         \
  "This demo runs a city's service desk on one SQLite file. Each step ends with a command "      \
  "to try afterwards.",                                                                          \
      "Com a Trilha, os módulos reagem às mudanças uns dos outros sem perder nem reordenar "  \
      "nenhuma. Esta demonstração roda o atendimento de uma prefeitura em um arquivo SQLite. " \
      "Cada passo termina com um comando para experimentar depois."
#define DEMO_PART_OUTBOX "The outbox: from your transaction to a receiver", "O outbox: da sua transação até o receptor"
#define DEMO_PART_LOG \
  "The event log: a history that protects personal data", "O log de eventos: um histórico que protege dados pessoais"

#define DEMO_KEYRING_TITLE "A key for the hashes", "Uma chave para os hashes"
#define DEMO_KEYRING                                                                                  \
  "Personal text can be replaced by a keyed hash: equal texts give equal tokens, and without "        \
  "the key nobody can test a guess. The key is kept in a file outside the database; the demo "        \
  "creates one.",                                                                                     \
      "Um texto pessoal pode ser trocado por um hash com chave: textos iguais dão tokens iguais, e " \
      "sem a chave ninguém consegue testar um palpite. A chave fica em um arquivo fora do banco; a " \
      "demonstração cria uma."
#define DEMO_INIT_TITLE "An append-only log", "Um log que só cresce"
#define DEMO_INIT                                                                                      \
  "The log's tables go into the same file. The database itself refuses to update or delete an event.", \
      "As tabelas do log ficam no mesmo arquivo. O próprio banco recusa alterar ou apagar um evento."
#define DEMO_INIT_DONE   "   the log is ready in trilha.db\n", "   o log está pronto em trilha.db\n"
#define DEMO_TYPES_TITLE "Event types", "Tipos de eventos"
#define DEMO_TYPES                                                                                   \
  "Every event needs a registered type: a JSON Schema for the payload, with a rule on each "         \
  "field that keeps, hashes, rounds or removes it.",                                                 \
      "Todo evento precisa de um tipo registrado: um JSON Schema do payload, com uma regra em cada " \
      "campo que o mantém, troca por hash, arredonda ou remove."
#define DEMO_SEEDS_TITLE "Three events of one demand", "Três eventos de uma demanda"
#define DEMO_SEEDS                                                                                     \
  "A citizen reports a water outage (a demand); two other modules, called colonies, normalize "        \
  "and categorize it. All three events carry the same correlation id. When publish returns, "          \
  "the event is on disk.",                                                                             \
      "Um cidadão informa falta d'água (uma demanda); dois outros módulos, chamados colônias, a "  \
      "normalizam e categorizam. Os três eventos levam o mesmo id de correlação. Quando o publish " \
      "retorna, o evento está em disco."
#define DEMO_MANY_TITLE "Many more", "Muitos mais"
#define DEMO_MANY                                                                                      \
  "More generated demands, published in batches: a batch shares one transaction, and each "            \
  "event is validated separately.",                                                                    \
      "Mais demandas geradas, publicadas em lotes: um lote usa uma só transação, e cada evento é " \
      "validado separadamente."
#define DEMO_MANY_DONE     "%zu events in %lld ms (%lld events/s)\n", "%zu eventos em %lld ms (%lld eventos/s)\n"
#define DEMO_REFUSED_TITLE "An invalid payload", "Um payload recusado"
#define DEMO_REFUSED                                                                               \
  "This payload has an unknown channel, a latitude out of range and no citizen. Each error "       \
  "names its field, never the value. Nothing is stored.",                                          \
      "Este payload tem um canal desconhecido, uma latitude fora do intervalo e nenhum cidadão. " \
      "Cada erro indica o campo, nunca o valor. Nada é gravado."
#define DEMO_SAME_TITLE "The same event again", "O mesmo evento outra vez"
#define DEMO_SAME                                                                                   \
  "Publishing is idempotent: after a timeout, send the event again with the same id. The "          \
  "stored event is returned, and nothing is stored twice.",                                         \
      "Publicar é idempotente: após um timeout, envie o evento de novo com o mesmo id. O evento " \
      "gravado é devolvido, e nada é gravado duas vezes."
#define DEMO_OTHER_TITLE "The same id with other content", "O mesmo id com outro conteúdo"
#define DEMO_OTHER \
  "The stored event does not change, and the command fails.", "O evento gravado não muda, e o comando falha."
#define DEMO_TRACE_TITLE "A trace", "Um rastro"
#define DEMO_TRACE                                                                                             \
  "Everything that belongs to one demand, in the order of the log. The payload column shows what was stored.", \
      "Tudo o que pertence a uma demanda, na ordem do log. A coluna payload mostra o que foi gravado."
#define DEMO_STORED_TITLE "What was stored of the first event", "O que foi gravado do primeiro evento"
#define DEMO_STORED                                                                               \
  "The text became a hash token, the citizen's id was removed, and the coordinates were "         \
  "rounded to about a kilometre. Fields without a rule are dropped.",                             \
      "O texto virou um hash, o id do cidadão foi removido e as coordenadas foram arredondadas " \
      "para cerca de um quilômetro. Campos sem regra são descartados."
#define DEMO_SENT         "sent:", "enviado:"
#define DEMO_STORED_AS    "stored:", "gravado:"
#define DEMO_REPLAY_TITLE "A replay", "Uma reprodução"
#define DEMO_REPLAY                                                                                     \
  "After downtime, a consumer reads everything after the last sequence number that it saw: in "         \
  "order, without gaps or duplicates.",                                                                 \
      "Após uma parada, o consumidor lê tudo o que veio depois do último número de sequência que " \
      "viu: em ordem, sem lacunas nem duplicatas."
#define DEMO_REPLAY_DONE                                            \
  "%lld events, sequence %lld to %lld, rising without a gap: %s\n", \
      "%lld eventos, sequência %lld a %lld, crescente e sem lacuna: %s\n"
#define DEMO_YES           "yes", "sim"
#define DEMO_NO            "NO", "NÃO"
#define DEMO_DELIVER_TITLE "Two colonies consume, and one fails", "Duas colônias consomem, e uma falha"
#define DEMO_DELIVER                                                                                    \
  "The colonies D-4 and D-6 follow the log, each from its own stored position, or cursor. D-6 "         \
  "fails on one event, which is set aside as a dead letter, and continues. D-4 is not affected.",       \
      "As colônias D-4 e D-6 seguem o log, cada uma a partir da sua posição gravada, o cursor. D-6 " \
      "falha em um evento, que fica guardado como dead letter, e continua. D-4 não é afetada."
#define DEMO_DELIVER_DONE "%s: %lld handled, %lld failed\n", "%s: %lld tratados, %lld com falha\n"
#define DEMO_REPAIR_TITLE "The repair", "O conserto"
#define DEMO_REPAIR                                                                                     \
  "The handler is fixed and the dead letter is reprocessed. The cursor does not move, and the "         \
  "dead letter is kept as resolved.",                                                                   \
      "O handler é corrigido e a dead letter é reprocessada. O cursor não se move, e a dead letter " \
      "fica guardada como resolvida."
#define DEMO_RESUME_TITLE "A consumer that is killed", "Um consumidor que sofre um kill"
#define DEMO_RESUME                                                                                     \
  "The handler of D-8 is a shell loop. Its consumer is killed halfway and restarted. It "               \
  "resumes at its cursor, and only the event in flight may come twice.",                                \
      "O handler de D-8 é um laço de shell. O consumidor sofre um kill no meio e é reiniciado. Ele " \
      "retoma do cursor, e só o evento em curso pode vir duas vezes."
#define DEMO_RESUME_DONE                                          \
  "killed after %lld events; %lld of %lld arrived, %lld twice\n", \
      "morto após %lld eventos; chegaram %lld de %lld, %lld duas vezes\n"
#define DEMO_SCAN_TITLE "What is in the file, and what is not", "O que está no arquivo, e o que não está"
#define DEMO_SCAN                                                                                   \
  "The demo now searches the bytes of the database and its WAL for every name, telephone "          \
  "number, e-mail, tax id, address and text published above. As a control it also searches for "    \
  "the event ids, which must be found.",                                                            \
      "A demonstração agora procura, nos bytes do banco e do WAL, cada nome, telefone, e-mail, "  \
      "CPF, endereço e texto publicado acima. Como controle, procura também os ids dos eventos, " \
      "que devem ser encontrados."
#define DEMO_SCAN_PERSONAL "personal texts found: %zu of %zu\n", "textos pessoais encontrados: %zu de %zu\n"
#define DEMO_SCAN_IDS      "event ids found:      %zu of %zu\n", "ids de eventos encontrados: %zu de %zu\n"
#define DEMO_SCAN_BYTES    "bytes searched:       %llu\n", "bytes examinados: %llu\n"
#define DEMO_FAILED                                                      \
  "a check of the demo failed; please report it",                        \
      "uma verificação da demonstração falhou; por favor, relate o " \
      "problema"
#define DEMO_END          "Everything is in %s", "Tudo está em %s"
#define DEMO_NEXT         "Try next:", "Para experimentar:"
#define DEMO_NEXT_DOCTOR  "find what is stuck, and its fix", "ver o que travou e como corrigir"
#define DEMO_NEXT_LIST    "events of one type", "eventos de um tipo"
#define DEMO_NEXT_PUBLISH "publish the requests in a file", "publicar os pedidos de um arquivo"
#define DEMO_NEXT_TAIL    "watch, while you publish in another terminal", "acompanhar, enquanto publica em outro terminal"
#define DEMO_NEXT_TYPE    "read a type; copy it and make your own", "ler um tipo; copie-o e faça o seu"
#define DEMO_FOLDER_USED \
  "%s already holds a trilha.db; choose another folder", "%s já contém um trilha.db; escolha outra pasta"
#define DEMO_FOLDER_FAILED "cannot use the folder %s: %s", "não é possível usar a pasta %s: %s"
#define DEMO_FILE_FAILED   "cannot write %s: %s", "não foi possível escrever %s: %s"

#endif
