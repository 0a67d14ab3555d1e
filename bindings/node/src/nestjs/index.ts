export * from '../index.js';
export { Consume, type ConsumeOptions, type HandlerDecorator, Subscribe } from './decorators.js';
export { EventBusController, EventBusOperatorModule } from './event-bus.controller.js';
export { EventBusHealthIndicator } from './event-bus.health.js';
export { EVENT_BUS_OPTIONS, EventBusModule } from './event-bus.module.js';
export { EventBusService } from './event-bus.service.js';
export { TrilhaExceptionFilter } from './exception.filter.js';
export { PapelOperadorGuard } from './operator.guard.js';
export type { OperatorJwtOptions, OperatorOptions } from './operator.options.js';
