/* async/tasks: consumers and relays, each on its own thread.
 *
 * Locks and ownership: the bus's mutex guards the list of tasks and their state, and a task runs without it.
 * trilha_async_reap() joins an ended task and posts it as an item, whose release frees it. */
#include <stdlib.h>

#include "async/async_internal.h"
#include "base/error.h"

static void task_free(trilha_async_node *take_node) {
  free(take_node);
}

trilha_async_task *trilha_async_task_new(trilha_async *async, uint64_t token) {
  trilha_async_task *task = calloc(1, sizeof *task);
  if (task == NULL) return NULL;
  task->node = (trilha_async_node){.item = {.kind = TRILHA_ASYNC_ENDED, .token = token}, .release = task_free};
  task->async = async;
  return task;
}

static void *run_task(void *user) {
  trilha_async_task *task = user;
  const trilha_status status = task->run(task->subject, &task->error);
  pthread_mutex_lock(&task->async->mutex);
  if (status != TRILHA_OK && !(status == TRILHA_CANCELLED && task->stopping)) task->node.item.error = &task->error;
  task->ended = true;
  pthread_cond_signal(&task->async->supervise);
  pthread_mutex_unlock(&task->async->mutex);
  return NULL;
}

trilha_status trilha_async_task_start(trilha_async_task *take_task, int64_t *ret_id, trilha_error *err) {
  trilha_async *async = take_task->async;
  pthread_mutex_lock(&async->mutex);
  const trilha_status status = async->closing ? trilha_async_refuse_closed(err)
                                              : trilha_async_spawn(&take_task->thread, run_task, take_task, err);
  if (status == TRILHA_OK) {
    take_task->id = ++async->last_id;
    take_task->next = async->tasks;
    async->tasks = take_task;
    if (ret_id != NULL) *ret_id = take_task->id;
  } else {
    if (take_task->destroy != NULL) take_task->destroy(take_task->subject);
    free(take_task);
  }
  pthread_mutex_unlock(&async->mutex);
  return status;
}

void trilha_async_task_stop(trilha_async_task *task) {
  if (!task->stopping) task->stop(task->subject);
  task->stopping = true;
  pthread_cond_broadcast(&task->async->room);
}

bool trilha_async_reap(trilha_async *async) {
  trilha_async_task **at = &async->tasks;
  while (*at != NULL && !(*at)->ended) at = &(*at)->next;
  trilha_async_task *task = *at;
  if (task == NULL) return false;
  *at = task->next;
  pthread_mutex_unlock(&async->mutex);
  pthread_join(task->thread, NULL);
  if (task->destroy != NULL) task->destroy(task->subject);
  pthread_mutex_lock(&async->mutex);
  trilha_async_post(async, &task->node);
  trilha_async_wake(async);
  return true;
}

trilha_status trilha_async_stop(trilha_async *async, int64_t id, trilha_error *error) {
  const trilha_status status = trilha_async_check(async, true, "", error);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&async->mutex);
  trilha_async_task *task = async->tasks;
  while (task != NULL && task->id != id) task = task->next;
  if (task != NULL) trilha_async_task_stop(task);
  const bool found = task != NULL || trilha_async_unsubscribe(async, id);
  pthread_mutex_unlock(&async->mutex);
  if (found) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "SUBSCRIPTION_NOT_FOUND",
                          "there is no subscription, consumer or relay with this id");
}

trilha_status trilha_async_run(trilha_async *async, const trilha_async_work *work, void *take_subject, uint64_t token,
                               int64_t *ret_id, trilha_error *err) {
  trilha_async_task *task = trilha_async_task_new(async, token);
  if (task == NULL) {
    if (work->destroy != NULL) work->destroy(take_subject);
    return trilha_error_no_memory(err);
  }
  task->subject = take_subject;
  task->run = work->run;
  task->stop = work->stop;
  task->destroy = work->destroy;
  return trilha_async_task_start(task, ret_id, err);
}

bool trilha_async_post_stale(trilha_async *async, uint64_t token) {
  trilha_async_node *node = malloc(sizeof *node);
  if (node == NULL) return false;
  *node = (trilha_async_node){.item = {.kind = TRILHA_ASYNC_STALE, .token = token}, .release = task_free};
  pthread_mutex_lock(&async->mutex);
  trilha_async_post(async, node);
  trilha_async_unlock_and_wake(async);
  return true;
}

void trilha_async_visit(trilha_async *async, const trilha_async_work *work,
                        void (*visit)(void *user, int64_t id, void *subject), void *user) {
  if (trilha_async_check(async, true, "", NULL) != TRILHA_OK) return;
  pthread_mutex_lock(&async->mutex);
  for (const trilha_async_task *task = async->tasks; task != NULL; task = task->next)
    if (task->run == work->run && !task->ended) visit(user, task->id, task->subject);
  pthread_mutex_unlock(&async->mutex);
}
