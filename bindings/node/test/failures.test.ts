// How a handler's failure is found and repaired.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { Consume, type Payload, Subscribe } from 'trilha/nestjs';
import { OnOutboxMessage } from 'trilha/outbox/nestjs';
import { waitForOutbox } from 'trilha/testing';
import { startApplication } from './application.js';
import { enqueue } from './enqueue.js';
import { PATIENCE_MS, freshBus, onPostgres, publish, range, settled, sql, until } from './fixture.js';
import { PROGRAM } from './program.js';

const nameOf = (payload: Payload): string => (payload.customer as { name: string }).name;

test('the first failure of each kind of handler logs its class and place, and the hook gets every error', async (t) => {
  class Shop {
    @Consume('a', 'billing', { retry: { attempts: 3 } })
    bill({ payload }: { payload: Payload }) {
      nameOf(payload);
    }
    @Consume('a', 'billing')
    book({ payload }: { payload: Payload }) {
      nameOf(payload);
    }
    @Subscribe('a', 'cache', { retry: { attempts: 3 } })
    clear({ payload }: { payload: Payload }) {
      nameOf(payload);
    }
    @OnOutboxMessage('mail')
    send({ payload }: { payload: Payload }) {
      nameOf(payload);
    }
  }
  const hooked: string[] = [];
  const { bus, store, named } = await startApplication(
    t,
    [Shop],
    {
      onHandlerError: (error, { handler, delivery }) =>
        hooked.push(`${handler} ${delivery.attempt} ${error instanceof TypeError}`),
    },
    { maxAttempts: 3 },
  );
  await publish(bus, 'a', 1);
  await enqueue(store, 'k', 'a', 1);
  await waitForOutbox(bus, PATIENCE_MS);
  const handlers = ['Shop.bill', 'Shop.book', 'Shop.clear', 'Shop.send'];
  const records = named('handler.error').map(({ fields }) => fields);
  assert.deepEqual(records.map(({ handler }) => handler).sort(), handlers);
  for (const { error, attempt, stack } of records) {
    assert.deepEqual([error, attempt], ['TypeError', '1']);
    assert.match(String(stack), /^ +at nameOf .*failures\.test.*\n +at Shop\./);
  }
  assert.deepEqual(
    hooked.sort(),
    handlers.flatMap((name) => [1, 2, 3].map((n) => `${name} ${n} true`)),
  );
});

test('the log names each failing aggregate whose key looks generated, and health names none', async (t) => {
  class Mail {
    @OnOutboxMessage('mail')
    send() {
      throw Object.assign(new RangeError('no'), { permanent: true });
    }
  }
  const { bus, store, named } = await startApplication(t, [Mail], {}, { maxAttempts: 1 });
  for (const key of ['4711', '4712', 'ana@example.org', '52998224725']) await enqueue(store, key, 'a', 1);
  await until(() => named('relay.dead_letter').length === 4 && named('handler.same_error').length === 2);
  const lines = [...named('handler.error'), ...named('handler.same_error')];
  const keys = lines.map(({ message }) => /^Mail.send threw RangeError on a for \w+\/([^;]+)/.exec(message)?.[1]);
  assert.deepEqual(keys.sort(), ['***', '4711', '4712']);
  assert.doesNotMatch(JSON.stringify([lines, named('relay.dead_letter')]), /ana@|52998224725/);
  assert.doesNotMatch(JSON.stringify(await bus.health(PATIENCE_MS)), /\/471|ana@|52998224725|RangeError/);
});

test('a mass failure logs twenty aggregates for each stack', async (t) => {
  class Mail {
    @OnOutboxMessage('mail')
    send() {
      throw Object.assign(new RangeError('no'), { permanent: true, stack: '' });
    }
  }
  const { store, named } = await startApplication(t, [Mail], {}, { maxAttempts: 1 });
  for (let key = 0; key < 30; key++) await enqueue(store, String(key), 'a', 1);
  await until(() => named('relay.dead_letter').length === 30);
  assert.ok(named('handler.same_error').length <= 19 * named('handler.error').length);
});

test('status shows two bugs apart, and the command of one retries only its messages', async (t) => {
  let broken = true;
  class Mail {
    @OnOutboxMessage('mail')
    send({ payload }: { payload: Payload }) {
      const error = Number(payload.n) < 2 ? new RangeError('no tax id') : new TypeError('period is closed');
      if (broken) throw Object.assign(error, { permanent: true });
    }
  }
  const { bus, store } = await startApplication(t, [Mail], {}, { maxAttempts: 1 });
  for (const n of [0, 1, 2, 3]) await enqueue(store, String(n), 'a', n);
  await until(async () => (await bus.listDeadMessages()).length === 4);
  const env = { PATH: process.env.PATH, TRILHA_STORE: store };
  const run = (words: string): string =>
    execFileSync('sh', ['-c', `"$0" ${words}`, PROGRAM], { env, encoding: 'utf8' });
  const findings = run('status --errors').split(/^problem /m);
  const [first, second] = ['no tax id', 'period is closed'].map(
    (text) => findings.find((each) => each.includes(text)) ?? '',
  );
  assert.match(first, /2 messages .*RangeError\s+in\s+Mail.send.*\/[01] /s);
  assert.match(second, /2 messages .*TypeError\s+in\s+Mail.send.*\/[23] /s);
  broken = false;
  run(/\$ trilha (.*)/.exec(first)?.[1] ?? '');
  assert.deepEqual((await bus.listDeadMessages()).map(({ aggregate_key }) => aggregate_key).sort(), ['2', '3']);
});

test('the log has no value of an error, and a hook that fails changes nothing', async (t) => {
  const { bus, logged } = await freshBus(t, { onHandlerError: () => Promise.reject(new Error('Mariana')) });
  const thrown = [
    new Error('Mariana\n    at Mariana (street:1:2)', { cause: new RangeError('Mariana') }),
    Object.assign(new Error('Mariana'), { name: 'Mariana', code: 'MARIANA' }),
    { constructor: { name: 'Mariana' }, stack: 'Mariana' },
    'Mariana',
    undefined,
  ];
  bus.subscribe('a', 'cache', ({ payload }) => Promise.reject(thrown[payload.n as number]));
  for (const n of thrown.keys()) await publish(bus, 'a', n);
  await settled(bus);
  await until(() => logged.filter(({ name }) => name === 'handler.error').length === thrown.length);
  assert.doesNotMatch(JSON.stringify(logged), /Mariana/i);
  assert.match(JSON.stringify(logged), /Caused by RangeError.*handler\.hook_failed/);
  assert.equal((await bus.listDeadLetters()).length, thrown.length);
});

test('health shows dead outbox messages and stays up, and they can be listed and retried', async (t) => {
  let broken = true;
  const sent: unknown[] = [];
  class Mail {
    @OnOutboxMessage('mail')
    send({ payload }: { payload: Payload }) {
      if (broken) throw Object.assign(new Error('no'), { permanent: true });
      sent.push(payload.n);
    }
  }
  const { bus, store } = await startApplication(t, [Mail], {}, {});
  for (const n of range(6)) await enqueue(store, `k${n}`, 'a', n);
  await waitForOutbox(bus, PATIENCE_MS);
  const { status, deadMessages, findings } = await bus.health(PATIENCE_MS);
  assert.deepEqual([status, deadMessages], ['up', 6]);
  assert.equal(findings?.find(({ kind }) => kind === 'lanes_dead')?.subject, 'outbox shop');

  const first = await bus.listDeadMessages({ limit: 4 });
  const rest = await bus.listDeadMessages({ after: first[3].place });
  assert.deepEqual([first.length, rest.length, await bus.listDeadMessages({ tenant_id: 'other' })], [4, 2, []]);
  await assert.rejects(bus.retryDeadMessage(first[0], {} as never), /reason/);
  broken = false;
  const old = { reason: 'fixed', retryDays: 1e-9 };
  await assert.rejects(bus.retryDeadMessage(first[0], old), { code: 'MESSAGE_TOO_OLD', message: /allowOld/ });
  await bus.retryDeadMessage(first[0], { ...old, allowOld: true });
  for (const message of [...first.slice(1), ...rest]) await bus.retryDeadMessage(message, { reason: 'fixed' });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual([sent.sort(), (await bus.health(PATIENCE_MS)).deadMessages], [range(6), undefined]);
  await assert.rejects(bus.retryDeadMessage(first[0], { reason: 'again' }), { code: 'LANE_NOT_DEAD' });

  await bus.installOutbox({ schema: 'other', routes: { a: 'sms' } });
  await assert.rejects(bus.listDeadMessages(), /several outboxes/);
  const { warnings } = await bus.health(PATIENCE_MS);
  assert.equal(warnings?.find(({ kind }) => kind === 'no_worker')?.subject, 'outbox other');
});

test('an operator reveals the error of a failed message, with an audit row, and ends its backoff', async (t) => {
  const { bus, store, logged } = await freshBus(t);
  await bus.installOutbox({ schema: 'shop', routes: { a: 'mail' } });
  await enqueue(store, 'k', 'a', 1);
  let fixed = false;
  const mail = (): void => assert.ok(fixed, 'SMTP_HOST is not set');
  bus.startRelay({ schema: 'shop', handlers: { mail }, initialBackoffMs: 3_600_000, maxBackoffMs: 3_600_000 });
  const operator = bus.outboxOperator();
  await until(async () => (await operator.lanes({ status: 'Failed' })).length === 1);
  const [lane] = await operator.lanes();
  for (const { error_text } of [lane, ...(await operator.inspect(lane.message_id)).attempts])
    assert.match(String(error_text), /hidden: call the operator's revealErrors\(\)$/);
  await assert.rejects(operator.revealErrors(lane.message_id, {} as never), /reason is required/);
  const { attempts } = await operator.revealErrors(lane.message_id, { user: 'ana', reason: 'ticket 7' });
  assert.match(String(attempts[0].error_text), /SMTP_HOST is not set/);
  if (onPostgres)
    assert.match(JSON.stringify(await sql(store, 'SELECT reason FROM shop.outbox_operation')), /ticket 7/);
  assert.doesNotMatch(JSON.stringify(logged), /SMTP_HOST/);
  fixed = true;
  await operator.retry(lane, { reason: 'fixed' });
  await until(async () => (await operator.lanes()).length === 0);
});

test("the library's errors and findings print commands for npx, and say what to set", async (t) => {
  const { bus, store } = await freshBus(t);
  await assert.rejects(bus.outboxOperator({ schema: 'shop' }).lanes(), {
    message: /`npx trilha outbox install --schema shop --store "\$(env:)?TRILHA_STORE"` \(set TRILHA_STORE/,
  });
  await bus.installOutbox({ schema: 'shop', routes: { a: 'mail' } });
  await enqueue(store, 'k', 'a', 1);
  assert.match(JSON.stringify(await bus.health(PATIENCE_MS)), /`npx trilha doctor --store /);
});

if (onPostgres)
  test('each SQLSTATE of a handler is logged, without the value that the server quotes', async (t) => {
    const { bus, store, logged } = await freshBus(t);
    const statements = ["SELECT 'Mariana'::int", 'SELECT 1 / 0', 'SELECT * FROM absent'];
    await bus.installOutbox({ schema: 'shop', routes: { a: 'mail' } });
    for (const n of range(statements.length)) await enqueue(store, `k${n}`, 'a', n);
    bus.startRelay({ schema: 'shop', handlers: { mail: ({ payload }) => sql(store, statements[Number(payload.n)]) } });
    for (const state of ['22P02', '22012', '42P01'])
      await until(() => logged.some(({ message }) => message.includes(`DatabaseError (SQLSTATE ${state})`)));
    assert.doesNotMatch(JSON.stringify(logged), /Mariana/);
  });
