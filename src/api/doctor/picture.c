/* doctor/picture: see picture.h. */
#include "doctor/picture.h"

void trilha_tally_add(trilha_tally *tally, const trilha_finding *finding) {
  tally->problems += finding->level == TRILHA_FINDING_PROBLEM;
  tally->warnings += finding->level == TRILHA_FINDING_WARNING;
  tally->unknown += finding->about.is_unknown;
  tally->passed += finding->level == TRILHA_FINDING_OK;
}

const char *trilha_tally_state(const trilha_tally *tally) {
  return tally->problems > 0 ? "broken" : tally->unknown > 0 ? "unknown" : "fine";
}

void trilha_picture_done(trilha_picture *picture) {
  trilha_arena_done(&picture->arena);
  trilha_buffer_done(&picture->items);
  *picture = (trilha_picture){0};
}

static bool keep_string(trilha_arena *arena, const char **string) {
  return *string == NULL || (*string = trilha_arena_copy(arena, trilha_text_of(*string))) != NULL;
}

static bool keep_text(trilha_arena *arena, trilha_text *text) {
  return text->data == NULL || (text->data = trilha_arena_copy(arena, *text)) != NULL;
}

static void keep(trilha_picture *picture, trilha_finding f) {
  trilha_finding_about *a = &f.about;
  const char **strings[] = {&f.check,
                            &f.subject,
                            &f.text,
                            &f.text_pt,
                            &f.fix,
                            &f.headline,
                            &f.headline_pt,
                            &f.extras.thrower,
                            &f.extras.example,
                            &f.extras.public_example,
                            &f.extras.commands,
                            &f.extras_pt.thrower,
                            &f.extras_pt.example,
                            &f.extras_pt.public_example,
                            &f.extras_pt.commands};
  trilha_text *texts[] = {&a->code,     &a->cause,       &a->source,         &a->destination,
                          &a->tenant,   &a->colonia,     &a->instance,       &a->part,
                          &a->since,    &a->next_at,     &a->message_id,     &a->schema,
                          &a->cause_id, &a->error_class, &a->error_location, &a->message_type};
  for (size_t i = 0; i < sizeof strings / sizeof strings[0]; i++)
    if (!keep_string(&picture->arena, strings[i])) return;
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
    if (!keep_text(&picture->arena, texts[i])) return;
  trilha_buffer_append(&picture->items, &f, sizeof f);
}

void trilha_picture_add(void *picture, const trilha_finding *finding) {
  trilha_tally_add(&((trilha_picture *)picture)->tally, finding);
  if (finding->level != TRILHA_FINDING_OK) keep(picture, *finding);
}

void trilha_picture_merge(trilha_picture *into, const trilha_picture *from) {
  const trilha_finding *finding;
  into->tally.problems += from->tally.problems;
  into->tally.warnings += from->tally.warnings;
  into->tally.unknown += from->tally.unknown;
  into->tally.passed += from->tally.passed;
  for (size_t i = 0; (finding = trilha_picture_at(from, i)) != NULL; i++) keep(into, *finding);
}

const trilha_finding *trilha_picture_at(const trilha_picture *picture, size_t index) {
  if (index >= picture->items.size / sizeof(trilha_finding)) return NULL;
  return (const trilha_finding *)(const void *)picture->items.data + index;
}

bool trilha_finding_is(const trilha_finding *finding, const char *kind) {
  return finding->about.kind != NULL && strcmp(finding->about.kind, kind) == 0;
}
