// Processes that die in their handlers: the next one takes over at once, and only the bad message suffers.
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { Worker } from 'node:worker_threads';
import type { BusOptions } from 'trilha';
import { BAD, type Part, type Plan } from './crashing.js';
import { enqueue } from './enqueue.js';
import { PACKAGE, PATIENCE_MS, freshBus, freshOptions, onPostgres, publish, range, scratch, until } from './fixture.js';
import { test } from './parts.js';

const onWindows = process.platform === 'win32';
const GOOD = range(5);

interface Entry {
  name: string;
  n?: number;
  attempt?: number;
  fields?: Record<string, string>;
}

const hasEnded = (child: ChildProcess): boolean => child.exitCode !== null || child.signalCode !== null;

async function kill(child: ChildProcess): Promise<void> {
  if (!hasEnded(child)) await Promise.all([once(child, 'exit'), child.kill('SIGKILL')]);
}

async function deploy(t: TestContext, overrides: BusOptions = {}) {
  const { bus, store } = await freshBus(t);
  await bus.installOutbox({ schema: 'shop', routes: { a: 'mail' } });
  const { options } = await freshOptions({ store, ...overrides });
  const folder = mkdtempSync(join(scratch, 'app-'));
  const journal = join(folder, 'journal');
  writeFileSync(journal, '');
  const entries = (name: string): Entry[] =>
    readFileSync(journal, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line) as Entry)
      .filter((entry) => entry.name === name);
  const start = (plan: Plan, TRILHA_RUN_DIR = ''): ChildProcess => {
    const argv = [join(__dirname, 'crashing.js'), JSON.stringify([options, journal, plan])];
    const child = spawn(process.execPath, argv, {
      stdio: 'ignore',
      env: { ...process.env, TMPDIR: folder, TRILHA_RUN_DIR },
    });
    t.after(() => kill(child));
    return child;
  };
  return {
    bus,
    store,
    folder,
    entries,
    start,
    startThread(plan: Plan): Worker {
      const worker = new Worker(join(__dirname, 'crashing.js'), {
        workerData: [{ ...options, logger: undefined }, journal, plan],
        resourceLimits: { maxOldGenerationSizeMb: 64 },
      });
      t.after(() => worker.terminate());
      return worker;
    },
    handled: (n: number): boolean => entries('handled').some((entry) => entry.n === n),
    attempts: (n: number) => entries('began').flatMap((entry) => (entry.n === n ? [entry.attempt] : [])),
    send: (part: Part, n: number, key = `k${n}`) =>
      part === 'relay' ? enqueue(store, key, 'a', n) : publish(bus, 'a', n),
    /** Restarts the application as a supervisor does, and returns how often it died. */
    async superviseUntil(plan: Plan, holds: (deaths: number) => unknown): Promise<number> {
      let child = start(plan);
      let deaths = 0;
      await until(() => {
        if (!hasEnded(child)) return holds(deaths);
        deaths++;
        child = start(plan);
        return false;
      });
      return deaths;
    },
  };
}

if (onPostgres)
  test('a restarted relay takes over the lease of an enqueue whose process died in its commit', async (t) => {
    const app = await deploy(t, { keys: undefined });
    await once(app.start({ parts: ['relay'], fault: 'none', diesInCommit: true }), 'exit');
    assert.deepEqual(app.attempts(0), []);
    app.start({ parts: ['relay'], fault: 'none' });
    await until(() => app.handled(0));
    assert.deepEqual([app.attempts(0), app.entries('relay.took_over').length], [[2], 1]);
  });

for (const part of ['relay', 'consumer'] as const) {
  const tookOver = part === 'relay' ? 'relay.took_over' : 'consumer.holder_died';

  test(`a restarted ${part} takes over from a killed one`, async (t) => {
    const app = await deploy(t);
    await app.send(part, BAD);
    const first = app.start({ parts: [part], fault: 'hang' });
    await until(() => app.attempts(BAD).length === 1);
    await kill(first);
    const killedAt = performance.now();
    app.start({ parts: [part], fault: 'none' });
    await until(() => app.attempts(BAD).length === 2);
    t.diagnostic(`resumed ${Math.round(performance.now() - killedAt)} ms after the kill`);
    assert.deepEqual([app.attempts(BAD), app.entries(tookOver).length], [[1, 2], 1]);
  });

  for (const [fault, attempts] of [
    ['run out of memory', [1, 2]],
    ['exit without a failure', [1, 1]],
  ] as const) {
    test(`to ${fault} in a ${part}'s worker thread uses ${attempts[1] === 2 ? 'an' : 'no'} attempt`, async (t) => {
      const app = await deploy(t);
      await app.send(part, BAD);
      const ending = await once(app.startThread({ parts: [part], fault }), 'exit').catch((error) => [error.code]);
      assert.deepEqual(ending, [fault === 'run out of memory' ? 'ERR_WORKER_OUT_OF_MEMORY' : 0]);
      app.startThread({ parts: [part], fault: 'none' });
      await until(() => app.handled(BAD));
      assert.deepEqual(app.attempts(BAD), attempts);
    });
  }

  test(`a ${part} overtakes neither a living peer nor a copy of its file, and takes over when it dies`, async (t) => {
    const app = await deploy(t);
    const [files, copy] = [join(app.folder, 'run'), join(app.folder, 'copy')];
    const first = app.start({ parts: [part], fault: 'hang' }, files);
    if (!onWindows) {
      const hasFile = (): boolean => spawnSync('grep', ['-rq', `:${first.pid}:`, files]).status === 0;
      await until(hasFile);
      renameSync(join(files, readdirSync(files)[0]), join(app.folder, 'removed by a cleaner'));
      await until(hasFile);
    }
    await app.send(part, BAD);
    await until(() => app.attempts(BAD).length === 1);
    // A process that is frozen during a heartbeat would keep SQLite's write lock.
    if (onPostgres && !onWindows) first.kill('SIGSTOP');
    await cp(files, copy, { recursive: true }); // under Wine, cpSync() ends the process
    for (const [i, folder] of [copy, files].entries()) {
      const peer = app.start({ parts: [part], fault: 'none' }, folder);
      await app.send(part, -1 - i);
      await until(() => app.handled(-1 - i) || app.entries('consumer.standing_by').length > i);
      if (folder === copy) await kill(peer);
    }
    assert.deepEqual([app.attempts(BAD), app.entries(tookOver)], [[1], []]);
    await kill(first);
    await until(() => app.handled(BAD));
  });

  // Windows ends the library's threads before it can give anything back.
  for (const fault of onWindows ? [] : (['exit after SIGTERM', 'exit without a failure', 'exit'] as const)) {
    test(`an ${fault} in a ${part} uses ${fault === 'exit' ? 'an' : 'no'} attempt, also on another machine`, async (t) => {
      const app = await deploy(t);
      await app.send(part, BAD);
      await once(app.start({ parts: [part], fault }), 'exit');
      app.start({ parts: [part], fault: 'none' }, join(app.folder, 'elsewhere'));
      await until(() => app.attempts(BAD).length === 2);
      assert.deepEqual(app.attempts(BAD), [1, fault === 'exit' ? 2 : 1]);
    });
  }

  const listeners: NonNullable<Plan['listener']>[] = [
    ['uncaughtException', 'closes the bus'],
    ['unhandledRejection', 'exits with 0'],
    ['unhandledRejection', 'goes on until SIGTERM'],
  ];
  for (const listener of onWindows ? [] : listeners) {
    const isCrash = listener[1] !== 'goes on until SIGTERM';
    test(`a listener for ${listener.join(' that ')} costs a ${part} ${isCrash ? 'an' : 'no'} attempt`, async (t) => {
      const app = await deploy(t);
      await app.send(part, BAD);
      await once(app.start({ parts: [part], fault: 'forgotten await', listener }), 'exit');
      app.start({ parts: [part], fault: 'none' }, join(app.folder, 'elsewhere'));
      await until(() => app.attempts(BAD).length === 2);
      assert.deepEqual(app.attempts(BAD), [1, isCrash ? 2 : 1]);
    });
  }
}

for (const fault of ['kill', 'forgotten await'] as const) {
  test(`after three crashes by a ${fault}, a relay serves the other messages and names the bad one`, async (t) => {
    const app = await deploy(t);
    const goodAfter = join(app.folder, 'go');
    for (const n of [0, 1, BAD, 2, 3, 4]) await app.send('relay', n);
    const deaths = await app.superviseUntil({ parts: ['relay'], fault, goodAfter }, (soFar) => {
      if (soFar >= 2) writeFileSync(goodAfter, '');
      return GOOD.every(app.handled) && app.entries('relay.crashing').length > 0;
    });
    assert.deepEqual([deaths, ...[BAD, ...GOOD].map(app.attempts)], [3, ...range(6).map(() => [1, 2, 3])]);
    const [, id] = /"message_id":"(.*?)"/.exec(JSON.stringify(app.entries('relay.crashing'))) ?? [];
    assert.match(JSON.stringify(await app.bus.health(PATIENCE_MS)), new RegExp(`message ${id} for mail .3 in a row`));
  });

  for (const part of ['consumer', 'concurrent consumer', 'batch consumer'] as const) {
    test(`after three crashes by a ${fault}, a ${part} waits for its lease and names the event`, async (t) => {
      const app = await deploy(t);
      await app.send(part, -1);
      const { event_id } = await publish(app.bus, 'a', BAD);
      const deaths = await app.superviseUntil(
        { parts: [part], fault },
        () => app.entries('consumer.standing_by').length,
      );
      assert.deepEqual([deaths, app.attempts(BAD), app.handled(-1)], [3, [1, 2, 3], true]);
      assert.match(JSON.stringify(app.entries('consumer.crashing')), new RegExp(event_id));
      assert.match(JSON.stringify(await app.bus.health(PATIENCE_MS)), new RegExp(`event ${event_id} for mail`));
    });
  }
}

test('many bad messages pause only their destination, for longer each time, until a probe', async (t) => {
  const app = await deploy(t);
  await app.bus.installOutbox({ schema: 'shop', routes: { a: 'mail', good: 'mail', other: 'sms' } });
  const operator = app.bus.outboxOperator({ schema: 'shop' });
  const goodAfter = join(app.folder, 'go');
  const plan: Plan = { parts: ['relay'], fault: 'kill', goodAfter, destinations: ['mail', 'sms'] };
  for (const i of range(7)) await app.send('relay', BAD + i);
  await enqueue(app.store, 'good', 'good', 0);
  for (const attempt of [1, 2]) {
    const child = app.start({ ...plan, fault: 'hang' });
    await until(() => app.attempts(0).includes(attempt));
    await kill(child);
  }
  writeFileSync(goodAfter, '');
  await once(app.start(plan), 'exit');
  let child = app.start(plan);
  for (const [i, pauseMs] of [5000, 10_000, 20_000, 40_000].entries()) {
    // The first pause ends by itself.
    if (i > 1) await operator.probe('mail', { reason: 'try again' });
    await until(() => hasEnded(child));
    const diedAt = Date.now();
    child = app.start(plan);
    await until(() => app.entries('relay.crash_pause').length > i);
    const beganAt = Date.parse(app.entries('relay.crash_pause')[i].fields?.next_at ?? '') - pauseMs;
    assert.ok(beganAt >= diedAt - 1000 && beganAt <= Date.now(), `pause ${i} lasts ${pauseMs} ms`);
    assert.ok(app.handled(0), 'a suspect of another type goes first');
  }
  await app.send('relay', -1);
  await enqueue(app.store, 'other', 'other', -2);
  await until(() => app.handled(-2));
  assert.match(JSON.stringify(await app.bus.health(PATIENCE_MS)), /mail is paused until/);
  assert.deepEqual([hasEnded(child), app.attempts(-1)], [false, []]);
  await kill(child);
  await operator.probe('mail', { reason: 'fixed' });
  assert.doesNotMatch(JSON.stringify(await app.bus.health(PATIENCE_MS)), /is paused until/);
  app.start({ ...plan, fault: 'none' });
  await until(() => app.handled(-1) && range(7).every((i) => app.handled(BAD + i)));
});

for (const destinations of [
  ['mail', 'pdf'],
  ['pdf', 'mail'],
]) {
  const plan: Plan = { parts: ['relay'], fault: 'kill', destinations, goodExtraMs: 400 };
  const deployWithPdf = async (t: TestContext) => {
    const app = await deploy(t);
    await app.bus.installOutbox({ schema: 'shop', routes: { a: 'mail', invoice: 'pdf' } });
    return { ...app, sendBad: (i: number) => enqueue(app.store, `bad${i}`, 'invoice', BAD + i) };
  };

  test(`of ${destinations.join(' and ')}, only the one whose messages all crash is blamed and paused`, async (t) => {
    const app = await deployWithPdf(t);
    for (const n of GOOD) await app.send('relay', n);
    for (const i of range(20)) await app.sendBad(i);
    await app.superviseUntil(plan, () => app.entries('relay.crash_pause').length > 0);
    assert.deepEqual(GOOD.filter(app.handled), GOOD);
    assert.ok(GOOD.every((n) => app.attempts(n).length <= 3));
    const advice = [...app.entries('relay.crashing'), ...app.entries('relay.crash_pause')];
    assert.deepEqual(
      [...new Set(advice.map(({ fields }) => `${fields?.destination} ${fields?.type}`))],
      ['pdf invoice'],
    );
    const health = JSON.stringify(await app.bus.health(PATIENCE_MS));
    assert.match(health, /for pdf .3 in a row/);
    assert.doesNotMatch(health, /for mail|mail is paused/);
  });

  test(`with ${destinations.join(' and ')}, a new bad message at every restart does not starve a good one`, async (t) => {
    const app = await deployWithPdf(t);
    await app.send('relay', 0);
    // The fourth start is needed if the bad suspect goes first.
    for (let i = 0; i < 4 && !app.handled(0); i++) {
      await app.sendBad(i);
      await once(app.start(plan), 'exit');
    }
    assert.ok(app.handled(0) && app.attempts(0).length <= 3, `attempts: ${app.attempts(0).join()}`);
  });
}

test('a good message that outlasts its turn is not blamed for the bad ones that then run beside it', async (t) => {
  const app = await deploy(t);
  await app.bus.installOutbox({ schema: 'shop', routes: { a: 'mail', invoice: 'pdf' } });
  await app.send('relay', 0);
  for (let i = 0; i < 7 && !app.handled(0); i++) {
    await enqueue(app.store, `bad${i}`, 'invoice', BAD + i);
    await app.bus.outboxOperator({ schema: 'shop' }).probe('pdf', { reason: 'as if the restart took minutes' });
    const child = app.start({ parts: ['relay'], fault: 'kill', destinations: ['pdf', 'mail'], goodExtraMs: 8000 });
    await until(() => hasEnded(child) || app.handled(0));
  }
  assert.ok(app.handled(0), `attempts: ${app.attempts(0).join()}`);
  assert.doesNotMatch(JSON.stringify(app.entries('relay.crashing')), /mail/);
});

test('with a single attempt, only the third message of an aggregate dies of its crashes', async (t) => {
  const app = await deploy(t);
  for (const n of [-1, -2, BAD]) await app.send('relay', n, 'one');
  for (const n of GOOD) await app.send('relay', n);
  const deaths = await app.superviseUntil(
    { parts: ['relay'], fault: 'kill', maxAttempts: 1 },
    () => GOOD.every(app.handled) && app.entries('relay.dead_letter').length > 0,
  );
  const dead = await app.bus.listDeadMessages();
  assert.deepEqual(
    dead.map((message) => [message.aggregate_key, message.behind]),
    [['one', 0]],
  );
  assert.ok(deaths <= 4 && app.attempts(-1).length <= 2 && app.attempts(-2).length <= 2, `${deaths} deaths`);
});

test("a relay's bad message makes no dead letter of a consumer's event in the same process", async (t) => {
  const app = await deploy(t);
  const goodAfter = join(app.folder, 'go');
  await Promise.all([app.send('consumer', 1), app.send('relay', BAD)]);
  for (const attempt of [1, 2]) {
    const child = app.start({ parts: ['consumer', 'relay'], fault: 'hang', goodAfter });
    await until(() => app.attempts(1).includes(attempt) && app.attempts(BAD).includes(attempt));
    await kill(child);
  }
  await app.superviseUntil(
    { parts: ['relay', 'consumer'], fault: 'kill', maxAttempts: 1 },
    () => app.handled(1) && app.entries('relay.dead_letter').length > 0,
  );
  assert.deepEqual([app.attempts(1), await app.bus.listDeadLetters()], [[1, 2, 3], []]);
});

test('an open bus leaves a rejection to its default action once the last listener is gone', async () => {
  const { options } = await freshOptions();
  const script = `require('trilha').openBus(${JSON.stringify(options)}).then(() => {
    process.once('unhandledRejection', () => setImmediate(() => Promise.reject(new Error('second'))));
    Promise.reject(new Error('first'));
  })`;
  const { status, stderr } = spawnSync(process.execPath, ['-e', script], { cwd: PACKAGE, encoding: 'utf8' });
  assert.deepEqual([status, /^Error: second/m.test(stderr)], [1, true]);
});

test('an open bus leaves a signal to a library that counts the listeners', async () => {
  const { options } = await freshOptions();
  const script = `require('trilha').openBus(${JSON.stringify(options)}).then(async (bus) => {
    const counts = [], count = () => counts.push(process.listenerCount('SIGTERM'));
    await process.on('SIGTERM', count);
    process.emit('SIGTERM');
    process.off('SIGTERM', count);
    count();
    console.log(counts.join());
    return bus.close();
  })`;
  assert.match(spawnSync(process.execPath, ['-e', script], { cwd: PACKAGE, encoding: 'utf8' }).stdout, /^1,0$/m);
});
