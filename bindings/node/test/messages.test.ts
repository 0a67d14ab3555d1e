// Message(), @Handle() and OutboxModule.forRoot() in one process. routes.test.ts has deployments, and tests/node-hosts the ORMs.
/* eslint-disable @typescript-eslint/no-unused-vars -- a method must declare its tx */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Inject, Injectable, Module, Scope } from '@nestjs/common';
import { REQUEST } from '@nestjs/core';
import { Pool } from 'pg';
import { EventBusModule, EventBusService } from 'trilha/nestjs';
import {
  type Delivery,
  Handle,
  Inbox,
  Message,
  type MessageSchema,
  OnOutboxMessage,
  Outbox,
  type OutboxEnvelope,
  OutboxModule,
  transaction,
} from 'trilha/outbox/nestjs';
import { testBusOptions, waitForOutbox } from 'trilha/testing';
import { PATIENCE_MS, freshOptions, until } from './fixture.js';
import { openDatabase } from './root-application.js';

type Order = { id: string; total: number };

const schemaOf = (read: (json: Order) => Order | undefined): MessageSchema<Order, Order> => ({
  '~standard': {
    validate(json) {
      const value = read(json as Order);
      return value ? { value } : { issues: [{ path: [{ key: 'total' }], message: JSON.stringify(json) }] };
    },
  },
});
const ofOrder = { aggregate: 'order', key: 'id' } as const;
const strict = schemaOf(({ id, total }) => (typeof total === 'number' ? { id, total } : undefined));

class Placed extends Message('placed', { ...ofOrder, schema: strict }) {}
class Paid extends Message<{ id: number }>('paid', ofOrder) {}

const ORDER = { id: '1', total: 2 };

function billing(calls: unknown[], name = 'billing') {
  @Injectable()
  class Billing {
    @Handle(Placed, name)
    issue({ payload }: Placed, _tx: object): void {
      calls.push(payload);
    }
  }
  return Billing;
}

test('a message is validated when it is made, and keeps only what its schema keeps', () => {
  assert.deepEqual(
    { ...new Placed({ ...ORDER, card: 'secret' } as Order, { tenant_id: 'acme' }) },
    { tenant_id: 'acme', message_type: 'placed', aggregate_type: 'order', aggregate_key: '1', payload: ORDER },
  );
  assert.equal(new Paid({ id: 0 }).aggregate_key, '0');
  const invalid = { code: 'PAYLOAD_INVALID', message: 'the payload of placed does not fit its schema at /total' };
  assert.throws(() => new Placed({ id: '1', total: 'secret' as never }), invalid);
  assert.throws(() => Placed.from({ message_type: 'placed', payload: {} } as OutboxEnvelope), invalid);
  assert.throws(() => Placed.from({ message_type: 'paid' } as OutboxEnvelope), /not of paid/);
  for (const id of [undefined, NaN, '', {}])
    assert.throws(() => new Paid({ id } as never), /at \/id, which is its key/);
  const make = (schema: MessageSchema<Order, Order>) => new (Message('placed', { ...ofOrder, schema }))(ORDER);
  assert.throws(() => make(schemaOf(({ id, total }) => ({ id, total: total * 100 }))), /changes a payload/);
  assert.throws(() => make({ '~standard': { validate: () => Promise.reject(new Error()) } }), /synchronous/);
  assert.throws(() => make(undefined as never), /Standard Schema/);
  assert.throws(() => Message<Order>('order.*', ofOrder), /without a '\*'/);
  assert.throws(() => Handle(undefined as never, 'a'), /circular import/);
  assert.throws(() => Handle(Placed, 'Billing'), /lower-case/);
  assert.throws(() => Handle(Placed, 'a', { timeout: 1 } as never), /no option 'timeout'/);
  assert.throws(() => Handle(Placed, 'a', { timeoutMs: 0 }), /needs a time limit/);
  assert.throws(() => Handle(Placed, 'a', { formerly: 'a' }), /formerly must be the name that the handler had/);
  for (const from of ['yesterday', '2027-01-01', new Date(NaN), 7 as never])
    assert.throws(() => Handle(Placed, 'a', { from }), /from must be 'now', 'start'/);
  assert.throws(() => Handle(Placed, 'a', { retired: true, from: 'start' }), /remove from/);
});

test('methods of classes, values and scoped providers get instances, and a resend runs only those without a transaction', async (t) => {
  const { start, logged } = await openDatabase(t);
  const calls: string[] = [];
  @Injectable({ scope: Scope.REQUEST })
  class Scoped {
    constructor(@Inject(REQUEST) private readonly request: Delivery) {}
    @Handle(Placed, 'scoped')
    run(message: Placed, tx: object, delivery: Delivery): void {
      calls.push(`scoped ${message instanceof Placed} ${this.request === delivery} ${'query' in tx || 'exec' in tx}`);
    }
  }
  class Mail {
    @Handle([Placed, Paid], 'mail', { transaction: false })
    send(message: Placed | Paid, delivery: Delivery): void {
      calls.push(`mail ${message.constructor.name} ${message.origin} ${message.message_id === delivery.event_id}`);
    }
  }
  const { bus, enqueue, deliver } = await start([Scoped, { provide: 'mail', useValue: new Mail() }]);
  const { message_id } = await enqueue(new Placed(ORDER));
  await deliver(new Paid({ id: 1 }));
  assert.deepEqual(calls.splice(0).sort(), ['mail Paid app true', 'mail Placed app true', 'scoped true true true']);
  assert.deepEqual(logged, []);
  for (const destination of ['scoped', 'mail'])
    await bus.outboxOperator({ schema: 'outbox' }).resend({ message_id, destination, reason: 'a test' });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(calls, ['mail Placed app true', 'mail Paid app true']);
  await assert.rejects(bus.getLastSequence(), { code: 'LOG_NOT_OPEN' });
});

test("the outbox is installed after the providers' factories, and before their onModuleInit()", async (t) => {
  const { start, db } = await openDatabase(t);
  const calls: unknown[] = [];
  const enqueue = (outbox: Outbox) => transaction(db, (tx) => outbox.enqueue(tx, new Placed(ORDER)));
  const useFactory = async (outbox: Outbox) => {
    await assert.rejects(enqueue(outbox));
    return { onModuleInit: () => enqueue(outbox) };
  };
  const { bus } = await start([billing(calls), { provide: 'seed', inject: [Outbox], useFactory }]);
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(calls, [ORDER]);
});

test('mistakes stop the start, and name the method and the fix', async (t) => {
  const { start, boot, options, store } = await openDatabase(t);
  class Second {
    @Handle(Placed, 'billing')
    issue(_message: Placed): void {}
  }
  class Old {
    @OnOutboxMessage('billing')
    issue(): void {}
  }
  const Billing = billing([]);
  await assert.rejects(start([Billing, Second]), /Billing.issue and Second.issue both handle placed as 'billing'/);
  await assert.rejects(start([Billing, Old]), /'billing' has @Handle\(\) methods and another handler/);
  await assert.rejects(start([Billing], { client: undefined }), /Billing.issue .* the option client/);
  await assert.rejects(start([Billing], { client: Pool }), /is no singleton provider/);
  await assert.rejects(start([], { store: undefined }), /needs store/);
  await assert.rejects(start([], { routes: {} } as never), /no option 'routes'/);
  const bus = EventBusModule.forRoot({ store, eventLog: false });
  await assert.rejects(boot([bus, OutboxModule.forRoot(options)], []), /give that module the option logger/);
  await assert.rejects(boot([bus], [Billing]), /Billing.issue would never be called/);
});

test('a stored payload that no longer fits fails without its values, until a schema with a default is deployed', async (t) => {
  const { start, named } = await openDatabase(t);
  const calls: unknown[] = [];
  const errors: string[] = [];
  const relay = { initialBackoffMs: 20, maxBackoffMs: 20, maxAttempts: 100_000 };
  const first = await start([billing(calls)], { relay, onHandlerError: (error) => errors.push(String(error)) });
  await first.enqueue({
    message_type: 'placed',
    aggregate_type: 'order',
    aggregate_key: '1',
    payload: { id: 'secret' },
  });
  await until(() => errors.length > 1 && named('handler.error').length > 0);
  await first.app.close();
  assert.equal(errors[0], 'TrilhaError: the payload of placed does not fit its schema at /total');
  assert.match(named('handler.error')[0], /^Billing.issue threw TrilhaError PAYLOAD_INVALID/);
  const schema = schemaOf(({ id, total = 0 }) => ({ id, total }));
  const Lenient = class Placed extends Message('placed', { ...ofOrder, schema }) {};
  class Billing {
    @Handle(Lenient, 'billing')
    issue({ payload }: InstanceType<typeof Lenient>, _tx: object): void {
      calls.push(payload);
    }
  }
  await waitForOutbox((await start([Billing], { relay })).bus, PATIENCE_MS);
  assert.deepEqual(calls, [{ id: 'secret', total: 0 }]);
});

test("each method has its own time limit, or the relay's", async (t) => {
  const { start, named } = await openDatabase(t);
  const aborted = ({ signal }: Delivery) => new Promise((resolve) => signal.addEventListener('abort', resolve));
  class Slow {
    @Handle(Placed, 'slow', { transaction: false, timeoutMs: 400 })
    longer(_message: Placed, delivery: Delivery): unknown {
      return aborted(delivery);
    }
    @Handle(Paid, 'slow', { transaction: false })
    usual(_message: Paid, delivery: Delivery): unknown {
      return aborted(delivery);
    }
  }
  const { enqueue } = await start([Slow], { relay: { timeoutMs: 200 } });
  await enqueue(new Placed(ORDER));
  await enqueue(new Paid({ id: 2 }));
  await until(() => named('handler.timed_out').length === 2);
  assert.match(named('handler.timed_out').sort().join(), /Slow.longer .* 400 ms.*Slow.usual .* 200 ms/);
});

test('forRootAsync uses an imported bus, and released handlers run beside typed ones', async (t) => {
  const { options, store, logged } = await freshOptions();
  const { boot } = await openDatabase(t, store);
  const calls: unknown[] = [];
  class Old {
    @OnOutboxMessage('mail')
    send(envelope: OutboxEnvelope): void {
      calls.push(Placed.from(envelope).payload.total);
    }
  }
  @Module({ providers: [{ provide: 'schema', useValue: 'shop' }], exports: ['schema'] })
  class Config {}
  const root = OutboxModule.forRootAsync({
    imports: [Config],
    inject: ['schema'],
    useFactory: (schema: string) =>
      Promise.resolve({
        schema,
        client: 'db',
        busDestination: 'bus',
        install: { routes: { 'pl*': 'mail', a: 'bus' } },
      }),
  });
  const { app, bus, deliver } = await boot([root, EventBusModule.forRoot(options)], [billing(calls), Old]);
  assert.equal(new Set(app.get(EventBusService, { each: true })).size, 1);
  await deliver(new Placed(ORDER));
  await deliver({ message_type: 'a', aggregate_type: 'a', aggregate_key: '1', payload: { n: 1 } });
  assert.deepEqual([calls.sort(), await bus.getLastSequence(), logged], [[2, ORDER], 1n, []]);
});

test('a converted handler keeps its inbox, and gets a warning of the pattern that it no longer needs', async (t) => {
  const { store, db, boot, start, named } = await openDatabase(t);
  const calls: string[] = [];
  const handlers = { billing: new Inbox(db, { schema: 'shop', consumer: 'old' }).handler(() => calls.push('old')) };
  const released = OutboxModule.register({
    schema: 'shop',
    origin: 'shop',
    install: { routes: { 'pl*': 'billing' } },
    relay: { handlers },
  });
  const before = await boot([EventBusModule.forRoot({ store, eventLog: false }), released], []);
  const { message_id } = await before.enqueue(new Placed(ORDER));
  await waitForOutbox(before.bus, PATIENCE_MS).then(() => before.app.close());
  class Billing {
    @Handle(Placed, 'billing', { consumer: 'old' })
    issue(_message: Placed, _tx: object): void {
      calls.push('new');
    }
  }
  const { bus, deliver } = await start([Billing], { schema: 'shop' });
  await bus.outboxOperator({ schema: 'shop' }).resend({ message_id, destination: 'billing', reason: 'a test' });
  await deliver(new Placed(ORDER));
  assert.deepEqual(calls, ['old', 'new']);
  assert.match(named('outbox.route_unhandled').join(), /route --remove 'pl\*' billing --schema shop/);
});

test("a test drops the types that its modules do not handle, and the application's next start refuses them again", async (t) => {
  const { start, store, named } = await openDatabase(t);
  const calls: unknown[] = [];
  const partial = await start([billing(calls)], testBusOptions({ store }));
  await partial.deliver(new Paid({ id: 1 }));
  await partial.deliver(new Placed(ORDER));
  assert.deepEqual([calls, named('outbox.unhandled_in_test').length], [[ORDER], 1]);
  await assert.rejects((await start([billing(calls)])).enqueue(new Paid({ id: 1 })), { code: 'NO_ROUTE' });
  assert.deepEqual(named('relay.handler_missing'), []);
});

test('a test that has closed leaves no dropping route to a running application', async (t) => {
  const { start, store } = await openDatabase(t);
  const running = await start([billing([])]);
  const partial = await start([], testBusOptions({ store }));
  await partial.deliver(new Paid({ id: 1 }));
  await partial.app.close();
  await assert.rejects(running.enqueue(new Paid({ id: 1 })), { code: 'NO_ROUTE' });
  await running.deliver(new Placed(ORDER));
});

test("the application's start removes the dropping route of a killed test", async (t) => {
  const { start } = await openDatabase(t);
  const { bus, enqueue } = await start([]);
  await bus.installOutbox({ schema: 'outbox', routes: { paid: 'unhandled-in-test' } });
  await start([billing([])]);
  await assert.rejects(enqueue(new Paid({ id: 1 })), { code: 'NO_ROUTE' });
});

test('a test does not drop a type that install.routes has', async (t) => {
  const { start, store, named } = await openDatabase(t);
  const calls: string[] = [];
  const relay = { handlers: { mail: ({ message_type }: OutboxEnvelope) => void calls.push(message_type) } };
  const { deliver } = await start([], { ...testBusOptions({ store }), relay, install: { routes: { 'pa*': 'mail' } } });
  await deliver(new Paid({ id: 1 }));
  assert.deepEqual([calls, named('outbox.unhandled_in_test')], [['paid'], []]);
});

test('a copied class that keeps its type is refused, and a subclass or a class of the same name is not', async (t) => {
  const { start } = await openDatabase(t);
  const define = () => class Shipped extends Message<Order>('shipped', ofOrder) {};
  class Express extends define() {}
  class Returned extends Message<Order>('shipped', ofOrder) {}
  class Lost extends Message<Order>('shipped', ofOrder) {}
  for (const Class of [Express, define(), Message<Order>('shipped', ofOrder)]) new Class(ORDER);
  assert.throws(() => new Returned(ORDER), /Shipped and Returned both have the type shipped/);
  assert.throws(() => Lost.from({ ...new Express(ORDER) } as unknown as OutboxEnvelope), /Shipped and Lost/);
  class Returns {
    @Handle(Returned, 'returns', { transaction: false })
    refund() {}
  }
  await assert.rejects(start([Returns]), /Shipped and Returned/);
});

test('two names with one consumer stop the start, unless one is marked', async (t) => {
  const { start } = await openDatabase(t);
  const providerOf = (sharedConsumer: boolean) => {
    class Shop {
      @Handle(Placed, 'billing')
      bill(_message: Placed, _tx: object) {}
      @Handle(Placed, 'stock', { consumer: 'billing', sharedConsumer })
      reserve(_message: Placed, _tx: object) {}
    }
    return Shop;
  };
  await assert.rejects(start([providerOf(false)]), /'billing' and 'stock' share the inbox's consumer 'billing'/);
  await start([providerOf(true)]);
});

test('transaction() commits without waiting for a promise that its work returns beside a value', async (t) => {
  const { start, db } = await openDatabase(t);
  const calls: unknown[] = [];
  const { app } = await start([billing(calls)]);
  const [, delivered] = await transaction(db, async (tx) => [
    await app.get(Outbox).enqueue(tx, new Placed(ORDER)),
    until(() => calls.length > 0),
  ]);
  await delivered;
  assert.deepEqual(calls, [ORDER]);
});
