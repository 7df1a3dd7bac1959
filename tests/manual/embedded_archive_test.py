# SPDX-License-Identifier: Apache-2.0
"""Runs the programs in docs/archive. archive_test.py follows the sections about a node."""
import re

import pytest

import firn
from mixed_sample import DAY, Lifetime, contents
from pages import DOCS, Shell, archive_headings
from programs import save_files

OWN_STORE = r"""
#include <firn/s3.h>

#include <iostream>

class ReadOnlyStore : public firn::ObjectStore {
 public:
  explicit ReadOnlyStore(std::shared_ptr<ObjectStore> base) : base_(std::move(base)) {}

  firn::Result<std::string> Get(std::string_view name, std::uint64_t offset,
                                std::uint64_t length) override {
    return base_->Get(name, offset, length);
  }
  firn::Result<std::vector<firn::ObjectInfo>> List(std::string_view prefix,
                                                   std::string_view after,
                                                   std::size_t limit) override {
    return base_->List(prefix, after, limit);
  }
  firn::Result<void> Put(std::string_view name, const firn::ObjectContent&, Overwrite) override {
    return Delete(name);
  }
  firn::Result<void> Delete(std::string_view name) override {
    return firn::Error{firn::ErrorCode::kInvalidArgument, std::string(name) + ": is read-only"};
  }
  std::string Url() const override { return base_->Url(); }

 private:
  std::shared_ptr<ObjectStore> base_;
};

int main(int, char** arguments) {
  ReadOnlyStore store(firn::OpenObjectStore(arguments[1]).value());
  for (const firn::ObjectInfo& object : store.List("", "", 1000).value()) {
    std::cout << object.name << " has " << object.bytes << " bytes\n";
  }
}
"""
# What docs/archive/undo.md advises for a program that must keep running.
UNDO_IN_A_PROGRAM = """
import tempfile
import time
import firn

with (tempfile.TemporaryDirectory() as scratch,
      firn.open_archive_at("bucket/users", scratch, sequence=2) as past,
      firn.open("users.db", archive="bucket/users") as database):
    scan = past.scan(prefix="user:")
    for key, value in scan:
        left = None if scan.expires is None else scan.expires - time.time()
        if key not in database and (left is None or left > 0):
            database.put(key, value, expire_after=left)
    print(len(list(database.scan())), "keys")
"""


def test_own_object_store_links_the_library_for_buckets(installed: Shell) -> None:
    (installed.directory / "store.cc").write_text(OWN_STORE)
    assert installed.run("""
        g++ -std=c++20 store.cc -o store $(pkg-config --cflags --libs firn-s3)
        mkdir -p objects/notes && echo hello > objects/notes/1
        ./store objects""") == "notes/1 has 6 bytes\n"


@pytest.mark.parametrize("name", ["setup", "restore", "local-limit"])
def test_archive_pages_print_what_their_comments_say(python: Shell, name: str) -> None:
    page = f"archive/{name}.md"
    save_files(page, python.directory)
    promised = re.findall(r"(?m)^(?:python3|firn) .*    # (.*)", (DOCS / page).read_text())
    said = python.follow(page, *archive_headings(page, embedded=True))
    assert promised and set(promised) <= set(said.splitlines())


def test_undo_recovers_the_keys_of_a_directory(python: Shell) -> None:
    save_files("archive/restore.md", python.directory)
    python.run("python3 mistake.py")
    spans = firn.list_archive(python.directory / "bucket/users")
    assert spans[0]["first"]["sequence"] <= 2 < spans[-1]["last"]["sequence"]
    assert not firn.verify_archive(python.directory / "bucket/users")["damage"]
    said = python.follow("archive/undo.md", "Undo a delete in an embedded database")
    assert said.endswith("Alice\n")
    python.run("firn del --data users.db --archive bucket/users user:1")
    python.follow("archive/undo.md", "Undo a delete in an embedded database")
    assert contents(python.run("firn dump --data users.db")) == {
        ("", b"user:1"): (b"Alice", 0), ("", b"user:2"): (b"Bob", 0),
        ("", b"order:1"): (b"tea", 0)}


def test_the_program_that_undoes_a_delete_keeps_lifetimes(python: Shell) -> None:
    (python.directory / "undo.py").write_text(UNDO_IN_A_PROGRAM)
    with firn.open(python.directory / "users.db",
                   archive=python.directory / "bucket/users") as database:
        database.sync_archive()
        database["user:1"] = "Alice"
        database.add("user:2", 5, expire_after=DAY)
        database.delete_range("user:", "user;")
    python.run("python3 undo.py")
    assert contents(python.run("firn dump --data users.db")) == {
        ("", b"user:1"): (b"Alice", 0), ("", b"user:2"): (b"5", Lifetime(DAY))}
