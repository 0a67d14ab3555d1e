// openBus(): handlers, limits, durable consumers, the relay and closing.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import Database from 'libsql';
import { NEVER, defer } from 'rxjs';
import { type Delivery, type OutboxEnvelope, currentDelivery, openBus, outsideDelivery } from 'trilha';
import { enqueue } from './enqueue.js';
import {
  KEYS,
  PATIENCE_MS,
  counterType,
  freshBus,
  gate,
  nameLedger,
  onPostgres,
  publish,
  range,
  scratch,
  settled,
  sql,
  until,
  withClient,
} from './fixture.js';

test('a colony gets one event at a time, in call order, and the publisher does not wait for it', async (t) => {
  const { bus } = await freshBus(t);
  const held = gate(),
    seen: unknown[] = [];
  let running = 0,
    others = 0;
  for (const tipo of ['a', 'b']) {
    bus.inscrever(tipo, 'slow', async (event) => {
      assert.equal(running++, 0);
      await held.opened;
      await nextTurn();
      seen.push(event.payload.n);
      running--;
    });
    bus.inscrever(tipo, 'fast', (event) => {
      event.payload.n = 'changed for this handler only';
      others++;
    });
  }
  const events = await Promise.all(range(400).map((n) => publish(bus, n % 3 === 0 ? 'a' : 'b', n)));
  assert.deepEqual([seen.length, others], [0, 400]);
  assert.deepEqual(
    events.map((event) => [Number(event.sequence_number) - 1, event.payload.n]),
    range(400).map((n) => [n, n]),
  );
  await assert.rejects(bus.waitForDeliveries(0), { code: 'DELIVERIES_UNFINISHED' });
  held.open();
  await settled(bus);
  assert.deepEqual(seen, range(400));
  assert.deepEqual(
    (await bus.replayDeSequence(0)).map((event) => event.payload.n),
    range(400),
  );
});

test('a handler awaits a publish to its own colony, which inherits correlation and cause until the nesting limit', async (t) => {
  const { bus } = await freshBus(t);
  bus.inscrever('a', 'D-2', async (event) => {
    await readFile(__filename);
    await publish(bus, 'a', (event.payload.n as number) + 1);
    if (event.payload.n === 0) await outsideDelivery(() => publish(bus, 'b', 0));
  });
  const first = await publish(bus, 'a', 0);
  await settled(bus);
  const chain = await bus.replayDeSequence(0, ['a']);
  assert.ok(chain.length > 4);
  chain
    .slice(1)
    .forEach((event, i) =>
      assert.deepEqual([event.correlacao_id, event.causation_id], [first.event_id, chain[i].event_id]),
    );
  const [letter] = await bus.obterPendentesDLQ('D-2');
  assert.equal(letter.event_id, chain.at(-1)?.event_id);
  const [detached] = await bus.replayDeSequence(0, ['b']);
  assert.deepEqual([detached.correlacao_id, detached.causation_id], [detached.event_id, undefined]);
});

test('each handler runs in its own delivery and in the context of its publisher', async (t) => {
  const { bus } = await freshBus(t);
  const request = new AsyncLocalStorage<number>(),
    seen: unknown[] = [];
  bus.inscrever('a', 'D-2', async (event, delivery) => {
    await nextTurn();
    assert.equal(currentDelivery(), delivery);
    assert.deepEqual(
      [delivery.colonia, delivery.event_id, delivery.correlacao_id, delivery.attempt],
      ['D-2', event.event_id, event.correlacao_id, 1],
    );
    seen.push([event.payload.n, request.getStore()]);
  });
  await Promise.all(
    range(50).map((n) =>
      request.run(n, async () => {
        await publish(bus, 'a', n);
        assert.deepEqual([request.getStore(), currentDelivery()], [n, undefined]);
      }),
    ),
  );
  await settled(bus);
  assert.deepEqual(
    seen,
    range(50).map((n) => [n, n]),
  );
});

test('a handler past its time limit is aborted and becomes a dead letter, and its colony goes on', async (t) => {
  const { bus } = await freshBus(t, { handlerTimeoutMs: 20 });
  let late: Promise<unknown> | undefined,
    second = false;
  bus.inscrever('a', 'D-2', async (event, { signal }) => {
    if (event.payload.n === 1) return void (second = true);
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
    late = Promise.all([signal.reason.code, publish(bus, 'b', 0).catch((error) => error.code)]);
    await new Promise(() => undefined);
  });
  const first = await publish(bus, 'a', 0);
  await until(() => late !== undefined);
  bus.setHandlerTimeout('D-2', 0);
  await publish(bus, 'a', 1);
  await settled(bus);
  assert.ok(second);
  assert.deepEqual(await late, ['HANDLER_TIMED_OUT', 'HANDLER_TIMED_OUT']);
  assert.equal((await bus.obterPendentesDLQ('D-2'))[0].event_id, first.event_id);
});

test('anything that a handler throws becomes a dead letter, and a permanent one can be retried', async (t) => {
  const { bus } = await freshBus(t, { maxAttempts: 2 });
  const thrown: unknown[] = ['text', undefined, Object.create(null), Symbol('s'), new Error('')];
  let broken = true;
  bus.inscrever('a', 'D-2', (event) => {
    if (broken) throw thrown[event.payload.n as number];
  });
  await Promise.all(thrown.map((_, n) => publish(bus, 'a', n)));
  await settled(bus);
  const letters = await bus.obterPendentesDLQ('D-2');
  assert.deepEqual(
    letters.map((letter) => letter.mensagem_erro),
    ['text', 'undefined', 'the handler threw a value that has no text', 'Symbol(s)', 'Error'],
  );
  await bus.reprocessarPendentesDLQ('D-2');
  assert.equal((await bus.listDeadLetters({ status: 'failed_permanent' })).length, 5);
  broken = false;
  await bus.retryDeadLetter(letters[0].id, { user: 'ana', reason: 'fixed' });
  assert.deepEqual(await bus.reprocessarPendentesDLQ('D-2'), { reprocessados: 1 });
});

test('full queues refuse a publish at once with a retriable error', async (t) => {
  const { bus } = await freshBus(t, { maxPendingPublishes: 10, maxPendingDeliveries: 5 });
  const results = await Promise.allSettled(range(12).map((n) => publish(bus, 'b', n)));
  assert.deepEqual(
    results.map((result) => result.status === 'rejected' && [result.reason.code, result.reason.retriable]),
    [...Array(10).fill(false), ...Array(2).fill(['PUBLISH_QUEUE_FULL', true])],
  );
  const held = gate();
  bus.inscrever('a', 'D-2', () => held.opened);
  for (const n of range(5)) await publish(bus, 'a', n);
  await assert.rejects(publish(bus, 'a', 5), { code: 'DELIVERY_BACKLOG_FULL', retriable: true });
  held.open();
  await settled(bus);
  assert.equal((await publish(bus, 'a', 5)).sequence_number, 16n);
});

test('values that JSON would change, and wrong arguments, are refused with the reason', async (t) => {
  const { bus } = await freshBus(t);
  const circular: Record<string, unknown> = {};
  circular.self = circular;
  const cases: [unknown, RegExp][] = [
    [NaN, /NaN/],
    [1n, /bigint/],
    [new Date(NaN), /invalid Date/],
    [new Set([1]), /Set/],
    [[undefined], /undefined/],
    [Promise.resolve(), /await/],
    [circular, /circular/],
  ];
  for (const [secret, message] of cases) {
    await assert.rejects(bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 1, secret } }), {
      code: 'PAYLOAD_NOT_JSON',
      message,
    });
  }
  const dto = { tipo: 'a', origem: 'D-1', payload: { n: 1 } };
  await assert.rejects(bus.publicar({ ...dto, payload: { n: 1, secret: 'x'.repeat(1 << 20) } }), {
    code: 'PAYLOAD_TOO_LARGE',
  });
  await assert.rejects(bus.publicar({ ...dto, tipo: 'a\0b' }), { kind: 'invalid' });
  await assert.rejects(bus.publicar({ ...dto, event_id: 5 as never }), { message: 'event_id must be a string' });
  await assert.rejects(bus.publicar({ ...dto, event_id: 'five' }), { kind: 'invalid', eventId: 'five' });
  await assert.rejects(
    async function placeOrder() {
      await publish(bus, 'unknown', 1);
    },
    { stack: /at async placeOrder/ },
  );
  await assert.rejects(bus.publicar({ ...dto, origem: undefined as never }), /origem/);
  await assert.rejects(bus.publicar(undefined as never), { code: 'ARGUMENT_INVALID' });
  for (const filter of [{ limite: 0 }, { limite: -1 }, { deslocamento: 1.5 }, { sequence_fim: 0n }, { type: 'a' }]) {
    await assert.rejects(bus.consultarEventos(filter), { code: 'ARGUMENT_INVALID' });
  }
  await assert.rejects(bus.replayDeSequence(NaN), /deSequence must be an integer/);
  await assert.rejects(bus.reentregarParaColonia('a', 'D-2', { payload: {} } as never), { name: 'TrilhaError' });
  assert.throws(() => bus.inscrever('a', '', () => undefined), { code: 'FIELD_LENGTH' });
  assert.equal(await bus.obterMaiorSequence(), 0n);

  const members = {
    tenant_id: 't',
    company_id: 'c',
    aggregate_type: 'order',
    aggregate_key: '7',
    aggregate_sequence: 2n ** 60n,
    causation_id: randomUUID(),
  };
  const payload = { n: 1, secret: [null, {}, new Date(0)], absent: undefined };
  const event = await bus.publicar({ ...dto, ...members, payload, timestamp: new Date(1000) });
  assert.deepEqual(event, {
    ...event,
    ...members,
    timestamp: '1970-01-01T00:00:01Z',
    payload: { n: 1, secret: [null, {}, '1970-01-01T00:00:00.000Z'] },
  });
});

test('publisher and handlers each get the payload as JSON had it at the call', async (t) => {
  const { bus } = await freshBus(t);
  const seen: unknown[] = [];
  for (const colonia of ['D-2', 'D-3']) {
    bus.inscrever('a', colonia, ({ payload }) => {
      seen.push(structuredClone(payload));
      (payload.secret as unknown[]).push(colonia);
    });
  }
  class Point {
    x = 1;
  }
  for (const value of [
    -0,
    { absent: undefined, deep: [{ text: 'ação' }] },
    new Point(),
    Object(5),
    { toJSON: () => 'text' },
    JSON.parse('{"__proto__":{"a":1}}'),
  ]) {
    const payload = { n: 1, secret: [value] },
      expected = JSON.parse(JSON.stringify(payload));
    const publishing = bus.publicar({ tipo: 'a', origem: 'D-1', payload });
    payload.secret.push('later');
    const event = await publishing;
    assert.deepEqual([event.payload, ...seen.splice(0)], [expected, expected, expected]);
    const duplicate = await bus.publicar({ tipo: 'a', origem: 'D-1', payload, event_id: event.event_id });
    assert.deepEqual([duplicate.payload, duplicate.payload_estado, seen], [{ n: 1 }, 'redigido', []]);
  }
});

if (!onPostgres) {
  test('thousands of publishes and deliveries can be pending at once', async (t) => {
    const { bus } = await freshBus(t);
    const held = gate(),
      seen: unknown[] = [];
    bus.inscrever('a', 'D-2', async (event) => {
      await held.opened;
      seen.push(event.payload.n);
    });
    const events = await Promise.all(range(4200).map((n) => publish(bus, 'a', n)));
    held.open();
    await settled(bus);
    assert.deepEqual([events.map((event) => event.payload.n), seen], [range(4200), range(4200)]);
  });
}

test('opening reads type files and keys, and names what is wrong', async (t) => {
  const folder = join(scratch, 'types');
  mkdirSync(join(folder, 'nested'), { recursive: true });
  writeFileSync(
    join(folder, 'nested/y.yaml'),
    'tipo: y\nversao: 1.0.0\nschema: {type: object, properties: {t: {type: string, x-redacao: hash}}}\n',
  );
  process.env.KEYS_OF_THIS_TEST = KEYS;
  const { bus, store } = await freshBus(t, { types: folder, keys: undefined, keyring: 'env:KEYS_OF_THIS_TEST' });
  await bus.publicar({ tipo: 'y', origem: 'D-1', payload: { t: 'text' } });
  assert.match((await bus.replayDeSequence(0))[0].payload.t as string, /^h1:k1:/);
  await assert.rejects(openBus({ store, types: [counterType('y')] }), { kind: 'conflict', message: /y@1\.0\.0/ });
  await assert.rejects(openBus({ store, types: join(folder, 'missing') }), { code: 'FILE_READ' });
  await assert.rejects(openBus({ store, migrat: true } as never), /no option 'migrat'/);
  await assert.rejects(openBus({ store, maxAttempts: -1 }), /maxAttempts must be an integer/);
  await assert.rejects(openBus({ store: `sqlite:${join(scratch, 'none.db')}` }), /migrate: true/);
});

test('a durable consumer catches up, follows other publishers, repairs dead letters and resumes from its cursor', async (t) => {
  const { bus, store } = await freshBus(t);
  const { bus: other } = await freshBus(t, { store });
  await other.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 0, secret: 'x' } });
  const seen: unknown[] = [];
  let broken = true;
  const options = {
    colonia: 'D-4',
    tipos: ['a', 'b'],
    from: 'start' as const,
    handler: async ({ payload }: { payload: object }) => {
      if (broken && 'n' in payload && payload.n === 2) throw new Error('not yet');
      seen.push(payload);
    },
  };
  const consumer = await bus.consume(options);
  await publish(other, 'b', 1);
  await publish(other, 'a', 2);
  await settled(bus);
  await until(async () => (await bus.obterPendentesDLQ('D-4')).length === 1);
  assert.deepEqual(seen, [{ n: 0 }, { n: 1 }]);
  broken = false;
  assert.deepEqual(await other.reprocessarPendentesDLQ('D-4'), { reprocessados: 1 });
  await consumer.stop();
  await publish(other, 'b', 3);
  await (
    await other.consume({ ...options, once: true })
  ).done;
  assert.deepEqual(
    seen,
    range(4).map((n) => ({ n })),
  );

  await bus.setCursor('D-4', 'b', 3, { reason: 'again' });
  assert.equal((await bus.listConsumers('D-4')).find(({ tipo }) => tipo === 'b')?.last_sequence, 3n);
});

test('what a handler enters in an AsyncLocalStorage reaches no other delivery', async (t) => {
  const { bus } = await freshBus(t);
  const tenant = new AsyncLocalStorage<string>(),
    found: unknown[] = [];
  const handler = (): void => {
    found.push(tenant.getStore());
    tenant.enterWith('acme');
  };
  for (const colonia of ['D-2', 'D-3']) {
    await bus.consume({ colonia, tipos: ['a'], handler });
    bus.inscrever('b', colonia, handler);
  }
  for (const n of range(3)) await Promise.all([publish(bus, 'a', n), publish(bus, 'b', n)]);
  await settled(bus);
  assert.deepEqual(
    found,
    range(12).map(() => undefined),
  );
});

test('an Observable that a handler returns is subscribed and awaited', async (t) => {
  const { bus } = await freshBus(t);
  const done: unknown[] = [];
  const work = ({ payload }: { payload: Record<string, unknown> }) =>
    defer(async () => {
      await nextTurn();
      if (payload.n === 1) throw new Error('refused');
      done.push(currentDelivery()?.colonia);
    });
  await bus.consume({ colonia: 'plain', tipos: ['a'], handler: work });
  bus.inscrever('a', 'promised', (event) => Promise.resolve(work(event)));
  bus.inscrever('b', 'endless', () => NEVER);
  bus.setHandlerTimeout('endless', 20);
  await Promise.all([publish(bus, 'a', 0), publish(bus, 'a', 1), publish(bus, 'b', 0)]);
  await settled(bus);
  await until(async () => (await bus.obterEstatisticasDLQ()).total_pendentes === 3);
  assert.deepEqual(done.sort(), ['plain', 'promised']);
  assert.match((await bus.obterPendentesDLQ('plain'))[0].mensagem_erro, /refused/);
});

test('a new consumer misses nothing that is published after consume() resolves, also in batches', async (t) => {
  const { bus } = await freshBus(t);
  await publish(bus, 'a', -1);
  const batches: unknown[][] = [];
  await bus.consume({
    colonia: 'D-4',
    tipos: ['a'],
    batchSize: 20,
    batchHandler: (events) => batches.push(events.map((event) => event.payload.n)),
  });
  await Promise.all(range(100).map((n) => publish(bus, 'a', n)));
  await settled(bus);
  assert.deepEqual(batches.flat(), range(100));
  assert.ok(batches.length < 100 && batches.every((batch) => batch.length <= 20));
  await assert.rejects(bus.consume({ colonia: 'D-5', tipos: [], handler: () => undefined }), { name: 'TrilhaError' });
  assert.equal((await bus.health(PATIENCE_MS)).status, 'up');
});

if (onPostgres) {
  test('a colony with a grant gets sealed fields, and one that requires them without a grant gets a dead letter', async (t) => {
    const sealed = { 'x-redacao': { selar: { titular: '/who' } } };
    const types = [
      { tipo: 'demand', versao: '1.0.0', schema: { type: 'object', properties: { who: sealed, text: sealed } } },
    ];
    nameLedger(t);
    const { bus, store } = await freshBus(t, { types });
    await sql(
      store,
      "INSERT INTO core.sealed_grant (colonia, tipo, granted_by, reason) VALUES ('D-4', 'demand', 'test', 'test')",
    );
    const payload = { who: 'ana', text: 'no light' };
    await bus.publicar({ tipo: 'demand', origem: 'D-1', payload });
    const seen: unknown[] = [];
    for (const colonia of ['D-4', 'D-5']) {
      const consumer = await bus.consume({
        colonia,
        tipos: ['demand'],
        from: 'start',
        once: true,
        requireFullPayload: true,
        handler: (event) => seen.push([colonia, event.payload_estado, event.payload]),
      });
      await consumer.done;
    }
    assert.deepEqual(seen, [['D-4', 'completo', payload]]);
    assert.match((await bus.obterPendentesDLQ('D-5'))[0].mensagem_erro, /SEALED_GRANT_MISSING/);
    assert.deepEqual((await bus.replayDeSequence(0))[0].payload, {});
    assert.deepEqual((await bus.replayDeSequence(0, undefined, { colonia: 'D-4' }))[0].payload, payload);
    const keys = await sql(store, 'SELECT subject_id FROM core.subject_key ORDER BY 1');
    assert.equal(await bus.subjectId('ana'), keys[1].subject_id);
  });

  test("a handler's error on an event with sealed fields is neither stored in clear nor logged", async (t) => {
    const cpf = { 'x-redacao': { selar: { titular: '/cpf' } } };
    const types = [{ tipo: 'holder', versao: '1.0.0', schema: { type: 'object', properties: { cpf } } }];
    nameLedger(t);
    const { bus, store, logged } = await freshBus(t, { types });
    const handler = () => {
      throw new Error('holder 5-2-9-9-8 is unknown');
    };
    bus.inscrever('holder', 'D-2', handler);
    await bus.publicar({ tipo: 'holder', origem: 'D-1', payload: { cpf: '52998' } });
    const consumer = await bus.consume({ colonia: 'D-3', tipos: ['holder'], from: 'start', once: true, handler });
    await consumer.done;
    await until(async () => (await bus.obterPendentesDLQ('D-2')).length === 1);
    await bus.reprocessarPendentesDLQ('D-2');
    const rows = await sql(store, 'SELECT mensagem_erro, pilha_erro FROM core.dead_letter_queue');
    assert.equal(rows.filter((row) => String(row.mensagem_erro).endsWith('[ERROR_TEXT_SEALED]')).length, 2);
    assert.doesNotMatch(JSON.stringify([rows, logged]), /5-2-9-9-8/);
  });

  test('an effect and the cursor commit or roll back together', async (t) => {
    const { bus, store } = await freshBus(t);
    await sql(store, 'CREATE TABLE effect (n int)');
    let broken = true;
    await bus.consume({
      colonia: 'D-4',
      tipos: ['a'],
      guarantee: 'atomic',
      handler: ({ payload }, { confirm }) =>
        withClient(store, async (client) => {
          if (broken && payload.n === 2) return;
          await client.query('BEGIN');
          await client.query('INSERT INTO effect VALUES ($1)', [payload.n]);
          await confirm((text, values) => client.query(text, values));
          if (broken && payload.n === 1) throw new Error('before the commit');
          await client.query('COMMIT');
        }),
    });
    for (const n of range(3)) await publish(bus, 'a', n);
    await until(async () => (await bus.obterPendentesDLQ('D-4')).length === 2);
    assert.deepEqual(
      [await sql(store, 'SELECT n FROM effect'), (await bus.listConsumers())[0].last_sequence],
      [[{ n: 0 }], 1n],
    );
    broken = false;
    assert.deepEqual(await bus.reprocessarPendentesDLQ('D-4'), { reprocessados: 2 });
    assert.deepEqual(
      await sql(store, 'SELECT n FROM effect ORDER BY n'),
      range(3).map((n) => ({ n })),
    );
  });

  test('a confirmed transaction that rolls back unnoticed is a dead letter, and blocks nothing', async (t) => {
    const { bus, store } = await freshBus(t);
    await sql(store, 'CREATE TABLE effect (n int PRIMARY KEY)');
    await bus.consume({
      colonia: 'D-4',
      tipos: ['a'],
      guarantee: 'atomic',
      handler: ({ payload }, { confirm }) =>
        withClient(store, async (client) => {
          await client.query('BEGIN');
          await client.query('INSERT INTO effect VALUES ($1)', [payload.n]);
          await confirm((text, values) => client.query(text, values));
          if (payload.n === 1) await client.query('INSERT INTO effect VALUES (0)').catch(() => undefined);
          await client.query('COMMIT');
        }),
    });
    for (const n of range(3)) await publish(bus, 'a', n);
    await until(async () => (await bus.listConsumers())[0].last_sequence === 3n);
    assert.deepEqual(await sql(store, 'SELECT n FROM effect ORDER BY n'), [{ n: 0 }, { n: 2 }]);
    assert.deepEqual(
      (await bus.obterPendentesDLQ('D-4')).map((letter) => /was not committed/.test(letter.mensagem_erro)),
      [true],
    );
  });
} else {
  test('confirm() says that it needs PostgreSQL', async (t) => {
    const { bus } = await freshBus(t);
    let refusal: unknown;
    await bus.consume({
      colonia: 'D-4',
      tipos: ['a'],
      handler: (_, { confirm }) => confirm(async () => undefined).catch((error) => (refusal = error.code)),
    });
    await publish(bus, 'a', 0);
    await settled(bus);
    assert.equal(refusal, 'RECEIPT_UNSUPPORTED');
  });

  test('a second copy of SQLite in the process opens and closes the store without harming it', async (t) => {
    const { bus, store } = await freshBus(t);
    const path = store.slice('sqlite:'.length);
    for (const round of range(5)) {
      await Promise.all(range(20).map((n) => publish(bus, 'a', n)));
      // A last connection checkpoints and removes the WAL when it closes, unless it sees the bus's locks.
      const second = new Database(path);
      second.exec(
        'PRAGMA busy_timeout = 60000; CREATE TABLE IF NOT EXISTS own (n); INSERT INTO own SELECT count(*) FROM core_event_log',
      );
      second.close();
      await readFile(`${path}-wal`);
      await readFile(path); // closing any descriptor of a file drops the process's POSIX locks on it
      assert.equal(await bus.obterMaiorSequence(), BigInt(20 * (round + 1)));
    }
    await bus.close();
    const second = new Database(path);
    assert.deepEqual(second.prepare('SELECT n FROM own').raw().all().flat(), [20, 40, 60, 80, 100]);
    assert.deepEqual(second.prepare('PRAGMA integrity_check').raw().all(), [['ok']]);
    second.close();
  });
}

test('the relay delivers each aggregate in order to a handler and to the bus, and a permanent failure blocks only its own', async (t) => {
  const { bus, store } = await freshBus(t);
  await bus.installOutbox({ schema: 'shop', routes: { '*': 'mail', b: 'bus' } });
  for (const n of range(3)) for (const key of ['good', 'bad']) await enqueue(store, key, key === 'good' ? 'b' : 'a', n);
  const seen: Record<string, unknown[]> = { good: [], bad: [], bus: [] };
  bus.inscrever('b', 'D-2', (event) => seen.bus.push(event.payload.n));
  const mail = async (envelope: OutboxEnvelope, delivery: Delivery) => {
    seen[envelope.aggregate_key].push([envelope.aggregate_sequence, delivery.attempt]);
    if (envelope.aggregate_key === 'bad') throw Object.assign(new Error('never'), { permanent: true });
    if (envelope.payload.n === 1 && envelope.attempt === 1) throw new Error('once');
  };
  const relay = bus.startRelay({ schema: 'shop', handlers: { mail }, busDestination: 'bus', initialBackoffMs: 1 });
  relay.wake();
  await until(() => seen.good.length === 4 && seen.bus.length === 3 && seen.bad.length > 0);
  await relay.stop();
  relay.wake();
  assert.deepEqual(seen, {
    good: [
      [1n, 1],
      [2n, 1],
      [2n, 2],
      [3n, 1],
    ],
    bad: [[1n, 1]],
    bus: range(3),
  });

  await assert.rejects(bus.startRelay({ schema: 'absent', handlers: { mail } }).done, { code: 'OUTBOX_NOT_INSTALLED' });
  assert.match((await bus.health(PATIENCE_MS)).message as string, /relay of absent has stopped: OUTBOX_NOT_INSTALLED/);
  assert.throws(() => bus.startRelay({ schema: 'shop' }), { name: 'TrilhaError' });
});

test('close() finishes queued publishes, their handlers and what those publish, then refuses every call', async (t) => {
  const { bus, store } = await freshBus(t);
  bus.inscrever('a', 'D-2', async (event) => {
    await bus.obterEventoPorId(event.event_id);
    await publish(bus, 'b', 0);
  });
  const publishes = Promise.all(range(20).map((n) => publish(bus, 'a', n)));
  const queries = Promise.all(range(20).map(() => bus.obterMaiorSequence()));
  await Promise.all([bus.close(60_000), publishes, queries]);
  await assert.rejects(publish(bus, 'a', 0), { code: 'ASYNC_CLOSED' });
  await assert.rejects(bus.obterMaiorSequence(), { code: 'ASYNC_CLOSED' });
  assert.equal((await bus.health()).status, 'down');
  assert.equal((await (await freshBus(t, { store })).bus.consultarEventos({ tipo: 'b' })).total, 20);
});

test('a handler does not start for a delivery that the deadline of close() has abandoned', async (t) => {
  const { bus } = await freshBus(t);
  let started = 0;
  bus.inscrever('a', 'D-2', () => new Promise(() => started++));
  await Promise.all(range(200).map((n) => publish(bus, 'a', n))); // more than one turn of the event loop takes
  await bus.close(0);
  assert.equal(started, 1);
});

test('at the deadline of close() unfinished deliveries become dead letters, and a consumer keeps its place', async (t) => {
  const { bus, store, logged } = await freshBus(t);
  const held = gate(),
    signals: AbortSignal[] = [];
  const hang = (_: unknown, { signal }: Delivery) => (signals.push(signal), held.opened);
  bus.inscrever('a', 'D-2', hang);
  await bus.consume({ colonia: 'D-4', tipos: ['a'], handler: hang });
  await Promise.all(range(3).map((n) => publish(bus, 'a', n)));
  await until(() => signals.length === 2);
  await bus.close(0);
  held.open();
  await nextTurn();
  assert.deepEqual(
    signals.map((signal) => signal.aborted),
    [true, true],
  );
  const { bus: next } = await freshBus(t, { store });
  // On an overloaded machine the dead letters can miss their one second, which is reported.
  if (!logged.some(({ name }) => name === 'async.deliveries_dropped')) {
    assert.deepEqual(await next.obterEstatisticasDLQ(), { pendentes_por_colonia: { 'D-2': 3 }, total_pendentes: 3 });
  }
  assert.equal((await next.listConsumers('D-4'))[0].last_sequence, 0n);
});

test('a misspelt type and a validator object in place of a schema are named', async (t) => {
  const { bus, logged } = await freshBus(t);
  await bus.consume({ colonia: 'c', tipos: ['a', 'misspelt', 'trilha.titular_apagado'], handler: () => undefined });
  assert.deepEqual(
    logged.filter(({ name }) => name === 'consumer.type_unknown').map(({ fields }) => fields.tipo),
    ['misspelt'],
  );
  await assert.rejects(
    bus.registerTypes([{ tipo: 'z', versao: '1.0.0', schema: { safeParse: () => true } }]),
    /toJSONSchema/,
  );
});
