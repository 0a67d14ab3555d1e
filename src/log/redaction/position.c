/* Places of a payload as sets of subschemas, built on demand and remembered. */
#include "redaction/position.h"

#include <stdlib.h>

#include "base/hash.h"
#include "redaction/redaction_internal.h"

enum { SCANS_MAX = 16 };
enum { POSITIONS_KEPT = 1024 }; /* the payloads of a recursive schema can reach any number */

struct trilha_position {
  trilha_position *children, *next;
  void *further_items; /* the child from `prefix` on; those before it are in the table, under this address */
  trilha_text name;
  size_t prefix; /* all indexes from `prefix` on share one child */
  bool known[2], stores[2];
  bool seal_known, container;
  const trilha_json_value *seal;
  unsigned scans; /* for members; at SCANS_MAX they are indexed */
  size_t count;
  const trilha_outline *outlines[];
};

typedef struct trilha_position_note {
  uint32_t round;  /* in which it was queued last */
  bool barren;     /* it is known to store nothing */
  bool fertile[2]; /* it is known to store something: inside its members and items, and anywhere */
} note;

/* The subschemas that a position's `properties` have for one name. */
typedef struct listing {
  struct listing *next, *last;
  const trilha_json_value *node;
  trilha_position *child;
} listing;

static void release(trilha_schema_cache *cache) {
  trilha_positions *p = (trilha_positions *)cache;
  trilha_analysis_done(&p->analysis);
  free(p);
}

trilha_positions *trilha_positions_borrow(const trilha_schema *schema) {
  trilha_positions *p = (trilha_positions *)trilha_schema_cache_take(schema);
  if (p != NULL) return p;
  p = malloc(sizeof *p);
  if (p != NULL) *p = (trilha_positions){.cache = {release}, .analysis = {.schema = schema}};
  return p;
}

void trilha_positions_return(trilha_positions *take_positions) {
  trilha_positions *p = take_positions;
  if (p->analysis.no_memory || p->made > POSITIONS_KEPT || p->round > UINT32_MAX / 2)
    release(&p->cache);
  else
    trilha_schema_cache_put(p->analysis.schema, &p->cache);
}

static bool begin(trilha_positions *p) {
  size_t count = trilha_outline_count(p->analysis.schema);
  if (p->notes == NULL) p->notes = trilha_analysis_alloc(&p->analysis, count, sizeof *p->notes);
  if (p->queue == NULL) p->queue = trilha_analysis_alloc(&p->analysis, count, sizeof(const trilha_outline *));
  p->queued = 0;
  p->round++;
  return p->notes != NULL && p->queue != NULL;
}

static void add(trilha_positions *p, const trilha_json_value *node) {
  if (node == NULL) return;
  const trilha_outline *o = trilha_analysis_outline(&p->analysis, node);
  if (o->id == SIZE_MAX || p->notes[o->id].round == p->round) return;
  p->notes[o->id].round = p->round;
  p->queue[p->queued++] = o;
}

static void add_all(trilha_positions *p, const trilha_outline *o, const schema_keyword *keywords) {
  for (; *keywords != KW_NONE; keywords++) {
    const trilha_json_value *value = o->kw[*keywords];
    schema_shape shape = value == NULL ? SHAPE_NONE : trilha_schema_keyword_shape(*keywords);
    if (shape == SHAPE_LIST) {
      TRILHA_EACH_ITEM(item, value) add(p, item);
    } else if (shape == SHAPE_MAP || shape == SHAPE_MAP_OR_NAMES) {
      TRILHA_EACH_KEY(key, value) add(p, key + 1);
    } else {
      add(p, value);
    }
  }
}

static const schema_keyword IN_PLACE[] = {KW_REF,  KW_DYNAMIC_REF,       KW_ALL_OF,       KW_ANY_OF, KW_ONE_OF, KW_THEN,
                                          KW_ELSE, KW_DEPENDENT_SCHEMAS, KW_DEPENDENCIES, KW_NONE};
static const schema_keyword INSIDE[] = {KW_PROPERTIES, KW_PREFIX_ITEMS,      KW_ITEMS,
                                        KW_CONTAINS,   KW_UNEVALUATED_ITEMS, KW_NONE};

static trilha_position *from_queue(trilha_positions *p) {
  for (size_t i = 0; i < p->queued; i++) add_all(p, p->queue[i], IN_PLACE);
  trilha_position *at =
      p->queued == 0 ? NULL
                     : trilha_analysis_alloc(&p->analysis, 1, sizeof *at + p->queued * sizeof(const trilha_outline *));
  if (at == NULL) return NULL;
  p->made++;
  for (; at->count < p->queued; at->count++) {
    at->outlines[at->count] = p->queue[at->count];
    const trilha_json_value *prefix = p->queue[at->count]->kw[KW_PREFIX_ITEMS];
    if (prefix != NULL && prefix->size > at->prefix) at->prefix = prefix->size;
  }
  return at;
}

trilha_position *trilha_position_root(trilha_positions *p) {
  if (p->root != NULL || !begin(p)) return p->root;
  add(p, trilha_outline_root(p->analysis.schema));
  p->root = from_queue(p);
  return p->root;
}

static void add_item(trilha_positions *p, const trilha_outline *o, size_t index) {
  const trilha_json_value *node = trilha_analysis_item(&p->analysis, o->kw[KW_PREFIX_ITEMS], index);
  if (node == NULL) node = o->kw[KW_ITEMS];
  add(p, node == NULL ? o->kw[KW_UNEVALUATED_ITEMS] : node);
  add(p, o->kw[KW_CONTAINS]);
}

static void index_members(trilha_positions *p, const trilha_position *at) {
  for (size_t i = 0; i < at->count; i++) {
    TRILHA_EACH_KEY(key, at->outlines[i]->kw[KW_PROPERTIES]) {
      void **slot = trilha_analysis_slot(&p->analysis, at, trilha_json_text(key));
      listing *added = slot == NULL ? NULL : trilha_analysis_alloc(&p->analysis, 1, sizeof *added);
      if (added == NULL) return;
      added->node = key + 1;
      if (*slot == NULL) *slot = added;
      listing *first = *slot;
      if (first != added) first->last->next = added;
      first->last = added;
    }
  }
}

static trilha_position *step_by_index(trilha_positions *p, const trilha_position *from, trilha_text name) {
  listing *first = trilha_table_get(&p->analysis.table, from, name);
  if (first == NULL || first->child != NULL) return first == NULL ? NULL : first->child;
  for (const listing *l = first; l != NULL; l = l->next) add(p, l->node);
  first->child = from_queue(p);
  return first->child;
}

static trilha_position *step_to_item(trilha_positions *p, trilha_position *from, size_t index) {
  void **child = index >= from->prefix
                     ? &from->further_items
                     : trilha_analysis_slot(&p->analysis, (const void *)&from->further_items, TRILHA_TABLE_KEY(index));
  if (child == NULL) return NULL;
  if (*child != NULL) return *child;
  for (size_t i = 0; i < from->count; i++) add_item(p, from->outlines[i], index);
  *child = from_queue(p);
  return *child;
}

trilha_position *trilha_position_step(trilha_positions *p, trilha_position *from, trilha_text name, size_t index) {
  if (from == NULL || !begin(p)) return NULL;
  if (name.data == NULL) return step_to_item(p, from, index);
  if (from->scans == SCANS_MAX) return step_by_index(p, from, name);
  for (trilha_position *child = from->children; child != NULL; child = child->next)
    if (trilha_text_compare(child->name, name) == 0) return child;
  for (size_t i = 0; i < from->count; i++) {
    const trilha_json_value *member = trilha_json_member_text(from->outlines[i]->kw[KW_PROPERTIES], name);
    if (member != NULL) name = trilha_json_text(member - 1); /* the schema's copy outlives the payload */
    add(p, member);
  }
  if (++from->scans == SCANS_MAX) index_members(p, from);
  trilha_position *child = from_queue(p);
  if (child == NULL) return NULL;
  child->name = name;
  child->next = from->children;
  from->children = child;
  return child;
}

static bool queue_stores(trilha_positions *p) {
  for (size_t i = 0; i < p->queued; i++) {
    const trilha_outline *o = p->queue[i];
    if (p->notes[o->id].barren) continue;
    if (p->notes[o->id].fertile[true]) return true;
    uint8_t rule = o->kw[KW_ANNOTATION] == NULL ? TRILHA_RULE_NONE : trilha_rule_of(o->kw[KW_ANNOTATION]);
    if (rule == TRILHA_RULE_REMOVE) continue;
    if (rule != TRILHA_RULE_NONE) return true;
    add_all(p, o, IN_PLACE);
    add_all(p, o, INSIDE);
  }
  for (size_t i = 0; i < p->queued; i++) p->notes[p->queue[i]->id].barren = true;
  return false;
}

bool trilha_position_stores(trilha_positions *p, trilha_position *at, bool itself) {
  if (at == NULL || !begin(p)) return false;
  if (at->known[itself]) return at->stores[itself];
  /* Definitions come after the references to them, and their answer serves every other reference. */
  for (size_t i = at->count; i-- > 0 && !at->stores[itself] && begin(p);) {
    note *n = &p->notes[at->outlines[i]->id];
    if (itself)
      add(p, at->outlines[i]->node);
    else if (!n->fertile[false])
      add_all(p, at->outlines[i], INSIDE);
    n->fertile[itself] = n->fertile[itself] || queue_stores(p);
    at->stores[itself] = n->fertile[itself];
  }
  at->known[itself] = true;
  return at->stores[itself];
}

uint64_t trilha_position_signature(const trilha_position *at) {
  uint64_t sum = 0;
  for (size_t i = 0; at != NULL && i < at->count; i++) {
    bool describes = false;
    for (const schema_keyword *k = INSIDE; *k != KW_NONE; k++) describes = describes || at->outlines[i]->kw[*k] != NULL;
    if (describes) sum += trilha_hash_bytes(&at->outlines[i]->id, sizeof(size_t), 0);
  }
  return sum;
}

const trilha_json_value *trilha_position_seal(trilha_position *at, bool *ret_container) {
  *ret_container = false;
  if (at == NULL) return NULL;
  for (size_t i = 0; !at->seal_known && i < at->count; i++) {
    const trilha_outline *o = at->outlines[i];
    if (o->kw[KW_ANNOTATION] != NULL && trilha_rule_of(o->kw[KW_ANNOTATION]) == TRILHA_RULE_SEAL)
      at->seal = o->kw[KW_ANNOTATION];
    at->container |= (o->types != TRILHA_TYPES_ANY && (o->types & TRILHA_TYPES_CONTAINER) != 0) ||
                     o->kw[KW_PROPERTIES] != NULL || o->kw[KW_ITEMS] != NULL;
  }
  at->seal_known = true;
  *ret_container = at->container;
  return at->seal;
}

unsigned trilha_position_types(const trilha_position *at, bool *ret_uuid) {
  unsigned types = 0;
  *ret_uuid = false;
  for (size_t i = 0; at != NULL && i < at->count; i++) {
    if (at->outlines[i]->types != TRILHA_TYPES_ANY) types |= at->outlines[i]->types;
    *ret_uuid |= trilha_json_is(trilha_json_member(at->outlines[i]->node, "format"), "uuid");
  }
  return types;
}
