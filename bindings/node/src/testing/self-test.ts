// Tries the addon on this machine: locks between processes, wake-ups of the event loop, and a killed writer.
import { type ChildProcess, fork } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { release, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { type EventBus, openBus } from '../bus/bus.js';

/** One result of selfTest(). */
export interface SelfTestFinding {
  /** What was tried. */
  check: 'system' | 'locks' | 'wake_ups' | 'killed_writer';
  /** How it went. */
  level: 'ok' | 'warning' | 'problem';
  /** The result, in a sentence for people. */
  text: string;
}

type Receipt = { eventId: string } | { problem: string };

const TIPO = 'self.tested';
const WRITER = '--trilha-self-test-writer';
const WAIT_MS = 60_000;

const open = (store: string): Promise<EventBus> =>
  openBus({
    store,
    migrate: true,
    types: [{ tipo: TIPO, versao: '1.0.0', schema: { type: 'object', 'x-redacao': 'manter' } }],
    logger: () => undefined,
  });

/** The body of a writer's process. It reports each event that was acknowledged. */
async function writeEvents(store: string, count: number): Promise<void> {
  const tell = (receipt: Receipt): Promise<unknown> => new Promise((done) => process.send?.(receipt, done));
  process.once('disconnect', () => process.exit());
  try {
    const bus = await open(store);
    for (let i = 0; i < count; i++)
      await tell({ eventId: (await bus.publicar({ tipo: TIPO, origem: 'doctor', payload: {} })).event_id });
    await bus.close();
  } catch (error) {
    await tell({ problem: (error as Error).message });
  }
  process.disconnect?.();
}

/** The writers and the bus of one check. */
class Trial {
  readonly #children: ChildProcess[] = [];
  #bus: EventBus | undefined;
  constructor(readonly store: string) {}

  async bus(): Promise<EventBus> {
    return (this.#bus ??= await open(this.store));
  }

  /** Returns the ids that a writer acknowledged before it ended, or was killed after `killAfter` of them. */
  write(count: number, killAfter = Infinity): Promise<string[]> {
    const child = fork(__filename, [WRITER, this.store, String(count)], {
      execArgv: [],
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    const ids: string[] = [];
    this.#children.push(child);
    return new Promise((done, fail) => {
      child.on('error', fail);
      child.on('message', (receipt: Receipt) => {
        if ('problem' in receipt) fail(new Error(`a writer failed: ${receipt.problem}`));
        else if (ids.push(receipt.eventId) === killAfter) child.kill('SIGKILL');
      });
      child.on('close', () =>
        ids.length >= Math.min(count, killAfter) ? done(ids) : fail(new Error('a writer ended early')),
      );
    });
  }

  async requireStored(ids: string[]): Promise<void> {
    const stored = new Set((await (await this.bus()).replayDeSequence(0)).map((event) => event.event_id));
    if (!ids.every((id) => stored.has(id))) throw new Error('an acknowledged event is not in the log');
  }

  async end(): Promise<void> {
    for (const child of this.#children) child.kill('SIGKILL');
    await this.#bus?.close();
  }
}

const CHECKS = {
  async locks(trial: Trial): Promise<string> {
    await trial.requireStored((await Promise.all([40, 40, 40].map((count) => trial.write(count)))).flat());
    return 'three writers at once lost nothing';
  },
  async wake_ups(trial: Trial): Promise<string> {
    const bus = await trial.bus();
    let handler = (): void => undefined;
    const handled = new Promise<void>((done) => (handler = () => done()));
    await bus.consume({ colonia: 'doctor', tipos: [TIPO], from: 'start', handler });
    await Promise.all([trial.write(1), handled]);
    return "a consumer got another process's event";
  },
  async killed_writer(trial: Trial): Promise<string> {
    const ids: string[] = [];
    for (const killAfter of [1, 3, 5]) ids.push(...(await trial.write(1000, killAfter)));
    await trial.requireStored([...ids, ...(await trial.write(1))]);
    return 'killed writers lost nothing that was acknowledged, and blocked nobody';
  },
};

async function inTime<T>(work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>(
    (_, fail) => (timer = setTimeout(() => fail(new Error('the check did not finish')), WAIT_MS)),
  );
  return await Promise.race([work, late]).finally(() => clearTimeout(timer));
}

function makeFolder(parent: string): string | undefined {
  try {
    return mkdtempSync(resolve(parent, 'trilha-self-test-'));
  } catch {
    return undefined;
  }
}

/**
 * Tries the addon on an SQLite log in a temporary folder below the current one, or else the system's. It starts Node
 * processes, needs real timers, and touches no other store. A failed check is a finding, not a rejection.
 */
export async function selfTest(): Promise<SelfTestFinding[]> {
  const here = makeFolder('.');
  const folder = here ?? makeFolder(tmpdir());
  if (folder === undefined) {
    const text = `cannot create a folder here or in ${tmpdir()}: run it in a writable folder`;
    return [{ check: 'system', level: 'problem', text }];
  }
  const system = `Node ${process.version} on ${process.platform} ${release()} ${process.arch}, in ${folder}`;
  const findings: SelfTestFinding[] = [
    here === undefined
      ? { check: 'system', level: 'warning', text: `${system}; the current folder is not writable, and was not tried` }
      : { check: 'system', level: 'ok', text: system },
  ];
  for (const check of ['locks', 'wake_ups', 'killed_writer'] as const) {
    const trial = new Trial(`sqlite:${join(folder, check)}.db`);
    try {
      const text = await inTime(trial.bus().then(() => CHECKS[check](trial))).finally(() => inTime(trial.end()));
      findings.push({ check, level: 'ok', text });
    } catch (error) {
      findings.push({ check, level: 'problem', text: (error as Error).message });
    }
  }
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  return findings;
}

if (process.argv[2] === WRITER && require.main === module) void writeEvents(process.argv[3], Number(process.argv[4]));
