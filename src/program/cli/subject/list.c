/* cli/subject/list: see list.h. Errors and JSON name a line by its number, because they often end up in logs. */
#include "cli/subject/list.h"

#include "base/error.h"
#include "cli/subject/records.h"
#include "cli/subject/spellings.h"
#include "input/id_list.h"
#include "redaction/damaged_id.h"
#include "view/object.h"

enum { LIST_BYTES_MAX = 64 << 20, LINES_NAMED_MAX = 20, GUESSES_BATCH = 1000 };

typedef struct line {
  size_t number;
  trilha_subject_state state;
  char subject_id[TRILHA_SUBJECT_ID_SIZE];
  bool damaged;
} line;

static const char *const STATES[] = {[TRILHA_SUBJECT_UNKNOWN] = "nobody",
                                     [TRILHA_SUBJECT_AMBIGUOUS] = "ambiguous",
                                     [TRILHA_SUBJECT_NEVER_SEALED] = "never_sealed",
                                     [TRILHA_SUBJECT_ERASED] = "erased",
                                     [TRILHA_SUBJECT_SEALED] = "sealed"};

static line *line_at(const trilha_cli_subject_list *list, size_t index) {
  return (line *)(void *)list->lines.data + index;
}

static const char *state_of(const line *l) {
  return l->damaged ? "damaged" : STATES[l->state];
}

static bool never_had_a_key(const line *l) {
  return l->state == TRILHA_SUBJECT_UNKNOWN || l->state == TRILHA_SUBJECT_NEVER_SEALED;
}

/* A subject may contain a comma, so a row of several cells is taken whole. */
static trilha_status add_row(void *user, const trilha_id_row *row, trilha_error *error) {
  trilha_cli_subject_list *list = user;
  trilha_text subject = row->count == 1 ? row->cells[0] : row->text;
  subject.data = trilha_arena_copy(&list->arena, subject);
  trilha_buffer_append(&list->subjects, &subject, sizeof subject);
  trilha_buffer_append(&list->lines, &(line){.number = row->line}, sizeof(line));
  if (subject.data == NULL || list->subjects.failed != TRILHA_OK || list->lines.failed != TRILHA_OK)
    return trilha_error_no_memory(error);
  list->count++;
  return TRILHA_OK;
}

static void report_not_covered(trilha_cli_subject_list *list, const char *tenant_id, const char *detail) {
  if (list->exact) return;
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
  trilha_buffer_add_format(
      &detail, "line %zu has readable events %s: if it is the same person, repeat the request %s; if not, add --exact",
      l->number, how, how);
  report_not_covered(list, match->tenant_id.data, detail.data);
  return TRILHA_OK;
}

/* --- damaged lines --------------------------------------------------------------------------------------------- */

/* Other spellings of some lines. They are only looked up, never erased. */
typedef struct guesses {
  trilha_arena arena;
  trilha_buffer texts, lines; /* a trilha_text and a line * for each */
  size_t count, answered;
  line *current;
  bool no_memory;
} guesses;

static void add_guess(void *user, trilha_text spelling) {
  guesses *g = user;
  spelling.data = trilha_arena_copy(&g->arena, spelling);
  trilha_buffer_append(&g->texts, &spelling, sizeof spelling);
  trilha_buffer_append(&g->lines, (const void *)&g->current, sizeof(line *));
  g->no_memory |= spelling.data == NULL || g->texts.failed != TRILHA_OK || g->lines.failed != TRILHA_OK;
  g->count++;
}

/* Stops before the search in other tenants. */
static trilha_status note_guess(void *user, const trilha_subject_match *match) {
  guesses *g = user;
  line *l = ((line **)(void *)g->lines.data)[match->index];
  l->damaged |= match->state == TRILHA_SUBJECT_SEALED;
  return ++g->answered == g->count ? TRILHA_CANCELLED : TRILHA_OK;
}

static trilha_status look_up_guesses(guesses *g, trilha_subject_request request, trilha *handle, trilha_error *error) {
  trilha_error own = {0};
  if (g->no_memory) return trilha_error_no_memory(error);
  request.subjects = (const trilha_text *)(void *)g->texts.data;
  request.subject_count = g->count;
  if (g->count == 0 || trilha_subjects_match(handle, &request, note_guess, g, &own) == TRILHA_OK) return TRILHA_OK;
  return g->answered == g->count ? TRILHA_OK : trilha_error_copy(error, &own);
}

static bool is_refused_alone(trilha *handle, trilha_subject_request request, trilha_text subject) {
  trilha_error error = {0};
  request.subject = subject;
  request.subject_count = 0;
  request.dry_run = true;
  request.force = false;
  return trilha_subject_erase(handle, &request, NULL, &error) != TRILHA_OK &&
         strcmp(error.code, "SUBJECT_AMBIGUOUS") == 0;
}

/* Ordinary lists name people without sealed events, so matching nobody is not enough to refuse a line. */
static trilha_status find_damage(trilha_cli_subject_list *list, const trilha_subject_request *request, trilha *handle,
                                 trilha_error *error) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < list->count;) {
    guesses g = {0};
    for (; i < list->count && g.count < GUESSES_BATCH; i++) {
      const trilha_text text = request->subjects[i];
      g.current = line_at(list, i);
      if (g.current->state == TRILHA_SUBJECT_SEALED)
        g.current->damaged = trilha_id_looks_damaged(text) && is_refused_alone(handle, *request, text);
      else if (trilha_id_is_scientific(text.data))
        g.current->damaged = true;
      else if (never_had_a_key(g.current))
        trilha_cli_spell_originals(text.data, add_guess, &g);
    }
    status = look_up_guesses(&g, *request, handle, error);
    trilha_arena_done(&g.arena);
    trilha_buffer_done(&g.texts);
    trilha_buffer_done(&g.lines);
  }
  return status;
}

/* --- the list -------------------------------------------------------------------------------------------------- */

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
  if (trilha_subjects_match(handle, request, keep_match, list, &own) != TRILHA_OK) {
    if (list->matched < list->count) return trilha_error_copy(error, &own);
    /* An unreachable archive must not delay the erasure. */
    trilha_error_while(&own, "looking for these subjects in other tenants");
    report_not_covered(list, NULL, own.text);
  }
  return find_damage(list, request, handle, error);
}

/* Returns whether any line has this state. */
static bool name_lines(const trilha_cli_subject_list *list, const char *state, trilha_buffer *out) {
  size_t count = 0;
  trilha_buffer_clear(out);
  for (size_t i = 0; i < list->count; i++)
    if (strcmp(state_of(line_at(list, i)), state) == 0 && count++ < LINES_NAMED_MAX)
      trilha_buffer_add_format(out, "%sline %zu", count == 1 ? "" : ", ", line_at(list, i)->number);
  if (count > LINES_NAMED_MAX) trilha_buffer_add_format(out, " and %zu more", count - LINES_NAMED_MAX);
  trilha_buffer_add_format(out, " of %s", list->path);
  return count != 0;
}

trilha_status trilha_cli_subject_list_check(trilha_cli_subject_list *list, bool force, trilha_error *error) {
  TRILHA_BUFFER_SCOPED lines = {0};
  if (name_lines(list, "ambiguous", &lines))
    return trilha_error_set(error, TRILHA_INVALID, "SUBJECT_AMBIGUOUS",
                            "%s: ambiguous, because the subject's form drops punctuation and would read 17.0 as "
                            "170. Nobody is erased. Export one column as text, or write only the id's digits",
                            trilha_buffer_text(&lines).data);
  if (!force && name_lines(list, "nobody", &lines)) {
    list->incomplete = true;
    trilha_cli_say(list->cli, "%s: nothing was sealed for this subject; check the spelling, the tenant and the kind",
                   "%s: nada foi selado para este titular; confira a grafia, o tenant e a categoria",
                   trilha_buffer_text(&lines).data);
  }
  if (!name_lines(list, "damaged", &lines)) return TRILHA_OK;
  list->incomplete = true;
  if (!force)
    return trilha_error_set(error, TRILHA_NOT_FOUND, "SUBJECT_NOT_FOUND",
                            "%s: the id looks damaged (lost leading zeros, written as a number, or with other "
                            "columns), so nobody on the list is erased. Export one column as text. If the list is "
                            "right, add --force",
                            trilha_buffer_text(&lines).data);
  trilha_cli_say(list->cli, "%s: the id looks damaged, and --force takes it as written",
                 "%s: o id parece danificado, e --force o aceita como está", trilha_buffer_text(&lines).data);
  return TRILHA_OK;
}

void trilha_cli_subject_list_print(const trilha_cli_subject_list *list) {
  static const char *const headings[] = {"LINE", "SUBJECT", "STATE", "ID"};
  trilha_cli_rows rows;
  trilha_cli_rows_begin(&rows, list->cli, headings, sizeof headings / sizeof headings[0]);
  for (size_t i = 0; i < list->count; i++, rows.count++) {
    const line *l = line_at(list, i);
    trilha_cli_table_add_number(&rows.table, (int64_t)l->number);
    trilha_cli_table_add(&rows.table, ((const trilha_text *)(void *)list->subjects.data)[i]);
    trilha_cli_table_add(&rows.table, trilha_text_of(state_of(l)));
    trilha_cli_table_add(&rows.table, trilha_text_of(l->subject_id[0] == '\0' ? NULL : l->subject_id));
  }
  trilha_cli_rows_end(&rows, TRILHA_OK, (trilha_cli_words){"", ""});
  trilha_cli_flush(&list->cli->out);
}

void trilha_cli_subject_list_view(trilha_buffer *out, const trilha_cli_subject_list *list) {
  trilha_json_open_array(out, "lines");
  for (size_t i = 0; i < list->count; i++) {
    const line *l = line_at(list, i);
    trilha_json_open(out);
    trilha_json_put_number(out, "line", (int64_t)l->number);
    trilha_json_put_string(out, "state", state_of(l));
    trilha_json_put_string(out, "titular_id", l->subject_id[0] == '\0' ? NULL : l->subject_id);
    trilha_json_close(out);
  }
  trilha_json_close_array(out);
}

void trilha_cli_subject_list_done(trilha_cli_subject_list *list) {
  trilha_arena_done(&list->arena);
  trilha_buffer_done(&list->subjects);
  trilha_buffer_done(&list->lines);
}
