/* archive/s3_errors: what a failed request means, and what the operator can do about it. */
#include <stdio.h>

#include "archive/s3_internal.h"

enum { CODE_SIZE = 64, MESSAGE_SIZE = 320 };
enum {
  UNAUTHORIZED = 401,
  FORBIDDEN = 403,
  NOT_FOUND = 404,
  PROXY_REFUSED = 407,
  TIMED_OUT = 408,
  TOO_MANY = 429,
  NOT_IMPLEMENTED = 501
};

typedef struct meaning {
  const char *codes; /* of S3's error responses, each between spaces */
  trilha_s3_fault fault;
  const char *advice;
} meaning;

static const meaning by_code[] = {
    {" SlowDown ", TRILHA_S3_TRANSIENT, "the bucket is throttling requests; try again later"},
    {" RequestTimeout IncompleteBody BadDigest XAmzContentSHA256Mismatch ", TRILHA_S3_TRANSIENT,
     "the request did not arrive whole; check the network, or lower archive.file_mib"},
    {" OperationAborted ConditionalRequestConflict KMS.ThrottlingException ", TRILHA_S3_TRANSIENT, "try again later"},
    {" ExpiredToken TokenRefreshRequired InvalidToken InvalidTokenId ", TRILHA_S3_CREDENTIALS,
     "renew the temporary credentials; archive.s3.credentials_file and credential_process are read again without a "
     "restart"},
    {" InvalidAccessKeyId ", TRILHA_S3_CREDENTIALS,
     "check the access key's id and archive.s3.endpoint; temporary credentials also need their session token"},
    {" SignatureDoesNotMatch ", TRILHA_S3_CREDENTIALS,
     "check the secret access key, and that no proxy changes the request's host or path"},
    {" RequestTimeTooSkewed ", TRILHA_S3_LASTING, "this machine's clock differs from the server's; synchronise it"},
    {" InvalidObjectState ", TRILHA_S3_LASTING,
     "the file is in a storage class that cannot be read at once, such as Glacier; restore the object, and exclude "
     "the archive from the lifecycle rule that moved it"},
    {" NoSuchBucket InvalidBucketName ", TRILHA_S3_LASTING,
     "check the bucket's name and archive.s3.endpoint; Trilha creates no bucket"},
    {" PermanentRedirect TemporaryRedirect AuthorizationHeaderMalformed IllegalLocationConstraintException "
     "InvalidRegion ",
     TRILHA_S3_LASTING, "set archive.s3.region to the bucket's region"},
    {" EntityTooLarge ", TRILHA_S3_LASTING, "lower archive.file_mib"},
    {" QuotaExceeded XMinioStorageFull XMinioAdminBucketQuotaExceeded ", TRILHA_S3_LASTING,
     "the bucket is full; raise its quota or add storage"},
    {" AccountProblem AllAccessDisabled ", TRILHA_S3_DENIED, "the account or the bucket is disabled; ask its provider"},
    {" KMS.DisabledException KMS.NotFoundException KMS.KMSInvalidStateException ", TRILHA_S3_DENIED,
     "check the KMS key that encrypts the bucket"},
};

static bool has_markup(const char *at, const char *markup) {
  return strncmp(at, markup, strlen(markup)) == 0;
}

/* The text of an XML element, as one line of UTF-8; "" without one. */
static void copy_element(const char *body, const char *tag, char *out, size_t room) {
  static const char *const entities[] = {"&&amp;", "<&lt;", ">&gt;", "\"&quot;", "\"&#34;", "'&apos;", "'&#39;"};
  const char *at = strstr(body, tag);
  size_t size = 0;
  for (at = at == NULL ? "" : at + strlen(tag); *at != '\0' && *at != '<' && size + 1 < room; at++) {
    char c = *at;
    for (size_t i = 0; *at == '&' && i < sizeof entities / sizeof *entities; i++) {
      if (!has_markup(at, entities[i] + 1)) continue;
      c = entities[i][0];
      at += strlen(entities[i]) - 2;
    }
    if ((unsigned char)c < ' ' || c == '\x7f') c = ' ';
    out[size++] = c;
  }
  size = trilha_utf8_boundary(out, size);
  out[trilha_utf8_valid(out, size) ? size : 0] = '\0';
}

static meaning of_transfer(const trilha_s3_answer *answer) {
  switch (answer->code) {
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return (meaning){.advice = answer->by_proxy ? "check archive.s3.ca_file and proxy.ca_file"
                                                  : "check archive.s3.ca_file, and the name in archive.s3.endpoint"};
    case CURLE_WRITE_ERROR:
      return (meaning){.advice = "the server sent more than the requested range; check archive.s3.endpoint"};
    case CURLE_OUT_OF_MEMORY:
    case CURLE_URL_MALFORMAT:
      return (meaning){.advice = "check archive.s3.endpoint"};
    default:
      return (meaning){.fault = TRILHA_S3_TRANSIENT,
                       .advice = answer->by_proxy ? "check the proxy and archive.s3.endpoint"
                                                  : "check the network and archive.s3.endpoint"};
  }
}

static meaning of_status(const trilha_s3_answer *answer) {
  const long status = answer->status;
  if (status == NOT_FOUND && !answer->to_upload)
    return (meaning){.fault = TRILHA_S3_MISSING,
                     .advice =
                         "put the file back, or set archive.to to where the archive is now; check that no "
                         "lifecycle rule expires the archive's files"};
  if (status == FORBIDDEN || status == UNAUTHORIZED)
    return (meaning){.fault = TRILHA_S3_CREDENTIALS,
                     .advice = answer->to_upload
                                   ? "check that the credentials have s3:PutObject on this prefix"
                                   : "check that the credentials have s3:GetObject on this prefix, and that the file "
                                     "exists: without s3:ListBucket, Amazon S3 reports a missing file in this way"};
  if (status == PROXY_REFUSED) return (meaning){.advice = "check the user and password in the proxy's URL"};
  if (status == TIMED_OUT || status == TOO_MANY || (status >= 500 && status != NOT_IMPLEMENTED))
    return (meaning){.fault = TRILHA_S3_TRANSIENT, .advice = "the server is failing or overloaded; try again later"};
  return (meaning){.advice = "check archive.s3.endpoint and archive.s3.region"};
}

static meaning meaning_of(const trilha_s3_answer *answer) {
  char code[CODE_SIZE], word[CODE_SIZE + 2];
  if (answer->code != CURLE_OK) return of_transfer(answer);
  copy_element(answer->body, "<Code>", code, sizeof code);
  snprintf(word, sizeof word, " %s ", code);
  for (size_t i = 0; i < sizeof by_code / sizeof *by_code; i++)
    if (strstr(by_code[i].codes, word) != NULL) return by_code[i];
  return of_status(answer);
}

trilha_s3_fault trilha_s3_classify(const trilha_s3_answer *answer) {
  return meaning_of(answer).fault;
}

trilha_status trilha_s3_explain(const trilha_s3_answer *answer, const trilha_archive_object *object, bool renewable,
                                trilha_error *err) {
  char what[TRILHA_ERROR_TEXT_MAX], code[CODE_SIZE], message[MESSAGE_SIZE];
  const meaning m = meaning_of(answer);
  if (answer->code == CURLE_OUT_OF_MEMORY) return trilha_error_no_memory(err);
  copy_element(answer->body, "<Code>", code, sizeof code);
  copy_element(answer->body, "<Message>", message, sizeof message);
  if (answer->code != CURLE_OK)
    snprintf(what, sizeof what, "the transfer failed (%s); %s", curl_easy_strerror(answer->code), m.advice);
  else
    snprintf(what, sizeof what, "the server answered %ld%s%s%s%s%s; %s", answer->status, *code == '\0' ? "" : " ", code,
             *message == '\0' ? "" : " (", message, *message == '\0' ? "" : ")", m.advice);
  if (m.fault == TRILHA_S3_MISSING) return trilha_archive_fail(object, TRILHA_CORRUPT, "ARCHIVE_MISSING", what, err);
  const bool denied = m.fault == TRILHA_S3_CREDENTIALS || m.fault == TRILHA_S3_DENIED;
  bool retriable = !denied || (renewable && m.fault == TRILHA_S3_CREDENTIALS);
  /* A run goes on without a listing that the server will never give, but not without one that it may give later. */
  if (object->query != NULL)
    retriable = answer->code != CURLE_OK || m.fault == TRILHA_S3_TRANSIENT || answer->status == PROXY_REFUSED ||
                strstr(code, "Token") != NULL || strcmp(code, "InvalidAccessKeyId") == 0 ||
                strcmp(code, "RequestTimeTooSkewed") == 0;
  return trilha_archive_fail(object, retriable ? TRILHA_UNAVAILABLE : TRILHA_DENIED,
                             denied ? "ARCHIVE_DENIED" : "ARCHIVE_UNAVAILABLE", what, err);
}
