import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SearchOptions } from 'trilha';
import { freshBus, publish, range } from './fixture.js';

const KEEP = { 'x-redacao': 'manter' };
const properties = {
  v: KEEP,
  'a=b': KEEP,
  cliente: { type: 'object', properties: { cidade: KEEP, cpf: { 'x-redacao': 'hash' } } },
};

test('searchEvents matches typed values, nested and hashed fields, and pages', async (t) => {
  const { bus, logged } = await freshBus(t, {
    types: [{ tipo: 'a', versao: '1.0.0', schema: { type: 'object', properties } }],
  });
  for (const payload of [
    { v: 42 },
    { v: '42', 'a=b': true },
    { v: null, cliente: { cidade: 'Recife', cpf: '52998224725' } },
  ]) {
    await bus.publicar({ tipo: 'a', origem: 'D-1', payload });
  }
  const find = async (options: SearchOptions) =>
    (await bus.searchEvents(options)).linhas.map((event) => event.sequence_number);
  assert.deepEqual(await find({ where: { v: 42 } }), [1n, 2n]);
  assert.deepEqual(await find({ where: { v: '42' } }), [2n]);
  assert.deepEqual(await find({ where: { v: 42n, 'a=b': true } }), [2n]);
  assert.deepEqual(await find({ where: { v: null, 'cliente.cidade': 'Recife' } }), [3n]);

  const { proximo } = await bus.searchEvents({ where: { v: 42 }, newestFirst: true, limite: 1 });
  assert.equal(proximo, 2n);
  assert.deepEqual(await find({ where: { v: 42 }, newestFirst: true, apos: proximo }), [1n]);

  const where = { 'cliente.cpf': '52998224725' };
  await assert.rejects(find({ where }), { code: 'SEARCH_FORBIDDEN' });
  assert.deepEqual(await find({ where, allowHashed: true, user: 'ana' }), [3n]);
  assert.doesNotMatch(JSON.stringify(logged), /52998224725/);
  await assert.rejects(find({ where: {} }), { code: 'FILTER_INVALID' });
  await assert.rejects(find({ where: { v: NaN } }), /where\.v must be/);
});

test('replay() returns every event, and replayDeSequence() stops at 100,000 with a warning', async (t) => {
  const { bus, logged } = await freshBus(t);
  for (let i = 0; i < 100; i++) await Promise.all(range(1001).map((n) => publish(bus, 'a', n)));
  const warnings = () => logged.filter(({ name }) => name === 'replay.ceiling').map(({ fields }) => fields.cursor);
  assert.deepEqual([(await bus.replay(0)).length, warnings()], [100_100, []]);
  assert.deepEqual([(await bus.replayDeSequence(0)).length, warnings()], [100_000, ['100000']]);
});
