/* input: what a file's name and permissions mean. */
#include <strings.h>

#include "input/input.h"

bool trilha_input_has_extension(const char *path, const char *extension) {
  const char *dot = strrchr(path, '.');
  return dot != NULL && strcasecmp(dot, extension) == 0;
}

bool trilha_input_is_yaml(const char *path) {
  return trilha_input_has_extension(path, ".yaml") || trilha_input_has_extension(path, ".yml");
}

bool trilha_input_is_private(const struct stat *about) {
  mode_t forbidden = about->st_uid == 0 ? S_IWGRP | S_IXGRP | S_IRWXO : S_IRWXG | S_IRWXO;
  return (about->st_mode & forbidden) == 0;
}
