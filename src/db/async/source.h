// SPDX-License-Identifier: Apache-2.0
//
// The asynchronous reads and writes of a database, in a directory or on a cluster. Each function
// returns a task that owns all it needs, for Loop::Start or for another task of the same loop.
// Start the tasks of one snapshot or transaction in the order of their creation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/task.h"
#include "db/async/hold_requests.h"
#include "db/async/turns.h"
#include "db/read/read_mode.h"
#include "firn/database.h"

namespace firn::remote {
class ReadView;
}  // namespace firn::remote

namespace firn::async {

class Cursor;

// A database, or one of its keyspaces.
using Handle = std::shared_ptr<const Database>;
using Values = std::vector<std::optional<std::string>>;

// Returns a second handle, which does not close the database.
Handle ShareHandle(const Database& database);

// Writes that are in flight together may be applied in any order. Unlike Database::Write, this
// accepts `options.expire_after`, and applies it as Database::Put and Database::Add do.
Task<void> Write(Handle keyspace, WriteBatch batch, WriteOptions options);
// Like Database::Increment.
Task<std::int64_t> Increment(Handle keyspace, std::string key, std::int64_t number,
                             WriteOptions options);

struct KeyRead {
  Handle keyspace{};
  std::vector<std::string> keys{};
  ReadMode mode = ReadMode::kValues;  // With kKeysOnly, a key that exists has an empty value.
  bool fill_cache = true;
};

// What reads see: the latest state, a snapshot, or a transaction. All ignore ScanOptions::snapshot.
class Source : public std::enable_shared_from_this<Source> {
 public:
  // What a read needs to keep while it runs.
  struct Access {
    // Call it with the outcome of the read.
    void NoteOutcome(const Error* error) const;

    Turns::Turn turn{};
    std::shared_ptr<Transaction> transaction{};
    std::unique_ptr<HoldRequests::Place> hold_request{};
  };

  virtual ~Source() = default;

  virtual Task<Values> MultiGet(KeyRead read) = 0;
  virtual Task<std::uint64_t> Count(Handle keyspace, ScanOptions range) = 0;
  // Does not block. An error is reported by the cursor's tasks.
  virtual std::shared_ptr<Cursor> Scan(Handle keyspace, ScanOptions range, ReadMode mode) = 0;

  // For reads and cursors: waits until the source is open, and until a read may use it that was
  // called after its first `steps` steps.
  virtual Task<Access> Enter(std::size_t steps) = 0;
  virtual Task<Access> EnterWithCursor(std::size_t steps) { return Enter(steps); }
};

// Merged gets cost less, and a member of 0.5.0 gets them in one call. But a cold key delays all.
enum class Gets : std::uint8_t { kSeparate, kMerged };

// Each read sees all writes that had ended when it was called.
std::shared_ptr<Source> LatestState(Gets gets = Gets::kSeparate);

// Can merge the gets that wait together into one read for each keyspace.
class MergingSource : public Source {
 public:
  Task<Values> MultiGet(KeyRead read) override;

 protected:
  explicit MergingSource(Gets gets) : gets_(gets) {}

  Gets gets() const { return gets_; }
  // The number of calls so far that a later read must see, and an earlier one must not.
  virtual std::size_t steps() const { return 0; }
  virtual Task<Values> Fetch(const KeyRead& read, const Access& access) = 0;

 private:
  struct MergedRead;

  std::shared_ptr<MergedRead> FindReadToJoin(const KeyRead& read);
  static Task<Values> ReadPart(std::shared_ptr<MergingSource> self,
                               std::shared_ptr<MergedRead> merged, std::size_t part);
  Task<void> FetchParts(MergedRead& merged, std::size_t first, const Access& access);

  const Gets gets_;
  std::vector<std::weak_ptr<MergedRead>> waiting_reads_;
};

// A snapshot or a transaction. Its gets are merged, except those of a directory's snapshot, which
// can run side by side.
class FixedSource : public MergingSource {
 public:
  // On a cluster, fixes the state unless a read has done so. A directory has fixed it already.
  virtual Task<void> Open() = 0;

 protected:
  FixedSource(bool is_remote, Gets gets) : MergingSource(gets), is_remote_(is_remote) {}

  bool is_remote() const { return is_remote_; }

 private:
  const bool is_remote_;
};

class SnapshotSource final : public FixedSource {
 public:
  // Does not block.
  explicit SnapshotSource(const Database& database);
  explicit SnapshotSource(const Snapshot& snapshot);

  Task<void> Open() override;
  // Whether both are the same snapshot of a cluster.
  bool HasViewOf(const Snapshot& snapshot) const;
  // Requires that Open has succeeded.
  std::uint64_t sequence() const;
  // For blocking reads of the same state.
  const Snapshot& snapshot() const { return snapshot_; }
  Task<std::uint64_t> Count(Handle keyspace, ScanOptions range) override;
  std::shared_ptr<Cursor> Scan(Handle keyspace, ScanOptions range, ReadMode mode) override;
  Task<Access> Enter(std::size_t steps) override;

 private:
  static Task<std::uint64_t> CountIn(std::shared_ptr<SnapshotSource> self, Handle keyspace,
                                     ScanOptions range);
  Task<Values> Fetch(const KeyRead& read, const Access& access) override;
  // Fails if the keyspace is closed, or is not in this snapshot's cluster.
  Result<std::shared_ptr<remote::ReadView>> ViewOf(const Database& keyspace) const;

  const Snapshot snapshot_;
  const std::shared_ptr<remote::ReadView> view_;  // Null in a directory.
  const std::shared_ptr<Turns> opening_ = std::make_shared<Turns>();
};

// Ends once `source` has let it in.
Task<void> EnterAndLeave(std::shared_ptr<Source> source);

}  // namespace firn::async
