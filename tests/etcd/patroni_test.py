# SPDX-License-Identifier: Apache-2.0
"""Runs Patroni's behave suite, with Firn coordinating PostgreSQL failover. The suite is only in
Patroni's sources: those in FIRN_PATRONI, or else those that ./dev soak downloads."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import pytest

from program import PROGRAM
from servers import in_network_namespace

SOURCES = pathlib.Path(os.environ.get("FIRN_PATRONI")
                       or pathlib.Path(__file__).parents[2] / "build/patroni/unpatched")
POSTGRES = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))
# Releases of the time of Debian 12's Patroni 3.0, which sets no upper bounds itself.
CLIENT = ("behave==1.2.6", "click==8.1.*", "coverage==7.2.*", "prettytable==3.6.*", "psutil==5.9.*",
          "psycopg2-binary==2.9.*", "setuptools==66.*", "urllib3==1.26.*", "ydiff==1.2")
SECONDS_MAX = 5400
# These need PostgreSQL extensions or a different configuration store.
EXCLUDED = ("citus", "ignored_slots")


def install_for_postgres(folder, *requirements):
    """Uses Debian's Python, because the one on PATH may be in a home that postgres cannot read."""
    subprocess.run(["/usr/bin/python3", "-m", "venv", folder], check=True)
    subprocess.run([f"{folder}/bin/pip", "install", "-q", *requirements], check=True)


@pytest.fixture(name="suite")
def _suite():
    """Yields the suite's directory and an environment for the postgres user."""
    if not (SOURCES / "features").is_dir():
        pytest.skip(f"{SOURCES} does not hold Patroni's sources: set FIRN_PATRONI")
    if not POSTGRES:
        pytest.skip("PostgreSQL is not installed: apt-get install postgresql")
    if os.getuid() != 0:
        pytest.skip("needs root to create a network namespace")
    home = pathlib.Path(tempfile.mkdtemp(prefix="firn-patroni-"))  # Shared with postgres.
    folder = home / "patroni"
    shutil.copytree(SOURCES, folder)
    python = home / "python"
    install_for_postgres(python, *CLIENT, "-r", folder / "requirements.txt")
    programs = home / "bin"
    programs.mkdir()
    shutil.copy(PROGRAM, programs / "etcd")
    home.chmod(0o755)
    subprocess.run(["chown", "-R", "postgres", home], check=True)
    environment = {"PATH": f"{programs}:{python}/bin:{POSTGRES[-1]}:/usr/sbin:/usr/bin:/bin",
                   "DCS": "etcd3", "LANG": "C.UTF-8",
                   "HOME": str(home)}
    yield folder, environment
    shutil.rmtree(home)


def test_patroni_behave_suite_passes(suite):
    folder, environment = suite
    features = [file for file in sorted((folder / "features").glob("*.feature"))
                if file.stem not in EXCLUDED]
    done = subprocess.run(
        in_network_namespace("runuser", "-u", "postgres", "--", "behave", *features),
        cwd=folder, env=environment, capture_output=True, text=True, timeout=SECONDS_MAX,
        check=False)
    print(done.stdout, done.stderr)
    output = folder / "features/output"
    for log in [*output.glob("etcd3.log"), *sorted(output.glob("*_failed/patroni_*.log"))]:
        print(f"== {log.relative_to(output)}\n{log.read_text(errors='replace')[-2000:]}")
    assert done.returncode == 0 and re.search(r"(?m)^[1-9]\d* features? passed, 0 failed", done.stdout)
