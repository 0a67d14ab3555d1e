/* os/unix: what Linux and macOS do alike, and Windows does not. */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/os.h"

enum { ACCOUNT_BYTES = 4096 };

const trilha_os_features trilha_os_has = {.services = true,
                                          .threads_at_exit = true,
                                          .replacing_of_open_files = true,
                                          .polling_of_files = true,
                                          .certificate_bundle = true,
                                          .sqlite_on_network = true,
                                          .sqlite_hard_links = true};

/* --- sockets --- */

int trilha_os_socket_duplicate(int socket) {
  return fcntl(socket, F_DUPFD_CLOEXEC, 0);
}

void trilha_os_socket_abort(int socket) {
  shutdown(socket, SHUT_RDWR);
}

void trilha_os_socket_close(int socket) {
  if (socket >= 0) close(socket);
}

bool trilha_os_socket_pair(int ends[2]) {
  if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) return false;
  for (int i = 0; i < 2; i++) {
    fcntl(ends[i], F_SETFD, FD_CLOEXEC);
    fcntl(ends[i], F_SETFL, O_NONBLOCK);
  }
  return true;
}

void trilha_os_send_to_manager(const char *address, const char *text) {
  struct sockaddr_un to = {.sun_family = AF_UNIX};
  const size_t size = strlen(address);
  if (size >= sizeof to.sun_path || (address[0] != '/' && address[0] != '@')) return;
  memcpy(to.sun_path, address, size + 1);
  if (address[0] == '@') to.sun_path[0] = '\0'; /* an abstract name */
  const int fd = trilha_os_socket(AF_UNIX, SOCK_DGRAM, 0);
  if (fd < 0) return;
  (void)!sendto(fd, text, strlen(text), MSG_NOSIGNAL, (struct sockaddr *)&to,
                (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size));
  close(fd);
}

/* --- paths and users --- */

const char trilha_os_separators[] = "/";

bool trilha_os_settings_folder(const char *program, char *out, size_t size) {
  const char *home = getenv("HOME");
  struct passwd account, *found = NULL;
  char texts[ACCOUNT_BYTES];
  if (home == NULL || *home == '\0') {
    if (getpwuid_r(geteuid(), &account, texts, sizeof texts, &found) != 0 || found == NULL) return false;
    home = found->pw_dir;
  }
  return (size_t)snprintf(out, size, "%s/.%s", home, program) < size;
}

void trilha_os_user_name(char *out, size_t size) {
  const struct passwd *who = getpwuid(getuid());
  if (who != NULL)
    snprintf(out, size, "%s", who->pw_name);
  else
    snprintf(out, size, "uid %lu", (unsigned long)getuid());
}

bool trilha_os_is_private(int fd) {
  struct stat about;
  return fstat(fd, &about) == 0 && (about.st_mode & (S_IRWXG | S_IRWXO)) == 0;
}

/* --- the program --- */

/* A stream that the caller closed must not become a file of the store. What takes its place refuses what the stream is
 * for, so that lost output is still an error. */
bool trilha_os_start_program(int *argc, char ***argv) {  // NOLINT(readability-non-const-parameter): Windows writes
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
    if (fcntl(fd, F_GETFD) >= 0 || errno != EBADF) continue;
    if (open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) != fd) return false; /* the lowest free number */
  }
  return true;
}

const char *trilha_os_default_locale(void) {
  return "C";
}

unsigned trilha_os_terminal_columns(void) {
  struct winsize size = {0};
  return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

bool trilha_os_clone_start(trilha_os_clone *clone, trilha_os_clone_main run, const char *task, int out,
                           unsigned group_limit_s) {
  const pid_t child = fork();
  if (child < 0) return false;
  if (group_limit_s > 0) setpgid(child, child); /* in both processes, so that neither has to wait for the other */
  if (child == 0) {
    alarm(group_limit_s);
    run(task, out);
    _exit(0);
  }
  *clone = (trilha_os_clone){child, group_limit_s > 0 ? child : 0};
  return true;
}

void trilha_os_clone_resume(trilha_os_clone_main run) {}

void trilha_os_clone_kill(const trilha_os_clone *clone) {
  kill((pid_t)(clone->group != 0 ? -clone->group : clone->process), SIGKILL);
}

void trilha_os_clone_wait(const trilha_os_clone *clone) {
  while (waitpid((pid_t)clone->process, NULL, 0) < 0 && errno == EINTR) continue;
}
