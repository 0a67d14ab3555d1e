/* doctor/routes: the findings about routes that cannot follow the running processes without an operator. */
#include "doctor/check.h"

enum { OBSTACLES_NAMED = 10 };

typedef struct obstacles {
  trilha_doctor *d;
  size_t count;
  bool lacks_route;
  trilha_buffer *explained;
} obstacles;

static void fix_by_route(trilha_doctor *d, const trilha_route_obstacle *o, const char *subcommand) {
  trilha_doctor_fix(d, subcommand);
  trilha_doctor_add_word(&d->fix, o->type_pattern);
  trilha_doctor_add_word(&d->fix, o->destination);
}

static void report_missing(trilha_doctor *d, const trilha_route_obstacle *o) {
  d->about.kind = "no_route";
  fix_by_route(d, o, "outbox route");
  if (o->kind == TRILHA_ROUTE_MISSING) {
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "a running process sends %.*s to %.*s, but that route is missing. The destination misses "
                         "what is enqueued now. Apply the migration that adds it, or add it as the outbox's owner",
                         "um processo em execução envia %.*s para %.*s, mas essa rota não existe. O destino perde o "
                         "que for enfileirado agora. Aplique a migração que a cria, ou crie-a como dono do outbox",
                         TEXT_ARGUMENTS(o->type_pattern), TEXT_ARGUMENTS(o->destination));
    return;
  }
  /* Somebody chose that, so the processes stay healthy. */
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "a running process sends %.*s to %.*s, but that route was removed. The destination misses what "
                       "is enqueued now. If it still needs that, add the route as the outbox's owner",
                       "um processo em execução envia %.*s para %.*s, mas essa rota foi removida. O destino perde o "
                       "que for enfileirado agora. Se ele ainda precisa disso, crie a rota como dono do outbox",
                       TEXT_ARGUMENTS(o->type_pattern), TEXT_ARGUMENTS(o->destination));
}

static void report_move(trilha_doctor *d, const trilha_route_obstacle *o) {
  d->about.kind = "move_waiting";
  if (o->kind == TRILHA_ROUTE_MOVE_PAUSED) {
    trilha_doctor_fix(d, "outbox resume --reason 'pause is over'");
    trilha_doctor_fix_option(d, "destination", o->former);
    trilha_doctor_evidence(d, "%.*s is paused, wholly or for a tenant. Resume it or that tenant when the pause is over",
                           "%.*s está pausado, no todo ou para um tenant. Retome-o quando a pausa terminar",
                           TEXT_ARGUMENTS(o->former));
  } else if (o->kind == TRILHA_ROUTE_MOVE_UNROUTED) {
    fix_by_route(d, o, "outbox route");
    trilha_doctor_evidence(d, "The new route is missing. Apply its migration, or add it as the outbox's owner",
                           "Falta a nova rota. Aplique a migração dela, ou crie-a como dono do outbox");
  } else {
    trilha_doctor_fix(d, "service list");
    trilha_doctor_evidence(d, "Only the former name has service grants. Give the new name its own",
                           "Só o nome antigo tem concessões de serviço. Dê as suas ao novo nome");
  }
  trilha_doctor_report(d, TRILHA_FINDING_WARNING, "%.*s cannot move from %.*s to %.*s",
                       "%.*s não pode mudar de %.*s para %.*s", TEXT_ARGUMENTS(o->type_pattern),
                       TEXT_ARGUMENTS(o->former), TEXT_ARGUMENTS(o->destination));
}

/* The command cannot be undone, so it is not the finding's fix. */
static void report_owed(trilha_doctor *d, const trilha_route_obstacle *o) {
  TRILHA_BUFFER_SCOPED command = {0};
  trilha_buffer_add_string(&command, "trilha outbox discard --destination");
  trilha_doctor_add_word(&command, o->destination);
  trilha_buffer_add_string(&command, " --all-of-type");
  trilha_doctor_add_word(&command, o->type_pattern);
  trilha_buffer_add_string(&command, " --reason retired --yes");
  d->about.kind = "handler_absent";
  trilha_doctor_fix(d, "outbox lanes");
  trilha_doctor_fix_option(d, "destination", o->destination);
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "messages of %.*s wait for %.*s, whose last process has ended. Deploy or restart a build with "
                       "that handler. If you have deleted it, bring it back with retired: true until it has finished "
                       "them, or give them up: `%s`",
                       "mensagens de %.*s esperam por %.*s, cujo último processo terminou. Implante ou reinicie uma "
                       "versão com esse handler. Se você o removeu, traga-o de volta com retired: true até que ele as "
                       "conclua, ou descarte-as: `%s`",
                       TEXT_ARGUMENTS(o->type_pattern), TEXT_ARGUMENTS(o->former), trilha_buffer_text(&command).data);
}

static void report_unplaced(trilha_doctor *d, const trilha_route_obstacle *o) {
  d->about.kind = "handler_absent";
  trilha_doctor_fix(d, "outbox routes");
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      "messages of %.*s wait for %.*s, whose last process has ended. They hold up %.*s, because the "
      "outbox has no free destination. Deploy that handler again, or free one and restart a process",
      "mensagens de %.*s esperam por %.*s, cujo último processo terminou. Elas retêm %.*s, pois o "
      "outbox não tem destino livre. Implante esse handler de novo, ou libere um e reinicie um processo",
      TEXT_ARGUMENTS(o->type_pattern), TEXT_ARGUMENTS(o->former), TEXT_ARGUMENTS(o->destination));
}

static void report_surplus(trilha_doctor *d, const trilha_route_obstacle *o) {
  d->about.kind = "route_surplus";
  d->about.count = trilha_doctor_waiting(d, o->destination, TRILHA_WAIT_NO_WORKER);
  fix_by_route(d, o, "outbox route --remove");
  trilha_doctor_add_waiting(d);
  trilha_doctor_report(
      d, d->about.count > 0 ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
      "%.*s still goes to %.*s, although no running process wants that route. The processes do not "
      "change routes. Unless a coming deployment needs it, remove it in a migration or as the outbox's owner",
      "%.*s ainda vai para %.*s, embora nenhum processo em execução queira essa rota. Os processos "
      "não alteram rotas. Se nenhuma implantação futura precisa dela, remova-a em uma migração ou como dono do outbox",
      TEXT_ARGUMENTS(o->type_pattern), TEXT_ARGUMENTS(o->destination));
}

/* While a route is missing, a surplus one may be all that takes its messages. */
static trilha_status report(void *user, const trilha_route_obstacle *o) {
  obstacles *all = user;
  const bool is_missing = o->kind == TRILHA_ROUTE_MISSING || o->kind == TRILHA_ROUTE_REMOVED;
  all->lacks_route |= is_missing;
  if (all->count++ >= OBSTACLES_NAMED || (o->kind == TRILHA_ROUTE_SURPLUS && all->lacks_route)) return TRILHA_OK;
  all->d->about = (trilha_finding_about){.destination = o->destination};
  if (o->kind == TRILHA_ROUTE_OWED || o->kind == TRILHA_ROUTE_SURPLUS)
    trilha_buffer_add_format(all->explained, "%.*s, ", TEXT_ARGUMENTS(o->destination));
  switch (o->kind) {
    case TRILHA_ROUTE_OWED:
      if (trilha_doctor_waiting(all->d, o->destination, TRILHA_WAIT_NO_HANDLER) == 0) report_owed(all->d, o);
      break;
    case TRILHA_ROUTE_OWED_UNPLACED:
      report_unplaced(all->d, o);
      break;
    case TRILHA_ROUTE_SURPLUS:
      report_surplus(all->d, o);
      break;
    default:
      (is_missing ? report_missing : report_move)(all->d, o);
  }
  return TRILHA_OK;
}

void trilha_doctor_route_obstacles(trilha_doctor *d, trilha_buffer *explained) {
  obstacles all = {.d = d, .explained = explained};
  trilha_error error = {0};
  if (trilha_inspect_route_obstacles(d->outbox, report, &all, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
}

typedef struct sought {
  const char *name, *type;
  bool is_declared;
} sought;

static trilha_status compare(void *user, const trilha_declared_handler *handler) {
  sought *s = user;
  s->is_declared |= trilha_text_is(handler->name, s->name) && trilha_text_is(handler->type_pattern, s->type);
  return TRILHA_OK;
}

bool trilha_doctor_is_declared_live(trilha_doctor *d, const char *name, const char *type) {
  sought s = {name, type, false};
  return trilha_inspect_declared_handlers(d->outbox, compare, &s, NULL) == TRILHA_OK && s.is_declared;
}
