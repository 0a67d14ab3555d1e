/* transport/exec: an outbox message goes to the standard input of a program. */
#include "transport/exec/exec.h"

#include <string.h>
#include <sys/wait.h>

#include "base/error.h"
#include "transport/exec/child.h"

enum { REFUSED_STATUS = 65 /* EX_DATAERR */, REASON_BYTES_MAX = 500 };

/* The last line that holds anything. */
static trilha_text last_line(trilha_text said) {
  while (said.size > 0 && (said.data[said.size - 1] == '\n' || said.data[said.size - 1] == ' ')) said.size--;
  const char *start = said.size == 0 ? NULL : memrchr(said.data, '\n', said.size);
  trilha_text line = start == NULL ? said : (trilha_text){start + 1, said.size - (size_t)(start + 1 - said.data)};
  if (line.size > REASON_BYTES_MAX) line.size = REASON_BYTES_MAX;
  return line;
}

static trilha_status judge(const trilha_exec_transport *w, trilha_cli_child *child, trilha_cli_news news, int ended,
                           trilha_error *error) {
  if (news == TRILHA_CHILD_ENDED && ended != -1 && WIFEXITED(ended) && WEXITSTATUS(ended) == 0) return TRILHA_OK;
  if (news == TRILHA_CHILD_LATE)
    return trilha_error_set(error, TRILHA_TIMEOUT, "COMMAND_LATE", "the command did not end in time");
  TRILHA_BUFFER_SCOPED reason;
  trilha_buffer_init(&reason, 0);
  w->escape(&reason, last_line(trilha_buffer_text(&child->tail)));
  bool refused = ended != -1 && WIFEXITED(ended) && WEXITSTATUS(ended) == REFUSED_STATUS;
  if (reason.size == 0 && ended != -1 && WIFSIGNALED(ended))
    trilha_buffer_add_format(&reason, "ended by signal %d", WTERMSIG(ended));
  else if (reason.size == 0 && ended != -1)
    trilha_buffer_add_format(&reason, "exit status %d", WEXITSTATUS(ended));
  return trilha_error_set(error, refused ? TRILHA_INVALID : TRILHA_UNAVAILABLE,
                          refused ? "COMMAND_REFUSED" : "COMMAND_FAILED", "%s", trilha_buffer_text(&reason).data);
}

trilha_status trilha_exec_transport_send(void *user, const trilha_envelope *envelope, trilha_error *error) {
  const trilha_exec_transport *w = user;
  char *json = NULL;
  size_t size = 0;
  trilha_cli_child child;
  trilha_status status = trilha_envelope_to_json(envelope, &json, &size, error);
  if (status != TRILHA_OK) return status;
  json[size] = '\n'; /* in the place of its end */
  trilha_cli_child_init(&child, w->stderr_fd);
  status = trilha_cli_child_start(&child, w->argv, false, error);
  if (status == TRILHA_OK) {
    trilha_deadline deadline = trilha_deadline_in_ms(envelope->timeout_ms);
    trilha_cli_news news = trilha_cli_child_feed(&child, (trilha_text){json, size + 1}, deadline);
    status = judge(w, &child, news, trilha_cli_child_end(&child, 0), error);
  }
  trilha_cli_child_done(&child);
  trilha_free(json);
  return status;
}
