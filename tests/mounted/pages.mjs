// The mounted console in headless Chromium. With TRILHA_SCREENSHOTS=FOLDER it saves what it sees.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { fileURLToPath } from 'node:url';
import { CORRELATION, TIMEOUT_MS, launchBrowser, psql, show, until, violations } from '../program/console/site.mjs';
import { Application, Database, HOST, OPERATOR, OUTBOX, PROGRAM, SOURCE, bearerShop, cleanups, listen, shared, shop, shopWithLog } from './application.mjs';

const browser = shared(async () => {
  const launched = await launchBrowser();
  cleanups.push(() => launched.close());
  return launched;
});
const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const link = (scope, name) => scope.getByRole('link', { name, exact: true });
const see = (scope, text) => scope.getByText(text).first().waitFor();
const save = (page, name) => process.env.TRILHA_SCREENSHOTS && page.screenshot({ path: `${process.env.TRILHA_SCREENSHOTS}/${HOST}-${name}.png` });

async function setCookie(page, app, who) {
  const [name, value] = (await app.logIn(who)).cookie.split('=');
  await page.context().addCookies([{ name, value, url: app.origin }]);
}

/** Opens `url` with the cookie of `who`, if one is given. A script's error fails the case. */
async function inPage(app, who, use, url = app.root) {
  const page = await (await browser()).newPage({ locale: 'en', viewport: { width: 1366, height: 768 } }), errors = [];
  page.on('pageerror', (error) => errors.push(error)).setDefaultTimeout(TIMEOUT_MS);
  try {
    if (who) await setCookie(page, app, who);
    await page.goto(url);
    await use(page);
    assert.deepEqual(errors, []);
  } catch (error) {
    await save(page, 'failure');
    throw error;
  } finally {
    await page.close();
  }
}

/** The first two clicks from the overview. They lead to the dialog of Retry. */
async function beginRetry(page, key, choice = 'Retry') {
  await link(page, 'Show messages').waitFor();
  await save(page, `${key}-1-overview`);
  await link(page, 'Show messages').click();
  const row = page.getByRole('row').filter({ hasText: `order / ${key}` });
  assert.match(await row.innerText(), /shop\.order\.placed/);
  assert.doesNotMatch(await page.content(), /no tax id/);
  await save(page, `${key}-2-messages`);
  await button(row, choice).click();
  if (choice === 'Show error') await see(page.locator('dialog'), 'the customer has no tax id');
  await page.getByLabel('Reason').fill('tax id added');
  await save(page, `${key}-3-retry`);
  writeFileSync(`fixed-${key}`, '');
}

const confirm = (page) => button(page.locator('dialog'), 'Retry').click();

async function finishRetry(page, app, key, id, alsoAudited = []) {
  assert.ok(!existsSync(`billed-${key}`));
  await confirm(page);
  await see(page, 'Queued for delivery');
  await until(async () => (await app.statusOf(id)) === 'Dispatched');
  assert.ok(existsSync(`billed-${key}`));
  assert.deepEqual((await app.get(`${OUTBOX}/messages/${id}/operations`)).linhas.map((row) => `${row.user}: ${row.reason}`).sort(), [...alsoAudited, 'ana: tax id added']);
}

async function repair(app, who, key, url) {
  const id = await app.fail('acme', key);
  await inPage(app, who, async (page) => {
    await beginRetry(page, key, 'Show error');
    await finishRetry(page, app, key, id, ['ana: read the error in the console']);
  }, url);
}

const keys = (prefix, count) => Array.from({ length: count }, (_, i) => `${prefix}-${i}`);
const records = (database, words) => database.outbox(`${words} --json`).split('\n').filter(Boolean).map((line) => JSON.parse(line));

/** Starts an application with default settings, which gets only these messages. `findings` asks the program. */
async function failUntilBreakerOpens(store, failing, settings = {}) {
  const database = new Database(store), ids = failing.map((key) => database.enqueue('acme', key));
  const app = await Application.start(database, { relay: true, defaults: true, ...settings });
  await until(() => records(database, 'breakers')[0].state === 'open' && records(database, 'lanes').every((lane) => lane.failed_at));
  async function findings() {
    const { stdout } = spawnSync(PROGRAM, ['doctor', '--json', '--store', database.url], { encoding: 'utf8' });
    return stdout.split('\n').filter(Boolean).map((line) => JSON.parse(line)).filter(({ check, kind }) => check === 'lanes' && kind);
  }
  return { app, ids, findings };
}

async function retryTwoBugs(store) {
  const taxes = keys(`tax-${store}`, 8), ranges = keys(`range-${store}`, 6), SECOND = /RangeError|ArithmeticException/;
  const { app, ids, findings } = await failUntilBreakerOpens(store, [...taxes, ...ranges]), { database } = app;
  const firstFailure = async (id) => (await app.get(`${OUTBOX}/messages/${id}/attempts`)).linhas[0].at;
  await until(() => records(database, 'breakers')[0].failures > 2 * ids.length);
  const found = await findings();
  assert.deepEqual(found.map(({ kind, count, headline }) => [kind, count, SECOND.test(headline)]), [['lanes_failing', 8, false], ['lanes_failing', 6, true]]);
  const firsts = await Promise.all(ids.slice(taxes.length).map(firstFailure));
  assert.ok(Date.parse(found[1].since) <= Math.min(...firsts.map(Date.parse)), `${found[1].since} ${firsts}`);
  assert.ok(found[0].fix.includes('trilha retry') && found[0].fix.endsWith(`--cause ${found[0].cause_id}`), found[0].fix);
  assert.match(database.run(`retry --schema outbox_shop -d shop --cause ${found[0].cause_id} --reason count`), /\b8\b/);
  await inPage(app, OPERATOR, async (page) => {
    const issues = page.locator('li.issue', { has: button(page, 'Retry all') });
    await issues.nth(1).waitFor();
    assert.equal(await page.locator('li.issue', { hasText: 'works again' }).count(), 0);
    await save(page, `bugs-${store}-overview`);
    assert.deepEqual(await violations(page), []);
    await link(issues.filter({ hasText: SECOND }), 'Show messages').click();
    await page.getByRole('row').filter({ hasText: 'order / range' }).nth(5).waitFor();
    await show(page, 'lanes');
    const causes = page.getByRole('row').filter({ has: button(page, 'Retry all') });
    assert.equal(await causes.count(), 2);
    await save(page, `bugs-${store}-lanes`);
    assert.deepEqual(await violations(page), []);
    await button(causes.filter({ hasText: SECOND }), 'Retry all').click();
    await see(page, 'Retry 6 messages');
    await page.getByLabel('Reason').fill('amounts fixed');
    await confirm(page);
    const [, retried, passed = 0] = /Retried: (\d)\.(?: Already under way or finished: (\d))?/.exec(await page.getByText('Retried: ').innerText());
    assert.equal(Number(retried) + Number(passed), 6);
    const audited = await Promise.all(ids.map(async (id) => (await app.get(`${OUTBOX}/messages/${id}/operations`)).linhas.length));
    assert.deepEqual([audited.slice(0, taxes.length).includes(1), audited.filter(Boolean).length], [false, Number(retried)]);
  });
  for (const key of ranges) writeFileSync(`fixed-${key}`, '');
  database.run(`retry --schema outbox_shop -d shop --cause ${found[1].cause_id} --reason fixed --yes`);
  await until(() => records(database, 'lanes').length === taxes.length);
  assert.deepEqual((await findings()).map(({ count, cause_id: cause }) => [count, cause]), [[8, found[0].cause_id]]);
}

/** Confirms the open dialog of Discard all, and returns how many messages it discarded. */
async function discardAll(page, count) {
  await see(page, new RegExp(`Discard ${count} messages?`));
  await page.getByLabel('without checking').check();
  await page.getByLabel('Reason').fill('orders cancelled');
  assert.deepEqual(await violations(page), []);
  await button(page.locator('dialog'), 'Discard').click();
  return Number(/Discarded: (\d+)/.exec(await page.getByText('Discarded: ').last().innerText())[1]);
}

export default {
  async a_handler_that_a_deployment_removes_is_one_finding_whose_remedy_ends_it() {
    const { app: first, ids } = await failUntilBreakerOpens('postgresql', keys('removed', 2)), { database } = first;
    await inPage(first, OPERATOR, async (page) => {
      await until(async () => (await first.get(`${OUTBOX}/messages/${ids[0]}/attempts`)).linhas.length > 2);
      await show(page, `story?source=${SOURCE}&id=${ids[0]}`);
      const outcome = await page.locator('div.outcome').first().innerText();
      assert.match(outcome, /([3-9]|\d\d) attempts.*(InvalidOperationException|Error) in/s);
      assert.doesNotMatch(outcome, /Held|by itself/);
    });
    await first.stop();
    // .NET keeps the destination for another type, and NestJS loses it.
    database.outbox(HOST === 'aspnet' ? 'route shop.invoice.issued shop' : 'route shop.invoice.issued mail');
    database.outbox('route --remove shop.order.placed shop');
    const app = await Application.start(database, { relay: true, defaults: true, removed: true });
    const findings = async () => (await app.get('/api/v1/overview')).findings.filter(({ destination }) => destination === 'shop');
    await until(async () => (await findings()).map(({ kind, count }) => `${kind} ${count}`).join() === 'no_handler 2');
    await inPage(app, OPERATOR, async (page) => {
      const issue = page.locator('li.issue', { hasText: 'no handler takes' });
      await link(issue, 'Show messages').click();
      await page.getByRole('row').filter({ hasText: 'order / removed' }).nth(1).waitFor();
      for (const route of ['lanes', `story?source=${SOURCE}&id=${ids[0]}`, `message?source=${SOURCE}&id=${ids[0]}`]) {
        await show(page, route);
        await see(page, 'No handler takes this type here');
        assert.equal(await page.getByRole('button', { name: /^Retry/ }).count(), 0, route);
        assert.deepEqual(await violations(page), []);
      }
      await show(page, 'workers');
      if (HOST !== 'aspnet') await see(page.getByRole('row').filter({ has: link(page, 'shop') }), 'No handler');
      await show(page, '');
      await save(page, 'removed-overview');
      assert.deepEqual([await page.getByText('by itself').count(), await button(page, 'Retry all').count()], [0, 0]);
      // A message that is being offered to the handlers is passed over.
      for (let left = 2; left > 0; left -= await discardAll(page, left)) await button(issue, 'Discard all').click();
    });
    assert.deepEqual([await findings(), await Promise.all(ids.map((id) => app.statusOf(id)))], [[], ['Discarded', 'Discarded']]);
  },

  async discard_all_takes_a_cause_that_is_still_retried_and_leaves_the_others() {
    const app = await Application.start(new Database('sqlite'), { relay: true }), ids = [];
    for (const key of ['range-kept', 'dead-kept', 'given-up-1', 'given-up-2']) ids.push(await app.fail('acme', key));
    await inPage(app, OPERATOR, async (page) => {
      await button(page.locator('li.issue', { hasText: /2 messages (failed|keep failing)/ }), 'Discard all').click();
      assert.equal(await discardAll(page, 2), 2);
    });
    const statuses = await Promise.all(ids.map((id) => app.statusOf(id)));
    assert.deepEqual([statuses[0] === 'Discarded', ...statuses.slice(1)], [false, 'DeadLettered', 'Discarded', 'Discarded']);
    const [entry] = (await app.get(`${OUTBOX}/messages/${ids[2]}/operations`)).linhas;
    assert.deepEqual([entry.action, entry.user, entry.reason], ['trilha.outbox-message.discarded', 'ana', 'orders cancelled']);
  },

  async an_orders_story_leads_to_its_stuck_message_in_another_module() {
    const database = new Database('postgresql');
    database.outbox('route shop.order.placed billing');
    for (const words of ['install', 'route billing.invoice.issued shop']) database.run(`outbox ${words} --schema outbox_billing`);
    const app = await Application.start(database, { relay: true, billing: fileURLToPath(new URL('../../bindings/node/node_modules/pg', import.meta.url)) });
    writeFileSync('fixed-4711', '');
    const order = database.enqueue('acme', '4711'), read = () => app.get(`/api/v1/outbox/story?id=${order}`);
    await until(() => read().then(({ stuck, waiting }) => stuck === 1 && waiting === 0));
    assert.deepEqual((await read()).steps.map((step) => [step.depth, step.correlation_id, step.causation_id]), [[0, CORRELATION, null], [1, CORRELATION, order]]);
    await inPage(app, 'tim:operator:acme', async (page) => {
      const cause = HOST === 'aspnet' ? /FormatException in .*Ship\.HandleAsync/ : /RangeError in .*ship/;
      for (const [text, ...links] of [[CORRELATION, 'Story'], [order, 'Message', 'Story'], ['4711', 'Aggregate']]) {
        await page.locator('#find').fill(text);
        await page.keyboard.press('Enter');
        for (const name of links) await link(page, name).click();
        await see(page, '1 of 2 stuck');
        assert.equal(await page.locator('h1').innerText(), 'order / 4711 · acme');
      }
      const { source, id } = (await read()).steps[1];
      for (const route of [`messages?source=${source}`, `message?source=${source}&id=${id}`, page.url().split('#/')[1]]) {
        await show(page, route);
        await save(page, `4711-${route.split('?')[0]}`);
        assert.match(await page.locator('main').innerText(), cause);
        assert.doesNotMatch(await page.content(), /zip code/);
        assert.deepEqual(await violations(page), []);
      }
      await button(page, 'Show error').click();
      await see(page.locator('dialog'), 'the address has no zip code');
      writeFileSync('shippable', '');
      await page.getByLabel('Reason').fill('zip code added');
      await confirm(page);
      await see(page, 'Nothing is stuck');
    });
  },

  three_clicks_retry_a_message_that_is_still_failing: async () => repair(await shop(), OPERATOR, 'failing'),

  async three_clicks_retry_a_tenants_dead_letter_behind_a_stripping_proxy_with_two_replicas() {
    const app = await shop(), replicas = [app, await Application.start(app.database)];
    let count = 0;
    const port = await listen(createServer((incoming, response) => {
      if (!incoming.url.startsWith('/outer/')) return response.writeHead(404).end();
      const target = new URL(replicas[count++ % 2].origin + incoming.url.slice('/outer'.length));
      const options = { method: incoming.method, headers: { ...incoming.headers, host: target.host }, agent: false };
      incoming.pipe(request(target, options, (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers))).on('error', () => response.destroy()));
    }));
    await repair(app, 'ana:operator:acme', 'dead', `http://127.0.0.1:${port}/outer/app/trilha`);
  },

  async an_action_that_trilha_did_not_answer_is_not_reported_and_its_draft_outlasts_the_login() {
    const app = await shop(), id = await app.fail('acme', 'expired');
    await inPage(app, OPERATOR, async (page) => {
      await button(page, 'Live').click(); // so that the retry, and no poll, meets the redirect
      await beginRetry(page, 'expired');
      for (const answer of [{ contentType: 'text/html', body: '<h1>Log in</h1>' }, { json: { success: false } }]) {
        await page.route('**/retry', (route) => route.fulfill(answer), { times: 1 });
        await confirm(page);
        await see(page.locator('dialog form[aria-busy=false]'), 'Something other than Trilha answered');
      }
      await page.context().clearCookies();
      await confirm(page);
      await see(page.locator('dialog'), 'Your login has ended');
      await save(page, 'expired-4-login');
      assert.deepEqual([await page.getByText('Queued for delivery').count(), await app.statusOf(id)], [0, 'Failed']);
      await link(page.locator('dialog'), 'Log in').click();
      await link(page, 'Continue as ana').click();
      assert.equal(await page.getByLabel('Reason').inputValue(), 'tax id added');
      await finishRetry(page, app, 'expired', id);
    });
  },

  async an_error_of_the_application_is_not_taken_for_trilhas_or_for_the_end_of_the_login() {
    const app = await shop(), id = await app.fail('acme', 'refused');
    const answers = [
      [{ status: 403, json: { code: 'EBADCSRFTOKEN' } }, /status 403.*still logged in/],
      [{ status: 408, json: { message: 'Request Timeout' } }, /status 408.*may have been carried out/s],
      [{ status: 500, json: { code: 500, detail: {} } }, /status 500.*may have been carried out/s],
      [{ status: 429, json: { code: 429, detail: {} } }, /Too many requests/],
      [{ status: 302, headers: { location: '/app/error' } }, /Something other than Trilha/],
    ];
    await inPage(app, OPERATOR, async (page) => {
      await beginRetry(page, 'refused');
      for (const [answer, text] of answers) {
        await page.route('**/retry', (route) => route.fulfill(answer), { times: 1 });
        await confirm(page);
        assert.match(await page.locator('dialog form[aria-busy=false]').innerText(), text);
        await save(page, `refused-${answer.status}`);
      }
      await finishRetry(page, app, 'refused', id);
      await setCookie(page, app, 'ana:clerk:*');
      await button(page, 'Refresh').click();
      await see(page, 'your access was removed');
    });
  },

  async a_message_that_failed_in_an_outage_keeps_its_buttons_when_it_is_due_again() {
    const app = await shop(), id = await app.fail('acme', 'spared');
    app.database.outbox('pause --destination shop --reason outage');
    psql(app.database.url, 'UPDATE outbox_shop.outbox_lane SET attempts = 0, due_at = failed_at WHERE attempts > 0');
    assert.equal(await app.statusOf(id), 'Pending');
    await inPage(app, OPERATOR, async (page) => {
      await button(page, 'Retry').waitFor();
      await button(page, 'Show error').click();
      await see(page, 'the customer has no tax id');
      await page.getByLabel('Reason').fill('tax id added');
      await confirm(page);
      await see(page, 'Queued for delivery');
    }, `${app.root}/console/#/lanes`);
    writeFileSync('fixed-spared', '');
    app.database.outbox('resume --destination shop --reason fixed');
    await until(async () => (await app.statusOf(id)) === 'Dispatched');
  },

  async two_bugs_are_two_causes_and_a_bulk_action_takes_one() {
    const app = await Application.start(new Database('sqlite'), { relay: true }), ids = [];
    for (const key of ['dead-period-1', 'dead-period-2', 'dead-tax']) ids.push(await app.fail('acme', key));
    await inPage(app, OPERATOR, async (page) => {
      const causes = page.getByRole('row').filter({ has: button(page, 'Discard all') });
      await causes.nth(1).waitFor();
      for (const text of await causes.allInnerTexts()) assert.match(text, /(MessageRejectedException in Bill.HandleAsync|Error in \S*bill) \(\w+\.\w+:\d+/);
      assert.doesNotMatch(await page.content(), /no tax id|period is closed/);
      await save(page, 'causes');
      assert.deepEqual(await violations(page), []);
      await button(causes.first(), 'Discard all').click();
      await see(page, 'Discard 2 messages');
      await page.getByLabel('without checking').check();
      await page.getByLabel('Reason').fill('booked by hand');
      let held;
      await page.route('**/discard', (route) => void (held = route), { times: 1 });
      await button(page.locator('dialog'), 'Discard').click();
      await see(page, '0 of 2 done');
      await save(page, 'causes-progress');
      assert.deepEqual(await violations(page), []);
      await until(() => held);
      await held.continue();
      await see(page, 'Discarded: 2.');
      assert.deepEqual(await Promise.all(ids.map((id) => app.statusOf(id))), ['Discarded', 'Discarded', 'DeadLettered']);
    }, `${app.root}/console/#/lanes`);
  },

  two_plain_exceptions_are_two_causes_behind_a_breaker_on_postgresql: () => retryTwoBugs('postgresql'),
  two_plain_exceptions_are_two_causes_behind_a_breaker_on_sqlite: () => retryTwoBugs('sqlite'),

  async two_bad_messages_are_a_cause_and_many_are_also_an_outage() {
    const { app, findings } = await failUntilBreakerOpens('sqlite', ['few-1', 'few-2']);
    assert.deepEqual((await findings()).map(({ kind, count }) => [kind, count]), [['lanes_failing', 2]]);
    for (const key of keys('many', 4)) app.database.enqueue('acme', key);
    await until(async () => (await findings()).some(({ kind, count }) => kind === 'breaker_open' && count === 6));
    const [outage, ...others] = await findings();
    assert.deepEqual([outage.actions.map(({ name }) => name), others], [['retry_lanes', 'discard_lanes', 'probe'], []]);
    assert.match(outage.headline, /shop keeps failing \(HANDLER_FAILED\): \S+ in /);
  },

  async failed_connections_from_two_places_are_one_outage_beside_a_bug() {
    const closed = createServer(), down = `http://127.0.0.1:${await listen(closed)}/`;
    closed.close();
    const { findings } = await failUntilBreakerOpens('postgresql', [...keys('call', 4), 'range-alone'], { down });
    assert.deepEqual((await findings()).map(({ kind, count }) => [kind, count]).sort(), [['breaker_open', 4], ['lanes_failing', 1]]);
  },

  async the_editor_warns_of_a_payload_that_is_too_large_and_saves_a_shorter_one() {
    const app = await shop(), id = await app.fail('acme', 'dead-large', { note: 'x'.repeat(70_000) });
    await inPage(app, OPERATOR, async (page) => {
      await button(page, 'Correct').click();
      await page.getByLabel('Reason').fill('note removed');
      await button(page, 'Open the editor').click();
      await see(page, 'too large to save here');
      await save(page, 'large');
      await page.locator('textarea').fill(JSON.stringify({ note: 'y'.repeat(70_000) }));
      await button(page, 'Preview').click();
      await see(page, 'at most 65,536 bytes');
      writeFileSync('fixed-small', '');
      await page.locator('textarea').fill('{"key": "small"}');
      await button(page, 'Preview').click();
      await button(page, 'Save and send').click();
      await until(async () => (await app.statusOf(id)) === 'Dispatched');
    }, `${app.root}/console/#/message?id=${id}`);
  },

  ...(HOST !== 'aspnet' && {
    async the_cursor_of_a_type_with_kafkas_prefix_is_moved_by_sequence() {
      const app = await shopWithLog();
      app.database.run('consume --colony lag --type kafka:lag --once --shell true');
      await inPage(app, OPERATOR, async (page) => {
        await button(page, 'Move cursor').click();
        await page.getByLabel('Continue after sequence').fill('end');
        await page.getByLabel('Reason').fill('skip the backlog');
        await button(page, 'Preview').click();
        await see(page, 'Delivers again');
        await save(page, 'cursor');
        await button(page, 'Move').click();
        await see(page, 'Cursor moved.');
      }, `${app.root}/console/#/consumers`);
    },
  }),

  async a_bearer_host_asks_for_a_token_that_stays_out_of_urls() {
    const app = await bearerShop(), id = await app.fail('acme', 'bearer'), token = (await app.logIn(OPERATOR)).authorization.split(' ')[1];
    await inPage(app, null, async (page) => {
      const urls = [];
      page.on('request', (sent) => urls.push(decodeURIComponent(sent.url())));
      await page.getByLabel('Access token').fill('wrong');
      await save(page, 'bearer-0-token');
      await page.keyboard.press('Enter');
      await see(page, 'did not accept the last token');
      await page.getByLabel('Access token').fill(token);
      await button(page, 'Log in').click();
      await beginRetry(page, 'bearer');
      await finishRetry(page, app, 'bearer', id);
      assert.ok(!(urls.join() + (await page.evaluate(() => JSON.stringify(localStorage)))).includes(token));
      await button(page, 'Log out').click();
      await see(page, 'Only this tab keeps it');
    });
  },

  async a_drain_says_that_the_application_must_restart() {
    await inPage(await shop(), OPERATOR, async (page) => {
      await link(page, 'Workers').click();
      await button(page, 'Drain').first().click();
      await see(page.locator('dialog'), 'only when the application restarts');
      assert.doesNotMatch(await page.locator('dialog').innerText(), /Service/);
    });
  },

  async every_screen_of_the_menu_loads_and_those_of_an_absent_log_are_hidden() {
    for (const app of HOST === 'aspnet' ? [await shop()] : [await shop(), await shopWithLog()]) {
      writeFileSync('fixed-listed', '');
      const id = app.database.enqueue('acme', 'listed');
      await inPage(app, 'vera:viewer:*', async (page) => {
        const failures = [];
        page.on('response', (answer) => answer.status() >= 400 && failures.push(answer.url()));
        await link(page, 'Lanes').waitFor();
        const screens = await page.locator('nav a').evaluateAll((links) => links.map(({ hash }) => hash.slice('#/'.length)));
        const ofLog = app.settings.log ? ['events', 'dead-letters', 'consumers', 'types'] : [];
        assert.deepEqual(screens, ['', 'lanes', 'messages', 'delayed', 'workers', 'tenants', 'inbox', ...ofLog, 'audit']);
        for (const screen of [...screens, 'audit?view=log', 'find?id=listed', `message?id=${id}`]) await show(page, screen);
        assert.deepEqual(failures, []);
      });
    }
  },
};
