/* transport/webhook/webhook_internal: the inside. Room: transport/webhook. */
#ifndef TRILHA_TRANSPORT_WEBHOOK_WEBHOOK_INTERNAL_H
#define TRILHA_TRANSPORT_WEBHOOK_WEBHOOK_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "access/access.h"
#include "access/signature.h"
#include "base/clock.h"
#include "base/diagnostics.h"
#include "fetch/late_curl.h"
#include "os/os.h"
#include "trilha/webhook.h"

/* --- guard.c: where a message may go ------------------------------------------------------------------------ */

typedef struct trilha_webhook_guard {
  trilha_networks *special, *allowed;
} trilha_webhook_guard;
trilha_status trilha_webhook_guard_init(trilha_webhook_guard *guard, const char *const *allowed, size_t count,
                                        trilha_error *err) TRILHA_MUST_USE;
void trilha_webhook_guard_done(trilha_webhook_guard *guard);
bool trilha_webhook_guard_passes(const trilha_webhook_guard *guard, const struct sockaddr *address);
bool trilha_webhook_address_of(const struct sockaddr *from, trilha_address *ret_address);

enum { TRILHA_WEBHOOK_STATUS_UNAUTHORIZED = 401, TRILHA_WEBHOOK_STATUS_GONE = 410 };

/* --- request.c ------------------------------------------------------------------------------------------------------
 */

/* Lines of a header: the mapper's, content-type, three of the signature, authorization and Expect. */
enum { TRILHA_WEBHOOK_LINES_MAX = TRILHA_WIRE_HEADERS_MAX + 6 };

enum { TRILHA_WEBHOOK_ADDRESSES_MAX = 8, TRILHA_WEBHOOK_FIRST_FAILURE = 300, TRILHA_WEBHOOK_LAST_FAILURE = 599 };

/* Addresses of the receiver that passed the guard. */
typedef struct trilha_webhook_addresses {
  trilha_address list[TRILHA_WEBHOOK_ADDRESSES_MAX];
  size_t count;
} trilha_webhook_addresses;

typedef struct trilha_webhook_proxy {
  char *url; /* NULL: no proxy */
  char *ca_file;
  bool pins; /* the proxy gets a checked address instead of the name */
  /* The thread's own. */
  trilha_webhook_addresses checked;
  trilha_deadline checked_until;
  size_t turn; /* selects the address; moves on when one cannot be reached */
} trilha_webhook_proxy;

typedef enum trilha_webhook_route {
  TRILHA_WEBHOOK_DIRECT,
  TRILHA_WEBHOOK_LOOKUP, /* only resolves the receiver's name, for the proxy */
  TRILHA_WEBHOOK_PROXIED
} trilha_webhook_route;

/* What a request is made with. One whose transfer ended well serves the next: nothing of it has to be allocated again.
 */
typedef struct trilha_webhook_handle {
  CURL *easy;
  trilha_wire *wire;   /* holds the body while libcurl sends it */
  trilha_buffer lines; /* of the header, each with its terminator */
  size_t starts[TRILHA_WEBHOOK_LINES_MAX], line_count;
  struct curl_slist list[TRILHA_WEBHOOK_LINES_MAX]; /* what libcurl reads, once all lines are there */
  trilha_webhook_addresses found;                   /* by its lookup */
  char connect_to[TRILHA_ADDRESS_SIZE + 8];
  struct curl_slist connect_to_list;
} trilha_webhook_handle;

typedef struct trilha_webhook_request {
  struct trilha_webhook_request *next, **link; /* link: what points to it, once it is under way */
  trilha_webhook *webhook;
  trilha_sending *sending;
  const trilha_envelope *envelope;
  int64_t id_revision; /* the one that webhook-id names */
  trilha_webhook_handle *handle;
  trilha_webhook_route route;
  trilha_deadline deadline; /* of a request that began with a lookup */
  size_t turn;              /* the proxy's, when this request chose its address */
  size_t answer_bytes, header_bytes;
  bool address_refused, header_too_long, headers_complete;
  bool whole;  /* the transfer ended as it should: its handle is as good as new */
  long answer; /* status of HTTP; 0: none came, or a permanent one */
  char reason[CURL_ERROR_SIZE];
  char *body; /* the first TRILHA_ANSWER_BYTES_MAX bytes of an answer that is no success, owned; may be NULL */
  trilha_send_result result;        /* of a transfer that ended */
  trilha_send_answer failed_answer; /* of `result`; it borrows `body` */
} trilha_webhook_request;

enum {
  TRILHA_WEBHOOK_CONNECTIONS_MAX = 256,   /* and handles, that are kept for the next messages: more than a worker has in
                                             flight */
  TRILHA_WEBHOOK_KEPT_BYTES_MAX = 1 << 14 /* of a body: the memory of a larger one is not kept with its handle */
};

struct trilha_webhook {
  char *url, *authorization, *ca_file;
  char *client_certificate, *client_key;
  struct curl_slist *headers; /* the extra ones */
  bool permanent[TRILHA_WEBHOOK_LAST_FAILURE - TRILHA_WEBHOOK_FIRST_FAILURE + 1];
  bool id_per_revision;
  trilha_webhook_proxy proxy;
  trilha_event_mapper mapper;
  unsigned connect_timeout_ms, retry_after_max_s;
  trilha_diagnostics diagnostics;
  trilha_webhook_guard guard;
  trilha_signer signer;
  unsigned breaker_failures, breaker_ms;                /* for the relay's breaker; 0: its default */
  unsigned failures;                                    /* in a row; the driving thread's */
  trilha_deadline quiet_until[TRILHA_WEBHOOK_GONE + 1]; /* no change to that state is logged before */
  _Atomic trilha_webhook_state state;                   /* what its own last answers suggest; only GONE stops sends */

  CURLM *multi;
  pthread_t thread;
  pthread_mutex_t lock; /* guards first, last and ending */
  trilha_webhook_request *first, *last;
  bool ending, runs;

  /* The thread's own. */
  trilha_webhook_request *under_way;
  trilha_webhook_handle *handles[TRILHA_WEBHOOK_CONNECTIONS_MAX]; /* kept, last in first out */
  size_t handles_kept, handles_made;
  trilha_os_poller *poller;
  trilha_os_waker waker;
  trilha_deadline timer; /* of libcurl, where `timed` */
  bool timed;
};

/* A handle of libcurl costs more to make and set up than a request on it, so those whose transfer ended well are kept.
 * These are called by the webhook's thread alone, or once it has ended.
 *
 * Ready to be added to the webhook's multi handle. On failure nothing is to be freed but the request. */
trilha_status trilha_webhook_request_prepare(trilha_webhook_request *r, trilha_error *err) TRILHA_MUST_USE;
/* What the transfer's end means: fills the request's result. */
void trilha_webhook_request_judge(trilha_webhook_request *r, CURLcode ended);
/* Its handle is kept, or freed. */
void trilha_webhook_request_release(trilha_webhook_request *r);
void trilha_webhook_handles_free(trilha_webhook *w);

/* --- settings.c ----------------------------------------------------------------------------------------------------
 */

/* Needs the webhook's url and authorization. Call _done() afterwards, also on failure. */
trilha_status trilha_webhook_settings_init(trilha_webhook *w, const trilha_webhook_options *settings,
                                           trilha_error *err) TRILHA_MUST_USE;
void trilha_webhook_settings_done(trilha_webhook *w);

/* --- proxy.c -------------------------------------------------------------------------------------------------------
 */

trilha_status trilha_webhook_proxy_init(trilha_webhook_proxy *proxy, const char *receiver_url,
                                        const trilha_webhook_options *settings, trilha_error *err) TRILHA_MUST_USE;
void trilha_webhook_proxy_done(trilha_webhook_proxy *proxy);
/* Sets a prepared request up for its lookup or for the proxy. Does nothing without a proxy. */
void trilha_webhook_proxy_route(trilha_webhook_request *r);
/* Records an address of a lookup that passed the guard. */
void trilha_webhook_proxy_found(trilha_webhook_request *r, const struct sockaddr *address);
/* True: the transfer that ended was a successful lookup, and the handle is ready to be added again. */
bool trilha_webhook_proxy_continue(trilha_webhook_request *r);
/* True: the proxy or the lookup failed, and `err` says how. */
bool trilha_webhook_proxy_failed(trilha_webhook_request *r, CURLcode ended, long answer, trilha_error *err);

/* --- drive.c --------------------------------------------------------------------------------------------------------
 */

/* Starts the thread; whatever came of it, trilha_webhook_drive_end() ends it and the multi handle. */
trilha_status trilha_webhook_drive_begin(trilha_webhook *w, trilha_error *err) TRILHA_MUST_USE;
void trilha_webhook_drive_end(trilha_webhook *w);
/* Something was put for the thread, or it shall end. Any thread. */
void trilha_webhook_wake(const trilha_webhook *w);

#endif
