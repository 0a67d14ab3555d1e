import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EventBus } from './bus.js';
import type { BusOptions } from './options.js';
import { Session } from './session.js';

const folders = new Set<string>();

function remove(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
  folders.delete(folder);
  if (folders.size === 0) process.off('exit', removeAll);
}

function removeAll(): void {
  folders.forEach(remove);
}

function withDefaults(options: BusOptions): { options: BusOptions; folder?: string } {
  const keys = options.keyring === undefined ? `test:${randomBytes(32).toString('base64')}` : undefined;
  const defaults = { keys, migrate: true, unsafeNoFsync: true, ...options };
  if (options.store !== undefined) return { options: defaults };
  const folder = mkdtempSync(join(tmpdir(), 'trilha-test-'));
  if (folders.size === 0) process.on('exit', removeAll);
  folders.add(folder);
  return { options: { ...defaults, store: `sqlite:${join(folder, 'trilha.db')}` }, folder };
}

/**
 * Returns options for a fresh SQLite store with a random key, for `EventBusModule.forRoot()` or `openBus()`.
 *
 * Your own options take precedence. The store is removed when the process exits.
 */
export function testBusOptions(options: BusOptions = {}): BusOptions {
  return withDefaults(options).options;
}

/** Opens a bus with testBusOptions(). Closing it removes its store. */
export async function openTestBus(overrides: BusOptions = {}): Promise<EventBus> {
  const { options, folder } = withDefaults(overrides);
  class TestBus extends EventBus {
    override async close(timeoutMs?: number): Promise<void> {
      await super.close(timeoutMs);
      if (folder !== undefined) remove(folder);
    }
  }
  return new TestBus(await Session.open(options));
}
