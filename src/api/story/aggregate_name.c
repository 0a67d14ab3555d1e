/* story/aggregate_name: see aggregate_name.h. */
#include "story/aggregate_name.h"

size_t trilha_aggregate_names_read(trilha_text text, trilha_aggregate_name ret_names[TRILHA_AGGREGATE_NAME_FORMS]) {
  ret_names[0] = (trilha_aggregate_name){.key = text};
  const char *slash = text.size == 0 ? NULL : trilha_text_find(text, '/');
  if (slash == NULL) return 1;
  trilha_text type = {text.data, (size_t)(slash - text.data)}, rest = {slash + 1, text.size - type.size - 1};
  if (type.size > 1 && slash[-1] == ' ') type.size--; /* the console prints TYPE / KEY */
  if (rest.size > 1 && slash[1] == ' ') rest = (trilha_text){rest.data + 1, rest.size - 1};
  if (type.size == 0 || rest.size == 0) return 1;
  ret_names[1] = (trilha_aggregate_name){.type = type, .key = rest};
  if (rest.size < sizeof "K (T)" - 1 || rest.data[rest.size - 1] != ')') return 2;
  for (size_t open = rest.size - 3; open >= 2; open--) {
    if (rest.data[open] != '(' || rest.data[open - 1] != ' ') continue;
    ret_names[2] = (trilha_aggregate_name){type, {rest.data, open - 1}, {rest.data + open + 1, rest.size - open - 2}};
    return 3;
  }
  return 2;
}
