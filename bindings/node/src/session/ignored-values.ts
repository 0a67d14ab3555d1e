// Option values that the addon accepts without doing what they say. Earlier releases took them, so they only warn.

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
    return `takes one value for ${name}, and uses only the first of a list`;
  if (FLAGS.includes(name) && value && !['true', 'false'].includes(String(value)))
    return `takes ${name} as false, because it is not a boolean`;
  if (ZERO_IS_DEFAULT.includes(name) && [0, 0n, '0'].includes(value as number))
    return `uses the default for ${name}: 0; give it 1 or more`;
  if (name === 'because' && value && options.guarantee !== 'best effort')
    return "ignores because without guarantee: 'best effort'";
  return undefined;
}

/** @internal One sentence for each, without its subject. */
export function ignoredValues(options: object): string[] {
  return Object.entries(options).flatMap(([name, value]) => problemOf(name, value, options) ?? []);
}
