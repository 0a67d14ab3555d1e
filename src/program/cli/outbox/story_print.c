/* cli/outbox/story_print: a story for people: the tree, then each stuck step with its commands, then the gaps. */
#include "base/short_id.h"
#include "cli/outbox/story.h"
#include "view/words.h"

enum { INDENT_MAX = 8 };

static trilha_text label_of(const trilha_cli *cli, trilha_text status) {
  const char *label = trilha_word_label(status, cli->portuguese);
  return label == NULL ? status : trilha_text_of(label);
}

static void add_aggregate(trilha_buffer *out, const trilha_story_step *step) {
  if (step->aggregate_key.data == NULL || step->aggregate_type.data == NULL) return;
  trilha_buffer_add_format(out, "%s/%s", step->aggregate_type.data, step->aggregate_key.data);
  if (step->tenant_id.data != NULL && !trilha_text_is(step->tenant_id, "default"))
    trilha_buffer_add_format(out, " (%s)", step->tenant_id.data);
}

/* Whether something else than its own failure keeps the head from being sent. */
static bool is_held(const trilha_story_delivery *one) {
  return one->wait_reason != TRILHA_WAIT_NONE && one->wait_reason != TRILHA_WAIT_NO_WORKER &&
         one->wait_reason != TRILHA_WAIT_DEAD && one->wait_reason < TRILHA_WAIT_TOPIC_FAILING;
}

static trilha_text state_of(const trilha_cli *cli, const trilha_story_step *step, const trilha_story_delivery *one) {
  if (one == NULL)
    return trilha_text_of(trilha_cli_choose(cli, step->kind == TRILHA_STORY_EVENT
                                                     ? (trilha_cli_words){"In the log", "No log"}
                                                     : (trilha_cli_words){"No route", "Sem rota"}));
  if (one->dead_letter > 0) return TRILHA_TEXT("Dead letter");
  if (one->wait_reason == TRILHA_WAIT_NO_WORKER && !one->is_stuck) return label_of(cli, TRILHA_TEXT("no_worker"));
  if (is_held(one)) return label_of(cli, TRILHA_TEXT("held"));
  return label_of(cli, one->is_stuck && one->head_id.data != NULL ? TRILHA_TEXT("waiting") : one->status);
}

static void add_rows(const trilha_cli *cli, trilha_cli_table *table, const trilha_story_step *step) {
  TRILHA_BUFFER_SCOPED type = {0}, aggregate = {0};
  char id[TRILHA_SHORT_ID_SIZE];
  for (int64_t i = 1; i < step->depth && i < INDENT_MAX; i++) trilha_buffer_add_string(&type, "  ");
  trilha_buffer_add_format(&type, "%s%s", step->depth > 0 ? "└ " : "", step->type.data);
  add_aggregate(&aggregate, step);
  const trilha_text cells[] = {trilha_buffer_text(&type), trilha_buffer_text(&aggregate),
                               trilha_short_id(step->id, id)};
  const trilha_story_delivery *one = step->deliveries;
  do {
    for (size_t i = 0; i < sizeof cells / sizeof cells[0]; i++)
      trilha_cli_table_add(table, one == step->deliveries ? cells[i] : TRILHA_TEXT(""));
    trilha_cli_table_add(table, one == NULL ? (trilha_text){0} : one->destination);
    trilha_cli_table_add(table, state_of(cli, step, one));
  } while (one != NULL && (one = one->next) != NULL);
}

static void print_tree(trilha_cli *cli, const trilha_story *story) {
  static const char *const headings[] = {"TYPE", "AGGREGATE", "ID", "DESTINATION", "STATE"};
  trilha_cli_table table;
  trilha_cli_table_init(&table, headings, sizeof headings / sizeof headings[0]);
  table.spare[2] = table.firm[2] = table.firm[4] = true;
  for (const trilha_story_step *step = story->steps; step != NULL; step = step->next) add_rows(cli, &table, step);
  trilha_cli_table_print(cli, &table);
  trilha_cli_table_done(&table);
  if (story->stuck > 0)
    trilha_cli_tell(cli, "\n%lld of %lld stuck\n", "\n%lld de %lld com bloqueio\n", (long long)story->stuck,
                    (long long)story->count);
  else if (story->waiting > 0)
    trilha_cli_tell(cli, "\n%lld of %lld waiting\n", "\n%lld de %lld à espera\n", (long long)story->waiting,
                    (long long)story->count);
  else if (story->gaps == NULL)
    trilha_cli_tell(cli, "\nNothing is stuck\n", "\nNada está travado\n");
}

/* --- stuck steps -------------------------------------------------------------------------------------------------- */

static void put_part(trilha_cli *cli, trilha_cli_words before, trilha_text text) {
  if (text.size == 0) return;
  trilha_cli_puts(&cli->out, trilha_cli_choose(cli, before));
  trilha_cli_put_safe(&cli->out, text);
}

static void put_command(trilha_cli *cli, const trilha_advice *advice, const char *format, ...) TRILHA_PRINTF(3, 4);
static void put_command(trilha_cli *cli, const trilha_advice *advice, const char *format, ...) {
  TRILHA_BUFFER_SCOPED command = {0}, completed = {0};
  va_list values;
  va_start(values, format);
  trilha_buffer_add_arguments(&command, format, values);
  va_end(values);
  trilha_advice_add_line(&completed, advice, trilha_buffer_text(&command));
  trilha_cli_puts(&cli->out, "  $ ");
  trilha_cli_put_safe(&cli->out, trilha_buffer_text(&completed));
  trilha_cli_puts(&cli->out, "\n");
}

/* Ids and destinations' names need no quotes. */
static void put_commands(const trilha_cli_targets *t, const trilha_story_step *step, const trilha_story_delivery *one) {
  trilha_advice advice = t->cli->advice;
  advice.source = advice.schema = NULL;
  for (size_t i = 0; i < t->outbox_count; i++) {
    if (!trilha_text_is(step->source, t->outboxes[i].name)) continue;
    advice.schema = t->outboxes[i].schema;
    advice.source = t->outboxes[i].is_declared ? t->outboxes[i].name : NULL;
  }
  const char *id = one->head_id.data != NULL ? one->head_id.data : step->id.data;
  if (one->dead_letter > 0) {
    put_command(t->cli, &advice, "trilha dlq show %lld", (long long)one->dead_letter);
    if (one->can_retry) put_command(t->cli, &advice, "trilha retry %lld --reason fixed", (long long)one->dead_letter);
    return;
  }
  if (one->error_code.data != NULL)
    put_command(t->cli, &advice, "trilha outbox show %s --errors --reason diagnosis", id);
  if (is_held(one))
    put_command(t->cli, &advice, "trilha status");
  else if (one->can_retry)
    put_command(t->cli, &advice, "trilha retry %s --destination %s --reason fixed", id, one->destination.data);
}

static void print_stuck(const trilha_cli_targets *t, const trilha_story_step *step, const trilha_story_delivery *one) {
  trilha_cli *cli = t->cli;
  TRILHA_BUFFER_SCOPED aggregate = {0};
  add_aggregate(&aggregate, step);
  put_part(cli, (trilha_cli_words){"\n", "\n"}, step->type);
  put_part(cli, (trilha_cli_words){" for ", " de "}, trilha_buffer_text(&aggregate));
  put_part(cli, (trilha_cli_words){" to ", " para "}, one->destination);
  put_part(cli, (trilha_cli_words){" waits behind ", " espera atrás de "}, one->head_type);
  if (one->head_type.data != NULL) trilha_cli_tell(cli, ", which", ", que");
  if (is_held(one))
    put_part(
        cli, (trilha_cli_words){" is held by ", " está retida por "},
        one->wait_reason == TRILHA_WAIT_HELD ? one->held : trilha_text_of(trilha_wait_reason_name(one->wait_reason)));
  else if (one->attempts > 1)
    trilha_cli_tell(cli, " failed %lld times", " falhou %lld vezes", (long long)one->attempts);
  else
    trilha_cli_tell(cli, " failed", " falhou");
  put_part(cli, (trilha_cli_words){": ", ": "}, one->error_class.size > 0 ? one->error_class : one->error_code);
  put_part(cli, (trilha_cli_words){" in ", " em "}, one->error_location);
  if (one->wait_reason == TRILHA_WAIT_NO_WORKER)
    trilha_cli_tell(cli, ". No worker delivers to that destination now",
                    ". Nenhum worker entrega para esse destino agora");
  trilha_cli_puts(&cli->out, ".\n");
  put_commands(t, step, one);
}

/* One explanation serves all the messages that wait behind the same head. */
static bool is_explained_elsewhere(const trilha_story *story, const trilha_story_delivery *one) {
  bool is_earlier = true;
  for (const trilha_story_step *step = story->steps; one->head_id.data != NULL && step != NULL; step = step->next)
    for (const trilha_story_delivery *other = step->deliveries; other != NULL; other = other->next) {
      is_earlier &= other != one;
      if (other->is_stuck && trilha_text_equal(other->destination, one->destination) &&
          (trilha_text_equal(step->id, one->head_id) ||
           (is_earlier && trilha_text_equal(other->head_id, one->head_id))))
        return true;
    }
  return false;
}

/* --- gaps --------------------------------------------------------------------------------------------------------- */

static const trilha_cli_words GAPS[TRILHA_GAP_KINDS] = {
    [TRILHA_GAP_UNSEARCHED] = {"Could not be searched", "Não foi possível buscar"},
    [TRILHA_GAP_SCAN_LIMIT] = {"Delivered and delayed messages may be missing; a larger --scan reads more",
                               "Podem faltar mensagens entregues e adiadas; um --scan maior lê mais"},
    [TRILHA_GAP_TOO_MANY] = {"There are more steps than are shown; failed ones were chosen first",
                             "Há mais passos do que os mostrados; os que falharam têm preferência"},
    [TRILHA_GAP_START_LIMIT] =
        {"Not all that has this key was followed; start from a message's or an event's id",
         "Nem tudo o que tem esta chave foi seguido; comece pelo id de uma mensagem ou de um evento"},
    [TRILHA_GAP_START_PURGED] =
        {"Messages of this aggregate were purged, and what they caused may still be stuck",
         "Mensagens deste agregado foram expurgadas, e o que elas causaram pode seguir travado"},
    [TRILHA_GAP_PURGED] = {"Delivered messages of that time were purged",
                           "Mensagens entregues dessa época foram expurgadas"},
    [TRILHA_GAP_CAUSE] = {"The cause of a step was not found", "A causa de um passo não foi encontrada"}};

static void print_gaps(trilha_cli *cli, const trilha_story_gap *gap) {
  trilha_cli_tell(cli, "\nThis story may be incomplete.", "\nEsta história pode estar incompleta.");
  for (const trilha_story_gap *previous = NULL; gap != NULL; previous = gap, gap = gap->next) {
    const bool is_first = previous == NULL || previous->kind != gap->kind;
    if (is_first) trilha_cli_putf(&cli->out, "\n  %s", trilha_cli_choose(cli, GAPS[gap->kind]));
    if (gap->kind == TRILHA_GAP_CAUSE) continue;
    trilha_cli_puts(&cli->out, is_first ? ": " : ", ");
    trilha_cli_put_safe(&cli->out, gap->source.data != NULL ? gap->source : TRILHA_TEXT("log"));
    if (gap->code.data != NULL) trilha_cli_putf(&cli->out, " (%s)", gap->code.data);
  }
  trilha_cli_puts(&cli->out, "\n");
}

void trilha_cli_print_story(const trilha_cli_targets *stores, const trilha_story *story) {
  if (story->count > 0) print_tree(stores->cli, story);
  for (const trilha_story_step *step = story->steps; step != NULL; step = step->next)
    for (const trilha_story_delivery *one = step->deliveries; one != NULL; one = one->next)
      if (one->is_stuck && !is_explained_elsewhere(story, one)) print_stuck(stores, step, one);
  if (story->gaps != NULL) print_gaps(stores->cli, story->gaps);
}
