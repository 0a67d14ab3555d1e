// Trilha's own error texts in the reader's language. The program embeds these tables too (tools/embed-words).
// A % stands for a part that is kept. The first row that fits applies.
import { state } from './state.js';

/** The messages that the contract fixes in Portuguese, and their English. */
export const CONTRACT = [
  ['Tipo de evento não registrado no Registry%', 'the event type is not registered%'],
  ['Payload deve ser um objeto não nulo', 'the payload must be a JSON object'],
  ['Payload inválido para %', 'invalid payload for %'],
  ['Evento não encontrado', 'event not found'],
  ['Evento duplicado detectado, idempotência aplicada', 'the event is a duplicate, and was not stored again'],
  ['Falha em manipulador de evento', 'an event handler failed'],
  ['Falha ao registrar na DLQ', 'the dead letter could not be stored'],
  ['Teto de iterações do replay atingido', 'the replay reached its limit of pages'],
];

/** English texts, and their Portuguese. */
export const TEXTS = [
  // Sends
  ['the receiver answered %: it refuses the message', 'o receptor respondeu %: ele recusa a mensagem'],
  [
    'the receiver answered %: a redirect is never followed',
    'o receptor respondeu %: um redirecionamento nunca é seguido',
  ],
  [
    'the receiver answered 410 (Gone); its lanes are held',
    'o receptor respondeu 410 (Gone); suas faixas estão retidas',
  ],
  [
    'the receiver answered 410: its lanes are held until the worker restarts',
    'o receptor respondeu 410: suas faixas ficam retidas até o worker reiniciar',
  ],
  [
    'the receiver answered 401: it rejects the authorization or signature; its lanes are held until it accepts them',
    'o receptor respondeu 401: ele rejeita a autorização ou a assinatura; suas faixas ficam retidas até que as aceite',
  ],
  ['the receiver answered 410 (Gone)', 'o receptor respondeu 410 (Gone)'],
  [
    'the receiver answered 401: it rejects the authorization or signature',
    'o receptor respondeu 401: ele rejeita a autorização ou a assinatura',
  ],
  [
    'the receiver answered 403: these credentials may not send this message',
    'o receptor respondeu 403: estas credenciais não podem enviar esta mensagem',
  ],
  [
    "the receiver answered 404: check the path of the webhook's URL",
    'o receptor respondeu 404: confira o caminho da URL do webhook',
  ],
  ['the receiver answered %', 'o receptor respondeu %'],
  ["the receiver's response is not HTTP", 'a resposta do receptor não é HTTP'],
  [
    "the receiver's name does not resolve here, so its address cannot be checked; if only the proxy can resolve it, use --proxy-resolves",
    'o nome do receptor não é resolvido aqui, e seu endereço não pode ser verificado; se só o proxy o resolve, use --proxy-resolves',
  ],
  [
    'the URL resolves to a loopback, private or other special address: add it to the allowed networks (--allow-network, or the setting allow_networks) if that is intended',
    'a URL leva a um endereço de loopback, privado ou especial: se isso é intencional, inclua-o nas redes permitidas (--allow-network, ou a opção allow_networks)',
  ],
  ['the response headers exceed % bytes', 'os cabeçalhos da resposta passam de % bytes'],
  ['timed out waiting for a complete response', 'o tempo limite acabou antes de uma resposta completa'],
  ["Couldn't connect to server", 'não foi possível conectar ao servidor'],
  ["Couldn't resolve host name", 'não foi possível resolver o nome do servidor'],
  ["Failed to connect to % port %: Couldn't connect to server", 'não foi possível conectar a %, porta %'],
  [
    'the proxy answered 407: it needs a valid user and password in its URL',
    'o proxy respondeu 407: sua URL precisa de usuário e senha válidos',
  ],
  ['the proxy answered % to CONNECT%', 'o proxy respondeu % ao CONNECT%'],
  ['the proxy is unreachable: %', 'o proxy está inacessível: %'],
  ['the webhook was closed during the send', 'o webhook foi fechado durante o envio'],
  ["too many open files: raise the process's limit", 'arquivos abertos demais: aumente o limite do processo'],
  ['the mapper refused the message (%) and gave no reason', 'o mapeador recusou a mensagem (%) sem dar o motivo'],
  ['the transport gave no reason (%)', 'o transporte não deu o motivo (%)'],
  [
    "no attempt is left after % of %: the last attempt's lease expired, or the limit was lowered",
    'não resta tentativa depois de % de %: o lease da última expirou, ou o limite foi reduzido',
  ],
  [
    'this outbox requires a service credential and the worker has none: start it with one, then %',
    'este outbox exige uma credencial de serviço e o worker não tem: inicie-o com uma, e depois %',
  ],
  [
    "the worker's login is neither the service credential % nor a member of it: give it the membership or another login, then %",
    'o login do worker não é a credencial de serviço % nem membro dela: torne-o membro ou use outro login, e depois %',
  ],
  [
    'the service credential % has no grant for % in tenant %: `trilha service grant`, then %',
    'a credencial de serviço % não tem concessão para % no tenant %: `trilha service grant`, e depois %',
  ],
  [
    'this database looks like a copy, which has inherited the message. Is it production or a copy? Production, moved without loss: `trilha restore acknowledge --reason TEXT`. Production, restored from a backup: `trilha restore begin --reason TEXT`. A copy: stop its services, and run `trilha restore detach`',
    'este banco parece uma cópia, que herdou a mensagem. É a produção ou uma cópia? Produção, movida sem perda: `trilha restore acknowledge --reason TEXT`. Produção, restaurada de um backup: `trilha restore begin --reason TEXT`. Uma cópia: pare seus serviços e execute `trilha restore detach`',
  ],
  [
    '% still delivers %: stop it, then `trilha outbox take` (`trilha outbox paths` lists what is held)',
    '% ainda entrega %: pare-o, e depois `trilha outbox take` (`trilha outbox paths` lista o que está retido)',
  ],
  [
    'a handler has moved, and an earlier message of this aggregate is unfinished at its other destination: `trilha outbox lanes` shows that message',
    'um handler mudou de destino, e uma mensagem anterior deste agregado não terminou no outro destino: `trilha outbox lanes` mostra essa mensagem',
  ],
  [
    'this message has an invalid id or text that is not UTF-8: it can only be discarded',
    'esta mensagem tem um id inválido ou texto que não é UTF-8: só pode ser descartada',
  ],
  [
    'the log already has an event with this id and different content',
    'o log já tem um evento com este id e outro conteúdo',
  ],
  [
    'this outbox gave the aggregate sequence to another event of the log, so it was restored: run % and % on it',
    'este outbox deu a sequência do agregado a outro evento do log, logo foi restaurado: execute % e % nele',
  ],
  [
    'the payload has % bytes; at most % are accepted. Send large content as a URL',
    'o payload tem % bytes; o máximo é %. Envie conteúdo grande como URL',
  ],
  [
    'validating the payload exceeded the work budget of its schema; simplify the schema or send a smaller payload',
    'validar o payload excedeu o limite de trabalho do schema; simplifique o schema ou envie um payload menor',
  ],
  [
    'the inbox has this message with different content, or another message with its aggregate sequence (was the producer restored?): this one had no effect',
    'o inbox tem esta mensagem com outro conteúdo, ou outra com a mesma sequência do agregado (o produtor foi restaurado?): esta não teve efeito',
  ],
  [
    'an earlier message of this aggregate has not been handled yet',
    'uma mensagem anterior deste agregado ainda não foi tratada',
  ],
  [
    "the handler's transaction ended early, by its own SQL or a database error",
    'a transação do handler terminou antes da hora, pelo próprio SQL ou por um erro do banco',
  ],
  ["another worker has taken over the lane's lease", 'outro worker assumiu o lease da faixa'],
  // Programs and handlers
  ['the error text is hidden: run %', 'o texto do erro está oculto: execute %'],
  ['exit status %; the error text is hidden: run %', 'código de saída %; o texto do erro está oculto: execute %'],
  [
    'ended by signal %; the error text is hidden: run %',
    'encerrado pelo sinal %; o texto do erro está oculto: execute %',
  ],
  ['exit status %', 'código de saída %'],
  ['ended by signal %', 'encerrado pelo sinal %'],
  ['the command timed out', 'o programa excedeu o tempo limite'],
  ['the command ended with status %', 'o programa terminou com o código %'],
  ['the command was ended by signal %', 'o programa foi encerrado pelo sinal %'],
  ['the command ended', 'o programa terminou'],
  ['the command did not answer within % seconds%', 'o programa não respondeu em % segundos%'],
  ['the command answered error without a message', 'o programa respondeu error sem uma mensagem'],
  ['the command answered for an event other than %', 'o programa respondeu por um evento que não o %'],
  ['the command answered neither % nor % but %', 'o programa não respondeu % nem %, mas %'],
  ['the command answered with more than % bytes%', 'o programa respondeu com mais de % bytes%'],
  ['no answer: the command ended with status %', 'sem resposta: o programa terminou com o código %'],
  ['no answer: the command was ended by signal %', 'sem resposta: o programa foi encerrado pelo sinal %'],
  ['cannot run %: there is no such program', 'não é possível executar %: esse programa não existe'],
  ['cannot run %', 'não é possível executar %'],
  ['the handler did not return within its time limit of % ms', 'o handler não retornou no tempo limite de % ms'],
  // Kafka
  [
    'the topic % does not exist, or this login may not see it; to create it, run: %',
    'o tópico % não existe, ou este login não pode vê-lo; para criá-lo, execute: %',
  ],
  [
    "the topic % refuses this record with %; the broker's log names the rule that it breaks",
    'o tópico % recusa este registro com %; o log do broker indica a regra violada',
  ],
  [
    'the topic % refuses this login with TOPIC_AUTHORIZATION_FAILED; add an ACL that allows Write',
    'o tópico % recusa este login com TOPIC_AUTHORIZATION_FAILED; crie uma ACL que permita Write',
  ],
  [
    'the topic % has % partitions instead of %, which would move keys and break their order; when its consumers have caught up, set % for it and restart',
    'o tópico % tem % partições em vez de %, o que moveria chaves e quebraria sua ordem; quando os consumidores estiverem em dia, configure % para ele e reinicie',
  ],
  [
    "a record of about % bytes is too large for the topic %; raise the topic's %",
    'um registro de cerca de % bytes é grande demais para o tópico %; aumente, no tópico, %',
  ],
  [
    'partition % of the topic % did not acknowledge a record in time; check the broker that leads it',
    'a partição % do tópico % não confirmou um registro a tempo; verifique o broker que a lidera',
  ],
  ['partition % of the topic % takes no records: %', 'a partição % do tópico % não aceita registros: %'],
  [
    'Kafka did not acknowledge a message in time; it may be stored, and will be sent again',
    'o Kafka não confirmou uma mensagem a tempo; ela pode ter sido gravada, e será enviada de novo',
  ],
  ['Kafka refused the login: %', 'o Kafka recusou o login: %'],
  ["Kafka's ACLs do not allow %", 'as ACLs do Kafka não permitem %'],
  ['no Kafka broker of % can be reached: %', 'nenhum broker Kafka de % está acessível: %'],
  ['no Kafka broker of % answers: %', 'nenhum broker Kafka de % responde: %'],
  ['no topic takes the type %; add it to kafka.topics', 'nenhum tópico recebe o tipo %; inclua-o em kafka.topics'],
  // Operators' requests
  ['several dead letters match %; use one of these: %', 'várias dead letters correspondem a %; use uma destas: %'],
  ['several event ids match %; use one of these: %', 'vários ids de evento correspondem a %; use um destes: %'],
  [
    'several correlation ids match %; use one of these: %',
    'vários ids de correlação correspondem a %; use um destes: %',
  ],
  ['several message ids match %; use one of these: %', 'vários ids de mensagem correspondem a %; use um destes: %'],
  ['no event id matches %', 'nenhum id de evento corresponde a %'],
  ['no correlation id matches %', 'nenhum id de correlação corresponde a %'],
  ['no message id matches %', 'nenhum id de mensagem corresponde a %'],
  ['no dead letter matches %', 'nenhuma dead letter corresponde a %'],
  ['no dead letter has this id', 'nenhuma dead letter tem este id'],
  ['a reason is required; it goes to the audit trail', 'o motivo é obrigatório; ele vai para a trilha de auditoria'],
  [
    'user and reason are required; both go to the audit trail',
    'usuário e motivo são obrigatórios; ambos vão para a trilha de auditoria',
  ],
  ['this outbox has no message with this id', 'este outbox não tem mensagem com este id'],
  [
    'this outbox has no message with this id for this destination',
    'este outbox não tem mensagem com este id para este destino',
  ],
  [
    'this outbox has no message with this id for this destination; it may have been purged',
    'este outbox não tem mensagem com este id para este destino; ela pode ter sido expurgada',
  ],
  ['this outbox has no such destination; % lists them', 'este outbox não tem esse destino; % lista os que existem'],
  [
    'this outbox has no such destination: add a route to it first',
    'este outbox não tem esse destino: crie antes uma rota para ele',
  ],
  [
    'only a dead or failed head of a lane can be retried, and not while a worker is sending it',
    'só a primeira mensagem de uma faixa pode ser repetida, se morreu ou falhou, e não durante um envio',
  ],
  [
    'the message is not a dead letter at the head of its lane: only such a one can be retried or discarded',
    'a mensagem não é uma dead letter no início da sua faixa: só essa pode ser repetida ou descartada',
  ],
  [
    'the message is not the head of its lane: % lists the heads, which can be discarded',
    'a mensagem não é a primeira da sua faixa: % lista as primeiras, que podem ser descartadas',
  ],
  [
    'a worker is sending the message: discard it when the attempt is over',
    'um worker está enviando a mensagem: descarte-a quando a tentativa acabar',
  ],
  [
    'a worker has the message under its lease: correct it when the attempt is over',
    'um worker está enviando a mensagem: corrija-a quando a tentativa acabar',
  ],
  [
    'no receipt shows whether the destination has this message: reconcile it, give a reconciliation text, or override',
    'nenhum recibo mostra se o destino tem esta mensagem: reconcilie-a, descreva a reconciliação, ou force o descarte',
  ],
  ['no destination waits for this message any more', 'nenhum destino espera mais por esta mensagem'],
  ['the message already has this payload', 'a mensagem já tem este payload'],
  [
    'the message has a newer revision: read it, then correct that revision',
    'a mensagem tem uma revisão mais nova: leia-a, e corrija essa revisão',
  ],
  ['the message has no such revision', 'a mensagem não tem essa revisão'],
  ['the message id must be a UUID', 'o id da mensagem deve ser um UUID'],
  [
    'the colony never consumed this type; % shows its cursors',
    'a colônia nunca consumiu este tipo; % mostra seus cursores',
  ],
  [
    'this colony has no durable consumer; % shows the colonies',
    'esta colônia não tem consumidor durável; % mostra as colônias',
  ],
  [
    'cannot resume after event %: choose a number from 0 to %, the end of the log',
    'não é possível continuar após o evento %: escolha um número de 0 a %, o fim do log',
  ],
  [
    'no worker of this name is registered; % names them',
    'não há worker registrado com este nome; % lista os que existem',
  ],
  ['no outbox is registered by this name', 'não há outbox registrado com este nome'],
  ['there is no such route; % lists them', 'não há essa rota; % lista as que existem'],
  ['there is no such grant; % shows them', 'não há essa concessão; % mostra as que existem'],
  ['the token is for several tenants: name one of them', 'o token vale para vários tenants: indique um deles'],
  [
    'too many requests are waiting for outboxes; retry later',
    'há requisições demais à espera dos outboxes; tente mais tarde',
  ],
  ['too many slow reads of events; retry later', 'há leituras lentas de eventos demais; tente mais tarde'],
  ['other retries are waiting', 'outras repetições estão à espera'],
  ['other requests about subjects are running', 'outras requisições sobre titulares estão em andamento'],
  ['code or cause or before is required in the body', 'code, cause ou before é obrigatório no corpo'],
  ['a time must be ISO-8601 with Z or an offset', 'um horário deve ser ISO-8601 com Z ou fuso'],
  [
    'id_prefix must be the start of a UUID, with its hyphens',
    'id_prefix deve ser o início de um UUID, com seus hífens',
  ],
  ['the query has an unknown parameter', 'a consulta tem um parâmetro desconhecido'],
  ['a parameter was given twice', 'um parâmetro foi dado duas vezes'],
  [
    'a numeric parameter is not a whole number, or is too small',
    'um parâmetro numérico não é um número inteiro, ou é pequeno demais',
  ],
  ['this route takes no query parameters', 'esta rota não recebe parâmetros'],
  ['the body has an unknown member', 'o corpo tem um membro desconhecido'],
  ['status must be % or %', 'status deve ser % ou %'],
  ['a receipt must be % or %', 'um recibo deve ser % ou %'],
  ['% is required in the body', '% é obrigatório no corpo'],
  ['% is not valid JSON: %', '% não é JSON válido: %'],
  ['% must be a UUID', '% deve ser um UUID'],
  ['% must be a string of 1 to % characters', '% deve ser um texto de 1 a % caracteres'],
  ['% must have 1 to % characters; it has %', '% deve ter de 1 a % caracteres; tem %'],
];

/** @param {string[]} row */
const compile = ([from, to]) => ({
  from: new RegExp(`^${from.replace(/[.*+?^${}()|[\]\\]/g, '\\$&').replaceAll('%', '(.*?)')}$`, 's'),
  to,
});
const INTO_ENGLISH = CONTRACT.map(compile),
  INTO_PORTUGUESE = TEXTS.map(compile);

/**
 * An error text, which may follow error codes. A text that Trilha did not write stays as it is.
 * @param {string | null | undefined} text
 */
export function localText(text) {
  if (!text) return text;
  const codes = /^[A-Z0-9_; ]*: /.exec(text)?.[0] ?? '';
  for (const { from, to } of state.language === 'pt-BR' ? INTO_PORTUGUESE : INTO_ENGLISH) {
    const parts = from.exec(text.slice(codes.length))?.slice(1);
    if (parts) return codes + to.replaceAll('%', () => parts.shift() ?? '');
  }
  return text;
}
