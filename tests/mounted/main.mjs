// main.mjs HOST PROGRAM COMMAND...: runs all cases on the application that COMMAND starts. Prints TAP.
import access from './access.mjs';
import { cleanups } from './application.mjs';
import hosting from './hosting.mjs';
import pages from './pages.mjs';

// The pages come first: they expect to find no failure but their own.
const cases = Object.entries({ ...pages, ...access, ...hosting }).filter(([name]) => new RegExp(process.env.TRILHA_TEST ?? '').test(name));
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
