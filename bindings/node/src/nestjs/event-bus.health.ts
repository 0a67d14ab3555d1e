import { Injectable } from '@nestjs/common';
import type { Health } from '../bus.js';
import { EventBusService } from './event-bus.service.js';

/** A health indicator in the form that @nestjs/terminus 11 and later expect; it does not need that package. */
@Injectable()
export class EventBusHealthIndicator {
  constructor(private readonly eventBus: EventBusService) {}

  /** Returns the bus's health() under `key`, and never rejects. The store has `timeoutMs` to answer; default: 2,000. */
  async isHealthy<Key extends string = 'eventBus'>(
    key = 'eventBus' as Key,
    timeoutMs?: number,
  ): Promise<Record<Key, Health>> {
    return { [key]: await this.eventBus.health(timeoutMs) } as Record<Key, Health>;
  }
}
