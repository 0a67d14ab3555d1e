/* jobs/console: answers one HTTP request to a console that an application has mounted.
 *
 * Without a caller it uses no database. It then serves the files, and refuses an API request: with 403 for a foreign
 * origin, with 413 for its size, and otherwise with 401. So a binding can screen a request before it reads the body. */
#include <stdlib.h>

#include "jobs/console_internal.h"
#include "routes/files.h"

enum { TRILHA_MOUNTED_BODY_BYTES_MAX = 65536 };

/* --- arguments ---------------------------------------------------------------------------------------------------- */

static void refuse_argument(trilha_job *job, const char *why) {
  trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "%s", why);
}

static void read_request(trilha_job *job, trilha_http_request *request) {
  size_t count = 0;
  const trilha_text *headers = trilha_job_tuples(job, "headers", 2, &count);
  request->method = trilha_job_required(job, "method");
  request->path = trilha_job_text(job, "path");
  request->query = trilha_job_text(job, "query");
  request->body = trilha_job_text(job, "body");
  if (request->body.data == NULL) request->body = TRILHA_TEXT("");
  if (count / 2 > TRILHA_HTTP_HEADERS_MAX) {
    refuse_argument(job, "headers has too many items: pass only those that the console reads");
    return;
  }
  for (size_t i = 0; i + 1 < count; i += 2)
    request->headers[request->header_count++] = (trilha_http_header){headers[i], headers[i + 1]};
}

static void read_tenants(trilha_job *job, trilha_token_identity *identity) {
  size_t count = 0, used = 0;
  const trilha_text *tenants = trilha_job_list(job, "tenantIds", &count);
  identity->all_tenants = trilha_job_flag(job, "allTenants");
  if (identity->all_tenants && tenants != NULL)
    refuse_argument(job, "give the console's user either all tenants or a list, not both");
  for (size_t i = 0; tenants != NULL && i < count; i++) {
    /* Neither can be a tenant, and U+0000 would split one name into two. */
    if (tenants[i].size == 0 || trilha_text_find(tenants[i], '\0') != NULL) continue;
    if (tenants[i].size >= sizeof identity->tenants - used) {
      refuse_argument(job, "the tenants of the console's user exceed 4,096 bytes: give fewer, or all tenants");
      return;
    }
    memcpy(identity->tenants + used, tenants[i].data, tenants[i].size);
    used += tenants[i].size + 1;
    identity->tenant_count++;
  }
}

/* Returns whether there is a caller. */
static bool read_caller(trilha_job *job, trilha_caller *caller) {
  const trilha_text user = trilha_text_of(trilha_job_string(job, "user")), role = trilha_job_text(job, "role");
  if (user.data == NULL) return false;
  if (user.size == 0 || user.size > TRILHA_SUBJECT_MAX)
    refuse_argument(job, "the console's user needs a name of 1 to 255 bytes, for the audit trail");
  else
    memcpy(caller->identity.subject, user.data, user.size);
  caller->identity.read_only = !trilha_text_is(role, "operator");
  if (caller->identity.read_only && !trilha_text_is(role, "viewer"))
    refuse_argument(job, "the role of the console's user must be operator or viewer");
  read_tenants(job, &caller->identity);
  if (!trilha_address_parse(trilha_job_text(job, "address"), &caller->client)) caller->client = (trilha_address){0};
  return true;
}

/* --- the pages ---------------------------------------------------------------------------------------------------- */

static bool take_prefix(trilha_text *text, const char *prefix) {
  const size_t size = strlen(prefix);
  if (text->size < size || memcmp(text->data, prefix, size) != 0) return false;
  *text = (trilha_text){text->data + size, text->size - size};
  return true;
}

static bool only_reads(const trilha_http_request *request) {
  return trilha_text_is(request->method, "GET") || trilha_text_is(request->method, "HEAD");
}

/* Every redirect is relative, because a proxy may have removed a prefix. */
static void redirect_to_console(trilha_http_answer *answer, const char *parent) {
  answer->status = 303;
  trilha_http_answer_header_add(answer, "Location", "./%s%sconsole/", parent, *parent == '\0' ? "" : "/");
}

static void answer_page(trilha_job *job, const trilha_http_request *request, trilha_http_answer *answer) {
  const trilha_text mount = trilha_job_text(job, "mount");
  const char *last_slash = mount.data == NULL ? NULL : strrchr(mount.data, '/');
  trilha_text path = request->path;
  trilha_answer_as_page(answer, "no-cache");
  if (!only_reads(request))
    trilha_answer_text(answer, 405, "This method is not allowed here.");
  else if (path.size == 0)
    redirect_to_console(answer, last_slash == NULL ? "" : last_slash + 1);
  else if (trilha_text_is(path, "/") || trilha_text_is(path, "/console"))
    redirect_to_console(answer, "");
  else if (trilha_text_is(path, "/console/login-method"))
    trilha_answer_text(answer, 200, trilha_job_flag(job, "hasLogin") ? "host" : "token");
  else if (take_prefix(&path, "/console/"))
    trilha_answer_file(request, path, answer);
  else
    trilha_answer_text(answer, 404, "The console has no such file.");
}

/* --- the API ------------------------------------------------------------------------------------------------------ */

/* Reads are checked too, because the application's CORS policy may let another site see the answer. Browsers send
 * Sec-Fetch-Site only over HTTPS and to localhost. */
static bool is_same_origin(const trilha_http_request *request) {
  const trilha_text site = trilha_http_header_value(request, "Sec-Fetch-Site"),
                    host = trilha_http_header_value(request, "Host");
  trilha_text origin = trilha_http_header_value(request, "Origin");
  if (site.data != NULL)
    return trilha_text_is(site, "same-origin") || (trilha_text_is(site, "none") && only_reads(request));
  if (origin.data == NULL) return only_reads(request);
  return host.size > 0 && (take_prefix(&origin, "https://") || take_prefix(&origin, "http://")) &&
         trilha_http_equal_ignoring_case(origin, host.data);
}

static bool is_too_large(const trilha_http_request *request) {
  const trilha_text declared = trilha_http_header_value(request, "Content-Length");
  return request->body.size > TRILHA_MOUNTED_BODY_BYTES_MAX ||
         (declared.data != NULL && strtoull(declared.data, NULL, 10) > TRILHA_MOUNTED_BODY_BYTES_MAX);
}

static trilha_status run_route(trilha_call *call, trilha_error *err) {
  trilha_error_map *errors = NULL;
  trilha_status status = trilha_mounted_read_sources(call->host_state, &call->caller.identity, err);
  if (status == TRILHA_OK) status = trilha_error_map_new(&errors, err);
  if (status != TRILHA_OK) return status;
  call->errors = errors;
  trilha_mounted *mounted = call->host_state;
  trilha_spares_init(&mounted->spares);
  trilha_api_answer(call);
  trilha_spares_done(&mounted->spares);
  trilha_error_map_free(errors);
  return call->answer->status == 0 ? trilha_error_no_memory(err) : TRILHA_OK;
}

static trilha_status answer_api(trilha_call *call, bool has_caller, trilha_error *err) {
  const trilha_token_identity *identity = &call->caller.identity;
  trilha_status status = TRILHA_OK;
  if (!is_same_origin(call->request))
    trilha_answer_problem(
        call->answer, 403, NULL,
        "only the console's own page may send this request; without HTTPS, a proxy must pass on the Host header");
  else if (is_too_large(call->request))
    trilha_answer_problem(call->answer, 413, "PAYLOAD_TOO_LARGE", "the body may have at most 65,536 bytes");
  else if (!has_caller)
    trilha_answer_problem(call->answer, 401, NULL, NULL);
  else if (!identity->all_tenants && identity->tenant_count == 0)
    trilha_answer_problem(call->answer, 403, NULL, "the application's access function gives this user no tenant");
  else
    status = run_route(call, err);
  trilha_answer_localize(call->request, call->answer);
  trilha_answer_as_data(call->answer);
  /* The page tells Trilha's answers from the application's by this. */
  trilha_http_answer_header_add(call->answer, "Trilha-Console", "1");
  return status;
}

static void write_result(trilha_buffer *out, const trilha_call *call) {
  const trilha_http_answer *answer = call->answer;
  trilha_json_put_number(out, "status", answer->status);
  trilha_json_put_name(out, "headers");
  trilha_json_open(out);
  if (answer->content_type != NULL) trilha_json_put_string(out, "Content-Type", answer->content_type);
  for (size_t i = 0; i < answer->header_count; i++)
    trilha_json_put_string(out, answer->headers[i].name, answer->headers[i].value);
  trilha_json_close(out);
  trilha_json_put_text(out, "body", trilha_buffer_text(&answer->body));
  trilha_mounted_record_views(call, out);
}

static trilha_status answer_console(trilha_job *job, trilha_error *error) {
  trilha_http_request request = {0};
  trilha_http_answer answer = {0};
  trilha_mounted mounted = {.job = job};
  trilha_call call = {
      .host = &trilha_mounted_host, .host_state = &mounted, .log = job->handle, .request = &request, .answer = &answer};
  read_request(job, &request);
  const trilha_text host = trilha_job_text(job, "host");
  if (host.data != NULL && !trilha_advice_of_host(host, &call.advice))
    refuse_argument(job, "host must be node or dotnet");
  const bool has_caller = read_caller(job, &call.caller);
  trilha_status status = trilha_error_copy(error, &job->invalid);
  if (status != TRILHA_OK) return status;
  trilha_text path = request.path;
  if (take_prefix(&path, "/api/"))
    status = answer_api(&call, has_caller, error);
  else
    answer_page(job, &request, &answer);
  if (status == TRILHA_OK) status = trilha_buffer_check(&answer.body, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&job->out, write_result, &call);
  trilha_buffer_done(&answer.body);
  return status;
}

const trilha_job_kind trilha_console_jobs[] = {
    {"answerConsole", answer_console,
     .arguments = TRILHA_MOUNTED_OUTBOXES
     "method mount path query headers body hasLogin user role allTenants tenantIds address host retentionOption",
     .without_log = true},
    {0},
};
