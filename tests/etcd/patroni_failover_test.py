# SPDX-License-Identifier: Apache-2.0
"""PyPI's Patroni fails PostgreSQL over through Firn. Unlike patroni_test.py, this needs no sources.
The test runs this file in private namespaces, with which all of its processes end."""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import pytest

from patroni_test import POSTGRES, install_for_postgres
from servers import FirnAsEtcd, Server, in_network_namespace
from waiting import until


class Patroni(Server):
    wrapper = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups")

    def __init__(self, home: pathlib.Path, number: int, etcd: str) -> None:
        super().__init__(home)
        self.host = f"127.0.1.{number}"
        users = {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}}
        file = home / f"{number}.yaml"
        file.write_text(json.dumps({
            "scope": "test", "name": f"db{number}", "etcd3": {"host": etcd},
            "restapi": dict.fromkeys(("listen", "connect_address"), f"{self.host}:8008"),
            "bootstrap": {"dcs": {"loop_wait": 1}, "initdb": ["no-sync"]},
            "postgresql": {
                **dict.fromkeys(("listen", "connect_address"), f"{self.host}:5432"),
                "data_dir": f"{home}/{number}", "bin_dir": str(POSTGRES[-1]),
                "authentication": users, "parameters": {"unix_socket_directories": ""},
                "pg_hba": [f"host {name} all 127.0.0.0/8 trust" for name in ("all", "replication")]}}))
        self.launch([home / "python/bin/patroni", file], HOME=str(home), LANG="C.UTF-8")

    def sql(self, statement: str) -> str:
        self.check_alive()
        return subprocess.run([POSTGRES[-1] / "psql", "-qAt", "-h", self.host, "-U", "postgres", "-c",
                               statement], capture_output=True, text=True, check=False).stdout.strip()

    def is_primary(self) -> bool:
        return self.sql("select pg_is_in_recovery()") == "f"


def main(home: pathlib.Path) -> None:
    os.chdir(home)
    with FirnAsEtcd() as etcd, Patroni(home, 1, etcd.address) as first:
        until(first.is_primary, "the first node leads", first, etcd)
        assert first.sql("create table t as select 7 as n; select n from t") == "7"
        with Patroni(home, 2, etcd.address) as second:
            until(lambda: second.sql("select n from t") == "7", "the row is replicated", second)
            assert not second.is_primary()
            first.stop()
            until(second.is_primary, "the second node takes over", second, etcd)
            assert second.sql("insert into t values (8); select sum(n) from t") == "15"


def test_a_replica_takes_over_from_the_primary() -> None:
    if not POSTGRES:
        pytest.skip("PostgreSQL is not installed: apt-get install postgresql")
    if os.getuid() != 0:
        pytest.skip("needs root to create a network namespace")
    with tempfile.TemporaryDirectory(prefix="firn-patroni-") as home:
        install_for_postgres(f"{home}/python", "patroni[etcd3]==4.*", "psycopg[binary]")
        shutil.chown(home, "postgres")
        subprocess.run(in_network_namespace(sys.executable, __file__, home), check=True, timeout=600)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
