// Connects to the application's OpenTelemetry API, if it is installed.
import { createRequire } from 'node:module';
import type * as OpenTelemetry from '@opentelemetry/api';

function loadApi(): typeof OpenTelemetry | undefined {
  if (typeof __filename !== 'string') return undefined; // an ESM bundle, which openBus() explains
  try {
    return createRequire(__filename)('@opentelemetry/api') as typeof OpenTelemetry;
  } catch (error) {
    if ((error as { code?: string }).code === 'MODULE_NOT_FOUND') return undefined;
    throw error;
  }
}

const api = loadApi();

/** The W3C Trace Context of the active span. */
export function activeTrace(): { traceparent: string; tracestate?: string } | undefined {
  const span = api?.trace.getSpanContext(api.context.active());
  if (span === undefined || !api?.isSpanContextValid(span)) return undefined;
  const flags = (span.traceFlags & 0xff).toString(16).padStart(2, '0');
  return {
    traceparent: `00-${span.traceId}-${span.spanId}-${flags}`,
    tracestate: span.traceState?.serialize() || undefined,
  };
}

/** Calls `work` with the given span as the parent of the spans that it starts. */
export function withTrace<T>(traceparent: string, tracestate: string | undefined, work: () => T): T {
  if (api === undefined) return work();
  const [, traceId, spanId, flags] = traceparent.split('-');
  const traceState = tracestate === undefined ? undefined : api.createTraceState?.(tracestate);
  const span = { traceId, spanId, traceFlags: parseInt(flags, 16), traceState, isRemote: true };
  return api.context.with(api.trace.setSpanContext(api.context.active(), span), work);
}
