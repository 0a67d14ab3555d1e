/* os/windows/folders: making, renaming, removing and listing the entries of a folder. */
#include <dirent.h>

#include "os/windows/windows_internal.h"

int trilha_windows_mkdir(const char *path, mode_t mode) {
  wchar_t native[PATH_MAX];
  if (!trilha_windows_path(path, native)) return -1;
  if (CreateDirectoryW(native, NULL)) return 0;
  trilha_windows_fail();
  if (GetFileAttributesW(native) != INVALID_FILE_ATTRIBUTES) errno = EEXIST; /* a drive's root is "access denied" */
  return -1;
}

static int apply(BOOL(WINAPI *operation)(const wchar_t *), const char *path) {
  wchar_t native[PATH_MAX];
  if (!trilha_windows_path(path, native)) return -1;
  for (int tries = 0; !operation(native);)
    if (!trilha_windows_retry(false, &tries)) return trilha_windows_fail();
  return 0;
}

int trilha_windows_chdir(const char *path) {
  return apply(SetCurrentDirectoryW, path);
}

int trilha_windows_rmdir(const char *path) {
  return apply(RemoveDirectoryW, path);
}

int trilha_windows_unlink(const char *path) {
  return apply(DeleteFileW, path);
}

int trilha_windows_link(const char *from, const char *to) {
  wchar_t source[PATH_MAX], target[PATH_MAX];
  if (!trilha_windows_path(from, source) || !trilha_windows_path(to, target)) return -1;
  return CreateHardLinkW(target, source, NULL) ? 0 : trilha_windows_fail();
}

int trilha_windows_renameat2(int from_folder, const char *from, int to_folder, const char *to, unsigned flags) {
  const DWORD how = MOVEFILE_WRITE_THROUGH | (flags == RENAME_NOREPLACE ? 0 : MOVEFILE_REPLACE_EXISTING);
  wchar_t source[PATH_MAX], target[PATH_MAX];
  if (!trilha_windows_path(from, source) || !trilha_windows_path(to, target)) return -1;
  for (int tries = 0; !MoveFileExW(source, target, how);)
    if (!trilha_windows_retry(true, &tries)) return trilha_windows_fail();
  /* Write-through is only promised for a move between volumes. Flushing the file also flushes its new name. */
  HANDLE moved = trilha_windows_open_existing(to, GENERIC_WRITE);
  if (moved == INVALID_HANDLE_VALUE) return 0;
  const int result = FlushFileBuffers(moved) ? 0 : trilha_windows_fail();
  CloseHandle(moved);
  return result;
}

int trilha_windows_rename(const char *from, const char *to) {
  return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
}

/* Replaces the pattern's last six characters until the name is new. */
static int create_unique(char *pattern, bool is_folder) {
  static const char letters[] = "abcdefghijklmnopqrstuvwxyz234567";
  unsigned char random[6];
  char *suffix = pattern + strlen(pattern) - sizeof random;
  while (trilha_os_random(random, sizeof random)) {
    for (size_t i = 0; i < sizeof random; i++) suffix[i] = letters[random[i] % (sizeof letters - 1)];
    const int result = is_folder ? mkdir(pattern, 0700) : open(pattern, O_RDWR | O_CREAT | O_EXCL, 0600);
    if (result >= 0 || errno != EEXIST) return result;
  }
  return -1;
}

int trilha_windows_mkostemp(char *pattern, int flags) {
  return create_unique(pattern, false);
}

char *trilha_windows_mkdtemp(char *pattern) {
  return create_unique(pattern, true) == 0 ? pattern : NULL;
}

/* --- listing --- */

struct trilha_windows_folder {
  int fd;
  HANDLE search;
  bool unread; /* `found` has not been returned yet */
  WIN32_FIND_DATAW found;
  struct dirent entry;
};

static bool start_search(DIR *folder, const char *path) {
  wchar_t pattern[PATH_MAX + 2];
  struct stat about;
  if (folder->fd < 0 || fstat(folder->fd, &about) != 0 || !trilha_windows_path(path, pattern)) return false;
  errno = ENOTDIR;
  if (!S_ISDIR(about.st_mode)) return false;
  wcscat_s(pattern, ARRAYSIZE(pattern), pattern[wcslen(pattern) - 1] == L'\\' ? L"*" : L"\\*");
  folder->search = FindFirstFileW(pattern, &folder->found);
  folder->unread = folder->search != INVALID_HANDLE_VALUE;
  errno = 0;
  return folder->unread || GetLastError() == ERROR_FILE_NOT_FOUND || trilha_windows_fail() == 0; /* an empty root */
}

DIR *trilha_windows_opendir(const char *path) {
  DIR *folder = malloc(sizeof *folder);
  if (folder == NULL) return NULL;
  *folder = (DIR){.fd = open(path, O_RDONLY), .search = INVALID_HANDLE_VALUE};
  if (start_search(folder, path)) return folder;
  closedir(folder);
  return NULL;
}

struct dirent *trilha_windows_readdir(DIR *folder) {
  if (folder->search == INVALID_HANDLE_VALUE) return NULL;
  if (!folder->unread && !FindNextFileW(folder->search, &folder->found)) {
    if (GetLastError() != ERROR_NO_MORE_FILES) trilha_windows_fail();
    return NULL;
  }
  folder->unread = false;
  return trilha_windows_narrow(folder->found.cFileName, folder->entry.d_name, sizeof folder->entry.d_name)
             ? &folder->entry
             : NULL;
}

int trilha_windows_dirfd(DIR *folder) {
  return folder->fd;
}

int trilha_windows_closedir(DIR *take_folder) {
  if (take_folder->search != INVALID_HANDLE_VALUE) FindClose(take_folder->search);
  if (take_folder->fd >= 0) close(take_folder->fd);
  free(take_folder);
  return 0;
}

int trilha_windows_scandir(const char *path, struct dirent ***ret_entries, int (*keep)(const struct dirent *),
                           int (*order)(const struct dirent **, const struct dirent **)) {
  struct dirent **entries = NULL;
  size_t count = 0;
  DIR *folder = opendir(path);
  if (folder == NULL) return -1;
  for (const struct dirent *entry; (entry = readdir(folder)) != NULL; errno = 0) {
    if (!keep(entry)) continue;
    struct dirent **more = reallocarray(entries, count + 1, sizeof(struct dirent *));
    if (more == NULL) break;
    entries = more;
    entries[count] = malloc(sizeof *entry);
    if (entries[count] == NULL) break;
    *entries[count++] = *entry;
  }
  const bool complete = errno == 0;
  closedir(folder);
  if (!complete) {
    while (count > 0) free(entries[--count]);
    free(entries);
    return -1;
  }
  if (count > 0) qsort(entries, count, sizeof(struct dirent *), (int (*)(const void *, const void *))order);
  *ret_entries = entries;
  return (int)count;
}
