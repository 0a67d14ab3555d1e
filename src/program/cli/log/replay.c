/* cli/log/replay: `trilha events replay|tail`: events in their order, streamed. */
#include <errno.h>
#include <stdlib.h>

#include "base/error.h"
#include "cli/consumer/delivery_messages.h"
#include "cli/core/cli_internal.h"
#include "cli/core/messages.h"
#include "cli/log/type_filter.h"
#include "trilha/subject.h"

#define SAY_AFTER_BEYOND_END                                                                                          \
  "warning: --after %lld is beyond the end of the log, which is at %lld; check the number and the store, or whether " \
  "the log was restored",                                                                                             \
      "aviso: --after %lld está além do fim do log, que é %lld; confira o número e o "                            \
      "armazenamento, ou se o log foi restaurado"

typedef struct flow {
  trilha_cli *cli;
  bool live; /* every line is written at once */
  int64_t count;
  int status;
} flow;

static trilha_status on_event(void *user, const trilha_event *event, trilha_error *error) {
  flow *f = user;
  f->status = trilha_cli_put_event_line(f->cli, event);
  f->count++;
  if (f->live) trilha_cli_flush(&f->cli->out);
  if (!f->cli->out.terminal) trilha_cli_progress_show(f->cli, f->count, (trilha_cli_words){SAY_EVENTS});
  if (f->status == TRILHA_EXIT_OK && f->cli->out.os_errno == 0) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_CANCELLED, "CANCELLED", "the output was closed");
}

/* How a stream that ended says so. The reader's going away and a wish to stop are no failures of the store. */
static int settle(trilha_cli *cli, const flow *f, trilha_status status, int64_t cursor, const trilha_error *error) {
  trilha_cli_progress_hide(cli);
  if (f->status != TRILHA_EXIT_OK) return f->status;
  if (cli->out.os_errno != 0) return TRILHA_EXIT_OK; /* told when the program ends */
  if (status != TRILHA_OK && status != TRILHA_CANCELLED) {
    int code = trilha_cli_fail(cli, error);
    if (strcmp(error->code, "CURSOR_AHEAD") == 0 || strcmp(error->code, "LOG_REWOUND") == 0)
      trilha_cli_hint(cli, SAY_TAIL_AGAIN);
    else
      trilha_cli_hint(cli, SAY_CONTINUE_AFTER, (long long)cursor);
    return code;
  }
  if (!*trilha_cli_interrupted() || f->live) return TRILHA_EXIT_OK;
  trilha_cli_say(cli, SAY_STOPPED);
  trilha_cli_hint(cli, SAY_CONTINUE_AFTER, (long long)cursor);
  return TRILHA_EXIT_FAILED;
}

static int stream(trilha_cli *cli, trilha_text colony, trilha *handle, const trilha_stream_options *options) {
  flow f = {.cli = cli, .live = options->follow};
  trilha_error error = {0};
  int64_t cursor = options->after;
  trilha_cli_interrupt_install();
  trilha_cli_progress_begin(cli);
  if (options->follow) cli->progress.wanted = false;
  trilha_stream_options own = *options;
  own.colonia = colony;
  const trilha_status status = trilha_replay_stream(handle, &own, on_event, &f, &cursor, &error);
  return settle(cli, &f, status, cursor, &error);
}

/* The replay of section 4.4: gathered as a whole, at most 100 pages of 1,000. */
static int gathered(trilha_cli *cli, trilha *handle, const trilha_stream_options *options) {
  trilha_replayed *replayed = NULL;
  trilha_error error = {0};
  int status = TRILHA_EXIT_OK;
  if (trilha_replay(handle, options->after, options->types, options->type_count, &replayed, &error) != TRILHA_OK) {
    return trilha_cli_fail(cli, &error);
  }
  for (size_t i = 0; i < replayed->count && status == TRILHA_EXIT_OK; i++) {
    status = trilha_cli_put_event_line(cli, &replayed->events[i]);
  }
  if (replayed->ceiling_reached) {
    trilha_cli_flush(&cli->out);
    trilha_cli_hint(cli, SAY_CONTINUE_AFTER, (long long)replayed->cursor);
  }
  trilha_replayed_free(replayed);
  return status;
}

/* If the store cannot be read, the replay itself reports that. */
static void warn_if_beyond_end(trilha_cli *cli, trilha *handle, int64_t after) {
  int64_t last = 0;
  trilha_error error = {0};
  if (after > 0 && trilha_last_sequence(handle, &last, &error) == TRILHA_OK && after > last)
    trilha_cli_say(cli, SAY_AFTER_BEYOND_END, (long long)after, (long long)last);
}

static int trilha_cli_run_events_replay(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  size_t count = 0;
  if (trilha_cli_has(args, "specified") && trilha_cli_has(args, "colony"))
    return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "specified", "colony");
  if (trilha_cli_has(args, "specified") && trilha_cli_has(args, "until")) {
    return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "specified", "until");
  }
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  trilha_cli_warn_of_unknown_types(cli, handle, args);
  trilha_text *types = trilha_cli_values(args, "type", &count);
  trilha_stream_options options = {.after = trilha_cli_number(args, "after", 0),
                                   .until = trilha_cli_number(args, "until", 0),
                                   .types = types,
                                   .type_count = count,
                                   .stop = trilha_cli_interrupted()};
  warn_if_beyond_end(cli, handle, options.after);
  status = trilha_cli_has(args, "specified") ? gathered(cli, handle, &options)
                                             : stream(cli, trilha_cli_text(args, "colony"), handle, &options);
  free(types);
  trilha_close(handle);
  return status;
}

static int trilha_cli_run_events_tail(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  size_t count = 0;
  trilha_error error = {0};
  bool from_start = trilha_cli_has(args, "from-start");
  if (from_start && trilha_cli_has(args, "after"))
    return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "from-start", "after");
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  int64_t after = trilha_cli_number(args, "after", 0);
  if (!from_start && !trilha_cli_has(args, "after") && trilha_last_sequence(handle, &after, &error) != TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
    trilha_close(handle);
    return status;
  }
  trilha_cli_warn_of_unknown_types(cli, handle, args);
  trilha_text *types = trilha_cli_values(args, "type", &count);
  trilha_stream_options options = {
      .after = after, .types = types, .type_count = count, .follow = true, .stop = trilha_cli_interrupted()};
  if (cli->err.terminal) trilha_cli_hint(cli, SAY_TAILING, (long long)after);
  status = stream(cli, trilha_cli_text(args, "colony"), handle, &options);
  free(types);
  trilha_close(handle);
  return status;
}

/* clang-format off */
#define AS_COLONY {"colony", 'c', TRILHA_CLI_TEXT, false, 0, "COLONY", \
    {"open the sealed fields that this colony has a grant for; audited", "abrir os campos selados que esta colônia pode abrir; auditado"}}

static const trilha_cli_option replay_options[] = {
    AS_COLONY,
    {"after",
     'a',
     TRILHA_CLI_NUMBER,
     false,
     0,
     "N",
     {"start after this sequence number; default 0: the beginning",
      "começar depois deste número de sequência; padrão 0: o início"}},
    {"until",
     0,
     TRILHA_CLI_NUMBER,
     false,
     1,
     "N",
     {"end with this sequence number", "terminar neste número de sequência"}},
    {"type",
     't',
     TRILHA_CLI_TEXT,
     true,
     0,
     "TYPE",
     {"only this type; may be repeated", "só este tipo; pode ser repetida"}},
    {"specified",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"a bounded replay: at most 100 pages of 1,000 events",
      "um replay limitado: no máximo 100 páginas de 1.000 eventos"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_events_replay =
  {.noun = "events",
   .name = "replay",
   .summary = {"replay events in order", "reproduzir os eventos em ordem"},
   .explains = {"Prints the events after a sequence number in order, one per line, as JSON (on a terminal, "
                "only with --json). It streams, so the log may be of any size; --specified sets a bound.",
                "Mostra em ordem os eventos após um número de sequência, um por linha, em JSON (em um "
                "terminal, só com --json). Funciona em streaming, para um log de qualquer tamanho; "
                "--specified impõe um limite."},
   .manual = "An --after beyond the end of the log gives no events and a warning. If --specified does not reach the "
             "end, a warning gives the number to continue from.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON,
   .options = replay_options,
   .examples = {{"trilha events replay > backup.ndjson", {"everything", "tudo"}},
                {"trilha events replay --after 1000 --type demanda.recebida",
                 {"continue after number 1000, one type", "continuar após o número 1000, um tipo"}}},
   .run = trilha_cli_run_events_replay};

static const trilha_cli_option tail_options[] = {
    AS_COLONY,
    {"after",
     'a',
     TRILHA_CLI_NUMBER,
     false,
     0,
     "N",
     {"start after this sequence number; default: the newest now",
      "começar depois deste número de sequência; padrão: o mais novo agora"}},
    {"from-start",
     0,
     TRILHA_CLI_FLAG,
     false,
     0,
     NULL,
     {"start at the beginning of the log", "começar no início do log"}},
    {"type",
     't',
     TRILHA_CLI_TEXT,
     true,
     0,
     "TYPE",
     {"only this type; may be repeated", "só este tipo; pode ser repetida"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_events_tail =
  {.noun = "events",
   .name = "tail",
   .summary = {"follow the log live", "acompanhar o log ao vivo"},
   .explains = {"Prints each new event as soon as any process commits it, one per line, as JSON (on a "
                "terminal, only with --json). Ctrl-C ends it.",
                "Mostra cada evento novo assim que algum processo o grava, um por linha, em JSON (em um "
                "terminal, só com --json). Ctrl-C encerra."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON,
   .options = tail_options,
   .examples = {{"trilha events tail", {"from now on", "daqui em diante"}},
                {"trilha events tail --from-start --type demanda.recebida | ./my-consumer",
                 {"everything so far, then live", "tudo até aqui, depois ao vivo"}}},
   .run = trilha_cli_run_events_tail};
/* clang-format on */
