# SPDX-License-Identifier: Apache-2.0
"""Runs docs/library/python.md. from_source_test.py follows the section that builds the package."""
import concurrent.futures
import re

import pytest

from pages import Shell
from programs import get, save_files

PYTHON = "library/python.md"
VISITS = 60
NAIVE_APPLICATION = """
import firn

database = firn.open("naive.db")

def app(environ, start_response):
    database.add("visits", 1)
    start_response("200 OK", [])
    return [database["visits"]]
"""


@pytest.fixture(name="web")
def _web(python: Shell) -> Shell:
    save_files(PYTHON, python.directory)
    return python


def check_concurrent_visits(port: int) -> None:
    """Each visit after the first gets its own number."""
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        answers = set(pool.map(get, [port] * (VISITS - 1)))
    assert answers == {f"visit {number}\n" for number in range(2, VISITS + 1)}


def wait_for_log(shell: Shell, log: str, text: str, count: int) -> None:
    shell.await_success(f"[[ $(grep -c '{text}' {log}) -ge {count} ]]")


def test_first_python_example_prints_its_key(web: Shell) -> None:
    assert web.follow(PYTHON, "Embed Firn in Python") == "b'user:1' b'Alice'\n"


def test_second_worker_gets_busy(web: Shell) -> None:
    (web.directory / "naive.py").write_text(NAIVE_APPLICATION)
    assert re.search(r"Busy: .*naive.db", web.run("! gunicorn --workers 2 naive:app"))


def test_preloaded_database_is_closed_in_workers(web: Shell) -> None:
    (web.directory / "naive.py").write_text(NAIVE_APPLICATION)
    web.run("touch naive.log; gunicorn --workers 2 --preload naive:app &>>naive.log &")
    wait_for_log(web, "naive.log", "Booting worker", 2)
    assert "Internal Server Error" in get(8000)
    assert re.search(r"Closed: .*belongs to the parent", web.run("cat naive.log"))


def test_threaded_worker_counts_every_visit_and_survives_a_reload(web: Shell) -> None:
    assert web.follow(PYTHON, "One worker with threads") == "visit 1\n"
    check_concurrent_visits(8000)
    reader = "import firn; firn.open('visits.db', read_only=True)"
    assert "Busy" in web.run(f'! python3 -c "{reader}"')
    web.run("kill -HUP $!")
    wait_for_log(web, "threaded.log", "Worker exiting", 1)
    assert get(8000) == f"visit {VISITS + 1}\n"


def test_workers_count_every_visit_through_a_server(web: Shell) -> None:
    assert web.follow(PYTHON, "Several workers and a server") == "visit 1\n"
    check_concurrent_visits(8001)
    assert web.run("firn get visits") == f"{VISITS}\n"
    log = web.run("kill $!; wait $!; cat shared.log")
    assert log.count("Booting worker") == 4 and "Traceback" not in log


def test_read_only_workers_switch_to_a_new_checkpoint(web: Shell) -> None:
    assert web.follow(PYTHON, "Several read-only workers") == "price 10\n"
    web.follow(PYTHON, "Publish new data")
    wait_for_log(web, "readers.log", "Worker exiting", 4)
    web.run("rm -r catalog-1")
    assert {get(8002) for _ in range(VISITS)} == {"price 12\n"}
