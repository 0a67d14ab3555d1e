// The cases of bindings/conflict-cases.json, which the .NET packages run too.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Pool } from 'pg';
import { Inbox } from 'trilha/outbox';
import { PACKAGE, freshBus } from './fixture.js';

interface Case {
  name: string;
  conflict: 'raised' | 'thrown' | 'detected';
  sqlstate?: string;
  losses: number;
  after_a_race?: boolean;
  calls: [number, number];
}

const { cases } = JSON.parse(readFileSync(join(PACKAGE, '../conflict-cases.json'), 'utf8')) as { cases: Case[] };

for (const given of cases)
  test(`one attempt makes the listed calls of ${given.name}`, async (t) => {
    const { bus, store } = await freshBus(t);
    await bus.installOutbox({ schema: 'shop', routes: { placed: 'stock' } });
    const [pool, other] = [new Pool({ connectionString: store }), new Pool({ connectionString: store })];
    t.after(() => Promise.all([pool.end(), other.end()]));
    await pool.query('CREATE TABLE counter AS SELECT 0 AS n');
    let current: Pick<Case, 'conflict' | 'sqlstate' | 'losses'>;
    let calls = 0;
    const inbox = new Inbox(pool, { schema: 'shop', consumer: 'stock', isolationLevel: 'repeatable read' });
    const handler = inbox.handler(async (tx) => {
      if (++calls > current.losses) return;
      if (current.conflict === 'thrown') throw Object.assign(new Error('lost'), { code: '40001', severity: 'ERROR' });
      if (current.conflict === 'raised') await tx.query(`DO $$ BEGIN RAISE SQLSTATE '${current.sqlstate}'; END $$`);
      await tx.query('SELECT n FROM counter');
      await other.query('UPDATE counter SET n = n + 1');
      await tx.query('UPDATE counter SET n = 0');
    });
    async function deliver(next: typeof current): Promise<unknown> {
      [current, calls] = [next, 0];
      return await handler({ message_id: randomUUID(), body: '{}' } as never, {} as never);
    }
    if (given.after_a_race) await deliver({ conflict: 'detected', losses: 1 });

    const sqlstate = await deliver(given).catch((error: { sqlstate: string }) => error.sqlstate);

    assert.ok(calls >= given.calls[0] && calls <= given.calls[1], `${calls} calls`);
    assert.equal(sqlstate, calls > given.losses ? undefined : (given.sqlstate ?? '40001'));
  });
