// Instrumentation puts proxies around providers. A proxy has no private fields, so methods must run on its target.
const TARGET = Symbol('trilha.target');

type Method = (this: { [TARGET]?: object } | undefined, ...values: unknown[]) => unknown;

function onTarget(method: Method): Method {
  const forward: Method = function (...values) {
    return method.apply(this?.[TARGET] ?? this, values);
  };
  return Object.defineProperties(forward, { name: { value: method.name }, length: { value: method.length } });
}

/** @internal Lets a class's methods and getters be called on a proxy. Its constructor must call markTarget(). */
export function acceptProxies({ prototype }: { prototype: object }): void {
  for (const [name, { value, get }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (name === 'constructor') continue;
    Object.defineProperty(prototype, name, get ? { get: onTarget(get) } : { value: onTarget(value as Method) });
  }
}

/** @internal */
export function markTarget(instance: object): void {
  Object.defineProperty(instance, TARGET, { value: instance, configurable: true });
}
