/* operations/call: the arguments and the result of one call. */
#include <stddef.h>

#include "base/error.h"
#include "operations/operations_internal.h"

#define ROW(kind, member, ...) \
  {.name = #member, .type = TRILHA_ARGUMENT_##kind, .offset = offsetof(trilha_arguments, member), __VA_ARGS__},
static const trilha_argument ARGUMENTS[] = {TRILHA_ARGUMENTS(ROW){0}};

const trilha_operation *trilha_operation_find(const char *name) {
  for (const trilha_operation *o = trilha_operations; o->name != NULL; o++)
    if (strcmp(o->name, name) == 0) return o;
  return NULL;
}

static bool is_among(const trilha_argument *a, trilha_text names) {
  for (size_t at = 0, size; at < names.size; at += size + 1) {
    size = strcspn(names.data + at, " |");
    if (trilha_text_is((trilha_text){names.data + at, size}, a->name)) return true;
  }
  return false;
}

const trilha_argument *trilha_operation_next(const trilha_operation *o, const trilha_argument *previous) {
  for (const trilha_argument *a = previous == NULL ? ARGUMENTS : previous + 1; a->name != NULL; a++)
    if (is_among(a, trilha_text_of(o->needs)) || is_among(a, trilha_text_of(o->takes)) ||
        is_among(a, trilha_text_of(o->needs_unless_dry)))
      return a;
  return NULL;
}

void trilha_operation_set(trilha_operation_call *call, const trilha_argument *a, trilha_text text, int64_t number) {
  void *value = (char *)&call->in + a->offset;
  if (a->type == TRILHA_ARGUMENT_FLAG)
    *(bool *)value = number != 0;
  else if (a->type == TRILHA_ARGUMENT_NUMBER)
    *(int64_t *)value = number;
  else
    *(trilha_text *)value = text;
}

/* Only texts can be needed. */
static bool lacks(const trilha_operation_call *call, const char *needs, trilha_argument_spelling spell,
                  trilha_buffer *names) {
  for (size_t size; needs != NULL && *needs != '\0'; needs += size + (needs[size] == ' ')) {
    bool is_met = false;
    size = strcspn(needs, " ");
    trilha_buffer_clear(names);
    for (const trilha_argument *a = ARGUMENTS; a->name != NULL; a++) {
      if (!is_among(a, (trilha_text){needs, size})) continue;
      is_met |= ((const trilha_text *)(const void *)((const char *)&call->in + a->offset))->size > 0;
      spell(names, a);
    }
    if (!is_met) return true;
  }
  return false;
}

bool trilha_operation_lacks(const trilha_operation_call *call, const char *also_needs, trilha_argument_spelling spell,
                            trilha_buffer *names) {
  return lacks(call, also_needs, spell, names) || lacks(call, call->operation->needs, spell, names) ||
         (!call->in.dry_run && lacks(call, call->operation->needs_unless_dry, spell, names));
}

trilha_status trilha_operation_run(trilha_operation_call *call, trilha_error *error) {
  trilha_status status = call->operation->run(call, error);
  if (status == TRILHA_OK) status = trilha_buffer_check(&call->rows, error);
  return status == TRILHA_OK ? trilha_buffer_check(&call->members, error) : status;
}

void trilha_operation_write(trilha_buffer *out, const trilha_operation_call *call, bool with_rows) {
  if (with_rows && call->operation->has_rows) {
    trilha_buffer_add_text(trilha_view_open_list(out), trilha_buffer_text(&call->rows));
    trilha_buffer_add_string(out, call->members.size > 0 ? "]," : "]");
  } else {
    trilha_json_open(out);
  }
  trilha_buffer_add_text(out, trilha_buffer_text(&call->members));
  trilha_json_close(out);
}

void trilha_operation_done(trilha_operation_call *call) {
  trilha_buffer_done(&call->rows);
  trilha_buffer_done(&call->members);
}

bool trilha_operation_read_digits(trilha_text text, int64_t *ret_number) {
  enum { NUMBER_DIGITS = 18 };
  *ret_number = 0;
  if (text.size == 0 || text.size > NUMBER_DIGITS) return false;
  for (size_t i = 0; i < text.size; i++) {
    if (text.data[i] < '0' || text.data[i] > '9') return false;
    *ret_number = *ret_number * 10 + (text.data[i] - '0');
  }
  return true;
}

trilha_status trilha_operation_read_after(trilha_text after, int64_t *ret_number, trilha_error *error) {
  if (trilha_operation_read_digits(after, ret_number) || after.data == NULL) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_INVALID, "REQUEST_INVALID",
                          "after must be \"0\", or `next` of the previous response");
}
