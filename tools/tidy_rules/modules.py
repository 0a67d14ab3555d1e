# tidy: rules about modules: who may include, link and be named what.
import fnmatch
import graphlib
import itertools
import os
import re
from collections.abc import Iterator

from .source import Tree, function_name

TABLE = "src/MODULES"
# What a module's meson.build may name, by the foreign header that needs it.
DEPENDENCY_OF = {"dep_pq": "libpq-fe.h", "dep_sqlite": "sqlite3.h", "dep_crypto": "openssl/evp.h", "dep_pcre2": "pcre2.h",
                 "dep_idn2": "idn2.h", "dep_utf8proc": "utf8proc.h", "dep_fyaml": "libfyaml.h", "dep_microhttpd": "microhttpd.h",
                 "dep_late_pq": "libpq-fe.h", "dep_late_curl": "curl/curl.h", "dep_late_microhttpd": "microhttpd.h",
                 "dep_late_gnutls": "gnutls/gnutls.h", "dep_late_fyaml": "libfyaml.h", "dep_late_pcre2": "pcre2.h", "dep_late_zstd": "zstd.h"}


class Modules:
    """src/MODULES: modules[name] is the set of modules it may use, folders[name] its path; foreign is [(pattern, set of modules)]."""

    def __init__(self, tree):
        self.modules = {}
        self.foreign = []
        self.lines = {}
        self.folders = {}
        group = ""
        for number, line in enumerate((tree.text(TABLE) or "").split("\n"), 1):
            if not line.strip() or line.startswith("#"):
                continue
            if line.startswith("["):
                group = line.strip()[1:-1]
                continue
            name, _, uses = line.partition(":")
            if name.startswith("<"):
                self.foreign.append((name[1:-1], set(uses.split())))
            else:
                self.modules[name] = set(uses.split())
                self.lines[name] = number
                self.folders[name] = os.path.join("src", group, name)

    def of(self, path):
        """The module of a file below src/: the longest name that is its folder; None for files of no module."""
        return max((module for module, folder in self.folders.items() if path.startswith(folder + "/")), key=len, default=None)

    def included(self, target):
        """The module that an #include names, or None."""
        return max((module for module in self.modules if target.startswith(module + "/")), key=len, default=None)


def table_names_the_modules_that_exist_and_has_no_circle(tree):
    modules = Modules(tree)
    if not modules.modules:
        yield TABLE, 1, "no table of modules"
    for module, uses in modules.modules.items():
        if not tree.has(f"{modules.folders[module]}/meson.build"):
            yield TABLE, modules.lines[module], f"module '{module}' has no {modules.folders[module]}/meson.build"
        for other in uses - set(modules.modules):
            yield TABLE, modules.lines[module], f"module '{module}' may use '{other}', which is no module"
    done = set()
    while True:
        ready = {module for module in modules.modules if module not in done and (modules.modules[module] & set(modules.modules)) <= done}
        if not ready:
            break
        done |= ready
    for module in sorted(set(modules.modules) - done):
        yield TABLE, modules.lines[module], f"module '{module}' is part of, or uses, a circle"
    for path in tree.paths:
        if path.startswith("src/") and path.endswith((".c", ".h")) and modules.of(path) is None:
            yield path, 1, "lies in no module of src/MODULES"


def top_folders_form_no_circle(tree: Tree) -> Iterator[tuple[str, int, str]]:
    modules = Modules(tree)
    top = {module: folder.split("/")[1] for module, folder in modules.folders.items()}
    crossings = {(top[module], top[other]): (module, other) for module, uses in modules.modules.items()
                 for other in sorted(uses) if other in top and top[other] != top[module]}
    try:
        graphlib.TopologicalSorter({folder: [used for user, used in crossings if user == folder] for folder in top.values()}).prepare()
    except graphlib.CycleError as error:
        for used, user in itertools.pairwise(error.args[1]):
            module, other = crossings[user, used]
            yield TABLE, modules.lines[module], f"'{module}' uses '{other}', which puts src/{user} and src/{used} in a circle"


def include_lines_agree_with_the_table(tree):
    modules = Modules(tree)
    for source in tree.c_files("src/"):
        module = modules.of(source.path)
        if module is None:
            continue
        for line, name in source.includes():
            target = name[1:-1]
            if name[0] == "<":
                for pattern, allowed in modules.foreign:
                    if fnmatch.fnmatch(target, pattern) and module not in allowed:
                        yield source.path, line, f"module '{module}' may not include {name} (src/MODULES: {' '.join(sorted(allowed))})"
                continue
            if "/" not in target or target.startswith("trilha/"):
                continue  # generated for this module, or public
            other = modules.included(target)
            if other is None:
                yield source.path, line, f"{name} lies in no module"
            elif other != module and other not in modules.modules[module]:
                yield source.path, line, f"module '{module}' may not use module '{other}' ({TABLE})"
            elif other != module and target.endswith("_internal.h"):
                yield source.path, line, f"{name} is the inside of module '{other}'"


def tests_touch_public_and_module_headers_of_modules_that_exist(tree):
    modules = Modules(tree)
    for source in tree.c_files("examples/"):
        for line, name in source.includes():
            if name[0] == '"' and "/" in name and not name[1:].startswith("trilha/"):  # one of examples/ itself has no folder
                yield source.path, line, f"an example uses public headers only, not {name}"
    for source in tree.c_files("tests/"):
        for line, name in source.includes():
            target = name[1:-1]
            if name[0] == '"' and "/" in target and not target.startswith("trilha/") and modules.included(target) is None \
                    and not any(tree.has(f"tests/{group}{target}") for group in ("", "foundation/", "net/", "outbox/", "api/")):
                yield source.path, line, f"{name} lies in no module"


def meson_files_link_only_what_the_table_allows(tree):
    modules = Modules(tree)
    variable = {module.replace("/", "_"): module for module in modules.modules}
    for module, uses in modules.modules.items():
        path = f"{modules.folders[module]}/meson.build"
        for number, line in enumerate((tree.text(path) or "").split("\n"), 1):
            line = line.split("#")[0]
            for kind, name in re.findall(r"\b(dep|lib)_(\w+)", line):
                other = variable.get(name)
                if other and other != module and other not in uses:
                    yield path, number, f"module '{module}' may not link module '{other}' ({TABLE})"
                header = DEPENDENCY_OF.get(f"dep_{name}") if kind == "dep" else None
                for pattern, allowed in modules.foreign:
                    if header and fnmatch.fnmatch(header, pattern) and module not in allowed:
                        yield path, number, f"module '{module}' may not link dep_{name} ({TABLE}: <{pattern}>)"


def each_module_with_code_has_tests_in_its_mirrored_folder(tree):
    modules = Modules(tree)
    with_code = {modules.of(path) for path in tree.paths if path.startswith("src/") and path.endswith(".c")} - {None}
    for module in sorted(with_code):
        mirror = "tests" + modules.folders[module].removeprefix("src")
        if not tree.has(f"{mirror}/meson.build"):
            yield f"{modules.folders[module]}/meson.build", 1, f"module '{module}' has no {mirror}/meson.build"


def first_lines_name_the_module(tree):
    modules = Modules(tree)
    for source in tree.c_files("src/"):
        module = modules.of(source.path)
        if module is None:
            continue
        first = source.comments[0][1] if source.comments and source.comments[0][0] == 1 else ""
        if not first.startswith("/* "):
            yield source.path, 1, "the first line must be a comment that says what the file is"
        elif source.path.endswith(".h") and not re.match(rf"/\* {re.escape(module)}(/\w+| inside)?: \S", first):
            yield source.path, 1, f"the first line of a header must be a comment '{module}/name: what it is'"


def include_guards_are_the_path(tree):
    modules = Modules(tree)
    for source in tree.c_files("src/", "include/"):
        if not source.path.endswith(".h"):
            continue
        module = modules.of(source.path)
        parts = (module + source.path[len(modules.folders[module]):]).split("/") if module else source.path.split("/")[1:]
        if parts[0] != "trilha":
            parts.insert(0, "trilha")
        guard = re.sub(r"\W", "_", "_".join(parts)).upper()
        # bus/bus_internal.h may leave out the repetition.
        short = re.sub(r"_([A-Z]+)_\1_INTERNAL_H$", r"_\1_INTERNAL_H", guard)
        first = source.comments[0][1] if source.comments else ""
        if not re.search(r"\bonce (for|by) each\b|\ba part of \w+\.h\b", first) and not re.search(rf"^#ifndef ({guard}|{short})\n#define \1$", source.text, re.M):
            yield source.path, 1, f"the include guard must be {guard}"


def global_functions_begin_with_trilha(tree):
    for source in tree.c_files("src/"):
        if not source.path.endswith(".c"):
            continue
        for first, _, statement in source.top_level():
            if statement.endswith("{}") and not re.match(r"\s*(static|typedef)\b", statement) and "(" in statement:
                name = function_name(statement)
                if not name.startswith("trilha_") and name != "main":
                    yield source.path, first, f"global function '{name}' must begin with trilha_ or be static"


def public_headers_define_only_names_of_trilha(tree):
    for source in tree.c_files("include/"):
        for number, line in enumerate(source.lines, 1):
            match = re.match(r"\s*#\s*define\s+(\w+)", line)
            if match and not match.group(1).startswith("TRILHA_"):
                yield source.path, number, f"macro '{match.group(1)}' must begin with TRILHA_"
            for kind, name in re.findall(r"\b(struct|enum|union)\s+(\w+)\s*\{", line):
                if not name.startswith("trilha_"):
                    yield source.path, number, f"{kind} '{name}' must begin with trilha_"


RULES = [table_names_the_modules_that_exist_and_has_no_circle, top_folders_form_no_circle, include_lines_agree_with_the_table,
         tests_touch_public_and_module_headers_of_modules_that_exist, meson_files_link_only_what_the_table_allows,
         each_module_with_code_has_tests_in_its_mirrored_folder, first_lines_name_the_module, include_guards_are_the_path,
         global_functions_begin_with_trilha, public_headers_define_only_names_of_trilha]
