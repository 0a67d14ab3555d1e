/* serve/api: the API's listener. It passes a request through the gate to the routes, then counts and logs it. */
#include "base/diagnostics.h"
#include "serve/serve_internal.h"

static trilha_route run(trilha_call *call) {
  const trilha_route which = trilha_api_answer(call);
  if (call->answer->status == 200 && trilha_text_is(call->request->method, "POST"))
    trilha_monitor_outdate(trilha_serve_of(call)->monitor, false);
  return which;
}

static trilha_route run_callback(trilha_call *call) {
  trilha_api_outbox_callback(call);
  return TRILHA_ROUTE_OUTBOX_CALLBACK;
}

static void refuse(trilha_serve *serve, trilha_refusal refusal, const trilha_caller *caller,
                   trilha_http_answer *answer) {
  static const char *const names[] = {"none", "address", "rate", "token", "role", "signature", "origin", "session"};
  static const unsigned statuses[] = {500, 403, 429, 401, 403, 401, 403, 503};
  char address[TRILHA_ADDRESS_SIZE];
  trilha_fields fields = {0};
  atomic_fetch_add(&serve->counters.refusals[refusal], 1);
  if (refusal == TRILHA_REFUSAL_SESSION)
    trilha_answer_problem(
        answer, statuses[refusal], "LOGIN_UNVERIFIED",
        "this instance cannot verify the login while the database or the identity provider does not answer");
  else
    trilha_answer_problem(answer, statuses[refusal], NULL, NULL);
  if (refusal == TRILHA_REFUSAL_RATE)
    trilha_http_answer_header_add(answer, "Retry-After", "%lld", (long long)caller->retry_s);
  if (refusal == TRILHA_REFUSAL_TOKEN) trilha_http_answer_header_add(answer, "WWW-Authenticate", "Bearer");
  if (refusal == TRILHA_REFUSAL_SIGNATURE)
    trilha_http_answer_header_add(answer, "WWW-Authenticate", "Webhook-Signature");
  trilha_address_format(&caller->client, address);
  trilha_fields_string(&fields, "reason", names[refusal]);
  if (refusal == TRILHA_REFUSAL_TOKEN || refusal == TRILHA_REFUSAL_ROLE)
    trilha_fields_string(&fields, "token", trilha_token_verdict_name(caller->verdict));
  trilha_fields_string(&fields, "address", address);
  trilha_emit(&serve->diagnostics, TRILHA_INFO, "serve.refused", "a request was refused", &fields);
}

static void say_served(trilha_serve *serve, const trilha_call *call, trilha_route which, int64_t took_us) {
  char address[TRILHA_ADDRESS_SIZE];
  trilha_fields fields = {0};
  trilha_address_format(&call->caller.client, address);
  trilha_fields_string(&fields, "route", trilha_route_name(which));
  trilha_fields_text(&fields, "method", call->request->method);
  trilha_fields_i64(&fields, "status", call->answer->status);
  trilha_fields_i64(&fields, "took_us", took_us);
  trilha_fields_string(&fields, "user", call->caller.identity.subject);
  trilha_fields_string(&fields, "address", address);
  trilha_emit(&serve->diagnostics, TRILHA_INFO, "serve.answered", "a request was answered", &fields);
}

void trilha_serve_api_handle(void *user, const trilha_http_request *received, trilha_http_answer *answer) {
  trilha_serve *serve = user;
  trilha_http_request unprefixed = *received;
  unprefixed.path = trilha_gate_path(&serve->gate, received->path);
  const trilha_http_request *request = &unprefixed;
  int64_t started_ns = trilha_clock_monotonic_ns();
  trilha_serve_request state = {serve, serve->sources};
  trilha_call call = {.host = &trilha_serve_host,
                      .host_state = &state,
                      .log = serve->handle,
                      .errors = serve->errors,
                      .diagnostics = serve->diagnostics,
                      .request = request,
                      .answer = answer};
  trilha_route which = TRILHA_ROUTE_NONE;
  trilha_refusal refusal = TRILHA_REFUSAL_NONE;
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  bool is_page = trilha_gate_console(&serve->gate, request, answer, &call.caller, &refusal);
  if (is_page && refusal == TRILHA_REFUSAL_NONE) return;
  bool is_callback = !is_page && trilha_callback_check(&call, &memory, &refusal);
  if (!is_page && !is_callback) refusal = trilha_gate_check(&serve->gate, request, &call.caller);
  if (refusal != TRILHA_REFUSAL_NONE)
    refuse(serve, refusal, &call.caller, answer);
  else
    which = is_callback ? run_callback(&call) : run(&call);
  trilha_answer_localize(request, answer);
  trilha_answer_as_data(answer);
  int64_t took_us = (trilha_clock_monotonic_ns() - started_ns) / 1000;
  trilha_count_answer(&serve->counters, which, answer->status, took_us);
  if (refusal == TRILHA_REFUSAL_NONE) say_served(serve, &call, which, took_us);
}
