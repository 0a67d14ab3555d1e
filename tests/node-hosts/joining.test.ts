// The cases of tests/orm/joining.ts with these versions of the clients.
import { after, before, describe } from 'node:test';
import { testJoining } from './joining.ts';
import { CLIENTS } from './orms.ts';
import { STORES, Shop } from './shop.ts';

const KEYS = 'CREATE TABLE taken (note text UNIQUE)';

/** `open` returns a client as those of CLIENTS do. */
export function describeJoining(name: string, store: (typeof STORES)[number], open: (shop: Shop) => unknown): void {
  describe(`joining: ${store}: ${name}`, () => {
    let shop: Shop, client, close: () => Promise<void>;
    before(async () => {
      shop = await Shop.open({ after: (cleanup) => (close = cleanup) }, store);
      client = await open(shop);
      await client.run(client.db, KEYS);
    });
    after(() => close());
    const site = () => ({
      db: client.db,
      outbox: shop.outbox,
      own: client.own,
      stored: async (key: string) => Object.values(await shop.count(key)),
      async insert(on: object, key: string, unique?: boolean) {
        if (unique) await client.run(on, `INSERT INTO taken VALUES ('${key}')`);
        await client.write(on, key);
      },
      count: async (on: object, key: string) =>
        (await client.run(on, `SELECT note FROM effect WHERE note = '${key}'`)).length,
    });
    const synchronous = store === 'sqlite' && ['Drizzle', 'pg'].includes(name);
    testJoining(site, {
      concurrent: true,
      oneConnection: store === 'sqlite',
      own: !synchronous,
      callback: !synchronous,
      ownIsNested: name === 'pg',
    });
  });
}

for (const store of STORES) for (const [name, open] of Object.entries(CLIENTS)) describeJoining(name, store, open);
