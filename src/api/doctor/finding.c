/* doctor/finding: builds findings and the commands that fix them. */
#include <stdarg.h>

#include "base/error.h"
#include "doctor/check.h"
#include "os/os.h"
#include "os/shell.h"

void trilha_doctor_clear_fix(trilha_doctor *d) {
  trilha_buffer_clear(&d->fix);
  d->fix_needs_linux = false;
}

static void forget_details(trilha_doctor *d) {
  trilha_doctor_clear_fix(d);
  trilha_buffer_done(&d->evidence);
  trilha_buffer_done(&d->evidence_pt);
  d->evidence = d->evidence_pt = (trilha_buffer){0};
  for (size_t i = 0; i < TRILHA_EXTRAS; i++) {
    trilha_buffer_done(&d->extras[i]);
    trilha_buffer_done(&d->extras_pt[i]);
    d->extras[i] = d->extras_pt[i] = (trilha_buffer){0};
  }
  d->about = (trilha_finding_about){0};
}

void trilha_doctor_omit(trilha_doctor *d) {
  forget_details(d);
  d->reported++;
}

bool trilha_doctor_is_first(trilha_buffer *urls, const char *url) {
  for (size_t at = 0; at < urls->size; at += strlen(urls->data + at) + 1)
    if (strcmp(urls->data + at, url) == 0) return false;
  trilha_buffer_append(urls, url, strlen(url) + 1);
  return true;
}

/* Prints the first `size` bytes of a format, with its singular or plural forms. */
static void add_inflected(trilha_buffer *out, const char *format, size_t size, bool plural, va_list arguments) {
  TRILHA_BUFFER_SCOPED chosen = {0};
  enum { BOTH, SINGULAR, PLURAL } form = BOTH;
  for (const char *at = format; at < format + size; at++) {
    if (*at == "{|}"[form])
      form = (form + 1) % (PLURAL + 1);
    else if (form == BOTH || (form == PLURAL) == plural)
      trilha_buffer_add_char(&chosen, *at);
  }
  va_list copy;
  va_copy(copy, arguments);
  if (chosen.failed == TRILHA_OK) trilha_buffer_add_arguments(out, trilha_buffer_text(&chosen).data, copy);
  va_end(copy);
}

/* The headline ends where its format does, so no full stop in a user's text can end it. */
static void compose(trilha_buffer *headline, trilha_buffer *text, const trilha_buffer *evidence, const char *format,
                    bool plural, va_list arguments) {
  TRILHA_BUFFER_SCOPED whole = {0};
  const char *stop = strstr(format, ". ");
  add_inflected(headline, format, stop == NULL ? strlen(format) : (size_t)(stop - format), plural, arguments);
  add_inflected(&whole, format, strlen(format), plural, arguments);
  trilha_buffer_add_format(text, "%s%s%s", trilha_buffer_text(headline).data, trilha_buffer_text(evidence).data,
                           whole.size > headline->size ? trilha_buffer_text(&whole).data + headline->size : "");
}

void trilha_doctor_evidence(trilha_doctor *d, const char *en, const char *pt, ...) {
  va_list arguments;
  va_start(arguments, pt);
  trilha_buffer_add_string(&d->evidence, ". ");
  add_inflected(&d->evidence, en, strlen(en), d->about.count != 1, arguments);
  trilha_buffer_add_string(&d->evidence_pt, ". ");
  add_inflected(&d->evidence_pt, pt, strlen(pt), d->about.count != 1, arguments);
  va_end(arguments);
}

void trilha_doctor_extra(trilha_doctor *d, trilha_extra which, const char *en, const char *pt, ...) {
  va_list arguments;
  va_start(arguments, pt);
  add_inflected(&d->extras[which], en, strlen(en), d->about.count != 1, arguments);
  add_inflected(&d->extras_pt[which], pt, strlen(pt), d->about.count != 1, arguments);
  va_end(arguments);
}

static trilha_advice advice_of(const trilha_doctor *d, bool portuguese) {
  trilha_advice advice = d->options->advice;
  advice.portuguese = portuguese;
  advice.outboxes_elsewhere = d->options->declared.outbox_count > 0;
  advice.source = d->where != NULL && d->where->is_declared ? d->where->name : NULL;
  advice.schema = d->where == NULL ? NULL : d->where->schema;
  return advice;
}

static void complete(const trilha_doctor *d, trilha_buffer *text, bool portuguese) {
  const trilha_advice advice = advice_of(d, portuguese);
  TRILHA_BUFFER_SCOPED written = *text;
  *text = (trilha_buffer){0};
  trilha_advice_add_text(text, &advice, trilha_buffer_text(&written));
}

static trilha_finding_extras extras_of(const trilha_buffer extras[TRILHA_EXTRAS]) {
  return (trilha_finding_extras){.thrower = trilha_buffer_text(&extras[TRILHA_EXTRA_THROWER]).data,
                                 .example = trilha_buffer_text(&extras[TRILHA_EXTRA_EXAMPLE]).data,
                                 .public_example = trilha_buffer_text(&extras[TRILHA_EXTRA_PUBLIC_EXAMPLE]).data,
                                 .commands = trilha_buffer_text(&extras[TRILHA_EXTRA_COMMANDS]).data};
}

void trilha_doctor_report(trilha_doctor *d, trilha_finding_level level, const char *en, const char *pt, ...) {
  TRILHA_BUFFER_SCOPED english = {0}, portuguese = {0}, headline = {0}, headline_pt = {0};
  va_list arguments;
  va_start(arguments, pt);
  compose(&headline, &english, &d->evidence, en, d->about.count != 1, arguments);
  compose(&headline_pt, &portuguese, &d->evidence_pt, pt, d->about.count != 1, arguments);
  va_end(arguments);
  if (d->fix_needs_linux && d->fix.size > 0) {
    trilha_buffer_add_string(&english, ". The command needs WSL 2 or a Linux container");
    trilha_buffer_add_string(&portuguese, ". O comando precisa do WSL 2 ou de um contêiner Linux");
  }
  complete(d, &headline, false);
  complete(d, &english, false);
  complete(d, &headline_pt, true);
  complete(d, &portuguese, true);
  complete(d, &d->extras[TRILHA_EXTRA_COMMANDS], false);
  complete(d, &d->extras_pt[TRILHA_EXTRA_COMMANDS], true);
  const trilha_advice advice = advice_of(d, d->options->portuguese);
  TRILHA_BUFFER_SCOPED fix = {0};
  trilha_advice_add_line(&fix, &advice, trilha_buffer_text(&d->fix));
  trilha_finding finding = {.level = level,
                            .check = d->check,
                            .subject = d->subject,
                            .text = trilha_buffer_text(d->options->portuguese ? &portuguese : &english).data,
                            .fix = fix.size == 0 ? NULL : trilha_buffer_text(&fix).data,
                            .text_pt = trilha_buffer_text(&portuguese).data,
                            .about = d->about,
                            .headline = trilha_buffer_text(d->options->portuguese ? &headline_pt : &headline).data,
                            .headline_pt = trilha_buffer_text(&headline_pt).data,
                            .extras = extras_of(d->options->portuguese ? d->extras_pt : d->extras),
                            .extras_pt = extras_of(d->extras_pt)};
  if (d->where != NULL) {
    finding.about.source = trilha_text_of(d->where->name);
    finding.about.schema = trilha_text_of(d->where->schema);
    finding.about.is_declared = d->where->is_declared;
  }
  finding.about.is_unknown |= level == TRILHA_FINDING_SKIPPED;
  d->options->visit(d->options->user, &finding);
  d->reported++;
  forget_details(d);
}

/* The duty reader suffices for every quick check. */
static void report_denied(trilha_doctor *d) {
  const bool needs_owner = strcmp(d->check, "rights") == 0 || strcmp(d->check, "migrations") == 0 ||
                           strcmp(d->check, "subject keys") == 0 ||
                           (strcmp(d->check, "counters") == 0 && !d->options->quick);
  trilha_doctor_clear_fix(d);
  d->about.kind = "denied";
  if (needs_owner) {
    trilha_doctor_report(d, TRILHA_FINDING_SKIPPED,
                         "this role lacks the privilege for this check; run `trilha doctor` as the owner",
                         "este papel não pode consultar; execute o doctor como o dono");
    return;
  }
  trilha_doctor_fix(d, d->where == NULL ? "grant LOGIN --duty reader" : "outbox grant LOGIN --duty reader");
  trilha_doctor_report(d, TRILHA_FINDING_SKIPPED,
                       "this role lacks the privilege for this check; as the owner, grant it the duty reader",
                       "este papel não pode consultar; como dono, conceda-lhe a função reader");
}

bool trilha_doctor_advise(trilha_doctor *d, trilha_text code) {
  static const struct {
    const char *code, *en, *pt;
  } advice[] = {
      {"STORE_UNAVAILABLE", ". The database cannot be reached: check the server, the URL and the password",
       ". O banco está inacessível: verifique o servidor, a URL e a senha"},
      {"STORE_CONNECTIONS", ". No connection is free: close idle ones, or raise the limit",
       ". Não há conexão livre: feche as ociosas ou aumente o limite"},
      {"STORE_DENIED", ". The login lacks a privilege: as the owner, grant it its duties",
       ". Falta um privilégio ao login: como dono, conceda-lhe suas funções"},
      {"STORE_BUSY", ". Another transaction holds a lock: end it", ". Outra transação mantém um lock: encerre-a"},
      {"STORE_TIMEOUT",
       ". The database does not answer in time: check its locks, its load and the network, and whether a pooler such "
       "as PgBouncer has a full pool",
       ". O banco não responde a tempo: verifique seus locks, sua carga e a rede, e se um pooler como o PgBouncer está "
       "com o pool cheio"},
      {"STORE_FULL", ". The database's disk is full: free some space", ". O disco do banco está cheio: libere espaço"}};
  for (size_t i = 0; i < sizeof advice / sizeof advice[0]; i++) {
    if (!trilha_text_is(code, advice[i].code)) continue;
    trilha_buffer_add_string(&d->evidence, advice[i].en);
    trilha_buffer_add_string(&d->evidence_pt, advice[i].pt);
    return true;
  }
  return false;
}

bool trilha_doctor_may_be_lock(trilha_text code) {
  return trilha_text_is(code, "STORE_BUSY") || trilha_text_is(code, "STORE_TIMEOUT");
}

void trilha_doctor_report_error(trilha_doctor *d, const trilha_error *error) {
  if (error->code[0] != '\0') d->about.code = trilha_text_of(error->code);
  if (error->text[0] != '\0') d->about.cause = trilha_text_of(error->text);
  if (error->status == TRILHA_DENIED && strcmp(error->sqlstate, "42501") == 0) {
    report_denied(d);
    return;
  }
  if (d->fix.size == 0) trilha_buffer_add_format(&d->fix, "trilha errors explain %s", error->code);
  const bool is_blocked =
      trilha_doctor_may_be_lock(d->about.code) && trilha_doctor_explain_by_blocker(d, (trilha_stall){0});
  if (!is_blocked && d->options->may_name_places)
    trilha_doctor_evidence(d, "%s", "%s", error->text); /* it has the advice */
  else if (!is_blocked)
    (void)trilha_doctor_advise(d, d->about.code);
  d->is_locked_out |= is_blocked;
  if (is_blocked)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "another session's lock blocks Trilha (%s)",
                         "o lock de outra sessão bloqueia a Trilha (%s)", error->code);
  else if (strcmp(d->check, "connection") == 0)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "the database cannot be used (%s)",
                         "o banco não pode ser usado (%s)", error->code);
  else
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "the check failed with %s", "a verificação falhou com %s",
                         error->code);
}

void trilha_doctor_report_failure(trilha_doctor *d, trilha_status status, trilha_error *error) {
  if (status == TRILHA_NO_MEMORY) trilha_error_no_memory(error);
  trilha_doctor_report_error(d, error);
}

void trilha_doctor_begin(trilha_doctor *d, const char *check) {
  d->check = check;
  d->reported = 0;
  forget_details(d);
}

void trilha_doctor_end(trilha_doctor *d) {
  forget_details(d);
  if (d->reported == 0) trilha_doctor_report(d, TRILHA_FINDING_OK, "ok", "ok");
}

/* --- fixes ---------------------------------------------------------------------------------------------------- */

bool trilha_doctor_runs_here(const char *subcommand) {
  static const char *const services[] = {"serve", "console", "demo", "archive", "kafka"};
  const trilha_text word = {subcommand, strcspn(subcommand, " ")};
  for (size_t i = 0; i < sizeof services / sizeof services[0]; i++)
    if (trilha_text_is(word, services[i])) return trilha_os_has.services;
  return true;
}

void trilha_doctor_add_word(trilha_buffer *command, trilha_text word) {
  static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:@%+,";
  bool quote = word.size == 0;
  for (size_t i = 0; i < word.size; i++) quote |= memchr(plain, word.data[i], sizeof plain - 1) == NULL;
  trilha_buffer_add_string(command, quote ? " '" : " ");
  for (size_t i = 0; i < word.size; i++) {
    if (word.data[i] == '\'')
      trilha_buffer_add_string(command, TRILHA_OS_QUOTE);
    else
      trilha_buffer_add_char(command, word.data[i]);
  }
  if (quote) trilha_buffer_add_char(command, '\'');
}

void trilha_doctor_fix_option(trilha_doctor *d, const char *option, trilha_text value) {
  trilha_buffer_add_format(&d->fix, " --%s", option);
  trilha_doctor_add_word(&d->fix, value);
}

void trilha_doctor_fix_configured(trilha_doctor *d, const char *subcommand) {
  trilha_doctor_clear_fix(d);
  trilha_buffer_add_format(&d->fix, "trilha %s", subcommand);
  d->fix_needs_linux = !trilha_doctor_runs_here(subcommand);
}

void trilha_doctor_fix(trilha_doctor *d, const char *subcommand) {
  trilha_doctor_fix_configured(d, subcommand);
  if (d->where != NULL && d->where->is_declared) {
    trilha_doctor_fix_option(d, "source", trilha_text_of(d->where->name));
    return;
  }
  if (d->options->advice.store_flag != NULL) trilha_buffer_add_string(&d->fix, d->options->advice.store_flag);
  if (d->where != NULL && d->where->schema != NULL && strcmp(subcommand, "doctor") != 0)
    trilha_doctor_fix_option(d, "schema", trilha_text_of(d->where->schema));
}

void trilha_doctor_fix_sql(trilha_doctor *d, const char *statement, const char *argument) {
  static const char mark[] = "{{argument}}";
  TRILHA_BUFFER_SCOPED sql;
  trilha_buffer_init(&sql, 0);
  const char *at = strstr(statement, mark);
  trilha_buffer_append(&sql, statement, at == NULL ? strlen(statement) : (size_t)(at - statement));
  if (at != NULL) trilha_buffer_add_format(&sql, "%s%s", argument, at + strlen(mark));
  trilha_buffer_add_string(&d->fix, d->fix.size == 0 ? "psql -c" : " -c");
  trilha_doctor_add_word(&d->fix, trilha_buffer_text(&sql));
}
