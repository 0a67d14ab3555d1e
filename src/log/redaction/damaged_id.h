/* redaction/damaged_id: recognises the ids of subjects that a spreadsheet may have turned into other numbers. */
#ifndef TRILHA_REDACTION_DAMAGED_ID_H
#define TRILHA_REDACTION_DAMAGED_ID_H

#include "base/text.h"

/* Like 1.7E+11, 1,23457E+10 or 1e+05. The id's last digits are usually lost. `text` must be terminated. */
bool trilha_id_is_scientific(const char *text);
/* That, or like -17 or 17.5. Three digits after a point are a group of thousands. */
bool trilha_id_looks_damaged(trilha_text id);
/* Whether a JSON text has such an id as a whole string, or as a negative integer. */
bool trilha_id_is_spelled_in(trilha_text id, trilha_text json);

#endif
