// Prints the console's table of consumers as Chromium shows it, one JSON array of cells for each row: console.mjs LOGIN_LINK.
import { TIMEOUT_MS, launchBrowser, show } from '../console/site.mjs';

const browser = await launchBrowser();
try {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, locale: 'en' });
  page.setDefaultTimeout(TIMEOUT_MS);
  await page.goto(process.argv[2]);
  await page.locator('main[data-route]').waitFor();
  await show(page, 'consumers');
  for (const row of await page.locator('main tr').all()) console.log(JSON.stringify(await row.locator('th, td').allInnerTexts()));
} finally {
  await browser.close();
}
