/* cli/core/help: what there is and how it is used, from the table of verbs. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/core/advice.h"
#include "cli/core/groups.h"
#include "cli/core/manual.h"
#include "cli/core/messages.h"
#include "view/words.h"

enum { NAME_COLUMNS = 26, OVERVIEW_COLUMNS = 16, TEXT_COLUMNS_MAX = 100 };

static void heading(trilha_cli *cli, trilha_cli_output *to, const char *en, const char *pt) {
  trilha_cli_puts(to, "\n");
  trilha_cli_style_set(to, TRILHA_STYLE_BOLD);
  trilha_cli_puts(to, cli->portuguese ? pt : en);
  trilha_cli_puts(to, ":");
  trilha_cli_style_set(to, TRILHA_STYLE_PLAIN);
  trilha_cli_puts(to, "\n");
}

/* Wraps `text` at the terminal's width; every line begins at column `indent`, where the cursor is already for the
 * first. */
void trilha_cli_wrap(const trilha_cli *cli, trilha_cli_output *to, const char *text, size_t indent) {
  size_t room = cli->width < TEXT_COLUMNS_MAX ? cli->width : TEXT_COLUMNS_MAX, at = indent;
  TRILHA_BUFFER_SCOPED completed = {0};
  trilha_advice_add_text(&completed, &(trilha_advice){.program = cli->advice.program}, trilha_text_of(text));
  text = trilha_buffer_text(&completed).data;
  while (*text != '\0') {
    size_t size = trilha_cli_word_size(text), columns = trilha_cli_columns((trilha_text){text, size});
    if (at > indent && at + 1 + columns > room) {
      trilha_cli_putf(to, "\n%*s", (int)indent, "");
      at = indent;
    }
    if (at > indent) trilha_cli_puts(to, " ");
    trilha_cli_put(to, (trilha_text){text, size});
    at += columns + (at > indent ? 1 : 0);
    text += size;
    if (*text == '\n') {
      trilha_cli_putf(to, "\n%*s", (int)indent, "");
      at = indent;
    }
    if (*text != '\0') text++;
  }
  trilha_cli_puts(to, "\n");
}

static void entry(const trilha_cli *cli, trilha_cli_output *to, const char *name, const char *text, size_t indent) {
  size_t columns = trilha_cli_columns(trilha_text_of(name));
  trilha_cli_putf(to, "  %s", name);
  if (columns + 2 < indent) {
    trilha_cli_putf(to, "%*s", (int)(indent - columns - 2), "");
  } else {
    trilha_cli_putf(to, "\n%*s", (int)indent, "");
  }
  trilha_cli_wrap(cli, to, text, indent);
}

static void list_verb(trilha_cli *cli, const trilha_cli_verb *verb, trilha_cli_output *to, size_t indent) {
  char title[TRILHA_CLI_TITLE_SIZE];
  entry(cli, to, trilha_cli_title(verb, title), trilha_cli_choose(cli, verb->summary), indent);
}

static void list_verbs(trilha_cli *cli, const char *first_word, trilha_cli_output *to) {
  for (size_t i = 0; i < trilha_cli_verb_count; i++)
    if (strcmp(trilha_cli_first_word(trilha_cli_verbs[i]), first_word) == 0)
      list_verb(cli, trilha_cli_verbs[i], to, NAME_COLUMNS);
}

static void list_group(trilha_cli *cli, const trilha_cli_group *group) {
  heading(cli, &cli->out, group->name.en, group->name.pt);
  for (const char *const *word = group->words; *word != NULL; word++) list_verbs(cli, *word, &cli->out);
}

static void list_options(const trilha_cli *cli, const trilha_cli_option *o, unsigned shared, trilha_cli_output *to) {
  for (; o != NULL && o->name != NULL; o++) {
    char title[64];
    unsigned bit = trilha_cli_shared_bit(o);
    if (bit != 0 && shared != ~0U && trilha_cli_own_option(cli->verb, o->name) != NULL) continue;
    if (bit != 0 && (shared & bit) == 0) continue;
    snprintf(title, sizeof title, "%c%c%s--%s%s%s", o->letter == 0 ? ' ' : '-', o->letter == 0 ? ' ' : o->letter,
             o->letter == 0 ? "  " : ", ", o->name, o->kind == TRILHA_CLI_FLAG ? "" : " ",
             o->kind == TRILHA_CLI_FLAG ? "" : o->argument);
    entry(cli, to, title, trilha_cli_choose(cli, o->help), NAME_COLUMNS);
  }
}

static void usage_line(trilha_cli *cli, trilha_cli_output *to, const char *rest) {
  const char *usage = trilha_cli_choose(cli, (trilha_cli_words){SAY_USAGE});
  trilha_cli_putf(to, "%s: %s %s\n", usage, cli->advice.program, rest);
}

void trilha_cli_help_overview(trilha_cli *cli, trilha_cli_output *to) {
  usage_line(cli, to, cli->portuguese ? "COMANDO [opções]" : "COMMAND [options]");
  heading(cli, to, "daily commands", "comandos do dia a dia");
  for (const trilha_cli_verb *const *verb = trilha_cli_daily; *verb != NULL; verb++)
    list_verb(cli, *verb, to, OVERVIEW_COLUMNS);
  heading(cli, to, "all commands, by group", "todos os comandos, por grupo");
  for (const trilha_cli_group *group = trilha_cli_groups; group->name.en != NULL; group++) {
    TRILHA_BUFFER_SCOPED words = {0};
    for (size_t i = 0; group->words[i] != NULL; i++)
      trilha_buffer_add_format(&words, "%s%s", i == 0 ? "" : ", ", group->words[i]);
    entry(cli, to, trilha_cli_choose(cli, group->name), trilha_buffer_text(&words).data, OVERVIEW_COLUMNS);
  }
  trilha_cli_puts(to, "\n");
  trilha_cli_wrap(cli, to, trilha_cli_choose(cli, (trilha_cli_words){SAY_MORE_HELP}), 0);
}

static void help_all(trilha_cli *cli) {
  trilha_cli_output *to = &cli->out;
  usage_line(cli, to, cli->portuguese ? "COMANDO [opções]" : "COMMAND [options]");
  trilha_cli_puts(to, "\n");
  trilha_cli_wrap(cli, to, trilha_cli_choose(cli, (trilha_cli_words){SAY_PROGRAM_SUMMARY}), 0);
  for (const trilha_cli_group *group = trilha_cli_groups; group->name.en != NULL; group++) list_group(cli, group);
  heading(cli, to, SAY_OPTIONS);
  list_options(cli, trilha_cli_shared_options, ~0U, to);
  trilha_cli_puts(to, "\n");
  trilha_cli_wrap(cli, to, trilha_cli_choose(cli, (trilha_cli_words){SAY_ENVIRONMENT}), 0);
  trilha_cli_wrap(cli, to, trilha_cli_choose(cli, (trilha_cli_words){SAY_EXITS}), 0);
}

void trilha_cli_help_noun(trilha_cli *cli, const char *noun, trilha_cli_output *to) {
  char rest[64];
  snprintf(rest, sizeof rest, "%s %s", noun, cli->portuguese ? "COMANDO [opções]" : "COMMAND [options]");
  usage_line(cli, to, rest);
  heading(cli, to, SAY_COMMANDS);
  list_verbs(cli, noun, to);
}

/* An example may start the program several times, as in a pipe. */
static void put_example(trilha_cli *cli, const char *command) {
  static const char name[] = "trilha ";
  const char *rest = command;
  for (const char *at = command; (at = strstr(at, name)) != NULL; at += strlen(name)) {
    if (at > command && at[-1] != ' ' && at[-1] != '(') continue;
    trilha_cli_putf(&cli->out, "%.*s%s ", (int)(at - rest), rest, cli->advice.program);
    rest = at + strlen(name);
  }
  trilha_cli_puts(&cli->out, rest);
}

static void list_examples(trilha_cli *cli, const trilha_cli_verb *verb) {
  if (verb->examples[0].command == NULL) return;
  heading(cli, &cli->out, SAY_EXAMPLES);
  for (size_t i = 0; i < TRILHA_CLI_EXAMPLES_MAX && verb->examples[i].command != NULL; i++) {
    trilha_cli_puts(&cli->out, "  ");
    trilha_cli_style_set(&cli->out, TRILHA_STYLE_GOOD);
    put_example(cli, verb->examples[i].command);
    trilha_cli_style_set(&cli->out, TRILHA_STYLE_PLAIN);
    trilha_cli_puts(&cli->out, "\n      ");
    trilha_cli_wrap(cli, &cli->out, trilha_cli_choose(cli, verb->examples[i].says), 6);
  }
}

void trilha_cli_help_verb(trilha_cli *cli, const trilha_cli_verb *verb) {
  cli->verb = verb;
  char title[TRILHA_CLI_TITLE_SIZE], rest[200];
  snprintf(rest, sizeof rest, "%s %s%s%s", trilha_cli_title(verb, title), cli->portuguese ? "[opções]" : "[options]",
           verb->operands[0] == '\0' ? "" : " ", verb->operands);
  usage_line(cli, &cli->out, rest);
  trilha_cli_puts(&cli->out, "\n");
  trilha_cli_wrap(cli, &cli->out, trilha_cli_choose(cli, verb->explains), 0);
  heading(cli, &cli->out, SAY_OPTIONS);
  list_options(cli, verb->options, verb->shared, &cli->out);
  list_options(cli, trilha_cli_shared_options, verb->shared, &cli->out);
  list_examples(cli, verb);
  trilha_cli_puts(&cli->out, "\n");
  trilha_cli_wrap(cli, &cli->out, trilha_cli_choose(cli, (trilha_cli_words){SAY_EXITS}), 0);
}

static const trilha_cli_group *find_group(const char *name) {
  for (const trilha_cli_group *group = trilha_cli_groups; group->name.en != NULL; group++)
    if (trilha_words_equal(trilha_text_of(name), group->name.en) ||
        trilha_words_equal(trilha_text_of(name), group->name.pt))
      return group;
  return NULL;
}

static int trilha_cli_run_help(trilha_cli *cli, const trilha_cli_args *args) {
  const char *first = args->operand_count > 0 ? args->operands[0] : NULL;
  const char *second = args->operand_count > 1 ? args->operands[1] : NULL;
  const bool man = trilha_cli_has(args, "man");
  if (first == NULL) {
    if (man)
      trilha_cli_manual_overview(&cli->out);
    else if (trilha_cli_has(args, "all"))
      help_all(cli);
    else
      trilha_cli_help_overview(cli, &cli->out);
    return TRILHA_EXIT_OK;
  }
  const trilha_cli_verb *verb =
      second == NULL ? trilha_cli_verb_find(NULL, first) : trilha_cli_verb_find(first, second);
  const bool is_noun = second == NULL && trilha_cli_noun_exists(first);
  const trilha_cli_group *group = second == NULL && !man ? find_group(first) : NULL;
  if (man && (verb != NULL || is_noun)) {
    trilha_cli_manual_page(&cli->out, first);
  } else if (verb != NULL) {
    trilha_cli_help_verb(cli, verb);
  } else if (is_noun) {
    trilha_cli_help_noun(cli, first, &cli->out);
  } else if (group != NULL) {
    usage_line(cli, &cli->out, cli->portuguese ? "COMANDO [opções]" : "COMMAND [options]");
    list_group(cli, group);
  } else {
    return trilha_cli_usage(cli, SAY_UNKNOWN_WORD, second == NULL ? first : second);
  }
  return TRILHA_EXIT_OK;
}

/* clang-format off */
static const trilha_cli_option help_options[] = {
    {"all", 'a', TRILHA_CLI_FLAG, false, 0, NULL, {"list every command and the shared options", "listar todos os comandos e as opções comuns"}},
    {"man", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"print the manual page's source, in English", "mostrar o código da página de manual, em inglês"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_help =
  {.name = "help",
   .summary = {"explain a command", "explicar um comando"},
   .explains = {"Explains the program, a group of commands or one command.",
                "Explica o programa, um grupo de comandos ou um comando."},
   .operands = "[COMMAND…]",
   .operands_max = 2,
   .options = help_options,
   .examples = {{"trilha help outbox lanes", {"one command, with its examples", "um comando, com seus exemplos"}},
                {"trilha help delivery", {"the commands of a group", "os comandos de um grupo"}},
                {"trilha help --all", {"every command", "todos os comandos"}},
                {"trilha help --man outbox | man -l -", {"a manual page that is not installed", "uma página de manual que não está instalada"}}},
   .run = trilha_cli_run_help};
/* clang-format on */
