// Subscribers, which get the events that their own bus publishes.
import type { EventoConsultado } from '../foundation/dto.js';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, checkMilliseconds, refuseUnknownOptions, requireText } from '../foundation/options.js';
import type { Handler } from '../handlers/running-delivery.js';
import type { Session } from '../session/session.js';
import { handlerName } from './consumer.js';
import type { KafkaSubscriptions } from './kafka.js';
import { type RetryOptions, retryArguments, retryOf } from './retry.js';

export interface SubscribeOptions {
  /**
   * Runs the handler in the asynchronous context of the publish, and so in its ambient transaction if it has one.
   * Default: the bus's `inheritContext`, or else true unless the publisher has a transaction; false for the decorator.
   */
  inheritContext?: boolean;
  /**
   * Retries a failed event with backoff before it becomes a dead letter; the colony's later events wait. Such a handler
   * never inherits the publisher's context. Default: false, and true for the decorator.
   */
  retry?: boolean | RetryOptions;
  /** The time limit of each call, as for a consumer; 0: none. Default: the colony's, or the bus's `handlerTimeoutMs`. */
  timeoutMs?: number;
}

const SUBSCRIBE_OPTIONS: OptionNames<SubscribeOptions> = { inheritContext: true, retry: true, timeoutMs: true };

/** @internal Returns true if Kafka feeds it: `kafka` then has it. While `starting` returns a promise, deliveries wait for it. */
export function subscribe(
  session: Session,
  kafka: KafkaSubscriptions,
  {
    tipo,
    colonia,
    manipulador,
    starting,
  }: { tipo: string; colonia: string; manipulador: Handler; starting?: () => Promise<void> | undefined },
  options: SubscribeOptions,
): boolean {
  refuseUnknownOptions('inscrever', options, SUBSCRIBE_OPTIONS);
  if (typeof (options.inheritContext ?? true) !== 'boolean')
    throw invalidArgument('inheritContext must be true or false');
  if (options.inheritContext && options.retry)
    throw invalidArgument('inheritContext needs retry: false, because a retry outlives its publisher');
  requireText('tipo', tipo);
  requireText('colonia', colonia);
  if (typeof manipulador !== 'function') throw invalidArgument('the handler must be a function');
  const { timeoutMs } = options;
  checkMilliseconds('timeoutMs', timeoutMs ?? 0);
  const attempts = retryOf(options.retry)?.attempts;
  if (session.isFedFromKafka(colonia, tipo)) {
    if (options.inheritContext)
      throw invalidArgument(`${colonia} reads from Kafka, so it has no publisher's context: remove inheritContext`);
    const later: Handler = (event, delivery) =>
      starting?.()?.then(() => manipulador(event, delivery)) ?? manipulador(event, delivery);
    kafka.add(
      colonia,
      tipo,
      { handler: Object.defineProperty(later, 'name', { value: manipulador.name }), timeoutMs },
      retryOf(options.retry),
    );
    return true;
  }
  session.register(
    'subscribe',
    { tipo, colonia, name: handlerName(manipulador), ...retryArguments(options.retry, session.test.retryDelayMs) },
    {
      inheritsContext: options.inheritContext ?? session.inheritContext,
      read(parsed) {
        const event = parsed as EventoConsultado;
        return {
          handler: manipulador,
          timeoutMs,
          attempts,
          value: event,
          colonia,
          eventId: event.event_id,
          correlationId: event.correlacao_id,
          tracestate: event.tracestate,
          tipos: [tipo],
          notBefore: starting?.(),
        };
      },
    },
  );
  session.subscribedTypes.add(tipo);
  return false;
}

/** @internal Not an error, since the type may be registered later. */
export async function warnOfUnknownType(session: Session, tipo: string): Promise<void> {
  if (await session.job('isKnownType', { tipo }).catch(() => true)) return;
  const message = `the type ${JSON.stringify(tipo)} is not registered, so its subscribers get nothing: check its spelling, or register it`;
  session.warnOnce('subscriber.type_unknown', message, { tipo });
}
