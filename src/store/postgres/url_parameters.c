/* store/postgres/url_parameters: maps the parameters of Prisma, node-postgres, JDBC and Npgsql to libpq's. A parameter
 * that is neither mapped nor known to be harmless is refused: it might have asked for more security than we would give.
 */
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
                                {"pwd", "password"},
                                {"psw", "password"},
                                {"timeout", "connect_timeout"},
                                {"logintimeout", "connect_timeout"},
                                {"rootcertificate", "sslrootcert"},
                                {"sslcertificate", "sslcert"},
                                {"targetservertype", "target_session_attrs"},
                                {"targetsessionattributes", "target_session_attrs"},
                                {NULL, NULL}};

/* They configure the other client's pool, statement cache, time limits or default schema, or only label the URL. */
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
    "Trust Server Certificate", "Persist Security Info", "No Reset On Close", "Max Auto Prepare", "Multiplexing",
    "Enlist", NULL};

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

static const synonym channel_bindings[] = {
    {"disable", "disable"}, {"prefer", "prefer"}, {"require", "require"}, {NULL, NULL}};

/* The parameters whose meaning depends on others; NULL: not given. */
typedef struct mapping {
  const PQconninfoOption *keywords; /* those that this libpq knows */
  trilha_pg_dialect dialect;
  trilha_buffer *out;
  const char *host, *port, *sslmode, *sslcert, *ssl, *sslaccept;
  bool has_sslkey, skips_validation, pooled;
} mapping;

static char folded(char c) {
  if (c >= 'A' && c <= 'Z') return (char)(c - 'A' + 'a');
  return c;
}

static bool alike(const char *a, const char *b) {
  for (;; a++, b++) {
    a += strspn(a, " _-");
    b += strspn(b, " _-");
    if (folded(*a) != folded(*b)) return false;
    if (*a == '\0') return true;
  }
}

static const char *look_up(const synonym *table, const char *given) {
  while (table->given != NULL && !alike(table->given, given)) table++;
  return table->libpq;
}

static const char *libpq_keyword(const mapping *m, const char *name) {
  for (const PQconninfoOption *o = m->keywords; o->keyword != NULL; o++)
    if (alike(o->keyword, name)) return o->keyword;
  return look_up(names, name);
}

static bool is_true(const char *value) {
  return *value == '\0' || alike(value, "true") || alike(value, "1");
}

static bool is_false(const char *value) {
  return alike(value, "false") || alike(value, "0");
}

static bool ports_are_valid(const char *list) {
  for (;; list++) {
    size_t digits = strspn(list, "0123456789");
    if (digits > 0 && (strtol(list, NULL, 10) < 1 || strtol(list, NULL, 10) > PORT_HIGHEST)) return false;
    list += digits;
    if (*list != ',') return *list == '\0';
  }
}

/* Values are never repeated in a message. */
static trilha_status map_keyword(mapping *m, const char *keyword, const char *value, trilha_error *err) {
  const char *expected = NULL;
  if (strcmp(keyword, "sslmode") == 0) {
    value = m->sslmode = look_up(ssl_modes, value);
    expected = "disable, allow, prefer, require, no-verify, verify-ca or verify-full";
  } else if (strcmp(keyword, "target_session_attrs") == 0) {
    value = look_up(session_attributes, value);
    expected = "any, read-write, read-only, primary, standby or prefer-standby";
    if (value != NULL && *value == '\0') return TRILHA_OK;
  } else if (strcmp(keyword, "channel_binding") == 0) {
    value = look_up(channel_bindings, value);
    expected = "disable, prefer or require";
  } else if (strcmp(keyword, "connect_timeout") == 0) {
    if (value[strspn(value, "-0123456789")] != '\0') value = NULL;
    expected = "a number of seconds";
  } else if (strcmp(keyword, "port") == 0) {
    m->port = value;
  } else if (strcmp(keyword, "host") == 0) {
    m->host = value;
  } else if (strcmp(keyword, "sslkey") == 0) {
    m->has_sslkey = true;
  } else if (strcmp(keyword, "sslcert") == 0) {
    m->sslcert = value;
    return TRILHA_OK;
  }
  if (value == NULL) return trilha_pg_url_refuse(err, "%s must be %s", keyword, expected);
  trilha_pg_conninfo_add(m->out, keyword, value);
  return TRILHA_OK;
}

/* NOT_FOUND, without an error: the name is unknown. */
static trilha_status map_foreign(mapping *m, const char *name, const char *value, trilha_error *err) {
  for (const char *const *known = ignored; *known != NULL; known++)
    if (alike(*known, name)) return TRILHA_OK;
  if (alike(name, "pgbouncer")) {
    m->pooled = is_true(value);
    return m->pooled || is_false(value) ? TRILHA_OK : trilha_pg_url_refuse(err, "pgbouncer must be true or false");
  }
  if (alike(name, "ssl") || alike(name, "requiressl")) {
    m->ssl = value;
    if (is_true(value) || is_false(value)) return TRILHA_OK;
    m->ssl = NULL;
    return look_up(ssl_modes, value) != NULL ? map_keyword(m, "sslmode", value, err)
                                             : trilha_pg_url_refuse(err, "ssl must be true or false");
  }
  if (alike(name, "sslaccept")) {
    m->sslaccept = value;
    if (alike(value, "strict") || alike(value, "accept_invalid_certs")) return TRILHA_OK;
    return trilha_pg_url_refuse(err, "sslaccept must be strict or accept_invalid_certs");
  }
  if (alike(name, "sslidentity"))
    return trilha_pg_url_refuse(err, "sslidentity (PKCS #12) is not supported; give PEM files as sslcert and sslkey");
  if (!alike(name, "sslfactory") || strcmp(value, "org.postgresql.ssl.NonValidatingFactory") != 0)
    return TRILHA_NOT_FOUND;
  m->skips_validation = true;
  return TRILHA_OK;
}

static trilha_status refuse_unknown(const char *name, bool follows_password, trilha_error *err) {
  if (follows_password)
    return trilha_pg_url_refuse(err,
                                "the parameter after the password is unknown; remove it, or quote or "
                                "percent-encode the password if this is a part of it");
  size_t size = trilha_utf8_boundary(name, strnlen(name, NAME_SHOWN_BYTES));
  return trilha_pg_url_refuse(err, "unknown parameter '%.*s'; correct or remove it", (int)size, name);
}

/* In JDBC ssl=true verifies the server; in libpq it only encrypts. In Prisma sslcert is the server's CA. */
static void finish_tls(const mapping *m) {
  const char *mode = m->sslmode == NULL ? "" : m->sslmode;
  bool is_strict = m->sslaccept != NULL && alike(m->sslaccept, "strict");
  bool asks_for_tls = m->ssl != NULL && is_true(m->ssl);
  bool jdbc_verifies = m->dialect == TRILHA_PG_DIALECT_JDBC && !m->skips_validation && *mode == '\0';
  if ((is_strict && strcmp(mode, "disable") != 0) || (asks_for_tls && jdbc_verifies))
    trilha_pg_conninfo_add(m->out, "sslmode", "verify-full");
  else if (asks_for_tls && strncmp(mode, "verify", strlen("verify")) != 0)
    trilha_pg_conninfo_add(m->out, "sslmode", "require");
  if (m->sslcert != NULL)
    trilha_pg_conninfo_add(m->out, m->sslaccept != NULL && !m->has_sslkey ? "sslrootcert" : "sslcert", m->sslcert);
}

/* Npgsql's Host may carry ports; a bare IPv6 address has several colons and no port. */
static trilha_status finish_hosts(const mapping *m, trilha_error *err) {
  if (m->port != NULL && !ports_are_valid(m->port))
    return trilha_pg_url_refuse(err, "a port is not a number from 1 to %d", PORT_HIGHEST);
  if (m->dialect != TRILHA_PG_DIALECT_NPGSQL || m->host == NULL) return TRILHA_OK;
  if (strpbrk(m->host, ",[") == NULL && strchr(m->host, ':') != strrchr(m->host, ':')) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED hosts = {0}, ports = {0};
  trilha_status status =
      trilha_pg_url_split_hosts(trilha_text_of(m->host), m->port == NULL ? "" : m->port, &hosts, &ports, err);
  if (status != TRILHA_OK) return status;
  trilha_pg_conninfo_add(m->out, "host", trilha_buffer_text(&hosts).data);
  if (ports.size > 0) trilha_pg_conninfo_add(m->out, "port", ports.data);
  return TRILHA_OK;
}

static trilha_status map_all(mapping *m, const trilha_buffer *texts, trilha_error *err) {
  bool follows_password = false;
  for (size_t at = 0; at < texts->size;) {
    const char *name = texts->data + at, *value = name + strlen(name) + 1;
    at += strlen(name) + strlen(value) + 2;
    const char *keyword = libpq_keyword(m, name);
    trilha_status status = TRILHA_OK;
    if (keyword != NULL)
      status = map_keyword(m, keyword, value, err);
    else if (*name != '\0' || *value != '\0')
      status = map_foreign(m, name, value, err);
    if (status == TRILHA_NOT_FOUND) return refuse_unknown(name, follows_password, err);
    if (status != TRILHA_OK) return status;
    follows_password = keyword != NULL && strstr(keyword, "password") != NULL;
  }
  finish_tls(m);
  return finish_hosts(m, err);
}

trilha_status trilha_pg_url_map(const trilha_pg_pairs *pairs, trilha_buffer *out, bool *ret_pooled, trilha_error *err) {
  PQconninfoOption *keywords = PQconninfoParse("", NULL);
  if (keywords == NULL) return trilha_error_no_memory(err);
  mapping m = {.keywords = keywords, .dialect = pairs->dialect, .out = out};
  trilha_status status = map_all(&m, &pairs->texts, err);
  PQconninfoFree(keywords);
  *ret_pooled = m.pooled;
  return status == TRILHA_OK ? trilha_buffer_check(out, err) : status;
}
