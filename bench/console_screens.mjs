// For bench/console: console_screens.mjs LOGIN_LINK ROUTE... prints for each route the median of three times, in ms, until its screen is drawn with all its data.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { findBrowser, show } from '../tests/program/console/site.mjs';

const [link, ...routes] = process.argv.slice(2);
const { chromium, executablePath, args } = findBrowser(), profile = mkdtempSync(join(tmpdir(), 'trilha-console-'));
// Playwright would start the browser in a session of its own, which the kernel schedules apart from the benchmark.
const child = spawn(executablePath, [...args, '--headless', '--no-sandbox', '--no-first-run', '--disable-extensions', '--window-size=1280,800', '--remote-debugging-port=0',
  `--user-data-dir=${profile}`, 'about:blank'], { stdio: ['ignore', 'ignore', 'pipe'] });
try {
  let address;
  for await (const line of createInterface({ input: child.stderr })) if ((address = line.match(/ws:\/\/\S+/)?.[0])) break;
  child.stderr.resume();
  const browser = await chromium.connectOverCDP(address), [page] = browser.contexts()[0].pages();
  await page.goto(link);
  await page.locator('main[aria-busy=false]').waitFor();
  for (const route of routes) {
    const times = [];
    for (let i = 0; i < 3; i++) {
      await show(page, 'find'); // reads nothing, so the next screen starts without data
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
} finally {
  if (child.kill()) await once(child, 'exit');
  rmSync(profile, { recursive: true, force: true, maxRetries: 10 });
}
