# SPDX-License-Identifier: Apache-2.0
"""Follows the operations pages of docs/server on real nodes.

Each host is a loopback address with its own /etc, /var/lib, /var/backups and /usr/local/bin. A
shell function stands in for systemctl; tests/install covers the service under systemd."""
import json
import pathlib
import random
import re
import shlex
import shutil
from collections.abc import Iterator

import pytest

from mixed_sample import LEASED, contents, sample_in, write_sample
from pages import DOCS, Shell, sections
from program import PROGRAM
from releases import LAST_RELEASE, build
from waiting import until

TOOLS = ("age", "curl", "etcdctl", "jq", "prometheus", "promtool", "strace", "systemd-analyze",
         "zstd")
pytestmark = pytest.mark.skipif(not all(map(shutil.which, TOOLS)), reason=f"needs {TOOLS}")

NODES = (1, 2, 3)
ENDPOINTS = "db1:7101,db2:7101,db3:7101"
SYSTEMCTL = r"""
systemctl() {
  local as_firn='setpriv --reuid firn --regid firn --clear-groups env -i -C /var/lib
                 PATH=/usr/local/bin:/usr/bin:/bin'
  case "$*" in
    'start firn' | 'enable --now firn')
      rm -f /var/lib/ready
      $as_firn firn serve --config /etc/firn/firn.toml --ready-file ready &>> ~/$HOST.log &
      echo $! > /var/lib/pid
      until [ -e /var/lib/ready ]; do kill -0 $!; sleep 0.05; done ;;
    'stop firn' | 'disable --now firn')
      if kill "$(< /var/lib/pid)"; then tail -f -s 0.05 --pid "$(< /var/lib/pid)" /dev/null; fi ;;
    'start firn-backup.service')
      $as_firn $(grep -s = /etc/firn/backup.env) \
        $(sed -En 's/^(Environment|ExecStart)=//p' /etc/systemd/system/$2) ;;
    'enable --now firn-backup.timer') systemd-analyze verify /etc/systemd/system/firn-backup.* ;;
    daemon-reload) ;;
    *) return 1 ;;
  esac
}
export -f systemctl
"""


class Hosts:
    """The hosts db1 to db4, which share a working directory."""

    def __init__(self, shell: Shell) -> None:
        self.shell = shell
        self.sample: object = None
        self.programs: dict[int, str | pathlib.Path] = dict.fromkeys((*NODES, 4), PROGRAM)
        shell.run(SYSTEMCTL + f"export FIRN_ENDPOINTS={ENDPOINTS} ETCDCTL_ENDPOINTS=db1:2379")
        for host in self.programs:
            shell.run(f"""(umask 022; mkdir db{host}; cd db{host}
                mkdir -p etc/firn etc/systemd/system var/backups var/lib usr/local/bin
                chmod 777 var/lib
                touch usr/local/bin/firn etc/firn/firn.toml
                printf '%s:x:%s:%s::/:/bin/sh\n' root 0 0 firn 999 999 > etc/passwd
                printf '%s:x:%s:\n' root 0 firn 999 > etc/group
                echo 'hosts: files' > etc/nsswitch.conf
                for n in 1 2 3 4; do echo 127.0.1.$n db$n; done > etc/hosts)""")

    def _on_host(self, commands: str, host: int) -> str:
        script = f"""
            for path in /etc /var/lib /var/backups /usr/local/bin; do
              mount -n --bind db{host}$path $path
            done
            mount -n --bind -o ro {shlex.quote(str(self.programs[host]))} /usr/local/bin/firn
            HOST=db{host} PATH=/usr/local/bin:$PATH\n{commands}"""
        return f"unshare --mount bash -euo pipefail -c {shlex.quote(script)}"

    def run(self, commands: str, host: int = 1) -> str:
        return self.shell.run(self._on_host(commands, host))

    def follow(self, host: int, page: str, *headings: str) -> str:
        return self.run(commands_of(page, *headings), host)

    def fail(self, commands: str) -> str:
        return self.run(f"if {{ {commands}\n}}; then exit 1; fi")

    def await_success(self, command: str) -> None:
        self.shell.await_success(self._on_host(command, 1))

    def configure(self, host: int, **overrides: str) -> None:
        address = f"127.0.1.{host}"
        settings = {"data": "/var/lib/firn", "join": ENDPOINTS, "listen": f"{address}:7101",
                    "peer_listen": f"{address}:7201", "http_listen": f"{address}:7301",
                    "etcd_listen": f"{address}:2379", "bootstrap": "majority", **overrides}
        (self.shell.directory / f"db{host}/etc/firn/firn.toml").write_text("".join(
            f'{name.replace("_", "-")} = "{value}"\n' for name, value in settings.items()))

    def start(self, count: int = 3, **settings: str) -> None:
        """Starts a cluster in which host numbers are node IDs, and writes one key."""
        for host in NODES[:count]:
            # Without a join list, the first node does not wait for the others.
            self.configure(host, join="" if host == 1 else ENDPOINTS, **settings)
            self.run("systemctl start firn", host)
            self.configure(host, **settings)
        self.run("firn put user:1 Alice")
        self.expect_voters(*NODES[:count])

    def start_with_sample(self, count: int = 3) -> None:
        self.start(count)
        self.write_sample()

    def write_sample(self, url: str = "firn://127.0.1.1?") -> None:
        write_sample(f"{url}timeout=60s")
        self.sample = sample_in(self.dump())

    def dump(self, flags: str = "--no-etcd") -> str:
        return self.run(f"firn dump --timeout 60 {flags} 2> /dev/null")

    def expect_voters(self, *hosts: int) -> None:
        """Waits until exactly these hosts are members, vote, and have the key and any sample."""
        wanted = json.dumps([[f"127.0.1.{host}:7101", False, 0] for host in hosts])
        self.await_success("firn members --json | jq -e "
                           f"'[.members[] | [.client_address, .learner, .lag]] | sort == {wanted}'")
        for host in hosts:
            self.await_success(f"firn get user:1 --stale 0 --node db{host}:7101 | grep -x Alice")
            if self.sample:
                assert sample_in(self.dump(f"--no-etcd --node db{host}:7101")) == self.sample

    def install(self, program: str | pathlib.Path, *hosts: int) -> None:
        for host in hosts:
            self.programs[host] = program
            self.run("systemctl stop firn; systemctl start firn", host)
            self.run(commands_of("upgrade", "Upgrade a node").replace("db3", f"db{host}"))
            self.run(f"firn put restarted {host}")

    def restore(self) -> None:
        for host in NODES:
            self.follow(host, "backup", "Stop every node")
        self.follow(2, "backup", "Restore one node")
        self.expect_voters(2)
        for host in (1, 3):
            self.follow(host, "backup", "Start the others")
        self.expect_voters(*NODES)

    def copy_from_backup(self, *headings: str) -> None:
        """Runs the temporary node in the background, where a reader uses a second terminal."""
        self.run(commands_of("backup", "Start a temporary node").rstrip() +
                 " &> scratch.log &\necho $! > scratch.pid")
        self.await_success("grep 'serving .*17101' scratch.log")
        self.follow(1, "backup", *headings)
        # SIGTERM stands in for Ctrl-C, because a background job ignores SIGINT.
        self.run("kill $(< scratch.pid); tail -f -s 0.05 --pid $(< scratch.pid) /dev/null")
        self.follow(1, "backup", "Clean up")

    def load(self, keys: int, rounds: int = 1) -> None:
        """Writes incompressible entries of about 1 KiB in random order."""
        rng = random.Random(1)
        with open(self.shell.directory / "batch", "w", encoding="ascii") as batch:
            for key in rng.sample(range(keys), keys):
                print(f"put {key:08} {rng.randbytes(500).hex()}", file=batch)
        self.run("firn batch --file batch --at-once 1000\n" * rounds)

    def damage(self, host: int) -> str:
        """Corrupts one block, and returns the name of its table."""
        self.load(200)
        self.run(f"firn get user:1 --node db{host}:7101; systemctl stop firn", host)
        table = max(self.shell.directory.glob(f"db{host}/var/lib/firn/store-*/*.sst"),
                    key=lambda path: path.stat().st_size)
        with open(table, "r+b") as file:
            file.seek(50_000)
            file.write(b"damage")
        self.run("systemctl start firn", host)
        return table.name


def commands_of(page: str, *headings: str) -> str:
    return "".join(sections(f"server/{page}.md")[heading] for heading in headings)


def table_of(page: str, heading: str) -> list[list[str]]:
    """Returns the body of the table in a section, without backticks."""
    section = (DOCS / f"{page}.md").read_text().split(f"## {heading}\n")[1].split("\n#")[0]
    rows = re.findall(r"(?m)^\| (.*) \|$", section)[1:]
    assert rows
    return [[cell.strip(" `") for cell in row.split("|")] for row in rows]


@pytest.fixture(name="hosts")
def _hosts(tmp_path: pathlib.Path) -> Iterator[Hosts]:
    with Shell(tmp_path) as shell:
        yield Hosts(shell)


@pytest.fixture(name="old")
def _old() -> pathlib.Path:
    return build(LAST_RELEASE)


def test_member_is_added_and_removed(hosts: Hosts) -> None:
    hosts.start_with_sample()
    assert hosts.follow(1, "members", "List the members").count("voter") == 3
    hosts.configure(4)
    hosts.follow(4, "members", "Add a node to the cluster")
    hosts.expect_voters(1, 2, 3, 4)
    hosts.follow(1, "members", "Remove a member")
    hosts.await_success("curl -s db4:7301/readyz | grep removed")
    hosts.follow(4, "members", "Retire its host")
    hosts.expect_voters(*NODES)


def test_learner_replaces_a_voter(hosts: Hosts) -> None:
    hosts.start_with_sample()
    hosts.configure(4)
    hosts.follow(4, "members", "Start a learner")
    hosts.await_success("firn members | grep -E 'learner.* 0 +active'")
    hosts.follow(4, "members", "Swap it for the voter")
    hosts.follow(3, "members", "Retire its host")
    hosts.expect_voters(1, 2, 4)


def test_backups_rotate_only_after_a_success(hosts: Hosts) -> None:
    hosts.start(1)
    hosts.run("mkdir /var/backups/firn; touch /var/backups/firn/200001{10..29}T030000Z.firn")
    hosts.follow(1, "backup", "Schedule nightly backups")
    kept = hosts.run("ls /var/backups/firn").split()
    assert (len(kept), kept[0], kept[-1]) == (15, "20000117T030000Z.firn", "latest")
    hosts.run("systemctl start firn-backup.service; systemctl stop firn")
    kept = hosts.run("ls /var/backups/firn").split()
    hosts.fail("systemctl start firn-backup.service")
    assert hosts.run("ls /var/backups/firn").split() == kept


def test_encrypted_backup_restores_only_whole_and_with_its_key(hosts: Hosts) -> None:
    hosts.start(1)
    secret = random.Random(1).randbytes(16).hex()
    hosts.run(f"firn put secret {secret}")
    page = sections("data/backup.md")
    encrypt = page["Compress and encrypt a backup"].replace(" $db", "")
    hosts.run(encrypt)
    hosts.run(f"firn backup plain; grep -q {secret} plain")
    backup = hosts.shell.directory / "backup.firn.zst.age"
    encrypted = backup.read_bytes()
    assert secret.encode() not in encrypted
    hosts.fail(f"zstd -d < {backup.name}")

    hosts.run("systemctl stop firn")
    hosts.fail(encrypt.partition("pipefail")[2])
    assert backup.read_bytes() == encrypted, "a failed backup replaced the last one"

    restore = page["Restore an encrypted backup"]
    hosts.run(f"age-keygen -o other.key; head -c -1 {backup.name} > truncated")
    hosts.fail(restore.replace("backup.key", "other.key"))
    hosts.fail(restore.replace(backup.name, "truncated"))
    hosts.run(restore + "rm -r /var/lib/firn; mv decrypted /var/lib/firn;"
                        "chown -R firn: /var/lib/firn; systemctl start firn")
    assert hosts.run("firn get secret") == secret


def test_deleted_value_remains_where_the_encryption_page_says(hosts: Hosts) -> None:
    def holders() -> set[str]:
        hosts.run("firn backup db1/backup.firn --force")
        files = [hosts.shell.directory / "db1/backup.firn",
                 *hosts.shell.directory.glob("db1/var/lib/firn/*/*.*")]
        return {path.suffix for path in files if secret.encode() in path.read_bytes()}

    hosts.start(1, compression="none")
    secret = random.Random(1).randbytes(16).hex()
    # Among other rows, one deleted value is not worth a compaction. Alone, it would start one.
    (hosts.shell.directory / "rows.jsonl").write_text("".join(
        json.dumps({"key": f"row:{number}", "value": 1000 * "x"}) + "\n" for number in range(1000)))
    hosts.run(f"""firn load rows.jsonl; firn put secret {secret}
        firn flush; firn compact --all --node db1:7101; firn del secret""")
    assert holders() == {".sst", ".wal", ".firn"}
    hosts.run("firn compact --all --node db1:7101")
    hosts.await_success(f"! grep -q {secret} /var/lib/firn/store-*/*.sst")
    assert holders() == {".wal"}


def test_restore_returns_the_cluster_to_the_backup(hosts: Hosts) -> None:
    hosts.start_with_sample()
    hosts.run("etcdctl put /app/config before")
    hosts.follow(2, "backup", "Schedule nightly backups")
    hosts.run("firn del user:1; etcdctl put /app/config after")
    hosts.restore()
    assert hosts.run("etcdctl get /app/config --print-value-only") == "before\n"


def start_with_client_certificates(hosts: Hosts) -> None:
    """Starts a node whose only user has no password, as in docs/server/cluster.md."""
    hosts.shell.run("""
        new() { openssl req -x509 -newkey rsa -noenc -keyout $1.key -out $1.pem -subj /CN="$@"; }
        new ca
        new root -CA ca.pem -CAkey ca.key
        new node -CA ca.pem -CAkey ca.key -addext subjectAltName=DNS:db1,IP:127.0.0.1,IP:127.0.1.1
        install -Dt db1/etc/firn/tls ca.pem node.*
        export {FIRN_CLIENT_TLS_CA,ETCDCTL_CACERT}=ca.pem
        export {FIRN_CLIENT_TLS,ETCDCTL}_{CERT=root.pem,KEY=root.key}""")
    hosts.start(1, tls_certificate="/etc/firn/tls/node.pem", tls_key="/etc/firn/tls/node.key",
                tls_client_ca="/etc/firn/tls/ca.pem", tls_client_certificates="required")
    hosts.run("etcdctl user add root --no-password; etcdctl role add root;"
              "etcdctl user grant-role root root; etcdctl auth enable")


@pytest.mark.parametrize("has_users", [False, True])
def test_deleted_keys_come_back_whole_and_others_stay(hosts: Hosts, has_users: bool) -> None:
    if has_users:
        start_with_client_certificates(hosts)
        hosts.follow(1, "backup", "Credentials for backups")
        folder = hosts.shell.directory
        hosts.write_sample(f"firns://127.0.1.1?ca={folder}/ca.pem&cert={folder}/root.pem"
                           f"&key={folder}/root.key&")
    else:
        hosts.start_with_sample(1)
    hosts.run(r"printf 'a\0\377\\\n\n' > original; firn put user:1 --file original --ttl 1d;"
              "firn put user:10 Jo; firn put --etcd /app/config --file original --ttl 1d")
    hosts.follow(1, "backup", "Schedule nightly backups")
    saved = contents(hosts.dump())
    hosts.run("firn del user:1; firn del --prefix order:; firn keyspace drop sessions --yes;"
              "etcdctl del /app/config; firn keyspace drop empty --yes; firn put user:10 Joe;"
              "firn put --keyspace orders order:reserved pie")
    hosts.copy_from_backup("Copy a firn.v1 key", "Copy a prefix", "Copy a keyspace",
                           "Copy an etcd key")
    del saved["empty", None]
    assert contents(hosts.dump()) == {**saved, ("", b"user:10"): (b"Joe", 0),
                                      ("orders", b"order:reserved"): (b"pie", 0)}
    original = (hosts.shell.directory / "original").read_bytes()
    assert contents(hosts.dump("--etcd")) == {("", b"/app/config"): (original, LEASED)}
    hosts.run("etcdctl get /app/config --rev 2 --print-value-only | head -c -1 | cmp - original")


def test_a_restore_drill_adds_nothing_to_the_archive(hosts: Hosts) -> None:
    hosts.run("openssl rand -hex 32 > /etc/firn/archive.key; chown firn /etc/firn/archive.key")
    hosts.start(1, archive="/var/lib/archive", archive_key_file="/etc/firn/archive.key",
                archive_local_limit="1GiB", archive_retention="30d")
    hosts.run("echo FIRN_ARCHIVE_KEY_FILE=/etc/firn/archive.key > /etc/firn/backup.env")
    hosts.shell.run("export FIRN_ARCHIVE_KEY_FILE=/etc/firn/archive.key")
    hosts.follow(1, "backup", "Schedule nightly backups")
    hosts.copy_from_backup("Copy a firn.v1 key")
    hosts.run("systemctl stop firn; firn restore /var/lib/archive --data restored "
              "--archive-key-file /etc/firn/archive.key")


def test_first_node_rejoins_after_losing_its_disk(hosts: Hosts) -> None:
    hosts.start_with_sample()
    hosts.run("systemctl stop firn; rm -r db1/var/lib/firn")
    hosts.follow(1, "recovery", "A node lost its disk")
    hosts.expect_voters(*NODES)


def test_damaged_node_is_repaired_and_can_be_rebuilt(hosts: Hosts) -> None:
    hosts.start_with_sample()
    table = hosts.damage(3)
    hosts.await_success("grep -q 'repair finished' ~/db3.log")
    assert table in hosts.run("cat ~/db3.log")
    hosts.follow(3, "recovery", "Rebuild the node")
    hosts.expect_voters(*NODES)
    hosts.follow(1, "recovery", "Verify a node")


def test_damaged_single_node_is_salvaged(hosts: Hosts) -> None:
    hosts.start_with_sample(1)
    table = hosts.damage(1)
    assert table in hosts.fail(commands_of("recovery", "Verify a node").replace("db3", "db1"))
    output = hosts.follow(1, "recovery", "Salvage a single node")
    assert "lost:" in output and "Alice" in output
    hosts.run("find db1/var/lib/firn -mindepth 1 -delete")
    hosts.configure(1, join="")
    hosts.run("systemctl start firn")
    hosts.follow(1, "recovery", "Load the salvaged keys")
    hosts.expect_voters(1)


def test_survivor_recovers_from_quorum_loss(hosts: Hosts) -> None:
    hosts.start_with_sample()
    hosts.run("kill -9 $(cat db[12]/var/lib/pid)")
    hosts.await_success("curl -s db3:7301/readyz | grep 'no leader is known'")
    compare = shlex.quote(commands_of("recovery", "Compare the survivors"))
    output = hosts.run(f"echo no | SHELL=/bin/bash script -qc {compare} /dev/null", 3)
    assert re.search(r"term \d", output)
    hosts.follow(3, "recovery", "Recover one survivor")
    hosts.expect_voters(3)
    for host in (1, 2):
        hosts.follow(host, "recovery", "Rebuild the node")
    hosts.expect_voters(*NODES)
    hosts.run("firn put user:2 Bob")


def test_rollback_needs_the_backup_after_the_last_node(hosts: Hosts, old: pathlib.Path) -> None:
    hosts.programs = dict.fromkeys(NODES, old)
    hosts.start()
    hosts.follow(2, "upgrade", "Prepare")
    hosts.install(PROGRAM, 3, 2)
    hosts.await_success("firn transfer 3")
    hosts.await_success("grep 'the cluster level cannot rise' db3.log")
    hosts.run("etcdctl put mixed yes")
    hosts.install(old, 2, 3)
    assert hosts.run("etcdctl get mixed --print-value-only") == "yes\n"

    hosts.install(PROGRAM, 3, 2, 1)
    hosts.await_success("firn status | grep 'cluster level 10 of 10'")
    hosts.programs = dict.fromkeys(NODES, old)
    hosts.run("cd /var/backups; mkdir firn; mv before-upgrade.firn firn/latest", 2)
    hosts.restore()
    assert hosts.run("etcdctl get mixed") == ""


def test_sizing_example_uses_the_defaults_and_prints_its_result(hosts: Hosts) -> None:
    output = hosts.shell.follow("server/sizing.md", "Example", "Calculate")
    assert f"```text\n{output}```" in (DOCS / "server/sizing.md").read_text()
    defaults = hosts.shell.run("firn config show")
    for name in ("memtable", "log-segment", "request-memory"):
        size = int(hosts.shell.run(f"echo ${name.replace('-', '_')}"))
        assert re.search(rf"(?m)^{name}\W+{size}MiB", defaults)


def test_overwritten_node_stays_within_its_sizing(hosts: Hosts) -> None:
    memory, ram, disk = map(int, hosts.run(
        "data=50 hot=20 log_kept=8 memtable=8 log_segment=4 request_memory=130\n" +
        commands_of("sizing", "Calculate") + "echo $memory $ram $((tables + log))").split()[-3:])
    hosts.start(1, memory=f"{memory}MiB", log_kept="8MiB", memtable="8MiB", log_segment="4MiB",
                request_memory="130MiB")
    hosts.load(50 * 1024, rounds=12)
    # Fails if a compaction deletes a file meanwhile.
    hosts.await_success("du -sm /var/lib/firn > used")
    assert 50 <= int(hosts.run("cat used").split()[0]) <= disk
    assert int(hosts.run("grep VmHWM /proc/$(< /var/lib/pid)/status").split()[1]) <= ram * 1024
    assert "space amplification" in hosts.follow(1, "sizing", "Check a running node")


def test_slow_disk_shows_under_the_documented_names(hosts: Hosts) -> None:
    hosts.start(1)
    hosts.run("strace -f -p $(< /var/lib/pid) -e trace=fdatasync"
              " -e inject=fdatasync:delay_exit=60000 &> strace.log &")

    def diagnosis() -> str | None:  # It follows the median of recent syncs, so it needs recent writes.
        hosts.run("firn put user:2 Bob")
        said = hosts.follow(1, "slow-writes", "Ask the leader")
        return said if "currently slow: this node's disk is slow" in said else None

    stats = until(diagnosis, "the diagnosis of a slow disk")
    page = hosts.run("curl -fsS db1:7301/page/node_panels.js")  # The live page's labels.
    metrics = hosts.run("curl -fsS db1:7301/metrics")
    for _, in_stats, on_page, metric in table_of("server/slow-writes", "Signals"):
        assert in_stats in stats and on_page in page and metric in metrics


def test_prometheus_scrapes_every_node_and_answers_the_queries(hosts: Hosts) -> None:
    hosts.start()
    assert '"state"' in hosts.follow(1, "monitoring", "Check a node")
    hosts.run("firn put --keyspace orders --create key value", 1)  # For the query of keyspaces.
    shutil.copy(DOCS / "monitoring/alerts.yml", hosts.shell.directory)
    hosts.follow(1, "monitoring", "Scrape with Prometheus")
    hosts.run("prometheus --config.file prometheus.yml --storage.tsdb.path tsdb"
              " --web.listen-address 127.0.0.1:9090 &> prometheus.log &")
    queries = [query for query, _ in table_of("reference/metrics", "Useful queries")]
    for query in ["sum(firn_ready) == 3", *queries]:
        hosts.await_success("curl -s 127.0.0.1:9090/api/v1/query"
                            f" --data-urlencode 'query={query}' |"
                            "grep -F '\"value\"'")


@pytest.mark.parametrize("file", ["alerts.yml", "etcd-alerts.yml"])
def test_every_alert_has_a_remedy(file: str) -> None:
    alerts = (DOCS / "monitoring" / file).read_text().split("- alert: ")[1:]
    assert alerts
    for alert in alerts:
        for annotation in ("summary", "description"):
            assert re.search(rf'{annotation}: ("[^"]|>-\n {{12}}\S)', alert), alert
        for page, anchor in re.findall(r"docs/(\S+\.md)#?([\w-]*)", alert):
            headings = re.findall(r"(?m)^#+ (.*)", (DOCS / page).read_text().lower())
            anchors = [re.sub(r"[^\w -]", "", heading).replace(" ", "-") for heading in headings]
            assert not anchor or anchor in anchors, alert


def test_alerts_fire_for_a_lagging_node_and_a_dead_one(hosts: Hosts) -> None:
    series = {'firn_problem{problem="member_lagging",instance="db2"}': 1,
              'up{job="firn",instance="db3"}': 0}
    firing = ['{alertname="FirnMemberLags",instance="db2"}',
              '{alertname="FirnNodeDown",instance="db3"}']
    (hosts.shell.directory / "test.json").write_text(json.dumps({
        "rule_files": [str(DOCS / "monitoring/alerts.yml")],
        "tests": [{
            "interval": "1m",
            "input_series": [{"series": name, "values": f"{value}+0x10"}
                             for name, value in series.items()],
            "promql_expr_test": [{
                "expr": 'sum by (alertname, instance) (ALERTS{alertstate="firing"})',
                "eval_time": "10m",
                "exp_samples": [{"labels": labels, "value": 1} for labels in firing]}]}]}))
    assert "SUCCESS" in hosts.shell.run("promtool test rules test.json")
