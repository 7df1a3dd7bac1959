# SPDX-License-Identifier: Apache-2.0
"""A text file gives the result of a clean one in every command, however it was saved. secrets_test.py
has the files of a server."""
import pathlib

import pytest

from program import run
from servers import Firn

DATA = ("--data", "db")
each_encoding = pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def saved(text, encoding):
    return ("\ufeff" + text.replace("\n", "\r\n")).encode(encoding)


@each_encoding
@pytest.mark.parametrize("words, text", [("batch --create", "put a Zoë\nput b Ċ😀\n"),
                                         ("shell --create", "put a Zoë\nput b Ċ😀\n"),
                                         ("load - --format csv --key k --value v", "k,v\na,Zoë\nb,Ċ😀\n")])
def test_input_of_commands(words, text, encoding):
    """One byte of Ċ is a newline in UTF-16."""
    run(*words.split(), *DATA, given=saved(text, encoding))
    assert run("scan", *DATA).stdout == "a\tZoë\nb\tĊ😀\n"


@each_encoding
def test_settings_and_certificates(encoding):
    pathlib.Path("firn.toml").write_bytes(saved('memory = "77MiB"\n', encoding))
    assert "77MiB" in run("config", "show", "--config", "firn.toml").stdout
    pathlib.Path("etcd.yaml").write_bytes(saved("data-dir: saved-directory\n", encoding))
    assert "saved-directory" in run("etcd", "serve", "--config-file", "etcd.yaml", "--dry-run").stdout
    run("cert", "ca")
    shown = run("cert", "show", "ca.pem").stdout
    for path in map(pathlib.Path, ("ca.pem", "ca.key")):
        path.write_bytes(saved(path.read_text("utf-8"), encoding))
    assert run("cert", "show", "ca.pem").stdout == shown
    run("cert", "client", "ann")


def test_a_damaged_file_is_refused_and_named():
    pathlib.Path("cut").write_bytes(saved("put a 1\n", "utf-16-le")[:-1])
    for words, exit_code in (("batch --create --data db --file", 2), ("config show --config", 2), ("cert show", 1)):
        assert "cut has the byte order mark of UTF-16LE" in run(*words.split(), "cut", exit_code=exit_code).stderr


def test_a_load_keeps_the_last_letter_of_a_file_without_a_line_end():
    run(*"load - --format csv --key k --value v --encoding windows-1255 --no-final-newline".split(), *DATA,
        given="k,v\na,אילת".encode("windows-1255"))
    assert run("get", "a", *DATA).stdout == "אילת"


def test_a_stray_space_in_a_password_is_named():
    with Firn(tick="10ms") as node:
        def firn(words, given="", exit_code=0):
            return run(*words.split(), "--endpoints", node.addresses["client"], "--timeout", 60,
                       given=given, exit_code=exit_code).stderr

        for password in ("a b \n", " a b\n", "a b\t\r\n", saved("a b\xa0\n", "utf-16-le")):
            assert "starts or ends with a space" in firn("user add root", password, exit_code=2)
        firn("user add root", saved("a b\n", "utf-16-be"))
        firn("user grant root root")
        firn("auth enable")
        assert "starts or ends with a space" in firn("etcd token --user root", "a b \n", exit_code=1)
        firn("etcd token --user root", "a b\n")
