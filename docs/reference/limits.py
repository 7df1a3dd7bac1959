# SPDX-License-Identifier: Apache-2.0
"""Renders limits.md from limits.template, whose placeholders take their values from the code.

{{setting NAME}}      the default of a setting, and its name
{{FORMAT EXPRESSION}} arithmetic on FILE:CONSTANT and --SETTING; FORMATS has the formats
{{advice}}            the advice that the log gives for the limit of this row

Each table of limits gets a last column with the limit's cause and the library's error."""
import pathlib
import re
from collections.abc import Callable, Mapping

import constants

TEMPLATE = pathlib.Path(__file__).with_suffix(".template")
PLACEHOLDER = re.compile(r"\{\{(\w+) ?(.*?)\}\}")
BYTES = {"GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10}
SECONDS = {"h": 3600, "m": 60, "s": 1, "ms": 0.001}


def count(value: float) -> str:
    return f"{value:,.10g}"


def size(value: float) -> str:
    unit = next((unit for unit, factor in BYTES.items() if value >= factor), "bytes")
    return f"{count(value / BYTES.get(unit, 1))} {unit}"


def duration(seconds: float) -> str:
    return f"{count(seconds / 60)} minutes" if seconds > 60 else f"{count(seconds)} s"


FORMATS: dict[str, Callable[[float], str]] = {
    "count": count, "size": size, "time": duration,
    "about": lambda value: f"about {count((value - 1) // 1000 * 1000)}"}


def parse_default(text: str) -> tuple[float, str]:
    """Returns the value of a setting as `firn config show` prints it, and its format."""
    [(number, unit)] = re.findall(r"^(\d+)(\D*)$", text)
    if unit in BYTES:
        return int(number) * BYTES[unit], "size"
    return (int(number) * SECONDS[unit], "time") if unit else (int(number), "count")


def limit_rows() -> list[tuple[str, str, str]]:
    """Returns each limit's name, its advice, and its cause as C++ names it."""
    return re.findall(r'return \{\s*"(\w+)",\s*"(.*?)",\s*(?:Cause::)?k(\w+)\}',
                      constants.read("limits/limit.cc"))


def advice_by_limit() -> dict[str, str]:
    return {name: re.sub(r"--([\w-]+)", r"`\1`", f"{text[0].upper()}{text[1:]}.")
            for name, text, _ in limit_rows()}


def cause_by_limit() -> dict[str, str]:
    return {name: "CAUSE" + re.sub("(?=[A-Z])", "_", cause).upper()
            for name, _, cause in limit_rows() if cause != "NoCause"}


def error_by_cause() -> dict[str, str]:
    return dict(re.findall(r'"(CAUSE_\w+)", ErrorCode::(\w+)', constants.read("base/rpc_cause.h")))


def add_causes(page: str) -> str:
    causes, errors = cause_by_limit(), error_by_cause()

    def row(found: re.Match[str]) -> str:
        cause = causes.get(found[1])
        return found[0] + (f" `{cause}`, `{errors[cause]}` |" if cause else " |")

    page = re.sub(r"(?m)^(\| limit \| value .*)\n(.*)$",
                  r"\1 [cause and error](errors.md#grpc-causes) |\n\2---|", page)
    return re.sub(r"(?m)^\| `(\w+)` \|.*$", row, page)


def render(template: str, defaults: Mapping[str, str]) -> str:
    advice = advice_by_limit()

    def operand(found: re.Match[str]) -> str:
        return str(parse_default(defaults[found[3]])[0] if found[3]
                   else constants.constant(found[1], found[2]))

    def fill(placeholder: re.Match[str]) -> str:
        kind, argument = placeholder.groups()
        if kind == "advice":
            return advice[placeholder.string.split("`")[1]]
        if kind == "setting":
            value, kind = parse_default(defaults[argument])
            return f"{FORMATS[kind](value)} (`{argument}`)"
        return FORMATS[kind](constants.calculate(
            re.sub(r"([\w/]+\.(?:h|cc)):(\w+)|--([\w-]+)", operand, argument)))

    return "".join(PLACEHOLDER.sub(fill, line) for line in template.splitlines(keepends=True))
