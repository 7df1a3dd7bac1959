// SPDX-License-Identifier: Apache-2.0
//
// firn.Database and firn.Snapshot.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "firn/database.h"
#include "interruptible.h"
#include "reader.h"

namespace firn::python {

// Closing can be slow, so the last owner releases the GIL first.
class OpenDatabase {
 public:
  explicit OpenDatabase(firn::Database database)
      : database_(std::make_shared<firn::Database>(std::move(database))) {}
  OpenDatabase(OpenDatabase&&) = default;
  OpenDatabase& operator=(OpenDatabase&&) = delete;
  ~OpenDatabase() {
    if (database_ != nullptr) {
      WithoutGil([this] { database_.reset(); });
    }
  }
  firn::Database& operator*() const { return *database_; }
  firn::Database* operator->() const { return database_.get(); }
  // For native threads.
  const std::shared_ptr<firn::Database>& shared() const { return database_; }

 private:
  std::shared_ptr<firn::Database> database_;
};

using HeldDatabase = std::shared_ptr<Held<OpenDatabase>>;

// A database, or a keyspace of one.
class Database final : public Reader {
 public:
  static std::unique_ptr<Database> Open(const std::string& directory, const Options& options);

  py::object Get(std::string_view key) const override { return ReadOne(**held_->Use(), key, {}); }
  Iterator NewIterator(const ScanOptions& options) const override {
    return (*held_->Use())->NewIterator(options);
  }

  // Calls `work` with the database, without the GIL.
  template <typename Work>
  auto Do(const Work& work) const {
    const std::shared_ptr<OpenDatabase> database = held_->Use();
    return Value(WithoutGil([&] { return work(**database); }));
  }
  // Like Do, for slow work that Ctrl-C can interrupt. `work` must own everything it uses.
  template <typename Work>
  auto DoInterruptibly(Work work) const {
    return Interruptible(
        [database = held_->Use()->shared(), work = std::move(work)] { return work(*database); });
  }
  std::unique_ptr<Database> Keyspace(const std::string& name, const KeyspaceOptions* options) const;
  void Close();

  const HeldDatabase& held() const { return held_; }
  const std::string& name() const { return name_; }
  using Reader::family;

 private:
  Database(std::shared_ptr<Family> family, firn::Database database, std::string name, bool is_root)
      : Reader(std::move(family)),
        held_(Reader::family()->Add(OpenDatabase(std::move(database)), "database")),
        name_(std::move(name)),
        is_root_(is_root) {}

  HeldDatabase held_;
  std::string name_;
  bool is_root_;
};

// A point-in-time view of a database and all its keyspaces.
class HeldSnapshot final : public Reader {
 public:
  explicit HeldSnapshot(const Database& database)
      : Reader(database.family()),
        snapshot_(family()->Add((*database.held()->Use())->TakeSnapshot(), "snapshot")),
        database_(database.held()) {}
  HeldSnapshot(const HeldSnapshot& other, HeldDatabase keyspace)
      : Reader(other), snapshot_(other.snapshot_), database_(std::move(keyspace)) {}

  py::object Get(std::string_view key) const override {
    const std::shared_ptr<Snapshot> snapshot = snapshot_->Use();
    return ReadOne(**database_->Use(), key, snapshot.get());
  }
  Iterator NewIterator(const ScanOptions& options) const override {
    const std::shared_ptr<Snapshot> snapshot = snapshot_->Use();
    ScanOptions of_snapshot = options;
    of_snapshot.snapshot = snapshot.get();
    return (*database_->Use())->NewIterator(of_snapshot);
  }
  void Close() { snapshot_->Release(); }

 private:
  std::shared_ptr<Held<Snapshot>> snapshot_;
  HeldDatabase database_;
};

void DefineDatabase(py::module_& module);

}  // namespace firn::python
