// The console does what it shows, in headless Chromium: results.mjs PROGRAM [POSTGRES_URL]. Prints TAP.
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { CORRELATION, Site, TIMEOUT_MS, launchBrowser, show, until, violations } from './site.mjs';

const site = new Site(process.argv[2], process.argv[3]), browser = await launchBrowser();
const page = await browser.newPage({ locale: 'en' }), dialog = page.locator('dialog'), errors = [];
const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const see = (scope, text) => scope.getByText(text).first().waitFor();
const run = (words) => site.run(words.split(' '));
const rows = (words) => run(`${words} --json`).split('\n').filter(Boolean).map((line) => JSON.parse(line));
const sql = (text) => site.sql(text, text.replaceAll('core.', 'core_'));
const pending = () => rows('dlq list --status pendente').map(({ id }) => id);
const deadLanes = () => rows('outbox lanes --status DeadLettered').length;

async function confirm(label) {
  await page.getByLabel('Reason').fill('ticket 12');
  await button(dialog, label).click();
  await dialog.waitFor({ state: 'detached' });
}

async function reload(route) {
  await show(page, 'inbox');
  await show(page, route);
}

/** Publishes events that fail, and returns their dead letters' ids. */
async function failEvents(count, ...words) {
  const earlier = pending().length;
  for (let i = 0; i < count; i++) site.publish('{"note": "refused"}', ...words);
  await until(() => pending().length === earlier + count);
  return pending().slice(earlier);
}

/** The server carries out the action's next request, and its response does not arrive. */
const loseResponse = (pattern) => page.route(pattern, (route) => route.fetch().then(() => route.abort()), { times: 1 });

const cases = {
  async dismiss_all_selects_what_the_filter_shows() {
    const [first, second, third] = await failEvents(3);
    sql(`INSERT INTO core.dead_letter_cause VALUES (${first}, 'aaaaaaaaaaaa', 'TypeError', NULL), (${second}, 'aaaaaaaaaaaa', 'TypeError', NULL)`);
    await reload('dead-letters?cause=aaaaaaaaaaaa');
    await button(page, 'Dismiss all').click();
    await see(dialog, /This dismisses \d/);
    assert.match(await dialog.innerText(), /TypeError.*This dismisses 2 dead letters/s);
    await confirm('Dismiss');
    assert.deepEqual(pending(), [third]);
    await reload('dead-letters?status=dismissed');
    assert.equal(await button(page, 'Dismiss all').count(), 0);
  },

  async a_retry_in_a_paused_colony_keeps_the_dismissal_and_names_the_remedy() {
    run('consumers pause --colony ledger --reason rebuild');
    await reload('dead-letter?id=1');
    await button(page, 'Retry').click();
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Retry').click();
    await see(dialog, 'This colony is paused. Resume it');
    await button(dialog, 'Cancel').click();
    assert.equal(rows('dlq list --status dismissed').length, 2);
  },

  async the_preview_of_a_rewind_names_the_dismissed_events_and_all_arrive() {
    site.write('fixed', '');
    await reload('consumers');
    await button(page, 'Move cursor').click();
    await page.getByLabel('Continue after sequence').fill('start');
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Preview').click();
    await see(dialog, 'Delivers again');
    assert.match(await dialog.innerText(), /Delivers again\s+3 events.*dismissed 2 of these.*#1, #2/is);
    assert.deepEqual(await violations(page), []);
    await confirm('Move');
    run('consumers resume --colony ledger --reason rebuilt');
    await until(() => site.read('ledger.got').split('\n').filter(Boolean).length === 3);
  },

  async a_live_story_follows_a_colleagues_retry_of_any_step() {
    const ids = ['s1', 's2'].map((key) => site.enqueue('acme', key, '{"note": "refused"}'));
    const [letter] = await failEvents(1, '--correlation-id', CORRELATION);
    await until(() => deadLanes() === 2);
    const readings = [];
    page.on('response', async (answer) => answer.url().includes('/story?') && readings.push((await answer.json()).stuck));
    await reload(`story?id=${CORRELATION}`);
    await see(page, '3 of 3 stuck');
    site.write('fixed', '');
    for (const [id, text] of [[ids[1], '2 of 3 stuck'], [letter, '1 of 3 stuck'], [ids[0], 'Nothing is stuck']]) {
      await until(() => readings.length > 1 && readings.at(-1) === readings.at(-2)); // a changed story is read once more
      run(`retry ${id} --reason colleague`);
      await see(page, text);
    }
  },

  async a_bulk_action_gives_no_count_after_a_lost_response() {
    for (const key of ['r1', 'r2']) site.enqueue('acme', key, '{"note": "refused"}');
    await failEvents(2);
    await until(() => deadLanes() === 2);
    site.write('fixed', '');
    for (const [route, label, verb] of [['lanes', 'Retry all', 'Retry'], ['dead-letters', 'Dismiss all', 'Dismiss']]) {
      await reload(route);
      await button(page, label).click();
      await see(dialog, /This \w+ 2 /);
      await page.getByLabel('Reason').fill('ticket 12');
      await loseResponse(`**/${verb.toLowerCase()}`);
      await button(dialog, verb).click();
      await see(dialog, 'may have been carried out');
      assert.doesNotMatch(await dialog.innerText(), /(Retried|Dismissed): 0/);
      await confirm(verb);
      await see(page, 'The count is unknown');
    }
    assert.deepEqual([deadLanes(), pending()], [0, []]);
  },

  async every_pause_of_a_tenant_is_listed_and_one_action_ends_them() {
    for (const destination of ['crm', 'fax']) run(`outbox route order.* ${destination}`);
    run('outbox pause --tenant zeta --reason unpaid');
    await reload('tenants');
    const pauses = page.getByRole('row').filter({ hasText: 'unpaid' });
    assert.equal(await pauses.count(), 3);
    assert.deepEqual(await violations(page), []);
    await button(pauses.filter({ hasText: 'crm' }), 'Resume').click();
    await confirm('Resume');
    await pauses.nth(2).waitFor({ state: 'detached' });
    await button(page, 'Resume everywhere').first().click();
    await confirm('Resume');
    await pauses.first().waitFor({ state: 'detached' });
    assert.doesNotMatch(run('outbox breakers'), /zeta/);
  },

  async an_event_leads_to_its_own_version_and_versions_are_in_order() {
    const type = JSON.parse(site.read('type.json')), versions = ['1.0.0', '1.9.0', '1.10.0-rc.1', '1.10.0', '1.10.1+a'];
    for (const versao of ['1.10.1+a', '1.10.0', '1.9.0', '1.10.0-rc.1']) {
      site.write('next.json', JSON.stringify({ ...type, versao }));
      run('registry apply next.json');
    }
    assert.deepEqual(rows('registry list').map(({ versao }) => versao), versions);
    for (const version of ['1.10.0', '1.10.1+a']) {
      await show(page, `event?id=${site.publish('{"n": 1}', '--schema-version', version)}`);
      await page.getByRole('link', { name: 'invoice.issued', exact: true }).click();
      await page.locator('.segments a', { hasText: '1.9.0' }).waitFor();
      assert.deepEqual(await page.locator('.segments a').allInnerTexts(), versions);
      assert.equal(await page.locator('.segments a[aria-current=true]').innerText(), version);
    }
  },
};

try {
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on('pageerror', (error) => errors.push(error.stack));
  await site.start('An invoice was issued');
  await page.goto(`${site.origin}/console/#/types`);
  await page.locator('a.primary').click();
  await page.getByLabel('login').fill('ana');
  await button(page, 'Log in').click();
  await page.locator('main[data-route="#/types"]').waitFor();
  const chosen = Object.entries(cases).filter(([name]) => new RegExp(process.env.TRILHA_TEST ?? '').test(name));
  console.log(`1..${chosen.length}`);
  for (const [index, [name, test]] of chosen.entries()) {
    try {
      await test();
      assert.deepEqual(errors, []);
      console.log(`ok ${index + 1} - ${name}`);
    } catch (error) {
      console.log(`${String(error.stack).replace(/^/gm, '# ')}\nnot ok ${index + 1} - ${name}`);
      process.exitCode = 1;
      await page.keyboard.press('Escape');
    }
    rmSync(`${site.folder}/fixed`, { force: true });
  }
} finally {
  await browser.close();
  await site.stop();
}
