/* trilha/webhook.h: messages over HTTP to other people's servers.
 *
 * A POST for each message, many under way at once over connections that are kept, from one thread. What is sent:
 * CloudEvents 1.0.2 (binary by default) with the signature headers of Standard Webhooks 1.0.0, whose webhook-id is the
 * message's id and does not change when a message is repeated.
 *
 * What counts: only 2xx is success, whatever becomes of its body; 400, 413, 415 and 422 refuse the message for good.
 * Retry-After of a 429 or 503 holds the lanes of the message's tenant for that time. Everything else is tried again
 * (401, 403, 404 and 410 too: they may be about this message alone), a redirect too, which is never followed.
 * Only an endpoint that cannot be reached, or the options breaker_failures and breaker_ms, hold the whole destination
 * (trilha/breaker.h).
 *
 * Where a message may go is checked on the address that is connected to, after the name was resolved: loopback,
 * private, link-local and other special addresses are refused unless `allow_networks` names them, also in their mapped
 * and translated IPv6 forms. Proxy variables of the environment are not looked at: trilha_webhook_settings names a
 * proxy.
 *
 * Sources: specification 001, rules 5 to 7; requirement O24; field reports B22, B23.
 */
#ifndef TRILHA_WEBHOOK_H
#define TRILHA_WEBHOOK_H

#include "trilha/diagnostics.h"
#include "trilha/transport.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Limits (docs/reference/limits.md). */
enum {
  TRILHA_WEBHOOK_SECRETS_MAX = 8,          /**< signatures of one message */
  TRILHA_WEBHOOK_SECRET_BYTES_MIN = 24,    /**< as Standard Webhooks says */
  TRILHA_WEBHOOK_SECRET_BYTES_MAX = 64,    /**< as Standard Webhooks says */
  TRILHA_WEBHOOK_NETWORKS_MAX = 32,        /**< of allow_networks */
  TRILHA_WEBHOOK_EXTRA_HEADERS_MAX = 32,   /**< of trilha_webhook_settings.headers */
  TRILHA_WEBHOOK_ANSWER_BYTES_MAX = 65536, /**< of a body; more ends the connection, and the status counts */
  TRILHA_WEBHOOK_HEADER_BYTES_MAX = 65536  /**< of an answer's headers; more is a failure */
};

typedef struct trilha_webhook_options {
  const char *url; /**< http or https; user names and fragments are refused */
  /** For signing, newest first: "whsec_" and base64 of 24 to 64 bytes. Each message carries a signature of each, so
   * that a receiver may change from one to the next at its own time. None: not signed. */
  const char *const *secrets;
  size_t secret_count;
  /** CIDR networks that may be reached although they are special, e.g. "127.0.0.0/8". */
  const char *const *allow_networks;
  size_t allow_network_count;
  trilha_event_mapper mapper;  /**< default: CloudEvents, binary */
  const char *authorization;   /**< value of that header; NULL: none */
  const char *ca_file;         /**< PEM; NULL: the system's */
  unsigned connect_timeout_ms; /**< default 5,000, and never longer than the envelope's */
  unsigned breaker_failures;   /**< after so many failures in a row the breaker opens; default 5 */
  unsigned
      breaker_ms; /**< it then holds for this long, doubled each time up to 16 times; default: the relay's backoff */
  unsigned retry_after_max_s; /**< what Retry-After may ask for at most; default 3,600 */
  trilha_diagnostics diagnostics;
} trilha_webhook_options;

/** More options, for trilha_webhook_new_with_settings(). Zero-initialise, and set `size` to its sizeof. */
typedef struct trilha_webhook_settings {
  size_t size;
  /** http:// or https:// URL of a proxy, with user:password@ if it needs them; NULL: connect directly. The receiver's
   * name is resolved and checked here, and the proxy is asked for a tunnel (CONNECT) to the checked address. */
  const char *proxy;
  const char *proxy_ca_file; /**< PEM certificates to trust for an https:// proxy; NULL: the system's */
  /** Give the proxy the receiver's name. The proxy must then block names that lead to internal addresses; literal
   * addresses and localhost are still checked here. */
  bool proxy_resolves;
  /** From revision 2 on, webhook-id is "MESSAGE-ID_rN", for receivers that drop repeats by that header alone. The
   * CloudEvents id stays the message id. */
  bool id_per_revision;
  const char *client_certificate_file; /**< PEM chain for mutual TLS, read at each new connection; NULL: none */
  const char *client_key_file;         /**< unencrypted PEM; NULL: the key is in the certificate's file */
  const char *const *headers;          /**< "Name: value", sent with every message; not one that the webhook sets */
  size_t header_count;
  /** Statuses from 300 to 599 that dead-letter a message at once. NULL: 400, 413, 415 and 422. Not NULL with a count
   * of 0: none. */
  const unsigned *permanent_statuses;
  size_t permanent_status_count;
} trilha_webhook_settings;

typedef enum trilha_webhook_state {
  TRILHA_WEBHOOK_OPEN_TO_ALL, /**< messages go out */
  TRILHA_WEBHOOK_HELD,        /**< its last sends failed in a way that opens the breaker */
  TRILHA_WEBHOOK_GONE         /**< its last answer was a 410 */
} trilha_webhook_state;

typedef struct trilha_webhook trilha_webhook;

/** USAGE (WEBHOOK_URL, WEBHOOK_SECRET, WEBHOOK_NETWORK): an option is not of its form; nothing of a secret is in the
 * message. Copies what it needs; starts a thread. Connects to nothing yet. */
TRILHA_API trilha_status trilha_webhook_new(const trilha_webhook_options *options, trilha_webhook **ret_webhook,
                                            trilha_error *error) TRILHA_MUST_USE;
/** Creates a webhook as trilha_webhook_new() does, with more settings. They are copied, and may be NULL.
 *
 * Also returns USAGE (WEBHOOK_PROXY, WEBHOOK_HEADER, WEBHOOK_PERMANENT_STATUS, CLIENT_CERTIFICATE) for an invalid
 * setting, and IO (KEY_FILE) when the client certificate or its key cannot be read. */
TRILHA_API trilha_status trilha_webhook_new_with_settings(const trilha_webhook_options *options,
                                                          const trilha_webhook_settings *settings,
                                                          trilha_webhook **ret_webhook,
                                                          trilha_error *error) TRILHA_MUST_USE;
/** Checks a URL whose host is an address or `localhost` against the allowed networks, as each send would. Any other
 * name passes: it is not resolved. INVALID (WEBHOOK_ADDRESS). Thread-safe. */
TRILHA_API trilha_status trilha_webhook_check_address(const trilha_webhook *webhook,
                                                      trilha_error *error) TRILHA_MUST_USE;
/** Ends what is under way as failed; the relay that uses it must have ended. NULL is allowed. */
TRILHA_API void trilha_webhook_free(trilha_webhook *webhook);
/** For a relay; the webhook must outlive it. Any thread. */
TRILHA_API trilha_transport trilha_webhook_transport(trilha_webhook *webhook, trilha_text destination);
TRILHA_API trilha_webhook_state trilha_webhook_state_now(const trilha_webhook *webhook); /**< from any thread */

#ifdef __cplusplus
}
#endif
#endif
