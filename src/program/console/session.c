/* console/session: cookies, and the table of sessions. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/uuid.h"
#include "console/console_internal.h"
#include "json/json.h"
#include "os/os.h"

enum { NAME_SIZE = 64, TAG_BYTES = 4, LOGIN_S = 600, PORT_DIGITS_MAX = 5, TURN_WAIT_S = 2 };

bool trilha_console_secret(char out[TRILHA_CONSOLE_SECRET_SIZE]) {
  unsigned char bytes[TRILHA_SHA256_SIZE];
  if (!trilha_random_bytes(bytes, sizeof bytes)) return false;
  trilha_base64url(bytes, sizeof bytes, out);
  return true;
}

/* Browsers share cookies between ports, and send those of a path to the paths below it, so each address has a name of
 * its own. `__Host-` keeps a sibling subdomain from setting the cookie, but would send it to every path of the host. */
static void name_cookie(const trilha_console *console, const trilha_http_request *request, const char *purpose,
                        char name[NAME_SIZE]) {
  const trilha_text host = trilha_http_header_value(request, "Host");
  char address[2 * TRILHA_CONSOLE_URL_SIZE], tag[2 * TAG_BYTES + 1];
  unsigned char digest[TRILHA_SHA256_SIZE];
  int digits = 0;
  while (digits < PORT_DIGITS_MAX && (size_t)digits < host.size && host.data[host.size - 1 - (size_t)digits] >= '0' &&
         host.data[host.size - 1 - (size_t)digits] <= '9')
    digits++;
  if (console->local)
    snprintf(address, sizeof address, "%.*s", digits, digits == 0 ? "" : host.data + host.size - digits);
  else
    snprintf(address, sizeof address, "%s%s", console->origin, console->prefix);
  trilha_sha256(trilha_text_of(address), digest);
  trilha_hex(digest, TAG_BYTES, tag);
  const char *guard = console->prefix[0] == '\0' ? "__Host-" : "__Secure-";
  snprintf(name, NAME_SIZE, "%strilha_%s_%s=", console->secure ? guard : "", purpose, tag);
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
  bool login = strcmp(purpose, "session") != 0;
  long long seconds = login ? LOGIN_S : console->session_s;
  char name[NAME_SIZE];
  name_cookie(console, request, purpose, name);
  trilha_http_answer_header_add(answer, "Set-Cookie", "%s%s; Path=%s/; Max-Age=%lld; HttpOnly; SameSite=%s%s", name,
                                value, console->prefix, *value == '\0' ? 0 : seconds, login ? "Lax" : "Strict",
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

static bool recall(trilha_console *console, trilha_text cookie, trilha_token_identity *ret_identity, bool *ret_shared) {
  pthread_mutex_lock(&console->mutex);
  const trilha_console_session *session = find(console, cookie);
  if (session != NULL) {
    *ret_identity = *session->identity;
    *ret_shared = session->shared;
  }
  pthread_mutex_unlock(&console->mutex);
  return session != NULL;
}

static void forget(trilha_console *console, trilha_text cookie) {
  pthread_mutex_lock(&console->mutex);
  trilha_console_session *session = find(console, cookie);
  if (session != NULL) {
    free(session->identity);
    *session = (trilha_console_session){.identity = NULL};
  }
  pthread_mutex_unlock(&console->mutex);
}

/* False: out of memory. */
static bool remember(trilha_console *console, trilha_text cookie, const trilha_token_identity *identity,
                     int64_t ends_us, bool shared) {
  trilha_console_session fresh = {.ends_us = ends_us, .identity = malloc(sizeof *identity), .shared = shared};
  if (fresh.identity == NULL) return false;
  *fresh.identity = *identity;
  trilha_sha256(cookie, fresh.digest);
  pthread_mutex_lock(&console->mutex);
  trilha_console_session *own = find(console, cookie), *slot = own != NULL ? own : console->sessions;
  for (size_t i = 1; own == NULL && i < TRILHA_CONSOLE_SESSIONS_MAX; i++)
    if (console->sessions[i].ends_us < slot->ends_us) slot = &console->sessions[i];
  free(slot->identity);
  *slot = fresh;
  pthread_mutex_unlock(&console->mutex);
  return true;
}

/* Ends the request's session on all instances, and appends its proof if the store has it. */
static void end_session(trilha_console *console, const trilha_http_request *request, trilha_buffer *proof) {
  const trilha_text cookie = trilha_console_cookie(console, request, "session");
  if (cookie.data == NULL) return;
  if (trilha_console_proof_load(console, cookie, proof) != TRILHA_OK || proof->size > 0)
    trilha_console_proof_store(console, cookie, (trilha_text){0});
  forget(console, cookie);
}

void trilha_console_admit(trilha_console *console, const trilha_http_request *request,
                          const trilha_token_identity *identity, trilha_text proof, trilha_http_answer *answer) {
  char cookie[TRILHA_CONSOLE_SECRET_SIZE];
  TRILHA_BUFFER_SCOPED earlier = {0};
  if (!trilha_console_secret(cookie)) return; /* a 500 */
  const int64_t ends_us = trilha_clock_wall_us() + console->session_s * 1000000;
  end_session(console, request, &earlier);
  const bool shared = trilha_console_proof_store(console, trilha_text_of(cookie), proof);
  if (!remember(console, trilha_text_of(cookie), identity, ends_us, shared)) return;
  trilha_console_set_cookie(console, request, "session", cookie, answer);
  trilha_console_redirect_home(console, answer);
}

/* The page opens the provider's URL itself: a redirect would not take the browser there, and holds no whole token. */
void trilha_console_logout(trilha_console *console, const trilha_http_request *request, trilha_http_answer *answer) {
  TRILHA_BUFFER_SCOPED proof = {0}, url = {0};
  trilha_token_identity identity;
  const bool had_session = trilha_console_identify(console, request, &identity) == TRILHA_CONSOLE_SESSION;
  end_session(console, request, &proof);
  trilha_console_set_cookie(console, request, "session", "", answer);
  if (had_session && console->logs_out_at_provider)
    trilha_console_oidc_logout_url(console, trilha_buffer_text(&proof), &url);
  answer->status = 204;
  if (url.size == 0 || url.failed != TRILHA_OK) return;
  answer->status = 200;
  answer->content_type = "application/json";
  trilha_buffer_add_string(&answer->body, "{\"location\":");
  trilha_json_write_string(&answer->body, trilha_buffer_text(&url));
  trilha_buffer_add_char(&answer->body, '}');
}

/* Sessions are checked one at a time, so that a store or a provider that hangs holds only one of the server's threads.
 */
static bool take_turn(pthread_mutex_t *turn) {
  return trilha_os_lock_within(turn, TURN_WAIT_S) == 0;
}

static trilha_status load_in_turn(trilha_console *console, trilha_text cookie, trilha_buffer *proof) {
  if (!take_turn(&console->store_turn)) return TRILHA_TIMEOUT;
  const trilha_status status = trilha_console_proof_load(console, cookie, proof);
  pthread_mutex_unlock(&console->store_turn);
  return status;
}

static trilha_console_caller resume_in_turn(trilha_console *console, trilha_text cookie, trilha_text proof,
                                            trilha_token_identity *ret_identity) {
  if (!take_turn(&console->provider_turn)) return TRILHA_CONSOLE_UNVERIFIED;
  trilha_console_caller caller = TRILHA_CONSOLE_SESSION;
  bool shared = false;
  int64_t ends_us = 0;
  if (!recall(console, cookie, ret_identity, &shared)) { /* another request of the page may have done it */
    caller = trilha_console_oidc_resume(console, proof, ret_identity, &ends_us);
    if (caller == TRILHA_CONSOLE_SESSION) remember(console, cookie, ret_identity, ends_us, true);
  }
  pthread_mutex_unlock(&console->provider_turn);
  return caller;
}

/* The store is asked every time, so that a logout holds on all instances at once. While it does not answer, memory
 * decides: an operator must be able to see that the database is down. */
trilha_console_caller trilha_console_identify(trilha_console *console, const trilha_http_request *request,
                                              trilha_token_identity *ret_identity) {
  trilha_text cookie = trilha_console_cookie(console, request, "session");
  if (cookie.data == NULL) return TRILHA_CONSOLE_NOBODY;
  if (!trilha_console_host_fits(console, request) || !trilha_console_is_same_origin(console, request))
    return TRILHA_CONSOLE_FOREIGN;
  bool shared = false;
  const bool known = recall(console, cookie, ret_identity, &shared);
  if (known && !shared) return TRILHA_CONSOLE_SESSION;
  TRILHA_BUFFER_SCOPED proof = {0};
  const trilha_status status = load_in_turn(console, cookie, &proof);
  if (status == TRILHA_OK && proof.size == 0) {
    forget(console, cookie);
    return TRILHA_CONSOLE_NOBODY;
  }
  if (known) return TRILHA_CONSOLE_SESSION;
  if (status == TRILHA_OK) return resume_in_turn(console, cookie, trilha_buffer_text(&proof), ret_identity);
  /* Another instance may know the session, so an outage must not end it. A missing right does not pass by itself. */
  return status == TRILHA_UNAVAILABLE || status == TRILHA_TIMEOUT ? TRILHA_CONSOLE_UNVERIFIED : TRILHA_CONSOLE_NOBODY;
}
