/* cli/archive/partition: `trilha log partition` and `trilha log maintain`. */
#include "view/partition.h"

#include "cli/archive/partition.h"
#include "cli/core/record.h"

/* clang-format off */
#define SAY_CONSEQUENCES \
  "Converting the log to monthly partitions cannot be undone, and has two consequences:\n" \
  "  1. Sequence numbers jump by a billion or more at the start of each month. Nothing may\n" \
  "     count events by subtracting them, or keep them in 32 bits.\n" \
  "  2. Your own SQL can no longer skip a repeated id with an upsert: event_id stops being a\n" \
  "     conflict target. A plain INSERT still works, and a repeated id is still SQLSTATE 23505.\n", \
  "Converter o log em partições mensais não pode ser desfeito e tem duas consequências:\n" \
  "  1. Os números de sequência saltam um bilhão ou mais no início de cada mês. Nada pode\n" \
  "     contar eventos subtraindo-os, nem guardá-los em 32 bits.\n" \
  "  2. Seu próprio SQL não pode mais ignorar um id repetido com um upsert: event_id deixa de ser alvo\n" \
  "     de conflito. Um INSERT simples continua funcionando, e um id repetido continua sendo SQLSTATE 23505.\n"
#define SAY_DRY_RUN   "Nothing was changed. Add --yes to convert; publishers and consumers can keep running.\n", \
                      "Nada foi alterado. Acrescente --yes para converter; publicadores e consumidores podem continuar rodando.\n"
#define SAY_STATE     "the log is partitioned: %lld partitions, open for %s\n", "o log está particionado: %lld partições, aberto para %s\n"
#define SAY_PLAIN     "the log has no partitions to maintain\n", "o log não tem partições a manter\n"
#define SAY_COPIED    "ids copied: %lld\n", "ids copiados: %lld\n"
#define SAY_COPIED_OF "ids copied: %lld of about %lld\n", "ids copiados: %lld de cerca de %lld\n"

static const struct { const char *name, *en, *pt; } step_texts[] = {
  {"obstacle", "obstacle: ", "obstáculo: "},
  {"tracking", "new ids now go to core.event_key; copying the existing ones", "novos ids agora vão para core.event_key; copiando os existentes"},
  {"linked", "checking the dead letters", "conferindo as cartas mortas"},
  {"bounded", "checking the range of sequence numbers; this reads the whole log", "conferindo o intervalo de números de sequência; isso lê todo o log"},
  {"swapped", "the old table is now the partition event_log_0", "a tabela antiga agora é a partição event_log_0"},
  {"waiting", "waiting for other transactions", "aguardando outras transações"},
  {"created", "created ", "criada "},
  {"opened", "opened ", "aberta "},
  {"adapted", "adapted upgraded routines to the partitions", "rotinas atualizadas adaptadas às partições"},
  {"closed", "recorded the range of timestamps of ", "registrado o intervalo de timestamps de "},
  {"kept", "warning: ", "aviso: "},
  {"dropped", "dropped the archived partition ", "removida a partição arquivada "}};
/* clang-format on */

enum { REPEAT_MS = 2000 }; /* between two lines about the same repeated step */

typedef struct progress {
  trilha_cli *cli;
  trilha_deadline next_repeat;
} progress;

static void print_step(progress *p, const trilha_partition_step *step) {
  const bool copied = strcmp(step->name, "copied") == 0;
  if (copied || strcmp(step->name, "waiting") == 0) {
    if (!trilha_deadline_passed(p->next_repeat)) return;
    p->next_repeat = trilha_deadline_in_ms(REPEAT_MS);
  }
  if (copied && step->estimated >= step->copied)
    trilha_cli_tell(p->cli, SAY_COPIED_OF, (long long)step->copied, (long long)step->estimated);
  else if (copied)
    trilha_cli_tell(p->cli, SAY_COPIED, (long long)step->copied);
  for (size_t i = 0; i < sizeof step_texts / sizeof *step_texts; i++) {
    if (strcmp(step_texts[i].name, step->name) != 0) continue;
    trilha_cli_tell(p->cli, "%s%.0s", "%.0s%s", step_texts[i].en, step_texts[i].pt);
    if (step->subject.data != NULL) trilha_cli_put_safe(&p->cli->out, step->subject);
    trilha_cli_puts(&p->cli->out, "\n");
  }
}

static trilha_status show_step(void *user, const trilha_partition_step *step) {
  progress *p = user;
  if (p->cli->json)
    TRILHA_CLI_PUT_RECORD(p->cli, trilha_view_partition_step, step);
  else
    print_step(p, step);
  trilha_cli_flush(&p->cli->out);
  return TRILHA_OK;
}

void trilha_cli_show_obstacle(trilha_cli *cli, trilha_text text) {
  (void)show_step(&(progress){.cli = cli}, &(trilha_partition_step){.name = "obstacle", .subject = text});
}

static trilha_status print_state(trilha_cli *cli, trilha *handle, trilha_error *error) {
  trilha_partition_state state = {0};
  const trilha_status status = trilha_log_get_partition_state(handle, &state, error);
  if (status != TRILHA_OK) return status;
  if (cli->json)
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_partition_state, &state);
  else if (state.layout == TRILHA_LOG_PARTITIONED)
    trilha_cli_tell(cli, SAY_STATE, (long long)state.partitions, state.month);
  else
    trilha_cli_tell(cli, SAY_PLAIN);
  return TRILHA_OK;
}

static trilha_status convert(trilha *handle, const trilha_partition_job *job, trilha_error *error) {
  trilha_cli *cli = ((progress *)job->user)->cli;
  trilha_partition_job check = *job;
  trilha_partition_state state = {0};
  check.dry_run = true;
  trilha_status status = trilha_log_partition(handle, &check, error);
  if (status == TRILHA_OK) status = trilha_log_get_partition_state(handle, &state, error);
  if (status != TRILHA_OK) return status;
  if (state.layout != TRILHA_LOG_PARTITIONED && !cli->json) {
    trilha_cli_tell(cli, SAY_CONSEQUENCES);
    if (job->dry_run) {
      trilha_cli_tell(cli, SAY_DRY_RUN);
      return TRILHA_OK;
    }
    trilha_cli_flush(&cli->out);
  }
  if (!job->dry_run) status = trilha_log_partition(handle, job, error);
  return status == TRILHA_OK ? print_state(cli, handle, error) : status;
}

static trilha_status maintain(trilha *handle, const trilha_partition_job *job, trilha_error *error) {
  const trilha_status status = trilha_log_maintain(handle, job, error);
  return status == TRILHA_OK ? print_state(((progress *)job->user)->cli, handle, error) : status;
}

static int run_job(trilha_cli *cli, const trilha_cli_args *args, trilha_partition_job job,
                   trilha_status (*work)(trilha *, const trilha_partition_job *, trilha_error *)) {
  trilha *handle = NULL;
  trilha_error error = {0};
  progress p = {cli, trilha_deadline_in_ms(0)};
  const int64_t wait_s = trilha_cli_number(args, "wait", 0);
  job.wait_ms = (wait_s < INT32_MAX ? wait_s : INT32_MAX) * 1000;
  job.visit = show_step;
  job.user = &p;
  const int code = trilha_cli_open(cli, &handle);
  if (code != TRILHA_EXIT_OK) return code;
  const trilha_status status = work(handle, &job, &error);
  trilha_close(handle);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

static int run_partition(trilha_cli *cli, const trilha_cli_args *args) {
  const trilha_partition_job job = {.dry_run = cli->dry_run || !trilha_cli_has(args, "yes"),
                                    .batch = trilha_cli_number(args, "batch", 0)};
  return run_job(cli, args, job, convert);
}

static int run_maintain(trilha_cli *cli, const trilha_cli_args *args) {
  return run_job(cli, args, (trilha_partition_job){0}, maintain);
}

/* clang-format off */
#define WAIT {"wait", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS", {"how long a step retries its locks (default 60)", "por quanto tempo um passo tenta seus bloqueios (padrão 60)"}}

static const trilha_cli_option partition_options[] = {
    {"yes", 'y', TRILHA_CLI_FLAG, false, 0, NULL, {"convert; without it, only check and explain", "converter; sem isso, só conferir e explicar"}},
    {"batch", 0, TRILHA_CLI_NUMBER, false, 1, "N", {"ids copied in one transaction (default 10000)", "ids copiados por transação (padrão 10000)"}},
    WAIT,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_log_partition =
  {.noun = "log",
   .name = "partition",
   .summary = {"convert a PostgreSQL log to monthly partitions", "converter um log PostgreSQL em partições mensais"},
   .explains = {"The log stays in use, and its table is not rewritten. The command needs the log's owner, and is safe to interrupt and to repeat. "
                "Afterwards sequence numbers jump at each month's start, and event_id stops being a conflict target in your own SQL.",
                "O log continua em uso e sua tabela não é reescrita. O comando exige o dono do log e pode ser interrompido e repetido. "
                "Depois os números de sequência saltam no início de cada mês, e event_id deixa de ser alvo de conflito no seu próprio SQL."},
   .manual = "The conversion cannot be undone.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = partition_options,
   .examples = {{"trilha log partition --store postgresql://app@localhost/app", {"check, and show the consequences", "conferir e mostrar as consequências"}}},
   .run = run_partition};

static const trilha_cli_option maintain_options[] = {WAIT, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_log_maintain =
  {.noun = "log",
   .name = "maintain",
   .summary = {"open this month's partition and drop archived ones", "abrir a partição do mês e remover as arquivadas"},
   .explains = {"trilha serve does this by itself; without it, run this command every hour. If nobody does, events stay in the open partition. "
                "It does nothing on a log without partitions.",
                "trilha serve faz isso sozinho; sem ele, execute este comando a cada hora. Se ninguém o fizer, os eventos ficam na partição aberta. "
                "Não faz nada em um log sem partições."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = maintain_options,
   .examples = {{"trilha log maintain", {"do what is due", "fazer o que estiver pendente"}}},
   .run = run_maintain};
/* clang-format on */
