# SPDX-License-Identifier: Apache-2.0
"""Renders alerts.md from the Prometheus rules in docs/monitoring.

It reads only the YAML that those files use, so that the quick tests need no YAML library."""
import itertools
import pathlib
import re
import textwrap

FOLDER = pathlib.Path(__file__).resolve().parents[1] / "monitoring"
FILES = {"alerts.yml": "Alerts for every cluster", "etcd-alerts.yml": "Alerts for etcd's API"}
PLACEHOLDERS = {"$labels.instance": "NODE", "$labels.job": "CLUSTER", "$labels.To": "PEER"}


def field(rule: str, name: str) -> str:
    """Returns a scalar on one line. It may be plain, quoted or folded."""
    found = re.search(rf"(?m)^( +){name}: (.*(?:\n\1 .*)*)", rule)
    text = " ".join(found[2].split()) if found else ""
    return re.sub(r"""^>-? |^(["'])(.*)\1$""", r"\2", text)


def prose(rule: str, name: str) -> str:
    """Returns an annotation as Markdown, with words for its templates and links for its pages."""
    if not (text := field(rule, name)):
        raise ValueError(f"the alert {rule.split()[0]} needs the annotation {name}")
    text = re.sub(r"\{\{.*?(\$(?:labels\.)?(\w+)).*?\}\}",
                  lambda found: PLACEHOLDERS.get(found[1], found[2].upper()), text)
    text = re.sub(r"\bdocs/(\S+\.md(?:#[\w-]+)?)", r"[\1](../\1)", text)
    return text if text.endswith(".") else f"{text}."


def describe(rule: str) -> str:
    [severity] = re.findall(r"severity: (\w+)", rule)
    delay = f", after {time}" if (time := field(rule, "for")) else ""
    condition = textwrap.fill(field(rule, "expr"), 100, break_long_words=False,
                              break_on_hyphens=False)
    return (f"**{prose(rule, 'summary')}** {prose(rule, 'description')}\n\n"
            f"```text\n# {severity}{delay}\n{condition}\n```\n\n")


def render_rules(text: str) -> str:
    """Adjacent rules with one name, but different severities, share a heading."""
    rules = re.split(r"(?m)^ +- alert: ", text)[1:]
    return "".join(f"### {name}\n\n" + "".join(map(describe, group))
                   for name, group in itertools.groupby(rules, lambda rule: rule.split()[0]))


def by_problem() -> dict[str, str]:
    """Maps each problem to the alert that fires for it."""
    rules = re.split(r"(?m)^ +- alert: ", (FOLDER / "alerts.yml").read_text("utf-8"))[1:]
    return {problem: rule.split()[0] for rule in rules
            for names in re.findall(r'problem=~?"(.*?)"', field(rule, "expr").split("unless")[0])
            for problem in names.split("|")}


def render() -> str:
    return "".join(f"## {title}\n\nThese rules are in [{file}](../monitoring/{file}).\n\n" +
                   render_rules((FOLDER / file).read_text("utf-8")) for file, title in FILES.items())
