// What a caller can get wrong, what a delivery hands on, and trilha/testing.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { BadRequestException } from '@nestjs/common';
import { type Diagnostic, openBus } from 'trilha';
import { Outbox } from 'trilha/outbox';
import { openTestBus, testBusOptions, waitForOutbox } from 'trilha/testing';
import { enqueue } from './enqueue.js';
import { PATIENCE_MS, TYPES, freshBus, gate, publish, range, settled, until } from './fixture.js';

const named = (logged: Diagnostic[], name: string) => logged.filter((each) => each.name === name);

test('an undefined store is refused, and so is a missing one in production', async (t) => {
  const [folder, previous, environment] = [mkdtempSync(join(tmpdir(), 'trilha-')), process.cwd(), process.env.NODE_ENV];
  process.chdir(folder);
  t.after(() => {
    if (environment === undefined) delete process.env.NODE_ENV;
    else process.env.NODE_ENV = environment;
    process.chdir(previous);
    rmSync(folder, { recursive: true });
  });
  delete process.env.NODE_ENV;
  for (const store of [undefined, null as never, ''])
    for (const eventLog of [true, false])
      await assert.rejects(openBus({ store, eventLog, migrate: true }), /store is undefined or empty/);
  process.env.NODE_ENV = 'production';
  await assert.rejects(openBus({ migrate: true }), /NODE_ENV=production .* give 'sqlite:trilha.db'/);
  await (await openBus({ eventLog: false })).close();
  assert.ok(!existsSync('trilha.db'));
  delete process.env.NODE_ENV;
  await (await openBus({ migrate: true })).close();
  process.env.NODE_ENV = 'production';
  await (await openBus({ store: 'sqlite:trilha.db' })).close();
});

test('an unknown member and an undefined url are refused, and an unregistered type is logged once', async (t) => {
  const { bus, logged } = await freshBus(t);
  const misspelt = { tipo: 'a', origem: 'D-1', payload: { n: 1 }, tenantId: 'acme' };
  await assert.rejects(bus.publicar(misspelt), /no option 'tenantId'/);
  assert.equal(await bus.getLastSequence(), 0n);
  await bus.publicar({ ...(await publish(bus, 'a', 1)), event_id: undefined });
  for (const tipo of ['a', 'misspelt', 'misspelt']) bus.inscrever(tipo, 'c', () => undefined);
  assert.throws(() => bus.inscrever('a', 'c', () => undefined, { retries: 3 } as never), /no option 'retries'/);
  await assert.rejects(bus.installOutbox({ schema: 'shop', url: undefined }), /url is undefined or empty/);
  await bus.installOutbox({ schema: 'shop' });
  await assert.rejects(bus.outboxOperator({ url: undefined }).lanes(), /url is undefined or empty/);
  await bus.close();
  assert.deepEqual(
    named(logged, 'subscriber.type_unknown').map(({ fields }) => fields.tipo),
    ['misspelt'],
  );
});

test('a payload that cannot fit, or that JSON would empty, is refused with its path', async (t) => {
  const { bus } = await freshBus(t);
  class Money {
    #cents = 5;
    format = undefined;
    cents() {
      return this.#cents;
    }
  }
  class EmptyDto {}
  class Computed {
    get empty() {
      return this.#check();
    }
    #check() {
      return true;
    }
  }
  const hidden = new Money();
  delete hidden.format;
  const cause = new Error('broken');
  const cycle = { list: [] as unknown[] };
  cycle.list.push(cycle);
  const huge = Object.defineProperty(Buffer.alloc(10_000_000), 'toJSON', { value: () => assert.fail('converted') });
  const cases: [unknown, string, RegExp][] = [
    [cycle, 'PAYLOAD_NOT_JSON', /'\/secret\/list\/0' is circular/],
    [range(5000).reduce((inner) => ({ inner }), {}), 'JSON_DEPTH', /'\/secret\/inner\/.*…' is nested too deeply/],
    [{ note: null, attachment: huge }, 'PAYLOAD_TOO_LARGE', /'\/secret\/attachment' exceeds/],
    [new Uint8Array(10_000_000), 'PAYLOAD_TOO_LARGE', /'\/secret' exceeds/],
  ];
  const send = (secret: unknown) => bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 1, secret } });
  const outbox = new Outbox({ schema: 'shop', origin: 'shop', tenant_id: 'acme' });
  let statements = 0;
  const enqueue = (secret: unknown) =>
    outbox.enqueue(() => assert.fail(`statement ${++statements} reached the database`), {
      message_type: 'a',
      aggregate_type: 'order',
      aggregate_key: '1',
      payload: { secret },
    });
  for (const [secret, code, message] of cases) {
    await assert.rejects(send(secret), { code, message });
    for (const call of [send, enqueue])
      await assert.rejects(call(secret), (error: Error) => message.test(error.message) && error.cause instanceof Error);
  }
  const incomplete: [unknown, RegExp][] = [
    [new Error('lost'), /'\/secret' is an Error/],
    [new ArrayBuffer(4), /'\/secret' is of type ArrayBuffer/],
    [new WeakMap(), /is of type WeakMap/],
    [new URLSearchParams('a=1'), /is of type URLSearchParams/],
    [[1].values(), /is of type Array Iterator/],
    [{ 'ana@example.com': /x/ }, /'\/secret\/\*' is of type RegExp/],
    [hidden, /'\/secret' has only private state/],
    [{ why: Object.assign(new Error('lost'), { code: 'DECLINED' }) }, /'\/secret\/why' is an Error/],
    [[new Computed()], /'\/secret\/0' has only private state or getters/],
  ];
  for (const [secret, message] of incomplete) {
    for (const call of [send, enqueue]) await assert.rejects(call(secret), { code: 'PAYLOAD_NOT_JSON', message });
  }
  const throwing = {
    get total() {
      throw cause;
    },
  };
  await assert.rejects(send(throwing), { message: /'\/secret\/total' has a getter/, cause });
  const shared = { n: 1 };
  const kept = [
    new EmptyDto(),
    new Money(),
    shared,
    shared,
    Buffer.from('a'),
    Uint8Array.of(7),
    new URL('a:b'),
    'x'.repeat(1_048_000),
  ];
  assert.deepEqual((await send(kept)).payload.secret, JSON.parse(JSON.stringify(kept)));

  interface Order {
    n: number;
  }
  const order: Order = { n: 1 };
  await bus.publicar({ tipo: 'a', origem: 'D-1', payload: order });
});

test('a dead letter gives the reason that an error keeps outside its message', async (t) => {
  const { bus } = await freshBus(t);
  const refused = new AggregateError([new Error('connect ECONNREFUSED ::1'), new Error('connect ETIMEDOUT')]);
  const thrown: unknown[] = [
    refused,
    new TypeError('fetch failed', { cause: refused }),
    new BadRequestException(['total must be positive']),
    new BadRequestException('no total'),
    { status: 502, headers: { authorization: 'secret' } },
    { other: 'secret' },
  ];
  bus.inscrever('a', 'c', ({ payload }) => Promise.reject(thrown[payload.n as number]));
  await Promise.all(thrown.map((_, n) => publish(bus, 'a', n)));
  await settled(bus);
  assert.deepEqual(
    (await bus.obterPendentesDLQ('c')).map((each) => each.mensagem_erro),
    [
      'AggregateError: connect ECONNREFUSED ::1; connect ETIMEDOUT',
      'fetch failed: AggregateError: connect ECONNREFUSED ::1; connect ETIMEDOUT',
      'Bad Request Exception: total must be positive',
      'no total',
      'status: 502',
      'an object that is not an Error, with the members [other]',
    ],
  );
});

test('promises in a returned array are awaited, and a generator fails', async (t) => {
  const { bus } = await freshBus(t);
  bus.inscrever('a', 'array', () => [nextTurn(), nextTurn().then(() => assert.fail('late'))]);
  bus.inscrever('a', 'generator', async function* () {
    yield await nextTurn();
  });
  await publish(bus, 'a', 1);
  await settled(bus);
  assert.equal((await bus.obterPendentesDLQ('array'))[0].mensagem_erro, 'late');
  assert.match((await bus.obterPendentesDLQ('generator'))[0].mensagem_erro, /generator, whose body never runs/);
});

test('all pending dead letters are returned, and every result passes JSON.stringify', async (t) => {
  const { bus } = await freshBus(t);
  const sequences: unknown[] = [];
  const parsed = (value: unknown) => JSON.parse(JSON.stringify(value));
  bus.inscrever('a', 'c', () => Promise.reject('no'));
  bus.inscrever('b', 'c', (event) => sequences.push(parsed(event).sequence_number));
  await bus.consume({ colonia: 'd', tipos: ['b'], handler: (event) => sequences.push(parsed(event).sequence_number) });
  const event = await bus.publicar({
    tipo: 'b',
    origem: 'D-1',
    payload: { n: 1 },
    aggregate_sequence: 2n ** 60n,
    aggregate_type: 'x',
    aggregate_key: 'y',
  });
  await Promise.all(range(501).map((n) => publish(bus, 'a', n)));
  await settled(bus);
  const pending = await bus.getPendingDeadLetters('c');
  assert.equal(new Set(pending.map(({ id }) => id)).size, 501);
  assert.deepEqual(sequences, ['1', '1']);
  assert.deepEqual(parsed(event), { ...event, sequence_number: '1', aggregate_sequence: String(2n ** 60n) });
  parsed([
    pending,
    await bus.listConsumers(),
    await bus.queryEvents(),
    await bus.replay(500),
    await bus.getEvent(event.event_id),
  ]);
  parsed(await bus.searchEvents({ where: { n: 1 }, limite: 1 }));
});

test('each Portuguese method has an English alias that calls it', async (t) => {
  const { bus } = await freshBus(t);
  const aliases = {
    publish: 'publicar',
    subscribe: 'inscrever',
    queryEvents: 'consultarEventos',
    getEvent: 'obterEventoPorId',
    getLastSequence: 'obterMaiorSequence',
    getLastEventId: 'obterUltimoEventId',
    getDeadLetterStats: 'obterEstatisticasDLQ',
    getPendingDeadLetters: 'obterPendentesDLQ',
    redeliver: 'reentregarParaColonia',
    reprocessDeadLetters: 'reprocessarPendentesDLQ',
  } as const;
  for (const [alias, name] of Object.entries(aliases)) {
    t.mock.method(bus, name, (...values: unknown[]) => [name, ...values]);
    assert.deepEqual(Reflect.apply(bus[alias as keyof typeof aliases], bus, [1, 2]), [name, 1, 2]);
  }
});

test("what a handler publishes inherits its event's tenant, also when its batch has several", async (t) => {
  const { bus } = await freshBus(t);
  const send = (tipo: string, n: number, tenant_id?: string) =>
    bus.publish({ tipo, origem: 'D-1', payload: { n }, tenant_id });
  const tenants: unknown[] = [];
  bus.inscrever('a', 'live', async ({ payload }, delivery) => {
    tenants.push([delivery.tenant_id, (await send('b', 0)).tenant_id]);
    if (payload.n === 0) tenants.push((await send('b', 0, 'own')).tenant_id);
  });
  for (const [n, tenant] of ['acme', undefined, 'default'].entries()) await send('a', n, tenant);
  await settled(bus);
  assert.deepEqual(tenants.splice(0), [['acme', 'acme'], 'own', [undefined, undefined], ['default', undefined]]);
  for (const batchSize of [1, 3]) {
    const batchHandler = async () => tenants.push((await send('b', 0)).tenant_id);
    await (
      await bus.consume({
        colonia: `of-${batchSize}`,
        tipos: ['a'],
        from: 'start',
        once: true,
        batchSize,
        batchHandler,
      })
    ).done;
  }
  assert.deepEqual(tenants, ['acme', undefined, undefined, 'acme', undefined, undefined]);
  const { linhas } = await bus.searchEvents({ tenant_id: 'acme', where: {} });
  assert.deepEqual(
    linhas.map(({ tipo }) => tipo),
    ['a', 'b', 'b', 'b'],
  );
  await assert.rejects(bus.queryEvents({ tenant_id: 'acme' } as object), /use searchEvents/);
});

test("a subscriber can leave the publisher's context, and the hook surrounds every handler", async (t) => {
  const scope = new AsyncLocalStorage<string>(),
    transaction = new AsyncLocalStorage<string>(),
    seen: Record<string, unknown> = {};
  const { bus, store } = await freshBus(t, {
    aroundDelivery({ colonia, tenant_id }, next) {
      if (colonia === 'skipped') return;
      if (colonia === 'swallowed') return next().catch(() => undefined);
      return void scope.run(`${colonia} of ${tenant_id}`, next);
    },
  });
  const handler = async (_: unknown, { colonia }: { colonia: string }) => {
    await nextTurn();
    assert.notEqual(colonia, 'swallowed');
    seen[colonia] = [scope.getStore(), transaction.getStore()];
  };
  for (const colonia of ['inside', 'skipped', 'swallowed']) bus.subscribe('a', colonia, handler);
  bus.subscribe('a', 'outside', handler, { inheritContext: false });
  await bus.consume({ colonia: 'durable', tipos: ['a'], handler });
  await bus.installOutbox({ schema: 'shop', routes: { a: 'mail' } });
  bus.startRelay({ schema: 'shop', handlers: { mail: handler } });
  await enqueue(store, 'key', 'a', 1);
  await transaction.run('open', () => bus.publish({ tipo: 'a', origem: 'D-1', payload: { n: 1 }, tenant_id: 'acme' }));
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(seen, {
    inside: ['inside of acme', 'open'],
    outside: ['outside of acme', undefined],
    durable: ['durable of acme', undefined],
    mail: ['mail of default', undefined],
  });
  assert.deepEqual((await bus.getDeadLetterStats()).pendentes_por_colonia, { skipped: 1, swallowed: 1 });
});

test('waiting for deliveries works under fake timers, and a test chooses the time of events', async (t) => {
  const bus = await openTestBus({ types: TYPES, now: () => new Date() });
  t.after(() => bus.close(0));
  const held = gate();
  bus.inscrever('a', 'c', () => held.opened);
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'], now: 86_400_000 });
  assert.equal((await publish(bus, 'a', 1)).timestamp, '1970-01-02T00:00:00Z');
  await assert.rejects(bus.waitForDeliveries(20), { code: 'DELIVERIES_UNFINISHED' });
  held.open();
  await settled(bus);
  t.mock.timers.reset();
});

test("a test's store is removed when its last bus closes, and is whole when one opens again", async () => {
  const options = testBusOptions({ types: TYPES });
  const folder = dirname((options.store as string).slice('sqlite:'.length));
  const [one, two] = [await openBus(options), await openBus(options)];
  await one.close();
  await publish(two, 'a', 1);
  await two.close();
  assert.ok(!existsSync(folder));
  const again = await openBus({ ...options });
  assert.equal((await publish(again, 'a', 2)).sequence_number, 2n);
  await again.close();
  assert.ok(!existsSync(folder));
});

test('waitForOutbox follows retries and what handlers cause, in the database that the test names', async (t) => {
  const { store: outboxUrl } = await freshBus(t);
  const bus = await openTestBus({ types: TYPES, outboxUrl, retryDelayMs: 1, logger: () => undefined });
  t.after(() => bus.close(0));
  await assert.rejects(waitForOutbox(bus), /runs no relay/);
  await bus.installOutbox({ schema: 'shop', routes: { a: 'bus', b: 'mail' } });
  const attempts: number[] = [],
    held = gate();
  const mail = async ({ attempt }: { attempt: number }) => {
    attempts.push(attempt);
    await held.opened;
    throw new Error('down');
  };
  await bus.consume({ colonia: 'c', tipos: ['a'], handler: () => enqueue(outboxUrl, 'second', 'b', 2) });
  bus.startRelay({
    schema: 'shop',
    handlers: { mail },
    busDestination: 'bus',
    maxAttempts: 3,
    initialBackoffMs: 250_000,
  });
  await enqueue(outboxUrl, 'first', 'a', 1);
  await until(() => attempts.length === 1);
  await assert.rejects(waitForOutbox(bus, 0), /messages for .*mail are unfinished/);
  held.open();
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(attempts, [1, 2, 3]);
});
