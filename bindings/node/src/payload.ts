import { types } from 'node:util';
import { TrilhaError } from './errors.js';

class NotJson extends Error {}

function whatJsonLoses(value: unknown, inArray: boolean): string | undefined {
  if (typeof value === 'bigint') return 'a bigint; convert it with String()';
  if (typeof value === 'number' && !Number.isFinite(value)) return 'NaN or infinite';
  if (types.isDate(value) && Number.isNaN(value.getTime())) return 'an invalid Date';
  if (types.isMap(value) || types.isSet(value)) return 'a Map or a Set; convert it to an object or an array';
  if (types.isPromise(value)) return 'a promise; await it';
  if (inArray && ['undefined', 'function', 'symbol'].includes(typeof value)) return `of type ${typeof value}`;
  return undefined;
}

function refuseLoss(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const loss = whatJsonLoses(value === null ? this[key] : value, Array.isArray(this));
  if (loss === undefined) return value;
  // A key of a map can be personal data.
  throw new NotJson(`${/^[A-Za-z_]\w{0,63}$/.test(key) ? `'${key}'` : 'a value'} is ${loss}`);
}

/**
 * Returns a payload's JSON, and refuses values that JSON.stringify() would change without notice. `what` names the
 * type and version for the error. Whether the payload is an object that matches its schema is decided in C.
 */
export function serializePayload(payload: unknown, what: () => string): string {
  try {
    // Every silent loss leaves one of these two texts, so most payloads need no second, slower pass.
    const json = JSON.stringify(payload) ?? 'null';
    if (typeof payload !== 'object' || !(json.includes('null') || json.includes('{}'))) return json;
  } catch {
    // The second pass finds the reason.
  }
  try {
    return JSON.stringify(payload, refuseLoss);
  } catch (error) {
    const reason = error instanceof NotJson ? error.message : 'it is circular, or one of its getters or toJSON() threw';
    const message = `Payload inválido para ${what()}: ${reason}`;
    throw new TrilhaError({ code: 'PAYLOAD_NOT_JSON', kind: 'invalid', message });
  }
}

const PLAIN_DEPTH_MAX = 64;
const NOT_PLAIN = Symbol('not plain');

/** Copies a value that a round trip through JSON would not change, except for undefined members and -0. */
function copyPlain(value: unknown, depth: number): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  if (typeof value === 'number') return Number.isFinite(value) ? value + 0 : NOT_PLAIN;
  if (typeof value !== 'object' || depth > PLAIN_DEPTH_MAX || 'toJSON' in value) return NOT_PLAIN;
  if (Array.isArray(value)) {
    const items: unknown[] = [];
    for (let i = 0; i < value.length; i++) {
      if ((items[i] = copyPlain(value[i], depth + 1)) === NOT_PLAIN) return NOT_PLAIN;
    }
    return items;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return NOT_PLAIN;
  const copy: Record<string, unknown> = {};
  for (const name of Object.keys(value)) {
    const member = (value as Record<string, unknown>)[name];
    if (member === undefined) continue;
    if (name === '__proto__' || (copy[name] = copyPlain(member, depth + 1)) === NOT_PLAIN) return NOT_PLAIN;
  }
  return copy;
}

/** Returns a payload's JSON as serializePayload() does, and the value that parsing this JSON would give. */
export function snapshotPayload(payload: unknown, what: () => string): { json: string; value: unknown } {
  try {
    const value = copyPlain(payload, 0);
    if (value !== NOT_PLAIN) return { json: JSON.stringify(value), value };
  } catch {
    // serializePayload() finds the reason.
  }
  const json = serializePayload(payload, what);
  return { json, value: JSON.parse(json) };
}

/** Copies the objects and arrays of a parsed value and shares its strings, which is much faster than parsing again. */
export function copyJson(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(copyJson);
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) {
    if (typeof copy[name] === 'object' && Object.hasOwn(copy, name)) copy[name] = copyJson(copy[name]);
  }
  return copy;
}
