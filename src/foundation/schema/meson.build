# Rows of Unicode general categories, printed by a small program that asks libutf8proc on the machine that builds.
schema_category_program = executable('pattern_category_table', 'pattern_category_table.c', dependencies : dep_utf8proc_here,
  native : meson.is_cross_build(), install : false)
schema_category_table = custom_target('pattern_category_table.inc', output : 'pattern_category_table.inc',
  command : [schema_category_program], capture : true)

# The metaschemas of drafts 2020-12 and 07, as published, become constants.
schema_metaschemas = custom_target('metaschemas', output : ['metaschemas.c', 'metaschemas.h'],
  input : files('metaschema/schema.json', 'metaschema/draft-07.json', 'metaschema/meta/applicator.json', 'metaschema/meta/content.json',
    'metaschema/meta/core.json', 'metaschema/meta/format-annotation.json', 'metaschema/meta/format-assertion.json',
    'metaschema/meta/meta-data.json', 'metaschema/meta/unevaluated.json', 'metaschema/meta/validation.json'),
  command : [tool_embed_file, 'trilha_metaschema', '@OUTPUT0@', '@OUTPUT1@', '--root',
    meson.current_source_dir() / 'metaschema', '@INPUT@'])

schema_pattern_sources = files('format.c', 'format_host.c', 'format_idna.c', 'format_time.c', 'format_uri.c',
  'late_pcre2.c', 'pattern.c', 'pattern_dfa.c', 'pattern_engine.c', 'pattern_nfa.c', 'pattern_parse.c', 'pattern_property.c',
  'pattern_set.c')
schema_sources = files('analysis.c', 'annotate.c', 'dialect.c', 'example.c', 'example_pattern.c', 'inclusion.c', 'inclusion_one_of.c',
  'sameness.c', 'union.c',
  'check.c', 'compile.c', 'compile_apply.c', 'compile_assert.c', 'compile_object.c',
  'keywords.c', 'link.c', 'metaschema.c', 'outline.c', 'report.c', 'report_text.c', 'resolve.c', 'resources.c', 'scratch.c', 'tag.c',
  'unevaluated.c', 'uri.c', 'validate.c')

schema_dependencies = [dep_base, dep_json, dep_late, dep_late_pcre2, dep_utf8proc, dep_idn2]
lib_schema = static_library('trilha_schema', schema_pattern_sources, schema_sources, schema_category_table,
  schema_metaschemas, c_args : ['-O3'] + hot_arguments, include_directories : [include_public, include_modules],
  dependencies : schema_dependencies)
dep_schema = declare_dependency(link_with : lib_schema, include_directories : [include_public, include_modules],
  dependencies : schema_dependencies)
