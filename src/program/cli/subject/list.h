/* cli/list: the file of `trilha subject erase --list`, and whom each of its lines matches. */
#ifndef TRILHA_CLI_SUBJECT_LIST_H
#define TRILHA_CLI_SUBJECT_LIST_H

#include "base/arena.h"
#include "cli/core/cli_internal.h"
#include "trilha/subject.h"

/* Zero-initialise, and set `cli` and `path`. */
typedef struct trilha_cli_subject_list {
  trilha_cli *cli;
  const char *path;
  trilha_arena arena;
  trilha_buffer subjects, lines; /* one item for each row: a trilha_text, and a struct of list.c */
  size_t count, matched;
  bool exact;      /* the same id in another tenant is another person */
  bool incomplete; /* a person may stay readable, under another spelling or in an unstated tenant */
} trilha_cli_subject_list;

/* Reads the file, makes it the request's subjects, and looks them up. */
trilha_status trilha_cli_subject_list_read(trilha_cli_subject_list *list, trilha_subject_request *request,
                                           trilha *handle, trilha_error *error) TRILHA_MUST_USE;
/* Names the lines that match nobody. Fails with INVALID for ambiguous lines, and without `force` with NOT_FOUND for
 * damaged ones. */
trilha_status trilha_cli_subject_list_check(trilha_cli_subject_list *list, bool force,
                                            trilha_error *error) TRILHA_MUST_USE;
void trilha_cli_subject_list_print(const trilha_cli_subject_list *list);
/* Adds the member `lines`. */
void trilha_cli_subject_list_view(trilha_buffer *out, const trilha_cli_subject_list *list);
void trilha_cli_subject_list_done(trilha_cli_subject_list *list);

#endif
