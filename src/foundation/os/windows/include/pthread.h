/* os/windows: threads on the system's own locks. MinGW's would commit each whole stack, and take a lock at exit. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_PTHREAD_H
#define TRILHA_OS_WINDOWS_INCLUDE_PTHREAD_H

#include <stddef.h>
#include <stdint.h>
#include <time.h>

typedef uint64_t pthread_t; /* the handle in the upper half, and the id in the lower */
typedef unsigned long pthread_key_t;
typedef struct {
  void *lock;
} pthread_mutex_t;
typedef struct {
  void *waiters;
} pthread_cond_t;
typedef struct {
  void *state;
} pthread_once_t;
typedef struct {
  size_t stack_bytes;
  int detached;
} pthread_attr_t;

#define PTHREAD_MUTEX_INITIALIZER \
  { NULL }
#define PTHREAD_COND_INITIALIZER \
  { NULL }
#define PTHREAD_ONCE_INIT \
  { NULL }
#define PTHREAD_CREATE_DETACHED 1

#define pthread_create         trilha_windows_pthread_create
#define pthread_join           trilha_windows_pthread_join
#define pthread_detach         trilha_windows_pthread_detach
#define pthread_self           trilha_windows_pthread_self
#define pthread_once           trilha_windows_pthread_once
#define pthread_key_create     trilha_windows_pthread_key_create
#define pthread_getspecific    trilha_windows_pthread_getspecific
#define pthread_setspecific    trilha_windows_pthread_setspecific
#define pthread_mutex_lock     trilha_windows_pthread_mutex_lock
#define pthread_mutex_trylock  trilha_windows_pthread_mutex_trylock
#define pthread_mutex_unlock   trilha_windows_pthread_mutex_unlock
#define pthread_cond_wait      trilha_windows_pthread_cond_wait
#define pthread_cond_clockwait trilha_windows_pthread_cond_clockwait
#define pthread_cond_signal    trilha_windows_pthread_cond_signal
#define pthread_cond_broadcast trilha_windows_pthread_cond_broadcast

int pthread_create(pthread_t *ret_thread, const pthread_attr_t *attributes, void *(*run)(void *), void *user);
/* A thread has no result, and a key no destructor: anything but NULL for them is EINVAL. */
int pthread_join(pthread_t thread, void **ret_result);
int pthread_key_create(pthread_key_t *ret_key, void (*destructor)(void *));
int pthread_detach(pthread_t thread);
/* Only for pthread_equal(). */
pthread_t pthread_self(void);
int pthread_once(pthread_once_t *once, void (*run)(void));
void *pthread_getspecific(pthread_key_t key);
int pthread_setspecific(pthread_key_t key, const void *value);
int pthread_mutex_lock(pthread_mutex_t *mutex);
int pthread_mutex_trylock(pthread_mutex_t *mutex);
int pthread_mutex_unlock(pthread_mutex_t *mutex);
int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex);
int pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t clock, const struct timespec *until);
int pthread_cond_signal(pthread_cond_t *cond);
int pthread_cond_broadcast(pthread_cond_t *cond);

static inline int pthread_equal(pthread_t a, pthread_t b) {
  return (uint32_t)a == (uint32_t)b;
}

static inline int pthread_mutex_init(pthread_mutex_t *mutex, const void *attributes) {
  mutex->lock = NULL;
  return 0;
}

static inline int pthread_mutex_destroy(pthread_mutex_t *mutex) {
  return 0;
}

static inline int pthread_cond_init(pthread_cond_t *cond, const void *attributes) {
  cond->waiters = NULL;
  return 0;
}

static inline int pthread_cond_destroy(pthread_cond_t *cond) {
  return 0;
}

static inline int pthread_attr_init(pthread_attr_t *attributes) {
  *attributes = (pthread_attr_t){0};
  return 0;
}

static inline int pthread_attr_setstacksize(pthread_attr_t *attributes, size_t bytes) {
  attributes->stack_bytes = bytes;
  return 0;
}

static inline int pthread_attr_setdetachstate(pthread_attr_t *attributes, int state) {
  attributes->detached = state;
  return 0;
}

static inline int pthread_attr_destroy(pthread_attr_t *attributes) {
  return 0;
}

static inline int pthread_atfork(void (*before)(void), void (*parent)(void), void (*child)(void)) {
  return 0;
}

#endif
