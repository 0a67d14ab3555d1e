// Each waiting lane shows its first reason, and following that advice ends the wait or reveals the next reason.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import type { TestContext } from 'node:test';
import { isDeepStrictEqual, promisify } from 'node:util';
import { Module, type Provider } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import Database from 'libsql';
import { Pool } from 'pg';
import { EventBusService } from 'trilha/nestjs';
import { Handle, Message, OutboxModule } from 'trilha/outbox/nestjs';
import { PATIENCE_MS, copyOfDatabase, emptyStore, onPostgres, range, sql, until } from './fixture.js';
import { test } from './parts.js';
import { PROGRAM } from './program.js';

const TROUBLES = ['bug', 'outage', 'removed', 'pause', 'copy', 'limit'] as const;
type Trouble = (typeof TROUBLES)[number];
type Row = ReturnType<typeof JSON.parse>;

const RATE = { max: 100_000, periodMs: 3_600_000 };
const ofOrder = { aggregate: 'order', key: 'id' } as const;
class Placed extends Message<{ id: string }>('placed', ofOrder) {}
class Paid extends Message<{ id: string }>('paid', ofOrder) {}

/** One application whose builds, database and faults a test changes. */
class Shop {
  readonly troubles = new Set<Trouble>();
  readonly handled: string[] = [];
  /** Another handler keeps the name `billing` when the one for `placed` is removed. */
  sharesName = false;
  bus!: EventBusService;
  stop = async (): Promise<void> => undefined;

  constructor(public store: string) {}

  static async open(t: TestContext): Promise<Shop> {
    const shop = new Shop(await emptyStore());
    t.after(() => shop.stop());
    return shop;
  }

  bill(id: string): void {
    if (this.troubles.has('bug') && id.startsWith('bug')) throw new TypeError('no tax id');
    if (this.troubles.has('bug') && id.startsWith('range')) throw new RangeError('negative');
    if (id.startsWith('dead')) throw Object.assign(new Error('closed'), { permanent: true });
    if (this.troubles.has('outage'))
      throw Object.assign(new Error('down'), { code: 'ECONNREFUSED', syscall: 'connect' });
    this.handled.push(id);
  }

  async deploy(): Promise<void> {
    await this.stop();
    const bill = this.bill.bind(this);
    const { sharesName } = this;
    class Billing {
      @Handle(Placed, 'billing', { rateLimit: RATE })
      async handle({ payload }: Placed): Promise<void> {
        bill(payload.id);
      }
    }
    class Receipts {
      @Handle(Paid, sharesName ? 'billing' : 'receipts')
      async handle(): Promise<void> {}
    }
    const db = onPostgres
      ? new Pool({ connectionString: this.store }).on('error', () => undefined)
      : new Database(this.store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
    const providers: Provider[] = [Receipts, { provide: 'db', useValue: db }];
    if (!this.troubles.has('removed')) providers.push(Billing);
    @Module({
      imports: [OutboxModule.forRoot({ store: this.store, client: 'db', logger: () => undefined })],
      providers,
    })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
    this.bus = app.get(EventBusService);
    this.stop = async () => {
      this.stop = async () => undefined;
      await app.close();
      await (db instanceof Pool ? db.end() : db.close());
    };
  }

  async execute(text: string): Promise<void> {
    if (onPostgres) return void (await sql(this.store, text.replaceAll('{p}', 'outbox.')));
    const db = new Database(this.store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
    db.exec(text.replaceAll('{p}', 'outbox_'));
    db.close();
  }

  /** Returns the keys, which end with the tenant. */
  async enqueue(prefix: string, count: number, tenants: string[]): Promise<string[]> {
    const keys = tenants.flatMap((tenant) => range(count).map((n) => `${prefix}-${n}-${tenant}`));
    const columns = 'tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id';
    const statements = keys.map((id) => {
      const values = `'${id.split('-')[2]}', 'order', '${id}', 'placed', '1.0.0', '{"id":"${id}"}', 'shop', '${randomUUID()}'`;
      return onPostgres
        ? `SELECT {p}outbox_enqueue(${values})`
        : `INSERT INTO {p}outbox_enqueue (${columns}) VALUES (${values})`;
    });
    await this.execute(`BEGIN${onPostgres ? '' : ' IMMEDIATE'}; ${statements.join(';')}; COMMIT`);
    return keys;
  }

  /** Runs a command as a finding prints it. A command that finds a problem exits with 1. */
  async run(command: string): Promise<string> {
    const words = [...command.matchAll(/'([^']*)'|\S+/g)].map(([word, quoted]) => quoted ?? word).slice(1);
    const env = { PATH: process.env.PATH, TRILHA_STORE: this.store };
    const { stdout, stderr, code } = await promisify(execFile)(PROGRAM, words, { env }).catch((failure) => failure);
    assert.ok(!code || words[0] === 'doctor', `${command}: ${stderr}`);
    return stdout;
  }

  async rows(command: string): Promise<Row[]> {
    const lines = (await this.run(`${command} --json`)).split('\n').filter(Boolean);
    return lines.map((line) => JSON.parse(line));
  }

  async findings(): Promise<Row[]> {
    const all = await this.rows('trilha doctor');
    return all.filter(({ level, kind, check }) => level !== 'ok' && kind && /lanes|workers|restore/.test(check));
  }

  /** Waits until the lanes have these reasons, by key. */
  async waits(expected: Record<string, string>): Promise<void> {
    let found: object = {};
    await until(async () => {
      const lanes = await this.bus.outboxOperator().lanes();
      found = Object.fromEntries(lanes.map((lane) => [lane.aggregate_key, plain(lane.wait_reason)]));
      return isDeepStrictEqual(found, expected);
    }).catch(() => assert.deepEqual(found, expected));
  }
}

/** Whether an outage is the tenant's or the destination's depends on which tenant has failed first. */
const plain = (reason?: string | null) => (reason === 'tenant_failing' ? 'breaker_open' : reason);
const commandIn = (text: string, words: string): string =>
  (new RegExp(`\`(trilha ${words} [^\`]*)\``).exec(text) ?? assert.fail(text))[1];
const all = (keys: string[], reason: string) => Object.fromEntries(keys.map((key) => [key, reason]));

function firstReason(key: string, troubles: Set<Trouble>, several: boolean): string | undefined {
  if (troubles.has('copy')) return 'copy_held';
  if (troubles.has('pause') && !several) return 'destination_paused';
  if (troubles.has('pause') && key.endsWith('acme')) return 'tenant_paused';
  if (troubles.has('removed')) return 'no_handler';
  if (troubles.has('bug') && key.startsWith('bug')) return 'lanes_failing';
  if (troubles.has('outage')) return 'breaker_open';
  return troubles.has('limit') ? 'rate_limited' : undefined;
}

async function follow(shop: Shop, finding: Row | undefined): Promise<void> {
  const { troubles } = shop;
  const kind = plain(finding?.kind);
  if (kind === 'copy_held') {
    await shop.run(commandIn(finding.text, 'restore acknowledge'));
    troubles.delete('copy');
  } else if (kind?.endsWith('_paused')) {
    await shop.run(finding.fix);
    troubles.delete('pause');
  } else {
    // A head has its last result until it is tried again, so the rate's period passes meanwhile.
    if (kind) troubles.delete(kind === 'no_handler' ? 'removed' : kind === 'lanes_failing' ? 'bug' : 'outage');
    if (troubles.delete('limit')) await shop.execute('DELETE FROM {p}outbox_rate');
    if (kind === 'no_handler') await shop.deploy();
    else if (kind) await shop.run(finding.fix);
  }
}

async function meet(t: TestContext, chosen: Trouble[], several: boolean): Promise<void> {
  const shop = await Shop.open(t);
  const { troubles } = shop;
  const tenants = several ? ['acme', 'beta'] : ['acme'];
  const has = (trouble: Trouble): boolean => chosen.includes(trouble) && Boolean(troubles.add(trouble));
  shop.sharesName = several;
  await shop.deploy();
  await shop.enqueue('first', 1, tenants);
  await shop.waits({});
  const failing = has('outage') ? 5 : 0;
  const keys = has('bug') ? await shop.enqueue('bug', 2, tenants) : [];
  keys.push(...(await shop.enqueue('good', failing, tenants)));
  const expected = (): Record<string, string> =>
    Object.fromEntries(keys.map((key) => [key, firstReason(key, troubles, several)]).filter(([, reason]) => reason));
  await shop.waits(expected());

  await shop.stop();
  if (!failing) keys.push(...(await shop.enqueue('good', 2, tenants)));
  if (has('removed') && !several) await shop.run('trilha outbox route --remove placed billing --schema outbox');
  if (has('limit')) await shop.execute(`UPDATE {p}outbox_rate SET messages = ${RATE.max}`);
  if (has('pause'))
    await shop.run(`trilha outbox pause --schema outbox -r test ${several ? '--tenant acme' : '-d billing'}`);
  if (has('copy')) {
    if (!onPostgres) await shop.run(`trilha backup ${shop.store.slice('sqlite:'.length)}.copy`);
    shop.store = onPostgres ? await copyOfDatabase(shop.store) : `${shop.store}.copy`;
  }
  await shop.deploy();

  for (let lanes = expected(); Object.keys(lanes).length > 0; lanes = expected()) {
    await shop.waits(lanes);
    keys.splice(0, keys.length, ...Object.keys(lanes));
    const reasons = [...new Set(Object.values(lanes))].filter((reason) => reason !== 'rate_limited').sort();
    const findings = await shop.findings();
    assert.deepEqual(findings.map(({ kind }) => plain(kind)).sort(), reasons, JSON.stringify(findings));
    for (const { kind, count } of findings.filter(({ kind }) => kind !== 'copy_held'))
      assert.equal(count, Object.values(lanes).filter((reason) => reason === plain(kind)).length, kind);
    // A retry cannot show that a bug is fixed while its destination is down.
    await follow(shop, findings.find(({ kind }) => kind !== 'lanes_failing') ?? findings[0]);
  }
  await shop.waits({});
  const sent = (chosen.includes('bug') ? 3 : 1) + (failing || 2);
  assert.deepEqual([shop.handled.length, new Set(shop.handled).size], [sent * tenants.length, sent * tenants.length]);
  assert.deepEqual(await shop.findings(), []);
}

const combinations = range(2 ** TROUBLES.length)
  .map((bits) => TROUBLES.filter((_, index) => (bits >> index) & 1))
  .filter(({ length }) => length === 2 || length === 3);
for (const [index, chosen] of combinations.entries()) {
  // Each combination has several tenants on one store, and a single one on the other.
  const several = (index % 2 === 0) === onPostgres;
  test(`${chosen.join(', ')}, with ${several ? 'two tenants' : 'one tenant'}`, (t) => meet(t, chosen, several));
}

async function failWith(t: TestContext, lanes: [prefix: string, count: number, tenant: string, reason: string][]) {
  const shop = await Shop.open(t);
  const expected: Record<string, string> = {};
  shop.troubles.add('bug');
  await shop.deploy();
  await shop.stop();
  for (const [prefix, count, tenant, reason] of lanes)
    Object.assign(expected, all(await shop.enqueue(prefix, count, [tenant]), reason));
  await shop.deploy();
  await shop.waits(expected);
  const discard = async (words: string): Promise<Row> =>
    (await shop.rows(`trilha outbox discard --schema outbox -d billing -r test --override ${words}`)).at(-1)!;
  return { shop, keys: Object.keys(expected), discard };
}

test('two tenants with an exception each have two causes, and a discard takes one of them', async (t) => {
  const { shop, keys, discard } = await failWith(t, [
    ['bug', 7, 'acme', 'lanes_failing'],
    ['range', 6, 'beta', 'lanes_failing'],
    ['dead', 1, 'beta', 'lanes_dead'],
  ]);
  const findings = await shop.findings();
  assert.deepEqual(
    findings.map(({ kind, count, tenant }) => [kind, count, tenant]),
    [
      ['lanes_dead', 1, null],
      ['lanes_failing', 7, null],
      ['lanes_failing', 6, null],
    ],
  );
  const ofAcme = await shop.rows('trilha outbox lanes --schema outbox --by-cause --tenant acme');
  assert.deepEqual(
    ofAcme.map((group) => [group.wait_reason, group.lanes]),
    [['lanes_failing', 7]],
  );
  assert.equal((await discard(`--cause ${findings[1].cause_id} --yes`)).done, 0);
  const selection = `--cause ${findings[1].cause_id} --wait-reason lanes_failing`;
  assert.equal((await discard(selection)).done, 7);
  let discarded = 0;
  // A message that is being tried is passed over.
  await until(async () => (discarded += (await discard(`${selection} --yes`)).done) === 7);
  assert.deepEqual(
    (await shop.bus.outboxOperator().lanes()).map((lane) => lane.aggregate_key).sort(),
    keys.filter((key) => !key.startsWith('bug')).sort(),
  );
});

test("an outage of one exception keeps its actions beside a paused tenant's other failure", async (t) => {
  const { shop, keys, discard } = await failWith(t, [
    ['bug', 30, 'acme', 'lanes_failing'],
    ['range', 2, 'beta', 'lanes_failing'],
  ]);
  await shop.run('trilha outbox pause --schema outbox -r test --tenant beta');
  await shop.waits({ ...all(keys, 'breaker_open'), ...all(keys.slice(30), 'tenant_paused') });
  const outage = (await shop.findings()).find(({ kind }) => plain(kind) === 'breaker_open')!;
  assert.deepEqual([outage.count, outage.error_class], [30, 'TypeError']);
  assert.match(JSON.stringify(outage.actions), /retry_lanes.*discard_lanes/);
  assert.doesNotMatch(outage.text, /receiver rejects/);
  // The last messages of a discard are too few for an outage.
  for (const reason of [outage.kind, 'lanes_failing'])
    assert.equal((await discard(`--cause ${outage.cause_id} --wait-reason ${reason}`)).done, 30);
});

test("a story has its head's cause and all its attempts behind an open breaker", async (t) => {
  const { shop } = await failWith(t, [['bug', 2, 'acme', 'lanes_failing']]);
  const [{ message_id: id }] = await shop.bus.outboxOperator().lanes();
  const delivery = async () => (await shop.rows(`trilha outbox show ${id} --story`))[0].steps[0].deliveries[0];
  await until(async () => {
    await shop.run('trilha outbox probe --schema outbox -d billing');
    return (await delivery()).attempts >= 8;
  });
  const { wait_reason: reason, error_class: thrown } = await delivery();
  assert.deepEqual([reason, thrown], ['lanes_failing', 'TypeError']);
  assert.match(await shop.run(`trilha outbox show ${id} --story`), /failed \d+ times: TypeError/);
});

test('the dead and the failing messages of a removed handler are one finding, and one discard takes them', async (t) => {
  const { shop, keys, discard } = await failWith(t, [
    ['bug', 3, 'acme', 'lanes_failing'],
    ['dead', 2, 'acme', 'lanes_dead'],
  ]);
  shop.troubles.add('removed');
  await shop.deploy();
  // The route stays, since the handler's process may only be stopped.
  await shop.waits({ ...all(keys, 'no_worker'), ...all(keys.slice(3), 'lanes_dead') });
  const { text } = (await shop.findings()).find(({ kind }) => kind === 'no_worker');
  await shop.run(commandIn(text, 'outbox route'));
  await shop.waits(all(keys, 'no_handler'));
  const [finding, ...others] = await shop.findings();
  assert.deepEqual([finding.kind, finding.count, others], ['no_handler', 5, []]);
  assert.doesNotMatch(JSON.stringify(finding.actions), /retry/);
  assert.equal((await shop.bus.health(PATIENCE_MS)).deadMessages, 2);
  assert.equal((await discard('--wait-reason no_handler')).done, 5);
  await shop.run(`${commandIn(finding.text, 'outbox discard')} --override`);
  assert.deepEqual(await shop.findings(), []);
});
