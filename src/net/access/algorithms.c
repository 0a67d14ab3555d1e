/* access/algorithms: the JWS signature algorithms (RFC 7518, RFC 8037, RFC 9864) and how OpenSSL verifies each. */
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/rsa.h>

#include "access/token_internal.h"

enum { ECDSA_DER_BYTES = 2 * 66 + 16 };

typedef struct jws_algorithm {
  const char *name;
  const char *digest; /* NULL: the scheme hashes by itself */
  unsigned bit;
  int rsa_padding;   /* 0: not RSA */
  size_t ecdsa_half; /* bytes of r, and of s; 0: not ECDSA */
} jws_algorithm;

static const jws_algorithm algorithms[] = {{"ES256", "SHA256", TRILHA_ALGORITHM_ES256, 0, 32},
                                           {"ES384", "SHA384", TRILHA_ALGORITHM_ES384, 0, 48},
                                           {"ES512", "SHA512", TRILHA_ALGORITHM_ES512, 0, 66},
                                           {"RS256", "SHA256", TRILHA_ALGORITHM_RS256, RSA_PKCS1_PADDING, 0},
                                           {"RS384", "SHA384", TRILHA_ALGORITHM_RS384, RSA_PKCS1_PADDING, 0},
                                           {"RS512", "SHA512", TRILHA_ALGORITHM_RS512, RSA_PKCS1_PADDING, 0},
                                           {"PS256", "SHA256", TRILHA_ALGORITHM_PS256, RSA_PKCS1_PSS_PADDING, 0},
                                           {"PS384", "SHA384", TRILHA_ALGORITHM_PS384, RSA_PKCS1_PSS_PADDING, 0},
                                           {"PS512", "SHA512", TRILHA_ALGORITHM_PS512, RSA_PKCS1_PSS_PADDING, 0},
                                           {"EdDSA", NULL, TRILHA_ALGORITHM_EDDSA, 0, 0},
                                           {"Ed25519", NULL, TRILHA_ALGORITHM_EDDSA, 0, 0},
                                           {"HS256", "SHA256", TRILHA_ALGORITHM_HS256, 0, 0}};
enum { ALGORITHMS = sizeof algorithms / sizeof algorithms[0] };

unsigned trilha_algorithm_of(trilha_text name) {
  for (size_t i = 0; i < ALGORITHMS; i++)
    if (trilha_text_is(name, algorithms[i].name)) return algorithms[i].bit;
  return 0;
}

static const jws_algorithm *first_of(unsigned bits) {
  for (size_t i = 0; i < ALGORITHMS; i++)
    if ((algorithms[i].bit & bits) != 0) return &algorithms[i];
  return NULL;
}

const char *trilha_algorithm_name(unsigned bits) {
  const jws_algorithm *algorithm = first_of(bits);
  return algorithm == NULL ? "none" : algorithm->name;
}

/* JWS has r and s side by side; OpenSSL wants DER. Returns the size, or 0. */
static size_t ecdsa_to_der(const unsigned char *signature, size_t half, unsigned char out[ECDSA_DER_BYTES]) {
  ECDSA_SIG *pair = ECDSA_SIG_new();
  BIGNUM *r = BN_bin2bn(signature, (int)half, NULL), *s = BN_bin2bn(signature + half, (int)half, NULL);
  if (pair == NULL || r == NULL || s == NULL || ECDSA_SIG_set0(pair, r, s) != 1) {
    BN_free(r);
    BN_free(s);
    ECDSA_SIG_free(pair);
    return 0;
  }
  int size = i2d_ECDSA_SIG(pair, NULL);
  size = size > 0 && size <= ECDSA_DER_BYTES ? i2d_ECDSA_SIG(pair, &out) : 0;
  ECDSA_SIG_free(pair);
  return size > 0 ? (size_t)size : 0;
}

static bool public_verifies(EVP_PKEY *key, const jws_algorithm *algorithm, trilha_text signed_part,
                            const unsigned char *signature, size_t size) {
  EVP_MD_CTX *context = EVP_MD_CTX_new();
  EVP_PKEY_CTX *inner = NULL;
  bool ok = context != NULL && EVP_DigestVerifyInit_ex(context, &inner, algorithm->digest, NULL, NULL, key, NULL) == 1;
  if (ok && algorithm->rsa_padding != 0) ok = EVP_PKEY_CTX_set_rsa_padding(inner, algorithm->rsa_padding) == 1;
  if (ok && algorithm->rsa_padding == RSA_PKCS1_PSS_PADDING)
    ok = EVP_PKEY_CTX_set_rsa_pss_saltlen(inner, RSA_PSS_SALTLEN_DIGEST) == 1 &&
         EVP_PKEY_CTX_set_rsa_mgf1_md_name(inner, algorithm->digest, NULL) == 1;
  ok = ok && EVP_DigestVerify(context, signature, size, (const unsigned char *)signed_part.data, signed_part.size) == 1;
  EVP_MD_CTX_free(context);
  ERR_clear_error(); /* a wrong signature leaves its reasons in this thread's queue */
  return ok;
}

bool trilha_key_verifies(const trilha_key *key, unsigned algorithm, trilha_text signed_part,
                         const unsigned char *signature, size_t size) {
  const jws_algorithm *how = first_of(key->algorithms & algorithm);
  if (how == NULL) return false;
  if (how->bit == TRILHA_ALGORITHM_HS256) {
    unsigned char mac[TRILHA_SHA256_SIZE];
    trilha_text secret = {(const char *)key->secret, key->secret_size};
    return key->secret != NULL && trilha_hmac_sha256(secret, signed_part, mac) &&
           trilha_secret_equal((trilha_text){(const char *)mac, sizeof mac},
                               (trilha_text){(const char *)signature, size});
  }
  if (key->public_key == NULL) return false;
  if (how->ecdsa_half == 0) return public_verifies(key->public_key, how, signed_part, signature, size);
  unsigned char der[ECDSA_DER_BYTES];
  size_t der_size = size == 2 * how->ecdsa_half ? ecdsa_to_der(signature, how->ecdsa_half, der) : 0;
  return der_size > 0 && public_verifies(key->public_key, how, signed_part, der, der_size);
}
