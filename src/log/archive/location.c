/* archive/location: locations that are probably mistakes. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "archive/place.h"
#include "os/os.h"

static bool matches_any(const char *text, const char *const *patterns) {
  while (*patterns != NULL && fnmatch(*patterns, text, FNM_NOESCAPE | FNM_CASEFOLD) != 0) patterns++;
  return *patterns != NULL;
}
#define MATCHES(text, ...) matches_any(text, (const char *const[]){__VA_ARGS__, NULL})

const char *trilha_archive_location_slip(const char *location) {
  char first[TRILHA_ARCHIVE_LOCATION_MAX];
  snprintf(first, sizeof first, "%.*s", (int)strcspn(location, "/"), location);
  if (*location == '\0' || strncmp(location, "./", 2) == 0) return NULL;
  if (MATCHES(location, "*$*", "*`*", "*%*%*", "*{*}*", "*<*>*") ||
      MATCHES(first, "null", "undefined", "none", "nil", "false", "true"))
    return "it looks like a variable that was not set or not expanded";
  if (trilha_archive_is_bucket(location)) return NULL;
  if (MATCHES(location, "[\"' ]*", "*[\"' ]")) return "it begins or ends with a quote or a space";
  if (MATCHES(first, "*:*", "s3;*", "*.amazonaws.com", "*.googleapis.com", "*.cloudflarestorage.com") ||
      MATCHES(location, "*/s3:*", "s3//*", "//*", "*\\*"))
    return "it looks like a bucket or another machine's folder; a bucket is written s3://BUCKET/PREFIX";
  if (MATCHES(first, "~*") || MATCHES(location, "*/~", "*/~/*"))
    return "only a shell expands ~; write the home folder's full path";
  if (*location == '-') return "it looks like an option";
  if (location[strspn(location, "/")] == '\0' ||
      (MATCHES(location, "/dev", "/dev/*", "/proc", "/proc/*", "/sys", "/sys/*") && !MATCHES(location, "/dev/shm/*")))
    return "it is the root folder or belongs to the kernel";
  return NULL;
}

static bool is_within(const char *path, const char *folder, size_t size) {
  return size > 1 && strncmp(path, folder, size) == 0 && (path[size] == '\0' || path[size] == '/');
}

typedef struct mount_search {
  const char *path;
  size_t deepest; /* the length of the longest mount point that contains `path` */
} mount_search;

static void note_mount(const char *folder, void *user) {
  mount_search *search = user;
  size_t size = strlen(folder);
  while (size > 1 && folder[size - 1] == '/') size--;
  if (size > search->deepest && is_within(search->path, folder, size)) search->deepest = size;
}

const char *trilha_archive_volume_doubt(const char *folder, int64_t database_device) {
  static const char *const for_volumes[] = {"/mnt", "/mnt/*", "/media", "/media/*", "/Volumes/*", NULL};
  char existing[TRILHA_ARCHIVE_LOCATION_MAX];
  struct stat about = {0}, root = {0};
  snprintf(existing, sizeof existing, "%s", folder);
  for (char *slash = NULL; stat(existing, &about) != 0 && (slash = strrchr(existing, '/')) != NULL;) *slash = '\0';
  const bool beside_database = database_device == (int64_t)about.st_dev;
  const bool may_be_beside = beside_database || database_device < 0;
  if (*existing == '\0') return "not even its topmost folder exists, as when a volume or a variable is missing";
  mount_search expected = {folder, 0}, mounted = {folder, 0};
  (void)trilha_os_each_mount(TRILHA_OS_FSTAB, note_mount, &expected);
  if (trilha_os_each_mount(TRILHA_OS_MOUNTED, note_mount, &mounted) && expected.deepest > mounted.deepest)
    return "/etc/fstab has a volume for it that is not mounted";
  if (matches_any(folder, for_volumes) && stat("/", &root) == 0 && root.st_dev == about.st_dev && mounted.deepest == 0)
    return "no volume is mounted there";
  const trilha_os_volume volume = may_be_beside ? TRILHA_OS_ORDINARY : trilha_os_volume_of(existing);
  if (volume == TRILHA_OS_CONTAINER) return "it is in a container's own file system, which ends with the container";
  return volume == TRILHA_OS_MEMORY ? "it is in memory, and ends with the next reboot" : NULL;
}

int64_t trilha_archive_first_in_name(const char *file) {
  const char *name = strchr(file, '/');
  return name == NULL ? 0 : strtoll(name + strspn(name, "/_"), NULL, 10);
}

const trilha_archive_record *trilha_archive_find_file(const trilha_archive_records *records, const char *file) {
  const int64_t first = trilha_archive_first_in_name(file);
  size_t low = 0;
  for (size_t high = records->count; low < high;) {
    const size_t middle = low + (high - low) / 2;
    if (records->parts[middle].first < first)
      low = middle + 1;
    else
      high = middle;
  }
  return low < records->count && strcmp(records->parts[low].file, file) == 0 ? &records->parts[low] : NULL;
}
