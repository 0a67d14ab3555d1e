// Refuses option values that the addon would accept without doing what they say.
import { invalidArgument } from '../foundation/errors.js';

const FLAGS = ['migrate', 'unsafeNoFsync', 'once', 'requireFullPayload', 'newestFirst', 'allowHashed'];
const LISTS = ['types', 'tipos'];
const ZERO_IS_DEFAULT = [
  'maxAttempts',
  'deadLetterAlertAt',
  'maxPendingPublishes',
  'maxPendingPublishBytes',
  'maxPendingDeliveries',
  'maxPendingDeliveryBytes',
  'lockTimeoutMs',
  'registryRefreshMs',
  'batchSize',
  'leaseMs',
  'workers',
  'maxLanes',
  'maxLanesPerTenant',
  'messagesPerLease',
  'timeoutMs',
  'initialBackoffMs',
  'maxBackoffMs',
  'pollIntervalMs',
  'limite',
  'sequence_fim',
];

function problemOf(name: string, value: unknown, options: { guarantee?: unknown }): string | undefined {
  if (Array.isArray(value) && value.length !== 1 && !LISTS.includes(name))
    return `takes one value for ${name}, not a list`;
  if (FLAGS.includes(name) && value && !['true', 'false'].includes(String(value)))
    return `takes true or false for ${name}`;
  if (ZERO_IS_DEFAULT.includes(name) && [0, 0n, '0'].includes(value as number))
    return `takes 1 or more for ${name}; leave it out for the default`;
  if (name === 'because' && value && options.guarantee !== 'best effort')
    return "takes because only with guarantee: 'best effort'";
  return undefined;
}

/** @internal */
export function refuseIgnoredValues(call: string, options: object): void {
  for (const [name, value] of Object.entries(options)) {
    const problem = problemOf(name, value, options);
    if (problem !== undefined) throw invalidArgument(`${call} ${problem}`);
  }
}
