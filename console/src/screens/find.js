// What an id belongs to: an event, a trace or a message.
/** @import { OutboxMessage } from '../records.js' */
/** @import { Resource } from '../core/api.js' */
import { ONCE, outbox, use } from '../core/api.js';
import { href, query, state } from '../core/state.js';
import { card, code, empty, heading, link, loaded, table } from '../core/view.js';
import { events, t } from '../core/words.js';
import { useEvent, useTrace } from './events.js';

export function find() {
  const id = (query().id ?? '').trim().toLowerCase(),
    { all_tenants: all, sources } = state.me,
    title = heading(t('Find an id', 'Buscar um id'), code(id));
  if (!/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(id))
    return [
      title,
      card(
        null,
        empty(
          t(
            'Enter the whole id of an event, a message or a correlation.',
            'Informe o id completo de um evento, de uma mensagem ou de uma correlação.',
          ),
        ),
      ),
    ];
  const event = all ? useEvent(id) : undefined,
    trace = all ? useTrace(id) : undefined;
  /** @type {Resource<OutboxMessage>[]} */
  const messages = sources.map((source) => use(outbox(source, 'messages', id), {}, ONCE));
  const found = [
    event?.data && [t('Event', 'Evento'), event.data.type, href('event', { id })],
    trace?.data?.length && [t('Trace', 'Rastro'), events(trace.data.length), href('trace', { id })],
    ...messages.map(
      ({ data }, i) =>
        data && [
          t(`Message in ${sources[i]}`, `Mensagem em ${sources[i]}`),
          data.message_type,
          href('message', { source: sources[i], id }),
        ],
    ),
  ].filter((row) => Array.isArray(row));
  const unanswered = [event, trace, ...messages].find((one) => one && !one.data && one.error?.status !== 404);
  return [
    title,
    card(
      null,
      loaded(unanswered && found.length === 0 ? { error: unanswered.error } : { data: found }, (rows) =>
        table(
          rows,
          [
            { title: t('Found', 'Encontrado'), show: ([kind, , target]) => link(target, kind) },
            { title: t('Content', 'Conteúdo'), value: (row) => row[1] },
          ],
          t('Nothing has this id.', 'Nada tem este id.'),
        ),
      ),
    ),
  ];
}
