import { Injectable, Optional } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import type { Health } from '../health/health.js';
import { providersOf } from './discovery.js';
import { EventBusService } from './event-bus.service.js';

/** The provider of Terminus that runs the indicators. */
interface Executor {
  executeHealthIndicators(indicators: (() => object)[]): Promise<{ errors: unknown[] }>;
}

/** Terminus 10 takes every result for a success, and Terminus 12 every rejection for a crash. */
async function terminusNeedsRejection(modules: ModulesContainer | undefined): Promise<boolean> {
  const executor = (modules ? providersOf(modules) : []).find(
    ({ metatype }) => typeof (metatype?.prototype as Partial<Executor>)?.executeHealthIndicators === 'function',
  )?.instance as Executor | undefined;
  const outcome = await executor?.executeHealthIndicators([() => ({ sample: { status: 'down' } })]);
  return outcome?.errors?.length === 0;
}

/** A health indicator for @nestjs/terminus 10 and later; it does not need that package. */
@Injectable()
export class EventBusHealthIndicator {
  constructor(
    private readonly eventBus: EventBusService,
    @Optional() private readonly modules?: ModulesContainer,
  ) {}

  /**
   * Returns the bus's health() under `key`. The store has `timeoutMs` to answer; default: 2,000.
   *
   * It rejects only in an application with Terminus 10, which expects that for the status 'down'.
   */
  async isHealthy<Key extends string = 'eventBus'>(
    key = 'eventBus' as Key,
    timeoutMs?: number,
  ): Promise<Record<Key, Health>> {
    const health = await this.eventBus.health(timeoutMs);
    const result = { [key]: health } as Record<Key, Health>;
    if (health.status === 'down' && (await terminusNeedsRejection(this.modules)))
      throw Object.assign(new Error(`${key} is down: ${health.message}`), { isHealthCheckError: true, causes: result });
    return result;
  }
}
