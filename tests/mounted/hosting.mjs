// The console among the application's prefixes, parsers and databases.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { psql, until } from '../program/console/site.mjs';
import { Application, Database, HOST, OPERATOR, OUTBOX, SOURCE, bearerShop, listen, shop } from './application.mjs';

export default {
  async every_form_of_the_address_leads_to_the_page_with_its_own_policy() {
    for (const app of [await shop(), await bearerShop()]) {
      for (const end of ['', '/', '/console', '/console/']) {
        const page = await fetch(app.root + end);
        assert.deepEqual([page.status, page.url], [200, `${app.root}/console/`]);
        assert.match(page.headers.get('content-security-policy'), /^default-src 'none'; script-src 'self'[^,]*$/);
        assert.equal((await app.send(null, 'GET', '/console/', { headers: { 'if-none-match': page.headers.get('etag') } })).status, 304);
      }
      assert.doesNotMatch(app.output, /WARN.*route/i);
    }
  },

  async a_body_gets_the_services_answer_whoever_reads_it_first() {
    const [plain, parsed] = [await shop(), await bearerShop()];
    const others = await Promise.all((HOST === 'aspnet' ? [] : ['raw', 'text']).map((parser) => Application.start(parsed.database, { parser })));
    const outcome = async (app, body, headers) => {
      const { status, text } = await app.send(OPERATOR, 'POST', `${OUTBOX}/probe`, { body, headers });
      return `${status} ${JSON.parse(text).code ?? ''}`.trim();
    };
    for (const app of [plain, parsed, ...others]) {
      assert.equal(await outcome(app, '{"destination": "shop"}'.padEnd(65_536)), '200');
      assert.equal(await outcome(app, ''), '400 REQUEST_INVALID');
      assert.equal(await outcome(app, 'destination=shop', { 'content-type': 'application/x-www-form-urlencoded' }), '415 CONTENT_TYPE_UNSUPPORTED');
    }
    for (const body of ['{', '\0', '{"destination": "shop", "destination": "shop"}', Buffer.from('{"destination": "shop", "reason": "ação"}', 'latin1')])
      assert.equal(await outcome(plain, body), '400 REQUEST_INVALID');
  },

  async a_path_is_decoded_once() {
    const app = await shop();
    const names = ['a/b', 'a%2Fb', 'a%41 ç?'];
    for (const name of names) {
      psql(app.database.url, `INSERT INTO outbox_shop.outbox_worker SELECT (jsonb_populate_record(w, '{"worker": "${name}"}')).* FROM outbox_shop.outbox_worker w LIMIT 1`);
      const { text } = await app.send(OPERATOR, 'POST', `${OUTBOX}/workers/${encodeURIComponent(name)}/drain`, { body: { reason: 'test' } });
      psql(app.database.url, `DELETE FROM outbox_shop.outbox_worker WHERE worker = '${name}'`);
      assert.equal(JSON.parse(text).worker, name, text);
    }
  },

  async each_tenants_database_is_a_source_that_the_others_do_not_see() {
    const databases = ['acme', 'globex', 'unlisted'].map((tenant) => new Database('sqlite', tenant));
    const outboxes = databases.map(({ url }, i) => ({ url, tenants: [['acme'], ['globex']][i] }));
    outboxes.push({ url: databases[0].url, tenants: ['initech'] }); // it shares a database
    const app = await Application.start(databases[0], { outboxes }), names = databases.map(({ name }) => `${SOURCE}.${name}`);
    const ids = databases.map((database) => database.enqueue('acme', 'one')), who = 'tim:operator:acme';
    assert.deepEqual((await app.get('/api/v1/me')).sources, names);
    assert.deepEqual((await app.get('/api/v1/me', 'ivo:viewer:initech')).sources, [names[0]]);
    assert.deepEqual((await app.get('/api/v1/outbox/find?text=one')).linhas.map(({ source }) => source), names);
    for (const path of ['me', 'overview', 'outbox/find?text=one', 'outbox/story?aggregate_key=one']) {
      const text = JSON.stringify(await app.get(`/api/v1/${path}`, who));
      assert.deepEqual(names.filter((name) => text.includes(name)), [names[0]], path);
    }
    for (const [i, name] of names.entries()) assert.equal((await app.send(who, 'GET', `/api/v1/outbox/${name}/messages/${ids[i]}`)).status, i === 0 ? 200 : 404);
  },

  ...(HOST === 'aspnet' && {
    async an_applications_own_tests_reach_the_console_with_a_database_in_memory() {
      for (const url of ['memory', 'sqlite::memory:']) {
        const app = await Application.start({ url }, { relay: true, testing: true });
        for (const path of ['me', 'overview']) assert.deepEqual((await app.get(`/api/v1/${path}`)).sources, [], url);
      }
    },
  }),

  async advice_names_the_commands_and_options_of_the_host() {
    const idle = await Application.start(new Database('postgresql')), failing = await bearerShop();
    idle.database.enqueue('acme', 'waiting');
    await failing.fail('initech', 'dead-advised');
    await until(async () => (await idle.get('/api/v1/overview')).findings.some(({ kind }) => kind === 'no_worker'));
    const program = HOST === 'aspnet' ? 'dotnet trilha' : 'npx trilha';
    for (const who of [OPERATOR, 'tim:viewer:initech']) {
      const { findings } = await failing.get('/api/v1/overview', who);
      const { fix, text } = findings.find(({ kind }) => kind === 'lanes_dead');
      assert.match(fix, new RegExp(`^${program} [^#]*--schema outbox_shop[^#]*$`));
      assert.match(text, /\S*(Error|Exception) in .*\/dead-advised \(initech\) failed once/);
      assert.doesNotMatch(text, /TRILHA_STORE|trilha /);
      assert.doesNotMatch(JSON.stringify(findings), /--source|trilha\.yaml/);
    }
    const advice = JSON.stringify((await idle.get('/api/v1/overview')).findings);
    assert.match(advice, new RegExp(`Start the application.*${program} outbox routes `));
    assert.doesNotMatch(advice, /--source|trilha\.yaml|trilha serve/);
    psql(idle.database.url, 'ALTER SCHEMA outbox_shop RENAME TO moved');
    assert.match((await idle.send(OPERATOR, 'GET', `${OUTBOX}/lanes`)).text, HOST === 'aspnet' ? /dotnet ef migrations add/ : /npx trilha outbox install/);
  },

  async a_missing_duty_is_explained() {
    const { database } = await shop();
    const app = await Application.start(database, { outboxes: [{ url: database.loginWith('relay') }] });
    assert.match(JSON.stringify((await app.get('/api/v1/overview')).findings), /duty reader/);
    const refusal = await app.send(OPERATOR, 'POST', `${OUTBOX}/destinations/shop/pause`, { body: { reason: 'test' } });
    assert.match(refusal.text, /STORE_DENIED.*duty.*operator/);
  },

  async a_locked_table_is_explained_before_the_page_gives_up() {
    const app = await Application.start(new Database('postgresql')), PAGE_TIMEOUT_MS = 20_000;
    const holder = spawn('psql', ['-XqAt', app.database.url]);
    holder.stdin.write('BEGIN; LOCK TABLE outbox_shop.outbox_lane; SELECT 1;\n');
    await Promise.all([once(holder.stdout, 'data'), app.get('/api/v1/me')]);
    const began = Date.now(), { findings } = await app.get('/api/v1/overview').finally(() => holder.stdin.end());
    assert.ok(Date.now() - began < PAGE_TIMEOUT_MS, `it took ${Date.now() - began} ms`);
    assert.match(findings[0].text, /lock/);
  },

  async a_hanging_database_is_not_asked_unwatched_and_is_explained_and_delays_no_other_job() {
    let connections = 0, answered = 0;
    const port = await listen(createServer((socket) => {
      connections++;
      socket.on('error', () => {}).resume().unref();
    }));
    const { database } = await shop();
    const slots = 8, hanging = Array.from({ length: slots }, (_, i) => ({ url: `postgresql://shop:secret@127.0.0.1:${port}/hanging${i}` }));
    const app = await Application.start(database, { outboxes: [hanging[0], { url: database.url }, ...hanging.slice(1)] });
    const useOtherJobs = async () => {
      for (const url of [`${app.origin}/app/probe`, `${app.root}/console/`]) assert.equal((await fetch(url)).status, 200, url);
    };
    await useOtherJobs();
    await app.get('/api/v1/me');
    assert.equal(connections, 0);

    const waiting = hanging.map((_, i) => app.send(OPERATOR, 'GET', `${OUTBOX}.hanging${i}/status`).finally(() => answered++));
    await until(() => connections >= slots || answered > 0);
    await useOtherJobs();
    assert.equal(answered, 0);
    for (const { status, text } of await Promise.all(waiting)) assert.match(`${status} ${text}`, /^503 .*_(UNAVAILABLE|TIMEOUT)/);

    const began = Date.now(), { sources, findings } = await app.get('/api/v1/overview');
    console.log(`# the overview took ${Date.now() - began} ms`);
    assert.deepEqual(sources.filter(({ up }) => up).map(({ source }) => source), [`${SOURCE}.${database.name}`]);
    assert.match(findings.find(({ source }) => source === `${SOURCE}.hanging0`).text, /cannot be reached|does not answer/);
    assert.doesNotMatch(JSON.stringify(findings), /secret|127\.0\.0\.1/);
  },
};
