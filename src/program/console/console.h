/* console: the web console's pages, login and sessions. Thread-safe unless said otherwise.
 *
 * The pages are static and call the HTTP API. A session is a random cookie that stands for an identity, as a bearer
 * token does. Each instance keeps its sessions in memory, and shares a provider's logins through the store. */
#ifndef TRILHA_CONSOLE_CONSOLE_H
#define TRILHA_CONSOLE_CONSOLE_H

#include "access/token.h"
#include "config/config.h"
#include "http/http.h"

enum {
  TRILHA_CONSOLE_SESSIONS_MAX = 256, /* in memory; one more evicts the session that would end first */
  TRILHA_CONSOLE_SECRET_SIZE = 44    /* 256 bits in base64url, and a terminator */
};

typedef struct trilha_console trilha_console;

/* Where the instances share their logins; the contracts are those of trilha/logins.h. Any failure leaves a login to the
 * memory of the instance that has it. */
typedef struct trilha_console_logins {
  trilha_status (*store)(void *user, trilha_text id, trilha_text value, int64_t lifetime_s, trilha_error *err);
  trilha_status (*load)(void *user, trilha_text id, trilha_buffer *value, trilha_error *err); /* empty: none */
  void *user;
} trilha_console_logins;
/* Call it before the console answers requests. */
void trilha_console_share(trilha_console *console, trilha_console_logins logins);

/* From the configuration's `console` section; *ret_console stays NULL without one. The texts of `rules`, and the sink,
 * must outlive the console. INVALID (CONSOLE_URL_INVALID), and the errors of reading a secret file. */
trilha_status trilha_console_new(const trilha_config *config, const trilha_token_rules *rules,
                                 const trilha_diagnostics *diagnostics, trilha_console **ret_console,
                                 trilha_error *err) TRILHA_MUST_USE;
/* For loopback: whoever brings a one-time code is `user`, with every right or, if `read_only`, as a viewer. */
trilha_status trilha_console_new_local(const char *user, bool read_only, trilha_console **ret_console,
                                       trilha_error *err) TRILHA_MUST_USE;
void trilha_console_free(trilha_console *console);
/* Moves the sessions of `old` over if both admit the same people. Neither may be in use; either may be NULL. */
void trilha_console_adopt(trilha_console *console, trilha_console *old);

/* Makes a local console's one-time code, which replaces the last one. False: no random bytes. */
bool trilha_console_new_code(trilha_console *console, char ret_code[TRILHA_CONSOLE_SECRET_SIZE]);

/* The path without the prefix of console.url, if a proxy has left that on. */
trilha_text trilha_console_unprefixed(const trilha_console *console, trilha_text path);
/* Whether the path is the console's, and whether answering it may call the identity provider or test a code. */
bool trilha_console_owns(trilha_text path);
bool trilha_console_is_login(trilha_text path);
void trilha_console_answer(trilha_console *console, const trilha_http_request *request, trilha_http_answer *answer);

typedef enum trilha_console_caller {
  TRILHA_CONSOLE_NOBODY,     /* no session, or one that has ended */
  TRILHA_CONSOLE_FOREIGN,    /* a session's cookie, sent by another site or to another host name */
  TRILHA_CONSOLE_UNVERIFIED, /* a cookie that is new here, while the store or the provider does not answer */
  TRILHA_CONSOLE_SESSION     /* *ret_identity is written */
} trilha_console_caller;
trilha_console_caller trilha_console_identify(trilha_console *console, const trilha_http_request *request,
                                              trilha_token_identity *ret_identity);

#endif
