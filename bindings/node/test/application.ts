// A NestJS application on a fresh store, with the outbox `shop` if it has relay options.
import type { TestContext } from 'node:test';
import { Module, type Provider } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type BusOptions, EventBusModule, EventBusService, type RelayOptions } from 'trilha/nestjs';
import { OutboxModule } from 'trilha/outbox/nestjs';
import { testBusOptions } from 'trilha/testing';
import { freshOptions } from './fixture.js';

export async function startApplication(
  t: TestContext,
  providers: Provider[],
  overrides?: BusOptions,
  relay?: RelayOptions,
) {
  const { options, store, logged } = await freshOptions(overrides);
  const imports = [EventBusModule.forRoot(testBusOptions({ ...options, retryDelayMs: 1 }))];
  if (relay)
    imports.push(OutboxModule.register({ schema: 'shop', origin: 'shop', install: { routes: { a: 'mail' } }, relay }));
  @Module({ imports, providers })
  class AppModule {}
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  t.after(() => app.close());
  const named = (name: string) => logged.filter((each) => each.name === name);
  return { app, bus: app.get(EventBusService), store, logged, named };
}
