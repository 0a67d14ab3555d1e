/* base/owner_file: see owner_file.h.
 *
 * A file holds its own identity and its owner's name, each on a line. The owner writes them after it takes the lock,
 * and erases them before it releases the lock. So an owner is dead if its record is there both before and after the
 * lock was seen free. The identity has the boot id, device and inode, so a copy of a file proves nothing. */
#include "base/owner_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/hash.h"
#include "base/idle.h"
#include "os/os.h"

enum {
  POLL_MS = 1000,
  RETRY_MS = 10000, /* after takeovers that keep failing */
  STALE_S = 86400,  /* an unlocked file that proves nothing is deleted at this age */
  DIGEST_CHARS = 16,
  MACHINE_SIZE = 128,
  RECORD_SIZE = 512,
  FILE_PATH_SIZE = PATH_MAX + NAME_MAX + 2
};

/* Beyond the record, because on Windows nobody else can read locked bytes. */
static const struct flock LOCK = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = RECORD_SIZE, .l_len = 1};

typedef struct digest {
  char hex[DIGEST_CHARS + 1];
} digest;

struct trilha_owner_file {
  const char *owner;
  const trilha_diagnostics *sink;
  digest scope; /* begins the name of each file */
  char machine[MACHINE_SIZE], folder[PATH_MAX], path[FILE_PATH_SIZE];
  int fd; /* -1: there is no file */
  trilha_deadline next_poll;
  bool failing; /* the last poll failed, which was logged */
};

/* --- names --- */

static digest digest_of(trilha_text text) {
  unsigned char hash[TRILHA_SHA256_SIZE];
  digest result;
  trilha_sha256(text, hash);
  trilha_hex(hash, DIGEST_CHARS / 2, result.hex);
  return result;
}

static const char *temporary_folder(void) {
  static const char *const variables[] = {"TMPDIR", "TMP", "TEMP"};
  for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) {
    const char *folder = getenv(variables[i]);
    if (folder != NULL && access(folder, W_OK) == 0) return folder;
  }
  return "/tmp";
}

static void name_folder(trilha_owner_file *file, trilha_database_address database) {
  const char *configured = getenv("TRILHA_RUN_DIR");
  const bool is_configured = configured != NULL && *configured != '\0';
  if (is_configured) (void)mkdir(configured, 0700);
  if (database.is_file && !is_configured)
    snprintf(file->folder, sizeof file->folder, "%.*s-run", (int)database.name.size, database.name.data);
  else
    snprintf(file->folder, sizeof file->folder, "%s/trilha-run-%u-%s", is_configured ? configured : temporary_folder(),
             (unsigned)geteuid(), digest_of(database.name).hex);
}

/* Containers of one machine have one boot id and different host names. Windows has no boot id. */
static void name_machine(char out[MACHINE_SIZE]) {
  trilha_os_boot_id(out);
  if (out[strspn(out, "0-")] == '\0') (void)gethostname(out, MACHINE_SIZE - 1);
}

static size_t format_identity(const trilha_owner_file *file, const struct stat *about, char out[RECORD_SIZE]) {
  return (size_t)snprintf(out, RECORD_SIZE, "%s %llu %llu\n", file->machine, (unsigned long long)about->st_dev,
                          (unsigned long long)about->st_ino);
}

/* --- the own file --- */

static bool is_ours(int fd, struct stat *ret_about) {
  if (fstat(fd, ret_about) != 0) return false;
  errno = EACCES;
  return ret_about->st_uid == geteuid() && (ret_about->st_mode & S_IWOTH) == 0;
}

/* A network file system can drop the lock of a client that still runs. */
static bool make_folder(const char *folder) {
  struct stat about;
  if (mkdir(folder, 0700) != 0 && errno != EEXIST) return false;
  const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) return false;
  const bool is_private = is_ours(fd, &about);
  close(fd);
  const bool is_local = trilha_os_volume_of(folder) != TRILHA_OS_NETWORK;
  errno = is_private ? ENOLCK : EACCES;
  return is_private && is_local;
}

static bool create_file(trilha_owner_file *file) {
  struct flock lock = LOCK;
  struct stat about;
  char record[RECORD_SIZE];
  if (!make_folder(file->folder)) return false;
  file->fd = open(file->path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file->fd < 0 || fcntl(file->fd, F_OFD_SETLK, &lock) != 0 || fstat(file->fd, &about) != 0) return false;
  const size_t at = format_identity(file, &about, record);
  snprintf(record + at, sizeof record - at, "%s\n", file->owner);
  return write(file->fd, record, strlen(record)) == (ssize_t)strlen(record);
}

/* A record that cannot be erased keeps its lock until the process ends. */
static void remove_file(trilha_owner_file *file) {
  if (file->fd < 0) return;
  if (ftruncate(file->fd, 0) == 0) close(file->fd);
  (void)unlink(file->path);
  file->fd = -1;
}

/* A cleaner of temporary files may delete it at any time. */
static trilha_status ensure_file(trilha_owner_file *file, trilha_error *err) {
  struct stat held, named;
  if (file->fd >= 0 && fstat(file->fd, &held) == 0 && stat(file->path, &named) == 0 && held.st_ino == named.st_ino)
    return TRILHA_OK;
  remove_file(file);
  if (create_file(file)) return TRILHA_OK;
  const int cause = errno;
  remove_file(file);
  return trilha_error_set_errno(err, TRILHA_IO, "RUN_DIR_UNUSABLE", cause,
                                "cannot lock a file in %s; set TRILHA_RUN_DIR to a writable local folder",
                                file->folder);
}

trilha_owner_file *trilha_owner_file_new(trilha_database_address database, const char *scope, const char *owner,
                                         const trilha_diagnostics *sink) {
  trilha_owner_file *file = malloc(sizeof *file);
  if (file == NULL) return NULL;
  *file = (trilha_owner_file){.owner = owner, .sink = sink, .scope = digest_of(trilha_text_of(scope)), .fd = -1};
  name_machine(file->machine);
  name_folder(file, database);
  snprintf(file->path, sizeof file->path, "%s/%s-%s", file->folder, file->scope.hex,
           digest_of(trilha_text_of(owner)).hex);
  return file;
}

void trilha_owner_file_free(trilha_owner_file *take_file, bool crashed) {
  if (take_file == NULL) return;
  if (crashed && take_file->fd >= 0)
    close(take_file->fd);
  else
    remove_file(take_file);
  (void)rmdir(take_file->folder); /* succeeds for the last owner */
  free(take_file);
}

/* --- the files of others --- */

typedef enum evidence { NO_EVIDENCE, OWNER_DEAD, FILE_STALE } evidence;

static bool read_owner(const trilha_owner_file *file, int fd, const struct stat *about, char owner[RECORD_SIZE]) {
  char identity[RECORD_SIZE], record[RECORD_SIZE];
  const size_t at = format_identity(file, about, identity);
  const ssize_t size = pread(fd, record, sizeof record, 0);
  if (size <= (ssize_t)at || memcmp(record, identity, at) != 0 || record[size - 1] != '\n') return false;
  record[size - 1] = '\0';
  memcpy(owner, record + at, (size_t)size - at);
  return true;
}

static bool is_unlocked(int fd) {
  struct flock lock = LOCK;
  return fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type == F_UNLCK;
}

static evidence examine(const trilha_owner_file *file, int fd, char owner[RECORD_SIZE]) {
  struct stat about;
  if (!is_ours(fd, &about) || !S_ISREG(about.st_mode)) return NO_EVIDENCE;
  if (read_owner(file, fd, &about, owner))
    return is_unlocked(fd) && read_owner(file, fd, &about, owner) ? OWNER_DEAD : NO_EVIDENCE;
  const bool is_old = trilha_clock_wall_us() / 1000000 - about.st_mtime > STALE_S;
  return is_old && is_unlocked(fd) ? FILE_STALE : NO_EVIDENCE;
}

static trilha_status scan(const trilha_owner_file *file, trilha_take_over take_over, void *user, bool *ret_any,
                          trilha_error *err) {
  trilha_status status = TRILHA_OK;
  DIR *folder = opendir(file->folder);
  if (folder == NULL) return TRILHA_OK;
  for (const struct dirent *entry; status == TRILHA_OK && (entry = readdir(folder)) != NULL;) {
    char path[FILE_PATH_SIZE], owner[RECORD_SIZE];
    snprintf(path, sizeof path, "%s/%.*s", file->folder, NAME_MAX, entry->d_name);
    if (strncmp(entry->d_name, file->scope.hex, DIGEST_CHARS) != 0 || strcmp(path, file->path) == 0) continue;
    const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) continue;
    const evidence found = examine(file, fd, owner);
    close(fd);
    if (found == OWNER_DEAD) status = take_over(user, owner, err);
    if (found == NO_EVIDENCE || status != TRILHA_OK) continue;
    *ret_any |= found == OWNER_DEAD;
    (void)unlink(path);
  }
  closedir(folder);
  return status;
}

bool trilha_owner_file_poll(trilha_owner_file *file, trilha_take_over take_over, void *user) {
  if (file == NULL || !trilha_deadline_passed(file->next_poll)) return false;
  trilha_error why = {0};
  bool any = false;
  const bool failed = ensure_file(file, &why) != TRILHA_OK || scan(file, take_over, user, &any, &why) != TRILHA_OK;
  if (failed && !file->failing) {
    trilha_fields fields = {0};
    trilha_fields_error(&fields, &why);
    /* A read-only container without a folder is an ordinary deployment. */
    trilha_emit(file->sink, file->fd < 0 ? TRILHA_INFO : TRILHA_WARNING, "takeover.unavailable",
                "the work of a process that dies waits until its leases expire", &fields);
  }
  file->next_poll = trilha_deadline_in_ms(failed && file->failing ? RETRY_MS : trilha_idle_poll_ms(POLL_MS));
  file->failing = failed;
  return any;
}

trilha_deadline trilha_owner_file_next_poll(const trilha_owner_file *file) {
  return file == NULL ? TRILHA_NO_DEADLINE : file->next_poll;
}
