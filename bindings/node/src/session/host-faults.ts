// Faults in how the application uses Trilha that cannot be refused. They go to the log once, and stay in health().
import type { Health } from '../bus/bus.js';
import type { HealthWarning } from '../health/checks.js';

/** The message has no host name, path or data, because health endpoints are often public. */
export interface HostFault {
  /** 'error': a guarantee is broken. 'warn': a protection is missing. */
  level: 'warn' | 'error';
  name: string;
  message: string;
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
