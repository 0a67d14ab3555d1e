/* os/windows: the POSIX functions that Trilha uses, where Windows' C runtime lacks them or means something else.
 * Meson includes it in every file for Windows, and include/ replaces whole headers.
 *
 * Names are UTF-8, files are binary, and no descriptor is inherited. Most macros take no arguments, so that a struct
 * member of the same name is renamed alike everywhere. */
#ifndef TRILHA_OS_WINDOWS_LIBC_H
#define TRILHA_OS_WINDOWS_LIBC_H

#define WIN32_LEAN_AND_MEAN
#define NOGDI
#define NOMINMAX

#include <direct.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <locale.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <wchar.h>

#undef PATH_MAX
#define PATH_MAX 4096
#define NAME_MAX 255
#define EDQUOT   1122
#define ESTALE   1116

/* --- text and memory --- */

typedef _locale_t locale_t;

#define strerror_r(number, out, size) strerror_s(out, size, number)
#define newlocale(mask, name, base)   _create_locale(LC_ALL, name)
#define freelocale                    _free_locale
#define strtod_l                      _strtod_l
#define tell                          trilha_windows_tell /* frees a name that io.h takes */
#define memmem                        trilha_windows_memmem
#define strndup                       trilha_windows_strndup
#define strsep                        trilha_windows_strsep
#define getline                       trilha_windows_getline

void *memmem(const void *bytes, size_t size, const void *wanted, size_t wanted_size);
char *strndup(const char *text, size_t most);
char *strsep(char **rest, const char *separators);
ssize_t getline(char **line, size_t *capacity, FILE *file);

/* --- files --- */

#undef stat
#undef fstat
#undef ftruncate
#define ino_t     uint64_t
#define stat      trilha_windows_stat
#define fstat     trilha_windows_fstat
#define fstatat   trilha_windows_fstatat
#define open      trilha_windows_open
#define close     trilha_windows_close
#define read      trilha_windows_read
#define write     trilha_windows_write
#define pread     trilha_windows_pread
#define ftruncate trilha_windows_ftruncate
#define fopen     trilha_windows_fopen
#define access    trilha_windows_access
#define unlink    trilha_windows_unlink
#define rename    trilha_windows_rename
#define renameat2 trilha_windows_renameat2
#define link      trilha_windows_link
#define mkdir     trilha_windows_mkdir
#define rmdir     trilha_windows_rmdir
#define chdir     trilha_windows_chdir
#define getcwd    trilha_windows_getcwd
#define realpath  trilha_windows_realpath
#define mkostemp  trilha_windows_mkostemp
#define mkdtemp   trilha_windows_mkdtemp
#define fcntl     trilha_windows_fcntl
#define flock     trilha_windows_flock
#define isatty    trilha_windows_isatty

#define O_CLOEXEC        0
#define O_NOFOLLOW       0
#define O_NOCTTY         0
#define O_NONBLOCK       0
#define O_DIRECTORY      0
#define RENAME_NOREPLACE 1

/* Access lists have no mode. Every file reads as root's with mode 0640, which passes for private. A file that is
 * created without rights for group and others gets a list of only its user; any other inherits its folder's. */
#define fchmod(fd, mode)        0
#define fchown(fd, user, group) 0
#define geteuid()               0U

typedef unsigned uid_t, gid_t;
struct stat {
  uint64_t st_ino;
  int64_t st_size, st_mtime;
  unsigned st_dev, st_nlink, st_uid, st_gid;
  mode_t st_mode;
};
struct flock {
  short l_type, l_whence;
  off_t l_start, l_len;
};
enum { F_OFD_SETLK = 1, F_OFD_GETLK, F_WRLCK, F_UNLCK, LOCK_EX, AT_FDCWD = -100, AT_SYMLINK_NOFOLLOW = 0 };

int stat(const char *path, struct stat *out);
int fstat(int fd, struct stat *out);
int fstatat(int folder, const char *name, struct stat *out, int flags);
int open(const char *path, int flags, ...);
int close(int fd);
ssize_t read(int fd, void *out, size_t size);
ssize_t write(int fd, const void *bytes, size_t size);
/* It moves the file's position. */
ssize_t pread(int fd, void *out, size_t size, off_t at);
int ftruncate(int fd, off_t size);
/* Only for reading. */
FILE *fopen(const char *path, const char *mode);
int access(const char *path, int rights);
int unlink(const char *path);
/* Waits briefly for others to close `to`, and fails if it stays open. */
int rename(const char *from, const char *to);
/* Only with AT_FDCWD. */
int renameat2(int from_folder, const char *from, int to_folder, const char *to, unsigned flags);
int link(const char *from, const char *to);
int mkdir(const char *path, mode_t mode);
int rmdir(const char *path);
int chdir(const char *path);
/* These two return forward slashes: C:/folder or //server/share. */
char *getcwd(char *out, size_t size);
char *realpath(const char *path, char *out);
int mkostemp(char *pattern, int flags);
char *mkdtemp(char *pattern);
/* Nobody else can read locked bytes, so a range that starts within the file is EINVAL. */
int fcntl(int fd, int command, struct flock *range);
int flock(int fd, int how);
int isatty(int fd);

/* --- the process --- */

#define getenv        trilha_windows_getenv
#define setenv        trilha_windows_setenv
#define gethostname   trilha_windows_gethostname
#define clock_gettime trilha_windows_clock_gettime
#define nanosleep     trilha_windows_nanosleep
#define pause         trilha_windows_pause

char *getenv(const char *name);
int setenv(const char *name, const char *value, int overwrite);
int gethostname(char *out, size_t size);
int clock_gettime(clockid_t clock, struct timespec *out);
int nanosleep(const struct timespec *duration, struct timespec *left);
int pause(void);

/* --- signals: Ctrl-C is SIGINT, and Ctrl-Break SIGTERM. They arrive on a new thread, so masks mean nothing. --- */

#undef pthread_sigmask
#define pthread_sigmask(how, set, before) ((void)(set), (void)(before))
#define sigemptyset(set)                  (*(set) = 0)
#define sigfillset(set)                   (*(set) = UINT32_MAX)
#define sigaddset(set, number)            (*(set) |= 1U << (number))
#define getpgrp()                         0
#define tcgetpgrp(fd)                     0
#define sigaction                         trilha_windows_sigaction
#define signal                            trilha_windows_signal
#define raise                             trilha_windows_raise
#define kill                              trilha_windows_kill

typedef uint32_t sigset_t;
struct sigaction {
  void (*sa_handler)(int);
  sigset_t sa_mask;
  int sa_flags;
};
enum {
  SIGHUP = 1,
  SIGKILL = 9,
  SIGUSR1 = 10,
  SIGUSR2 = 12,
  SIGPIPE = 13,
  SIGSTOP = 19,
  SIGXFSZ = 25,
  SA_RESETHAND = 1
};

/* A handler runs once, as with SA_RESETHAND. */
int sigaction(int number, const struct sigaction *action, struct sigaction *before);
void signal(int number, void (*handler)(int));
int raise(int number);
/* Only for this process. */
int kill(pid_t process, int number);

#endif
