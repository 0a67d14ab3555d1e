// What an outbox handler throws to tell the relay what its failure concerns.
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';

export interface DeliveryErrorOptions {
  /**
   * - 'failed' (default): like any other error.
   * - 'destination down': a service that every tenant needs cannot be reached. After five in a row the relay sends only
   *   probes, which use no attempts.
   * - 'given back': the handler did not try. It uses no attempt.
   * - 'no handler': this process cannot handle the message's type. It uses no attempt, and goes to other processes first.
   *   If none handles it, it comes ever more rarely, and health() names the type.
   */
  outcome?: 'failed' | 'destination down' | 'given back' | 'no handler';
  /** For at most a day, holds the tenant ('failed'), the destination ('destination down') or the aggregate ('given back'). */
  retryAfterMs?: number;
  /** The error that led to this one. */
  cause?: unknown;
}

const OPTIONS: OptionNames<DeliveryErrorOptions> = { outcome: true, retryAfterMs: true, cause: true };
const RETRY_AFTER_MAX_MS = 86_400_000;

/** @internal In the order of trilha_async_outcome. */
export const OUTCOMES = ['failed', 'destination down', 'given back', 'no handler'];

/** For the handlers of an outbox. From a subscriber or a consumer it is an ordinary failure. */
export class DeliveryError extends Error {
  /** How the relay treats the failure; see DeliveryErrorOptions. */
  readonly outcome: NonNullable<DeliveryErrorOptions['outcome']>;
  /** 0: the relay decides. */
  readonly retryAfterMs: number;

  constructor(message: string, options: DeliveryErrorOptions = {}) {
    refuseUnknownOptions('DeliveryError', options, OPTIONS);
    super(message, options);
    this.outcome = options.outcome ?? 'failed';
    if (!OUTCOMES.includes(this.outcome)) throw invalidArgument(`outcome must be one of: ${OUTCOMES.join(', ')}`);
    // It often comes from a header that is missing, or that names a time in the past.
    const asked = Number(options.retryAfterMs);
    this.retryAfterMs = asked > 0 ? Math.min(Math.ceil(asked), RETRY_AFTER_MAX_MS) : 0;
  }
}
DeliveryError.prototype.name = 'DeliveryError';
