/* doctor/instances: the check of the service's instances and parts, and what other checks ask about them. */
#include <stdio.h>

#include "base/error.h"
#include "doctor/check.h"
#include "trilha/inspect.h"

enum { PART_NAME_SIZE = 256, REPORT_OVERDUE_S = 8 /* instances report every 5 s */ };

static bool is_of_kind(const trilha_instance_part *part, const char *prefix) {
  return strncmp(part->name, prefix, strlen(prefix)) == 0;
}

/* A source's setup ends when it has succeeded. */
bool trilha_instance_part_ended(const trilha_instance_part *part) {
  return part != NULL && strcmp(part->state, "ended") == 0 && !is_of_kind(part, "setup/");
}

trilha_text trilha_instance_part_source(const trilha_instance_part *part) {
  if (part == NULL || !(is_of_kind(part, "worker/") || is_of_kind(part, "purge/") || is_of_kind(part, "setup/")))
    return (trilha_text){0};
  const char *source = strchr(part->name, '/') + 1;
  return (trilha_text){source, strcspn(source, "/")};
}

const trilha_instance_state *trilha_instances_running(const trilha_instances *instances) {
  const trilha_instance_state *found = NULL;
  for (size_t i = 0; instances != NULL && i < instances->count; i++)
    if (!instances->items[i]->silent && (found == NULL || (instances->items[i]->file_changed && !found->file_changed)))
      found = instances->items[i];
  return found;
}

static int health_of(const trilha_instance_part *part) {
  return part == NULL ? 0 : part->failing ? 1 : trilha_instance_part_ended(part) ? 2 : part->settling ? 4 : 3;
}

static const trilha_instance_part *healthiest(const trilha_instances *instances, const char *sought) {
  const trilha_instance_part *best = NULL;
  for (size_t i = 0; instances != NULL && i < instances->count; i++)
    for (size_t k = 0; !instances->items[i]->silent && k < instances->items[i]->part_count; k++) {
      const trilha_instance_part *part = &instances->items[i]->parts[k];
      if (strcmp(part->name, sought) == 0 && health_of(part) > health_of(best)) best = part;
    }
  return best;
}

const trilha_instance_part *trilha_instances_part(const trilha_instances *instances, const char *kind, const char *name,
                                                  const char *detail) {
  char sought[PART_NAME_SIZE];
  if (snprintf(sought, sizeof sought, "%s/%s%s%s", kind, name, detail == NULL ? "" : "/",
               detail == NULL ? "" : detail) >= (int)sizeof sought)
    return NULL;
  return healthiest(instances, sought);
}

bool trilha_instances_settling(const trilha_instances *instances, const trilha_instance_part *part) {
  for (size_t i = 0; instances != NULL && i < instances->count; i++)
    if (!instances->items[i]->silent && instances->items[i]->reloading) return true;
  return part != NULL && part->settling && !part->failing;
}

/* An instance that runs its whole file replaces any other, also if that file has fewer parts. */
static bool is_replaced(const trilha_instances *instances, const trilha_instance_state *silent) {
  for (size_t i = 0; i < instances->count; i++)
    if (!instances->items[i]->silent && !instances->items[i]->partial) return true;
  for (size_t k = 0; k < silent->part_count; k++)
    if (!is_of_kind(&silent->parts[k], "setup/") && healthiest(instances, silent->parts[k].name) == NULL) return false;
  return trilha_instances_running(instances) != NULL;
}

/* An instance that was killed and replaced needs no attention. Returns the last of the others, or NULL. */
static const trilha_instance_state *last_silent(const trilha_instances *instances) {
  const trilha_instance_state *last = NULL;
  for (size_t i = 0; instances != NULL && i < instances->count; i++) {
    const trilha_instance_state *instance = instances->items[i];
    if (!instance->silent || instance->seen_at == NULL || is_replaced(instances, instance)) continue;
    if (last == NULL || strcmp(instance->seen_at, last->seen_at) > 0) last = instance;
  }
  return last;
}

/* --- remedies ------------------------------------------------------------------------------------------------- */

static void fix_by_reloading(trilha_doctor *d, const trilha_instance_state *instance, unsigned action) {
  trilha_doctor_fix_configured(d, "serve --reload");
  d->about.instance = trilha_text_of(instance->name);
  d->about.actions |= action;
}

/* A reload adds nothing to an instance that leaves parts out, unless its file has changed. */
static const trilha_instance_state *worth_reloading(const trilha_instances *instances) {
  const trilha_instance_state *running = trilha_instances_running(instances);
  if (running == NULL || running->file_changed) return running;
  for (size_t i = 0; i < instances->count; i++)
    if (!instances->items[i]->silent && !instances->items[i]->partial) return instances->items[i];
  return NULL;
}

bool trilha_doctor_fix_by_serving(trilha_doctor *d) {
  const trilha_instance_state *instance = worth_reloading(d->instances), *silent = last_silent(d->instances);
  if (instance == NULL && silent != NULL)
    trilha_doctor_evidence(d, "The instance %s no longer reports: if its process still exists, stop it first",
                           "A instância %s não informa mais seu estado: se o processo ainda existe, encerre-o antes",
                           silent->name);
  if (instance == NULL)
    trilha_doctor_fix_configured(d, "serve");
  else
    fix_by_reloading(d, instance, TRILHA_ACTION_RELOAD_INSTANCE);
  return trilha_instances_running(d->instances) != NULL;
}

/* No restart or reload helps a part whose login lacks its duty. False: this part fails otherwise. */
static bool fix_by_granting(trilha_doctor *d, const trilha_instance_part *part) {
  if (!part->failing || part->code == NULL || strcmp(part->code, "STORE_DENIED") != 0) return false;
  const bool is_worker = is_of_kind(part, "worker/");
  if (is_of_kind(part, "consumer/")) {
    trilha_doctor_fix(d, "grant LOGIN --duty writer");
  } else if (is_worker || is_of_kind(part, "purge/")) {
    trilha_doctor_fix_configured(d,
                                 is_worker ? "outbox grant LOGIN --duty relay" : "outbox grant LOGIN --duty operator");
    trilha_doctor_fix_option(d, "source", trilha_instance_part_source(part));
  } else {
    return false;
  }
  d->about.instance = trilha_text_of(part->instance->name);
  return true;
}

void trilha_doctor_fix_by_part(trilha_doctor *d, const trilha_instance_part *part) {
  d->about.part = trilha_text_of(part->name);
  if (!fix_by_granting(d, part)) fix_by_reloading(d, part->instance, TRILHA_ACTION_START_PART);
}

/* --- the check ------------------------------------------------------------------------------------------------ */

static void check_part(trilha_doctor *d, const trilha_instance_part *part) {
  const char *instance = part->instance->name, *code = part->code == NULL ? "?" : part->code;
  if (part->failing) {
    d->about = (trilha_finding_about){.kind = "part_failed",
                                      .code = trilha_text_of(part->code),
                                      .cause = trilha_text_of(part->cause),
                                      .count = part->failures};
    /* A reload changes nothing in the database. */
    if (trilha_doctor_may_be_lock(d->about.code) || trilha_text_is(d->about.code, "STORE_FULL") ||
        trilha_text_is(d->about.code, "STORE_REFUSED")) {
      trilha_doctor_explain(d, (trilha_stall){.part = part});
      trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "the part %s of %s fails with %s",
                           "a parte %s de %s falha com %s", part->name, instance, code);
      return;
    }
    trilha_doctor_fix_by_part(d, part);
    if (trilha_text_is(d->about.code, "KAFKA_UNAVAILABLE")) trilha_doctor_fix_configured(d, "kafka topics");
    if (d->about.actions == 0) {
      trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                           "the part %s of %s fails with %s. As the owner, grant its login the duty: the part then "
                           "restarts by itself",
                           "a parte %s de %s falha com %s. Como dono, conceda a função ao seu login: a parte então "
                           "reinicia sozinha",
                           part->name, instance, code);
      return;
    }
    d->about.actions |= TRILHA_ACTION_RELOAD_INSTANCE;
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "the part %s of %s fails with %s. Fix the cause: the part restarts by itself, and a reload "
                         "applies a changed file",
                         "a parte %s de %s falha com %s. Corrija a causa: a parte reinicia sozinha, e uma recarga "
                         "aplica um arquivo alterado",
                         part->name, instance, code);
  } else if (part->stalled_s > 0) {
    d->about = (trilha_finding_about){.kind = "part_stalled"};
    trilha_doctor_explain(d, (trilha_stall){.part = part, .seconds = part->stalled_s});
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "%s has made no progress for %lld s", "%s não avança há %lld s",
                         part->name, (long long)part->stalled_s);
  } else if (trilha_instance_part_ended(part)) {
    d->about = (trilha_finding_about){.kind = "part_ended", .since = trilha_text_of(part->since)};
    trilha_doctor_fix_by_part(d, part);
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING, "the part %s of %s was drained or has ended. A reload (SIGHUP) starts it again",
        "a parte %s de %s foi drenada ou terminou. Uma recarga (SIGHUP) a inicia de novo", part->name, instance);
  }
}

static void check_files(trilha_doctor *d, const trilha_instance_state *instance) {
  if (instance->file_missing == NULL) return;
  d->about = (trilha_finding_about){.kind = "file_missing", .instance = trilha_text_of(instance->name)};
  trilha_doctor_fix_configured(d, "config check");
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      "%s can no longer read the file of %s, so its next reload or start fails. Put the file back",
      "%s não consegue mais ler o arquivo de %s, e sua próxima recarga ou partida falhará. Restaure o arquivo",
      instance->name, instance->file_missing);
}

static void check_reload(trilha_doctor *d, const trilha_instance_state *instance) {
  if (instance->reloading) return;
  if (instance->reload_code != NULL) {
    d->about = (trilha_finding_about){.kind = "reload_refused",
                                      .code = trilha_text_of(instance->reload_code),
                                      .cause = trilha_text_of(instance->reload_cause),
                                      .since = trilha_text_of(instance->reload_at)};
    /* The code is that of any invalid file. */
    if (instance->reload_cause != NULL && strstr(instance->reload_cause, "needs a restart") != NULL) {
      d->about.instance = trilha_text_of(instance->name);
      trilha_buffer_add_string(&d->fix, "systemctl restart trilha-serve");
      trilha_doctor_report(
          d, TRILHA_FINDING_PROBLEM,
          "%s needs a restart. A reload cannot apply this change, so the old configuration runs. Restart the process",
          "%s precisa ser reiniciada. Uma recarga não aplica esta mudança, e a configuração antiga está em uso. "
          "Reinicie o processo",
          instance->name);
      return;
    }
    fix_by_reloading(d, instance, TRILHA_ACTION_RELOAD_INSTANCE);
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "%s refused its last reload (%s) and runs the old configuration. Correct the file, then reload",
        "%s recusou a última recarga (%s) e executa a configuração antiga. Corrija o arquivo e "
        "recarregue",
        instance->name, instance->reload_code);
  } else if (instance->file_changed) {
    d->about.kind = "file_changed";
    fix_by_reloading(d, instance, TRILHA_ACTION_RELOAD_INSTANCE);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "the configuration file has changed since %s read it, and the old configuration runs. Reload",
                         "o arquivo de configuração mudou desde que %s o leu, e a configuração antiga está em uso. "
                         "Recarregue",
                         instance->name);
  }
}

static void check_silent(trilha_doctor *d) {
  const trilha_instance_state *last = last_silent(d->instances);
  if (last == NULL) return;
  d->about = (trilha_finding_about){.kind = "service_silent",
                                    .instance = trilha_text_of(last->name),
                                    .since = trilha_text_of(last->seen_at),
                                    .is_unknown = true};
  trilha_doctor_fix_configured(d, "serve");
  trilha_doctor_report(
      d, TRILHA_FINDING_WARNING,
      "%s has not reported since %s. No other instance runs its parts. It was killed, hangs, or cannot reach the "
      "database, as after a change of password. Start or restart it",
      "%s não informa seu estado desde %s. Nenhuma outra instância executa suas partes. Ela foi encerrada à força, "
      "travou, ou não alcança o banco, como após uma troca de senha. Inicie-a ou reinicie-a",
      last->name, last->seen_at);
}

/* An instance that cannot store its report knows why. Anyone else sees only that no report arrives, and tries the same
 * write. */
static bool check_writes(trilha_doctor *d) {
  trilha_error error = {0};
  bool is_overdue = true;
  for (size_t i = 0; i < d->instances->count; i++) {
    const trilha_instance_state *instance = d->instances->items[i];
    const trilha_instance_error own = instance->unstored;
    is_overdue &= instance->silent || trilha_doctor_age_s(trilha_text_of(instance->seen_at)) >= REPORT_OVERDUE_S;
    if (own.code != NULL)
      trilha_error_set(&error, TRILHA_UNAVAILABLE, own.code, "%s", own.cause == NULL ? "" : own.cause);
  }
  if (is_overdue) (void)!trilha_inspect_writable(d->log, &error);
  /* A login may be meant only to read, and the server's check reports a read-only database. */
  if (error.status == TRILHA_OK || strcmp(error.code, "STORE_DENIED") == 0 ||
      strcmp(error.code, "STORE_READ_ONLY") == 0)
    return true;
  d->write_error = error;
  d->about = (trilha_finding_about){
      .kind = "writes_failing", .code = trilha_text_of(error.code), .cause = trilha_text_of(error.text)};
  trilha_doctor_explain(d, (trilha_stall){0});
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "the service cannot write to the database (%s)",
                       "o serviço não consegue gravar no banco (%s)", error.code);
  return false;
}

void trilha_doctor_service(trilha_doctor *d) {
  if (d->instances == NULL || d->instances->count == 0) {
    d->reported++; /* a library needs no service, and a failure to read the instances was reported */
    return;
  }
  if (check_writes(d)) check_silent(d);
  for (size_t i = 0; i < d->instances->count; i++) {
    const trilha_instance_state *instance = d->instances->items[i];
    if (instance->silent) continue;
    check_reload(d, instance);
    check_files(d, instance);
    for (size_t k = 0; k < instance->part_count; k++) check_part(d, &instance->parts[k]);
  }
}
