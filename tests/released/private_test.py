# SPDX-License-Identifier: Apache-2.0
"""The rule removes each test that depends on private code, and no other."""
import re
import textwrap

import private


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(textwrap.dedent(text))


def test_python_loses_the_users_of_private_modules_and_attributes(tmp_path):
    write(tmp_path, {
        "firn/caller.py": "", "firn/_engine.pyi": "", "firn/tuple_key.py": "",
        "tests/scripted.py": """
            from firn.caller import World
            class Scripted(World): ...
            """,
        "tests/a_test.py": """
            import os, firn, pytest
            from firn import caller
            from firn.v1 import kv_pb2
            from scripted import Scripted
            def test_through_a_fixture(world): ...
            @pytest.fixture(name="world")
            def _world(): return Scripted()
            @pytest.mark.parametrize("size", [caller.WINDOW])
            def test_in_a_decorator(size): ...
            def test_in_a_string(): exec("import firn._engine")
            def test_attribute(client): return client._caller
            def test_kept_export(): return firn.tuple_key(kv_pb2), firn.__file__
            def test_kept_own_attribute(self): os._exit(self._code)
            """})
    private.remove_from_python(tmp_path, ["tuple_key"])
    text = (tmp_path / "tests/a_test.py").read_text()
    assert re.findall(r"(?m)^(?:@|def |from )(\w+)", text) == [
        "firn", "test_kept_export", "test_kept_own_attribute"]
    assert text.split("\n")[12].startswith("def test_kept_export")


def test_node_js_loses_the_users_of_lib_and_of_the_native_module(tmp_path):
    write(tmp_path, {"test/cluster/a.js": """
        const { FirnLevel } = require('../..')
        const { Gate, KEYS } = require('../../lib/gate')
        function gate () {
          return new Gate()
        }
        test('through a helper', () => gate())
        test('kept', function () {
          return new FirnLevel()
        })
        // A comment about Gate.
        test('native', function () {
          require('../../prebuilds/linux-x64/firn.node')
        })
        """})
    private.remove_from_node(tmp_path)
    assert (tmp_path / "test/cluster/a.js").read_text().split() == """
        const { FirnLevel } = require('../..')
        test('kept', function () { return new FirnLevel() })
        // A comment about Gate.""".split()


def test_rust_loses_the_modules_that_include_its_sources(tmp_path):
    write(tmp_path, {"tests/api/package.rs": '#[path = "../../src/sources.rs"]\nmod sources;',
                     "tests/api/features.rs": "use firn::Database;"})
    private.remove_from_rust(tmp_path)
    assert [path.name for path in tmp_path.glob("tests/api/*") if path.read_text()] == ["features.rs"]
