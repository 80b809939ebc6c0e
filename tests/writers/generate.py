"""Makes a proper program from a seed."""

import random

from .program import SYNTAX, WORDS, Program, Step, numbered, walk, without_ops
from .rules import CHILDREN, LAST, TOP, Ops, allowed_in, is_proper, ops

FEATURES = sorted(SYNTAX.keys() - {"put", "command"})
DEPTH_MAX = 4
SLOW = ops("sleep poll")
SLOW_SHARE = 0.06  # of the programs may have steps that take a second

# A program uses each of these with the given probability, so that the others occur without it.
OPTIONAL = {"kill": 0.25, "orphan": 0.3, "crash": 0.3, "save": 0.4, "idle": 0.5, "again": 0.25,
            "late": 0.6, "add": 0.5, "put": 0.35, "grow": 0.3, "append": 0.4, "pause": 0.75,
            "store": 0.5}
WRITING = ops("out warn add write pwrite store truncate spawn pipe capture")
SILENT_SHARE = 0.12
WAKE_SHARE = 0.35  # of the sessions
OUTAGE_SHARE = 0.06  # of the programs that end with a writer
DESCRIPTOR_SHARES = {"50": 0.15, "2000": 0.03}

# How often a step is picked, relative to the others that are allowed. The default is 1.
WEIGHTS = {"shell": 12, "process": 6, "edit": 1.5, "race": 1, "log": 1, "out": 4, "write": 4,
           "pause": 3, "block": 2, "look": 2, "kill": 3, "extend": 2, "appender": 2, "idle": 3,
           "mapped": 0.5, "orphan": 3, "late": 2, "save": 2, "crash": 2, "add": 2, "session": 5,
           "leave": 3, "next": 3, "other": 4}
# A program is built around one or two of these.
MAIN = ops("shell process edit mapped race log session")
# The least and most children of a step. The default is 1 to 3.
CHILD_COUNTS = {"shell": (0, 6), "process": (0, 6), "edit": (1, 4), "race": (2, 5), "log": (3, 6),
                "command": (0, 3), "wake": (0, 2)}


class Generator:
    def __init__(self, seed: int, without: list[str]) -> None:
        self.random = random.Random(seed)
        self.without = set(without)
        self.unused: set[str] = set()  # the steps that the current attempt leaves out

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def value(self, kind: str) -> str:
        pick = self.random
        if kind in WORDS:
            return pick.choice(WORDS[kind])
        if kind in ("OFFSET", "LENGTH") and self.chance(0.3):
            return "0"
        limits = {"TURNS": 3, "COUNT": 8, "WIDTH": 90}
        if kind in limits:
            return str(pick.randint(1, limits[kind]))
        # Most sizes are small. Some are around the size of a page, and a few are large.
        low, high = pick.choices(((4, 60), (4090, 4100), (60, 20000), (60000, 200000)),
                                 (70, 8, 19, 3))[0]
        return str(pick.randint(low, high))

    def step(self, op: str, around: Ops = TOP, depth: int = 0) -> Step:
        step = Step(op, tuple(self.value(kind) for kind in SYNTAX[op].split()))
        if op == "session":
            return step._replace(children=self.session())
        count = self.random.randint(*CHILD_COUNTS.get(op, (1, 3)))
        return step._replace(children=self.steps(allowed_in(step, around), count, depth + 1))

    def inserted(self, steps: Program, *more: Step) -> Program:
        """Insert each of `more` at a random place, unless --without excludes it."""
        for step in without_ops(more, frozenset(self.without)):
            index = self.random.randint(0, len(steps))
            steps = (*steps[:index], step, *steps[index:])
        return steps

    def with_output(self, op: str, *more: Step) -> Step:
        step = self.step(op, depth=1)
        return step._replace(children=self.inserted(step.children, self.step("out"), *more))

    def session(self) -> Program:
        """Return a command that leaves a child behind, and the steps that follow it."""
        following = self.steps(ops("next other await dismiss"), self.random.randint(1, 4), 1)
        if not self.chance(WAKE_SHARE):
            return (self.with_output("command", self.step("leave")), *following)
        return (self.with_output("command", Step("leave", ("writer",))),
                *self.inserted(following, self.with_output("wake")))

    def pick(self, allowed: Ops) -> list[str]:
        """Return one of the steps that this program may use, or none."""
        choices = sorted(allowed - self.unused - self.without)
        weights = [WEIGHTS.get(op, 1) for op in choices]
        return self.random.choices(choices, weights) if choices else []

    def steps(self, allowed: Ops, count: int, depth: int) -> Program:
        steps: list[Step] = []
        if depth > 1 and allowed != CHILDREN["pause"]:
            count = min(count, DEPTH_MAX - depth + 1)
        for _ in range(count):
            steps += [self.step(op, allowed, depth) for op in self.pick(allowed)]
            if steps and steps[-1].op in LAST:
                break
        return tuple(steps)

    def reading(self) -> list[Step]:
        return list(self.steps(ops("read fstat") | SLOW, self.random.randint(0, 3), 1))

    def descriptors(self) -> Program:
        for count, share in DESCRIPTOR_SHARES.items():
            if self.chance(share) and "descriptors" not in self.without:
                return (Step("descriptors", (count,)),)
        return ()

    def attempt(self, main: list[str], is_slow: bool) -> Program:
        """Return a program around the steps `main`. It may be improper."""
        self.unused = {op for op, share in OPTIONAL.items() if not self.chance(share)}
        if self.chance(SILENT_SHARE):
            self.unused = (self.unused | WRITING) - {"pause", "put", "grow", "append"}
        if not is_slow:
            self.unused |= SLOW
        program = []
        if self.chance(0.8):
            size = self.value("SIZE")
            program.append(Step("put", (self.value("HOST"), size)))
            if "open" not in self.without and (is_slow or self.chance(0.4)):
                program += [Step("open", (name, self.value("HOST"))) for name in WORDS["READER"]]
                program += self.reading()
        for op in main:
            program += [self.step(op), *([] if "outage" in main else self.reading())]
        if not any(step.op == "open" for step in walk(tuple(program))):
            return without_ops(tuple(program), ops("read fstat poll"))
        return tuple(program)


def generate(seed: int, without: list[str]) -> Program:
    # A log needs an appender, and a session needs output.
    if "appender" in without:
        without = [*without, "log"]
    if "out" in without:
        without = [*without, "session"]
    generator = Generator(seed, without)
    main = generator.pick(MAIN) + (generator.pick(MAIN) if generator.chance(0.15) else [])
    is_slow = generator.chance(SLOW_SHARE)
    ends_with_writer = main[-1:] in (["shell"], ["process"])
    if generator.chance(OUTAGE_SHARE) and ends_with_writer and "outage" not in without:
        main.append("outage")
    descriptors = generator.descriptors()
    while True:
        program = numbered(descriptors + generator.attempt(main, is_slow))
        if is_proper(program):
            return program
