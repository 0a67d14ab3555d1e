/* The TypeScript module: the types of each version, then the interfaces through which the npm package finds them. */
#include "registry/typescript.h"

#include <stdlib.h>

#include "base/error.h"
#include "registry/plan.h"
#include "registry/typescript_internal.h"

enum { PUBLISHED, STORED, FORMS };

typedef struct version {
  trilha_type_version given; /* completed from the store */
  size_t position;
  bool is_new;
  const char *names[FORMS];
  trilha_text *members; /* of the payload, in any branch */
  size_t member_count;
} version;

/* Versions in the order of their numbers; one that is given twice in the order given. */
static int by_type_and_version(const void *left, const void *right) {
  const version *a = left, *b = right;
  int order = trilha_text_compare(a->given.tipo, b->given.tipo);
  if (order == 0) order = strverscmp(a->given.versao.data, b->given.versao.data);
  return order != 0 ? order : (a->position > b->position) - (a->position < b->position);
}

static trilha_status complete(const trilha_registry_plan *plan, version *v, trilha_error *err) {
  trilha_type_version *given = &v->given;
  trilha_status status = trilha_registry_check_tipo(given->tipo, err);
  if (status == TRILHA_OK) status = trilha_registry_check_versao(given->versao, err);
  if (status != TRILHA_OK) return status;
  const trilha_type_row *stored = trilha_registry_plan_find(plan, given->tipo, given->versao)->stored;
  given->versao.data = trilha_arena_copy(plan->arena, given->versao); /* with a terminator */
  if (given->versao.data == NULL) return trilha_error_no_memory(err);
  v->is_new = stored == NULL;
  if (given->schema.data == NULL && stored == NULL)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "EVENT_TYPE_NOT_FOUND", "%.*s@%s has no schema, given or registered",
                            (int)given->tipo.size, given->tipo.data, given->versao.data);
  if (given->schema.data == NULL) given->schema = stored->schema;
  return TRILHA_OK;
}

static void name_version(trilha_ts_module *module, version *v) {
  for (int form = 0; form < FORMS; form++) {
    TRILHA_BUFFER_SCOPED name = {0};
    if (form == STORED) trilha_buffer_add_string(&name, "Stored");
    trilha_ts_add_words(&name, v->given.tipo);
    trilha_buffer_add_char(&name, 'V');
    for (const char *c = v->given.versao.data; *c != '\0'; c++)
      trilha_buffer_append(&name, strchr(".-+", *c) != NULL ? "_" : c, 1);
    v->names[form] = trilha_ts_claim_name(module, &name);
  }
}

static void keep_members(trilha_ts_module *module, version *v, const trilha_schema_field *root) {
  size_t count = 0;
  for (const trilha_schema_field *f = root->children; f != NULL; f = f->next) count++;
  v->members = trilha_arena_array(&module->arena, count, sizeof *v->members);
  module->no_memory |= v->members == NULL;
  for (const trilha_schema_field *f = root->children; f != NULL && v->members != NULL; f = f->next) {
    const char *name = f->name.data == NULL ? NULL : trilha_arena_copy(&module->arena, f->name);
    module->no_memory |= name == NULL && f->name.data != NULL;
    if (name != NULL) v->members[v->member_count++] = (trilha_text){name, f->name.size};
  }
}

static trilha_status declare(trilha_ts_module *module, trilha_registry_plan *plan, version *v, trilha_error *err) {
  name_version(module, v);
  if (v->given.schema.data == NULL) {
    for (int form = 0; form < FORMS; form++)
      trilha_buffer_add_format(module->out, "\nexport type %s = " TRILHA_TS_ANY_OBJECT ";\n", v->names[form]);
    return TRILHA_OK;
  }
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_schema *schema = NULL;
  trilha_explanation explanation;
  trilha_status status = trilha_registry_plan_compile(plan, v->given.schema, v->is_new, &schema, err);
  if (status == TRILHA_OK) status = trilha_explain(schema, &arena, &explanation, err);
  if (status == TRILHA_OK) {
    trilha_ts_declare(module, schema, &explanation, v->given.descricao, v->names[PUBLISHED], v->names[STORED]);
    keep_members(module, v, explanation.root);
  } else {
    trilha_error_while(err, "reading %.*s@%s", (int)v->given.tipo.size, v->given.tipo.data, v->given.versao.data);
  }
  trilha_schema_free(schema);
  return status;
}

/* A member of some version of a type. */
typedef struct member {
  struct member *next;
  trilha_text name;
  const version *owner; /* the latest that was found to have it */
} member;

/* Marks the members of `v` in the list of its type. Returns the end of the list. */
static member **mark_members(trilha_ts_module *module, const version *v, member **end) {
  for (size_t i = 0; i < v->member_count; i++) {
    void **slot = trilha_table_slot(&module->members, &module->arena, NULL, v->members[i]);
    if (slot != NULL && *slot == NULL && (*end = trilha_arena_zalloc(&module->arena, sizeof **end)) != NULL) {
      *slot = *end;
      (*end)->name = v->members[i];
      end = &(*end)->next;
    }
    module->no_memory |= slot == NULL || *slot == NULL;
    if (slot != NULL && *slot != NULL) ((member *)*slot)->owner = v;
  }
  return end;
}

/* Marks the members that only other versions have as absent, so that a handler can read them without a type guard. */
static void write_absent(trilha_buffer *out, const version *v, const member *members) {
  bool any = false;
  for (const member *m = members; m != NULL && v->member_count > 0; m = m->next) {
    if (m->owner == v || trilha_ts_is_inherited(m->name)) continue;
    trilha_buffer_add_string(out, any ? "; " : " & { ");
    trilha_ts_add_key(out, m->name);
    trilha_buffer_add_string(out, "?: undefined");
    any = true;
  }
  if (any) trilha_buffer_add_string(out, " }");
}

static void write_version_entry(trilha_buffer *out, const version *v) {
  const bool deprecated = trilha_text_is(v->given.status, "deprecated");
  if (deprecated) trilha_buffer_add_string(out, "    /** Deprecated: it can no longer be published. */\n");
  trilha_buffer_add_string(out, "    ");
  trilha_ts_add_string(out, v->given.tipo);
  if (out->failed == TRILHA_OK) out->size--; /* the closing quote */
  trilha_buffer_add_format(out, "@%s': %s;\n", v->given.versao.data, deprecated ? "never" : v->names[PUBLISHED]);
}

/* The versions of one type. */
static void write_entries(trilha_ts_module *module, int form, const version *versions, size_t count) {
  trilha_buffer *out = module->out;
  member *members = NULL, **end = &members;
  module->members = (trilha_table){0};
  for (const version *v = versions; v < versions + count; v++) end = mark_members(module, v, end);
  trilha_buffer_add_string(out, "    ");
  trilha_ts_add_string(out, versions->given.tipo);
  trilha_buffer_add_char(out, ':');
  for (const version *v = versions; v < versions + count; v++) {
    trilha_buffer_add_format(out, "%s%s", count > 1 ? "\n      | " : " ", v->names[form]);
    end = mark_members(module, v, end);
    write_absent(out, v, members);
  }
  trilha_buffer_add_string(out, ";\n");
  for (size_t i = 0; form == PUBLISHED && i < count; i++) write_version_entry(out, &versions[i]);
}

static void write_interfaces(trilha_ts_module *module, const version *versions, size_t count) {
  trilha_buffer *out = module->out;
  trilha_buffer_add_string(out, "\ndeclare module 'trilha' {\n");
  for (int form = 0; form < FORMS; form++) {
    trilha_buffer_add_format(out, "  interface %sEventTypes {\n", form == STORED ? "Stored" : "");
    for (size_t first = 0, end = 0; first < count; first = end) {
      while (end < count && trilha_text_equal(versions[end].given.tipo, versions[first].given.tipo)) end++;
      write_entries(module, form, versions + first, end - first);
    }
    trilha_buffer_add_string(out, "  }\n");
  }
  trilha_buffer_add_string(out, "}\n");
}

static trilha_status check_repetition(const trilha_type_version *a, const trilha_type_version *b, trilha_error *err) {
  if (trilha_text_equal(a->schema, b->schema)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CONFLICT, "EVENT_TYPE_VERSION_CONFLICT",
                          "%.*s@%s is given twice, with different schemas", (int)a->tipo.size, a->tipo.data,
                          a->versao.data);
}

static trilha_status write_module(trilha_ts_module *module, trilha_registry_plan *plan, trilha_error *err) {
  version *all = trilha_arena_array(plan->arena, plan->count, sizeof *all);
  if (all == NULL) return trilha_error_no_memory(err);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; i < plan->count && status == TRILHA_OK; i++) {
    all[i] = (version){.given = plan->versions[i], .position = i};
    status = complete(plan, &all[i], err);
  }
  if (status != TRILHA_OK) return status;
  qsort(all, plan->count, sizeof *all, by_type_and_version);
  trilha_buffer_add_string(module->out,
                           "// Generated by `trilha registry typescript`. Do not edit.\n"
                           "/* eslint-disable */\n"
                           "import type {} from 'trilha';\n");
  size_t count = 0;
  for (size_t i = 0; i < plan->count && status == TRILHA_OK; i++) {
    const trilha_type_version *last = count == 0 ? NULL : &all[count - 1].given, *next = &all[i].given;
    if (last != NULL && trilha_text_equal(last->tipo, next->tipo) && trilha_text_equal(last->versao, next->versao)) {
      status = check_repetition(last, next, err);
    } else {
      all[count] = all[i];
      status = declare(module, plan, &all[count++], err);
    }
  }
  if (status == TRILHA_OK) write_interfaces(module, all, count);
  return status;
}

trilha_status trilha_registry_write_typescript(trilha_registry *registry, const trilha_type_version *versions,
                                               size_t count, trilha_buffer *out, trilha_error *err) {
  trilha_ts_module module = {.out = out};
  trilha_registry_plan plan = {.arena = &module.arena, .versions = versions, .count = count};
  trilha_status status =
      trilha_registry_plan_read(&plan, registry == NULL ? NULL : registry->store, (trilha_text){NULL, 0},
                                trilha_deadline_in_ms(TRILHA_REGISTRY_STORE_WAIT_MS), err);
  if (status == TRILHA_OK) status = write_module(&module, &plan, err);
  if (status == TRILHA_OK) status = module.no_memory ? trilha_error_no_memory(err) : trilha_buffer_check(out, err);
  trilha_arena_done(&module.arena);
  return status;
}
