/* redaction: what the value of x-redacao says, and which names are coordinates. */
#include "json/number.h"
#include "redaction/redaction_internal.h"
#include "redaction/subjects.h"

bool trilha_rule_is_pointer(const trilha_json_value *value) {
  if (value == NULL || value->type != TRILHA_JSON_STRING || value->size == 0 || value->u.text[0] != '/') return false;
  const char *text = value->u.text;
  for (uint32_t i = 0; i < value->size; i++)
    if (text[i] == '~' && (i + 1 == value->size || (text[i + 1] != '0' && text[i + 1] != '1'))) return false;
  return true;
}

static const char *const FORM_NAMES[TRILHA_FORMS] = {[TRILHA_FORM_DIGITS] = "digitos",
                                                     [TRILHA_FORM_LOWER_CASE] = "minusculas",
                                                     [TRILHA_FORM_ALPHANUMERIC] = "alfanumerica"};

const char *trilha_subject_form_name(trilha_subject_form form) {
  return FORM_NAMES[form];
}

static trilha_subject_form form_of(const trilha_json_value *seal) {
  const trilha_json_value *name = trilha_json_member(seal, "forma");
  for (int form = TRILHA_FORM_EXACT + 1; form < TRILHA_FORMS; form++)
    if (trilha_json_is(name, FORM_NAMES[form])) return (trilha_subject_form)form;
  return TRILHA_FORM_EXACT;
}

bool trilha_subject_kind_valid(trilha_text kind) {
  for (size_t i = 0; i < kind.size; i++) {
    const char c = kind.data[i];
    if (!((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.')) return false;
  }
  return kind.size != 0 && kind.size <= TRILHA_SUBJECT_KIND_MAX;
}

trilha_text trilha_rule_subject(const trilha_json_value *value) {
  const trilha_json_value *seal = trilha_json_member(value, "selar"), *subject = trilha_json_member(seal, "titular");
  if (!trilha_rule_is_pointer(subject)) return (trilha_text){NULL, 0};
  uint32_t known = 1;
  if (seal->size > 1) known += trilha_subject_kind_valid(trilha_json_member_string(seal, "categoria"));
  if (seal->size > known) known += form_of(seal) != TRILHA_FORM_EXACT;
  return seal->size == known ? trilha_json_text(subject) : (trilha_text){NULL, 0};
}

trilha_subject_ref trilha_rule_subject_ref(const trilha_json_value *rule, const trilha_json_value *value) {
  const trilha_json_value *seal = trilha_json_member(rule, "selar");
  if (seal == NULL || seal->size == 1) return (trilha_subject_ref){.value = value};
  return (trilha_subject_ref){value, trilha_json_member_string(seal, "categoria"), form_of(seal)};
}

const trilha_json_value *trilha_rule_next_seal(const trilha_json_value *schema, const trilha_json_value *after) {
  for (const trilha_json_value *at = after == NULL ? schema : after, *end = trilha_json_next(schema); at + 1 < end;
       at++)
    if (trilha_json_is(at, TRILHA_REDACTION_KEYWORD) && trilha_rule_subject(at + 1).data != NULL) return at + 1;
  return NULL;
}

static uint8_t rounding(const trilha_json_value *places) {
  int64_t n = 0;
  if (places->type != TRILHA_JSON_NUMBER || !trilha_number_to_i64(trilha_json_text(places), &n) || n < 0 ||
      n > TRILHA_RULE_PLACES_MAX)
    return TRILHA_RULE_NONE;
  return (uint8_t)(TRILHA_RULE_ROUND + n);
}

uint8_t trilha_rule_of(const trilha_json_value *value) {
  if (value->type == TRILHA_JSON_STRING) {
    trilha_text text = trilha_json_text(value);
    if (trilha_text_is(text, "manter")) return TRILHA_RULE_KEEP;
    if (trilha_text_is(text, "hash")) return TRILHA_RULE_HASH;
    if (trilha_text_is(text, "remover")) return TRILHA_RULE_REMOVE;
    return TRILHA_RULE_NONE;
  }
  if (value->type != TRILHA_JSON_OBJECT) return TRILHA_RULE_NONE;
  bool sealed = trilha_rule_subject(value).data != NULL;
  if (sealed && value->size == 1) return TRILHA_RULE_SEAL;
  if (value->size != (sealed ? 2U : 1U)) return TRILHA_RULE_NONE;
  const trilha_json_value *places = trilha_json_member(value, "arredondar");
  if (places != NULL) return rounding(places);
  if (!sealed)
    return trilha_json_is(trilha_json_member(value, "manter"), "tudo") ? TRILHA_RULE_WHOLE : TRILHA_RULE_NONE;
  const trilha_json_value *hash = trilha_json_member(value, "hash");
  return hash != NULL && hash->type == TRILHA_JSON_TRUE ? TRILHA_RULE_HASH : TRILHA_RULE_NONE;
}

static bool keeps(uint8_t rule) {
  return rule == TRILHA_RULE_KEEP || rule == TRILHA_RULE_WHOLE;
}

uint8_t trilha_rule_merge(uint8_t a, uint8_t b) {
  if (a == TRILHA_RULE_NONE || a == b) return b;
  if (b == TRILHA_RULE_NONE) return a;
  return keeps(a) && keeps(b) ? TRILHA_RULE_WHOLE : TRILHA_RULE_REMOVE;
}

static size_t digits_at(trilha_text text, size_t at) {
  size_t count = 0;
  while (at + count < text.size && text.data[at + count] >= '0' && text.data[at + count] <= '9') count++;
  return count;
}

/* Accepts what decimal types print and read: "+1", "007.5", ".5", "5." and "1E+3" as well as JSON's own spelling. */
trilha_text trilha_leaf_decimal(const trilha_json_value *leaf, char room[TRILHA_DECIMAL_TEXT_MAX + 2]) {
  const trilha_text none = {NULL, 0};
  if (leaf->type == TRILHA_JSON_NUMBER) return trilha_json_text(leaf);
  if (leaf->type != TRILHA_JSON_STRING || leaf->size == 0 || leaf->size > TRILHA_DECIMAL_TEXT_MAX) return none;
  trilha_text text = trilha_json_text(leaf);
  size_t at = text.data[0] == '-' || text.data[0] == '+' ? 1 : 0, size = 0;
  if (text.data[0] == '-') room[size++] = '-';
  size_t whole = digits_at(text, at), fraction = 0;
  for (; whole > 1 && text.data[at] == '0'; whole--) at++;
  if (whole == 0) room[size++] = '0';
  for (size_t i = 0; i < whole; i++) room[size++] = text.data[at++];
  if (at < text.size && text.data[at] == '.') fraction = digits_at(text, ++at);
  if (whole + fraction == 0) return none;
  if (fraction != 0) room[size++] = '.';
  for (size_t i = 0; i < fraction; i++) room[size++] = text.data[at++];
  if (at == text.size) return (trilha_text){room, size};
  if (text.data[at] != 'e' && text.data[at] != 'E') return none;
  size_t first = at + 1 < text.size && (text.data[at + 1] == '-' || text.data[at + 1] == '+') ? at + 2 : at + 1;
  size_t exponent = digits_at(text, first);
  if (exponent == 0 || exponent > 2 || first + exponent != text.size) return none;
  while (at < text.size) room[size++] = text.data[at++];
  return (trilha_text){room, size};
}

bool trilha_coordinate_names_equal(trilha_text a, trilha_text b) {
  if (a.size != b.size) return false;
  for (size_t i = 0; i < a.size; i++) {
    /* ASCII letters only: these names have no others, and tolower() would ask the locale. */
    unsigned char x = (unsigned char)a.data[i], y = (unsigned char)b.data[i];
    if (x >= 'A' && x <= 'Z') x = (unsigned char)(x + 32);
    if (y >= 'A' && y <= 'Z') y = (unsigned char)(y + 32);
    if (x != y) return false;
  }
  return true;
}

/* Each row: a name and those that may stand beside it. */
static const struct {
  const char *name;
  const char *partners[4];
} COORDINATES[] = {
    {"lat", {"lng", "lon", "long", "longitude"}},
    {"latitude", {"longitude", "lng", "lon", "long"}},
    {"lng", {"lat", "latitude"}},
    {"lon", {"lat", "latitude"}},
    {"long", {"lat", "latitude"}},
    {"longitude", {"latitude", "lat"}},
};

trilha_text trilha_coordinate_partner(trilha_text name, size_t n) {
  for (size_t i = 0; n < 4 && i < sizeof COORDINATES / sizeof COORDINATES[0]; i++)
    if (trilha_coordinate_names_equal(name, trilha_text_of(COORDINATES[i].name)))
      return trilha_text_of(COORDINATES[i].partners[n]);
  return (trilha_text){NULL, 0};
}
