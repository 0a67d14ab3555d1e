// What the console and the terminal tell an operator, in headless Chromium: screens.mjs PROGRAM [POSTGRES_URL]. Prints TAP.
// TRILHA_TEST=PATTERN picks cases.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { CORRELATION, Site, TIMEOUT_MS, launchBrowser, show, until, violations } from './site.mjs';

const site = new Site(process.argv[2], process.argv[3]), browser = await launchBrowser();
const page = await browser.newPage({ locale: 'en' }), dialog = page.locator('dialog'), main = page.locator('main'), errors = [];
const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const link = (scope, name) => scope.getByRole('link', { name, exact: true });
const see = (scope, text) => scope.getByText(text).first().waitFor();
const rows = (words, ...more) => site.run([...words.split(' '), ...more, '--json']).split('\n').filter(Boolean).map((line) => JSON.parse(line));
const isClean = async () => assert.deepEqual(await violations(page), []);

/** Both streams of a command that may fail. */
function said(words, ...more) {
  try {
    return site.run([...words.split(' '), ...more]);
  } catch (error) {
    return error.stdout + error.stderr;
  }
}

async function follow(target) {
  const route = await target.getAttribute('href');
  await target.click();
  await page.locator(`main[aria-busy=false][data-route="${route}"]`).waitFor();
}

async function deadMessage(key) {
  const id = site.enqueue('acme', key, '{"n": 1, "note": "refused"}');
  await until(() => rows('outbox lanes --status DeadLettered').some(({ message_id }) => message_id === id));
  return id;
}

const cases = {
  async the_audit_trail_shows_both_stores_and_offers_its_actions() {
    for (const verb of ['pause', 'resume']) site.run(`consumers ${verb} --colony ledger --reason stocktaking`.split(' '));
    const insert = "audit_log (entity, entity_id, change_type, action, user_name) VALUES ('order', '7', 'Accessed', 'shop.order.read', 'rui')";
    site.sql(`INSERT INTO core.${insert}`, `INSERT INTO core_${insert}`);
    await show(page, 'audit');
    await main.getByRole('row', { name: /trilha\.consumer\.resumed.*stocktaking/ }).waitFor();
    await see(main, 'No operator has acted on this outbox.');
    await isClean();
    await follow(link(main, 'Event log'));
    const offered = await page.getByLabel('Action').evaluate((input) => [...input.list.options].map(({ value }) => value));
    for (const action of ['shop.order.read', 'trilha.consumer.paused']) assert.ok(offered.includes(action), action);
    assert.deepEqual(offered, rows('audit list --actions').map(({ action }) => action));
    assert.equal(await main.getByRole('row', { name: /rui/ }).count(), 0);
    await page.getByLabel('Action').fill('shop.order.read');
    await button(main, 'Filter').click();
    await main.getByRole('row', { name: /rui/ }).waitFor();
    await isClean();
    await follow(link(main, 'Clear'));
    assert.equal(await main.locator('.segments [aria-current=true]').innerText(), 'Event log');
    await show(page, 'inbox?view=accepted&consumer=stock');
    await follow(link(main, 'Clear'));
    assert.equal(await main.locator('.segments [aria-current=true]').innerText(), 'Accepted');
  },

  async an_aggregate_is_found_as_it_is_printed() {
    await deadMessage('PO-77');
    site.enqueue('acme', '2027/5 (b)', '{"n": 2}');
    site.enqueue('zeta', 'PO-77', '{"n": 2}');
    site.publish('{"n": 3}', '--tenant', 'acme', '--aggregate-type', 'refund', '--aggregate-key', 'R-1');
    assert.match(said('status').replace(/\s+/g, ' '), /invoice\/PO-77/);
    for (const [text, count] of [['invoice/PO-77', 2], ['invoice / PO-77', 2], ['invoice/PO-77 (acme)', 1], ['2027/5 (b)', 1], ['invoice/2027/5 (b)', 1],
      ['invoice/2027/5 (b) (acme)', 1], ['refund/R-1', 1], ['refund/R-1 (acme)', 1], ['order/PO-77', 0], ['invoice/PO-77 (other)', 0]]) {
      await show(page, `find?id=${encodeURIComponent(text)}`);
      assert.equal(await main.locator('tbody tr').count(), count, text);
      assert.equal(/found no message/.test(said('outbox show --story', text)), count === 0, text);
    }
  },

  async a_delayed_message_is_found_by_its_key() {
    const values = `'acme', 'invoice', '9', 'invoice.issued', '1.0.0', '{}', 'billing', '${CORRELATION}', '2100-01-01T00:00:00Z', 'remind-9'`;
    site.sql(`SELECT billing.outbox_enqueue_delayed(${values})`, `INSERT INTO billing_outbox_enqueue_delayed (tenant_id, aggregate_type, aggregate_key,
      message_type, version, payload, origin, correlation_id, due_at, delay_key) VALUES (${values})`);
    site.delay('acme', 'same');
    await show(page, 'find?id=same');
    assert.equal(await link(main, 'Delayed message').count(), 1);
    await show(page, 'find?id=remind-9');
    await follow(link(main, 'Delayed message'));
    await main.getByRole('row', { name: /remind-9/ }).waitFor();
    assert.match(said('outbox show remind-9 --story'), /invoice\/9/);
  },

  async the_inboxs_link_finds_a_message_of_an_outside_sender() {
    const id = randomUUID();
    site.accept('acme', 'stock', id, 'a'.repeat(64));
    await show(page, 'inbox?view=accepted');
    await follow(link(main, id));
    await isClean();
    await follow(link(main, 'Accepted by an inbox'));
    await main.getByRole('row', { name: new RegExp(`${id}.*stock`) }).waitFor();
    await show(page, `find?id=${id.slice(0, 8)}-${id.slice(-8)}`);
    await link(main, 'Accepted by an inbox').waitFor();
  },

  async payload_conditions_belong_to_one_search() {
    const listed = (count) => until(async () => (await main.locator('tbody tr', { hasText: 'needle' }).count()) === count);
    for (const n of [8101, 8102]) site.publish(`{"n": ${n}, "note": "needle"}`);
    await show(page, 'events');
    await page.getByLabel('Payload').fill('n=8101');
    await page.keyboard.press('Enter');
    await listed(1);
    await follow(main.locator('tbody a').first());
    await page.goBack();
    await button(main, 'Remove n=8101').waitFor();
    await show(page, 'types?tipo=invoice.issued');
    await follow(link(main, 'Its events'));
    await listed(2);
    await page.getByLabel('Payload').fill('n=8102');
    await page.keyboard.press('Enter');
    await listed(1);
    await follow(link(main, 'Clear'));
    await listed(2);
  },

  async the_preview_of_a_correction_refuses_what_saving_would() {
    const id = await deadMessage('wrong');
    await show(page, `message?id=${id}`);
    await button(main, 'Correct').click();
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Open the editor').click();
    await dialog.locator('textarea').fill('[1]');
    await button(dialog, 'Preview').click();
    await see(dialog.locator('.failure'), 'must be a JSON object');
    await button(dialog, 'Cancel').click();
    site.write('list.json', '[1]');
    assert.match(said(`outbox correct ${id} list.json --reason test --dry-run`), /must be a JSON object/);
  },

  async errors_that_differ_in_an_id_are_one_group() {
    site.write('fail', `n=$(sed 's/.*"n": *\\([0-9]*\\).*/\\1/')
      case $n in 10??) echo "item $n not found" ;; 110?) echo "order 0190$n-aaaa-7bbb-8ccc-dddddddd$n is closed" ;; 1200) echo HTTP 404 ;; 1201) echo HTTP 500 ;;
      *) echo "no $(echo $n | tr 0-9 a-j)" ;; esac >&2; exit 65`);
    const consume = 'consume -c stock -t invoice.issued --from end --once --each --exec'.split(' '), range = (first, count) => Array.from({ length: count }, (_, i) => first + i);
    site.run([...consume, 'true']);
    const event = (n) => JSON.stringify({ tipo: 'invoice.issued', origem: 'billing', payload: { n } });
    site.run(['publish', '--ndjson'], [...range(1000, 60), ...range(1100, 3), 1200, 1201, ...range(1300, 12)].map(event).join('\n'));
    said(`${consume.join(' ')} sh fail`);
    const groups = rows('dlq list --colony stock --by-cause').map(({ error, count }) => [error, count]);
    assert.deepEqual(groups.slice(0, 4), [['item # not found', 60], ['order # is closed', 3], ['HTTP 404', 1], ['HTTP 500', 1]]);
    const [{ mensagem_erro: exact }] = rows('dlq list --colony stock');
    assert.equal(rows('dlq dismiss --colony stock --error', exact)[0].dismissed, 1);

    await show(page, 'dead-letters?colonia=stock');
    const card = main.locator('.card', { hasText: 'Colony stock' });
    assert.equal(await card.locator('tbody tr').count(), 10);
    await follow(link(card, '6 more causes'));
    assert.equal(await card.locator('tbody tr').count(), 16);
    await isClean();
    await follow(card.getByRole('link', { name: /order # is closed/ }));
    assert.equal(await main.getByRole('row', { name: /order 0190/ }).count(), 3);
    await show(page, 'dead-letters?colonia=stock');
    await button(card.getByRole('row', { name: /item # not found/ }), 'Dismiss group').click();
    await see(dialog, 'This dismisses 60 dead letters.');
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Dismiss').click();
    await dialog.waitFor({ state: 'detached' });
    assert.equal(rows('dlq list --colony stock --status pendente').length, 17);
  },

  async a_revealed_error_has_its_class_and_location() {
    const id = await deadMessage('thrown');
    const update = "outbox_attempt SET cause = 'aaaaaaaaaaaa', error_class = 'TypeError', error_location = 'Bill.send (bill.js:7:3)'";
    site.sql(`UPDATE billing.${update}`, `UPDATE billing_${update}`);
    const command = `outbox show ${id} --errors --reason test`;
    assert.match(said(command), /TypeError in Bill\.send \(bill\.js:7:3\)\n.*no tax id/);
    assert.equal(rows(command)[0].error_class, 'TypeError');
    await show(page, `message?id=${id}`);
    await button(main, 'Show errors').click();
    await page.getByLabel('Reason').fill('ticket 12');
    await button(dialog, 'Reveal').click();
    await see(dialog, 'no tax id');
    await see(dialog, 'Bill.send (bill.js:7:3)');
    await button(dialog, 'Close').click();
  },

  async a_consumer_that_retries_says_why() {
    site.write('flaky', 'test -e up && exit 0\necho "the warehouse does not answer" >&2\nexit 75');
    for (const [colony, ...options] of [['serial'], ['parallel', '--concurrency', '4']]) {
      const words = ['consume', '-c', colony, ...'-t invoice.issued --each --retry-attempts 1000 --retry-delay-ms 200 --retry-max-delay-ms 500'.split(' '), ...options];
      site.run([...words, '--once', '--exec', 'true']);
      const child = spawn(site.program, [...words, '--exec', 'sh', 'flaky'], { ...site.options, stdio: 'ignore' });
      site.children.push(child);
      site.publish('{"n": 5}');
      const state = () => rows('consumers list --colony', colony)[0];
      await until(() => state().state === 'retrying');
      assert.match(state().retry_error ?? '', /the warehouse does not answer/);
      assert.match(said('status --errors').replace(/\s+/g, ' '), /the warehouse does not answer/);
      await show(page, 'consumers');
      await see(main.getByRole('row', { name: colony }), 'the warehouse does not answer');
      await isClean();
      site.write('up', '');
      await until(() => state().state !== 'retrying');
      assert.equal(state().retry_error, undefined);
      child.kill();
      await once(child, 'exit');
      rmSync(`${site.folder}/up`);
    }
  },

  async a_failed_part_has_a_sentence_with_its_path() {
    const lost = `{name: lost, store: 'sqlite:${site.folder}/absent/app.db'}`;
    site.write('trilha.yaml', site.read('trilha.yaml').replace('sources: [', `sources: [${lost}, `).replace('{name: erp,', '{name: erp, sources: [billing, lost],'));
    site.server.kill('SIGHUP');
    await show(page, 'service');
    await see(main.getByRole('row', { name: 'setup/lost' }), /the folder '.*\/absent\/?' of the database does not exist/);
    await isClean();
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
  const chosen = Object.entries(cases).filter(([name]) => name.match(process.env.TRILHA_TEST ?? ''));
  console.log(`1..${chosen.length}`);
  for (const [index, [name, run]] of chosen.entries()) {
    try {
      await run();
      assert.deepEqual(errors.splice(0), []);
      console.log(`ok ${index + 1} - ${name}`);
    } catch (error) {
      console.log(`${error.stack.replace(/^/gm, '# ')}\nnot ok ${index + 1} - ${name}`);
      process.exitCode = 1;
    }
    await show(page, 'types');
  }
} finally {
  await browser.close();
  await site.stop();
}
