/* store/sqlite/subjects: the port of subject keys and grants (store/subjects.h). Room: store/sqlite. */
#ifndef TRILHA_STORE_SQLITE_SUBJECTS_H
#define TRILHA_STORE_SQLITE_SUBJECTS_H

#include "store/subjects.h"

trilha_status trilha_sqlite_subjects(trilha_store *store, const trilha_subject_call *call, trilha_error *err);

#endif
