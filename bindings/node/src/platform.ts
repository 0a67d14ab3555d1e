// Finds the addon and the program that were built for this machine.
import { closeSync, existsSync, openSync, readSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { TrilhaError } from './errors.js';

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

/** The path of `trilha.node` or `trilha`. A package that was built on one machine does not name its C library. */
export function prebuilt(name: string): string {
  if (process.platform !== 'linux' && process.platform !== 'darwin')
    throw unusable(
      `Trilha's addon runs only on Linux and macOS, and this is ${process.platform}: use WSL 2 or a Linux container, or mock the bus`,
    );
  if (typeof __filename !== 'string' || !__filename.endsWith('/dist/src/platform.js')) {
    throw unusable(
      'the package trilha was bundled, so its addon cannot be found: keep it external together with NestJS, and install them beside the bundle ' +
        "(esbuild: --packages=external; webpack: externalsType: 'commonjs', externals: [/^(trilha|@nestjs|typeorm)(\\/|$)/])",
    );
  }
  const folder = join(__dirname, '../../prebuilds');
  const machine = `${process.platform}-${process.arch}`;
  const targets = process.platform === 'linux' && runsOnMusl() ? [`${machine}-musl`, machine] : [machine];
  const found = targets.map((target) => join(folder, target, name)).find((path) => existsSync(path));
  if (found !== undefined) return found;
  const others = existsSync(folder) ? readdirSync(folder).filter((each) => existsSync(join(folder, each, name))) : [];
  throw unusable(
    `this package has no ${name} for ${targets[0]}${others.length > 0 ? `, only for ${others.join(', ')}` : ''}: ` +
      "install the one that 'make dist' builds, or run 'make node-package' on a system like this one",
  );
}
