/* config: the configuration file as one command sees it: variables expanded, unused sections left out. */
#include <stdio.h>

#include "base/error.h"
#include "config/config_internal.h"

enum { VARIABLE_NAME_SIZE = 128 };

typedef struct expansion {
  const trilha_config_expansion *job;
  trilha_buffer pointer; /* of the current value */
  bool failed;
} expansion;

static size_t name_size(trilha_text text) {
  size_t size = 0;
  for (; size < text.size; size++) {
    char c = text.data[size];
    bool letter = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_';
    if (!letter && (size == 0 || c < '0' || c > '9')) break;
  }
  return size;
}

typedef struct reference {
  char name[VARIABLE_NAME_SIZE];
  trilha_text fallback; /* absent: the variable is required */
  size_t size;          /* of the whole reference */
} reference;

/* Reads ${NAME} or ${NAME:-fallback} at the start of `text`. Anything else is ordinary text, as in a password. */
static bool read_reference(trilha_text text, reference *ret) {
  if (text.size < 4 || memcmp(text.data, "${", 2) != 0) return false;
  size_t size = name_size((trilha_text){text.data + 2, text.size - 2});
  trilha_text rest = {text.data + 2 + size, text.size - 2 - size};
  bool has_fallback = rest.size > 2 && memcmp(rest.data, ":-", 2) == 0;
  if (size == 0 || size >= sizeof ret->name || rest.size == 0 || (!has_fallback && rest.data[0] != '}')) return false;
  const char *end = trilha_text_find(rest, '}');
  if (end == NULL) return false;
  *ret = (reference){.size = (size_t)(end - text.data) + 1};
  memcpy(ret->name, text.data + 2, size);
  if (has_fallback) ret->fallback = (trilha_text){rest.data + 2, (size_t)(end - rest.data) - 2};
  return true;
}

/* Returns NULL, or what is wrong with the variable in `ret_last`. An empty variable counts as unset. */
static const char *expand(const trilha_config_sources *sources, trilha_text text, trilha_buffer *out,
                          reference *ret_last) {
  if (text.data == NULL) return NULL;
  const char *last_brace = memrchr(text.data, '}', text.size);
  for (size_t at = 0; at < text.size;) {
    trilha_text rest = {text.data + at, text.size - at};
    if (rest.size >= 3 && memcmp(rest.data, "$${", 3) == 0) {
      trilha_buffer_add_string(out, "${");
      at += 3;
    } else if (last_brace != NULL && rest.data < last_brace && read_reference(rest, ret_last)) {
      const char *value = sources->environment == NULL ? NULL : sources->environment(ret_last->name);
      trilha_text found = value == NULL || value[0] == '\0' ? ret_last->fallback : trilha_text_of(value);
      if (found.data == NULL) return "is not set";
      if (!trilha_utf8_valid(found.data, found.size)) return "is not UTF-8";
      trilha_buffer_add_text(out, found);
      at += ret_last->size;
    } else {
      trilha_buffer_add_char(out, text.data[at++]);
    }
  }
  return NULL;
}

/* A collection is located at its first scalar. */
static trilha_yaml_place place_of(const expansion *e, const trilha_json_value *value) {
  while (value->type >= TRILHA_JSON_ARRAY && value->u.extent > 1) value++;
  if (value->type >= TRILHA_JSON_ARRAY || value->u.text == NULL) return (trilha_yaml_place){0};
  return trilha_yaml_map_find(e->job->map, (size_t)(value->u.text - e->job->document->text));
}

static void note_place(expansion *e, const trilha_json_value *value) {
  trilha_yaml_place place = place_of(e, value);
  place.offset = e->job->out->size;
  if (!trilha_yaml_map_add(e->job->out_map, place)) e->job->out->failed = TRILHA_NO_MEMORY;
}

static void write_string(expansion *e, const trilha_json_value *value, const trilha_json_value *rules) {
  const trilha_config_expansion *job = e->job;
  TRILHA_BUFFER_SCOPED text = {.max = TRILHA_YAML_JSON_BYTES_MAX};
  reference variable;
  const char *fault = expand(job->sources, trilha_json_text(value), &text, &variable);
  if (text.failed != TRILHA_OK) job->out->failed = text.failed;
  if (fault != NULL) {
    char message[VARIABLE_NAME_SIZE + 80];
    snprintf(message, sizeof message, "uses the environment variable %s, which %s", variable.name, fault);
    trilha_yaml_place place = place_of(e, value);
    job->report(job->user, &(trilha_config_problem){job->sources->path, place.line, place.column,
                                                    trilha_buffer_text(&e->pointer), trilha_text_of(message)});
    e->failed = true;
  } else if (trilha_text_equal(trilha_buffer_text(&text), trilha_json_text(value))) {
    trilha_json_write(job->out, value);
  } else {
    trilha_config_write_value(job->out, trilha_buffer_text(&text).data, trilha_json_member_string(rules, "type"));
  }
}

static bool is_selected(const trilha_config_sources *sources, const trilha_json_value *source) {
  for (size_t i = 0; i < sources->source_name_count; i++)
    if (trilha_text_equal(sources->source_names[i], trilha_json_member_string(source, "name"))) return true;
  return sources->source_name_count == 0 && sources->entry == NULL;
}

static bool is_other_entry(const trilha_config_sources *sources, const trilha_json_value *entry) {
  const char *key = strcmp(sources->part, "consumers") == 0 ? "colony" : "name";
  TRILHA_BUFFER_SCOPED name = {.max = TRILHA_YAML_JSON_BYTES_MAX};
  reference variable;
  return expand(sources, trilha_json_member_string(entry, key), &name, &variable) != NULL ||
         !trilha_text_is(trilha_buffer_text(&name), sources->entry);
}

static bool has_fault(const expansion *e, const trilha_json_value *value) {
  const trilha_json_value *end = trilha_json_next(value);
  for (; value < end; value++) {
    TRILHA_BUFFER_SCOPED text = {.max = TRILHA_YAML_JSON_BYTES_MAX};
    reference variable;
    if (value->type == TRILHA_JSON_STRING && expand(e->job->sources, trilha_json_text(value), &text, &variable) != NULL)
      return true;
  }
  return false;
}

/* Whether the command can do without a member that the schema knows: it uses no setting of that section, or a flag or
 * variable replaces a value that cannot be expanded. */
static bool is_left_out(const expansion *e, const trilha_json_value *key, bool is_section) {
  const trilha_config_expansion *job = e->job;
  if (is_section && !trilha_config_uses(job->sources, trilha_json_text(key))) return true;
  for (trilha_setting s = 0; s < TRILHA_SETTING_COUNT; s++) {
    if (trilha_config_is_overridden(job->sources, s) && trilha_setting_find(job->document->values, s) == key + 1)
      return has_fault(e, key + 1);
  }
  return false;
}

static void write_node(expansion *e, const trilha_json_value *value, const trilha_json_value *rules, bool literal);

static void write_object(expansion *e, const trilha_json_value *object, const trilha_json_value *rules, bool literal) {
  const trilha_json_value *properties = trilha_json_member(rules, "properties"), *key = object + 1;
  size_t parent = e->pointer.size, written = 0;
  trilha_buffer_add_char(e->job->out, '{');
  for (uint32_t i = 0; i < object->size; i++, key = trilha_json_next(key + 1)) {
    const trilha_json_value *own = trilha_json_member_text(properties, trilha_json_text(key));
    if (own != NULL && is_left_out(e, key, parent == 0)) continue;
    if (written++ > 0) trilha_buffer_add_char(e->job->out, ',');
    trilha_json_write(e->job->out, key);
    trilha_buffer_add_char(e->job->out, ':');
    e->pointer.size = parent;
    trilha_buffer_add_char(&e->pointer, '/');
    trilha_json_pointer_add(&e->pointer, trilha_json_text(key));
    /* The alert command's variables are set when it runs, and its own shell expands them. */
    bool is_command = key + 1 == trilha_setting_find(e->job->document->values, TRILHA_SETTING_ALERTS_COMMAND);
    is_command |= e->job->sources->replaces_command && trilha_json_is(key, "command");
    write_node(e, key + 1, own, literal || is_command);
  }
  trilha_buffer_add_char(e->job->out, '}');
}

static void write_array(expansion *e, const trilha_json_value *array, const trilha_json_value *rules, bool literal) {
  bool of_sources = trilha_text_is(trilha_buffer_text(&e->pointer), "/sources");
  const trilha_json_value *item = array + 1;
  const trilha_config_sources *sources = e->job->sources;
  size_t parent = e->pointer.size, written = 0;
  const bool of_entries =
      sources->entry != NULL && array == trilha_json_member(e->job->document->values, sources->part);
  trilha_buffer_add_char(e->job->out, '[');
  for (uint32_t i = 0; i < array->size; i++, item = trilha_json_next(item)) {
    if (of_entries && is_other_entry(sources, item)) continue;
    if (written++ > 0) trilha_buffer_add_char(e->job->out, ',');
    e->pointer.size = parent;
    trilha_buffer_add_format(&e->pointer, "/%u", i);
    bool unused = of_sources && !is_selected(e->job->sources, item) && has_fault(e, item);
    write_node(e, item, trilha_json_member(rules, "items"), literal || unused);
  }
  trilha_buffer_add_char(e->job->out, ']');
}

/* Recurses no deeper than the schema. What the schema does not know is copied, for the validation to refuse. */
static void write_node(expansion *e, const trilha_json_value *value, const trilha_json_value *rules, bool literal) {
  note_place(e, value);
  if (rules != NULL && value->type == TRILHA_JSON_OBJECT)
    write_object(e, value, rules, literal);
  else if (rules != NULL && value->type == TRILHA_JSON_ARRAY)
    write_array(e, value, rules, literal);
  else if (rules != NULL && value->type == TRILHA_JSON_STRING && !literal)
    write_string(e, value, rules);
  else
    trilha_json_write(e->job->out, value);
}

trilha_status trilha_config_expand(const trilha_config_expansion *job, trilha_error *err) {
  expansion e = {.job = job};
  write_node(&e, job->document->values, job->schema, false);
  trilha_status status = trilha_buffer_check(&e.pointer, err);
  trilha_buffer_done(&e.pointer);
  if (status == TRILHA_OK) status = trilha_buffer_check(job->out, err);
  return status == TRILHA_OK && e.failed ? TRILHA_INVALID : status;
}
