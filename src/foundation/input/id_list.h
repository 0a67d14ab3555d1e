/* input/id_list: a list of ids, one on each line, as an editor, a spreadsheet or a database export writes it. */
#ifndef TRILHA_INPUT_ID_LIST_H
#define TRILHA_INPUT_ID_LIST_H

#include "base/text.h"

enum { TRILHA_ID_ROW_CELLS = 2 };

/* Its texts are valid during the visit. */
typedef struct trilha_id_row {
  size_t line;                            /* from 1 */
  trilha_text text;                       /* the whole row, without the blanks around it */
  size_t count;                           /* of cells that are not empty; at least 1 */
  trilha_text cells[TRILHA_ID_ROW_CELLS]; /* the first of those, without quotes, and terminated */
} trilha_id_row;
typedef trilha_status (*trilha_id_row_visit)(void *user, const trilha_id_row *row, trilha_error *err);

/* Visits the rows of a decoded file. Any character of `separators` ends a cell, unless it is quoted as in CSV. Empty
 * rows, byte order marks and Excel's "sep=" line are skipped. Only the caller can recognise a heading. */
trilha_status trilha_id_list_read(trilha_text text, const char *separators, trilha_id_row_visit visit, void *user,
                                  trilha_error *err) TRILHA_MUST_USE;

#endif
