/* serve: the API's routes. What is no route is 404 for those let in; nothing here writes an event. */
#include <stdio.h>

#include "base/clock.h"
#include "base/diagnostics.h"
#include "serve/aliases.h"
#include "serve/console_routes.h"

typedef struct route {
  const char *path; /* '*' is one part, which may be empty */
  const char *method;
  trilha_route route;
  void (*run)(trilha_call *call);
} route;

#define SUBJECTS "/api/v1/subjects/"
#define OUTBOX   "/api/v1/outbox/*"
#define MESSAGE  OUTBOX "/messages/*"

/* A path without '*' before one that takes it, too. */
static const route ROUTES[] = {
    {"/api/events", "GET", TRILHA_ROUTE_EVENTS, trilha_api_events},
    {"/api/events/dlq/reprocessar", "POST", TRILHA_ROUTE_REPROCESS, trilha_api_reprocess},
    {"/api/events/trace", "GET", TRILHA_ROUTE_TRACE, trilha_api_trace},
    {"/api/events/trace/*", "GET", TRILHA_ROUTE_TRACE, trilha_api_trace},
    {"/api/events/*", "GET", TRILHA_ROUTE_EVENT, trilha_api_event},
    {"/api/v1/event-types", "GET", TRILHA_ROUTE_TYPES, trilha_api_types},
    {"/api/v1/me", "GET", TRILHA_ROUTE_ME, trilha_api_me},
    {"/api/v1/gauges", "GET", TRILHA_ROUTE_GAUGES, trilha_api_gauges},
    {"/api/v1/overview", "GET", TRILHA_ROUTE_OVERVIEW, trilha_api_overview},
    {"/api/v1/instances/*/start", "POST", TRILHA_ROUTE_INSTANCE_START, trilha_api_instance_start},
    {"/api/v1/instances/*/reload", "POST", TRILHA_ROUTE_INSTANCE_RELOAD, trilha_api_instance_reload},
    {"/api/v1/events", "GET", TRILHA_ROUTE_EVENTS_SEARCH, trilha_api_events_search},
    {"/api/v1/events/search", "POST", TRILHA_ROUTE_PAYLOAD_SEARCH, trilha_api_payload_search},
    {SUBJECTS "report", "POST", TRILHA_ROUTE_SUBJECT_REPORT, trilha_api_subject_report},
    {SUBJECTS "export", "POST", TRILHA_ROUTE_SUBJECT_EXPORT, trilha_api_subject_export},
    {SUBJECTS "erase", "POST", TRILHA_ROUTE_SUBJECT_ERASE, trilha_api_subject_erase},
    {"/api/v1/handlers", "GET", TRILHA_ROUTE_HANDLERS, trilha_api_handlers},
    {"/api/v1/audit-logs/search", "GET", TRILHA_ROUTE_AUDIT_SEARCH, trilha_api_audit_search},
    {"/api/v1/dead-letters/search", "GET", TRILHA_ROUTE_LETTERS_SEARCH, trilha_api_letters_search},
    {"/api/v1/dead-letters/groups", "GET", TRILHA_ROUTE_LETTER_GROUPS, trilha_api_letter_groups},
    {"/api/v1/dead-letters/retry", "POST", TRILHA_ROUTE_LETTERS_RETRY, trilha_api_letters_retry},
    {"/api/v1/dead-letters/*/retry", "POST", TRILHA_ROUTE_LETTER_RETRY, trilha_api_letter_retry},
    {"/api/v1/dead-letters/dismiss", "POST", TRILHA_ROUTE_LETTERS_DISMISS, trilha_api_letters_dismiss},
    {"/api/v1/dead-letters/*/dismiss", "POST", TRILHA_ROUTE_LETTER_DISMISS, trilha_api_letter_dismiss},
    {"/api/v1/consumers/*/retire", "POST", TRILHA_ROUTE_CONSUMER_RETIRE, trilha_api_consumer_retire},
    {"/api/v1/consumers/*/pause", "POST", TRILHA_ROUTE_CONSUMER_PAUSE, trilha_api_consumer_pause},
    {"/api/v1/consumers/*/resume", "POST", TRILHA_ROUTE_CONSUMER_RESUME, trilha_api_consumer_resume},
    {"/api/v1/consumers/*/cursor", "POST", TRILHA_ROUTE_CONSUMER_CURSOR, trilha_api_consumer_cursor},
    {"/api/v1/dead-letters", "GET", TRILHA_ROUTE_LETTERS, trilha_api_letters},
    {"/api/v1/dead-letters/*", "GET", TRILHA_ROUTE_LETTER, trilha_api_letter},
    {"/api/v1/dead-letter-stats", "GET", TRILHA_ROUTE_LETTER_STATS, trilha_api_letter_stats},
    {"/api/v1/consumers", "GET", TRILHA_ROUTE_CONSUMERS, trilha_api_consumers},
    {"/api/v1/audit-logs", "GET", TRILHA_ROUTE_AUDIT, trilha_api_audit},
    {"/api/v1/error-codes", "GET", TRILHA_ROUTE_ERROR_CODES, trilha_api_error_codes},
    {"/api/v1/findings", "GET", TRILHA_ROUTE_FINDINGS, trilha_api_findings},
    {"/api/v1/log", "GET", TRILHA_ROUTE_LOG, trilha_api_log},
    {"/api/v1/outbox/sources", "GET", TRILHA_ROUTE_OUTBOX_SOURCES, trilha_api_outbox_sources},
    {"/api/v1/outbox/find", "GET", TRILHA_ROUTE_OUTBOX_FIND, trilha_api_outbox_find},
    {OUTBOX "/check", "GET", TRILHA_ROUTE_OUTBOX_CHECK, trilha_api_outbox_check},
    {OUTBOX "/status", "GET", TRILHA_ROUTE_OUTBOX_STATUS, trilha_api_outbox_status},
    {OUTBOX "/lanes", "GET", TRILHA_ROUTE_OUTBOX_LANES, trilha_api_outbox_lanes},
    {OUTBOX "/retry", "POST", TRILHA_ROUTE_OUTBOX_RETRY_MANY, trilha_api_outbox_retry_many},
    {OUTBOX "/discard", "POST", TRILHA_ROUTE_OUTBOX_DISCARD_MANY, trilha_api_outbox_discard_many},
    {OUTBOX "/inbox", "GET", TRILHA_ROUTE_OUTBOX_INBOX, trilha_api_outbox_inbox},
    {OUTBOX "/inbox/conflicts", "GET", TRILHA_ROUTE_OUTBOX_CONFLICTS, trilha_api_outbox_conflicts},
    {OUTBOX "/workers", "GET", TRILHA_ROUTE_OUTBOX_WORKERS, trilha_api_outbox_workers},
    {OUTBOX "/workers/*/drain", "POST", TRILHA_ROUTE_OUTBOX_DRAIN, trilha_api_outbox_drain},
    {OUTBOX "/breakers", "GET", TRILHA_ROUTE_OUTBOX_BREAKERS, trilha_api_outbox_breakers},
    {OUTBOX "/probe", "POST", TRILHA_ROUTE_OUTBOX_PROBE, trilha_api_outbox_probe},
    {OUTBOX "/gauges", "GET", TRILHA_ROUTE_OUTBOX_GAUGES, trilha_api_outbox_gauges},
    {OUTBOX "/routes", "GET", TRILHA_ROUTE_OUTBOX_ROUTES, trilha_api_outbox_routes},
    {OUTBOX "/destinations", "GET", TRILHA_ROUTE_OUTBOX_DESTINATIONS, trilha_api_outbox_destinations},
    {OUTBOX "/destinations/*/pause", "POST", TRILHA_ROUTE_OUTBOX_PAUSE, trilha_api_outbox_pause},
    {OUTBOX "/destinations/*/resume", "POST", TRILHA_ROUTE_OUTBOX_RESUME, trilha_api_outbox_resume},
    {OUTBOX "/destinations/*/resend", "POST", TRILHA_ROUTE_OUTBOX_RESEND, trilha_api_outbox_resend},
    {MESSAGE "/attempts/reveal", "POST", TRILHA_ROUTE_OUTBOX_ATTEMPTS_REVEAL, trilha_api_outbox_attempts_reveal},
    {OUTBOX "/blocked", "GET", TRILHA_ROUTE_OUTBOX_BLOCKED, trilha_api_outbox_blocked},
    {OUTBOX "/delayed", "GET", TRILHA_ROUTE_OUTBOX_DELAYED, trilha_api_outbox_delayed},
    {OUTBOX "/lane", "GET", TRILHA_ROUTE_OUTBOX_LANE, trilha_api_outbox_lane},
    {OUTBOX "/tenants", "GET", TRILHA_ROUTE_OUTBOX_TENANTS, trilha_api_outbox_tenants},
    {OUTBOX "/tenants/pause", "POST", TRILHA_ROUTE_OUTBOX_PAUSE, trilha_api_tenant_pause},
    {OUTBOX "/tenants/resume", "POST", TRILHA_ROUTE_OUTBOX_RESUME, trilha_api_tenant_resume},
    {OUTBOX "/operations", "GET", TRILHA_ROUTE_OUTBOX_OPERATIONS, trilha_api_outbox_operations},
    {OUTBOX "/messages", "GET", TRILHA_ROUTE_OUTBOX_MESSAGES, trilha_api_outbox_messages},
    {MESSAGE "/attempts", "GET", TRILHA_ROUTE_OUTBOX_ATTEMPTS, trilha_api_outbox_attempts},
    {MESSAGE "/operations", "GET", TRILHA_ROUTE_OUTBOX_MESSAGE_OPERATIONS, trilha_api_outbox_message_operations},
    {MESSAGE, "GET", TRILHA_ROUTE_OUTBOX_MESSAGE, trilha_api_outbox_message},
    {MESSAGE "/revisions", "GET", TRILHA_ROUTE_OUTBOX_REVISIONS, trilha_api_outbox_revisions},
    {MESSAGE "/receipts", "GET", TRILHA_ROUTE_OUTBOX_RECEIPTS, trilha_api_outbox_receipts},
    {MESSAGE "/receipts", "POST", TRILHA_ROUTE_OUTBOX_RECORD, trilha_api_outbox_record},
    {MESSAGE "/reveal", "POST", TRILHA_ROUTE_OUTBOX_REVEAL, trilha_api_outbox_reveal},
    {MESSAGE "/retry", "POST", TRILHA_ROUTE_OUTBOX_RETRY, trilha_api_outbox_retry},
    {MESSAGE "/cancel", "POST", TRILHA_ROUTE_OUTBOX_CANCEL, trilha_api_outbox_cancel},
    {MESSAGE "/discard", "POST", TRILHA_ROUTE_OUTBOX_DISCARD, trilha_api_outbox_discard},
    {MESSAGE "/correct", "POST", TRILHA_ROUTE_OUTBOX_CORRECT, trilha_api_outbox_correct},
};
enum { ROUTE_COUNT = sizeof ROUTES / sizeof ROUTES[0], ALLOW_SIZE = 64 };

bool trilha_path_fits(const char *pattern, trilha_text path, trilha_text operands[TRILHA_OPERANDS_MAX]) {
  size_t at = 0, count = 0;
  for (; *pattern != '\0'; pattern++) {
    if (*pattern != '*') {
      if (at == path.size || path.data[at++] != *pattern) return false;
      continue;
    }
    size_t from = at;
    while (at < path.size && path.data[at] != '/') at++;
    operands[count++] = (trilha_text){path.data + from, at - from};
  }
  return at == path.size;
}

static bool takes(const route *r, trilha_text method) {
  return trilha_text_is(method, r->method) || (trilha_text_is(method, "HEAD") && strcmp(r->method, "GET") == 0);
}

/* The first of that path; of several with that path the one for the method, if there is one. */
static const route *find(const trilha_http_request *request, trilha_text operands[TRILHA_OPERANDS_MAX]) {
  size_t i = 0;
  while (i < ROUTE_COUNT && !trilha_path_fits(ROUTES[i].path, request->path, operands)) i++;
  if (i == ROUTE_COUNT) return NULL;
  for (size_t k = i; k < ROUTE_COUNT && strcmp(ROUTES[k].path, ROUTES[i].path) == 0; k++)
    if (takes(&ROUTES[k], request->method)) return &ROUTES[k];
  return &ROUTES[i];
}

static void answer_405(trilha_call *call, const route *r) {
  char allow[ALLOW_SIZE] = "";
  for (size_t i = 0; i < ROUTE_COUNT; i++) {
    if (strcmp(ROUTES[i].path, r->path) != 0) continue;
    size_t size = strlen(allow);
    snprintf(allow + size, sizeof allow - size, "%s%s", size == 0 ? "" : ", ",
             strcmp(ROUTES[i].method, "GET") == 0 ? "GET, HEAD" : ROUTES[i].method);
  }
  trilha_answer_problem(call->answer, 405, NULL, NULL);
  trilha_http_answer_header_add(call->answer, "Allow", "%s", allow);
}

bool trilha_operands_decode(trilha_text operands[TRILHA_OPERANDS_MAX], trilha_buffer *memory) {
  size_t size = 0;
  for (size_t i = 0; i < TRILHA_OPERANDS_MAX; i++) size += operands[i].size;
  if (!trilha_buffer_reserve(memory, size + 1)) return false; /* it never moves: decoding only shortens */
  for (size_t i = 0; i < TRILHA_OPERANDS_MAX; i++) {
    size_t from = memory->size;
    if (!trilha_http_decode(operands[i], false, memory)) return false;
    operands[i] = (trilha_text){memory->data + from, memory->size - from};
  }
  return true;
}

/* The log holds what outboxes of all tenants relayed into it, and neither it nor its dead letters, consumers and trail
 * are asked by tenant. The routes of outboxes and subjects check the tenant themselves. */
static bool concerns_all_tenants(const route *r) {
  static const char outboxes[] = "/api/v1/outbox/";
  return r->route != TRILHA_ROUTE_TYPES && r->route != TRILHA_ROUTE_ME && r->route != TRILHA_ROUTE_OVERVIEW &&
         r->route != TRILHA_ROUTE_ERROR_CODES && strncmp(r->path, outboxes, sizeof outboxes - 1) != 0 &&
         strncmp(r->path, SUBJECTS, strlen(SUBJECTS)) != 0;
}

/* A slow archive can hold a request for an hour, so readers of events leave one worker to the other routes. */
static void run_reader(trilha_call *call, const route *r) {
  enum { WAIT_MS = 2000, POLL_MS = 2 };
  trilha_serve *serve = call->serve;
  const trilha_deadline gives_up = trilha_deadline_in_ms(WAIT_MS);
  pthread_mutex_lock(&serve->sample.mutex);
  const bool has_archive = serve->sample.log.log.archive_parts > 0;
  pthread_mutex_unlock(&serve->sample.mutex);
  while (atomic_fetch_add(&serve->readers, 1) >= serve->readers_most && has_archive) {
    atomic_fetch_sub(&serve->readers, 1);
    if (trilha_deadline_passed(gives_up)) {
      trilha_answer_problem(call->answer, 503, "ARCHIVE_UNAVAILABLE", "too many slow reads of events; retry later");
      trilha_http_answer_header_add(call->answer, "Retry-After", "5");
      return;
    }
    trilha_clock_sleep_ms(POLL_MS);
  }
  r->run(call);
  atomic_fetch_sub(&serve->readers, 1);
}

static bool reads_events(const route *r) {
  return r->route == TRILHA_ROUTE_EVENTS || r->route == TRILHA_ROUTE_EVENT || r->route == TRILHA_ROUTE_TRACE ||
         r->route == TRILHA_ROUTE_EVENTS_SEARCH || r->route == TRILHA_ROUTE_PAYLOAD_SEARCH;
}

static trilha_route run(trilha_call *call) {
  const route *r = find(call->request, call->operands);
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (r == NULL) {
    trilha_answer_problem(call->answer, 404, NULL, NULL);
    return TRILHA_ROUTE_NONE;
  }
  if (!takes(r, call->request->method))
    answer_405(call, r);
  else if (call->caller.identity.read_only && strcmp(r->method, "GET") != 0 && r->route != TRILHA_ROUTE_PAYLOAD_SEARCH)
    trilha_answer_problem(call->answer, 403, NULL, NULL);
  else if (!trilha_operands_decode(call->operands, &memory))
    trilha_answer_problem(call->answer, 400, "PATH_INVALID", "the path is not percent-encoded UTF-8");
  else if ((!concerns_all_tenants(r) || trilha_api_all_tenants(call)) && trilha_api_resolve_path(call, r->path))
    reads_events(r) ? run_reader(call, r) : r->run(call);
  if (call->answer->status == 200 && strcmp(r->method, "GET") != 0) trilha_monitor_outdate(call->serve->monitor, false);
  return r->route;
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
  trilha_call call = {.serve = serve, .request = request, .answer = answer};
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
