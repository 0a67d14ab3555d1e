/* cli/consumer/programs: gives each call of a consumer an idle copy of its program.
 *
 * The consumer's threads call in at once. The mutex guards the list of idle copies, and a copy belongs to the thread
 * that took it until the call returns. The other functions run while no call does. */
#include "cli/consumer/programs.h"

#include <stdlib.h>
#include <sys/resource.h>

#include "base/error.h"
#include "os/os.h"

enum { FILES_OF_A_PROGRAM = 7, OTHER_FILES = 256 }; /* three pipes and a pidfd, while it starts */

static trilha_status reserve_files(size_t count, trilha_error *error) {
  const rlim_t needed = count * FILES_OF_A_PROGRAM + OTHER_FILES;
  struct rlimit limit;
  if (count == 1 || getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= 2 * needed) return TRILHA_OK;
  /* Twice as many where possible, because a service may run several consumers. */
  limit.rlim_cur = limit.rlim_max < 2 * needed ? limit.rlim_max : 2 * needed;
  if (limit.rlim_cur >= needed && setrlimit(RLIMIT_NOFILE, &limit) == 0) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_IO, "COMMAND_FAILED",
                          "%zu programs at once need %llu open files, and the limit is %llu: lower the concurrency, or "
                          "raise the limit (ulimit -n, LimitNOFILE)",
                          count, (unsigned long long)needed, (unsigned long long)limit.rlim_max);
}

trilha_status trilha_cli_programs_init(trilha_cli_programs *programs, const trilha_cli_exec *model, size_t count,
                                       trilha_error *error) {
  *programs = (trilha_cli_programs){.all = calloc(count, sizeof *programs->all), .idle = calloc(count, sizeof(size_t))};
  if (programs->all == NULL || programs->idle == NULL) return trilha_error_no_memory(error);
  pthread_mutex_init(&programs->mutex, NULL);
  pthread_cond_init(&programs->returned, NULL);
  programs->count = programs->idle_count = count;
  for (size_t i = 0; i < count; i++) {
    programs->idle[i] = i;
    programs->all[i] = *model;
    programs->all[i].printing = &programs->mutex;
    trilha_cli_child_init(&programs->all[i].child, model->child.err_to);
  }
  return reserve_files(count, error);
}

trilha_status trilha_cli_programs_start(trilha_cli_programs *programs, trilha_error *error) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < programs->count && !programs->all[i].each; i++)
    status = trilha_cli_child_start(&programs->all[i].child, programs->all[i].argv, true, error);
  return status;
}

trilha_status trilha_cli_programs_handle(void *user, const trilha_event *event, trilha_delivery *delivery) {
  trilha_cli_programs *programs = user;
  pthread_mutex_lock(&programs->mutex);
  while (programs->idle_count == 0) pthread_cond_wait(&programs->returned, &programs->mutex);
  const size_t index = programs->idle[--programs->idle_count];
  pthread_mutex_unlock(&programs->mutex);
  const trilha_status status = trilha_cli_exec_handle(&programs->all[index], event, delivery);
  pthread_mutex_lock(&programs->mutex);
  programs->idle[programs->idle_count++] = index;
  pthread_cond_signal(&programs->returned);
  pthread_mutex_unlock(&programs->mutex);
  return status;
}

trilha_status trilha_cli_programs_check(const trilha_cli_programs *programs, trilha_error *error) {
  for (size_t i = 0; i < programs->count; i++)
    if (programs->all[i].broken) return trilha_error_copy(error, &programs->all[i].error);
  return TRILHA_OK;
}

static void *end_program(void *exec) {
  trilha_cli_exec_end(exec);
  return NULL;
}

/* They end side by side, because each may take several seconds. */
void trilha_cli_programs_done(trilha_cli_programs *programs) {
  pthread_t *threads = programs->count > 1 ? calloc(programs->count, sizeof *threads) : NULL;
  size_t started = 0;
  for (size_t i = 0; i < programs->count; i++) {
    trilha_cli_exec *exec = &programs->all[i];
    if (threads != NULL && exec->child.pid != 0 && trilha_os_thread_start(&threads[started], end_program, exec) == 0)
      started++;
    else
      trilha_cli_exec_end(exec);
  }
  while (started > 0) pthread_join(threads[--started], NULL);
  if (programs->count > 0) {
    pthread_cond_destroy(&programs->returned);
    pthread_mutex_destroy(&programs->mutex);
  }
  free(threads);
  free(programs->all);
  free(programs->idle);
}
