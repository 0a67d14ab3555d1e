/* base/wait: waiting for a condition variable until a deadline. */
#ifndef TRILHA_BASE_WAIT_H
#define TRILHA_BASE_WAIT_H

#include <pthread.h>

#include "base/clock.h"

/* Like pthread_cond_init(), on the monotonic clock that deadlines use. Returns 0 or an errno value. */
int trilha_cond_init(pthread_cond_t *cond);
/* Like pthread_cond_wait(), spurious wake-ups included. Returns false if the deadline has passed. */
bool trilha_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, trilha_deadline deadline);

#endif
