#!/usr/bin/env node
// `npx trilha`: runs the package's program with these arguments, streams and signals.
import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { prebuilt } from './platform.js';

function fail(error: unknown): never {
  console.error(`trilha: ${(error as Error).message}`);
  process.exit(1);
}

try {
  const child = spawn(prebuilt('trilha'), process.argv.slice(2), { stdio: 'inherit' });
  for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill(signal));
  // A terminal sends Ctrl-C to the program too, and a second one would stop it at once.
  process.on('SIGINT', () => [0, 1, 2].some(isatty) || child.kill('SIGINT'));
  child.on('error', fail);
  child.on('exit', (status, signal) => process.exit(signal === null ? status : 128 + constants.signals[signal]));
} catch (error) {
  fail(error);
}
