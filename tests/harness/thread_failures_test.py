# SPDX-License-Identifier: Apache-2.0
"""An exception in another thread fails its test, or the run if the test has ended."""
import re
import subprocess
import sys

CASES = """
import concurrent.futures, sys, threading, pytest

def fail():
    raise ValueError("planted")

def test_thread():
    thread = threading.Thread(target=fail)
    thread.start()
    thread.join()

def test_exit():
    thread = threading.Thread(target=sys.exit, args=["planted"])
    thread.start()
    thread.join()

def test_unread_future():
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(fail)

def test_expected_exception():
    with concurrent.futures.ThreadPoolExecutor() as pool, pytest.raises(ValueError):
        pool.submit(int)
        pool.submit(fail).result()

def test_late(request):
    ended = threading.Event()
    class Plugin:
        def pytest_sessionfinish(self):
            ended.set()
    request.config.pluginmanager.register(Plugin())
    threading.Thread(target=lambda: ended.wait() and fail()).start()
"""


def run_failing(folder, selection):
    (folder / "cases_test.py").write_text(CASES)
    done = subprocess.run([sys.executable, "-m", "pytest", "-p", "thread_failures", "-k", selection],
                          cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "ValueError: planted" in done.stdout, done.stdout + done.stderr
    return set(re.findall(r"(?m)^(?:FAILED|ERROR) cases_test.py::(\w+)", done.stdout))


def test_ctest_loads_the_plugin(pytestconfig):
    assert pytestconfig.pluginmanager.has_plugin("thread_failures")


def test_a_thread_or_an_unread_future_fails_its_own_test(tmp_path):
    assert run_failing(tmp_path, "not test_late") == {"test_thread", "test_exit", "test_unread_future"}


def test_a_thread_that_outlives_the_last_test_fails_the_run(tmp_path):
    assert run_failing(tmp_path, "test_late") == set()
