/* routes: answers for what went wrong. */
#include <strings.h>

#include "json/json.h"
#include "routes/routes_internal.h"
#include "view/words.h"

static const char *title_of(unsigned status) {
  switch (status) {
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 409:
      return "Conflict";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 422:
      return "Unprocessable Content";
    case 429:
      return "Too Many Requests";
    case 503:
      return "Service Unavailable";
    default:
      return "Internal Server Error";
  }
}

void trilha_answer_json(trilha_call *call) {
  trilha_buffer_add_char(&call->answer->body, '\n');
  call->answer->status = 200;
  call->answer->content_type = "application/json";
}

void trilha_answer_result(trilha_call *call, trilha_status status, const trilha_error *error) {
  if (status != TRILHA_OK)
    trilha_answer_error(call, error);
  else
    trilha_answer_json(call);
}

void trilha_answer_as_data(trilha_http_answer *answer) {
  trilha_http_answer_header_add(answer, "Cache-Control", "no-store");
  trilha_http_answer_header_add(answer, "X-Content-Type-Options", "nosniff");
  trilha_http_answer_header_add(answer, "Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'");
}

void trilha_answer_problem(trilha_http_answer *answer, unsigned status, const char *code, const char *detail) {
  answer->status = status;
  answer->content_type = "application/problem+json";
  trilha_buffer_clear(&answer->body);
  trilha_json_open(&answer->body);
  trilha_json_put_string(&answer->body, "type", "about:blank");
  trilha_json_put_string(&answer->body, "title", title_of(status));
  trilha_json_put_number(&answer->body, "status", status);
  if (code != NULL) trilha_json_put_string(&answer->body, "code", code);
  if (detail != NULL) trilha_json_put_string(&answer->body, "detail", detail);
  trilha_buffer_add_string(&answer->body, "}\n");
}

void trilha_answer_problem_extend(trilha_http_answer *answer, trilha_text members) {
  static const char end[] = "}\n";
  trilha_text problem = trilha_buffer_text(&answer->body);
  TRILHA_BUFFER_SCOPED more;
  trilha_buffer_init(&more, 0);
  trilha_buffer_append(&more, problem.data, problem.size - (sizeof end - 1));
  trilha_buffer_add_char(&more, ',');
  trilha_buffer_add_text(&more, members);
  trilha_buffer_add_string(&more, end);
  if (more.failed != TRILHA_OK) return; /* it stays a problem without them */
  trilha_buffer_clear(&answer->body);
  trilha_buffer_add_text(&answer->body, trilha_buffer_text(&more));
}

void trilha_answer_localize(const trilha_http_request *request, trilha_http_answer *answer) {
  const trilha_text language = trilha_http_header_value(request, "Accept-Language");
  const bool portuguese = language.size >= 2 && strncasecmp(language.data, "pt", 2) == 0;
  if (answer->status < 400 || (!portuguese && (language.size < 2 || strncasecmp(language.data, "en", 2) != 0))) return;
  const trilha_json_limits limits = {answer->body.size + 1, 16, 32};
  trilha_json_document *problem = NULL;
  if (trilha_json_parse(trilha_buffer_text(&answer->body), &limits, &problem, NULL, NULL) != TRILHA_OK) return;
  TRILHA_BUFFER_SCOPED text = {0}, member = {0};
  if (trilha_words_translate(&text, trilha_json_member_string(problem->values, "detail"), portuguese)) {
    trilha_json_put_text(&member, "localized_detail", trilha_buffer_text(&text));
    if (text.failed == TRILHA_OK && member.failed == TRILHA_OK)
      trilha_answer_problem_extend(answer, trilha_buffer_text(&member));
  }
  trilha_json_document_free(problem);
}

/* By its code; but what is no fault of the caller's never looks like one because nobody has mapped its code. */
static unsigned status_of(const trilha_error_map *map, const trilha_error *error) {
  const trilha_error_mapping *mapping = NULL;
  const char *suffix = NULL;
  unsigned status = trilha_error_map_status(map, trilha_text_of(error->code), &mapping, &suffix);
  if (mapping != NULL) return status;
  if (strncmp(error->code, "STORE_", sizeof "STORE_" - 1) == 0) return 503; /* of a registered outbox, say */
  if (suffix != NULL) return status;
  switch (error->status) {
    case TRILHA_INVALID:
    case TRILHA_USAGE:
    case TRILHA_LIMIT:
    case TRILHA_NOT_FOUND:
    case TRILHA_CONFLICT:
      return status;
    case TRILHA_UNAVAILABLE:
    case TRILHA_OUTCOME_UNKNOWN:
    case TRILHA_TIMEOUT:
      return 503;
    default:
      return 500;
  }
}

void trilha_answer_error(trilha_call *call, const trilha_error *error) {
  unsigned status = status_of(call->errors, error);
  const char *detail = status < 500 ? error->text : NULL; /* the text of a server error may name hosts and paths */
  if (strcmp(error->code, "OUTBOX_NOT_INSTALLED") == 0 || strcmp(error->code, "OUTBOX_OUTDATED") == 0)
    detail = "this source's outbox is missing or outdated: run `trilha outbox install` on its database and schema";
  if (detail == NULL && strcmp(error->code, "STORE_DENIED") == 0)
    detail =
        "the database login lacks a privilege: as the owner, grant it the duty reader to view, and operator to repair";
  TRILHA_BUFFER_SCOPED advised = {0};
  if (detail != NULL && !call->host->is_service && strstr(detail, "`trilha ") != NULL) {
    trilha_advice advice = call->advice;
    advice.schema = trilha_api_source_named(call, call->operands[0]).schema;
    trilha_advice_add_error(&advised, &advice, trilha_text_of(error->code), trilha_text_of(detail));
    if (advised.failed == TRILHA_OK) detail = trilha_buffer_text(&advised).data;
  }
  trilha_answer_problem(call->answer, status, error->code, detail);
  if (status == 503) trilha_http_answer_header_add(call->answer, "Retry-After", "1");
}
