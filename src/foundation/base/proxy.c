/* base/proxy: see proxy.h. */
#include "base/proxy.h"

#include <strings.h>

#include "base/text.h"

/* An IPv6 address loses its brackets, and a name its final dot. */
static trilha_text host_of(const char *url) {
  const char *scheme_end = strstr(url, "://"), *host = scheme_end == NULL ? url : scheme_end + strlen("://");
  const char *at = memrchr(host, '@', strcspn(host, "/?#"));
  if (at != NULL) host = at + 1;
  if (*host == '[') return (trilha_text){host + 1, strcspn(host + 1, "]")};
  const size_t size = strcspn(host, ":/?#");
  return (trilha_text){host, size > 0 && host[size - 1] == '.' ? size - 1 : size};
}

static bool covers(trilha_text name, trilha_text host) {
  if (trilha_text_is(name, "*")) return true;
  while (name.size > 0 && strchr("*.[", name.data[0]) != NULL) name = (trilha_text){name.data + 1, name.size - 1};
  if (name.size > 0 && strchr(".]", name.data[name.size - 1]) != NULL) name.size--;
  if (name.size == 0 || name.size > host.size) return false;
  const char *end = host.data + host.size - name.size;
  return strncasecmp(end, name.data, name.size) == 0 && (end == host.data || end[-1] == '.');
}

bool trilha_proxy_excepts(const char *list, const char *url) {
  if (list == NULL || url == NULL) return false;
  const trilha_text host = host_of(url);
  for (size_t size = 0; *(list += size + strspn(list + size, ", ")) != '\0';) {
    size = strcspn(list, ", ");
    if (covers((trilha_text){list, size}, host)) return true;
  }
  return false;
}
