/* cli/outbox/operation: see operation.h. */
#include "cli/outbox/operation.h"

#include "cli/core/messages.h"
#include "cli/core/outbox.h"
#include "cli/core/record.h"
#include "cli/outbox/sources.h"

static const char *option_of(const trilha_argument *a) {
  return a->in_command != NULL ? a->in_command : a->name;
}

static void spell(trilha_buffer *out, const trilha_argument *a) {
  trilha_buffer_add_format(out, "%s%s", out->size > 0 ? " / --" : "", option_of(a));
}

static trilha_outbox_options outbox_of(const trilha_cli_operation *o, const trilha_cli_args *args) {
  trilha_outbox_options where = trilha_cli_outbox_options(o->cli, args);
  if (o->schema != NULL) where.schema = o->schema;
  return where;
}

static void read_arguments(trilha_cli_operation *o, const trilha_cli_args *args) {
  trilha_arguments *in = &o->call.in;
  for (const trilha_argument *a = NULL; (a = trilha_operation_next(o->call.operation, a)) != NULL;) {
    const char *name = option_of(a);
    if (strcmp(a->name, "retry_ms") == 0) in->retry_ms = trilha_cli_retry_ms(o->cli, outbox_of(o, args));
    if (trilha_cli_has(args, name))
      trilha_operation_set(&o->call, a, trilha_cli_text(args, name),
                           a->type == TRILHA_ARGUMENT_NUMBER ? trilha_cli_number(args, name, 0) : 1);
    if (args->operand_count > 0 && strcmp(a->name, o->operand != NULL ? o->operand : "message_id") == 0)
      trilha_operation_set(&o->call, a, trilha_text_of(args->operands[0]), 0);
  }
  in->dry_run = o->cli->dry_run || (o->call.operation->previews && !trilha_cli_has(args, "yes") &&
                                    trilha_cli_own_option(o->cli->verb, "yes") != NULL);
}

typedef struct trilha_cli_listing {
  trilha_cli_rows rows;
  const trilha_cli_column *columns;
  trilha_cli_words none;
} listing;

static void add_to_table(listing *l, const trilha_buffer *json) {
  trilha_json_document *row = NULL;
  l->rows.count++;
  if (trilha_json_parse(trilha_buffer_text(json), &TRILHA_JSON_LIMITS, &row, NULL, NULL) != TRILHA_OK) {
    l->rows.table.cells.failed = TRILHA_NO_MEMORY;
    return;
  }
  for (const trilha_cli_column *c = l->columns; c->heading != NULL; c++) {
    const trilha_json_value *v = trilha_json_member(row->values, c->member);
    trilha_cli_table_add(&l->rows.table,
                         v == NULL || v->type == TRILHA_JSON_NULL ? (trilha_text){0} : trilha_json_text(v));
  }
  trilha_json_document_free(row);
}

static void on_row(trilha_operation_call *call, const void *record) {
  trilha_cli_operation *o = call->context;
  if (o->cli->json) trilha_cli_put_record(o->cli, &call->rows);
  if (!o->cli->json && o->listing != NULL) add_to_table(o->listing, &call->rows);
  if (!o->cli->json && o->print_row != NULL) o->print_row(o, record);
  trilha_buffer_clear(&call->rows);
}

static void on_progress(trilha_operation_call *call, int64_t count, bool checking) {
  static const trilha_cli_words words[] = {
      {"messages", "mensagens"}, {"messages checked", "mensagens conferidas"}, {"dead letters", "dead letters"}};
  trilha_cli_progress_show(((trilha_cli_operation *)call->context)->cli, count,
                           words[call->operation->on_log ? 2 : checking]);
}

static trilha_status report(trilha_cli_operation *o, trilha_error *error) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_document *document = NULL;
  trilha_operation_write(&json, &o->call, false);
  const trilha_status status =
      trilha_json_parse(trilha_buffer_text(&json), &TRILHA_JSON_LIMITS, &document, NULL, error);
  if (status != TRILHA_OK) return status;
  o->result = document->values;
  if (o->listing != NULL) trilha_cli_rows_end(&o->listing->rows, TRILHA_OK, o->listing->none);
  if (o->print != NULL && (!o->cli->json || o->prints_json))
    o->print(o);
  else if (!o->call.operation->is_list)
    trilha_cli_put_record(o->cli, &json);
  trilha_cli_flush(&o->cli->out);
  if (o->warn != NULL) o->warn(o);
  trilha_json_document_free(document);
  return TRILHA_OK;
}

static trilha_status open_outbox(trilha_cli_operation *o, const trilha_cli_args *args, trilha_error *error) {
  const trilha_outbox_options where = outbox_of(o, args);
  return trilha_outbox_open(&where, &o->call.outbox, error);
}

int trilha_cli_operate(trilha_cli_operation *o, const trilha_cli_args *args, const char *name) {
  char user[256];
  TRILHA_BUFFER_SCOPED missing = {0};
  trilha_operation_call *call = &o->call;
  call->operation = trilha_operation_find(name);
  call->in.user = trilha_cli_user(user, sizeof user);
  read_arguments(o, args);
  if (trilha_operation_lacks(call, NULL, spell, &missing))
    return trilha_cli_usage(o->cli, SAY_OPTION_MISSING, trilha_buffer_text(&missing).data);
  call->context = o;
  call->on_row = on_row;
  call->on_progress = o->cli->json && call->operation->has_rows ? NULL : on_progress;
  trilha *own_log = NULL;
  const int code = call->operation->on_log && call->log == NULL ? trilha_cli_open(o->cli, &own_log) : TRILHA_EXIT_OK;
  if (code != TRILHA_EXIT_OK) return code;
  if (own_log != NULL) call->log = own_log;
  trilha_error error = {0};
  trilha_cli_progress_begin(o->cli);
  trilha_status status = call->operation->on_log ? TRILHA_OK : open_outbox(o, args, &error);
  if (status == TRILHA_OK) status = trilha_operation_run(call, &error);
  trilha_cli_progress_hide(o->cli);
  if ((status == TRILHA_OK || call->is_partial) && report(o, &error) != TRILHA_OK) status = error.status;
  trilha_outbox_close(call->outbox);
  trilha_close(own_log);
  trilha_operation_done(call);
  return status == TRILHA_OK ? o->exit_status : trilha_cli_fail(o->cli, &error);
}

int trilha_cli_list(trilha_cli_operation *o, const trilha_cli_args *args, const char *name,
                    const trilha_cli_column *columns, trilha_cli_words none) {
  const char *headings[TRILHA_CLI_COLUMNS_MAX] = {0};
  listing l = {.columns = columns, .none = none};
  size_t count = 0;
  for (; columns[count].heading != NULL; count++) headings[count] = columns[count].heading;
  trilha_cli_rows_begin(&l.rows, o->cli, headings, count);
  for (size_t i = 0; i < count; i++) {
    l.rows.table.right[i] = columns[i].right;
    l.rows.table.firm[i] = columns[i].firm;
    l.rows.table.spare[i] = columns[i].spare;
  }
  o->listing = &l;
  const int code = trilha_cli_operate(o, args, name);
  o->listing = NULL;
  trilha_cli_table_done(&l.rows.table);
  return code;
}

long long trilha_cli_result(const trilha_cli_operation *o, const char *name) {
  const trilha_json_value *v = trilha_json_member(o->result, name);
  int64_t number = 0;
  if (v != NULL && v->type == TRILHA_JSON_STRING) /* a sequence */
    for (size_t i = 0; i < v->size; i++) number = number * 10 + (v->u.text[i] - '0');
  return v == NULL || v->type == TRILHA_JSON_STRING ? number
         : v->type == TRILHA_JSON_NUMBER            ? trilha_json_small(v)
                                                    : v->type == TRILHA_JSON_TRUE;
}
