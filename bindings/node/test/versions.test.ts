// Major versions of one message type.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Delivery, Handle, Message, type OutboxEnvelope } from 'trilha/outbox/nestjs';
import { waitForOutbox } from 'trilha/testing';
import { PATIENCE_MS, until } from './fixture.js';
import { openDatabase } from './root-application.js';

const ofOrder = { aggregate: 'order', key: 'id' } as const;
class Placed extends Message<{ id: string }>('placed', ofOrder) {}
class PlacedV2 extends Message<{ id: string }>('placed', { ...ofOrder, version: '2.0.0' }) {}

test('a class has one major version', () => {
  assert.deepEqual([Placed.version, PlacedV2.version, new PlacedV2({ id: '1' }).version], ['1.0.0', '2.0.0', '2.0.0']);
  assert.equal(new PlacedV2({ id: '1' }, { version: '2.1.0' }).version, '2.1.0');
  assert.equal(new PlacedV2({ id: '1' }, { version: undefined }).version, '2.0.0');
  assert.throws(() => new Placed({ id: '1' }, { version: '2.0.0' }), /Placed has version 1.0.0.*a class of its own/);
  for (const version of ['2', '02.0.0', '', 2 as never])
    assert.throws(() => Message<{ id: string }>('placed', { ...ofOrder, version }), /three numbers/);
  class Copy extends Message<{ id: string }>('placed', { ...ofOrder, version: '2.3.0' }) {}
  assert.throws(() => new Copy({ id: '1' }), /PlacedV2 and Copy both have the type placed/);
  const envelope = { message_type: 'placed', version: '2.7.1', payload: { id: '1' } as object } as OutboxEnvelope;
  assert.equal(PlacedV2.from(envelope).version, '2.7.1');
  assert.throws(() => Placed.from(envelope), { name: 'DeliveryError', outcome: 'no handler' });
});

test('an unknown major version waits without using attempts, until a release with its method starts', async (t) => {
  const { start, named } = await openDatabase(t);
  const calls: string[] = [];
  class Billing {
    @Handle(Placed, 'billing')
    issue({ payload, version }: Placed): void {
      calls.push(`issue ${payload.id} ${version}`);
    }
  }
  const old = await start([Billing], { relay: { maxAttempts: 1 } });
  await old.enqueue(new PlacedV2({ id: 'a' }));
  await old.enqueue(new Placed({ id: 'a' }));
  await until(() => named('handler.type_unknown').length > 0);
  await old.enqueue(new Placed({ id: 'b' }, { version: '1.4.0' }));
  await until(() => calls.length > 0);
  assert.match(named('handler.type_unknown')[0], /'billing' has no method for placed 2.0.0/);
  assert.deepEqual([named('handler.error'), await old.bus.listDeadMessages()], [[], []]);
  await old.app.close();
  assert.deepEqual(calls.splice(0), ['issue b 1.4.0']);

  class NewBilling {
    @Handle(PlacedV2, 'billing')
    issueV2({ payload, version }: PlacedV2): void {
      calls.push(`issueV2 ${payload.id} ${version}`);
    }
  }
  await waitForOutbox((await start([NewBilling, Billing])).bus, PATIENCE_MS);
  assert.deepEqual(calls, ['issueV2 a 2.0.0', 'issue a 1.0.0']);
});

test("each version's method has its own name and time limit, and one method can take both", async (t) => {
  const { start, named } = await openDatabase(t);
  const classes: string[] = [];
  const aborted = ({ signal }: Delivery) => new Promise((resolve) => signal.addEventListener('abort', resolve));
  class Shop {
    @Handle(Placed, 'slow', { transaction: false, timeoutMs: 100 })
    first(_message: Placed, delivery: Delivery): unknown {
      return aborted(delivery);
    }
    @Handle(PlacedV2, 'slow', { transaction: false, timeoutMs: 200 })
    second(_message: PlacedV2, delivery: Delivery): unknown {
      return aborted(delivery);
    }
    @Handle([Placed, PlacedV2], 'mail')
    both(message: Placed | PlacedV2): void {
      classes.push(message.constructor.name);
    }
  }
  const { enqueue } = await start([Shop]);
  await enqueue(new Placed({ id: 'a' }));
  await enqueue(new PlacedV2({ id: 'b' }));
  await until(() => named('handler.timed_out').length === 2 && classes.length === 2);
  const timeouts = named('handler.timed_out');
  assert.match(timeouts.sort().join(), /Shop.first .* 100 ms.*Shop.second .* 200 ms/);
  assert.deepEqual(classes.sort(), ['Placed', 'PlacedV2']);
});

test("a type's versions share its route, so they are retired and renamed together", async (t) => {
  const { start } = await openDatabase(t);
  const calls: unknown[] = [];
  const billing = (name: string, first: object, second = first) => {
    class Billing {
      @Handle(Placed, name, first)
      issue({ version }: Placed): void {
        calls.push(version);
      }
      @Handle(PlacedV2, name, second)
      issueV2({ version }: PlacedV2): void {
        calls.push(version);
      }
    }
    return [Billing];
  };
  const producer = await start(billing('billing', {}), { relay: false });
  for (const Class of [PlacedV2, Placed]) await producer.enqueue(new Class({ id: 'a' }));
  await producer.app.close();
  for (const options of [{ retired: true }, { formerly: 'ledger' }, { from: 'start' }])
    await assert.rejects(
      start(billing('billing', options, {})),
      /Billing.issue and Billing.issueV2 .* the same retired/,
    );
  await waitForOutbox((await start(billing('invoicing', { formerly: 'billing' }))).bus, PATIENCE_MS);
  assert.deepEqual(calls, ['2.0.0', '1.0.0']);
});
