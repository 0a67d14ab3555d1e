/* doctor/dead_letters: the check of the log's dead letters, with each colony's most frequent error. */
#include "base/arena.h"
#include "doctor/check.h"
#include "trilha/browse.h"

/* Those of a colony's dead letters that are pending, or those that have used up their attempts. */
typedef struct share {
  int64_t count, largest;
  trilha_text error, since; /* of the largest group */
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

static void add_to(census *c, share *s, int64_t count, const trilha_dead_letter_group *group) {
  s->count += count;
  if (count <= s->largest) return;
  s->largest = count;
  s->error = trilha_text_of(trilha_arena_copy(&c->arena, group->error));
  s->since = trilha_text_of(trilha_arena_copy(&c->arena, group->first_at));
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

static void describe(trilha_doctor *d, const char *kind, const colony *one, const share *s, const char *fix) {
  d->about = (trilha_finding_about){.kind = kind,
                                    .colonia = trilha_text_of(one->name),
                                    .cause = s->error,
                                    .since = s->since,
                                    .count = s->count,
                                    .actions = TRILHA_ACTION_RETRY_DEAD_LETTERS | TRILHA_ACTION_DISMISS_DEAD_LETTERS};
  trilha_doctor_fix(d, fix);
  trilha_doctor_fix_option(d, "colony", trilha_text_of(one->name));
}

static void report(trilha_doctor *d, const colony *one) {
  if (one->pending.count > 0) {
    describe(d, "dead_letters", one, &one->pending, "dlq reprocess");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%s failed to handle %lld {event|events}. Read {it|them} with `trilha dlq list`, fix the "
                         "handler and retry {it|them}, or give {it|them} up with `trilha dlq dismiss --colony %s`",
                         "%s não conseguiu tratar %lld {evento|eventos}. Leia-{o|os} com `trilha dlq list`, corrija o "
                         "handler e tente-{o|os} de novo, ou desista {dele|deles} com `trilha dlq dismiss --colony %s`",
                         one->name, (long long)one->pending.count, one->name);
  }
  if (one->exhausted.count == 0) return;
  describe(d, "dead_letters_exhausted", one, &one->exhausted, "retry --reason 'handler fixed' --yes");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "%s has %lld {dead letter|dead letters} with no attempts left. Fix the handler and retry "
                       "{it|them}, or give {it|them} up with `trilha dlq dismiss --colony %s`",
                       "%s tem %lld {dead letter|dead letters} sem mais tentativas. Corrija o handler e tente-{a|as} "
                       "de novo, ou desista {dela|delas} com `trilha dlq dismiss --colony %s`",
                       one->name, (long long)one->exhausted.count, one->name);
}

void trilha_doctor_dead_letters(trilha_doctor *d) {
  census c = {0};
  trilha_error error = {0};
  trilha_status status = trilha_dead_letter_groups(d->log, (trilha_text){0}, note_group, &c, &error);
  if (status == TRILHA_OK && c.first != NULL) status = count_pending(d, &c, &error);
  if (status != TRILHA_OK) trilha_doctor_report_failure(d, status, &error);
  for (const colony *one = c.first; status == TRILHA_OK && one != NULL; one = one->next) report(d, one);
  trilha_arena_done(&c.arena);
}
