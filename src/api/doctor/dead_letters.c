/* doctor/dead_letters: the check of the log's dead letters, with each colony's most frequent error. */
#include "base/arena.h"
#include "doctor/check.h"
#include "doctor/example.h"
#include "trilha/browse.h"
#include "trilha/cause.h"

/* Those of a colony's dead letters that are pending, or those that have used up their attempts. */
typedef struct share {
  int64_t count, largest, causes;
  trilha_text error, since, cause_id, error_class, location; /* of the largest group */
} share;

typedef struct colony {
  struct colony *next;
  const char *name;
  share pending, exhausted;
} colony;

typedef struct census {
  trilha_arena arena;
  colony *first;
} census;

static colony *colony_of(census *c, trilha_text name) {
  colony **link = &c->first;
  while (*link != NULL && !trilha_text_is(name, (*link)->name)) link = &(*link)->next;
  if (*link != NULL) return *link;
  const char *copy = trilha_arena_copy(&c->arena, name);
  *link = copy == NULL ? NULL : trilha_arena_zalloc(&c->arena, sizeof **link);
  if (*link != NULL) (*link)->name = copy;
  return *link;
}

static trilha_text keep(census *c, trilha_text text) {
  return text.data == NULL ? text : trilha_text_of(trilha_arena_copy(&c->arena, text));
}

static void add_to(census *c, share *s, int64_t count, const trilha_dead_letter_group *group) {
  s->count += count;
  s->causes += count > 0;
  if (count <= s->largest) return;
  s->largest = count;
  s->error = trilha_text_of(trilha_arena_copy(&c->arena, group->error));
  s->since = trilha_text_of(trilha_arena_copy(&c->arena, group->first_at));
  s->cause_id = keep(c, group->cause->id);
  s->error_class = keep(c, group->cause->error_class);
  s->location = keep(c, group->cause->location);
}

static trilha_status note_group(void *user, const trilha_dead_letter_group *group) {
  colony *one = colony_of(user, group->colonia);
  if (one == NULL) return TRILHA_NO_MEMORY;
  add_to(user, &one->pending, group->count - group->failed_permanent, group);
  add_to(user, &one->exhausted, group->failed_permanent, group);
  return TRILHA_OK;
}

/* The list of groups is limited, and the statistics are not. */
static trilha_status count_pending(trilha_doctor *d, census *c, trilha_error *error) {
  trilha_dead_letter_statistics *counts = NULL;
  trilha_status status = trilha_dead_letter_stats(d->log, &counts, error);
  for (size_t i = 0; status == TRILHA_OK && i < counts->count; i++) {
    colony *one = colony_of(c, trilha_text_of(counts->pendentes_por_colonia[i].colonia));
    if (one == NULL)
      status = TRILHA_NO_MEMORY;
    else
      one->pending.count = counts->pendentes_por_colonia[i].pendentes;
  }
  trilha_dead_letter_statistics_free(counts);
  return status;
}

static void describe(trilha_doctor *d, const char *kind, const colony *one, const share *s) {
  d->about = (trilha_finding_about){.kind = kind,
                                    .colonia = trilha_text_of(one->name),
                                    .cause = s->error,
                                    .cause_id = s->causes > 1 ? (trilha_text){0} : s->cause_id,
                                    .error_class = s->error_class,
                                    .error_location = s->location,
                                    .since = s->since,
                                    .count = s->count,
                                    .actions = TRILHA_ACTION_RETRY_DEAD_LETTERS | TRILHA_ACTION_DISMISS_DEAD_LETTERS};
  if (s->causes > 1)
    trilha_doctor_extra(d, TRILHA_EXTRA_EXAMPLE, "There are several causes. The most frequent has %lld",
                        "Há várias causas. A mais frequente tem %lld", (long long)s->largest);
  trilha_doctor_add_thrower(d);
  d->about.cause_id = s->cause_id; /* a dismissal takes only the cause that the finding shows */
  trilha_doctor_extra(d, TRILHA_EXTRA_COMMANDS, "`trilha dlq list` shows {it|them}",
                      "`trilha dlq list` mostra os detalhes");
  trilha_doctor_fix(d, "retry --reason 'handler fixed' --yes");
  trilha_doctor_fix_option(d, "colony", trilha_text_of(one->name));
  if (one->pending.count > 0 && one->exhausted.count > 0)
    trilha_doctor_fix_option(d, "status", trilha_text_of(s == &one->pending ? "pendente" : "failed_permanent"));
}

static bool is_held_in_copy(trilha_doctor *d, const colony *one) {
  const trilha_dead_letters_retry_options oldest = {.colonia = trilha_text_of(one->name), .dry_run = true, .limit = 1};
  trilha_error error = {0};
  return trilha_dead_letters_retry(d->log, &oldest, &(trilha_dead_letters_retried){0}, &error) == TRILHA_CONFLICT &&
         strcmp(error.code, "COPY_HELD") == 0;
}

static void report(trilha_doctor *d, const colony *one) {
  if (is_held_in_copy(d, one)) {
    trilha_doctor_report_copy(d);
    return;
  }
  if (one->pending.count > 0) {
    describe(d, "dead_letters", one, &one->pending);
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "%s failed to handle %lld {event|events}. Fix the handler and retry, or dismiss {it|them}",
        "%s não conseguiu tratar %lld {evento|eventos}. Corrija o handler e tente de novo, ou dispense-{o|os}",
        one->name, (long long)one->pending.count);
  }
  if (one->exhausted.count == 0) return;
  describe(d, "dead_letters_exhausted", one, &one->exhausted);
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      "%s has %lld {dead letter|dead letters} with no attempts left. Fix the handler and retry, or dismiss {it|them}",
      "%s tem %lld {dead letter|dead letters} sem mais tentativas. Corrija o handler e tente de novo, ou "
      "dispense-{a|as}",
      one->name, (long long)one->exhausted.count);
}

void trilha_doctor_dead_letters(trilha_doctor *d) {
  census c = {0};
  trilha_error error = {0};
  const trilha_dead_letter_groups_filter filter = {.by_cause = true};
  trilha_status status = trilha_dead_letter_groups(d->log, &filter, note_group, &c, &error);
  if (status == TRILHA_OK && c.first != NULL) status = count_pending(d, &c, &error);
  if (status != TRILHA_OK) trilha_doctor_report_failure(d, status, &error);
  for (const colony *one = c.first; status == TRILHA_OK && one != NULL; one = one->next) report(d, one);
  trilha_arena_done(&c.arena);
}
