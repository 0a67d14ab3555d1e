// Events in the application's transaction, routes, and the warnings of trilha/outbox. tests/orm has the ORMs.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import Database from 'libsql';
import { Pool } from 'pg';
import type { InstallOutboxOptions, TrilhaError } from 'trilha';
import { Inbox, Outbox, type OutboxEvent, afterCommit, allowSeparateCommit, transaction } from 'trilha/outbox';
import { waitForOutbox } from 'trilha/testing';
import { PATIENCE_MS, freshBus, gate, onPostgres, publish, settled, sql, until } from './fixture.js';

const event = { tipo: 'a', origem: 'shop', payload: { n: 1, secret: 's' } };
const message = (type: string) => ({ message_type: type, aggregate_type: 'o', aggregate_key: 'k', payload: { n: 1 } });

async function openShop(t: TestContext, routes: InstallOutboxOptions['routes']) {
  const { bus, store, logged } = await freshBus(t);
  await bus.installOutbox({ schema: 'shop', routes });
  const db = onPostgres
    ? new Pool({ connectionString: store }).on('error', () => undefined)
    : new Database(store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
  t.after(() => (db instanceof Pool ? db.end() : db.close()));
  return {
    bus,
    store,
    db,
    outbox: new Outbox({ schema: 'shop', origin: 'shop' }).attach(bus),
    run: <R>(work: (tx: object) => Promise<R>) => transaction(db, work),
    warnings: (name: string) => logged.flatMap((each) => (each.name === name ? [each.message] : [])).join('\n'),
  };
}

test('an event is published with its own members if the transaction commits, and not otherwise', async (t) => {
  const { bus, outbox, run } = await openShop(t, { a: 'bus' });
  outbox.startRelay(bus, { busDestination: 'bus' });
  await assert.rejects(
    run((tx) => outbox.publish(tx, event).then(() => assert.fail('undone'))),
    /undone/,
  );
  const members = {
    event_id: randomUUID(),
    correlacao_id: randomUUID(),
    causation_id: randomUUID(),
    versao_schema: '1.0.0',
    timestamp: '2026-01-02T03:04:05.06Z',
    tenant_id: 'acme',
    company_id: 'north',
    aggregate_type: 'order',
    aggregate_key: '7',
  };
  await run(async (tx) => void outbox.publish(tx, { ...event, ...members }));
  const { event_id } = await run((tx) => outbox.publish(tx, event));
  await waitForOutbox(bus, PATIENCE_MS);
  const full = { ...(await bus.getEvent(members.event_id)) };
  assert.deepEqual(full, { ...full, ...event, ...members, payload: { n: 1 } });
  assert.deepEqual([(await bus.getEvent(event_id))?.correlacao_id, (await bus.replay(0)).length], [event_id, 2]);
});

for (const cause of ['its time limit', 'a shutdown'])
  test(`a handler that stops at ${cause} and returns commits nothing, and is called again`, async (t) => {
    const { bus, store, db, outbox, run } = await openShop(t, { a: 'lines', b: 'nobody' });
    await run((tx) => outbox.enqueue(tx, message('a')));
    const begun = gate();
    const stored: bigint[] = [];
    const lines = new Inbox(db, { schema: 'shop', consumer: 'lines' }).handler(async (tx, _, delivery) => {
      const isFirstCall = stored.push((await outbox.enqueue(tx, message('b'))).aggregate_sequence) === 1;
      begun.open();
      if (isFirstCall && !delivery.signal.aborted) await once(delivery.signal, 'abort');
    });
    const first = await freshBus(t, { store, shutdownTimeoutMs: 1000 });
    const timeoutMs = cause === 'a shutdown' ? PATIENCE_MS : 1000;
    outbox.startRelay(first.bus, { handlers: { lines }, timeoutMs, initialBackoffMs: 1 });
    await begun.opened;
    if (cause === 'a shutdown') await first.bus.close().then(() => outbox.startRelay(bus, { handlers: { lines } }));
    await waitForOutbox(cause === 'a shutdown' ? bus : first.bus, PATIENCE_MS);
    assert.deepEqual(stored, [2n, 2n]);
  });

test("work that outlives a tenant's handler must name its tenant", async (t) => {
  const { bus, outbox, run } = await openShop(t, { b: 'mail' });
  const later: ((work: () => Promise<unknown>) => Promise<unknown>)[] = [];
  bus.subscribe('a', 'c', () => void later.push(AsyncLocalStorage.snapshot()));
  for (const tenant_id of ['acme', undefined]) await bus.publish({ ...event, tenant_id });
  await settled(bus);
  const [ofAcme, ofNobody] = later;
  const enqueue = (tenant_id?: string) => run((tx) => outbox.enqueue(tx, { ...message('b'), tenant_id }));
  await assert.rejects(ofAcme(enqueue), /no longer inherits its tenant/);
  await assert.rejects(
    ofAcme(() => bus.publish({ ...event, tipo: 'b' })),
    /no longer inherits its tenant/,
  );
  await ofAcme(() => enqueue('beta'));
  await ofNobody(enqueue);
});

test('an event that the bus would refuse or never get aborts the transaction', async (t) => {
  const { bus, outbox, run } = await openShop(t, { a: 'bus', b: 'mail' });
  const refusals: [object, RegExp | ((error: TrilhaError) => boolean)][] = [
    [{ payload: { n: '2' } }, (error) => error.payloadErrors?.[0].instancePath === '/n'],
    [{ versao_schema: '9.0.0' }, (error) => error.code === 'EVENT_TYPE_NOT_FOUND'],
    [{ tipo: 'b' }, /no route takes b to the bus/],
    [{ aggregate_key: 'k' }, /both aggregate_type and aggregate_key/],
    [{ aggregate_sequence: 1 }, /no option 'aggregate_sequence'/],
  ];
  for (const [wrong, expected] of refusals) {
    const caught = run((tx) => assert.rejects(outbox.publish(tx, { ...event, ...wrong } as OutboxEvent), expected));
    await assert.rejects(caught, { code: 'TRANSACTION_ABORTED' });
  }
  await bus.installOutbox({ schema: 'shop', routes: { '*': 'bus' } });
  await run((tx) => outbox.publish(tx, { ...event, tipo: 'b' }));
  await assert.rejects(
    run((tx) => new Outbox({ schema: 'shop' }).publish(tx, event)),
    /attach\(bus\)/,
  );
});

test('a destination without a route stops no other, and begins when its route exists', async (t) => {
  const { bus, outbox, run, warnings } = await openShop(t, { a: 'mail' });
  const seen: string[] = [];
  const note = ({ destination, attempt }: { destination: string; attempt: number }) => seen.push(destination + attempt);
  await run((tx) => outbox.enqueue(tx, message('a')));
  const relays = [
    outbox.startRelay(bus, { handlers: { mail: note, sms: note }, busDestination: 'bus' }),
    outbox.startRelay(bus, { handlers: { fax: note } }),
    outbox.startRelay(bus, { handlers: { never: note } }),
  ];
  await until(
    () => seen.length === 1 && ['sms', 'fax'].every((name) => warnings('relay.route_missing').includes(name)),
  );
  assert.equal((await bus.health(PATIENCE_MS)).status, 'up');
  await bus.installOutbox({ schema: 'shop', routes: { a: ['sms', 'fax', 'bus'] } });
  await run((tx) => outbox.enqueue(tx, message('a')));
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual([seen.sort(), (await bus.replay(0)).length], [['fax1', 'mail1', 'mail1', 'sms1'], 1]);
  await Promise.all(relays.flatMap((relay) => [relay.stop(), relay.done]));

  await run((tx) => outbox.enqueue(tx, message('a')));
  const single = outbox.startRelay(bus, { handlers: { never: note, mail: note }, once: true });
  await assert.rejects(single.done, { code: 'DESTINATION_UNKNOWN' });
  assert.equal(seen[4], 'mail1');
});

test("the next release's start names the route that it no longer declares", async (t) => {
  const { store, warnings } = await openShop(t, { 'order.*': 'mail' });
  const { bus, logged } = await freshBus(t, { store });
  await bus.installOutbox({ schema: 'shop', routes: { 'order.placed': 'mail', 'order.shipped': 'sms' } });
  const named = logged.filter(({ name }) => name === 'outbox.route_undeclared');
  assert.deepEqual([warnings('outbox.route_undeclared'), named.length], ['', 1]);
  assert.match(named[0].message, /trilha outbox route --remove 'order\.\*' mail --schema shop/);
});

if (onPostgres)
  test('a reminder that is cancelled while it is postponed is enqueued again', async (t) => {
    const { store, outbox, run } = await openShop(t, { b: 'mail' });
    const remind = () => run((tx) => outbox.enqueueDelayed(tx, message('b'), { delayMs: 1e9, key: 'r' }));
    await remind();
    let postponed!: ReturnType<typeof remind>;
    await run(async (tx) => {
      await outbox.cancelDelayed(tx, 'r');
      postponed = allowSeparateCommit(remind);
      await until(async () => (await sql(store, 'SELECT FROM pg_locks WHERE NOT granted')).length > 0);
    });
    const { message_id, replaced } = await postponed;
    assert.deepEqual(
      [replaced, await sql(store, 'SELECT message_id FROM shop.outbox_delayed')],
      [false, [{ message_id }]],
    );
  });

test("a reminder that inherited its handler's tenant is postponed and cancelled only with that tenant", async (t) => {
  const { bus, outbox, run } = await openShop(t, { b: 'mail' });
  bus.subscribe('a', 'c', () => run((tx) => outbox.enqueueDelayed(tx, message('b'), { delayMs: 1e9, key: 'r' })));
  await bus.publish({ ...event, tenant_id: 'acme' });
  await settled(bus);
  await assert.rejects(
    run((tx) => outbox.cancelDelayed(tx, 'r')),
    /another tenant has .* pass \{ tenant_id \}/,
  );
  const postpone = (tx: object, key: string, tenant_id?: string) =>
    outbox.enqueueDelayed(tx, { ...message('b'), tenant_id }, { delayMs: 2e9, key });
  await assert.rejects(
    run((tx) => postpone(tx, 'r').catch(() => undefined)),
    { code: 'TRANSACTION_ABORTED', message: /another tenant has .* pass \{ tenant_id \}/ },
  );
  const replaced = [];
  for (const [key, tenant] of [['r', 'acme'], ['own'], ['own']])
    replaced.push((await run((tx) => postpone(tx, key, tenant))).replaced);
  assert.deepEqual(replaced, [true, false, true]);
  assert.equal(await run((tx) => outbox.cancelDelayed(tx, 'r', { tenant_id: 'default' })), false);
  bus.subscribe('b', 'c', async () => assert.equal(await run((tx) => outbox.cancelDelayed(tx, 'r')), false));
  await bus.publish({ ...event, tipo: 'b', tenant_id: 'other' });
  await settled(bus);
  assert.deepEqual(await bus.listDeadLetters(), []);
  assert.equal(await run((tx) => outbox.cancelDelayed(tx, 'r', { tenant_id: 'acme' })), true);
  await assert.rejects(
    run((tx) => outbox.cancelDelayed(tx, undefined as never)),
    { code: 'MESSAGE_REFUSED' },
  );
});

test('a probe whose checks are late reports what the last ones found', async (t) => {
  const { bus, outbox, run } = await openShop(t, { a: 'mail' });
  await run((tx) =>
    outbox.enqueue(tx, { aggregate_type: 'order', aggregate_key: '1', message_type: 'a', payload: {} }),
  );
  const kinds = async (timeoutMs: number) =>
    (await bus.health(timeoutMs)).findings?.filter(({ check }) => check !== 'restore').map(({ kind }) => kind);
  assert.deepEqual(await kinds(PATIENCE_MS), ['no_worker']);
  const { session } = bus as unknown as {
    session: { job(name: string, options?: { part?: string }): Promise<unknown> };
  };
  const job = session.job.bind(session);
  t.mock.method(session, 'job', (name: string, options?: { part?: string }) =>
    options?.part === 'database' ? new Promise(() => undefined) : job(name, options),
  );
  await until(async () => (await kinds(2000))?.join() === 'no_worker,no_result');
});

test('a payload that is too large or too deep is refused in English', async (t) => {
  const { outbox, run } = await openShop(t, { a: 'mail' });
  const deep = Array.from({ length: 1100 }).reduce<object>((inner) => ({ inner }), {});
  for (const payload of [deep, { text: 'x'.repeat(20_000_000) }]) {
    const message = { aggregate_type: 'order', aggregate_key: '1', message_type: 'a', payload };
    await assert.rejects(
      run((tx) => outbox.enqueue(tx, message)),
      { message: /^invalid payload for a@1\.0\.0: / },
    );
  }
});

test("onHandlerError gets the driver's own error from an inbox's handler", async (t) => {
  const { store, db, outbox, run } = await openShop(t, { a: 'mail' });
  const errors: unknown[] = [];
  const { bus } = await freshBus(t, { store, onHandlerError: (error) => void errors.push(error) });
  const wrong = 'SELECT * FROM nowhere';
  const mail = new Inbox(db, { schema: 'shop', consumer: 'c' }).handler((tx) =>
    'query' in tx ? tx.query(wrong) : tx.exec(wrong),
  );
  outbox.startRelay(bus, { handlers: { mail }, maxAttempts: 1 });
  await run((tx) => outbox.enqueue(tx, message('a')));
  await until(() => errors.length > 0);
  assert.equal((errors[0] as { code: string }).code, onPostgres ? '42P01' : 'SQLITE_ERROR');
});

test('what a call would ignore or lose is refused', async (t) => {
  const { bus, db, outbox, run } = await openShop(t, { a: 'mail' });
  const inbox = new Inbox(db, { schema: 'shop', consumer: 'c' });
  const received = { message_id: 'a', body: '' };
  const mistakes: [RegExp, () => unknown][] = [
    [/'b' has no destination/, () => bus.installOutbox({ schema: 'shop', routes: { b: [] } })],
    // @ts-expect-error plain JavaScript can pass it
    [/outbox\.publish/, () => bus.publish(event, { tx: db })],
    // @ts-expect-error the same
    [/no options/, () => run((tx) => outbox.enqueue(tx, message('a'), { priority: 1 }))],
    // @ts-expect-error the same
    [/its option schema/, () => outbox.startRelay(bus, { schema: 'other', handlers: { mail: () => undefined } })],
    [/is an Error/, () => run((tx) => outbox.enqueue(tx, { ...message('a'), payload: { error: new Error() } }))],
    [/not the hash of body/, () => inbox.process({ ...received, payload_sha256: '0'.repeat(64) }, () => 1)],
    [/'tenantId'/, () => inbox.process({ ...received, tenantId: 'acme' } as never, () => 1)],
    [/effect's result.* is an Error/, () => inbox.process(received, () => ({ error: new Error() }))],
  ];
  for (const [refusal, mistake] of mistakes) await assert.rejects(async () => await mistake(), refusal);
  assert.deepEqual([await bus.getLastSequence(), (await inbox.process(received, () => 1)).outcome], [0n, 'new']);
});

if (!onPostgres) {
  test("a write that would wait for its own transaction fails, but not another file's or a later one", async (t) => {
    const { bus, run } = await openShop(t, {});
    const { bus: other } = await freshBus(t);
    await run(async (tx) => {
      for (const call of [() => publish(bus, 'a', 1), () => bus.installOutbox(), () => bus.reprocessDeadLetters('c')])
        await assert.rejects(call, { code: 'TRANSACTION_DEADLOCK' });
      await allowSeparateCommit(() => publish(other, 'a', 2));
      await afterCommit(tx, () => publish(bus, 'a', 3));
    });
    assert.deepEqual(
      (await bus.replay(0)).map(({ payload }) => payload),
      [{ n: 3 }],
    );
  });

  test('the same file is recognised in a connection string of .NET, and in a percent-encoded URL', async (t) => {
    const { store, run } = await openShop(t, {});
    const path = store.slice('sqlite:'.length);
    for (const spelling of [`Cache=Shared;Data Source="${path}";`, pathToFileURL(path).href.replaceAll('.', '%2E')]) {
      const { bus } = await freshBus(t, { store: spelling });
      await run(() => assert.rejects(publish(bus, 'a', 1), { code: 'TRANSACTION_DEADLOCK' }));
    }
  });

  test("in a driver's own transaction an enqueue throws, and a waiting publish is explained", async (t) => {
    const { bus, db, outbox, warnings } = await openShop(t, { a: 'mail' });
    assert.ok(!(db instanceof Pool));
    db.exec('BEGIN IMMEDIATE');
    assert.throws(() => outbox.enqueue(db, message('a')), /cannot await/);
    const published = publish(bus, 'a', 1);
    await until(() => warnings('publish.blocked'));
    db.exec('COMMIT');
    await published;
  });
}

test('neither 200 messages on which the handler throws nor a tenant that hangs holds a good message', async (t) => {
  const { bus, outbox, run } = await openShop(t, { '*': 'mail' });
  await run(async (tx) => {
    for (let n = 0; n < 200; n++) await outbox.enqueue(tx, { ...message('bad'), aggregate_key: `${n}` });
    for (let n = 0; n < 20; n++)
      await outbox.enqueue(tx, { ...message('hangs'), tenant_id: 'acme', aggregate_key: `${n}` });
  });
  await run((tx) => outbox.enqueue(tx, message('good')));
  let release = (): void => undefined;
  const delivered = new Promise<void>((resolve) => (release = resolve));
  const calls: string[] = [];
  const relay = outbox.startRelay(bus, {
    timeoutMs: 2 * PATIENCE_MS,
    handlers: {
      mail: async ({ message_type }) => {
        calls.push(message_type);
        if (message_type === 'bad') throw new TypeError('a bug');
        if (message_type === 'hangs') await delivered;
      },
    },
  });
  await until(() => calls.includes('good'));
  assert.equal(calls.filter((type) => type === 'hangs').length, 8);
  release();
  await relay.stop();
  assert.deepEqual(await bus.listDeadMessages(), []);
});

test('maxInFlight limits the calls of one destination across relays', async (t) => {
  const { bus, outbox, run } = await openShop(t, { a: 'mail' });
  let running = 0;
  const seen: number[] = [];
  const mail = async (): Promise<void> => {
    seen.push(++running);
    await new Promise((resolve) => setTimeout(resolve, 20));
    running--;
  };
  assert.throws(() => outbox.startRelay(bus, { handlers: { mail }, maxInFlight: { mial: 1 } }), /'mial'/);
  assert.throws(() => outbox.startRelay(bus, { handlers: { mail }, maxInFlight: { mail: 0.5 } }), /whole number/);
  for (const key of 'abcd') await run((tx) => outbox.enqueue(tx, { ...message('a'), aggregate_key: key }));
  for (let i = 0; i < 2; i++) outbox.startRelay(bus, { handlers: { mail }, maxInFlight: { mail: 1 } });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(seen, [1, 1, 1, 1]);
});
