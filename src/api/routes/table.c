/* routes: the API's routes. What is no route is 404 for those let in; nothing here writes an event. */
#include <stdio.h>

#include "routes/aliases.h"
#include "routes/routes_internal.h"

typedef trilha_api_route route;

#define SUBJECTS "/api/v1/subjects/"
#define OUTBOX   "/api/v1/outbox/*"
#define MESSAGE  OUTBOX "/messages/*"

/* A path without '*' before one that takes it, too. */
static const route ROUTES[] = {
    {"/api/events", "GET", TRILHA_ROUTE_EVENTS, trilha_api_events},
    {"/api/events/trace", "GET", TRILHA_ROUTE_TRACE, trilha_api_trace},
    {"/api/events/trace/*", "GET", TRILHA_ROUTE_TRACE, trilha_api_trace},
    {"/api/events/*", "GET", TRILHA_ROUTE_EVENT, trilha_api_event},
    {"/api/v1/event-types", "GET", TRILHA_ROUTE_TYPES, trilha_api_types},
    {"/api/v1/me", "GET", TRILHA_ROUTE_ME, trilha_api_me},
    {"/api/v1/events", "GET", TRILHA_ROUTE_EVENTS_SEARCH, trilha_api_events_search},
    {"/api/v1/events/search", "POST", TRILHA_ROUTE_PAYLOAD_SEARCH, trilha_api_payload_search},
    {"/api/v1/handlers", "GET", TRILHA_ROUTE_HANDLERS, trilha_api_handlers},
    {"/api/v1/audit-logs/search", "GET", TRILHA_ROUTE_AUDIT_SEARCH, trilha_api_audit_search},
    {"/api/v1/audit-logs/actions", "GET", TRILHA_ROUTE_AUDIT_SEARCH, trilha_api_audit_actions},
    {"/api/v1/dead-letters/search", "GET", TRILHA_ROUTE_LETTERS_SEARCH, trilha_api_letters_search},
    {"/api/v1/dead-letters/groups", "GET", TRILHA_ROUTE_LETTER_GROUPS, trilha_api_letter_groups},
    {"/api/v1/dead-letters/retry", "POST", TRILHA_ROUTE_LETTERS_RETRY, .operation = "runDeadLetters"},
    {"/api/v1/dead-letters/*/retry", "POST", TRILHA_ROUTE_LETTER_RETRY, .operation = "runDeadLetter", .operand = "id"},
    {"/api/v1/dead-letters/dismiss", "POST", TRILHA_ROUTE_LETTERS_DISMISS, .operation = "dismissDeadLetters"},
    {"/api/v1/dead-letters/*/dismiss", "POST", TRILHA_ROUTE_LETTER_DISMISS, .operation = "dismissDeadLetter",
     .operand = "id"},
    {"/api/v1/consumers/*/retire", "POST", TRILHA_ROUTE_CONSUMER_RETIRE, .operation = "retireConsumer",
     .operand = "colonia"},
    {"/api/v1/consumers/*/pause", "POST", TRILHA_ROUTE_CONSUMER_PAUSE, .operation = "pauseConsumer",
     .operand = "colonia"},
    {"/api/v1/consumers/*/resume", "POST", TRILHA_ROUTE_CONSUMER_RESUME, .operation = "resumeConsumer",
     .operand = "colonia"},
    {"/api/v1/consumers/*/cursor", "POST", TRILHA_ROUTE_CONSUMER_CURSOR, .operation = "setCursor",
     .operand = "colonia"},
    {"/api/v1/dead-letters", "GET", TRILHA_ROUTE_LETTERS, trilha_api_letters},
    {"/api/v1/dead-letters/*", "GET", TRILHA_ROUTE_LETTER, trilha_api_letter},
    {"/api/v1/dead-letter-stats", "GET", TRILHA_ROUTE_LETTER_STATS, trilha_api_letter_stats},
    {"/api/v1/consumers", "GET", TRILHA_ROUTE_CONSUMERS, trilha_api_consumers},
    {"/api/v1/audit-logs", "GET", TRILHA_ROUTE_AUDIT, trilha_api_audit},
    {"/api/v1/error-codes", "GET", TRILHA_ROUTE_ERROR_CODES, trilha_api_error_codes},
    {"/api/v1/log", "GET", TRILHA_ROUTE_LOG, trilha_api_log},
    {"/api/v1/outbox/find", "GET", TRILHA_ROUTE_OUTBOX_FIND, trilha_api_outbox_find},
    {"/api/v1/outbox/story", "GET", TRILHA_ROUTE_OUTBOX_STORY, trilha_api_outbox_story},
    {OUTBOX "/status", "GET", TRILHA_ROUTE_OUTBOX_STATUS, trilha_api_outbox_status},
    {OUTBOX "/lanes", "GET", TRILHA_ROUTE_OUTBOX_LANES, .operation = "listLanes"},
    {OUTBOX "/retry", "POST", TRILHA_ROUTE_OUTBOX_RETRY_MANY, .operation = "retryMessages"},
    {OUTBOX "/discard", "POST", TRILHA_ROUTE_OUTBOX_DISCARD_MANY, .operation = "discardMessages"},
    {OUTBOX "/inbox", "GET", TRILHA_ROUTE_OUTBOX_INBOX, .operation = "listInbox"},
    {OUTBOX "/inbox/conflicts", "GET", TRILHA_ROUTE_OUTBOX_CONFLICTS, .operation = "listInboxConflicts"},
    {OUTBOX "/workers", "GET", TRILHA_ROUTE_OUTBOX_WORKERS, trilha_api_outbox_workers},
    {OUTBOX "/workers/*/drain", "POST", TRILHA_ROUTE_OUTBOX_DRAIN, .operation = "drainWorker", .operand = "worker"},
    {OUTBOX "/breakers", "GET", TRILHA_ROUTE_OUTBOX_BREAKERS, trilha_api_outbox_breakers},
    {OUTBOX "/probe", "POST", TRILHA_ROUTE_OUTBOX_PROBE, .operation = "probeDestination"},
    {OUTBOX "/routes", "GET", TRILHA_ROUTE_OUTBOX_ROUTES, trilha_api_outbox_routes},
    {OUTBOX "/destinations", "GET", TRILHA_ROUTE_OUTBOX_DESTINATIONS, trilha_api_outbox_destinations},
    {OUTBOX "/destinations/*/pause", "POST", TRILHA_ROUTE_OUTBOX_PAUSE, .operation = "pauseDelivery",
     .operand = "destination", .omits = "tenant"},
    {OUTBOX "/destinations/*/resume", "POST", TRILHA_ROUTE_OUTBOX_RESUME, .operation = "resumeDelivery",
     .operand = "destination", .omits = "tenant"},
    {OUTBOX "/destinations/*/resend", "POST", TRILHA_ROUTE_OUTBOX_RESEND, .operation = "resendMessages",
     .operand = "destination"},
    {MESSAGE "/attempts/reveal", "POST", TRILHA_ROUTE_OUTBOX_ATTEMPTS_REVEAL, .operation = "revealErrors",
     .operand = "message_id"},
    {OUTBOX "/blocked", "GET", TRILHA_ROUTE_OUTBOX_BLOCKED, trilha_api_outbox_blocked},
    {OUTBOX "/delayed", "GET", TRILHA_ROUTE_OUTBOX_DELAYED, trilha_api_outbox_delayed},
    {OUTBOX "/lane", "GET", TRILHA_ROUTE_OUTBOX_LANE, trilha_api_outbox_lane},
    {OUTBOX "/tenants", "GET", TRILHA_ROUTE_OUTBOX_TENANTS, trilha_api_outbox_tenants},
    {OUTBOX "/tenants/pause", "POST", TRILHA_ROUTE_OUTBOX_PAUSE, .operation = "pauseDelivery", .needs = "tenant"},
    {OUTBOX "/tenants/resume", "POST", TRILHA_ROUTE_OUTBOX_RESUME, .operation = "resumeDelivery", .needs = "tenant"},
    {OUTBOX "/operations", "GET", TRILHA_ROUTE_OUTBOX_OPERATIONS, trilha_api_outbox_operations},
    {OUTBOX "/messages", "GET", TRILHA_ROUTE_OUTBOX_MESSAGES, trilha_api_outbox_messages},
    {MESSAGE "/attempts", "GET", TRILHA_ROUTE_OUTBOX_ATTEMPTS, trilha_api_outbox_attempts},
    {MESSAGE "/operations", "GET", TRILHA_ROUTE_OUTBOX_MESSAGE_OPERATIONS, trilha_api_outbox_message_operations},
    {MESSAGE, "GET", TRILHA_ROUTE_OUTBOX_MESSAGE, trilha_api_outbox_message},
    {MESSAGE "/revisions", "GET", TRILHA_ROUTE_OUTBOX_REVISIONS, trilha_api_outbox_revisions},
    {MESSAGE "/receipts", "GET", TRILHA_ROUTE_OUTBOX_RECEIPTS, trilha_api_outbox_receipts},
    {MESSAGE "/receipts", "POST", TRILHA_ROUTE_OUTBOX_RECORD, .operation = "recordReceipt", .operand = "message_id"},
    {MESSAGE "/reveal", "POST", TRILHA_ROUTE_OUTBOX_REVEAL, .operation = "revealMessage", .operand = "message_id"},
    {MESSAGE "/retry", "POST", TRILHA_ROUTE_OUTBOX_RETRY, .operation = "retryDeadMessage", .operand = "message_id"},
    {MESSAGE "/cancel", "POST", TRILHA_ROUTE_OUTBOX_CANCEL, .operation = "cancelDelayed", .operand = "message_id"},
    {MESSAGE "/discard", "POST", TRILHA_ROUTE_OUTBOX_DISCARD, .operation = "discardMessage", .operand = "message_id"},
    {MESSAGE "/correct", "POST", TRILHA_ROUTE_OUTBOX_CORRECT, .operation = "correctMessage", .operand = "message_id"},
    {0},
};
enum { ALLOW_SIZE = 64 };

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
static const route *find(const route *table, const trilha_http_request *request,
                         trilha_text operands[TRILHA_OPERANDS_MAX]) {
  const route *first = table;
  while (first->path != NULL && !trilha_path_fits(first->path, request->path, operands)) first++;
  if (first->path == NULL) return NULL;
  for (const route *r = first; r->path != NULL && strcmp(r->path, first->path) == 0; r++)
    if (takes(r, request->method)) return r;
  return first;
}

static void answer_405(trilha_call *call, const route *first) {
  char allow[ALLOW_SIZE] = "";
  for (const route *r = first; r->path != NULL && strcmp(r->path, first->path) == 0; r++) {
    size_t size = strlen(allow);
    snprintf(allow + size, sizeof allow - size, "%s%s", size == 0 ? "" : ", ",
             strcmp(r->method, "GET") == 0 ? "GET, HEAD" : r->method);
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

static bool reads_events(const route *r) {
  return r->route == TRILHA_ROUTE_EVENTS || r->route == TRILHA_ROUTE_EVENT || r->route == TRILHA_ROUTE_TRACE ||
         r->route == TRILHA_ROUTE_EVENTS_SEARCH || r->route == TRILHA_ROUTE_PAYLOAD_SEARCH ||
         r->route == TRILHA_ROUTE_OUTBOX_STORY;
}

static bool needs_log(const route *r) {
  return (concerns_all_tenants(r) && r->route != TRILHA_ROUTE_FINDINGS) || r->route == TRILHA_ROUTE_TYPES ||
         strncmp(r->path, SUBJECTS, strlen(SUBJECTS)) == 0;
}

static void run(trilha_call *call, const route *r) {
  if (concerns_all_tenants(r) && !trilha_api_all_tenants(call)) return;
  if (call->log == NULL && needs_log(r)) {
    trilha_answer_problem(call->answer, 404, NULL, "this route needs the event log, and there is none here");
    return;
  }
  if (!trilha_api_resolve_path(call, r->path)) return;
  if (r->operation != NULL)
    trilha_api_operate(call, r);
  else if (reads_events(r) && call->log != NULL && call->host->read_events != NULL)
    call->host->read_events(call, r);
  else
    r->run(call);
}

trilha_route trilha_api_answer(trilha_call *call) {
  const route *r = find(call->host->routes, call->request, call->operands);
  if (r == NULL) r = find(ROUTES, call->request, call->operands);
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
  else
    run(call, r);
  return r->route;
}
