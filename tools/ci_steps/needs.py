"""What test programs need beyond the tools and the build of `make test`. The gate prepares only the needs of the programs that it runs."""
import dataclasses
from collections.abc import Iterable

from .catalogue import BUILD
from .changes import Affects


@dataclasses.dataclass(frozen=True)
class Need:
    name: str
    command: str
    seconds: float  # in a new clone, with warm caches
    programs: str  # as the targets of .ci/affects


NEEDS = (
    Need("servers", "tools/install-deps test", 0,
         "tests/failover/ tests/kafka/ tests/model/ tests/mounted/ tests/program/console/ tests/simulate/ tests/standards/ tests/tools/ "
         "dotnet-commits dotnet-round-trips dotnet-inbox dotnet-replica-migrations grown-nestjs grown-operations-* lifecycle-old-sessions "
         "*pooler* dotnet-rabbitmq lifecycle-unattended person-ledger-* release-gives-way cli_manual"),
    Need("checkers", "tools/install-deps check", 0, "tests/program/serve/ tests/program/console/ tools_lint"),
    Need("valgrind", "tools/install-deps valgrind", 0, "tests/costs/ input_sizes"),
    Need("linters", "tools/install-tools check", 10, "tools_lint"),
    Need("python-packages", "tools/install-deps test && tools/install-tools python", 25,
         "tests/standards/ archive-bucket archive-reads-* cli_generators cli_typescript serve?schemathesis"),
    Need("orms", "tools/install-tools orm", 35,
         "tests/orm/ tests/nest-new/ tests/node-hosts/ release-manual-nestjs-* node-failover* kafka-sending grown-*nestjs"),
    Need("nest-generator", "tools/install-tools nest-new", 25, "tests/nest-new/ release-manual-nestjs-guide-*"),
    Need("node-hosts", "tools/install-tools node-hosts", 45, "tests/node-hosts/"),
    Need("mounted-hosts", "tools/install-tools mounted", 15, "mounted-express-* mounted-fastify-*"),
    Need("npm-registry", "tools/install-tools registry", 15, "publication-publish"),
    Need("postgres-18", "tools/install-postgres 18", 0, "postgres_*_18 connection-tls"),
    Need("minio", "tools/install-minio", 5, "archive-bucket node-archive tests/simulate/"),
    Need("nuget-packages", f"bindings/dotnet/scripts/pack {BUILD} {BUILD}/nuget", 30,
         "tests/dotnet/ dotnet-purchasing mounted-aspnet-* release-*dotnet* grown-*dotnet"),
)


def by_program(affects: Affects, needs: Iterable[Need] = NEEDS) -> dict[str, set[Need]]:
    found: dict[str, set[Need]] = {program.name: set() for program in affects.programs}
    for need in needs:
        for target in need.programs.split():
            for name in affects.named(target):
                found[name].add(need)
    return found
