"""One module for each reference page that tools/reference maintains."""
