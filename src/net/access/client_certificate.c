/* access/client_certificate: a wrong file is reported at the start, not as a failed handshake of every message. */
#include "access/client_certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include "access/token.h"
#include "base/error.h"

static trilha_status check_pair(trilha_text certificate_pem, trilha_text key_pem, const char *certificate_file,
                                const char *key_file, trilha_error *err) {
  char no_password[] = ""; /* or OpenSSL would prompt for one */
  BIO *first = BIO_new_mem_buf(certificate_pem.data, (int)certificate_pem.size);
  BIO *second = BIO_new_mem_buf(key_pem.data, (int)key_pem.size);
  X509 *certificate = first == NULL ? NULL : PEM_read_bio_X509(first, NULL, NULL, no_password);
  EVP_PKEY *key = second == NULL ? NULL : PEM_read_bio_PrivateKey(second, NULL, NULL, no_password);
  trilha_status status = TRILHA_OK;
  if (certificate == NULL)
    status = trilha_error_set(err, TRILHA_USAGE, "CLIENT_CERTIFICATE",
                              "%s holds no PEM certificate; convert a .p12 or .pfx file with openssl pkcs12 -nodes",
                              certificate_file);
  else if (key == NULL)
    status = trilha_error_set(err, TRILHA_USAGE, "CLIENT_CERTIFICATE",
                              "%s holds no unencrypted PEM private key: name the key's file, and remove its passphrase "
                              "with openssl pkey",
                              key_file);
  else if (X509_check_private_key(certificate, key) != 1)
    status =
        trilha_error_set(err, TRILHA_USAGE, "CLIENT_CERTIFICATE",
                         "the key in %s does not belong to the first certificate in %s", key_file, certificate_file);
  EVP_PKEY_free(key);
  X509_free(certificate);
  BIO_free(second);
  BIO_free(first);
  ERR_clear_error();
  return status;
}

trilha_status trilha_client_certificate_check(const char *certificate_file, const char *key_file, trilha_error *err) {
  TRILHA_BUFFER_SCOPED certificate, key;
  trilha_buffer_init(&certificate, 0);
  trilha_buffer_init(&key, 0);
  bool is_private = false;
  trilha_status status = trilha_key_file_read(certificate_file, &certificate, &is_private, err);
  if (status == TRILHA_OK) status = trilha_key_file_read(key_file, &key, &is_private, err);
  if (status == TRILHA_OK)
    status = check_pair(trilha_buffer_text(&certificate), trilha_buffer_text(&key), certificate_file, key_file, err);
  if (certificate.data != NULL) explicit_bzero(certificate.data, certificate.capacity);
  if (key.data != NULL) explicit_bzero(key.data, key.capacity);
  return status;
}
