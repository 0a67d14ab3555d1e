// Reads the log into memory.
import { type StoredEvent, reviveEvent } from '../foundation/dto.js';
import { invalidArgument } from '../foundation/errors.js';
import { refuseUnknownOptions } from '../foundation/options.js';
import type { Session } from '../session/session.js';

export interface ReplayOptions {
  /** Opens the sealed fields that this colony has a grant for, and audits the replay. Default: they stay sealed. */
  colonia?: string;
}

const EVENTS_MAX = { replay: Number.MAX_SAFE_INTEGER, replayDeSequence: 100_000 };

/** @internal */
export async function replayEvents<T extends string>(
  session: Session,
  call: keyof typeof EVENTS_MAX,
  deSequence: number | bigint,
  tipos: readonly T[] | undefined,
  options: ReplayOptions | undefined,
): Promise<StoredEvent<T>[]> {
  if (deSequence === undefined || deSequence === null)
    throw invalidArgument('deSequence is required; 0 replays from the start');
  refuseUnknownOptions(call, options ?? {}, { colonia: true });
  const events: StoredEvent<T>[] = [];
  const add = (part: unknown): void => {
    for (const event of part as unknown[]) events.push(reviveEvent(event) as StoredEvent<T>);
  };
  const limit = EVENTS_MAX[call];
  add(await session.job('replay', { deSequence, tipos, colonia: options?.colonia, limit }, add));
  if (events.length === limit) {
    session.log({
      level: 'warn',
      name: 'replay.ceiling',
      message: 'Teto de iterações do replay atingido',
      fields: { events: String(events.length), cursor: String(events[events.length - 1].sequence_number) },
    });
  }
  return events;
}
