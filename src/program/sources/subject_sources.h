/* sources/subject_sources: the registered outboxes, for a search or an erasure of a data subject. Module header. */
#ifndef TRILHA_SOURCES_SUBJECT_SOURCES_H
#define TRILHA_SOURCES_SUBJECT_SOURCES_H

#include "config/config.h"
#include "trilha/subject_data.h"

typedef struct trilha_subject_sources {
  trilha_subject_scope scope;
  trilha_subject_source list[TRILHA_CONFIG_SOURCES_MAX];
} trilha_subject_sources;

/* Sets the scope to the sources of `config`, which may be NULL and must outlive it. */
static inline void trilha_subject_sources_init(trilha_subject_sources *sources, const trilha_config *config,
                                               trilha_subject_record_visit visit, void *user) {
  size_t count = 0;
  const trilha_config_source *all = config == NULL ? NULL : trilha_config_outboxes(config, &count);
  for (size_t i = 0; i < count; i++)
    sources->list[i] = (trilha_subject_source){all[i].name.data, all[i].store.data, all[i].schema.data};
  sources->scope =
      (trilha_subject_scope){.sources = sources->list, .source_count = count, .visit = visit, .user = user};
  if (config != NULL)
    sources->scope.retired_origins =
        trilha_config_list(config, TRILHA_SETTING_RETIRED_ORIGINS, &sources->scope.retired_origin_count);
}

#endif
