"""Runs a program on the local disk and on mounts, and reports the first result that differs."""

import contextlib
import os
import shutil
import uuid
from typing import NamedTuple

from .controller import Controller, is_failure
from .model import Planned, plan
from .mounts import Places
from .program import HOSTS, Step

DISK_TIMEOUT = 120


class Difference(NamedTuple):
    layout: str
    position: int  # in the plan, which continues after the last step of the program
    step: Step
    expected: str
    got: str

    def summary(self) -> str:
        return f'{self.layout}: "{self.step}": expected {self.expected}; got {self.got}'

    def is_failure(self) -> bool:
        return is_failure(self.got)


def run_on_disk(planned: list[Planned], folder: str) -> list[str]:
    """Return the reference results. A failure that the model did not predict is our own mistake."""
    results = []
    try:
        with contextlib.closing(Controller(planned, [folder] * len(HOSTS), DISK_TIMEOUT)) as run:
            for each, result in zip(planned, run.results()):
                failure = result.removeprefix("error ") if is_failure(result) else ""
                # The model predicts whether each step fails, with which errno, and whether it
                # blocks.
                if failure != each.error or each.waits != (result == "waits"):
                    raise RuntimeError(f'the model is wrong: "{each.step}" on the disk: {result}')
                results.append(result)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    return results


def compare(steps: list[Step], places: Places) -> Difference | None:
    planned = plan(steps)
    name = uuid.uuid4().hex[:12]
    reference = run_on_disk(planned, os.path.join(places.disk, name))
    for layout, mounts in places.layouts.items():
        folders = [os.path.join(mount, name) for mount in mounts]
        with contextlib.closing(Controller(planned, folders, places.timeout)) as run:
            for position, (expected, got) in enumerate(zip(reference, run.results())):
                if got != expected:
                    return Difference(layout, position, planned[position].step, expected, got)
    return None


def format_report(steps: list[Step], difference: Difference | None) -> str:
    """Return the program in its text form, with the difference in comments."""
    lines = [str(step) for step in steps]
    if not difference:
        return "\n".join(lines) + "\n"
    notes = [f"#   disk: {difference.expected}", f"#   {difference.layout}: {difference.got}"]
    if difference.position < len(steps):
        lines[difference.position + 1:difference.position + 1] = notes
    else:
        lines += [f"# at the end, {difference.step}", *notes]
    return "\n".join(lines) + "\n"
