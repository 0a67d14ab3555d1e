import { ConfigurableModuleBuilder, type ConfigurableModuleCls, Global, Module } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import type { BusOptions } from '../session/options.js';
import { EventBusHealthIndicator } from './event-bus.health.js';
import { EventBusService } from './event-bus.service.js';
import { EventBusFirstModule, EventBusLastModule } from './lifecycle.js';

const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } = new ConfigurableModuleBuilder<BusOptions>({
  moduleName: 'EventBus',
})
  .setClassMethodName('forRoot')
  .setFactoryMethodName('createEventBusOptions')
  .build();
// Annotated, because TypeScript before 5.3 cannot parse the type that would be inferred.
/** Provides forRoot() and forRootAsync(). */
const Base: ConfigurableModuleCls<BusOptions, 'forRoot', 'createEventBusOptions'> = ConfigurableModuleClass;

/** The token of the options, for `overrideProvider(EVENT_BUS_OPTIONS).useValue(testBusOptions(…))` in tests. */
export const EVENT_BUS_OPTIONS = MODULE_OPTIONS_TOKEN;

/** @internal Tells OutboxModule.forRoot() that the application has a bus. */
export const IMPORTED_BUS = Symbol('the bus of EventBusModule');

/** Import it once, with forRoot() or forRootAsync(); every module can then inject EventBusService. */
@Global()
@Module({
  imports: [EventBusFirstModule, EventBusLastModule],
  providers: [
    {
      provide: EventBusService,
      inject: [MODULE_OPTIONS_TOKEN, ModulesContainer],
      useFactory: (options: BusOptions, modules: ModulesContainer) => EventBusService.open(options, modules),
    },
    { provide: IMPORTED_BUS, useExisting: EventBusService },
    EventBusHealthIndicator,
  ],
  exports: [EventBusService, EventBusHealthIndicator, IMPORTED_BUS],
})
export class EventBusModule extends Base {}
