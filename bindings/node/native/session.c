/* The lifetime of a bus, and its two watchers in Node's event loop.
 *
 * Locks and ownership: addon.h says what the threads of jobs share, and what the lock guards. The JavaScript thread
 * creates, releases and frees a session. process.exit() skips that, and the library stops its own threads. */
#include <stdlib.h>

#include "addon.h"

/* Node exports libuv 1, whose ABI is stable, but the Node-API headers do not declare it. */
enum { UV_ASYNC_TYPE = 1, UV_POLL_TYPE = 8, UV_READABLE_EVENT = 1 };
size_t uv_handle_size(int type);
int uv_async_init(struct uv_loop_s *loop, node_watcher *watcher, void (*callback)(node_watcher *));
int uv_async_send(node_watcher *watcher);
int uv_poll_init(struct uv_loop_s *loop, node_watcher *watcher, int fd);
int uv_poll_start(node_watcher *watcher, int events, void (*callback)(node_watcher *, int status, int events));
void uv_close(node_watcher *watcher, void (*callback)(node_watcher *));
void uv_unref(node_watcher *watcher);
void uv_handle_set_data(node_watcher *watcher, void *data);
void *uv_handle_get_data(const node_watcher *watcher);

/* JavaScript may still hold a released session, and libuv may still be closing the watchers of a collected one. */
static void free_if_unused(node_session *session) {
  if (!session->collected || !session->released || session->open_watchers > 0) return;
  pthread_cond_destroy(&session->job_ended);
  pthread_mutex_destroy(&session->lock);
  free(session);
}

static void on_collected(napi_env env, void *data, void *hint) {
  node_session *session = data;
  session->collected = true;
  free_if_unused(session);
}

static void on_watcher_closed(node_watcher *watcher) {
  node_session *session = uv_handle_get_data(watcher);
  free(watcher);
  if (--session->open_watchers > 0 || !session->released) return;
  if (session->cleanup != NULL) napi_remove_async_cleanup_hook(session->cleanup);
  free_if_unused(session);
}

static void on_woken(node_watcher *watcher) {
  node_session *session = uv_handle_get_data(watcher);
  napi_env env = session->env;
  napi_handle_scope scope;
  if (napi_open_handle_scope(env, &scope) != napi_ok) return;
  napi_value callback, has_items, thrown;
  bool pending = false;
  if (napi_get_reference_value(env, session->on_readable, &callback) == napi_ok &&
      napi_get_boolean(env, watcher == session->items_watcher, &has_items) == napi_ok &&
      napi_make_callback(env, NULL, callback, callback, 1, &has_items, NULL) != napi_ok &&
      napi_is_exception_pending(env, &pending) == napi_ok && pending &&
      napi_get_and_clear_last_exception(env, &thrown) == napi_ok)
    napi_fatal_exception(env, thrown);
  napi_close_handle_scope(env, scope);
}

static void on_readable(node_watcher *watcher, int status, int events) {
  on_woken(watcher);
}

/* With -1 it watches for node_session_wake(). */
static node_watcher *watch(node_session *session, int fd) {
  struct uv_loop_s *loop = NULL;
  node_watcher *watcher = calloc(1, uv_handle_size(fd < 0 ? UV_ASYNC_TYPE : UV_POLL_TYPE));
  if (watcher == NULL || napi_get_uv_event_loop(session->env, &loop) != napi_ok ||
      (fd < 0 ? uv_async_init(loop, watcher, on_woken) : uv_poll_init(loop, watcher, fd)) != 0) {
    free(watcher);
    return NULL;
  }
  uv_handle_set_data(watcher, session);
  if (fd >= 0) (void)uv_poll_start(watcher, UV_READABLE_EVENT, on_readable); /* fails only if it is watched twice */
  uv_unref(watcher); /* JavaScript keeps the process alive while there is work */
  session->open_watchers++;
  return watcher;
}

void node_session_unwatch_items(node_session *session) {
  if (session->items_watcher != NULL) uv_close(session->items_watcher, on_watcher_closed);
  session->items_watcher = NULL;
}

void node_session_wake(node_session *session) {
  (void)uv_async_send(session->messages_watcher);
}

static void stop_threads(node_session *session) {
  if (session->async != NULL) trilha_async_shutdown(session->async, 0);
  pthread_mutex_lock(&session->lock);
  while (session->jobs > 0) pthread_cond_wait(&session->job_ended, &session->lock);
  pthread_mutex_unlock(&session->lock);
  trilha_async_close(session->async);
  session->async = NULL;
}

/* After close() nothing is left to wait for. When a thread ends with its bus open, this cancels what is in progress and
 * waits for the jobs. */
static void release(node_session *session) {
  if (session->released) return;
  session->released = true;
  node_password_mute(session);
  node_session_unwatch_items(session);
  stop_threads(session);
  node_password_free(session);
  uv_close(session->messages_watcher, on_watcher_closed);
  node_messages_discard(session);
  node_bytes_done(&session->scratch);
  napi_delete_reference(session->env, session->on_readable);
}

/* A worker thread that runs out of memory or is terminated runs no more JavaScript. Node does not say which of the two
 * happened, so both count as a kill. */
static void on_environment_end(napi_async_cleanup_hook_handle hook, void *data) {
  node_session *session = data;
  if (!session->end_is_expected && session->async != NULL) trilha_async_note_crash(session->async);
  release(session);
}

napi_value node_create(napi_env env, napi_callback_info info) {
  size_t count = 1;
  napi_value callback, handle = NULL;
  if (napi_get_cb_info(env, info, &count, &callback, NULL, NULL) != napi_ok) return NULL;
  node_session *session = calloc(1, sizeof *session);
  if (session == NULL) return node_text_value(env, trilha_text_of(NODE_NO_MEMORY_JSON));
  session->env = env;
  session->messages_watcher = watch(session, -1);
  if (session->messages_watcher == NULL) {
    free(session);
    return node_text_value(env, trilha_text_of(NODE_NO_MEMORY_JSON));
  }
  pthread_mutex_init(&session->lock, NULL);
  pthread_cond_init(&session->job_ended, NULL);
  if (napi_create_reference(env, callback, 1, &session->on_readable) == napi_ok &&
      napi_add_async_cleanup_hook(env, on_environment_end, session, &session->cleanup) == napi_ok &&
      napi_create_object(env, &handle) == napi_ok &&
      napi_wrap(env, handle, session, on_collected, NULL, NULL) == napi_ok)
    return handle;
  session->collected = true;
  release(session);
  return node_text_value(env, trilha_text_of(NODE_NO_MEMORY_JSON));
}

node_session *node_session_of(napi_env env, napi_callback_info info, napi_value *argv, size_t count, bool open) {
  void *data = NULL;
  if (napi_get_cb_info(env, info, &count, argv, NULL, NULL) == napi_ok) napi_unwrap(env, argv[0], &data);
  node_session *session = data;
  if (session != NULL && !session->released && (!open || session->async != NULL)) return session;
  napi_throw_error(env, "ASYNC_CLOSED", "the bus is not open");
  return NULL;
}

napi_value node_watch(napi_env env, napi_callback_info info) {
  napi_value argv[1];
  node_session *session = node_session_of(env, info, argv, 1, true);
  if (session == NULL || session->items_watcher != NULL) return NULL;
  session->items_watcher = watch(session, trilha_async_fd(session->async));
  return session->items_watcher != NULL ? NULL : node_text_value(env, trilha_text_of(NODE_NO_MEMORY_JSON));
}

napi_value node_release(napi_env env, napi_callback_info info) {
  napi_value argv[1];
  node_session *session = node_session_of(env, info, argv, 1, false);
  if (session != NULL) release(session);
  return NULL;
}
