// Replaces a method of a library's object, where the library has no hook. A release can rename any of them.
import { type TrilhaError, invalidArgument } from '../foundation/errors.js';

/** @internal The way on for a client that cannot join. */
export const WITHOUT_JOINING = 'or set join: false, and then use tx for every read, write and enqueue';

type Method = (this: object, ...values: unknown[]) => unknown;

/** @internal `call` runs the original, with the same arguments unless it is given others. */
export type Around = (call: (values?: unknown[]) => unknown, values: unknown[], self: object) => unknown;

/** @internal `onlyToJoin`: a transaction can do without it. */
export function missingMember(name: string, onlyToJoin = false): TrilhaError {
  return invalidArgument(
    `this client lacks ${name}, so a write could outlive its transaction's rollback: pass the client of a supported version, without a wrapper${onlyToJoin ? `; ${WITHOUT_JOINING}` : ''}`,
  );
}

/** @internal Refuses a client that has no such method. */
export function wrapMethod(owner: object | undefined, name: string, around: Around): void {
  if (!wrapIfPresent(owner, name, around)) throw missingMember(`${name}()`);
}

/** @internal The same for a method that only joining needs. */
export function wrapToJoin(owner: object | undefined, name: string, around: Around): void {
  if (!wrapIfPresent(owner, name, around)) throw missingMember(`${name}()`, true);
}

/** @internal Returns false if there is no such method. An inherited one is looked up at each call, since a tracer may replace it. */
export function wrapIfPresent(owner: object | undefined, name: string, around: Around): boolean {
  const methods = owner as Record<string, Method>;
  if (typeof methods?.[name] !== 'function') return false;
  const own = Object.hasOwn(methods, name) ? methods[name] : undefined;
  methods[name] = function (...values) {
    const original = own ?? (Object.getPrototypeOf(owner) as typeof methods)[name];
    return around((given = values) => original.apply(this, given), values, this);
  };
  return true;
}

/** @internal The object, or the prototype of one of its classes, that has this member itself. */
export function ownerOf(object: object | null, name: string): object | undefined {
  if (object === null || Object.hasOwn(object, name)) return object ?? undefined;
  return ownerOf(Object.getPrototypeOf(object) as object | null, name);
}

/** @internal Returns the calls of a method that `run` makes before it returns. */
export function observeCalls(
  owner: object,
  name: string,
  run: () => unknown,
): { self: object; values: unknown[]; result: unknown }[] {
  const calls: ReturnType<typeof observeCalls> = [];
  const own = Object.getOwnPropertyDescriptor(owner, name);
  wrapMethod(owner, name, (call, values, self) => {
    const result = call();
    calls.push({ self, values, result });
    return result;
  });
  try {
    run();
  } finally {
    if (own) Object.defineProperty(owner, name, own);
    else Reflect.deleteProperty(owner, name);
  }
  return calls;
}

/** By owner and purpose, with the error of a hook that has failed. */
const hooked = new WeakMap<object, Map<string, unknown>>();

/**
 * @internal Calls `hook` once for each owner, and throws its error each time. Without an owner, it lets `hook` refuse.
 * A second hook on one owner needs a `purpose`.
 */
export function hookOnce(owner: object | undefined, hook: () => void, purpose = ''): void {
  if (!owner) return hook();
  const outcomes = hooked.getOrInsertComputed(owner, () => new Map());
  if (outcomes.get(purpose) !== undefined) throw outcomes.get(purpose);
  if (outcomes.has(purpose)) return;
  outcomes.set(purpose, undefined);
  try {
    hook();
  } catch (error) {
    outcomes.set(purpose, error);
    throw error;
  }
}
