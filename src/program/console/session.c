/* console/session: cookies, and the table of sessions. */
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/uuid.h"
#include "console/console_internal.h"

enum { NAME_SIZE = 48, LOGIN_S = 600, PORT_DIGITS_MAX = 5 };

bool trilha_console_secret(char out[TRILHA_CONSOLE_SECRET_SIZE]) {
  unsigned char bytes[TRILHA_SHA256_SIZE];
  if (!trilha_random_bytes(bytes, sizeof bytes)) return false;
  trilha_base64url(bytes, sizeof bytes, out);
  return true;
}

/* Browsers share cookies between ports, so each local console has a name of its own. `__Host-` keeps a sibling
 * subdomain from setting the cookie. */
static void name_cookie(const trilha_console *console, const trilha_http_request *request, const char *purpose,
                        char name[NAME_SIZE]) {
  trilha_text host = trilha_http_header_value(request, "Host");
  int digits = 0;
  while (console->local && digits < PORT_DIGITS_MAX && (size_t)digits < host.size &&
         host.data[host.size - 1 - (size_t)digits] >= '0' && host.data[host.size - 1 - (size_t)digits] <= '9')
    digits++;
  snprintf(name, NAME_SIZE, "%strilha_%s%.*s=", console->secure ? "__Host-" : "", purpose, digits,
           digits == 0 ? "" : host.data + host.size - digits);
}

trilha_text trilha_console_cookie(const trilha_console *console, const trilha_http_request *request,
                                  const char *purpose) {
  trilha_text headers[TRILHA_HTTP_HEADERS_MAX];
  char name[NAME_SIZE];
  name_cookie(console, request, purpose, name);
  size_t count = trilha_http_header_values(request, "Cookie", headers), size = strlen(name);
  for (size_t i = 0; i < count; i++) {
    for (const char *at = headers[i].data, *end = at + headers[i].size; at < end;) {
      const char *next = memchr(at, ';', (size_t)(end - at));
      if (next == NULL) next = end;
      while (at < next && *at == ' ') at++;
      if ((size_t)(next - at) == size + TRILHA_CONSOLE_SECRET_SIZE - 1 && memcmp(at, name, size) == 0)
        return (trilha_text){at + size, TRILHA_CONSOLE_SECRET_SIZE - 1};
      at = next == end ? end : next + 1;
    }
  }
  return (trilha_text){0};
}

/* The login cookie must come along when the provider redirects back, so it cannot be Strict. */
void trilha_console_set_cookie(const trilha_console *console, const trilha_http_request *request, const char *purpose,
                               const char *value, trilha_http_answer *answer) {
  bool login = strcmp(purpose, "login") == 0;
  long long seconds = login ? LOGIN_S : console->session_s;
  char name[NAME_SIZE];
  name_cookie(console, request, purpose, name);
  trilha_http_answer_header_add(answer, "Set-Cookie", "%s%s; Path=/; Max-Age=%lld; HttpOnly; SameSite=%s%s", name,
                                value, *value == '\0' ? 0 : seconds, login ? "Lax" : "Strict",
                                console->secure ? "; Secure" : "");
}

/* The caller holds the mutex. Digests are compared, so the time that it takes says nothing about a cookie. */
static trilha_console_session *find(trilha_console *console, trilha_text cookie) {
  unsigned char digest[TRILHA_SHA256_SIZE];
  int64_t now_us = trilha_clock_wall_us();
  if (cookie.data == NULL) return NULL;
  trilha_sha256(cookie, digest);
  for (trilha_console_session *s = console->sessions; s < console->sessions + TRILHA_CONSOLE_SESSIONS_MAX; s++)
    if (s->identity != NULL && s->ends_us > now_us && memcmp(s->digest, digest, sizeof digest) == 0) return s;
  return NULL;
}

static void end_session(trilha_console *console, const trilha_http_request *request) {
  pthread_mutex_lock(&console->mutex);
  trilha_console_session *session = find(console, trilha_console_cookie(console, request, "session"));
  if (session != NULL) {
    free(session->identity);
    *session = (trilha_console_session){.identity = NULL};
  }
  pthread_mutex_unlock(&console->mutex);
}

void trilha_console_admit(trilha_console *console, const trilha_http_request *request,
                          const trilha_token_identity *identity, trilha_http_answer *answer) {
  char cookie[TRILHA_CONSOLE_SECRET_SIZE];
  trilha_console_session fresh = {.ends_us = trilha_clock_wall_us() + console->session_s * 1000000};
  if (!trilha_console_secret(cookie) || (fresh.identity = malloc(sizeof *identity)) == NULL) return; /* a 500 */
  *fresh.identity = *identity;
  trilha_sha256(trilha_text_of(cookie), fresh.digest);
  end_session(console, request);
  pthread_mutex_lock(&console->mutex);
  trilha_console_session *slot = console->sessions;
  for (size_t i = 1; i < TRILHA_CONSOLE_SESSIONS_MAX; i++)
    if (console->sessions[i].ends_us < slot->ends_us) slot = &console->sessions[i];
  free(slot->identity);
  *slot = fresh;
  pthread_mutex_unlock(&console->mutex);
  trilha_console_set_cookie(console, request, "session", cookie, answer);
  trilha_console_redirect(answer, "/console/");
}

void trilha_console_logout(trilha_console *console, const trilha_http_request *request, trilha_http_answer *answer) {
  end_session(console, request);
  trilha_console_set_cookie(console, request, "session", "", answer);
  answer->status = 204;
}

trilha_console_caller trilha_console_identify(trilha_console *console, const trilha_http_request *request,
                                              trilha_token_identity *ret_identity) {
  trilha_text cookie = trilha_console_cookie(console, request, "session");
  if (cookie.data == NULL) return TRILHA_CONSOLE_NOBODY;
  if (!trilha_console_host_fits(console, request) || !trilha_console_is_same_origin(console, request))
    return TRILHA_CONSOLE_FOREIGN;
  pthread_mutex_lock(&console->mutex);
  const trilha_console_session *session = find(console, cookie);
  if (session != NULL) *ret_identity = *session->identity;
  pthread_mutex_unlock(&console->mutex);
  return session != NULL ? TRILHA_CONSOLE_SESSION : TRILHA_CONSOLE_NOBODY;
}
