# SPDX-License-Identifier: Apache-2.0
"""The Python package with an archive on real S3 servers."""
import os
import random

import pytest

import firn
from object_stores import S3_SERVERS, client_environment


@pytest.mark.parametrize("kind", S3_SERVERS)
def test_a_database_lives_in_a_bucket(kind, tmp_path, monkeypatch):
    if reason := kind.missing():
        pytest.skip(reason)
    rows = {b"%04d" % number: random.Random(number).randbytes(1000) for number in range(3000)}
    with kind() as server:
        environment = client_environment()
        for name in os.environ.keys() - environment.keys():
            monkeypatch.delenv(name)
        for name, value in environment.items():
            monkeypatch.setenv(name, value)
        url = server.url("app")
        with firn.open(tmp_path / "first", archive=url) as database:
            database.update(rows)
            database.compact_range()
            database.sync_archive()
            before = database.archive_status()["archived_sequence"]
            with firn.open_archive_reader(url) as reader:
                database.delete_range("2", None)
                database.sync_archive()
                reader.catch_up()
                assert (reader[b"1234"], reader.get(b"2345")) == (rows[b"1234"], None)
        assert firn.verify_archive(url)["damage"] == []
        with firn.open(tmp_path / "second", archive=url, local_bytes_max=1 << 20) as database:
            assert len(database) == 2000
        firn.restore_archive(url, tmp_path / "restored", sequence=before)
    with firn.open(tmp_path / "restored") as restored:
        assert dict(restored.scan()) == rows
