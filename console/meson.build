# The web console's files. They are embedded in the program and served under /console/ by their paths below src/.
console_root = meson.current_source_dir() / 'src'
console_files = files(
  'src/index.html',
)
