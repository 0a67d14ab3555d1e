/* registry/typescript: TypeScript declarations of payloads, for the npm package. */
#ifndef TRILHA_REGISTRY_TYPESCRIPT_H
#define TRILHA_REGISTRY_TYPESCRIPT_H

#include "registry/registry.h"

/* Appends the result of trilha_registry_typescript(). `registry` may be NULL. */
trilha_status trilha_registry_write_typescript(trilha_registry *registry, const trilha_type_version *versions,
                                               size_t count, trilha_buffer *out, trilha_error *err) TRILHA_MUST_USE;

#endif
