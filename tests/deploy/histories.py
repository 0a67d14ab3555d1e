# deploy: builds, and histories that deploy them. README.md lists the steps.
import dataclasses
import random
import string

PLACED, PAID = TYPES = ("order.placed", "order.paid")
FEATURES = ("ledger", "stock", "mail", "points", "search", "tax")
MODULE = "shop"


@dataclasses.dataclass(frozen=True)
class Handler:
    """A feature's code for one type. The oracle knows it by these two, whatever a build calls it."""
    feature: str
    type: str
    name: str  # its destination
    formerly: str | None = None
    retired: bool = False
    from_start: bool = False
    refactored: bool = False  # its class, or its webhook's URL, has another name
    names_class: bool = False  # it names its former class
    like: str | None = None  # the feature whose class it has

    @property
    def key(self) -> tuple[str, str]:
        return self.feature, self.type

    def __str__(self) -> str:
        flags = [flag for flag in ("retired", "from_start", "refactored", "names_class") if getattr(self, flag)]
        return " ".join([f"{self.feature}({self.type}) at {self.name}", *([f"formerly {self.formerly}"] if self.formerly else []), *flags,
                         *([f"like {self.like}"] if self.like else [])])


Build = tuple[Handler, ...]


@dataclasses.dataclass(frozen=True)
class History:
    builds: tuple[Build, ...]  # numbered from 1
    steps: str  # separated by semicolons

    def __str__(self) -> str:
        return "\n".join([*(f"build {number}: {', '.join(map(str, build))}" for number, build in enumerate(self.builds, 1)), self.steps])


def changed(build: Build, handlers: list[Handler], **changes: object) -> Build:
    return tuple(dataclasses.replace(each, **changes) if each in handlers else each for each in build)


class Generator:
    """Draws only what the host's manual lets a user write and do. No choice depends on a timing, so a seed gives the same history."""

    def __init__(self, host: str, seed: int) -> None:
        self.host, self.random = host, random.Random(f"{host} {seed}")
        self.unused = list(FEATURES)
        self.builds: list[Build] = []
        self.steps: list[str] = []
        self.workers: list[str] = []
        self.webs: list[str] = []
        self.letters = iter(string.ascii_lowercase + string.ascii_uppercase)
        self.is_jammed = False

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def some_types(self) -> tuple[str, ...]:
        return self.random.choice([TYPES, TYPES, (PLACED,), (PAID,)])

    def new_name(self, handler: Handler) -> str:
        return f"{handler.feature}-{len(self.builds) + 1}"

    # Each change returns the next build, or None if it does not apply. `old` has the handlers that this release has not yet changed.

    def add(self, build: Build, _: list[Handler], from_start: bool = False) -> Build | None:
        feature = self.unused.pop(0)
        return (*build, *(Handler(feature, type, feature, from_start=from_start) for type in self.some_types()))

    def add_from_start(self, build: Build, old: list[Handler]) -> Build | None:
        return self.add(build, old, from_start=True)

    def add_type(self, build: Build, old: list[Handler]) -> Build | None:
        one = self.random.choice(old)
        other, = set(TYPES) - {one.type}
        if one.from_start or one.retired or any(each.type == other and (each.feature == one.feature or each.name == one.name) for each in build):
            return None
        return (*build, dataclasses.replace(one, type=other, formerly=one.formerly if self.host == "serve" else None))

    def add_beside(self, build: Build, old: list[Handler]) -> Build | None:
        one = self.random.choice(old)
        # If another build has a third class in its place, each message runs only one of the two.
        has_rival = any((each.type, each.name) == (one.type, one.name) and each.key not in {own.key for own in old} for other in self.builds for each in other)
        if self.host != "dotnet" or one.retired or one.from_start or one.formerly or has_rival:
            return None
        return (*build, Handler(self.unused.pop(0), one.type, one.name))

    def retire(self, build: Build, old: list[Handler]) -> Build | None:
        one = self.random.choice(old)
        others = [each for each in build if each != one and not each.retired]
        at_its_name = {each.type for each in others if each.name == one.name}
        if self.host == "dotnet" and one.type in at_its_name and not one.retired:
            return changed(build, [one], retired=True)
        if one.retired or one.type in at_its_name or all(each.type != one.type for each in others) or (self.host == "serve" and not at_its_name):
            return None
        return changed(build, [one], retired=True)

    def rename(self, build: Build, old: list[Handler]) -> Build | None:
        one = self.random.choice(old)
        together = [each for each in build if each.name == one.name]
        if any(each not in old for each in together) or all(each.retired for each in together):
            return None
        goes_back = one.formerly and all(each.name != one.formerly for each in build) and self.chance(0.3)
        return changed(build, together, name=one.formerly if goes_back else self.new_name(one), formerly=one.name)

    def move(self, build: Build, old: list[Handler]) -> Build | None:
        one = self.random.choice(old)
        if one.retired or not any(each != one and each.name == one.name and not each.retired for each in build):
            return None
        return changed(build, [one], name=f"{self.new_name(one)}-{one.type.split('.')[1]}", formerly=one.name)

    def refactor(self, build: Build, old: list[Handler]) -> Build | None:
        feature = self.random.choice(old).feature
        together = [each for each in build if each.feature == feature]
        return changed(build, together, refactored=True) if all(each in old and not each.refactored for each in together) else None

    def add_beside_refactored(self, build: Build, old: list[Handler]) -> Build | None:
        following = self.add_beside(build, old)
        return following and self.refactor(following, [each for each in old if each.name == following[-1].name]) or following

    def add_with_used_class(self, build: Build, old: list[Handler]) -> Build | None:
        """The class then has two destinations. This release or a later one may rename it at one of them."""
        one = self.random.choice(old)
        if one.retired or one.like or any(each.like == one.feature for each in build):
            return None
        feature = self.unused.pop(0)
        return (*build, Handler(feature, one.type, feature, refactored=one.refactored, like=one.feature))

    def take_class_of_retired(self, build: Build, old: list[Handler]) -> Build | None:
        plain = [each for each in old if not (each.refactored or each.like or any(other.like == each.feature for other in build))]
        pairs = [(gone, heir) for gone in plain for heir in plain if gone.retired and not heir.retired and (gone.type, gone.name) == (heir.type, heir.name)]
        if not pairs:
            return None
        gone, heir = self.random.choice(pairs)
        return changed(tuple(each for each in build if each != gone), [heir], like=gone.feature, names_class=True)

    def replace(self, build: Build, old: list[Handler]) -> Build | None:
        following = self.add_beside(build, old)
        return following and changed(following, [each for each in old if (each.type, each.name) == (following[-1].type, following[-1].name)][:1], retired=True)

    def with_class_lines(self, build: Build) -> Build:
        """A renamed class needs its line only if it shares a name with a class that moves or retires in some build, or is that class."""
        everyone = [each for other in self.builds for each in other]

        def needs_line(one: Handler) -> bool:
            names = {each.name for each in everyone if each.key == one.key}
            sharing = {each.key for each in everyone if each.type == one.type and each.name in names}
            return len(sharing) > 1 and any(each.key in sharing and (each.formerly or each.retired) for each in everyone)

        return changed(build, [each for each in build if each.refactored and needs_line(each)], names_class=True) if self.host == "dotnet" else build

    def is_valid(self, build: Build | None) -> bool:
        """In a file of trilha serve, only one destination may name a former one."""
        lines = {(each.name, each.formerly) for each in build or () if each.formerly}
        return build is not None and (self.host != "serve" or len(lines) == len({former for _, former in lines}))

    def next_build(self, base: Build) -> Build:
        changes = [self.add, self.add_from_start, self.add_type, self.add_beside, self.refactor, *[self.retire, self.move] * 2, *[self.rename] * 3]
        changes += [self.add_beside_refactored, self.add_with_used_class, self.replace, *[self.take_class_of_retired] * 3] * 3 if self.host == "dotnet" else []
        build = base
        for _ in range(self.random.choice([1, 1, 2])):
            while (old := [each for each in build if each in base]) and not self.is_valid(following := self.random.choice(changes)(build, old)):
                pass
            build = following if old else build
        return build

    def step(self, *words: object) -> None:
        self.steps.append(" ".join(map(str, words)))

    def start(self, *builds: int, verb: str = "start") -> None:
        replicas = [f"{next(self.letters)}{number}" for number in builds]
        (self.webs if verb == "web" else self.workers).extend(replicas)
        self.step(verb, *replicas)

    def end(self, replica: str) -> None:
        (self.webs if replica in self.webs else self.workers).remove(replica)
        self.step("kill" if self.chance(0.25) else "stop", replica)
        if self.steps[-1].startswith("kill") and self.chance(0.7):
            self.step("age")

    def disturb(self) -> None:
        """What may happen at any moment of a deployment."""
        known = range(1, len(self.builds) + 1)
        match self.random.choice(["jam", "jam", "restart", "visit", "fail", "web", "burst", "none", "none", "none"]):
            case "jam":
                self.is_jammed = not self.is_jammed
                self.step("jam" if self.is_jammed else "unjam")
            case "restart" if self.workers:
                replica = self.random.choice(self.workers)
                self.end(replica)
                self.start(int(replica[1:]))
            case "visit":
                self.start(*(self.random.choice(known) for _ in range(self.random.choice([1, 1, 2]))))
                self.end(self.workers[-1])
            case "fail":
                self.step("fail", self.random.choice(known))
            case "web" if self.host != "serve" and not self.webs:
                self.start(self.random.choice(known), verb="web")
            case "burst" if self.workers:
                self.step("burst")

    def roll(self, number: int, verb: str = "start") -> None:
        """Replaces the replicas of other builds: one after another, or after stopping them all."""
        if self.chance(0.2):
            for replica in list(self.workers):
                self.end(replica)
        self.start(number, verb=verb)
        self.disturb()
        while others := [each for each in self.workers + self.webs if int(each[1:]) != number]:
            self.end(self.random.choice(others))
        if all(int(each[1:]) != number for each in self.workers):
            self.start(number)

    def release(self, base: int) -> None:
        """Deploys a new build, which continues the build `base`."""
        before, names = self.builds[base - 1], {each.name for build in self.builds for each in build}
        self.builds.append(build := self.next_build(before))
        number = len(self.builds)
        renamed = [each for each in build if each.formerly and each.key in {old.key for old in before if old.name != each.name}]
        can_forget = renamed and base == number - 1 and all(each.name not in names for each in renamed)
        if can_forget and self.chance(0.4):
            self.step("forget", number)
        elif self.chance(0.25):
            self.step("fail", number)
        self.roll(number)
        if self.chance(0.7):
            self.step("settle")

    def roll_back(self) -> int:
        number = self.random.randrange(1, len(self.builds))
        self.roll(number)
        had = {each.key for each in self.builds[number - 1]}
        own = [each for each in self.builds[-1] if each.key not in had and not each.from_start
               and not any(other.name == each.name and other.key in had for build in self.builds for other in build)]
        if own and self.chance(0.4):
            self.step("unroute", own[0].type, own[0].name)
        if not self.is_jammed:
            self.step("drain")
        return number

    def history(self) -> History:
        first = self.unused.pop(0)
        self.builds.append(self.add(tuple(Handler(first, type, MODULE) for type in TYPES), []))
        self.start(1)
        self.disturb()
        base = 1
        for _ in range(self.random.choice([1, 2, 2])):
            self.release(base)
            base = len(self.builds)
            self.disturb()
            if self.chance(0.6):
                back = self.roll_back()
                base = back if self.chance(0.25) else base
        if {int(each[1:]) for each in self.workers} != {len(self.builds)}:
            self.roll(len(self.builds))
        if self.steps[-1] != "settle":
            self.step("settle")
        # The messages of an absent handler wait for its return.
        if len(self.builds) == 3 and {each.key for each in self.builds[1]} - {each.key for each in self.builds[2]}:
            self.start(2)
        return History(tuple(map(self.with_class_lines, self.builds)), "; ".join(self.steps))


def generated(host: str, seed: int) -> History:
    return Generator(host, seed).history()
