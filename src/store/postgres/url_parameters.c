/* store/postgres/url_parameters: maps the parameters of Prisma, node-postgres, JDBC and Npgsql to libpq's. A parameter
 * that is neither mapped nor known to be harmless is refused: it might have asked for more security than we would give.
 */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/error.h"
#include "url.h"

enum { NAME_SHOWN_BYTES = 64, PORT_HIGHEST = 65535 };

typedef struct synonym {
  const char *given, *libpq;
} synonym;

/* All names and values in these tables are compared without regard to case, spaces, '_' and '-'. */
static const synonym names[] = {{"server", "host"},
                                {"database", "dbname"},
                                {"db", "dbname"},
                                {"username", "user"},
                                {"userid", "user"},
                                {"uid", "user"},
                                {"timeout", "connect_timeout"},
                                {"logintimeout", "connect_timeout"},
                                {"gssencryptionmode", "gssencmode"},
                                {"kerberosservicename", "krbsrvname"},
                                {"rootcertificate", "sslrootcert"},
                                {"sslcertificate", "sslcert"},
                                {"targetservertype", "target_session_attrs"},
                                {"targetsessionattributes", "target_session_attrs"},
                                {NULL, NULL}};

/* They configure the other client's pool, buffers, statement cache, time limits, logging, type mapping or default
 * schema, or only label the URL. */
static const char *const ignored[] = {
    /* Prisma */
    "schema", "connection_limit", "pool_timeout", "socket_timeout", "statement_cache_size", "max_connection_lifetime",
    "max_idle_connection_lifetime",
    /* node-postgres, asyncpg, pgx, Supabase */
    "uselibpqcompat", "prepared_statement_cache_size", "pool_max_conns", "pool_min_conns", "supa",
    /* JDBC */
    "currentSchema", "prepareThreshold", "reWriteBatchedInserts", "tcpKeepAlive", "stringtype", "defaultRowFetchSize",
    /* Npgsql */
    "Search Path", "Pooling", "Minimum Pool Size", "Maximum Pool Size", "MinPoolSize", "MaxPoolSize",
    "Connection Idle Lifetime", "Connection Lifetime", "Command Timeout", "Keepalive", "Include Error Detail",
    "Persist Security Info", "No Reset On Close", "Max Auto Prepare", "Multiplexing", "Enlist", "Timezone", "Encoding",
    "Log Parameters", "Include Error Details", "Include Failed Batched Command", "Connection Pruning Interval",
    "Load Balance Timeout", "Internal Command Timeout", "Cancellation Timeout", "Tcp Keepalive Time",
    "Tcp Keepalive Interval", "Auto Prepare Min Usages", "Read Buffer Size", "Write Buffer Size",
    "Socket Receive Buffer Size", "Socket Send Buffer Size", "Write Coalescing Buffer Threshold Bytes",
    "Host Recheck Seconds", "EF Template Database", "EF Admin Database", "Entity Template Database",
    "Entity Admin Database", "Load Table Composites", "Array Nullability Mode", "Server Compatibility Mode",
    "Convert Infinity DateTime", "Use Perf Counters",
    /* Npgsql has retired these: SSL Mode alone decides about verification, and the server about Kerberos. */
    "Trust Server Certificate", "Integrated Security", NULL};

static const synonym ssl_modes[] = {
    {"disable", "disable"},   {"allow", "allow"},         {"prefer", "prefer"},           {"require", "require"},
    {"no-verify", "require"}, {"verify-ca", "verify-ca"}, {"verify-full", "verify-full"}, {NULL, NULL}};

/* "" leaves it unset, which prefers the primary. */
static const synonym session_attributes[] = {{"any", "any"},
                                             {"read-write", "read-write"},
                                             {"read-only", "read-only"},
                                             {"primary", "primary"},
                                             {"master", "primary"},
                                             {"standby", "standby"},
                                             {"secondary", "standby"},
                                             {"prefer-standby", "prefer-standby"},
                                             {"prefer-secondary", "prefer-standby"},
                                             {"prefer-primary", ""},
                                             {NULL, NULL}};

static const synonym preferences[] = {
    {"disable", "disable"}, {"prefer", "prefer"}, {"require", "require"}, {NULL, NULL}};

static const synonym negotiations[] = {{"postgres", "postgres"}, {"direct", "direct"}, {NULL, NULL}};

static const synonym balancing[] = {
    {"true", "random"}, {"random", "random"}, {"false", "disable"}, {"disable", "disable"}, {NULL, NULL}};

static const synonym auth_methods[] = {
    {"password", "password"},           {"md5", "md5"},     {"gss", "gss"},   {"sspi", "sspi"},
    {"scram-sha-256", "scram-sha-256"}, {"oauth", "oauth"}, {"none", "none"}, {NULL, NULL}};

/* The keywords whose value is one of a few words. */
static const struct {
  const char *keyword;
  const synonym *values;
  const char *expected;
} choices[] = {
    {"sslmode", ssl_modes, "disable, allow, prefer, require, no-verify, verify-ca or verify-full"},
    {"target_session_attrs", session_attributes, "any, read-write, read-only, primary, standby or prefer-standby"},
    {"channel_binding", preferences, "disable, prefer or require"},
    {"gssencmode", preferences, "disable, prefer or require"},
    {"sslnegotiation", negotiations, "postgres or direct"},
    {"load_balance_hosts", balancing, "random (true) or disable (false)"}};

/* The parameters whose meaning depends on others; NULL: not given. */
typedef struct mapping {
  const PQconninfoOption *keywords; /* those that this libpq knows */
  trilha_url_dialect dialect;
  trilha_buffer *out;
  const char *host, *port, *sslmode, *sslcert, *ssl, *sslaccept;
  bool has_user, includes_realm, has_sslkey, skips_validation, pooled;
} mapping;

static const char *look_up(const synonym *table, const char *given) {
  while (table->given != NULL && !trilha_url_alike(table->given, given)) table++;
  return table->libpq;
}

static const char *libpq_keyword(const mapping *m, const char *name) {
  for (const PQconninfoOption *o = m->keywords; o->keyword != NULL; o++)
    if (trilha_url_alike(o->keyword, name)) return o->keyword;
  return trilha_url_is_password(name) ? "password" : look_up(names, name);
}

static bool is_true(const char *value) {
  return *value == '\0' || trilha_url_alike(value, "true") || trilha_url_alike(value, "1");
}

static bool is_false(const char *value) {
  return trilha_url_alike(value, "false") || trilha_url_alike(value, "0");
}

static bool ports_are_valid(const char *list) {
  for (;; list++) {
    size_t digits = strspn(list, "0123456789");
    if (digits > 0 && (strtol(list, NULL, 10) < 1 || strtol(list, NULL, 10) > PORT_HIGHEST)) return false;
    list += digits;
    if (*list != ',') return *list == '\0';
  }
}

/* Npgsql writes "ScramSHA256, !MD5" where libpq wants "scram-sha-256,!md5". */
static trilha_status map_auth_methods(const mapping *m, const char *list, trilha_error *err) {
  TRILHA_BUFFER_SCOPED methods = {0};
  while (*list != '\0') {
    char word[NAME_SHOWN_BYTES];
    list += strspn(list, " ");
    const size_t size = strcspn(list, ",");
    snprintf(word, sizeof word, "%.*s", (int)size, list);
    const bool negated = *word == '!';
    const char *method = look_up(auth_methods, negated ? word + 1 : word);
    if (method == NULL)
      return trilha_url_refuse(err, "require_auth must list password, md5, gss, sspi, scram-sha-256, oauth or none");
    trilha_buffer_add_format(&methods, "%s%s%s", methods.size > 0 ? "," : "", negated ? "!" : "", method);
    list += list[size] == ',' ? size + 1 : size;
  }
  trilha_pg_conninfo_add(m->out, "require_auth", trilha_buffer_text(&methods).data);
  return trilha_buffer_check(&methods, err);
}

static bool is_pkcs12(const char *path) {
  const char *suffix = strrchr(path, '.');
  return suffix != NULL && (strcasecmp(suffix, ".pfx") == 0 || strcasecmp(suffix, ".p12") == 0);
}

/* Values are never repeated in a message. */
static trilha_status map_keyword(mapping *m, const char *keyword, const char *value, trilha_error *err) {
  for (size_t i = 0; i < sizeof choices / sizeof choices[0]; i++) {
    if (strcmp(keyword, choices[i].keyword) != 0) continue;
    value = look_up(choices[i].values, value);
    if (value == NULL) return trilha_url_refuse(err, "%s must be %s", keyword, choices[i].expected);
    if (*value == '\0') return TRILHA_OK;
  }
  if (strcmp(keyword, "require_auth") == 0) return map_auth_methods(m, value, err);
  if (strcmp(keyword, "connect_timeout") == 0 && value[strspn(value, "-0123456789")] != '\0')
    return trilha_url_refuse(err, "connect_timeout must be a number of seconds");
  if (strcmp(keyword, "sslmode") == 0) {
    m->sslmode = value;
  } else if (strcmp(keyword, "user") == 0) {
    m->has_user = *value != '\0';
  } else if (strcmp(keyword, "port") == 0) {
    m->port = value;
  } else if (strcmp(keyword, "host") == 0) {
    m->host = value;
  } else if (strcmp(keyword, "sslkey") == 0) {
    m->has_sslkey = true;
  } else if (strcmp(keyword, "sslcert") == 0) {
    if (m->dialect == TRILHA_URL_DIALECT_DOTNET && is_pkcs12(value))
      return trilha_url_refuse(err, "a PKCS #12 file is not supported; give PEM files as SSL Certificate and SSL Key");
    m->sslcert = value;
    return TRILHA_OK;
  }
  trilha_pg_conninfo_add(m->out, keyword, value);
  return TRILHA_OK;
}

/* NOT_FOUND, without an error: the name is unknown. */
static trilha_status map_foreign(mapping *m, const char *name, const char *value, trilha_error *err) {
  if (trilha_url_is_among(name, ignored)) return TRILHA_OK;
  if (trilha_url_alike(name, "Check Certificate Revocation"))
    return is_false(value) ? TRILHA_OK
                           : trilha_url_refuse(err,
                                               "Check Certificate Revocation is not supported, because libpq downloads "
                                               "no revocation lists; replace it with sslcrl=FILE");
  if (trilha_url_alike(name, "Include Realm")) {
    m->includes_realm = !is_false(value);
    return TRILHA_OK;
  }
  if (trilha_url_alike(name, "pgbouncer")) {
    m->pooled = is_true(value);
    return m->pooled || is_false(value) ? TRILHA_OK : trilha_url_refuse(err, "pgbouncer must be true or false");
  }
  if (trilha_url_alike(name, "ssl") || trilha_url_alike(name, "requiressl")) {
    m->ssl = value;
    m->skips_validation |= trilha_url_alike(name, "requiressl"); /* libpq's own name for sslmode=require */
    if (is_true(value) || is_false(value)) return TRILHA_OK;
    m->ssl = NULL;
    return look_up(ssl_modes, value) != NULL ? map_keyword(m, "sslmode", value, err)
                                             : trilha_url_refuse(err, "ssl must be true or false");
  }
  if (trilha_url_alike(name, "sslaccept")) {
    m->sslaccept = value;
    if (trilha_url_alike(value, "strict") || trilha_url_alike(value, "accept_invalid_certs")) return TRILHA_OK;
    return trilha_url_refuse(err, "sslaccept must be strict or accept_invalid_certs");
  }
  if (trilha_url_alike(name, "sslidentity"))
    return trilha_url_refuse(err, "sslidentity (PKCS #12) is not supported; give PEM files as sslcert and sslkey");
  if (!trilha_url_alike(name, "sslfactory") || strcmp(value, "org.postgresql.ssl.NonValidatingFactory") != 0)
    return TRILHA_NOT_FOUND;
  m->skips_validation = true;
  return TRILHA_OK;
}

/* For the keywords that only a newer libpq knows. NOT_FOUND, without an error: the name is none of them. */
static trilha_status map_newer(const char *name, const char *value, trilha_error *err) {
  static const char fix[] = "or later: upgrade it, or use a self-contained build of Trilha";
  if (trilha_url_alike(name, "load_balance_hosts")) return TRILHA_OK; /* the hosts are tried in their order */
  if (trilha_url_alike(name, "require_auth"))
    return *value == '\0' ? TRILHA_OK : trilha_url_refuse(err, "require_auth needs libpq 16 %s", fix);
  if (!trilha_url_alike(name, "sslnegotiation")) return TRILHA_NOT_FOUND;
  return trilha_url_alike(value, "postgres") ? TRILHA_OK
                                             : trilha_url_refuse(err, "sslnegotiation needs libpq 17 %s", fix);
}

static trilha_status refuse_unknown(const char *name, bool follows_password, trilha_error *err) {
  if (follows_password)
    return trilha_url_refuse(err,
                             "the parameter after the password is unknown; remove it, or quote or "
                             "percent-encode the password if this is a part of it");
  size_t size = trilha_utf8_boundary(name, strnlen(name, NAME_SHOWN_BYTES));
  return trilha_url_refuse(err, "unknown parameter '%.*s'; correct or remove it", (int)size, name);
}

/* ssl=true verifies the server, as in JDBC and node-postgres, unless another parameter asks for less. In Prisma sslcert
 * is the server's CA. */
static void finish_tls(const mapping *m) {
  const char *mode = m->sslmode == NULL ? "" : m->sslmode;
  bool is_strict = m->sslaccept != NULL && trilha_url_alike(m->sslaccept, "strict");
  bool asks_for_tls = m->ssl != NULL && is_true(m->ssl);
  bool accepts_any = m->skips_validation || (m->sslaccept != NULL && !is_strict);
  bool verifies = asks_for_tls && !accepts_any && strcmp(mode, "require") != 0 && strcmp(mode, "verify-ca") != 0;
  if ((is_strict && strcmp(mode, "disable") != 0) || verifies)
    trilha_pg_conninfo_add(m->out, "sslmode", "verify-full");
  else if (asks_for_tls && strncmp(mode, "verify", strlen("verify")) != 0)
    trilha_pg_conninfo_add(m->out, "sslmode", "require");
  if (m->sslcert != NULL)
    trilha_pg_conninfo_add(m->out, m->sslaccept != NULL && !m->has_sslkey ? "sslrootcert" : "sslcert", m->sslcert);
}

/* Npgsql's Host may carry ports; a bare IPv6 address has several colons and no port. */
static trilha_status finish_hosts(const mapping *m, trilha_error *err) {
  if (m->port != NULL && !ports_are_valid(m->port))
    return trilha_url_refuse(err, "a port is not a number from 1 to %d", PORT_HIGHEST);
  if (m->dialect != TRILHA_URL_DIALECT_DOTNET || m->host == NULL) return TRILHA_OK;
  if (strpbrk(m->host, ",[") == NULL && strchr(m->host, ':') != strrchr(m->host, ':')) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED hosts = {0}, ports = {0};
  trilha_status status =
      trilha_url_split_hosts(trilha_text_of(m->host), m->port == NULL ? "" : m->port, &hosts, &ports, err);
  if (status != TRILHA_OK) return status;
  trilha_pg_conninfo_add(m->out, "host", trilha_buffer_text(&hosts).data);
  if (ports.size > 0) trilha_pg_conninfo_add(m->out, "port", ports.data);
  return TRILHA_OK;
}

/* To .NET an empty value, as from a template's unset variable, means the default. libpq agrees except for these. */
static bool is_unset(const mapping *m, trilha_url_pair pair, const char *keyword) {
  static const char *const switches[] = {"Check Certificate Revocation", "Include Realm", "SSL Negotiation", NULL};
  if (m->dialect != TRILHA_URL_DIALECT_DOTNET || *pair.value != '\0') return false;
  for (size_t i = 0; keyword != NULL && i < sizeof choices / sizeof choices[0]; i++)
    if (strcmp(keyword, choices[i].keyword) == 0) return true;
  return trilha_url_is_among(pair.name, switches);
}

static trilha_status map_all(mapping *m, const trilha_url_pairs *pairs, trilha_error *err) {
  bool follows_password = false;
  for (trilha_url_pair pair = {0}; trilha_url_next_pair(pairs, &pair);) {
    const char *name = pair.name, *value = pair.value;
    const char *keyword = libpq_keyword(m, name);
    if (is_unset(m, pair, keyword)) continue;
    trilha_status status = TRILHA_OK;
    if (keyword != NULL)
      status = map_keyword(m, keyword, value, err);
    else if (*name != '\0' || *value != '\0')
      status = map_foreign(m, name, value, err);
    if (status == TRILHA_NOT_FOUND) status = map_newer(name, value, err);
    if (status == TRILHA_NOT_FOUND) return refuse_unknown(name, follows_password, err);
    if (status != TRILHA_OK) return status;
    follows_password = keyword != NULL && strstr(keyword, "password") != NULL;
  }
  if (m->includes_realm && !m->has_user)
    return trilha_url_refuse(err, "Include Realm is not supported; write Username=NAME@REALM");
  finish_tls(m);
  return finish_hosts(m, err);
}

trilha_status trilha_pg_url_map(const trilha_url_pairs *pairs, trilha_buffer *out, bool *ret_pooled,
                                trilha_error *err) {
  PQconninfoOption *keywords = PQconninfoParse("", NULL);
  if (keywords == NULL) return trilha_error_no_memory(err);
  mapping m = {.keywords = keywords, .dialect = pairs->dialect, .out = out};
  trilha_status status = map_all(&m, pairs, err);
  PQconninfoFree(keywords);
  *ret_pooled = m.pooled;
  return status == TRILHA_OK ? trilha_buffer_check(out, err) : status;
}
