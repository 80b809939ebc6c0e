"""Decides whether the samples of a run are flat. README.md explains the rule."""
from dataclasses import dataclass

KIB, MIB = 1 << 10, 1 << 20
WARM_ROUNDS = 120  # until all caches and buffers have been full

# Files that the program keeps below a known size must never exceed it.
LIMITS = {"log": 2 * MIB + 16 * KIB, "LOG": MIB, "MANIFEST": 192 * KIB, "reserve": 96 * MIB}

# Everything else may rise by an amount, or by a share of its level if that is more.
TOLERANCES = {
    "memory": (256 * KIB, 0.05),
    "descriptors": (3, 0),
    "threads": (1, 0),
    "tables": (128 * KIB, 0.1),
    "values": (MIB, 0.1),
    "other": (192 * KIB, 0),  # three journals, each rewritten after 64 KiB
    "files": (10, 0),
    "quota": (0, 0.05),
    "keys": (10, 0),
    "hosts": (3, 0),
    "invitations": (4, 0),
    "metrics": (5, 0),
}


@dataclass
class Verdict:
    series: str
    is_flat: bool
    reason: str


def band(values: list[int]) -> tuple[int, int]:
    """Returns the range of values without their lowest and highest tenth."""
    ordered, tenth = sorted(values), len(values) // 10
    return ordered[tenth], ordered[-1 - tenth]


def judge_trend(series: str, values: list[int], amount: int, share: float) -> Verdict:
    """Compares the last quarter with the one before. Only a rise of both ends of the band counts."""
    quarter = len(values) // 4
    low, high = band(values[-2 * quarter:-quarter])
    last_low, last_high = band(values[-quarter:])
    rise, allowed = min(last_low - low, last_high - high), max(amount, int(share * high))
    return Verdict(series, rise <= allowed, f"{low:,} to {high:,}, then {last_low:,} to "
                   f"{last_high:,}; rise {rise:,}, allowed {allowed:,}")


def shows_trends(rounds: int) -> bool:
    return rounds >= 2 * WARM_ROUNDS


def judge(samples: list[dict[str, int]]) -> list[Verdict]:
    verdicts = []
    for series in sorted({series for sample in samples for series in sample}):
        measure, values = series.split()[1], [sample.get(series, 0) for sample in samples]
        if measure in LIMITS:
            verdicts.append(Verdict(series, max(values) <= LIMITS[measure],
                                    f"at most {max(values):,}, allowed {LIMITS[measure]:,}"))
        elif shows_trends(len(samples)):
            verdicts.append(judge_trend(series, values, *TOLERANCES[measure]))
    return verdicts
