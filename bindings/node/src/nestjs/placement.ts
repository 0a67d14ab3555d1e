// Gives a relay each handler at the destinations that the outbox names for it. While a handler moves, it has several.
import { DeliveryError } from '../handlers/delivery-error.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import type { Declared, Placement } from '../relay/declaration.js';
import type { OutboxHandler, RelayOptions } from '../relay/relay.js';
import { type TypeHandler, withTypeHandlers } from '../relay/relay-limits.js';
import type { Session } from '../session/session.js';

/** @internal */
export interface RelayItem extends Declared {
  /** The @Handle() method of each major version. Otherwise the relay's handler of `name` gets all versions. */
  methods?: { major: string; timeoutMs?: number; createHandler(firstName: string): OutboxHandler }[];
}

interface Placed extends TypeHandler {
  item: RelayItem;
  move: string | null;
}

/** @internal */
export function destinationsOf({ name }: Declared, placement: Placement | undefined): string[] {
  return [...new Set([name, ...(placement?.runsAt ?? [])])];
}

/** A newer release may have added the route, and has the method. */
function withoutMethod(session: Session | undefined, destination: string, ofVersion = false): OutboxHandler {
  return ({ message_type, version }, delivery) => {
    const problem = `'${destination}' has no method for ${message_type}${ofVersion ? ` ${version}` : ''}`;
    session?.warnOnce('handler.type_unknown', `${problem}, so such messages wait for a replica that has one`);
    (delivery as RunningDelivery).skipReport();
    throw new DeliveryError(problem, { outcome: 'no handler' });
  };
}

/** `all` handle one type at one destination. There are several only if a later release has merged their names. */
function combined(all: Placed[]): TypeHandler {
  if (all.length === 1 && all[0].move === null) return all[0];
  const handler: OutboxHandler = async (envelope, delivery) => {
    for (const each of all)
      if (!(delivery as RunningDelivery).runsElsewhere(each.move)) await each.handler(envelope, delivery);
  };
  const limits = all.flatMap(({ timeoutMs }) => timeoutMs ?? []);
  return {
    handler: Object.defineProperty(handler, 'name', { value: all.map((each) => each.handler.name).join(', ') }),
    timeoutMs: limits.length > 0 ? Math.max(...limits) : undefined,
    name: all[0].name,
  };
}

/** A version that one of `all` does not know waits, even if another has a method for it. */
function combinedByVersion(all: Placed[]): TypeHandler {
  const majors = new Set(all.flatMap(({ versions }) => [...(versions?.keys() ?? [])]));
  const ofMajor = (major: string) => combined(all.map((each) => ({ ...each, ...each.versions?.get(major) })));
  return { ...combined(all), versions: new Map([...majors].map((major) => [major, ofMajor(major)])) };
}

function handlerOf(all: Placed[], otherTypes: OutboxHandler): OutboxHandler {
  const types = new Map<string, TypeHandler>();
  for (const type of new Set(all.map(({ item }) => item.type))) {
    types.set(type, combinedByVersion(all.filter(({ item }) => item.type === type)));
  }
  // The application may use `otherTypes` for further destinations.
  const handler: OutboxHandler = (envelope, delivery) => otherTypes(envelope, delivery);
  return withTypeHandlers(Object.defineProperty(handler, 'name', { value: otherTypes.name }), types);
}

/** A limit of a name also holds where its handlers run meanwhile. */
function followingLimits(
  limits: Record<string, number> | undefined,
  placed: Map<string, Placed[]>,
  choose: (own: number | undefined, ofName: number) => number,
): Record<string, number> {
  const given = new Map(Object.entries(limits ?? {}));
  const result = new Map(given);
  for (const [destination, all] of placed) {
    for (const ofName of all.flatMap(({ item }) => given.get(item.name) ?? []))
      result.set(destination, choose(result.get(destination), ofName));
  }
  return Object.fromEntries(result);
}

/** @internal Returns `options` with the handlers of `items`. Without `placements`, each runs under its name. */
export function withPlacedHandlers(
  session: Session | undefined,
  options: RelayOptions,
  items: readonly RelayItem[],
  placements: readonly Placement[] = [],
): RelayOptions {
  const given = new Map(Object.entries(options.handlers ?? {}));
  const timeouts = new Map(Object.entries(options.timeoutsMs ?? {}));
  const placed = new Map<string, Placed[]>();
  for (const [index, item] of items.entries()) {
    const { name } = item;
    const placement: Placement | undefined = placements[index];
    const handler = item.methods ? withoutMethod(session, name, true) : given.get(name);
    if (item.role === 'route' || typeof handler !== 'function') continue;
    const versions = new Map<string, TypeHandler>();
    for (const method of item.methods ?? []) {
      const timeoutMs = method.timeoutMs ?? timeouts.get(name);
      versions.set(method.major, { name, handler: method.createHandler(placement?.firstName ?? name), timeoutMs });
    }
    const one = { item, name, handler, versions, timeoutMs: timeouts.get(name), move: placement?.move ?? null };
    for (const destination of destinationsOf(item, placement))
      placed.set(destination, [...(placed.get(destination) ?? []), one]);
  }
  const handlers = new Map(given);
  for (const [destination, all] of placed) {
    if (all.every(({ item }) => item.name === destination && !item.methods)) continue;
    const otherTypes = given.get(destination) ?? withoutMethod(session, destination);
    handlers.set(destination, handlerOf(all, otherTypes));
  }
  const result = { ...options, handlers: Object.fromEntries(handlers) };
  if (placements.length === 0) return result;
  return {
    ...result,
    timeoutsMs: followingLimits(options.timeoutsMs, placed, (own, ofName) => own ?? ofName),
    maxInFlight: followingLimits(options.maxInFlight, placed, (own, ofName) => Math.min(own ?? ofName, ofName)),
  };
}
