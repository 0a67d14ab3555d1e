/* tests/support/sqlite_template: installed SQLite schemas for each case, at a fraction of the cost of migrating. A
 * process migrates once and copies the result. Not thread-safe; each function fails the test on an error. */
#ifndef TRILHA_TESTS_SQLITE_TEMPLATE_H
#define TRILHA_TESTS_SQLITE_TEMPLATE_H

/* Creates a file with an empty event log. */
void trilha_template_create_log(const char *path);
/* Installs the outbox `billing` in a file, which may be missing or have anything else. */
void trilha_template_install_outbox(const char *path);
/* Installs the outbox `billing` by its migrations, on either store. */
void trilha_template_migrate_outbox(const char *url);

#endif
