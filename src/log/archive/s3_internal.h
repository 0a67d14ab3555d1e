/* archive: what the files of the S3 client share. Private. */
#ifndef TRILHA_ARCHIVE_S3_INTERNAL_H
#define TRILHA_ARCHIVE_S3_INTERNAL_H

#include "archive/archive_internal.h"
#include "fetch/late_curl.h"

/* --- s3_errors.c -------------------------------------------------------------------------------------------------- */

/* How a request failed. */
typedef struct trilha_s3_answer {
  CURLcode code; /* CURLE_OK: the server answered with `status` */
  long status;
  char body[2048]; /* the start of an error's body */
  bool to_upload, by_proxy;
} trilha_s3_answer;

typedef enum trilha_s3_fault {
  TRILHA_S3_LASTING,     /* an operator must act */
  TRILHA_S3_TRANSIENT,   /* the same request may succeed */
  TRILHA_S3_CREDENTIALS, /* newer credentials may succeed */
  TRILHA_S3_DENIED,      /* lasting, and about access */
  TRILHA_S3_MISSING
} trilha_s3_fault;

trilha_s3_fault trilha_s3_classify(const trilha_s3_answer *answer);
/* Sets the error, with the server's message and advice. With `renewable` credentials a refusal of them is retriable. */
trilha_status trilha_s3_explain(const trilha_s3_answer *answer, const trilha_archive_object *object, bool renewable,
                                trilha_error *err);

/* --- credentials.c ------------------------------------------------------------------------------------------------ */

/* `settings` is a request's copy. Both calls update its credentials and the handle's. Errors name `object`. */

/* Before a request. Reads the credentials' source when that is due. */
trilha_status trilha_archive_credentials_get(trilha_archive *a, trilha_archive_settings *settings,
                                             const trilha_archive_object *object, trilha_error *err) TRILHA_MUST_USE;
/* After the server refused the credentials. *ret_changed: the source has other ones. */
trilha_status trilha_archive_credentials_renew(trilha_archive *a, trilha_archive_settings *settings,
                                               const trilha_archive_object *object, bool *ret_changed,
                                               trilha_error *err) TRILHA_MUST_USE;
/* Whether they come from a credentials file or a program. */
bool trilha_archive_credentials_have_source(const trilha_archive_settings *settings);

#endif
