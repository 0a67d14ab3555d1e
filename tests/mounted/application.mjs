// Starts the applications under test, and makes their databases. Both applications take these settings as JSON:
//
//   url         the database, whose outbox is outbox_shop
//   relay       deliver. The handler fails until the file fixed-KEY exists, and for good if KEY begins with "dead".
//               A KEY that begins with "range" meets a second bug
//   removed     a later build, which has another handler and none for orders
//   defaults    keep the relay's default backoff
//   down        the URL of a closed port, which the handler calls for a KEY that begins with "call"
//   billing     a second module issues an invoice for each order, whose shipment fails until the file shippable exists. The value is the path of pg
//   bearer      take only tokens, and guard every route; otherwise redirect to /app/login for a cookie
//   log         use the event log's tables
//   unprefixed  serve the console at /trilha, and not at /app/trilha
//   parser      json, raw or text: something reads bodies before the console does
//   outboxes    [{ url, tenants }], for a database for each tenant
//   without     leave out the "policy", "access" or NestJS's "guards"
//   testing     .NET calls AddTrilhaTesting(). The url "memory" then means the InMemory provider
//
// /app/session?who=NAME:ROLE:TENANT logs in. The policy refuses the role guest, and the access function only the role clerk.
// /app/probe runs other jobs of the library. CORS allows every origin, and the application's CSP forbids everything.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { CORRELATION, TIMEOUT_MS, psql, until } from '../program/console/site.mjs';

export const [HOST, PROGRAM, ...COMMAND] = process.argv.slice(2);
/** .NET names a source after its module, and Node after its schema. */
export const SOURCE = HOST === 'aspnet' ? 'shop' : 'outbox_shop';
export const OUTBOX = `/api/v1/outbox/${SOURCE}`;
export const OPERATOR = 'ana:operator:*';
/** What to undo at the end, last first. */
export const cleanups = [];
const SERVER = process.env.TRILHA_TEST_POSTGRES_URL;

export class Database {
  constructor(store, label = 'shop') {
    this.name = `${label}_${randomBytes(6).toString('hex')}`;
    this.postgres = store === 'postgresql';
    this.url = this.postgres ? Object.assign(new URL(SERVER), { pathname: this.name }).href : `sqlite:${process.cwd()}/${this.name}.db`;
    if (this.postgres) {
      psql(SERVER, `CREATE DATABASE ${this.name}`);
      cleanups.push(() => psql(SERVER, `SET client_min_messages = warning; DROP DATABASE ${this.name} WITH (FORCE); DROP ROLE IF EXISTS ${this.name}`));
    }
    this.outbox('install');
    this.outbox('route shop.order.placed shop');
  }

  run(words) {
    return execFileSync(PROGRAM, [...words.split(' '), '--store', this.url], { encoding: 'utf8', stdio: 'pipe' });
  }

  outbox(words) {
    return this.run(`outbox ${words} --schema outbox_shop`);
  }

  /** Returns the URL of a new login that has only this duty. */
  loginWith(duty) {
    psql(this.url, `CREATE ROLE ${this.name} LOGIN PASSWORD 'secret'`);
    this.outbox(`grant ${this.name} --duty ${duty}`);
    return Object.assign(new URL(this.url), { username: this.name, password: 'secret' }).href;
  }

  enqueue(tenant, key, more = {}) {
    const values = `'${tenant}', 'order', '${key}', 'shop.order.placed', '1.0.0', '${JSON.stringify({ key, ...more })}', 'shop', '${CORRELATION}'`;
    if (this.postgres) return psql(this.url, `SELECT message_id FROM outbox_shop.outbox_enqueue(${values}::uuid)`).trim();
    const input = `INSERT INTO outbox_shop_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
      VALUES (${values}); SELECT message_id FROM outbox_shop_outbox_message ORDER BY rowid DESC LIMIT 1`;
    return execFileSync('sqlite3', ['-bail', '-cmd', '.timeout 60000', `${this.name}.db`], { input, encoding: 'utf8' }).trim();
  }
}

export class Application {
  output = '';
  #logins = new Map();

  /** Rejects with the output of an application that does not start. */
  static async start(database, settings = {}) {
    const app = Object.assign(new Application(), { database, settings });
    const child = spawn(COMMAND[0], [...COMMAND.slice(1), JSON.stringify({ host: HOST, url: database.url, ...settings })]);
    let ended = false;
    const closed = once(child, 'close').then(() => (ended = true));
    cleanups.push(() => child.kill('SIGKILL') && closed);
    app.stop = () => child.kill() && closed;
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (app.output += chunk));
    await until(() => ended || (app.origin = /listening on: (\S+)\n/.exec(app.output)?.[1]));
    if (ended) throw new Error(app.output);
    app.root = `${app.origin}${settings.unprefixed ? '' : '/app'}/trilha`;
    return app;
  }

  /** Returns the headers of this user. */
  async logIn(who) {
    if (!this.#logins.has(who)) {
      const answer = await fetch(`${this.origin}/app/session?who=${who}`);
      this.#logins.set(who, this.settings.bearer ? { authorization: `Bearer ${(await answer.json()).accessToken}` } : { cookie: answer.headers.get('set-cookie').split(';')[0] });
    }
    return this.#logins.get(who);
  }

  /** Sends what the page would. A header that is null is left out. With `unfinished`, the body never ends. */
  async send(who, method, path, { body, headers = {}, unfinished = false } = {}) {
    const all = { 'sec-fetch-site': 'same-origin', ...(method === 'POST' && { 'content-type': 'application/json' }), ...(who && (await this.logIn(who))), ...headers };
    const outgoing = request(this.root + path, {
      method, headers: Object.fromEntries(Object.entries(all).filter(([, value]) => value !== null)), signal: AbortSignal.timeout(TIMEOUT_MS) });
    outgoing[unfinished ? 'write' : 'end'](body?.constructor === Object ? JSON.stringify(body) : body);
    const [response] = await once(outgoing, 'response');
    const answer = { status: response.statusCode, headers: response.headers, text: await text(response) };
    if (unfinished) outgoing.on('error', () => {}).destroy();
    return answer;
  }

  async get(path, who = OPERATOR) {
    const answer = await this.send(who, 'GET', path);
    assert.equal(answer.status, 200, `${path}: ${answer.text}`);
    return JSON.parse(answer.text);
  }

  async statusOf(id) {
    return (await this.get(`${OUTBOX}/messages/${id}`)).deliveries[0].status;
  }

  /** Enqueues a message, and returns its id once its handler has failed. */
  async fail(tenant, key, more) {
    const id = this.database.enqueue(tenant, key, more);
    await until(async () => (await this.statusOf(id)) === (key.startsWith('dead') ? 'DeadLettered' : 'Failed'));
    return id;
  }
}

/** Returns the port of a server of the test's own, which ends with the test. */
export async function listen(server) {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  cleanups.push(() => server.close());
  return server.address().port;
}

/** Makes something at its first use, for all cases. */
export function shared(make) {
  let made;
  return () => (made ??= make());
}

/** With cookies, a prefix and a relay, on PostgreSQL without an event log. */
export const shop = shared(() => Application.start(new Database('postgresql'), { relay: true }));
/** With tokens and without the prefix, on SQLite. */
export const bearerShop = shared(() => Application.start(new Database('sqlite'), { relay: true, bearer: true, unprefixed: true, parser: 'json' }));
/** With the event log's tables. */
export const shopWithLog = shared(() => {
  const database = new Database('postgresql');
  database.run('init');
  return Application.start(database, { relay: true, log: true });
});
