/* archive/folder: archive files in a folder. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "archive/archive_internal.h"
#include "base/fault.h"

enum { PATH_SIZE = TRILHA_ARCHIVE_LOCATION_MAX + TRILHA_ARCHIVE_FILE_MAX + 16, FILE_MODE = 0640, FOLDER_MODE = 0750 };

static trilha_status fail(const trilha_archive_object *object, int cause, const char *doing, trilha_error *err) {
  const bool denied = cause == EACCES || cause == EPERM || cause == EROFS;
  return trilha_error_set_errno(err, TRILHA_UNAVAILABLE, denied ? "ARCHIVE_DENIED" : "ARCHIVE_UNAVAILABLE", cause,
                                "archive file %s/%s: cannot %s it", object->location, object->file, doing);
}

/* `out` has room for object->size bytes. */
trilha_status trilha_archive_folder_get(const trilha_archive_object *object, trilha_buffer *out, trilha_error *err) {
  char path[PATH_SIZE];
  snprintf(path, sizeof path, "%s/%s", object->location, object->file);
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), cause = 0;
  if (fd < 0 && errno == ENOENT)
    return trilha_archive_fail(object, TRILHA_CORRUPT, "ARCHIVE_MISSING",
                               "it does not exist; put it back, or set archive.to to where the archive is now", err);
  if (fd < 0) return fail(object, errno, "open", err);
  for (ssize_t got = 1; got != 0 && cause == 0 && out->size < (size_t)object->size;) {
    got = pread(fd, out->data + out->size, (size_t)object->size - out->size, object->offset + (off_t)out->size);
    if (got > 0) out->size += (size_t)got;
    if (got < 0 && errno != EINTR) cause = errno;
  }
  close(fd);
  return cause == 0 ? TRILHA_OK : fail(object, cause, "read", err);
}

/* These return 0 or an errno. */

static int sync_parent(char *path) {
  char *slash = strrchr(path, '/');
  *slash = '\0';
  int fd = open(slash == path ? "/" : path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  *slash = '/';
  int cause = fd >= 0 && fsync(fd) == 0 ? 0 : errno;
  if (fd >= 0) close(fd);
  return cause;
}

/* `path` is absolute. */
static int make_parents(char *path) {
  int cause = 0;
  for (char *slash = strchr(path + 1, '/'); cause == 0 && slash != NULL; slash = strchr(slash + 1, '/')) {
    *slash = '\0';
    if (access(path, F_OK) != 0) cause = mkdir(path, FOLDER_MODE) == 0 || errno == EEXIST ? sync_parent(path) : errno;
    *slash = '/';
  }
  return cause;
}

static int write_all(int fd, trilha_text bytes) {
  for (size_t done = 0; done < bytes.size;) {
    ssize_t written = write(fd, bytes.data + done, bytes.size - done);
    if (written < 0 && errno != EINTR) return errno;
    if (written > 0) done += (size_t)written;
  }
  return 0;
}

/* The file is not truncated: another archiver may be writing the same bytes to it. */
static int write_file(const char *path, trilha_text bytes) {
  const size_t half = bytes.size / 2;
  int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, FILE_MODE);
  if (fd < 0) return errno;
  int cause = write_all(fd, (trilha_text){bytes.data, half});
  if (TRILHA_FAULT("archive.folder.half_written")) cause = ENOSPC;
  if (cause == 0) cause = write_all(fd, (trilha_text){bytes.data + half, bytes.size - half});
  if (cause == 0 && fsync(fd) != 0) cause = errno;
  posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* so that reading it back reads the disk */
  if (close(fd) != 0 && cause == 0) cause = errno;
  return cause;
}

trilha_status trilha_archive_folder_put(const trilha_archive_object *object, trilha_text bytes, trilha_error *err) {
  char path[PATH_SIZE], temporary[PATH_SIZE];
  snprintf(path, sizeof path, "%s/%s", object->location, object->file);
  snprintf(temporary, sizeof temporary, "%s/%s.partial", object->location, object->file);
  int cause = make_parents(path);
  if (cause == 0) cause = write_file(temporary, bytes);
  /* ENOENT: another archiver has renamed it. */
  if (cause == 0 && rename(temporary, path) != 0 && (errno != ENOENT || access(path, F_OK) != 0)) cause = errno;
  if (cause == 0) cause = sync_parent(path);
  if (cause == 0) return TRILHA_OK;
  unlink(temporary);
  return fail(object, cause, "write", err);
}
