// Without arguments: runs all colonies, shows a tour and ends. With names of colonies: runs those as a service.
import 'reflect-metadata';
import { createInterface } from 'node:readline';
import { Module, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventBusModule } from 'trilha/nestjs';
import { CaptureModule, CaptureService } from './capture.module.js';
import { ConsoleModule, TOKEN } from './console.module.js';
import { NormalisationModule } from './normalisation.module.js';
import { OrdersModule } from './orders.module.js';
import { PrioritisationModule } from './prioritisation.module.js';
import { PrismaModule, createTables } from './prisma.module.js';
import { tour } from './tour.js';

const COLONIES = new Map<string, Type>([
  ['capture', CaptureModule],
  ['normalisation', NormalisationModule],
  ['prioritisation', PrioritisationModule],
  ['orders', OrdersModule],
]);

async function main(names: string[]): Promise<void> {
  const store = process.env.DATABASE_URL;
  if (!store) throw new Error('set DATABASE_URL to a PostgreSQL database');
  if (!names.every((name) => COLONIES.has(name)))
    throw new Error(`the colonies are: ${[...COLONIES.keys()].join(', ')}`);
  const colonies = [...COLONIES]
    .filter(([name]) => names.length === 0 || names.includes(name))
    .map(([, colony]) => colony);

  @Module({
    imports: [
      PrismaModule,
      EventBusModule.forRoot({ store, migrate: true, types: 'types' }),
      ConsoleModule,
      ...colonies,
    ],
  })
  class AppModule {}

  await createTables();
  const app = await NestFactory.create(AppModule, {
    logger: names.length === 0 ? ['fatal'] : ['warn'],
    abortOnError: false,
  });
  await app.init();
  if (names.length === 0) return tour(app).finally(() => app.close());
  app.enableShutdownHooks();
  if (process.env.CONSOLE_PORT) {
    await app.listen(process.env.CONSOLE_PORT, '127.0.0.1');
    console.log(`console: ${await app.getUrl()}/trilha, with the token ${TOKEN}`);
  }
  console.log(`ready: ${names.join(', ')}`);
  if (!names.includes('capture')) return;
  for await (const line of createInterface({ input: process.stdin })) {
    if (line !== '') console.log(`received ${await app.get(CaptureService).receive(line, 'anonymous')}`);
  }
}

main(process.argv.slice(2)).catch((error: Error) => {
  console.error(error.message);
  process.exit(1);
});
