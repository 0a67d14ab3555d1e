/* os/windows/files: opening, describing, flushing, locking and mapping a file. */
#include <stdarg.h>
#include <sys/mman.h>

#include "os/windows/windows_internal.h"

enum { SHARE_ALL = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE, RETRIES = 100, RETRY_MS = 20 };

HANDLE trilha_windows_handle(int fd) {
  return fd < 0 ? INVALID_HANDLE_VALUE : (HANDLE)_get_osfhandle(fd);
}

bool trilha_windows_retry(bool also_denied, int *tries) {
  const DWORD cause = GetLastError();
  const bool in_use = cause == ERROR_SHARING_VIOLATION || cause == ERROR_DELETE_PENDING ||
                      (also_denied && cause == ERROR_ACCESS_DENIED);
  if (!in_use || ++*tries > RETRIES) return false;
  Sleep(RETRY_MS);
  return true;
}

static HANDLE open_handle(const char *path, DWORD rights, DWORD disposition, PSECURITY_DESCRIPTOR descriptor) {
  SECURITY_ATTRIBUTES security = {sizeof security, descriptor, FALSE};
  const DWORD also_folders = disposition == OPEN_EXISTING ? FILE_FLAG_BACKUP_SEMANTICS : 0;
  wchar_t native[PATH_MAX];
  HANDLE file = INVALID_HANDLE_VALUE;
  int tries = 0;
  if (!trilha_windows_path(path, native)) return file;
  do file = CreateFileW(native, rights, SHARE_ALL, &security, disposition, FILE_ATTRIBUTE_NORMAL | also_folders, NULL);
  while (file == INVALID_HANDLE_VALUE && trilha_windows_retry(false, &tries));
  if (file == INVALID_HANDLE_VALUE) trilha_windows_fail();
  return file;
}

HANDLE trilha_windows_open_existing(const char *path, DWORD rights) {
  return open_handle(path, rights, OPEN_EXISTING, NULL);
}

static DWORD disposition_of(int flags) {
  if ((flags & O_CREAT) == 0) return (flags & O_TRUNC) != 0 ? TRUNCATE_EXISTING : OPEN_EXISTING;
  if ((flags & O_EXCL) != 0) return CREATE_NEW;
  return (flags & O_TRUNC) != 0 ? CREATE_ALWAYS : OPEN_ALWAYS;
}

int trilha_windows_open(const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const bool is_private = (flags & O_CREAT) != 0 && (va_arg(rest, int) & 077) == 0;
  va_end(rest);
  PSECURITY_DESCRIPTOR descriptor = is_private ? trilha_windows_private_descriptor() : NULL;
  if (is_private && descriptor == NULL) return trilha_windows_fail();
  const DWORD rights = ((flags & O_WRONLY) != 0 ? FILE_READ_ATTRIBUTES : GENERIC_READ) |
                       ((flags & (O_WRONLY | O_RDWR)) != 0 ? GENERIC_WRITE : 0);
  HANDLE file = open_handle(path, rights, disposition_of(flags), descriptor);
  LocalFree(descriptor);
  if (file == INVALID_HANDLE_VALUE) return -1;
  const int fd = _open_osfhandle((intptr_t)file, O_BINARY | O_NOINHERIT | (flags & O_APPEND));
  if (fd < 0) CloseHandle(file);
  return fd;
}

int trilha_windows_close(int fd) {
  if (fd >= 0) return _close(fd);
  errno = EBADF;
  return -1;
}

FILE *trilha_windows_fopen(const char *path, const char *mode) {
  errno = EINVAL;
  const int fd = *mode == 'r' ? open(path, O_RDONLY) : -1;
  FILE *file = fd < 0 ? NULL : _fdopen(fd, "rb");
  if (file == NULL && fd >= 0) close(fd);
  return file;
}

/* The C runtime's _waccess() ignores access lists. */
int trilha_windows_access(const char *path, int rights) {
  HANDLE file = trilha_windows_open_existing(
      path, ((rights & R_OK) != 0 ? FILE_READ_DATA : 0U) | ((rights & W_OK) != 0 ? FILE_WRITE_DATA : 0U));
  return file != INVALID_HANDLE_VALUE && CloseHandle(file) ? 0 : -1;
}

static uint64_t joined(DWORD high, DWORD low) {
  return (uint64_t)high << 32 | low;
}

static int describe(HANDLE file, struct stat *out) {
  BY_HANDLE_FILE_INFORMATION about;
  const DWORD type = GetFileType(file);
  *out = (struct stat){.st_mode = type == FILE_TYPE_PIPE ? S_IFIFO : S_IFCHR};
  if (type == FILE_TYPE_PIPE || type == FILE_TYPE_CHAR) return 0;
  if (!GetFileInformationByHandle(file, &about)) return trilha_windows_fail();
  *out = (struct stat){
      .st_ino = joined(about.nFileIndexHigh, about.nFileIndexLow),
      .st_size = (int64_t)joined(about.nFileSizeHigh, about.nFileSizeLow),
      .st_mtime = trilha_windows_unix_time(about.ftLastWriteTime).tv_sec,
      .st_mode = (about.dwFileAttributes & FILE_ATTRIBUTE_DIRECTORY) != 0 ? S_IFDIR | 0750 : S_IFREG | 0640,
      .st_dev = about.dwVolumeSerialNumber,
      .st_nlink = about.nNumberOfLinks};
  return 0;
}

int trilha_windows_fstat(int fd, struct stat *out) {
  return describe(trilha_windows_handle(fd), out);
}

int trilha_windows_stat(const char *path, struct stat *out) {
  HANDLE file = trilha_windows_open_existing(path, FILE_READ_ATTRIBUTES);
  if (file == INVALID_HANDLE_VALUE) return -1;
  const int result = describe(file, out);
  CloseHandle(file);
  return result;
}

ssize_t trilha_windows_pread(int fd, void *out, size_t size, off_t at) {
  return _lseeki64(fd, at, SEEK_SET) < 0 ? -1 : read(fd, out, size);
}

int trilha_windows_ftruncate(int fd, off_t size) {
  FILE_END_OF_FILE_INFO end = {.EndOfFile.QuadPart = size};
  return SetFileInformationByHandle(trilha_windows_handle(fd), FileEndOfFileInfo, &end, sizeof end)
             ? 0
             : trilha_windows_fail();
}

/* Windows documents no flush of a folder. NTFS journals its entries, and flushing a file also flushes that journal. */
int trilha_os_sync(int fd) {
  struct stat about;
  if (fstat(fd, &about) != 0) return -1;
  return S_ISDIR(about.st_mode) || FlushFileBuffers(trilha_windows_handle(fd)) ? 0 : trilha_windows_fail();
}

void trilha_os_drop_cache(int fd) {}

/* --- locks, which belong to their handle as Linux's OFD locks do --- */

static bool lock(HANDLE file, const struct flock *range, DWORD flags) {
  OVERLAPPED at = {.Offset = (DWORD)range->l_start, .OffsetHigh = (DWORD)(range->l_start >> 32)};
  const DWORD low = (DWORD)range->l_len, high = (DWORD)(range->l_len >> 32);
  return range->l_type == F_UNLCK ? UnlockFileEx(file, 0, low, high, &at) : LockFileEx(file, flags, 0, low, high, &at);
}

int trilha_windows_fcntl(int fd, int command, struct flock *range) {
  HANDLE file = trilha_windows_handle(fd);
  LARGE_INTEGER size = {0};
  if (range->l_type != F_UNLCK && !GetFileSizeEx(file, &size)) return trilha_windows_fail();
  if (range->l_start < size.QuadPart || range->l_len <= 0) {
    errno = EINVAL;
    return -1;
  }
  if (command == F_OFD_SETLK)
    return lock(file, range, LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY) ? 0 : trilha_windows_fail();
  /* Windows cannot be asked who holds a range, so F_OFD_GETLK takes a shared lock and releases it. */
  if (!lock(file, range, LOCKFILE_FAIL_IMMEDIATELY))
    return GetLastError() == ERROR_LOCK_VIOLATION ? 0 : trilha_windows_fail();
  range->l_type = F_UNLCK;
  return lock(file, range, 0) ? 0 : trilha_windows_fail();
}

int trilha_windows_flock(int fd, int how) {
  const struct flock beyond_any_data = {.l_type = F_WRLCK, .l_start = (off_t)1 << 60, .l_len = 1};
  return lock(trilha_windows_handle(fd), &beyond_any_data, LOCKFILE_EXCLUSIVE_LOCK) ? 0 : trilha_windows_fail();
}

/* --- mappings --- */

void *trilha_windows_mmap(void *hint, size_t size, int rights, int flags, int fd, off_t at) {
  HANDLE mapping =
      CreateFileMappingW(trilha_windows_handle(fd), NULL, PAGE_READWRITE, (DWORD)(size >> 32), (DWORD)size, NULL);
  void *pages = mapping == NULL ? NULL : MapViewOfFile(mapping, FILE_MAP_WRITE, 0, 0, size);
  if (pages == NULL) trilha_windows_fail();
  if (mapping != NULL) CloseHandle(mapping);
  return pages == NULL ? MAP_FAILED : pages;
}

int trilha_windows_munmap(void *pages, size_t size) {
  return UnmapViewOfFile(pages) ? 0 : trilha_windows_fail();
}

/* Mapping extends a file. Unlike setting its size, that works while another process has it mapped. */
int trilha_os_reserve(int fd, off_t size) {
  void *pages = mmap(NULL, (size_t)size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  return pages != MAP_FAILED && munmap(pages, (size_t)size) == 0 ? 0 : errno;
}
