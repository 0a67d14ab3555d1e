/* cli/serve/error_page: a code's row of docs/reference/error-codes.md, which is built into the program. */
#include "cli/serve/error_page.h"

#include "error_codes_page.h"

enum { LABEL_COLUMNS = 13 };

/* The start of the second cell in the row "| `CODE`, `OTHER` | meaning | what to do |" that names `code`, or NULL. */
static const char *find_row(const char *code) {
  static const char row[] = "\n| `", next_code[] = "`, `", next_cell[] = "` | ";
  size_t size = strlen(code);
  for (const char *at = strstr(trilha_error_page_files[0].data, row); at != NULL; at = strstr(at, row)) {
    bool found = false;
    for (at += strlen(row);; at += strlen(next_code)) {
      size_t listed = strcspn(at, "`");
      found = found || (listed == size && strncmp(at, code, size) == 0);
      at += listed;
      if (strncmp(at, next_code, strlen(next_code)) != 0) break;
    }
    if (found && strncmp(at, next_cell, strlen(next_cell)) == 0) return at + strlen(next_cell);
  }
  return NULL;
}

/* Appends a Markdown link's target as a path in the repository. Returns the position of the closing parenthesis. */
static const char *add_link_target(trilha_buffer *text, const char *target) {
  static const char *const folders[] = {"docs/reference/", "docs/", ""};
  size_t up = 0;
  for (; up < 2 && strncmp(target, "../", 3) == 0; up++) target += 3;
  size_t size = strcspn(target, ")");
  trilha_buffer_add_format(text, " (%s%.*s)", folders[up], (int)size, target);
  return target + size;
}

/* Prints one cell as plain text. Returns the start of the next cell. */
static const char *put_cell(trilha_cli *cli, trilha_cli_words label, const char *at) {
  trilha_buffer text = {0};
  bool in_code = false;
  for (; *at != '\0' && strncmp(at, " |", 2) != 0; at++) {
    if (*at == '`') in_code = !in_code;
    if (!in_code && at[0] == ']' && at[1] == '(') {
      at = add_link_target(&text, at + 2);
      if (*at == '\0') break;
    } else if (!(at[0] == '\\' && at[1] == '|') && (in_code || *at != '[')) {
      trilha_buffer_add_char(&text, *at);
    }
  }
  trilha_cli_putf(&cli->out, "%-*s", LABEL_COLUMNS, trilha_cli_choose(cli, label));
  trilha_cli_wrap(cli, &cli->out, text.data == NULL ? "" : text.data, LABEL_COLUMNS);
  trilha_buffer_done(&text);
  return at + strspn(at, " |");
}

bool trilha_cli_put_error_advice(trilha_cli *cli, const char *code) {
  const char *meaning = find_row(code);
  if (meaning == NULL) return false;
  trilha_cli_puts(&cli->out, "\n");
  const char *advice = put_cell(cli, (trilha_cli_words){"meaning:", "significado:"}, meaning);
  (void)put_cell(cli, (trilha_cli_words){"what to do:", "o que fazer:"}, advice);
  return true;
}
