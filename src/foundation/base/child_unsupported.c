/* base/child: replaces child.c on Windows. The start is refused, so the other functions never have a process. */
#include "base/child.h"
#include "base/error.h"

void trilha_cli_child_init(trilha_cli_child *child, int err_to) {
  *child = (trilha_cli_child){.pid_fd = -1, .in = -1, .out = -1, .err = -1, .err_to = err_to};
}

trilha_status trilha_cli_child_start(trilha_cli_child *child, char *const *argv, bool answers, trilha_error *error) {
  return trilha_error_platform(error, "running other programs");
}

trilha_cli_news trilha_cli_child_ask(trilha_cli_child *child, trilha_text text, trilha_deadline deadline,
                                     size_t *ret_written) {
  *ret_written = 0;
  return TRILHA_CHILD_ENDED;
}

trilha_cli_news trilha_cli_child_feed(trilha_cli_child *child, trilha_text text, trilha_deadline deadline) {
  return TRILHA_CHILD_ENDED;
}

size_t trilha_cli_child_unread(const trilha_cli_child *child) {
  return 0;
}

bool trilha_cli_child_is_quiet(trilha_cli_child *child) {
  return false;
}

trilha_text trilha_cli_child_line(trilha_cli_child *child) {
  return (trilha_text){0};
}

int trilha_cli_child_end(trilha_cli_child *child, int64_t patience_ms) {
  return -1;
}

void trilha_cli_child_pass_on_tail(const trilha_cli_child *child) {}

void trilha_cli_child_line_done(trilha_cli_child *child) {}

void trilha_cli_child_done(trilha_cli_child *child) {}
