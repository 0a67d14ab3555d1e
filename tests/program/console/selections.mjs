// Bulk actions, searches and filters, in headless Chromium: selections.mjs PROGRAM [POSTGRES_URL]. Prints TAP.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { Site, TIMEOUT_MS, launchBrowser, show, until, violations } from './site.mjs';

const site = new Site(process.argv[2], process.argv[3]), browser = await launchBrowser();
const page = await browser.newPage({ locale: 'en', timezoneId: 'America/Sao_Paulo' }), dialog = page.locator('dialog'), errors = [];
const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const see = (scope, text) => scope.getByText(text).first().waitFor();
const run = (words) => site.run(words.split(' '));
const rows = (words) => run(`${words} --json`).split('\n').filter(Boolean).map((line) => JSON.parse(line));
const sql = (text) => site.sql(text, text.replaceAll('core.', 'core_').replaceAll('billing.', 'billing_'));
const open = () => rows('dlq list --status unresolved').map(({ id }) => id);
const main = page.locator('main');

async function confirm(label) {
  await page.getByLabel('Reason').fill('ticket 12');
  await button(dialog, label).click();
  await dialog.waitFor({ state: 'detached' });
}

async function reload(route) {
  await show(page, 'inbox');
  await show(page, route);
}

/** Leaves dead letters with these error texts, and returns their ids. */
async function deadLetters(...texts) {
  run('dlq dismiss --colony ledger --reason earlier --yes');
  site.run(['publish', '--ndjson'], texts.map(() => '{"tipo": "invoice.issued", "origem": "billing", "payload": {"note": "refused"}}\n').join(''));
  await until(() => open().length === texts.length);
  const ids = open();
  sql(ids.map((id, i) => `UPDATE core.dead_letter_queue SET mensagem_erro = '${texts[i]}' WHERE id = ${id};`).join(''));
  return ids;
}

const cases = {
  async a_finding_dismisses_the_dead_letters_whose_error_it_quotes() {
    const ids = await deadLetters('no address', 'no address', 'no address', 'no stock');
    sql(`UPDATE core.dead_letter_queue SET status = 'failed_permanent' WHERE id = ${ids[0]}`);
    await reload('?all=1');
    await button(page.locator('li.issue', { hasText: /failed to handle 3 events.*no address/s }), 'Dismiss all').click();
    await see(dialog, 'This dismisses 2 dead letters');
    assert.deepEqual(await violations(page), []);
    await confirm('Dismiss');
    assert.deepEqual(open(), [ids[0], ids[3]]);
    await reload('dead-letters?status=resolved');
    await see(main, 'No dead letters');
  },

  async an_exact_error_has_its_group_and_its_buttons_take_no_other() {
    const ids = await deadLetters('item 7 not found', 'item 8 not found', 'item 7 not found', 'item 8 not found');
    sql(`INSERT INTO core.dead_letter_cause VALUES ${ids.slice(2).map((id) => `(${id}, 'aaaaaaaaaaaa', 'TypeError', NULL)`)}`);
    await reload('dead-letters?error=item+7+not+found');
    assert.equal(await button(page, 'Dismiss group').count(), 2);
    await button(page.getByRole('row', { name: /TypeError/ }), 'Dismiss group').click();
    await see(dialog, 'This dismisses 1 dead letter.');
    await confirm('Dismiss');
    await button(page, 'Dismiss all').click();
    await see(dialog, 'This dismisses 1 dead letter.');
    await confirm('Dismiss');
    assert.deepEqual(open(), [ids[1], ids[3]]);
  },

  async a_slow_retry_goes_on_to_its_end_and_counts_all() {
    await deadLetters(...Array(12).fill('no address'));
    site.write('fixed', '');
    const handle = site.read('handle');
    site.write('handle', `test -e began && until test -e go; do sleep 0.05; done\ntouch began\n${handle}`);
    await reload('dead-letters');
    await button(page, 'Retry colony').click();
    await see(dialog, 'This retries 12 dead letters');
    await page.getByLabel('Reason').fill('ticket 12');
    const waitsAgain = page.waitForRequest((request) => request.postData()?.includes('"request"'));
    await button(dialog, 'Retry').click();
    await waitsAgain;
    site.write('go', '');
    await see(page, 'Resolved: 12. Failed again: 0.');
    assert.deepEqual(open(), []);
    site.write('handle', handle);
  },

  async a_retry_names_the_dead_letters_whose_type_no_process_handles() {
    site.write('paid.json', JSON.stringify({ ...JSON.parse(site.read('type.json')), tipo: 'invoice.paid' }));
    run('registry apply paid.json');
    site.run('publish --type invoice.paid --origin billing'.split(' '), '{}');
    spawnSync(site.program, 'consume -c ledger --group old -t invoice.paid --from start --once --each --exec false'.split(' '), site.options);
    await reload('dead-letters');
    await button(page, 'Retry colony').click();
    await see(dialog, 'No running process of this colony handles the type of 1 dead letter');
    assert.equal(await button(dialog, 'Retry').getAttribute('aria-disabled'), 'true');
    await button(dialog, 'Cancel').click();
    await button(main, 'Retry').click();
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Retry').click();
    await see(dialog, 'No running process of this colony handles the type');
    await button(dialog, 'Cancel').click();
  },

  async only_what_the_service_no_longer_declares_can_be_retired() {
    run('consumers pause --colony ledger --reason maintenance');
    await until(() => rows('consumers list').every(({ holder }) => !holder));
    await reload('consumers');
    await button(page.getByRole('row', { name: /invoice\.issued/ }), 'Retire').click();
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Preview').click();
    await see(dialog, 'still declares consumer/ledger');
    await button(dialog, 'Cancel').click();
    assert.throws(() => run('consumers retire ledger --reason gone --yes'), /still declares/);
    assert.equal(rows('consumers retire ledger --type invoice.paid --reason gone --yes')[0].cursors, 1);
    await button(page, 'Resume').first().click();
    await confirm('Resume');
    await see(page, 'retired consumers that a process still declares');
  },

  async a_failing_schedule_is_found_by_its_name_and_leads_to_its_occurrence() {
    const key = 'nightly/2026-03-01T02:30:00Z';
    const good = site.enqueue('acme', 'nightly/first', '{}');
    await until(() => sql(`SELECT status FROM billing.producer_outbox WHERE message_id = '${good}'`).trim() === 'Dispatched');
    const stuck = site.enqueue('acme', key, '{"note": "refused"}');
    const [since, done, next, far] = site.postgres ? ['since', 'done_until', 'next_at', "'2200-01-01'"] : ['since_us', 'done_us', 'next_us', 7258118400000000];
    sql(`INSERT INTO billing.outbox_declared_schedule (build, name, cron, time_zone, message_type, destinations, ${since})
        VALUES ('b', 'nightly', '30 2 * * *', 'UTC', 'invoice.issued', '', ${far});
      INSERT INTO billing.outbox_schedule (name, cron, time_zone, id_seed, ${done}, ${next}, last_message_id, awaited_message_id)
        VALUES ('nightly', '30 2 * * *', 'UTC', '${good}', ${far}, ${far}, '${stuck}', '${good}')`);
    await until(() => rows('outbox delayed --schedules').some(({ state, succeeded_at }) => state === 'failing' && succeeded_at));
    await reload('find?id=nightly');
    await page.getByRole('link', { name: 'Schedule', exact: true }).click();
    await see(page.getByRole('row', { name: /nightly.*ago/ }), 'Failing');
    assert.deepEqual(await violations(page), []);
    await page.getByRole('link', { name: 'Stuck occurrence' }).click();
    await see(main, key);
    await reload('?all=1');
    const [name] = (await page.locator('li.issue', { hasText: 'nightly/' }).innerText()).match(/invoice\/nightly\/\S+ \(acme\)/);
    await reload(`find?id=${encodeURIComponent(name)}`);
    await page.getByRole('link', { name: 'Aggregate', exact: true }).waitFor();
  },

  async a_search_finds_a_key_or_a_type_in_another_case() {
    site.enqueue('acme', 'PO-77', '{}');
    site.publish('{}', ...'--tenant acme --aggregate-type order --aggregate-key SO-1'.split(' '));
    for (const [text, found] of [['po-77', 'invoice / PO-77'], ['invoice/po-77', 'invoice / PO-77'], ['so-1', 'Events of this aggregate key'], ['po-78', 'must match exactly']]) {
      await reload(`find?id=${text}`);
      await see(main, found);
    }
    await reload('types?name=ISSUED');
    await see(main, 'invoice.issued');
  },

  async an_export_has_the_tenant_and_keeps_payloads_without_starting_a_formula() {
    const notes = ['a;-b', 'a;=SUM(1)', 'x;=A1&B1;y', "x;='file:///tmp/other.csv'#$Sheet1.A1;y"];
    for (const note of notes) site.publish(JSON.stringify({ note }), '--tenant', 'csv');
    await reload('events?tenant=csv');
    const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Export CSV').click()]);
    const text = readFileSync(await download.path(), 'utf8');
    const [titles, ...lines] = text.trim().split('\r\n').map((line) => line.slice(1, -1).split('","').map((cell) => cell.replaceAll('""', '"')));
    const column = (title) => lines.map((line) => line[titles.indexOf(title)]).toReversed();
    assert.deepEqual([column('Tenant'), column('Payload').map((cell) => JSON.parse(cell).note)], [notes.map(() => 'csv'), notes]);
    assert.ok(!/;[=-]/.test(text), text);
  },

  async the_trail_of_an_outbox_is_filtered_by_action_user_and_time() {
    run('outbox pause --destination erp --reason pause-ticket');
    await reload('workers');
    await button(page, 'Resume').click();
    await page.getByLabel('Reason').fill('resume-ticket');
    await button(dialog, 'Resume').click();
    await dialog.waitFor({ state: 'detached' });
    const tickets = async () => (await main.innerText()).match(/\w+-ticket/g) ?? [];
    await reload('audit?view=outbox');
    await page.getByLabel('Who').fill('ana@example.com');
    await button(page, 'Filter').click();
    await until(async () => (await tickets()).join() === 'resume-ticket');
    assert.deepEqual(await violations(page), []);
    for (const [filter, expected] of [['action=trilha.outbox-destination.paused', ['pause-ticket']], ['to=2020-01-01', []], ['from=2020-01-01', ['resume-ticket', 'pause-ticket']]]) {
      await reload(`audit?view=outbox&${filter}`);
      assert.deepEqual(await tickets(), expected);
    }
  },
};

try {
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on('pageerror', (error) => errors.push(error.stack));
  site.options.env.TRILHA_SERVE_API_REPROCESS_WAIT_MS = '1000';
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
      console.log(`${`${error.stack}\n${await page.locator('body').innerText()}`.replace(/^/gm, '# ')}\nnot ok ${index + 1} - ${name}`);
      process.exitCode = 1;
      await page.keyboard.press('Escape');
    }
    rmSync(`${site.folder}/fixed`, { force: true });
  }
} finally {
  await browser.close();
  await site.stop();
}
