// Finds the files of a `types` option. The addon reads them, with the same code as `trilha registry apply`.
import { readdir, realpath, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import type { TypeSource } from './options.js';

async function filesBelow(folder: string, visited: Set<string>): Promise<string[]> {
  const real = await realpath(folder);
  if (visited.has(real)) return [];
  visited.add(real);
  const files: string[] = [];
  for (const name of (await readdir(folder)).sort()) {
    if (name.startsWith('.')) continue;
    const path = join(folder, name);
    if ((await stat(path)).isDirectory()) files.push(...(await filesBelow(path, visited)));
    else if (/\.(json|ya?ml)$/i.test(name)) files.push(path);
  }
  return files;
}

async function filesOf(path: string): Promise<string[]> {
  let files: string[];
  try {
    files = (await stat(path)).isDirectory() ? await filesBelow(path, new Set()) : [path];
  } catch (cause) {
    const message = `cannot read the event types: ${(cause as Error).message}`;
    throw new TrilhaError({ code: 'FILE_READ', kind: 'input/output', message }, { cause });
  }
  if (files.length > 0) return files;
  throw new TrilhaError({
    code: 'TYPE_FILES',
    kind: 'not found',
    message: `no .json, .yaml or .yml file below ${path}`,
  });
}

/** An object of Zod or a similar library, in place of the JSON Schema that it can generate. */
function isValidator(schema: unknown): boolean {
  return typeof (schema as { safeParse?: unknown } | null | undefined)?.safeParse === 'function';
}

export async function typeArguments(source: TypeSource): Promise<{ files: string[]; json: string }> {
  const files: string[] = [];
  const versions: unknown[] = [];
  for (const item of Array.isArray(source) ? source : [source]) {
    if (typeof item === 'string') files.push(...(await filesOf(resolve(item))));
    else if (item instanceof URL) files.push(...(await filesOf(fileURLToPath(item))));
    else if (isValidator(item?.schema))
      throw invalidArgument(
        `the schema of ${item.tipo} is a validator object: pass its JSON Schema, such as z.toJSONSchema(schema)`,
      );
    else versions.push(item);
  }
  return { files, json: JSON.stringify(versions) };
}
