// Finds a copy of `pg` inside a bundle, which the guard of query functions cannot reach.
import { readFile, stat } from 'node:fs/promises';
import { reportToAll } from '../health/host-faults.js';

/** Minifying keeps pg's error texts. Applications and ORMs test for the first one too. The brackets keep this file from matching. */
const PG_TEXTS = [/Query read timeou[t]/, /Client was passed a null or undefined quer[y]/];
/** Less than pg has when it is minified. */
const BUNDLE_BYTES_MIN = 40_000;

async function hasPg(file: string): Promise<boolean> {
  try {
    if ((await stat(file)).size < BUNDLE_BYTES_MIN) return false;
    const source = await readFile(file, 'latin1');
    return PG_TEXTS.every((text) => text.test(source));
  } catch {
    return false; // not a file, or no longer there
  }
}

/** @internal Reads the entry script and the large ones among the application's loaded files. It never rejects. */
export async function reportInlinedPg(loaded: string[]): Promise<void> {
  const own = loaded.filter((file) => !/[\\/]node_modules[\\/]/.test(file));
  for (const file of new Set([...process.argv.slice(1, 2), ...own])) {
    if (!(await hasPg(file))) continue;
    const message =
      "a bundler has inlined pg, so Trilha cannot guard a query function's connections, and after a query_timeout a failed transaction can commit with the next one: keep pg external, or set statement_timeout instead";
    return reportToAll({ level: 'warn', name: 'client.unprotected', message });
  }
}
