/* Origins form a graph without cycles, so a definition that many branches share is still explained once. */
#include "redaction/branches.h"

#include "base/hash.h"

typedef struct origin_list {
  struct origin_list *next;
  const trilha_origin *item;
} origin_list;

struct trilha_origin {
  origin_list *parents;
  size_t count;
  uint64_t labels[];
};

static void *allocate(trilha_analysis *a, trilha_arena *arena, size_t size) {
  void *memory = trilha_arena_zalloc(arena, size);
  if (memory == NULL) a->no_memory = true;
  return memory;
}

static origin_list *prepend(trilha_analysis *a, trilha_arena *arena, const trilha_origin *origin, origin_list *list) {
  origin_list *added =
      origin == NULL || (list != NULL && list->item == origin) ? NULL : allocate(a, arena, sizeof *added);
  if (added == NULL) return list;
  *added = (origin_list){list, origin};
  return added;
}

trilha_origin *trilha_origin_new(trilha_analysis *a, trilha_arena *arena) {
  return allocate(a, arena, sizeof(trilha_origin));
}

void trilha_origin_add_parent(trilha_analysis *a, trilha_arena *arena, trilha_origin *origin,
                              const trilha_origin *parent) {
  origin->parents = prepend(a, arena, parent, origin->parents);
}

/* The condition under which a part applies, or NULL. An `else` with the next condition stands for all later branches,
 * and is none itself. */
static const trilha_json_value *condition_of(const trilha_case *c, size_t part, bool *ret_holds) {
  if (c->parts[part].parent < 0) return NULL;
  const trilha_outline *own = c->parts[part].outline;
  const trilha_json_value *const *kw = c->parts[c->parts[part].parent].outline->kw;
  *ret_holds = own->node == kw[KW_THEN];
  return own->node != NULL && (*ret_holds || (own->node == kw[KW_ELSE] && own->kw[KW_IF] == NULL)) ? kw[KW_IF] : NULL;
}

static uint64_t label_of(uint64_t value, uint64_t kind, int depth) {
  const uint64_t words[] = {value, kind, (uint64_t)depth};
  return trilha_hash_bytes(words, sizeof words, 0);
}

const trilha_origin *trilha_origin_of_case(const trilha_case *c, trilha_arena *arena, const trilha_origin *parent,
                                           trilha_text tag, int depth) {
  const bool tagged = tag.data != NULL && (c->types & TRILHA_TYPES_OBJECT) != 0;
  const trilha_constants values = tagged ? trilha_case_constants(c, tag) : (trilha_constants){0};
  size_t count = values.count;
  bool holds = false;
  for (size_t i = 0; i < c->count; i++) count += condition_of(c, i, &holds) != NULL;
  trilha_origin *origin = count == 0 ? NULL : allocate(c->analysis, arena, sizeof *origin + count * sizeof(uint64_t));
  if (origin == NULL) return parent;
  for (size_t i = 0; i < values.count; i++)
    origin->labels[origin->count++] = label_of(values.hashes[i], trilha_hash_bytes(tag.data, tag.size, 0), depth);
  for (size_t i = 0; i < c->count; i++) {
    const trilha_json_value *condition = condition_of(c, i, &holds);
    if (condition != NULL) origin->labels[origin->count++] = label_of(trilha_json_hash(condition), holds, depth);
  }
  trilha_origin_add_parent(c->analysis, arena, origin, parent);
  return origin;
}

void trilha_outcome_add_origin(trilha_analysis *a, trilha_arena *arena, trilha_explanation *explanation,
                               const trilha_outcome *outcome, const trilha_origin *origin) {
  if (origin == NULL) return;
  void **slot = trilha_table_slot(&explanation->index, arena, outcome, TRILHA_TEXT(""));
  if (slot != NULL) *slot = prepend(a, arena, origin, *slot);
  a->no_memory |= slot == NULL;
}

/* --- the branches of a field -----------------------------------------------------------------------------------------
 */

static bool add_label(trilha_branches *b, uint64_t label, uint64_t bit) {
  void **slot = trilha_table_slot(&b->index, &b->arena, NULL, TRILHA_TABLE_KEY(label));
  if (slot == NULL) return false;
  trilha_branch *branch = *slot;
  if (branch == NULL) {
    if ((branch = trilha_arena_alloc(&b->arena, sizeof *branch)) == NULL) return false;
    *branch = (trilha_branch){b->first, label, 0};
    *slot = b->first = branch;
  }
  branch->outcomes |= bit;
  return true;
}

/* The recursion is at most twice as deep as the field. */
static bool add_origins(trilha_branches *b, const origin_list *list, uint64_t bit) {
  for (; list != NULL; list = list->next) {
    void **seen = trilha_table_slot(&b->index, &b->arena, list->item, TRILHA_TABLE_KEY(bit));
    if (seen == NULL) return false;
    if (*seen != NULL) continue;
    *seen = b;
    for (size_t i = 0; i < list->item->count; i++)
      if (!add_label(b, list->item->labels[i], bit)) return false;
    if (!add_origins(b, list->item->parents, bit)) return false;
  }
  return true;
}

bool trilha_branches_read(trilha_branches *branches, const trilha_explanation *explanation,
                          const trilha_schema_field *field) {
  uint64_t bit = 1;
  for (const trilha_outcome *o = field->outcomes; o != NULL; o = o->next, bit = trilha_outcome_next_bit(bit))
    if (!add_origins(branches, trilha_table_get(&explanation->index, o, TRILHA_TEXT("")), bit)) return false;
  return true;
}

typedef struct route_walk {
  trilha_branches *routes;
  size_t steps_left;
  uint64_t bit;
  bool no_memory;
} route_walk;

/* `label` stands for the branches that were passed on the way up from the field. */
static void add_routes(route_walk *w, const origin_list *list, uint64_t label) {
  if (list == NULL && !add_label(w->routes, label, w->bit)) w->no_memory = true;
  for (; list != NULL && w->steps_left > 0; list = list->next) {
    const trilha_origin *origin = list->item;
    for (size_t i = 0; (i == 0 || i < origin->count) && w->steps_left > 0; i++) {
      w->steps_left--;
      add_routes(w, origin->parents, origin->count == 0 ? label : label_of(origin->labels[i], label, 0));
    }
  }
}

bool trilha_branches_read_routes(trilha_branches *routes, const trilha_explanation *explanation,
                                 const trilha_schema_field *field, const trilha_branches *branches) {
  enum { STEPS_FREE = 1024, STEPS_PER_ENTRY = 8 };
  route_walk w = {routes, STEPS_FREE + STEPS_PER_ENTRY * branches->index.count, 1, false};
  for (const trilha_outcome *o = field->outcomes; o != NULL; o = o->next, w.bit = trilha_outcome_next_bit(w.bit))
    add_routes(&w, trilha_table_get(&explanation->index, o, TRILHA_TEXT("")), 0);
  if (w.steps_left == 0) routes->first = NULL;
  return !w.no_memory;
}

uint64_t trilha_branches_outcomes(const trilha_branches *branches, uint64_t label) {
  const trilha_branch *branch = trilha_table_get(&branches->index, NULL, TRILHA_TABLE_KEY(label));
  return branch == NULL ? 0 : branch->outcomes;
}
