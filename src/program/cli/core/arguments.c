/* cli/core/arguments: the words that the program was started with, which the process list shows to everybody. */
#include <stdlib.h>
#include <string.h>

#include "base/store_url.h"
#include "cli/core/cli_internal.h"

static void blank(char *from, const char *to) {
  while (from < to) *from++ = '*';
}

/* From the first colon of the user's part up to the last '@', so that an unescaped one in the password hides too much
 * rather than too little; and all parameters, of which `password` may be one. */
static void blank_secrets(char *url) {
  char *at = strrchr(url, '@'), *colon = strchr(url, ':'), *parameters = strchr(url, '?');
  if (at != NULL && colon != NULL && colon < at) blank(colon + 1, at);
  if (parameters != NULL) blank(parameters + 1, parameters + strlen(parameters));
}

/* Where the condition of --where begins in this word, or NULL. Its value may be personal data. */
static char *condition_in(char *word, const char *previous) {
  if (strcmp(previous, "--where") == 0 || strcmp(previous, "-w") == 0) return word;
  if (strncmp(word, "-w", 2) == 0 && word[2] != '\0') return word + 2;
  return strncmp(word, "--where=", strlen("--where=")) == 0 ? word + strlen("--where=") : NULL;
}

void trilha_cli_hide_secrets(int argc, char **argv) {
  for (int i = 1; i < argc; i++) {
    char *url = strstr(argv[i], "://"), *condition = condition_in(argv[i], argv[i - 1]);
    size_t size = strlen(argv[i]), password = trilha_store_url_password_at(trilha_text_of(argv[i]));
    if (url == NULL && condition == NULL && password == size) continue;
    char *copy = strdup(argv[i]);
    if (copy == NULL) continue; /* nothing works any more without memory; the run ends with that error */
    if (url != NULL) blank_secrets(url + 3);
    if (condition != NULL) blank(condition, argv[i] + size);
    blank(argv[i] + password, argv[i] + size); /* to the end: where an unquoted password stops is not known */
    argv[i] = copy;
  }
}
