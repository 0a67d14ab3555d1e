/** @file
 * Reviews of type versions: what they store, and whether they are compatible with earlier ones. Nothing is written.
 *
 * trilha_registry_explain() and trilha_registry_check() return a JSON array with one object for each version, in order;
 * free it with trilha_free(). docs/guide/types.md describes the objects. The object of a version that
 * registration would refuse has the member "error". The versions may refer to each other. Thread-safe. */
#ifndef TRILHA_REGISTRY_H
#define TRILHA_REGISTRY_H

#include "trilha/trilha.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Explains what redaction does to each field of the versions, and why.
 *
 * A version without `schema` stands for the registered one. `handle` may be NULL if no registered version is needed.
 * `sample` is a payload as JSON text, or absent; it is shown before and after redaction, with example tokens.
 *
 * Returns TRILHA_OK, USAGE, NO_MEMORY or an error of the store. */
TRILHA_API trilha_status trilha_registry_explain(trilha *handle, const trilha_type_version *versions, size_t count,
                                                 trilha_text sample, char **ret_json,
                                                 trilha_error *error) TRILHA_MUST_USE;

/** Compares each version with the earlier ones of its major version, registered or given, and lists its warnings.
 *
 * Arguments and results are as for trilha_registry_explain(). */
TRILHA_API trilha_status trilha_registry_check(trilha *handle, const trilha_type_version *versions, size_t count,
                                               char **ret_json, trilha_error *error) TRILHA_MUST_USE;

/** Does what trilha_registry_check() does, but leaves out registered versions and comparisons that pass.
 *
 * Call it before trilha_registry_apply() to show warnings: unchanged versions are not compiled or compared. */
TRILHA_API trilha_status trilha_registry_check_new(trilha *handle, const trilha_type_version *versions, size_t count,
                                                   char **ret_json, trilha_error *error) TRILHA_MUST_USE;

/** Registers as trilha_registry_apply() does, unless trilha_registry_check_new() has a warning or a comparison.
 *
 * The check and the write are atomic, also against other processes. Returns INVALID (EVENT_TYPE_INCOMPATIBLE) for such
 * a finding, and registers nothing. Thread-safe. */
TRILHA_API trilha_status trilha_registry_apply_strict(trilha *handle, const trilha_type_version *versions, size_t count,
                                                      bool dry_run, trilha_text user,
                                                      trilha_registry_result *ret_results,
                                                      trilha_error *error) TRILHA_MUST_USE;

/** Finds whether any version of a type is registered, without reading its versions.
 *
 * Returns TRILHA_OK, USAGE or an error of the store. */
TRILHA_API trilha_status trilha_registry_has_type(trilha *handle, trilha_text tipo, bool *ret_registered,
                                                  trilha_error *error) TRILHA_MUST_USE;

/** Returns a TypeScript module that declares the versions' payloads, as published and as stored, for the npm package.
 *
 * `handle` and `versions` are as for trilha_registry_explain(). Free *ret_text with trilha_free(). The same versions
 * give the same text in any order.
 *
 * Returns TRILHA_OK, USAGE, NO_MEMORY, an error of the store, or the error of the first version that is refused. */
TRILHA_API trilha_status trilha_registry_typescript(trilha *handle, const trilha_type_version *versions, size_t count,
                                                    char **ret_text, trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif

#endif
