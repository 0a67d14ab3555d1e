/* doctor/picture: the findings of a run, kept, counted and written as JSON. Module header. Not thread-safe. */
#ifndef TRILHA_DOCTOR_PICTURE_H
#define TRILHA_DOCTOR_PICTURE_H

#include "base/arena.h"
#include "doctor/doctor.h"

typedef struct trilha_tally {
  int64_t problems, warnings, unknown, passed; /* a problem or warning of a check that could not run is in both */
} trilha_tally;

void trilha_tally_add(trilha_tally *tally, const trilha_finding *finding);
/* "broken" with a problem; otherwise "unknown" if a check could not run; otherwise "fine". */
const char *trilha_tally_state(const trilha_tally *tally);

/* Zero-initialised it is empty. It keeps the findings that did not pass. One that it has no memory for still counts. */
typedef struct trilha_picture {
  trilha_tally tally;
  trilha_arena arena;
  trilha_buffer items; /* of trilha_finding */
} trilha_picture;

void trilha_picture_done(trilha_picture *picture);
/* A visitor for trilha_doctor_options, whose `user` is the picture. */
void trilha_picture_add(void *picture, const trilha_finding *finding);
void trilha_picture_merge(trilha_picture *into, const trilha_picture *from);
/* NULL after the last. */
const trilha_finding *trilha_picture_at(const trilha_picture *picture, size_t index);
bool trilha_finding_is(const trilha_finding *finding, const char *kind);

/* --- tenants.c: for a reader of some tenants ------------------------------------------------------------------ */

/* Adds what such a reader may know of one source's picture. True: lanes are blocked, so the caller checks each of the
 * reader's tenants with trilha_doctor_run_tenant(). */
bool trilha_picture_narrow(trilha_picture *narrow, const trilha_picture *of_source);
/* Adds the finding for a reader who has no tenant at all. */
void trilha_picture_without_tenants(trilha_picture *picture);

/* --- view.c --------------------------------------------------------------------------------------------------- */

/* The three kinds of reader, by what they may see of an error. */
typedef enum trilha_causes {
  TRILHA_CAUSES_NONE,   /* health reports, for readers that did not log in */
  TRILHA_CAUSES_REMOTE, /* the console and its API: of a database, only what the server said, or which file is unusable
                         */
  TRILHA_CAUSES_ALL     /* the terminal */
} trilha_causes;

typedef struct trilha_finding_style {
  trilha_causes causes;
  bool portuguese; /* use text_pt */
  bool without_actions;
} trilha_finding_style;

const char *trilha_finding_level_name(trilha_finding_level level);
/* The part of an error's text that `causes` allows; absent: none. */
trilha_text trilha_doctor_shown_cause(trilha_text code, trilha_text cause, trilha_causes causes);
/* Appends the first sentence for this reader, without its full stop. */
void trilha_finding_add_headline(trilha_buffer *out, const trilha_finding *finding, trilha_finding_style style);
/* Appends the text for this reader. It begins with the headline. */
void trilha_finding_add_text(trilha_buffer *out, const trilha_finding *finding, trilha_finding_style style);
/* Each adds members to a JSON object. */
void trilha_doctor_view_finding(trilha_buffer *out, const trilha_finding *finding, trilha_finding_style style);
void trilha_tally_view(trilha_buffer *out, const trilha_tally *tally);
/* The tally and "findings": problems, then checks that could not run, then warnings. */
void trilha_picture_view(trilha_buffer *out, const trilha_picture *picture, trilha_finding_style style);

#endif
