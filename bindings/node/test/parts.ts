// Splits a long test program: TRILHA_TEST_PART=2/3 registers every third case, starting with the second.
import { type TestContext, test as register } from 'node:test';

const [part, parts] = (process.env.TRILHA_TEST_PART ?? '1/1').split('/').map(Number);
let count = 0;

export function test(name: string, run: (t: TestContext) => Promise<void>): void {
  if (count++ % parts === part - 1) void register(name, run);
}
