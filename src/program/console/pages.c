/* console/pages: the console's paths: embedded files, login and logout. */
#include "console/console_internal.h"
#include "routes/files.h"

#define PREFIX "/console/"

bool trilha_console_owns(trilha_text path) {
  return trilha_text_is(path, "/") || trilha_text_is(path, "/console") ||
         (path.size >= strlen(PREFIX) && memcmp(path.data, PREFIX, strlen(PREFIX)) == 0);
}

static bool begins_with(trilha_text text, const char *start) {
  return text.size >= strlen(start) && memcmp(text.data, start, strlen(start)) == 0;
}

trilha_text trilha_console_unprefixed(const trilha_console *console, trilha_text path) {
  const size_t size = strlen(console->prefix);
  if (size == 0 || !begins_with(path, console->prefix)) return path;
  const trilha_text rest = path.size == size ? TRILHA_TEXT("/") : (trilha_text){path.data + size, path.size - size};
  return trilha_console_owns(rest) || begins_with(rest, "/api/") ? rest : path;
}

bool trilha_console_is_login(trilha_text path) {
  return trilha_text_is(path, PREFIX "login") || trilha_text_is(path, PREFIX "callback");
}

void trilha_console_redirect_home(const trilha_console *console, trilha_http_answer *answer) {
  answer->status = 303;
  trilha_http_answer_header_add(answer, "Location", "%s" PREFIX, console->prefix);
}

void trilha_console_refuse(const trilha_console *console, trilha_http_answer *answer, const char *reason) {
  answer->status = 303;
  trilha_http_answer_header_add(answer, "Location", "%s" PREFIX "?login_failed=%s", console->prefix, reason);
}

bool trilha_console_parameter(const trilha_http_request *request, const char *name, trilha_buffer *out) {
  trilha_text key, value;
  for (size_t at = 0; trilha_http_query_next(request->query, &at, &key, &value);)
    if (trilha_text_is(key, name)) return trilha_http_decode(value, true, out) && out->size > 0;
  return false;
}

/* Whoever has a session may open the used link again. */
static void login_with_code(trilha_console *console, const trilha_http_request *request, trilha_http_answer *answer) {
  TRILHA_BUFFER_SCOPED code;
  trilha_token_identity identity;
  trilha_buffer_init(&code, 0);
  bool valid = trilha_console_parameter(request, "code", &code);
  pthread_mutex_lock(&console->mutex);
  valid = valid && trilha_secret_equal(trilha_buffer_text(&code), trilha_text_of(console->code));
  if (valid) console->code[0] = '\0';
  pthread_mutex_unlock(&console->mutex);
  if (valid)
    trilha_console_admit(console, request, &console->local_identity, (trilha_text){0}, answer);
  else if (trilha_console_identify(console, request, &identity) == TRILHA_CONSOLE_SESSION)
    trilha_console_redirect_home(console, answer);
  else
    trilha_console_refuse(console, answer, "link");
}

static void route(trilha_console *console, const trilha_http_request *request, trilha_http_answer *answer) {
  trilha_text path = request->path;
  bool get = trilha_text_is(request->method, "GET"), logout = trilha_text_is(path, PREFIX "logout");
  bool head = trilha_text_is(request->method, "HEAD") && !trilha_console_is_login(path);
  if (!trilha_console_host_fits(console, request))
    trilha_answer_text(
        answer, 403,
        "The Host header does not name this console. Use the address in console.url; a proxy must pass Host on with "
        "its port (nginx: $http_host).");
  else if (logout ? !trilha_text_is(request->method, "POST") : !get && !head)
    trilha_answer_text(answer, 405, "This method is not allowed here.");
  else if (logout && !trilha_console_is_same_origin(console, request))
    trilha_answer_text(answer, 403, "This request came from another site.");
  else if (logout)
    trilha_console_logout(console, request, answer);
  else if (path.size < strlen(PREFIX))
    trilha_console_redirect_home(console, answer);
  else if (trilha_text_is(path, PREFIX "login"))
    (console->local ? login_with_code : trilha_console_oidc_begin)(console, request, answer);
  else if (trilha_text_is(path, PREFIX "login-method"))
    trilha_answer_text(answer, 200, console->local ? "link" : "oidc");
  else if (trilha_text_is(path, PREFIX "callback") && !console->local)
    trilha_console_oidc_finish(console, request, answer);
  else
    trilha_answer_file(request, (trilha_text){path.data + strlen(PREFIX), path.size - strlen(PREFIX)}, answer);
}

void trilha_console_answer(trilha_console *console, const trilha_http_request *request, trilha_http_answer *answer) {
  trilha_answer_as_page(answer, trilha_console_is_login(request->path) ? "no-store" : "no-cache");
  route(console, request, answer);
}
