// Prints the console's table of consumers as Chromium shows it, one JSON array of cells for each row: console.mjs LOGIN_LINK [POSITION].
// With a position, it then moves the first row there, which must be from offset 0 to 1.
import { TIMEOUT_MS, launchBrowser, show } from '../program/console/site.mjs';

const browser = await launchBrowser();
try {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, locale: 'en' });
  page.setDefaultTimeout(TIMEOUT_MS);
  await page.goto(process.argv[2]);
  await page.locator('main[data-route]').waitFor();
  await show(page, 'consumers');
  for (const row of await page.locator('main tr').all()) console.log(JSON.stringify(await row.locator('th, td').allInnerTexts()));
  if (process.argv[3]) {
    await page.getByRole('button', { name: 'Move cursor' }).first().click();
    await page.getByLabel('Continue at').fill(process.argv[3]);
    await page.getByLabel('Reason').fill('loss accepted');
    await page.getByRole('button', { name: 'Preview', exact: true }).click();
    await page.getByText('0 → 1').waitFor();
    await page.getByRole('button', { name: 'Move', exact: true }).click();
    await page.getByText('Cursor moved.').first().waitFor();
  }
} finally {
  await browser.close();
}
