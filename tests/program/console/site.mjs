// A running `trilha serve` with a real OpenID provider, and the browser that the tests and the benchmark share.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

export const TIMEOUT_MS = Number(process.env.TRILHA_TIMEOUT_MS ?? 120_000); // liveness only
export const CORRELATION = 'a8767a61-82e6-4978-b826-563ee88b6727';

export function findBrowser() {
  const { chromium } = createRequire(new URL('../../../tools/node/', import.meta.url))('playwright-core');
  const executablePath = process.env.CHROMIUM ?? process.env.PATH.split(':').map((folder) => join(folder, 'chromium')).find(existsSync);
  if (!executablePath) throw new Error('chromium is not on PATH: run "make deps", or set CHROMIUM');
  return { chromium, executablePath, args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync'] };
}

export function launchBrowser() {
  const { chromium, ...options } = findBrowser();
  return chromium.launch(options);
}

export async function until(ask) {
  for (const end = Date.now() + TIMEOUT_MS; !(await ask()); await sleep(50)) if (Date.now() > end) throw new Error(`never came true: ${ask}`);
}

export const psql = (url, text) => execFileSync('psql', ['-XqAt', '-v', 'ON_ERROR_STOP=1', url], { input: text, encoding: 'utf8', env: { ...process.env, PGCLIENTENCODING: 'UTF8' } });

async function firstLine(child, pattern) {
  for await (const line of createInterface({ input: child.stdout })) if (pattern.test(line)) return line.match(pattern)[1];
  throw new Error(`${child.spawnargs.join(' ')} ended early`);
}

const quoted = (text) => `'${text.replaceAll("'", "''")}'`;

/** The destination `erp` refuses a payload that has "refused", and the colony `ledger` fails on it, until a file `fixed` exists. Both print the file `error`.
 * While a file `down` exists, every call fails as a transient error. */
export class Site {
  constructor(program, postgresUrl) {
    this.program = program;
    this.folder = mkdtempSync(join(tmpdir(), 'trilha-console-'));
    this.postgres = Boolean(postgresUrl);
    this.url = postgresUrl ?? `sqlite:${this.folder}/app.db`;
    this.options = { cwd: this.folder, env: { PATH: process.env.PATH, HOME: this.folder, LC_ALL: 'C.UTF-8', TRILHA_STORE: this.url } };
    this.children = [];
    this.prefix = this.moreSources = '';
    this.consumer = '{colony: ledger, types: [invoice.issued], from: start, each: true, command: [sh, handle, ledger.got]}';
    this.destination = "{name: erp, types: ['invoice.*'], exec: {command: [sh, handle, erp.got]}}";
  }

  write(name, text) {
    writeFileSync(join(this.folder, name), text);
  }

  read(name) {
    return existsSync(join(this.folder, name)) ? readFileSync(join(this.folder, name), 'utf8') : '';
  }

  run(words, input) {
    return execFileSync(this.program, words, { ...this.options, input, encoding: 'utf8', stdio: 'pipe' });
  }

  sql(postgres, sqlite) {
    return this.postgres ? psql(this.url, postgres) : execFileSync('sqlite3', ['-bail', '-cmd', '.timeout 60000', `${this.folder}/app.db`], { input: sqlite, encoding: 'utf8' });
  }

  enqueue(tenant, key, payload, type = 'invoice.issued') {
    const values = [tenant, 'invoice', key, type, '1.0.0', payload, 'billing', CORRELATION].map(quoted).join();
    return this.sql(`SELECT message_id FROM billing.outbox_enqueue(${values}::uuid)`, `INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key,
      message_type, version, payload, origin, correlation_id) VALUES (${values}); SELECT message_id FROM billing_outbox_message ORDER BY rowid DESC LIMIT 1`).trim();
  }

  /** A delayed message that is due in 2100. */
  delay(tenant, key) {
    const values = [tenant, 'invoice', key, 'invoice.issued', '1.0.0', '{}', 'billing', CORRELATION, '2100-01-01T00:00:00Z', key].map(quoted).join();
    this.sql(`SELECT billing.outbox_enqueue_delayed(${values})`, `INSERT INTO billing_outbox_enqueue_delayed (tenant_id, aggregate_type, aggregate_key,
      message_type, version, payload, origin, correlation_id, due_at, delay_key) VALUES (${values})`);
  }

  accept(tenant, consumer, id, digest) {
    const values = [tenant, consumer, id, digest].map(quoted).join();
    this.sql(`SELECT billing.inbox_accept(${values})`, `BEGIN IMMEDIATE; INSERT INTO billing_inbox_accept VALUES (${values}); DELETE FROM billing_inbox_answer; COMMIT`);
  }

  /** Adds `lanes` dead lanes to the destination `crm`, which has no worker, and `rows` rows to every other list. */
  addRows(lanes, rows) {
    const numbers = (last) => `(WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${last}) SELECT i FROM n) n`;
    const uuid = `'00000000-0000-7000-8000-000000000' || (100 + i)`, id = this.postgres ? `(${uuid})::uuid` : uuid;
    const message = `'bulk', 'order', '' || CASE WHEN i > ${lanes} THEN 1 ELSE i END, 'order.placed', '1.0.0', '{}', 'shop', '${CORRELATION}'`;
    const accepted = (digit) => `'bulk', 'stock', ${id}, '${digit.repeat(64)}'`;
    const log = `INSERT INTO core.event_log (event_id, tipo, origem, correlacao_id, payload) SELECT ${id}, 'order.placed', 'shop', ${id}, '{}' FROM ${numbers(rows)};
      INSERT INTO core.dead_letter_queue (event_id, sequence_number, colonia, handler_nome, mensagem_erro)
        SELECT event_id, sequence_number, 'stock', 'handler', 'no such item' FROM core.event_log WHERE origem = 'shop';
      INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name) SELECT 'order', 'order-' || i, 'Updated', 'shop.order.changed', 'ana' FROM ${numbers(rows)};`;
    this.run('outbox route order.* crm'.split(' '));
    this.sql(`${log} SELECT count(*) FROM ${numbers(lanes + rows)}, billing.outbox_enqueue(${message}::uuid);
      ${['a', 'b'].map((digit) => `SELECT billing.inbox_accept(${accepted(digit)}) FROM ${numbers(rows)};`).join('')}`,
    `BEGIN IMMEDIATE; ${log.replaceAll('core.', 'core_')} INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin,
      correlation_id) SELECT ${message} FROM ${numbers(lanes + rows)};
      ${['a', 'b'].map((digit) => `INSERT INTO billing_inbox_accept SELECT ${accepted(digit)} FROM ${numbers(rows)}; DELETE FROM billing_inbox_answer;`).join('')} COMMIT`);
    this.blockLanes();
  }

  blockLanes() {
    const update = (table, failed) => `UPDATE ${table} SET state = 'X', attempts = 1, error_code = 'REFUSED', error_text = 'no such customer', ${failed} WHERE tenant_id = 'bulk'`;
    this.sql(update('billing.outbox_lane', "failed_at = now() - interval '1 hour'"), update('billing_outbox_lane', "failed_us = (unixepoch() - 3600) * 1000000"));
  }

  /** Runs `trilha console` on the same store, with a file that has no sources. Returns its link. */
  async startLocalConsole() {
    this.write('local.yaml', `store: '${this.url}'`);
    const child = spawn(this.program, ['console', '--config', 'local.yaml'], { ...this.options, stdio: ['ignore', 'pipe', 'ignore'] });
    this.children.push(child);
    const link = await firstLine(child, /^(http:\S+)$/);
    this.localOrigin = new URL(link).origin;
    return link;
  }

  publish(payload, ...words) {
    return JSON.parse(this.run(['publish', '--json', '--type', 'invoice.issued', '--origin', 'billing', ...words], payload)).event_id;
  }

  configure(more = '') {
    this.write('trilha.yaml', `
serve:
  api: {port: 0, allow: [127.0.0.1], requests_per_minute: 100000, burst: 10000}
  status: {port: 0}
  access: {keys: [dev.pem.pub], role_claim: roles, role: operator, viewer_role: viewer, tenant_claim: tenant}
sources: [{name: billing, store: '${this.url}', schema: billing, scan_ms: 100}${this.moreSources}]
destinations: [${this.destination}]
consumers: [${this.consumer}]
${more}`);
  }

  async start(description) {
    this.write('handle', 'body=$(cat)\ntest -e down && exit 75\ncase $body in *refused*) test -e fixed || { cat error >&2; exit 65; } ;; esac\nprintf "%s\\n" "$body" >> "$1"\n');
    this.write('error', 'customer 4711 has no tax id');
    this.write('type.json', JSON.stringify({ tipo: 'invoice.issued', versao: '1.0.0', descricao: description, status: 'ativo', schema: { type: 'object', properties: {
      n: { type: 'number', 'x-redacao': 'manter' }, note: { type: 'string', 'x-redacao': 'manter' }, customer: { type: 'string', 'x-redacao': 'remover' } } } }));
    for (const words of ['init', 'outbox install --schema billing', 'outbox route invoice.* erp --schema billing', 'registry apply type.json', 'token issue dev.pem']) this.run(words.split(' '));
    this.configure();
    this.server = spawn(this.program, ['serve'], { ...this.options, stdio: ['ignore', 'pipe', openSync(join(this.folder, 'serve.log'), 'a')] });
    this.children.push(this.server);
    this.origin = `http://127.0.0.1:${await firstLine(this.server, /port (\d+)/)}`;
    const provider = spawn(process.execPath, [fileURLToPath(new URL('provider.mjs', import.meta.url)), this.origin + this.prefix], { stdio: ['pipe', 'pipe', 'ignore'] });
    this.children.push(provider);
    this.issuer = await firstLine(provider, /^(http:\S+)$/);
    this.configure(`console: {url: '${this.origin}${this.prefix}', oidc: {issuer: '${this.issuer}', client_id: public, user_claim: email}}`);
    this.server.kill('SIGHUP');
    await until(() => /serve\.reload(ed|_failed)/.test(this.read('serve.log')));
    if (this.read('serve.log').includes('serve.reload_failed')) throw new Error(this.read('serve.log'));
  }

  async stop() {
    await Promise.all(this.children.filter((child) => child.exitCode === null && child.signalCode === null).map((child) => child.kill() && once(child, 'exit')));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** What axe-core finds on the page. */
export async function violations(page) {
  if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(readFileSync(new URL('../../../tools/node/node_modules/axe-core/axe.min.js', import.meta.url), 'utf8'));
  const found = await page.evaluate(() => globalThis.axe.run({ resultTypes: ['violations'], preload: false }).then((result) => result.violations));
  return found.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
}

/** Opens a screen and waits until it has all its data. */
export async function show(page, route) {
  await page.evaluate((hash) => new Promise((resolve) => {
    const main = () => document.querySelector('main[aria-busy=false]');
    const check = () => main()?.dataset.route === location.hash && (observer.disconnect(), resolve());
    const observer = new MutationObserver(check);
    observer.observe(document.body, { subtree: true, attributes: true, childList: true });
    location.hash = hash;
    check();
  }), `#/${route}`);
}
