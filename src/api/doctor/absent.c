/* doctor/absent: the findings about a log or an outbox that is missing or outdated.
 *
 * Creating something in the wrong place makes every later check pass. So a fix installs only what is known to be
 * wanted, and leaves an application's outbox to that application. */
#include "doctor/check.h"

static bool declares_log(const trilha_doctor_options *options) {
  const trilha_doctor_declared *declared = &options->declared;
  if (options->log != NULL || declared->consumer_count > 0 || declared->archives) return true;
  for (size_t i = 0; i < declared->outbox_count; i++)
    if (strcmp(declared->outboxes[i].url, options->store_url) == 0) return false;
  return declared->outbox_count > 0; /* no outbox is in the store, so it was named for the log */
}

/* Keeps the fix unless the host has its own. */
static void advise_migrations(trilha_doctor *d) {
  if (d->options->advice.host != TRILHA_HOST_DOTNET) return;
  trilha_doctor_clear_fix(d);
  trilha_buffer_add_string(&d->fix, "dotnet ef database update");
  trilha_doctor_evidence(d, "If none is pending, first run `dotnet ef migrations add NAME`",
                         "Se não há nenhuma pendente, execute antes `dotnet ef migrations add NAME`");
}

static void report_unnamed(trilha_doctor *d) {
  const char *nearby = d->options->nearby_store;
  trilha_doctor_fix_configured(d, d->options->quick ? "status" : "doctor");
  trilha_doctor_fix_option(d, "store", trilha_text_of(nearby == NULL ? "URL" : nearby));
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      "no database was checked. Name your database with --store or TRILHA_STORE, by its URL or connection string",
      "nenhum banco foi verificado. Indique o seu banco com --store ou TRILHA_STORE, pela URL ou string de conexão");
}

static void report_empty(trilha_doctor *d, const trilha_error *error) {
  if (d->options->may_name_places && strstr(error->text, " does not exist: ") != NULL)
    d->about.cause = trilha_advice_fault_of(trilha_text_of(error->text));
  trilha_buffer_add_format(&d->fix, "trilha errors explain %s", error->code);
  if (d->options->advice.host == TRILHA_HOST_NODE)
    trilha_doctor_evidence(d, "Check --store. Then start the application, or apply your migrations",
                           "Confira --store. Depois inicie a aplicação, ou aplique suas migrações");
  else
    trilha_doctor_evidence(d, "Check --store, then apply your migrations", "Confira --store e aplique suas migrações");
  advise_migrations(d);
  if (d->options->advice.host == TRILHA_HOST_DOTNET)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "this database has no outbox", "este banco não tem outbox");
  else
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "this database has no outbox and no event log",
                         "este banco não tem outbox nem log de eventos");
}

static void report_outbox(trilha_doctor *d, const trilha_error *error) {
  d->about.cause = trilha_advice_fault_of(trilha_text_of(error->text));
  trilha_doctor_fix(d, "outbox install");
  trilha_doctor_evidence(d, "Apply its migrations", "Aplique as migrações dele");
  advise_migrations(d);
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "the outbox is missing or outdated (%s)",
                       "o outbox não existe ou está desatualizado (%s)", error->code);
}

void trilha_doctor_report_absent(trilha_doctor *d, const trilha_error *error) {
  d->about = (trilha_finding_about){.kind = "not_installed", .code = {error->code, strlen(error->code)}};
  if (d->where != NULL) {
    report_outbox(d, error);
  } else if (!trilha_advice_lacks_log(error) || declares_log(d->options)) {
    trilha_doctor_fix(d, "init");
    trilha_doctor_report_error(d, error);
  } else if (d->options->declared.outbox_count == 0) { /* otherwise each source has its own finding */
    d->subject = "installation";
    if (d->options->declared.names_store)
      report_empty(d, error);
    else
      report_unnamed(d);
  }
}
