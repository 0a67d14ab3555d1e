// An application whose handlers go wrong for the payload { n: BAD } and above. It appends what happens to a journal.
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, workerData } from 'node:worker_threads';
import { Client } from 'pg';
import { type BusOptions, type Delivery, type EventBus, openBus } from 'trilha';
import { Outbox, transaction } from 'trilha/outbox';

export const BAD = 13;
const CALL_MS = 300;
/** No test lasts this long, so none can pass because a lease has expired. */
const leaseMs = 600_000;

const forever = (): Promise<void> => sleep(leaseMs);
const faults = {
  none: () => undefined,
  hang: forever,
  kill: () => process.kill(process.pid, 'SIGKILL'),
  exit: () => process.exit(1),
  'forgotten await': () => (void Promise.reject(new Error('nobody awaits this')), forever()),
  'exit after SIGTERM': () => process.on('SIGTERM', () => process.exit(1)).emit('SIGTERM') && forever(),
  'exit without a failure': () => process.exit(0),
  'run out of memory': () => {
    for (const held: number[][] = []; ;) held.push(Array.from({ length: 100_000 }, Math.random));
  },
};

const reactions = {
  'closes the bus': (bus: EventBus) => bus.close(50).then(() => process.exit(1)),
  'exits with 0': () => process.exit(0),
  'goes on until SIGTERM': (bus: EventBus) =>
    sleep(50).then(() => process.on('SIGTERM', () => void bus.close(50).then(() => process.exit(0))).emit('SIGTERM')),
};

export type Part = 'relay' | 'consumer' | 'concurrent consumer' | 'batch consumer';
export interface Plan {
  parts: Part[];
  fault: keyof typeof faults;
  maxAttempts?: number;
  /** The relay's destinations, in their order. The default is mail. */
  destinations?: string[];
  /** Good calls last so much longer than bad ones. */
  goodExtraMs?: number;
  listener?: [event: 'uncaughtException' | 'unhandledRejection', reaction: keyof typeof reactions];
  /** Good calls last until this file exists. */
  goodAfter?: string;
  /** It commits the message { n: 0 } with a lease for its relay, and dies before it learns of that commit. */
  diesInCommit?: boolean;
}

async function dieInCommit(outbox: Outbox, store: string): Promise<void> {
  const client = new Client(store);
  await client.connect();
  const message = { message_type: 'a', aggregate_type: 'a', aggregate_key: 'k', payload: { n: 0 } };
  for (;;)
    await transaction(client, async (tx) => {
      await outbox.enqueue(tx, message);
      if (!(await tx.query("SELECT FROM shop.outbox_lane WHERE state = 'L'")).rowCount) throw new Error('not leased');
      client.connection.stream
        .removeAllListeners('data')
        .on('data', (data) => data.includes('COMMIT') && faults.kill());
    }).catch(() => sleep(10));
}

async function main(options: BusOptions, journal: string, plan: Plan): Promise<void> {
  const note = (entry: object): void => appendFileSync(journal, `${JSON.stringify(entry)}\n`);
  const bus = await openBus({ ...options, logLevel: 'info', logger: note });
  const handler = async ({ payload }: { payload: Record<string, unknown> }, { attempt }: Delivery): Promise<void> => {
    const n = payload.n as number;
    note({ name: 'began', n, attempt });
    await sleep(n < 0 ? 0 : CALL_MS);
    if (n >= BAD) await faults[plan.fault]();
    if (plan.goodExtraMs) await sleep(plan.goodExtraMs);
    while (n >= 0 && plan.goodAfter !== undefined && !existsSync(plan.goodAfter)) await sleep(10);
    note({ name: 'handled', n });
  };
  const { maxAttempts, listener } = plan;
  if (listener) (process as NodeJS.EventEmitter).prependListener(listener[0], () => void reactions[listener[1]](bus));
  const consumer = { colonia: 'mail', tipos: ['a'], from: 'start' as const, leaseMs, maxAttempts };
  const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
  for (const part of plan.parts) {
    if (part === 'relay')
      outbox.startRelay(bus, {
        handlers: Object.fromEntries((plan.destinations ?? ['mail']).map((name) => [name, handler])),
        leaseMs,
        maxAttempts,
      });
    else if (part === 'consumer') await bus.consume({ ...consumer, handler });
    else if (part === 'concurrent consumer')
      await bus.consume({ ...consumer, handler, concurrency: 8, orderBy: 'none' });
    else
      await bus.consume({
        ...consumer,
        batchHandler: (all, call) => Promise.all(all.map((one) => handler(one, call))),
      });
  }
  if (plan.diesInCommit) await dieInCommit(outbox, options.store as string);
}

if (require.main === module)
  void main(...((isMainThread ? JSON.parse(process.argv[2]) : workerData) as Parameters<typeof main>));
