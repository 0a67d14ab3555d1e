/* cli/core/lines: the records of a file of many JSON values, in bounded memory. */
#include "cli/core/lines.h"

#include <errno.h>
#include <unistd.h>

#include "base/error.h"

enum { READ_SIZE = 64 << 10 };

trilha_status trilha_cli_read_records(int fd, trilha_records *records, trilha_error *error) {
  char chunk[READ_SIZE];
  ssize_t n = read(fd, chunk, sizeof chunk);
  if (n < 0 && errno == EINTR) {
    return *trilha_cli_interrupted() ? trilha_error_set(error, TRILHA_CANCELLED, "CANCELLED", "interrupted")
                                     : TRILHA_OK;
  }
  if (n < 0) return trilha_error_set_errno(error, TRILHA_IO, "FILE_READ", errno, "cannot read");
  return trilha_records_feed(records, (trilha_text){chunk, (size_t)n}, error);
}
