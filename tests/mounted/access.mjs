// Each access rule on every route. The routes come from the library's tables, so a new one is tested too.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { CORRELATION, psql, until } from '../program/console/site.mjs';
import { Application, HOST, OPERATOR, OUTBOX, SOURCE, bearerShop, shared, shop, shopWithLog } from './application.mjs';

const TABLES = ['routes/table.c', 'jobs/console_host.c'].map((name) => readFileSync(new URL(`../../src/api/${name}`, import.meta.url), 'utf8')).join('');
const MACROS = { '': '', OUTBOX, MESSAGE: `${OUTBOX}/messages/ID` };
const ROUTES = [...TABLES.matchAll(/\{(\w*) ?(?:"([^"]*)")?, "([A-Z]+)", TRILHA_ROUTE/g)].map(([, macro, rest = '', method]) => [method, MACROS[macro] + rest]);
assert.ok(ROUTES.length >= 64, `only ${ROUTES.length} routes were found`);

const reason = 'ticket 12', destination = 'shop';
/** Valid bodies, by the end of the path, so that only the rule under test can refuse a request. */
const BODIES = [
  [/ID\/retry$|probe$/, { destination, reason }],
  [/ID\/discard$/, { destination, reason, override: true }],
  [/ID\/correct$/, { payload: '{"key": "corrected"}', reason }],
  [/ID\/receipts$/, { destination, fact: 'Unknown' }],
  [/shop\/(retry|discard)$/, { destination, reason, before: '2999-01-01T00:00:00Z', tenant: 'globex', dry_run: false }],
  [/resend$/, { reason, since: '1h', tenant: 'globex', dry_run: false }],
  [/tenants\/\w+$/, { tenant: 'globex', reason }],
  [/./, { reason }],
];
const QUERIES = { story: `?id=${CORRELATION}`, find: '?text=dead-secret', lane: '?tenant=globex&aggregate_type=order&aggregate_key=dead-secret' };

/** Requests to every route, about a dead message of the tenant globex. */
const requestsAbout = (id) => ROUTES.map(([method, pattern]) => ({
  method,
  path: pattern.replace('ID', id).replace('*', destination) + (QUERIES[pattern.split('/').at(-1)] ?? ''),
  body: method === 'POST' ? BODIES.find(([end]) => end.test(pattern))[1] : undefined,
}));

const scene = shared(async () => {
  const app = await shopWithLog();
  const [id, own] = [await app.fail('globex', 'dead-secret'), await app.fail('acme', 'dead-own')];
  psql(app.database.url, `SELECT outbox_shop.inbox_accept('globex', 'stock', '${id}', repeat(digit, 64)) FROM unnest('{a,b}'::text[]) digit;
    SELECT outbox_shop.outbox_enqueue_delayed('globex', 'order', 'dead-secret', 'shop.order.placed', '1.0.0', '{}', 'shop', '${CORRELATION}', '2100-01-01T00:00:00Z', 'later')`);
  return { app, id, own };
});

/** Runs `check` for every route, and then verifies that nobody has acted. */
async function onEveryRoute(check) {
  const { app, id } = await scene();
  for (const route of requestsAbout(id)) {
    await check(route, async (who, statuses, { query = '', ...options } = {}) => {
      const answer = await app.send(who, route.method, route.path + query, { body: route.body, ...options });
      assert.ok(statuses.includes(answer.status), `${who}: ${route.method} ${route.path}${query}: ${answer.status} ${answer.text}`);
      return answer;
    });
  }
  assert.deepEqual([await app.statusOf(id), (await app.get(`${OUTBOX}/operations`)).linhas], ['DeadLettered', []]);
}

const isOfOutbox = (path) => path.startsWith('/api/v1/outbox/');

export default {
  async it_does_not_start_without_a_policy_or_an_access_function() {
    const { database } = await bearerShop();
    await assert.rejects(Application.start(database, { without: 'policy' }), /needs an authorization policy|needs a guard/);
    await assert.rejects(Application.start(database, { without: 'access' }), /Parameter 'access'|needs the option access/);
    // Its global guard could be a rate limiter.
    if (HOST !== 'aspnet') await assert.rejects(Application.start(database, { bearer: true, without: 'guards' }), /needs a guard that authenticates/);
  },

  every_route_needs_the_policy_a_role_and_a_tenant: () => onEveryRoute(async (_, expect) => {
    await expect(null, [302]);
    await expect('gil:guest:*', [HOST === 'aspnet' ? 302 : 403]);
    await expect('caio:clerk:*', [403]);
    await expect('ana:operator', [403]);
  }),

  async every_route_of_a_bearer_host_needs_the_token_and_no_file_does() {
    const app = await bearerShop();
    for (const { method, path, body } of requestsAbout(CORRELATION)) assert.equal((await app.send(null, method, path, { body })).status, 401, path);
    for (const path of ['/console/', '/console/core/api.js']) assert.equal((await app.send(null, 'GET', path)).status, 200, path);
    assert.equal((await app.send(null, 'GET', '/console/..%2Fapi/v1/me')).status, 404);
  },

  a_viewer_reads_and_acts_on_no_route: () => onEveryRoute(async ({ method, path }, expect) => {
    const reads = method === 'GET' || path === '/api/v1/events/search';
    const { status } = reads && (await expect(OPERATOR, isOfOutbox(path) ? [200] : [200, 400, 404, 422]));
    await expect('vera:viewer:*', [reads ? status : 403]);
  }),

  async a_tenant_sees_and_changes_nothing_of_another_on_any_route() {
    const { app, id, own } = await scene(), who = 'tim:operator:acme', secrets = new RegExp(`globex|dead-secret|${id}`);
    await onEveryRoute(async ({ method, path }, expect) => {
      const mayAnswer = method === 'GET' && (isOfOutbox(path) || /\/(me|overview|event-types|error-codes)$/.test(path));
      const statuses = path.includes(id) ? [404] : mayAnswer ? [200, 403, 404] : [403];
      assert.doesNotMatch((await expect(who, statuses)).text, secrets, path);
      if (method === 'GET' && !path.includes('?')) await expect(who, [400, 403, 404], { query: '?tenant=globex' });
    });
    for (const list of ['lanes', 'messages', 'tenants', 'inbox', 'inbox/conflicts', 'delayed']) assert.match(JSON.stringify(await app.get(`${OUTBOX}/${list}`)), secrets, list);
    assert.deepEqual((await app.get(`${OUTBOX}/lanes`, who)).linhas.map((lane) => lane.message_id), [own]);
    assert.equal((await app.get('/api/v1/overview', who)).findings.find(({ kind }) => kind === 'lanes_dead').count, 1);
  },

  every_route_refuses_a_foreign_origin_before_the_body_ends: () => onEveryRoute(async ({ method }, expect) => {
    const { app } = await scene(), unfinished = method === 'POST';
    const foreign = [['cross-site', 'https://other.example'], ['same-site', null], [null, `${app.origin}.other.example`], [null, 'null']];
    if (method === 'POST') foreign.push([null, null], ['none', null]);
    for (const [site, origin] of foreign) await expect(OPERATOR, [403], { headers: { 'sec-fetch-site': site, origin }, unfinished });
  }),

  every_route_refuses_an_oversized_body_before_it_ends: () => onEveryRoute(async ({ method }, expect) => {
    await expect(OPERATOR, [413], { body: '{', headers: { 'content-length': 65_537 }, unfinished: true });
    if (method === 'POST') await expect(OPERATOR, [413], { body: ' '.repeat(65_537), unfinished: true });
  }),

  async an_operator_of_all_tenants_gets_through_with_the_same_requests() {
    const { app, id } = await scene(), headers = { 'sec-fetch-site': null, origin: app.origin };
    for (const { method, path, body } of requestsAbout(id).filter((route) => route.method === 'POST' && isOfOutbox(route.path))) {
      const { status, text } = await app.send(OPERATOR, method, path, { body, headers });
      // Earlier requests change the message's state, and no worker has this name.
      assert.ok([200, 409, 422].includes(status) || (status === 404 && /drain$|cancel$/.test(path)), `${path}: ${status} ${text}`);
    }
    assert.deepEqual([...new Set((await app.get(`${OUTBOX}/operations`)).linhas.map(({ user }) => user))], ['ana']);
  },

  async a_view_of_all_tenants_goes_to_the_audit_trail_or_else_to_the_log() {
    const lists = ['lanes', 'messages', 'tenants', 'inbox', 'inbox/conflicts', 'delayed'];
    const [plain, audited] = [await shop(), await shopWithLog()];
    for (const app of [plain, audited]) for (const who of ['tim:viewer:acme', 'lia:viewer:*']) for (const list of lists) await app.get(`${OUTBOX}/${list}`, who);
    await until(() => plain.output.match(new RegExp(`lia"? at 127.0.0.1 viewed all tenants of ${SOURCE} `, 'g'))?.length === lists.length);
    assert.doesNotMatch(plain.output, /tim"? at /);
    assert.equal(psql(audited.database.url, "SELECT user_name, count(*) FROM core.audit_log WHERE user_name IN ('lia', 'tim') GROUP BY 1"), `lia|${lists.length}\n`);
  },
};
