// The console's pages in headless Chromium, on one store: pages.mjs PROGRAM GROUP [POSTGRES_URL ADMIN_URL]. Prints TAP.
// With TRILHA_SCREENSHOTS=FOLDER it also saves every screen: light, dark, narrow, on a phone, and in Portuguese.
// With TRILHA_ALL_CASES=1 the cases that test the pages more than the store run on PostgreSQL too. TRILHA_TEST=PATTERN picks cases.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { gzipSync } from 'node:zlib';
import { CORRELATION, Site, TIMEOUT_MS, launchBrowser, psql, show, until, violations } from './site.mjs';

const [program, group, postgresUrl, adminUrl] = process.argv.slice(2);
const HOSTILE = `=1+1<img src=x onerror=alert(1)>"'&#/?%\u202eé`,
  BIG = '12345678901234567891';
const BULK_LANES = 1010,
  PAGE_AND_MORE = 55;
const source = new URL('../../../console/src/', import.meta.url);
const browser = await launchBrowser();

const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const see = (scope, text) => scope.getByText(text).first().waitFor();
const refresh = (page, text) =>
  until(async () => {
    if (await page.getByText(text).count()) return true;
    await button(page, 'Refresh').click();
    await page
      .getByText(text)
      .first()
      .waitFor({ timeout: 300 })
      .catch(() => {});
  });

/** Submits the dialog, and waits for `result` in a notification that came since, or on the page. */
async function confirm(page, label, reason, result) {
  await page.getByLabel('Reason').fill(reason);
  await page.evaluate(() => (globalThis.toasts = []));
  await button(page.locator('dialog'), label).click();
  await until(() =>
    page.evaluate(
      (text) =>
        !document.querySelector('dialog [aria-busy=true]') &&
        [...globalThis.toasts, ...[...document.querySelectorAll('main, dialog')].map((part) => part.textContent)].some(
          (seen) => seen.includes(text),
        ),
      result,
    ),
  );
}

/** Script errors, policy violations, alerts and requests to other origins go to `site.offences`. */
async function newPage(site, options) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, locale: 'en', ...options }),
    page = await context.newPage();
  context.setDefaultTimeout(TIMEOUT_MS);
  page.on('pageerror', (error) => site.offences.push(error.stack));
  page.on('dialog', (dialog) => site.offences.push('alert') && dialog.dismiss());
  page.on('console', (line) => /Content Security|Trusted/i.test(line.text()) && site.offences.push(line.text()));
  page.on(
    'request',
    (request) =>
      [site.origin, site.issuer, site.localOrigin].includes(new URL(request.url()).origin) ||
      site.offences.push(request.url()),
  );
  // A notification disappears by the clock, so a slow test could miss it.
  await page.addInitScript(() =>
    new MutationObserver(
      (changes) =>
        changes.some(({ target }) => (target.closest ? target : target.parentElement)?.closest('.toasts')) &&
        globalThis.toasts?.push(document.querySelector('.toasts').textContent),
    ).observe(document, { subtree: true, childList: true, characterData: true }),
  );
  return page;
}

async function logIn(site, name, options) {
  const page = await newPage(site, options);
  await page.goto(`${site.origin}${site.prefix}/console/#/types`);
  await page.locator('a.primary').click();
  await page.getByLabel('login').fill(name);
  await button(page, 'Log in').click();
  await page.locator('main[data-route="#/types"], main.login .failure').waitFor();
  return page;
}

/** Submits the filters, and waits for their result. */
async function filter(page, values) {
  const before = page.url();
  for (const [name, value] of Object.entries(values)) await page.locator(`form.filters [name=${name}]`).fill(value);
  await button(page, 'Filter').click();
  await until(() => page.url() !== before);
  await show(page, page.url().split('#/')[1]);
  return page.locator('main tbody tr').count();
}

const capture = (page, name) =>
  process.env.TRILHA_SCREENSHOTS && page.screenshot({ path: `${process.env.TRILHA_SCREENSHOTS}/${name}.png` });

/** Follows a link to another page of the list, and returns its rows without their times. */
async function turnPage(page, label) {
  const link = page.getByRole('link', { name: label, exact: true }),
    target = await link.getAttribute('href');
  await link.click();
  await page.locator(`main[aria-busy=false][data-route="${target}"]`).waitFor();
  return page
    .locator('.card:has(footer) tbody tr')
    .evaluateAll((rows) => rows.map((row) => row.textContent.replace(/\d+ (s|min)( ago)?/g, '')));
}

/** Fills every screen, with `text` wherever a user's text can go. Returns each route and whether it shows that text. */
async function fill(site, page, text) {
  const payload = `{"n": ${BIG}, "note": ${JSON.stringify(`refused ${text}`)}}`;
  if (text === HOSTILE) site.write('error', text);
  const id = site.enqueue(text, text, payload);
  site.enqueue(text, text, '{"n": 2}');
  site.delay(text, text);
  const cause = site.publish('{"n": 1}', '--correlation-id', CORRELATION, '--timestamp', '3s');
  const event = site.publish(
    payload,
    '--correlation-id',
    CORRELATION,
    '--causation-id',
    cause,
    '--tenant',
    text,
    '--aggregate-type',
    'invoice',
    '--aggregate-key',
    text,
  );
  for (const digit of 'ab') site.accept(text, 'stock', id, digit.repeat(64));
  await show(page, 'lanes');
  await refresh(page, 'Retry all');
  await show(page, `dead-letters`);
  await refresh(page, 'Retry group');
  const letter = (
      await page
        .getByRole('link', { name: /^#\d+$/ })
        .first()
        .innerText()
    ).slice(1),
    name = encodeURIComponent(text);
  await show(page, `message?id=${id}`);
  await button(page, 'Reconcile').click();
  await page.getByRole('combobox', { name: 'At the destination' }).selectOption('Unknown');
  await confirm(page, 'Record', text, 'Receipt recorded.');
  await button(page, 'Reveal payload').click();
  await confirm(page, 'Reveal', text, BIG);
  await page.keyboard.press('Escape');
  return {
    '': true,
    lanes: true,
    [`lane?tenant=${name}&aggregate_type=invoice&aggregate_key=${name}`]: true,
    messages: true,
    [`message?id=${id}`]: true,
    delayed: true,
    workers: false,
    tenants: true,
    inbox: true,
    'inbox?view=accepted': true,
    events: false,
    [`event?id=${event}`]: true,
    [`story?aggregate_key=${name}`]: true,
    'dead-letters': true,
    [`dead-letter?id=${letter}`]: true,
    consumers: false,
    types: false,
    'types?tipo=invoice.issued': false,
    audit: true,
    'audit?view=log': false,
    [`find?id=${id}`]: true,
    service: false,
  };
}

const actions = {
  async a_blocked_lane_is_found_corrected_and_drains(site, page) {
    await show(page, '');
    await see(page, 'Nothing is stuck');
    site.enqueue('acme', '42', `{"n":${BIG},"2":1.10,"1":1e2,"note":"refused"}`);
    site.enqueue('acme', '42', '{"n":2}');
    await refresh(page, '1 problem');
    await page
      .locator('.issue.bad', { hasText: 'COMMAND_REFUSED' })
      .getByRole('link', { name: 'billing → erp' })
      .click();
    await page.getByRole('link', { name: 'invoice / 42' }).click();
    await see(page, '1 message');
    await button(page, 'Correct').click();
    await confirm(page, 'Open the editor', 'tax id added', 'keeps its id');
    await see(page.locator('dialog'), 'customer 4711 has no tax id');
    const editor = page.locator('textarea'),
      text = await editor.inputValue();
    await editor.fill(text + ',');
    await button(page, 'Preview').click();
    await page.locator('dialog .failure').waitFor();
    await editor.fill(text.replace('refused', 'fine'));
    await button(page, 'Preview').click();
    await page.locator('ins').waitFor();
    assert.deepEqual(await page.locator('del, ins').allTextContents(), ['-   "note": "refused"', '+   "note": "fine"']);
    await capture(page, 'correct');
    await button(page, 'Save and send').click();
    await see(page, 'Nothing is waiting');
    const [first, second] = site.read('erp.got').split('\n');
    assert.ok(
      first.includes(`{"n":${BIG},"2":1.10,"1":1e2,"note":"fine"}`) && second.includes('{"n":2}'),
      first + second,
    );
    await show(page, 'audit');
    await page.getByRole('row', { name: /ana@example.com.*correct.*tax id added/ }).waitFor();
  },

  async a_delayed_message_is_cancelled(site, page) {
    site.delay('acme', 'reminder/42');
    await show(page, 'delayed');
    await see(page, 'In all: 1 waiting, 0 overdue');
    await button(page.getByRole('row', { name: /reminder\/42/ }), 'Cancel').click();
    await confirm(page, 'Delete the message', 'paid by phone', 'Message cancelled.');
    await refresh(page, 'No delayed message is waiting.');
  },

  async a_schedule_shows_its_times_and_that_it_is_overdue(site, page) {
    const rows = (p, last, next) =>
      `INSERT INTO ${p}outbox_declared_schedule VALUES ('b', 'nightly', '30 2 * * *', 'UTC', 'due', '', ${last});
      INSERT INTO ${p}outbox_schedule VALUES ('nightly', '30 2 * * *', 'UTC', '${'0'.repeat(32)}', ${last}, ${next}, ${last}, NULL, NULL, NULL)`;
    site.sql(
      rows('billing.', "'2020-06-15 00:00Z'", "'2021-06-15 00:00Z'"),
      rows('billing_', 1592179200e6, 1623715200e6),
    );
    await show(page, 'lanes'); // an open list of all tenants is not polled
    await show(page, 'delayed');
    await see(page, 'find schedule.failed in its log');
    await page.getByRole('row', { name: /nightly.*Overdue.*30 2 \* \* \*.*UTC.*2020.*2021/ }).waitFor();
    site.sql('DELETE FROM billing.outbox_declared_schedule', 'DELETE FROM billing_outbox_declared_schedule');
  },

  async a_dead_letter_is_retried_after_a_count(site, page) {
    site.publish('{"n": 7, "note": "refused"}');
    await show(page, 'dead-letters');
    await refresh(page, 'Retry group');
    await button(page, 'Retry group').click();
    await see(page, 'This retries 1 dead letter.');
    site.write('fixed', '');
    await confirm(page, 'Retry', 'handler fixed', 'Resolved: 1.');
    await see(page, 'No dead letters.');
    assert.match(site.read('ledger.got'), /refused/);
    rmSync(`${site.folder}/fixed`);
  },

  async bulk_actions_change_what_they_counted(site, page) {
    for (const key of 'abc') site.enqueue(key === 'c' ? 'other' : 'acme', key, '{"note": "refused"}');
    await show(page, 'lanes');
    await until(async () => (await button(page, 'Refresh').click(), await page.locator('.badge.bad').count()) === 4);
    await show(page, 'lanes?tenant=acme');
    await button(page, 'Discard all').click();
    await see(page, 'Discard 2 messages');
    await see(page, 'The destination may already have 2 of these');
    await page.getByLabel('without checking').check();
    await confirm(page, 'Discard', 'test data', 'Discarded: 2.');
    await show(page, 'lanes');
    await button(page, 'Retry all').click();
    await see(page, 'Retry 1 message');
    site.write('fixed', '');
    await confirm(page, 'Retry', 'receiver fixed', 'Retried: 1.');
    await until(() => site.read('erp.got').includes('refused'));
    rmSync(`${site.folder}/fixed`);
  },

  async destinations_and_consumers_pause_and_a_cursor_moves(site, page) {
    await show(page, 'workers');
    await button(page, 'Pause').click();
    await confirm(page, 'Pause', 'maintenance', 'ana@example.com: maintenance');
    site.enqueue('acme', 'paused', '{}');
    await show(page, '');
    await page.locator('.verdict.warn h2', { hasText: /^\d+ warnings?$/ }).waitFor();
    await show(page, 'workers');
    await button(page, 'Resume').click();
    await confirm(page, 'Resume', 'done', 'Destination resumed.');
    await show(page, 'consumers');
    await button(page, 'Pause').click();
    await confirm(page, 'Pause', 'replay', 'ana@example.com: replay');
    await button(page, 'Move cursor').click();
    await page.getByLabel('Continue after').fill('end');
    await confirm(page, 'Preview', 'replay', '→ 1');
    await button(page, 'Move').click();
    await see(page, 'Cursor moved.');
    await button(page, 'Resume').click();
    await confirm(page, 'Resume', 'done', 'Colony resumed.');
  },

  async the_keyboard_reaches_the_live_tail_and_an_event(site, page) {
    await show(page, '');
    for (const key of 'ge') await page.keyboard.press(key);
    await see(page, '"n":7');
    site.publish(`{"n": ${BIG}}`);
    await see(page, `{"n":${BIG}}`);
    for (const key of ['j', 'Enter']) await page.keyboard.press(key);
    await see(page.locator('pre'), `"n": ${BIG}`);
  },

  async one_message_is_retried_or_discarded_and_one_dead_letter_is_retried(site, page) {
    const dropped = site.enqueue('acme', 'one', '{"note": "refused, dropped"}');
    site.enqueue('acme', 'one', '{"note": "refused, kept"}');
    site.publish('{"n": 8, "note": "refused"}');
    await show(page, `message?id=${dropped}`);
    await refresh(page, /^Dead$/);
    await button(page, 'Discard').click();
    await page.getByLabel('What the destination has').fill('nothing');
    await capture(page, 'discard');
    await confirm(page, 'Discard', 'a duplicate', 'Message discarded.');
    await page.getByRole('row', { name: /discarded.*a duplicate.*nothing/ }).waitFor();
    await show(page, 'dead-letters');
    await refresh(page, /^#2$/);
    await show(page, 'lane?tenant=acme&aggregate_type=invoice&aggregate_key=one');
    await refresh(page, /^Dead$/);
    site.write('fixed', '');
    await button(page, 'Retry').click();
    await confirm(page, 'Retry', 'receiver fixed', 'Queued for delivery.');
    await refresh(page, 'Nothing is waiting');
    assert.ok(site.read('erp.got').includes('refused, kept') && !site.read('erp.got').includes('dropped'));
    await show(page, 'dead-letter?id=2');
    await button(page, 'Retry').click();
    await confirm(page, 'Retry', 'handler fixed', 'Resolved: 1.');
    await see(page.locator('.badge'), 'Resolved');
    rmSync(`${site.folder}/fixed`);
  },

  async a_probe_asks_for_a_reason_and_is_audited(site, page) {
    site.write('down', '');
    for (const key of 'pqrst') for (const tenant of ['acme', 'initech']) site.enqueue(tenant, key, '{}');
    await show(page, 'workers');
    await refresh(page, 'Breaker open');
    await button(page, 'Probe now').click();
    await capture(page, 'probe');
    await confirm(page, 'Probe', 'is it back', 'Probe requested.');
    await show(page, 'audit');
    await page.getByRole('row', { name: /ana@example.com.*probed.*erp.*is it back/ }).waitFor();
    rmSync(`${site.folder}/down`);
    await until(
      () => site.run('outbox probe --destination erp'.split(' ')) && site.run('outbox lanes --json'.split(' ')) === '',
    );
  },
};

const reading = {
  async hostile_text_stays_text_on_every_screen_and_in_exports_and_axe_finds_nothing(site, page) {
    const routes = await fill(site, page, HOSTILE);
    const unmasked = HOSTILE.split(' onerror')[0]; // the server masks the rest in error texts
    await page.setViewportSize({ width: 375, height: 800 });
    for (const [route, showsText] of Object.entries(routes)) {
      await show(page, route);
      const seen = await page
        .locator('main')
        .evaluate((main) => ({
          text: main.textContent,
          images: main.querySelectorAll('img').length,
          failure: main.querySelector('.failure')?.textContent,
          overflows: document.documentElement.scrollWidth > innerWidth,
        }));
      assert.deepEqual(
        { ...seen, text: !showsText || seen.text.includes(unmasked) || seen.text },
        { text: true, images: 0, failure: undefined, overflows: false },
        `${route}: ${JSON.stringify(seen)}`,
      );
    }
    await page.setViewportSize({ width: 1280, height: 800 });
    const found = [];
    for (const [i, route] of site.postgres ? [] : Object.keys(routes).entries()) {
      await page.emulateMedia({ colorScheme: i % 2 ? 'dark' : 'light' });
      await show(page, route);
      found.push(...(await violations(page)).map((text) => `${route}: ${text}`));
    }
    assert.deepEqual(found, []);
    await show(page, 'tenants');
    const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Export CSV').click()]);
    assert.ok(readFileSync(await download.path(), 'utf8').includes(`\r\n"'${HOSTILE.replace('"', '""')}","erp","2"`));
  },

  async an_ended_login_keeps_the_page_and_what_was_typed(site, page) {
    await show(page, 'lanes?destination=erp');
    await button(page, 'Retry all').click();
    await see(page, 'This retries');
    await page.getByLabel('Reason').fill('half a thought');
    assert.deepEqual(await violations(page), []);
    await page.evaluate(() => fetch('/console/logout', { method: 'POST' }).then(() => {}));
    await button(page.locator('dialog'), 'Retry').click();
    await page.locator('dialog').getByRole('link', { name: 'Log in' }).click();
    await page.locator('dialog:not(:has(.banner)) .preview').waitFor();
    assert.equal(await page.getByLabel('Reason').inputValue(), 'half a thought');
    assert.equal(page.url(), `${site.origin}/console/#/lanes?destination=erp`);
    await page.keyboard.press('Escape');
  },

  async a_payload_is_searched_and_its_value_is_in_no_url(site, page) {
    const urls = [],
      record = (request) => urls.push(request.url()),
      rows = page.locator('main tbody tr');
    site.publish('{"n": 8101, "note": "needle"}');
    site.publish('{"n": 8102, "note": "needle"}');
    await show(page, 'events');
    page.on('request', record);
    for (const [condition, count] of [
      ['note=needle', 2],
      ['n=8101', 1],
    ]) {
      await page.getByLabel('Payload').fill(condition);
      await page.keyboard.press('Enter');
      await until(
        async () => (await rows.count()) === count && (await rows.filter({ hasText: 'needle' }).count()) === count,
      );
    }
    await see(rows, '8101');
    const kept = await page.evaluate(() =>
      JSON.stringify([navigation.entries().map((entry) => entry.url), sessionStorage, localStorage]),
    );
    assert.doesNotMatch(kept + urls.join() + site.read('serve.log'), /needle/);
    page.off('request', record);
    await button(page, 'Remove n=8101').click();
    await see(rows, '8102');
    await button(page, 'Remove note=needle').click();
  },

  async times_are_typed_and_shown_in_the_readers_zone(site) {
    const page = await logIn(site, 'ana', { timezoneId: 'America/Sao_Paulo', locale: 'en-GB' });
    const [, late] = ['2025-03-04T02:59:59.99Z', '2025-03-05T02:30:10.25Z', '2025-03-05T03:00:00Z'].map((time) =>
      site.publish('{"n": 3}', '--timestamp', time),
    );
    await show(page, `event?id=${late}`);
    const copied = await page.locator('dd:has(time)').first().innerText();
    assert.match(copied, /^2025-03-04 23:30:10.25 -03:00 \(/);
    await show(page, 'events');
    for (const [time, rows] of [
      ['2025-03-04', 1],
      ['05/03/2025', 1],
      [copied, 1],
      ['2025-03-05 02:30 UTC', 1],
      ['2025-03-04 23:29', 0],
    ])
      assert.equal(await filter(page, { timestamp_inicio: time, timestamp_fim: time }), rows, time);
    await page.getByLabel('Calendar: From').fill('2025-03-03');
    assert.equal(await filter(page, { timestamp_fim: '2025-03-04' }), 2);
    assert.deepEqual(
      await page.locator('.calendar [name]').evaluateAll((inputs) => inputs.map((input) => input.value)),
      ['2025-03-03', '2025-03-04'],
    );
    await page.locator('[name=timestamp_fim]').fill('2025-02-30');
    assert.match(
      await page.locator('[name=timestamp_fim]').evaluate((input) => input.validationMessage),
      /Enter a date/,
    );
    await page.context().close();
  },

  async a_day_keeps_the_hour_that_the_clocks_repeat(site) {
    const page = await newPage(site, { timezoneId: 'America/Santiago' });
    await page.goto(`${site.origin}/console/`);
    assert.deepEqual(
      await page.evaluate(async () => {
        const { formatBound, parseBound } = await import('./core/time.js');
        return [
          parseBound('2025-04-05', true),
          formatBound('2025-04-06T03:59:59.999999Z', true),
          formatBound('2025-04-06T03:30:00Z', false),
        ];
      }),
      ['2025-04-06T03:59:59.999999Z', '2025-04-05', '2025-04-05 23:30:00 -04:00'],
    );
    await page.context().close();
  },

  async the_search_takes_a_short_id_or_an_aggregate_key_and_messages_show_their_state(site, page) {
    const id = site.enqueue('acme', 'INV 7', '{}'),
      event = site.publish('{"n": 4}', '--tenant', 'acme', '--aggregate-type', 'invoice', '--aggregate-key', 'INV 7');
    const search = async (text, name) => {
      await page.locator('#find').fill(text);
      await page.keyboard.press('Enter');
      await page.locator('main').getByRole('link', { name, exact: true }).click();
    };
    await until(() => site.read('erp.got').includes(id));
    await show(page, 'messages');
    assert.equal(await filter(page, { aggregate_key: 'INV 7 ' }), 1);
    await search(await page.locator('main code.id').innerText(), 'Message');
    await see(page.locator('.heading'), id);
    await search(event.slice(-8), 'Event');
    await see(page.locator('.heading'), event);
    await search('INV 7', 'Events of this aggregate key');
    await search(CORRELATION, 'Story');
    await see(page.locator('.story'), 'invoice / INV 7');
    for (const key of ['INV 8', 'INV 9', 'INV 10', 'INV 11']) {
      const further = site.enqueue('acme', key, '{}');
      await until(() => site.read('erp.got').includes(further));
    }
    await show(page, `story?id=${id}&scan=1`);
    await see(page.locator('.callout'), 'messages of billing may be missing');
    assert.deepEqual(await violations(page), []);
    await capture(page, 'story');
    await page.getByRole('link', { name: 'Search further' }).click();
    await page.locator('main[aria-busy=false][data-route$="scan=10"] .story').waitFor();
    await search(' INV 7 ', 'Aggregate');
    await page.getByRole('link', { name: 'Its own messages' }).click();
    await see(page.locator('main tbody'), 'Delivered erp');
    await page.getByLabel('State').selectOption('DeadLettered');
    await see(page, 'No message matches.');
  },

  async a_login_without_a_tenant_is_not_green_and_a_logout_ends_the_providers_session(site) {
    const page = await logIn(site, 'noa');
    for (const route of ['lanes', '']) {
      await show(page, route);
      await page.getByRole('heading', { name: 'Your login names no tenant' }).waitFor();
    }
    assert.equal(await page.locator('main .good').count(), 0);
    await button(page, 'Log out').click();
    await button(page, 'Sign out').click();
    await see(page, 'Signed out');
    await page.goto(`${site.origin}/console/`);
    await page.locator('a.primary').waitFor();
    assert.deepEqual(await violations(page), []);
    await page.locator('a.primary').click();
    await page.getByLabel('login').waitFor();
    await page.context().close();
  },

  async a_viewer_has_no_actions_and_a_tenant_sees_only_its_own(site) {
    const viewer = await logIn(site, 'vera');
    await viewer.getByLabel('Language').selectOption('pt-BR');
    for (const route of ['dead-letters', 'consumers', 'workers', 'lanes']) {
      await show(viewer, route);
      assert.deepEqual(
        (await viewer.locator('main button').allTextContents()).filter(
          (text) => !['Filtrar', 'Exportar CSV'].includes(text),
        ),
        [],
      );
    }
    await see(viewer, 'Bloqueios por causa');
    await see(viewer, 'Faixas com mensagens');
    assert.deepEqual(
      await viewer.evaluate(async () => {
        const { localText } = await import(new URL('core/texts.js', location.href).href);
        return ['WEBHOOK_REFUSED: the receiver answered 422: it refuses the message', 'division by zero'].map(
          localText,
        );
      }),
      ['WEBHOOK_REFUSED: o receptor respondeu 422: ele recusa a mensagem', 'division by zero'],
    );
    await show(viewer, '');
    await see(viewer.locator('.verdict'), 'ledger não conseguiu tratar');
    assert.equal(await viewer.locator('main button').count(), 0);
    await viewer.context().close();
    const tenant = await logIn(site, 'tito');
    assert.deepEqual(await tenant.locator('nav a').allTextContents(), [
      'Overview',
      'Lanes',
      'Messages',
      'Delayed',
      'Tenants',
      'Inbox',
      'Types',
    ]);
    for (const route of ['', 'lanes', 'tenants', 'inbox', 'messages']) {
      await show(tenant, route);
      assert.equal(await tenant.locator('.failure').or(tenant.getByText('<img')).count(), 0, route);
    }
    await see(tenant, 'invoice / INV 7');
    await tenant.context().close();
  },

  async an_unreachable_database_is_named_and_the_page_recovers(site, page) {
    const name = psql(site.url, 'SELECT current_database()').trim();
    await show(page, 'dead-letters');
    psql(
      adminUrl,
      `ALTER DATABASE "${name}" ALLOW_CONNECTIONS false; SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '${name}'`,
    );
    try {
      await refresh(page, 'The database is unavailable.');
      await see(page.locator('.stale'), 'ledger');
      await show(page, '');
      await see(page.locator('.verdict'), /Cannot tell|STORE_UNAVAILABLE/);
    } finally {
      psql(adminUrl, `ALTER DATABASE "${name}" ALLOW_CONNECTIONS true`);
    }
    await page.locator('.banner').waitFor({ state: 'detached' });
    await see(page.locator('.verdict'), 'billing → erp');
  },

  async a_stopped_server_is_named(site, page) {
    await show(page, '');
    site.server.kill();
    await refresh(page, 'Trilha does not answer.');
    await see(page.locator('.verdict h2'), 'Cannot tell');
  },
};

const operating = {
  async every_long_list_has_a_second_page(site, page) {
    site.addRows(BULK_LANES, PAGE_AND_MORE);
    for (const route of [
      'lanes?view=all',
      'lane?tenant=bulk&aggregate_type=order&aggregate_key=1',
      'messages',
      'events',
      'dead-letters',
      'inbox',
      'inbox?view=accepted',
      'audit?view=log',
    ]) {
      await show(page, route);
      const second = await turnPage(page, 'Next page'),
        first = await turnPage(page, 'First page');
      assert.deepEqual(
        [first.length, second.length > 0, second.filter((row) => first.includes(row))],
        [50, true, []],
        route,
      );
    }
    await show(page, 'lanes');
    assert.deepEqual([...new Set(await page.locator('.card:has(footer) .badge').allTextContents())], ['Dead']);
  },

  async a_bulk_action_goes_on_past_the_limit_of_one_request(site, page) {
    await show(page, 'lanes?destination=crm');
    await button(page, 'Retry all').click();
    await see(page, 'Retry 1,010 messages');
    await capture(page, 'bulk');
    await confirm(page, 'Retry', 'receiver fixed', 'Retried: 1,010.');
    await see(page, 'No worker delivers to this destination');
    await show(page, 'audit?view=outbox');
    assert.equal((await turnPage(page, 'Next page')).length, 50);
    if (!process.env.TRILHA_ALL_CASES) return;
    site.blockLanes();
    await show(page, 'lanes?destination=crm');
    await button(page, 'Discard all').click();
    await see(page, 'Discard 1,010 messages');
    await page.getByLabel('without checking').check();
    await confirm(page, 'Discard', 'test data', 'Discarded: 1,010.');
    await see(page, 'No worker delivers to this destination'); // for the messages behind one head
  },

  async a_jump_of_the_sequence_is_no_traffic(_, page) {
    assert.deepEqual(
      await page.evaluate(
        async (module) =>
          (await import(module)).rate(
            {
              times: [0, 5, 10, 15].map((s) => new Date(s * 1000).toISOString()),
              series: [{ name: 'last_sequence', of: null, values: [10, 20, 1e9 + 1, 1e9 + 16] }],
            },
            'last_sequence',
          ),
        '/console/core/plot.js',
      ),
      [null, 2, null, 3],
    );
  },

  async the_workers_screen_shows_who_declares_each_handler(site, page) {
    const { worker } = JSON.parse(site.run('worker list --json'.split(' ')));
    const handler = (name) => page.getByRole('row').filter({ has: page.locator('strong', { hasText: name }) });
    site.write(
      'renamed.yaml',
      `serve: {event_log: false, status: {port: 0}}\nsources: [{name: billing, store: '${site.url}', schema: billing}]\n` +
        `destinations: [${site.destination.replace('name: erp', 'name: sap, formerly: erp')}]\n`,
    );
    const renamed = spawn(site.program, ['serve', '--config', 'renamed.yaml'], { ...site.options, stdio: 'ignore' });
    const ended = once(renamed, 'exit');
    try {
      await show(page, 'workers');
      await refresh(page, 'Under the name erp');
      assert.match(await handler('erp').innerText(), /exec [0-9a-f]{6}\s+invoice\.\*\s+Under its own name/);
      assert.deepEqual(await handler('erp').locator('code').allTextContents(), ['invoice.*', worker]);
      assert.match(await handler('sap').innerText(), new RegExp(`:${renamed.pid}:`));
      await capture(page, 'handlers');
      await page.getByLabel('Language').selectOption('pt-BR');
      await see(handler('sap'), 'No nome erp');
      await see(page, 'Declarado por');
      await capture(page, 'handlers-pt');
      await page.getByLabel('Idioma').selectOption('en');
    } finally {
      renamed.kill();
      await ended;
    }
    await button(page, 'Refresh').click();
    await handler('sap').waitFor({ state: 'detached' });
  },

  async the_workers_screen_and_status_show_a_wait_for_a_rate_limit(site, page) {
    const limits = 'concurrency: 3, max_attempts: 4, rate_limit: {max: 1, period_ms: 3600000}';
    site.write(
      'limited.yaml',
      `serve: {event_log: false, status: {port: 0}}\nsources: [{name: billing, store: '${site.url}', schema: billing}]\n` +
        `destinations: [{name: mail, ${limits}, exec: {command: [sh, handle, mail.got]}}]\n`,
    );
    site.run('outbox route mail.sent mail --schema billing'.split(' '));
    for (const key of ['1', '2']) site.enqueue('acme', `mail-${key}`, '{}', 'mail.sent');
    const row = page.getByRole('row').filter({ hasText: 'waiting for its rate limit' });
    const limited = spawn(site.program, ['serve', '--config', 'limited.yaml'], { ...site.options, stdio: 'ignore' });
    const ended = once(limited, 'exit');
    try {
      await show(page, 'workers');
      await refresh(page, 'waiting for its rate limit');
      assert.match(await row.innerText(), /^mail\s+4 attempts\s+3\s+1 in 1 h/);
      assert.deepEqual(await violations(page), []);
      const { stdout } = spawnSync(site.program, ['status'], { ...site.options, encoding: 'utf8' });
      assert.match(stdout, /billing\/mail: attempts 4, concurrency 3, rate 1 in 1 h; waiting for its rate limit/);
    } finally {
      limited.kill();
      await ended;
    }
    site.run('worker run --schema billing --destination mail --once --stdout'.split(' '));
    await button(page, 'Refresh').click();
    await row.waitFor({ state: 'detached' });
  },

  async a_worker_is_drained_and_started_again(site, page) {
    await show(page, 'workers');
    await button(page, 'Drain').click();
    await confirm(page, 'Drain', 'new host', 'The worker is draining.');
    await refresh(
      page,
      process.env.TRILHA_ALL_CASES ? 'No worker is running' : /ana@example.com: new host|No worker is running/,
    );
    await show(page, 'audit');
    await page.getByRole('row', { name: /drained.*new host/ }).waitFor();
    await show(page, 'service');
    const part = page.getByRole('row', { name: 'worker/billing/erp' });
    await button(part, 'Start').click();
    await confirm(page, 'Start', 'back on this host', 'Requested.');
    await see(part, 'Running');
  },

  async a_failed_login_says_why(site) {
    const page = await logIn(site, 'stranger');
    await see(page, 'Your account has no role');
    await capture(page, 'login');
    const started = await page.request.get(`${site.origin}/console/login`, { maxRedirects: 0 });
    await page.goto(
      `${site.origin}/console/callback?error=access_denied&state=${new URL(started.headers().location).searchParams.get('state')}`,
    );
    await see(page, 'The identity provider refused');
    await page.goto(`${site.origin}/console/callback?code=old&state=old`);
    await see(page, 'took too long');
    await page.context().close();
  },

  async trilha_console_shows_every_screen_until_the_logout(site) {
    const link = await site.startLocalConsole(),
      page = await newPage(site);
    await page.goto(link);
    await page.locator('nav').waitFor();
    const routes = await page.locator('nav a').evaluateAll((links) => links.map((one) => one.hash.slice(2)));
    assert.equal(routes.length, 13);
    for (const route of routes) {
      await show(page, route);
      assert.deepEqual(await page.locator('.failure, .banner').allTextContents(), [], route);
    }
    await show(page, 'consumers');
    await button(page, 'Pause').click();
    await confirm(page, 'Pause', 'from my terminal', 'Colony paused.');
    await button(page, 'Log out').click();
    await see(page.locator('main.login'), 'Press Enter');
    assert.equal(await page.getByRole('link', { name: 'Log in' }).count(), 0);
    assert.equal((await page.request.get(`${site.localOrigin}/api/v1/me`)).status(), 401);
    await page.goto(link);
    await see(page, 'This link was already used');
    await capture(page, 'login-local');
    await page.context().close();
  },
};

/** Fifty sources under a path prefix; then a receiver that answers 401. */
async function manySources() {
  const site = Object.assign(new Site(program), { offences: [] });
  const receiver = createServer((_, response) => response.writeHead(401).end()).listen(0, '127.0.0.1');
  try {
    await once(receiver, 'listening');
    site.prefix = '/ops/trilha';
    site.moreSources = Array.from(
      { length: 49 },
      (_, i) => `, {name: module-${i}, store: 'sqlite:${site.folder}/module-${i}.db', schema: billing}`,
    ).join('');
    site.destination = `{name: erp, sources: [billing], types: ['invoice.*'], webhook: {url: 'http://127.0.0.1:${receiver.address().port}/', allow_networks: [127.0.0.0/8]}}`;
    site.run(['outbox', 'install', '--store', `sqlite:${site.folder}/module-0.db`, '--schema', 'billing']);
    for (let i = 1; i < 49; i++) copyFileSync(`${site.folder}/module-0.db`, `${site.folder}/module-${i}.db`);
    await site.start('An invoice was issued');
    const page = await logIn(site, 'ana', { viewport: { width: 1366, height: 768 } }),
      paths = new Set();
    page.on('request', (request) => paths.add(new URL(request.url()).pathname));
    await show(page, '');
    await see(page, 'Nothing is stuck');
    await capture(page, 'sources');
    assert.deepEqual(
      [...paths].filter((path) => path.includes('/api/')),
      ['/ops/trilha/api/v1/overview'],
    );
    const bottoms = await page
      .locator('.tile.good')
      .evaluateAll((tiles) => tiles.map((tile) => tile.getBoundingClientRect().bottom));
    assert.deepEqual([bottoms.length, Math.max(...bottoms) <= 768], [50, true]);
    for (const key of 'abcdef') site.enqueue('acme', key, '{}');
    await page.locator('.issue', { hasText: 'answered 401' }).getByRole('button', { name: 'Probe now' }).waitFor();
    for (const route of ['', 'lanes', 'lane?tenant=acme&aggregate_type=invoice&aggregate_key=f']) {
      await show(page, route);
      await see(page.locator('main .cause'), 'answered 401');
      assert.doesNotMatch(await page.locator('main').innerText(), /`|by themselves/);
      await capture(page, `held-${route.slice(0, 5).replace('?', '')}`);
    }
    assert.deepEqual(site.offences, []);
    await page.context().close();
  } finally {
    receiver.close();
    await site.stop();
  }
}

async function onlyAnOutbox() {
  const site = new Site(program);
  const receiver = createServer((request, response) =>
    request.once('data', (body) => response.writeHead(JSON.parse(body).status).end('{"error": "no"}')),
  ).listen(0, '127.0.0.1');
  await once(receiver, 'listening');
  try {
    site.consumer = '';
    site.destination = `{name: erp, types: ['invoice.*'], webhook: {url: 'http://127.0.0.1:${receiver.address().port}/', allow_networks: [127.0.0.0/8]}}`;
    await site.start('An invoice was issued');
    const id = site.enqueue('beta', '1', '{"status": 422}'),
      page = await logIn(site, 'ana', { viewport: { width: 850, height: 600 } });
    await show(page, '');
    await see(page.locator('.issue strong'), '1 message refused by erp (422)');
    for (const key of 'abcdef') site.enqueue('acme', key, '{"status": 503}');
    await see(page.locator('.issue strong'), 'tenant acme keeps failing at erp (503)');
    await see(page.locator('figure').first(), 'Backlog');
    assert.doesNotMatch((await page.locator('figure').allInnerTexts()).join(), /dead letters|events/i);
    for (const [route, text] of [
      ['', 'next try'],
      ['lanes', 'Next try'],
      ['workers', '1 tenant is failing'],
      ['tenants', 'Failing'],
    ]) {
      await show(page, route);
      await see(page, text);
      await capture(page, `outbox-${route}`);
    }
    await show(page, `message?id=${id}`);
    await button(page, 'Correct').click();
    await confirm(page, 'Open the editor', 'typo', 'keeps its id');
    const box = await button(page, 'Preview').boundingBox();
    assert.ok(box.y + box.height <= 600, 'the buttons are in view');
    await capture(page, 'outbox-correct');
    await page.context().close();
  } finally {
    receiver.close();
    await site.stop();
  }
}

const ONLY_ON = { an_unreachable_database_is_named_and_the_page_recovers: 'postgresql' };
for (const name of process.env.TRILHA_ALL_CASES ? [] : Object.keys({ ...actions, ...reading, ...operating }))
  if (
    /^(times_are|a_day_keeps|the_search|a_login_without|a_payload|a_viewer|one_message|every_long_list|a_bulk_action|a_jump|a_worker|a_failed_login|trilha_console)/.test(
      name,
    )
  )
    ONLY_ON[name] = 'sqlite';

async function screenshots(site, page) {
  const routes = await fill(site, page, 'northwind');
  await page.locator('.toast').waitFor({ state: 'detached' });
  for (const [variant, width, colorScheme, language] of [
    ['dark', 1280, 'dark', 'en'],
    ['pt', 1280, 'light', 'pt-BR'],
    ['phone', 390, 'light', 'pt-BR'],
    ['light', 1400, 'light', 'en'],
    ['narrow', 850, 'light', 'en'],
  ]) {
    await page.setViewportSize({ width: 1280, height: 800 });
    await page.locator('.preferences select').first().selectOption(language);
    await page.setViewportSize({ width, height: width < 850 ? 1400 : 800 });
    await page.emulateMedia({ colorScheme });
    for (const [i, route] of Object.keys(routes).entries()) {
      await show(page, route);
      await capture(page, `${variant}-${String(i).padStart(2, '0')}`);
    }
  }
}

let number = 0;
async function report(name, run) {
  try {
    await run();
    console.log(`ok ${++number} - ${name}`);
    return true;
  } catch (error) {
    console.log(`not ok ${++number} - ${name}\n${error.stack.replace(/^/gm, '# ')}`);
    process.exitCode = 1;
    return false;
  }
}

function checkFiles() {
  const files = readdirSync(source, { recursive: true }).filter((name) => /\.(js|css|html|svg)$/.test(name));
  const bytes = files.reduce((sum, name) => sum + gzipSync(readFileSync(new URL(name, source))).length, 0);
  console.log(`# ${bytes} bytes compressed`);
  assert.ok(files.includes('main.js') && bytes <= 300_000);
  assert.ok(
    readFileSync(new URL('vendor/preact.js', source)).equals(
      readFileSync(new URL('../../../tools/node/node_modules/preact/dist/preact.mjs', import.meta.url)),
    ),
  );
}

/** The cases of a group build on each other, so the first failure ends them. */
async function runInOrder(cases) {
  const site = Object.assign(new Site(program, postgresUrl), { offences: [] }),
    store = postgresUrl ? 'postgresql' : 'sqlite';
  try {
    await site.start(process.env.TRILHA_SCREENSHOTS ? 'An invoice was issued to a customer' : HOSTILE);
    const page = await logIn(site, 'ana');
    for (const [name, run] of Object.entries(cases)) {
      if ((ONLY_ON[name] ?? store) !== store || !name.match(process.env.TRILHA_TEST)) continue;
      if (process.env.TRILHA_SCREENSHOTS && name.startsWith('hostile')) {
        await screenshots(site, page);
        continue;
      }
      if (await report(`${name} ${store}`, () => run(site, page).then(() => assert.deepEqual(site.offences, []))))
        continue;
      console.log(
        [...site.offences, await page.locator('body').innerText()].join('\n').replace(/\n+/g, ' | ').replace(/^/, '# '),
      );
      break;
    }
    await page.context().close();
  } finally {
    await site.stop();
  }
}

if (group === 'sources') {
  await report('the_console_is_small_and_its_library_is_unchanged', checkFiles);
  if ('only_an_outbox'.match(process.env.TRILHA_TEST))
    await report('with_only_an_outbox_its_plots_show_and_failures_have_headlines', onlyAnOutbox);
  if ('fifty_sources'.match(process.env.TRILHA_TEST))
    await report('fifty_sources_fit_on_a_screen_from_one_request_and_held_lanes_show_the_401', manySources);
} else await runInOrder({ actions, reading, operating }[group]);
await browser.close();
console.log(`1..${number}`);
