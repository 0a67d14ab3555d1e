/* os/os: everything that differs between Linux, macOS and Windows.
 *
 * Waiting and descriptors have two variants: linux.c, and the portable files, which a Mac uses and which -Dos=portable
 * tests on Linux. What only the system itself can do is in system_linux.c, system_darwin.c and unix.c. Windows has
 * portable.c and windows/. Unless a function says otherwise, a failure is false or -1 with errno set, and descriptors
 * close on exec. */
#ifndef TRILHA_OS_OS_H
#define TRILHA_OS_OS_H

#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

extern const bool trilha_os_has_epoll;

/* What Linux and macOS have, and Windows lacks. */
typedef struct trilha_os_features {
  bool services;                /* the HTTP server, running other programs, Kafka and the archive */
  bool threads_at_exit;         /* threads still run while a library's exit handlers do */
  bool replacing_of_open_files; /* by rename() */
  bool polling_of_files;        /* poll() takes more than sockets */
  bool certificate_bundle;      /* the system's certificate authorities are a file */
  bool sqlite_on_network;       /* processes of one host can share a database on a network file system */
  bool sqlite_hard_links;       /* locks show whether a database is open under another of its names */
} trilha_os_features;

extern const trilha_os_features trilha_os_has;

/* --- waiting --- */

/* `fd` is readable from a wake until the next clear. Neither blocks, and any thread may call them. */
typedef struct trilha_os_waker {
  int fd, write_fd;
} trilha_os_waker;
#define TRILHA_OS_NO_WAKER ((trilha_os_waker){-1, -1})

/* After a failure, `fd` is -1. */
trilha_os_waker trilha_os_waker_open(void);
void trilha_os_wake(const trilha_os_waker *waker);
void trilha_os_waker_clear(const trilha_os_waker *waker);
void trilha_os_waker_close(trilha_os_waker *waker);

/* Starts at 0. The waiter may destroy it as soon as its wait has returned. */
typedef union trilha_os_semaphore {
  sem_t native;
  struct {
    pthread_mutex_t mutex;
    pthread_cond_t posted;
    unsigned count;
  };
} trilha_os_semaphore;

void trilha_os_semaphore_init(trilha_os_semaphore *semaphore);
void trilha_os_semaphore_post(trilha_os_semaphore *semaphore);
void trilha_os_semaphore_wait(trilha_os_semaphore *semaphore);
void trilha_os_semaphore_destroy(trilha_os_semaphore *semaphore);

/* These three return 0 or an errno value, as pthread's functions do. `until_ns` is a time of CLOCK_MONOTONIC. */
int trilha_os_cond_init(pthread_cond_t *cond);
int trilha_os_cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex, int64_t until_ns);
int trilha_os_lock_within(pthread_mutex_t *mutex, int seconds);

/* For a counter in memory that processes share. The wait ends when it differs from `seen`, or earlier. */
void trilha_os_counter_wait(const uint32_t *counter, uint32_t seen, int64_t ms);
void trilha_os_counter_raise(uint32_t *counter);

/* poll() for a user's input, which may be any kind of file. `ms` is not negative. */
int trilha_os_wait_readable(int fd, int ms);

/* A set of descriptors that one thread waits for. Events are those of poll(); none takes a descriptor out. */
typedef struct trilha_os_poller trilha_os_poller;
enum { TRILHA_OS_READY_BATCH = 64 };

trilha_os_poller *trilha_os_poller_new(void);
bool trilha_os_poller_set(trilha_os_poller *poller, int fd, int events);
int trilha_os_poller_wait(trilha_os_poller *poller, struct pollfd ready[TRILHA_OS_READY_BATCH], int ms);
void trilha_os_poller_free(trilha_os_poller *take_poller);

/* `fd` is readable while a signal of `set` waits. Every thread must block them, and the struct must not move. */
typedef struct trilha_os_signals {
  int fd, write_fd;
  sigset_t set;
  pthread_t thread;
  _Atomic bool closing;
} trilha_os_signals;

bool trilha_os_signals_open(trilha_os_signals *signals, const sigset_t *set);
/* Blocks until there is a signal, and returns its number; 0 after a failure. */
int trilha_os_signals_next(trilha_os_signals *signals);
/* Also after an open that failed. */
void trilha_os_signals_close(trilha_os_signals *signals);

/* --- descriptors, threads and processes --- */

bool trilha_os_pipe(int ends[2]);
int trilha_os_socket(int family, int type, int protocol);
/* On Windows a socket is no descriptor, so fcntl() and close() do not take one. */
int trilha_os_socket_duplicate(int socket);
void trilha_os_socket_close(int socket);
/* Breaks the connection for every duplicate. A poll() for its input ends, on Windows within 100 ms. */
void trilha_os_socket_abort(int socket);
/* Two connected sockets that do not block. */
bool trilha_os_socket_pair(int ends[2]);
/* One datagram to the service manager's Unix socket. */
void trilha_os_send_to_manager(const char *address, const char *text);
/* The listener must not block, and the new socket does not. */
int trilha_os_accept(int listener, struct sockaddr *address, socklen_t *size);
/* Gives a file at least this size, on the disk if the file system can. Returns 0 or an errno value. */
int trilha_os_reserve(int fd, off_t size);

/* pthread_create() with a stack as large as Linux gives. */
int trilha_os_thread_start(pthread_t *ret_thread, void *(*run)(void *), void *user);
/* posix_spawnp() with this environment, or the process's if NULL. The child inherits no descriptor that this module is
 * making. */
int trilha_os_spawn(pid_t *ret_pid, char *const *argv, const posix_spawn_file_actions_t *actions,
                    const posix_spawnattr_t *attributes, char *const *environment);
/* A descriptor that is readable once the child has ended, or -1 where there is no such thing. */
int trilha_os_child_fd(pid_t child);
/* Has fork() fill the child's copy of these pages with zeros. False where it cannot. */
bool trilha_os_wipe_on_fork(void *pages, size_t size);

/* A second process of this program, which runs one function and ends. The caller must have no other thread. */
typedef struct trilha_os_clone {
  intptr_t process, group;
} trilha_os_clone;
typedef void (*trilha_os_clone_main)(const char *task, int out);

/* The clone gets only `task`, the pipe `out` and the current folder. With a `group_limit_s` above 0, killing it also
 * kills its own clones, and it outlives a killed parent by at most that long. */
bool trilha_os_clone_start(trilha_os_clone *clone, trilha_os_clone_main run, const char *task, int out,
                           unsigned group_limit_s);
/* Without fork(), a clone repeats the command line up to this call, which then does not return. So call it before the
 * first start, with the same function. */
void trilha_os_clone_resume(trilha_os_clone_main run);
void trilha_os_clone_kill(const trilha_os_clone *clone);
/* Waits for its end, and releases it. */
void trilha_os_clone_wait(const trilha_os_clone *clone);

/* --- paths and users --- */

/* Each character that separates the names of a path. */
extern const char trilha_os_separators[];

/* NULL if there is none. */
static inline const char *trilha_os_last_separator(const char *path) {
  const char *last = NULL;
  for (const char *at = strpbrk(path, trilha_os_separators); at != NULL; at = strpbrk(at + 1, trilha_os_separators))
    last = at;
  return last;
}

/* Only on Windows: the absolute path that another library can open, however long it is. */
bool trilha_os_native_path(const char *path, char *out, size_t size);
/* Where a program keeps this user's settings: ~/.PROGRAM, or %APPDATA%/PROGRAM. */
bool trilha_os_settings_folder(const char *program, char *out, size_t size);
/* The login name, or else "uid N". Not thread-safe. */
void trilha_os_user_name(char *out, size_t size);
/* Whether no other ordinary user may open the file. */
bool trilha_os_is_private(int fd);

/* --- the system --- */

/* Prepares the standard streams, and makes the arguments UTF-8. */
bool trilha_os_start_program(int *argc, char ***argv);
/* The locale's name when no variable sets one. */
const char *trilha_os_default_locale(void);
/* Of standard output; 0 if it is no terminal. */
unsigned trilha_os_terminal_columns(void);

/* Counts from the boot, also while the machine sleeps. Windows has the wall clock and a constant id instead. */
extern const clockid_t trilha_os_boot_clock;
/* 36 characters that differ after each boot, or "". */
void trilha_os_boot_id(char out[37]);
bool trilha_os_random(void *out, size_t size);
/* The absolute path of the running program, or "". */
void trilha_os_program_path(char *out, size_t size);
/* In process 1 of a container, returns in a child, while process 1 forwards signals and reaps. Call it first. */
void trilha_os_leave_process_one(void);
/* Raises the soft limit on open files, within the hard limit. Child processes inherit it. */
void trilha_os_raise_file_limit(void);

/* fsync(), through the drive's own cache. */
int trilha_os_sync(int fd);
/* A hint, so that the next read of a synced file comes from the disk. */
void trilha_os_drop_cache(int fd);

typedef enum trilha_os_volume {
  TRILHA_OS_ORDINARY, /* or unknown */
  TRILHA_OS_NETWORK,
  TRILHA_OS_MEMORY,
  TRILHA_OS_CONTAINER
} trilha_os_volume;

trilha_os_volume trilha_os_volume_of(const char *path);

typedef enum trilha_os_mounts { TRILHA_OS_MOUNTED, TRILHA_OS_FSTAB } trilha_os_mounts;

/* Calls `visit` with each mount point. False if the table cannot be read. */
bool trilha_os_each_mount(trilha_os_mounts table, void (*visit)(const char *folder, void *user), void *user);

#endif
