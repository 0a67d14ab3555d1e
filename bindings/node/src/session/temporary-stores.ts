// The SQLite stores of testBusOptions(). A test runner's sandbox never sees the process exit, so closing removes them.
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { deflateSync, inflateSync } from 'node:zlib';

interface TemporaryStore {
  folder: string;
  buses: number;
  /** While the folder is removed: its files, compressed, for a test that restarts on the same store. */
  saved?: [path: string, content: Buffer][];
}

const stores = new Map<string, TemporaryStore>();
const FILE = 'trilha.db';

/** Windows cannot remove a database that a bus or the application's driver still has open. It then stays. */
function unlessInUse(remove: () => void): void {
  try {
    remove();
  } catch (error) {
    if (process.platform !== 'win32') throw error;
  }
}

function removeAll(): void {
  for (const { folder } of stores.values()) unlessInUse(() => rmSync(folder, { recursive: true, force: true }));
}

/** @internal Returns the connection string of a new store. */
export function createTemporaryStore(): string {
  const folder = mkdtempSync(join(tmpdir(), 'trilha-test-'));
  const url = `sqlite:${join(folder, FILE)}`;
  if (stores.size === 0) process.on('exit', removeAll);
  stores.set(url, { folder, buses: 0 });
  return url;
}

function saveAndRemove(store: TemporaryStore): void {
  if (!existsSync(store.folder)) return;
  const saved: TemporaryStore['saved'] = readdirSync(store.folder, { recursive: true, encoding: 'utf8' })
    .map((name) => join(store.folder, name))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile())
    .map((path) => [path, deflateSync(readFileSync(path), { level: 1 })]);
  rmSync(join(store.folder, FILE), { force: true }); // first, so that a store in use stays whole
  store.saved = saved;
  rmSync(store.folder, { recursive: true, force: true });
}

function restore(store: TemporaryStore): void {
  if (store.saved === undefined) return;
  mkdirSync(store.folder, { mode: 0o700, recursive: process.platform === 'win32' });
  for (const [path, content] of store.saved) {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, inflateSync(content), { mode: 0o600 });
  }
  store.saved = undefined;
}

/** @internal If the store is a temporary one, keeps it on disk until the returned function is called. */
export function holdTemporaryStore(url: string): (() => void) | undefined {
  const store = stores.get(url);
  if (store === undefined) return undefined;
  restore(store);
  store.buses++;
  return () => {
    if (--store.buses === 0) unlessInUse(() => saveAndRemove(store));
  };
}
