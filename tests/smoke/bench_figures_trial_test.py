# SPDX-License-Identifier: Apache-2.0
"""./dev figures at tiny sizes: every part runs beside the real rivals and Kubernetes."""
import json
import pathlib
import shutil
import subprocess
import tempfile

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]


@pytest.fixture
def folder():
    """PostgreSQL may run as another user, who cannot enter pytest's tmp_path."""
    with tempfile.TemporaryDirectory() as name:
        (path := pathlib.Path(name)).chmod(0o755)
        yield path


def test_a_trial_measures_every_part_and_writes_only_to_its_folder(folder):
    if not shutil.which("micromamba"):
        pytest.skip("needs micromamba")
    pages = [ROOT / "README.md", ROOT / "docs/performance.md", ROOT / "bench/results.md"]
    before = [page.stat().st_mtime_ns for page in pages]
    subprocess.run([ROOT / "dev", "figures", "--trial", folder], check=True)
    assert [page.stat().st_mtime_ns for page in pages] == before
    results = json.loads((folder / "bench/figures/results.json").read_text())
    assert results["records"]["rivals"]["rocksdb"].startswith("11.")
    assert results["cluster"]["rivals"]["etcd"].startswith("3.7.")
    assert len(results["pods"]["runs"]["fast disk"]["updates a second"]["etcd"]) == 2
    assert "| until all pods run, s |" in (folder / "bench/results.md").read_text("utf-8")
    for part, row, figure in (("node", "h2load-get", "p99_ms"), ("cluster", "put 64", "p99_us"),
                              ("pods", "fast disk", "on disk, MB"), ("rivals", "get-threads", "p99_us")):
        assert results[part]["runs"][row][figure]["previous"]
    assert "from a mirror" in (folder / "README.md").read_text("utf-8")
    assert "| `hot-transfers` |" in (folder / "bench/results.md").read_text("utf-8")
    assert "| cached gets |" in (folder / "docs/performance.md").read_text("utf-8")
    assert "× as fast |" in (folder / "README.md").read_text("utf-8")
    assert "<circle" in (folder / "docs/performance.svg").read_text("utf-8")
    assert list((folder / "data").iterdir()) == []
