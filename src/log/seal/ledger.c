/* seal/ledger: the append-only file of erasures, one JSON object a line. It lives outside the database, so a restore
 * cannot take an erasure back. It names subjects only by their keyed hash. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "seal/seal_internal.h"

static trilha_status io_failed(trilha_error *err, const char *doing, const char *path) {
  return trilha_error_set_errno(err, TRILHA_IO, "ERASURE_LEDGER_IO", errno, "cannot %s the erasure ledger %s", doing,
                                path);
}

static bool copy_member(const trilha_json_value *object, const char *name, char *out, size_t room) {
  const trilha_text text = trilha_json_member_string(object, name);
  if (text.size == 0 || text.size >= room) return false;
  memcpy(out, text.data, text.size);
  return true;
}

/* Returns OK, INVALID or NO_MEMORY. */
static trilha_status parse_line(trilha_json_reader *reader, trilha_text line, trilha_ledger_entry *entry) {
  const trilha_json_document *document = NULL;
  int64_t erased_at_us = 0;
  trilha_status status = trilha_json_read(reader, line, &TRILHA_JSON_LIMITS, NULL, &document, NULL, NULL);
  if (status != TRILHA_OK) return status == TRILHA_NO_MEMORY ? status : TRILHA_INVALID;
  const trilha_json_value *object = document->values;
  *entry = (trilha_ledger_entry){.tenant_id = trilha_json_member_string(object, "tenant_id")};
  const bool ok = trilha_key_name_parse(trilha_json_member_string(object, "titular_id"),
                                        trilha_json_member_string(object, "key_id"), &entry->name) &&
                  copy_member(object, "key_store", entry->key_store, sizeof entry->key_store) &&
                  copy_member(object, "erased_at", entry->erased_at, sizeof entry->erased_at) &&
                  trilha_timestamp_parse(trilha_text_of(entry->erased_at), &erased_at_us);
  return ok ? TRILHA_OK : TRILHA_INVALID;
}

typedef struct scan {
  const char *path;
  trilha_ledger_visit visit; /* may be NULL */
  void *user;
  off_t valid_size;  /* without a last line that a crash cut short */
  bool ends_in_line; /* the valid part lacks its last line feed */
} scan;

static trilha_status scan_file(FILE *file, scan *s, trilha_error *err) {
  trilha_json_reader *reader = NULL;
  char *line = NULL;
  size_t room = 0, number = 0;
  ssize_t size = 0;
  trilha_status status = trilha_json_reader_new(&reader, err);
  while (status == TRILHA_OK && (size = getline(&line, &room, file)) > 0) {
    trilha_ledger_entry entry;
    const bool whole = line[size - 1] == '\n', blank = strspn(line, " \t\r\n") == (size_t)size;
    number++;
    status = blank ? TRILHA_OK : parse_line(reader, (trilha_text){line, (size_t)size}, &entry);
    if (status == TRILHA_NO_MEMORY) {
      status = trilha_error_no_memory(err);
    } else if (status != TRILHA_OK && whole) {
      status =
          trilha_error_set(err, TRILHA_CORRUPT, "ERASURE_LEDGER_INVALID",
                           "line %zu of the erasure ledger %s is no entry: repair it from a copy", number, s->path);
    } else if (status != TRILHA_OK) {
      status = TRILHA_OK;
    } else {
      s->valid_size += size;
      s->ends_in_line = !whole;
      if (!blank && s->visit != NULL) status = s->visit(s->user, &entry, err);
    }
  }
  if (status == TRILHA_OK && !feof(file)) status = io_failed(err, "read", s->path);
  free(line);
  trilha_json_reader_free(reader);
  return status;
}

trilha_status trilha_ledger_read(const char *path, trilha_ledger_visit visit, void *user, trilha_error *err) {
  scan s = {.path = path, .visit = visit, .user = user};
  FILE *file = fopen(path, "re");
  if (file == NULL) return errno == ENOENT ? TRILHA_OK : io_failed(err, "open", path);
  trilha_status status = scan_file(file, &s, err);
  (void)fclose(file);
  return status;
}

trilha_status trilha_ledger_version(const char *path, uint64_t *ret_version, trilha_error *err) {
  struct stat st;
  *ret_version = 0;
  if (stat(path, &st) != 0) return errno == ENOENT ? TRILHA_OK : io_failed(err, "examine", path);
  const int64_t facts[] = {(int64_t)st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec};
  *ret_version = trilha_hash_bytes(facts, sizeof facts, 0) | 1;
  return TRILHA_OK;
}

/* --- appending --------------------------------------------------------------------------------------------- */

static void format_entry(trilha_buffer *out, const trilha_ledger_entry *entry) {
  const trilha_key_name_text name = trilha_key_name_format(&entry->name);
  trilha_buffer_add_format(out, "{\"erased_at\":\"%s\",\"titular_id\":\"%s\",\"key_id\":\"%s\",\"key_store\":\"%s\"",
                           entry->erased_at, name.subject, name.id, entry->key_store);
  if (entry->tenant_id.data != NULL) {
    trilha_buffer_add_string(out, ",\"tenant_id\":");
    trilha_json_write_string(out, entry->tenant_id);
  }
  trilha_buffer_add_string(out, "}\n");
}

static trilha_status sync_folder(const char *path, trilha_error *err) {
  char *copy = strdup(path);
  if (copy == NULL) return trilha_error_no_memory(err);
  int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  trilha_status status = fd < 0 || fsync(fd) != 0 ? io_failed(err, "sync the folder of", path) : TRILHA_OK;
  if (fd >= 0) close(fd);
  free(copy);
  return status;
}

static trilha_status append_locked(FILE *file, const char *path, const trilha_ledger_entry *entry, trilha_error *err) {
  TRILHA_BUFFER_SCOPED line = {0};
  scan s = {.path = path};
  const int fd = fileno(file);
  if (flock(fd, LOCK_EX) != 0) return io_failed(err, "lock", path);
  trilha_status status = scan_file(file, &s, err);
  if (s.ends_in_line) trilha_buffer_add_char(&line, '\n');
  format_entry(&line, entry);
  if (status == TRILHA_OK) status = trilha_buffer_check(&line, err);
  if (status != TRILHA_OK) return status;
  /* Truncates only a torn line, so that a ledger with the append-only attribute works. */
  if (lseek(fd, 0, SEEK_END) != s.valid_size && ftruncate(fd, s.valid_size) != 0) return io_failed(err, "repair", path);
  errno = ENOSPC; /* of a short write */
  if (write(fd, line.data, line.size) != (ssize_t)line.size || fsync(fd) != 0) return io_failed(err, "write", path);
  return sync_folder(path, err);
}

trilha_status trilha_ledger_append(const char *path, const trilha_ledger_entry *entry, trilha_error *err) {
  int fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0644);
  FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
  trilha_status status = file == NULL ? io_failed(err, "open", path) : append_locked(file, path, entry, err);
  if (file != NULL)
    (void)fclose(file);
  else if (fd >= 0)
    close(fd);
  return status;
}
