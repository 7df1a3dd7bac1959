# SPDX-License-Identifier: Apache-2.0
"""Runs `./dev package` in a clean clone, and installs the packages on a minimal Debian 12. Tests the
program, man pages, completion, systemd service and library, and the image of packaging/Dockerfile.
"""
import json
import pathlib
import re
import shutil
import tempfile

import pytest

import install_page
import rows
import toolchains
from bare_debian import BareDebian, Container, Unavailable, run
from clone import ROOT, clean_clone
from dockerfile import Image
from waiting import LONG_SECONDS_MAX, until

EXPOSURE_MAX = 20  # Out of 100, as scored by `systemd-analyze security`.
SHELLS = ("bash-completion", "fish", "zsh")
COMPILING = ("g++", "make", "pkg-config")  # The packages are for Debian's own compiler.
SERVICE = ("dbus", "man-db", "procps", "systemd-sysv")
# Triggers completion in a pseudo-terminal and waits for the output.
ZSH = r"""
zmodload zsh/zpty
zpty shell zsh -f -i
zpty -w shell 'autoload -Uz compinit; compinit -u; print READY'
zpty -r -m shell line '*READY*READY*'
zpty -w -n shell $'firn put --fi\t'
zpty -r -m shell line '*--file*' && print found
"""
folder = tempfile.TemporaryDirectory()
root = pathlib.Path(folder.name)
packages = root / "firn/build/package/debian"


def setup_module():
    try:
        BareDebian.make(root / "bare")
    except Unavailable as why:
        pytest.skip(str(why))
    url = clean_clone(root / "repository").as_uri()
    run("sh", "-ec", install_page.command("Debian's packages", url), cwd=root)


def teardown_module():
    folder.cleanup()


class TestAnImage:
    @classmethod
    def setup_class(cls):
        system = BareDebian(root / "bare").copy(root / "image")
        cls.image = Image(ROOT / "packaging/Dockerfile", packages, system)

    def enter(self, container, *words):
        """`docker exec`"""
        return container.run(*words, user=self.image.user, environment=self.image.environment)

    def wait_for_health(self, container):
        until(lambda: container.succeeds(*self.image.health, user=self.image.user),
              container.log.read_text, seconds=LONG_SECONDS_MAX)

    def test_a_container_serves_keeps_its_data_and_stops_gracefully(self):
        with self.image.start() as container:
            assert container.process.wait(60) == 2
        assert "--insecure" in container.log.read_text()
        with self.image.start(FIRN_INSECURE="true") as container:
            self.wait_for_health(container)
            self.enter(container, "firn", "put", "user:1", "Alice")
            assert "etcd Version" in self.enter(container, "/usr/local/bin/etcd", "--version")
            assert "db1:7101" in self.enter(container, "firn", "members")
            assert "firn_" in self.enter(container, "bash", "-c", self.fetching("/metrics"))
            assert container.stop() == 0, container.log.read_text()
        with self.image.start(FIRN_INSECURE="true") as container:
            self.wait_for_health(container)
            assert self.enter(container, "firn", "get", "user:1") == "Alice"
        assert self.image.volumes == ["/var/lib/firn"]
        assert self.image.ports == [7101, 7201, 7301]

    @staticmethod
    def fetching(path):
        return (f"exec 3<>/dev/tcp/127.0.0.1/7301; printf 'GET {path} HTTP/1.0\\r\\n\\r\\n' >&3;"
                " cat <&3")

    def test_arguments_are_passed_to_the_program(self):
        with self.image.start("put", "--timeout", "0.1", "user:1", "Alice") as container:
            assert container.process.wait(60) == 3
        assert "firn put: unavailable" in container.log.read_text()


class TestInstalled:
    """The cases share one machine, and each finds it as the one before left it."""

    @classmethod
    def setup_class(cls):
        system = BareDebian(root / "bare")
        shutil.copytree(packages, system.root / "packages")
        cls.program, *others = sorted((f"/packages/{path.name}" for path in packages.glob("*.deb")),
                                      key=lambda name: name.split("_")[0])
        system.run("apt-get", "update")
        system.install(cls.program)
        cls.version = system.run("firn", "--version")
        system.install(*others, *SHELLS, *COMPILING, *SERVICE)
        toolchains.add_cmake(system)
        shutil.copytree(ROOT / "tests/install/consumer", system.root / "consumer")
        shutil.copytree(rows.PROGRAMS, system.root / "rows")
        page = (ROOT / "docs/library/cpp.md").read_text("utf-8")
        example = re.search(r"```cpp\n(.*?)```", page, re.S)
        (system.root / "consumer/example.cc").write_text(example[1], "utf-8")
        cls.machine = Container(system)

    @classmethod
    def teardown_class(cls):
        cls.machine.__exit__()

    def run_there(self, *words, user="root", **environment):
        return self.machine.run(*words, user=user, environment=environment)

    def systemctl(self, *words):
        return self.run_there("systemctl", *words)

    @pytest.fixture(name="enabled_service")
    def _enabled_service(self):
        self.systemctl("enable", "--now", "firn")
        yield
        self.systemctl("disable", "--now", "firn")

    def reinstall(self):
        self.run_there("dpkg", "--install", self.program, DEBIAN_FRONTEND="noninteractive")

    def remove(self, how):
        return self.run_there("apt-get", how, "--yes", "firn", DEBIAN_FRONTEND="noninteractive")

    def property(self, name):
        return self.systemctl("show", "--value", f"--property={name}", "firn").strip()

    def test_an_upgrade_restarts_a_running_service_and_keeps_settings(self):
        settings = self.machine.system.root / "etc/firn/firn.toml"
        settings.write_text(settings.read_text("utf-8") + "memory = \"128MiB\"\n", "utf-8")
        self.systemctl("stop", "firn")
        self.reinstall()
        assert self.property("ActiveState") == "inactive"
        self.systemctl("start", "firn")
        before = self.property("MainPID")
        self.reinstall()
        assert self.property("ActiveState") == "active"
        assert self.property("MainPID") != before
        assert "128MiB" in settings.read_text("utf-8")

    @pytest.mark.usefixtures("enabled_service")
    def test_data_survives_removal_but_not_purge(self):
        data = self.machine.system.root / "var/lib/firn"
        self.run_there("firn", "put", "user:2", "Bob")
        self.remove("remove")
        assert not self.machine.succeeds("pgrep", "-x", "firn")
        assert (data / "IDENTITY").exists()
        self.reinstall()
        self.systemctl("start", "firn")
        assert self.run_there("firn", "get", "user:2") == "Bob"
        self.run_there("sh", "-c",
                       "echo firn firn/purge-data boolean false | debconf-set-selections")
        self.remove("purge")
        assert (data / "IDENTITY").exists()
        assert not (data.parents[2] / "etc/firn").exists()
        assert self.run_there("find", "/etc/systemd", "-name", "firn*") == ""
        self.reinstall()
        assert "Removing /var/lib/firn" in self.remove("purge")
        assert not data.exists()
        self.reinstall()

    def test_settings_errors_do_not_cause_a_restart_loop(self):
        settings = self.machine.system.root / "etc/firn/firn.toml"
        text = settings.read_text("utf-8")
        settings.write_text(text + "memory = \"much\"\n", "utf-8")
        assert not self.machine.succeeds("systemctl", "start", "firn")
        assert self.property("ActiveState") == "failed"
        assert self.property("ExecMainStatus") == "2"
        settings.write_text(text, "utf-8")
        self.systemctl("reset-failed", "firn")

    def test_shells_complete_verbs_and_options(self):
        bash = ("source /usr/share/bash-completion/bash_completion; _completion_loader firn;"
                "COMP_WORDS=(firn put --fi) COMP_CWORD=2; _firn 2>/dev/null; echo ${COMPREPLY[@]}")
        assert self.run_there("bash", "-c", bash) == "--file\n"
        assert "--file\t" in self.run_there("fish", "-c", "complete -C 'firn put --fi'")
        assert "found" in self.run_there("timeout", "60", "zsh", "-f", "-c", ZSH, TERM="dumb")

    def test_systemd_accepts_the_unit(self):
        assert self.run_there("systemd-analyze", "verify", "firn.service") == ""
        self.run_there("systemd-analyze", "security", f"--threshold={EXPOSURE_MAX}", "firn.service")

    def test_the_library_is_found_by_pkg_config_and_by_cmake(self):
        compile_example = ("cd /tmp && g++ -std=c++20 /consumer/example.cc -o example"
                           " $(pkg-config --cflags --libs firn) && ./example")
        assert self.run_there("sh", "-c", compile_example) == "user:1 is Alice\n"
        self.run_there("cmake", "-S", "/consumer", "-B", "/tmp/build")
        self.run_there("cmake", "--build", "/tmp/build")
        for program in ("consumer", "consumer_shared"):
            assert self.run_there(f"/tmp/build/{program}", f"/tmp/{program}.db") == "user:1=Alice\n"
        self.run_there("sh", "-c", "g++ -std=c++20 /consumer/bucket.cc -o /tmp/bucket"
                                   " $(pkg-config --cflags --libs firn-s3)")
        for program in ("bucket", "build/bucket", "build/bucket_shared"):
            assert self.run_there(f"/tmp/{program}") == "s3://bucket/app\n"

    def test_the_library_stores_and_reads_real_rows(self):
        def in_folder(command):
            return self.run_there("sh", "-ec", f"cd /rows; {command}")

        in_folder("g++ -std=c++20 rows.cc -o rows $(pkg-config --cflags --libs firn)")
        rows.check_stores_and_reads(in_folder, "./rows", self.machine.system.root / "rows")

    def test_the_manual_has_a_page_for_every_verb(self):
        overview = self.run_there("man", "firn", MANWIDTH="200")
        verbs = re.findall(r"^  (\w\S*) ", self.run_there("firn", "--help"), re.M)
        assert "put" in verbs
        for verb in verbs:
            if verb == "bench":  # Its program is not installed.
                continue
            assert f"firn-{verb}(1)" in overview
            page = self.run_there("man", "--warnings", "firn", verb, MANWIDTH="200")
            assert f"firn-{verb} - " in page
            assert not re.search(r":\d+: warning", page)

    def test_the_program_runs_on_a_minimal_system(self):
        assert re.search(r"^firn \d+\.\d+\.\d+\n", self.version)

    @pytest.mark.usefixtures("enabled_service")
    def test_the_service_runs_a_fully_working_node(self):
        assert "join that group" in self.run_there("sh", "-c", "! firn put user:1 Alice 2>&1", user="nobody")
        self.run_there("adduser", "nobody", "firn")
        self.run_there("firn", "put", "user:1", "Alice", user="nobody")
        for verb in (["flush"], ["compact", "--all"], ["stats"], ["status"]):
            self.run_there("firn", *verb, user="nobody")
        self.run_there("deluser", "nobody", "firn")
        assert self.property("LimitCORE") == "0"
        assert self.run_there("stat", "-c", "%U:%G %a", "/var/lib/firn") == "firn:firn 700\n"
        self.systemctl("reload", "firn")
        self.systemctl("kill", "--signal=KILL", "firn")
        # The client retries until the service is back.
        assert self.run_there("firn", "get", "--timeout", "60", "user:1") == "Alice"
        assert self.property("NRestarts") == "1"
        self.systemctl("stop", "firn")
        assert self.property("Result") == "success"
        log = self.run_there("journalctl", "--unit=firn", "--output=cat")
        assert "reloaded certificates and log level" in log
        assert "stopped" in log
        assert not re.search("error|warning", log)

    @pytest.mark.usefixtures("enabled_service")
    def test_the_service_stores_real_rows_and_reads_them_after_a_restart(self):
        records = [{"key": key, "value": value} for key, value in sorted(rows.ROWS.items())]
        lines = "".join(json.dumps(record) + "\n" for record in records)
        (self.machine.system.root / "rows/rows.jsonl").write_text(lines, "utf-8")
        self.run_there("firn", "load", "/rows/rows.jsonl")
        self.systemctl("restart", "firn")
        self.run_there("firn", "dump", "/rows/dumped.jsonl", "--prefix", "docs/")
        with open(self.machine.system.root / "rows/dumped.jsonl", encoding="utf-8") as dumped:
            are_equal = list(map(json.loads, dumped)) == records  # Too long for pytest's diff.
        assert are_equal, "other rows came back"

    def test_the_service_waits_until_it_is_started(self):
        assert self.property("UnitFileState") == "disabled"
        assert self.property("NRestarts") == "0"
