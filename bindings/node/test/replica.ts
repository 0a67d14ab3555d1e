// One process of a NestJS application, whose methods and options are its argument. routes.test.ts starts and drives it.
/* eslint-disable @typescript-eslint/no-unused-vars -- a method must declare its tx */
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type Diagnostic, EventBusService } from 'trilha/nestjs';
import { Handle, Message, Outbox, OutboxModule, type OutboxRootOptions, transaction } from 'trilha/outbox/nestjs';
import Database from 'libsql';
import { Pool } from 'pg';

const ofOrder = { aggregate: 'order', key: 'id' } as const;
const MESSAGES = {
  placed: class extends Message<{ id: string }>('placed', ofOrder) {},
  paid: class extends Message<{ id: string }>('paid', ofOrder) {},
};

export interface Release extends OutboxRootOptions {
  store: string;
  methods: [name: string, type: keyof typeof MESSAGES, retired?: true][];
}
export type Request = 'health' | 'stop' | [type: keyof typeof MESSAGES, id: string];
export type Report = { handled: string } | { logged: Diagnostic } | { answer: unknown };

const report = (what: Report): void => void process.send?.(what);

async function main({ methods, ...options }: Release): Promise<void> {
  const providers = methods.map(([name, type, retired]) => {
    @Injectable()
    class Feature {
      @Handle(MESSAGES[type], name, { retired })
      handle({ payload }: { payload: { id: string } }, _tx: object): void {
        report({ handled: `${name} ${type} ${payload.id}` });
      }
    }
    return Object.defineProperty(Feature, 'name', { value: name });
  });
  const file = /^sqlite:(.*)/.exec(options.store)?.[1];
  const db = file ? new Database(file, { timeout: 60_000 }) : new Pool({ connectionString: options.store });
  const logger = (logged: Diagnostic): void => report({ logged });
  @Module({
    imports: [OutboxModule.forRoot({ client: 'db', logger, ...options })],
    providers: [...providers, { provide: 'db', useValue: db }],
  })
  class AppModule {}
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  async function answer(request: Request): Promise<unknown> {
    if (request === 'health') return await app.get(EventBusService).health(60_000);
    if (request === 'stop') return await app.close().then(() => 'stopped');
    await transaction(db, (tx) => app.get(Outbox).enqueue(tx, new MESSAGES[request[0]]({ id: request[1] })));
    return 'enqueued';
  }
  process.on('message', (request: Request) => {
    answer(request).then(
      (value) => report({ answer: value }),
      ({ code }: { code: string }) => report({ answer: code }),
    );
  });
  process.on('disconnect', () => process.exit());
  report({ answer: 'started' });
}

void main(JSON.parse(process.argv[2]) as Release);
