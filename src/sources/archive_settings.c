/* sources/archive_settings: see archive_settings.h. */
#include "sources/archive_settings.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/error.h"
#include "input/input.h"

enum { SECRET_SIZE = 512 };

const trilha_config_node *trilha_archive_section(const trilha_config *config) {
  return config == NULL ? NULL : trilha_config_section(config, "archive");
}

/* The file's first line; `out` is zeroed. */
static trilha_status read_secret(const char *path, char out[SECRET_SIZE], trilha_error *error) {
  struct stat about = {0};
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  const ssize_t size = fd >= 0 && fstat(fd, &about) == 0 ? read(fd, out, SECRET_SIZE - 1) : -1;
  const int cause = errno;
  if (fd >= 0) close(fd);
  if (size < 0)
    return trilha_error_set_errno(error, TRILHA_IO, "FILE_READ", cause,
                                  "cannot read archive.s3.secret_access_key_file %s", path);
  if (!trilha_input_is_private(&about))
    return trilha_error_set(error, TRILHA_DENIED, "KEY_FILE_OPEN_TO_OTHERS",
                            "%s may be read by others: " TRILHA_INPUT_PRIVATE_FIX, path);
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_buffer_add_text(&text, (trilha_text){out, (size_t)size});
  trilha_status status = trilha_buffer_check(&text, error);
  if (status == TRILHA_OK) status = trilha_input_decode(&text, path, error);
  explicit_bzero(out, SECRET_SIZE);
  if (text.data == NULL) return status;
  if (status == TRILHA_OK) memcpy(out, text.data, text.size < SECRET_SIZE ? text.size : SECRET_SIZE - 1);
  explicit_bzero(text.data, text.size);
  out[strcspn(out, "\r\n")] = '\0';
  return status;
}

trilha_status trilha_archive_apply_settings(trilha *handle, const trilha_config *config, const char *location,
                                            trilha_error *error) {
  const trilha_config_node *archive = trilha_archive_section(config), *s3 = trilha_node_member(archive, "s3");
  const char *secret_file = trilha_node_text(s3, "secret_access_key_file");
  char secret[SECRET_SIZE] = "";
  if (archive == NULL && location == NULL) return TRILHA_OK;
  trilha_status status = secret_file == NULL ? TRILHA_OK : read_secret(secret_file, secret, error);
  const trilha_archive_options options = {
      .size = sizeof options,
      .location = location != NULL ? location : trilha_node_text(archive, "to"),
      .endpoint = trilha_node_text(s3, "endpoint"),
      .region = trilha_node_text(s3, "region"),
      .access_key_id = trilha_node_text(s3, "access_key_id"),
      .secret_access_key = secret_file != NULL ? secret : trilha_node_text(s3, "secret_access_key"),
      .session_token = trilha_node_text(s3, "session_token"),
      .ca_file = trilha_node_text(s3, "ca_file")};
  if (status == TRILHA_OK) status = trilha_archive_configure(handle, &options, error);
  explicit_bzero(secret, sizeof secret);
  return status;
}

trilha_archive_job trilha_archive_configured_job(const trilha_config *config, char before[TRILHA_TIMESTAMP_SIZE]) {
  const trilha_config_node *archive = trilha_archive_section(config);
  trilha_timestamp_format(trilha_clock_wall_us(), before);
  const long month = strtol(before, NULL, 10) * 12 + strtol(before + strlen("YYYY-"), NULL, 10) - 1 -
                     (long)trilha_node_number(archive, "keep_months");
  snprintf(before, TRILHA_TIMESTAMP_SIZE, "%04d-%02d-01T00:00:00Z", (int)(month / 12 % 10000), (int)(month % 12 + 1));
  return (trilha_archive_job){.size = sizeof(trilha_archive_job),
                              .before = before,
                              .part_bytes = trilha_node_number(archive, "file_mib") << 20};
}
