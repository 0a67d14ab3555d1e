/* windows: calls that compile for Windows and would mean something else there. `hazards` lists the cases, and
 * `hazards NAME` runs one in the current folder. */
#include <dirent.h>
#include <fnmatch.h>
#include <netdb.h>

#include "base/clock.h"
#include "base/wait.h"
#include "os/os.h"
#include "trilha/private/bindings.h"

#define REQUIRE(condition) require(condition, #condition, __LINE__)

static void require(bool holds, const char *condition, int line) {
  if (holds) return;
  printf("line %d: %s (errno %d)\n", line, condition, errno);
  exit(1);
}

static int create(const char *path, const char *content, int mode) {
  const int fd = open(path, O_RDWR | O_CREAT | O_EXCL, mode);
  REQUIRE(fd >= 0 && write(fd, content, strlen(content)) == (ssize_t)strlen(content));
  return fd;
}

static bool holds(const char *path, const char *content) {
  char found[64] = "";
  const int fd = open(path, O_RDONLY);
  return read(fd, found, sizeof found - 1) >= 0 && close(fd) == 0 && strcmp(found, content) == 0;
}

static int input_events(int fd, int ms) {
  struct pollfd set[] = {{.fd = -1, .events = POLLIN}, {.fd = fd, .events = POLLIN}};
  REQUIRE(poll(set, 2, ms) >= 0 && set[0].revents == 0);
  return set[1].revents;
}

static void *abort_later(void *socket) {
  trilha_clock_sleep_ms(250);
  trilha_os_socket_abort(*(int *)socket);
  return NULL;
}

static void aborting_a_duplicate_ends_an_endless_poll(void) {
  int ends[2];
  pthread_t thread;
  REQUIRE(trilha_os_socket_pair(ends));
  trilha_os_socket_close(trilha_os_socket_duplicate(ends[0]));
  int copy = trilha_os_socket_duplicate(ends[0]);
  REQUIRE(input_events(ends[0], 250) == 0 && trilha_os_thread_start(&thread, abort_later, &copy) == 0);
  REQUIRE(input_events(ends[0], -1) != 0 && pthread_join(thread, NULL) == 0);
}

static void a_peers_orderly_end_is_no_error(void) {
  int ends[2];
  REQUIRE(trilha_os_socket_pair(ends));
  trilha_os_socket_close(ends[1]);
  REQUIRE(input_events(ends[0], -1) == POLLIN);
}

static void a_waker_is_readable_until_it_is_cleared(void) {
  trilha_os_waker waker = trilha_os_waker_open();
  DWORD flags = 0;
  REQUIRE(GetHandleInformation((HANDLE)(intptr_t)waker.fd, &flags) && (flags & HANDLE_FLAG_INHERIT) == 0);
  REQUIRE(input_events(waker.fd, 0) == 0);
  trilha_os_wake(&waker);
  REQUIRE(input_events(waker.fd, -1) == POLLIN && input_events(waker.fd, 0) == POLLIN);
  trilha_os_waker_clear(&waker);
  REQUIRE(input_events(waker.fd, 0) == 0);
}

enum { WAKING_THREADS = 4, WAKES_EACH = 2500 };

typedef struct waking {
  trilha_os_waker waker;
  trilha_os_semaphore turns;
} waking;

static void *wake_in_turn(void *user) {
  waking *w = user;
  for (int i = 0; i < WAKES_EACH; i++) {
    trilha_os_semaphore_wait(&w->turns);
    trilha_os_wake(&w->waker);
  }
  return NULL;
}

/* The thread that woke last may still be in its call when the next one wakes. */
static void no_wake_is_lost_between_threads(void) {
  waking w = {.waker = trilha_os_waker_open()};
  pthread_t threads[WAKING_THREADS];
  trilha_os_semaphore_init(&w.turns);
  for (int i = 0; i < WAKING_THREADS; i++) REQUIRE(trilha_os_thread_start(&threads[i], wake_in_turn, &w) == 0);
  for (int i = 0; i < WAKING_THREADS * WAKES_EACH; i++) {
    trilha_os_semaphore_post(&w.turns);
    REQUIRE(input_events(w.waker.fd, 20000) == POLLIN);
    trilha_os_waker_clear(&w.waker);
  }
  for (int i = 0; i < WAKING_THREADS; i++) REQUIRE(pthread_join(threads[i], NULL) == 0);
}

static void no_child_inherits_a_connection_of_libpq(void) {
  HMODULE pq = LoadLibraryW(L"libtrilha-pq.dll");
  void *(*connect_to)(const char *) = (__typeof__(connect_to))(uintptr_t)GetProcAddress(pq, "PQconnectdb");
  int (*socket_of)(void *) = (__typeof__(socket_of))(uintptr_t)GetProcAddress(pq, "PQsocket");
  const char *url = getenv("TRILHA_TEST_POSTGRES_URL");
  DWORD flags = 0;
  REQUIRE(connect_to != NULL && socket_of != NULL && url != NULL);
  const int fd = socket_of(connect_to(url));
  REQUIRE(fd >= 0 && GetHandleInformation((HANDLE)(intptr_t)fd, &flags) && (flags & HANDLE_FLAG_INHERIT) == 0);
}

static void an_address_resolves_before_the_first_socket(void) {
  struct addrinfo *list = NULL;
  REQUIRE(getaddrinfo("127.0.0.1", NULL, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &list) == 0);
}

static void a_pipe_reports_input_and_its_end(void) {
  int ends[2];
  char byte = 0;
  REQUIRE(trilha_os_pipe(ends) && trilha_os_wait_readable(ends[0], 20) == 0);
  REQUIRE(write(ends[1], "x", 1) == 1 && trilha_os_wait_readable(ends[0], 0) == 1 && read(ends[0], &byte, 1) == 1);
  REQUIRE(close(ends[1]) == 0 && trilha_os_wait_readable(ends[0], 0) == 1 && read(ends[0], &byte, 1) == 0);
  REQUIRE(trilha_os_pipe(ends) && close(ends[0]) == 0 && write(ends[1], "x", 1) == -1 && errno == EPIPE);
  REQUIRE(!isatty(open("NUL", O_WRONLY)));
}

/* Wine passes an empty write on only through a pipe of messages. */
static void an_empty_write_does_not_end_a_pipe(void) {
  static const wchar_t name[] = L"\\\\.\\pipe\\hazards";
  HANDLE reader =
      CreateNamedPipeW(name, PIPE_ACCESS_DUPLEX, PIPE_TYPE_MESSAGE | PIPE_READMODE_MESSAGE, 1, 64, 64, 0, NULL);
  HANDLE writer = CreateFileW(name, GENERIC_WRITE, 0, NULL, OPEN_EXISTING, 0, NULL);
  const int fd = _open_osfhandle((intptr_t)reader, O_BINARY);
  char byte = 0;
  REQUIRE(WriteFile(writer, "", 0, &(DWORD){0}, NULL) && WriteFile(writer, "x", 1, &(DWORD){0}, NULL));
  REQUIRE(CloseHandle(writer) && read(fd, &byte, 1) == 1 && byte == 'x' && read(fd, &byte, 1) == 0);
}

static void leases_count_by_a_clock_that_no_reboot_resets(void) {
  const int64_t before = trilha_clock_wall_us(), lease = trilha_clock_boot_us();
  REQUIRE(before <= lease && lease <= trilha_clock_wall_us() && llabs(before / 1000000 - time(NULL)) < 60);
}

static void a_timed_wait_never_ends_early(void) {
  pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
  pthread_cond_t never = PTHREAD_COND_INITIALIZER;
  pthread_mutex_lock(&mutex);
  for (int ms = 0; ms < 20; ms++) {
    const trilha_deadline due = trilha_deadline_in_ms(ms);
    while (trilha_cond_wait(&never, &mutex, due)) continue;
    REQUIRE(trilha_deadline_passed(due) && pthread_mutex_trylock(&mutex) == EBUSY);
  }
}

static void *measure_stack(void *ret_bytes) {
  ULONG_PTR low = 0, high = 0;
  GetCurrentThreadStackLimits(&low, &high);
  *(size_t *)ret_bytes = high - low;
  return NULL;
}

/* Wine commits every stack. But only a size that is a reservation can be smaller than the program's default. */
static void a_threads_stack_is_only_reserved(void) {
  size_t bytes = 0, by_default = 0;
  pthread_t thread;
  measure_stack(&by_default);
  REQUIRE(trilha_os_thread_start(&thread, measure_stack, &bytes) == 0 && pthread_join(thread, NULL) == 0);
  REQUIRE(bytes == 8 << 20 && by_default > bytes);
}

static void files_are_binary_and_can_be_appended_to(void) {
  close(create("a", "1\n\x1a\r\n", 0666));
  const int fd = open("a", O_RDWR | O_APPEND);
  REQUIRE(write(fd, "2\n", 2) == 2 && holds("a", "1\n\x1a\r\n2\n") && ftruncate(fd, 2) == 0 && holds("a", "1\n"));
}

static void a_file_has_an_identity(void) {
  struct stat a, b, again;
  REQUIRE(fstat(create("a", "", 0666), &a) == 0 && fstat(create("b", "", 0666), &b) == 0 && stat("A", &again) == 0);
  REQUIRE(a.st_ino != 0 && a.st_ino != b.st_ino && a.st_ino == again.st_ino);
}

static void *close_later(void *handle) {
  trilha_clock_sleep_ms(100);
  CloseHandle(handle);
  return NULL;
}

static void rename_replaces_a_file_once_a_scanner_has_closed_it(void) {
  pthread_t thread;
  close(create("old", "1", 0666));
  close(create("new", "2", 0666));
  REQUIRE(renameat2(AT_FDCWD, "new", AT_FDCWD, "old", RENAME_NOREPLACE) == -1 && errno == EEXIST);
  HANDLE scanner = CreateFileW(L"old", GENERIC_READ, FILE_SHARE_READ, NULL, OPEN_EXISTING, 0, NULL);
  REQUIRE(rename("new", "old") == -1 && holds("old", "1"));
  REQUIRE(trilha_os_thread_start(&thread, close_later, scanner) == 0 && rename("new", "old") == 0 && holds("old", "2"));
}

static void a_folder_opens_and_lists_names_of_any_script(void) {
  bool listed = false;
  REQUIRE(mkdir("João", 0777) == 0 && mkdir("C:\\", 0777) == -1 && errno == EEXIST);
  close(create("João\\日本😀", "", 0666));
  REQUIRE(GetFileAttributesW(L"João\\日本😀") != INVALID_FILE_ATTRIBUTES && trilha_os_sync(open("João", O_RDONLY)) == 0);
  DIR *folder = opendir("João");
  REQUIRE(folder != NULL);
  for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) listed |= strcmp(entry->d_name, "日本😀") == 0;
  REQUIRE(listed && closedir(folder) == 0);
}

/* Wine opens long paths without the prefix, and Windows does not. */
static void a_long_path_gets_the_prefix(void) {
  char path[PATH_MAX], native[PATH_MAX];
  REQUIRE(trilha_os_native_path("/C:/a/../b", native, sizeof native) && strcmp(native, "C:\\b") == 0);
  snprintf(path, sizeof path, "C:/a/./%0240d", 0);
  REQUIRE(trilha_os_native_path(path, native, sizeof native) && strstr(native, "\\\\?\\C:\\a\\00") == native);
  REQUIRE(trilha_os_native_path(native, path, sizeof path) && strcmp(path, native) == 0);
  snprintf(path, sizeof path, "//server/share/%0240d", 0);
  REQUIRE(trilha_os_native_path(path, native, sizeof native) &&
          strstr(native, "\\\\?\\UNC\\server\\share\\0") == native);
}

/* Wine has no alternate data streams, so only the conversion shows the refusal. */
static void a_colon_in_a_name_is_refused(void) {
  char native[PATH_MAX];
  REQUIRE(!trilha_os_native_path("C:\\backup 10:30.db", native, sizeof native));
  REQUIRE(!trilha_os_native_path("file:keys", native, sizeof native));
  REQUIRE(trilha_os_native_path("C:", native, sizeof native) && trilha_os_native_path("c:a", native, sizeof native));
}

static void a_private_file_admits_only_its_user(void) {
  REQUIRE(trilha_os_is_private(create("key", "", 0600)) && !trilha_os_is_private(create("type", "", 0666)));
}

/* Wine lets locked bytes be read. With this refusal, any test fails in which Trilha locks some. */
static void no_locked_range_holds_data(void) {
  const int fd = create("a", "data", 0666), other = open("a", O_RDWR);
  struct flock within = {.l_type = F_WRLCK, .l_start = 3, .l_len = 9},
               beyond = {.l_type = F_WRLCK, .l_start = 4, .l_len = 1};
  REQUIRE(fcntl(fd, F_OFD_SETLK, &within) == -1 && errno == EINVAL && fcntl(fd, F_OFD_GETLK, &within) == -1);
  REQUIRE(fcntl(fd, F_OFD_SETLK, &beyond) == 0 && flock(fd, LOCK_EX) == 0);
  REQUIRE(fcntl(other, F_OFD_GETLK, &beyond) == 0 && beyond.l_type == F_WRLCK);
  REQUIRE(LockFile((HANDLE)_get_osfhandle(other), 0, 0, 4, 0));
}

static void getenv_sees_what_the_host_sets_later(void) {
  REQUIRE(getenv("LATER") == NULL && SetEnvironmentVariableW(L"LATER", L"João"));
  const char *first = getenv("LATER");
  REQUIRE(first != NULL && getenv("LATER") == first && SetEnvironmentVariableW(L"LATER", L""));
  const char *empty = getenv("LATER");
  REQUIRE(empty != NULL && *empty == '\0' && strcmp(first, "João") == 0);
}

static void patterns_match_as_in_a_shell(void) {
  REQUIRE(fnmatch("o*.*d", "order.added", 0) == 0 && fnmatch("o*.*d", "order.adds", 0) != 0 &&
          fnmatch("*", "", 0) == 0);
  REQUIRE(fnmatch("[0-9][!a]?", "1bc", 0) == 0 && fnmatch("[0-9][!a]?", "1ac", 0) != 0 && fnmatch("[", "[", 0) == 0);
  REQUIRE(fnmatch("*", "a/b", FNM_PATHNAME) != 0 && fnmatch("a", "a/b", FNM_LEADING_DIR) == 0);
  REQUIRE(fnmatch("A\\*", "a*", FNM_CASEFOLD) == 0 && fnmatch("a\\*", "ab", 0) != 0 && fnmatch("a\\", "ab", 0) != 0);
}

static void the_library_stays_loaded_under_its_threads(void) {
  trilha_async *async = NULL;
  HMODULE library = LoadLibraryW(L"libtrilha.dll");
  __typeof__(trilha_async_open_without_log) *start =
      (__typeof__(start))(uintptr_t)GetProcAddress(library, "trilha_async_open_without_log");
  REQUIRE(start != NULL && start(NULL, &async, &(trilha_error){0}) == TRILHA_OK);
  REQUIRE(FreeLibrary(library) && GetModuleHandleW(L"libtrilha.dll") == library);
}

#define CASE(name) \
  { #name, name }

int main(int argc, char **argv) {
  static const struct {
    const char *name;
    void (*run)(void);
  } cases[] = {CASE(aborting_a_duplicate_ends_an_endless_poll),
               CASE(a_peers_orderly_end_is_no_error),
               CASE(a_waker_is_readable_until_it_is_cleared),
               CASE(no_wake_is_lost_between_threads),
               CASE(no_child_inherits_a_connection_of_libpq),
               CASE(an_address_resolves_before_the_first_socket),
               CASE(a_pipe_reports_input_and_its_end),
               CASE(an_empty_write_does_not_end_a_pipe),
               CASE(leases_count_by_a_clock_that_no_reboot_resets),
               CASE(a_timed_wait_never_ends_early),
               CASE(a_threads_stack_is_only_reserved),
               CASE(files_are_binary_and_can_be_appended_to),
               CASE(a_file_has_an_identity),
               CASE(rename_replaces_a_file_once_a_scanner_has_closed_it),
               CASE(a_folder_opens_and_lists_names_of_any_script),
               CASE(a_long_path_gets_the_prefix),
               CASE(a_colon_in_a_name_is_refused),
               CASE(a_private_file_admits_only_its_user),
               CASE(no_locked_range_holds_data),
               CASE(getenv_sees_what_the_host_sets_later),
               CASE(patterns_match_as_in_a_shell),
               CASE(the_library_stays_loaded_under_its_threads)};
  for (size_t i = 0; i < ARRAYSIZE(cases); i++) {
    if (argc == 1) puts(cases[i].name);
    if (argc == 1 || strcmp(argv[1], cases[i].name) != 0) continue;
    cases[i].run();
    return 0;
  }
  return argc > 1;
}
