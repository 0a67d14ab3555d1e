// A call or option that would have no effect is refused.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { UseGuards } from '@nestjs/common';
import { Consume, type StoredEvent, Subscribe } from 'trilha/nestjs';
import { startApplication } from './application.js';
import { freshBus, publish, range, settled } from './fixture.js';

const handler = (): void => undefined;

test('a second consumer of a colony or relay of a destination is refused, unless both get their work', async (t) => {
  const { bus } = await startApplication(t, []);
  for (const colonia of ['group', 'type', 'apart']) await bus.consume({ colonia, tipos: ['a'], handler });
  await (await bus.consume({ colonia: 'apart', grupo: 'g', tipos: ['b'], handler })).stop();
  await bus.consume({ colonia: 'apart', grupo: 'g', tipos: ['b'], handler });
  await assert.rejects(bus.consume({ colonia: 'group', tipos: ['b'], handler }), /list all types in one consume/);
  await assert.rejects(bus.consume({ colonia: 'type', grupo: 'g', tipos: ['a'], handler }), /give each a colony/);
  await bus.installOutbox({ schema: 'shop', routes: { a: ['mail', 'sms'] } });
  for (const name of ['mail', 'sms', 'mail']) bus.startRelay({ schema: 'shop', handlers: { [name]: handler } });
  for (const rival of [{ handlers: { mail: () => undefined } }, { busDestination: 'mail' }])
    assert.throws(() => bus.startRelay({ schema: 'shop', ...rival }), /another handler for the destination 'mail'/);
});

test('each value that a call would not obey is refused', async (t) => {
  const { bus } = await startApplication(t, []);
  await bus.installOutbox({ schema: 'shop', routes: { a: 'mail' } });
  bus.startRelay({ schema: 'shop', handlers: { mail: handler } });
  const mistakes: [RegExp, () => unknown][] = [
    [/openBus takes 1 or more for maxAttempts/, () => freshBus(t, { maxAttempts: 0 })],
    [/true or false for migrate/, () => freshBus(t, { migrate: 'yes' as never })],
    [/one value for tipo/, () => bus.queryEvents({ tipo: ['a', 'b'] as never })],
    [/at most 500/, () => bus.listDeadLetters({ limite: 1000 })],
    [/an object of options/, () => bus.replay(0, ['a'], 'billing' as never)],
    [/no option 'why'/, () => bus.setCursor('c', 'a', 0, { reason: 'a test', why: '' } as never)],
    [/false for once/, () => bus.consume({ colonia: 'c', tipos: ['a'], handler, timeoutMs: 0, once: 1 as never })],
    [/because only with/, () => bus.consume({ colonia: 'd', tipos: ['a'], handler, because: 'a cache' })],
    [/1 or more for maxLanes/, () => bus.startRelay({ schema: 'shop', handlers: { sms: handler }, maxLanes: 0 })],
    [/inheritContext must/, () => bus.subscribe('a', 'c', handler, { inheritContext: 'no' as never })],
    [/routes maps/, () => bus.installOutbox({ schema: 'shop', routes: ['mail'] as never })],
    [/health takes/, () => bus.health({ timeoutMs: 1 } as never)],
    [/destination 'mail'/, () => bus.setHandlerTimeout('mail', 1)],
    [/needs a time/, () => bus.setHandlerTimeout('c', undefined as never)],
    [/takes a number/, () => bus.waitForDeliveries({ timeoutMs: 1 } as never)],
  ];
  for (const [message, mistake] of mistakes)
    await assert.rejects(async () => await mistake(), { code: 'ARGUMENT_INVALID', message });
  assert.throws(() => Consume('a', 'c', { timeoutMs: -1 }), /timeoutMs/);
  assert.throws(() => bus.startRelay({ handlers: { mail: handler }, timeoutsMs: { mial: 1 } }), /'mial'/);
  await assert.rejects(freshBus(t, { consumers: 'false' as never }), /true or false/);
});

test('a decorated method of a guard stops the start', async (t) => {
  class Guard {
    canActivate = () => true;
    @Subscribe('a', 'cache')
    clear() {}
  }
  @UseGuards(Guard)
  class Guarded {}
  await assert.rejects(startApplication(t, [Guarded]), /Guard.clear would never be called/);
});

test('an instance with consumers: false publishes and subscribes, and leaves consuming to another', async (t) => {
  const calls: string[] = [];
  class Shop {
    @Consume('a', 'billing', { from: 'start' })
    bill() {
      calls.push('bill');
    }
    @Subscribe('a', 'cache')
    clear() {
      calls.push('clear');
    }
  }
  const { bus, store, named } = await startApplication(t, [Shop], { consumers: false });
  await (await bus.consume({ colonia: 'billing', tipos: ['b'], handler })).stop();
  await publish(bus, 'a', 1);
  await settled(bus);
  assert.deepEqual([calls, await bus.listConsumers('billing'), named('consumer.disabled').length], [['clear'], [], 1]);
  await settled((await startApplication(t, [Shop], { store })).bus);
  assert.deepEqual(calls, ['clear', 'bill']);
});

test('events with an aggregate keep their order under concurrency, and those without get one warning', async (t) => {
  const { bus, named } = await startApplication(t, []);
  const states: string[] = [];
  async function track({ tipo, payload }: StoredEvent): Promise<void> {
    states[payload.n as number] = await sleep(tipo === 'a' ? 200 : 5, tipo);
  }
  await bus.consume({ colonia: 'orders', tipos: ['a', 'b'], concurrency: 32, handler: track });
  await bus.consume({ colonia: 'unordered', tipos: ['a'], concurrency: 32, orderBy: 'none', handler });
  for (const n of range(20))
    for (const tipo of ['a', 'b'])
      await bus.publish({ tipo, origem: 'shop', aggregate_type: 'order', aggregate_key: String(n), payload: { n } });
  await settled(bus);
  assert.deepEqual([states.join(''), named('consumer.aggregate_missing')], ['b'.repeat(20), []]);
  for (const n of range(3)) await publish(bus, 'a', n);
  await settled(bus);
  assert.deepEqual(
    named('consumer.aggregate_missing').map(({ fields }) => fields.colonia),
    ['orders'],
  );
});
