// An application and its database often start together, so the modules wait for it, as TypeOrmModule does.
import type { Diagnostic } from '../foundation/diagnostics.js';
import { TrilhaError } from '../foundation/errors.js';
import { now, sleep } from '../foundation/timers.js';

const WAIT_MS = 30_000;
const PAUSE_MS = 500;
const LOG_EVERY_MS = 5000;
const NOT_READY = ['STORE_UNAVAILABLE', 'STORE_UNREACHABLE', 'STORE_NO_DATABASE', 'STORE_CONNECTIONS'];

/** @internal Repeats `step` while the database refuses connections, and throws the last error after 30 s. */
export async function whenDatabaseAnswers<T>(step: () => Promise<T>, log: (line: Diagnostic) => void): Promise<T> {
  const deadline = now() + WAIT_MS;
  for (let logAt = 0; ; await sleep(PAUSE_MS)) {
    try {
      return await step();
    } catch (error) {
      if (!(error instanceof TrilhaError) || !NOT_READY.includes(error.code) || now() >= deadline) throw error;
      if (now() < logAt) continue;
      logAt = now() + LOG_EVERY_MS;
      const message = `the start waits up to ${Math.ceil((deadline - now()) / 1000)} s for the database: ${error.message}`;
      log({ level: 'warn', name: 'bus.store_waiting', message, fields: { code: error.code } });
    }
  }
}
