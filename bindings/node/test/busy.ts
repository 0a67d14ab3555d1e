// Keeps a bus busy in every way, in a worker thread or in a process that then calls process.exit().
import { isMainThread, parentPort, workerData } from 'node:worker_threads';
import { type BusOptions, openBus } from 'trilha';

export interface Busy {
  options: BusOptions;
  colonia: string;
  ending: 'close' | 'forget' | 'terminate while opening' | 'terminate' | 'exit';
}

async function main({ options, colonia, ending }: Busy): Promise<void> {
  const opening = openBus({ ...options, logger: () => undefined });
  if (ending === 'terminate while opening') parentPort?.postMessage('ready');
  const bus = await opening;
  const publish = (tipo: string) => bus.publicar({ tipo, origem: colonia, payload: { n: 0 } });
  let handled = 0;
  bus.inscrever('a', colonia, () => handled++);
  await Promise.all(Array.from({ length: 20 }, () => publish('a')));
  if (ending === 'close') {
    await bus.close(60_000);
    return parentPort?.postMessage(handled);
  }
  if (ending === 'forget') {
    bus.inscrever('b', colonia, () => Promise.reject(new Error('no')));
    return void publish('b');
  }
  const hang = () => new Promise(() => undefined);
  bus.inscrever('b', `${colonia}-hangs`, hang);
  await bus.consume({ colonia: `${colonia}-consumer`, tipos: ['b'], handler: hang });
  await bus.installOutbox({ schema: 'shop', routes: { '*': 'mail' } });
  bus.startRelay({ schema: 'shop', handlers: { mail: hang } });
  void bus.reentregarParaColonia('b', `${colonia}-hangs`, await publish('b'));
  for (let i = 0; i < 200; i++) void publish('a');
  void bus.replayDeSequence(0);
  if (ending === 'exit') process.exit(0);
  parentPort?.postMessage('ready');
}

void main(isMainThread ? JSON.parse(process.argv[2]) : workerData);
