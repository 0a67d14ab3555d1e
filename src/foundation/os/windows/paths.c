/* os/windows/paths: the forms of a path, and the volume that it leads to. */
#include <ctype.h>
#include <libgen.h>
#include <sys/statvfs.h>

#include "os/windows/windows_internal.h"

enum { PLAIN_CHARS = MAX_PATH - 32 }; /* leaves room for the suffixes of SQLite's other files */

static const wchar_t long_prefix[] = L"\\\\?\\", long_share_prefix[] = L"\\\\?\\UNC\\";

const char trilha_os_separators[] = "/\\";

static bool starts_with(const wchar_t *text, const wchar_t *prefix) {
  return wcsncmp(text, prefix, wcslen(prefix)) == 0;
}

/* For the result of a function that returns 0 after a failure, and the size that it needs if the buffer is too small.
 */
static bool fits(DWORD size, DWORD capacity) {
  if (size >= capacity) SetLastError(ERROR_FILENAME_EXCED_RANGE);
  return (size > 0 && size < capacity) || trilha_windows_fail() == 0;
}

/* file:///C:/app.db and sqlite:///C:/app.db leave slashes before the drive. */
static const char *from_drive(const char *path) {
  const char *drive = path + strspn(path, "/");
  return isalpha((unsigned char)drive[0]) && drive[1] == ':' ? drive : path;
}

/* A command line's "my folder\" arrives as `my folder"`, and PowerShell 5 writes that for every completed folder with a
 * space. No name can hold a quote. */
static void restore_trailing_backslash(wchar_t *path) {
  wchar_t *quote = wcschr(path, L'"');
  if (quote != NULL && quote != path && (quote[1] == L'\0' || quote[1] == L'/')) *quote = L'\\';
}

/* NTFS takes `backup 10:30.db` for a hidden stream of the empty file `backup 10`, which Git and archives leave out. */
static bool names_stream(const wchar_t *absolute) {
  const wchar_t *name = wcsrchr(absolute, L'\\');
  return name != NULL && wcschr(name, L':') != NULL;
}

bool trilha_windows_path(const char *path, wchar_t out[PATH_MAX]) {
  const DWORD capacity = PATH_MAX - ARRAYSIZE(long_share_prefix);
  wchar_t given[PATH_MAX];
  if (!trilha_windows_widen(from_drive(path), given, PATH_MAX)) return false;
  restore_trailing_backslash(given);
  const DWORD size = GetFullPathNameW(given, capacity, out, NULL);
  if (size == 0) SetLastError(ERROR_INVALID_NAME);
  if (!fits(size, capacity)) return false;
  if (names_stream(out)) {
    SetLastError(ERROR_INVALID_NAME);
    return trilha_windows_fail() == 0;
  }
  if (size < PLAIN_CHARS || starts_with(out, long_prefix)) return true;
  const size_t dropped = out[0] == L'\\' ? 2 : 0;
  const wchar_t *prefix = dropped > 0 ? long_share_prefix : long_prefix;
  wmemmove(out + wcslen(prefix), out + dropped, size + 1 - dropped);
  wmemcpy(out, prefix, wcslen(prefix));
  return true;
}

bool trilha_os_native_path(const char *path, char *out, size_t size) {
  wchar_t native[PATH_MAX];
  return trilha_windows_path(path, native) && trilha_windows_narrow(native, out, size);
}

/* Without the prefix, and with forward slashes. It changes `path`. */
static bool to_portable(wchar_t *path, char *out, size_t size) {
  if (starts_with(path, long_share_prefix)) {
    path += wcslen(long_share_prefix) - 2;
    *path = L'\\';
  } else if (starts_with(path, long_prefix)) {
    path += wcslen(long_prefix);
  }
  for (wchar_t *at = path; *at != L'\0'; at++)
    if (*at == L'\\') *at = L'/';
  return trilha_windows_narrow(path, out, size);
}

static bool path_of(HANDLE file, char out[PATH_MAX]) {
  wchar_t path[PATH_MAX];
  return fits(GetFinalPathNameByHandleW(file, path, PATH_MAX, 0), PATH_MAX) && to_portable(path, out, PATH_MAX);
}

char *trilha_windows_realpath(const char *path, char *out) {
  wchar_t absolute[PATH_MAX];
  char real[PATH_MAX];
  HANDLE file = trilha_windows_open_existing(path, FILE_READ_ATTRIBUTES);
  if (file == INVALID_HANDLE_VALUE) return NULL;
  /* Some RAM disks and container volumes cannot name an open file. */
  const bool known =
      path_of(file, real) || (trilha_windows_path(path, absolute) && to_portable(absolute, real, sizeof real));
  CloseHandle(file);
  if (!known) return NULL;
  return out == NULL ? strdup(real) : memcpy(out, real, strlen(real) + 1);
}

int trilha_windows_fstatat(int folder, const char *name, struct stat *out, int flags) {
  char parent[PATH_MAX], path[2 * PATH_MAX];
  if (!path_of(trilha_windows_handle(folder), parent)) return -1;
  snprintf(path, sizeof path, "%s/%s", parent, name);
  return stat(path, out);
}

char *trilha_windows_getcwd(char *out, size_t size) {
  wchar_t path[PATH_MAX];
  return fits(GetCurrentDirectoryW(PATH_MAX, path), PATH_MAX) && to_portable(path, out, size) ? out : NULL;
}

void trilha_os_program_path(char *out, size_t size) {
  wchar_t path[PATH_MAX];
  if (!fits(GetModuleFileNameW(NULL, path, PATH_MAX), PATH_MAX) || !to_portable(path, out, size)) *out = '\0';
}

/* The separator stays, because C: is not C:\. */
const char *trilha_windows_dirname(char *path) {
  const char *separator = trilha_os_last_separator(path);
  if (separator == NULL) return ".";
  path[separator - path + 1] = '\0';
  return path;
}

bool trilha_os_settings_folder(const char *program, char *out, size_t size) {
  const char *settings = getenv("APPDATA");
  return settings != NULL && (size_t)snprintf(out, size, "%s/%s", settings, program) < size;
}

static bool volume_root(const char *path, wchar_t root[PATH_MAX]) {
  wchar_t native[PATH_MAX];
  return trilha_windows_path(path, native) &&
         (GetVolumePathNameW(native, root, PATH_MAX) || trilha_windows_fail() == 0);
}

/* A share is recognised by its name, without contacting its server. \\wsl$ is one. */
trilha_os_volume trilha_os_volume_of(const char *path) {
  wchar_t native[PATH_MAX];
  char plain[PATH_MAX];
  if (!trilha_windows_path(path, native) || !to_portable(native, plain, sizeof plain)) return TRILHA_OS_ORDINARY;
  if (plain[0] == '/') return strncmp(plain, "//./", 4) == 0 ? TRILHA_OS_ORDINARY : TRILHA_OS_NETWORK;
  const UINT type = GetDriveTypeW((const wchar_t[]){(wchar_t)plain[0], L':', L'\\', L'\0'});
  if (type == DRIVE_REMOTE) return TRILHA_OS_NETWORK;
  return type == DRIVE_RAMDISK ? TRILHA_OS_MEMORY : TRILHA_OS_ORDINARY;
}

int trilha_windows_statvfs(const char *path, struct statvfs *out) {
  wchar_t root[PATH_MAX];
  ULARGE_INTEGER available, total;
  if (!volume_root(path, root)) return -1;
  if (!GetDiskFreeSpaceExW(root, &available, &total, NULL)) return trilha_windows_fail();
  *out = (struct statvfs){.f_bavail = available.QuadPart, .f_frsize = 1, .f_blocks = total.QuadPart};
  return 0;
}

bool trilha_os_each_mount(trilha_os_mounts table, void (*visit)(const char *folder, void *user), void *user) {
  return false;
}
