# SPDX-License-Identifier: Apache-2.0
"""A pytest plugin that fails a test if another thread raises an exception.

pytest itself only warns, and only while a test is running. Here a thread that outlives its test
fails a later test, or else the run. A future that a test file submits to a thread pool counts too,
unless the test reads its result or exception.
"""
import concurrent.futures
import sys
import threading
import traceback

import pytest

JOIN_SECONDS = 60

_raised = []
_unread_futures = set()


def _note_exception(arguments):
    if arguments.exc_type is not SystemExit or arguments.exc_value.code:
        _raised.append(arguments.exc_value)


def _track_futures(patch):
    submit = concurrent.futures.ThreadPoolExecutor.submit

    def tracking_submit(*arguments, **keywords):
        future = submit(*arguments, **keywords)
        if sys._getframe(1).f_code.co_filename.endswith("_test.py"):  # Not asyncio or grpcio.
            _unread_futures.add(future)
        return future

    def marking_as_read(read):
        def marking_read(future, timeout=None):
            try:
                return read(future, timeout)
            finally:
                if future.done():
                    _unread_futures.discard(future)
        return marking_read

    patch.setattr(concurrent.futures.ThreadPoolExecutor, "submit", tracking_submit)
    for read in (concurrent.futures.Future.result, concurrent.futures.Future.exception):
        patch.setattr(concurrent.futures.Future, read.__name__, marking_as_read(read))


def _take_failures(includes_futures):
    """Returns the tracebacks since the last call as one text."""
    errors = [_raised.pop(0) for _ in range(len(_raised))]
    if includes_futures:
        errors += [future.exception() for future in _unread_futures.copy()
                   if future.done() and not future.cancelled()]
    return "".join("exception in another thread:\n" + "".join(traceback.format_exception(error))
                   for error in errors if error is not None)


def pytest_addoption(pluginmanager):
    pluginmanager.set_blocked("threadexception")  # It would replace the hook during each test.


def pytest_configure(config):
    patch = pytest.MonkeyPatch()
    config.add_cleanup(patch.undo)
    patch.setattr(threading, "excepthook", _note_exception)
    _track_futures(patch)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(call):
    report = (yield).get_result()
    if failures := _take_failures(includes_futures=call.when == "teardown"):
        if report.failed:
            report.sections.append(("other threads", failures))
        else:
            report.outcome, report.longrepr = "failed", failures


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session):
    concurrent.futures.wait([future for future in _unread_futures.copy() if not future.done()],
                            JOIN_SECONDS)
    for thread in threading.enumerate():
        # The idle workers of a pool end only with the interpreter.
        is_worker = thread.name.startswith(("ThreadPoolExecutor", "asyncio"))
        if not (thread.daemon or is_worker or thread is threading.current_thread()):
            thread.join(JOIN_SECONDS)
    if failures := _take_failures(includes_futures=True):
        print(f"\n{failures}")
        session.exitstatus = pytest.ExitCode.TESTS_FAILED
