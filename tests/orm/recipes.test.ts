// The files of docs/guide/nestjs-recipes.md, which `run` takes from that page, on both stores. orm.test.ts imports it.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type TestContext, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type INestApplicationContext, Module, type Provider } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { OutboxEnvelope } from 'trilha';
import { EventBusService } from 'trilha/nestjs';
import { Outbox, OutboxModule, type OutboxRootOptions, transaction } from 'trilha/outbox/nestjs';
import { waitForOutbox } from 'trilha/testing';
import { ignore } from './joining.js';
import { quietPool } from './libraries.js';
import { connect } from './sqlite-libraries.js';

const recipe = (name: string) => createRequire(__filename)(`./recipes/${name}.js`);
const server = process.env.TRILHA_TEST_POSTGRES_URL as string;

interface Site {
  start(options: OutboxRootOptions, providers: Provider[]): Promise<INestApplicationContext>;
  signUp(app: INestApplicationContext, emails: string[]): Promise<unknown>;
}

async function openSite(t: TestContext, kind: string): Promise<Site> {
  const name = `recipes_${randomBytes(8).toString('hex')}`;
  const [admin, url] = [quietPool(server), Object.assign(new URL(server), { pathname: name }).href];
  if (kind === 'PostgreSQL') await admin.query(`CREATE DATABASE ${name} TEMPLATE template0`);
  const db = kind === 'PostgreSQL' ? quietPool(url) : connect(name);
  const store = kind === 'PostgreSQL' ? { connectionString: url } : `sqlite:${name}`;
  const apps: INestApplicationContext[] = [];
  t.after(async () => {
    await Promise.all(apps.map((app) => app.close()));
    await ('end' in db ? db.end() : db.close());
    await admin.query(`DROP DATABASE IF EXISTS ${name} WITH (FORCE)`).finally(() => admin.end());
  });
  return {
    async start(options, providers) {
      @Module({ imports: [OutboxModule.forRoot({ store, logger: ignore, ...options })], providers })
      class AppModule {}
      apps.push(await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false }));
      return apps.at(-1) as INestApplicationContext;
    },
    signUp: (app, emails) =>
      transaction(db, () =>
        emails.map((email) => app.get(Outbox).enqueue(new (recipe('welcome').SignedUp)({ email }))),
      ),
  };
}

const mailer = (send: (to: string) => Promise<unknown>): Provider => ({
  provide: recipe('welcome').Mailer,
  useValue: { send },
});

for (const kind of ['PostgreSQL', 'SQLite'])
  describe(`the recipes on ${kind}`, { timeout: 180_000 }, () => {
    test('a rejected address is recorded once, and another failure is retried', async (t) => {
      const { start, signUp } = await openSite(t, kind);
      const { CarefulMail, Users } = recipe('rejected-address');
      const [calls, unreachable]: string[][] = [[], []];
      async function send(to: string): Promise<void> {
        const responseCode = to !== 'busy' ? 550 : calls.includes(to) ? undefined : 451;
        calls.push(to);
        if (responseCode) throw Object.assign(new Error('rejected'), { responseCode });
      }
      const users = { provide: Users, useValue: { markUnreachable: async (email: string) => unreachable.push(email) } };
      const app = await start({ relay: { initialBackoffMs: 1 } }, [CarefulMail, users, mailer(send)]);
      await signUp(app, ['a', 'b', 'busy']);
      await waitForOutbox(app.get(EventBusService), 60_000);
      assert.deepEqual([calls.sort().join(), unreachable.sort().join()], ['a,b,busy,busy', 'a,b']);
    });

    // tests/docs types the page's commands, with the program in Python.
    test("a route in install keeps a message for another service's worker", async (t) => {
      const { start, signUp } = await openSite(t, kind);
      const app = await start({ install: recipe('other-language').install }, []);
      await signUp(app, ['ana']);
      const got: unknown[] = [];
      const crm = ({ payload }: OutboxEnvelope) => got.push(payload);
      app.get(EventBusService).startRelay({ schema: 'outbox', handlers: { crm } });
      while (got.length === 0) await sleep(10, undefined, { signal: t.signal });
      assert.deepEqual(got, [{ email: 'ana' }]);
    });
  });

test("the guide prints the adapter that the tests call 'adapted'", () => {
  const [, printed] = /(const pgPromiseAdapter[^]*?\n};)/.exec(readFileSync('src/pg-promise.ts', 'utf8')) ?? [];
  assert.ok(readFileSync('node-adapters.md', 'utf8').includes(printed));
});
