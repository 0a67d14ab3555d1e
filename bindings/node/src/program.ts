// The package's program, for bin/trilha. Run by itself, this file prints the program's path.
import { spawn } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { prebuilt } from './platform.js';

function fail(message: string): never {
  console.error(`trilha: ${message}`);
  process.exit(1);
}

function findProgram(): string {
  let path: string | undefined;
  try {
    accessSync((path = prebuilt('trilha')), constants.X_OK);
    return path;
  } catch (error) {
    fail(path === undefined ? (error as Error).message : `${path} is not executable: run chmod +x on it`);
  }
}

/** Runs the program as a child, and ends as it does. */
export function runProgram(words: string[]): void {
  const child = spawn(findProgram(), words, { stdio: 'inherit' });
  // A terminal sends SIGINT to the child too, and a second one would stop it at once.
  process.on('SIGINT', () => undefined);
  for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill(signal));
  child.on('error', (error) => fail(error.message));
  child.on('exit', (status, signal) => {
    if (signal === null) process.exit(status);
    process.removeAllListeners(signal).kill(process.pid, signal);
    process.exit(1);
  });
}

if (require.main === module) console.log(findProgram());
