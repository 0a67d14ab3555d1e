// The package under Jest in CommonJS, which has its own require() and refuses import().
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';

const SPEC = `
const { Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const Database = require('better-sqlite3');
const { EventBusService, TrilhaError } = require('trilha/nestjs');
const { Outbox, OutboxModule, transaction } = require('trilha/outbox/nestjs');
const { triggerSchedule } = require('trilha/testing');

const report = (key) => ({ message_type: 'report', aggregate_type: 'report', aggregate_key: key, payload: { key } });
const handled = [];
let app;

beforeAll(async () => {
  const outbox = OutboxModule.forRoot({
    store: 'sqlite:jest.db',
    install: { routes: { report: 'reports' } },
    relay: { handlers: { reports: ({ payload }) => void handled.push(payload.key) } },
    schedules: [{ name: 'report', cron: '0 0 1 1 *', timeZone: 'UTC', message: () => report('scheduled') }],
  });
  class AppModule {}
  Module({ imports: [outbox] })(AppModule);
  app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
});
afterAll(() => app.close());

test('a schedule runs', async () => {
  await triggerSchedule(app.get(EventBusService), 'report', undefined, 60000);
  expect(handled).toEqual(['scheduled']);
});

test('a library that is first used after resetModules() joins', async () => {
  jest.resetModules();
  const db = new Database('jest.db');
  const failing = transaction(db, async () => {
    await app.get(Outbox).enqueue(report('undone'));
    throw new Error('undone');
  });
  await expect(failing).rejects.toThrow(/^undone$/);
  const refused = transaction(db, (tx) => app.get(Outbox).enqueue(tx, { ...report('k'), message_type: 'unrouted' }));
  await expect(refused).rejects.toMatchObject({ code: 'NO_ROUTE' });
  let late;
  await transaction(db, (tx) => void (late = tx));
  await expect((async () => app.get(Outbox).enqueue(late, report('late')))()).rejects.toBeInstanceOf(TrilhaError);
  db.close();
});
`;

test('an application with a schedule runs under Jest', () => {
  writeFileSync('app.spec.cjs', SPEC);
  const config = { testMatch: ['**/app.spec.cjs'], transform: {}, testTimeout: 120_000, cacheDirectory: 'jest-cache' };
  const words = [
    '../node_modules/jest/bin/jest.js',
    '--runInBand',
    '--no-watchman',
    '--config',
    JSON.stringify(config),
  ];
  const { status, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  assert.equal(status, 0, stderr);
  assert.match(stderr, /2 passed, 2 total/);
});
