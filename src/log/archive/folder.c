/* archive/folder: archive files in a folder. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "archive/archive_internal.h"
#include "base/fault.h"
#include "base/uuid.h"
#include "os/os.h"

enum { PATH_SIZE = TRILHA_ARCHIVE_LOCATION_MAX + TRILHA_ARCHIVE_FILE_MAX + 32 };
enum { FILE_MODE = 0640, MARKER_MODE = 0644, FOLDER_MODE = 0750 };

static const char *code_of(int cause) {
  return cause == EACCES || cause == EPERM || cause == EROFS ? "ARCHIVE_DENIED" : "ARCHIVE_UNAVAILABLE";
}

static trilha_status fail(const trilha_archive_object *object, int cause, const char *doing, trilha_error *err) {
  return trilha_error_set_errno(err, TRILHA_UNAVAILABLE, code_of(cause), cause, "archive file %s/%s: cannot %s it",
                                object->location, object->file, doing);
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
  int cause = fd >= 0 && trilha_os_sync(fd) == 0 ? 0 : errno;
  if (fd >= 0) close(fd);
  return cause;
}

/* Makes the folders of an absolute path that end after its first `from` bytes. */
static int make_parents(char *path, size_t from) {
  int cause = 0;
  for (char *slash = strchr(path + from + 1, '/'); cause == 0 && slash != NULL; slash = strchr(slash + 1, '/')) {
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
static int write_file(const char *path, trilha_text bytes, bool of_part) {
  const size_t half = bytes.size / 2;
  int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, FILE_MODE);
  if (fd < 0) return errno;
  /* A marker holds no secret, and the service must read it after another user has run a command. */
  if (!of_part) (void)!fchmod(fd, MARKER_MODE);
  int cause = write_all(fd, (trilha_text){bytes.data, half});
  if (of_part && TRILHA_FAULT("archive.folder.half_written")) cause = ENOSPC;
  if (cause == 0) cause = write_all(fd, (trilha_text){bytes.data + half, bytes.size - half});
  if (cause == 0 && trilha_os_sync(fd) != 0) cause = errno;
  trilha_os_drop_cache(fd); /* so that reading it back reads the disk */
  if (close(fd) != 0 && cause == 0) cause = errno;
  return cause;
}

trilha_status trilha_archive_folder_put(const trilha_archive_object *object, trilha_text bytes, trilha_error *err) {
  char path[PATH_SIZE], temporary[PATH_SIZE];
  snprintf(path, sizeof path, "%s/%s", object->location, object->file);
  /* Two writers of the marker have different bytes, so they must not share a temporary file. */
  const bool of_part = strchr(object->file, '/') != NULL;
  unsigned long long suffix = 0;
  if (!of_part && !trilha_random_bytes(&suffix, sizeof suffix)) return fail(object, EIO, "write", err);
  snprintf(temporary, sizeof temporary, "%s/%s%.0llx.partial", object->location, object->file, suffix);
  int cause = make_parents(path, strlen(object->location));
  if (cause == 0) cause = write_file(temporary, bytes, of_part);
  /* ENOENT: another archiver has renamed it. */
  if (cause == 0 && rename(temporary, path) != 0 && (errno != ENOENT || access(path, F_OK) != 0)) cause = errno;
  if (cause == 0) cause = sync_parent(path);
  if (cause == 0) return TRILHA_OK;
  unlink(temporary);
  return fail(object, cause, "write", err);
}

static trilha_status fail_folder(const char *path, int cause, const char *doing, trilha_error *err) {
  return trilha_error_set_errno(err, TRILHA_UNAVAILABLE, code_of(cause), cause, "cannot %s the archive's folder %s",
                                doing, path);
}

trilha_status trilha_archive_folder_create(const char *location, trilha_error *err) {
  char path[PATH_SIZE];
  snprintf(path, sizeof path, "%s/", location);
  const int cause = make_parents(path, 0);
  return cause == 0 ? TRILHA_OK : fail_folder(location, cause, "create", err);
}

typedef struct listing {
  const char *location;
  trilha_archive_file_visit visit;
  void *user;
} listing;

/* NULL at the end, or with *cause set. */
static const char *next_name(DIR *folder, int *cause) {
  errno = 0;
  const struct dirent *entry = readdir(folder);
  if (entry == NULL) *cause = errno;
  return entry == NULL ? NULL : entry->d_name;
}

static trilha_status list_month(const listing *l, const char *month, trilha_error *err) {
  char path[PATH_SIZE], file[TRILHA_ARCHIVE_FILE_MAX];
  snprintf(path, sizeof path, "%s/%.7s", l->location, month);
  DIR *folder = opendir(path);
  if (folder == NULL) return errno == ENOTDIR ? TRILHA_OK : fail_folder(path, errno, "list", err);
  trilha_status status = TRILHA_OK;
  int cause = 0;
  for (const char *name = NULL; status == TRILHA_OK && (name = next_name(folder, &cause)) != NULL;) {
    struct stat about;
    if (snprintf(file, sizeof file, "%.7s/%s", month, name) < (int)sizeof file &&
        fstatat(dirfd(folder), name, &about, 0) == 0 && S_ISREG(about.st_mode))
      status = l->visit(l->user, file, about.st_size, err);
  }
  closedir(folder);
  return cause == 0 ? status : fail_folder(path, cause, "list", err);
}

trilha_status trilha_archive_folder_list(const char *location, trilha_archive_file_visit visit, void *user,
                                         trilha_error *err) {
  const listing l = {location, visit, user};
  DIR *folder = opendir(location);
  if (folder == NULL) return errno == ENOENT ? TRILHA_OK : fail_folder(location, errno, "list", err);
  trilha_status status = TRILHA_OK;
  int cause = 0;
  for (const char *name = NULL; status == TRILHA_OK && (name = next_name(folder, &cause)) != NULL;)
    if (fnmatch("[0-9][0-9][0-9][0-9]-[0-9][0-9]", name, 0) == 0) status = list_month(&l, name, err);
  closedir(folder);
  return cause == 0 ? status : fail_folder(location, cause, "list", err);
}
