/* access/client_certificate: checking the files of a TLS client certificate before they are used. */
#ifndef TRILHA_ACCESS_CLIENT_CERTIFICATE_H
#define TRILHA_ACCESS_CLIENT_CERTIFICATE_H

#include "trilha/error.h"

/* Checks that the files are a PEM certificate and its unencrypted private key. They may be the same file.
 * USAGE (CLIENT_CERTIFICATE), IO (KEY_FILE). */
trilha_status trilha_client_certificate_check(const char *certificate_file, const char *key_file,
                                              trilha_error *err) TRILHA_MUST_USE;

#endif
