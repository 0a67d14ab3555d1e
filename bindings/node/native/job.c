/* Blocking calls, each on a thread of its own, and the messages that bring their results back.
 *
 * They stay off libuv's pool: a reprocessing waits for JavaScript handlers, which may need that pool. JavaScript limits
 * how many run at once. The library starts the threads, so that none uses OpenSSL after process.exit() has freed it.
 *
 * Locks and ownership: see node_session in addon.h. A job's thread is detached and frees its job. The session is not
 * freed until `jobs` is zero. The JavaScript thread frees the messages. */
#include <stdlib.h>

#include "addon.h"

/* JavaScript parses about this much before the event loop gets its next turn. */
enum { TURN_BYTES = 256 * 1024 };

struct node_message {
  node_message *next;
  node_message_kind kind;
  uint64_t token;
  char *json; /* `copy`, or the library's; NULL: out of memory */
  char copy[];
};

typedef struct running_job {
  node_session *session;
  trilha_async *async;
  node_arguments arguments; /* "job", and "json" or the options of "open" */
  node_message *result;     /* allocated at the start, so that an answer is certain */
} running_job;

/* Under the lock. */
static void append(node_session *session, node_message *take_message) {
  if (session->first == NULL) {
    session->first = take_message;
    node_session_wake(session);
  } else {
    session->last->next = take_message;
  }
  session->last = take_message;
}

static node_message *take_first(node_session *session) {
  pthread_mutex_lock(&session->lock);
  node_message *message = session->first;
  if (message != NULL) session->first = message->next;
  pthread_mutex_unlock(&session->lock);
  return message;
}

static void message_free(node_message *message) {
  if (message->json != message->copy) trilha_free(message->json);
  free(message);
}

void node_messages_discard(node_session *session) {
  for (node_message *message; (message = take_first(session)) != NULL;) message_free(message);
}

bool node_message_send(node_session *session, node_message_kind kind, uint64_t token, trilha_text json) {
  node_message *message = malloc(sizeof *message + json.size + 1);
  if (message == NULL) return false;
  *message = (node_message){.kind = kind, .token = token, .json = message->copy};
  memcpy(message->copy, json.data, json.size);
  message->copy[json.size] = '\0';
  pthread_mutex_lock(&session->lock);
  append(session, message);
  pthread_mutex_unlock(&session->lock);
  return true;
}

static bool send_part(void *user, const char *json, size_t size) {
  const running_job *job = user;
  return node_message_send(job->session, NODE_PART, job->result->token, (trilha_text){json, size});
}

static void job_free(running_job *job) {
  node_arguments_done(&job->arguments);
  free(job->result);
  free(job);
}

static bool is_named(const running_job *job, const char *name) {
  return node_text_is(node_text(&job->arguments, "job"), name);
}

/* All jobs but "open" and "close" are the library's. */
static trilha_status call(running_job *job, trilha_error *error) {
  if (is_named(job, "open")) return node_open(job->session, &job->arguments, send_part, job, error);
  if (is_named(job, "close")) {
    trilha_async_close(job->async);
    node_password_detach(job->session);
    return TRILHA_OK;
  }
  return trilha_async_call(job->async, node_text(&job->arguments, "job").data, node_text(&job->arguments, "json").data,
                           send_part, job, &job->result->json, error);
}

static void *run_job(void *data) {
  running_job *job = data;
  node_session *session = job->session;
  node_message *result = job->result;
  trilha_error error = {0};
  if (call(job, &error) != TRILHA_OK) {
    result->kind = NODE_FAILURE;
    result->json = trilha_error_to_json(&error, NULL);
  }
  job->result = NULL;
  job_free(job);
  pthread_mutex_lock(&session->lock);
  append(session, result);
  session->jobs--;
  pthread_cond_broadcast(&session->job_ended);
  pthread_mutex_unlock(&session->lock);
  return NULL;
}

static trilha_status launch(running_job *job, trilha_error *error) {
  node_session *session = job->session;
  job->async = session->async;
  if ((job->async == NULL) != is_named(job, "open"))
    return node_fail(error, TRILHA_CANCELLED, "ASYNC_CLOSED", "the bus is closed");
  const bool closes = is_named(job, "close");
  if (closes) node_session_unwatch_items(session);
  pthread_mutex_lock(&session->lock);
  const int failure = trilha_async_start_job_thread(run_job, job);
  if (failure == 0) session->jobs++;
  pthread_mutex_unlock(&session->lock);
  if (failure != 0) return node_fail(error, TRILHA_IO, "THREAD_FAILED", "cannot start a thread: %s", strerror(failure));
  if (closes) session->async = NULL;
  return TRILHA_OK;
}

/* start(session, token, arguments) */
napi_value node_start(napi_env env, napi_callback_info info) {
  napi_value argv[3];
  node_session *session = node_session_of(env, info, argv, 3, false);
  if (session == NULL) return NULL;
  running_job *running = calloc(1, sizeof *running);
  node_message *result = calloc(1, sizeof *result + sizeof "null");
  if (running == NULL || result == NULL) {
    free(running);
    free(result);
    return node_text_value(env, trilha_text_of(NODE_NO_MEMORY_JSON));
  }
  running->session = session;
  running->result = result;
  result->token = node_id(env, argv[1]);
  result->json = memcpy(result->copy, "null", sizeof "null");
  trilha_error error = {0};
  trilha_status status = node_arguments_init(&running->arguments, env, argv[2]);
  status = status == TRILHA_OK ? launch(running, &error) : node_check(&running->arguments, &error);
  if (status == TRILHA_OK) return NULL;
  job_free(running);
  return node_error_value(env, &error, NULL);
}

/* takeMessages(session, (kind, token, json) => void) */
napi_value node_take_messages(napi_env env, napi_callback_info info) {
  napi_value argv[2];
  node_session *session = node_session_of(env, info, argv, 2, false);
  for (size_t bytes = 0; session != NULL && bytes < TURN_BYTES;) {
    node_message *message = take_first(session);
    if (message == NULL) return NULL;
    const trilha_text json = trilha_text_of(message->json != NULL ? message->json : NODE_NO_MEMORY_JSON);
    napi_value values[] = {node_number_value(env, message->kind), node_number_value(env, (double)message->token),
                           node_text_value(env, json)};
    bytes += json.size;
    message_free(message);
    if (napi_call_function(env, argv[0], argv[1], 3, values, NULL) != napi_ok) break;
  }
  if (session != NULL && !session->released) node_session_wake(session); /* more may wait */
  return NULL;
}

/* completeAdvice(json): the one job that never blocks, and so needs no thread. Returns undefined if it fails. */
napi_value node_complete_advice(napi_env env, napi_callback_info info) {
  napi_value argument, result = NULL;
  size_t count = 1;
  node_bytes bytes = {0};
  trilha_text arguments = {0};
  trilha_error error = {0};
  char *json = NULL;
  if (napi_get_cb_info(env, info, &count, &argument, NULL, NULL) == napi_ok &&
      node_copy_texts(env, &argument, 1, &bytes, &arguments, &error) == TRILHA_OK &&
      trilha_async_call(NULL, "completeAdvice", arguments.data, NULL, NULL, &json, &error) == TRILHA_OK)
    result = node_text_value(env, trilha_text_of(json));
  trilha_free(json);
  node_bytes_done(&bytes);
  return result;
}
