#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks what no compiler can: the glossary, dependencies, what tests read, and the docs.

`tidy.py [ROOT]` prints "path:line: rule: what to do" for each finding, and fails if there is one.
"""

import pathlib
import posixpath
import re
import subprocess
import sys

import links

# Former private names, and the terms of the field that replace them.
GLOSSARY = {
    "Catalog": "VersionSet", "EmptyRanges": "TombstoneSkipCache",
    "PatientFile": "ZeroFillingFile", "ReadScope": "ReadContext", "OperandFold": "MergeHelper",
    "PickForgotten": "PickDeleteOnlyCompaction", "half_is_over": "half_expired_at",
    "clean_up_to": "range_deletes_applied_to", "seen_from": "visible_sequence",
    "lacks_memory": "must_retry", "ShareBefore": "ApproximateFractionBefore",
    "LeftToParent": "ForkSafe", "Gathering": "Proposals::IsGroupDue", "ReadRounds": "ReadIndexQueue",
    "DiskWatch": "DiskStallDetector", "Auditor": "ConsistencyChecker",
    "PastRows": "HistoricalReader", "ServingNode": "KvService", "Vacancy": "DecideChange",
    "WaitingRoom": "PreJoinService", "MembershipCare": "MembershipMachine",
    "Encounter": "ProbeResult", "CausesOfSlowness": "DiagnoseLatency",
    "ProtocolSorter": "ConnectionMux", "DraftFile": "AtomicFile", "Arrival": "StartKind",
    "AuditSum": "ChecksumReport", "ToldEvents": "DeliveredEvents", "Weather": "FaultRates",
    "ConnectionTable": "ConnectionLimiter", "ConnectionQuota": "ConnectionLimiter",
    "ServerTls": "TlsCredentials", "AllowedProtocols": "AddressOptions",
    "ServiceContext": "the service's own struct, such as KvService", "RpcCounts": "CallCounts",
    "DuplexCall": "GrpcStreamCall", "RequestListener": "GuardedStream",
    "Refusal": "RpcError, HandshakeError, TxnError or MembershipError",
}
FORMER_NAME = re.compile(rf"\b({'|'.join(GLOSSARY)})\b")
SOURCE_PATH = re.compile(r"`([\w/]+\.(?:h|cc))`")

# The top-level folders of src, as docs/internals/README.md lists them. Each uses only earlier ones.
LAYERS = ("base env format wal memtable sstable db archive bindings json limits net rpc raft etcd "
          "replica peer client cluster server cli").split()
SERVICES = ("src/cluster/", "src/server/")
# Third-party headers that only some places may include.
GUARDED_HEADERS = [
    ("leveldb/", ("src/bindings/leveldb/", "src/cli/import/leveldb_reader.cc", "bench/",
                  "tests/leveldb/")),
    ("nlohmann/", (*SERVICES, "src/json/", "src/archive/s3/", "src/cli/node/", "bench/", "tests/")),
    ("simdjson", ("src/cli/transfer/json_text.cc",)),
    ("curl/", ("src/archive/s3/http_client.cc",)),
    ("expat", ("src/archive/s3/xml.cc",)),
    ("CLI/", ("src/cli/common/command_line.cc", "bench/")),
    ("asio", ("src/peer/",)),
    ("openssl/", ("src/archive/s3/http_server_testing.", "src/archive/s3/mock_s3_testing.",
                  "src/archive/encryption/cipher.cc", "src/archive/encryption/openssl_exit.cc",
                  "bench/rivals/wire/socket.h",
                  "src/net/", "src/rpc/", "src/peer/", "src/client/http2/", *SERVICES)),
    ("nghttp2/", ("src/rpc/", "src/client/http2/")),
    ("llhttp", ("src/rpc/http/",)),
    ("grpc", ("src/rpc/", *SERVICES, "src/client/", "bench/rivals/beside_etcd/")),
    ("google/protobuf", ("src/rpc/", *SERVICES, "src/client/", "src/cli/", "bench/rivals/beside_etcd/")),
    ("firn/v1/", (*SERVICES, "src/client/", "src/cli/", "bench/rivals/beside_etcd/",
                  "fuzz/request_fuzz.cc")),
    ("toml++/", ("src/server/config/config_loader.cc",)),
]
# Only tests and benchmarks use gRPC's library or stubs, as an independent peer.
GRPC_LIBRARY = re.compile(r"^grpc(?!.*\.pb\.h$)|\.grpc\.pb\.h$")
# What lies behind the fronts of the engine and the replica. No product code outside the folder
# reaches these headers, so an edit to one recompiles nothing above it.
BEHIND_FRONTS = {
    "src/db/": ("engine_core.h", "compaction/compactor.h", "follow/follower.h", "repair/scrubber.h",
                "tree/tree.h", "write/flusher.h", "write/write_path.h"),
    "src/replica/": ("driver.h", "node/driver_context.h"),
}
TEST_CODE = re.compile(r"(^fuzz/|tests?/|_test|testing).*\.(cc|h|py|js|go)$|CMakeLists\.txt$")
FOR_TESTS = re.compile(r"((env|stores)/testing/|golden/|_testing\.h$|^gtest/)")
# Time, randomness and threads go through interfaces, so that tests can control them.
# Each row: pattern, what to use instead, places that are exempt.
SYSTEM_FACILITIES = [
    (r"std::(recursive_|shared_|timed_)?mutex\b|std::condition_variable", "base/mutex.h",
     ("src/base/mutex.h", "clients/python/extension/")),
    (r"\bsleep_(for|until)\b|\bu?sleep\(", "env/scheduler.h", ("src/env/", "bench/")),
    (r"\b(steady|system|high_resolution)_clock::now", "base/clock.h",
     ("src/base/clock.h", "bench/")),
    (r"\bs?rand\(|std::random_device|std::mt19937", "base/random.h", ("src/base/random.cc",)),
    (r"std::j?thread\b(?!::)", "env/scheduler.h",
     ("src/env/", "bench/", "clients/python/extension/")),
]
STRING = re.compile(r'"(\\.|[^"\\])*"')
INCLUDE = re.compile(r'^\s*#\s*include\s+(["<])([^">]+)[">]')
INVARIANT = re.compile(r"\bI-[A-Z]\d+\b")
METHOD = re.compile(r"`([A-Z]\w+)::(\w+)`")
BANNER = re.compile(r"\s*// *(---|===)")
FRIEND = re.compile(r"\bfriend\s+(?:class\s+|struct\s+)?(?:\w+::)*(\w+)(?:<.*>)?;")
# A relative path that climbs, after a name for the root of the repository if there is one.
CLIMB = re.compile(r"""(\b(?:\w*ROOT|SOURCE|(?:PROJECT|CMAKE)_SOURCE_DIR)\b[}\s/+,]*"""
                   r"""|\b(?:RunFile|SourcePath)\()?"""
                   r"""["']?((?:/?(?<![\w.])\.\.(?![\w.]))+)""")
PYTHON_CLIMB = re.compile(r"\b(__file__|ROOT|SOURCE)\b\)?(?:\.resolve\(\))?"
                          r"((?:\.parents\[\d+\]|\.parent\b)+)")
USER_PAGE = re.compile(r"docs/(?!internals/).*|(clients/\w+/)?README\.md|CHANGELOG\.md")
FOR_MAINTAINERS = [
    (re.compile(r"^#+ (What is tested|Tests)$"), "move this section to docs/internals/testing.md"),
    (re.compile(r"^```golden"), "show what a user types; move the transcript to testdata/"),
    (re.compile(r"[`(](\.\./)*(src|tests|fuzz|internals/decisions)/"),
     "move this path to docs/internals"),
    (INVARIANT, "state the rule instead of its number"),
]
# No other page for users names earlier releases. This one lists them, below the current one.
CHANGELOG = "CHANGELOG.md"
VERSION = re.compile(r"(?<![\w.])\d+\.\d+\.\d+(?:-pre)?(?!\.?\d)")
COMMIT = re.compile(r"\b(?=\d*[a-f])(?=[a-f]*\d)(?:[\da-f]{7,12}|[\da-f]{40})\b")
FIGURE = r"\d[\d,.]*(?: ?[^\s\d,;/()]{1,3})?"  # With a short unit.
TWO_FIGURES = re.compile(rf"{FIGURE}(?:(?: and |, | ?/ ?){FIGURE})+|{FIGURE} \([\d.]+-[\d.]+\)"
                         rf"|{FIGURE}[^;.]*; {FIGURE}.*")
LIMITS_SOURCE, LIMITS_PAGE = "src/limits/limit.cc", "docs/reference/limits.md"
LIMIT_CASE = r'case (k\w+):\s+return \{\s*"(\w+)"'
EXPECTED_LIMIT = r'(?:ExpectedLimit \w+\(Limit::|expected_limit\(\w+, ")(\w+)'
# A failed RpcStatus that is built from its fields has no cause, which only etcd's port allows.
BARE_STATUS = re.compile(r"\{\s*(?:rpc::)?RpcCode::k(?!Ok\b)")
SERVES_FIRN = re.compile(r"src/(?:rpc/(?!http/)|server/(?!etcd/|member/rpc_error\.cc))")
HOME_FOLDER = re.compile(r"""["'](~|/home|/root)/|Path\.home\(|expanduser\(|homedir\(""")


def is_test(path: str) -> bool:
    return path.startswith("tests/") or re.search(r"_(test|testing)\.(cc|h)$", path) is not None


def closure(reach: dict[str, set[str]]) -> dict[str, set[str]]:
    """Adds to each set what its members reach."""
    for via in reach:
        for reached in reach.values():
            if via in reached:
                reached |= reach[via]
    return reach


def read_parts(tree: "Tree") -> dict[str, set[str]]:
    """Maps each folder of src to those that it links, directly or not, as its CMake file says."""
    folders, uses = {}, {}
    for path in tree.paths:
        if path.startswith("src/") and path.endswith("/CMakeLists.txt"):
            folder = posixpath.dirname(path)
            text = re.sub(r"#.*", "", "\n".join(tree.lines(path)))
            folders.update(dict.fromkeys(re.findall(r"firn_part\((\w+)", text), folder))
            linked = " ".join(re.findall(r"target_link_libraries\(\w+([^)]*)", text))
            uses[folder] = " ".join(re.findall(r"USES([a-z0-9_\s]+)", text)).split() + [
                name or "db" for name in re.findall(r"\bfirn(?:_(\w+)|\b)", linked)]
    return closure({folder: {folders[name] for name in names if name in folders} - {folder}
                    for folder, names in uses.items()})


class Tree:
    """The files of a repository, and the findings so far."""

    def __init__(self, root: str) -> None:
        self.root = pathlib.Path(root)
        listed = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard"],
                                cwd=self.root, check=True, capture_output=True, text=True).stdout
        self.paths = sorted({p for p in listed.splitlines() if (self.root / p).is_file()})
        self.findings: list[tuple[str, int, str, str]] = []
        self.parts = read_parts(self)
        # For each folder of src, the folders that it includes, with the first line that does.
        self.includes: dict[str, dict[str, tuple[str, int]]] = {}
        # For each file of src but tests, the files that include it, with their lines.
        self.includers: dict[str, list[tuple[str, int]]] = {}
        self.invariants = self.matches("docs/internals/invariants.md", r"\*\*(I-[A-Z]\d+)\b")
        self.built = {posixpath.normpath(posixpath.join(posixpath.dirname(path), name))
                      for path in self.paths if path.endswith("CMakeLists.txt")
                      for name in self.matches(path, r"[\w./]+\.cc")}
        self.dev_commands = self.matches("dev", r"(?m)^cmd_(\w+)\(")
        releases = "\n".join(self.lines(CHANGELOG)) if CHANGELOG in self.paths else ""
        self.earlier_releases = re.findall(r"(?m)^\| (\d\S+) \|", releases)[1:]
        self.identifiers = {name for path in self.paths if path.endswith((".cc", ".h", ".rs"))
                            for name in self.matches(path, r"\w+")}

    def lines(self, path: str) -> list[str]:
        return (self.root / path).read_text(encoding="utf-8", errors="replace").splitlines()

    def matches(self, path: str, pattern: str) -> set[str]:
        exists = (self.root / path).is_file()
        return set(re.findall(pattern, "\n".join(self.lines(path)))) if exists else set()

    def report(self, path: str, line: int, rule: str, message: str) -> None:
        self.findings.append((path, line, rule, message))


def check_uses(tree: Tree, path: str, number: int, name: str) -> None:
    """Checks one include of a file in src against the USES of its folder."""
    folder, target = posixpath.dirname(path), posixpath.dirname("src/" + name)
    if target == folder or target not in tree.parts or name.endswith(".pb.h") or "/" not in name:
        return
    if target not in tree.parts.get(folder, ()):
        tree.report(path, number, "dependency", f"{folder}/CMakeLists.txt does not use {target}")


def check_order(tree: Tree, path: str, number: int, name: str) -> None:
    """Checks one include of a file in src against LAYERS, and notes it for later checks."""
    if not (tree.root / "src" / name).is_file():
        return
    if not is_test(path):
        tree.includers.setdefault("src/" + name, []).append((path, number))
    layer, used = path.split("/")[1], name.split("/")[0]
    if layer not in LAYERS:
        tree.report(path, number, "order",
                    f"add src/{layer} to LAYERS and docs/internals/README.md")
    elif used in LAYERS[LAYERS.index(layer) + 1:]:
        tree.report(path, number, "order", f"src/{layer} may not use the later src/{used}")
    folder, target = posixpath.dirname(path), posixpath.dirname("src/" + name)
    if layer == used and folder != target and not is_test(path):
        tree.includes.setdefault(folder, {}).setdefault(target, (path, number))


def check_circles(tree: Tree) -> None:
    """LAYERS excludes circles between top-level folders. This finds those inside one."""
    reach = closure({folder: set(used) for folder, used in tree.includes.items()})
    for folder, used in tree.includes.items():
        for target, (path, number) in used.items():
            if folder in reach.get(target, ()):
                tree.report(path, number, "circle", f"{folder} and {target} use each other")


def check_fronts(tree: Tree) -> None:
    for folder, names in BEHIND_FRONTS.items():
        hidden = {folder + name: name for name in names}  # With the name that each one reaches.
        pending = list(hidden)
        while pending:
            header = pending.pop()
            for path, number in tree.includers.get(header, ()):
                if not path.startswith(folder):
                    tree.report(path, number, "front", f"only {folder} may reach {hidden[header]}")
                elif path not in hidden:
                    hidden[path] = hidden[header]
                    pending.append(path)


def check_include(tree: Tree, path: str, number: int, kind: str, name: str) -> None:
    if path.startswith("include/firn/"):
        is_standard = kind == "<" and re.fullmatch(r"[a-z_0-9]+|std\w+\.h", name)
        if not is_standard and not name.startswith("firn/"):
            tree.report(path, number, "public-header", f"{name}: only the standard and firn/")
    elif path.startswith("src/") and not is_test(path):
        check_uses(tree, path, number, name)
        if GRPC_LIBRARY.search(name):
            tree.report(path, number, "third-party", f"{name}: call through src/client/http2")
    if path.startswith("src/") and kind == '"':
        check_order(tree, path, number, name)
    if path.startswith(("src/", "include/", "bench/")) and not is_test(path) and (
            FOR_TESTS.search(name) and not FOR_TESTS.search(path)):
        tree.report(path, number, "test-seam", f"{name} is for tests")
    for header, places in GUARDED_HEADERS:
        if name.startswith(header) and not path.startswith(places):
            tree.report(path, number, "third-party", f"{name} is for {', '.join(places)}")


def check_dependencies(tree: Tree, path: str, number: int, line: str) -> None:
    if include := INCLUDE.match(line):
        check_include(tree, path, number, include[1], include[2])
    code = STRING.sub('""', line).split("//")[0]
    for pattern, instead, places in SYSTEM_FACILITIES:
        is_exempt = path.startswith(places) or (is_test(path) and "thread" in pattern)
        if not is_exempt and re.search(pattern, code):
            tree.report(path, number, "determinism", f"use {instead}")


def check_friend(tree: Tree, path: str, number: int, name: str) -> None:
    """A friend is a part of its class if the same header or its source defines it."""
    stem = posixpath.splitext(path)[0]
    definition = rf"\b(?:class|struct)\s[^;{{(]*?\b{name}(?:\s+final)?\s*(?::[^:;][^;]*?)?{{"
    if not any(tree.matches(stem + suffix, definition) for suffix in (".h", ".cc")):
        tree.report(path, number, "friend", f"hand {name} what it uses")


def leaves_repository(path: str, line: str) -> bool:
    """Whether a path in this line of a test starts in a home folder or climbs above the root."""
    depth = path.count("/")
    for root, steps in CLIMB.findall(line):
        if steps.count("..") > (0 if root else depth):
            return True
    for start, steps in PYTHON_CLIMB.findall(line):
        climbed = steps.count(".parent") + sum(map(int, re.findall(r"\d+", steps)))
        if climbed > (depth + 1 if start == "__file__" else 0):
            return True
    return HOME_FOLDER.search(line) is not None


def check_is_built(tree: Tree, path: str) -> None:
    """A test that no CMake file names never runs."""
    if path not in tree.built:
        tree.report(path, 1, "unbuilt", f"add it to {posixpath.dirname(path)}/CMakeLists.txt")


def check_user_page(tree: Tree, path: str) -> None:
    for number, line in enumerate(tree.lines(path), 1):
        for pattern, remedy in FOR_MAINTAINERS:
            if pattern.search(line):
                tree.report(path, number, "audience", remedy)


def check_history(tree: Tree, path: str) -> None:
    for number, line in enumerate(tree.lines(path), 1):
        for commit in COMMIT.findall(line):
            tree.report(path, number, "history", f"{commit}: name a version or a cluster level")
        for version in VERSION.findall(line):
            if version in tree.earlier_releases and path != CHANGELOG:
                tree.report(path, number, "history", f"{version}: move this to {CHANGELOG}")


def check_cells(tree: Tree, path: str) -> None:
    for number, line in enumerate(tree.lines(path), 1):
        for cell in map(str.strip, line.split("|") if line.startswith("|") else ()):
            if TWO_FIGURES.fullmatch(cell):
                tree.report(path, number, "cell", f'"{cell}": give each figure its own cell')


def check_document(tree: Tree, path: str) -> None:
    is_for_users = USER_PAGE.fullmatch(path)
    if is_for_users:
        check_user_page(tree, path)
        check_history(tree, path)
    if is_for_users or path.startswith("bench/"):
        check_cells(tree, path)
    fenced = False
    for number, line in enumerate(tree.lines(path), 1):
        fenced ^= line.startswith("```")
        for command in re.findall(r"\./dev ([a-z]\w*)", line):
            if command not in tree.dev_commands:
                tree.report(path, number, "command", f"./dev has no command {command}")
        if fenced:
            continue
        for name in SOURCE_PATH.findall(line):
            if not any(f"/{known}".endswith(f"/{name}") for known in tree.paths):
                tree.report(path, number, "link", f"{name} does not exist")
        for names in METHOD.findall(line):
            if not tree.identifiers.issuperset(names):
                tree.report(path, number, "link", f"{'::'.join(names)} is not in the source")
        for problem in links.broken_links(tree.root, path, line):
            tree.report(path, number, "link", problem)


def check_named_pages(tree: Tree, path: str) -> None:
    for number, line in enumerate(tree.lines(path), 1):
        for problem in links.broken_names(tree.root, line) if "docs/" in line else ():
            tree.report(path, number, "link", problem)


def check_limits(tree: Tree) -> None:
    """Each limit has a row in the manual, and a test that exceeds it."""
    if LIMITS_SOURCE not in tree.paths:
        return
    documented = tree.matches(LIMITS_PAGE, r"(?m)^\| `(\w+)` \|")
    tested = {name for path in tree.paths if path.endswith(("_test.cc", "_test.py"))
              for name in tree.matches(path, EXPECTED_LIMIT)}
    for constant, name in re.findall(LIMIT_CASE, "\n".join(tree.lines(LIMITS_SOURCE))):
        if name not in documented:
            tree.report(LIMITS_SOURCE, 1, "limit", f"add {name} to {LIMITS_PAGE}")
        if not tested & {constant, name}:
            tree.report(LIMITS_SOURCE, 1, "limit", f"exceed {name} in a test, with ExpectedLimit")
        documented.discard(name)
    for name in documented:
        tree.report(LIMITS_PAGE, 1, "limit", f"{name} is not in {LIMITS_SOURCE}")


def check_causes(tree: Tree) -> None:
    """Each failure of firn.v1 has a cause. For an RpcError, the compiler checks that."""
    for path in tree.paths:
        if SERVES_FIRN.match(path) and path.endswith((".cc", ".h")) and not is_test(path):
            text = "\n".join(tree.lines(path))
            for found in BARE_STATUS.finditer(text):
                tree.report(path, text.count("\n", 0, found.start()) + 1, "cause",
                            "give it a cause with RpcError, rpc::Refused or rpc::Interrupted")


def check(root: str) -> list[tuple[str, int, str, str]]:
    tree = Tree(root)
    for path in tree.paths:
        if path.endswith(".pb.go"):  # Its findings would repeat those of its proto.
            continue
        if not path.startswith("tests/tidy/"):
            check_named_pages(tree, path)
        if "/corpus/" in path or path.startswith("tests/tidy/") or not path.endswith(
                (".cc", ".h", ".py", ".js", ".go", ".md", ".proto", ".cmake", ".golden", ".txt")):
            continue
        for number, line in enumerate(tree.lines(path), 1):
            for name in FORMER_NAME.findall(line):
                tree.report(path, number, "glossary", f"write {GLOSSARY[name]} for {name}")
            for name in set(INVARIANT.findall(line)) - tree.invariants:
                tree.report(path, number, "invariant", f"{name} is not in docs/internals/invariants.md")
            if path.endswith((".cc", ".h")):
                check_dependencies(tree, path, number, line)
            if path.startswith("src/") and (friend := FRIEND.search(line.split("//")[0])):
                check_friend(tree, path, number, friend[1])
            if path.startswith(("src/", "include/")) and BANNER.match(line):
                tree.report(path, number, "banner", "split the file, or drop the banner")
            if TEST_CODE.search(path) and leaves_repository(path, line):
                tree.report(path, number, "outside", "a test reads only files of the repository")
        if path.endswith(("_test.cc", "_fuzz.cc")):
            check_is_built(tree, path)
        if path.endswith(".md"):
            check_document(tree, path)
    check_circles(tree)
    check_fronts(tree)
    check_limits(tree)
    check_causes(tree)
    return sorted(tree.findings)


def main() -> int:
    findings = check(sys.argv[1] if len(sys.argv) > 1 else ".")
    for path, line, rule, message in findings:
        print(f"{path}:{line}: {rule}: {message}")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
