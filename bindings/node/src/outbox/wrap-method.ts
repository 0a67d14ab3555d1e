// Replaces a method of a library's object, where the library has no hook.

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
