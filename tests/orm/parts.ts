// Splits a long test program: TRILHA_TEST_PART=2/3 keeps every third suite or top-level test, starting with the second.
import { type TestContext, test } from 'node:test';

const [part, parts] = (process.env.TRILHA_TEST_PART ?? '1/1').split('/').map(Number);
let count = 0;

export const inThisPart = (): boolean => count++ % parts === part - 1;

/** A test outside any suite, which only one of the parts runs. */
export function testOnce(name: string, run: (t: TestContext) => Promise<void>): void {
  if (inThisPart()) void test(name, run);
}
