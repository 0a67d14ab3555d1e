/* routes: the operators' HTTP API, without a listener or a login. Module header.
 *
 * A host authenticates the caller, and passes the request to trilha_api_answer(). The routes enforce the caller's role
 * and tenants. They keep no state, and a call belongs to one thread. */
#ifndef TRILHA_ROUTES_ROUTES_H
#define TRILHA_ROUTES_ROUTES_H

#include "access/access.h"
#include "access/token.h"
#include "base/uuid.h"
#include "doctor/picture.h"
#include "exchange/exchange.h"
#include "json/json.h"
#include "routes/route.h"
#include "trilha/browse.h"
#include "trilha/delivery.h"
#include "trilha/errors.h"
#include "trilha/outbox.h"
#include "trilha/private/operations.h"
#include "view/object.h"

enum {
  TRILHA_OPERANDS_MAX = 2, /* parts of a path that are no fixed words */
  TRILHA_CALL_IDS_MAX = 4,
  TRILHA_SERVE_TEXT_CHARS_MAX = 2000 /* a reason, a note or the like in a body */
};

typedef struct trilha_caller {
  trilha_address client;          /* the address behind proxies, for the log */
  trilha_token_identity identity; /* of a caller let in */
  trilha_token_verdict verdict;
  int64_t retry_s;
} trilha_caller;

typedef struct trilha_call {
  const struct trilha_api_host *host;
  void *host_state;
  trilha *log; /* NULL: there is no event log, and its routes answer 404 */
  const trilha_error_map *errors;
  trilha_diagnostics diagnostics;
  trilha_advice advice; /* fits the commands and options in findings and errors to the host */
  const trilha_http_request *request;
  trilha_http_answer *answer;
  trilha_caller caller;
  trilha_text operands[TRILHA_OPERANDS_MAX];            /* decoded parts of the path, where the route has some */
  const char *pattern;                                  /* the route's path; NULL for a callback */
  char ids[TRILHA_CALL_IDS_MAX][TRILHA_UUID_TEXT_SIZE]; /* the whole ids of the request's abbreviations */
  size_t id_count;
} trilha_call;

/* Runs the request's route, if the caller may use it. */
trilha_route trilha_api_answer(trilha_call *call);

/* --- what a host supplies ----------------------------------------------------------------------------------------- */

typedef struct trilha_api_route {
  const char *path; /* '*' is one part, which may be empty; NULL ends a table */
  const char *method;
  trilha_route route;
  void (*run)(trilha_call *call);
  /* Instead of `run`: a row of the table of operations. The others may be NULL, and name its arguments: the one that is
   * the path's last operand, those that this route needs besides, and one that it does not take. */
  const char *operation, *operand, *needs, *omits;
} trilha_api_route;

typedef struct trilha_api_source {
  trilha_text name;   /* terminated */
  const char *schema; /* may be NULL */
  int64_t retry_ms;   /* the host's retry window; 0: it has none */
} trilha_api_source;

typedef enum trilha_api_store { TRILHA_API_LOG, TRILHA_API_OUTBOX } trilha_api_store;

typedef struct trilha_api_host {
  bool is_service;                /* Trilha's own program, and not an application */
  const trilha_api_route *routes; /* its own, which are matched before the shared ones */
  /* False after the last source. */
  bool (*source_at)(const trilha_call *call, size_t index, trilha_api_source *ret_source);
  /* Lends an open outbox. NOT_FOUND (SOURCE_NOT_FOUND), UNAVAILABLE. */
  trilha_status (*take_outbox)(trilha_call *call, trilha_text source, trilha_outbox **ret_outbox, trilha_error *err);
  void (*give_outbox)(trilha_call *call, trilha_text source, trilha_outbox *take_outbox);
  /* Calls trilha_dead_letters_run(). The host decides how long that may wait for the consumer. */
  trilha_status (*retry_dead_letters)(trilha_call *call, trilha_retry_run *run, trilha_error *err);
  /* Records a view of all tenants where there is no event log, and so no audit trail. */
  void (*log_view)(trilha_call *call, trilha_text source, const char *action);

  /* The rest may be NULL. */
  void (*write_failed)(trilha_call *call, trilha_api_store store, const trilha_error *error);
  /* Appends the keyring's source for a payload search. */
  void (*add_keyring)(trilha_call *call, trilha_buffer *keyring);
  /* Runs or refuses a route that may wait for the archive. */
  void (*read_events)(trilha_call *call, const trilha_api_route *route);
} trilha_api_host;

/* --- for a host's overview (health.c) ----------------------------------------------------------------------------- */

typedef struct trilha_api_health {
  void (*add_log_findings)(trilha_call *call, trilha_picture *picture);
  void (*add_source_findings)(trilha_call *call, trilha_text source, trilha_picture *picture);
  /* Adds the members "up", "error" and "destinations". */
  void (*write_destinations)(trilha_call *call, trilha_text source, trilha_buffer *out);
} trilha_api_health;

/* Adds the members "sources" and "findings", and the tally, as far as the caller may see them. */
void trilha_api_write_health(trilha_buffer *out, trilha_call *call, const trilha_api_health *health);
/* How findings are written for this caller. */
trilha_finding_style trilha_api_finding_style(const trilha_call *call);
/* Reads the parameter `points`. Returns 0 after answering 400. */
size_t trilha_api_points(trilha_call *call);

/* --- for a host's own routes -------------------------------------------------------------------------------------- */

/* Whether the path, still encoded, is of the pattern, where '*' is one part. */
bool trilha_path_fits(const char *pattern, trilha_text path, trilha_text operands[TRILHA_OPERANDS_MAX]);
/* In place; they then live in `memory`. False: not percent-encoded UTF-8. */
bool trilha_operands_decode(trilha_text operands[TRILHA_OPERANDS_MAX], trilha_buffer *memory);

/* Does something with the outbox that the path names, and answers: what `work` wrote, or its error. */
typedef trilha_status (*trilha_outbox_work)(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error);
void trilha_api_with_outbox(trilha_call *call, trilha_outbox_work work, void *user);

/* Whose messages the caller may see (scope.c). False: an answer was given. */
bool trilha_api_all_tenants(trilha_call *call);
bool trilha_api_lists_sources(trilha_call *call);
/* *tenant: what the request names, absent: none; the only one of a token for one. Without any, of all tenants at once:
 * `action` (NULL: nothing is shown) is written to the audit trail first. */
bool trilha_api_tenant(trilha_call *call, trilha_text *tenant, const char *action);
/* Writes the audit row of such a view. */
trilha_status trilha_api_write_view(trilha *log, const trilha_caller *caller, trilha_text source, const char *action,
                                    trilha_error *error) TRILHA_MUST_USE;
/* NOT_FOUND (MESSAGE_NOT_FOUND) for the path's message when it is another tenant's. */
trilha_status trilha_api_check_message(trilha_call *call, trilha_outbox *outbox, trilha_error *error) TRILHA_MUST_USE;

/* One parameter that a route knows. Values are decoded, live in the call's `memory`, and are absent when not given. */
typedef struct trilha_parameter {
  const char *name;
  int64_t least;
  bool is_number;
  bool given;
  trilha_text text;
  int64_t number;
} trilha_parameter;
/* False: a 400 was answered (an unknown name, a name twice, a broken escape, a number that is none). */
bool trilha_api_parameters(trilha_call *call, trilha_parameter *parameters, size_t count, trilha_buffer *memory);
/* The same for a route that knows none. */
bool trilha_api_no_parameters(trilha_call *call);

/* One member of a body that a route knows. Texts live as long as the document. */
typedef enum trilha_member_kind {
  TRILHA_MEMBER_TEXT,
  TRILHA_MEMBER_NUMBER,
  TRILHA_MEMBER_BOOLEAN,
  TRILHA_MEMBER_LIST
} trilha_member_kind;
typedef struct trilha_member {
  const char *name;
  size_t chars_max; /* of a text; 0: TRILHA_SERVE_TEXT_CHARS_MAX */
  trilha_member_kind kind;
  bool needed;
  bool given;
  bool truth;
  trilha_text text;
  int64_t number; /* at least 1 */
  const trilha_json_value *list;
} trilha_member;
/* Reads a body that is one JSON object with these members and no other (body.c). False: a 400 or 415 was answered. The
 * document is the caller's in either case. */
bool trilha_api_body(trilha_call *call, trilha_member *members, size_t count, trilha_json_document **ret_document);

/* --- answers (answer.c)
 * ------------------------------------------------------------------------------------------------ */

/* The headers of every answer: it is data, whatever somebody wrote into it, and nobody keeps it. */
void trilha_answer_as_data(trilha_http_answer *answer);
/* application/problem+json (RFC 9457); code and detail may be NULL. */
void trilha_answer_problem(trilha_http_answer *answer, unsigned status, const char *code, const char *detail);
/* More members ("\"name\":value", JSON) of the problem that the answer is. */
void trilha_answer_problem_extend(trilha_http_answer *answer, trilha_text members);
/* Adds localized_detail to a problem, if Accept-Language asks for another language than its detail has. */
void trilha_answer_localize(const trilha_http_request *request, trilha_http_answer *answer);
/* An error of the library: what the caller did wrong is told, what is wrong here is only named by its code. */
void trilha_answer_error(trilha_call *call, const trilha_error *error);
/* 200 with what the body holds and a line feed. */
void trilha_answer_json(trilha_call *call);
/* The body after TRILHA_OK, and otherwise the error. */
void trilha_answer_result(trilha_call *call, trilha_status status, const trilha_error *error);
/* Answers with the error of an action, and reports it to the host. */
void trilha_api_write_failed(trilha_call *call, trilha_api_store store, const trilha_error *error);

#endif
