// The console's repairs in headless Chromium, on SQLite: repairs.mjs PROGRAM. Prints TAP.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { CORRELATION, Site, TIMEOUT_MS, launchBrowser, show, until, violations } from './site.mjs';

const site = new Site(process.argv[2]), browser = await launchBrowser();
const page = await browser.newPage({ locale: 'en' }), dialog = page.locator('dialog'), errors = [];
const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const see = (scope, text) => scope.getByText(text).first().waitFor();
const rows = (words) => site.run([...words.split(' '), '--json']).split('\n').filter(Boolean).map((line) => JSON.parse(line));
const delivered = () => site.read('erp.got').split('\n').filter(Boolean).map((line) => JSON.parse(line).payload.n);

async function confirm(label) {
  await page.getByLabel('Reason').fill('ticket 12');
  await button(dialog, label).click();
  await dialog.waitFor({ state: 'detached' });
}

async function reload(route) {
  await show(page, 'types');
  await show(page, route);
}

const cases = {
  async a_receivers_answer_is_revealed() {
    const body = '{"error":"<b>invalid currency</b>"}';
    const receiver = createServer((request, response) => request.resume().on('end', () => response.writeHead(422).end(body))).listen(0, '127.0.0.1');
    await once(receiver, 'listening');
    site.run('outbox route invoice.* crm'.split(' '));
    const id = site.enqueue('acme', '1', '{"n": 1}');
    const words = `worker run -d crm --once --allow-network 127.0.0.1 --webhook http://127.0.0.1:${receiver.address().port}/`;
    await once(spawn(site.program, words.split(' '), { ...site.options, stdio: 'ignore' }), 'exit');
    receiver.close();
    await show(page, `message?id=${id}`);
    await see(page, 'the receiver answered 422');
    assert.equal(await page.getByText('invalid currency').count(), 0);
    await button(page, 'Show errors').click();
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Reveal').click();
    await see(dialog, body);
    assert.match(await dialog.innerText(), /HTTP status\s+422\s+Duration\s+[\d,]+ ms/i);
    await button(dialog, 'Close').click();
  },

  async delivered_messages_are_sent_again_in_order_after_a_count() {
    const second = site.enqueue('acme', '1', '{"n": 2}');
    site.enqueue('acme', '1', '{"n": 3}');
    const settled = (count) => until(() => delivered().length === count && rows('outbox lanes -d erp').length === 0);
    await settled(3);
    await show(page, `message?id=${second}`);
    await button(page, 'Send again').click();
    await see(dialog, 'This sends again 2 messages');
    await see(dialog, 'answers the others as duplicates');
    await confirm('Send again');
    await settled(5);
    await show(page, 'workers');
    await button(page.getByRole('row', { name: /^erp/ }), 'Send again').click();
    await page.getByLabel('Delivered since').fill('1h');
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Preview').click();
    await see(dialog, 'This sends again 3 messages');
    await confirm('Send again');
    await settled(8);
    assert.deepEqual(delivered(), [1, 2, 3, 2, 3, 1, 2, 3]);
  },

  async an_old_message_is_retried_and_sent_again_only_with_consent() {
    const id = site.enqueue('acme', 'old', '{"n": 4, "note": "refused"}'), consent = page.getByLabel('Include messages older than the retry window (1)');
    const reaches = (status) => until(() => rows(`outbox show ${id}`).some((row) => row.destination === 'erp' && row.status === status));
    const guards = "FROM sqlite_master WHERE tbl_name = 'billing_outbox_message' AND sql LIKE '%BEFORE UPDATE%'";
    site.sql('', `BEGIN IMMEDIATE; ${site.sql('', `SELECT 'DROP TRIGGER ' || name || ';' ${guards}`)}
      UPDATE billing_outbox_message SET created_us = created_us - 31 * 86400000000 WHERE message_id = '${id}'; ${site.sql('', `SELECT sql || ';' ${guards}`)} COMMIT`);
    await reaches('DeadLettered');
    // An attempt that timed out may have had an effect.
    site.sql('', `INSERT INTO billing_outbox_attempt (aggregate_id, aggregate_sequence, destination, attempt, at_us, error_code)
      SELECT aggregate_id, aggregate_sequence, destination, max(attempt) + 1, at_us, 'WEBHOOK_LATE' FROM billing_outbox_attempt
      WHERE aggregate_id = (SELECT aggregate_id FROM billing_outbox_message WHERE message_id = '${id}') GROUP BY destination`);
    await show(page, 'lanes?destination=erp');
    await button(page, 'Retry all').click();
    await consent.check();
    await confirm('Retry');
    await see(page, 'Retried: 1.');
    await reaches('DeadLettered');
    site.write('fixed', '');
    await show(page, `message?id=${id}`);
    await button(page, 'Retry').click();
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Retry').click();
    await consent.check();
    await confirm('Retry');
    await reaches('Dispatched');
    await reload(`message?id=${id}`);
    await button(page, 'Send again').click();
    await consent.check();
    await confirm('Send again');
    await until(() => delivered().filter((n) => n === 4).length === 2);
    rmSync(`${site.folder}/fixed`);
  },

  async one_dead_letter_and_then_the_counted_ones_of_a_group_are_dismissed() {
    const open = () => rows('dlq list --status pendente').map(({ id }) => id);
    for (let i = 0; i < 3; i++) site.publish('{"note": "refused"}');
    await until(() => open().length === 3);
    await show(page, 'dead-letter?id=1');
    await button(page, 'Dismiss').click();
    await see(dialog, 'This dismisses 1 dead letter.');
    await confirm('Dismiss');
    await see(page, 'ana@example.com: ticket 12');
    await show(page, 'dead-letters');
    await button(page, 'Dismiss group').click();
    await see(dialog, 'This dismisses 2 dead letters.');
    site.publish('{"note": "refused"}');
    await until(() => open().length === 3);
    await confirm('Dismiss');
    assert.deepEqual(open(), ['4']);
    await show(page, 'dead-letters?status=dismissed');
    assert.equal(await page.locator('.badge', { hasText: 'Dismissed' }).count(), 3);
  },

  async dead_letters_with_one_text_are_dismissed_by_their_cause() {
    site.publish('{"note": "refused"}');
    await until(() => rows('dlq list --status pendente').length === 2);
    site.sql('', "INSERT INTO core_dead_letter_cause VALUES (5, 'aaaaaaaaaaaa', 'TypeError', 'Ledger.<b>book (ledger.js:7:3)')");
    await reload('dead-letters');
    const group = page.getByRole('row').filter({ hasText: 'TypeError in Ledger.<b>book' });
    await button(group, 'Dismiss group').waitFor();
    assert.deepEqual(await violations(page), []);
    await button(group, 'Dismiss group').click();
    await see(dialog, 'This dismisses 1 dead letter.');
    await confirm('Dismiss');
    assert.deepEqual(rows('dlq list --status pendente').map(({ id }) => id), ['4']);
  },

  async a_finding_dismisses_no_cause_that_came_after_it() {
    await reload('?all=1');
    const finding = page.locator('li.issue', { hasText: 'ledger failed to handle 1 event' });
    let held;
    await page.route('**/dismiss', (route) => void (held = route), { times: 1 });
    await button(finding, 'Dismiss all').click();
    await until(() => held);
    site.publish('{"note": "refused"}');
    await until(() => rows('dlq list --status pendente').length === 2);
    site.sql('', "INSERT INTO core_dead_letter_cause VALUES (6, 'bbbbbbbbbbbb', 'RangeError', NULL)");
    await held.continue();
    await see(dialog, 'This dismisses 1 dead letter.');
    await button(dialog, 'Cancel').click();
    assert.equal(rows('dlq dismiss --colony ledger --cause bbbbbbbbbbbb --reason test --yes')[0].dismissed, 1);
  },

  async a_stopped_consumer_is_retired_after_a_count() {
    site.run('consume -c mailer -t invoice.issued --once --each --exec true'.split(' '));
    site.publish('{"n": 1}');
    await reload('consumers');
    const row = page.getByRole('row', { name: /mailer/ });
    assert.equal(await button(page, 'Retire').count(), 1);
    await button(row, 'Retire').click();
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Preview').click();
    await see(dialog, '1 event');
    await confirm('Retire');
    await row.waitFor({ state: 'detached' });
  },

  async the_overview_dismisses_retires_and_reloads() {
    const colony = 'sms', finding = (label, text) => page.locator('li.issue', { has: button(page, label), hasText: text });
    site.run(['consume', '-c', colony, ...'-t invoice.issued --once --each --exec true'.split(' ')]);
    site.publish('{"n": 1}');
    site.write('trilha.yaml', `${site.read('trilha.yaml')}\ndead_letters: {alert_at: 7}\n`);
    await show(page, '?all=1');
    for (const [label, text, preview, verb] of [['Dismiss all', 'ledger', 'This dismisses 1 dead letter.', 'Dismiss'], ['Retire', colony, '1 event', 'Retire'],
      ['Reload', '', 'reads its configuration file again', 'Reload']]) {
      await button(finding(label, text), label).click();
      await see(dialog, preview);
      await confirm(verb);
      await finding(label, text).waitFor({ state: 'detached' });
    }
    assert.deepEqual([rows('dlq list --status pendente'), rows('consumers list').map(({ colonia }) => colonia)], [[], ['ledger']]);
    assert.equal(site.read('serve.log').match(/serve\.reloaded/g).length, 2);
  },

  async a_tenant_is_paused_on_its_screen_and_resumed_on_the_overview() {
    await show(page, 'tenants?tenant=zeta');
    await button(page, 'Pause everywhere').click();
    await confirm('Pause');
    await see(page, 'Check the spelling');
    site.enqueue('zeta', '1', '{"n": 77}');
    await reload('tenants?tenant=zeta');
    await see(page.locator('tbody'), 'Paused');
    await show(page, '?all=1');
    assert.ok(!delivered().includes(77));
    await button(page.locator('li.issue', { hasText: 'tenant zeta is paused at erp' }), 'Resume').click();
    await confirm('Resume');
    await until(() => delivered().includes(77));
  },

  async the_messages_of_a_removed_route_are_discarded_past_a_rate_limit() {
    site.run('outbox route invoice.* fax'.split(' '));
    for (const key of ['a', 'a', 'b']) site.enqueue('acme', key, '{"n": 5}');
    site.run('outbox route invoice.* fax --remove'.split(' '));
    await reload('lanes?cause=aaaaaaaaaaaa');
    await see(page, 'within these filters, but others are');
    await page.locator('main label.inline select').selectOption('billing');
    await until(() => !page.url().includes('cause'));
    await reload('lanes?destination=fax');
    await page.route('**/discard', (route) => route.fulfill({ status: 429, headers: { 'Retry-After': '1' } }), { times: 1 });
    for (const text of ['This discards 2 messages. Waiting behind, and not discarded with them: 1 message.', 'This discards 1 message.']) {
      await button(page, 'Discard all').click();
      await see(dialog, text);
      await confirm('Discard');
    }
    assert.deepEqual(rows('outbox lanes -d fax'), []);
  },

  async many_messages_are_sent_again_in_pages_from_one_instant() {
    site.run('outbox route order.* bi'.split(' '));
    site.sql('', `BEGIN IMMEDIATE; WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 21999)
      INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
      SELECT 'bulk', 'order', '' || (i / 44), 'order.placed', '1.0.0', '{}', 'shop', '${CORRELATION}' FROM n;
      INSERT INTO billing_outbox_delivery SELECT aggregate_id, destination, 1, 44, unixepoch() * 1000000 FROM billing_outbox_lane WHERE tenant_id = 'bulk';
      DELETE FROM billing_outbox_lane WHERE tenant_id = 'bulk'; COMMIT`);
    const times = [];
    page.on('request', (request) => request.url().endsWith('/resend') && times.push(request.postDataJSON().since));
    await reload('workers');
    await button(page.getByRole('row', { name: /^bi\b/ }), 'Send again').click();
    await page.getByLabel('Delivered since').fill('1h');
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Preview').click();
    await see(dialog, 'This sends again 22,000 messages');
    await confirm('Send again');
    await see(page, 'Queued again: 22,000 messages.');
    assert.deepEqual([times.length, new Set(times.slice(1)).size, times[1].at(-1)], [4, 1, 'Z']);
    await show(page, '?all=1');
  },

  async an_instance_that_cannot_verify_the_login_does_not_end_it() {
    const problem = { status: 503, contentType: 'application/problem+json', body: '{"code":"LOGIN_UNVERIFIED"}' }, banner = page.locator('.banner');
    await page.route('**/api/v1/overview*', (route) => route.fulfill(problem));
    await button(page, 'Refresh').click();
    await see(banner, 'Your login cannot be verified now.');
    await see(banner, /^Log in$/);
    await page.unrouteAll();
    await button(page, 'Refresh').click();
    await banner.waitFor({ state: 'detached' });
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
  console.log(`1..${Object.keys(cases).length}`);
  for (const [index, [name, run]] of Object.entries(cases).entries()) {
    await run();
    assert.deepEqual(errors, []);
    console.log(`ok ${index + 1} - ${name}`);
  }
} finally {
  await browser.close();
  await site.stop();
}
