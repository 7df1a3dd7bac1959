# SPDX-License-Identifier: Apache-2.0
"""The container image, as other tools read it and with the settings that it has."""
import json
import os
import pty
import shlex
import shutil
import subprocess
import tarfile
import termios

import pytest

from bare_debian import BareDebian, Container, Unavailable, check_available, run
from namespaces import private_network
from released import released
from site_with_bucket import Site
from waiting import LONG_SECONDS_MAX, until


class Image:
    def __init__(self, folder, machine):
        file = released(f"firn-*-image-{machine}.tar")
        with tarfile.open(file) as archive:
            [self.manifest] = json.load(archive.extractfile("manifest.json"))
            described = json.load(archive.extractfile(self.manifest["Config"]))
        self.architecture, self.config = described["architecture"], described["config"]
        run("skopeo", "copy", f"docker-archive:{file}", f"oci:{folder}/layout:firn")
        run("umoci", "raw", "unpack", "--image", f"{folder}/layout:firn", folder / "root")
        self.system = BareDebian(folder / "root")
        (folder / "root/etc/hosts").write_text("127.0.0.1 localhost db1\n", "utf-8")
        self.variables = dict(each.split("=", 1) for each in self.config["Env"])
        assert "FIRN_INSECURE" not in self.variables
        self.variables["FIRN_INSECURE"] = "true"  # As docs/server/container.md starts one node.

    def start(self, *arguments):
        """`docker run`"""
        options = [f"--chdir={self.config['WorkingDir']}", "--hostname=db1",
                   f"--kill-signal={self.config['StopSignal']}",
                   *(f"--setenv={name}={value}" for name, value in self.variables.items())]
        program, *words = *self.config["Entrypoint"], *(arguments or self.config["Cmd"])
        # systemd-nspawn's own option for a user needs getent in the image.
        return Container(self.system, "start-stop-daemon", "-S", "-c", self.config["User"], "-x",
                         program, "--", *words, options=options)

    def enter(self, container, *words):
        """`docker exec`"""
        return subprocess.run(
            ["/usr/bin/nsenter", f"--target={container.leader}", "--mount", "--uts", "--net", "--pid",
             f"--setuid={self.config['User']}", *words],
            env=self.variables, capture_output=True, text=True, timeout=120, check=False)

    def await_health(self, container):
        kind, *words = self.config["Healthcheck"]["Test"]
        assert kind == "CMD"
        until(lambda: self.enter(container, *words).returncode == 0, container.log.read_text,
              seconds=LONG_SECONDS_MAX)


@pytest.fixture(name="image")
def _image(tmp_path):
    try:
        check_available()
    except Unavailable as why:
        pytest.skip(str(why))
    return Image(tmp_path, "x86_64")


def test_it_serves_as_a_user_keeps_its_data_and_stops_gracefully(image):
    assert image.manifest["RepoTags"][0].startswith("docker.io/library/firn:0.")
    assert list(image.config["Volumes"]) == ["/var/lib/firn"]
    with image.start() as container:
        image.await_health(container)
        assert os.stat(f"/proc/{container.leader}").st_uid == int(image.config["User"]) != 0
        assert image.enter(container, "firn", "put", "user:1", "Alice").returncode == 0
        assert "db1:7101" in image.enter(container, "firn", "members").stdout
        assert "etcd Version" in image.enter(container, "etcd", "--version").stdout
        assert image.enter(container, "sh", "-c", "kill -HUP 1").returncode == 0
        until(lambda: "reloaded" in container.log.read_text(), container.log.read_text)
        assert container.stop() == 0, container.log.read_text()
    with image.start() as container:
        image.await_health(container)
        assert image.enter(container, "firn", "get", "user:1").stdout == "Alice"


@pytest.mark.parametrize("has_locale", [True, False])
def test_the_shell_keeps_what_is_typed(image, has_locale):
    if not has_locale:
        shutil.rmtree(image.system.root / "usr/lib/locale")
    firn = ["/usr/sbin/chroot", image.system.root, "/usr/bin/firn"]
    terminal, its_side = pty.openpty()
    with subprocess.Popen([*firn, "open", "--create", "/tmp/db"], stdin=its_side, stdout=its_side,
                          env={}) as shell, open(terminal, "rb"):  # Closing it ends the shell.
        os.close(its_side)
        for typed in "put café 日本\n", "\N{END OF TRANSMISSION}":
            shown = b""
            while not shown.endswith(b"> "):
                shown += os.read(terminal, 1000)
            if has_locale:  # libedit prompts before it leaves line mode, which swallows a Ctrl-D.
                until(lambda: not termios.tcgetattr(terminal)[3] & termios.ICANON, "the line editor")
            os.write(terminal, typed.encode())
        assert shell.wait(60) == 0
    assert run(*firn, "get", "--data", "/tmp/db", "café", env={}) == "日本"


def test_it_knows_time_zones(image):
    assert run("/usr/sbin/chroot", image.system.root, "/usr/bin/date", "-d", "@0", "+%H",
               env={"TZ": "America/New_York"}) == "19\n"


def test_it_archives_as_the_manifests_user_with_a_read_only_root(image, tmp_path):
    """packaging/kubernetes.yaml names a user that the image does not know, and mounts one volume."""
    root, volume = image.system.root, tmp_path / "volume"
    assert (root / "etc/ssl/certs/ca-certificates.crt").read_text("utf-8").count("BEGIN") > 100
    run("install", "-d", "-m", "2775", "-g", "10001", volume)
    mounts = (f"mount --bind -o ro {root} {root}; mount --bind {volume} {root}/var/lib/firn;"
              f"mount -t proc proc {root}/proc; mount --rbind /dev {root}/dev")
    commands = """firn serve --data=/var/lib/firn/data --advertise=db.firn.test:7101 \
        --peer-advertise=db.firn.test:7201 --archive="$URL" &
      firn put --timeout 60 greeting hello; kill $!; wait $!; firn archive verify "$URL" """
    with Site(tmp_path / "site") as site:
        site.connect(root)
        site.trust(root)
        run("/usr/bin/unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec",
            f'{mounts}; exec chroot --userspec=10001:10001 {root} sh -ec "$0"', commands,
            env={**image.variables, **site.environment, "URL": site.url("pod")}, timeout=300)
    assert (volume / "data/IDENTITY").stat().st_uid == 10001


def test_the_image_for_arm64_serves_and_keeps_its_data(image, tmp_path):
    """Each command names the emulator, because registering it with the kernel would change the host."""
    (tmp_path / "arm64").mkdir()
    arm64 = Image(tmp_path / "arm64", "aarch64")
    assert (image.architecture, arm64.architecture) == ("amd64", "arm64")
    assert arm64.config | {"Hostname": ""} == image.config | {"Hostname": ""}  # Buildah makes one up.
    root, config = arm64.system.root, arm64.config
    shutil.copy(shutil.which("qemu-aarch64-static"), root / "emulator")
    script = root / "usr/local/bin/firn"  # For the entry point.
    script.write_text('#!/emulator /bin/sh\nexec /emulator /usr/bin/firn "$@"\n', "utf-8")
    script.chmod(0o755)
    serve = f"$inside {shlex.join(config['Entrypoint'] + config['Cmd'])} &"
    commands = f"""hostname db1; mount -t proc proc {root}/proc; mount --rbind /dev {root}/dev
      inside="unshare --root={root} --wd={config['WorkingDir']} --setuid={config['User']} /emulator"
      {serve} $inside /usr/bin/firn put --timeout 120 user:1 Alice; kill $!; wait $!
      {serve} value=$($inside /usr/bin/firn get --timeout 120 user:1); kill $!; wait $!
      echo "$value on $($inside /usr/bin/uname -m)" """
    with private_network():
        printed = run("/usr/bin/unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child", "sh", "-ec",
                      commands, env=arm64.variables, timeout=600)
    assert printed.endswith("Alice on aarch64\n")
