/* consumer/heartbeat: renews a lease on a thread of its own, so that a long handler does not lose it. */
#include <time.h>

#include "base/error.h"
#include "base/wait.h"
#include "consumer/consumer_internal.h"
#include "os/os.h"

static void *beat(void *user) {
  trilha_heartbeat *h = user;
  bool goes_on = true;
  pthread_mutex_lock(&h->mutex);
  while (!h->end && goes_on) {
    trilha_deadline next = trilha_deadline_in_ms(h->every_ms);
    while (!h->end && trilha_cond_wait(&h->wake, &h->mutex, next)) continue;
    if (h->end) break;
    pthread_mutex_unlock(&h->mutex);
    goes_on = h->renew(h->user);
    pthread_mutex_lock(&h->mutex);
  }
  pthread_mutex_unlock(&h->mutex);
  return NULL;
}

trilha_status trilha_heartbeat_start(trilha_heartbeat *h, int64_t every_ms, bool (*renew)(void *user), void *user,
                                     trilha_error *err) {
  *h = (trilha_heartbeat){.every_ms = every_ms, .renew = renew, .user = user};
  pthread_mutex_init(&h->mutex, NULL);
  trilha_cond_init(&h->wake);
  int failed = trilha_os_thread_start(&h->thread, beat, h);
  h->running = failed == 0;
  if (failed == 0) return TRILHA_OK;
  pthread_cond_destroy(&h->wake);
  pthread_mutex_destroy(&h->mutex);
  return trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed,
                                "the lease's heartbeat thread could not be started");
}

void trilha_heartbeat_stop(trilha_heartbeat *h) {
  if (!h->running) return;
  pthread_mutex_lock(&h->mutex);
  h->end = true;
  pthread_cond_signal(&h->wake);
  pthread_mutex_unlock(&h->mutex);
  pthread_join(h->thread, NULL);
  pthread_cond_destroy(&h->wake);
  pthread_mutex_destroy(&h->mutex);
  h->running = false;
}
