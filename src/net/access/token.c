/* access: verifying a token, from the outside in: form, algorithm, key, signature, then claims. */
#include "access/token.h"

#include <stdlib.h>
#include <strings.h>

#include "access/token_internal.h"
#include "base/hash.h"
#include "json/json.h"

enum { SIGNATURE_MOST = 1024 + 8, HEADER_MOST = 8192 /* with a certificate chain in x5c */ };

const char *trilha_token_verdict_name(trilha_token_verdict verdict) {
  static const char *const names[] = {"valid", "malformed", "algorithm", "key",  "signature",   "expired",
                                      "early", "issuer",    "audience",  "role", "tenant_claim"};
  return (size_t)verdict < sizeof names / sizeof names[0] ? names[verdict] : "?";
}

/* --- the three parts ------------------------------------------------------------------------------------------------
 */

typedef struct parts {
  trilha_text header, claims, signature, signed_part;
} parts;

static bool split(trilha_text token, parts *p) {
  const char *first = token.size == 0 ? NULL : memchr(token.data, '.', token.size);
  if (first == NULL) return false;
  size_t header = (size_t)(first - token.data), left = token.size - header - 1;
  const char *second = memchr(first + 1, '.', left);
  if (second == NULL) return false;
  size_t claims = (size_t)(second - first) - 1;
  *p = (parts){.header = {token.data, header},
               .claims = {first + 1, claims},
               .signature = {second + 1, left - claims - 1},
               .signed_part = {token.data, header + 1 + claims}};
  return memchr(second + 1, '.', p->signature.size) == NULL;
}

/* A part as a JSON object in which no name stands twice: two readers of it must not see two tokens. */
static trilha_json_document *object_of(trilha_text part) {
  size_t size = 0, room = part.size + 3;
  unsigned char *bytes = malloc(room);
  trilha_json_document *document = NULL;
  trilha_json_limits limits = {TRILHA_TOKEN_BYTES_MAX, 32, 32};
  bool fine = bytes != NULL && trilha_base64url_strict(part, bytes, room, &size);
  trilha_text json = {(const char *)bytes, size};
  fine = fine && trilha_json_parse(json, &limits, &document, NULL, NULL) == TRILHA_OK &&
         document->values->type == TRILHA_JSON_OBJECT &&
         trilha_json_check_storable(document, json, NULL, NULL) == TRILHA_OK;
  free(bytes);
  if (fine) return document;
  trilha_json_document_free(document);
  return NULL;
}

/* typ is a media type: case does not matter, and "application/" may be left out (RFC 7515). */
static bool type_is_fine(const trilha_json_value *type) {
  static const char *const names[] = {"jwt", "at+jwt", "application/jwt", "application/at+jwt"};
  if (type == NULL) return true;
  for (size_t i = 0; type->type == TRILHA_JSON_STRING && i < sizeof names / sizeof names[0]; i++)
    if (type->size == strlen(names[i]) && strncasecmp(type->u.text, names[i], type->size) == 0) return true;
  return false;
}

static trilha_token_verdict signature_verdict(const trilha_keys *keys, const trilha_json_value *header,
                                              unsigned allowed, const parts *p) {
  const trilha_json_value *kid = trilha_json_member(header, "kid");
  if (trilha_json_member(header, "crit") != NULL || !type_is_fine(trilha_json_member(header, "typ")) ||
      (kid != NULL && kid->type != TRILHA_JSON_STRING))
    return TRILHA_TOKEN_MALFORMED;
  unsigned algorithm = trilha_algorithm_of(trilha_json_member_string(header, "alg"));
  if ((algorithm & allowed) == 0) return TRILHA_TOKEN_ALGORITHM;
  unsigned char signature[SIGNATURE_MOST];
  size_t size;
  if (!trilha_base64url_strict(p->signature, signature, sizeof signature, &size) || size == 0)
    return TRILHA_TOKEN_MALFORMED;
  unsigned char whole[TRILHA_SHA256_SIZE];
  trilha_sha256((trilha_text){p->signed_part.data, p->signed_part.size + 1 + p->signature.size}, whole);
  if (trilha_verified_holds(keys->verified, whole)) return TRILHA_TOKEN_VALID;
  bool tried = false;
  for (size_t i = 0; i < keys->count; i++) {
    const trilha_key *key = &keys->items[i];
    bool named = kid == NULL || key->kid == NULL || trilha_json_is(kid, key->kid);
    if (!named || (key->algorithms & algorithm) == 0) continue;
    tried = true;
    if (!trilha_key_verifies(key, algorithm, p->signed_part, signature, size)) continue;
    trilha_verified_add(keys->verified, whole);
    return TRILHA_TOKEN_VALID;
  }
  return tried ? TRILHA_TOKEN_SIGNATURE : TRILHA_TOKEN_KEY;
}

/* --- claims ---------------------------------------------------------------------------------------------------------
 */

/* Seconds since 1970 as digits, a fraction allowed and dropped; nothing else is a time. */
static bool seconds_of(const trilha_json_value *value, int64_t *ret_s) {
  if (value == NULL || value->type != TRILHA_JSON_NUMBER || value->size > 32) return false;
  trilha_text text = trilha_json_text(value);
  int64_t s = 0;
  size_t i = 0;
  for (; i < text.size && text.data[i] >= '0' && text.data[i] <= '9'; i++) {
    if (i >= 12) return false;
    s = s * 10 + (text.data[i] - '0');
  }
  if (i == 0 || (i < text.size && text.data[i] != '.')) return false;
  for (size_t j = i + 1; j < text.size; j++)
    if (text.data[j] < '0' || text.data[j] > '9') return false;
  *ret_s = s;
  return true;
}

static trilha_token_verdict time_verdict(const trilha_json_value *claims, int64_t now_s, int64_t skew_s) {
  int64_t expires, from, issued;
  const trilha_json_value *nbf = trilha_json_member(claims, "nbf"), *iat = trilha_json_member(claims, "iat");
  if (!seconds_of(trilha_json_member(claims, "exp"), &expires)) return TRILHA_TOKEN_MALFORMED;
  if ((nbf != NULL && !seconds_of(nbf, &from)) || (iat != NULL && !seconds_of(iat, &issued)))
    return TRILHA_TOKEN_MALFORMED;
  if (now_s >= expires + skew_s) return TRILHA_TOKEN_EXPIRED;
  return nbf != NULL && now_s + skew_s < from ? TRILHA_TOKEN_EARLY : TRILHA_TOKEN_VALID;
}

/* A string that is the wanted one, or an array that holds it. */
static bool says(const trilha_json_value *value, trilha_text wanted) {
  if (value == NULL) return false;
  if (value->type == TRILHA_JSON_STRING) return trilha_text_equal(trilha_json_text(value), wanted);
  if (value->type != TRILHA_JSON_ARRAY) return false;
  const trilha_json_value *item = value + 1;
  for (size_t i = 0; i < value->size; i++, item = trilha_json_next(item))
    if (item->type == TRILHA_JSON_STRING && trilha_text_equal(trilha_json_text(item), wanted)) return true;
  return false;
}

/* By name, or by a JSON Pointer. */
static const trilha_json_value *claim_of(const trilha_json_value *claims, trilha_text name) {
  return name.size > 0 && name.data[0] == '/' ? trilha_json_pointer_find(claims, name)
                                              : trilha_json_member_text(claims, name);
}

/* OAuth scopes are one string with spaces between them. In any other claim a space is part of the role's name. */
static bool has_role(const trilha_json_value *claims, trilha_text claim, trilha_text role) {
  const trilha_json_value *value = claim_of(claims, claim);
  if (says(value, role)) return true;
  bool is_scope = value == trilha_json_member(claims, "scope") || value == trilha_json_member(claims, "scp");
  if (value == NULL || !is_scope || value->type != TRILHA_JSON_STRING) return false;
  for (trilha_text rest = trilha_json_text(value); rest.size > 0;) {
    const char *space = trilha_text_find(rest, ' ');
    size_t size = space == NULL ? rest.size : (size_t)(space - rest.data);
    if (trilha_text_equal((trilha_text){rest.data, size}, role)) return true;
    size += space != NULL;
    rest = (trilha_text){rest.data + size, rest.size - size};
  }
  return false;
}

/* Access tokens of Amazon Cognito have client_id and no aud. Where aud is present, it alone counts. */
static const trilha_json_value *audience_of(const trilha_json_value *claims) {
  const trilha_json_value *audience = trilha_json_member(claims, "aud");
  return audience != NULL ? audience : trilha_json_member(claims, "client_id");
}

static trilha_token_verdict claims_verdict(const trilha_json_value *claims, const trilha_token_rules *rules,
                                           int64_t now_us) {
  trilha_token_verdict verdict = time_verdict(claims, now_us / 1000000, rules->skew_s);
  if (verdict != TRILHA_TOKEN_VALID) return verdict;
  const trilha_json_value *issuer = trilha_json_member(claims, "iss");
  if (rules->issuer.data != NULL && (issuer == NULL || issuer->type != TRILHA_JSON_STRING ||
                                     !trilha_text_equal(trilha_json_text(issuer), rules->issuer)))
    return TRILHA_TOKEN_ISSUER;
  if (!says(audience_of(claims), rules->audience)) return TRILHA_TOKEN_AUDIENCE;
  const bool is_viewer = rules->viewer_role.size > 0 && has_role(claims, rules->role_claim, rules->viewer_role);
  return is_viewer || has_role(claims, rules->role_claim, rules->role) ? TRILHA_TOKEN_VALID : TRILHA_TOKEN_ROLE;
}

static void identify(const trilha_json_value *claims, const trilha_token_rules *rules,
                     trilha_token_identity *identity) {
  trilha_text subject = trilha_json_member_string(claims, "sub");
  if (subject.size == 0) subject = TRILHA_TEXT("unknown");
  size_t size = subject.size > TRILHA_SUBJECT_MAX ? TRILHA_SUBJECT_MAX : subject.size;
  size = trilha_utf8_boundary(subject.data, size);
  memcpy(identity->subject, subject.data, size);
  identity->subject[size] = '\0';
  identity->read_only = !has_role(claims, rules->role_claim, rules->role);
  identity->lists_sources = rules->sources_role.size > 0 && has_role(claims, rules->role_claim, rules->sources_role);
}

/* An integer names the tenant that is spelled with its digits. False: another type, an empty string, or too many. */
static bool add_tenant(const trilha_json_value *value, trilha_token_identity *identity, size_t *used) {
  const bool is_integer = value->type == TRILHA_JSON_NUMBER && (value->flags & TRILHA_JSON_INTEGER) != 0;
  if ((value->type != TRILHA_JSON_STRING && !is_integer) || value->size == 0) return false;
  if (trilha_json_is(value, "*")) identity->all_tenants = true;
  if (value->size >= sizeof identity->tenants - *used) return false;
  memcpy(identity->tenants + *used, value->u.text, value->size);
  *used += value->size;
  identity->tenants[(*used)++] = '\0';
  identity->tenant_count++;
  return true;
}

/* A claim that is not there is for no tenant; one of another form is no token of ours. */
static bool take_tenants(const trilha_json_value *claims, const trilha_token_rules *rules,
                         trilha_token_identity *identity) {
  size_t used = 0;
  identity->all_tenants = rules->tenant_claim.data == NULL;
  identity->tenant_count = 0;
  const trilha_json_value *value = identity->all_tenants ? NULL : claim_of(claims, rules->tenant_claim);
  if (value == NULL) return true;
  if (value->type != TRILHA_JSON_ARRAY) return add_tenant(value, identity, &used);
  const trilha_json_value *item = value + 1;
  for (size_t i = 0; i < value->size; i++, item = trilha_json_next(item))
    if (!add_tenant(item, identity, &used)) return false;
  return true;
}

bool trilha_identity_sees(const trilha_token_identity *identity, trilha_text tenant) {
  const char *at = identity->tenants;
  if (identity->all_tenants) return true;
  for (size_t i = 0; i < identity->tenant_count; i++, at += strlen(at) + 1)
    if (trilha_text_is(tenant, at)) return true;
  return false;
}

trilha_json_document *trilha_token_claims_of(trilha_text token) {
  parts p;
  return split(token, &p) ? object_of(p.claims) : NULL;
}

trilha_token_verdict trilha_token_verify(const trilha_keys *keys, const trilha_token_rules *rules, trilha_text token,
                                         int64_t now_us, trilha_token_identity *ret_identity) {
  parts p;
  if (token.size > TRILHA_TOKEN_BYTES_MAX || !split(token, &p) || p.header.size > HEADER_MOST)
    return TRILHA_TOKEN_MALFORMED;
  trilha_json_document *header = object_of(p.header);
  if (header == NULL) return TRILHA_TOKEN_MALFORMED;
  trilha_token_verdict verdict = signature_verdict(keys, header->values, rules->algorithms, &p);
  trilha_json_document_free(header);
  if (verdict != TRILHA_TOKEN_VALID) return verdict;
  trilha_json_document *claims = object_of(p.claims);
  if (claims == NULL) return TRILHA_TOKEN_MALFORMED;
  verdict = claims_verdict(claims->values, rules, now_us);
  if (verdict == TRILHA_TOKEN_VALID && !take_tenants(claims->values, rules, ret_identity))
    verdict = TRILHA_TOKEN_TENANTS;
  if (verdict == TRILHA_TOKEN_VALID) identify(claims->values, rules, ret_identity);
  trilha_json_document_free(claims);
  return verdict;
}
