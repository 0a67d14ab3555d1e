// A database for one benchmark, on the server of TRILHA_TEST_POSTGRES_URL.
import { randomBytes } from 'node:crypto';
import { createRequire } from 'node:module';
import { openBus } from '../../bindings/node/dist/src/index.js';

export const { Client } = createRequire(new URL('../../bindings/node/', import.meta.url))('pg');
const keep = (type) => ({ type, 'x-redacao': 'manter' });
const types = [{ tipo: 'bench', versao: '1.0.0', schema: { type: 'object', properties: { at: keep('number'), text: keep('string') } } }];

export const open = (store) => openBus({ store, migrate: true, types, logLevel: 'error' });

export async function withStore(work) {
  const server = process.env.TRILHA_TEST_POSTGRES_URL, name = `bench_${randomBytes(6).toString('hex')}`;
  const admin = new Client(server);
  await admin.connect();
  await admin.query(`CREATE DATABASE ${name}`);
  try {
    return await work(Object.assign(new URL(server), { pathname: name }).href);
  } finally {
    await admin.query(`DROP DATABASE ${name} WITH (FORCE)`).finally(() => admin.end());
  }
}
