/* console/console_internal: what its files share. */
#ifndef TRILHA_CONSOLE_CONSOLE_INTERNAL_H
#define TRILHA_CONSOLE_CONSOLE_INTERNAL_H

#include <pthread.h>

#include "base/hash.h"
#include "console/console.h"

enum { TRILHA_CONSOLE_URL_SIZE = 256 };

typedef struct trilha_console_session {
  unsigned char digest[TRILHA_SHA256_SIZE]; /* of the cookie */
  int64_t ends_us;                          /* wall clock, which also counts a suspended machine's time */
  trilha_token_identity *identity;          /* NULL: the slot is free */
  bool shared;                              /* it is in the store, and ends when it goes from there */
} trilha_console_session;

struct trilha_console {
  const trilha_diagnostics *diagnostics;
  int64_t session_s;
  bool local, secure; /* secure: the origin is https */
  bool logs_out_at_provider, returns_after_logout;
  char prefix[TRILHA_CONSOLE_URL_SIZE]; /* the path of console.url: "" or "/ops/trilha" */
  trilha_console_logins logins;         /* zero: not shared */
  /* OpenID Connect; owned, and NULL where not set. */
  char *origin, *issuer, *client_id, *authorization, *scope, *user_claim, *ca_file, *proxy, *proxy_ca_file;
  trilha_token_rules rules;
  trilha_token_identity local_identity;

  pthread_mutex_t store_turn, provider_turn; /* held while a session is checked there */
  pthread_mutex_t mutex;                     /* what follows */
  char code[TRILHA_CONSOLE_SECRET_SIZE];     /* local; "": used */
  trilha_console_session sessions[TRILHA_CONSOLE_SESSIONS_MAX];
};

/* origin.c */
bool trilha_console_is_loopback(trilha_text authority);
/* Whether the Host header names this console: otherwise a page of another site resolved its own name to our address. */
bool trilha_console_host_fits(const trilha_console *console, const trilha_http_request *request);
/* Whether one of the console's own pages, or the address bar, made the request. */
bool trilha_console_is_same_origin(const trilha_console *console, const trilha_http_request *request);

/* session.c. `purpose` is "session", or begins with "login". */
bool trilha_console_secret(char out[TRILHA_CONSOLE_SECRET_SIZE]);
trilha_text trilha_console_cookie(const trilha_console *console, const trilha_http_request *request,
                                  const char *purpose);
/* An empty value removes the cookie. */
void trilha_console_set_cookie(const trilha_console *console, const trilha_http_request *request, const char *purpose,
                               const char *value, trilha_http_answer *answer);
/* Starts a session and redirects to the pages. `proof` (absent: none) lets other instances admit the same person. */
void trilha_console_admit(trilha_console *console, const trilha_http_request *request,
                          const trilha_token_identity *identity, trilha_text proof, trilha_http_answer *answer);
void trilha_console_logout(trilha_console *console, const trilha_http_request *request, trilha_http_answer *answer);

/* shared.c. An absent proof removes the login. False: it is not stored, and the log says why. */
bool trilha_console_proof_store(const trilha_console *console, trilha_text cookie, trilha_text proof);
/* OK leaves `proof` empty if there is no such login. UNSUPPORTED: this console shares no logins. */
trilha_status trilha_console_proof_load(const trilha_console *console, trilha_text cookie, trilha_buffer *proof);

/* pages.c */
void trilha_console_redirect_home(const trilha_console *console, trilha_http_answer *answer);
/* Redirects to the pages, which explain `reason`: "link", "provider", "state", "token", "tenants" or "role". */
void trilha_console_refuse(const trilha_console *console, trilha_http_answer *answer, const char *reason);
/* Appends the decoded value of a query parameter. False: it is missing or malformed. */
bool trilha_console_parameter(const trilha_http_request *request, const char *name, trilha_buffer *out);

/* oidc.c */
void trilha_console_oidc_begin(trilha_console *console, const trilha_http_request *request, trilha_http_answer *answer);
void trilha_console_oidc_finish(trilha_console *console, const trilha_http_request *request,
                                trilha_http_answer *answer);
/* Verifies the proof of a login that another process took, by this console's rules and the provider's keys. */
trilha_console_caller trilha_console_oidc_resume(const trilha_console *console, trilha_text proof,
                                                 trilha_token_identity *ret_identity, int64_t *ret_ends_us);
/* Appends the URL that ends the provider's session; nothing if there is none. `proof` may be empty. */
void trilha_console_oidc_logout_url(const trilha_console *console, trilha_text proof, trilha_buffer *url);
/* https, or http to loopback. */
bool trilha_console_url_is_safe(trilha_text url);

#endif
