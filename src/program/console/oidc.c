/* console/oidc: OpenID Connect's code flow with PKCE.
 *
 * A login under way is one random cookie, from which state, nonce and code verifier are derived, so the server keeps
 * nothing for somebody who has not logged in. The cookie is named after its state, so each tab has its own. Logins are
 * rare: the provider's metadata and keys are fetched each time.
 *
 * The proof of a finished login is that cookie followed by the ID token. Another instance verifies it as the first did,
 * so write access to the store is not enough to make a session.
 */
#include <stdio.h>

#include "base/clock.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "console/console_internal.h"
#include "fetch/fetch.h"
#include "json/json.h"

enum { FETCH_MS = 5000, SECRET_CHARS = TRILHA_CONSOLE_SECRET_SIZE - 1, STATE_TAG_BYTES = 4, PURPOSE_SIZE = 16 };

static void add_parameter(trilha_buffer *out, const char *name, const char *value) {
  trilha_buffer_add_format(out, "&%s=", name);
  trilha_buffer_add_percent_encoded(out, trilha_text_of(value), "");
}

static void add_own_url(trilha_buffer *out, const trilha_console *console, const char *name, const char *path) {
  add_parameter(out, name, console->origin);
  trilha_buffer_add_percent_encoded(out, trilha_text_of(console->prefix), "");
  trilha_buffer_add_percent_encoded(out, trilha_text_of(path), "");
}

static void add_client(trilha_buffer *out, const trilha_console *console) {
  add_parameter(out, "client_id", console->client_id);
  add_own_url(out, console, "redirect_uri", "/console/callback");
}

static void name_purpose(trilha_text state, char purpose[PURPOSE_SIZE]) {
  unsigned char digest[TRILHA_SHA256_SIZE];
  char tag[2 * STATE_TAG_BYTES + 1];
  trilha_sha256(state, digest);
  trilha_hex(digest, STATE_TAG_BYTES, tag);
  snprintf(purpose, PURPOSE_SIZE, "login_%s", tag);
}

typedef struct login {
  trilha_text cookie;
  char state[TRILHA_CONSOLE_SECRET_SIZE], nonce[TRILHA_CONSOLE_SECRET_SIZE], verifier[TRILHA_CONSOLE_SECRET_SIZE];
} login;

static bool derive(trilha_text cookie, login *l) {
  static const char *const labels[] = {"state", "nonce", "verifier"};
  char *values[] = {l->state, l->nonce, l->verifier};
  unsigned char mac[TRILHA_SHA256_SIZE];
  l->cookie = cookie;
  for (size_t i = 0; i < sizeof labels / sizeof labels[0]; i++) {
    if (cookie.data == NULL || !trilha_hmac_sha256(cookie, trilha_text_of(labels[i]), mac)) return false;
    trilha_base64url(mac, sizeof mac, values[i]);
  }
  return true;
}

static void report(const trilha_console *console, const char *reason, const trilha_error *error) {
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "reason", reason);
  trilha_fields_error(&fields, error);
  trilha_emit(console->diagnostics, TRILHA_WARNING, "console.login_failed", "a login to the console failed", &fields);
}

/* The log gets the cause; the browser only its kind. */
static void fail(const trilha_console *console, const char *reason, const trilha_error *error,
                 trilha_http_answer *answer) {
  report(console, reason, error);
  trilha_console_refuse(console, answer, reason);
}

/* --- the provider --------------------------------------------------------------------------------------------- */

/* With `form` a POST, as this client. */
static trilha_status fetch(const trilha_console *console, trilha_text url, const trilha_buffer *form,
                           trilha_buffer *body, trilha_error *err) {
  TRILHA_BUFFER_SCOPED terminated;
  trilha_buffer_init(&terminated, 0);
  if (!trilha_console_url_is_safe(url))
    return trilha_error_set(err, TRILHA_INVALID, "CONSOLE_LOGIN_FAILED",
                            "the provider's metadata lacks an https endpoint");
  trilha_buffer_add_text(&terminated, url);
  const char *authorization = console->authorization;
  const trilha_fetch_request request = {.url = trilha_buffer_text(&terminated).data,
                                        .ca_file = console->ca_file,
                                        .proxy = {console->proxy, console->proxy_ca_file},
                                        .body_type = form == NULL ? NULL : "application/x-www-form-urlencoded",
                                        .body = form == NULL ? (trilha_text){0} : trilha_buffer_text(form),
                                        .headers = &authorization,
                                        .header_count = form != NULL && authorization != NULL,
                                        .answer_bytes_max = TRILHA_KEY_FILE_MAX,
                                        .timeout_ms = FETCH_MS};
  return trilha_fetch(&request, body, err);
}

static trilha_status fetch_json(const trilha_console *console, trilha_text url, const trilha_buffer *form,
                                trilha_json_document **ret_document, trilha_error *err) {
  TRILHA_BUFFER_SCOPED body;
  trilha_buffer_init(&body, 0);
  trilha_status status = fetch(console, url, form, &body, err);
  return status == TRILHA_OK ? trilha_json_parse(trilha_buffer_text(&body), NULL, ret_document, NULL, err) : status;
}

/* The document is the caller's on failure too. */
static trilha_status discover(const trilha_console *console, trilha_json_document **ret_metadata, trilha_error *err) {
  TRILHA_BUFFER_SCOPED url;
  trilha_buffer_init(&url, 0);
  bool slash = console->issuer[strlen(console->issuer) - 1] == '/';
  trilha_buffer_add_format(&url, "%s%s.well-known/openid-configuration", console->issuer, slash ? "" : "/");
  trilha_status status = fetch_json(console, trilha_buffer_text(&url), NULL, ret_metadata, err);
  if (status != TRILHA_OK) return trilha_error_while(err, "reading the provider's metadata"), status;
  trilha_text issuer = trilha_json_member_string((*ret_metadata)->values, "issuer");
  if (trilha_text_is(issuer, console->issuer)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_INVALID, "CONSOLE_LOGIN_FAILED",
                          "the provider calls itself \"%.*s\": write console.oidc.issuer exactly so", (int)issuer.size,
                          issuer.data == NULL ? "" : issuer.data);
}

/* --- to the provider ------------------------------------------------------------------------------------------ */

static trilha_status authorization_url(const trilha_console *console, trilha_text endpoint, const login *l,
                                       bool asks_again, trilha_buffer *url, trilha_error *err) {
  unsigned char digest[TRILHA_SHA256_SIZE];
  char challenge[TRILHA_CONSOLE_SECRET_SIZE];
  trilha_sha256(trilha_text_of(l->verifier), digest);
  trilha_base64url(digest, sizeof digest, challenge);
  if (trilha_console_url_is_safe(endpoint)) {
    trilha_buffer_add_text(url, endpoint);
    trilha_buffer_add_format(url, "%cresponse_type=code", trilha_text_find(endpoint, '?') == NULL ? '?' : '&');
    add_client(url, console);
    add_parameter(url, "scope", console->scope);
    add_parameter(url, "state", l->state);
    add_parameter(url, "nonce", l->nonce);
    add_parameter(url, "code_challenge", challenge);
    add_parameter(url, "code_challenge_method", "S256");
    if (asks_again) add_parameter(url, "prompt", "login");
  }
  if (url->size > 0 && url->size < TRILHA_HTTP_HEADER_VALUE_MAX) return trilha_buffer_check(url, err);
  return trilha_error_set(err, TRILHA_INVALID, "CONSOLE_LOGIN_FAILED",
                          "the provider's authorization_endpoint is not https, or the URL with the scopes is too long");
}

void trilha_console_oidc_begin(trilha_console *console, const trilha_http_request *request,
                               trilha_http_answer *answer) {
  trilha_json_document *metadata = NULL;
  trilha_error error = {0};
  char cookie[TRILHA_CONSOLE_SECRET_SIZE], purpose[PURPOSE_SIZE];
  login l;
  TRILHA_BUFFER_SCOPED url = {0}, account = {0};
  if (!trilha_console_secret(cookie) || !derive(trilha_text_of(cookie), &l)) return; /* a 500 */
  trilha_status status = discover(console, &metadata, &error);
  if (status == TRILHA_OK)
    status = authorization_url(console, trilha_json_member_string(metadata->values, "authorization_endpoint"), &l,
                               trilha_console_parameter(request, "account", &account), &url, &error);
  trilha_json_document_free(metadata);
  if (status != TRILHA_OK) {
    fail(console, "provider", &error, answer);
    return;
  }
  name_purpose(trilha_text_of(l.state), purpose);
  trilha_console_set_cookie(console, request, purpose, cookie, answer);
  answer->status = 303;
  trilha_http_answer_header_add(answer, "Location", "%s", trilha_buffer_text(&url).data);
}

/* --- back from the provider ----------------------------------------------------------------------------------- */

/* The keys are the caller's on failure too. */
static trilha_status fetch_keys(const trilha_console *console, const trilha_json_document *metadata,
                                trilha_keys **ret_keys, trilha_error *err) {
  TRILHA_BUFFER_SCOPED set = {0};
  trilha_status status = fetch(console, trilha_json_member_string(metadata->values, "jwks_uri"), NULL, &set, err);
  if (status == TRILHA_OK) status = trilha_keys_new(ret_keys, err);
  if (status != TRILHA_OK) return status;
  return trilha_keys_add_set(*ret_keys, trilha_buffer_text(&set), "the provider's keys", err);
}

/* Everything is the caller's on failure too. */
static trilha_status redeem(const trilha_console *console, const char *code, const login *l,
                            trilha_json_document **ret_tokens, trilha_keys **ret_keys, trilha_error *err) {
  trilha_json_document *metadata = NULL;
  TRILHA_BUFFER_SCOPED form = {0};
  trilha_buffer_add_string(&form, "grant_type=authorization_code");
  add_parameter(&form, "code", code);
  add_parameter(&form, "code_verifier", l->verifier);
  add_client(&form, console);
  trilha_status status = discover(console, &metadata, err);
  if (status == TRILHA_OK) {
    status = fetch_json(console, trilha_json_member_string(metadata->values, "token_endpoint"), &form, ret_tokens, err);
    if (status != TRILHA_OK) trilha_error_while(err, "redeeming the code; check client_id and client_secret_file");
  }
  if (status == TRILHA_OK) status = fetch_keys(console, metadata, ret_keys, err);
  trilha_json_document_free(metadata);
  return status;
}

/* What an ID token needs beyond a bearer token: this login's nonce, and this client as the authorised party. */
static bool is_for_login(const trilha_console *console, trilha_text token, const login *l,
                         trilha_token_identity *identity) {
  trilha_json_document *claims = trilha_token_claims_of(token);
  if (claims == NULL) return false;
  const trilha_json_value *party = trilha_json_member(claims->values, "azp");
  bool fits = trilha_json_is(trilha_json_member(claims->values, "nonce"), l->nonce) &&
              (party == NULL || trilha_json_is(party, console->client_id));
  trilha_text user = trilha_json_member_string(claims->values, console->user_claim);
  if (user.size > 0 && user.size <= TRILHA_SUBJECT_MAX)
    snprintf(identity->subject, sizeof identity->subject, "%.*s", (int)user.size, user.data);
  trilha_json_document_free(claims);
  return fits;
}

static void admit_token(trilha_console *console, const trilha_http_request *request, trilha_text token,
                        const trilha_keys *keys, const login *l, trilha_http_answer *answer) {
  trilha_token_identity identity = {.all_tenants = false};
  trilha_error error = {0};
  trilha_token_verdict verdict = trilha_token_verify(keys, &console->rules, token, trilha_clock_wall_us(), &identity);
  if (verdict == TRILHA_TOKEN_VALID && is_for_login(console, token, l, &identity)) {
    trilha_fields fields = {0};
    trilha_fields_string(&fields, "user", identity.subject);
    trilha_emit(console->diagnostics, TRILHA_INFO, "console.logged_in", "somebody logged in to the console", &fields);
    TRILHA_BUFFER_SCOPED proof = {0};
    trilha_buffer_add_text(&proof, l->cookie);
    trilha_buffer_add_text(&proof, token);
    if (proof.failed == TRILHA_OK)
      trilha_console_admit(console, request, &identity, trilha_buffer_text(&proof), answer);
    return;
  }
  if (verdict == TRILHA_TOKEN_TENANTS) {
    trilha_error_set(
        &error, TRILHA_DENIED, "CONSOLE_LOGIN_FAILED",
        "the ID token's claim \"%.*s\" (serve.access.tenant_claim) must be a non-empty string, an integer or "
        "a list of them, of at most %d bytes",
        (int)console->rules.tenant_claim.size, console->rules.tenant_claim.data, TRILHA_TOKEN_TENANTS_BYTES);
    fail(console, "tenants", &error, answer);
    return;
  }
  trilha_error_set(&error, TRILHA_DENIED, "CONSOLE_LOGIN_FAILED", "the ID token was refused: %s",
                   verdict == TRILHA_TOKEN_VALID ? "nonce or azp" : trilha_token_verdict_name(verdict));
  fail(console, verdict == TRILHA_TOKEN_ROLE ? "role" : "token", &error, answer);
}

void trilha_console_oidc_finish(trilha_console *console, const trilha_http_request *request,
                                trilha_http_answer *answer) {
  trilha_json_document *tokens = NULL;
  trilha_keys *keys = NULL;
  trilha_error error = {0};
  login l;
  TRILHA_BUFFER_SCOPED state, code, refusal;
  trilha_buffer_init(&state, 0);
  trilha_buffer_init(&code, 0);
  trilha_buffer_init(&refusal, 0);
  char purpose[PURPOSE_SIZE];
  const bool has_state = trilha_console_parameter(request, "state", &state);
  name_purpose(trilha_buffer_text(&state), purpose);
  if (!has_state || !derive(trilha_console_cookie(console, request, purpose), &l) ||
      !trilha_secret_equal(trilha_buffer_text(&state), trilha_text_of(l.state))) {
    trilha_error_set(&error, TRILHA_DENIED, "CONSOLE_LOGIN_FAILED",
                     "this browser did not begin the login, or it took too long");
    fail(console, "state", &error, answer);
    return;
  }
  trilha_console_set_cookie(console, request, purpose, "", answer);
  if (trilha_console_parameter(request, "error", &refusal) || !trilha_console_parameter(request, "code", &code)) {
    trilha_error_set(&error, TRILHA_DENIED, "CONSOLE_LOGIN_FAILED", "the provider gave no code: %s",
                     trilha_buffer_text(&refusal).data);
    fail(console, "provider", &error, answer);
  } else if (redeem(console, trilha_buffer_text(&code).data, &l, &tokens, &keys, &error) != TRILHA_OK) {
    fail(console, "provider", &error, answer);
  } else {
    admit_token(console, request, trilha_json_member_string(tokens->values, "id_token"), keys, &l, answer);
  }
  trilha_keys_free(keys);
  trilha_json_document_free(tokens);
}

/* --- a finished login ----------------------------------------------------------------------------------------- */

static trilha_text token_of(trilha_text proof) {
  return proof.size > SECRET_CHARS ? (trilha_text){proof.data + SECRET_CHARS, proof.size - SECRET_CHARS}
                                   : (trilha_text){0};
}

/* 0: the token has no usable `iat`. */
static int64_t issued_us(trilha_text token) {
  static const int64_t seconds_max = INT64_C(1) << 40;
  trilha_json_document *claims = trilha_token_claims_of(token);
  const trilha_json_value *value = claims == NULL ? NULL : trilha_json_member(claims->values, "iat");
  int64_t seconds = 0;
  for (size_t i = 0; value != NULL && value->type == TRILHA_JSON_NUMBER && i < value->size && seconds < seconds_max &&
                     value->u.text[i] >= '0' && value->u.text[i] <= '9';
       i++)
    seconds = seconds * 10 + (value->u.text[i] - '0');
  trilha_json_document_free(claims);
  return seconds < seconds_max ? seconds * 1000000 : 0;
}

/* An ID token expires within minutes, so it is verified as of the time of the login. */
trilha_console_caller trilha_console_oidc_resume(const trilha_console *console, trilha_text proof,
                                                 trilha_token_identity *ret_identity, int64_t *ret_ends_us) {
  const trilha_text token = token_of(proof);
  const int64_t began_us = issued_us(token);
  login l;
  *ret_ends_us = began_us + console->session_s * 1000000;
  if (*ret_ends_us <= trilha_clock_wall_us() || !derive((trilha_text){proof.data, SECRET_CHARS}, &l))
    return TRILHA_CONSOLE_NOBODY;
  trilha_json_document *metadata = NULL;
  trilha_keys *keys = NULL;
  trilha_error error = {0};
  trilha_status status = discover(console, &metadata, &error);
  if (status == TRILHA_OK) status = fetch_keys(console, metadata, &keys, &error);
  if (status != TRILHA_OK) report(console, "provider", &error);
  const bool valid = status == TRILHA_OK &&
                     trilha_token_verify(keys, &console->rules, token, began_us, ret_identity) == TRILHA_TOKEN_VALID &&
                     is_for_login(console, token, &l, ret_identity);
  trilha_keys_free(keys);
  trilha_json_document_free(metadata);
  if (status != TRILHA_OK) return TRILHA_CONSOLE_UNVERIFIED;
  return valid ? TRILHA_CONSOLE_SESSION : TRILHA_CONSOLE_NOBODY;
}

/* OpenID Connect RP-Initiated Logout 1.0. A provider refuses a return address that is not registered with it. */
void trilha_console_oidc_logout_url(const trilha_console *console, trilha_text proof, trilha_buffer *url) {
  trilha_json_document *metadata = NULL;
  trilha_error error = {0};
  trilha_text endpoint = {0};
  if (discover(console, &metadata, &error) == TRILHA_OK)
    endpoint = trilha_json_member_string(metadata->values, "end_session_endpoint");
  if (error.status != TRILHA_OK) {
    trilha_error_while(&error, "logging out at the provider, whose session stays");
    report(console, "provider", &error);
  }
  if (trilha_console_url_is_safe(endpoint)) {
    trilha_buffer_add_text(url, endpoint);
    trilha_buffer_add_format(url, "%cclient_id=", trilha_text_find(endpoint, '?') == NULL ? '?' : '&');
    trilha_buffer_add_percent_encoded(url, trilha_text_of(console->client_id), "");
    if (token_of(proof).data != NULL) add_parameter(url, "id_token_hint", token_of(proof).data);
    if (console->returns_after_logout) add_own_url(url, console, "post_logout_redirect_uri", "/console/");
  }
  trilha_json_document_free(metadata);
}
