/* doctor/tenants: the picture for a reader who may see only some tenants. */
#include "doctor/picture.h"

static bool is_about_lanes(const trilha_finding *finding) {
  const char *kind;
  for (trilha_wait_reason reason = TRILHA_WAIT_COPY; (kind = trilha_wait_reason_name(reason)) != NULL; reason++)
    if (trilha_finding_is(finding, kind)) return strcmp(finding->check, "lanes") == 0 && reason != TRILHA_WAIT_CRASHED;
  return false;
}

static void add_unknown(trilha_picture *picture, trilha_finding finding, const char *kind) {
  finding.level = TRILHA_FINDING_SKIPPED;
  finding.about.kind = kind;
  finding.about.is_unknown = true;
  trilha_picture_add(picture, &finding);
}

bool trilha_picture_narrow(trilha_picture *narrow, const trilha_picture *of_source) {
  const trilha_finding *finding, *hidden = NULL;
  bool has_blocked_lanes = false;
  for (size_t i = 0; (finding = trilha_picture_at(of_source, i)) != NULL; i++) {
    if (is_about_lanes(finding))
      has_blocked_lanes = true;
    else if (finding->level == TRILHA_FINDING_PROBLEM || finding->about.is_unknown ||
             trilha_finding_is(finding, "backlog_late"))
      hidden = finding;
  }
  if (hidden == NULL) {
    narrow->tally.passed++;
    return has_blocked_lanes;
  }
  add_unknown(narrow,
              (trilha_finding){.check = "source",
                               .subject = hidden->subject,
                               .headline = "this source has a fault that your login may not see",
                               .headline_pt = "esta fonte tem uma falha que o seu login não pode ver",
                               .text = "this source has a fault that your login may not see. It may delay your "
                                       "messages. Ask an operator of all tenants",
                               .text_pt = "esta fonte tem uma falha que o seu login não pode ver. Ela pode atrasar as "
                                          "suas mensagens. Procure um operador de todos os tenants",
                               .about = {.source = hidden->about.source}},
              "hidden");
  return has_blocked_lanes;
}

void trilha_picture_without_tenants(trilha_picture *picture) {
  add_unknown(
      picture,
      (trilha_finding){.check = "login",
                       .subject = "installation",
                       .headline = "your login names no tenant, so nothing was checked",
                       .headline_pt = "o seu login não indica nenhum tenant, e nada foi verificado",
                       .text = "your login names no tenant, so nothing was checked. Have the identity provider "
                               "add the claim that serve.access.tenant_claim names",
                       .text_pt = "o seu login não indica nenhum tenant, e nada foi verificado. Faça o provedor "
                                  "de identidade incluir o claim indicado em serve.access.tenant_claim"},
      "no_tenant");
}
