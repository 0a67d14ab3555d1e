// A publish on the bus commits by itself, so the rollback of a transaction around it would leave its event in the log.
import { TrilhaError } from '../foundation/errors.js';
import { currentDelivery } from '../handlers/delivery.js';
import { inAmbientTransaction } from './ambient.js';
import { findFrame } from '../transaction/scope.js';

function refusal(inHandler: boolean): TrilhaError {
  const message =
    'publish() commits by itself, so its event would outlive a rollback of the transaction around it: use outbox.publish' +
    (inHandler ? ', or give the event an event_id that is the same at each attempt' : '') +
    '. If the event should survive a rollback, publish it in allowSeparateCommit()';
  return new TrilhaError({ code: 'PUBLISH_IN_TRANSACTION', kind: 'usage', message });
}

/**
 * @internal Refuses a publish that belongs to a transaction, unless that has committed. While its commit is under way,
 * it returns a promise after which to ask again. A handler is retried, and the log stores an `event_id` once.
 */
export function refusePublishInTransaction(hasEventId: boolean): Promise<void> | undefined {
  const inHandler = currentDelivery() !== undefined;
  if (inHandler && hasEventId) return undefined;
  const scope = findFrame(({ inWork, left }) => inWork && !left)?.scope;
  if (scope?.lastTurn !== undefined) return scope.lastTurn;
  if (scope?.state === 'closing') return scope.ended;
  if (scope !== undefined || inAmbientTransaction()) throw refusal(inHandler);
  return undefined;
}
