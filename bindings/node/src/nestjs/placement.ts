// Gives a relay each handler at the destinations that the outbox names for it. While a handler moves, it has several.
import { DeliveryError } from '../handlers/delivery-error.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import type { Declared, Placement } from '../relay/declaration.js';
import type { OutboxHandler, RelayOptions } from '../relay/relay.js';
import {
  type HandlerLimits,
  type LimitedHandler,
  PLACED,
  type TypeHandler,
  timeoutOf,
  withTypeHandlers,
} from '../relay/relay-limits.js';
import type { Session } from '../session/session.js';

/** @internal */
export interface RelayItem extends Declared {
  /** The @Handle() method of each major version. Otherwise the relay's handler of `name` gets all versions. */
  methods?: { major: string; limits: HandlerLimits; createHandler(firstName: string): OutboxHandler }[];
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

/** @internal Returns `options` with the handlers of `items`. Without `placements`, each runs under its name. */
export function withPlacedHandlers(
  session: Session | undefined,
  options: RelayOptions,
  items: readonly RelayItem[],
  placements: readonly Placement[] = [],
): RelayOptions {
  const given = new Map(Object.entries(options.handlers ?? {}));
  const limited: LimitedHandler[] = [];
  const placed = new Map<string, Placed[]>();
  for (const [index, item] of items.entries()) {
    const { name } = item;
    const placement: Placement | undefined = placements[index];
    const handler = item.methods ? withoutMethod(session, name, true) : given.get(name);
    if (item.role === 'route' || typeof handler !== 'function') continue;
    const versions = new Map<string, TypeHandler>();
    for (const method of item.methods ?? []) {
      const timeoutMs = method.limits.timeoutMs ?? timeoutOf(options, name);
      versions.set(method.major, { name, handler: method.createHandler(placement?.firstName ?? name), timeoutMs });
    }
    const one = { item, name, handler, versions, timeoutMs: timeoutOf(options, name), move: placement?.move ?? null };
    const runsAt = destinationsOf(item, placement);
    for (const { limits } of item.methods ?? [{ limits: {} }])
      limited.push({ name, place: item.place, runsAt, ...limits });
    for (const destination of runsAt) placed.set(destination, [...(placed.get(destination) ?? []), one]);
  }
  const handlers = new Map(given);
  for (const [destination, all] of placed) {
    if (all.every(({ item }) => item.name === destination && !item.methods)) continue;
    const otherTypes = given.get(destination) ?? withoutMethod(session, destination);
    handlers.set(destination, handlerOf(all, otherTypes));
  }
  for (const name of given.keys()) if (!limited.some((each) => each.name === name)) limited.push({ name });
  return Object.assign({ ...options, handlers: Object.fromEntries(handlers) }, { [PLACED]: limited });
}
