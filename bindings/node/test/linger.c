/* For LD_PRELOAD: holds an exiting process, after Node has freed OpenSSL, until its standard input ends. */
#include <errno.h>
#include <poll.h>
#include <unistd.h>

static __attribute__((destructor)) void linger(void) {
  static const char line[] = "lingering\n";
  struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN}; /* Node has made it non-blocking */
  if (write(STDOUT_FILENO, line, sizeof line - 1) < 0) return;
  while (poll(&input, 1, -1) < 0 && errno == EINTR) continue;
}
