// An SQLite file has one write lock. Code that holds it and waits for another writer of that file waits for itself.
import { AsyncLocalStorage } from 'node:async_hooks';
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { unescape } from 'node:querystring';
import { TrilhaError } from './errors.js';
import { clearInterval, setInterval } from './timers.js';

const SLOW_PUBLISH_MS = 2000;
const USE_OUTBOX = 'use outbox.publish(tx, event), or publish after the commit';

/** The transactions around the running code. An entry loses its file when its transaction ends. */
const held = new AsyncLocalStorage<{ file?: string }[]>();

/** @internal Returns the real path of an SQLite URL's file, or undefined for another store. */
export function sqliteFileOf(url: string): string | undefined {
  const source = /(?:^|;)\s*(?:data ?source|filename)\s*=\s*(["']?)(?:file:)?(.*?)\1\s*(?:;|$)/i.exec(url)?.[2];
  const path = /^(?:jdbc:)?(?:sqlite[\w+]*|file):(?:\/\/)?(.*)/.exec(url.trim())?.[1] ?? source;
  if (path === undefined) return undefined;
  const [bare] = path.split('?');
  const spellings = [path, bare, bare.replace(/^\/(?=[a-z]:)/i, ''), `./${bare}`, `prisma/${bare}`];
  const found = [...spellings, ...spellings.map((each) => unescape(each))].find((each) => existsSync(each));
  const real = process.platform === 'win32' ? realpathSync.native : realpathSync; // only the first equates c: and C:
  return found === undefined ? path : real(found);
}

/** @internal Runs the work of a transaction that has the write lock of `file`. */
export async function holdingWriteLock<R>(file: string, work: () => Promise<R>): Promise<R> {
  const lock: { file?: string } = { file };
  const outer = held.getStore()?.filter((each) => each.file !== undefined) ?? [];
  try {
    return await held.run([...outer, lock], work);
  } finally {
    lock.file = undefined;
  }
}

/** @internal */
export function refuseDeadlock(file: string | undefined, call: string, fix = 'call it after the commit'): void {
  if (file === undefined || !held.getStore()?.some((lock) => lock.file === file)) return;
  const message = `${call} needs the write lock of the SQLite file, which the transaction around this call holds: ${fix}`;
  throw new TrilhaError({ code: 'TRANSACTION_DEADLOCK', kind: 'usage', message });
}

/** Only Linux can tell. Byte 120 of the WAL's index is the write lock, and Trilha's own locks have no process id. */
function applicationHoldsWriteLock(file: string): boolean {
  try {
    const { ino } = statSync(`${file}-shm`, { bigint: true });
    return new RegExp(`WRITE +${process.pid} +\\w+:\\w+:${ino} 120 `).test(readFileSync('/proc/locks', 'latin1'));
  } catch {
    return false;
  }
}

/** The jobs that write to the store, and the calls that start them. */
const WRITING_JOBS: Record<string, string | undefined> = {
  registerTypes: 'registerTypes()',
  setCursor: 'setCursor()',
  retryDeadLetter: 'retryDeadLetter()',
  reprocess: 'reprocessDeadLetters()',
  subject: 'a request about a subject',
};

/** @internal Keeps the writes of a bus on SQLite from waiting, unexplained, for the application's own transaction. */
export class WriteLockGuard {
  #timer: NodeJS.Timeout | undefined;
  #lastToken = 0;

  constructor(
    private readonly file: string,
    private readonly isPending: (token: number) => boolean,
    private readonly warn: (name: string, message: string) => void,
  ) {}

  beforeJob(job: string): void {
    const call = WRITING_JOBS[job];
    if (call !== undefined) refuseDeadlock(this.file, call);
  }

  /** An ORM's own transaction gets only a warning: it may be a slow one that does not wait for this publish. */
  beforePublish(token: number): void {
    refuseDeadlock(this.file, 'publish()', USE_OUTBOX);
    this.#lastToken = token;
    if (this.#timer === undefined) this.#watch(token);
  }

  #watch(token: number): void {
    this.#timer = setInterval(() => {
      if (this.isPending(token) && applicationHoldsWriteLock(this.file)) {
        const problem = 'a publish is waiting for an SQLite transaction of this process, and will time out';
        this.warn('publish.blocked', `${problem} if that transaction awaits it: ${USE_OUTBOX}`);
      }
      token = this.#lastToken;
      if (this.isPending(token)) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    }, SLOW_PUBLISH_MS).unref();
  }
}
