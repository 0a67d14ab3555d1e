// Replaces a method of a library's object, where the library has no hook.

/** @internal The way on for a client that cannot join. */
export const WITHOUT_JOINING = 'or set join: false, and then use tx for every read, write and enqueue';

type Method = (this: object, ...values: unknown[]) => unknown;

/** @internal `call` runs the original, with the same arguments unless it is given others. */
export type Around = (call: (values?: unknown[]) => unknown, values: unknown[], self: object) => unknown;

/** @internal Returns false if there is no such method. An inherited one is looked up at each call, since a tracer may replace it. */
export function wrapMethod(owner: object, name: string, around: Around): boolean {
  const methods = owner as Record<string, Method>;
  if (typeof methods[name] !== 'function') return false;
  const own = Object.hasOwn(owner, name) ? methods[name] : undefined;
  methods[name] = function (...values) {
    const original = own ?? (Object.getPrototypeOf(owner) as typeof methods)[name];
    return around((given = values) => original.apply(this, given), values, this);
  };
  return true;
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

const visited = new WeakSet<object>();

/** @internal True once for each object, so that its methods are wrapped once. */
export function isFirstVisit(value: object | null | undefined): value is object {
  return Object(value) === value && !visited.has(value as object) && Boolean(visited.add(value as object));
}
