// For bench/console: console_screens.mjs LOGIN_LINK ROUTE... prints for each route the median of three times, in ms, until its screen has all its data.
import { launchBrowser, show } from '../tests/console/site.mjs';

const [link, ...routes] = process.argv.slice(2);
const browser = await launchBrowser(), page = await browser.newPage();
await page.goto(link);
await page.locator('main[aria-busy=false]').waitFor();
for (const route of routes) {
  const times = [];
  for (let i = 0; i < 3; i++) {
    await show(page, 'find'); // reads nothing, so the next screen starts without data
    await page.waitForTimeout(500); // stays under the default rate limit
    const began = performance.now();
    await show(page, route);
    await page.evaluate(() => new Promise(requestAnimationFrame));
    times.push(performance.now() - began);
    const failures = await page.locator('.failure, .banner').allTextContents();
    if (failures.length > 0) throw new Error(`#/${route}: ${failures.join(' ')}`);
  }
  console.log(times.sort((a, b) => a - b)[1]);
}
await browser.close();
