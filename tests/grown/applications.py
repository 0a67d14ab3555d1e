# grown: generates an application of N modules in .NET or NestJS, and builds its image from the packed packages.
"""The modules form a ring. An entry in one module causes an effect in each of the next STEPS modules, and each effect sends the next message."""
import dataclasses
import json
import os
import pathlib
import re
import shutil
import subprocess
import urllib.parse
from collections.abc import Callable

from grown.container import Image
from release.dotnet_application import forget_other_packs, version_of
from support import tap

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
STEPS = 3


@dataclasses.dataclass(frozen=True)
class Application:
    image: Image
    modules: list[str]
    setting_of: Callable[[str], str]  # turns the database's URL into the value of the variable DATABASE
    install_arguments: tuple[str, ...] = ()  # of a job that runs before the replicas; without them, each replica installs at its start


def ring(count: int) -> list[tuple[str, str, str]]:
    """Each module's name, with those of the previous and the next one."""
    names = [f"m{index:02}" for index in range(count)]
    return [(name, names[index - 1], names[(index + 1) % count]) for index, name in enumerate(names)]


def entry_point_of(dockerfile: str) -> list[str]:
    return json.loads(re.findall(r"(?m)^ENTRYPOINT (.*)", (ROOT / "packaging" / dockerfile).read_text())[0])


def dotnet_modules(count: int) -> str:
    steps, classes, calls = range(1, STEPS + 1), [], []
    for name, previous, following in ring(count):
        own, before = name.upper(), previous.upper()
        classes += [f"sealed record {own}Step{step}(Work Work) : Message({step}, Work);" for step in steps]
        classes.append(f'sealed class {own}Db(DbContextOptions<{own}Db> options) : ModuleDb(options, "{name}") {{ '
                       "protected override Message? MessageOf(int step, Work work) => step switch { "
                       + "".join(f"{step} => new {own}Step{step}(work), " for step in steps) + "_ => null }; }")
        calls.append(f'services.AddDbContext<{own}Db>(o => o.UseNpgsql(settings["DATABASE_{name}"] ?? settings["DATABASE"]))'
                     f'.AddTrilha<{own}Db>("{name}", t => (settings["SHARED_SCHEMA"] is {{ }} schema ? t.UseSharedSchema(schema) : t)'
                     + "".join(f'.Message<{own}Step{step}>("{name}.step{step}", to: Release.DestinationOf("{following}"))'
                               f'.HandleAt<{before}Step{step}, Handler<{own}Db, {before}Step{step}>>'
                               f'(Release.DestinationOf("{name}"), movingFrom: Release.FormerNameOf("{name}"))' for step in steps) + ");")
    contexts = ", ".join(f"typeof({name.upper()}Db)" for name, _, _ in ring(count))
    return "\n".join(["using Microsoft.EntityFrameworkCore;", "using Trilha;", *classes,
                      f"static class Modules {{ public static Type[] Contexts = [{contexts}];",
                      "public static void Add(IServiceCollection services, IConfiguration settings) {", *calls, "} }\n"])


def npgsql(url: str) -> str:
    parts = urllib.parse.urlsplit(url)
    return f"Host={parts.hostname};Port={parts.port};Username={parts.username};Password={parts.password};Database={parts.path[1:]}"


def dotnet(count: int, folder: pathlib.Path, packages: pathlib.Path, cache: pathlib.Path) -> Application:
    """Needs the SDK on PATH and in DOTNET_ROOT. Each pack has a new version, so `cache` is cleared of the earlier ones."""
    version = version_of(packages)
    forget_other_packs(cache, version)
    source = shutil.copytree(HERE / "dotnet", folder / "source")
    (source / "Modules.cs").write_text(dotnet_modules(count))
    built = subprocess.run(["dotnet", "publish", f"-p:TrilhaVersion={version}", "--output", folder / "app"], cwd=source, capture_output=True, text=True,
                           env=os.environ | {"TRILHA_PACKAGES": str(packages), "NUGET_PACKAGES": str(cache)}, check=False)
    assert built.returncode == 0, built.stdout[-4000:]
    image = Image({"app": folder / "app", "runtime": pathlib.Path(os.environ["DOTNET_ROOT"])}, ("/mnt/app/Grown",), {"DOTNET_ROOT": "/mnt/runtime"})
    return Application(image, [name for name, _, _ in ring(count)], npgsql, ("install",))


def nestjs(count: int, folder: pathlib.Path, addon: pathlib.Path) -> Application:
    libraries, node = ROOT / "tests/orm/node_modules", shutil.which("node")
    if not libraries.is_dir() or not node:
        tap.skip("NestJS and TypeORM are missing: run tools/install-tools orm")
    app = shutil.copytree(HERE / "nest", folder / "app")
    features = [{"name": name, "previous": previous, "next": following, "steps": STEPS} for name, previous, following in ring(count)]
    (app / "modules.cjs").write_text(f"module.exports = {json.dumps(features)}.map(require('./module.cjs').feature);\n")
    subprocess.run([ROOT / "bindings/node/scripts/pack", addon, folder / "trilha.tgz"], check=True)
    shutil.unpack_archive(folder / "trilha.tgz", app / "node_modules")
    (app / "node_modules/package").rename(app / "node_modules/trilha")
    runtime = pathlib.Path(node).resolve().parents[1]
    folders = {"app": app, "node_modules": libraries, "runtime": runtime}
    image = Image(folders, (*entry_point_of("Dockerfile.nestjs"), "/mnt/runtime/bin/node", "main.cjs"), {"NODE_ENV": "production", "NO_COLOR": "1"})
    return Application(image, [each["name"] for each in features], str)
