/* bus/delivery: the protected call of a handler (executarProtegido, specification 000, section 4.2) and what a handler
 * may ask of its context. */
#if __has_include(<execinfo.h>)
#include <execinfo.h>
#endif
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "bus/timeout.h"

enum {
  STACK_FRAMES = 64,
  FAIL_TEXT_MAX = 1 << 16,
  COLONIA_ROOM = 4 * TRILHA_COLONIA_CHARS_MAX + 1 /* bytes of the longest name, terminated */
};

void trilha_outcome_done(trilha_outcome *outcome) {
  trilha_buffer_done(&outcome->message);
  trilha_buffer_done(&outcome->stack);
  free(outcome->cause);
  outcome->cause = NULL;
}

void trilha_delivery_set_cause(trilha_delivery *delivery, const trilha_cause *cause) {
  if (delivery->outcome->cause == NULL) delivery->outcome->cause = trilha_cause_copy(cause);
}

const char *trilha_delivery_colonia(const trilha_delivery *delivery) {
  return delivery->colonia.data;
}
/* NULL for a batch of several: there is no one event that runs. */
static const trilha_event *running(const trilha_delivery *delivery) {
  return delivery->attempt->count > 1 ? NULL : delivery->attempt->event;
}

const char *trilha_delivery_event_id(const trilha_delivery *delivery) {
  const trilha_event *event = running(delivery);
  return event == NULL ? NULL : event->event_id;
}
const char *trilha_delivery_correlacao_id(const trilha_delivery *delivery) {
  const trilha_event *event = running(delivery);
  return event == NULL ? NULL : event->correlacao_id;
}
const char *trilha_delivery_traceparent(const trilha_delivery *delivery) {
  const trilha_event *event = running(delivery);
  if (delivery->traceparent[0] != '\0') return delivery->traceparent;
  return event == NULL ? NULL : event->traceparent;
}
int64_t trilha_delivery_attempt(const trilha_delivery *delivery) {
  return delivery->attempt->attempt;
}

/* --- failing -------------------------------------------------------------------------------------------- */

/* The stack as it stands, `skip` innermost frames left out: one frame a line. */
static void capture_stack(trilha_buffer *out, int skip) {
#if __has_include(<execinfo.h>) /* musl has no backtrace(): the stack stays empty there */
  void *frames[STACK_FRAMES];
  int count = backtrace(frames, STACK_FRAMES);
  char **names = backtrace_symbols(frames, count);
  for (int i = skip; names != NULL && i < count; i++) {
    if (out->size != 0) trilha_buffer_add_char(out, '\n');
    trilha_buffer_add_string(out, names[i]);
  }
  free(names);
#endif
}

bool trilha_delivery_is_opened(const trilha_delivery *delivery) {
  return delivery->attempt != NULL && delivery->attempt->opened;
}

trilha_status trilha_delivery_fail(trilha_delivery *delivery, const char *format, ...) {
  trilha_outcome *outcome = delivery->outcome;
  if (outcome->message.size != 0) return TRILHA_INVALID; /* the first cause wins */
  va_list args;
  va_start(args, format);
  trilha_buffer_add_arguments(&outcome->message, format, args);
  va_end(args);
  if (outcome->message.size > FAIL_TEXT_MAX)
    outcome->message.size = trilha_utf8_boundary(outcome->message.data, FAIL_TEXT_MAX);
  capture_stack(&outcome->stack, 1);
  return TRILHA_INVALID;
}

trilha_status trilha_delivery_fail_with_stack(trilha_delivery *delivery, trilha_text message, trilha_text stack) {
  trilha_outcome *outcome = delivery->outcome;
  if (outcome->message.size != 0) return TRILHA_INVALID; /* the first cause wins */
  if (message.size > FAIL_TEXT_MAX) message.size = trilha_utf8_boundary(message.data, FAIL_TEXT_MAX);
  if (stack.size > FAIL_TEXT_MAX) stack.size = trilha_utf8_boundary(stack.data, FAIL_TEXT_MAX);
  trilha_buffer_add_text(&outcome->message, message);
  trilha_buffer_add_text(&outcome->stack, stack);
  return TRILHA_INVALID;
}

/* --- the context's publish ------------------------------------------------------------------------------- */

trilha_status trilha_delivery_publish(trilha_delivery *delivery, const trilha_publication *publication,
                                      trilha_publish_result *ret_result, trilha_error *error) {
  trilha_publication with_context = *publication;
  const trilha_event *event = running(delivery);
  if (event != NULL && with_context.correlacao_id.data == NULL)
    with_context.correlacao_id = trilha_text_of(event->correlacao_id);
  if (event != NULL && with_context.causation_id.data == NULL)
    with_context.causation_id = trilha_text_of(event->event_id);
  if (delivery->timed == NULL) return trilha_bus_publish(delivery->bus, &with_context, 1, ret_result, error);
  trilha_error late = {0};
  if (trilha_timed_call_enter(delivery->timed, &late) != TRILHA_OK) {
    *ret_result = (trilha_publish_result){.status = late.status, .error = late};
    return trilha_error_copy(error, &late);
  }
  trilha_status status = trilha_bus_publish(delivery->bus, &with_context, 1, ret_result, error);
  trilha_timed_call_leave(delivery->timed);
  return status;
}

trilha_status trilha_delivery_advance_in(trilha_delivery *delivery, void *connection, trilha_error *error) {
  const trilha_attempt *attempt = delivery->attempt;
  if (connection == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "the connection is NULL");
  if (attempt->advance == NULL)
    return trilha_error_set(error, TRILHA_UNSUPPORTED, "NO_CURSOR",
                            "this delivery has no cursor: only a durable consumer's does");
  if (delivery->timed != NULL) return trilha_timed_call_advance(delivery->timed, connection, error);
  return attempt->advance(attempt->advance_user, connection, error);
}

/* --- the protected call ----------------------------------------------------------------------------------- */

static void say_outcome(const trilha_bus *bus, const trilha_attempt *attempt, bool success, int64_t took_ns) {
  if (bus->diagnostics.emit == NULL) return;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "tipo", attempt->event->tipo);
  trilha_fields_text(&fields, "colonia", attempt->colonia);
  trilha_fields_string(&fields, "event_id", attempt->event->event_id);
  trilha_fields_i64(&fields, "sequence_number", attempt->event->sequence_number);
  if (attempt->count > 1) trilha_fields_i64(&fields, "events", (int64_t)attempt->count);
  trilha_fields_i64(&fields, "attempt", attempt->attempt);
  trilha_fields_i64(&fields, "duration_us", took_ns / 1000);
  trilha_fields_string(&fields, "status", success ? "success" : "failure");
  trilha_emit(&bus->diagnostics, TRILHA_INFO, "event.process", "a handler ran", &fields);
  if (success) return;
  trilha_fields_text(&fields, "handler_nome", attempt->handler_nome);
  trilha_emit(&bus->diagnostics, TRILHA_ERROR, "event.handler_failed", "Falha em manipulador de evento", &fields);
}

/* --- the span ----------------------------------------------------------------------------------------------- */

static size_t count_of(const trilha_attempt *attempt) {
  return attempt->count == 0 ? 1 : attempt->count;
}

/* Where the events came from; *ret_sampled: whether any of them is sampled or carries no context. */
static size_t gather_links(const struct trilha_delivery *delivery, trilha_trace links[TRILHA_SPAN_LINKS_MAX],
                           bool *ret_sampled) {
  const trilha_attempt *attempt = delivery->attempt;
  size_t n = 0, count = count_of(attempt);
  *ret_sampled = false;
  for (size_t i = 0; i < count && n < TRILHA_SPAN_LINKS_MAX; i++) {
    trilha_origin read = {0};
    const trilha_origin *origin = delivery->origin;
    if (origin == NULL) {
      read.known = trilha_trace_parse(trilha_text_of(attempt->event[i].traceparent), &read.trace);
      origin = &read;
    }
    *ret_sampled |= !origin->known || origin->trace.sampled;
    if (origin->known) links[n++] = origin->trace;
  }
  return n;
}

/* A trace of its own: a delivery may come days after its publish, and many times. It is linked, never a child. */
static __attribute__((noinline)) void begin_span(struct trilha_delivery *delivery) {
  trilha_trace links[TRILHA_SPAN_LINKS_MAX];
  bool sampled;
  size_t count = gather_links(delivery, links, &sampled);
  delivery->span.recorded = false;
  delivery->traceparent[0] = '\0';
  delivery->trace = NULL;
  if (sampled) trilha_span_begin_linked(delivery->bus->telemetry, links, count, &delivery->span);
  if (delivery->span.recorded) {
    trilha_trace_format(&delivery->span.own, delivery->traceparent);
    delivery->trace = &delivery->span.own;
  } else if (count > 0) {
    delivery->first = links[0];
    delivery->trace = &delivery->first;
  }
  delivery->now_ns = 0;
}

static void end_span(const struct trilha_delivery *delivery, bool success, int64_t took_ns) {
  trilha_trace links[TRILHA_SPAN_LINKS_MAX];
  const trilha_attempt *attempt = delivery->attempt;
  bool sampled;
  if (!delivery->span.recorded) return;
  trilha_span_facts facts = {.kind = TRILHA_SPAN_PROCESS,
                             .took_ns = took_ns,
                             .colonia = attempt->colonia,
                             .attempt = attempt->attempt,
                             .events = count_of(attempt),
                             .links = links,
                             .link_count = gather_links(delivery, links, &sampled)};
  const trilha_event *event = attempt->event;
  if (facts.events == 1) {
    facts.tipo = trilha_text_of(event->tipo);
    facts.event_id = trilha_text_of(event->event_id);
    facts.origem = trilha_text_of(event->origem);
    facts.sequence_number = event->sequence_number;
    if (event->correlacao_id != NULL) facts.correlacao_id = trilha_text_of(event->correlacao_id);
  }
  /* Not the handler's own words: they may hold what redaction removed. */
  if (!success) facts.error_code = TRILHA_TEXT("HANDLER_FAILED");
  trilha_span_end(delivery->bus->telemetry, &delivery->span, &facts);
}

/* --- one call ------------------------------------------------------------------------------------------------- */

static void explain(trilha_outcome *outcome, trilha_status status) {
  if (outcome->message.size != 0) return;
  trilha_buffer_add_format(&outcome->message, "the handler returned \"%s\" without an error message",
                           trilha_status_name(status));
  capture_stack(&outcome->stack, 0);
}

static void measure(const struct trilha_delivery *delivery, bool success, int64_t took_ns) {
  if (delivery->meter != NULL)
    trilha_meter_add(delivery->meter, success, took_ns);
  else
    trilha_measure_process(delivery->bus->telemetry, delivery->attempt->colonia, success, took_ns);
}

/* A call that failed, or of which somebody is told: apart, so that the others pass by with a few instructions. */
static __attribute__((noinline)) void tell_of_call(struct trilha_delivery *delivery, trilha_status status,
                                                   int64_t took_ns) {
  bool success = status == TRILHA_OK;
  if (!success) explain(delivery->outcome, status);
  say_outcome(delivery->bus, delivery->attempt, success, took_ns);
  end_span(delivery, success, took_ns);
  delivery->now_ns = 0; /* what was told takes time, and is no handler's */
}

void trilha_call_in_context(struct trilha_delivery *delivery) {
  const trilha_bus *bus = delivery->bus;
  const bool heard = bus->diagnostics.emit != NULL, timed = heard || bus->telemetry != NULL;
  int64_t took_ns = 0;
  /* What was found for the last handler of an event that is not sampled is so for the next. */
  if (bus->telemetry != NULL && (delivery->trace == NULL || delivery->span.recorded)) begin_span(delivery);
  int64_t from_ns = delivery->now_ns;
  if (timed && from_ns == 0) from_ns = trilha_clock_monotonic_ns();
  trilha_status status = atomic_load_explicit(&bus->has_limits, memory_order_relaxed)
                             ? trilha_call_within_limit(delivery)
                             : trilha_call_handler(delivery);
  if (timed) {
    int64_t now_ns = trilha_clock_monotonic_ns();
    delivery->now_ns = now_ns;
    if (now_ns > from_ns) took_ns = now_ns - from_ns;
  }
  bool success = status == TRILHA_OK;
  delivery->outcome->success = success;
  if (bus->telemetry != NULL) measure(delivery, success, took_ns);
  if (!success || heard || delivery->span.recorded) tell_of_call(delivery, status, took_ns);
}

/* --- outside a colony's turn ------------------------------------------------------------------------------------ */

void trilha_protected_call(trilha_bus *bus, const trilha_attempt *attempt, trilha_outcome *ret_outcome) {
  char room[COLONIA_ROOM];
  struct trilha_delivery delivery;
  *ret_outcome = (trilha_outcome){0};
  char *colonia = attempt->colonia.size < sizeof room ? room : malloc(attempt->colonia.size + 1);
  if (colonia == NULL) {
    trilha_buffer_add_string(&ret_outcome->message, "out of memory before the handler was called");
    return;
  }
  memcpy(colonia, attempt->colonia.data, attempt->colonia.size);
  colonia[attempt->colonia.size] = '\0';
  trilha_delivery_begin(&delivery, bus, (trilha_text){colonia, attempt->colonia.size});
  delivery.attempt = attempt;
  delivery.outcome = ret_outcome;
  const trilha_nesting outer = trilha_live_nesting(bus->live);
  if (outer.timed != NULL) {
    delivery.ticket = outer.ticket;
    delivery.depth = outer.depth - 1;
  }
  trilha_delivery_enter(bus->live, &delivery);
  trilha_call_in_context(&delivery);
  trilha_delivery_leave(bus->live, &delivery);
  if (outer.timed != NULL) trilha_timed_call_leave(outer.timed);
  if (colonia != room) free(colonia);
}

/* --- a call that ends later -------------------------------------------------------------------------------------- */

void trilha_bus_call_begin(trilha_bus *bus, const trilha_attempt *attempt, trilha_span *ret_span,
                           char traceparent[TRILHA_TRACEPARENT_SIZE]) {
  *ret_span = (trilha_span){0};
  traceparent[0] = '\0';
  if (bus->telemetry == NULL) return;
  struct trilha_delivery delivery = {.bus = bus, .attempt = attempt};
  begin_span(&delivery);
  *ret_span = delivery.span;
  memcpy(traceparent, delivery.traceparent, TRILHA_TRACEPARENT_SIZE);
}

void trilha_bus_call_end(trilha_bus *bus, const trilha_attempt *attempt, const trilha_span *span, bool success,
                         unsigned exceeded_ms, int64_t took_ns) {
  trilha_outcome unused = {0};
  struct trilha_delivery delivery = {.bus = bus, .attempt = attempt, .outcome = &unused, .span = *span};
  if (exceeded_ms != 0) trilha_delivery_time_out(&delivery, exceeded_ms);
  trilha_outcome_done(&unused);
  if (bus->telemetry != NULL) measure(&delivery, success, took_ns);
  say_outcome(bus, attempt, success, took_ns);
  if (span->recorded) delivery.span.began_us = trilha_clock_wall_us() - took_ns / 1000;
  end_span(&delivery, success, took_ns);
}

trilha_delivery *trilha_delivery_defer(trilha_bus *bus, const trilha_attempt *attempt, trilha_outcome *outcome) {
  struct trilha_delivery *delivery = malloc(sizeof *delivery);
  if (delivery == NULL) return NULL;
  *delivery = (struct trilha_delivery){.bus = bus, .attempt = attempt, .outcome = outcome, .colonia = attempt->colonia};
  if (bus->telemetry != NULL) begin_span(delivery);
  delivery->now_ns = trilha_clock_monotonic_ns();
  return delivery;
}

void trilha_delivery_conclude(trilha_delivery *take_delivery, trilha_status status) {
  const int64_t took_ns = trilha_clock_monotonic_ns() - take_delivery->now_ns;
  take_delivery->outcome->success = status == TRILHA_OK;
  if (take_delivery->bus->telemetry != NULL) measure(take_delivery, status == TRILHA_OK, took_ns);
  tell_of_call(take_delivery, status, took_ns);
  free(take_delivery);
}
