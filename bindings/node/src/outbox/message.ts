// A type of message, defined once. Its instances are ordinary OutboxMessages, which enqueue() and enqueueDelayed() take.
import { isDeepStrictEqual } from 'node:util';
import { majorOf, withToJson } from '../foundation/dto.js';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { refuseUnknownOptions } from '../foundation/options.js';
import { snapshotPayload } from '../foundation/payload.js';
import { DeliveryError } from '../handlers/delivery-error.js';
import type { OutboxEnvelope } from '../relay/relay.js';
import type { OutboxMessage } from './outbox.js';

type Issue = {
  /** Where the invalid value is. */
  readonly path?:
    | readonly (
        | PropertyKey
        | {
            /** A member's name or an array's index. */
            readonly key: PropertyKey;
          }
      )[]
    | undefined;
};
type Result<Out> =
  | {
      /** The valid value, after the schema's conversions. */
      readonly value: Out;
      readonly issues?: undefined;
    }
  | {
      /** Why the value is invalid. */
      readonly issues: readonly Issue[];
    };

/** A synchronous Standard Schema, such as one of Zod, Valibot or ArkType. */
export interface MessageSchema<In, Out> {
  /** The member that the Standard Schema specification defines. */
  readonly '~standard': {
    /** Checks and converts a value. Message() refuses a schema that returns a promise. */
    readonly validate: (value: unknown) => Result<Out> | Promise<Result<Out>>;
    /** Exists only for the compiler. */
    readonly types?:
      | {
          /** The type that the schema accepts. */
          readonly input: In;
          /** The type that it returns. */
          readonly output: Out;
        }
      | undefined;
  };
}

/** What is left of a value after JSON. */
type Json<T> = T extends { toJSON(): infer J }
  ? J
  : T extends bigint
    ? string
    : T extends object
      ? { [K in keyof T]: Json<T[K]> }
      : T;
/** The name of the missing member is the compiler's error message. */
type Readable<In, Out> = [Json<Out>] extends [In]
  ? unknown
  : { 'a Date or Decimal arrives as a string: let the schema convert it': never };
type KeyOf<Payload> = { [K in keyof Payload]-?: Payload[K] extends string | number ? K : never }[keyof Payload];
type OtherMembers = Omit<OutboxMessage, 'message_type' | 'aggregate_type' | 'aggregate_key' | 'payload'>;

export interface MessageOptions<In, Out> {
  /** The kind of thing that the message is about, such as 'order'. */
  aggregate: string;
  /** The payload's member that identifies that thing. A handler gets the messages with one key in commit order. */
  key: KeyOf<Out>;
  /** Validates the payload's JSON in the constructor, and again before each handler. Default: only the compiler checks it. */
  schema?: MessageSchema<In, Out>;
  /**
   * A semantic version. A handler takes only messages of its own major version, and others wait for a replica that has a
   * method for them. Default: '1.0.0'.
   */
  version?: string;
}

/** In a handler it also has `message_id`, `tenant_id`, `correlation_id` and `occurred_at`. */
export interface TypedMessage<Type extends string, Payload> extends OtherMembers {
  /** The type that was given to Message(). With its major version, it decides which handlers get the message. */
  readonly message_type: Type;
  /** The option `aggregate` of Message(). */
  readonly aggregate_type: string;
  /** The value of the payload's member that the option `key` names. */
  readonly aggregate_key: string;
  /** The message's data. With a schema, it has only what the schema keeps. */
  readonly payload: Payload;
}

/** What Message() returns. Extend it. */
export interface MessageClass<Type extends string, Payload> {
  /** Throws PAYLOAD_INVALID if the payload does not fit the schema. `members` are the message's others, such as `tenant_id`. */
  new (payload: Payload, members?: OtherMembers): TypedMessage<Type, Payload>;
  /** The `message_type` of its instances. */
  readonly type: Type;
  /** The option `version` of Message(). */
  readonly version: string;
  /** Validates a delivered message, in a handler without @Handle(). For another major version, it throws a DeliveryError with the outcome 'no handler'. */
  from<M>(this: new (...values: never[]) => M, envelope: OutboxEnvelope): M;
}

const DEFAULT_VERSION = '1.0.0';
const VERSION = /^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}$/;

/** @internal The types of all classes that this process has loaded. */
export const definedTypes = new Set<string>();

/** By type and major version: the name of the first class that was used for it. */
const classNames = new Map<string, string>();

/** The classes that Message() has returned. */
const bases = new WeakSet<object>();

/** @internal A copied class that keeps its type would reach the other's handlers. A subclass counts as its parent. */
export function refuseSharedType(used: { readonly type: string; readonly version: string }): void {
  const parent = Object.getPrototypeOf(used) as typeof used | null;
  if (parent === null) return;
  if (!bases.has(parent)) return refuseSharedType(parent);
  const { name, type, version } = used as typeof used & { name: string };
  const key = `${majorOf(version)} ${type}`;
  const first = classNames.get(key) ?? name;
  classNames.set(key, first);
  if (first !== name)
    throw invalidArgument(
      `the classes ${first} and ${name} both have the type ${type}, so the handlers of each would get the other's messages: give each its own type or major version, or both one name if they are the same message`,
    );
}

/** The error names only paths, because a validator's own text can quote values. */
function validated(type: string, schema: MessageSchema<unknown, unknown> | undefined, json: unknown): unknown {
  if (schema === undefined) return json;
  const result = schema['~standard'].validate(json);
  if ('then' in result) {
    result.catch(() => undefined);
    throw invalidArgument(`the schema of ${type} must be synchronous: make asynchronous checks before the enqueue`);
  }
  if (!result.issues) return result.value;
  const paths = result.issues.map(({ path = [] }) =>
    Array.from(path, (part) => String(typeof part === 'object' ? part.key : part)).join('/'),
  );
  const message = `the payload of ${type} does not fit its schema at /${[...new Set(paths)].join(', /')}`;
  throw new TrilhaError({ code: 'PAYLOAD_INVALID', kind: 'invalid', message });
}

/** Reads a new payload as its handler will. Members that the schema drops are not stored. */
function payloadToStore(type: string, schema: MessageSchema<unknown, unknown>, given: unknown): unknown {
  const asJson = (value: unknown): unknown =>
    JSON.parse(snapshotPayload(value, () => `invalid payload for ${type}`).json);
  const payload = validated(type, schema, asJson(given));
  if (isDeepStrictEqual(asJson(validated(type, schema, asJson(payload))), asJson(payload))) return payload;
  throw invalidArgument(
    `the schema of ${type} changes a payload each time that it reads it, so a handler would get another value: move that transformation out of the schema`,
  );
}

function checkDefinition(type: unknown, options: Partial<Record<keyof MessageOptions<never, never>, unknown>>): void {
  if (typeof type !== 'string' || !/^[^*]+$/.test(type))
    throw invalidArgument("Message() takes the type's name, such as 'order.placed', without a '*'");
  refuseUnknownOptions('Message()', options, { aggregate: true, key: true, schema: true, version: true });
  const { version = DEFAULT_VERSION } = options;
  if (typeof version !== 'string' || !VERSION.test(version))
    throw invalidArgument(`the version of ${type} must have three numbers, such as '2.0.0'`);
  if (![options.aggregate, options.key].every((name) => typeof name === 'string' && name !== ''))
    throw invalidArgument(
      `${type} needs the options aggregate and key, such as { aggregate: 'order', key: 'orderId' }`,
    );
  const standard = (options.schema as Partial<MessageSchema<unknown, unknown>> | undefined)?.['~standard'];
  if ('schema' in options && typeof standard?.validate !== 'function')
    throw invalidArgument(
      `the schema of ${type} must be a Standard Schema, such as one of Zod 3.24 or later; one from a circular import is undefined here`,
    );
}

/**
 * Returns the base class of one type of message. Without a schema, write `Message<Payload>(type, options)`.
 *
 *     class OrderPlaced extends Message('order.placed', { aggregate: 'order', key: 'orderId', schema }) {}
 */
export function Message<Out extends object, In = Out, Type extends string = string>(
  type: Type,
  options: MessageOptions<In, Out> & Readable<In, Out>,
): MessageClass<Type, Out> {
  checkDefinition(type, options);
  const { aggregate, key, schema, version = DEFAULT_VERSION } = options;
  const isOwn = (other: unknown): boolean => majorOf(String(other ?? version)) === majorOf(version);
  definedTypes.add(type);
  class Base {
    static readonly type = type;
    static readonly version = version;

    constructor(given: Out, members?: OtherMembers) {
      refuseSharedType(new.target);
      if (!isOwn(members?.version))
        throw invalidArgument(
          `${new.target.name} has version ${version}, so its handlers would not get this message: give another major version a class of its own, with the option version of Message()`,
        );
      const payload = (schema ? payloadToStore(type, schema, given) : given) as Out | undefined;
      const id: unknown = payload?.[key];
      if (typeof id === 'string' ? id === '' : !Number.isFinite(id)) {
        const message = `the payload of ${type} needs a string or a number at /${String(key)}, which is its key`;
        throw new TrilhaError({ code: 'PAYLOAD_INVALID', kind: 'invalid', message });
      }
      Object.assign(this, members, {
        ...(options.version && { version: members?.version ?? version }),
        message_type: type,
        aggregate_type: aggregate,
        aggregate_key: String(id),
        payload,
      });
    }

    static from(envelope: OutboxEnvelope): unknown {
      if (envelope?.message_type !== type)
        throw invalidArgument(`${this.name}.from() takes a message of ${type}, not of ${envelope?.message_type}`);
      if (!isOwn(envelope.version))
        throw new DeliveryError(`${this.name} cannot read ${type} ${envelope.version}`, { outcome: 'no handler' });
      refuseSharedType(this);
      const payload = validated(type, schema, envelope.payload);
      return withToJson(Object.setPrototypeOf({ ...envelope, payload }, this.prototype) as object);
    }
  }
  bases.add(Base);
  return Base as unknown as MessageClass<Type, Out>;
}
