"""Translates a "shell" step into a script, and the steps of a "session" into commands.

$F is the file, and $T a folder outside of the mount. $G is the file on a mount, and /dev/null in
the reference run. $D, if set, is a daemon that a writer with "stay" kills after its close. The
script reports to the controller on descriptor 8, and waits on 9.
"""

import shlex

from .program import Program, Step

LINGER_FD = 7  # in a session, leftovers wait for the end of this pipe
WAKE_FD = 8  # or for a line in this one

# How a script opens the file. %s stands for its body.
FORMS = {
    "group": '{ %s; } >"$F"',
    "subshell": '( %s ) >"$F"',
    "function": 'main() { %s; }; main >"$F"',
    "loop": 'for once in 1; do %s; done >"$F"',
    "script": '%s >"$F"',
    "exec": 'exec >"$F"; %s',
    "saved": 'exec 5>&1 >"$F"; %s; exec >&5 5>&-',
    "fd3": 'exec 3>"$F"; %s',
    "moved": 'exec 3>"$F"; exec 4>&3 3>&-; %s; exec 4>&-',
    "both": '{ %s; } >"$F" 2>&1',
    "twice": '{ %s; } >"$F" 2>"$F"',
    "cat": '{ %s; } | cat >"$F"',
    "tee": '{ %s; } | tee "$F" >/dev/null',
    "dd": '{ %s; } | dd of="$F" status=none',
}
# These forms leave the close to the exit, so a writer with "stay" has to add it.
CLOSES = {"exec": "; exec >&-", "fd3": "; exec 3>&-"}
OUTAGE = 'test -z "$D" || kill -KILL "$D"'
# Ways to group commands. @ becomes the line of the step, so that each function has its own name.
BLOCKS = {
    "group": "{ %s; }",
    "subshell": "( %s )",
    "function": "f@() { %s; }; f@",
    "if": "if true; then %s; fi",
    "job": "{ %s; } & wait $!",
    "copied": "{ %s; } 6>&1",
    "swapped": "{ { %s; } >&6; :; } 6>&1 >/dev/null",  # dash may drop a last ">&6"
}
LINGER = f"cat <&{LINGER_FD}"
# Children that outlive their command. %s is the operator that starts a background job.
LEFTOVERS = {
    "direct": f"{LINGER} %s :",
    "builtin": f"{{ read go <&{LINGER_FD}; :; }} %s :",
    "subshell": f"( {LINGER} %s : )",
    "nohup": f"nohup {LINGER} %s :",
    "loop": 'until test -e "$T/released"; do sleep 0.1; done %s :',
    "timer": f"""( ( dash -c 'echo >"$T/ready"; exec {LINGER}'; : ) %s """
             'read go <"$T/ready"; kill $! ) 2>/dev/null',
    "writer": f'{{ read go <&{WAKE_FD} && . "$T/wake"; }} 2>/dev/null %s echo $! >"$T/writer"',
}


def interpreter(shell: str) -> list[str]:
    return {"busybox": ["busybox", "sh"], "zsh": ["zsh", "-f"]}.get(shell, [shell])


def command_line(shell: str, script: str) -> list[str]:
    return [*interpreter(shell), "-c", script]


def in_shell(shell: str, script: str) -> str:
    return shlex.join(command_line(shell, script))


def report(event: str, step: Step) -> str:
    return f"echo {event} {step.line} >&8; read go <&9"


def printf(step: Step, kind: str = "SIZE") -> str:
    """Return a command that prints the line number of the step, and as many zeros as its size."""
    return f"printf '{step.line}:%0{step.number(kind)}d\\n' 0"


def printf_by(step: Step) -> str:
    return ("env " if step.get("BY") == "external" else "") + printf(step)


def output(step: Step) -> str:
    size = step.number("SIZE")
    return {"echo": f"echo {step.line}:{'e' * min(size, 60)}",
            "printf": printf(step),
            "cat": f'cat "$T/data{step.line}"',
            "seq": f"seq -f {step.line}:%g {size // 8 + 1}",
            "dd": f'dd if="$T/data{step.line}" bs=3000 status=none'}[step.get("TOOL")]


def pause(step: Step) -> str:
    if step.get("PAUSE") == "external":
        return in_shell("dash", report("pause", step))
    reading = 'cat "$F" >"$T/seen"; ' if step.get("PAUSE") == "reading" else ""
    return reading + report("pause", step)


def translate(step: Step, shell: str) -> str:
    """Return the shell code of one step and its children. program.SYNTAX explains the steps."""
    inner_shell = step.get("SHELL") if step.op == "child" else shell
    body = "" if step.op == "pause" else sequence(step.children, inner_shell)
    detach = "&!" if shell == "zsh" else "&"  # a subshell of zsh may wait for its jobs
    match step.op:
        case "out":
            return output(step)
        case "warn":
            return printf_by(step) + " >&2"
        case "add":
            return printf_by(step) + ' >>"$F"'
        case "nothing":
            return "env true" if step.get("BY") == "external" else "command -v ls >/dev/null"
        case "exec":
            return "exec " + (printf(step, "LENGTH") if step.number("LENGTH") else "env true")
        case "pause":
            return pause(step)
        case "trace":
            return report("trace", step)
        case "again":
            rewrite = in_shell("dash", f'cat "$T/data{step.line}" >"$G"')
            return f"{rewrite} >/dev/null 2>&1; {report('again', step)}"
        case "crash":
            child = in_shell("dash", f"{printf(step)}; kill -{step.get('CRASH')} $$")
            return f"{report('crashing', step)}; {child}; {report('crashed', step)}"
        case "late":
            hidden = " >/dev/null" if step.get("LATE") == "hidden" else ""
            return f'{{ read go <"$T/gate{step.line}"{hidden}; {body}; }} {detach} :'
        case "leave":
            return LEFTOVERS[step.get("LEFTOVER")] % detach
        case "block":
            return BLOCKS[step.get("BLOCK")].replace("@", str(step.line)) % body
        case "loop":
            return f"for turn in {'x ' * step.number('TURNS')}; do {body}; done"
        case "child":
            return in_shell(inner_shell, body)
        case "quiet":  # zsh would exec a last command, and so close the file early
            return f"{{ {body}; :; }} >/dev/null"
        case "pipe":
            return f"{{ {body}; }} | cat"
        case "capture":
            return f'text=$( {body} ); echo "$text"'
    raise AssertionError(step.op)


def sequence(steps: Program, shell: str) -> str:
    return "; ".join(translate(step, shell) for step in steps) or ":"


def redirected(step: Step, descriptor: int, shell: str) -> str:
    command = translate(step, shell)
    return f"{command} >&{descriptor}" if step.op == "out" else f"{{ {command}; }} >&{descriptor}"


def make_script(writer: Step) -> str:
    form, shell = writer.get("FORM"), writer.get("SHELL")
    body = sequence(writer.children, shell)
    if form == "script":
        body = in_shell(shell, body)
    if form in ("fd3", "moved"):
        descriptor = 3 if form == "fd3" else 4
        body = "; ".join(redirected(step, descriptor, shell) for step in writer.children) or ":"
    script = FORMS[form] % body
    if writer.get("END") == "stay":
        script += f"{CLOSES.get(form, '')}; {OUTAGE}; {report('closed', writer)}"
    return script


def rewriting_command(step: Step, caller: str) -> str:
    call, shell = step.get("CALL"), step.get("SHELL")
    if call == "subshell":
        return FORMS[call] % sequence(step.children, caller)
    body = sequence(step.children, shell)
    if call == "exec":
        return in_shell(shell, FORMS[call] % body)
    return FORMS["script"] % in_shell(shell, body) + (" 2>&1" if call == "both" else "")


def session_command(step: Step, shell: str) -> str:
    """Return the command of a step of a session.

    A "wake" is really performed by a leftover. For it, return the append that it should equal.
    """
    if step.op == "command":
        return rewriting_command(step, shell)
    if step.op == "wake":
        return f'{{ {sequence(step.children, shell)}; }} >>"$F"'
    line = printf(step, "WIDTH")  # one write, because an append may be saved after each
    return {"cat": 'cat "$F"',
            "stat": 'stat -c %s "$F"',
            "append": f'{line} >>"$F"',
            "rewrite": f'{line} >"$F"',
            "sed": f'env sed -i "1s/^/{step.line}:/" "$F"',
            "mv": f'{line} >"$F.new" && mv "$F.new" "$F"',
            "rename": 'mv "$F" "$F.away" && cat "$F.away" && mv "$F.away" "$F"'}[step.get("ACTION")]
