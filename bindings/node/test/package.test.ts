// The tarball, installed and used outside the checkout. TRILHA_TEST_GIT=1 also builds from a git URL, which takes minutes.
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, cpSync, mkdirSync, readFileSync, readlinkSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { PACKAGE, counterType, scratch } from './fixture.js';

const { TRILHA_NODE_ADDON: addon = '', ...env } = process.env;
const readme = readFileSync(join(PACKAGE, 'README.md'), 'utf8');
const fence = (language: string) => (new RegExp(`\`\`\`${language}\n([^]*?)\`\`\``).exec(readme) as string[])[1];

function install(name: string, ...what: string[]): string {
  const folder = join(scratch, name);
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), '{}');
  execFileSync('npm', ['install', '--no-audit', '--no-fund', '--no-update-notifier', '--loglevel=error', ...what], {
    cwd: folder,
    env,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  return folder;
}

function run(folder: string, file: string, source: string, variables = {}): string {
  writeFileSync(join(folder, file), source);
  const { status, stdout, stderr } = spawnSync(process.execPath, [file], {
    cwd: folder,
    env: { ...env, ...variables },
    encoding: 'utf8',
  });
  assert.equal(status, 0, stderr);
  return stdout;
}

const tarball = join(scratch, 'trilha-node.tgz');
execFileSync(join(PACKAGE, 'scripts/pack'), [addon, tarball, join(addon, '../../../trilha')]);
const app = install('app', '--offline', '--ignore-scripts', `--cache=${join(scratch, 'npm-cache')}`, tarball);

test("the README's first program prints what the README says, with nothing but the tarball", () => {
  assert.equal(run(app, 'first.mjs', fence('js')), fence('text'));
});

test('ESM and CommonJS load the same classes, also of the NestJS module', () => {
  symlinkSync(join(PACKAGE, 'node_modules/@nestjs'), join(app, 'node_modules/@nestjs'));
  const source = `
    import { createRequire } from 'node:module';
    import { EventBusModule, EventBusService, TrilhaError } from 'trilha/nestjs';
    import { Module } from '@nestjs/common';
    import { openTestBus } from 'trilha/testing';
    const require = createRequire(import.meta.url);
    console.log(require('trilha').TrilhaError === TrilhaError, require('trilha/nestjs').EventBusService === EventBusService,
      require('trilha/testing').openTestBus === openTestBus, EventBusModule.forRoot({}).module === EventBusModule, typeof Module);`;
  assert.equal(run(app, 'both.mjs', source), 'true true true true function\n');
});

test('the declarations of every entry point compile without skipLibCheck', () => {
  const { exports } = JSON.parse(readFileSync(join(PACKAGE, 'package.json'), 'utf8'));
  const entries = Object.keys(exports).filter((name) => !name.endsWith('.json'));
  writeFileSync(join(app, 'all.ts'), entries.map((name) => `import 'trilha${name.slice(1)}';`).join('\n'));
  const [tsc, types] = ['typescript/bin/tsc', '@types'].map((name) => join(PACKAGE, 'node_modules', name));
  const flags = '--noEmit --strict --module node20 --target es2022 --listFiles --types node --typeRoots'.split(' ');
  const { stdout } = spawnSync(process.execPath, [tsc, ...flags, types, 'all.ts'], { cwd: app, encoding: 'utf8' });
  assert.match(stdout, /node_modules\/trilha\/dist\/src\/testing\.d\.ts$/m);
  assert.doesNotMatch(stdout, /^(node_modules\/trilha\/|all\.ts|error).*TS\d+/m);
});

test('a missing library is reported by name', () => {
  // The copy asks for a version of the library that no system has.
  const bytes = readFileSync(addon)
    .toString('latin1')
    .replace(/libutf8proc\.so\.\d/, 'libutf8proc.so.0');
  writeFileSync(join(app, 'other.node'), bytes, 'latin1');
  const said = run(
    app,
    'missing.cjs',
    "require('trilha').openBus().catch((error) => console.log(error.code, error.message))",
    { TRILHA_NODE_ADDON: 'other.node' },
  );
  assert.match(said, /^LIBRARY_MISSING Trilha needs libutf8proc\.so\.0: .*make node-package/);
});

test('the package excludes no platform and no version of an ORM, and explains where it cannot load', () => {
  const { os, cpu, peerDependencies } = JSON.parse(readFileSync(join(app, 'node_modules/trilha/package.json'), 'utf8'));
  const limited = Object.keys(peerDependencies).filter((name) => peerDependencies[name] !== '*');
  assert.deepEqual(
    [os, cpu, limited],
    [undefined, undefined, ['@nestjs/common', '@nestjs/core', '@opentelemetry/api']],
  );
  const open = '.openBus().catch((error) => console.log(error.code, error.message))';
  const on = (name: string, arch = 'x64') =>
    run(
      app,
      `${name}.cjs`,
      `Object.defineProperties(process, { platform: { value: '${name}' }, arch: { value: '${arch}' } }); require('trilha')${open}`,
    );
  assert.match(on('aix'), /^ADDON_UNUSABLE .*only on Linux, macOS and Windows, and this is aix/);
  assert.match(on('win32'), /^ADDON_UNUSABLE .*no trilha.node for win-x64, only for linux-.*make dist T=win-x64/);
  assert.match(on('win32', 'arm64'), /^ADDON_UNUSABLE .*needs Node for x64, and this one is for arm64.*WSL 2/);
  assert.match(
    on('darwin'),
    /^ADDON_UNUSABLE .*no trilha.node for darwin-x64, only for linux-.*make dist T=darwin-x64/,
  );
  const other = `Object.defineProperty(process, 'arch', { value: 's390x' }); require('trilha')${open}`;
  assert.match(
    run(app, 's390x.cjs', other),
    /^ADDON_UNUSABLE .*no trilha.node for linux-s390x, only for linux-\w+: run 'make node-package'/,
  );
  // A bundle has the same code at another path.
  cpSync(join(app, 'node_modules/trilha/dist/src'), join(app, 'bundle'), { recursive: true });
  assert.match(run(app, 'bundled.cjs', `require('./bundle/index.js')${open}`), /^ADDON_UNUSABLE .*keep it external/);
});

test('the self-test passes and leaves no file, and reports an addon that does not load', () => {
  const script = `require('trilha/testing').selfTest().then((all) => console.log(all.map((one) => one.level).join(' '),
    require('fs').readdirSync('.').filter((name) => name.startsWith('trilha-self-test')).length))`;
  assert.equal(run(app, 'self.cjs', script), 'ok ok ok ok 0\n');
  assert.equal(run(app, 'self.cjs', script, { TRILHA_NODE_ADDON: 'none.node' }), 'ok problem problem problem 0\n');
  const elsewhere = `process.chdir('/proc'); ${script}`;
  assert.equal(run(app, 'self.cjs', elsewhere), 'warning ok ok ok 0\n');
  assert.equal(run(app, 'self.cjs', elsewhere, { TMPDIR: '/proc' }), 'problem 0\n');
});

test("the package's command becomes the program, with its input and status", async () => {
  const command = join(app, 'node_modules/.bin/trilha');
  const options = { cwd: app, env: { ...env, TRILHA_STORE: 'sqlite:command.db' }, encoding: 'utf8' } as const;
  assert.equal(spawnSync(command, ['init'], options).status, 0);
  assert.equal(spawnSync(command, ['no-such-command'], options).status, 2);
  const input = JSON.stringify(counterType('a'));
  assert.match(spawnSync(command, ['registry', 'apply', '-'], { ...options, input }).stdout, /a@1\.0\.0/);
  const publisher = spawn(command, ['publish', '--ndjson', '--json'], options);
  publisher.stdin.write('{"tipo": "a", "origem": "test", "payload": {"n": 1}}\n');
  await once(publisher.stdout, 'data');
  const running = readlinkSync(`/proc/${publisher.pid}/exe`);
  publisher.stdin.end();
  assert.deepEqual(await once(publisher, 'close'), [0, null]);
  assert.match(running, /prebuilds\/[^/]+\/trilha$/);
});

test('a command that the program prints under npx runs as printed', () => {
  const options = { cwd: app, env: { ...env, npm_config_offline: 'true' }, encoding: 'utf8', shell: true } as const;
  for (const [index, launcher] of ['npx trilha', 'node node_modules/.bin/trilha'].entries()) {
    const lanes = `${launcher} outbox lanes --store 'sqlite:my shop ${index}.db' --schema shop`;
    const [, advised] = /`(npx trilha outbox install .*)`/.exec(spawnSync(lanes, options).stderr) ?? [];
    assert.deepEqual([spawnSync(advised, options).status, spawnSync(lanes, options).status], [0, 0]);
  }
});

// Without a first line that it can parse, pnpm's launcher stays as a shell that passes on no signal.
test("the package's command names a plain interpreter, which is Node if the package is also for Windows", () => {
  const firstLine = (file: string): string | undefined =>
    execFileSync('tar', ['-xOf', file, 'package/bin/trilha'], { encoding: 'utf8' }).split('\n')[0];
  assert.equal(firstLine(tarball), '#!/bin/sh');
  mkdirSync(join(scratch, 'targets/win-x64'), { recursive: true });
  execFileSync(join(PACKAGE, 'scripts/pack'), [join(scratch, 'targets'), join(scratch, 'windows.tgz')]);
  assert.equal(firstLine(join(scratch, 'windows.tgz')), '#!/usr/bin/env node');
});

test("the package's command ignores a preload, runs as JavaScript, and explains a lost executable bit", async () => {
  const command = join(app, 'node_modules/.bin/trilha');
  const options = { cwd: app, env: { ...env, TRILHA_STORE: 'sqlite:command.db' }, encoding: 'utf8' } as const;
  writeFileSync(join(app, 'agent.cjs'), "console.log('an agent has started');");
  const preloaded = spawnSync(command, ['--version'], { ...options, env: { ...env, NODE_OPTIONS: '-r ./agent.cjs' } });
  assert.match(preloaded.stdout, /^trilha \d/);

  assert.equal(spawnSync(process.execPath, [command, 'no-such-command'], options).status, 2);
  const follower = spawn(process.execPath, [command, 'events', 'tail', '--from-start'], options);
  await once(follower.stdout, 'data');
  follower.kill('SIGTERM');
  assert.deepEqual(await once(follower, 'close'), [0, null]);

  chmodSync(join(app, `node_modules/trilha/prebuilds/linux-${process.arch}/trilha`), 0o644);
  const refused = spawnSync(command, ['--version'], options);
  assert.equal(refused.status, 1);
  assert.match(refused.stderr, /^trilha: \S+ is not executable: run chmod \+x on it\n$/);
});

if (process.env.TRILHA_TEST_GIT === '1') {
  test('the last commit installs from a git URL', () => {
    const [root, commit] = execFileSync('git', ['rev-parse', '--show-toplevel', 'HEAD'], {
      cwd: PACKAGE,
      encoding: 'utf8',
    }).split('\n');
    const app = install('from-git', '--allow-git=root', `git+file://${root}#${commit}::path:bindings/node`);
    assert.equal(run(app, 'first.mjs', fence('js')), fence('text'));
  });
}
