// The decorator that makes a method the handler of typed messages.
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, checkMilliseconds, refuseUnknownOptions } from '../foundation/options.js';
import type { Delivery } from '../handlers/delivery.js';
import { type HandlerLimits, LIMITS } from '../relay/relay-limits.js';
import type { OutboxEnvelope } from '../relay/relay.js';
import type { TransactionOptions } from '../transaction/options.js';
import { declaring } from './decorators.js';
import { type HandlerHistory, type HandlerHistoryOptions, historyOf } from './handler-history.js';

export interface HandleOptions extends HandlerHistoryOptions, HandlerLimits {
  /** False: the method runs without a transaction or an inbox, so it can get a message twice. For work outside the database. Default: true. */
  transaction?: boolean;
  /**
   * Removes the route once no older replica runs, and handles the messages that still wait. Delete the method in a later
   * release, when none waits. Default: false.
   */
  retired?: boolean;
  /**
   * The isolation level of its transaction on PostgreSQL. A method that takes a lock is refused without one: give it
   * 'read committed'. Default: REPEATABLE READ, at which it runs again instead of losing an update.
   */
  isolationLevel?: TransactionOptions['isolationLevel'];
  /** The inbox's consumer, for a converted handler whose inbox has another name. Default: the handler's first name. */
  consumer?: string;
  /** A handler of another name uses this consumer on purpose. Otherwise that is refused. Default: false. */
  sharedConsumer?: boolean;
}

/** A class that extends Message(). */
export type HandledClass = (new (...values: never[]) => object) & {
  /** The `message_type` of its instances. */
  readonly type: string;
};

/** It compiles only on a method that accepts these arguments. */
export type HandleDecorator<Arguments extends unknown[]> = <Method extends (...values: Arguments) => unknown>(
  target: object,
  name: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => void;

/** @internal */
export interface MessageDeclaration extends HandleOptions {
  kind: 'message';
  message: { readonly type: string; readonly version: string; from(envelope: OutboxEnvelope): object };
  destination: string;
  history: HandlerHistory;
}

const OPTIONS: OptionNames<HandleOptions> = {
  transaction: true,
  retired: true,
  formerly: true,
  from: true,
  ...LIMITS,
  isolationLevel: true,
  consumer: true,
  sharedConsumer: true,
};

function check(classes: Partial<MessageDeclaration['message']>[], name: unknown, options: HandleOptions): void {
  if (classes.length === 0 || !classes.every((each) => typeof each?.from === 'function' && each.type))
    throw invalidArgument(
      '@Handle() takes a class that extends Message(), or a list of them; a class from a circular import is undefined here',
    );
  if (typeof name !== 'string' || !/^[a-z][a-z0-9-]*$/.test(name))
    throw invalidArgument("@Handle() needs the handler's name, such as 'billing': lower-case letters, digits and '-'");
  refuseUnknownOptions('@Handle()', options, OPTIONS);
  for (const flag of ['transaction', 'retired', 'sharedConsumer'] as const)
    if (typeof (options[flag] ?? true) !== 'boolean') throw invalidArgument(`${flag} must be true or false`);
  if (checkMilliseconds('timeoutMs', options.timeoutMs ?? 1) === 0)
    throw invalidArgument(`the handler '${name}' needs a time limit, because its lease has one`);
  if (options.retired && (options.from ?? 'now') !== 'now')
    throw invalidArgument('a retired method gets no further messages: remove from');
  if (options.transaction === false && (options.consumer ?? options.sharedConsumer) !== undefined)
    throw invalidArgument('with transaction: false there is no inbox: remove consumer and sharedConsumer');
  if (options.transaction === false && options.isolationLevel !== undefined)
    throw invalidArgument('with transaction: false there is no transaction: remove isolationLevel');
}

/**
 * Routes messages to a provider's method, which gets `(message, delivery)` and can get a message twice.
 *
 * `name` is stored, so a change needs `formerly`. Use one for each feature module. It needs OutboxModule.forRoot().
 */
export function Handle<Class extends HandledClass>(
  message: Class | readonly Class[],
  name: string,
  options: HandleOptions & {
    /** The method runs without a transaction or an inbox. */
    transaction: false;
  },
): HandleDecorator<[InstanceType<Class>, Delivery]>;
/**
 * Routes messages to a provider's method, which gets `(message, tx, delivery)`. What it writes through the client, its
 * repositories or `tx` commits once.
 *
 * `name` is stored, so a change needs `formerly`. Use one for each feature module. It needs OutboxModule.forRoot().
 */
export function Handle<Class extends HandledClass>(
  message: Class | readonly Class[],
  name: string,
  options?: HandleOptions & {
    /** The default: the method runs in a transaction, with an inbox. */
    transaction?: true;
  },
): HandleDecorator<[InstanceType<Class>, never, Delivery]>;
export function Handle(messages: unknown, destination: string, options: HandleOptions = {}): HandleDecorator<never> {
  const classes = [...new Set([messages].flat())] as MessageDeclaration['message'][];
  check(classes, destination, options);
  const common = { ...options, destination, history: historyOf(destination, options) };
  return (target, name, descriptor) => {
    for (const message of classes)
      declaring('Handle', { ...common, kind: 'message', message })(target, name, descriptor);
  };
}
