# SPDX-License-Identifier: Apache-2.0
"""Builds the Debian packages of FIRN_BUILD and inspects them without installing. They must be
complete, and the man pages, completion and config file must match the program."""
import gzip
import os
import pathlib
import re
import shutil
import tempfile

import pytest

from program import clean_environment
from shared_object import run

BUILD = pathlib.Path(os.environ["FIRN_BUILD"])
PACKAGES = ("firn", "firn-leveldb", "libfirn0.7", "libfirn-s3-0.7", "libfirn-client0.7", "libfirn-dev")
OPTION_NAMES = re.compile(r"^  (?:-\w,)?(--[\w,-]+)", re.M)
# Prints bash's completions for the last word.
COMPLETE = """source "$1"; shift; compopt() { :; }
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _firn; printf '%s\\n' "${COMPREPLY[@]}" """


def section(text, title):
    return text.partition(f"\n{title}:\n")[2].partition("\n\n")[0] + "\n"


def options_in(text):
    """Lists the long names of the options in a help text, aliases included."""
    return [name for names in OPTION_NAMES.findall(section(text, "Options"))
            for name in names.split(",")]


def verbs_in(text, words):
    """The program itself lists its verbs in groups, after its options."""
    listed = section(text, "Subcommands") if words else text.partition("\nOptions:\n")[2]
    return re.findall(r"^  (\w[\w-]*)", listed, re.M)


def verbs_of(program):
    """Lists every verb that has help, with its help text."""
    verbs = [()]
    while verbs:
        words = verbs.pop()
        text = run(program, *words, "--help")
        yield words, text
        verbs += [(*words, name) for name in verbs_in(text, words) if name != "bench"]


@pytest.mark.skipif(not shutil.which("dpkg-shlibdeps"), reason="there is no dpkg-shlibdeps")
class TestPackages:
    @classmethod
    def setup_class(cls):
        cls.folder = tempfile.TemporaryDirectory()
        root = pathlib.Path(cls.folder.name)
        run("cpack", "--config", BUILD / "CPackConfig.cmake", "-B", root / "made",
            "-D", "CPACK_DEBIAN_COMPRESSION_TYPE=none", env=clean_environment())
        cls.paths = {path.name.split("_")[0]: path for path in (root / "made").glob("*.deb")}
        cls.files = root / "files"
        for path in cls.paths.values():
            run("dpkg-deb", "--extract", path, cls.files)
        cls.program = cls.files / "usr/bin/firn"
        cls.verbs = list(verbs_of(cls.program))

    @classmethod
    def teardown_class(cls):
        cls.folder.cleanup()

    def field(self, package, name):
        return run("dpkg-deb", "--field", self.paths[package], name).strip()

    def test_each_component_has_a_package_that_declares_its_dependencies(self):
        assert sorted(self.paths) == sorted(PACKAGES)
        for library in ("libc6", "libnghttp2-14", "libtomlplusplus3", "libzstd1"):
            assert f"{library} (>=" in self.field("firn", "Depends")
        for package in PACKAGES:
            assert not re.search("libgrpc|libabsl|libre2|libc-ares", self.field(package, "Depends"))
        assert not re.search("libcurl|libnghttp2|libssl", self.field("libfirn0.7", "Depends"))
        for library in ("libfirn0.7 (=", "libnghttp2-14 (>=", "libssl3 (>="):
            assert library in self.field("libfirn-client0.7", "Depends")
        for package in ("firn", "libfirn-s3-0.7"):
            assert "libcurl4 (>=" in self.field(package, "Depends")
        assert "libsnappy" in self.field("firn-leveldb", "Depends")
        for package in ("libfirn0.7", "libfirn-client0.7"):
            assert (f"{package} (= {self.field('firn', 'Version')})"
                    in self.field("libfirn-dev", "Depends"))

    def test_files_follow_the_debian_layout(self):
        files = "\n".join(str(path.relative_to(self.files)) for path in self.files.rglob("*")
                          if not path.is_dir())
        for pattern in ("usr/lib/.*libfirn-leveldb.so",
                        "usr/lib/.*libfirn.so.0.7", "usr/lib/.*libfirn.a", "usr/lib/.*/firn.pc",
                        "usr/include/firn/database.h", "usr/lib/systemd/system/firn.service",
                        "usr/lib/.*libfirn_client.so.0.7", "usr/lib/.*libfirn_client.a",
                        "usr/lib/.*/firn-client.pc", "etc/firn/firn.toml",
                        *[f"usr/share/doc/{name}/copyright" for name in PACKAGES]):
            assert re.search(f"(?m)^{pattern}$", files)
        assert ".debug_info" not in run("readelf", "-SW", self.program)
        assert (self.files / "var/lib/firn").is_dir()

    def test_protos_compile_alone_and_name_their_go_and_java_packages(self):
        share = self.files / "usr/share/firn"
        protos = list((share / "proto/firn/v1").iterdir())
        assert "kv.proto" in [path.name for path in protos]
        run("protoc", "-I", share / "proto", f"--java_out={self.folder.name}", *protos)
        for path in protos:
            assert 'option go_package = "firn/v1;firnv1";' in path.read_text("utf-8")
        assert pathlib.Path(self.folder.name, "firn/v1/Kv.java").exists()
        for name in ("go/main.go", "java/pom.xml"):
            assert (share / "examples" / name).exists()

    def test_maintainer_scripts_are_valid_shell(self):
        control = self.files.parent / "control"
        run("dpkg-deb", "--control", self.paths["firn"], control)
        for name in ("postinst", "prerm", "postrm"):
            run("sh", "-n", control / name)
        assert (control / "conffiles").read_text("utf-8") == "/etc/firn/firn.toml\n"

    def test_the_manual_names_every_option(self):
        for words, text in self.verbs:
            name = "-".join(["firn", *words[:1]])
            page = gzip.decompress((self.files / f"usr/share/man/man1/{name}.1.gz").read_bytes())
            options = options_in(text)
            assert "--help" in options
            for option in options:
                assert ("\\fB" + option.replace("-", "\\-") + "\\fR"
                        in page.decode().replace("\\&", "")), f"{words}"

    def test_bash_completes_every_verb_and_option(self):
        script = self.files / "usr/share/bash-completion/completions/firn"
        for words, text in self.verbs:
            options = run("bash", "-c", COMPLETE, "bash", script, "firn", *words, "--").split()
            assert options == options_in(text), f"{words}"
            verbs = verbs_in(text, words)
            offered = run("bash", "-c", COMPLETE, "bash", script, "firn", *words, "").split()
            assert offered == [verb for verb in verbs if verb != "bench"], f"{words}"

    def test_config_file_has_the_defaults_except_for_data_and_bootstrap(self):
        settings = self.files / "etc/firn/firn.toml"
        shown = run(self.program, "config", "show", "--config", settings, env=clean_environment())
        changed = [line.split()[0] for line in shown.splitlines() if "# default" not in line]
        assert changed == ["data", "bootstrap"]
        all_set = self.files / "all.toml"
        text = re.sub(r"(?m)^#([\w-]+ = )", r"\1", settings.read_text("utf-8"))
        all_set.write_text(text, "utf-8")
        again = run(self.program, "config", "show", "--config", all_set, env=clean_environment())
        left = [line.split()[0] for line in again.splitlines() if "# default" in line]
        # Omitted: it is a secret, and others can read the file.
        assert left == ["join-token"]
        assert re.sub(r" *#.*", "", shown) == re.sub(r" *#.*", "", again)

    def test_unit_starts_the_program_with_the_config_file(self):
        unit = (self.files / "usr/lib/systemd/system/firn.service").read_text("utf-8")
        program, *words = re.search(r"(?m)^ExecStart=(.*)$", unit)[1].split()
        assert (self.files / program.lstrip("/")).exists()
        assert words == ["serve", "--config", "/etc/firn/firn.toml"]
