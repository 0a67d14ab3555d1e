/* os/windows/streams: reading and writing files, pipes and the console. The console gets UTF-16, so that its code page,
 * which other programs share, neither matters nor changes. */
#include "os/windows/windows_internal.h"

enum { CONSOLE_CHARS = 4096, CTRL_Z = 0x1a, PIPE_BYTES = 65536, PIPE_CHECK_MS = 5, HANDLER_MS = 100 };

/* The C runtime's _isatty() is also true for NUL. */
int trilha_windows_isatty(int fd) {
  HANDLE stream = trilha_windows_handle(fd);
  return GetFileType(stream) == FILE_TYPE_CHAR && GetConsoleMode(stream, &(DWORD){0});
}

static ssize_t read_console(HANDLE console, char *out, size_t size) {
  wchar_t text[CONSOLE_CHARS + 1];
  DWORD count = 0, more = 0;
  errno = EINVAL;
  if (size < 4) return -1;
  SetLastError(ERROR_SUCCESS);
  if (!ReadConsoleW(console, text, size / 4 < CONSOLE_CHARS ? (DWORD)(size / 4) : CONSOLE_CHARS, &count, NULL))
    return trilha_windows_fail();
  if (count == 0 && GetLastError() == ERROR_OPERATION_ABORTED) {
    Sleep(HANDLER_MS); /* the handler of this Ctrl-C runs on another thread */
    errno = EINTR;
    return -1;
  }
  if (count == 0 || text[0] == CTRL_Z) return 0;
  if (IS_HIGH_SURROGATE(text[count - 1])) ReadConsoleW(console, text + count, 1, &more, NULL);
  return WideCharToMultiByte(CP_UTF8, 0, text, (int)(count + more), out, (int)size, NULL, NULL);
}

/* A write of no bytes ends a pipe's waiting read, and .NET makes one to test its standard output. Only a broken pipe
 * has ended. */
static bool read_some(HANDLE stream, void *out, DWORD size, DWORD *ret_count) {
  while (ReadFile(stream, out, size, ret_count, NULL)) {
    if (*ret_count > 0 || size == 0 || GetFileType(stream) != FILE_TYPE_PIPE) return true;
    if (!PeekNamedPipe(stream, NULL, 0, NULL, &(DWORD){0}, NULL)) return true;
  }
  return false;
}

ssize_t trilha_windows_read(int fd, void *out, size_t size) {
  struct stat about;
  DWORD count = 0;
  if (size > INT_MAX) size = INT_MAX;
  if (isatty(fd)) return read_console(trilha_windows_handle(fd), out, size);
  if (read_some(trilha_windows_handle(fd), out, (DWORD)size, &count)) return count;
  if (GetLastError() == ERROR_BROKEN_PIPE) return 0;
  trilha_windows_fail();
  if (fstat(fd, &about) == 0 && S_ISDIR(about.st_mode)) errno = EISDIR;
  return -1;
}

static ssize_t write_console(HANDLE console, const char *bytes, size_t size) {
  wchar_t text[CONSOLE_CHARS];
  for (size_t done = 0, part = 0; done < size; done += part) {
    part = size - done < CONSOLE_CHARS ? size - done : CONSOLE_CHARS;
    while (part > 1 && done + part < size && (bytes[done + part] & 0xc0) == 0x80) part--; /* keeps characters whole */
    const int count = MultiByteToWideChar(CP_UTF8, 0, bytes + done, (int)part, text, CONSOLE_CHARS);
    if (!WriteConsoleW(console, text, (DWORD)count, &(DWORD){0}, NULL)) return trilha_windows_fail();
  }
  return (ssize_t)size;
}

/* Only the C runtime knows whether a file was opened for appending. It would add CR to the standard streams. */
ssize_t trilha_windows_write(int fd, const void *bytes, size_t size) {
  HANDLE stream = trilha_windows_handle(fd);
  DWORD count = 0;
  if (size == 0) return 0; /* a pipe's reader would take it for the end */
  if (size > INT_MAX) size = INT_MAX;
  if (isatty(fd)) return write_console(stream, bytes, size);
  if (fd > STDERR_FILENO && GetFileType(stream) == FILE_TYPE_DISK) return _write(fd, bytes, (unsigned)size);
  return WriteFile(stream, bytes, (DWORD)size, &count, NULL) ? (ssize_t)count : trilha_windows_fail();
}

bool trilha_os_pipe(int ends[2]) {
  return _pipe(ends, PIPE_BYTES, O_BINARY | O_NOINHERIT) == 0;
}

/* A console echoes and edits a line only during a read, so it counts as readable as soon as the caller would wait. */
int trilha_os_wait_readable(int fd, int ms) {
  HANDLE stream = trilha_windows_handle(fd);
  if (isatty(fd)) return ms > 0;
  if (GetFileType(stream) != FILE_TYPE_PIPE) return 1;
  for (const ULONGLONG end = GetTickCount64() + (ULONGLONG)ms;; Sleep(PIPE_CHECK_MS)) {
    DWORD waiting = 0;
    if (!PeekNamedPipe(stream, NULL, 0, NULL, &waiting, NULL) || waiting > 0) return 1;
    if (GetTickCount64() >= end) return 0;
  }
}

unsigned trilha_os_terminal_columns(void) {
  CONSOLE_SCREEN_BUFFER_INFO about;
  if (!GetConsoleScreenBufferInfo(GetStdHandle(STD_OUTPUT_HANDLE), &about)) return 0;
  return (unsigned)(about.srWindow.Right - about.srWindow.Left + 1);
}
