/* Blocking calls, each on a thread of its own, and the messages that bring their results back.
 *
 * They stay off libuv's pool: a reprocessing waits for JavaScript handlers, which may need that pool. JavaScript limits
 * how many run at once.
 *
 * Locks and ownership: see node_session in addon.h. A job's thread is detached and frees its job. The session is not
 * freed until `jobs` is zero. The JavaScript thread frees the messages. */
#include <openssl/crypto.h>
#include <stdlib.h>

#include "addon.h"
#include "os/os.h"

/* The same numbers as MessageKind in src/native.ts. */
typedef enum message_kind { MESSAGE_RESULT = 0, MESSAGE_FAILURE = 1, MESSAGE_PART = 2 } message_kind;

/* JavaScript parses about this much before the event loop gets its next turn. */
enum { TURN_BYTES = 256 * 1024 };

struct node_message {
  node_message *next;
  message_kind kind;
  uint64_t token;
  char *json; /* NULL: out of memory */
  size_t size;
};

typedef struct running_job {
  node_job job; /* first, so that a node_job * is a running_job * */
  node_job_run run;
  node_message *result; /* allocated at the start, so that an answer is certain */
} running_job;

/* Under the lock. */
static void append(node_session *session, node_message *take_message) {
  if (session->first == NULL) {
    session->first = take_message;
    trilha_os_wake(&session->messages_waker);
  } else {
    session->last->next = take_message;
  }
  session->last = take_message;
}

static node_message *take_first(node_session *session) {
  pthread_mutex_lock(&session->lock);
  node_message *message = session->first;
  if (message != NULL) session->first = message->next;
  if (message != NULL && session->first == NULL) trilha_os_waker_clear(&session->messages_waker);
  pthread_mutex_unlock(&session->lock);
  return message;
}

static void message_free(node_message *message) {
  free(message->json);
  free(message);
}

void node_messages_discard(node_session *session) {
  for (node_message *message; (message = take_first(session)) != NULL;) message_free(message);
}

trilha_status node_job_send_part(node_job *job, trilha_error *error) {
  trilha_status status = trilha_buffer_check(&job->out, error);
  if (status != TRILHA_OK) return status;
  node_message *part = calloc(1, sizeof *part);
  if (part == NULL) return trilha_error_no_memory(error);
  part->kind = MESSAGE_PART;
  part->token = ((running_job *)job)->result->token;
  part->json = trilha_buffer_take(&job->out, &part->size);
  pthread_mutex_lock(&job->session->lock);
  append(job->session, part);
  pthread_mutex_unlock(&job->session->lock);
  return TRILHA_OK;
}

static void job_free(running_job *running) {
  node_arguments_done(&running->job.arguments);
  trilha_buffer_done(&running->job.out);
  free(running->result);
  free(running);
}

static void *run_job(void *data) {
  running_job *running = data;
  node_job *job = &running->job;
  node_session *session = job->session;
  trilha_error error = {0};
  trilha_status status = running->run(job, &error);
  if (status == TRILHA_OK && job->out.size == 0) trilha_buffer_add_string(&job->out, "null");
  if (status == TRILHA_OK) status = trilha_buffer_check(&job->out, &error);
  if (status != TRILHA_OK) {
    trilha_buffer_clear(&job->out);
    node_write_error(&job->out, &error, NULL);
  }
  node_message *result = running->result;
  running->result = NULL;
  result->kind = status == TRILHA_OK ? MESSAGE_RESULT : MESSAGE_FAILURE;
  if (job->out.failed == TRILHA_OK) result->json = trilha_buffer_take(&job->out, &result->size);
  job_free(running);
  OPENSSL_thread_stop(); /* nobody joins this thread, so its destructors could run during OpenSSL's exit handler */
  pthread_mutex_lock(&session->lock);
  append(session, result);
  session->jobs--;
  pthread_cond_broadcast(&session->job_ended);
  pthread_mutex_unlock(&session->lock);
  return NULL;
}

static trilha_status launch(running_job *running, trilha_error *error) {
  node_session *session = running->job.session;
  running->run = node_job_find(node_text(&running->job.arguments, "job"));
  if (running->run == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_INVALID", "there is no such job");
  trilha_async *async = session->async;
  if ((async == NULL) != (running->run == node_job_open))
    return trilha_error_set(error, TRILHA_CANCELLED, "ASYNC_CLOSED", "the bus is closed");
  running->job.async = async;
  if (async != NULL) running->job.handle = trilha_async_handle(async);
  bool closes = running->run == node_job_close;
  if (closes) node_session_unwatch_items(session);
  pthread_t thread;
  pthread_mutex_lock(&session->lock);
  int failure = trilha_os_thread_start(&thread, run_job, running);
  if (failure == 0) session->jobs++;
  pthread_mutex_unlock(&session->lock);
  if (failure != 0) return trilha_error_set_errno(error, TRILHA_IO, "THREAD_FAILED", failure, "cannot start a thread");
  pthread_detach(thread);
  if (closes) session->async = NULL;
  return TRILHA_OK;
}

/* start(session, token, arguments) */
napi_value node_start(napi_env env, napi_callback_info info) {
  napi_value argv[3];
  node_session *session = node_session_of(env, info, argv, 3, false);
  if (session == NULL) return NULL;
  running_job *running = calloc(1, sizeof *running);
  node_message *result = calloc(1, sizeof *result);
  if (running == NULL || result == NULL) {
    free(running);
    free(result);
    return node_text_value(env, TRILHA_TEXT(NODE_NO_MEMORY_JSON));
  }
  running->job.session = session;
  running->result = result;
  result->token = node_id(env, argv[1]);
  trilha_buffer_init(&running->job.out, 0);
  trilha_error error = {0};
  trilha_status status = node_arguments_init(&running->job.arguments, env, argv[2]);
  status = status == TRILHA_OK ? launch(running, &error) : trilha_error_copy(&error, &running->job.arguments.error);
  if (status == TRILHA_OK) return NULL;
  job_free(running);
  return node_error_value(env, &error, NULL);
}

/* takeMessages(session, (kind, token, json) => void) */
napi_value node_take_messages(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  node_session *session = node_session_of(env, info, argv, 2, false);
  node_message *message;
  for (size_t bytes = 0; session != NULL && bytes < TURN_BYTES && (message = take_first(session)) != NULL;) {
    bool whole = message->json != NULL;
    napi_value values[] = {
        node_number_value(env, whole ? message->kind : MESSAGE_FAILURE),
        node_number_value(env, (double)message->token),
        node_text_value(env, whole ? (trilha_text){message->json, message->size} : TRILHA_TEXT(NODE_NO_MEMORY_JSON)),
    };
    bytes += message->size;
    message_free(message);
    if (napi_call_function(env, argv[0], argv[1], 3, values, NULL) != napi_ok) break;
  }
  return NULL;
}
