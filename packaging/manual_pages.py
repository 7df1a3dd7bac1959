# SPDX-License-Identifier: Apache-2.0
"""Manual pages: firn(1), and one for each verb, such as firn-serve(1)."""
import re

from command_line import Entry, Verb

FILES = [
    ("/etc/firn/firn.toml", "Settings of the service, each with what it is about."),
    ("/var/lib/firn", "Data of the service."),
]

# Characters that are special in roff. The backslash must come first.
MARKS = [("\\", "\\e"), ("-", "\\-"), ("`", "\\(ga"), ("'", "\\(aq"), ("^", "\\(ha"),
         ("~", "\\(ti")]


def escape(text: str) -> str:
    """Escapes text for any position in a roff line."""
    for mark, name in MARKS:
        text = text.replace(mark, name)
    return "\\&" + text if text.startswith(".") else text


def paragraphs(lines: list[str]) -> list[list[str]]:
    text = "\n".join(lines).strip("\n")
    return [block.split("\n") for block in re.split(r"\n\n+", text) if block]


def parts_of(footer: list[str]) -> tuple[list[str], list[list[str]], list[str]]:
    """Splits the footer into examples, notes and exit codes."""
    examples, remarks, codes = [], [], []
    for block in paragraphs(footer):
        if block[0] == "Examples:":
            examples = block[1:]
            continue
        for i, line in enumerate(block):
            if line.startswith("Exit codes:"):  # They may end a paragraph.
                codes = [line.removeprefix("Exit codes: "), *block[i + 1:]]
                block = block[:i]
                break
        if block:
            remarks.append(block)
    return examples, remarks, codes


def option_entry(option: Entry) -> list[str]:
    names = ", ".join(f"\\fB{escape(name)}\\fR" for name in option.names)
    value = f" \\fI{escape(option.value)}\\fR" if option.value else ""
    about = option.about
    if option.excludes:
        about += "; not with " + " or ".join(option.excludes)
    return [".TP", names + value, escape(about)]


def body(verb: Verb, title: str) -> list[str]:
    """Renders one verb's sections, with a subsection for each subcommand."""
    examples, remarks, codes = parts_of(verb.footer)
    lines = []
    if remarks:
        lines += [f".{title} DESCRIPTION"]
        for block in remarks:
            lines += [".PP", *map(escape, block)]
    if verb.arguments:
        lines += [f".{title} ARGUMENTS"]
        for argument in verb.arguments:
            lines += [".TP", f"\\fI{escape(argument.name)}\\fR", escape(argument.about)]
    lines += [f".{title} OPTIONS"]
    for option in verb.options:
        lines += option_entry(option)
    if examples:
        lines += [f".{title} EXAMPLES", ".nf", *map(escape, examples), ".fi"]
    if codes:
        lines += [f".{title} EXIT STATUS", *map(escape, codes)]
    return lines


def head(name: str, version: str, about: str) -> list[str]:
    return [f'.TH {escape(name.upper())} 1 "" "firn {version}" "User Commands"',
            ".nh",  # Hyphenation would split the names of commands and flags.
            ".SH NAME", f"{escape(name)} \\- {escape(about[0].lower() + about[1:])}"]


def see_also(names: list[str]) -> list[str]:
    return [".SH SEE ALSO", *[f".BR {escape(name)} (1)," for name in names[:-1]],
            f".BR {escape(names[-1])} (1)"]


def page_of_verb(verb: Verb, version: str) -> list[str]:
    name = "-".join(["firn", *verb.words])
    lines = head(name, version, verb.about) + [".SH SYNOPSIS"]
    for each in verb.verbs or [verb]:
        lines += [f"\\fB{escape(each.usage)}\\fR", ".br"]
    if not verb.verbs:
        return lines + body(verb, "SH") + see_also(["firn"])
    for below in verb.verbs:
        title = " ".join(["firn", *below.words]).upper()
        lines += [f".SH {escape(title)}", escape(below.about) + "."]
        lines += body(below, "SS")
    return lines + see_also(["firn"])


def page_of_program(whole: Verb, version: str) -> list[str]:
    lines = head("firn", version, whole.about.removeprefix("Firn, "))
    lines += [".SH SYNOPSIS", f"\\fB{escape('firn')}\\fR \\fIVERB\\fR [\\fIOPTIONS\\fR] …",
              ".SH VERBS", "Each has a page of its own:", "\\fBman firn serve\\fR."]
    for verb in whole.verbs:
        lines += [".TP", f"\\fB{escape(verb.words[0])}\\fR", escape(verb.about)]
    lines += body(whole, "SH") + [".SH FILES"]
    for path, about in FILES:
        lines += [".TP", f"\\fI{escape(path)}\\fR", escape(about)]
    return lines + see_also([f"firn-{verb.words[0]}" for verb in whole.verbs])


def pages(whole: Verb, version: str) -> dict[str, str]:
    """Maps each page's name to its text."""
    texts = {f"firn-{verb.words[0]}": page_of_verb(verb, version) for verb in whole.verbs}
    texts["firn"] = page_of_program(whole, version)
    return {name: "\n".join(lines) + "\n" for name, lines in texts.items()}
