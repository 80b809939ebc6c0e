"""released_names.py PROGRAM SRCDIR WAIT_S DATA..: prints the names of the program, sorted, in the
form of tests/released/names. Each DATA is the data folder of a running member.

Commands, flags, mount options, settings and metrics come from the program. Other names appear only
in rare states, or cannot be listed, so they come from the sources. The reports that the members
print are added to those, which checks the paths in JSON_PLACES.
"""
import functools
import json
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from harness.waiting import Wait

PROGRAM, SRCDIR, WAIT_S, MEMBERS = sys.argv[1], Path(sys.argv[2]), int(sys.argv[3]), sys.argv[4:]
STRING = r'"(?:[^"\\\n]|\\.)*"'
LITERAL = STRING + r"|'(?:[^'\\\n]|\\.)+'"

# Each row has the form of a name, the files, and a pattern whose groups fill that form.
IN_SOURCES = [
    ("attribute {}", "fs/sync/install_*.c", r'"(\w+\.concordfs\.[\w.]+)"'),
    ("attribute {}", "proto/*.h", r'"((?:system|security)\.\w+)"'),
    ("code rollout {}", "cluster/command/fleet/rollout_advice.c", r'add_note\(\s*&?self, "(\w+)"'),
    ("code warning {}", "proto/host_warning.c", r'\[HOST_WARNING_\w+\] = \{\s*"(\w+)"'),
    ("exit {1} {0}", "cluster/command/cmd.h", r"\bCMD_([A-Z_]+) = (\d+),"),
    ("exit {1} {0}", "cluster/command/process/supervisor.h", r"#define SUPERVISOR_(PERMANENT) (\d+)"),
    ("hook client {}", "fs/hook/launch.c", r'ret_own\[\d+\] = \w+\("(\w+)'),
    ("hook lock {}", "cluster/command/keys/cmd_lock_pb.c", r'\("([A-Z_]+)='),
    ("hook publish {}", "cluster/command/fleet/cmd_publish.c", r'\("([A-Z_]+)='),
    ("hook watch {}", "cluster/command/keys/cmd_watch.c", r'\("([A-Z]+_WATCH_\w+)'),
    ("json .fs/watch {}", "fs/special/stream_lines.c", r'append_path\(layout, "(\w+)"'),
    ("json .fs/watch PATH{}", "fs/special/stream_lines.c", r'"%s(_\w+)\\":'),
    ("json get kvs[].{}", "cluster/command/keys/cmd_print.c", r'print_\w+_field\("(\w+)"'),
    ("json publish {}", "cluster/command/fleet/publish_wait.c", r'wait_and_print\([^"()]+"(\w+)"'),
    ("json rollout {}", "cluster/command/fleet/cmd_rollout.c", r'add_files\([^"()]+"(\w+)"'),
    ("key .concordfs-sync {}", "proto/sync_rules.c", r'(?:strcmp\(word,|_WORD) "([a-z]+=?)"'),
    ("key NAME.conf {}", "contrib/debian/*.service", r"\$\{?([A-Z_]+)"),
    ("metric concordfs_expiry_timestamp_seconds label kind={}", "cluster/fleet/expiry_list.c",
     r'\[EXPIRY_\w+\] = "(\w+)"'),
    ("option fstab {}", "fs/program/mount_options.c", r'\{"(\w+)", PASSED_OVER'),
    ("option snapshot mount {}", "fs/program/mount_options.c", r'\{"(\w+)",[^}]*FOR_(?:ALL|BACKUP)'),
    ("path .fs/{}", "fs/special/control.c", r'(?:\{|#define CONFLICTS )"(\w+)"'),
    ("path .fs/{}", "fs/special/stream.c", r'#define NAME_FROM "(.+)"'),
    ("path .snapshot/{}", "fs/special/versions.h", r'#define VERSIONS_NAME "(.+)"'),
    ("path {}", "proto/layout.h", r'#define LAYOUT_(?:SNAPSHOT|CONTROL) "(.+)"'),
    ("path {}", "proto/sync_rules.h", r'#define SYNC_RULES_NAME "(.+)"'),
    ("route grpc {}", "cluster/api/*.c", r'(?:_METHOD\(|\.path = )"(/.+?)"'),
    ("route grpc {}", "cluster/fleet/*_service.c", r'\.path = "(/.+?)"'),
    ("route http {}", "cluster/api/http.c", r'path, (?:BYTES_LITERAL\()?"(/\w+)"'),
    ("route http /readyz/{}", "cluster/api/http.c", r'\{"(\w+)", \w+, "'),
    ("route http {}", "cluster/api/gateway/gateway.c", r'"(/v3\w*/)"'),
    ("route http /v3/{}", "cluster/api/gateway/methods_pb.c", r'(?:ROW|STREAM)\("(.+?)"'),
    ("route web /{}", "cluster/command/web/api_jansson.c", r'\{"(api/\w+)"'),
]

# The places in the reports of what a file, or one of its functions, emits. No place means that it
# is no report.
HOSTS = ["host list hosts[].", "wait hosts[]."]
CHANGES = [f"{command} changes[]." for command in ("diff", "log", "publish", "restore", "undo")]
FILES = ["rollout promoted[].", "rollout unconfirmed[]."]
NOTES = ["rollout notes[].", "wait rollouts[].notes[]."]
RESULTS = ["rollout results[].", "wait rollouts[].result."]
JSON_PLACES: dict[str, list[str]] = {
    "claims_jansson.c": [],
    "cmd_config.c": ["config set "],
    "cmd_config.c pack_reading": ["config list settings[]."],
    "cmd_config.c print_json": ["config list "],
    "cmd_conflicts.c": ["conflicts "],
    "cmd_conflicts.c pack_file": ["conflicts conflicts[]."],
    "cmd_del.c": ["del "],
    "cmd_diff.c": ["diff "],
    "cmd_get.c": ["get "],
    "cmd_health.c": ["health "],
    "cmd_host_invitations.c": ["host invitations invitations[]."],
    "cmd_host_invitations.c list_json": ["host invitations "],
    "cmd_print.c print_json_header": ["del ", "get ", "put "],
    "cmd_print.c print_json_item": ["get kvs[]."],
    "cmd_publish.c": ["publish "],
    "cmd_put.c": ["put "],
    "cmd_restore.c": ["restore "],
    "cmd_revision.c": ["revision "],
    "cmd_rollout.c": ["rollout "],
    "cmd_snapshot.c": ["snapshot status "],
    "cmd_verify.c": ["verify "],
    "cmd_watch.c": ["watch "],
    "fleet_json_jansson.c add_report": HOSTS,
    "fleet_json_jansson.c counts_of": ["wait "],
    "fleet_json_jansson.c fleet_json_advice": NOTES,
    "fleet_json_jansson.c fleet_json_hosts": ["host list "],
    "fleet_json_jansson.c fleet_json_pause": ["rollout pause."],
    "fleet_json_jansson.c fleet_json_actions": ["rollout actions[]."],
    "fleet_json_jansson.c fleet_json_rollout": ["rollout "],
    "fleet_json_jansson.c fleet_json_wait": ["wait "],
    "fleet_json_jansson.c host_of": HOSTS,
    "fleet_json_jansson.c policy_of": ["rollout policy."],
    "fleet_json_jansson.c progress_of": ["rollout rollout."],
    "fleet_json_jansson.c result_of": RESULTS,
    "fleet_json_jansson.c staged_of": ["wait rollouts[]."],
    "fleet_json_jansson.c warnings_of": [place + "warnings[]." for place in HOSTS],
    "fleet_json_jansson.c with_hosts": ["host list ", "wait "],
    "fleet_json_jansson.c with_rollout": ["rollout rollout.", *RESULTS],
    "gateway.c": ["/v3/ "],
    "health_check.c": ["health "],
    "history_json_jansson.c history_json_add_author": ["log ", "undo command.", "undo obstacles[].", *FILES],
    "history_json_jansson.c history_json_change": CHANGES,
    "history_json_jansson.c history_json_entry": ["log "],
    "history_json_jansson.c history_json_erasure": ["log erasure."],
    "history_json_jansson.c history_json_pin": ["pin "],
    "history_json_jansson.c history_json_undo": ["undo "],
    "history_json_jansson.c obstacle_of": ["undo obstacles[]."],
    "history_json_jansson.c state_of": [place + side for place in CHANGES for side in ("before.", "after.")],
    "http.c answer": ["/version "],
    "http.c health_answer": ["/health "],
    "cmd_log.c": ["log "],
    "pack_jansson.c": [],
    "publish_wait.c": ["publish "],
    "report_jansson.c member_of": ["member list ", "status members[]."],
    "report_jansson.c report_print_status": ["status "],
    "staged_files.c": FILES,
    "stream.c": [".fs/watch "],
    "stream_lines.c": [".fs/watch "],
    "wait_output.c": ["publish "],
}
# Some functions emit an inner object too. Its file and its first key give its place in the outer one.
INNER_OBJECTS = {
    ("cmd_verify.c", "name"): "members[].",
    ("fleet_json_jansson.c", "purpose"): "remedies[].",
    ("history_json_jansson.c", "first_revision"): "command.",
}
# The scope of a report, and the arguments that print it without changing anything.
REPORTS = {
    "config list": "config list",
    "diff": "diff /app",
    "get": "get /app/port",
    "health": "health",
    "host invitations": "host invitations",
    "host list": "host list",
    "log": "log /app",
    "member list": "member list",
    "revision": "revision now",
    "rollout": "rollout status /staged",
    "status": "status",
    "undo": "undo --dry-run /app",
}

# ---- the program ----


def output_of(*command: str) -> str:
    """Repeats a command until it succeeds, because a busy machine can make a request time out."""
    for _ in Wait(WAIT_S, 0.25).tries():
        result = subprocess.run(command, capture_output=True, text=True)
        if result.returncode == 0:
            return result.stdout
        if result.returncode == 2:  # a wrong usage
            break
    sys.exit(f"{' '.join(command)}: status {result.returncode}: {result.stderr}")


def offers(*words: str) -> list[str]:
    """Returns the completions of the last word. The first three lines describe them."""
    return output_of(PROGRAM, "__complete", *words).splitlines()[3:]


def command_names(command: str) -> Iterator[str]:
    text = output_of(PROGRAM, command, "--help")
    for letter, meaning in re.findall(r"^  (?:[A-Z]+, )?(-\w)\b(?:, (--[\w-]+))?", text, re.M):
        yield f"flag {command} {letter}" + (f" is {meaning}" if meaning else "")
    yield f"command {command}"
    for action in offers(command, "") or [""]:
        words = [command, *action.split()]
        yield f"command {' '.join(words)}"
        for flag in offers(*words, "--"):
            yield f"flag {' '.join(words)} {flag}"
            if flag in ("--color", "--write-out"):
                yield from (f"flag {' '.join(words)} {value}" for value in offers(*words, flag + "="))


def names_of_tables() -> Iterator[str]:
    for word in offers(""):
        if word.startswith("-") or word == "help":
            yield f"command {word}"
        else:
            yield from command_names(word)
    for command in "mount", "sync":
        yield from (f"option {command} {option}" for option in offers(command, "-o", ""))
    for setting in offers("config", "get", ""):
        yield f"setting {setting}"
        yield from (f"setting {setting}={word}" for word in offers("config", "set", setting, ""))


def scrape() -> set[str]:
    """Returns the metrics of all members that have a sample, with their types and labels."""
    text = "".join(output_of("curl", "-sf", "--noproxy", "*", "--unix-socket", f"{data}/sock",
                             "http://localhost/metrics") for data in MEMBERS)
    types = dict(re.findall(r"^# TYPE (\w+) (\w+)", text, re.M))
    names = set()
    for sample, labels in set(re.findall(r"^(\w+)(\{.*\})? ", text, re.M)):
        name = sample if sample in types else sample.rpartition("_")[0]
        names.add(f"metric {name} {types[name]}")
        for label, value in re.findall(rf"(\w+)=({STRING})", labels):
            is_fixed = label in ("kind", "operation", "reason", "result", "state")
            names.add(f"metric {name} label {label}" + (f"={value[1:-1]}" if is_fixed else ""))
    return names


def metrics() -> set[str]:
    """Some metrics appear late. The sources tell which to wait for, so a lost one costs no time."""
    awaited = {name for path in sources("metrics_text_")
               for name in re.findall(r'"((?:concordfs|etcd|grpc|process)_\w+)"', code(path))}
    names: set[str] = set()
    for _ in Wait(WAIT_S, 0.5).tries():
        names |= scrape()
        if not (absent := awaited - {name.split()[1] for name in names}):
            break
    return names | {f"metric {name} (in the sources, but without a sample)" for name in absent}


def paths_in(value: object, place: str) -> Iterator[str]:
    if isinstance(value, list):
        for element in value:
            yield from paths_in(element, place if place.endswith(" ") else place[:-1] + "[].")
    elif isinstance(value, dict):
        for key, member in value.items():
            yield place + key
            yield from paths_in(member, f"{place}{key}.")


def printed_fields() -> Iterator[str]:
    for scope, arguments in REPORTS.items():
        for line in output_of(PROGRAM, *arguments.split(), "--json", "--data", MEMBERS[0]).splitlines():
            yield from paths_in(json.loads(line), f"json {scope} ")


# ---- the sources ----


@functools.cache
def texts() -> dict[Path, str]:
    return {path: path.read_text(encoding="utf-8") for folder in ("cluster", "fs", "mvcc", "proto", "wal")
            for path in (SRCDIR / folder).rglob("*.[ch]") if ".pb-c." not in path.name}


def sources(*parts: str) -> list[Path]:
    """Returns the C files that contain one of parts."""
    return [path for path, text in texts().items() if path.suffix == ".c" and any(part in text for part in parts)]


def macros_in(text: str) -> dict[str, str]:
    """Returns the macros that are a string, or that put one before their argument."""
    return dict(re.findall(rf"#define (\w+)(?:\(\w+\))? +({STRING})", text))


@functools.cache
def shared_macros() -> dict[str, str]:
    return macros_in("".join(text for path, text in texts().items() if path.suffix == ".h"))


@functools.cache
def code(path: Path) -> str:
    """Returns a file without comments, and with the strings of macros in their place."""
    text = path.read_text(encoding="utf-8")
    if path.suffix not in (".c", ".h"):
        return text
    macros = shared_macros() | macros_in(text)

    def replace(match: re.Match[str]) -> str:
        if match["comment"]:
            return ""
        return macros[match["macro"]] + (match["argument"] or "") if match["macro"] in macros else match[0]

    text = re.sub(rf"(?P<comment>/\*.*?\*/)|#define \w+|{LITERAL}|"
                  rf"\b(?P<macro>[A-Z][A-Z_]+)\b(?:\((?P<argument>{STRING})\))?", replace, text, flags=re.S)
    return re.sub(rf"(?:{LITERAL})(?:\s*{STRING})*", lambda match: re.sub(r'(?<!\\)"\s*"(?=.)', "", match[0]), text)


def arguments_at(text: str, start: int) -> list[str]:
    """Returns the arguments of the call whose parenthesis ends at start."""
    arguments, depth = [""], 0
    for match in re.compile(rf"{LITERAL}|\w+|\S").finditer(text, start):
        depth += (match[0] in "([{") - (match[0] in ")]}")
        if depth < 0:
            break
        if depth == 0 and match[0] == ",":
            arguments.append("")
        else:
            arguments[-1] += match[0]
    return arguments


def packed_keys(form: str, arguments: list[str]) -> Iterator[str]:
    """Yields the paths of the literal keys in a call of json_pack."""
    outer: list[str] = []
    key = None
    for letter in re.findall(r"\[\]|[{}a-zA-Z]", form):
        if letter == "{":
            outer.append(f"{key}." if key else "")
            key = None
        elif letter == "}":
            outer.pop()
        elif letter == "[]":
            key = None
        elif outer and key is None:
            key = arguments.pop(0)
            if key.startswith('"'):
                key = key[1:-1]
                yield "".join(outer) + key
        else:
            arguments.pop(0)
            key = None


def emitted_objects(body: str) -> Iterator[list[str]]:
    for call in re.finditer(r'\b(?:pack\(|json_pack\(|pack_add\(\w+,)(?=\s*")', body):
        form, *arguments = arguments_at(body, call.end())
        yield list(packed_keys(form, arguments))
    yield re.findall(r'json_object_set_new\(\w+,\s*"(\w+)"', body)
    yield re.findall(r'[{,]\\"(\w+)\\":', body)


def emitted_fields() -> Iterator[str]:
    for path in sources("pack(", "pack_add(", "json_object_set", '\\":'):
        if path.parent.name == "web":  # the page and its JSON always come from the same program
            continue
        for function, body in re.findall(r"^\w[^(\n]*?(\w+)\([^{};]*\)\n\{(.*?)^\}", code(path), re.M | re.S):
            source = f"{path.name} {function}"
            places = JSON_PLACES.get(source, JSON_PLACES.get(path.name, [f"({source} is not in JSON_PLACES) "]))
            for keys in filter(None, emitted_objects(body)):
                inner = INNER_OBJECTS.get((path.name, keys[0]), "")
                yield from (f"json {place}{inner}{key}" for place in places for key in keys)


def status_fields() -> Iterator[str]:
    """Members, client mounts, sync clients and mounted backups have one scope, because they share the table."""
    table = code(SRCDIR / "proto/status_table.h")
    names = re.findall(r'X\(\w+, +"([^"]*[^ "])", +(?:TEXT|NUMBER|FLAG),', table) + re.findall(r'\.array = "(\w+)"', table)
    return (f"json status {name.replace(' ', '_')}" for name in names)


def variables() -> Iterator[str]:
    """Leaves out those of the tests, and those that the program sets for its own next process."""
    for path in sources("getenv("):
        for name in re.findall(r'(?:getenv|or_variable|read_timeout)\([^()]*?"([A-Z_]+)"', code(path)):
            if not name.startswith(("CONCORDFS_TEST_", "CONCORDFS_HANDOVER")):
                yield f"variable {name}"


def api_fields() -> Iterator[str]:
    """The gateway and the commands of etcd's API take their JSON names from these messages too."""
    text = "".join(code(SRCDIR / "proto/schema" / name) for name in ("api.proto", "kv.proto"))
    public = re.sub(r"//.*", "", text).partition("message SessionOpen")[0]  # the rest is for the log and the socket
    for message, body in re.findall(r"^(?:message|enum) (\w+)(.*?)(?=^\w|\Z)", public, re.M | re.S):
        yield from (f"field {message}.{name}={number}" for name, number in re.findall(r"(\w+) = (\d+)", body))


def matched_names() -> Iterator[str]:
    for form, files, pattern in IN_SOURCES:
        for path in SRCDIR.glob(files):
            yield from (form.format(*match.groups()) for match in re.finditer(pattern, code(path)))
    yield from (f"unit {path.name}" for path in SRCDIR.glob("contrib/debian/*@.*"))
    for path in SRCDIR.glob("contrib/scripts/concordfs-*"):
        yield f"script {path.name}"
        yield from (f"flag {path.name} {flag}" for flag in re.findall(r"^ +(--[\w-]+)\) ", path.read_text(), re.MULTILINE))


def main() -> None:
    groups: list[Iterable[str]] = [names_of_tables(), metrics(), printed_fields(), emitted_fields(), status_fields(),
                                   variables(), api_fields(), matched_names()]
    print("\n".join(sorted({name for group in groups for name in group})))


main()
