# SPDX-License-Identifier: Apache-2.0
"""./dev figures at tiny sizes: every part runs beside the real RocksDB, etcd and Kubernetes."""
import json
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def test_a_trial_measures_every_part_and_writes_only_to_its_folder(tmp_path):
    if not shutil.which("micromamba"):
        pytest.skip("needs micromamba")
    pages = [ROOT / "README.md", ROOT / "docs/performance.md"]
    before = [page.stat().st_mtime_ns for page in pages]
    subprocess.run([ROOT / "dev", "figures", "--trial", tmp_path], check=True)
    assert [page.stat().st_mtime_ns for page in pages] == before
    results = json.loads((tmp_path / "bench/figures/results.json").read_text())
    assert results["records"]["rivals"]["rocksdb"].startswith("11.")
    assert results["cluster"]["rivals"]["etcd"].startswith("3.7.")
    assert len(results["pods"]["runs"]["fast disk"]["updates a second"]["etcd"]) == 2
    assert "| until all pods run, s |" in (tmp_path / "docs/performance.md").read_text("utf-8")
    assert "× as fast |" in (tmp_path / "README.md").read_text("utf-8")
    assert "<circle" in (tmp_path / "docs/performance.svg").read_text("utf-8")
    assert list((tmp_path / "data").iterdir()) == []
