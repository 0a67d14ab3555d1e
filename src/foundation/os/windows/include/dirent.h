/* os/windows: listing a folder, with UTF-8 names. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_DIRENT_H
#define TRILHA_OS_WINDOWS_INCLUDE_DIRENT_H

typedef struct trilha_windows_folder DIR;
struct dirent {
  char d_name[3 * 260];
};

#define opendir  trilha_windows_opendir
#define readdir  trilha_windows_readdir
#define closedir trilha_windows_closedir
#define dirfd    trilha_windows_dirfd
#define scandir  trilha_windows_scandir

DIR *opendir(const char *path);
struct dirent *readdir(DIR *folder);
int closedir(DIR *take_folder);
int dirfd(DIR *folder);
int scandir(const char *path, struct dirent ***ret_entries, int (*keep)(const struct dirent *),
            int (*order)(const struct dirent **, const struct dirent **));

#endif
