// A Node application that does one task with the npm package, and prints its result as JSON. operations/node.py starts it.
const { createConnection } = require('node:net');
const { text } = require('node:stream/consumers');

const task = JSON.parse(process.argv[2]);
const { openBus } = require(task.package);

/** Asks the simulator what the handler does with this event, as the handler program of outside.py does. */
async function ask(event) {
  const socket = createConnection(task.port, '127.0.0.1');
  socket.write(
    `${task.generation} ${task.colony} ${JSON.stringify(event, (_, value) => (typeof value === 'bigint' ? `${value}` : value))}\n`,
  );
  const [, status, error] = /^(\S*) ?(.*)/.exec(await text(socket));
  if (status !== '0' && status !== 'rollback') throw Object.assign(new Error(error), { permanent: status === '65' });
  return status;
}

async function handleAtomically(event, { confirm }) {
  const status = await ask(event);
  const client = new (require(task.driver).Client)(task.store);
  await client.connect();
  try {
    await client.query('BEGIN');
    await client.query('INSERT INTO colony_effect VALUES ($1, $2)', [task.colony, event.payload.n]);
    await confirm((sql, values) => client.query(sql, values));
    if (status === 'rollback') await client.query('SELECT 1 / 0').catch(() => {});
    await client.query('COMMIT');
    if (task.dies) process.kill(process.pid, 'SIGKILL');
  } finally {
    await client.end();
  }
}

const never = () => new Promise(() => {});
const faults = {
  throws: () => Promise.reject(new Error('a bug')),
  hangs: never,
  kills: () => process.kill(process.pid, 'SIGKILL'),
  'forgets an await': () => (faults.throws(), never()),
};

const tasks = {
  async host(bus) {
    const handlers = {
      [task.colony]: (message) => (message.message_id === task.bad ? faults[task.fault]() : ask(message)),
    };
    await bus.startRelay({ schema: task.outbox, handlers, once: true, timeoutMs: 30_000, ...task.options }).done;
    return true;
  },
  async publish(bus) {
    const events = await Promise.all(task.requests.map((request) => bus.publicar(request)));
    return events.map((event) => `${event.sequence_number}`);
  },
  async consume(bus) {
    const handling = task.atomic ? { guarantee: 'atomic', handler: handleAtomically } : { handler: ask };
    await bus.consume({ colonia: task.colony, tipos: task.types, from: 'start', ...task.options, ...handling });
    await bus.waitForDeliveries(task.timeoutMs);
  },
  relay: (bus) => bus.startRelay({ schema: task.outbox, busDestination: 'log', once: true }).done,
  erase: (bus) =>
    bus.eraseSubject({ subject: task.person, tenantId: task.tenant, reason: 'request', force: true }).then(() => null),
  replay: async (bus) =>
    (await bus.replayDeSequence(0)).map((event) => [`${event.sequence_number}`, event.event_id, event.payload]),
};

openBus({
  store: task.store,
  keyring: 'file:keys',
  archive: task.archive,
  handlerTimeoutMs: 0,
  shutdownTimeoutMs: task.timeoutMs,
}).then(async (bus) => {
  const result = await tasks[task.name](bus);
  await bus.close();
  console.log(JSON.stringify(result ?? null));
});
