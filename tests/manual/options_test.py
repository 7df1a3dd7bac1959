# SPDX-License-Identifier: Apache-2.0
"""Checks that the headers, Python's stub and the reference agree with src/db/option_table.cc."""
import ast
import pathlib
import re
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / folder) for folder in ("docs/reference", "packaging")]

import generate

ROWS = generate.option_table()
MUTABLE = {name for name, (_, _, is_mutable) in ROWS.items() if is_mutable}
ALIASES = {"change_retention": "keep_changes_for"}
TABLE = generate.source("src/db/option_table.cc")
HEADER = generate.source("include/firn/options.h")
EXTENDED = generate.source("src/**/extended_options.h")
LISTED = generate.source("tests/compat/options.golden")
STUB = generate.source("clients/python/firn/_engine.pyi")
NOT_BY_NAME = {"resources", "callbacks", "store"}  # Objects, which each binding sets in its way.
PYTHON_TYPES = {"bool": "bool", "unsigned": "int", "size_t": "int", "uint64_t": "int",
                "milliseconds": "_Time", "seconds": "_Time", "Durability": "_Durability",
                "WalAppend": "_WalAppend", "Compression": "_Compression", "int": "int",
                "double": "float", "string": "str | bytes"}


def members(struct, header=HEADER):
    """Maps each member to its type, without optional<>, and its comment."""
    body, = generate.parse(rf"(?ms)^struct {struct} \{{$(.*?)^\}};", header)
    rows = [generate.option(*each) for each in generate.declarations(body)
            if not each[0].endswith("}")]
    return {name.strip("`"): (re.sub(r"optional<|[>`]", "", kind), comment)
            for name, kind, _, comment in rows if name.strip("`") not in NOT_BY_NAME}


def keywords(function):
    """Maps each keyword argument in the stub to its type, without None."""
    found, = (node for node in ast.walk(ast.parse(STUB))
              if isinstance(node, ast.FunctionDef) and node.name == function
              and node.args.kwonlyargs)
    return {each.arg: ast.unparse(each.annotation).removesuffix(" | None")
            for each in found.args.kwonlyargs}


def test_every_member_has_a_row_of_its_name():
    assert {name: member for name, (member, _, _) in ROWS.items()} == {
        name: name for name in members("Options")} | ALIASES
    assert {name: row[0] for name, row in generate.option_table("ExtendedOptions").items()} == {
        name: name for name in members("ExtendedOptions", EXTENDED)}


def test_mutable_rows_are_the_members_of_mutable_options():
    assert MUTABLE == members("ChangedOptions").keys()
    for name, row in re.findall(r'MutableOption\("(\w+)"([^;]*)', TABLE):
        assert set(re.findall(r"&\w*Options::(\w+)", row)) == {name}


@pytest.mark.parametrize("struct", ["KeyspaceOptions", "ScrubOptions", "WriteOptions"])
def test_smaller_structs_list_every_member(struct):
    body, = generate.parse(rf"(?s)FindOption\({struct}&(.*?)\n\}}", TABLE)
    assert re.findall(r'"(\w+)", &options\.\1\}', body) == list(members(struct))


def test_ranges_in_the_headers_comments_are_those_of_the_table():
    stated = {name: found[0].replace(" (no filter)", "")
              for name, (_, comment) in members("Options").items()
              if (found := re.search(r"\d+( \wiB| \(no filter\))? to \d+( \wiB)?", comment))}
    assert stated and stated == {name: ROWS[name][1] for name in stated}


def test_c_header_lists_the_mutable_options():
    listed, = generate.parse(r"Accepts ([^.]*)\. \*/\nFIRN_API firn_error\* firn_set_option\(",
                             generate.source("include/firn/c.h"))
    assert set(re.findall(r"\w+", listed)) - {"and"} == MUTABLE


@pytest.mark.parametrize("function, struct", [
    ("open", "Options"), ("set_options", "ChangedOptions"), ("keyspace", "KeyspaceOptions"),
    ("set_scrub", "ScrubOptions")])
def test_stub_has_every_option_with_its_type(function, struct):
    expected = {name: PYTHON_TYPES[kind] for name, (kind, _) in members(struct).items()}
    expected |= {alias: expected[name] for alias, name in ALIASES.items() if name in expected}
    if function == "open":
        archive = members("ArchiveOptions", generate.source("include/firn/archive.h"))
        names = {row[0]: name for name, row in generate.option_table("ArchiveOptions").items()}
        expected |= {names[member]: PYTHON_TYPES[kind] for member, (kind, _) in archive.items()}
        expected |= {name: PYTHON_TYPES[kind]
                     for name, (kind, _) in members("ExtendedOptions", EXTENDED).items()
                     if re.search(rf"(?m)^{name} \w+ (all|archive) ", LISTED)}
        expected |= {"archive": "_Path", "archive_key": "bytes", "archive_key_file": "_Path",
                     "resources": "Resources"}
    assert keywords(function) == expected


def test_enumerations_have_the_same_values_everywhere():
    enumerations = re.findall(r"(?ms)^enum class (\w+) .*?$(.*?)^\};", HEADER)
    assert enumerations
    for name, body in enumerations:
        values = str([value[1:-1].lower() for value, _ in generate.declarations(body)])
        listed = values[1:-1].replace("'", '"')
        assert f"k{name}Names[] = {{{listed}}};" in TABLE
        assert f"_{name} = typing.Literal[{listed}]" in STUB + generate.source("clients/python/firn/_arguments.py")


def test_reference_is_current():
    page = generate.source("docs/reference/options.md")
    assert generate.Reference(program="", scrape="").update(page) == page
