/* routes: events as CloudEvents 1.0.2, the JSON format. */
#include <strings.h>

#include "cloudevent/cloudevent.h"
#include "routes/routes_internal.h"

/* "q=0", "q=0.0" and so on: the client does not accept this media type. */
static bool has_zero_weight(trilha_text range) {
  for (size_t i = 1; i + 2 < range.size; i++) {
    if (strchr("; \t", range.data[i - 1]) == NULL || strncasecmp(range.data + i, "q=0", 3) != 0) continue;
    size_t at = i + 3;
    while (at < range.size && (range.data[at] == '0' || range.data[at] == '.')) at++;
    return at == range.size || range.data[at] < '1' || range.data[at] > '9';
  }
  return false;
}

static bool names_type(trilha_text accept, const char *wanted) {
  size_t size = strlen(wanted);
  while (accept.size > 0) {
    const char *comma = memchr(accept.data, ',', accept.size);
    size_t part = comma == NULL ? accept.size : (size_t)(comma - accept.data);
    trilha_text range = {accept.data, part};
    while (range.size > 0 && (range.data[0] == ' ' || range.data[0] == '\t'))
      range = (trilha_text){range.data + 1, range.size - 1};
    bool is_it = range.size >= size && strncasecmp(range.data, wanted, size) == 0 &&
                 (range.size == size || strchr("; \t", range.data[size]) != NULL);
    if (is_it && !has_zero_weight(range)) return true;
    if (comma == NULL) break;
    accept = (trilha_text){comma + 1, accept.size - part - 1};
  }
  return false;
}

static bool accepts(const trilha_http_request *request, const char *type) {
  trilha_text values[TRILHA_HTTP_HEADERS_MAX];
  size_t count = trilha_http_header_values(request, "Accept", values);
  for (size_t i = 0; i < count; i++)
    if (names_type(values[i], type)) return true;
  return false;
}

bool trilha_wants_cloudevents(const trilha_http_request *request) {
  return accepts(request, "application/cloudevents+json") || accepts(request, "application/cloudevents-batch+json");
}

bool trilha_wants_only_batches(const trilha_http_request *request) {
  return accepts(request, "application/cloudevents-batch+json") && !accepts(request, "application/cloudevents+json");
}

void trilha_write_cloudevent(trilha_buffer *out, const trilha_event *event) {
  char digits[2][TRILHA_DIGITS_SIZE];
  const trilha_text sequence = trilha_digits(event->sequence_number, digits[0]);
  const trilha_text state = trilha_text_of(event->payload_estado == TRILHA_PAYLOAD_COMPLETO ? "completo" : "redigido");
  trilha_cloudevent ce = {.fields = {[TRILHA_CE_ID] = trilha_text_of(event->event_id),
                                     [TRILHA_CE_SOURCE] = trilha_text_of(event->origem),
                                     [TRILHA_CE_TYPE] = trilha_text_of(event->tipo),
                                     [TRILHA_CE_TIME] = trilha_text_of(event->timestamp),
                                     [TRILHA_CE_VERSION] = trilha_text_of(event->versao_schema),
                                     [TRILHA_CE_SUBJECT] = trilha_text_of(event->aggregate_key),
                                     [TRILHA_CE_PARTITION_KEY] = trilha_text_of(event->aggregate_key),
                                     [TRILHA_CE_AGGREGATE_TYPE] = trilha_text_of(event->aggregate_type),
                                     [TRILHA_CE_SEQUENCE] = sequence,
                                     [TRILHA_CE_CORRELATION] = trilha_text_of(event->correlacao_id),
                                     [TRILHA_CE_CAUSATION] = trilha_text_of(event->causation_id),
                                     [TRILHA_CE_TENANT] = trilha_text_of(event->tenant_id),
                                     [TRILHA_CE_COMPANY] = trilha_text_of(event->company_id),
                                     [TRILHA_CE_LOG_SEQUENCE] = sequence,
                                     [TRILHA_CE_RECORDED] = trilha_text_of(event->criado_em),
                                     [TRILHA_CE_PAYLOAD_STATE] = state,
                                     [TRILHA_CE_TRACEPARENT] = trilha_text_of(event->traceparent),
                                     [TRILHA_CE_TRACESTATE] = trilha_text_of(event->tracestate),
                                     [TRILHA_CE_PAYLOAD_ESTADO] = state},
                          .payload = {event->payload, event->payload_size}};
  if (event->aggregate_sequence > 0)
    ce.fields[TRILHA_CE_AGGREGATE_SEQUENCE] = trilha_digits(event->aggregate_sequence, digits[1]);
  trilha_cloudevent_write_json(out, &ce);
}
