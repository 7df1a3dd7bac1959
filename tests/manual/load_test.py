# SPDX-License-Identifier: Apache-2.0
"""Follows the page about loading, and compares the output that it shows."""
import pathlib
import re

from pages import DOCS, Shell


def test_load(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = shell.follow("data/load.md")
        for shown in re.findall(r"```text\n(.*?)```", (DOCS / "data/load.md").read_text(), re.DOTALL):
            assert shown.rstrip() in said  # `get --raw` adds no line end.


def test_json_is_read_as_the_reference_of_formats_says(shell: Shell) -> None:
    row = '{"id": 675127116845989888, "ratio": NaN}'
    shell.run(f"""echo '{{"next": null, "data": {{"items": [{row}]}}}}' > page.json
        firn load page.json --array data.items --key id --data posts
        echo '[["de", "Germany"], ["fr", "France"]]' | firn load - --key 0 --value 1 --data countries
        echo '["gull", "hawk"]' | firn load - --number-rows --data words""")
    assert shell.run("firn get 675127116845989888 --raw --data posts") == row
    assert shell.run("firn scan --data countries") == "de\tGermany\nfr\tFrance\n"
    assert shell.run("firn scan --data words") == "000000000001\tgull\n000000000002\thawk\n"


def test_a_line_without_a_key_sets_the_options_of_a_keyspace(shell: Shell) -> None:
    line = '{"keyspace":"visits","expire_after_ms":3600000}'
    assert shell.run(f"echo '{line}' | firn load - --data db") == "loaded 0 keys\n"
    assert shell.run("firn keyspace list --json --data db") == line + "\n"
