// libpq reads certificates and keys only from files, and does so for each new connection.
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { invalidArgument } from '../foundation/errors.js';

/** By the text's hash. Equal configurations so give equal connection strings. */
const paths = new Map<string, string>();

function write(text: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'trilha-tls-'));
  const path = join(folder, 'text.pem');
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  writeFileSync(path, text, { mode: 0o600 });
  if (process.platform !== 'linux' || !existsSync('/proc/self/fd')) {
    process.once('exit', remove);
    return path;
  }
  // Without a name, the file outlasts a cleaner of temporary files, and a killed process leaves no key behind.
  const descriptor = openSync(path, 'r');
  remove();
  return `/proc/self/fd/${descriptor}`;
}

/** @internal The path of a private file with this text, for the life of the process. `member` is where the text comes from. */
export function pemFile(member: string, text: string): string {
  const hash = createHash('sha256').update(text).digest('hex');
  try {
    return paths.getOrInsertComputed(hash, () => write(text));
  } catch (error) {
    throw invalidArgument(
      `store.${member} needs a temporary file, but ${tmpdir()} is not writable (${(error as { code?: string }).code}): set TMPDIR to a writable folder, or give store a connection string with sslrootcert=FILE`,
    );
  }
}
