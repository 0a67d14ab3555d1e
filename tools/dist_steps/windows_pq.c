/* What libpq calls on Windows instead of the functions that use the ANSI code page: Trilha's text is UTF-8, whatever
 * the host's code page is. windows.py redirects the calls. */
#include <winsock2.h>

#include <openssl/ssl.h>
#include <shlobj.h>
#include <stdbool.h>

enum { TEXT_UNITS = 4096, KEPT_VALUES = 4 };

__typeof__(CreateFileA) trilha_pq_create_file;
__typeof__(GetFileAttributesA) trilha_pq_file_attributes;
__typeof__(SHGetFolderPathA) trilha_pq_folder_path;
__typeof__(SSL_CTX_set_default_verify_paths) trilha_pq_trust_system;
BOOL trilha_pq_user_name(char *out, const DWORD *size);
char *trilha_pq_getenv(const char *name);

static bool widen(const char *text, wchar_t out[TEXT_UNITS]) {
  return MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, text, -1, out, TEXT_UNITS) > 0;
}

static bool narrow(const wchar_t *text, char *out, int size) {
  return WideCharToMultiByte(CP_UTF8, 0, text, -1, out, size, NULL, NULL) > 0;
}

HANDLE trilha_pq_create_file(const char *path, DWORD rights, DWORD sharing, SECURITY_ATTRIBUTES *security, DWORD how,
                             DWORD flags, HANDLE model) {
  wchar_t wide[TEXT_UNITS];
  return widen(path, wide) ? CreateFileW(wide, rights, sharing, security, how, flags, model) : INVALID_HANDLE_VALUE;
}

DWORD trilha_pq_file_attributes(const char *path) {
  wchar_t wide[TEXT_UNITS];
  return widen(path, wide) ? GetFileAttributesW(wide) : INVALID_FILE_ATTRIBUTES;
}

HRESULT trilha_pq_folder_path(HWND window, int folder, HANDLE token, DWORD flags, char *out) {
  wchar_t wide[MAX_PATH];
  return SHGetFolderPathW(window, folder, token, flags, wide) == S_OK && narrow(wide, out, MAX_PATH) ? S_OK : E_FAIL;
}

BOOL trilha_pq_user_name(char *out, const DWORD *size) {
  wchar_t wide[TEXT_UNITS];
  return GetUserNameW(wide, &(DWORD){TEXT_UNITS}) && narrow(wide, out, (int)*size);
}

/* The C runtime's getenv() misses what .NET or Node set after the start. libpq holds at most KEPT_VALUES results at a
 * time, and copies those that it keeps. */
char *trilha_pq_getenv(const char *name) {
  static _Thread_local char values[KEPT_VALUES][TEXT_UNITS];
  static _Thread_local unsigned next;
  wchar_t wide_name[TEXT_UNITS], value[TEXT_UNITS];
  const DWORD size = widen(name, wide_name) ? GetEnvironmentVariableW(wide_name, value, TEXT_UNITS) : 0;
  if (size == 0 || size >= TEXT_UNITS) return NULL;
  char *out = values[next++ % KEPT_VALUES];
  return narrow(value, out, TEXT_UNITS) ? out : NULL;
}

/* For sslrootcert=system: the file of SSL_CERT_FILE, as on Linux, or else Windows' root store. */
int trilha_pq_trust_system(SSL_CTX *context) {
  const char *file = trilha_pq_getenv("SSL_CERT_FILE");
  return file != NULL ? SSL_CTX_load_verify_file(context, file)
                      : SSL_CTX_load_verify_store(context, "org.openssl.winstore://");
}
