// Connects to the application's OpenTelemetry API, if it is installed. A tracer that throws never fails Trilha's work.
import { createRequire } from 'node:module';
import type * as OpenTelemetry from '@opentelemetry/api';
import { TrilhaError } from './errors.js';

/** @internal */
export type Span = OpenTelemetry.Span;

/** @internal A W3C Trace Context. */
export interface Trace {
  traceparent?: string;
  tracestate?: string;
}

/** @internal Its attributes follow OpenTelemetry's conventions for messaging. */
export interface SpanDescription {
  name: string;
  operation: 'enqueue' | 'publish' | 'process';
  attributes?: OpenTelemetry.Attributes;
  /** Default: the active span. Without a `traceparent`, the span starts a trace. */
  parent?: Trace;
  links?: Trace[];
}

/** The name of the activity source in .NET. */
const TRACER = 'Trilha';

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

/** The API's provider is a proxy, which has a delegate only after an SDK has registered. */
function currentTracer(): OpenTelemetry.Tracer | undefined {
  const provider = api?.trace.getTracerProvider() as Partial<OpenTelemetry.ProxyTracerProvider> | undefined;
  return provider?.getDelegateTracer ? provider.getDelegateTracer(TRACER) : provider?.getTracer?.(TRACER);
}

/** @internal Whether the application has registered a tracer provider. */
export function hasTracer(): boolean {
  return currentTracer() !== undefined;
}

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

function remoteSpan(traceparent: string, tracestate: string | undefined): OpenTelemetry.SpanContext {
  const [, traceId, spanId, flags] = traceparent.split('-');
  const traceState = tracestate ? api?.createTraceState?.(tracestate) : undefined;
  return { traceId, spanId, traceFlags: parseInt(flags, 16), traceState, isRemote: true };
}

/** Calls `work` with the given span as the parent of the spans that it starts. */
export function withTrace<T>(traceparent: string, tracestate: string | undefined, work: () => T): T {
  if (api === undefined) return work();
  return api.context.with(api.trace.setSpanContext(api.context.active(), remoteSpan(traceparent, tracestate)), work);
}

/** @internal Without a tracer it returns undefined, and does not call `describe`. */
export function startSpan<S>(describe: (subject: S) => SpanDescription, subject: S): Span | undefined {
  const tracer = currentTracer();
  if (api === undefined || tracer === undefined) return undefined;
  try {
    const { name, operation, attributes, parent, links = [] } = describe(subject);
    const options: OpenTelemetry.SpanOptions = {
      kind: operation === 'process' ? api.SpanKind.CONSUMER : api.SpanKind.PRODUCER,
      root: parent !== undefined && !parent.traceparent,
      attributes: {
        'messaging.system': 'trilha',
        'messaging.operation.type': operation === 'process' ? 'process' : 'send',
        'messaging.operation.name': operation,
        ...attributes,
      },
      links: links.flatMap(({ traceparent, tracestate }) =>
        traceparent ? [{ context: remoteSpan(traceparent, tracestate) }] : [],
      ),
    };
    const start = (): Span => tracer.startSpan(name, options);
    return parent?.traceparent ? withTrace(parent.traceparent, parent.tracestate, start) : start();
  } catch {
    return undefined;
  }
}

/** @internal Calls `work` with `span` as the active span. */
export function withSpan<T>(span: Span, work: () => T): T {
  return api === undefined ? work() : api.context.with(api.trace.setSpan(api.context.active(), span), work);
}

/** An error's text can hold personal data, and so can a `name` or `code` that is not Trilha's. */
function errorTypeOf(error: unknown): string {
  if (error instanceof TrilhaError) return error.code;
  const isObject = typeof error === 'object' && error !== null;
  return (isObject && (Object.getPrototypeOf(error) as object | null)?.constructor?.name) || '_OTHER';
}

/** @internal */
export function endSpan(span: Span, failure?: { error: unknown }): void {
  try {
    if (api !== undefined && failure !== undefined)
      span.setStatus({ code: api.SpanStatusCode.ERROR }).setAttribute('error.type', errorTypeOf(failure.error));
    span.end();
  } catch {
    // Nobody could act on it here.
  }
}

/** @internal Runs an enqueue or a publish in `span`, which ends with it. The returned promise settles like that of `send`. */
export function sendInSpan<T>(span: Span, send: () => Promise<T>, idOf: (result: T) => string): Promise<T> {
  return withSpan(span, send).then(
    (result) => {
      endSpan(span.setAttribute('messaging.message.id', idOf(result)));
      return result;
    },
    (error: unknown) => {
      endSpan(span, { error });
      throw error;
    },
  );
}
