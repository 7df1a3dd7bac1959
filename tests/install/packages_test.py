# SPDX-License-Identifier: Apache-2.0
"""Builds the Debian packages and inspects them without installing. They must be complete, and the
man pages, completion and config file must match the program.

usage: packages_test.py BUILD_FOLDER
"""
import gzip
import pathlib
import re
import shutil
import sys
import tempfile
import unittest

from shared_object import run

BUILD = pathlib.Path(sys.argv[1])
PACKAGES = ("firn", "firn-leveldb", "libfirn0.2", "libfirn-s3-0.2", "libfirn-dev")
OPTION = re.compile(r"^  (?:-\w,)?(--[\w-]+)", re.M)
# Prints bash's completions for the last word.
COMPLETE = """source "$1"; shift; compopt() { :; }
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _firn; printf '%s\\n' "${COMPREPLY[@]}" """


def section(text, title):
    return text.partition(f"\n{title}:\n")[2].partition("\n\n")[0] + "\n"


def verbs_in(text, words):
    """The program itself lists its verbs in groups, after its options."""
    listed = section(text, "Subcommands") if words else text.partition("\nOptions:\n")[2]
    return re.findall(r"^  (\w[\w-]*)", listed, re.M)


@unittest.skipUnless(shutil.which("dpkg-shlibdeps"), "there is no dpkg-shlibdeps")
class Packages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(cls.folder.cleanup)
        root = pathlib.Path(cls.folder.name)
        run("cpack", "--config", BUILD / "CPackConfig.cmake", "-B", root / "made",
            "-D", "CPACK_DEBIAN_COMPRESSION_TYPE=none")
        cls.paths = {path.name.split("_")[0]: path for path in (root / "made").glob("*.deb")}
        cls.files = root / "files"
        for path in cls.paths.values():
            run("dpkg-deb", "--extract", path, cls.files)
        cls.program = cls.files / "usr/bin/firn"

    def help_of(self, *words):
        return run(self.program, *words, "--help")

    def verbs(self):
        """Lists every verb that has help, with its help text."""
        verbs = [()]
        while verbs:
            words = verbs.pop()
            text = self.help_of(*words)
            yield words, text
            below = verbs_in(text, words)
            verbs += [(*words, name) for name in below if name != "bench"]

    def field(self, package, name):
        return run("dpkg-deb", "--field", self.paths[package], name).strip()

    def test_each_component_has_a_package_that_declares_its_dependencies(self):
        self.assertEqual(sorted(self.paths), sorted(PACKAGES))
        for library in ("libc6", "libgrpc++1.51", "libtomlplusplus3", "libzstd1"):
            self.assertIn(f"{library} (>=", self.field("firn", "Depends"))
        self.assertNotIn("libgrpc", self.field("libfirn0.2", "Depends"))
        self.assertNotIn("libcurl", self.field("libfirn0.2", "Depends"))
        for package in ("firn", "libfirn-s3-0.2"):
            self.assertIn("libcurl4 (>=", self.field(package, "Depends"))
        self.assertIn("libsnappy", self.field("firn-leveldb", "Depends"))
        self.assertIn(f"libfirn0.2 (= {self.field('firn', 'Version')})",
                      self.field("libfirn-dev", "Depends"))

    def test_files_follow_the_debian_layout(self):
        files = "\n".join(str(path.relative_to(self.files)) for path in self.files.rglob("*")
                          if not path.is_dir())
        for pattern in ("usr/lib/.*libfirn-leveldb.so",
                        "usr/lib/.*libfirn.so.0.2", "usr/lib/.*libfirn.a", "usr/lib/.*/firn.pc",
                        "usr/include/firn/database.h", "usr/lib/systemd/system/firn.service",
                        "etc/firn/firn.toml",
                        *[f"usr/share/doc/{name}/copyright" for name in PACKAGES]):
            self.assertRegex(files, f"(?m)^{pattern}$")
        self.assertNotIn(".debug_info", run("readelf", "-SW", self.program))
        self.assertTrue((self.files / "var/lib/firn").is_dir())

    def test_protos_compile_alone_and_name_their_go_and_java_packages(self):
        share = self.files / "usr/share/firn"
        protos = list((share / "proto/firn/v1").iterdir())
        self.assertIn("kv.proto", [path.name for path in protos])
        run("protoc", "-I", share / "proto", f"--java_out={self.folder.name}", *protos)
        for path in protos:
            self.assertIn('option go_package = "firn/v1;firnv1";', path.read_text("utf-8"))
        self.assertTrue(pathlib.Path(self.folder.name, "firn/v1/Kv.java").exists())
        for name in ("go/main.go", "java/pom.xml"):
            self.assertTrue((share / "examples" / name).exists())

    def test_maintainer_scripts_are_valid_shell(self):
        control = self.files.parent / "control"
        run("dpkg-deb", "--control", self.paths["firn"], control)
        for name in ("postinst", "prerm", "postrm"):
            run("sh", "-n", control / name)
        self.assertEqual((control / "conffiles").read_text("utf-8"), "/etc/firn/firn.toml\n")

    def test_the_manual_names_every_option(self):
        for words, text in self.verbs():
            name = "-".join(["firn", *words[:1]])
            page = gzip.decompress((self.files / f"usr/share/man/man1/{name}.1.gz").read_bytes())
            options = OPTION.findall(section(text, "Options"))
            self.assertIn("--help", options)
            for option in options:
                self.assertIn("\\fB" + option.replace("-", "\\-") + "\\fR",
                              page.decode().replace("\\&", ""), f"{words}")

    def test_bash_completes_every_verb_and_option(self):
        script = self.files / "usr/share/bash-completion/completions/firn"
        for words, text in self.verbs():
            options = run("bash", "-c", COMPLETE, "bash", script, "firn", *words, "--").split()
            self.assertEqual(options, OPTION.findall(section(text, "Options")), f"{words}")
            verbs = verbs_in(text, words)
            offered = run("bash", "-c", COMPLETE, "bash", script, "firn", *words, "").split()
            self.assertEqual(offered, [verb for verb in verbs if verb != "bench"], f"{words}")

    def test_config_file_has_the_defaults_except_for_the_data_directory(self):
        settings = self.files / "etc/firn/firn.toml"
        shown = run(self.program, "config", "show", "--config", settings)
        changed = [line.split()[0] for line in shown.splitlines() if "# default" not in line]
        self.assertEqual(changed, ["data"])
        all_set = self.files / "all.toml"
        text = re.sub(r"(?m)^#([\w-]+ = )", r"\1", settings.read_text("utf-8"))
        all_set.write_text(text, "utf-8")
        again = run(self.program, "config", "show", "--config", all_set)
        left = [line.split()[0] for line in again.splitlines() if "# default" in line]
        # Omitted: it is a secret, and others can read the file.
        self.assertEqual(left, ["join-token"])
        self.assertEqual(*[re.sub(r" *#.*", "", text) for text in (shown, again)])

    def test_unit_starts_the_program_with_the_config_file(self):
        unit = (self.files / "usr/lib/systemd/system/firn.service").read_text("utf-8")
        program, *words = re.search(r"(?m)^ExecStart=(.*)$", unit)[1].split()
        self.assertTrue((self.files / program.lstrip("/")).exists())
        self.assertEqual(words, ["serve", "--config", "/etc/firn/firn.toml"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
