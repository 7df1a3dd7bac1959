# SPDX-License-Identifier: Apache-2.0
"""Reads the values of numeric constants from the C++ sources. A duration is in seconds."""
import ast
import functools
import operator
import pathlib
import re
from collections.abc import Callable
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
SECONDS = {"milliseconds": 0.001, "ms": 0.001, "seconds": 1, "s": 1, "minutes": 60, "min": 60}
OPERATORS: dict[type, Callable[[Any, Any], float]] = {
    ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul, ast.Div: operator.truediv,
    ast.LShift: operator.lshift}
BUILT_IN = {"sizeof(std::uint64_t)": 8, "INT32_MAX": 2**31 - 1}
# Literals that have no name in the sources, by the code around them.
UNNAMED = {"json_body_bytes": r"return std::max\((.+?), request /",
           "response_bytes": r"if \(length > (\w+)\)",
           "transfer_seconds": r"seconds\((\d+) \+ bytes / kBytesPerSecond\)"}


@functools.cache
def read(file: str) -> str:
    """Returns the code, without comments, of the one source file whose path ends in `file`."""
    paths = [path for folder in ("src", "include") for path in (ROOT / folder).rglob(file)]
    if len(paths) != 1:
        raise ValueError(f"{len(paths)} source files are named {file}")
    return re.sub(r"//.*", "", paths[0].read_text("utf-8"))


def calculate(expression: str) -> float:
    def value_of(node: ast.expr) -> float:
        match node:
            case ast.Constant(value=int(number) | float(number)):
                return number
            case ast.BinOp(left, operation, right) if type(operation) in OPERATORS:
                return OPERATORS[type(operation)](value_of(left), value_of(right))
        raise ValueError(f"cannot calculate {expression}")

    return value_of(ast.parse(expression.strip(), mode="eval").body)


def _string_size(file: str, name: str) -> int:
    [literals] = re.findall(rf'\b{name} =((?:\s*"[^"]*")+);', read(file))
    return len(ast.literal_eval(f"({literals})"))


def _evaluate(file: str, expression: str) -> float:
    for name, number in BUILT_IN.items():
        expression = expression.replace(name, str(number))
    text = re.sub(r"std::\w+_t\{(\d+)\}", r"\1", expression.replace("'", ""))
    text = re.sub(r"std::chrono::(\w+)\((\d+)\)|\b(\d+)(ms|s|min)\b",
                  lambda time: f"({time[2] or time[3]} * {SECONDS[time[1] or time[4]]})", text)
    text = re.sub(r"\b(k\w+)\.size\(\)", lambda name: str(_string_size(file, name[1])), text)
    text = re.sub(r"\bk[A-Z]\w+", lambda name: str(constant(
        "firn/limits.h" if name[0] in read("firn/limits.h") else file, name[0])), text)
    return calculate(" ".join(text.split()))


def constant(file: str, name: str) -> float:
    """Returns the initial value of a constant or a field, which `file` must define once."""
    pattern = UNNAMED.get(name, rf"(?:(?<=[\w>] )|(?<= \.)){name}(?: =\s+([^;,]+)[;,]|\{{(.+)\}};)")
    found = list(re.finditer(pattern, read(file)))
    if len(found) != 1:
        raise ValueError(f"{file} defines {name} {len(found)} times: update limits.template")
    unit = re.search(rf"std::chrono::(\w+) {name}\{{", read(file))
    return _evaluate(file, "".join(found[0].groups(""))) * (SECONDS[unit[1]] if unit else 1)
