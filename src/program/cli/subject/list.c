/* cli/subject/list: see list.h. Errors and JSON name a line by its number, because they often end up in logs. */
#include "cli/subject/list.h"

#include "base/error.h"
#include "cli/subject/records.h"
#include "input/id_list.h"
#include "view/object.h"

enum { LIST_BYTES_MAX = 64 << 20, LINES_NAMED_MAX = 20 };

typedef struct line {
  size_t number;
  trilha_subject_state state;
  char subject_id[TRILHA_SUBJECT_ID_SIZE];
} line;

static const char *const STATES[] = {[TRILHA_SUBJECT_UNKNOWN] = "nobody",
                                     [TRILHA_SUBJECT_AMBIGUOUS] = "ambiguous",
                                     [TRILHA_SUBJECT_NEVER_SEALED] = "never_sealed",
                                     [TRILHA_SUBJECT_ERASED] = "erased",
                                     [TRILHA_SUBJECT_SEALED] = "sealed"};

static line *line_at(const trilha_cli_subject_list *list, size_t index) {
  return (line *)(void *)list->lines.data + index;
}

/* A subject may contain a comma, so a row of several cells is taken whole. If it is no subject, the lookup refuses it.
 */
static trilha_status add_row(void *user, const trilha_id_row *row, trilha_error *error) {
  trilha_cli_subject_list *list = user;
  trilha_text subject = row->count == 1 ? row->cells[0] : row->text;
  if (!trilha_utf8_valid(subject.data, subject.size) || trilha_text_find(subject, '\0') != NULL)
    return trilha_error_set(error, TRILHA_INVALID, "FILE_ENCODING",
                            "line %zu of %s is not UTF-8 text: save the list as CSV in UTF-8", row->line, list->path);
  subject.data = trilha_arena_copy(&list->arena, subject);
  trilha_buffer_append(&list->subjects, &subject, sizeof subject);
  trilha_buffer_append(&list->lines, &(line){.number = row->line}, sizeof(line));
  if (subject.data == NULL || list->subjects.failed != TRILHA_OK || list->lines.failed != TRILHA_OK)
    return trilha_error_no_memory(error);
  list->count++;
  return TRILHA_OK;
}

static void report_not_covered(trilha_cli_subject_list *list, const char *tenant_id, const char *detail) {
  list->incomplete = true;
  trilha_cli_subject_notice(
      list->cli,
      &(trilha_subject_record){.kind = "tenant", .state = "not_covered", .source = tenant_id, .detail = detail});
}

static trilha_status keep_match(void *user, const trilha_subject_match *match) {
  TRILHA_BUFFER_SCOPED detail = {0};
  trilha_cli_subject_list *list = user;
  line *l = line_at(list, match->index);
  if (!match->elsewhere) {
    list->matched++;
    l->state = match->state;
    memcpy(l->subject_id, match->subject_id, sizeof l->subject_id);
    return TRILHA_OK;
  }
  const char *how = match->tenant_id.data == NULL ? "without a tenant" : "with this tenant";
  trilha_buffer_add_format(&detail, "line %zu has readable events %s: if it is the same person, repeat the request %s",
                           l->number, how, how);
  report_not_covered(list, match->tenant_id.data, detail.data);
  return TRILHA_OK;
}

trilha_status trilha_cli_subject_list_read(trilha_cli_subject_list *list, trilha_subject_request *request,
                                           trilha *handle, trilha_error *error) {
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_error own = {0};
  trilha_status status = trilha_cli_read_file(list->path, LIST_BYTES_MAX, &text, error);
  if (status == TRILHA_OK) status = trilha_id_list_read(trilha_buffer_text(&text), ",;\t", add_row, list, error);
  if (status != TRILHA_OK) return status;
  if (list->count == 0)
    return trilha_error_set(error, TRILHA_NOT_FOUND, "SUBJECT_NOT_FOUND", "%s lists no subject: write one on each line",
                            list->path);
  request->subjects = (const trilha_text *)(void *)list->subjects.data;
  request->subject_count = list->count;
  if (trilha_subjects_match(handle, request, keep_match, list, &own) == TRILHA_OK) return TRILHA_OK;
  if (list->matched < list->count) return trilha_error_copy(error, &own);
  /* An unreachable archive must not delay the erasure. */
  trilha_error_while(&own, "looking for these subjects in other tenants");
  report_not_covered(list, NULL, own.text);
  return TRILHA_OK;
}

trilha_status trilha_cli_subject_list_refuse(const trilha_cli_subject_list *list, trilha_subject_state state,
                                             trilha_error *error) {
  TRILHA_BUFFER_SCOPED lines = {0};
  size_t count = 0;
  for (size_t i = 0; i < list->count; i++)
    if (line_at(list, i)->state == state && count++ < LINES_NAMED_MAX)
      trilha_buffer_add_format(&lines, "%sline %zu", count == 1 ? "" : ", ", line_at(list, i)->number);
  if (count > LINES_NAMED_MAX) trilha_buffer_add_format(&lines, " and %zu more", count - LINES_NAMED_MAX);
  if (count == 0 || lines.failed != TRILHA_OK) return trilha_buffer_check(&lines, error);
  if (state == TRILHA_SUBJECT_AMBIGUOUS)
    return trilha_error_set(error, TRILHA_INVALID, "SUBJECT_AMBIGUOUS",
                            "%s of %s: ambiguous, because the subject's form drops punctuation and would read 17.0 as "
                            "170. Nobody is erased. Export one column as text, or write only the id's digits",
                            lines.data, list->path);
  return trilha_error_set(error, TRILHA_NOT_FOUND, "SUBJECT_NOT_FOUND",
                          "%s of %s: nothing was sealed for this subject, so nobody on the list is erased. Remove "
                          "headings and other columns, and check leading zeros, the tenant and the kind. If the list "
                          "is right, add --force, which also erases messages that are only in an outbox",
                          lines.data, list->path);
}

void trilha_cli_subject_list_print(const trilha_cli_subject_list *list) {
  static const char *const headings[] = {"LINE", "SUBJECT", "STATE", "ID"};
  trilha_cli_rows rows;
  trilha_cli_rows_begin(&rows, list->cli, headings, sizeof headings / sizeof headings[0]);
  for (size_t i = 0; i < list->count; i++, rows.count++) {
    const line *l = line_at(list, i);
    trilha_cli_table_add_number(&rows.table, (int64_t)l->number);
    trilha_cli_table_add(&rows.table, ((const trilha_text *)(void *)list->subjects.data)[i]);
    trilha_cli_table_add(&rows.table, trilha_text_of(STATES[l->state]));
    trilha_cli_table_add(&rows.table, trilha_text_of(l->subject_id[0] == '\0' ? NULL : l->subject_id));
  }
  trilha_cli_rows_end(&rows, TRILHA_OK, (trilha_cli_words){"", ""});
  trilha_cli_flush(&list->cli->out);
}

void trilha_cli_subject_list_view(trilha_buffer *out, const trilha_cli_subject_list *list) {
  trilha_view_open_array(out, "lines");
  for (size_t i = 0; i < list->count; i++) {
    const line *l = line_at(list, i);
    trilha_view_open(out);
    trilha_view_number(out, "line", (int64_t)l->number);
    trilha_view_string(out, "state", STATES[l->state]);
    trilha_view_string(out, "titular_id", l->subject_id[0] == '\0' ? NULL : l->subject_id);
    trilha_view_close(out);
  }
  trilha_view_close_array(out);
}

void trilha_cli_subject_list_done(trilha_cli_subject_list *list) {
  trilha_arena_done(&list->arena);
  trilha_buffer_done(&list->subjects);
  trilha_buffer_done(&list->lines);
}
