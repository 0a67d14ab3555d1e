/* os/windows/threads: threads, locks, clocks and sleep. */
#include <sched.h>

#include "os/windows/windows_internal.h"

enum { NS_PER_S = 1000000000, NS_PER_MS = 1000000, TICKS_PER_S = 10000000, NS_PER_TICK = 100, DAY_S = 86400 };

typedef struct thread_body {
  void *(*run)(void *);
  void *user;
} thread_body;

static unsigned WINAPI run_thread(void *take_body) {
  const thread_body body = *(thread_body *)take_body;
  free(take_body);
  body.run(body.user);
  return 0;
}

/* The thread may outlive the host's FreeLibrary(), so its code stays loaded. */
static void pin_library(void) {
  static const wchar_t here = 0;
  GetModuleHandleExW(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN, &here, &(HMODULE){NULL});
}

int trilha_windows_pthread_create(pthread_t *ret_thread, const pthread_attr_t *attributes, void *(*run)(void *),
                                  void *user) {
  const pthread_attr_t wanted = attributes == NULL ? (pthread_attr_t){0} : *attributes;
  unsigned id = 0;
  thread_body *body = malloc(sizeof *body);
  if (body == NULL) return ENOMEM;
  *body = (thread_body){run, user};
  pin_library();
  const uintptr_t handle = _beginthreadex(NULL, (unsigned)wanted.stack_bytes, run_thread, body,
                                          CREATE_SUSPENDED | STACK_SIZE_PARAM_IS_A_RESERVATION, &id);
  if (handle == 0) {
    free(body);
    return EAGAIN;
  }
  *ret_thread = handle << 32 | id; /* a handle has 32 significant bits; the thread may read this at once */
  ResumeThread((HANDLE)handle);
  if (wanted.detached) CloseHandle((HANDLE)handle);
  return 0;
}

int trilha_windows_pthread_join(pthread_t thread, void **ret_result) {
  if (pthread_equal(thread, pthread_self())) return EDEADLK;
  if (ret_result != NULL || WaitForSingleObject((HANDLE)(thread >> 32), INFINITE) != WAIT_OBJECT_0) return EINVAL;
  return pthread_detach(thread);
}

int trilha_windows_pthread_detach(pthread_t thread) {
  return CloseHandle((HANDLE)(thread >> 32)) ? 0 : EINVAL;
}

pthread_t trilha_windows_pthread_self(void) {
  return GetCurrentThreadId();
}

int trilha_windows_pthread_once(pthread_once_t *once, void (*run)(void)) {
  BOOL is_first = FALSE;
  if (!InitOnceBeginInitialize((INIT_ONCE *)once, 0, &is_first, NULL)) return EINVAL;
  if (!is_first) return 0;
  run();
  return InitOnceComplete((INIT_ONCE *)once, 0, NULL) ? 0 : EINVAL;
}

int trilha_windows_pthread_key_create(pthread_key_t *ret_key, void (*destructor)(void *)) {
  if (destructor != NULL) return EINVAL;
  *ret_key = TlsAlloc();
  return *ret_key == TLS_OUT_OF_INDEXES ? EAGAIN : 0;
}

void *trilha_windows_pthread_getspecific(pthread_key_t key) {
  return TlsGetValue(key);
}

int trilha_windows_pthread_setspecific(pthread_key_t key, const void *value) {
  return TlsSetValue(key, (void *)(uintptr_t)value) ? 0 : ENOMEM;
}

/* --- locks --- */

int trilha_windows_pthread_mutex_lock(pthread_mutex_t *mutex) {
  AcquireSRWLockExclusive((SRWLOCK *)mutex);
  return 0;
}

int trilha_windows_pthread_mutex_trylock(pthread_mutex_t *mutex) {
  return TryAcquireSRWLockExclusive((SRWLOCK *)mutex) ? 0 : EBUSY;
}

int trilha_windows_pthread_mutex_unlock(pthread_mutex_t *mutex) {
  ReleaseSRWLockExclusive((SRWLOCK *)mutex);
  return 0;
}

int trilha_windows_pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex) {
  return SleepConditionVariableSRW((CONDITION_VARIABLE *)cond, (SRWLOCK *)mutex, INFINITE, 0) ? 0 : EINVAL;
}

/* Rounded up, and at most a day. */
static DWORD ms_until(clockid_t clock, const struct timespec *until) {
  struct timespec now;
  clock_gettime(clock, &now);
  if (until->tv_sec - now.tv_sec > DAY_S) return DAY_S * 1000;
  const int64_t ns = (until->tv_sec - now.tv_sec) * NS_PER_S + until->tv_nsec - now.tv_nsec;
  return ns <= 0 ? 0 : (DWORD)((ns + NS_PER_MS - 1) / NS_PER_MS);
}

/* The system's timeout can come a tick early, which counts as a spurious wake-up. */
int trilha_windows_pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t clock,
                                          const struct timespec *until) {
  if (SleepConditionVariableSRW((CONDITION_VARIABLE *)cond, (SRWLOCK *)mutex, ms_until(clock, until), 0)) return 0;
  return ms_until(clock, until) == 0 ? ETIMEDOUT : 0;
}

int trilha_windows_pthread_cond_signal(pthread_cond_t *cond) {
  WakeConditionVariable((CONDITION_VARIABLE *)cond);
  return 0;
}

int trilha_windows_pthread_cond_broadcast(pthread_cond_t *cond) {
  WakeAllConditionVariable((CONDITION_VARIABLE *)cond);
  return 0;
}

/* --- time --- */

struct timespec trilha_windows_unix_time(FILETIME moment) {
  const int64_t seconds_from_1601_to_1970 = 11644473600;
  const int64_t ticks = (int64_t)moment.dwHighDateTime << 32 | moment.dwLowDateTime;
  return (struct timespec){ticks / TICKS_PER_S - seconds_from_1601_to_1970, (long)(ticks % TICKS_PER_S * NS_PER_TICK)};
}

int trilha_windows_clock_gettime(clockid_t clock, struct timespec *out) {
  if (clock == CLOCK_REALTIME) {
    FILETIME now;
    GetSystemTimePreciseAsFileTime(&now);
    *out = trilha_windows_unix_time(now);
    return 0;
  }
  LARGE_INTEGER count, rate;
  QueryPerformanceCounter(&count);
  QueryPerformanceFrequency(&rate);
  *out = (struct timespec){count.QuadPart / rate.QuadPart,
                           (long)(count.QuadPart % rate.QuadPart * NS_PER_S / rate.QuadPart)};
  return 0;
}

/* Sleep() rounds to the system's tick of 15.6 ms, which is longer than a commit. */
int trilha_windows_nanosleep(const struct timespec *duration, struct timespec *left) {
  const int64_t ticks =
      (duration->tv_sec < INT32_MAX ? duration->tv_sec : INT32_MAX) * TICKS_PER_S + duration->tv_nsec / NS_PER_TICK + 1;
  HANDLE timer = CreateWaitableTimerExW(NULL, NULL, CREATE_WAITABLE_TIMER_HIGH_RESOLUTION, TIMER_ALL_ACCESS);
  if (timer != NULL && SetWaitableTimer(timer, &(LARGE_INTEGER){.QuadPart = -ticks}, 0, NULL, NULL, FALSE))
    WaitForSingleObject(timer, INFINITE);
  else
    Sleep((DWORD)(ticks / (NS_PER_MS / NS_PER_TICK)) + 1);
  if (timer != NULL) CloseHandle(timer);
  return 0;
}

int trilha_windows_sched_yield(void) {
  SwitchToThread();
  return 0;
}

int trilha_windows_pause(void) {
  Sleep(INFINITE);
  return -1;
}
