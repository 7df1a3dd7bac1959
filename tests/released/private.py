# SPDX-License-Identifier: Apache-2.0
"""Removes the tests of private code from a release's checkout. Running them would freeze that code.

A top-level statement is private if it reaches past its package's documented interface, or if it
uses a name that a private statement defines, such as an import, a helper or a fixture. Each
function below says what reaching past the interface means in its language. The other statements
stay as they are, on their lines."""
import ast
import dataclasses
import pathlib
import re
import sys
from collections.abc import Collection, Iterator


@dataclasses.dataclass
class Statement:
    lines: range
    defines: set[str]
    uses: set[str]
    is_private: bool


def mark_users(statements: list[Statement]) -> set[str]:
    """Marks the statements that depend on private ones, and returns the private names."""
    while True:
        names = {name for each in statements if each.is_private for name in each.defines}
        users = [each for each in statements if not each.is_private and each.uses & names]
        if not users:
            return names
        for each in users:
            each.is_private = True


def blank_private(path: pathlib.Path, statements: list[Statement]) -> None:
    lines = path.read_text("utf-8").split("\n")
    for each in statements:
        if each.is_private:
            print(f"private: {path.name}:{each.lines.start + 1}: {lines[each.lines.start]}")
            lines[each.lines.start:each.lines.stop] = [""] * len(each.lines)
    path.write_text("\n".join(lines), "utf-8")


def reads_private_attribute(node: ast.AST) -> bool:
    """A test may use its own private attributes, and names such as os._exit."""
    return (isinstance(node, ast.Attribute) and bool(re.fullmatch(r"_[^_]\w*", node.attr))
            and ast.unparse(node.value) not in {"self", *sys.stdlib_module_names})


def python_statements(text: str, private_names: Collection[str]) -> Iterator[Statement]:
    """`private_names` are qualified, such as firn.caller."""
    for top in ast.parse(text).body:
        nodes = list(ast.walk(top))
        source = ast.unparse(top)
        mentioned = set(re.findall(r"(?=\b(\w+\.\w+))", source))  # Also in programs within strings.
        mentioned |= {f"{node.module}.{alias.name}" for node in nodes
                      if isinstance(node, ast.ImportFrom) for alias in node.names}
        if isinstance(top, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            defines = {top.name, *re.findall(r"(?m)^@.*fixture\(.*name='(\w+)'", source)}
            first = min(node.lineno for node in (top, *top.decorator_list))
        else:
            defines = {node.asname or node.name for node in nodes if isinstance(node, ast.alias)}
            defines |= {node.id for node in nodes
                        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
            defines.discard("firn")  # `import firn.caller` leaves the package itself public.
            first = top.lineno
        yield Statement(
            lines=range(first - 1, top.end_lineno or first), defines=defines,
            uses=({node.id for node in nodes if isinstance(node, ast.Name)} |
                  {node.arg for node in nodes if isinstance(node, ast.arg)}),
            is_private=(not mentioned.isdisjoint(private_names) or
                        any(map(reads_private_attribute, nodes))))


def remove_from_python(package: pathlib.Path, exported: Collection[str]) -> None:
    """Public are the names that `firn` exports, and firn.v1. Private are its other modules, and
    attributes with a leading underscore."""
    private_names = {f"firn.{path.stem}" for path in package.glob("firn/*.py*")
                     if path.stem not in exported}
    # Helpers come first, because the tests import from them.
    for path in sorted(package.glob("tests/*.py"), key=lambda each: each.stem.endswith("_test")):
        statements = list(python_statements(path.read_text("utf-8"), private_names))
        private_names |= {f"{path.stem}.{name}" for name in mark_users(statements)}
        blank_private(path, statements)


def javascript_statements(text: str) -> Iterator[Statement]:
    """In the package's style, only a top-level statement has a letter in the first column."""
    lines = text.split("\n")
    starts = [number for number, line in enumerate(lines) if line[:1].isalpha()]
    for start, stop in zip(starts, [*starts[1:], len(lines)]):
        code = "\n".join(line for line in lines[start:stop] if not line.startswith("//"))
        declared = re.match(r"(?:const|let|class|(?:async )?function) (\{.*?\}|\w+)|", code)
        yield Statement(lines=range(start, stop),
                        defines=set(re.findall(r"\w+", declared and declared[1] or "")),
                        uses=set(re.findall(r"\w+", code)),
                        is_private=bool(re.search(r"['/]lib/|firn\.node", code)))


def remove_from_node(package: pathlib.Path) -> None:
    """Public is what index.js exports. Private are the files in lib, and the native module."""
    for path in sorted(package.glob("test/**/*.js")):
        statements = list(javascript_statements(path.read_text("utf-8")))
        mark_users(statements)
        blank_private(path, statements)


def remove_from_rust(crate: pathlib.Path) -> None:
    """The compiler keeps tests from private items, unless a module includes a source by its path.
    Such a module is private as a whole."""
    for path in sorted(crate.glob("tests/api/*.rs")):
        if '#[path = "../../' in path.read_text("utf-8"):
            print(f"private: {path.name}")
            path.write_text("")
