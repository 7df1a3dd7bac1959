# SPDX-License-Identifier: Apache-2.0
"""Inspects built libraries with binutils."""
import pathlib
import re
import subprocess

MESSAGE_MAX = 4000
ENGINE_LIBRARIES = ("lz4", "zstd")  # All that libfirn may need. xxHash is compiled in.


def run(*command, **options):
    """Runs a command that must succeed and returns what it printed."""
    done = subprocess.run([str(word) for word in command], text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options)
    # The cause comes last in the output, but long failure reports lose their end.
    assert done.returncode == 0, (
        f"{command} ended with {done.returncode}:\n{done.stdout[-MESSAGE_MAX:]}")
    return done.stdout


def shell_in(folder):
    """Returns a function that runs a shell command in the folder."""
    return lambda command: run("sh", "-ec", command, cwd=folder)


def dynamic(library, tag):
    """The values of one tag of the dynamic section: NEEDED, SONAME."""
    return re.findall(rf"\({tag}\).*\[(.*)\]", run("readelf", "-d", library))


def needed_besides(library: pathlib.Path, *names: str) -> list[str]:
    """Returns the dependencies other than these and the runtimes of C and C++."""
    allowed = rf"(lib({'|'.join(names)}|stdc\+\+|m|gcc_s|c)|ld-linux-[\w-]+)\.so[.\d]+"
    return [name for name in dynamic(library, "NEEDED") if not re.fullmatch(allowed, name)]


def exported(library, demangled=True):
    """Returns the exported symbols, without versions."""
    lines = run("nm", "-DC" if demangled else "-D", "--defined-only", library).splitlines()
    # A version itself is an absolute symbol.
    return [re.sub("@.*", "", line.split(maxsplit=2)[2]) for line in lines if " A " not in line]


def defined(archive):
    """The demangled names that the objects of a static library define."""
    found = re.findall(r"^[0-9a-f]+ [A-Z] (.+)$", run("nm", "-C", "--defined-only", archive), re.M)
    return set(found)


def words_of_headers(include):
    """Every identifier in the headers of a folder."""
    text = "".join(path.read_text(encoding="utf-8") for path in pathlib.Path(include).rglob("*.h"))
    return set(re.findall(r"[A-Za-z_]\w*", text))
