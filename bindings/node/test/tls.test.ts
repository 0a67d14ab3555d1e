// libpq uses the OpenSSL inside Node, not the one that it was built with. This program has a server of its own.
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, type Socket, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, type ClientConfig, Pool } from 'pg';
import { type PgConfig, openBus } from 'trilha';
import { freshBus, freshOptions, freshStore, gate, publish, scratch, sql, until } from './fixture.js';

function certify(folder: string, name: string, names = 'IP:127.0.0.1'): string {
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
      `subjectAltName=${names}`,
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
  trusted = certify(
    (await sql(plain, 'SHOW data_directory'))[0].data_directory as string,
    'server',
    'IP:127.0.0.1,DNS:localhost',
  );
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

function configOf(more: ClientConfig = {}): ClientConfig {
  const { hostname: host, port, username: user, password, pathname } = new URL(plain);
  return { host, port: Number(port), user, password, database: pathname.slice(1), ...more };
}

/** 'tls', 'plain' or 'refused'. */
async function outcomeOfPg(config: ClientConfig): Promise<string> {
  const client = new Client(config);
  try {
    await client.connect();
    return (await client.query('SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()')).rows[0].ssl
      ? 'tls'
      : 'plain';
  } catch {
    return 'refused';
  } finally {
    await client.end();
  }
}

let opened = 0;

async function outcomeOfBus(config: PgConfig): Promise<string> {
  const application_name = `config ${++opened} & more`;
  const store = { ...config, password: config.password, application_name };
  const bus = await openBus({ store, migrate: true }).catch((error: { code: string }) => {
    assert.notEqual(error.code, 'ARGUMENT_INVALID', String(error));
  });
  if (!bus) return 'refused';
  const query = `SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE application_name = '${application_name}'`;
  const rows = await sql(`${plain.split('?')[0]}?sslmode=disable`, query).finally(() => bus.close());
  return rows.map(({ ssl }) => (ssl ? 'tls' : 'plain')).join();
}

test("pg's configuration object connects exactly where pg does, and as safely", async (t) => {
  const [ca, other] = [trusted, certify(scratch, 'stranger')].map((file) => readFileSync(file, 'utf8'));
  const withUrl = (query: string, more: ClientConfig = {}): ClientConfig => ({
    ...more,
    connectionString: `${plain.split('?')[0]}?${query}`,
  });
  const cases: [string, ClientConfig, Record<string, string>?][] = [
    ['plain', configOf({ statement_timeout: 60_000, connectionTimeoutMillis: 60_000, keepAlive: true })],
    ['tls', configOf({ ssl: { ca } })],
    ['tls', new Pool(configOf({ host: 'localhost', ssl: { ca: [other, Buffer.from(ca)] } })).options as ClientConfig],
    [
      'tls',
      configOf({ ssl: { ca: other, rejectUnauthorized: false } }),
      { PGSSLROOTCERT: join(scratch, 'stranger.crt') },
    ],
    ['tls', configOf({ ssl: { ca, servername: 'localhost', minVersion: 'TLSv1.3' } })],
    ['refused', configOf({ ssl: { ca, servername: 'db.invalid' } })],
    ['refused', configOf({ ssl: { ca: other } })],
    ['refused', configOf({ ssl: true }), { PGSSLROOTCERT: trusted }],
    ['refused', configOf({ ssl: { rejectUnauthorized: undefined } })],
    ['refused', configOf(), { PGSSLMODE: 'prefer' }],
    ['plain', configOf({ ssl: false }), { PGSSLMODE: 'require' }],
    ['refused', withUrl('sslmode=require')],
    ['refused', withUrl('sslmode=require', { ssl: { ca } })],
    ['tls', withUrl('sslmode=require&uselibpqcompat=true')],
    ['tls', withUrl('sslmode=no-verify')],
    ['tls', withUrl(`sslrootcert=${trusted}`)],
    ['tls', withUrl('schema=public', { ssl: { ca }, port: 1 })],
  ];
  for (const [i, [expected, config, variables = {}]] of cases.entries())
    await t.test(`case ${i + 1} is ${expected}`, async (each) => {
      Object.assign(process.env, variables);
      each.after(() => Object.keys(variables).forEach((name) => delete process.env[name]));
      assert.deepEqual([await outcomeOfPg(config), await outcomeOfBus(config)], [expected, expected]);
    });
});

test('without a CA, the authorities are those of Node', () => {
  const source = `require('trilha').openBus({ store: JSON.parse(process.argv[1]), migrate: true }).then((bus) => bus.close())`;
  const { status, stderr } = spawnSync(process.execPath, ['-e', source, JSON.stringify(configOf({ ssl: true }))], {
    cwd: __dirname,
    env: { ...process.env, NODE_EXTRA_CA_CERTS: trusted },
  });
  assert.equal(status, 0, String(stderr));
});

test("a client's certificate and key as text, and a password from a function, log in", async (t) => {
  const folder = (await sql(plain, 'SHOW data_directory'))[0].data_directory as string;
  const [hba, certificate] = [join(folder, 'pg_hba.conf'), certify(folder, 'carrier')];
  const password = "p@ss/w%rd 'x'";
  await sql(plain, `CREATE ROLE carrier SUPERUSER LOGIN PASSWORD $$${password}$$`);
  writeFileSync(
    hba,
    `hostssl all carrier 127.0.0.1/32 scram-sha-256 clientcert=verify-full\nhost all carrier 127.0.0.1/32 reject\n${readFileSync(hba, 'utf8')}`,
  );
  await sql(plain, `ALTER SYSTEM SET ssl_ca_file = '${certificate}'`);
  await sql(plain, 'SELECT pg_reload_conf()');
  const key = execFileSync('openssl', ['pkey', '-in', join(folder, 'carrier.key'), '-aes256', '-passout', 'pass:open']);
  const ssl = { ca: readFileSync(trusted), cert: readFileSync(certificate), key, passphrase: 'open' };
  const config = configOf({ user: 'carrier', password, ssl });
  await until(
    async () => (await outcomeOfPg({ ...config, ssl: false })) === 'refused' && (await outcomeOfPg(config)) === 'tls',
  );
  assert.equal(await outcomeOfBus(config), 'tls');
  assert.equal(await outcomeOfBus({ ...config, ssl: { ca: ssl.ca } }), 'refused');
  const bus = await openBus({ store: { ...config, password: () => Promise.resolve(password) }, eventLog: false });
  t.after(() => bus.close());
  await bus.installOutbox({ schema: 'carried', routes: { a: 'b' } });
});

test('a member that cannot be applied is refused by its name', async () => {
  const wrong: [object, RegExp][] = [
    [{ stream: () => undefined }, /store\.stream cannot be applied/],
    [{ username: 'app' }, /store\.username cannot be applied/],
    [{ ssl: { checkServerIdentity: () => undefined } }, /store\.ssl\.checkServerIdentity cannot be applied/],
    [{ ssl: { ciphers: 'HIGH' } }, /store\.ssl\.ciphers/],
    [{ ssl: { ca: trusted } }, /store\.ssl\.ca must be PEM text/],
    [{ ssl: { crl: '-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----' } }, /store\.ssl\.crl cannot be read/],
    [{ ssl: 'require' }, /store\.ssl must be/],
    [{ ssl: true, host: scratch }, /store\.host is a socket/],
    [{ port: 'x' }, /store\.port must be a number/],
    [
      { connectionString: `${plain.split('?')[0]}?sslaccept=accept_invalid_certs` },
      /parameter sslaccept cannot be applied/,
    ],
  ];
  for (const [more, message] of wrong)
    await assert.rejects(openBus({ store: configOf(more) }), { code: 'ARGUMENT_INVALID', message });
  await assert.rejects(openBus({ store: configOf({ password: 'a' }), password: 'b' }), /remove one/);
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

const LINGER = process.env.TRILHA_TEST_LINGER;

test('process.exit() keeps its status when the server answers a login after the exit', { skip: !LINGER }, async (t) => {
  const { hostname, port } = new URL(plain);
  const answers = gate();
  let isSilent = false;
  const held: Socket[] = [];
  const proxy = createServer(async (client) => {
    client.on('error', () => undefined);
    if (isSilent && held.push(client)) await answers.opened;
    client.pipe(connect(Number(port), hostname).on('error', () => client.destroy())).pipe(client);
  }).listen(0, '127.0.0.1');
  t.after(() => proxy.close());
  await once(proxy, 'listening');
  // Without TLS, which would fail first, libpq goes on to hash the password.
  const store = Object.assign(new URL(plain), {
    port: (proxy.address() as AddressInfo).port,
    search: 'sslmode=disable',
  });
  const source = `require('trilha').openBus({ store: process.argv[1] }).then((bus) => {
    process.stdin.once('data', () => {
      for (let i = 0; i < 6; i++) void bus.health();
      process.stdin.once('data', () => process.exit(3));
    });
    console.log('open');
  })`;
  const child = spawn(process.execPath, ['-e', source, store.href], {
    cwd: __dirname,
    env: { ...process.env, LD_PRELOAD: LINGER },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  t.after(() => child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  await once(child.stdout, 'data');
  isSilent = true;
  child.stdin.write('call');
  await until(() => held.length > 0);
  child.stdin.write('exit');
  assert.equal(String(await once(child.stdout, 'data')), 'lingering\n');
  answers.open();
  await until(() => held.some((client) => client.bytesWritten > 0));
  await Promise.race([exited, sleep(500)]); // the time to crash: a parked thread shows nothing
  child.stdin.end();
  assert.deepEqual(await exited, [3, null]);
});
