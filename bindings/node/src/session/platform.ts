// Finds the addon and the program that were built for this machine.
import { closeSync, existsSync, openSync, readSync, readdirSync } from 'node:fs';
import { join, normalize } from 'node:path';
import { TrilhaError } from '../foundation/errors.js';

const unusable = (message: string): TrilhaError =>
  new TrilhaError({ code: 'ADDON_UNUSABLE', kind: 'unsupported', message });

/** Node's own file names its loader, in the 64-bit ELF segment PT_INTERP. process.report would take much longer. */
function runsOnMusl(): boolean {
  let file: number | undefined;
  const read = (position: bigint, size: number): Buffer => {
    const bytes = Buffer.alloc(size);
    readSync(file as number, bytes, 0, size, position);
    return bytes;
  };
  try {
    file = openSync(process.execPath, 'r');
    const header = read(0n, 64);
    for (let i = 0; i < header.readUInt16LE(56); i++) {
      const segment = read(header.readBigUInt64LE(32) + BigInt(i * header.readUInt16LE(54)), 16);
      if (segment.readUInt32LE(0) === 3) return read(segment.readBigUInt64LE(8), 64).includes('ld-musl');
    }
    return false;
  } catch {
    return false;
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

/** Why Windows may refuse to load the addon or to start the program. */
export const WINDOWS_ADVICE =
  "Trilha's files are not signed, so Smart App Control, a company policy or an antivirus may block or remove them: " +
  'see the notifications of Windows Security and reinstall the package, or use WSL 2';

const SYSTEMS: Partial<Record<NodeJS.Platform, string>> = { linux: 'linux', darwin: 'darwin', win32: 'win' };

/** The name that `make dist` has for this machine. */
function thisTarget(): string {
  const musl = process.platform === 'linux' && runsOnMusl();
  return `${SYSTEMS[process.platform] ?? process.platform}-${process.arch}${musl ? '-musl' : ''}`;
}

/** How to get a package that runs on this machine. */
export function buildAdvice(): string {
  if (process.arch !== 'x64' && process.arch !== 'arm64') return "run 'make node-package' on a system like this one";
  const where = process.platform === 'win32' ? 'Debian, which may run in WSL 2' : 'Debian';
  return (
    `install the package that 'make dist T=${thisTarget()}' builds on ${where}; ` +
    "that of 'make node-package' needs Linux with its build machine's architecture and a glibc at least as new"
  );
}

/** The path of the addon or the program. A package that was built on one machine does not name its C library. */
export function prebuilt(name: string): string {
  const system = SYSTEMS[process.platform];
  if (system === undefined)
    throw unusable(
      `Trilha's addon runs only on Linux, macOS and Windows, and this is ${process.platform}: use a Linux container, or mock the bus`,
    );
  if (system === 'win' && process.arch !== 'x64')
    throw unusable(
      `on Windows, Trilha needs Node for x64, and this one is for ${process.arch}: install that build, which Windows 11 on ARM64 emulates, or use WSL 2`,
    );
  if (typeof __filename !== 'string' || !__filename.endsWith(normalize('/dist/src/session/platform.js'))) {
    throw unusable(
      'the package trilha was bundled, so its addon cannot be found: keep it external together with NestJS and pg, and install them beside the bundle ' +
        "(esbuild: --packages=external; webpack: externalsType: 'commonjs', externals: [/^(trilha|@nestjs|typeorm|pg)(\\/|$)/])",
    );
  }
  const folder = join(__dirname, '../../../prebuilds');
  const targets = [thisTarget(), `${system}-${process.arch}`];
  const found = targets.map((target) => join(folder, target, name)).find((path) => existsSync(path));
  if (found !== undefined) return found;
  const others = existsSync(folder) ? readdirSync(folder).filter((each) => existsSync(join(folder, each, name))) : [];
  throw unusable(
    `this package has no ${name} for ${targets[0]}${others.length > 0 ? `, only for ${others.join(', ')}` : ''}: ` +
      buildAdvice(),
  );
}
