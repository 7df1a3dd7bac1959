# SPDX-License-Identifier: Apache-2.0
"""Finds and runs the Go that tests build with."""
import atexit
import collections
import json
import os
import re
import shutil
import subprocess
import tempfile

import pytest

VERSION_MIN = (1, 27)


def find_go():
    """Returns the Go on PATH. Skips if it is missing or too old."""
    if program := shutil.which("go"):
        found = re.search(r"go(\d+)\.(\d+)", subprocess.check_output([program, "version"], text=True))
        if found and tuple(map(int, found.groups())) >= VERSION_MIN:
            return program
    return pytest.skip("no Go {}.{} or later on PATH".format(*VERSION_MIN))


def build_with_race_detector(source):
    """Builds the program in that folder, and returns its command. A data race ends it at once."""
    folder = tempfile.TemporaryDirectory(prefix="firn-go-")
    atexit.register(folder.cleanup)
    program = os.path.join(folder.name, "program")
    subprocess.run([find_go(), "build", "-buildvcs=false", "-race", "-o", program], cwd=source, check=True)
    return ["env", "GORACE=halt_on_error=1 atexit_sleep_ms=0", program]


def run_go_tests(module, *flags):
    """Returns the names of the tests, which must all pass. It prints the output of those that fail, and
    a line for tests/skips for each that skips."""
    done = subprocess.run([find_go(), "test", "-buildvcs=false", "-count=1", "-json", *flags, "./..."],
                          cwd=module, stdout=subprocess.PIPE, text=True, check=False)
    passed, outputs = [], collections.defaultdict(list)
    for event in map(json.loads, done.stdout.splitlines()):
        action, test = event["Action"], event.get("Test")
        key = event.get("Package"), test
        outputs[key].append(event.get("Output", ""))
        if action == "skip" and test:
            reasons = [line.strip() for line in outputs[key] if line.startswith(" ")]
            print(f"\n# SKIP {test}:", *reasons[-1:])
        if action == "pass" and test:
            passed.append(test)
        if action in ("pass", "skip"):
            del outputs[key]
    print("".join(line for output in outputs.values() for line in output))
    assert done.returncode == 0 and passed, "go test has failed, or has run no test"
    return passed
