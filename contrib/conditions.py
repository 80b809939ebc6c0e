"""Finds the conditions of a C file and the small mistakes that can be made in each.

A condition stands in an if, a while, a for or before a ?, or it is returned and has an operator
of a condition. Conditions inside CHECK and VERIFY are left out, and so are the planted bugs.
"""
import bisect
import re
from collections.abc import Iterator
from dataclasses import dataclass

OPENING, CLOSING = "([{", ")]}"
FLIPS = {"<": "<=", "<=": "<", ">": ">=", ">=": ">", "==": "!=", "!=": "=="}
LOGICAL = ("||", "&&")
TOKEN = re.compile(r"->|<<=|>>=|<<|>>|[-+*/%&|^<>=!]=|&&|\|\||\w+|\S")
HIDDEN = re.compile(
    r'/\*.*?\*/|//[^\n]*|^[ \t]*#(?:[^\n]*\\\n)*[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'',
    re.DOTALL | re.MULTILINE)
ASSERTED = re.compile(r"\b(?:CHECK|VERIFY|static_assert)\s*\(")
STATEMENT = re.compile(r"\b(if|while|for|return)\b|\?")


@dataclass(frozen=True)
class Token:
    text: str
    start: int
    end: int


@dataclass(frozen=True)
class Condition:
    """The text between start and end, and what it may be replaced with."""
    start: int
    end: int
    line: int
    function: str
    text: str
    mutations: tuple[str, ...]


def blank(text: str) -> str:
    return re.sub(r"[^\n]", " ", text)


def without_comments(text: str) -> str:
    """Blanks comments and preprocessor lines; every other character keeps its place."""
    return HIDDEN.sub(lambda hit: hit[0] if hit[0][0] in "\"'" else blank(hit[0]), text)


def without_strings(text: str) -> str:
    """Overwrites each literal with as many underscores, so that no bracket in it counts."""
    return HIDDEN.sub(lambda hit: "_" * len(hit[0]), text)


def tokens_of(shape: str, start: int, end: int) -> list[Token]:
    return [Token(hit[0], hit.start(), hit.end()) for hit in TOKEN.finditer(shape, start, end)]


def partner(shape: str, opening: int) -> int:
    """Finds the bracket that closes the one at opening."""
    depth = 0
    for place in range(opening, len(shape)):
        depth += (shape[place] in OPENING) - (shape[place] in CLOSING)
        if depth == 0:
            return place
    return len(shape)


def split(tokens: list[Token], separators: tuple[str, ...]) -> list[list[Token]]:
    """Splits tokens at the separators that stand outside of all brackets."""
    parts: list[list[Token]] = [[]]
    depth = 0
    for token in tokens:
        depth += (token.text in OPENING) - (token.text in CLOSING)
        if depth == 0 and token.text in separators:
            parts.append([])
        else:
            parts[-1].append(token)
    return [part for part in parts if part]


def bracketed(tokens: list[Token]) -> Iterator[list[Token]]:
    """Gives the content of each outermost pair of brackets."""
    depth, first = 0, 0
    for place, token in enumerate(tokens):
        if token.text in OPENING:
            depth += 1
            if depth == 1:
                first = place + 1
        elif token.text in CLOSING:
            depth -= 1
            if depth == 0:
                yield tokens[first:place]


def dropped_terms(tokens: list[Token]) -> Iterator[tuple[int, int]]:
    """Gives the place of each term of && and ||, with the operator beside it."""
    # Split at the operators that bind least first, and then search each part.
    for separators in ((",", "?", ":"), ("||",), ("&&",)):
        parts = split(tokens, separators)
        if len(parts) < 2:
            continue
        for number, part in enumerate(parts):
            if separators[0] in LOGICAL:
                if number + 1 < len(parts):
                    yield part[0].start, parts[number + 1][0].start
                else:
                    yield parts[number - 1][-1].end, part[-1].end
            yield from dropped_terms(part)
        return
    for inner in bracketed(tokens):
        yield from dropped_terms(inner)


def negated(text: str, tokens: list[Token]) -> str:
    """Negates a condition; "" where the flip of its only == or != does the same."""
    # The tokens that stand between two others outside of all brackets, such as the operators.
    outside = {part.text for part in tokens if len(split(tokens, (part.text,))) > 1}
    if not outside & {"&&", "||", "?"}:
        if outside & {"==", "!="}:
            return ""
        if tokens[0].text == "!" and not outside & set(FLIPS):
            return text[1:].strip()
    return f"!({text})"


def mutations(code: str, tokens: list[Token], is_loop: bool) -> Iterator[str]:
    """Gives the wrong forms of a condition. The bound of a for loop stays: one step more is found
    by the address sanitizer, if by anything."""
    start, end = tokens[0].start, tokens[-1].end

    def replaced(first: int, last: int, by: str) -> str:
        return " ".join((code[start:first] + by + code[last:end]).split())

    yield negated(" ".join(code[start:end].split()), tokens)
    for first, last in dropped_terms(tokens):
        yield replaced(first, last, "")
    for token in tokens:
        if token.text in FLIPS and not is_loop:
            yield replaced(token.start, token.end, FLIPS[token.text])


def before_question(shape: str, question: int) -> int:
    """Finds the beginning of the condition that ends at a question mark."""
    depth, place = 0, question
    while place > 0:
        place -= 1
        char = shape[place]
        depth += (char in CLOSING) - (char in OPENING)
        if depth < 0 or depth == 0 and char in ",;?:":
            return place + 1
        # An assignment ends the search, but the = of a comparison does not.
        if depth == 0 and char == "=" and shape[place - 1] not in "=!<>" and shape[place + 1] != "=":
            return place + 1
        if depth == 0 and re.match(r"\breturn\b", shape[place:place + 7]):
            return place + 6
    return 0


def place_of(shape: str, hit: re.Match[str]) -> tuple[int, int]:
    """Gives the place of the condition that belongs to a keyword or a question mark."""
    if hit[0] == "?":
        return before_question(shape, hit.start()), hit.start()
    if hit[0] == "return":
        end = shape.index(";", hit.end())
        tokens = tokens_of(shape, hit.end(), end)
        is_condition = any(len(split(tokens, (mark,))) > 1 for mark in (*LOGICAL, *FLIPS))
        return (hit.end(), end) if is_condition and "?" not in shape[hit.end():end] else (0, 0)
    opening = shape.find("(", hit.end())
    closing = partner(shape, opening)
    if hit[0] == "for":
        first = shape.find(";", opening)
        return first + 1, shape.find(";", first + 1)
    return opening + 1, closing


def functions(shape: str) -> list[tuple[int, int, str]]:
    """Gives start, end and name of each function: its braces stand at the beginning of a line."""
    found = []
    for body in re.finditer(r"^\{$.*?^\}", shape, re.DOTALL | re.MULTILINE):
        head = re.split(r"\n\s*\n|[;}]", shape[:body.start()])[-1]
        name = re.search(r"(\w+)\s*\(", head)
        found.append((body.start(), body.end(), name[1] if name else "?"))
    return found


def find(text: str) -> list[Condition]:
    """Finds the conditions of a file's text, in order of their beginning."""
    # Both have the offsets of the text. Conditions are searched in shape, and copied from code.
    code = without_comments(text)
    shape = without_strings(code)
    for hit in ASSERTED.finditer(shape):
        end = partner(shape, hit.end() - 1)
        shape = shape[:hit.start()] + "_" * (end + 1 - hit.start()) + shape[end + 1:]
    lines = [hit.start() for hit in re.finditer("\n", text)]
    found = []
    for start, end, name in functions(shape):
        for hit in STATEMENT.finditer(shape, start, end):
            tokens = tokens_of(shape, *place_of(shape, hit))
            words = {token.text for token in tokens}
            # Skip planted bugs, and constants as in while (true).
            if not tokens or "MUTANT" in words or words <= {"true", "1", "0", "__"}:
                continue
            first, last = tokens[0].start, tokens[-1].end
            plain = " ".join(code[first:last].split())
            ways = dict.fromkeys(mutations(code, tokens, hit[0] == "for"))
            ways.pop("", None)
            found.append(Condition(first, last, bisect.bisect(lines, first) + 1, name, plain, tuple(ways)))
    return sorted(found, key=lambda one: (one.start, -one.end))
