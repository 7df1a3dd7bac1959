# SPDX-License-Identifier: Apache-2.0
import pytest

import debian
import npm_inputs
import pypi
import steps


@pytest.fixture(autouse=True)
def _private_work_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(steps, "LOG", tmp_path / "log")
    for module in debian, npm_inputs, pypi:
        monkeypatch.setattr(module, "WORK", tmp_path / "work")
