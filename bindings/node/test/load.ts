// A NestJS application under load, for a test to kill or terminate: node load.js OPTIONS_JSON JOURNAL HOOKS
// It appends a line to the journal for each acknowledged publish and each handled event.
import { openSync, writeSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Injectable, Module, type OnApplicationBootstrap } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventBusModule, EventBusService, type EventoConsultado, type TrilhaError } from 'trilha/nestjs';

const PUBLISHERS = 8;
const journal = openSync(process.argv[3], 'a');
const note = (what: string, event: EventoConsultado) => writeSync(journal, `${what} ${event.sequence_number}\n`);

@Injectable()
class Load implements OnApplicationBootstrap {
  #stopping = false;
  constructor(private readonly eventBus: EventBusService) {}

  async onApplicationBootstrap(): Promise<void> {
    let consumed = 0;
    this.eventBus.inscrever('a', 'live', async (event) => {
      await nextTurn();
      note('live', event);
    });
    await this.eventBus.consume({
      colonia: 'durable',
      tipos: ['a'],
      from: 'start',
      handler: async (event) => {
        await nextTurn();
        note('consumed', event);
        if (++consumed === 20) process.send?.('busy');
      },
    });
    for (let i = 0; i < PUBLISHERS; i++) void this.#publish();
  }

  /** Requests arrive until the HTTP server closes, which is after this hook. */
  beforeApplicationShutdown(): void {
    this.#stopping = true;
  }

  async #publish(): Promise<void> {
    try {
      while (!this.#stopping)
        note('acknowledged', await this.eventBus.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 0 } }));
    } catch (error) {
      if ((error as TrilhaError).code !== 'ASYNC_CLOSED') throw error;
    }
  }
}

@Module({ imports: [EventBusModule.forRoot(JSON.parse(process.argv[2]))], providers: [Load] })
class AppModule {}

/** Repeats the signal once the bus has begun to close, as npm does. */
function echoSignal({ session }: EventBusService): void {
  const close = session.close.bind(session);
  session.close = (...values) => {
    process.kill(process.pid, 'SIGINT');
    return close(...values);
  };
}

void NestFactory.createApplicationContext(AppModule, { logger: ['error'] }).then((app) => {
  if (process.argv[4] === 'hooks') app.enableShutdownHooks();
  if (process.argv[4] === 'a removed listener') process.on('SIGTERM', process.abort).off('SIGTERM', process.abort);
  if (process.argv[4] === 'an echo') echoSignal(app.get(EventBusService));
  process.send?.('hooked');
});
