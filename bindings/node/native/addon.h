/* The Node-API addon: Trilha's asynchronous API for JavaScript. src/session/native.ts declares the same functions for
 * TypeScript.
 *
 * Functions that take a napi_env run on the JavaScript thread and never wait for I/O. They return a failure as a
 * string, the JSON of its trilha_error. Calls that block are jobs, which run on threads of their own. */
#ifndef TRILHA_NODE_ADDON_H
#define TRILHA_NODE_ADDON_H

#define NAPI_VERSION 8
#include <node_api.h>
#include <pthread.h>

#include "trilha/private/bindings.h"
#include "trilha/subject.h"

/* --- values.c ---------------------------------------------------------------------------------------------------- */

/* Memory for copied strings. Zero-initialised it is empty. */
typedef struct node_bytes {
  char *data;
  size_t size, capacity;
} node_bytes;

void node_bytes_done(node_bytes *bytes);
/* Sets the error, unless it has one, and returns `status`. */
trilha_status node_fail(trilha_error *error, trilha_status status, const char *code, const char *format, ...)
    TRILHA_PRINTF(4, 5);
trilha_status node_no_memory(trilha_error *error);
bool node_text_is(trilha_text text, const char *string);

/* Named arguments, copied from a JavaScript array of strings [name, value, name, value...]. A list repeats its name.
 * The first failure of a getter stays in `error`, so check it once, after reading them all. */
typedef struct node_arguments {
  node_bytes bytes;
  trilha_text *texts; /* terminated */
  size_t count;
  trilha_error error;
} node_arguments;

/* Release with node_arguments_done(), also after a failure. */
trilha_status node_arguments_init(node_arguments *arguments, napi_env env, napi_value array);
void node_arguments_done(node_arguments *arguments);
/* Returns the first failure of a getter. */
trilha_status node_check(const node_arguments *arguments, trilha_error *error);
/* Absent when there is no such argument. */
trilha_text node_text(const node_arguments *arguments, const char *name);
/* For C strings: refuses a text that contains U+0000. */
const char *node_string(node_arguments *arguments, const char *name);
/* These return 0 when there is no such argument, and refuse a negative number. */
int64_t node_integer(node_arguments *arguments, const char *name);
unsigned node_unsigned(node_arguments *arguments, const char *name);
bool node_flag(const node_arguments *arguments, const char *name);
/* Returns every value of a name, in an array that the caller frees. */
trilha_text *node_list(node_arguments *arguments, const char *name, size_t *ret_count);

/* Copies `count` JavaScript strings into `bytes`, terminated. Any other value becomes an absent text. */
trilha_status node_copy_texts(napi_env env, const napi_value *values, size_t count, node_bytes *bytes,
                              trilha_text *ret_texts, trilha_error *error);
uint64_t node_id(napi_env env, napi_value value); /* 0 for anything but a number */
napi_value node_number_value(napi_env env, double number);
napi_value node_text_value(napi_env env, trilha_text text); /* undefined for an absent text */
/* The error that stands in for one that could not be written. */
#define NODE_NO_MEMORY_JSON "{\"code\":\"NO_MEMORY\",\"message\":\"out of memory\",\"kind\":\"no memory\"}"
/* `result` may be NULL. */
napi_value node_error_value(napi_env env, const trilha_error *error, const trilha_publish_result *result);

/* --- session.c --------------------------------------------------------------------------------------------------- */

typedef struct node_watcher node_watcher;
typedef struct node_message node_message;
typedef struct node_password node_password;

/* One bus. Only the members from `async` on are shared with the threads of jobs. */
typedef struct node_session {
  napi_env env;
  napi_ref on_readable;
  napi_async_cleanup_hook_handle cleanup;
  node_watcher *items_watcher;
  unsigned open_watchers; /* libuv closes them on a later turn of the loop */
  bool released, collected;
  bool end_is_expected; /* JavaScript has seen an exit or a shutdown begin */
  node_bytes scratch;

  trilha_async *_Atomic async;    /* NULL before the job "open" and from the job "close" on */
  node_watcher *messages_watcher; /* open until the last job has ended */
  node_password *password;        /* NULL: the bus has no provider. It is set before the first job */
  pthread_mutex_t lock;           /* guards the rest */
  pthread_cond_t job_ended;
  unsigned jobs;
  node_message *first, *last;
} node_session;

/* Reads `count` arguments of a call, of which the first is a session. Throws and returns NULL when it is none, or when
 * `open` is set and it has no store. */
node_session *node_session_of(napi_env env, napi_callback_info info, napi_value *argv, size_t count, bool open);
void node_session_unwatch_items(node_session *session);
/* Makes JavaScript take the messages. Any thread. */
void node_session_wake(node_session *session);
napi_value node_create(napi_env env, napi_callback_info info);
napi_value node_watch(napi_env env, napi_callback_info info);
napi_value node_release(napi_env env, napi_callback_info info);

/* --- password.c -------------------------------------------------------------------------------------------------- */

napi_value node_set_password(napi_env env, napi_callback_info info);
/* These do nothing for a bus without a provider. The first two may wait for another bus's provider. */
trilha_status node_password_attach(node_session *session, trilha_error *error);
void node_password_detach(node_session *session);
/* Ends all waits for JavaScript, for good. */
void node_password_mute(node_session *session);
void node_password_free(node_session *session);

/* --- job.c ------------------------------------------------------------------------------------------------------- */

/* The same numbers as MessageKind in src/session/native.ts. */
typedef enum node_message_kind { NODE_RESULT, NODE_FAILURE, NODE_PART, NODE_PASSWORD_WANTED } node_message_kind;

/* Sends a copy of `json` to JavaScript, from any thread. False: out of memory. */
bool node_message_send(node_session *session, node_message_kind kind, uint64_t token, trilha_text json);
void node_messages_discard(node_session *session);
napi_value node_start(napi_env env, napi_callback_info info);
napi_value node_complete_advice(napi_env env, napi_callback_info info);
napi_value node_take_messages(napi_env env, napi_callback_info info);

/* --- open.c ------------------------------------------------------------------------------------------------------ */

/* Blocks. `part` gets the diagnostics of a migration. */
trilha_status node_open(node_session *session, node_arguments *arguments, trilha_async_part part, void *user,
                        trilha_error *error);

/* --- bus.c ------------------------------------------------------------------------------------------------------- */

napi_value node_publish(napi_env env, napi_callback_info info);
napi_value node_subscribe(napi_env env, napi_callback_info info);
napi_value node_consume(napi_env env, napi_callback_info info);
napi_value node_stop(napi_env env, napi_callback_info info);
napi_value node_begin(napi_env env, napi_callback_info info);
napi_value node_withdraw(napi_env env, napi_callback_info info);
napi_value node_ack(napi_env env, napi_callback_info info);
napi_value node_receipt(napi_env env, napi_callback_info info);
napi_value node_forward(napi_env env, napi_callback_info info);
napi_value node_kafka_feeds(napi_env env, napi_callback_info info);
napi_value node_set_timeout(napi_env env, napi_callback_info info);
napi_value node_counts(napi_env env, napi_callback_info info);
napi_value node_end_retries(napi_env env, napi_callback_info info);
napi_value node_note_crash(napi_env env, napi_callback_info info);
napi_value node_expect_end(napi_env env, napi_callback_info info);
napi_value node_shutdown(napi_env env, napi_callback_info info);
napi_value node_relay_start(napi_env env, napi_callback_info info);
napi_value node_relay_wake(napi_env env, napi_callback_info info);
napi_value node_reserve_lane(napi_env env, napi_callback_info info);
napi_value node_end_reservation(napi_env env, napi_callback_info info);

/* --- items.c ----------------------------------------------------------------------------------------------------- */

napi_value node_take_items(napi_env env, napi_callback_info info);

#endif
