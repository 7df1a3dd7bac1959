# SPDX-License-Identifier: Apache-2.0
"""Lets a benchmark stop its servers and delete their data when a signal ends it."""
import signal


def interrupt_on_signals() -> None:
    """Makes SIGTERM and SIGHUP raise KeyboardInterrupt, like SIGINT. Under nohup, SIGHUP stays ignored.

    After the first signal only SIGINT raises again. A closing terminal and `timeout` both send
    their signal twice, and the second one must not abort the cleanup."""
    is_interrupted = False

    def interrupt(number: int, _: object) -> None:
        nonlocal is_interrupted
        if number == signal.SIGINT or not is_interrupted:
            is_interrupted = True
            raise KeyboardInterrupt

    signal.signal(signal.SIGINT, interrupt)
    signal.signal(signal.SIGTERM, interrupt)
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, interrupt)
