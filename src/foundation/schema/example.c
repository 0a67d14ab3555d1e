/* Example values for a case. Candidates are guessed from the keywords; the validator decides which are valid. */
#include "json/number.h"
#include "schema/inclusion_internal.h"

enum { EXAMPLE_DEPTH = 12 }; /* required members nested deeper than this are taken for an endless recursion */

typedef struct search {
  trilha_analysis *a;
  const trilha_case *c;
  const trilha_example_wish *wish;
  trilha_example_test test;
  void *user;
  int depth;
} search;

static bool offer(const search *s, trilha_buffer *take_json) {
  if (take_json->failed == TRILHA_NO_MEMORY) s->a->no_memory = true;
  bool accepted = take_json->failed == TRILHA_OK && !trilha_analysis_exhausted(s->a) &&
                  s->test(s->user, trilha_buffer_text(take_json));
  trilha_buffer_done(take_json);
  return accepted;
}

static bool offer_value(const search *s, const trilha_json_value *value, unsigned type) {
  if (value == NULL || trilha_types_of(value) != type) return false;
  trilha_buffer json = {.max = TRILHA_EXAMPLE_BYTES_MAX};
  trilha_json_write(&json, value);
  return offer(s, &json);
}

static bool offer_list(const search *s, const trilha_json_value *list, unsigned type) {
  if (list == NULL || list->type != TRILHA_JSON_ARRAY) return false;
  TRILHA_EACH_ITEM(item, list) {
    if (offer_value(s, item, type)) return true;
  }
  return false;
}

/* --- strings ------------------------------------------------------------------------------------------------------ */

static bool offer_string(const search *s, trilha_text text) {
  if (!trilha_utf8_valid(text.data, text.size)) return false;
  trilha_buffer json = {.max = TRILHA_EXAMPLE_BYTES_MAX};
  trilha_json_write_string(&json, text);
  return offer(s, &json);
}

/* A match of the case's pattern, or else `length` times the filler. */
static bool offer_made_string(const search *s, size_t length, char filler) {
  if (length >= TRILHA_EXAMPLE_BYTES_MAX) return false;
  TRILHA_BUFFER_SCOPED text = {.max = TRILHA_EXAMPLE_BYTES_MAX};
  const trilha_json_value *pattern = trilha_case_keyword(s->c, KW_PATTERN);
  if (pattern != NULL) {
    trilha_example_of_pattern(&text, trilha_json_text(pattern), 0);
    size_t shortest = text.size;
    trilha_buffer_clear(&text);
    trilha_example_of_pattern(&text, trilha_json_text(pattern), length > shortest ? length - shortest : 0);
  }
  while (text.size < length && text.failed == TRILHA_OK) trilha_buffer_add_char(&text, filler);
  if (text.failed == TRILHA_NO_MEMORY) s->a->no_memory = true;
  return offer_string(s, trilha_buffer_text(&text));
}

static bool search_strings(const search *s) {
  static const char *const formats[][2] = {{"date-time", "2026-01-01T00:00:00Z"},
                                           {"date", "2026-01-01"},
                                           {"time", "00:00:00Z"},
                                           {"duration", "P1D"},
                                           {"email", "ana@example.com"},
                                           {"idn-email", "ana@example.com"},
                                           {"uuid", "00000000-0000-4000-8000-000000000000"},
                                           {"uri", "https://example.com/"},
                                           {"iri", "https://example.com/"},
                                           {"ipv4", "192.0.2.1"},
                                           {"ipv6", "2001:db8::1"},
                                           {"json-pointer", "/a"},
                                           {"relative-json-pointer", "0"}};
  const trilha_json_value *format = trilha_case_keyword(s->c, KW_FORMAT);
  for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++)
    if (trilha_json_is(format, formats[i][0]) && offer_string(s, trilha_text_of(formats[i][1]))) return true;
  const trilha_case *near = s->wish->near == NULL ? s->c : s->wish->near;
  size_t least = trilha_case_least(s->c, KW_MIN_LENGTH), most = trilha_case_most(near, KW_MAX_LENGTH);
  const size_t lengths[] = {least == 0 ? 1 : least, least, most == SIZE_MAX ? least + 8 : most + 1};
  for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++)
    for (const char *filler = "abc0A!"; *filler != '\0'; filler++)
      if (offer_made_string(s, lengths[i], *filler)) return true;
  return false;
}

/* --- numbers ------------------------------------------------------------------------------------------------------ */

static bool offer_around(const search *s, int64_t number, unsigned type) {
  static const int steps[] = {0, 1, -1, 2, 3};
  static const char *const fractions[] = {".5", ".01", ".99", ".001"};
  size_t count = type == TRILHA_TYPES_INTEGER ? 1 : sizeof fractions / sizeof fractions[0];
  for (size_t i = 0; i < sizeof steps / sizeof steps[0] && number > INT64_MIN + 1 && number < INT64_MAX - 3; i++) {
    for (size_t k = 0; k < count; k++) {
      trilha_buffer json = {0};
      trilha_buffer_add_i64(&json, number + steps[i]);
      if (type != TRILHA_TYPES_INTEGER) trilha_buffer_add_string(&json, fractions[k]);
      if (offer(s, &json)) return true;
    }
  }
  return false;
}

static bool search_bounds(const search *s, const trilha_case *c, unsigned type) {
  static const schema_keyword bounds[] = {KW_MINIMUM, KW_EXCLUSIVE_MINIMUM, KW_MAXIMUM, KW_EXCLUSIVE_MAXIMUM,
                                          KW_MULTIPLE_OF};
  for (size_t i = 0; c != NULL && i < c->count; i++) {
    for (size_t k = 0; k < sizeof bounds / sizeof bounds[0]; k++) {
      const trilha_json_value *bound = c->parts[i].outline->kw[bounds[k]];
      if (bound == NULL) continue;
      if (offer_value(s, bound, type)) return true;
      TRILHA_BUFFER_SCOPED whole = {0};
      int64_t number = 0;
      if (trilha_number_write_rounded(&whole, trilha_json_text(bound), 0, NULL) == TRILHA_OK && whole.size != 0 &&
          trilha_number_to_i64(trilha_buffer_text(&whole), &number) && offer_around(s, number, type))
        return true;
    }
  }
  return false;
}

/* --- objects and arrays ------------------------------------------------------------------------------------------- */

static bool search_type(const search *s, unsigned type);

typedef struct pick {
  trilha_analysis *a;
  const trilha_seeds *seeds;
  trilha_buffer *out;
  unsigned skip; /* valid candidates to pass over */
} pick;

static bool append_if_valid(void *user, trilha_text json) {
  pick *p = user;
  if (trilha_analysis_validate(p->a, p->seeds, json) != TRILHA_VERDICT_VALID || p->skip-- > 0) return false;
  trilha_buffer_add_text(p->out, json);
  return true;
}

/* Appends a valid value for a member or item. */
static bool append_child(const search *s, trilha_seeds *seeds, unsigned variant, trilha_buffer *out) {
  static const unsigned order[] = {TRILHA_TYPES_STRING,  TRILHA_TYPES_INTEGER, TRILHA_TYPES_FRACTION,
                                   TRILHA_TYPES_BOOLEAN, TRILHA_TYPES_NULL,    TRILHA_TYPES_ARRAY,
                                   TRILHA_TYPES_OBJECT};
  size_t count = 0;
  for (size_t i = 0; i < seeds->count; i++)
    if (!seeds->items[i].optional) seeds->items[count++] = seeds->items[i];
  seeds->count = count;
  trilha_case *cases = NULL;
  if (s->depth >= EXAMPLE_DEPTH || !trilha_analysis_expand(s->a, seeds, TRILHA_TYPES_ANY, TRILHA_EXPAND_UNIONS, &cases))
    return false;
  pick p = {s->a, seeds, out, variant};
  const trilha_example_wish wish = {0};
  for (size_t i = 0; i < sizeof order / sizeof order[0]; i++) {
    for (const trilha_case *c = cases; c != NULL; c = c->next) {
      search inner = {s->a, c, &wish, append_if_valid, &p, s->depth + 1};
      if ((c->types & order[i]) != 0 && search_type(&inner, order[i])) return true;
    }
  }
  return false;
}

typedef struct members {
  trilha_buffer json;
  trilha_text names[TRILHA_ANALYSIS_PARTS_MAX];
  size_t count;
} members;

static bool add_member(const search *s, members *m, trilha_text name) {
  for (size_t i = 0; i < m->count; i++)
    if (trilha_text_equal(m->names[i], name)) return true;
  if (m->count == TRILHA_ANALYSIS_PARTS_MAX) return false;
  TRILHA_BUFFER_SCOPED value = {.max = TRILHA_EXAMPLE_BYTES_MAX};
  trilha_seeds seeds;
  trilha_case_member(s->c, name, &seeds);
  if (s->wish->value.data != NULL && trilha_text_equal(name, s->wish->name))
    trilha_buffer_add_text(&value, s->wish->value);
  else if (!append_child(s, &seeds, 0, &value))
    return false;
  if (value.failed == TRILHA_NO_MEMORY) s->a->no_memory = true;
  if (m->count != 0) trilha_buffer_add_char(&m->json, ',');
  m->names[m->count++] = name;
  trilha_json_write_string(&m->json, name);
  trilha_buffer_add_char(&m->json, ':');
  trilha_buffer_add_text(&m->json, trilha_buffer_text(&value));
  return true;
}

static bool search_object(const search *s) {
  static const char *const fillers[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
  members m = {.json = {.max = TRILHA_EXAMPLE_BYTES_MAX}};
  trilha_buffer_add_char(&m.json, '{');
  bool complete = true;
  for (size_t i = 0; i < s->c->count; i++) {
    TRILHA_EACH_ITEM(name, s->c->parts[i].outline->kw[KW_REQUIRED]) {
      complete = complete && add_member(s, &m, trilha_json_text(name));
    }
  }
  if (s->wish->value.data != NULL) complete = complete && add_member(s, &m, s->wish->name);
  size_t size = trilha_case_least(s->c, KW_MIN_PROPERTIES);
  if (s->wish->size > size) size = s->wish->size;
  for (size_t i = 0; complete && i < s->c->count; i++) {
    TRILHA_EACH_KEY(key, s->c->parts[i].outline->kw[KW_PROPERTIES]) {
      if (m.count < size) (void)add_member(s, &m, trilha_json_text(key));
    }
  }
  for (size_t i = 0; complete && m.count < size && size != SIZE_MAX && i < sizeof fillers / sizeof fillers[0]; i++)
    (void)add_member(s, &m, trilha_text_of(fillers[i]));
  trilha_buffer_add_char(&m.json, '}');
  if (complete) return offer(s, &m.json);
  trilha_buffer_done(&m.json);
  return false;
}

static bool search_array(const search *s) {
  const trilha_example_wish *wish = s->wish;
  size_t size = trilha_case_least(s->c, KW_MIN_ITEMS);
  if (wish->size > size) size = wish->size;
  if (wish->value.data != NULL && wish->index >= size) size = wish->index + 1;
  if (size == 0 && trilha_case_keyword(s->c, KW_CONTAINS) != NULL) size = 1;
  bool distinct = !wish->repeats && trilha_case_keyword(s->c, KW_UNIQUE_ITEMS) != NULL, complete = true;
  trilha_buffer json = {.max = TRILHA_EXAMPLE_BYTES_MAX};
  trilha_buffer_add_char(&json, '[');
  for (size_t i = 0; i < size && complete && json.failed == TRILHA_OK; i++) {
    trilha_seeds seeds;
    trilha_case_item(s->c, i, &seeds);
    if (i != 0) trilha_buffer_add_char(&json, ',');
    if (wish->value.data != NULL && i == wish->index)
      trilha_buffer_add_text(&json, wish->value);
    else
      complete = append_child(s, &seeds, distinct ? (unsigned)i : 0, &json);
  }
  trilha_buffer_add_char(&json, ']');
  if (complete) return offer(s, &json);
  trilha_buffer_done(&json);
  return false;
}

static bool search_type(const search *s, unsigned type) {
  if (trilha_analysis_exhausted(s->a)) return false;
  const trilha_json_value *only = trilha_case_keyword(s->c, KW_CONST), *listed = trilha_case_keyword(s->c, KW_ENUM);
  if (only != NULL) return offer_value(s, only, type);
  if (listed != NULL) return offer_list(s, listed, type);
  if (type == TRILHA_TYPES_NULL) return s->test(s->user, TRILHA_TEXT("null"));
  if (type == TRILHA_TYPES_BOOLEAN)
    return s->test(s->user, TRILHA_TEXT("true")) || s->test(s->user, TRILHA_TEXT("false"));
  if (type == TRILHA_TYPES_OBJECT ? search_object(s) : type == TRILHA_TYPES_ARRAY && search_array(s)) return true;
  for (size_t i = 0; i < s->c->count && s->wish->value.data == NULL; i++) {
    const trilha_json_value *node = s->c->parts[i].outline->node;
    if (offer_list(s, trilha_json_member(node, "examples"), type) ||
        offer_value(s, trilha_json_member(node, "example"), type) ||
        offer_value(s, trilha_json_member(node, "default"), type))
      return true;
  }
  if (type == TRILHA_TYPES_STRING) return search_strings(s);
  return (type & TRILHA_TYPES_NUMBER) != 0 &&
         (offer_around(s, 0, type) || search_bounds(s, s->wish->near, type) || search_bounds(s, s->c, type));
}

bool trilha_example_search(trilha_analysis *a, const trilha_case *c, unsigned type, const trilha_example_wish *wish,
                           trilha_example_test test, void *user) {
  const search s = {a, c, wish, test, user, 0};
  return search_type(&s, type);
}
