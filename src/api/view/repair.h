/* view/repair: the JSON members of dismissals, retirements and receivers' answers. */
#ifndef TRILHA_VIEW_REPAIR_H
#define TRILHA_VIEW_REPAIR_H

#include "trilha/repair.h"
#include "view/object.h"

void trilha_view_dismissed(trilha_buffer *out, const trilha_dismiss_counts *counts, bool dry_run);
void trilha_view_letters_purged(trilha_buffer *out, int64_t count, bool dry_run);
void trilha_view_dismissal(trilha_buffer *out, const trilha_dismissal *dismissal);
/* A dead letter, with its cause and its "dismissal" if it has them. Fills `error` if they cannot be read. */
void trilha_view_letter_with_dismissal(trilha_buffer *out, trilha *handle, const trilha_dead_letter *dead_letter,
                                       trilha_error *error);
void trilha_view_retired(trilha_buffer *out, const trilha_retire_options *options, const trilha_retire_counts *counts);
void trilha_view_answer(trilha_buffer *out, const trilha_outbox_answer *answer);

/* The heads of the lanes that a preview selected, for trilha_outbox_count_unreconciled(). Start it zeroed. */
typedef struct trilha_view_heads {
  trilha_text ids[TRILHA_OUTBOX_LANES_MAX];
  char texts[TRILHA_OUTBOX_LANES_MAX][36];
  size_t count;
} trilha_view_heads;
void trilha_view_heads_add(trilha_view_heads *heads, const trilha_outbox_lane *lane);

#endif
