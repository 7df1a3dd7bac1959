# SPDX-License-Identifier: Apache-2.0
"""Completion of verbs and options for bash, zsh and fish."""
import re

from command_line import Verb

HEAD = "# Completion of firn(1), made from the program's own help.\n"

BASH = HEAD + """\
_firn() {
  local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]}
  local verb='' word verbs='' options='' with_value='' files=''
  for word in "${COMP_WORDS[@]:1:COMP_CWORD - 1}"; do
    case "$verb $word" in
      %(paths)s) verb="${verb:+$verb }$word" ;;
    esac
  done
  case $verb in
%(cases)s
  esac
  COMPREPLY=()
  if [[ " $with_value " == *" $previous "* || $previous == '=' || $current == '=' ]]; then
    compopt -o default  # The names of files: many values are.
  elif [[ $current == -* ]]; then
    COMPREPLY=($(compgen -W "$options" -- "$current"))
  elif [[ -n $verbs ]]; then
    COMPREPLY=($(compgen -W "$verbs" -- "$current"))
  elif [[ -n $files ]]; then
    compopt -o default
  fi
}
complete -F _firn firn
"""

FISH = HEAD + """\
function __firn_at --description 'Whether the command line begins with these verbs'
    set -l words (commandline -opc)
    test "$words[2..]" = "$argv"; or string match -q -- "$argv *" "$words[2..]"
end
function __firn_before --description 'Whether these verbs are all there is yet'
    set -l words (commandline -opc)
    test "$words[2..]" = "$argv"
end
complete -c firn -f
"""


def takes_files(verb: Verb) -> bool:
    return any(argument.name in ("FILE", "DIR") for argument in verb.arguments)


def bash(whole: Verb) -> str:
    paths, cases = [], []
    for verb in whole.tree():
        words = " ".join(verb.words)
        if words:
            paths.append(f"'{words}'" if " " in words else f"' {words}'")
        said = {"verbs": [below.words[-1] for below in verb.verbs],
                "options": [name for option in verb.options for name in option.names],
                "with_value": [option.name for option in verb.options if option.takes_value],
                "files": ["yes"] if takes_files(verb) else []}
        cases.append(f"    '{words}')")
        cases += [f"      {name}='{' '.join(values)}'" for name, values in said.items() if values]
        cases.append("      ;;")
    return BASH % {"paths": " | ".join(paths), "cases": "\n".join(cases)}


def zsh_text(text: str) -> str:
    return re.sub(r"([\[\]:\\])", r"\\\1", text).replace("'", "'\\''")


def zsh_function(verb: Verb) -> list[str]:
    """Generates the function that completes a verb's arguments."""
    name = "-".join(["_firn", *verb.words])
    lines = [f"{name}() {{", "  local state", "  _arguments -C \\"]
    for option in verb.options:
        value = f":{zsh_text(option.value)}:_files" if option.takes_value else ""
        for spelling in option.names:
            others = f"({' '.join(option.names + option.excludes)})"
            lines.append(f"    '{others}{spelling}[{zsh_text(option.about)}]{value}' \\")
    if not verb.verbs:
        files = "_files" if takes_files(verb) else " "
        return lines + [f"    '*:argument:{files}'", "}"]
    lines += ["    '1:verb:->verb' '*::argument:->below'", "  case $state in", "    verb)",
              "      local -a verbs=("]
    lines += [f"        '{below.words[-1]}:{zsh_text(below.about)}'" for below in verb.verbs]
    return lines + ["      )", "      _describe verb verbs", "      ;;", "    below)",
                    f"      (( $+functions[{name}-$words[1]] )) && {name}-$words[1]", "      ;;",
                    "  esac", "}"]


def zsh(whole: Verb) -> str:
    lines = [line for verb in whole.tree() for line in zsh_function(verb)]
    return "#compdef firn\n" + HEAD + "\n".join(lines) + '\n_firn "$@"\n'


def fish_text(text: str) -> str:
    return text.replace("\\", "\\\\").replace("'", "\\'")


def fish(whole: Verb) -> str:
    lines = []
    for verb in whole.tree():
        words = " ".join(verb.words)
        for below in verb.verbs:
            lines.append(f"complete -c firn -n '__firn_before {words}' -a {below.words[-1]}"
                         f" -d '{fish_text(below.about)}'")
        place = f"__firn_at {words}" if words else "__firn_before"
        for option in verb.options:
            names = " ".join(f"-l {name[2:]}" if name.startswith("--") else f"-s {name[1:]}"
                             for name in option.names)
            value = " -r -F" if option.takes_value else ""
            lines.append(f"complete -c firn -n '{place}' {names}{value}"
                         f" -d '{fish_text(option.about)}'")
        if takes_files(verb):
            lines.append(f"complete -c firn -n '{place}' -F")
    return FISH + "\n".join(lines) + "\n"
