// What a shutdown and waitForDeliveries() wait for.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { EventBus } from 'trilha';
import { EventBusModule, EventBusService } from 'trilha/nestjs';
import { PATIENCE_MS, freshBus, freshOptions, gate, publish, range, settled, until } from './fixture.js';

const BY = { user: 'ana', reason: 'repair' };
const fail = () => assert.fail('down');
const statuses = async (bus: EventBus) => (await bus.listDeadLetters()).map(({ status }) => status);

async function start(t: TestContext) {
  const { options, store } = await freshOptions({ shutdownTimeoutMs: PATIENCE_MS });
  @Module({ imports: [EventBusModule.forRoot(options)] })
  class AppModule {}
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  t.after(() => app.close());
  return { bus: app.get(EventBusService), store };
}

/** A handler that fails while `down`, and otherwise ends a little after `open()`. */
function slowHandler(down = false) {
  const slow = { ...gate(), down, started: 0, ended: 0, handler };
  async function handler(): Promise<void> {
    assert.ok(!slow.down);
    slow.started++;
    await slow.opened;
    await sleep(20);
    slow.ended++;
  }
  return slow;
}

async function publishThree(bus: EventBus) {
  return await Promise.all(range(3).map((n) => publish(bus, 'a', n)));
}

test('a shutdown hook that is called twice waits both times', async (t) => {
  const { bus } = await start(t);
  const slow = slowHandler();
  bus.subscribe('a', 'mail', slow.handler);
  await publishThree(bus);
  slow.open();
  await Promise.race([bus.onModuleDestroy(), bus.onModuleDestroy()]);
  assert.equal(slow.ended, 3);
});

test('a duplicate that is published during the drain does not hide its original', async (t) => {
  const { bus } = await start(t);
  const slow = slowHandler();
  bus.subscribe('a', 'mail', slow.handler, { retry: true });
  const [, second] = await publishThree(bus);
  const drained = bus.onModuleDestroy();
  await sleep(5);
  await bus.publish(second);
  slow.open();
  await drained;
  assert.equal(slow.ended, 3);
});

for (const kind of ['subscriber', 'subscriber in another process', 'consumer']) {
  test(`a drain ends the reprocessing of a ${kind}, and the other dead letters keep their attempts`, async (t) => {
    const { bus, store } = await start(t);
    const slow = slowHandler(true);
    if (kind === 'consumer') await bus.consume({ colonia: 'mail', tipos: ['a'], handler: slow.handler });
    else bus.subscribe('a', 'mail', slow.handler);
    await publishThree(bus);
    await settled(bus);
    slow.down = false;
    const operator = kind.endsWith('process') ? (await freshBus(t, { store })).bus : bus;
    let reason: string | undefined;
    const answered = until(
      async () => (reason = (await operator.reprocessDeadLetters('mail')).motivo) !== 'no live listener',
    );
    await until(() => slow.started === 1);
    const drained = bus.onModuleDestroy();
    assert.deepEqual(await bus.reprocessDeadLetters('mail'), { reprocessados: 0, motivo: 'not finished in time' });
    slow.open();
    await drained;
    assert.equal(slow.ended, 1);
    if (operator !== bus) await sleep(300).then(() => operator.close()); // long enough for a wrong answer
    // Without an answer, the call would wait for 30 s.
    await Promise.race([answered, sleep(20_000, undefined, { ref: false })]);
    assert.equal(reason, 'not finished in time');
    const letters = (await bus.listDeadLetters()).map(({ status, tentativas }) => `${status} ${tentativas}`);
    assert.deepEqual(letters, ['resolved 2', 'pendente 1', 'pendente 1']);
    if (kind === 'subscriber') assert.deepEqual(await bus.reprocessDeadLetters('mail'), { reprocessados: 2 });
  });
}

for (const mode of [{}, { batchSize: 5 }, { concurrency: 4 }]) {
  const stock = { colonia: 'stock', tipos: ['a', 'b'], ...mode };
  const title = (text: string) => `waitForDeliveries ${text}, with ${JSON.stringify(mode)}`;

  test(title('accepts a dead letter that its handler never saw'), async (t) => {
    const { bus, store } = await freshBus(t);
    await bus.consume({ ...stock, requireFullPayload: true, handler: fail });
    await bus.publish({ tipo: 'a', origem: 'shop', payload: { n: 1, secret: 'x' } });
    await settled(bus);
    assert.deepEqual(await statuses(bus), ['pendente']);
    const { bus: standby } = await freshBus(t, { store });
    await standby.consume({ ...stock, handler: fail });
    await settled(standby);
  });

  test(title('waits for the dead letters that a takeover repeats'), async (t) => {
    const { bus, store } = await freshBus(t);
    await bus.consume({ ...stock, handler: fail });
    await publishThree(bus);
    await settled(bus);
    const { bus: standby } = await freshBus(t, { store });
    await standby.consume({ ...stock, leaseMs: 5000, handler: () => undefined });
    await settled(standby);
    await bus.close();
    await settled(standby);
    assert.deepEqual(await statuses(standby), ['resolved', 'resolved', 'resolved']);
  });

  test(title('waits for what a restart and a moved cursor repeat'), async (t) => {
    const { bus } = await freshBus(t);
    const first = await bus.consume({ ...stock, handler: fail });
    await publish(bus, 'a', 1);
    await settled(bus);
    await first.stop();
    const slow = slowHandler();
    slow.open();
    await bus.consume({ ...stock, leaseMs: 6000, handler: slow.handler });
    await settled(bus);
    assert.deepEqual([slow.ended, await statuses(bus)], [1, ['resolved']]);
    await publishThree(bus);
    await publish(bus, 'b', 1);
    await settled(bus);
    await bus.setCursor('stock', 'a', (await bus.getLastSequence()) - 3n, BY);
    await settled(bus);
    assert.ok(slow.ended >= 7, `only ${slow.ended} deliveries`);
  });
}
