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
PUBLISHER = """
import sys
import firn

with firn.open("catalog.db") as database:
    database["price"] = sys.argv[1]
    database.checkpoint(sys.argv[2])
"""
READ_ONLY_APPLICATION = r"""
import firn

catalog = firn.open("current", read_only=True)

def app(environ, start_response):
    start_response("200 OK", [])
    return [b"price %s\n" % catalog["price"]]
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
    assert web.follow(PYTHON, "Store and read data") == "b'user:1' b'Alice'\n"


def test_a_loop_and_a_batch_write_their_keys(web: Shell) -> None:
    assert web.follow(PYTHON, "Write many keys") == "200\n"


def test_asyncio_example_counts_every_visit(web: Shell) -> None:
    assert web.follow(PYTHON, "Use Firn with asyncio") == "b'visits' b'100'\n"


def test_watch_example_gets_its_change(web: Shell) -> None:
    assert web.follow(PYTHON, "Wait for changes") == "b'job:1' b'new'\n"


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
    assert web.run("firn get visits") == str(VISITS)
    log = web.run("kill $!; wait $!; cat shared.log")
    assert log.count("Booting worker") == 4 and "Traceback" not in log


def test_read_only_workers_switch_to_a_new_checkpoint(web: Shell) -> None:
    """The docstring of Database.checkpoint describes these steps."""
    (web.directory / "publish.py").write_text(PUBLISHER)
    (web.directory / "readers.py").write_text(READ_ONLY_APPLICATION)
    assert web.run("""
        python3 publish.py 10 catalog-1
        ln -s catalog-1 current
        gunicorn --workers 4 --bind 127.0.0.1:8002 --pid readers.pid readers:app &>readers.log &
        curl -fs --retry 30 --retry-connrefused 127.0.0.1:8002""") == "price 10\n"
    web.run("""
        python3 publish.py 12 catalog-2
        ln -sfn catalog-2 current
        kill -HUP $(cat readers.pid)""")
    wait_for_log(web, "readers.log", "Worker exiting", 4)
    web.run("rm -r catalog-1")
    assert {get(8002) for _ in range(VISITS)} == {"price 12\n"}
