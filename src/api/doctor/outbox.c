/* doctor/outbox: the checks of an outbox's role, workers and inbox. */
#include <stdio.h>

#include "doctor/check.h"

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

typedef struct staffing {
  trilha_doctor *d;
  trilha_buffer served, routed, known; /* destinations, each followed by ", " */
  trilha_buffer routes;                /* destination and pattern of each, both terminated */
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
  if (trilha_text_is(worker->status, "running"))
    trilha_buffer_add_format(&s->served, "%.*s, ", TEXT_ARGUMENTS(worker->destinations));
  return s->served.failed;
}

static trilha_status note_route(void *user, trilha_text pattern, trilha_text destination) {
  staffing *s = user;
  if (!lists(&s->routed, destination)) trilha_buffer_add_format(&s->routed, "%.*s, ", TEXT_ARGUMENTS(destination));
  trilha_buffer_add_format(&s->routes, "%.*s%c%.*s%c", TEXT_ARGUMENTS(destination), '\0', TEXT_ARGUMENTS(pattern),
                           '\0');
  return s->routed.failed != TRILHA_OK ? s->routed.failed : s->routes.failed;
}

static bool is_declared(const trilha_doctor *d, const char *name) {
  for (size_t i = 0; i < d->where->destination_count; i++)
    if (strcmp(d->where->destinations[i].name, name) == 0) return true;
  return false;
}

static trilha_status check_served(void *user, const trilha_outbox_standing *standing) {
  staffing *s = user;
  trilha_doctor *d = s->d;
  const int64_t lanes = standing->ready + standing->waiting + standing->leased + standing->held;
  char name[DESTINATION_SIZE];
  snprintf(name, sizeof name, "%.*s", TEXT_ARGUMENTS(standing->destination));
  trilha_buffer_add_format(&s->known, "%s, ", name);
  if (lists(&s->served, standing->destination)) return s->known.failed;
  if (lanes + standing->dead == 0 && !lists(&s->routed, standing->destination)) return s->known.failed;
  const trilha_instance_part *part = trilha_instances_part(d->instances, "worker", d->where->name, name);
  const bool ended = trilha_instance_part_ended(part), failing = part != NULL && part->failing;
  /* With nothing waiting, the part's own state is enough: one that runs may be slow to write its first heartbeat. */
  if (trilha_instances_settling(d->instances, part) || (lanes == 0 && part != NULL)) return s->known.failed;
  d->about = (trilha_finding_about){.kind = "no_worker", .destination = standing->destination, .count = lanes};
  if (ended || failing) {
    trilha_doctor_fix_by_part(d, part);
    if (failing) d->about.code = trilha_text_of(part->code);
    if (failing) d->about.cause = trilha_text_of(part->cause);
  } else if (is_declared(d, name)) {
    (void)trilha_doctor_fix_by_serving(d);
  } else {
    trilha_doctor_fix(d, "worker run");
    trilha_doctor_fix_option(d, "destination", standing->destination);
    trilha_buffer_add_string(&d->fix, " --webhook URL");
  }
  trilha_doctor_report(d, lanes > 0 ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                       "no worker delivers to %s; lanes waiting: %lld",
                       "nenhum worker entrega para %s; faixas esperando: %lld", name, (long long)lanes);
  return s->known.failed;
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

/* The service adds the routes of a destination that has `types`, if its login may. Until then its messages go elsewhere
 * or are refused. */
static void check_routed(const staffing *s, const trilha_doctor_destination *declared) {
  trilha_doctor *d = s->d;
  const trilha_instance_part *setup = trilha_instances_part(d->instances, "setup", d->where->name, NULL);
  size_t i = 0;
  while (i < declared->type_count && has_route(s, declared->name, declared->types[i])) i++;
  if (i == declared->type_count || trilha_instances_settling(d->instances, setup)) return;
  d->about = (trilha_finding_about){.kind = "no_route", .destination = trilha_text_of(declared->name)};
  if (setup != NULL && setup->failing) {
    trilha_doctor_fix(d, "outbox route");
    trilha_doctor_add_word(&d->fix, trilha_text_of(declared->types[i]));
    trilha_doctor_add_word(&d->fix, d->about.destination);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "the file sends %s to %s, but that route is missing and the service cannot add it, so the "
                         "destination misses what is enqueued now. Add it as the outbox's owner",
                         "o arquivo envia %s para %s, mas essa rota não existe e o serviço não consegue criá-la, e o "
                         "destino perde o que for enfileirado agora. Crie-a como dono do outbox",
                         declared->types[i], declared->name);
    return;
  }
  const bool serves = trilha_doctor_fix_by_serving(d);
  if (setup != NULL && d->about.actions == 0) trilha_doctor_fix_by_part(d, setup);
  trilha_doctor_report(d, serves ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                       "the file sends %s to %s, but that route is missing, so the destination misses what is enqueued "
                       "now. Start or reload the service",
                       "o arquivo envia %s para %s, mas essa rota não existe, e o destino perde o que for enfileirado "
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

void trilha_doctor_workers(trilha_doctor *d) {
  const trilha_doctor_outbox *where = d->where;
  staffing s = {.d = d};
  trilha_error error = {0};
  trilha_status status = trilha_outbox_workers(d->outbox, note_worker, &s, &error);
  if (status == TRILHA_OK) status = trilha_outbox_routes(d->outbox, note_route, &s, &error);
  if (status == TRILHA_OK) status = trilha_outbox_status(d->outbox, check_served, &s, &error);
  if (status != TRILHA_OK) trilha_doctor_report_failure(d, status, &error);
  for (size_t i = 0; status == TRILHA_OK && i < where->destination_count; i++)
    check_routed(&s, &where->destinations[i]);
  for (size_t i = 0; status == TRILHA_OK && i < where->expected_count; i++) check_expected(&s, where->expected[i]);
  trilha_buffer_done(&s.served);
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
                       "a message id came again with other content, last at %.*s, and was not applied. It was "
                       "corrected, its id was reused, or its producer was restored",
                       "um id de mensagem voltou com outro conteúdo, por último em %.*s, e não foi aplicado. Ela foi "
                       "corrigida, o id foi reutilizado ou o produtor foi restaurado",
                       TEXT_ARGUMENTS(conflict->received_at));
  return TRILHA_OK;
}

void trilha_doctor_inbox(trilha_doctor *d) {
  trilha_error error = {0};
  if (trilha_inbox_conflicts(d->outbox, &(trilha_inbox_filter){.limit = 1}, report_conflict, d, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
}
