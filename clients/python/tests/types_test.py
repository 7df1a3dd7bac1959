# SPDX-License-Identifier: Apache-2.0
"""Checks the types that a user's program sees. `./dev lint` checks the package itself."""
import ast
import inspect
import pathlib
import pkgutil
import shutil
import subprocess
import sys

import pytest

import firn
from firn import options, reports
from firn.v1 import kv_pb2

USER_PROGRAM = pathlib.Path(__file__).with_name("typed_program.py")
# Bound classes have pybind11's metaclass and marker attribute, and no public constructor.
PYBIND11_ALLOWLIST = r"firn\._engine\.\w+(\.__(init|pybind11_module_local_\w+)__)?"


def run(*words):
    ended = subprocess.run([sys.executable, "-m", *words], capture_output=True, text=True,
                           check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr


def test_a_users_program_checks_and_its_wrong_calls_are_refused(tmp_path, monkeypatch):
    installed = tmp_path / "site/firn"  # Laid out as in the wheel.
    shutil.copytree(pathlib.Path(firn.__file__).parent, installed)
    shutil.copytree(pathlib.Path(kv_pb2.__file__).parent, installed / "v1")
    monkeypatch.setenv("PYTHONPATH", str(installed.parent))
    monkeypatch.chdir(tmp_path)
    run("mypy", "--strict", str(USER_PROGRAM))


@pytest.mark.parametrize("name", [
    "aio", "aio.Batch", "aio.ChangeStream", "aio.Database", "aio.Scan", "aio.Snapshot",
    "aio.Transaction", "views.Keys", "Change", "Client", "SyncClient"])
def test_signatures_can_be_inspected(name):
    """That evaluates the annotations, so an unquoted one cannot name what only a stub defines."""
    functions = inspect.getmembers(pkgutil.resolve_name(f"firn.{name}"), inspect.isfunction)
    assert [inspect.signature(function) for _, function in functions]


def test_overrides_are_the_fields_of_options():
    assert options.Overrides.__annotations__ == options.Options.__annotations__


def test_reports_have_the_declared_fields(tmp_path):
    def fields(report):
        return {name: type(value).__name__ for name, value in report.items()}

    def declared(kind):
        return {name: each.__name__ for name, each in kind.__annotations__.items()}

    with firn.open(tmp_path / "db") as database:
        database["key"] = "value" * 1_000
        database.flush()
        assert fields(database.blob_files()[0]) == declared(reports.BlobFileInfo)
        level = database.levels()[0]
        assert fields(database.statistics()) == declared(reports.Statistics)
        assert fields(level) == declared(reports.LevelInfo)
        assert fields(level["tables"][0]) == declared(reports.TableInfo)
        assert database.scrub_status().keys() == reports.ScrubStatus.__annotations__.keys()
        with firn.open_reader(tmp_path / "db") as reader:
            assert reader.reader_status().keys() == reports.ReaderStatus.__annotations__.keys()


@pytest.mark.parametrize("name", [
    "_engine.pyi", "change.py", "client.py", "errors.py", "failures.py", "options.py", "reports.py",
    "sync_client.py", "tuple_key.py", "views.py", "aio/_atomic.py", "aio/_changes.py", "aio/_database.py",
    "aio/_feeds.py", "aio/_reader.py"])
def test_public_names_have_docstrings_for_the_manual(name):
    def undocumented(scope):
        public = [node for node in scope.body
                  if isinstance(node, (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef))
                  and not node.name.startswith("_")]
        documented = {node.name for node in public if ast.get_docstring(node)}  # In any overload.
        for node in public:
            if node.name not in documented:
                yield node.name
            if isinstance(node, ast.ClassDef):
                yield from (f"{node.name}.{member}" for member in undocumented(node))

    source = (pathlib.Path(firn.__file__).parent / name).read_text("utf-8")
    assert not list(undocumented(ast.parse(source)))


def test_stub_matches_the_extension(tmp_path, monkeypatch):
    exceptions = tmp_path / "exceptions"
    exceptions.write_text(PYBIND11_ALLOWLIST, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    run("mypy.stubtest", "firn._engine", "--allowlist", str(exceptions),
        "--ignore-unused-allowlist")
