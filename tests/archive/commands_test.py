# SPDX-License-Identifier: Apache-2.0
"""Lists, verifies and restores an archive of the library with the command line."""
import json
import os
import subprocess

from program import run


def test_an_archive_of_the_library_becomes_a_database(tmp_path):
    archive = tmp_path / "archive"
    first = int(subprocess.check_output([os.environ["FIRN_WRITE_ARCHIVE"], tmp_path / "db", archive]))
    span, = json.loads(run("archive", "list", archive, "--json").stdout)["spans"]
    assert span["last"]["revision"] == first + 1 and "etcd_revision" not in span["last"]
    assert ": whole, " in run("archive", "verify", archive).stdout
    for value, flags in (("first", ["--revision", first]), ("second", ["--at", "now"])):
        run("restore", archive, *flags, "--data", tmp_path / value)
        assert value in run("open", tmp_path / value, given="get key\n").stdout
    run("restore", archive, "--to", "now", "--data", tmp_path / "to")
    assert "second" in run("get", "key", "--data", tmp_path / "to").stdout
    for flags in (["--etcd-revision", 1], ["--cold"], ["--at", "1 week ago"]):
        run("restore", archive, *flags, "--data", tmp_path / "refused", exit_code=1)
        assert not (tmp_path / "refused").exists()
    before = sorted(os.listdir(tmp_path / "first"))
    run("restore", archive, "--data", tmp_path / "first", exit_code=1)
    assert sorted(os.listdir(tmp_path / "first")) == before


def test_a_command_invents_no_local_limit(tmp_path):
    path, archive = tmp_path / "db", tmp_path / "archive"
    subprocess.run([os.environ["FIRN_WRITE_ARCHIVE"], path, archive], check=True, stdout=subprocess.DEVNULL)
    run("put", "a", "1", "--data", path, "--archive", archive)
    said = run("compact", "--data", path).stderr
    assert "does not get these changes" in said and "local limit" not in said
