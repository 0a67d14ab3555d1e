/* jobs/arguments: a job's JSON object as named lists of texts. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "jobs/jobs_internal.h"
#include "json/json.h"

/* The arguments that may have several values. */
static const char LISTS[] =
    "credentialProcess destinations files headers limits.runsAt maxInFlight outboxes.tenants retiredOrigins "
    "retiredRoutes routes "
    "sources tenantIds "
    "tipos where webhooks.allowNetworks webhooks.headers webhooks.secrets";
/* Those that may be objects. */
static const char OBJECTS[] = "erasures limits.rateLimit retention";
/* Those that are lists of objects. */
static const char OBJECT_LISTS[] = "handlers limits outboxes schedules webhooks";

typedef struct trilha_job_argument {
  const char *name;
  trilha_text *values;
  size_t count;
  bool is_object, is_ragged; /* ragged: its items are not all of one width */
  size_t width;              /* of the arrays in it; 0: it is flat */
  trilha_job *items;
  size_t item_count;
} argument;

static bool is_among(trilha_text name, const char *names) {
  for (size_t size; *names != '\0'; names += size + (names[size] == ' ')) {
    size = strcspn(names, " ");
    if (trilha_text_equal(name, (trilha_text){names, size})) return true;
  }
  return false;
}

static void measure_items(argument *a, const trilha_json_value *list) {
  for (const trilha_json_value *item = list + 1; item < trilha_json_next(list); item = trilha_json_next(item)) {
    const size_t width = (size_t)(trilha_json_next(item) - item) - 1;
    a->is_ragged |= (item != list + 1 && width != a->width) || (item->type == TRILHA_JSON_ARRAY && width != item->size);
    a->width = width;
  }
}

/* The items of nested arrays follow each other in a document, so one pass flattens them. */
static trilha_status add(trilha_job *job, trilha_text name, const trilha_json_value *value, trilha_error *err) {
  const trilha_json_value *end = trilha_json_next(value);
  argument *a = &job->arguments[job->argument_count++];
  *a = (argument){.name = trilha_arena_copy(&job->arena, name)};
  a->values = trilha_arena_array(&job->arena, (size_t)(end - value), sizeof *a->values);
  if (a->name == NULL || a->values == NULL) return trilha_error_no_memory(err);
  const bool is_list = is_among(name, LISTS);
  a->is_object = value->type == TRILHA_JSON_OBJECT && is_among(name, OBJECTS);
  if (value->type == TRILHA_JSON_ARRAY) measure_items(a, value);
  for (; !a->is_object && value < end; value++) {
    if (value->type == TRILHA_JSON_ARRAY && is_list) continue;
    if (value->type >= TRILHA_JSON_ARRAY || value->type == TRILHA_JSON_NULL)
      return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_INVALID", "%s must be %s", a->name,
                              is_list ? "an array of strings" : "a string, a number or a boolean");
    const trilha_text text = value->type >= TRILHA_JSON_NUMBER
                                 ? trilha_json_text(value)
                                 : trilha_text_of(value->type == TRILHA_JSON_TRUE ? "true" : "false");
    const char *copy = trilha_arena_copy(&job->arena, text);
    if (copy == NULL) return trilha_error_no_memory(err);
    a->values[a->count++] = (trilha_text){copy, text.size};
  }
  return TRILHA_OK;
}

static trilha_status add_all(trilha_job *job, const trilha_job_kind *kind, const char *prefix,
                             const trilha_json_value *object, trilha_error *err);

/* `name` is followed by a dot and a terminator. */
static trilha_status add_items(trilha_job *job, const trilha_job_kind *kind, trilha_text name,
                               const trilha_json_value *list, trilha_error *err) {
  size_t count = 0;
  bool fits = list->type == TRILHA_JSON_ARRAY;
  for (const trilha_json_value *item = list + 1; fits && item < trilha_json_next(list); item = trilha_json_next(item)) {
    fits = item->type == TRILHA_JSON_OBJECT;
    count++;
  }
  if (!fits)
    return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_INVALID", "%.*s must be an array of objects", (int)name.size,
                            name.data);
  argument *a = &job->arguments[job->argument_count++];
  *a = (argument){.name = trilha_arena_copy(&job->arena, name)};
  a->items = trilha_arena_array(&job->arena, count + 1, sizeof *a->items);
  if (a->name == NULL || a->items == NULL) return trilha_error_no_memory(err);
  trilha_status status = TRILHA_OK;
  for (const trilha_json_value *item = list + 1; status == TRILHA_OK && a->item_count < count;
       item = trilha_json_next(item)) {
    a->items[a->item_count] = (trilha_job){0};
    status = add_all(&a->items[a->item_count++], kind, name.data, item, err);
  }
  return status;
}

/* `prefix` is empty, or the name of the argument that `object` is, with a dot. */
static trilha_status add_members(trilha_job *job, const trilha_job_kind *kind, const char *prefix,
                                 const trilha_json_value *object, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (const trilha_json_value *key = object + 1; status == TRILHA_OK && key < trilha_json_next(object);
       key = trilha_json_next(key + 1)) {
    TRILHA_BUFFER_SCOPED path = {0};
    trilha_buffer_add_string(&path, prefix);
    trilha_buffer_add_text(&path, trilha_json_text(key));
    trilha_buffer_add_char(&path, '.');
    if (path.failed != TRILHA_OK) return trilha_error_no_memory(err);
    const trilha_text name = {trilha_buffer_text(&path).data, path.size - 1};
    if (kind->arguments != NULL &&
        (!is_among(name, kind->arguments) || trilha_text_find(trilha_json_text(key), '.') != NULL))
      return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_INVALID", "%s has no argument '%.*s'; it has: %s",
                              kind->name, (int)name.size, name.data,
                              *kind->arguments == '\0' ? "none" : kind->arguments);
    if (key[1].type == TRILHA_JSON_NULL) continue;
    status = is_among(name, OBJECT_LISTS) ? add_items(job, kind, name, key + 1, err) : add(job, name, key + 1, err);
    if (status == TRILHA_OK && key[1].type == TRILHA_JSON_OBJECT)
      status = add_members(job, kind, name.data, key + 1, err);
  }
  return status;
}

static trilha_status add_all(trilha_job *job, const trilha_job_kind *kind, const char *prefix,
                             const trilha_json_value *object, trilha_error *err) {
  if (object->type != TRILHA_JSON_OBJECT)
    return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_INVALID", "the arguments must be a JSON object");
  job->arguments = trilha_arena_array(&job->arena, (size_t)(trilha_json_next(object) - object), sizeof *job->arguments);
  return job->arguments == NULL ? trilha_error_no_memory(err) : add_members(job, kind, prefix, object, err);
}

/* Arguments can be passwords and keys. */
static void wipe(trilha_text text) {
  explicit_bzero((void *)(uintptr_t)text.data, text.size);
}

trilha_status trilha_job_arguments_read(trilha_job *job, const trilha_job_kind *kind, const char *json,
                                        trilha_error *err) {
  trilha_json_document *document = NULL;
  if (json == NULL) return TRILHA_OK;
  trilha_status status = trilha_json_parse(trilha_text_of(json), &TRILHA_JSON_LIMITS, &document, NULL, err);
  if (status != TRILHA_OK) return status;
  status = add_all(job, kind, "", document->values, err);
  wipe((trilha_text){document->text, document->text_size});
  trilha_json_document_free(document);
  return status;
}

void trilha_job_arguments_done(trilha_job *job) {
  for (size_t i = 0; i < job->argument_count; i++)
    for (size_t j = 0; j < job->arguments[i].count; j++) wipe(job->arguments[i].values[j]);
  for (size_t i = 0; i < job->argument_count; i++)
    for (size_t j = 0; j < job->arguments[i].item_count; j++) trilha_job_arguments_done(&job->arguments[i].items[j]);
  trilha_arena_done(&job->arena);
}

trilha_job *trilha_job_items(const trilha_job *job, const char *name, size_t *ret_count) {
  *ret_count = 0;
  for (size_t i = job->argument_count; i-- > 0;) {
    if (strcmp(job->arguments[i].name, name) != 0) continue;
    *ret_count = job->arguments[i].item_count;
    return job->arguments[i].items;
  }
  return NULL;
}

const trilha_text *trilha_job_list(const trilha_job *job, const char *name, size_t *ret_count) {
  *ret_count = 0;
  for (size_t i = job->argument_count; i-- > 0;) {
    if (strcmp(job->arguments[i].name, name) != 0) continue;
    *ret_count = job->arguments[i].count;
    return job->arguments[i].values;
  }
  return NULL;
}

const trilha_text *trilha_job_tuples(trilha_job *job, const char *name, size_t width, size_t *ret_count) {
  const trilha_text *values = trilha_job_list(job, name, ret_count);
  bool fits = *ret_count % width == 0;
  for (size_t i = 0; i < job->argument_count; i++) {
    const argument *a = &job->arguments[i];
    if (strcmp(a->name, name) == 0 && (a->is_ragged || (a->width != 0 && a->width != width))) fits = false;
  }
  if (!fits)
    trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "each item of %s must be an array of %zu strings",
                     name, width);
  return values;
}

trilha_text trilha_job_text(const trilha_job *job, const char *name) {
  size_t count;
  const trilha_text *values = trilha_job_list(job, name, &count);
  return count == 0 ? (trilha_text){0} : values[0];
}

trilha_text trilha_job_required(trilha_job *job, const char *name) {
  const trilha_text text = trilha_job_text(job, name);
  if (text.size == 0) trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "%s is required", name);
  return text;
}

bool trilha_job_is_object(const trilha_job *job, const char *name) {
  for (size_t i = job->argument_count; i-- > 0;)
    if (strcmp(job->arguments[i].name, name) == 0) return job->arguments[i].is_object;
  return false;
}

const char *trilha_job_string(trilha_job *job, const char *name) {
  trilha_text text = trilha_job_text(job, name);
  if (trilha_text_find(text, '\0') != NULL)
    trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "%s must not contain U+0000", name);
  return text.data;
}

static int64_t integer_up_to(trilha_job *job, const char *name, trilha_text text, int64_t max) {
  if (text.data == NULL) return 0;
  errno = 0;
  long long number = strtoll(text.data, NULL, 10);
  if (text.size > 0 && strspn(text.data, "0123456789") == text.size && errno == 0 && number <= max) return number;
  trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "%s must be an integer from 0 to %lld", name,
                   (long long)max);
  return 0;
}

int64_t trilha_job_integer(trilha_job *job, const char *name) {
  return integer_up_to(job, name, trilha_job_text(job, name), INT64_MAX);
}

unsigned trilha_job_unsigned(trilha_job *job, const char *name) {
  return trilha_job_unsigned_item(job, name, trilha_job_text(job, name));
}

unsigned trilha_job_unsigned_item(trilha_job *job, const char *name, trilha_text item) {
  return (unsigned)integer_up_to(job, name, item, INT_MAX);
}

bool trilha_job_flag(trilha_job *job, const char *name) {
  const trilha_text text = trilha_job_text(job, name);
  if (trilha_text_is(text, "true")) return true;
  if (text.data != NULL && !trilha_text_is(text, "false"))
    trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "%s must be true or false", name);
  return false;
}
