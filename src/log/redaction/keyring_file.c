/* redaction: adding a key to a keyring file. The file is replaced whole, on disk before it is visible, so that a crash
 * leaves either the old keyring or the new one: half a keyring would make tokens untestable. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/uuid.h"
#include "os/os.h"
#include "redaction/redaction_internal.h"

enum { LOCK_ATTEMPTS = 100 };

static trilha_status io_error(trilha_error *err, const char *what, const char *path) {
  return trilha_error_set_errno(err, TRILHA_IO, "KEYRING_IO", errno, "cannot %s keyring %s", what, path);
}

/* Opens (creating it) and locks the file that is at `path` now. Another writer may have renamed its own over it between
 * our open and our lock: then the lock is on a file nobody sees any more, and we start again. */
static trilha_status open_locked(const char *path, int *ret_fd, trilha_error *err) {
  for (int attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NOFOLLOW, 0600);
    if (fd < 0) return io_error(err, "open", path);
    struct stat held, seen;
    int locked;
    do locked = flock(fd, LOCK_EX);
    while (locked != 0 && errno == EINTR);
    if (locked == 0 && fstat(fd, &held) == 0 && stat(path, &seen) == 0 && held.st_ino == seen.st_ino &&
        held.st_dev == seen.st_dev) {
      *ret_fd = fd;
      return TRILHA_OK;
    }
    int why = errno;
    close(fd);
    if (locked != 0) {
      errno = why;
      return io_error(err, "lock", path);
    }
  }
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "KEYRING_BUSY", "another process is changing keyring %s; try again",
                          path);
}

/* Where the keyring must be closed before it is replaced, a lock on PATH.lock keeps other writers out until then. */
static trilha_status open_for_change(const char *path, int *ret_fd, int *ret_guard, trilha_error *err) {
  if (trilha_os_has.replacing_of_open_files) return open_locked(path, ret_fd, err);
  TRILHA_BUFFER_SCOPED name = {0};
  trilha_buffer_add_format(&name, "%s.lock", path);
  trilha_status status = trilha_buffer_check(&name, err);
  if (status == TRILHA_OK) status = open_locked(name.data, ret_guard, err);
  if (status != TRILHA_OK) return status;
  status = open_locked(path, ret_fd, err);
  if (status != TRILHA_OK) close(*ret_guard);
  return status;
}

static trilha_status append_key(trilha_buffer *content, trilha_text kid, trilha_error *err) {
  unsigned char root[TRILHA_ROOT_KEY_SIZE_MIN];
  if (!trilha_random_bytes(root, sizeof root))
    return trilha_error_set(err, TRILHA_IO, "RANDOM_FAILED", "the system's random source failed");
  char encoded[TRILHA_ROOT_KEY_SIZE_MIN * 4 / 3 + 3];
  size_t size = trilha_base64url(root, sizeof root, encoded);
  trilha_buffer_add_text(content, kid);
  trilha_buffer_add_char(content, ':');
  trilha_buffer_append(content, encoded, size);
  trilha_buffer_add_char(content, '\n');
  explicit_bzero(root, sizeof root);
  explicit_bzero(encoded, sizeof encoded);
  return trilha_buffer_check(content, err);
}

static void reverse(char *from, char *to) {
  while (from < --to) {
    const char c = *from;
    *from++ = *to;
    *to = c;
  }
}

/* Swaps [from, middle) with the rest in place, because a copy would leave key material behind. */
static void swap_parts(trilha_buffer *content, size_t from, size_t middle) {
  reverse(content->data + from, content->data + middle);
  reverse(content->data + middle, content->data + content->size);
  reverse(content->data + from, content->data + content->size);
}

static trilha_status move_last(trilha_buffer *content, trilha_text kid, const char *path, trilha_error *err) {
  for (size_t at = 0, end = 0; at < content->size; at = end) {
    const char *line = content->data + at;
    while (*line == ' ' || *line == '\t') line++;
    end = (size_t)((const char *)memchr(content->data + at, '\n', content->size - at) - content->data) + 1;
    if (line + kid.size >= content->data + end || memcmp(line, kid.data, kid.size) != 0 || line[kid.size] != ':')
      continue;
    swap_parts(content, at, end);
    return TRILHA_OK;
  }
  return trilha_error_set(err, TRILHA_NOT_FOUND, "KEYRING_KID_UNKNOWN",
                          "keyring %s has no key '%.*s': name a key that `trilha keyring list` shows", path,
                          (int)kid.size, kid.data);
}

/* The whole new content: what was there, its last line ended, and the step applied. */
static trilha_status new_content(int fd, const char *path, trilha_text kid, trilha_keyring_step step,
                                 trilha_buffer *content, trilha_error *err) {
  trilha_status status = trilha_keyring_check_mode(fd, path, err);
  if (status == TRILHA_OK) status = trilha_keyring_read_fd(fd, path, content, err);
  if (status != TRILHA_OK) return status;
  if (content->size != 0 && content->data[content->size - 1] != '\n') trilha_buffer_add_char(content, '\n');
  const size_t old_size = content->size;
  status = trilha_buffer_check(content, err);
  if (status == TRILHA_OK)
    status = step == TRILHA_KEY_ACTIVATE ? move_last(content, kid, path, err) : append_key(content, kid, err);
  if (status != TRILHA_OK) return status;
  if (step == TRILHA_KEY_STAGE) swap_parts(content, 0, old_size);
  /* Also finds a kid that is there already, and refuses to extend a broken file. */
  trilha_keyring *check = calloc(1, sizeof *check);
  if (check == NULL) return trilha_error_no_memory(err);
  status = trilha_keyring_parse(trilha_buffer_text(content), false, check, err);
  trilha_keyring_free(check);
  return status;
}

static bool write_all(int fd, trilha_text text) {
  while (text.size != 0) {
    ssize_t n = write(fd, text.data, text.size);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return false;
    text.data += n;
    text.size -= (size_t)n;
  }
  return true;
}

static trilha_status sync_directory(const char *path, trilha_error *err) {
  const char *slash = trilha_os_last_separator(path);
  TRILHA_BUFFER_SCOPED directory = {0};
  if (slash == NULL)
    trilha_buffer_add_char(&directory, '.');
  else
    trilha_buffer_append(&directory, path, slash == path ? 1 : (size_t)(slash - path));
  trilha_status status = trilha_buffer_check(&directory, err);
  if (status != TRILHA_OK) return status;
  int fd = open(directory.data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0 || trilha_os_sync(fd) != 0) status = io_error(err, "sync the folder of", path);
  if (fd >= 0) close(fd);
  return status;
}

/* A keyring that root shares with a service's group stays readable for that group. */
static bool keep_group_access(int old_fd, int fd) {
  struct stat old;
  if (fstat(old_fd, &old) != 0) return false;
  return (old.st_mode & S_IRGRP) == 0 ||
         (fchown(fd, (uid_t)-1, old.st_gid) == 0 && fchmod(fd, old.st_mode & 0640) == 0);
}

static trilha_status replace(const char *path, int *old_fd, trilha_text content, trilha_error *err) {
  TRILHA_BUFFER_SCOPED temporary = {0};
  trilha_buffer_add_format(&temporary, "%s.XXXXXX", path);
  trilha_status status = trilha_buffer_check(&temporary, err);
  if (status != TRILHA_OK) return status;
  int fd = mkostemp(temporary.data, O_CLOEXEC); /* mode 0600 */
  if (fd < 0) return io_error(err, "write beside", path);
  bool written = keep_group_access(*old_fd, fd) && write_all(fd, content) && trilha_os_sync(fd) == 0;
  int why = errno;
  if (close(fd) != 0 && written) written = false, why = errno;
  if (!trilha_os_has.replacing_of_open_files) {
    close(*old_fd);
    *old_fd = -1;
  }
  if (written && rename(temporary.data, path) != 0) written = false, why = errno;
  if (!written) {
    unlink(temporary.data);
    errno = why;
    return io_error(err, "write", path);
  }
  return sync_directory(path, err);
}

static trilha_status check_arguments(trilha_text path, trilha_text kid, trilha_buffer *terminated, trilha_error *err) {
  if (path.size == 0 || trilha_text_find(path, '\0') != NULL)
    return trilha_error_set(err, TRILHA_USAGE, "KEYRING_SOURCE", "the keyring's path is empty or contains U+0000");
  if (!trilha_kid_valid(kid))
    return trilha_error_set(err, TRILHA_USAGE, "KEYRING_KID", "a kid must have 1 to 16 characters of a-z, 0-9 and '-'");
  trilha_buffer_add_text(terminated, path);
  return trilha_buffer_check(terminated, err);
}

trilha_status trilha_keyring_change(trilha_text path, trilha_text kid, trilha_keyring_step step, bool dry_run,
                                    trilha_error *err) {
  TRILHA_BUFFER_SCOPED terminated = {0};
  int fd = -1, guard = -1;
  trilha_status status = check_arguments(path, kid, &terminated, err);
  if (status != TRILHA_OK) return status;
  if (step != TRILHA_KEY_ADD && access(terminated.data, F_OK) != 0 && errno == ENOENT)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "KEYRING_NOT_FOUND", "there is no keyring %s", terminated.data);
  if (!dry_run)
    status = open_for_change(terminated.data, &fd, &guard, err);
  else if ((fd = open(terminated.data, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NOFOLLOW)) < 0)
    return errno == ENOENT ? TRILHA_OK : io_error(err, "open", terminated.data);
  if (status != TRILHA_OK) return status;
  trilha_buffer content = {0};
  status = new_content(fd, terminated.data, kid, step, &content, err);
  if (status == TRILHA_OK && !dry_run) status = replace(terminated.data, &fd, trilha_buffer_text(&content), err);
  trilha_keyring_wipe(&content);
  if (fd >= 0) close(fd);
  if (guard >= 0) close(guard);
  return status;
}

trilha_status trilha_keyring_add(trilha_text path, trilha_text kid, trilha_error *err) {
  return trilha_keyring_change(path, kid, TRILHA_KEY_ADD, false, err);
}
