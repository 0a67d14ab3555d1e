/* input/walk: the files below a folder. musl has no fts(3), and nftw(3) has no order. */
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>

#include "base/error.h"
#include "input/input.h"

enum { DEPTH_MAX = 128 };

/* A folder that is being read, and those above it. */
typedef struct level {
  const struct level *parent;
  struct stat about;
  int depth;
} level;

static int by_name(const struct dirent **a, const struct dirent **b) {
  return strcmp((*a)->d_name, (*b)->d_name);
}

static int is_child(const struct dirent *entry) {
  return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static bool is_cycle(const level *here) {
  for (const level *above = here->parent; above != NULL; above = above->parent)
    if (above->about.st_dev == here->about.st_dev && above->about.st_ino == here->about.st_ino) return true;
  return false;
}

static trilha_status unreadable(const char *path, int reason, trilha_error *err) {
  if (reason == ENOMEM) return trilha_error_no_memory(err);
  return trilha_error_set_errno(err, TRILHA_IO, "FILE_READ", reason, "cannot read %s", path);
}

// NOLINTNEXTLINE(misc-no-recursion): at most DEPTH_MAX levels
static trilha_status walk_folder(const char *folder, const level *here, const trilha_input_walker *walker,
                                 trilha_error *err) {
  struct dirent **entries = NULL;
  if (here->depth > DEPTH_MAX) return unreadable(folder, ENAMETOOLONG, err);
  const int count = scandir(folder, &entries, is_child, by_name);
  trilha_status status = count < 0 ? unreadable(folder, errno, err) : TRILHA_OK;
  for (int i = 0; status == TRILHA_OK && i < count; i++) {
    TRILHA_BUFFER_SCOPED path = {0};
    const char *name = entries[i]->d_name;
    level child = {.parent = here, .depth = here->depth + 1};
    trilha_buffer_add_format(&path, "%s%s%s", folder, folder[strlen(folder) - 1] == '/' ? "" : "/", name);
    status = trilha_buffer_check(&path, err);
    if (status != TRILHA_OK) break;
    const int problem = stat(path.data, &child.about) != 0 ? errno : S_ISREG(child.about.st_mode) ? 0 : EINVAL;
    if (problem != EINVAL || !S_ISDIR(child.about.st_mode))
      status = walker->visit(walker->user, path.data, name, problem, err);
    else if (strncmp(name, walker->skipped_folders, strlen(walker->skipped_folders)) != 0 && !is_cycle(&child))
      status = walk_folder(path.data, &child, walker, err);
  }
  for (int i = 0; i < count; i++) free(entries[i]);
  free(entries);
  return status;
}

trilha_status trilha_input_walk(const char *folder, const trilha_input_walker *walker, trilha_error *err) {
  level top = {0};
  return stat(folder, &top.about) == 0 ? walk_folder(folder, &top, walker, err) : unreadable(folder, errno, err);
}
