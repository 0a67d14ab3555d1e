// EventBusService's contract, through the NestJS module.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { Module, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  type BusOptions,
  EventBusModule,
  EventBusService,
  type EventoConsultado,
  type TrilhaError,
} from 'trilha/nestjs';
import { CapturaModule, CapturaService, PriorizacaoModule, PriorizacaoService, offsets } from './colonies.js';
import { EXAMPLE_TYPES, TYPES, freshOptions, publish, range, settled } from './fixture.js';

async function start(t: TestContext, overrides?: BusOptions, colonies: Type[] = []) {
  const { options, store, logged } = await freshOptions(overrides);
  @Module({ imports: [EventBusModule.forRoot(options), ...colonies] })
  class AppModule {}
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  t.after(() => app.close());
  return { app, bus: app.get(EventBusService), store, logged };
}

const numbers = (events: EventoConsultado[]) => events.map((event) => event.payload.n);

test('T1 T2 T12 T13 T17: a publish is stored with its defaults, delivered and found', async (t) => {
  const { bus } = await start(t);
  assert.deepEqual([await bus.obterMaiorSequence(), await bus.obterUltimoEventId()], [0n, null]);
  const seen: EventoConsultado[] = [];
  bus.inscrever('a', 'D-2', async (event) => seen.push(event));
  bus.inscrever('b', 'D-2', async (event) => seen.push(event));
  const event = await bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 1, secret: "d'água 🐜" } });
  await settled(bus);
  assert.match(event.event_id, /^[0-9a-f]{8}-[0-9a-f]{4}-4/);
  assert.deepEqual(event, {
    sequence_number: 1n,
    event_id: event.event_id,
    tipo: 'a',
    versao_schema: '1.0.0',
    timestamp: event.timestamp,
    origem: 'D-1',
    correlacao_id: event.event_id,
    payload: { n: 1, secret: "d'água 🐜" },
    criado_em: event.criado_em,
    payload_estado: 'completo',
  });
  assert.ok(Math.abs(Date.parse(event.timestamp) - Date.parse(event.criado_em)) < 600_000);
  assert.deepEqual(seen, [event]);
  const stored = { ...event, payload: { n: 1 }, payload_estado: 'redigido' };
  assert.deepEqual(await bus.consultarEventos(), { linhas: [stored], total: 1, limite: 100, deslocamento: 0 });
  assert.deepEqual(await bus.obterEstatisticasDLQ(), { pendentes_por_colonia: {}, total_pendentes: 0 });
  assert.deepEqual([await bus.obterMaiorSequence(), await bus.obterUltimoEventId()], [1n, event.event_id]);
});

test('T3 T4 T5 T14 T15 T16: queries and replays', async (t) => {
  const { bus } = await start(t);
  const events = await Promise.all(range(510).map((n) => publish(bus, n % 100 === 0 ? 'b' : 'a', n)));
  await t.test('T3: a query filters by type and pages', async () => {
    const page = await bus.consultarEventos({ tipo: 'b', limite: 2, deslocamento: 1 });
    assert.deepEqual(
      { ...page, linhas: numbers(page.linhas) },
      { linhas: [100, 200], total: 6, limite: 2, deslocamento: 1 },
    );
    assert.deepEqual(
      numbers(
        (await bus.consultarEventos({ sequence_inicio: 3n, sequence_fim: 4, timestamp_inicio: new Date(0) })).linhas,
      ),
      [2, 3],
    );
  });
  await t.test('T4: a replay returns what follows a sequence number, in order', async () => {
    assert.deepEqual(numbers(await bus.replayDeSequence(5)), range(510).slice(5));
  });
  await t.test('T5: an event is found by its id, or is null', async () => {
    assert.equal((await bus.obterEventoPorId(events[7].event_id))?.sequence_number, 8n);
    assert.equal(await bus.obterEventoPorId(randomUUID()), null);
  });
  await t.test('T14: a page has at most 500 events', async () => {
    const { linhas, total, limite } = await bus.consultarEventos({ limite: 10_000 });
    assert.deepEqual([linhas.length, total, limite], [500, 510, 500]);
  });
  await t.test('T15: a replay without new events is empty', async () => {
    assert.deepEqual(await bus.replayDeSequence(await bus.obterMaiorSequence()), []);
  });
  await t.test('T16: a replay filters by type', async () => {
    assert.deepEqual(numbers(await bus.replayDeSequence(1n, ['b'])), [100, 200, 300, 400, 500]);
  });
});

test('T6 T7 T8: a refused publish has the exact message and stores nothing', async (t) => {
  const { bus } = await start(t);
  await assert.rejects(publish(bus, 'unknown', 1), {
    name: 'TrilhaError',
    message: 'Tipo de evento não registrado no Registry',
  });
  for (const payload of [null, undefined, 'text', [1], 7]) {
    await assert.rejects(bus.publicar({ tipo: 'a', origem: 'D-1', payload: payload as never }), {
      code: 'PAYLOAD_NOT_OBJECT',
      message: 'Payload deve ser um objeto não nulo',
    });
  }
  await assert.rejects(bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 'one' } }), (error: TrilhaError) => {
    assert.equal(error.message, 'Payload inválido para a@1.0.0');
    assert.deepEqual(
      error.payloadErrors?.map(({ instancePath, keyword }) => [instancePath, keyword]),
      [['/n', 'type']],
    );
    return true;
  });
  assert.equal((await bus.consultarEventos()).total, 0);
});

test('T9 T19: a repeated event_id returns the stored event and delivers nothing', async (t) => {
  const { bus, logged } = await start(t);
  let calls = 0;
  bus.inscrever('a', 'D-2', () => calls++);
  const dto = { tipo: 'a', origem: 'D-1', event_id: randomUUID(), payload: { n: 1, secret: 'x' } };
  const [first, concurrent] = await Promise.all([bus.publicar(dto), bus.publicar(dto)]);
  const later = await bus.publicar(dto);
  await settled(bus);
  assert.deepEqual([concurrent.sequence_number, later.sequence_number], [first.sequence_number, first.sequence_number]);
  assert.deepEqual([calls, later.payload, (await bus.consultarEventos()).total], [1, { n: 1 }, 1]);
  assert.ok(
    logged.some(
      ({ level, message }) => level === 'warn' && message === 'Evento duplicado detectado, idempotência aplicada',
    ),
  );
});

test('T10 T11 T18: a failure is a dead letter with the JavaScript stack, and reprocessing resolves it', async (t) => {
  const { bus, logged } = await start(t);
  let broken = true,
    others = 0;
  bus.inscrever('a', 'D-5', async function ranquear(event) {
    await null;
    if (broken) throw new Error(`no ranking for ${event.payload.secret}`, { cause: new RangeError('table is empty') });
  });
  bus.inscrever('a', 'D-6', () => others++);
  const event = await bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 1, secret: 'Maria da Silva' } });
  await settled(bus);
  const [letter, ...rest] = await bus.obterPendentesDLQ('D-5');
  assert.deepEqual([others, rest], [1, []]);
  assert.deepEqual(
    [letter.event_id, letter.sequence_number, letter.colonia, letter.handler_nome, letter.status, letter.tentativas],
    [event.event_id, 1n, 'D-5', 'ranquear', 'pendente', 1],
  );
  assert.match(letter.mensagem_erro, /^no ranking for /);
  assert.match(
    letter.pilha_erro as string,
    /at ranquear .*contract\.test\.js[^]*Caused by: RangeError: table is empty/,
  );
  assert.doesNotMatch(letter.mensagem_erro + letter.pilha_erro + JSON.stringify(logged), /Maria/);
  assert.ok(logged.some(({ level, message }) => level === 'error' && message === 'Falha em manipulador de evento'));
  assert.deepEqual(await bus.obterEstatisticasDLQ(), { pendentes_por_colonia: { 'D-5': 1 }, total_pendentes: 1 });

  assert.deepEqual(await bus.reprocessarPendentesDLQ('D-5'), { reprocessados: 0, falhas: 1 });
  broken = false;
  assert.deepEqual(await bus.reprocessarPendentesDLQ('D-5'), { reprocessados: 1 });
  assert.deepEqual(
    (await bus.listDeadLetters()).map(({ status }) => status),
    ['resolved'],
  );
  assert.equal(others, 1);
});

test('T20: replaying the type that failed recovers its event and leaves the other offset alone', async (t) => {
  const { bus } = await start(t);
  const cursors = { a: 0n, b: 0n };
  let broken = true,
    callsOfB = 0;
  bus.inscrever('a', 'D-4', (event) => {
    if (broken) throw new Error('not yet');
    cursors.a = event.sequence_number;
  });
  bus.inscrever('b', 'D-4', (event) => {
    callsOfB++;
    cursors.b = event.sequence_number;
  });
  await Promise.all([publish(bus, 'a', 1), publish(bus, 'b', 2)]);
  await settled(bus);
  assert.deepEqual(cursors, { a: 0n, b: 2n });
  assert.equal((await bus.obterPendentesDLQ('D-4'))[0].handler_nome, 'anônimo');
  broken = false;
  for (const event of await bus.replayDeSequence(cursors.a, ['a'])) await bus.reentregarParaColonia('a', 'D-4', event);
  assert.deepEqual([cursors, callsOfB, await bus.obterPendentesDLQ('D-4')], [{ a: 1n, b: 2n }, 1, []]);
});

test('a colony publishes a redacted event, and another replays what it missed before it subscribes', async (t) => {
  const types = [EXAMPLE_TYPES, ...TYPES];
  const categorize = (bus: EventBusService, demanda_id: string) =>
    bus.publicar({
      tipo: 'demanda.categorizada',
      origem: 'D-3',
      payload: {
        demanda_id,
        categoria_id: '1.1',
        nivel_precedencia: 1,
        score_horizontal: 95,
        confianca_categorizacao: 0.88,
        metodo: 'automatico',
      },
    });
  const first = await start(t, { types }, [CapturaModule, PriorizacaoModule]);
  const { demanda_id } = await first.app
    .get(CapturaService)
    .receberDemanda({ texto: 'Falta água', lat: -23.5505, lng: -46.6333, cidadaoId: 'u1' });
  const { texto_bruto, ...kept } = ((await first.bus.obterEventoPorId(demanda_id)) as EventoConsultado).payload;
  assert.match(texto_bruto as string, /^h1:k1:/);
  assert.deepEqual(kept, { demanda_id, localizacao_bruta: { lat: -23.55, lng: -46.63 }, canal: 'app' });
  await categorize(first.bus, demanda_id);
  await first.app.close();
  assert.equal(offsets.get('demanda.categorizada'), 2n);

  const without = await start(t, { types, store: first.store });
  await categorize(without.bus, demanda_id);
  await publish(without.bus, 'parametros.atualizados', 1);

  const again = await start(t, { types, store: first.store }, [PriorizacaoModule]);
  await categorize(again.bus, demanda_id);
  await settled(again.bus);
  assert.deepEqual(
    again.app.get(PriorizacaoService).seen.map((event) => [event.sequence_number, event.payload_estado]),
    [
      [3n, 'redigido'],
      [4n, 'redigido'],
      [5n, 'completo'],
    ],
  );
});
