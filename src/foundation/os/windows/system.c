/* os/windows/system: what Windows tells about itself, its errors, and the start of the program. */
#include <sys/utsname.h>

#include "os/windows/windows_internal.h"
/* These need windows.h first. */
#include <bcrypt.h>
#include <shellapi.h>

const trilha_os_features trilha_os_has = {0};

/* Windows documents no boot id, and Fast Startup keeps the uptime. So leases count by the wall clock, in one endless
 * boot. */
const clockid_t trilha_os_boot_clock = CLOCK_REALTIME;

void trilha_os_boot_id(char out[37]) {
  snprintf(out, 37, "00000000-0000-0000-0000-000000000000");
}

int trilha_windows_fail(void) {
  static const struct {
    DWORD cause;
    int number;
  } meanings[] = {{ERROR_FILE_NOT_FOUND, ENOENT},
                  {ERROR_PATH_NOT_FOUND, ENOENT},
                  {ERROR_INVALID_NAME, ENOENT},
                  {ERROR_INVALID_DRIVE, ENOENT},
                  {ERROR_BAD_PATHNAME, ENOENT},
                  {ERROR_BAD_NETPATH, ENOENT},
                  {ERROR_BAD_NET_NAME, ENOENT},
                  {ERROR_DELETE_PENDING, ENOENT},
                  {ERROR_DIRECTORY, ENOTDIR},
                  {ERROR_FILE_EXISTS, EEXIST},
                  {ERROR_ALREADY_EXISTS, EEXIST},
                  {ERROR_DIR_NOT_EMPTY, ENOTEMPTY},
                  {ERROR_ACCESS_DENIED, EACCES},
                  {WSAEACCES, EACCES},
                  {ERROR_WRITE_PROTECT, EROFS},
                  {ERROR_SHARING_VIOLATION, EBUSY},
                  {ERROR_USER_MAPPED_FILE, EBUSY},
                  {ERROR_LOCK_VIOLATION, EAGAIN},
                  {ERROR_DISK_FULL, ENOSPC},
                  {ERROR_HANDLE_DISK_FULL, ENOSPC},
                  {ERROR_DISK_QUOTA_EXCEEDED, ENOSPC},
                  {ERROR_NOT_ENOUGH_MEMORY, ENOMEM},
                  {ERROR_OUTOFMEMORY, ENOMEM},
                  {ERROR_COMMITMENT_LIMIT, ENOMEM},
                  {ERROR_TOO_MANY_OPEN_FILES, EMFILE},
                  {WSAEMFILE, EMFILE},
                  {WSAENOBUFS, ENOBUFS},
                  {ERROR_INVALID_HANDLE, EBADF},
                  {WSAENOTSOCK, EBADF},
                  {ERROR_BROKEN_PIPE, EPIPE},
                  {ERROR_NO_DATA, EPIPE},
                  {ERROR_PIPE_NOT_CONNECTED, EPIPE},
                  {ERROR_OPERATION_ABORTED, EINTR},
                  {ERROR_FILENAME_EXCED_RANGE, ENAMETOOLONG},
                  {ERROR_INSUFFICIENT_BUFFER, ENAMETOOLONG},
                  {ERROR_NO_UNICODE_TRANSLATION, EILSEQ},
                  {ERROR_NOT_SAME_DEVICE, EXDEV},
                  {ERROR_INVALID_PARAMETER, EINVAL},
                  {ERROR_NOT_SUPPORTED, ENOSYS},
                  {ERROR_INVALID_FUNCTION, ENOSYS}};
  const DWORD cause = GetLastError();
  errno = EIO;
  for (size_t i = 0; i < ARRAYSIZE(meanings); i++)
    if (meanings[i].cause == cause) errno = meanings[i].number;
  return -1;
}

bool trilha_os_random(void *out, size_t size) {
  return size <= ULONG_MAX && BCryptGenRandom(NULL, out, (ULONG)size, BCRYPT_USE_SYSTEM_PREFERRED_RNG) == 0;
}

/* Nothing forks. */
bool trilha_os_wipe_on_fork(void *pages, size_t size) {
  return true;
}

int trilha_windows_gethostname(char *out, size_t size) {
  wchar_t name[NAME_MAX + 1];
  if (!GetComputerNameExW(ComputerNameDnsHostname, name, &(DWORD){ARRAYSIZE(name)})) return trilha_windows_fail();
  return trilha_windows_narrow(name, out, size) ? 0 : -1;
}

/* GetVersionExW() reports Windows 8 to a program without a manifest. */
int trilha_windows_uname(struct utsname *out) {
  HMODULE kernel = GetModuleHandleW(L"ntdll.dll");
  LONG (*get_version)(OSVERSIONINFOW *) = (LONG(*)(OSVERSIONINFOW *))(uintptr_t)GetProcAddress(kernel, "RtlGetVersion");
  OSVERSIONINFOW version = {.dwOSVersionInfoSize = sizeof version};
  if (get_version != NULL) get_version(&version);
  *out = (struct utsname){.machine = "x64"};
  snprintf(out->sysname, sizeof out->sysname, "%s",
           GetProcAddress(kernel, "wine_get_version") == NULL ? "Windows" : "Wine as Windows");
  snprintf(out->release, sizeof out->release, "%lu.%lu.%lu", version.dwMajorVersion, version.dwMinorVersion,
           version.dwBuildNumber);
  return 0;
}

/* --- the program --- */

const char *trilha_os_default_locale(void) {
  return PRIMARYLANGID(GetUserDefaultUILanguage()) == LANG_PORTUGUESE ? "pt" : "en";
}

/* main() gets its arguments in the system's code page. The copies stay until the process ends. */
bool trilha_os_start_program(int *argc, char ***argv) {
  for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
    DWORD mode = 0;
    if (GetConsoleMode(trilha_windows_handle(fd), &mode) &&
        !SetConsoleMode(trilha_windows_handle(fd), mode | ENABLE_PROCESSED_OUTPUT | ENABLE_VIRTUAL_TERMINAL_PROCESSING))
      setenv("TERM", "dumb", 1);
  }
  wchar_t **words = CommandLineToArgvW(GetCommandLineW(), argc);
  *argv = words == NULL ? NULL : calloc((size_t)*argc + 1, sizeof **argv);
  bool ok = *argv != NULL;
  for (int i = 0; ok && i < *argc; i++) ok = ((*argv)[i] = trilha_windows_narrow_copy(words[i])) != NULL;
  LocalFree(words);
  return ok;
}

void trilha_os_leave_process_one(void) {}

void trilha_os_raise_file_limit(void) {}
