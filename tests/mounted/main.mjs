// main.mjs HOST PROGRAM COMMAND...: runs the cases of TRILHA_TEST_GROUP on the application that COMMAND starts. Prints TAP.
import access from './access.mjs';
import { cleanups } from './application.mjs';
import hosting from './hosting.mjs';
import pages from './pages.mjs';

// The case with a page comes first in its group: it expects to find no failure but its own.
const { three_clicks_retry_a_message_that_is_still_failing, a_bearer_host_asks_for_a_token_that_stays_out_of_urls, ...otherPages } = pages;
const groups = {
  access: { a_bearer_host_asks_for_a_token_that_stays_out_of_urls, ...access },
  hosting: { three_clicks_retry_a_message_that_is_still_failing, ...hosting },
  pages: otherPages,
};
const [part, parts] = (process.env.TRILHA_TEST_PART ?? '1/1').split('/').map(Number);
const cases = Object.entries(groups[process.env.TRILHA_TEST_GROUP]).filter(
  ([name], index) => index % parts === part - 1 && new RegExp(process.env.TRILHA_TEST ?? '').test(name),
);
console.log(`1..${cases.length}`);
for (const [index, [name, run]] of cases.entries()) {
  try {
    await run();
    console.log(`ok ${index + 1} - ${name}`);
  } catch (error) {
    console.log(`${String(error.stack).replace(/^/gm, '# ')}\nnot ok ${index + 1} - ${name}`);
    process.exitCode = 1;
  }
}
for (const cleanup of cleanups.reverse()) await cleanup();
