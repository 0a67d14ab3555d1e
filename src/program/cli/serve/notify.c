/* cli/serve/notify: a datagram to the service manager. */
#include "cli/serve/notify.h"

#include <stdlib.h>
#include <unistd.h>

#include "cli/core/cli_internal.h"
#include "os/os.h"

void trilha_cli_notify(const char *state) {
  const char *path = getenv("NOTIFY_SOCKET");
  if (path != NULL) trilha_os_send_to_manager(path, state);
}

int trilha_cli_watchdog_ms(void) {
  int64_t us = 0, pid = 0;
  if (!trilha_cli_whole_number(getenv("WATCHDOG_USEC"), &us) || us < 2000 || us > 3600000000) return -1;
  if (trilha_cli_whole_number(getenv("WATCHDOG_PID"), &pid) && pid != getpid()) return -1;
  return (int)(us / 2000); /* twice as often as it must be */
}
