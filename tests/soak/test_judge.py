"""Gives the judge series whose verdict is known."""
import unittest
from typing import Callable

from .judge import KIB, MIB, judge


def is_flat(measure: str, amount: Callable[[int], int], rounds: int = 240) -> bool:
    (verdict,) = judge([{f"a {measure}": amount(number)} for number in range(rounds)])
    return verdict.is_flat


def sawtooth(number: int) -> int:
    return (40 + number % 17) * MIB


class JudgeTest(unittest.TestCase):
    def test_buffers_and_caches_are_flat(self) -> None:
        self.assertTrue(is_flat("memory", sawtooth))
        self.assertTrue(is_flat("memory", lambda n: min(n, 120) * MIB))

    def test_a_leak_below_a_sawtooth_grows(self) -> None:
        self.assertFalse(is_flat("memory", lambda n: sawtooth(n) + n * 80 * KIB))

    def test_a_burst_neither_is_a_leak_nor_hides_one(self) -> None:
        self.assertTrue(is_flat("descriptors", lambda n: 500 if n == 239 else 30))
        self.assertFalse(is_flat("descriptors", lambda n: 500 if n == 150 else 30 + n // 10))

    def test_a_limit_holds_in_each_sample_of_any_run(self) -> None:
        self.assertTrue(is_flat("log", lambda n: n * MIB, rounds=3))
        self.assertFalse(is_flat("log", lambda n: 3 * MIB if n == 1 else 0, rounds=3))
