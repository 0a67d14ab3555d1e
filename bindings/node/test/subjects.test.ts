import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type BusOptions, SubjectIncompleteError, openBus } from 'trilha';
import { EventBusModule } from 'trilha/nestjs';
import { OutboxModule } from 'trilha/outbox/nestjs';
import { enqueue } from './enqueue.js';
import { KEYS, freshBus, freshOptions, nameLedger, onPostgres, scratch } from './fixture.js';
import { PROGRAM } from './program.js';

const sealed = { 'x-redacao': { selar: { titular: '/who' } } };
const schema = { type: 'object', properties: { who: sealed, text: sealed, topic: { 'x-redacao': 'manter' } } };

test('an application reports, exports and erases a person', async (t) => {
  const folder = mkdtempSync(join(scratch, 'subjects-'));
  writeFileSync(join(folder, 'keys'), `one:${Buffer.alloc(32, 7).toString('base64')}\n`, { mode: 0o600 });
  if (onPostgres) nameLedger(t);
  const { bus, logged } = await freshBus(t, {
    keys: undefined,
    keyring: `file:${join(folder, 'keys')}`,
    types: [{ tipo: 'a', versao: '1.0.0', schema }],
  });
  const payload = { who: 4711, text: 'a secret', topic: 'road' };
  await bus.publicar({ tipo: 'a', origem: 'D-1', tenant_id: 'acme', payload });
  const person = { subject: 4711, tenantId: 'acme', reason: 'request 7' };

  const report = await bus.reportSubject(person);
  assert.deepEqual(
    report.records.map((record) => [record.kind, record.state, record.event?.sequence_number, record.event?.payload]),
    [['event', 'sealed', 1n, { topic: 'road' }]],
  );
  assert.deepEqual((await bus.exportSubject(person)).records[0].event?.payload, payload);
  await assert.rejects(bus.exportSubject({ ...person, reason: '' }), { code: 'REASON_MISSING' });
  await assert.rejects(bus.reportSubject({ ...person, subject: 'nobody' }), { code: 'SUBJECT_NOT_FOUND' });
  await assert.rejects(bus.eraseSubject({ ...person, dryRun: 'yes' as never }), /dryRun must be a boolean/);
  await assert.rejects(bus.eraseSubject({ ...person, dry_run: true } as never), /dry_run/);
  const preview = await bus.eraseSubject({ ...person, dryRun: true });
  assert.deepEqual(preview.records, [{ kind: 'event', state: 'sealed', tipo: 'a', tenant_id: 'acme', count: 1 }]);

  const sources = [{ name: 'billing', store: `sqlite:${join(folder, 'missing.db')}` }];
  await assert.rejects(bus.eraseSubject({ ...person, sources }), (error) => {
    assert.ok(error instanceof SubjectIncompleteError);
    const unreached = error.result.records.filter((record) => record.state === 'unreached');
    assert.deepEqual([error.code, unreached.map((record) => record.source)], ['SUBJECT_INCOMPLETE', ['billing']]);
    return true;
  });
  assert.equal((await bus.eraseSubject(person)).titular_id, await bus.subjectId('4711', 'acme'));
  assert.deepEqual(
    (await bus.exportSubject(person)).records.map((record) => record.state),
    ['erased', 'tombstone'],
  );
  assert.doesNotMatch(JSON.stringify(logged), /a secret/);
});

test('events of an outbox that no longer exists fail a request until their origin is retired', async (t) => {
  const keyFile = join(mkdtempSync(join(scratch, 'subjects-')), 'keys');
  writeFileSync(keyFile, `${KEYS}\n`, { mode: 0o600 });
  const types = [{ tipo: 'a', versao: '1.0.0', schema }];
  nameLedger(t);
  const { bus } = await freshBus(t, { keys: undefined, keyring: `file:${keyFile}`, types });
  const aggregate = { tenant_id: 'acme', aggregate_type: 'order', aggregate_key: '1', aggregate_sequence: 1 };
  await bus.publicar({ tipo: 'a', origem: 'shop', ...aggregate, payload: { who: 4711 } });
  const person = { subject: 4711, tenantId: 'acme' };

  await assert.rejects(bus.reportSubject({ ...person, retiredOrigins: ['billing'] }), { code: 'SUBJECT_INCOMPLETE' });
  assert.equal((await bus.reportSubject({ ...person, retiredOrigins: ['billing', 'shop'] })).records.length, 1);
});

test('an erasure that the database lost delays no publish', async (t) => {
  const folder = mkdtempSync(join(scratch, 'subjects-'));
  writeFileSync(join(folder, 'keys'), `one:${Buffer.alloc(32, 7).toString('base64')}\n`, { mode: 0o600 });
  const open = async (file: string) => {
    const { bus } = await freshBus(t, {
      store: `sqlite:${join(folder, file)}`,
      migrate: true,
      keys: undefined,
      keyring: `file:${join(folder, 'keys')}`,
      types: [{ tipo: 'a', versao: '1.0.0', schema }],
    });
    return bus;
  };
  const event = (who: string) => ({ tipo: 'a', origem: 'D-1', payload: { who, text: 'a secret' } });
  const first = await open('app.db');
  await first.publicar(event('ana'));
  await first.close(0);
  copyFileSync(join(folder, 'app.db'), join(folder, 'restored.db'));
  await (await open('app.db')).eraseSubject({ subject: 'ana', reason: 'request 8' });

  const bus = await open('restored.db');
  await Promise.all(['ana', 'bia', 'cid', 'dan'].map((who) => bus.publicar(event(who))));
  assert.deepEqual(
    (await bus.reportSubject({ subject: 'ana' })).records.map((record) => record.state),
    ['erased', 'sealed'],
  );
});

for (const given of onPostgres ? [] : (['log', 'keyring', 'keys', 'a log elsewhere', 'nothing'] as const)) {
  test(`after a restore, a relay with ${given} sends no erased value`, async (t) => {
    const folder = mkdtempSync(join(scratch, 'ledger-'));
    const [keyFile, copy] = [join(folder, 'keys'), join(folder, 'copy.db')];
    writeFileSync(keyFile, `${KEYS}\n`, { mode: 0o600 });
    const keyring = `file:${keyFile}`;
    const personal = { type: 'object', properties: { n: { 'x-redacao': { selar: { titular: '/n' } } } } };
    const { bus, store } = await freshBus(t, {
      keys: undefined,
      keyring,
      types: [{ tipo: 'a', versao: '1.0.0', schema: personal }],
    });
    const url = given === 'a log elsewhere' ? `sqlite:${join(folder, 'shop.db')}` : store;
    await bus.installOutbox({ url, schema: 'shop', routes: { a: 'mail' } });
    for (const n of [4711, 4712]) await enqueue(url, 'k', 'a', n);
    // A sanitized program has its own runtime, and refuses the one that Node preloads.
    const run = (...words: string[]) =>
      execFileSync(PROGRAM, words, { stdio: 'pipe', env: { ...process.env, LD_PRELOAD: '' } });
    run('backup', copy, '--store', url);
    // The backup then looks like its original, as a copied file does. Only a relay with the ledger can see through that.
    if (given !== 'nothing')
      run('restore', 'acknowledge', '--reason', 'test', '--accept-ledger-loss', '--store', `sqlite:${copy}`);
    await bus.eraseSubject({
      subject: 4711,
      tenantId: 'default',
      reason: 'request 7',
      sources: [{ name: 'shop', store: url, schema: 'shop' }],
    });

    if (given === 'keys') nameLedger(t, `${keyFile}.erasures`);
    const options = {
      log: { keyring },
      keyring: { keyring },
      keys: { keys: KEYS },
      'a log elsewhere': { keyring, store },
      nothing: {},
    }[given];
    const restored = await openBus({
      store: `sqlite:${copy}`,
      ...options,
      eventLog: given === 'log',
      logger: ({ name }) => t.diagnostic(name),
    });
    t.after(() => restored.close());
    const sent: unknown[] = [];
    const relay = () =>
      restored.startRelay({
        url: `sqlite:${copy}`,
        schema: 'shop',
        once: true,
        handlers: { mail: ({ payload }) => sent.push(payload.n) },
      }).done;
    // Only an erasure that the log has is certain to be this installation's.
    if (given !== 'a log elsewhere') {
      await assert.rejects(relay(), { code: 'ERASURE_NOT_APPLIED' });
      assert.deepEqual(sent, []);
      if (given === 'nothing') return;
      run('subject', 'reapply', '--keyring', keyring, '--store', `sqlite:${copy}`);
    }
    await relay();
    assert.deepEqual(sent, [undefined, 4712]);
  });
}

for (const eventLog of onPostgres ? [true, false] : []) {
  test(`an application ${eventLog ? 'with' : 'without'} a log starts only with the ledger of its database`, async (t) => {
    const types = [{ tipo: 'a', versao: '1.0.0', schema }];
    const { options, store } = await freshOptions({ types });
    const ledgers = mkdtempSync(join(scratch, 'ledgers-'));
    const start = async (bus: BusOptions) => {
      const outbox = OutboxModule.register({
        schema: 'shop',
        origin: 'shop',
        install: { routes: { a: 'mail' } },
        relay: { handlers: { mail: () => undefined } },
      });
      @Module({ imports: [EventBusModule.forRoot(bus), outbox] })
      class AppModule {}
      await (await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false })).close();
    };
    await assert.rejects(start(options), { code: 'ERASURE_LEDGER_MISSING' });
    nameLedger(t, join(ledgers, 'other'));
    await start({ ...options, store: (await freshOptions()).store });
    nameLedger(t, join(ledgers, 'own'));
    await start(options);

    const later = eventLog ? { store, keys: KEYS } : { store, keys: KEYS, eventLog };
    await start(later);
    nameLedger(t, join(ledgers, 'other'));
    await assert.rejects(start(later), { code: 'ERASURE_LEDGER_FOREIGN' });
    delete process.env.TRILHA_ERASURE_LEDGER;
    await assert.rejects(start(later), { code: 'ERASURE_LEDGER_MISSING', message: /TRILHA_ERASURE_LEDGER/ });
  });
}
