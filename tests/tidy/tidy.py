#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""House rules that no compiler checks, over the files that git knows. `tidy.py [ROOT]` prints one
line "path:line: rule: what to do" for each breach and fails if there is any but ADVICE."""

import pathlib
import posixpath
import re
import subprocess
import sys

LINE_COLUMNS_MAX = 100
FILE_LINES_MAX = 1000
FUNCTION_LINES_MAX = 70
OPTIONS_MAX = 24
DOCUMENT_LINES_MAX = [("docs/format/", 150), ("docs/decisions/", 25)]
ADVICE = ("file-size", "function-size", "document-size")
# Former private names, and the terms of the field that replace them.
GLOSSARY = {
    "Catalog": "VersionSet", "NotShown": "UnrecoveredWrites", "EmptyRanges": "TombstoneSkipCache",
    "PatientFile": "ZeroFillingFile", "ReadScope": "ReadContext", "OperandFold": "MergeHelper",
    "PickForgotten": "PickDeleteOnlyCompaction", "half_is_over": "half_expired_at",
    "clean_up_to": "range_deletes_applied_to", "seen_from": "visible_sequence",
    "lacks_memory": "memtable_full", "ShareBefore": "ApproximateFractionBefore",
    "LeftToParent": "ForkSafe", "Gathering": "AdaptiveBatcher", "ReadRounds": "ReadIndexQueue",
    "DiskWatch": "DiskStallDetector", "Auditor": "ConsistencyChecker",
    "PastRows": "HistoricalReader", "ServingNode": "ServiceContext", "Vacancy": "AddressConflict",
    "WaitingRoom": "PreJoinService", "MembershipCare": "MembershipReconciler",
    "Encounter": "ProbeResult", "CausesOfSlowness": "DiagnoseLatency",
    "ProtocolSorter": "ConnectionMux", "DraftFile": "AtomicFile",
}
FORMER_NAME = re.compile(rf"\b({'|'.join(GLOSSARY)})\b")
SOURCE_PATH = re.compile(r"`([\w/]+\.(?:h|cc))`")

SERVICES = ("src/server/", "src/etcd/service/")
# Third-party headers that only some places may include.
GUARDED_HEADERS = [
    ("leveldb/", ("src/bindings/leveldb/", "src/cli/import_leveldb.cc", "bench/",
                  "tests/leveldb/")),
    ("nlohmann/", ("src/server/http/node_pages_test.cc", "src/cli/", "bench/",
                   "tests/simulation/history_check.cc")),
    ("CLI/", ("src/cli/main.cc", "src/cli/client_", "src/cli/etcd_",
              "src/cli/server_",
              "bench/options.cc", "bench/cluster/options.cc")),
    ("asio", ("src/replica/peer/",)),
    ("openssl/", ("src/rpc/", "src/replica/peer/", *SERVICES)),
    ("nghttp2/", ("src/rpc/",)),
    ("llhttp", ("src/server/http/",)),
    ("prometheus/", ("src/server/http/",)),
    ("grpc", ("src/rpc/", *SERVICES, "src/client/", "src/cli/", "bench/cluster/")),
    ("google/protobuf", ("src/rpc/", *SERVICES, "src/client/", "src/cli/", "bench/cluster/")),
    ("firn/v1/", (*SERVICES, "src/client/", "src/cli/", "bench/cluster/",
                  "fuzz/request_fuzz.cc")),
    ("toml++/", ("src/server/config_file.cc",)),
]
# What stands behind the seams in tests, and tools of tests (firn_env_testing).
FOR_TESTS = re.compile(r"(env/testing/|golden/|(^|/)testing_|_testing\.h$|^gtest/)")
# (pattern, what to use, folders or files where it may stand; tests may do what TESTS_MAY says)
BANNED = [
    (r"std::(recursive_|shared_|timed_)?mutex\b", "Mutex of base/mutex.h",
     ("src/base/mutex.h", "clients/python/extension/")),
    (r"std::condition_variable", "ConditionVariable of base/mutex.h", ("src/base/mutex.h",)),
    (r"\bsleep_(for|until)\b", "the Scheduler of env/scheduler.h", ("src/env/", "bench/")),
    (r"\bu?sleep\(", "the Scheduler of env/scheduler.h", ()),
    (r"\b(steady|system|high_resolution)_clock::now", "Clock of base/clock.h",
     ("src/base/clock.h", "bench/")),
    (r"\bs?rand\(|std::random_device|std::mt19937", "Random of base/random.h",
     ("src/base/random.cc",)),
    (r"std::regex", "a parser of a few lines", ()),
    # A server's answers need several threads at once, where a lane of the scheduler has one. The
    # module for Python has the public headers alone.
    (r"std::j?thread\b(?!::)", "a task of env/scheduler.h",
     ("src/env/", "bench/", "tests/", "src/rpc/support/worker_pool.",
      "clients/python/extension/interruptible.h")),
    (r"#pragma (GCC|clang) diagnostic ignored", "code that does not warn", ()),
    (r"\busing namespace std\b(?!::\w+_literals)", "names in full", ()),
    (r"\bthrow\b", "Result of firn/result.h", ("clients/",)),  # As other languages do.
    (r"(?<!operator )\bdelete\b(\[\])? *[\w(*]", "a type that owns what it holds",
     ("src/base/base_test.cc", "src/bindings/c/")),
]
TESTS_MAY = ("std::j?thread", )
BARE_MARKS = re.compile(r"\b(TODO|FIXME|XXX)\b(?!\(#\d+\))")
# MergeHelper is the name that RocksDB's users know.
VAGUE_NAMES = re.compile(r"(^|[/_])(utils?|common|misc|(?<!merge_)helpers?|managers?)([/_.]|$)")
MACHINE_PATHS = re.compile(r"(?<![\w.])/(home|root|work|Users)/\w")
DEAD_CODE = re.compile(r"^\s*// ?((if|for|while|switch) \(.*[;{]|(return|delete|#include|auto|const"
                       r"|std::\w+)\b.*;|[\w.>-]+\(.*\);|[}{])$")
ERROR_TEXT = re.compile(r'ErrorCode::k\w+,\s*"([A-Z][a-z]|(\\.|[^"\\])*\."\s*[}),])')
STRING = re.compile(r'"(\\.|[^"\\])*"')
TEST_NAME = re.compile(r"^TEST(?:_F|_P)?\(\w+, (\w+)\)")
SENTENCE = re.compile(r"[A-Z][a-z0-9]*([A-Z][a-z0-9]*)+")
SPDX = "SPDX-License-Identifier: Apache-2.0"
INCLUDE = re.compile(r'^\s*#\s*include\s+(["<])([^">]+)[">]')
LINK = re.compile(r"\]\(([^)#\s]+)(#[^)]*)?\)")
INVARIANT = re.compile(r"\bI-[A-Z]\d+\b")
NOLINT = re.compile(r"NOLINT(NEXTLINE|BEGIN|END)?\b(?!\([a-z0-9,. -]+\): \S)")


def is_test(path):
    return path.startswith("tests/") or re.search(
        r"(_(test|testing)|/testing_\w+)\.(cc|h)$", path) is not None


def within(path, places):
    return any(path.startswith(place) for place in places)


def read_parts(tree: "Tree") -> dict[str, set[str]]:
    """Maps each folder of src to those that it links, directly or not, as its CMake file says."""
    folders, uses = {}, {}
    for path in tree.paths:
        if path.startswith("src/") and path.endswith("/CMakeLists.txt"):
            folder = posixpath.dirname(path)
            text = re.sub(r"#.*", "", "\n".join(tree.lines(path)))
            folders.update(dict.fromkeys(re.findall(r"firn_part\((\w+)", text), folder))
            linked = " ".join(re.findall(r"target_link_libraries\(\w+([^)]*)", text))
            uses[folder] = " ".join(re.findall(r"USES([a-z_\s]+)", text)).split() + [
                name or "db" for name in re.findall(r"\bfirn(?:_(\w+)|\b)", linked)]
    reach = {folder: {folders[name] for name in names if name in folders} - {folder}
             for folder, names in uses.items()}
    for via in reach:
        for reached in reach.values():
            if via in reached:
                reached |= reach[via]
    return reach


class Tree:
    """The files of a repository and what was found wrong with them."""

    def __init__(self, root):
        self.root = pathlib.Path(root)
        listed = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard"],
                                cwd=self.root, check=True, capture_output=True, text=True).stdout
        self.paths = sorted({p for p in listed.splitlines() if (self.root / p).is_file()})
        self.findings = []
        self.parts = read_parts(self)

    def lines(self, path):
        return (self.root / path).read_text(encoding="utf-8", errors="replace").splitlines()

    def report(self, path, line, rule, message):
        self.findings.append((path, line, rule, message))


def check_spdx(tree, path, lines):
    if not any(SPDX in line for line in lines[:2]):  # A script names its interpreter first.
        tree.report(path, 1, "licence", f"start with '{SPDX}'")


def check_size(tree, path, lines):
    if len(lines) > FILE_LINES_MAX:
        tree.report(path, FILE_LINES_MAX + 1, "file-size",
                    f"{len(lines)} lines: split it by noun, {FILE_LINES_MAX} at most")
    for number, line in enumerate(lines, 1):
        if len(line) > LINE_COLUMNS_MAX and "http" not in line:
            tree.report(path, number, "line-length", f"{len(line)} columns, not {LINE_COLUMNS_MAX}")


def check_functions(tree, path, lines):
    """Functions that start in the first column, also those of tests."""
    start = None
    for number, line in enumerate(lines, 1):
        if re.match(r"[A-Za-z].*[^;}]$", line) and not re.match(
                r"(namespace|class|struct|enum|union|extern)\b", line):
            start = start or number
        elif line.endswith(") {}"):  # A constructor that only initializes.
            start = None
        elif line.startswith("}") or line == "":
            if line == "}" and start and number - start >= FUNCTION_LINES_MAX:
                tree.report(path, start, "function-size", f"{number - start + 1} lines")
            start = None if line.startswith("}") else start


def check_words(tree, path, lines):
    for number, line in enumerate(lines, 1):
        if BARE_MARKS.search(line) and "tidy" not in path and "XXXXXX" not in line:
            tree.report(path, number, "bare-mark", "name an issue, as in TODO(#12), or do it")
        if "tidy" not in path and MACHINE_PATHS.search(line):
            tree.report(path, number, "machine-path", "name no place of one machine")
        if DEAD_CODE.match(line):
            tree.report(path, number, "dead-code", "git remembers it")
        if ERROR_TEXT.search(line):
            tree.report(path, number, "error-text", "lower case, no final period")
        test = TEST_NAME.match(line)
        if test and not SENTENCE.fullmatch(test[1]):
            tree.report(path, number, "test-name", f"{test[1]} is not a sentence in CamelCase")
        code = STRING.sub('""', line).split("//")[0].split("/*")[0]
        for pattern, instead, places in BANNED:
            if not re.search(pattern, code) or within(path, places):
                continue
            if is_test(path) and pattern.startswith(TESTS_MAY):
                continue
            tree.report(path, number, "banned-word", f"use {instead}")
        if NOLINT.search(line):
            tree.report(path, number, "nolint", "write NOLINT(check): and the reason")


def check_include(tree, path, number, name):
    """One quoted include of a file in src."""
    folder, target = posixpath.dirname(path), posixpath.dirname("src/" + name)
    if target == folder or target not in tree.parts or name.endswith(".pb.h") or "/" not in name:
        return
    if target not in tree.parts.get(folder, ()):
        tree.report(path, number, "dependency", f"{folder}/CMakeLists.txt does not use {target}")
    elif folder in tree.parts[target]:
        tree.report(path, number, "dependency", f"{folder} and {target} use each other")


def check_includes(tree, path, lines):
    for number, line in enumerate(lines, 1):
        match = INCLUDE.match(line)
        if not match:
            continue
        kind, name = match.groups()
        if path.startswith("include/firn/"):
            std = kind == "<" and re.fullmatch(r"[a-z_0-9]+", name)
            if not std and not name.startswith("firn/"):
                tree.report(path, number, "public-header", f"{name}: only the standard and firn/")
        elif path.startswith("src/") and not is_test(path):
            check_include(tree, path, number, name)
        if within(path, ("src/", "include/", "bench/")) and not is_test(path) and (
                FOR_TESTS.search(name) and not FOR_TESTS.search(path)):
            tree.report(path, number, "test-seam", f"{name} is for tests")
        for header, places in GUARDED_HEADERS:
            if name.startswith(header) and not within(path, places):
                tree.report(path, number, "third-party", f"{name} is for {', '.join(places)}")
    own = path.removesuffix(".cc") + ".h"
    first = next((match[2] for match in map(INCLUDE.match, lines) if match), "")
    if path.endswith(".cc") and own in tree.paths and not own.endswith("/" + first):
        tree.report(path, 1, "own-header", f"include {pathlib.PurePath(own).name} first")
    if path.endswith(".h") and "#pragma once" not in lines:
        tree.report(path, 1, "pragma-once", "a header says #pragma once")


def check_links(tree, path, lines):
    fenced = False
    for number, line in enumerate(lines, 1):
        if line.startswith("```"):
            fenced = not fenced
        if fenced:
            continue
        for name in SOURCE_PATH.findall(line):
            if not any(f"/{known}".endswith(f"/{name}") for known in tree.paths):
                tree.report(path, number, "link", f"{name} does not exist")
        for target, _ in LINK.findall(line):
            if re.match(r"[a-z]+:", target):
                continue
            if not ((tree.root / path).parent / target).exists():
                tree.report(path, number, "link", f"{target} does not exist")


def check_glossary(tree: Tree, path: str, lines: list[str]) -> None:
    for number, line in enumerate(lines, 1):
        for name in FORMER_NAME.findall(line):
            tree.report(path, number, "glossary", f"write {GLOSSARY[name]} for {name}")


def check_invariants(tree, known, path, lines):
    for number, line in enumerate(lines, 1):
        for name in INVARIANT.findall(line):
            if name not in known:
                tree.report(path, number, "invariant", f"{name} is not in docs/invariants.md")


def check_document(tree, path, lines):
    for folder, lines_max in DOCUMENT_LINES_MAX:
        if path.startswith(folder) and len(lines) > lines_max:
            tree.report(path, lines_max + 1, "document-size", f"{len(lines)}, not {lines_max}")


def check_options(tree, path, lines):
    """The engine's options are few enough to be read."""
    fields, inside = 0, False
    for number, line in enumerate(lines, 1):
        inside = line == "struct Options {" or (inside and line != "};")
        fields += inside and re.match(r"  [\w:<>]+ .*;$", line) is not None
        if inside and fields > OPTIONS_MAX:
            tree.report(path, number, "options", f"{OPTIONS_MAX} at most")
            return


def check_dead_headers(tree):
    """Every header but the public ones is included somewhere."""
    code = [path for path in tree.paths if path.endswith((".cc", ".h"))]
    included = {pathlib.PurePath(match[2]).name
                for path in code for match in map(INCLUDE.match, tree.lines(path)) if match}
    for path in code:
        name = pathlib.PurePath(path).name
        if name.endswith(".h") and name not in included and not path.startswith("include/"):
            tree.report(path, 1, "dead-file", "nothing includes it")


HEADER_OF_C = "include/firn/c.h"
C_NAMES = {"Database": "firn_", "Transaction": "firn_transaction_", "WriteBatch": "firn_batch_",
           "BulkLoad": "firn_bulk_load_", "ChangeStream": "firn_change_stream_",
           "Iterator": "firn_iterator_"}
# Twins under another name: C has no overloads, and one way to read a value or a range.
C_TWINS = {"firn_get_pinned": "firn_get", "firn_scan": "firn_iterator_new",
           "firn_new_iterator": "firn_iterator_new", "firn_set_options": "firn_set_option",
           "firn_get_statistics": "firn_statistics",
           "firn_transaction_scan": "firn_transaction_iterator",
           "firn_transaction_new_iterator": "firn_transaction_iterator"}


def declarations_of_c(tree):
    """Of include/firn/c.h, by the names of the functions, each in one line."""
    text = " ".join(tree.lines(HEADER_OF_C))
    found = re.findall(r"FIRN_API ([^;]*?\b(firn_\w+)\(.*?\));", text)
    return {name: re.sub(r"\s+", " ", declaration) for declaration, name in found}


def check_c_twins(tree):
    """Every member function of the public classes has a function in C."""
    if HEADER_OF_C not in tree.paths:
        return
    names = declarations_of_c(tree)
    for path in tree.paths:
        if not path.startswith("include/firn/") or path == HEADER_OF_C:
            continue
        inside = None
        for number, line in enumerate(tree.lines(path), 1):
            if match := re.match(r"class (\w+) \{", line):
                inside = match[1]
            elif line in ("};", " private:"):
                inside = None
            member = re.match(r"  (?:static |\[\[nodiscard\]\] )?[\w:<>&*, ]+ ([A-Z]\w+)\(", line)
            if inside in C_NAMES and member and member[1] != inside:
                words = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", member[1]).lower()
                twin = C_NAMES[inside] + words
                if C_TWINS.get(twin, twin) not in names:
                    tree.report(path, number, "c-twin", f"{HEADER_OF_C} has no {twin}")


def check_c_is_kept(tree):
    """What programs were linked with: no function of a release goes or changes."""
    released = "tests/tidy/c_functions.txt"
    if released not in tree.paths:
        return
    declarations = set(declarations_of_c(tree).values())
    for number, line in enumerate(tree.lines(released), 1):
        if line and line not in declarations:
            tree.report(released, number, "c-abi", f"{HEADER_OF_C} no longer has this function")


def check_dead_sources(tree):
    """Every .cc is named in some CMakeLists.txt."""
    builds = {p: "\n".join(tree.lines(p)) for p in tree.paths
              if p.endswith("CMakeLists.txt") or p.endswith(".cmake")}
    for path in tree.paths:
        if not path.endswith(".cc") or "/consumer/" in path:
            continue
        named = any(re.search(rf"(?<![\w/]){re.escape(path[len(here):])}(?!\w)", text)
                    for build, text in builds.items()
                    for here in [str(pathlib.PurePath(build).parent) + "/"]
                    if path.startswith(here))
        if not named:
            tree.report(path, 1, "dead-file", "no CMakeLists.txt names it")


def check(root):
    tree = Tree(root)
    listed = tree.lines("docs/invariants.md") if "docs/invariants.md" in tree.paths else []
    known = set(re.findall(r"\*\*(I-[A-Z]\d+)\b", "\n".join(listed)))
    for path in tree.paths:
        suffix = pathlib.PurePath(path).suffix
        if VAGUE_NAMES.search(path):
            tree.report(path, 1, "vague-name", "name the noun, not util, common, misc, helper, …")
        if suffix not in (".cc", ".h", ".py", ".md", ".cmake", ".golden", ".txt"):
            continue
        if "/corpus/" in path or path.startswith("tests/tidy/testdata/"):
            continue
        lines = tree.lines(path)
        if not path.startswith("tests/tidy/"):
            check_glossary(tree, path, lines)
        if suffix in (".cc", ".h", ".py", ".cmake"):
            check_spdx(tree, path, lines)
            check_size(tree, path, lines)
        if path == HEADER_OF_C:  # Of another language.
            continue
        if suffix in (".cc", ".h"):
            check_functions(tree, path, lines)
            check_words(tree, path, lines)
            check_includes(tree, path, lines)
            check_invariants(tree, known, path, lines)
        if suffix == ".md":
            check_links(tree, path, lines)
            check_document(tree, path, lines)
        if path == "include/firn/options.h":
            check_options(tree, path, lines)
    check_dead_headers(tree)
    check_dead_sources(tree)
    check_c_twins(tree)
    check_c_is_kept(tree)
    return sorted(tree.findings)


def main():
    findings = check(sys.argv[1] if len(sys.argv) > 1 else ".")
    for path, line, rule, message in findings:
        print(f"{path}:{line}: {rule}: {message}")
    return 1 if any(rule not in ADVICE for _, _, rule, _ in findings) else 0


if __name__ == "__main__":
    sys.exit(main())
