// libpq uses the OpenSSL inside Node, not the one that it was built with. This program has a server of its own.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, chownSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { openBus } from 'trilha';
import { freshBus, freshOptions, freshStore, publish, scratch, sql, until } from './fixture.js';

function certify(folder: string, name: string): string {
  const [key, certificate] = ['key', 'crt'].map((extension) => join(folder, `${name}.${extension}`));
  execFileSync(
    'openssl',
    [
      'req',
      '-x509',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
      '-nodes',
      '-days',
      '2',
      '-subj',
      `/CN=${name}`,
      '-addext',
      'subjectAltName=IP:127.0.0.1',
      '-keyout',
      key,
      '-out',
      certificate,
    ],
    { stdio: 'ignore' },
  );
  const { uid, gid } = statSync(folder);
  for (const file of [key, certificate]) chownSync(file, uid, gid);
  chmodSync(key, 0o600);
  return certificate;
}

let plain: string, trusted: string;

before(async () => {
  plain = await freshStore();
  trusted = certify((await sql(plain, 'SHOW data_directory'))[0].data_directory as string, 'server');
  await sql(plain, 'ALTER SYSTEM SET ssl = on');
  await sql(plain, 'SELECT pg_reload_conf()');
  await until(async () => (await sql(plain, 'SHOW ssl'))[0].ssl === 'on');
});

test('verify-full accepts the right certificate and refuses another', async (t) => {
  const trusting = (sslrootcert: string) =>
    Object.assign(new URL(plain), { search: String(new URLSearchParams({ sslmode: 'verify-full', sslrootcert })) })
      .href;

  const { bus } = await freshBus(t, { store: trusting(trusted) });
  await publish(bus, 'a', 1);
  assert.deepEqual((await bus.replayDeSequence(0))[0].payload, { n: 1 });
  assert.ok((await sql(plain, 'SELECT 1 FROM pg_stat_ssl WHERE ssl')).length > 0);
  await assert.rejects(openBus({ store: trusting(certify(scratch, 'other')) }), /certificate verify failed/);
});

test('process.exit() keeps its status while threads open TLS connections', async () => {
  const { options } = await freshOptions({ store: Object.assign(new URL(plain), { search: 'sslmode=require' }).href });
  const source = `require('trilha').openBus(JSON.parse(process.argv[1])).then(async (bus) => {
    const publish = () => bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 1 } });
    await publish();
    for (let i = 0; i < 8; i++) (async () => { for (;;) await Promise.all([bus.obterMaiorSequence(), publish()]); })();
    setTimeout(() => process.exit(3), process.argv[2]);
  })`;
  for (let delay = 0; delay < 12; delay++) {
    const { status, signal } = spawnSync(process.execPath, ['-e', source, JSON.stringify(options), String(delay)], {
      cwd: __dirname,
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    assert.deepEqual([status, signal], [3, null]);
  }
});
