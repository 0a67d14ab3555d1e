/* sources/archive_settings: the section `archive` of the configuration, applied to a handle. */
#ifndef TRILHA_SOURCES_ARCHIVE_SETTINGS_H
#define TRILHA_SOURCES_ARCHIVE_SETTINGS_H

#include "base/clock.h"
#include "config/node.h"
#include "trilha/archive.h"

/* `config` may be NULL in the first three. NULL: there is no such section. */
const trilha_config_node *trilha_archive_section(const trilha_config *config);
/* Gives the handle the section's location and credentials. `location` overrides `to`, unless it is NULL. */
trilha_status trilha_archive_apply_settings(trilha *handle, const trilha_config *config, const char *location,
                                            trilha_error *error) TRILHA_MUST_USE;
/* The configured run. `before` holds the text of the job's member of that name. */
trilha_archive_job trilha_archive_configured_job(const trilha_config *config, char before[TRILHA_TIMESTAMP_SIZE]);
/* Refuses a job's `sequences_ms` that is shorter than the restore window of a source. `config` must not be NULL. */
trilha_status trilha_archive_check_sequences(int64_t sequences_ms, const trilha_config *config,
                                             trilha_error *error) TRILHA_MUST_USE;

#endif
