/* The API's list of type versions, each with its explanation. */
#include "view/types.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/semver.h"
#include "json/json.h"
#include "trilha/registry.h"

static int by_type_and_version(const void *left, const void *right) {
  const trilha_registered_type *a = left, *b = right;
  int order = strcmp(a->tipo, b->tipo);
  if (order == 0) order = trilha_semver_compare(trilha_text_of(a->versao), trilha_text_of(b->versao));
  return order != 0 ? order : strcmp(a->versao, b->versao);
}

void trilha_view_sort_types(trilha_registered_types *types) {
  if (types->count > 1) qsort((void *)(uintptr_t)types->items, types->count, sizeof *types->items, by_type_and_version);
}

static void view_explained(trilha_buffer *out, const trilha_registered_type *type,
                           const trilha_json_value *explanation) {
  trilha_view_type(out, type);
  trilha_buffer_add_string(out, ",\"explanation\":");
  trilha_json_write(out, explanation);
}

trilha_status trilha_view_explained_types(trilha_buffer *out, trilha *handle, const trilha_registered_types *types,
                                          trilha_error *err) {
  trilha_type_version *versions = calloc(types->count + 1, sizeof *versions);
  if (versions == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i < types->count; i++) {
    versions[i].tipo = trilha_text_of(types->items[i].tipo);
    versions[i].versao = trilha_text_of(types->items[i].versao);
  }
  char *json = NULL;
  trilha_json_document *document = NULL;
  trilha_json_limits limits = TRILHA_JSON_LIMITS;
  trilha_status status = trilha_registry_explain(handle, versions, types->count, (trilha_text){NULL, 0}, &json, err);
  if (status == TRILHA_OK) status = trilha_json_parse(trilha_text_of(json), &limits, &document, NULL, err);
  if (status == TRILHA_OK) {
    const trilha_json_value *explanation = document->values + 1;
    trilha_view_open_list(out);
    for (size_t i = 0; i < types->count; i++, explanation = trilha_json_next(explanation))
      TRILHA_JSON_PUT_OBJECT(out, view_explained, &types->items[i], explanation);
    trilha_view_close_list(out);
  }
  trilha_json_document_free(document);
  trilha_free(json);
  free(versions);
  return status;
}
