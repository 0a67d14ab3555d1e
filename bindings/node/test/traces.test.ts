// The spans that an application's OpenTelemetry SDK gets.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, test } from 'node:test';
import { SpanKind, SpanStatusCode, context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import {
  InMemorySpanExporter,
  type ReadableSpan,
  SimpleSpanProcessor,
  type SpanProcessor,
  TracerProvider,
} from '@opentelemetry/sdk-trace';
import { Handle, Message, transaction } from 'trilha/outbox/nestjs';
import { advanceOutboxTime, waitForOutbox } from 'trilha/testing';
import { PATIENCE_MS, freshBus, gate, publish, settled, until } from './fixture.js';
import { openDatabase } from './root-application.js';

class Placed extends Message<{ id: string }>('placed', { aggregate: 'order', key: 'id' }) {}

const exporter = new InMemorySpanExporter();
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());

function register(processor: SpanProcessor = new SimpleSpanProcessor({ exporter })): void {
  trace.disable();
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }));
}
beforeEach(() => register());
afterEach(() => exporter.reset());

const spans = (name: string): ReadableSpan[] => exporter.getFinishedSpans().filter((span) => span.name === name);
const idOf = (span: ReadableSpan): string => span.spanContext().spanId;
const parentOf = (span: ReadableSpan): string | undefined => span.parentSpanContext?.spanId;
const outcomeOf = ({ status, attributes }: ReadableSpan) => [status, attributes['error.type']];
const failed = (type: string) => [{ code: SpanStatusCode.ERROR }, type];
const SUCCEEDED = [{ code: SpanStatusCode.UNSET }, undefined];

function inSpan<T>(name: string, work: () => Promise<T>): Promise<T> {
  return trace.getTracer('app').startActiveSpan(name, (span) => work().finally(() => span.end()));
}

function mailer(send: (message: Placed) => unknown, timeoutMs?: number) {
  class Mail {
    @Handle(Placed, 'mail', { transaction: false, timeoutMs })
    send(message: Placed): unknown {
      return send(message);
    }
  }
  return Mail;
}

function assertNoErrorText(): void {
  const all = exporter.getFinishedSpans().map(({ attributes, events, status }) => ({ attributes, events, status }));
  assert.doesNotMatch(JSON.stringify(all), /secret/);
}

test("an enqueue and each attempt are spans of the request's trace, and a failure has its class only", async (t) => {
  const { start } = await openDatabase(t);
  let calls = 0;
  const Mail = mailer(() => inSpan('smtp', async () => (calls++ ? 0 : Promise.reject(new RangeError('secret')))));
  const { bus, enqueue } = await start([Mail], { relay: { initialBackoffMs: 1, maxBackoffMs: 1 } });
  const { message_id } = await inSpan('request', () => enqueue(new Placed({ id: 'secret' })));
  await waitForOutbox(bus, PATIENCE_MS);

  const [[request], [sent], attempts] = ['request', 'enqueue placed', 'process placed'].map(spans);
  assert.deepEqual([sent.kind, parentOf(sent), outcomeOf(sent)], [SpanKind.PRODUCER, idOf(request), SUCCEEDED]);
  assert.deepEqual(sent.attributes, {
    'messaging.system': 'trilha',
    'messaging.operation.type': 'send',
    'messaging.operation.name': 'enqueue',
    'messaging.message.id': message_id,
  });
  assert.deepEqual(attempts.map(outcomeOf), [failed('RangeError'), SUCCEEDED]);
  assert.deepEqual(attempts.map(parentOf), [idOf(sent), idOf(sent)]);
  assert.deepEqual(spans('smtp').map(parentOf), attempts.map(idOf));
  assert.deepEqual([attempts[1].kind, attempts[1].instrumentationScope.name], [SpanKind.CONSUMER, 'Trilha']);
  assert.deepEqual(attempts[1].attributes, {
    'messaging.system': 'trilha',
    'messaging.operation.type': 'process',
    'messaging.operation.name': 'process',
    'messaging.destination.name': 'mail',
    'messaging.message.id': message_id,
  });
  assert.equal(new Set(exporter.getFinishedSpans().map((span) => span.spanContext().traceId)).size, 1);
  assertNoErrorText();
});

test('a refused enqueue is a failed span, and one that is not awaited still fails its transaction', async (t) => {
  const { start, db } = await openDatabase(t);
  const { outbox } = await start([mailer(() => undefined)]);
  const unrouted = { ...new Placed({ id: '1' }), message_type: 'lost' };
  await assert.rejects(transaction(db, () => void outbox.enqueue(unrouted)));
  assert.deepEqual(spans('enqueue lost').map(outcomeOf), [failed('NO_ROUTE')]);
});

test('a delayed message starts its own trace, with a link to its enqueue', async (t) => {
  const { start, db } = await openDatabase(t);
  const { bus, outbox, enqueue } = await start([mailer(() => undefined)]);
  await transaction(db, () => outbox.enqueueDelayed(new Placed({ id: '1' }), { delayMs: 3_600_000 }));
  await advanceOutboxTime(bus, 3_600_000, PATIENCE_MS);
  await enqueue(new Placed({ id: '1' }, { occurred_at: new Date(Date.now() + 100) }));
  await waitForOutbox(bus, PATIENCE_MS);
  const [sent, [delayed, prompt]] = ['enqueue placed', 'process placed'].map(spans);
  assert.deepEqual([parentOf(delayed), delayed.links.map((link) => link.context.spanId)], [undefined, [idOf(sent[0])]]);
  assert.notEqual(delayed.spanContext().traceId, sent[0].spanContext().traceId);
  assert.equal(parentOf(prompt), idOf(sent[1]));
});

test('the span of a handler that hangs ends as a failure', async (t) => {
  const { start } = await openDatabase(t);
  const { opened, open } = gate();
  t.after(open);
  const { bus, enqueue } = await start([mailer(() => opened, 20)]);
  await enqueue(new Placed({ id: '1' }));
  await until(() => spans('process placed').length > 0);
  assert.deepEqual(outcomeOf(spans('process placed')[0]), failed('HANDLER_TIMED_OUT'));
  open();
  await bus.close();
});

test('the event bus has the spans event.publish and event.process', async (t) => {
  const { bus } = await freshBus(t);
  bus.inscrever('a', 'D-2', () => inSpan('work', () => Promise.reject(new TypeError('secret'))));
  await bus.consume({ colonia: 'D-3', tipos: ['a'], handler: () => undefined });
  const event = await inSpan('request', () => publish(bus, 'a', 1));
  await assert.rejects(bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 'secret' } }));
  await settled(bus);

  const [published, refused] = spans('event.publish');
  assert.deepEqual([published.kind, parentOf(published)], [SpanKind.PRODUCER, idOf(spans('request')[0])]);
  assert.equal(published.attributes['messaging.message.id'], event.event_id);
  assert.deepEqual([published, refused].map(outcomeOf), [SUCCEEDED, failed('PAYLOAD_INVALID')]);
  const [subscriber, consumer] = ['D-2', 'D-3'].map((name) =>
    spans('event.process').find((span) => span.attributes['messaging.consumer.group.name'] === name)!,
  );
  assert.deepEqual([subscriber, consumer].map(outcomeOf), [failed('TypeError'), SUCCEEDED]);
  assert.deepEqual([subscriber, consumer].map(parentOf), [idOf(published), idOf(published)]);
  assert.equal(parentOf(spans('work')[0]), idOf(subscriber));
  assert.deepEqual(consumer.attributes, {
    'messaging.system': 'trilha',
    'messaging.operation.type': 'process',
    'messaging.operation.name': 'process',
    'messaging.destination.name': 'a',
    'messaging.consumer.group.name': 'D-3',
    'messaging.message.id': event.event_id,
    'messaging.message.conversation_id': event.correlacao_id,
    'trilha.attempt': 1,
  });
  assertNoErrorText();
});

test('the span of a batch has a link to each publish', async (t) => {
  const { bus } = await freshBus(t);
  for (const n of [1, 2]) await publish(bus, 'a', n);
  await bus.consume({ colonia: 'D-3', tipos: ['a'], from: 'start', batchHandler: () => undefined });
  await settled(bus);
  const [batch] = spans('event.process');
  assert.deepEqual([parentOf(batch), batch.attributes['messaging.batch.message_count']], [undefined, 2]);
  assert.deepEqual(
    batch.links.map((link) => link.context.spanId),
    spans('event.publish').map(idOf),
  );
});

test('the library exports its own spans only if the application has no tracer, and its metrics always', async (t) => {
  const paths = new Set<string | undefined>();
  const collector = createServer((request, response) => {
    paths.add(request.url);
    request.resume().on('end', () => response.end('{}'));
  }).listen(0, '127.0.0.1');
  await once(collector, 'listening');
  process.env.OTEL_EXPORTER_OTLP_ENDPOINT = `http://127.0.0.1:${(collector.address() as AddressInfo).port}`;
  t.after(() => {
    delete process.env.OTEL_EXPORTER_OTLP_ENDPOINT;
    collector.close();
  });
  for (const expected of [['/v1/metrics'], ['/v1/metrics', '/v1/traces']]) {
    const { bus } = await freshBus(t);
    await publish(bus, 'a', 1);
    await bus.close();
    assert.deepEqual([...paths].sort(), expected);
    trace.disable();
  }
  assert.equal(spans('event.publish').length, 1);
});

test('a tracer that throws fails no publish and no delivery', async (t) => {
  const done = () => Promise.resolve();
  const { bus } = await freshBus(t);
  const seen: unknown[] = [];
  bus.inscrever('a', 'D-2', ({ payload }) => seen.push(payload.n));
  for (const [n, hook] of ['onStart', 'onEnd'].entries()) {
    register({ onStart: done, onEnd: done, forceFlush: done, shutdown: done, [hook]: () => assert.fail(hook) });
    await publish(bus, 'a', n);
    await settled(bus);
  }
  assert.deepEqual(seen, [0, 1]);
});

test('without a tracer, a message has no trace and its handler no span', async (t) => {
  trace.disable();
  const { start } = await openDatabase(t);
  const seen: unknown[] = [];
  const { bus, enqueue } = await start([mailer(({ traceparent }) => seen.push(traceparent, trace.getActiveSpan()))]);
  await enqueue(new Placed({ id: '1' }));
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(seen, [undefined, undefined]);
});
