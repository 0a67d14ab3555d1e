/* input/read: a whole file, or standard input, up to a limit. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/error.h"
#include "input/input.h"

/* Stops reading once `text` is over the limit. Without a decoder the bytes stay as they are. */
static trilha_status read_all(int fd, const char *path, size_t max, trilha_input_decoder *decoder,
                              const volatile bool *interrupted, trilha_buffer *text, trilha_error *error) {
  char chunk[1 << 14];
  trilha_status status = TRILHA_OK;
  for (ssize_t n = 1; n != 0 && status == TRILHA_OK && text->size <= max;) {
    n = read(fd, chunk, sizeof chunk);
    if (n < 0 && errno == EINTR) {
      if (interrupted != NULL && *interrupted)
        status = trilha_error_set(error, TRILHA_CANCELLED, "CANCELLED", "interrupted");
    } else if (n < 0) {
      status = trilha_error_set_errno(error, TRILHA_IO, "FILE_READ", errno, "cannot read %s", path);
    } else if (decoder != NULL) {
      status = trilha_input_decoder_feed(decoder, (trilha_text){chunk, (size_t)n}, text, error);
      if (status == TRILHA_INVALID) trilha_error_while(error, "reading %s", path);
    } else {
      trilha_buffer_append(text, chunk, (size_t)n);
      status = trilha_buffer_check(text, error);
    }
  }
  explicit_bzero(chunk, sizeof chunk); /* the file may be a keyring */
  if (status != TRILHA_OK || text->size <= max) return status;
  return trilha_error_set(error, TRILHA_LIMIT, "FILE_TOO_LARGE", "%s is larger than %zu bytes", path, max);
}

trilha_status trilha_input_read(const char *path, size_t max, trilha_input_decoder *decoder,
                                const volatile bool *interrupted, trilha_buffer *ret_text, trilha_error *error) {
  trilha_buffer_init(ret_text, 0);
  bool standard = strcmp(path, "-") == 0;
  int fd = standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return trilha_error_set_errno(error, TRILHA_IO, "FILE_OPEN", errno, "cannot open %s", path);
  trilha_status status = read_all(fd, standard ? "standard input" : path, max, decoder, interrupted, ret_text, error);
  if (!standard) close(fd);
  return status;
}

trilha_status trilha_input_check_ahead(int fd, const char *name, trilha_error *error) {
  struct stat about;
  const off_t start = fstat(fd, &about) == 0 && S_ISREG(about.st_mode) ? lseek(fd, 0, SEEK_CUR) : -1;
  if (start < 0) return TRILHA_OK;
  char chunk[1 << 14];
  trilha_input_decoder decoder = {0};
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_status status = TRILHA_OK;
  for (ssize_t n = 1; n != 0 && status == TRILHA_OK; trilha_buffer_clear(&text)) {
    n = read(fd, chunk, sizeof chunk);
    if (n >= 0)
      status = trilha_input_decoder_feed(&decoder, (trilha_text){chunk, (size_t)n}, &text, error);
    else if (errno != EINTR)
      status = trilha_error_set_errno(error, TRILHA_IO, "FILE_READ", errno, "cannot read %s", name);
  }
  if (status == TRILHA_INVALID) trilha_error_while(error, "reading %s", name);
  if (status == TRILHA_OK && lseek(fd, start, SEEK_SET) != start)
    status = trilha_error_set_errno(error, TRILHA_IO, "FILE_READ", errno, "cannot read %s", name);
  return status;
}
