// The package's program, for bin/trilha. Run by itself, this file prints the program's path.
import { type ChildProcess, spawn } from 'node:child_process';
import { accessSync, constants, existsSync } from 'node:fs';
import { join } from 'node:path';
import { WINDOWS_ADVICE, prebuilt } from './session/platform.js';

const onWindows = process.platform === 'win32';
/** Windows' exit statuses for a DLL that is missing, damaged, or blocked by policy. */
const LOADER_FAILURES = [0xc0000135, 0xc000007b, 0xc0e90002];

function fail(message: string): never {
  console.error(`trilha: ${message}`);
  process.exit(1);
}

function findProgram(): string {
  let path: string | undefined;
  try {
    accessSync((path = prebuilt(onWindows ? 'trilha.exe' : 'trilha')), constants.X_OK);
    return path;
  } catch (error) {
    fail(path === undefined ? (error as Error).message : `${path} is not executable: run chmod +x on it`);
  }
}

function cannotStart(reason: string): never {
  fail(onWindows ? `the program cannot start (${reason}): ${WINDOWS_ADVICE}` : reason);
}

/** spawn() throws for the errors that it does not know, such as a refusal by policy. */
function start(words: string[]): ChildProcess {
  try {
    return spawn(findProgram(), words, { stdio: 'inherit' }).on('error', (error) => cannotStart(error.message));
  } catch (error) {
    cannotStart((error as Error).message);
  }
}

/** A package with Windows starts from Node on every system. Node can become the program as a shell does. */
function becomeProgram(words: string[]): void {
  if (onWindows || !existsSync(join(__dirname, '../../prebuilds/win-x64'))) return;
  const path = findProgram();
  process.execve?.(path, [path, ...words], process.env);
}

/** Runs the program, as a child if it must, and ends as it does. */
export function runProgram(words: string[]): void {
  // The program begins the commands that it prints with this. Under Plug'n'Play, npx does not find the package.
  process.env.TRILHA_COMMAND ||= 'pnp' in process.versions ? 'yarn trilha' : 'npx trilha';
  becomeProgram(words);
  const child = start(words);
  // A terminal sends SIGINT to the child too, and a second one would stop it at once.
  process.on('SIGINT', () => undefined);
  // So does Ctrl-Break, and this process's end would kill the child.
  if (onWindows) process.on('SIGBREAK', () => undefined);
  // Windows can only kill a child, and tells it of a closed console itself.
  if (!onWindows) for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill(signal));
  child.on('exit', (status, signal) => {
    if (status !== null && LOADER_FAILURES.includes(status)) cannotStart(`status 0x${status.toString(16)}`);
    if (signal === null) process.exit(status);
    process.removeAllListeners(signal).kill(process.pid, signal);
    process.exit(1);
  });
}

if (require.main === module) console.log(findProgram());
