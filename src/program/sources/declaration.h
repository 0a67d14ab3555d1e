/* sources/declaration: a configuration in the form that the doctor's checks take. Module header. */
#ifndef TRILHA_SOURCES_DECLARATION_H
#define TRILHA_SOURCES_DECLARATION_H

#include "base/arena.h"
#include "base/clock.h"
#include "config/config.h"
#include "doctor/doctor.h"

/* `options` points into the struct and into the configuration, so neither may move or go while it is used. */
typedef struct trilha_declaration {
  trilha_doctor_options options; /* with what is declared, the store and the keyring */
  trilha_arena arena;
  trilha_buffer kafka;
  char archive_before[TRILHA_TIMESTAMP_SIZE];
} trilha_declaration;

/* Call _done() afterwards, also on failure. */
trilha_status trilha_declaration_init(trilha_declaration *declaration, const trilha_config *config,
                                      trilha_error *error) TRILHA_MUST_USE;
void trilha_declaration_done(trilha_declaration *declaration);

#endif
