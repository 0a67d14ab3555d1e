// Names the types whose enqueue fails with NO_ROUTE, as in a web process that starts before its worker.
import { definedTypes } from '../outbox/message.js';
import { storedRoutes, takes } from '../relay/routes.js';
import type { HostFault, KnownOutbox, Session } from '../session/session.js';

const TYPES_MAX = 20;

/** @internal What gives a type its route under OutboxModule.forRoot(). */
export function routeRemedy(installs: boolean, schema: string): string {
  return installs
    ? "start the worker that has the @Handle() method, or import that method's module here, with relay: false"
    : `this process has install: false, so add the route of the @Handle() method with \`npx trilha outbox route TYPE NAME --schema ${schema}\``;
}

/** @internal */
export class UnroutedTypes {
  /** True: an enqueue has failed. A type leaves when it has a route, so a healthy process reads nothing. */
  readonly #types = new Map<string, boolean>();
  #reading: Promise<HostFault[]> | undefined;
  #hasSeenRoute = false;

  constructor(
    private readonly session: Session,
    private readonly outbox: KnownOutbox,
    private readonly remedy: string,
  ) {}

  /** A process that runs no handlers has loaded its message classes in order to enqueue them. */
  watchLoadedTypes(): void {
    for (const type of definedTypes) this.#types.set(type, false);
  }

  noteRefused(type: string): void {
    if (definedTypes.has(type) || this.#types.size < TYPES_MAX) this.#types.set(type, true);
  }

  /** Undefined if there is nothing to check. */
  faults(): Promise<HostFault[]> | undefined {
    if (this.#types.size === 0) return undefined;
    return (this.#reading ??= this.#read().finally(() => (this.#reading = undefined)));
  }

  /** A class may be loaded and never enqueued, so it is only a warning beside others that have routes. */
  async #read(): Promise<HostFault[]> {
    const routes = await storedRoutes(this.session, this.outbox).catch(() => undefined);
    if (routes === undefined) return [];
    const isRouted = (type: string): boolean => routes.some(([pattern]) => takes(pattern, type));
    this.#hasSeenRoute ||= [...definedTypes].some(isRouted);
    for (const type of [...this.#types.keys()].filter(isRouted)) this.#types.delete(type);
    if (this.#types.size === 0) return [];
    const level = this.#hasSeenRoute && ![...this.#types.values()].includes(true) ? 'warn' : 'error';
    const types = [...this.#types].sort(([, a], [, b]) => Number(b) - Number(a)).map(([type]) => type);
    const named = types.slice(0, TYPES_MAX).join(', ') + (types.length > TYPES_MAX ? ' and more' : '');
    const message = `enqueues of ${named} fail with NO_ROUTE, because no handler has a route yet: ${this.remedy}`;
    return [{ level, name: 'no_route', message }];
  }
}
