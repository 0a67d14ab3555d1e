# release: compares two sets of public headers, with the compiler as the judge of layouts and types.
import gzip
import io
import re
import subprocess
import tarfile

STRUCT = re.compile(r"(?:typedef )?struct ?(\w*) ?\{(.*)\} ?(\w*)")
ENUM = re.compile(r"(?:typedef )?enum ?(\w*) ?\{(.*)\} ?\w*")


def save(tree, archive):
    """Archives the headers below TREE/include, without owners or times."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for path in sorted(tree.glob("include/trilha/*.h*")):
            member = tarfile.TarInfo(str(path.relative_to(tree)))
            member.size = path.stat().st_size
            tar.addfile(member, io.BytesIO(path.read_bytes()))
    archive.write_bytes(gzip.compress(packed.getvalue(), mtime=0))


def includes(folder):
    return "".join(f"#include <trilha/{path.name}>\n" for path in sorted(folder.glob("trilha/*.h")))


def declarations(cc, folder):
    """The top-level declarations of the headers in FOLDER/trilha, each on one line. Inline functions lose their bodies."""
    text = subprocess.run([cc, "-E", "-xc", f"-I{folder}", "-"], input=includes(folder), stdout=subprocess.PIPE, text=True, check=True).stdout
    parts = re.split(r'(?m)^# \d+ "(.*)".*$', text)
    own = " ".join(part for path, part in zip(parts[1::2], parts[2::2], strict=True) if path.startswith(str(folder)))
    found, depth, current = [], 0, ""
    for token in re.split(r"([{};])", own):
        depth += (token == "{") - (token == "}")
        if depth == 0 and (token == ";" or (token == "}" and current.lstrip().startswith("static"))):
            found.append(" ".join((current if token == ";" else current.partition("{")[0]).split()))
            current = ""
        else:
            current += token
    return [part for declaration in found for part in unnested(declaration)]


def unnested(declaration):
    """A struct that is defined inside another one becomes a declaration of its own."""
    head, brace, rest = declaration.partition("{")
    inner = re.compile(r"(struct \w+) ?\{[^{}]*\}")
    return [*(match[0] for match in inner.finditer(rest)), head + brace + inner.sub(r"\1 ", rest)]


def member_names(body):
    names = []
    for declaration in filter(str.strip, body.split(";")):
        pointer = re.search(r"\(\*(\w+)\)", declaration)
        names += [pointer[1]] if pointer else [re.search(r"(\w+) ?(\[.*\])?$", part.strip())[1] for part in declaration.split(",")]
    return names


def structs(declared):
    return {match[3] or match[1]: match[2] for match in map(STRUCT.fullmatch, declared) if match}


def is_sized(body):
    return bool(re.match(r" ?size_t size;", body))


def assertions(declared, current):
    """C that compiles after the new headers, whose structs are `current`, only if they agree with these old declarations."""
    def check(condition, what):
        return f'_Static_assert({condition}, "{what} changed");'

    for declaration in declared:
        if match := STRUCT.fullmatch(declaration):
            new, old = match[3] or f"struct {match[1]}", f"struct old_{match[3] or match[1]}"
            size = f"sizeof({new}) {'>=' if is_sized(match[2]) else '=='} sizeof({old})"
            yield f"{old} {{{match[2]}}};" + check(f"{size} && _Alignof({new}) == _Alignof({old})", f"the size of {new}")
            # A struct that begins with its size may grow, but not into its old padding, which an old program leaves uninitialised.
            for member in member_names(current.get(match[3] or match[1], ""))[len(member_names(match[2])):] if is_sized(match[2]) else ():
                yield check(f"offsetof({new}, {member}) >= sizeof({old})", f"the padding of {new}")
            for member in member_names(match[2]):
                yield check(f"offsetof({new}, {member}) == offsetof({old}, {member})", f"the offset of {new}.{member}")
                yield check(f"__builtin_types_compatible_p(__typeof__((({new} *)0)->{member}), __typeof__((({old} *)0)->{member}))",
                            f"the type of {new}.{member}")
        elif match := ENUM.fullmatch(declaration):
            yield "enum {" + re.sub(r"\bTRILHA_", "OLD_TRILHA_", match[2]) + "};"
            for name in re.findall(r"(?:^|,) ?(\w+)", match[2]):
                yield check(f"(long long){name} == (long long)OLD_{name}", f"the value of {name}")
        elif "(" in declaration:  # a function or a callback type: it must exist, and declaring it again must not conflict
            name = re.search(r"\b(trilha_\w+)\)?\((?!\*)", declaration)[1]
            yield check(f"sizeof(__typeof__({name}) *)", name) + declaration + ";"


def breaks(cc, old_folder, new_folder):
    """What the new headers changed of the old ones, as text; empty if nothing."""
    old, new = declarations(cc, old_folder), structs(declarations(cc, new_folder))
    done = subprocess.run([cc, "-std=gnu17", "-fsyntax-only", "-w", "-xc", f"-I{new_folder}", "-"], capture_output=True, text=True, check=False,
                          input=includes(old_folder) + "\n".join(assertions(old, new)))
    if done.returncode != 0:
        return done.stderr
    # A member that fits into padding moves nothing, but an old program leaves it uninitialised.
    return "\n".join(f"the members of {name} changed" for name, body in structs(old).items()
                     if member_names(body) != member_names(new[name])[:len(member_names(body)) if is_sized(body) else None])


def cannot_grow(cc, old_folder, new_folder, exceptions):
    """Why structs that the old headers lack could not gain a member later, as text; empty if all can."""
    old, new = structs(declarations(cc, old_folder)), structs(declarations(cc, new_folder))
    added = new.keys() - old.keys()
    found = [f"{name} does not begin with `size_t size`" for name in added - exceptions if not is_sized(new[name])]
    found += [f"{outer} holds {name} by value" for name in added for outer, body in new.items() if re.search(rf"(?:^|;) ?(?:const |struct )*{name} \w", body)]
    return "\n".join(sorted(found))
