/* cli/core/pem_files: names the cause when a certificate file was saved in a form that libcurl cannot read. */
#include "cli/core/pem_files.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SAY_PEM_ENCODING                                                                               \
  "%s is not UTF-8 text, so TLS cannot use it; save the file as UTF-8, in PEM format [FILE_ENCODING]", \
      "%s não é texto UTF-8 e o TLS não pode usá-lo; salve o arquivo como UTF-8, no formato PEM [FILE_ENCODING]"
#define SAY_PEM_LINE_ENDS                                                                           \
  "%s ends its lines with CR alone, so TLS cannot use it; save it with LF or CRLF [FILE_ENCODING]", \
      "%s termina as linhas só com CR e o TLS não pode usá-lo; salve-o com LF ou CRLF [FILE_ENCODING]"

enum { HEAD_SIZE = 1024 };

static size_t read_head(const char *path, char head[HEAD_SIZE]) {
  struct stat about;
  if (path == NULL || stat(path, &about) != 0 || !S_ISREG(about.st_mode)) return 0;
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  ssize_t size = read(fd, head, HEAD_SIZE);
  close(fd);
  return size < 0 ? 0 : (size_t)size;
}

bool trilha_cli_check_pem_file(trilha_cli *cli, const char *path) {
  char head[HEAD_SIZE] = {0};
  size_t size = read_head(path, head);
  bool binary = memchr(head, '\0', size) != NULL; /* as UTF-16 and DER are */
  bool only_cr = memmem(head, size, "-----\r", 6) != NULL && memchr(head, '\n', size) == NULL;
  explicit_bzero(head, sizeof head); /* it may be a private key */
  if (binary)
    trilha_cli_say(cli, SAY_PEM_ENCODING, path);
  else if (only_cr)
    trilha_cli_say(cli, SAY_PEM_LINE_ENDS, path);
  return !binary && !only_cr;
}
