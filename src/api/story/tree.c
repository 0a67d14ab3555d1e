/* story/tree: puts each step after its cause. A producer may give any causation id, so causes can form a cycle. */
#include <stdlib.h>

#include "story/story_internal.h"

typedef struct node {
  trilha_story_step *step;
  int64_t at_us;
  struct node *parent, *child, *sibling;
  bool is_listed;
} node;

static int compare_numbers(int64_t a, int64_t b) {
  return (a > b) - (a < b);
}

/* 0 for one message that two sources show, because they name the same outbox. */
static int compare_identity(const node *a, const node *b) {
  int order = trilha_text_compare(a->step->id, b->step->id);
  if (order == 0) order = compare_numbers(a->step->kind, b->step->kind);
  if (order == 0) order = compare_numbers(a->at_us, b->at_us);
  return order != 0 ? order : trilha_text_compare(a->step->origin, b->step->origin);
}

static int by_id(const void *left, const void *right) {
  const node *a = left, *b = right;
  int order = compare_identity(a, b);
  if (order == 0) order = compare_numbers(b->step->is_start, a->step->is_start);
  return order != 0 ? order : trilha_text_compare(a->step->source, b->step->source);
}

static int by_time(const void *left, const void *right) {
  const node *a = *(node *const *)left, *b = *(node *const *)right;
  int order = compare_numbers(a->at_us, b->at_us);
  if (order == 0) order = compare_numbers(a->step->sequence, b->step->sequence);
  return order != 0 ? order : by_id(a, b);
}

static node *first_with_id(node *nodes, size_t count, trilha_text id) {
  size_t low = 0, high = count;
  while (low < high) {
    const size_t middle = low + (high - low) / 2;
    if (trilha_text_compare(nodes[middle].step->id, id) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return low < count && trilha_text_equal(nodes[low].step->id, id) ? &nodes[low] : NULL;
}

/* A message that is relayed into the log keeps its id. The event then follows from the message. */
static node *cause_of(node *nodes, size_t count, const node *one) {
  node *original = first_with_id(nodes, count, one->step->id);
  return original != one ? original : first_with_id(nodes, count, one->step->causation_id);
}

/* Appends the root and all that follows from it, without recursion. Returns the list's new end. */
static trilha_story_step **list_tree(node *root, trilha_story_step **end) {
  for (node *at = root; at != NULL;) {
    if (!at->is_listed) {
      at->is_listed = true;
      at->step->depth = at == root ? 0 : at->parent->step->depth + 1;
      *end = at->step;
      end = &at->step->next;
    }
    while (at->child != NULL && at->child->is_listed) at->child = at->child->sibling;
    if (at->child != NULL)
      at = at->child;
    else
      at = at == root ? NULL : at->parent;
  }
  return end;
}

trilha_status trilha_story_arrange(trilha_story *story, trilha_error *err) {
  size_t total = 0, count = 0;
  for (const trilha_story_step *step = story->steps; step != NULL; step = step->next) total++;
  node *nodes = trilha_arena_array(&story->arena, total, sizeof *nodes);
  node **oldest_first = trilha_arena_array(&story->arena, total, sizeof(node *));
  if (nodes == NULL || oldest_first == NULL) return trilha_error_no_memory(err);
  node *next = nodes;
  for (trilha_story_step *step = story->steps; step != NULL; step = step->next)
    *next++ = (node){.step = step, .at_us = trilha_story_time_us(step->at)};
  qsort(nodes, total, sizeof *nodes, by_id);
  for (size_t i = 0; i < total; i++)
    if (count == 0 || compare_identity(&nodes[count - 1], &nodes[i]) != 0) nodes[count++] = nodes[i];
  for (size_t i = 0; i < count; i++) oldest_first[i] = &nodes[i];
  qsort(oldest_first, count, sizeof(node *), by_time);
  for (size_t i = count; i-- > 0;) {
    node *one = oldest_first[i];
    one->parent = cause_of(nodes, count, one);
    one->step->lacks_cause = one->parent == NULL && one->step->causation_id.data != NULL;
    if (one->parent == NULL) continue;
    one->sibling = one->parent->child;
    one->parent->child = one;
  }
  trilha_story_step **end = &story->steps;
  /* One request may have placed many orders. The one that was asked for comes first. */
  for (size_t i = 0; i < count; i++) {
    node *root = oldest_first[i];
    if (!root->step->is_start || root->is_listed) continue;
    for (size_t climbed = 0; root->parent != NULL && climbed < count; climbed++) root = root->parent;
    if (root->parent == NULL) end = list_tree(root, end);
  }
  for (size_t i = 0; i < count; i++)
    if (oldest_first[i]->parent == NULL) end = list_tree(oldest_first[i], end);
  for (size_t i = 0; i < count; i++) end = list_tree(oldest_first[i], end); /* the cycles */
  *end = NULL;
  return TRILHA_OK;
}
