/* doctor/outbox: the checks of an outbox's role, workers and inbox. */
#include <stdio.h>

#include "doctor/check.h"
#include "trilha/inspect.h"

enum { DESTINATION_SIZE = 64 };

static trilha_status ignore_route(void *user, trilha_text pattern, trilha_text destination) {
  return TRILHA_OK;
}

/* A login that only reads is enough to monitor. If a worker has no other, its part fails. */
void trilha_doctor_outbox_role(trilha_doctor *d) {
  trilha_outbox_duties duties = {0};
  trilha_error error = {0};
  if (trilha_outbox_duties_of_caller(d->outbox, &duties, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
    return;
  }
  trilha_doctor_fix(d, "outbox grant LOGIN --duty relay");
  if (!duties.relays && !duties.operates && trilha_outbox_routes(d->outbox, ignore_route, NULL, NULL) != TRILHA_OK)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "this login may neither deliver, operate nor read. Grant it a duty as the outbox's owner",
                         "este login não pode entregar, operar nem ler. Conceda-lhe uma função como dono do outbox");
  else if (duties.superuser && d->where->is_declared)
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "the source's login is a superuser, which no grant limits. Put a login of its own in the URL",
                         "o login da fonte é superusuário, que nenhuma permissão limita. Use um login próprio na URL");
}

/* --- workers -------------------------------------------------------------------------------------------------- */

/* A destination to which nothing is sent. */
typedef struct stuck {
  char name[DESTINATION_SIZE];
  int64_t lanes;
  bool has_worker;
  trilha_stall stall;
} stuck;

typedef struct staffing {
  trilha_doctor *d;
  trilha_buffer served, routed, known;         /* destinations, each followed by ", " */
  trilha_buffer silent;                        /* likewise, those of workers whose heartbeat has stopped */
  int64_t silent_s;                            /* the longest such silence */
  trilha_buffer routes;                        /* destination and pattern of each, both terminated */
  stuck stuck[TRILHA_OUTBOX_DESTINATIONS_MAX]; /* reported afterwards, because that asks the database */
  size_t stuck_count;
  bool has_route_obstacle;
} staffing;

static bool lists(const trilha_buffer *buffer, trilha_text item) {
  const trilha_text list = trilha_buffer_text(buffer);
  for (size_t at = 0; at < list.size;) {
    const char *comma = memchr(list.data + at, ',', list.size - at);
    size_t size = comma == NULL ? list.size - at : (size_t)(comma - list.data) - at;
    if (trilha_text_equal((trilha_text){list.data + at, size}, item)) return true;
    at += size + 2;
  }
  return false;
}

static trilha_status note_worker(void *user, const trilha_outbox_worker *worker) {
  staffing *s = user;
  s->has_route_obstacle |= worker->has_route_obstacle;
  if (trilha_text_is(worker->status, "running"))
    trilha_buffer_add_format(&s->served, "%.*s, ", TEXT_ARGUMENTS(worker->destinations));
  if (trilha_text_is(worker->status, "silent")) {
    const int64_t silent_s = trilha_doctor_age_s(worker->seen_at);
    trilha_buffer_add_format(&s->silent, "%.*s, ", TEXT_ARGUMENTS(worker->destinations));
    if (silent_s > s->silent_s) s->silent_s = silent_s;
  }
  return s->served.failed;
}

static trilha_status note_route(void *user, trilha_text pattern, trilha_text destination) {
  staffing *s = user;
  if (!lists(&s->routed, destination)) trilha_buffer_add_format(&s->routed, "%.*s, ", TEXT_ARGUMENTS(destination));
  trilha_buffer_add_format(&s->routes, "%.*s%c%.*s%c", TEXT_ARGUMENTS(destination), '\0', TEXT_ARGUMENTS(pattern),
                           '\0');
  return s->routed.failed != TRILHA_OK ? s->routed.failed : s->routes.failed;
}

static const trilha_doctor_destination *find_declared(const trilha_doctor *d, trilha_text name) {
  for (size_t i = 0; d->where != NULL && i < d->where->destination_count; i++)
    if (trilha_text_is(name, d->where->destinations[i].name)) return &d->where->destinations[i];
  return NULL;
}

void trilha_doctor_fix_by_reconciling(trilha_doctor *d, trilha_text destination) {
  const trilha_doctor_destination *declared = find_declared(d, destination);
  const trilha_text kind = trilha_text_of(declared == NULL ? NULL : declared->transport);
  trilha_doctor_fix(d, "restore reconcile");
  trilha_doctor_fix_option(d, "destination", destination);
  if (trilha_text_is(kind, "log"))
    trilha_buffer_add_string(&d->fix, " --log URL");
  else if (trilha_text_is(kind, "exec") || trilha_text_is(kind, "kafka"))
    trilha_buffer_add_string(&d->fix, " --received FILE");
  else
    trilha_buffer_add_string(&d->fix, " --inbox URL");
}

bool trilha_doctor_is_unserved(const trilha_doctor *d, trilha_text destination) {
  return lists(&d->unserved, destination);
}

static void keep_stuck(staffing *s, trilha_text destination, stuck one) {
  trilha_doctor *d = s->d;
  if (s->stuck_count == TRILHA_OUTBOX_DESTINATIONS_MAX || lists(&d->unserved, destination)) return;
  snprintf(one.name, sizeof one.name, "%.*s", TEXT_ARGUMENTS(destination));
  one.stall.part = trilha_instances_part(d->instances, "worker", d->where->name, one.name);
  trilha_buffer_add_format(&d->unserved, "%s, ", one.name);
  s->stuck[s->stuck_count++] = one;
}

static trilha_status keep_stall(void *user, trilha_text destination, int64_t lanes, int64_t seconds,
                                int64_t locked_by) {
  keep_stuck(user, destination,
             (stuck){.lanes = lanes, .has_worker = true, .stall = {.seconds = seconds, .locked_by = locked_by}});
  return TRILHA_OK;
}

/* Lanes that wait for an earlier reason have that finding, and so has a copy as a whole. */
static trilha_status check_served(void *user, const trilha_outbox_standing *standing) {
  staffing *s = user;
  const trilha_text name = standing->destination;
  const int64_t lanes = trilha_doctor_waiting(s->d, name, TRILHA_WAIT_NO_WORKER);
  const bool is_idle = standing->ready + standing->waiting + standing->leased + standing->held == 0;
  trilha_buffer_add_format(&s->known, "%.*s, ", TEXT_ARGUMENTS(name));
  if (lanes > 0 || (is_idle && lists(&s->routed, name) && !lists(&s->served, name) && s->d->copies.size == 0))
    keep_stuck(s, name, (stuck){.lanes = lanes, .stall.seconds = s->silent_s});
  return s->known.failed;
}

/* It may be an application's own relay, or the old name of a renamed destination, whose receiver gets the same messages
 * under the new one. A new worker could repeat them and a removed route could lose them, so the command only lists. */
static void advise_on_undeclared(const staffing *s, const stuck *to) {
  trilha_doctor *d = s->d;
  trilha_doctor_fix(d, lists(&s->routed, d->about.destination) ? "outbox routes" : "outbox lanes");
  trilha_doctor_evidence(d, "Start the application or worker that delivers to it. If that runs, read its log",
                         "Inicie a aplicação ou o worker que entrega para ele. Se já está em execução, leia o log");
  if (d->options->quick) { /* the application may only be stopped, and this would be the report's only command */
    trilha_doctor_evidence(d, "If it was renamed or retired, or its handler was deleted, see `trilha doctor`",
                           "Se ele foi renomeado ou desativado, ou seu handler foi excluído, veja `trilha doctor`");
    return;
  }
  for (size_t at = 0; at < s->routes.size;) {
    const char *name = s->routes.data + at, *pattern = name + strlen(name) + 1;
    at += strlen(name) + strlen(pattern) + 2;
    if (strcmp(name, to->name) != 0) continue;
    TRILHA_BUFFER_SCOPED route = {0};
    trilha_doctor_add_word(&route, trilha_text_of(pattern));
    trilha_doctor_add_word(&route, trilha_text_of(name));
    trilha_doctor_extra(d, TRILHA_EXTRA_COMMANDS,
                        "If it was renamed, give its successor that former name. If it was retired or deleted, remove "
                        "each route, as with `trilha outbox route%s --remove`, and discard its messages",
                        "Se ele foi renomeado, informe esse nome antigo no sucessor. Se foi desativado ou excluído, "
                        "remova cada rota, como em `trilha outbox route%s --remove`, e descarte suas mensagens",
                        trilha_buffer_text(&route).data);
    return;
  }
}

static void report_no_worker(const staffing *s, const stuck *to) {
  trilha_doctor *d = s->d;
  const bool is_declared = find_declared(d, d->about.destination) != NULL;
  const trilha_instance_part *part = to->stall.part;
  d->about.kind = "no_worker";
  if (part != NULL) {
    trilha_doctor_fix_by_part(d, part);
  } else if (is_declared) {
    (void)trilha_doctor_fix_by_serving(d);
  } else {
    advise_on_undeclared(s, to);
  }
  if (part == NULL || !part->failing) trilha_doctor_add_last_failure(d);
  if (part != NULL && part->failing) {
    d->about.code = trilha_text_of(part->code);
    d->about.cause = trilha_text_of(part->cause);
    trilha_doctor_evidence(d, "Its worker keeps failing. Fix the cause of that error",
                           "Seu worker continua falhando. Corrija a causa desse erro");
  } else if (part != NULL || is_declared) {
    trilha_doctor_evidence(
        d, "Start a worker. If one runs, it hangs or cannot write: read its log",
        "Inicie um worker. Se há um em execução, ele travou ou não consegue gravar: leia o log dele");
  }
  trilha_doctor_report(d, to->lanes > 0 ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING, "no worker delivers to %s",
                       "nenhum worker entrega para %s", to->name);
}

/* A worker that waits for its database writes no heartbeat either, and starting another would not help. */
static void report_stuck(const staffing *s, const stuck *to) {
  trilha_doctor *d = s->d;
  const trilha_instance_part *part = to->stall.part;
  const bool runs = part != NULL && !part->failing && !trilha_instance_part_ended(part);
  const bool is_silent = to->lanes > 0 && lists(&s->silent, trilha_text_of(to->name));
  if (part == NULL && to->lanes > 0) trilha_doctor_try_disk(d);
  const bool is_unwritable = d->write_error.status != TRILHA_OK && strcmp(d->where->url, d->options->store_url) == 0;
  if (is_unwritable && to->lanes == 0) return; /* no heartbeat can be stored, and that is reported */
  /* With nothing waiting, the part's own state is enough: one that runs may be slow to write its first heartbeat. */
  if (!to->has_worker && (trilha_instances_settling(d->instances, part) || (to->lanes == 0 && part != NULL))) return;
  d->about =
      (trilha_finding_about){.kind = "delivery_stalled", .destination = trilha_text_of(to->name), .count = to->lanes};
  if (to->has_worker)
    trilha_doctor_evidence(d, "At least %lld due {message has|messages have} not moved for %lld s",
                           "Ao menos %lld {mensagem pronta não anda|mensagens prontas não andam} há %lld s",
                           (long long)to->lanes, (long long)to->stall.seconds);
  else
    trilha_doctor_add_waiting(d);
  if (is_unwritable) d->about.code = trilha_text_of(d->write_error.code);
  if (to->has_worker || runs || is_unwritable) {
    trilha_doctor_explain(d, to->stall);
  } else if (!is_silent || !trilha_doctor_explain_by_blocker(d, to->stall)) {
    report_no_worker(s, to);
    return;
  }
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "delivery to %s is stalled", "a entrega para %s está travada",
                       to->name);
}

/* A wider pattern serves too. */
static bool has_route(const staffing *s, const char *destination, const char *type) {
  for (size_t at = 0; at < s->routes.size;) {
    const char *to = s->routes.data + at, *pattern = to + strlen(to) + 1;
    const size_t fixed = strcspn(pattern, "*");
    if (strcmp(to, destination) == 0 && strncmp(pattern, type, fixed + (pattern[fixed] == '\0')) == 0) return true;
    at += strlen(to) + strlen(pattern) + 2;
  }
  return false;
}

static bool is_routed(const staffing *s, const trilha_doctor_destination *declared, const char *type) {
  return has_route(s, declared->name, type) || (declared->formerly != NULL && has_route(s, declared->formerly, type)) ||
         (s->served.size > 0 && trilha_doctor_is_declared_live(s->d, declared->name, type));
}

/* The service adds the routes of a destination that has `types`, if its login may. Until then its messages go elsewhere
 * or are refused. */
static void check_routed(const staffing *s, const trilha_doctor_destination *declared) {
  trilha_doctor *d = s->d;
  const trilha_instance_part *setup = trilha_instances_part(d->instances, "setup", d->where->name, NULL);
  size_t i = 0;
  while (i < declared->type_count && is_routed(s, declared, declared->types[i])) i++;
  if (i == declared->type_count || trilha_instances_settling(d->instances, setup)) return;
  d->about = (trilha_finding_about){.kind = "no_route", .destination = trilha_text_of(declared->name)};
  if (setup != NULL && setup->failing) {
    trilha_doctor_fix(d, "outbox route");
    trilha_doctor_add_word(&d->fix, trilha_text_of(declared->types[i]));
    trilha_doctor_add_word(&d->fix, d->about.destination);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "the file sends %s to %s, but that route is missing and the service cannot add it. The "
                         "destination misses what is enqueued now. Add it as the outbox's owner",
                         "o arquivo envia %s para %s, mas essa rota não existe e o serviço não consegue criá-la. O "
                         "destino perde o que for enfileirado agora. Crie-a como dono do outbox",
                         declared->types[i], declared->name);
    return;
  }
  const bool serves = trilha_doctor_fix_by_serving(d);
  if (setup != NULL && d->about.actions == 0) trilha_doctor_fix_by_part(d, setup);
  trilha_doctor_report(d, serves ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                       "the file sends %s to %s, but that route is missing. The destination misses what is enqueued "
                       "now. Start or reload the service",
                       "o arquivo envia %s para %s, mas essa rota não existe. O destino perde o que for enfileirado "
                       "agora. Inicie ou recarregue o serviço",
                       declared->types[i], declared->name);
}

static void check_expected(const staffing *s, trilha_text name) {
  trilha_doctor *d = s->d;
  if (lists(&s->known, name)) return;
  for (size_t i = 0; i < d->where->destination_count; i++)
    if (d->where->destinations[i].type_count > 0 && trilha_text_is(name, d->where->destinations[i].name)) return;
  d->about = (trilha_finding_about){.kind = "no_route", .destination = name};
  trilha_doctor_fix(d, "outbox route");
  trilha_buffer_add_string(&d->fix, " PATTERN");
  trilha_doctor_add_word(&d->fix, name);
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "no route goes to %s. Correct the name, or add a route",
                       "nenhuma rota leva a %s. Corrija o nome ou adicione uma rota", name.data);
}

static void note_unsigned(trilha_doctor *d, const trilha_doctor_destination *declared) {
  if (!declared->is_unsigned || d->options->quick) return;
  d->about = (trilha_finding_about){.destination = trilha_text_of(declared->name)};
  trilha_doctor_report(
      d, TRILHA_FINDING_OK, "the webhook of %s is unsigned. To let its receiver verify the sender, set secret_file",
      "o webhook de %s não é assinado. Para que o receptor verifique o remetente, defina secret_file", declared->name);
}

void trilha_doctor_workers(trilha_doctor *d) {
  const trilha_doctor_outbox *where = d->where;
  staffing s = {.d = d};
  TRILHA_BUFFER_SCOPED explained = {0};
  trilha_buffer_clear(&d->unserved);
  trilha_error error = {0};
  trilha_status status = trilha_outbox_workers(d->outbox, note_worker, &s, &error);
  if (status == TRILHA_OK) status = trilha_outbox_routes(d->outbox, note_route, &s, &error);
  if (status == TRILHA_OK) status = trilha_doctor_each_standing(d, check_served, &s, &error);
  if (status == TRILHA_OK && s.served.size > 0) status = trilha_inspect_stalls(d->outbox, keep_stall, &s, &error);
  if (status == TRILHA_OK && s.served.size > 0) trilha_doctor_hung_workers(d);
  if (status == TRILHA_OK && s.has_route_obstacle) trilha_doctor_route_obstacles(d, &explained);
  for (size_t i = 0; i < s.stuck_count; i++) {
    const trilha_text name = trilha_text_of(s.stuck[i].name);
    if (s.stuck[i].has_worker ? trilha_doctor_waiting(d, name, TRILHA_WAIT_RATE_LIMIT) == 0 : !lists(&explained, name))
      report_stuck(&s, &s.stuck[i]);
  }
  if (status != TRILHA_OK) trilha_doctor_report_failure(d, status, &error);
  for (size_t i = 0; status == TRILHA_OK && i < where->destination_count; i++)
    check_routed(&s, &where->destinations[i]);
  for (size_t i = 0; status == TRILHA_OK && i < where->expected_count; i++) check_expected(&s, where->expected[i]);
  for (size_t i = 0; i < where->destination_count; i++) note_unsigned(d, &where->destinations[i]);
  trilha_buffer_done(&s.served);
  trilha_buffer_done(&s.silent);
  trilha_buffer_done(&s.routed);
  trilha_buffer_done(&s.routes);
  trilha_buffer_done(&s.known);
}

/* --- inbox ---------------------------------------------------------------------------------------------------- */

static trilha_status report_conflict(void *user, const trilha_inbox_conflict *conflict) {
  trilha_doctor *d = user;
  trilha_doctor_fix(d, "inbox conflicts");
  d->about = (trilha_finding_about){.kind = "inbox_conflict", .since = conflict->received_at};
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "a message id came again with other content. The last one came at %.*s, and was not applied. It "
                       "was corrected, its id was reused, or its producer was restored",
                       "um id de mensagem voltou com outro conteúdo. O último veio em %.*s, e não foi aplicado. Ela "
                       "foi corrigida, o id foi reutilizado ou o produtor foi restaurado",
                       TEXT_ARGUMENTS(conflict->received_at));
  return TRILHA_OK;
}

void trilha_doctor_inbox(trilha_doctor *d) {
  trilha_error error = {0};
  if (trilha_inbox_conflicts(d->outbox, &(trilha_inbox_filter){.limit = 1}, report_conflict, d, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
}
