/* routes: the three queries of specification 000, section 5.4. */
#include "json/json.h"
#include "routes/routes_internal.h"
#include "view/log.h"

enum { TRACE_MOST = 500 };

static void answer_page(trilha_call *call, const trilha_events_page *page, bool keyset) {
  trilha_buffer *out = &call->answer->body;
  bool cloud = trilha_wants_cloudevents(call->request);
  if (cloud) {
    trilha_buffer_add_char(out, '[');
    for (size_t i = 0; i < page->count; i++) {
      if (i != 0) trilha_buffer_add_char(out, ',');
      trilha_write_cloudevent(out, &page->linhas[i]);
    }
  } else {
    trilha_view_open_list(out);
    for (size_t i = 0; i < page->count; i++) trilha_view_event(out, &page->linhas[i], NULL);
    trilha_view_close_page(out, page, keyset);
  }
  trilha_buffer_add_string(out, cloud ? "]\n" : "\n");
  call->answer->status = 200;
  call->answer->content_type = cloud ? "application/cloudevents-batch+json" : "application/json";
  trilha_http_answer_header_add(call->answer, "Vary", "Accept");
}

static void query(trilha_call *call, const trilha_events_filter *filter) {
  trilha_events_page *page = NULL;
  trilha_error error = {0};
  if (trilha_events_query(call->log, filter, &page, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
    return;
  }
  answer_page(call, page, filter->without_total);
  trilha_events_page_free(page);
}

void trilha_api_events(trilha_call *call) {
  enum { TIPO, ORIGEM, CORRELACAO, INICIO, FIM, SEQUENCE_INICIO, SEQUENCE_FIM, LIMITE, DESLOCAMENTO, APOS, COUNT };
  trilha_parameter p[COUNT] = {
      [TIPO] = {.name = "tipo"},
      [ORIGEM] = {.name = "origem"},
      [CORRELACAO] = {.name = "correlacao_id"},
      [INICIO] = {.name = "timestamp_inicio"},
      [FIM] = {.name = "timestamp_fim"},
      [SEQUENCE_INICIO] = {.name = "sequence_inicio", .is_number = true},
      [SEQUENCE_FIM] = {.name = "sequence_fim", .is_number = true, .least = 1},
      [LIMITE] = {.name = "limite", .is_number = true, .least = 1},
      [DESLOCAMENTO] = {.name = "deslocamento", .is_number = true},
      [APOS] = {.name = "apos", .is_number = true},
  };
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (!trilha_api_parameters(call, p, COUNT, &memory)) return;
  if (p[APOS].given && p[DESLOCAMENTO].given) {
    trilha_answer_problem(call->answer, 400, "PARAMETER_INVALID",
                          "apos and deslocamento are two kinds of pagination: give only one");
    return;
  }
  int64_t from = p[SEQUENCE_INICIO].number;
  if (p[APOS].given && p[APOS].number + 1 > from) from = p[APOS].number + 1;
  trilha_events_filter filter = {.tipo = p[TIPO].text,
                                 .origem = p[ORIGEM].text,
                                 .correlacao_id = p[CORRELACAO].text,
                                 .timestamp_inicio = p[INICIO].text,
                                 .timestamp_fim = p[FIM].text,
                                 .sequence_inicio = from,
                                 .sequence_fim = p[SEQUENCE_FIM].number,
                                 .limite = p[LIMITE].number,
                                 .deslocamento = p[DESLOCAMENTO].number,
                                 .without_total = p[APOS].given};
  query(call, &filter);
}

void trilha_api_event(trilha_call *call) {
  trilha_event *event = NULL;
  trilha_error error = {0};
  if (!trilha_api_no_parameters(call)) return;
  if (trilha_event_get(call->log, call->operands[0], &event, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
    return;
  }
  bool cloud = trilha_wants_cloudevents(call->request), batch = trilha_wants_only_batches(call->request);
  if (batch) trilha_buffer_add_char(&call->answer->body, '[');
  if (cloud)
    trilha_write_cloudevent(&call->answer->body, event);
  else
    trilha_view_event(&call->answer->body, event, NULL);
  trilha_buffer_add_string(&call->answer->body, batch ? "]\n" : "\n");
  call->answer->status = 200;
  call->answer->content_type = batch   ? "application/cloudevents-batch+json"
                               : cloud ? "application/cloudevents+json"
                                       : "application/json";
  trilha_http_answer_header_add(call->answer, "Vary", "Accept");
  trilha_event_free(event);
}

void trilha_api_trace(trilha_call *call) {
  if (!trilha_api_no_parameters(call)) return;
  if (call->operands[0].size == 0) {
    trilha_answer_problem(call->answer, 400, "UUID_INVALID",
                          "a trace requires a correlation id: /api/events/trace/UUID");
    return;
  }
  trilha_events_filter filter = {.correlacao_id = call->operands[0], .limite = TRACE_MOST};
  query(call, &filter);
}
