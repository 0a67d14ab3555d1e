// The storage card in headless Chromium, on a partitioned and archived log: storage.mjs PROGRAM POSTGRES_URL. Prints TAP.
import assert from 'node:assert/strict';
import { Site, TIMEOUT_MS, launchBrowser, show } from './site.mjs';

const [program, url] = process.argv.slice(2);
const site = new Site(program, url), browser = await launchBrowser();
try {
  await site.start('An invoice was issued');
  site.sql(`INSERT INTO core.event_log (event_id, tipo, origem, payload, criado_em)
    SELECT gen_random_uuid(), 'invoice.paid', 'billing', '{}', timestamptz '2024-01-15Z' + n / 2 * interval '1 month' FROM generate_series(0, 15) n`);
  site.publish('{"n": 1}');
  for (const words of ['log partition --yes', 'archive run --to cold --before 2025-01-01 --yes']) site.run(words.split(' '));

  const page = await browser.newPage({ locale: 'en' }), errors = [];
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on('pageerror', (error) => errors.push(error.stack));
  await page.goto(`${site.origin}/console/#/types`);
  await page.locator('a.primary').click();
  await page.getByLabel('login').fill('ana');
  await page.getByRole('button', { name: 'Log in', exact: true }).click();
  await page.locator('main[data-route="#/types"]').waitFor();
  await show(page, 'service');
  const card = page.locator('section.card', { has: page.getByRole('heading', { name: 'Storage' }) });
  await card.getByText('event_log_1').waitFor();
  const text = (await card.innerText()).replace(/\s+/g, ' ');
  for (const expected of [/In the database [\d.]+ KiB/i, /2, open for \d{4}-\d\d/, /KiB, 16 events, 8 files/, /event_log_1 – .* event_log_0 \d{4}-\d\d/,
    /2024-08 1 2 [\d.]+ KiB .*2024-03 1 2 [\d.]+ KiB 2 older: trilha archive list/]) assert.match(text, expected);
  if (process.env.TRILHA_SCREENSHOTS) await card.screenshot({ path: `${process.env.TRILHA_SCREENSHOTS}/storage.png` });

  site.sql("UPDATE core.event_log_partition SET month = month - interval '2 months'");
  await page.getByRole('button', { name: 'Refresh', exact: true }).click();
  await card.getByText('Maintenance overdue').waitFor();
  assert.deepEqual(errors, []);
  console.log('ok 1 - the_service_screen_shows_sizes_partitions_and_the_archive\n1..1');
} finally {
  await browser.close();
  await site.stop();
}
