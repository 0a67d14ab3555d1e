// Faults in how the application uses Trilha that cannot be refused. They go to the log once, and stay in health().
import type { Health } from '../bus.js';
import type { HealthWarning } from './checks.js';
import { warnProcess } from '../outbox/warnings.js';

/** The message has no host name, path or data, because health endpoints are often public. */
export interface HostFault {
  /** 'error': a guarantee is broken. 'warn': a protection is missing. */
  level: 'warn' | 'error';
  name: string;
  message: string;
}

/** @internal */
export const openBuses = new Set<{ report(fault: HostFault): void }>();

/** @internal For transactions and inboxes, which have no bus. Without an open one, it is a process warning. */
export function reportToAll(fault: HostFault): void {
  if (openBuses.size === 0) warnProcess(fault.name, fault.message);
  for (const bus of openBuses) bus.report(fault);
}

/** @internal */
export function withHostFaults<H extends Omit<Health, 'status'>>(health: H, faults: Iterable<HostFault>): H {
  const result = { ...health };
  for (const { level, name, message } of faults) {
    const found: HealthWarning = { check: 'application', kind: name, code: null, text: message };
    if (level === 'warn') result.warnings = [...(result.warnings ?? []), found];
    else result.findings = [...(result.findings ?? []), { state: 'broken', ...found }];
  }
  return result;
}
