/* routes/story: what the routes that read all sources share. Private header. */
#ifndef TRILHA_ROUTES_STORY_H
#define TRILHA_ROUTES_STORY_H

#include "routes/routes.h"
#include "story/story.h"

/* The sources and tenants that the caller may see. */
typedef struct trilha_api_scope {
  trilha_call *call;
  trilha_text *sources;
  trilha_text *tenants; /* one absent text stands for all */
  size_t source_count, tenant_count;
} trilha_api_scope;

/* False: the call is answered. */
bool trilha_api_scope_init(trilha_api_scope *scope, trilha_call *call, trilha_arena *arena);
/* The scope's outboxes, without the log. Borrows the scope. */
trilha_story_stores trilha_api_story_stores(trilha_api_scope *scope);
/* Audits each source that a caller for all tenants sees in the story. False: the call is answered. */
bool trilha_api_audit_story(const trilha_api_scope *scope, const trilha_story *story);

#endif
