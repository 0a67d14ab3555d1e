/* serve: events as CloudEvents 1.0.2, the JSON format. */
#include <strings.h>

#include "json/json.h"
#include "serve/serve_internal.h"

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

static void optional(trilha_buffer *out, const char *name, const char *text) {
  if (text != NULL) trilha_add_member(out, false, name, text);
}

void trilha_write_cloudevent(trilha_buffer *out, const trilha_event *event) {
  trilha_buffer_add_string(out, "{\"specversion\":\"1.0\"");
  trilha_add_member(out, false, "id", event->event_id);
  trilha_buffer_add_string(out, ",\"source\":\"");
  trilha_buffer_add_percent_encoded(out, trilha_text_of(event->origem), "");
  trilha_buffer_add_char(out, '"');
  trilha_add_member(out, false, "type", event->tipo);
  trilha_add_member(out, false, "time", event->timestamp);
  trilha_buffer_add_string(out, ",\"dataschema\":\"urn:trilha:");
  trilha_buffer_add_percent_encoded(out, trilha_text_of(event->tipo), "");
  trilha_buffer_add_char(out, ':');
  trilha_buffer_add_percent_encoded(out, trilha_text_of(event->versao_schema), "");
  trilha_buffer_add_char(out, '"');
  trilha_add_member(out, false, "datacontenttype", "application/json");
  optional(out, "subject", event->aggregate_key);
  optional(out, "partitionkey", event->aggregate_key);
  optional(out, "aggregatetype", event->aggregate_type);
  optional(out, "correlationid", event->correlacao_id);
  optional(out, "causationid", event->causation_id);
  trilha_buffer_add_format(out, ",\"sequence\":\"%lld\"", (long long)event->sequence_number);
  trilha_buffer_add_format(out, ",\"logsequence\":\"%lld\"", (long long)event->sequence_number);
  if (event->aggregate_sequence > 0)
    trilha_buffer_add_format(out, ",\"aggregatesequence\":\"%lld\"", (long long)event->aggregate_sequence);
  trilha_add_member(out, false, "recordedtime", event->criado_em);
  optional(out, "traceparent", event->traceparent);
  optional(out, "tracestate", event->tracestate);
  optional(out, "tenantid", event->tenant_id);
  optional(out, "companyid", event->company_id);
  const char *state = event->payload_estado == TRILHA_PAYLOAD_COMPLETO ? "completo" : "redigido";
  trilha_add_member(out, false, "payloadestado", state);
  trilha_add_member(out, false, "payloadstate", state);
  trilha_buffer_add_string(out, ",\"data\":");
  trilha_buffer_append(out, event->payload, event->payload_size);
  trilha_buffer_add_char(out, '}');
}
