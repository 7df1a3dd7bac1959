# SPDX-License-Identifier: Apache-2.0
"""Turns a public header into a page: each comment, with the declarations that it describes.

A comment describes the declarations below it, up to the next comment or blank line. Private members,
function bodies, the namespace `internal` and what is marked for internal use are left out."""
import dataclasses
import itertools
import re
import textwrap
from collections.abc import Iterator

import tree_sitter
import tree_sitter_cpp

CLASSES = ("class_specifier", "struct_specifier")
TYPES = (*CLASSES, "enum_specifier")
SCOPES = ("namespace_definition", "declaration_list", "linkage_specification", "preproc_ifdef")
DECLARATIONS = (*TYPES, "declaration", "field_declaration", "function_definition", "friend_declaration",
                "template_declaration", "alias_declaration", "type_definition", "concept_definition", "preproc_def")
# The parser runs no preprocessor, and these lines and words mean nothing to a reader.
NOISE = re.compile(r"#ifdef __cplusplus\n.*\n#endif\n|#define FIRN_(API|\w+_H_).*\n|FIRN_API "
                   r"|\[\[gnu::[^\]]*\]\]\s*|// namespace.*|/\* FIRN_\w+_H_ \*/")
INTERNAL = re.compile(r"For internal use|For Firn's own bindings")


@dataclasses.dataclass
class Entry:
    owner: str  # The class, or "".
    comment: list[str]
    names: list[str] = dataclasses.field(default_factory=list)
    code: list[str] = dataclasses.field(default_factory=list)
    opens_class: bool = False


def _text(node: tree_sitter.Node | None) -> str:
    return str(node.text.decode()) if node and node.text else ""


def _comment_lines(node: tree_sitter.Node) -> list[str]:
    return [re.sub(r"^\s*(//|/\*|\*(?!/)) ?|\s*\*/$", "", line) for line in _text(node).splitlines()]


def _declared(node: tree_sitter.Node) -> tree_sitter.Node:
    """Looks through `template`, `friend`, and the member declaration around a nested type."""
    if node.type in ("template_declaration", "friend_declaration"):
        return _declared(node.named_children[-1])
    if (inner := node.child_by_field_name("type")) and inner.type in TYPES and (
            not node.child_by_field_name("declarator")):
        return inner
    return node


def _name(node: tree_sitter.Node) -> str:
    if node.type == "operator_cast":
        return _text(node).partition("(")[0]
    if node.type.endswith("identifier") or node.type in ("operator_name", "destructor_name"):
        return _text(node)
    inner = node.child_by_field_name("declarator") or node.child_by_field_name("name")
    if not inner and (values := node.child_by_field_name("body")):  # An enum without a name.
        inner = next(value for value in values.named_children if value.type == "enumerator")
    if not inner and node.type.endswith("_declarator") and node.named_children:
        inner = node.named_children[-1]
    return _name(inner) if inner else ""


def _code(node: tree_sitter.Node) -> str:
    if node.type == "preproc_def":
        return _text(node).strip()
    inner = _declared(node)
    end = node.end_byte
    if inner.type != "enum_specifier" and (body := inner.child_by_field_name("body")):
        end = min([body.start_byte, *(child.start_byte for child in inner.children
                                      if child.type == "field_initializer_list")])
    text = (node.text or b"")[:end - node.start_byte].decode().rstrip().rstrip(";")
    if inner.type == "enum_specifier" or node.type == "template_declaration":
        return textwrap.dedent(" " * node.start_point.column + text) + ";"
    return re.sub(r"\n +", "\n    ", text) + ";"


def _public(nodes: list[tree_sitter.Node], is_public: bool) -> Iterator[tree_sitter.Node]:
    for node in nodes:
        if node.type == "access_specifier":
            is_public = _text(node) == "public"
        elif is_public:
            yield node


def _entries(nodes: list[tree_sitter.Node], owner: str = "", is_public: bool = True) -> Iterator[Entry]:
    entry, last_row = Entry(owner, []), -2
    for node in _public(nodes, is_public):
        row, inner = node.start_point.row, _declared(node)
        is_comment = node.type == "comment"
        body = inner.child_by_field_name("body")
        if is_comment and entry.code and (row == last_row or (
                row == last_row + 1 and node.start_point.column > 8)):  # It trails a declaration.
            entry.code[-1] += ("  " if row == last_row else "\n    ") + _text(node)
        else:
            opens_class = inner.type in CLASSES and body is not None
            is_apart = row > last_row + 1
            if entry.code and (is_apart or is_comment or opens_class):
                yield entry
                entry = Entry(owner, [])
            elif is_apart:  # A comment that stands alone introduces what follows.
                entry.comment.append("")
            if is_comment:
                entry.comment += _comment_lines(node)
            elif node.type in SCOPES:
                if not _text(node.child_by_field_name("name")).endswith("internal"):
                    yield from _entries(node.named_children)
                entry = Entry(owner, [])
            elif opens_class and body:
                name = "::".join(filter(None, [owner, _name(inner)]))
                yield Entry(owner, entry.comment, [name], [_code(node)], opens_class=True)
                yield from _entries(body.named_children, name, inner.type == "struct_specifier")
                entry = Entry(owner, [])
            elif node.type in DECLARATIONS and (body or inner.type not in TYPES):
                entry.names.append(_name(inner))
                entry.code.append(_code(node))
        last_row = node.end_point.row
    yield entry


def _prose(comment: list[str]) -> str:
    """Indented lines are an example, a list or a table, and keep their layout."""
    blocks = []
    for is_indented, group in itertools.groupby(comment, lambda line: line.startswith("  ")):
        text = "\n".join(group).strip("\n")
        if is_indented:
            blocks.append(f"```text\n{textwrap.dedent(text)}\n```")
        else:
            parts = text.split("`")
            parts[::2] = [re.sub(r"([\\*\[\]#])", r"\\\1", part).replace("<", "&lt;")
                          for part in parts[::2]]
            blocks.append("`".join(parts))
    return "\n\n".join(filter(None, blocks))


def _section(entry: Entry) -> list[str]:
    names = list(dict.fromkeys(filter(None, entry.names)))
    if names and entry.owner and not entry.opens_class:
        names[0] = f"{entry.owner}::{names[0]}"
    # The search ranks a title higher if it starts with the word, and guides should come first.
    if names and not names[0].lower().startswith("firn_"):
        names[0] = f"firn::{names[0]}"
    title = ", ".join(f"`{name}`" for name in names[:4]) + (", …" if len(names) > 4 else "")
    level = "###" if entry.owner and not entry.opens_class else "##"
    code = "\n".join(["```cpp", *entry.code, "```"])
    return [f"{level} {title}" if title else "", code if entry.code else "", _prose(entry.comment)]


def _is_for_users(entry: Entry) -> bool:
    return not INTERNAL.match(" ".join(entry.comment).strip())


def _errors(node: tree_sitter.Node) -> Iterator[tree_sitter.Node]:
    """Tokens that the parser only misses do no harm: it expects a type in each `= {}`."""
    if node.is_error:
        yield node
    for child in node.children:
        yield from _errors(child)


def page(name: str, header: str) -> str:
    """`name` is what a program includes, such as firn/database.h."""
    parser = tree_sitter.Parser(tree_sitter.Language(tree_sitter_cpp.language()))
    root = parser.parse(NOISE.sub("", header).encode()).root_node
    if error := next(_errors(root), None):
        raise ValueError(f"include/{name}: cannot parse {_text(error)[:80]!r}. "
                         f"If that is a macro, add it to NOISE in {__file__}")
    top = list(itertools.takewhile(lambda node: node.type == "comment", root.named_children))
    _license, *about = (line for node in top for line in _comment_lines(node))
    entries = filter(_is_for_users, _entries(root.named_children[len(top):]))
    blocks = [f"# {name}", _prose(about), *(block for entry in entries for block in _section(entry))]
    return "\n\n".join(filter(None, blocks)) + "\n"
