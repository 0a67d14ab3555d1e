/* os/windows/libraries: loading the libraries beside Trilha's own. Neither PATH nor the current folder is searched. */
#include <dlfcn.h>

#include "os/windows/windows_internal.h"

enum { BLOCKED_BY_APPLICATION_CONTROL = 4551 };

void *trilha_windows_dlopen(const char *path, int flags) {
  wchar_t native[PATH_MAX];
  DWORD mode = 0;
  if (path == NULL || trilha_os_last_separator(path) == NULL || !trilha_windows_path(path, native)) return NULL;
  SetThreadErrorMode(SEM_FAILCRITICALERRORS, &mode); /* or a damaged file opens a dialog */
  HMODULE library = LoadLibraryExW(native, NULL, LOAD_LIBRARY_SEARCH_DLL_LOAD_DIR | LOAD_LIBRARY_SEARCH_SYSTEM32);
  const DWORD cause = GetLastError();
  SetThreadErrorMode(mode, NULL);
  SetLastError(cause);
  return library;
}

void *trilha_windows_dlsym(void *library, const char *name) {
  return library == RTLD_DEFAULT ? NULL : (void *)(uintptr_t)GetProcAddress(library, name);
}

int trilha_windows_dlclose(void *library) {
  return !FreeLibrary(library);
}

int trilha_windows_dladdr(const void *address, Dl_info *out) {
  wchar_t path[PATH_MAX];
  HMODULE library = NULL;
  return GetModuleHandleExW(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_UNCHANGED_REFCOUNT,
                            address, &library) &&
         GetModuleFileNameW(library, path, PATH_MAX) > 0 &&
         trilha_windows_narrow(path, out->dli_fname, sizeof out->dli_fname);
}

const char *trilha_windows_dlerror(void) {
  switch (GetLastError()) {
    case ERROR_MOD_NOT_FOUND:
      return "the file, or a library that it needs, is missing";
    case ERROR_PROC_NOT_FOUND:
      return "it lacks a function, so it belongs to another version";
    case ERROR_BAD_EXE_FORMAT:
      return "it is not a library for x64";
    case BLOCKED_BY_APPLICATION_CONTROL:
    case ERROR_INVALID_IMAGE_HASH:
    case ERROR_ACCESS_DISABLED_BY_POLICY:
      return "Smart App Control or a policy blocks it, because it is not signed; use WSL 2";
    default:
      return "Windows refused it; check its permissions and the virus scanner's log";
  }
}
