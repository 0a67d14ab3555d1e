// The job declareHandlers, whose rules are in the library's outbox/declare.h.
import type { Session } from '../session/session.js';
import type { OutboxLocation } from './relay.js';

/** @internal One type of one handler, or a route whose handler runs elsewhere. */
export interface Declared {
  role: 'handler' | 'retired' | 'route';
  type: string;
  name: string;
  /** 'Class.method' */
  place?: string;
  formerly?: string;
  from?: string;
}

/** @internal */
export interface DeclaredSchedule {
  name: string;
  cron: string;
  timeZone: string;
  /** Of its messages. */
  type: string;
}

/** @internal */
export interface Placement {
  /** The destinations whose messages the handler gets. */
  runsAt: string[];
  /** The first name that it had. */
  firstName: string | null;
  /** What a delivery's `elsewhere` calls it. */
  move: string | null;
  /** What became of `from`. Only one declaration reports it. */
  past?: 'started' | 'ignored' | null;
}

/** @internal */
export interface DeclarationResult {
  /** One for each item. */
  handlers: Placement[];
  missing: { type: string; destination: string }[];
  surplus: { type: string; destination: string }[];
  /** The names that live builds declare. */
  liveSchedules: string[];
  build: string | null;
}

/** @internal */
export interface DeclarationMode {
  routes: 'change' | 'keep';
  /** Adds routes, and stores nothing else. */
  onlyEnqueues: boolean;
  schedules?: readonly DeclaredSchedule[];
}

/** @internal */
export async function declareHandlers(
  session: Session,
  location: OutboxLocation,
  items: readonly Declared[],
  mode: DeclarationMode,
): Promise<DeclarationResult> {
  const handlers = items.map(({ role, type, name, place, formerly, from }) => ({
    role,
    type,
    name,
    place,
    formerly,
    from,
  }));
  const options = { ...location, ...mode, handlers, formerLine: "formerly: '{}'" };
  return (await session.job('declareHandlers', options)) as DeclarationResult;
}
