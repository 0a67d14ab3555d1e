/* transport/exec: an outbox message goes to the standard input of a program. */
#include "transport/exec/exec.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/child.h"
#include "base/error.h"
#include "deadletter/deadletter.h"
#include "json/json.h"

enum { REASON_BYTES_MAX = 500, MASKED_BYTES_MAX = 8 * TRILHA_CHILD_TAIL_MAX };
enum { EXIT_DATAERR = 65, EXIT_UNAVAILABLE = 69, EXIT_TEMPFAIL = 75 }; /* as in sysexits.h */

/* Appends the end of the program's standard error with the payload's words masked. Appends nothing without memory. */
static void mask_errors(trilha_buffer *out, const trilha_cli_child *child, trilha_text payload) {
  trilha_text tail = trilha_buffer_text(&child->tail);
  if (tail.size >= TRILHA_CHILD_TAIL_MAX) /* it may begin inside a word, whose rest would not be recognised */
    while (tail.size > 0 && strchr(" \n\",", *tail.data) == NULL) tail = (trilha_text){tail.data + 1, tail.size - 1};
  if (tail.size == 0) return;
  /* The words of the values, and those of the JSON text: an escape such as \u00e9 splits a word. */
  TRILHA_BUFFER_SCOPED both;
  trilha_masked_words *words = NULL;
  trilha_buffer_init(&both, 0);
  trilha_buffer_add_char(&both, '[');
  trilha_buffer_add_text(&both, payload);
  trilha_buffer_add_char(&both, ',');
  trilha_json_write_string(&both, payload);
  trilha_buffer_add_char(&both, ']');
  if (both.failed == TRILHA_OK &&
      trilha_masked_words_new(trilha_buffer_text(&both), (trilha_text){0}, &words, NULL) == TRILHA_OK)
    trilha_scrub(out, tail, words, MASKED_BYTES_MAX);
  trilha_masked_words_free(words);
}

static void pass_on(int fd, trilha_text text) {
  while (text.size > 0) {
    ssize_t n = write(fd, text.data, text.size);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return; /* nobody reads the worker's log */
    text = (trilha_text){text.data + n, text.size - (size_t)n};
  }
}

/* The last line that holds anything. */
static trilha_text last_line(trilha_text said) {
  while (said.size > 0 && (said.data[said.size - 1] == '\n' || said.data[said.size - 1] == ' ')) said.size--;
  const char *start = said.size == 0 ? NULL : memrchr(said.data, '\n', said.size);
  trilha_text line = start == NULL ? said : (trilha_text){start + 1, said.size - (size_t)(start + 1 - said.data)};
  if (line.size > REASON_BYTES_MAX) line.size = trilha_utf8_boundary(line.data, REASON_BYTES_MAX);
  return line;
}

static trilha_status judge(const trilha_exec_transport *w, trilha_text errors, trilha_cli_news news, int ended,
                           trilha_error *error) {
  if (news == TRILHA_CHILD_ENDED && ended != -1 && WIFEXITED(ended) && WEXITSTATUS(ended) == 0) return TRILHA_OK;
  if (news == TRILHA_CHILD_LATE)
    return trilha_error_set(error, TRILHA_TIMEOUT, "COMMAND_LATE", "the command timed out");
  TRILHA_BUFFER_SCOPED reason;
  trilha_buffer_init(&reason, 0);
  int code = ended != -1 && WIFEXITED(ended) ? WEXITSTATUS(ended) : -1;
  bool refused = code == EXIT_DATAERR;
  trilha_status failed = code == EXIT_UNAVAILABLE || code == EXIT_TEMPFAIL ? TRILHA_UNAVAILABLE : TRILHA_IO;
  /* The outbox recognises these two beginnings, and shows them to readers who may not see the rest. */
  if (ended != -1 && WIFSIGNALED(ended))
    trilha_buffer_add_format(&reason, "ended by signal %d", WTERMSIG(ended));
  else if (ended != -1)
    trilha_buffer_add_format(&reason, "exit status %d", WEXITSTATUS(ended));
  const trilha_text line = last_line(errors);
  if (reason.size > 0 && line.size > 0) trilha_buffer_add_string(&reason, ": ");
  w->escape(&reason, line);
  return trilha_error_set(error, refused ? TRILHA_INVALID : failed, refused ? "COMMAND_REFUSED" : "COMMAND_FAILED",
                          "%s", trilha_buffer_text(&reason).data);
}

trilha_status trilha_exec_transport_send(void *user, const trilha_envelope *envelope, trilha_error *error) {
  const trilha_exec_transport *w = user;
  char *json = NULL;
  size_t size = 0;
  trilha_cli_child child;
  trilha_status status = trilha_envelope_to_json(envelope, &json, &size, error);
  if (status != TRILHA_OK) return status;
  json[size] = '\n';                 /* in the place of its end */
  trilha_cli_child_init(&child, -1); /* its standard error is passed on when it has ended, masked */
  status = trilha_cli_child_start(&child, w->argv, false, error);
  if (status == TRILHA_OK) {
    trilha_deadline deadline = trilha_deadline_in_ms(envelope->timeout_ms);
    trilha_cli_news news = trilha_cli_child_feed(&child, (trilha_text){json, size + 1}, deadline);
    int ended = trilha_cli_child_end(&child, 0);
    TRILHA_BUFFER_SCOPED errors;
    trilha_buffer_init(&errors, 0);
    mask_errors(&errors, &child, envelope->payload);
    pass_on(w->stderr_fd, trilha_buffer_text(&errors));
    status = judge(w, trilha_buffer_text(&errors), news, ended, error);
  } else {
    status = TRILHA_UNAVAILABLE; /* a program that cannot be started fails for every message */
  }
  trilha_cli_child_done(&child);
  trilha_free(json);
  return status;
}
