"""Defines proper programs: those whose result does not depend on timing or on an exception."""

import itertools

from .program import PIPED_FORMS, Program, Step, parse, walk

Ops = frozenset[str]


def ops(names: str) -> Ops:
    return frozenset(names.split())


# Groups of steps; program.SYNTAX explains each step. STRANGERS are saves by the controller,
# CREATORS can make the file, LAST must end their list, and TOP may be outside of any other step.
# OUTPUT writes to the file, COMMON suits both kinds of writers, and PIPED may run with a pipe as
# its output.
STRANGERS = ops("put grow append")
READING = ops("look open read fstat poll sleep")
KILLS = ops("kill orphan")
CREATORS = STRANGERS | ops("shell process log session")
LAST = KILLS | ops("exec outage")
TOP = CREATORS | READING | ops("edit mapped race descriptors outage")
OUTPUT = ops("out add write pwrite truncate spawn")
COMMON = ops("pause add again crash nothing late exec")
PIPED = ops("out nothing block loop child quiet pipe capture")

# The children of these steps do not depend on their surroundings.
CHILDREN = {
    "shell": COMMON | PIPED | ops("warn"),
    "process": COMMON | ops("write pwrite store truncate spawn save move idle")
    | ops("thread fork dup reopen"),
    "pause": STRANGERS | READING | KILLS,
    "session": ops("command next other await wake dismiss"),
    "command": PIPED | ops("leave"),
    "wake": PIPED,
    "pipe": PIPED,
    "capture": PIPED,
    "edit": ops("pwrite extend store truncate look put append"),
    "mapped": ops("pwrite store"),
    "race": ops("rewriter reader"),
    "log": ops("appender follower"),
}

# These steps allow what their parent allows, except for "exec", "idle" and the following.
EXCLUDED = {
    "block": ops(""),
    "child": ops(""),
    "fork": ops(""),
    "thread": ops("late"),
    "dup": ops("late"),
    "reopen": ops("late"),
    "loop": ops("late crash"),
    "quiet": ops("late crash leave"),
    "late": ops("late"),
}


def allowed_in(step: Step, around: Ops) -> Ops:
    """Return the steps that may be children of `step`, which is one of `around`."""
    if step.op == "shell" and step.get("FORM") in PIPED_FORMS:
        return PIPED
    if step.op in EXCLUDED:
        return around - EXCLUDED[step.op] - ops("exec idle")
    return CHILDREN.get(step.op, ops(""))


def variant(writer: Step) -> str:
    """Return how a writer opens its file: the FORM of a shell, or the MODE of a process."""
    return writer.get("FORM" if writer.op == "shell" else "MODE")


def saves_each_write(writer: Step) -> bool:
    return variant(writer) in ("sync", "append")


def require(condition: object, step: Step, reason: str) -> None:
    if not condition:
        raise ValueError(f'step {step.line}, "{step}": {reason}')


def check_nesting(steps: Program, allowed: Ops) -> None:
    for step in steps:
        require(step.op in allowed, step, "not allowed here")
        require(step.op not in LAST or step is steps[-1], step, "must be last")
        check_nesting(step.children, allowed_in(step, allowed))


def check_job(job: Step) -> None:
    """Until its first output, a late job may be an orphan (README.md, exception 7)."""
    silent = tuple(itertools.takewhile(lambda step: step.op not in OUTPUT, job.children))
    require(all(step.op not in ops("again store") for step in walk(silent)), job,
            "no again or store before the first output")


def check_writer(writer: Step, exists: bool) -> None:
    """Reject the combinations of steps whose result README.md leaves open.

    `exists` tells whether the file is there before the writer. Each reason completes the message of
    the error.
    """
    inner = list(walk(writer.children))
    used = [step.op for step in inner]
    names = {str(step) for step in inner}

    def forbid(others: Ops, reason: str) -> None:
        require(others.isdisjoint(used), writer, f"no {', '.join(sorted(others))} {reason}")

    for step in inner:
        if step.op == "late":
            check_job(step)
    if writer.get("END") == "stay":
        forbid(ops("exec"), "in a writer that stays")
    if variant(writer) in ("both", "twice"):
        forbid(ops("crash"), "where the shell's message about it goes to the file")
    if writer.op == "process":
        jobs = tuple(step for step in inner if step.op == "late")
        redirected = inner if variant(writer) == "stdout" else walk(jobs)
        require(all(step.op != "again" for step in redirected), writer,
                "no again where the file is the standard output: it would join the rewrite")
    if variant(writer) in ("wronly", "append"):
        require("store" not in used and "save msync" not in names, writer, "cannot be mapped")
    if "save" in used or saves_each_write(writer):
        forbid(STRANGERS | KILLS | ops("again crash open poll idle"), "after an early save")
    if "crash" in used:
        require(used.count("crash") == 1, writer, "more than one crash")
        forbid(KILLS | ops("store idle"), "beside a crash")
    if "idle" in used:
        forbid(ops("spawn late exec kill"), "beside an idle fork")
        require(variant(writer) != "stdout", writer, "a fork with the file as output is a user")
    if "orphan" in used:
        pauses = [step for step in writer.children if str(step) == "pause external"]
        require(sum(step.op == "orphan" for step in walk(tuple(pauses))) == used.count("orphan"),
                writer, "orphan needs an external pause directly in the writer")
        require(variant(writer) not in ("subshell", "script"), writer, "the opener is a child")
        forbid(ops("late idle"), "beside an orphan")
    if "kill INT" in names:
        require("late" not in used and "block job" not in names, writer, "jobs ignore SIGINT")
    if not exists:
        forbid(ops("put grow again open poll"), "while the file is new")
    if not exists and "append" in used:
        forbid(ops("add pwrite store truncate reopen loop"), "in a new file that others extend")
        require(used.count("append") == 1 and variant(writer) != "twice", writer,
                "only writes at the end are merged with an append")


def check_session(session: Step, exists: bool) -> None:
    used = [step.op for step in session.children]
    require(used[:1] == ["command"] and used.count("command") == 1, session,
            "needs one command, as its first step")
    for step in session.children:
        if step.op in ("command", "wake"):
            require(any(each.op == "out" for each in step.children), step, "needs output")
    if "wake" in used:
        inner = list(walk(session.children))
        writers = [step for step in inner if str(step) == "leave writer"]
        loops = tuple(step for step in inner if step.op == "loop")
        require(len(writers) == 1 and writers[0] not in walk(loops), session,
                "wake needs exactly one leftover writer")
        require(used.count("wake") == 1 and "dismiss" not in used[:used.index("wake")], session,
                "the leftover writer has ended before the wake")
        require(exists, session, "no wake while the file is new")


def check_edit(edit: Step) -> None:
    used = {step.op for step in edit.children}
    require(used.isdisjoint(STRANGERS) or used.isdisjoint(ops("look store truncate")), edit,
            "a step may save the changes before the stranger does")


def check_outage(program: Program) -> None:
    outage = program[-1]
    require(len(program) > 1 and program[-2].op in ("shell", "process"), outage,
            "must follow a writer")
    require(all(step.op not in KILLS | ops("late idle crash") for step in walk(program[-2:])),
            outage, "the writer must succeed, and leave no process behind")
    require(all(step.op != "open" for step in walk(program[-2:])), outage,
            "a reader would lose its mount")


def has_outage(program: Program) -> bool:
    return any(step.op == "outage" for step in program)


def validate(program: Program) -> None:
    """Raise ValueError unless the program is proper."""
    check_nesting(program, TOP)
    exists = False
    for step in program:
        if step.op in ("shell", "process"):
            check_writer(step, exists)
        if step.op == "session":
            check_session(step, exists)
        if step.op == "edit":
            check_edit(step)
        if step.op == "outage":
            check_outage(program)
        if step.op == "log":
            require(any(each.op == "appender" for each in step.children), step, "has no appender")
        require(exists or step.op not in ops("edit mapped race open"), step, "needs a file")
        exists |= step.op in CREATORS


def is_proper(program: Program) -> bool:
    try:
        validate(program)
    except ValueError:
        return False
    return True


def parse_proper(text: str) -> Program:
    program = parse(text)
    validate(program)
    return program
