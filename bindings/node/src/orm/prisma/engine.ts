// Joins a PrismaClient above its driver: its engine runs a query in the open transaction in place of none. That serves
// SQLite, adapters other than that of `pg`, and a transaction that somebody else began.
import { randomUUID } from 'node:crypto';
import type { Row } from '../../transaction/connection.js';
import { type Scope, frameOn } from '../../transaction/scope.js';
import { type Call, type GuestConnection, SharedTransaction } from '../../transaction/shared-transaction.js';
import { missingMember, wrapMethod } from '../../transaction/wrap-method.js';
import type { PrismaEngine } from './objects.js';

interface Query {
  action: string;
  query: { arguments?: { query?: unknown; parameters?: unknown }; selection: object };
}

interface Itx {
  id: string;
  payload?: unknown;
}

/** @internal */
export interface RequestOptions {
  interactiveTransaction?: Itx;
  transaction?: { kind: string; options?: Partial<Itx> & { isolationLevel?: string } };
}

interface Info extends Partial<Itx> {
  newTxId?: string;
  isolationLevel?: string;
}

interface EngineCall extends Call {
  /** In the open transaction, or without `itx` as the caller asked. */
  send(itx?: Itx): Promise<unknown>;
}

type Request = (
  query: Query,
  options: RequestOptions,
) => Promise<{ data: { queryRaw: { columns: string[]; rows: [][] } } }>;

/** A transaction's id as the client knows it: the real one, or one that stands for a savepoint. */
interface Route {
  run(call: EngineCall): Promise<unknown>;
  isGuest: boolean;
  /** Its open nested transactions. */
  depth: number;
}

interface Hooks {
  request: Request;
  routes: Map<string, Route>;
  transactions: WeakMap<Scope, SharedTransaction<EngineCall>>;
}

/** Prisma reports a batch's failure in its results. */
class FailedBatch extends Error {
  constructor(readonly results: unknown[]) {
    super('a query of the batch failed');
  }
}

const READS = /^(?:find|aggregate|groupBy)/;
const engines = new WeakMap<PrismaEngine, Hooks>();
const beginAt = (level = ''): string => `BEGIN ${level.replace(/(?<=[a-z])(?=[A-Z])/, ' ')}`;

/** Only a raw query has a text. Any other is given one that tells whether it writes. */
function describe({ action, query }: Query): Call {
  const { query: text, parameters } = query.arguments ?? {};
  if (!action.endsWith('Raw') || typeof text !== 'string') return { text: READS.test(action) ? 'SELECT' : 'UPDATE' };
  const needsValues = typeof parameters === 'string' && text.includes('set_config');
  return { text, values: needsValues ? (JSON.parse(parameters) as unknown[]) : undefined };
}

/** Undefined for a caller that is in no such transaction. */
function newGuest(engine: PrismaEngine, { transactions }: Hooks): GuestConnection<EngineCall> | undefined {
  const frame = frameOn(engine);
  return frame?.inWork ? transactions.get(frame.scope)?.guest((call) => call.send()) : undefined;
}

function hookRequests(engine: PrismaEngine, hooks: Hooks): void {
  const routeOf = (id: string | undefined): Pick<Route, 'run'> | undefined =>
    id === undefined ? newGuest(engine, hooks) : hooks.routes.get(id);
  wrapMethod(engine, 'request', (call, values) => {
    const [query, options] = values as [Query, RequestOptions];
    const send = async (itx = options.interactiveTransaction) =>
      call([query, { ...options, interactiveTransaction: itx }]);
    return routeOf(options.interactiveTransaction?.id)?.run({ ...describe(query), send }) ?? call();
  });
  wrapMethod(engine, 'requestBatch', (call, values) => {
    const [queries, options] = values as [Query[], RequestOptions];
    const { kind, options: given } = options.transaction ?? {};
    const route = routeOf(kind === 'itx' ? given?.id : undefined);
    if (route === undefined) return call();
    const send = async (itx?: Itx): Promise<unknown> => {
      const results = (await call(itx && [queries, { ...options, transaction: { kind: 'itx', options: itx } }])) as [];
      if (results.some((result: unknown) => result instanceof Error || 'errors' in Object(result)))
        throw new FailedBatch(results);
      return results;
    };
    const calls = queries.map(describe);
    const text = [...new Set(calls.map((each) => each.text))].join('; ');
    return route
      .run({ text, values: calls.find((each) => each.values)?.values, send })
      .catch((error) => (error instanceof FailedBatch ? error.results : Promise.reject(error)));
  });
}

function hookTransactions(engine: PrismaEngine, hooks: Hooks): void {
  const control = (text: string): EngineCall => ({ text, send: (itx) => execute(hooks, text, itx as Itx) });
  async function begin({ guest, run }: GuestConnection<EngineCall>, info: Info, call: () => unknown): Promise<unknown> {
    if (!guest.joins) return guest.afterEnd(true).then(call);
    await run(control(beginAt(info.isolationLevel)));
    const id = randomUUID();
    hooks.routes.set(id, { run, isGuest: true, depth: 0 });
    return { id };
  }
  wrapMethod(engine, 'transaction', (call, [action, , given]) => {
    const info = (given ?? {}) as Info;
    const id = action === 'start' ? info.newTxId : info.id;
    if (id === undefined) {
      const guest = newGuest(engine, hooks);
      return guest ? begin(guest, info, call) : call();
    }
    const route = hooks.routes.get(id);
    if (route === undefined) return call();
    if (action !== 'start' && route.depth === 0) {
      hooks.routes.delete(id);
      return route.isGuest ? route.run(control(String(action))) : call();
    }
    const name = `prisma_${action === 'start' ? ++route.depth : route.depth--}`;
    const verb = { start: '', commit: 'RELEASE ', rollback: 'ROLLBACK TO ' }[action as 'start'];
    return route.run(control(`${verb}SAVEPOINT ${name}`)).then(() => (action === 'start' ? { id } : undefined));
  });
}

function rawQuery(action: string, sql: string, values: unknown[]): Query {
  return { action, query: { arguments: { query: sql, parameters: JSON.stringify(values) }, selection: {} } };
}

function execute({ request }: Hooks, sql: string, interactiveTransaction: Itx): Promise<unknown> {
  return request(rawQuery('executeRaw', sql, []), { interactiveTransaction });
}

/** @internal The hooks pass everything through until a transaction is shared. Returns false if the engine lacks the methods. */
export function hookEngine(engine: PrismaEngine): boolean {
  const request = Reflect.get(engine, 'request') as Request | undefined;
  if (engines.has(engine) || typeof request !== 'function') return engines.has(engine);
  const hooks: Hooks = { request: request.bind(engine), routes: new Map(), transactions: new WeakMap() };
  for (const name of ['requestBatch', 'transaction']) if (typeof Reflect.get(engine, name) !== 'function') return false;
  engines.set(engine, hooks);
  hookRequests(engine, hooks);
  hookTransactions(engine, hooks);
  return true;
}

/** @internal Shares the open transaction `id` until `scope` ends. Only the adapter of `pg` takes several statements at once. */
export function joinEngine(
  scope: Scope,
  { engine, id }: { engine: PrismaEngine; id: string },
  dialect: 'postgres' | 'sqlite',
  takesSeveral: boolean,
): void {
  if (!hookEngine(engine)) {
    if (scope.joins) throw missingMember("its engine's request() or requestBatch()", true);
    return;
  }
  const hooks = engines.get(engine) as Hooks;
  const itx: Itx = { id };
  const transaction = new SharedTransaction<EngineCall>(scope, {
    dialect,
    send: (call) => call.send(itx),
    async execute(statements) {
      for (const sql of takesSeveral ? [statements.join('; ')] : statements) await execute(hooks, sql, itx);
    },
    async query(sql, values) {
      const { data } = await hooks.request(rawQuery('queryRaw', sql, values), { interactiveTransaction: itx });
      const { columns, rows } = data.queryRaw;
      return rows.map((row: unknown[]) => Object.fromEntries(columns.map((name, i) => [name, row[i]])) as Row);
    },
  });
  hooks.transactions.set(scope, transaction);
  hooks.routes.set(id, { run: transaction.runOwn, isGuest: false, depth: 0 });
  scope.atEnd(() => hooks.routes.delete(id));
}
