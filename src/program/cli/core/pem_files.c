/* cli/core/pem_files: names the cause when a certificate file was saved in a form that libcurl cannot read. */
#include "cli/core/pem_files.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "input/input.h"

#define SAY_PEM_ENCODING                                                                    \
  "%s is saved as UTF-%u, so TLS cannot use it; save it as UTF-8 or ASCII [FILE_ENCODING]", \
      "%s está salvo como UTF-%u e o TLS não pode usá-lo; salve-o como UTF-8 ou ASCII [FILE_ENCODING]"
#define SAY_PEM_LINE_ENDS                                                                           \
  "%s ends its lines with CR alone, so TLS cannot use it; save it with LF or CRLF [FILE_ENCODING]", \
      "%s termina as linhas só com CR e o TLS não pode usá-lo; salve-o com LF ou CRLF [FILE_ENCODING]"

enum { HEAD_SIZE = 1024, SIGNATURE_SIZE = 4 };

static size_t read_head(const char *path, char head[HEAD_SIZE]) {
  struct stat about;
  if (path == NULL || stat(path, &about) != 0 || !S_ISREG(about.st_mode)) return 0;
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  ssize_t size = read(fd, head, HEAD_SIZE);
  close(fd);
  return size < 0 ? 0 : (size_t)size;
}

static unsigned code_unit_size(const char head[SIGNATURE_SIZE]) {
  trilha_input_decoder decoder = {0};
  TRILHA_BUFFER_SCOPED decoded = {0};
  trilha_status status = trilha_input_decoder_feed(&decoder, (trilha_text){head, SIGNATURE_SIZE}, &decoded, NULL);
  (void)status; /* the encoding is known even if the text is damaged */
  return decoder.unit_size;
}

bool trilha_cli_check_pem_file(trilha_cli *cli, const char *path) {
  char head[HEAD_SIZE] = {0};
  size_t size = read_head(path, head);
  unsigned unit_size = size < SIGNATURE_SIZE ? 1 : code_unit_size(head);
  bool only_cr = memmem(head, size, "-----\r", 6) != NULL && memchr(head, '\n', size) == NULL;
  explicit_bzero(head, sizeof head); /* it may be a private key */
  if (unit_size > 1)
    trilha_cli_say(cli, SAY_PEM_ENCODING, path, unit_size * 8);
  else if (only_cr)
    trilha_cli_say(cli, SAY_PEM_LINE_ENDS, path);
  return unit_size <= 1 && !only_cr;
}
