// SPDX-License-Identifier: Apache-2.0
//
// A database, and handles for the objects that depend on it: keyspaces, scans, snapshots and
// transactions. Closing the database releases them even if Python still references them, so that it
// can be reopened. Everything here requires the GIL.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "failure.h"
#include "firn/archive.h"
#include "firn/database.h"
#include "firn/reader.h"
#include "gil.h"
#include "greenlet_tracker.h"
#include "lifetime.h"
#include "mirror_warnings.h"
#include "values.h"

namespace firn::python {

class Dependent {
 public:
  Dependent() = default;
  Dependent(const Dependent&) = delete;
  Dependent& operator=(const Dependent&) = delete;
  virtual ~Dependent() = default;
  virtual void Release() = 0;
};

template <typename T>
class Held final : public Dependent {
 public:
  Held(std::shared_ptr<Lifetime> lifetime, T value, const char* name)
      : owned_(std::make_shared<Owned>(Owned{std::move(lifetime), std::move(value)})),
        name_(name) {}

  // The returned pointer keeps the value and its database alive across a concurrent Release.
  std::shared_ptr<T> Use() const {
    if (!released() && owned_->lifetime != nullptr) {
      owned_->lifetime->NoteUse();
    }
    return UseToDerive();
  }
  // Like Use, for a call that only creates another object (lifetime.h).
  std::shared_ptr<T> UseToDerive() const {
    if (released()) {
      throw Failure({ErrorCode::kClosed, std::string("the ") + name_ +
                                             (has_ended_ ? " has ended: use it before its function "
                                                           "returns or its block exits"
                                                         : " was closed")});
    }
    return {owned_, &owned_->value};
  }
  bool released() const { return owned_ == nullptr; }
  // Releases the value because its user has finished, rather than because it was closed early.
  void End() {
    has_ended_ = true;
    Release();
  }
  bool has_ended() const { return has_ended_; }
  void Release() override { owned_.reset(); }

 private:
  struct Owned {
    std::shared_ptr<Lifetime> lifetime;  // Null if another thread has just closed the database.
    T value;
  };

  std::shared_ptr<Owned> owned_;
  const char* const name_;
  bool has_ended_ = false;
};

// The objects to release when one database closes.
class Dependents {
 public:
  // `mirror_warnings` is null without a mirror.
  Dependents(std::weak_ptr<Lifetime> lifetime, bool is_remote,
             std::shared_ptr<MirrorWarnings> mirror_warnings)
      : lifetime_(std::move(lifetime)),
        is_remote_(is_remote),
        mirror_warnings_(std::move(mirror_warnings)) {}

  bool is_remote() const { return is_remote_; }
  bool has_mirror() const { return mirror_warnings_ != nullptr; }
  // Call it before a read uses any object, because a warning runs the program's code.
  void WarnOfMirror() const {
    while (const auto text = has_mirror() ? mirror_warnings_->TakeNewest() : std::nullopt) {
      Warn(text->c_str());
    }
  }
  std::shared_ptr<Lifetime> lifetime() const { return lifetime_.lock(); }
  // For a read that uses no Held.
  void NoteUse() const {
    if (const std::shared_ptr<Lifetime> alive = lifetime()) {
      alive->NoteUse();
    }
  }
  template <typename T>
  std::shared_ptr<Held<T>> Add(T value, const char* name) {
    if (members_.size() >= prune_at_) {
      std::erase_if(members_, [](const auto& member) { return member.expired(); });
      prune_at_ = std::max<std::size_t>(kPruneAtMin, 2 * members_.size());
    }
    auto held = std::make_shared<Held<T>>(lifetime(), std::move(value), name);
    members_.push_back(held);
    if (is_released_) {  // Another thread has closed the database while this one created `value`.
      held->Release();
    }
    return held;
  }
  void Release() {
    is_released_ = true;
    for (const auto& member : std::exchange(members_, {})) {
      if (const std::shared_ptr<Dependent> alive = member.lock()) {
        alive->Release();
      }
    }
  }

 private:
  static constexpr std::size_t kPruneAtMin = 64;

  std::weak_ptr<Lifetime> lifetime_;
  bool is_remote_;
  std::shared_ptr<MirrorWarnings> mirror_warnings_;
  bool is_released_ = false;
  std::vector<std::weak_ptr<Dependent>> members_;
  std::size_t prune_at_ = kPruneAtMin;
};

using KeySpan = std::span<const std::string_view>;

// The read-only mapping interface shared by databases, keyspaces, snapshots and transactions.
class Reader {
 public:
  explicit Reader(std::shared_ptr<Dependents> dependents) : dependents_(std::move(dependents)) {}
  Reader(const Reader&) = default;
  Reader& operator=(const Reader&) = delete;
  virtual ~Reader() = default;

  // Returns None if the key does not exist.
  virtual py::object Get(std::string_view key) const = 0;
  virtual bool Contains(std::string_view key) const = 0;
  virtual py::list MultiGet(KeySpan keys) const = 0;
  // Ctrl-C interrupts it only on a cluster.
  virtual std::uint64_t Count(const ScanOptions& range) const = 0;
  virtual Iterator NewIterator(const ScanOptions& options) const = 0;
  // How many entries a scan reads before it yields the first. Each later fetch doubles that.
  virtual std::size_t InitialFetchSize() const { return 16; }

  Iterator NewKeyIterator(const ScanOptions& options) const;
  std::optional<std::string> FirstKey() const;
  const std::shared_ptr<Dependents>& dependents() const { return dependents_; }
  bool is_remote() const { return dependents_->is_remote(); }

 protected:
  // Calls `read` on chunks of the keys, and checks for Ctrl-C between them.
  template <typename Read>
  py::list ReadInChunks(KeySpan keys, const Read& read) const {
    py::list values;
    do {  // Even without keys, a closed reader raises.
      const KeySpan chunk = FirstChunk(keys);
      for (const std::optional<std::string>& value : read(chunk)) {
        values.append(BytesOrNone(value));
      }
      CheckSignals();
      keys = keys.subspan(chunk.size());
    } while (!keys.empty());
    return values;
  }
  KeySpan FirstChunk(KeySpan keys) const {
    constexpr std::size_t kChunkSize = 1024;
    return is_remote() ? keys : keys.first(std::min(kChunkSize, keys.size()));
  }

 private:
  std::shared_ptr<Dependents> dependents_;
};

// Like Database::Get and Database::Contains. They read the latest state if `snapshot` is null.
py::object ReadOne(const firn::Database& database, std::string_view key, const Snapshot* snapshot);
bool ProbeOne(const firn::Database& database, std::string_view key, const Snapshot* snapshot);

// Closing can be slow, so the last owner releases the GIL first.
class OpenDatabase {
 public:
  explicit OpenDatabase(firn::Database database, std::shared_ptr<firn::Reader> reader = nullptr)
      : database_(std::make_shared<firn::Database>(std::move(database))),
        reader_(std::move(reader)),
        is_archived_(database_->GetArchiveStatus()) {}
  static OpenDatabase Of(firn::Reader opened) {
    auto reader = std::make_shared<firn::Reader>(std::move(opened));
    return OpenDatabase(std::move(reader->database()), reader);
  }
  OpenDatabase(OpenDatabase&&) = default;
  OpenDatabase& operator=(OpenDatabase&&) = delete;
  ~OpenDatabase() {
    if (database_ != nullptr) {
      DestroyWithoutGil([this] {
        database_.reset();
        reader_.reset();
      });
    }
  }
  firn::Database& operator*() const { return *database_; }
  firn::Database* operator->() const { return database_.get(); }
  // For native threads.
  const std::shared_ptr<firn::Database>& shared() const { return database_; }
  // Null unless this is a reader or one of its keyspaces.
  const std::shared_ptr<firn::Reader>& reader() const { return reader_; }
  void BeforeWrite() const {
    GreenletTracker::NoteWrite();
    // A write is fast enough to get the stamp of a datetime that the program has just noted, and a
    // restore of that time would have it.
    if (is_archived_) {
      const MonotonicClock clock;
      constexpr int kReadingsMax = 200;  // A test may have frozen the clock.
      const auto noted = clock.ExactUnixNow();
      for (int readings = 0; readings < kReadingsMax && clock.ExactUnixNow() == noted; ++readings) {
      }
    }
  }
  template <typename Work>
  auto Do(const Work& work) const {
    BeforeWrite();
    return Read(work);
  }
  template <typename Work>
  auto Read(const Work& work) const {
    return Value(WithoutGil([&] { return work(*database_); }));
  }

  Iterator NewIterator(const ScanOptions& options) const {
    return WithoutGilIfRemote([&] { return database_->NewIterator(options); });
  }
  Snapshot TakeSnapshot() const {
    Snapshot snapshot = WithoutGilIfRemote([this] { return database_->TakeSnapshot(); });
    Value(snapshot.status());
    return snapshot;
  }
  Transaction Begin() const {
    return WithoutGilIfRemote([this] { return database_->Begin(); });
  }

 private:
  // For calls that never wait on a directory, where regaining the GIL could take far longer.
  template <typename Work>
  std::invoke_result_t<Work> WithoutGilIfRemote(const Work& work) const {
    return database_->is_remote() ? WithoutGil(work) : work();
  }

  std::shared_ptr<firn::Database> database_;
  std::shared_ptr<firn::Reader> reader_;
  bool is_archived_;
};

using HeldDatabase = std::shared_ptr<Held<OpenDatabase>>;

// A database, or a keyspace of one.
class Database final : public Reader {
 public:
  static std::unique_ptr<Database> Open(const py::object& directory, const py::object& archive,
                                        const py::kwargs& arguments);
  static std::unique_ptr<Database> Adopt(OpenDatabase database, const std::string& location,
                                         std::shared_ptr<MirrorWarnings> mirror_warnings = nullptr);
  static std::unique_ptr<Database> AdoptKeyspace(std::shared_ptr<Dependents> dependents,
                                                 OpenDatabase keyspace, std::string name);
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;
  ~Database() override;

  py::object Get(std::string_view key) const override;
  bool Contains(std::string_view key) const override;
  py::list MultiGet(KeySpan keys) const override;
  std::uint64_t Count(const ScanOptions& range) const override {
    dependents()->WarnOfMirror();
    return held_->Use()->Read(
        [&](const firn::Database& database) { return database.Count(range); });
  }
  Iterator NewIterator(const ScanOptions& options) const override {
    dependents()->WarnOfMirror();
    return held_->UseToDerive()->NewIterator(options);
  }

  // Calls `work` with the database, without the GIL.
  template <typename Work>
  auto Do(const Work& work) const {
    return held_->Use()->Do(work);
  }
  template <typename Work>
  auto Derive(const Work& work) const {
    return held_->UseToDerive()->Do(work);
  }
  // Like Do, for slow work that Ctrl-C can interrupt. `work` must own everything it uses.
  template <typename Work>
  auto DoInterruptibly(Work work) const {
    return Interruptible(is_remote(), [database = held_->Use()->shared(), work = std::move(work)] {
      return work(*database);
    });
  }
  std::unique_ptr<Database> Keyspace(const std::string& name, const KeyspaceOptions* options) const;
  void Close();

  const HeldDatabase& held() const { return held_; }
  const std::string& name() const { return name_; }

 private:
  Database(std::shared_ptr<Dependents> dependents, OpenDatabase database, std::string name,
           bool is_root)
      : Reader(std::move(dependents)),
        held_(Reader::dependents()->Add(std::move(database), "database")),
        name_(std::move(name)),
        is_root_(is_root) {}

  HeldDatabase held_;
  std::string name_;
  bool is_root_;
};

// The blocking calls share these conversions with firn.aio.
using Bound = std::optional<Text>;
ScanOptions ScanOptionsOf(const Bound& lower, const Bound& upper, const Bound& prefix,
                          bool reverse);
std::vector<Text> KeysOf(const py::object& keys);
WriteBatch BatchOfUpdate(const Database& self, const py::args& arguments, const py::kwargs& named);
py::dict ReportOfEstimate(const RangeEstimate& estimate);
py::list NamesOf(const std::vector<std::string>& keyspaces);

using DatabaseClass = py::class_<Database, Reader>;

void DefineReader(py::module_& module);
DatabaseClass DefineDatabase(py::module_& module);
// These also add the methods that create their objects to `database`.
void DefineSnapshot(py::module_& module, DatabaseClass& database);
void DefineChanges(py::module_& module, DatabaseClass& database);
void DefineArchive(py::module_& module, DatabaseClass& database);
void DefineFollowing(py::module_& module, DatabaseClass& database);

}  // namespace firn::python
