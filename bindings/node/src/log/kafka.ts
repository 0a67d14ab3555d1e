// Subscriptions that are fed from a consumer group of Kafka.
import type { ConsumerOptions } from './consumer.js';
import type { LimitedHandler } from '../handlers/running-delivery.js';
import { TrilhaError } from '../foundation/errors.js';
import { fanOut } from '../handlers/fan-out.js';
import type { RetryOptions } from './retry.js';

/**
 * @internal Collects each colony's subscriptions, so that one consumer reads all its types in order per key.
 *
 * A consumer passes the types that it does not have. One that started before all were known would lose the others' backlog.
 */
export class KafkaSubscriptions {
  readonly #colonies = new Map<string, Map<string, LimitedHandler[]>>();
  /** One consumer has one backoff: that of the colony's subscription with the most attempts. */
  readonly #retries = new Map<string, RetryOptions>();
  readonly #started = new Set<string>();

  add(colonia: string, tipo: string, handler: LimitedHandler, retry?: RetryOptions): void {
    const types = this.#colonies.get(colonia) ?? new Map<string, LimitedHandler[]>();
    if (this.#started.has(colonia) && !types.has(tipo)) {
      throw new TrilhaError({
        code: 'KAFKA_SUBSCRIPTION_LATE',
        kind: 'usage',
        message:
          `${colonia} already reads from Kafka, without ${tipo}; ` +
          'make all its subscriptions in onModuleInit(), or, outside NestJS, with no await between them',
      });
    }
    if (retry !== undefined && (retry.attempts ?? 0) > (this.#retries.get(colonia)?.attempts ?? 0))
      this.#retries.set(colonia, retry);
    this.#colonies.set(colonia, types.set(tipo, [...(types.get(tipo) ?? []), handler]));
  }

  /** Returns the consumers of the colonies that have none yet. */
  take(): ConsumerOptions[] {
    const waiting = [...this.#colonies].filter(([colonia]) => !this.#started.has(colonia));
    return waiting.map(([colonia, types]) => {
      this.#started.add(colonia);
      return {
        colonia,
        grupo: 'inscrever',
        tipos: [...types.keys()],
        retry: this.#retries.get(colonia),
        handler: fanOut(types) as ConsumerOptions['handler'],
      };
    });
  }
}
