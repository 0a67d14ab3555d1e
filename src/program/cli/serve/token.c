/* cli/serve/token: `trilha token issue`, for local development. */
#include <stdlib.h>
#include <unistd.h>

#include "access/token.h"
#include "base/clock.h"
#include "cli/serve/serve_internal.h"
#include "cli/serve/serve_messages.h"
#include "trilha/audit.h"

enum { MINUTES_DEFAULT = 60 };

static trilha_text or_else(trilha_text given, const char *otherwise) {
  return given.data == NULL ? trilha_text_of(otherwise) : given;
}

static void add_names(trilha_buffer *list, const trilha_text *names, size_t count) {
  for (size_t i = 0; i < count; i++) {
    if (list->size > 0) trilha_buffer_add_string(list, ", ");
    trilha_buffer_add_text(list, names[i]);
  }
}

/* Before the token is shown: one that is not in the audit trail is not handed out. */
static trilha_status audit(trilha *handle, const char *path, const trilha_token_claims *claims, trilha_text user,
                           trilha_error *err) {
  char expires[TRILHA_TIMESTAMP_SIZE];
  TRILHA_BUFFER_SCOPED tenants;
  trilha_buffer_init(&tenants, 0);
  TRILHA_BUFFER_SCOPED roles;
  trilha_buffer_init(&roles, 0);
  trilha_timestamp_format(claims->expires_s * 1000000, expires);
  add_names(&tenants, claims->tenants, claims->tenant_count);
  add_names(&roles, &claims->role, 1);
  add_names(&roles, claims->more_roles, claims->more_role_count);
  trilha_status status = trilha_buffer_check(&tenants, err);
  if (status == TRILHA_OK) status = trilha_buffer_check(&roles, err);
  if (status != TRILHA_OK) return status;
  const trilha_audit_pair pairs[] = {{"key", trilha_text_of(path)},
                                     {"role", trilha_buffer_text(&roles)},
                                     {"audience", claims->audience},
                                     {"expires", trilha_text_of(expires)},
                                     {"tenants", trilha_buffer_text(&tenants)}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("token"),
                                    .entity_id = claims->subject,
                                    .change_type = TRILHA_TEXT("Created"),
                                    .action = TRILHA_TEXT("trilha.token.issued"),
                                    .user = user,
                                    .pairs = pairs,
                                    .pair_count = sizeof pairs / sizeof pairs[0] - (claims->tenant_count == 0)};
  return trilha_audit_write(handle, &entry, err);
}

static int issue(trilha_cli *cli, const char *path, const trilha_token_claims *claims, trilha_text user) {
  trilha *handle = NULL;
  trilha_error error = {0};
  TRILHA_BUFFER_SCOPED token;
  trilha_buffer_init(&token, 0);
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  bool made = access(path, F_OK) != 0;
  trilha_status did = made ? trilha_token_key_make(path, &error) : TRILHA_OK;
  if (did == TRILHA_OK && made) trilha_cli_hint(cli, SAY_TOKEN_KEY_MADE, path, path);
  if (did == TRILHA_OK) did = trilha_token_issue(path, claims, &token, &error);
  if (did == TRILHA_OK) did = audit(handle, path, claims, user, &error);
  if (did == TRILHA_OK) {
    trilha_cli_put(&cli->out, trilha_buffer_text(&token));
    trilha_cli_puts(&cli->out, "\n");
  } else {
    status = trilha_cli_fail(cli, &error);
  }
  trilha_close(handle);
  return status;
}

static int trilha_cli_run_token_issue(trilha_cli *cli, const trilha_cli_args *args) {
  char login[64];
  trilha_text user = trilha_cli_user(login, sizeof login), subject = trilha_cli_text(args, "subject");
  int64_t now_s = trilha_clock_wall_us() / 1000000;
  trilha_token_claims claims = {.subject = subject.data == NULL ? user : subject,
                                .issuer = trilha_cli_text(args, "issuer"),
                                .audience = or_else(trilha_cli_text(args, "audience"), "trilha"),
                                .role_claim = TRILHA_TEXT("role"),
                                .role = or_else(trilha_cli_text(args, "role"), "admin"),
                                .issued_s = now_s,
                                .expires_s = now_s + 60 * trilha_cli_number(args, "minutes", MINUTES_DEFAULT)};
  trilha_text *tenants = trilha_cli_values(args, "tenant", &claims.tenant_count);
  claims.tenants = tenants;
  size_t role_count = 0;
  trilha_text *roles = trilha_cli_values(args, "role", &role_count);
  if (role_count > 1) {
    claims.role = roles[0];
    claims.more_roles = roles + 1;
    claims.more_role_count = role_count - 1;
  }
  int status = issue(cli, args->operands[0], &claims, user);
  free(roles);
  free(tenants);
  return status;
}

/* clang-format off */
static const trilha_cli_option token_options[] = {
    {"subject",
     0,
     TRILHA_CLI_TEXT,
     false,
     0,
     "NAME",
     {"the token's subject; default: your login", "o subject do token; padrão: seu login"}},
    {"minutes",
     0,
     TRILHA_CLI_NUMBER,
     false,
     1,
     "N",
     {"how long it is valid; default 60", "por quanto tempo vale; padrão 60"}},
    {"role",
     0,
     TRILHA_CLI_TEXT,
     true,
     0,
     "ROLE",
     {"a value for the claim role; may be repeated; default admin", "um valor do claim role; pode ser repetida; padrão admin"}},
    {"audience", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {"the claim aud; default trilha", "o claim aud; padrão trilha"}},
    {"issuer", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {"the claim iss; default: none", "o claim iss; padrão: nenhum"}},
    {"tenant",
     't',
     TRILHA_CLI_TEXT,
     true,
     0,
     "TENANT",
     {"a value for the claim tenant, or * for all; may be repeated; default: none",
      "um valor do claim tenant, ou * para todos; pode ser repetida; padrão: nenhum"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_token_issue =
  {.noun = "token",
   .name = "issue",
   .summary = {"issue an API token for local development", "emitir um token da API para desenvolvimento local"},
   .explains = {"Prints a token (ES256) for the API, signed with the private key in FILE. If FILE does not "
                "exist, it is created with mode 0600, and its public key is written to FILE.pub. Issuing is "
                "audited. In production, use an identity provider instead.",
                "Mostra um token (ES256) para a API, assinado com a chave privada de FILE. Se FILE não "
                "existir, é criado com modo 0600, e sua chave pública vai para FILE.pub. A emissão é "
                "auditada. Em produção, use um provedor de identidade."},
   .manual = "To list sources, a token also needs the role that serve.access.sources_role names, by default sources. "
             "--tenant matters only where serve.access.tenant_claim is set.",
   .operands = "FILE",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = token_options,
   .examples = {{"trilha token issue dev.pem --subject ana", {"for an hour", "por uma hora"}}},
   .run = trilha_cli_run_token_issue};
/* clang-format on */
