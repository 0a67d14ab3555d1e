/* seal/ledger_file: an erasure ledger in a file. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "os/os.h"
#include "seal/ledger.h"

enum { LAST_LINE_MAX = 8192 }; /* several times the longest line */

static trilha_status io_failed(trilha_error *err, const char *doing, const char *path) {
  return trilha_error_set_errno(err, TRILHA_IO, "ERASURE_LEDGER_IO", errno, "cannot %s the erasure ledger %s", doing,
                                path);
}

trilha_status trilha_ledger_file_read(const char *path, int64_t offset, trilha_ledger_line_visit visit, void *user,
                                      bool *ret_exists, trilha_error *err) {
  char *line = NULL;
  size_t capacity = 0;
  FILE *file = fopen(path, "re");
  *ret_exists = file != NULL;
  if (file == NULL) return errno == ENOENT ? TRILHA_OK : io_failed(err, "open", path);
  trilha_status status = fseeko(file, offset, SEEK_SET) == 0 ? TRILHA_OK : io_failed(err, "read", path);
  bool whole = true;
  for (ssize_t size; status == TRILHA_OK && whole && (size = getline(&line, &capacity, file)) > 0; offset += size) {
    whole = line[size - 1] == '\n';
    status = visit(user, offset, (trilha_text){line, (size_t)size - whole}, whole, err);
  }
  if (status == TRILHA_OK && !feof(file)) status = io_failed(err, "read", path);
  free(line);
  (void)fclose(file);
  return status;
}

static int open_folder(const char *path) {
  char copy[PATH_MAX];
  (void)snprintf(copy, sizeof copy, "%s", path);
  return open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

bool trilha_ledger_folder_exists(const char *path) {
  const int fd = open_folder(path);
  if (fd < 0) return errno != ENOENT;
  close(fd);
  return true;
}

static trilha_status sync_folder(const char *path, trilha_error *err) {
  const int fd = open_folder(path);
  const trilha_status status =
      fd < 0 || trilha_os_sync(fd) != 0 ? io_failed(err, "sync the folder of", path) : TRILHA_OK;
  if (fd >= 0) close(fd);
  return status;
}

/* Gives a valid last line its line feed, and removes one that a crash cut short. Nothing else is truncated, so that a
 * ledger with the append-only attribute works. */
static trilha_status end_last_line(int fd, const char *path, trilha_error *err) {
  char end[LAST_LINE_MAX];
  const off_t size = lseek(fd, 0, SEEK_END), from = size > LAST_LINE_MAX ? size - LAST_LINE_MAX : 0;
  if (size < 0 || pread(fd, end, (size_t)(size - from), from) != size - from) return io_failed(err, "read", path);
  size_t start = (size_t)(size - from);
  while (start != 0 && end[start - 1] != '\n') start--;
  const trilha_text line = {end + start, (size_t)(size - from) - start};
  if (line.size == 0) return TRILHA_OK;
  trilha_json_reader *reader = NULL;
  trilha_ledger_entry entry;
  trilha_status status = trilha_json_reader_new(&reader, NULL);
  if (status == TRILHA_OK) status = trilha_ledger_parse(reader, line, &entry);
  trilha_json_reader_free(reader);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  if (status == TRILHA_OK) return write(fd, "\n", 1) == 1 ? TRILHA_OK : io_failed(err, "write", path);
  if (ftruncate(fd, from + (off_t)start) != 0) return io_failed(err, "repair", path);
  return TRILHA_OK;
}

static trilha_status append_locked(int fd, const char *path, trilha_text lines, trilha_error *err) {
  if (flock(fd, LOCK_EX) != 0) return io_failed(err, "lock", path);
  trilha_status status = TRILHA_OK;
  for (off_t before = -1;
       status == TRILHA_OK && before != lseek(fd, 0, SEEK_END);) { /* damage may be longer than a line */
    before = lseek(fd, 0, SEEK_END);
    status = end_last_line(fd, path, err);
  }
  if (status != TRILHA_OK) return status;
  errno = ENOSPC; /* of a short write */
  if (write(fd, lines.data, lines.size) != (ssize_t)lines.size || trilha_os_sync(fd) != 0)
    return io_failed(err, "write", path);
  return sync_folder(path, err);
}

trilha_status trilha_ledger_file_append(const char *path, trilha_text lines, trilha_error *err) {
  const int fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0644);
  if (fd < 0) return io_failed(err, "open", path);
  const trilha_status status = append_locked(fd, path, lines, err);
  close(fd);
  return status;
}
