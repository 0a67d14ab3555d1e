/* The Node-API addon: trilha/async.h for JavaScript. src/native.ts declares the same functions for TypeScript.
 *
 * Functions that take a napi_env run on the JavaScript thread and never wait for I/O. They return a failure as a
 * string, the JSON of its trilha_error. Calls that block are jobs, which run on threads of their own. */
#ifndef TRILHA_NODE_ADDON_H
#define TRILHA_NODE_ADDON_H

#define NAPI_VERSION 8
#include <node_api.h>
#include <pthread.h>

#include "base/error.h"
#include "base/text.h"
#include "os/os.h"
#include "trilha/async.h"
#include "trilha/subject.h"

/* --- values.c ---------------------------------------------------------------------------------------------------- */

/* Named arguments, copied from a JavaScript array of strings [name, value, name, value...]. A list repeats its name.
 * The first failure of a getter stays in `error`, so check it once, after reading them all. */
typedef struct node_arguments {
  trilha_buffer bytes;
  trilha_text *texts; /* terminated */
  size_t count;
  trilha_error error;
} node_arguments;

/* Release with node_arguments_done(), also after a failure. */
trilha_status node_arguments_init(node_arguments *arguments, napi_env env, napi_value array);
void node_arguments_done(node_arguments *arguments);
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
trilha_status node_copy_texts(napi_env env, const napi_value *values, size_t count, trilha_buffer *bytes,
                              trilha_text *ret_texts, trilha_error *error);
uint64_t node_id(napi_env env, napi_value value); /* 0 for anything but a number */
napi_value node_number_value(napi_env env, double number);
napi_value node_text_value(napi_env env, trilha_text text); /* undefined for an absent text */
/* The error that stands in for one that could not be written. */
#define NODE_NO_MEMORY_JSON "{\"code\":\"NO_MEMORY\",\"message\":\"out of memory\",\"kind\":\"no memory\"}"
/* `result` may be NULL. */
void node_write_error(trilha_buffer *out, const trilha_error *error, const trilha_publish_result *result);
napi_value node_error_value(napi_env env, const trilha_error *error, const trilha_publish_result *result);
void node_write_diagnostic(trilha_buffer *out, const trilha_diagnostic *diagnostic);

/* --- session.c --------------------------------------------------------------------------------------------------- */

typedef struct node_watcher node_watcher;
typedef struct node_message node_message;
typedef struct node_relay node_relay;
typedef struct node_exit_hook node_exit_hook;

/* One bus. Only the members from `async` on are shared with the threads of jobs. */
typedef struct node_session {
  napi_env env;
  napi_ref on_readable;
  napi_async_cleanup_hook_handle cleanup;
  node_watcher *items_watcher, *messages_watcher;
  unsigned open_watchers; /* libuv closes them on a later turn of the loop */
  bool released, collected;
  node_relay *relays;
  node_exit_hook *exit_hook;
  trilha_buffer scratch;

  trilha_async *_Atomic async;    /* NULL before the job "open" and from the job "close" on */
  trilha_os_waker messages_waker; /* readable while messages wait */
  pthread_mutex_t lock;           /* guards the rest */
  pthread_cond_t job_ended;
  unsigned jobs;
  node_message *first, *last;
} node_session;

/* Reads `count` arguments of a call, of which the first is a session. Throws and returns NULL when it is none, or when
 * `open` is set and it has no store. */
node_session *node_session_of(napi_env env, napi_callback_info info, napi_value *argv, size_t count, bool open);
void node_session_unwatch_items(node_session *session);
/* Cancels what is in progress, waits for the jobs, and closes the store. It uses neither Node-API nor libuv. */
void node_session_stop_threads(node_session *session);
napi_value node_create(napi_env env, napi_callback_info info);
napi_value node_watch(napi_env env, napi_callback_info info);
napi_value node_release(napi_env env, napi_callback_info info);

/* --- exit.c ------------------------------------------------------------------------------------------------------ */

/* Makes exit() stop the session's threads first. Returns NULL when out of memory. */
node_exit_hook *node_exit_hook_add(node_session *session);
/* Call it before the session is freed. NULL is allowed. */
void node_exit_hook_cancel(node_exit_hook *hook);

/* --- job.c ------------------------------------------------------------------------------------------------------- */

typedef struct node_job {
  node_session *session;
  trilha_async *async;
  trilha *handle;
  node_arguments arguments;
  trilha_buffer out; /* the result, as JSON */
} node_job;

typedef trilha_status (*node_job_run)(node_job *job, trilha_error *error);
/* Sends `job->out` ahead of the result, and empties it. */
trilha_status node_job_send_part(node_job *job, trilha_error *error);
void node_messages_discard(node_session *session);
napi_value node_start(napi_env env, napi_callback_info info);
napi_value node_take_messages(napi_env env, napi_callback_info info);

/* --- open.c, calls.c: the jobs ----------------------------------------------------------------------------------- */

trilha_status node_job_open(node_job *job, trilha_error *error);
trilha_status node_job_configure_archive(node_job *job, trilha_error *error);
trilha_status node_job_close(node_job *job, trilha_error *error);
trilha_status node_job_register_types(node_job *job, trilha_error *error);
trilha_status node_job_check_health(node_job *job, trilha_error *error); /* health.c */
trilha_status node_job_search(node_job *job, trilha_error *error);       /* search.c */
trilha_status node_job_subject(node_job *job, trilha_error *error);      /* subjects.c */
/* dead_messages.c */
trilha_status node_job_list_dead_messages(node_job *job, trilha_error *error);
trilha_status node_job_retry_dead_message(node_job *job, trilha_error *error);
/* NULL when there is no job of that name. */
node_job_run node_job_find(trilha_text name);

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
napi_value node_shutdown(napi_env env, napi_callback_info info);
/* Reads the argument "guarantee". */
trilha_guarantee node_guarantee(node_arguments *arguments);

/* --- items.c ----------------------------------------------------------------------------------------------------- */

napi_value node_take_items(napi_env env, napi_callback_info info);

/* --- relay.c ----------------------------------------------------------------------------------------------------- */

napi_value node_relay_start(napi_env env, napi_callback_info info);
napi_value node_relay_wake(napi_env env, napi_callback_info info);
trilha_status node_job_check_message(node_job *job, trilha_error *error);
trilha_status node_job_install_outbox(node_job *job, trilha_error *error);
trilha_status node_job_advance_outbox(node_job *job, trilha_error *error);
trilha_status node_job_list_outbox(node_job *job, trilha_error *error);
/* Frees the relay of a token that has ended, if it is a relay's. */
void node_relay_ended(node_session *session, uint64_t token);
/* Call it after trilha_async_close(). */
void node_relays_free(node_session *session);

#endif
