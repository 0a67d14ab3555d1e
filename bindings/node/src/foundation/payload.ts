// Copies a payload as JSON would have it, and refuses what JSON would lose. C decides whether it matches its schema.
import { types } from 'node:util';
import { TrilhaError } from './errors.js';

/** As in C, which checks exactly. These only stop the copy of a payload that cannot pass. */
const BYTES_MAX = 1_048_576;
const DEPTH_MAX = 1000;
const PATH_SHOWN = 12;

type Members = Record<string, unknown>;
const isRawJson = (JSON as { isRawJSON?: (value: unknown) => boolean }).isRawJSON;

class Refusal extends Error {
  constructor(
    message: string,
    readonly code = 'PAYLOAD_NOT_JSON',
  ) {
    super(message);
  }
}

/** Whether some class of an instance matches `test`. */
function hasClass(instance: object, test: (prototype: object) => boolean): boolean {
  for (let own = Object.getPrototypeOf(instance); own && Object.getPrototypeOf(own); own = Object.getPrototypeOf(own)) {
    if (test(own)) return true;
  }
  return false;
}

/** By the source of the class, as written or as TypeScript, Babel, SWC and esbuild compile it for older targets. */
const usesPrivateState = (prototype: object): boolean =>
  /\bthis\.#[\w$]+(?![\w$]|\s*\()|(?:[pP]rivate(?:Field)?|private_field_)(?:[gGsS]et|Add|[iI]nit)\w*\(this\b/.test(
    String(prototype.constructor),
  );
const mayHaveState = (prototype: object): boolean =>
  Object.values(Object.getOwnPropertyDescriptors(prototype)).some((member) => member.get !== undefined) ||
  /[\s;{.]#[\w$]/.test(String(prototype.constructor));

/** What JSON loses of an object that is neither plain nor an array. An empty DTO loses nothing. */
function lossOf(value: object): string | undefined {
  if (types.isMap(value) || types.isSet(value)) return 'is a Map or a Set; convert it to an object or an array';
  if (types.isPromise(value)) return 'is a promise; await it';
  if (ArrayBuffer.isView(value) && !types.isDataView(value)) return undefined;
  if (types.isNativeError(value) || value instanceof Error)
    return 'is an Error, whose message JSON drops; copy the members that you need';
  if (Object.keys(value).length > 0) return undefined;
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (tag !== 'Object') return `is of type ${tag}, which JSON turns into {}; convert it to text`;
  if (!hasClass(value, usesPrivateState) && !hasClass(value, mayHaveState)) return undefined;
  return 'has only private state or getters, which JSON turns into {}; give its class a toJSON()';
}

/** One copy. After a throw, `path` leads to the value at fault. */
class Copier {
  readonly path: (string | number)[] = [];
  /** The copy has a JSON.rawJSON() in it, so it differs from its parsed text. */
  raw = false;
  readonly #ancestors: unknown[] = [];
  /** Less a lower bound of the JSON's size so far. */
  #bytesLeft: number;

  constructor(bytesMax: number) {
    this.#bytesLeft = bytesMax;
  }

  #require(bytes: number): void {
    if (bytes <= this.#bytesLeft) return;
    throw new Refusal(`exceeds the limit of ${BYTES_MAX} bytes; send large content as a URL`, 'PAYLOAD_TOO_LARGE');
  }

  #spend(bytes: number): void {
    this.#require(bytes);
    this.#bytesLeft -= bytes;
  }

  /** Returns undefined for a value that JSON leaves out. */
  copy(given: unknown): unknown {
    const value = typeof given === 'object' || typeof given === 'bigint' ? this.#converted(given) : given;
    switch (typeof value) {
      case 'string':
        this.#spend(value.length + 2);
        return value;
      case 'number':
        if (!Number.isFinite(value)) throw new Refusal('is NaN or infinite');
        return value + 0;
      case 'boolean':
        return value;
      case 'bigint':
        throw new Refusal('is a bigint; convert it with String()');
      case 'object':
        return value === null ? null : this.#container(value, given);
      default:
        return undefined;
    }
  }

  #converted(value: object | bigint | null): unknown {
    const toJSON = (value as { toJSON?: (key: string) => unknown } | null)?.toJSON;
    if (typeof toJSON !== 'function') return value;
    if (types.isDate(value) && Number.isNaN(value.getTime())) throw new Refusal('is an invalid Date');
    // A Buffer's toJSON() makes an array with a number for each byte.
    if (Buffer.isBuffer(value)) this.#require(value.length * '0,'.length);
    return toJSON.call(value, String(this.path.at(-1) ?? ''));
  }

  #container(value: object, given: unknown): unknown {
    const isArray = Array.isArray(value);
    if (!isArray && Object.getPrototypeOf(value) !== Object.prototype) {
      if (types.isBoxedPrimitive(value)) return this.copy(value.valueOf());
      if (isRawJson?.(value)) {
        this.raw = true;
        return value;
      }
      if (types.isTypedArray(value)) this.#require(value.length * '"0":0'.length);
      const loss = lossOf(value);
      if (loss !== undefined) throw new Refusal(loss);
    }
    if (this.#ancestors.includes(given)) throw new Refusal('is circular: it refers to an object that contains it');
    if (this.#ancestors.push(given) > DEPTH_MAX) throw new Refusal('is nested too deeply; flatten it', 'JSON_DEPTH');
    const copy = isArray ? this.#items(value) : this.#members(value as Members);
    this.#ancestors.pop();
    return copy;
  }

  #items(array: unknown[]): unknown[] {
    const items: unknown[] = [];
    this.#spend(array.length);
    for (let i = 0; i < array.length; i++) {
      this.path.push(i);
      if ((items[i] = this.copy(array[i])) === undefined) throw new Refusal(`is of type ${typeof array[i]}`);
      this.path.pop();
    }
    return items;
  }

  #members(object: Members): Members {
    const copy: Members = {};
    for (const name of Object.keys(object)) {
      this.path.push(name);
      const value = this.copy(object[name]);
      if (value !== undefined) {
        this.#spend(name.length + 3);
        if (name !== '__proto__') copy[name] = value;
        else Object.defineProperty(copy, name, { value, enumerable: true, writable: true, configurable: true });
      }
      this.path.pop();
    }
    return copy;
  }
}

/** A key of a map can be personal data, so only keys that look like field names are shown. */
function describePath(path: (string | number)[]): string {
  if (path.length === 0) return 'the payload';
  const shown = path
    .slice(0, PATH_SHOWN)
    .map((key) => (typeof key === 'number' || /^[A-Za-z_]\w{0,63}$/.test(key) ? key : '*'));
  return `'/${shown.join('/')}${path.length > PATH_SHOWN ? '/…' : ''}'`;
}

/** Returns a payload's JSON, and the value that parsing this JSON would give. An error's message begins with `lead`. */
export function snapshotPayload(
  payload: unknown,
  lead: () => string,
  { bytesMax = BYTES_MAX }: { bytesMax?: number } = {},
): { json: string; value: unknown } {
  const copier = new Copier(bytesMax);
  try {
    const value = copier.copy(payload) ?? null;
    const json = JSON.stringify(value);
    return { json, value: copier.raw ? JSON.parse(json) : value };
  } catch (cause) {
    const refused = cause instanceof Refusal;
    const reason = refused ? cause.message : 'has a getter or toJSON() that threw; see the cause';
    const message = `${lead()}: ${describePath(copier.path)} ${reason}`;
    const code = refused ? cause.code : 'PAYLOAD_NOT_JSON';
    throw new TrilhaError({ code, kind: 'invalid', message }, { cause });
  }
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
