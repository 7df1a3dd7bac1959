// SPDX-License-Identifier: Apache-2.0
//
// Runs random operations on Firn and on RocksDB and compares every answer. Firn also flushes,
// compacts, is killed, reopened and restored from checkpoints, none of which may change an answer.
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <tuple>

#include "db/directory/directory.h"
#include "engine/engine_testing.h"
#include "engine/rocksdb_reference.h"
#include "engine/run_testing.h"
#include "engine/similar_values.h"

namespace firn::differential_test {
namespace {

using std::chrono::milliseconds;
using enum Operation::Kind;

constexpr std::size_t kExpiringKeyspace = 2;
constexpr std::int64_t kDefaultLifetimeMs = 400;

// `target` is a Database, a WriteBatch or a Transaction.
auto WriteTo(auto& target, const Operation& write, const auto&... options) {
  switch (write.kind) {
    case kPut: return target.Put(write.key, write.value, options...);
    case kAdd: return target.Add(write.key, std::stol(write.value), options...);
    case kAppend: return target.Append(write.key, write.value, options...);
    case kMerge: return target.Merge(write.key, write.value, options...);
    case kDelete: return target.Delete(write.key, options...);
    default: return target.DeleteRange(write.key, write.upper, options...);
  }
}

Rows RowsIn(ScanRange range, std::size_t limit) {
  Rows rows;
  for (const auto [key, value] : range) {
    rows.emplace_back(key, value);
    if (rows.size() == limit) {
      break;
    }
  }
  range.status().value();
  return rows;
}

// `source` is a Database, with a snapshot or null, or a Transaction. Expects the same keys from a
// read that skips values.
Rows ReadFrom(auto& source, const Operation& read, auto... snapshot) {
  if (read.kind == kGet) {
    const auto value = source.Get(read.key, ReadOptions{snapshot}...).value();
    EXPECT_EQ(source.Contains(read.key, ReadOptions{snapshot}...).value(), value.has_value());
    if constexpr (sizeof...(snapshot) > 0) {
      const std::string_view key = read.key;
      EXPECT_EQ(source.MultiContains({&key, 1}, {snapshot...}).value(),
                std::vector{value.has_value()});
    }
    return value ? Rows{{read.key, *value}} : Rows{};
  }
  const ScanOptions options{read.key, read.upper, "", read.reverse, snapshot...};
  Rows rows = RowsIn(source.Scan(options), read.limit);
  Rows without_values = rows;
  for (auto& [key, value] : without_values) {
    value.clear();
  }
  ScanRange keys = source.Scan(options);
  keys.SkipValues();
  EXPECT_EQ(RowsIn(std::move(keys), read.limit), without_values);
  if (rows.size() < read.limit) {
    EXPECT_EQ(source.Count(options).value(), rows.size());
  }
  return rows;
}

class Comparison {
 public:
  // With `dense`, values resemble each other, and all compactions write dense tables of that kind.
  explicit Comparison(std::uint64_t seed, std::optional<Compression> dense = std::nullopt)
      : seed_(seed),
        is_dense_(dense.has_value()),
        random_(seed),
        engine_(seed),
        key_count_(is_dense_ ? 300u : std::array{4u, 30u, 300u}[seed % 3]) {
    options_.auto_compaction = !random_.OneIn(3);
    options_.table_bytes = 4 << 10;
    options_.background_threads = seed % 2 == 1 ? 8 : 1;
    options_.memtable_bytes = random_.OneIn(2) ? 16 << 10 : 128 << 10;
    options_.change_retention() = std::chrono::seconds(random_.OneIn(4) ? 1 : 0);
    if (dense) {
      options_.compression = *dense;
      options_.table_bytes = 16 << 10;
      if (seed / 2 % 2 == 0) {  // The cache is full, and keeps pages as they are stored.
        options_.memtable_bytes = 16 << 10;
        options_.memory_budget_bytes = 96 << 10;
      }
      engine_.set_always_dense(true);
    }
    Open();
  }

  const DenseFileCounts& dense_files() const { return engine_.dense_files(); }

  void Run(int steps) {
    for (step_ = 0; step_ < steps && !testing::Test::HasFailure(); ++step_) {
      Step();
    }
    CompareEverything();
    keyspaces_[0].Verify().value();
  }

 private:
  struct OpenTransaction {
    Transaction transaction;
    std::uint64_t changes_at_begin;
    RocksDbReference::Snapshot reference_at_begin;
    std::int64_t time_at_begin;
    std::vector<std::pair<Operation, Rows>> log{};
    std::vector<Operation> writes{};
  };
  struct OpenLoad {
    BulkLoad load;
    std::size_t keyspace;
    std::map<std::string, std::string> rows{};
  };

  void Step() {
    const std::uint64_t choice = random_.Below(100);
    if (choice < 30) {
      WriteOne(RandomWrite(AnyKeyspace()));
    } else if (choice < 38) {
      WriteBatchOf(random_.OneIn(10) ? 100 : 4);
    } else if (choice < 60) {
      Compare(RandomRead(AnyKeyspace()));
    } else if (choice < 78) {
      StepTransaction();
    } else if (choice < 84) {
      Wait(random_.OneIn(10) ? 300 : 1 + random_.Below(5));
    } else if (choice < 88) {
      engine_.scheduler().RunOne();
    } else if (choice < 91) {
      StepSnapshots();
    } else if (choice < 94) {
      load_ ? FinishLoad() : BeginLoad();
    } else {
      RareStep();
    }
  }

  void RareStep() {
    const Operation range = RandomRange(kScan, AnyKeyspace());
    switch (random_.Below(12)) {
      case 0: Reopen(); break;
      case 1: random_.OneIn(3) ? RecreateKeyspace() : DeleteOneByOne(range); break;
      case 2: WriteHotKey(); break;
      case 3: CompareEverything(); break;
      case 4: keyspaces_[range.keyspace].CompactRange(range.key, range.upper).value(); break;
      case 5: engine_.scheduler().RunUntilIdle(); break;
      case 6:
      case 7:
      case 8: keyspaces_[0].CompactLevel(static_cast<int>(random_.Below(3))).value(); break;
      default: keyspaces_[0].Flush().value();
    }
  }

  std::int64_t Now() { return engine_.engine().UnixNow().count(); }
  std::size_t AnyKeyspace() { return random_.Below(kKeyspaceCount); }

  // Includes the empty key, and one that sorts after the keys of keyspaces.
  std::string RandomKey() {
    const std::uint64_t number = random_.Below(random_.OneIn(3) ? 4 : key_count_);
    return number == 0 ? "" : number == 1 ? "\xFF\xFF" : std::to_string(number);
  }

  Operation RandomRange(Operation::Kind kind, std::size_t keyspace) {
    Operation range{.kind = kind, .keyspace = keyspace, .key = RandomKey()};
    if (!random_.OneIn(4)) {
      range.upper = RandomKey();
      if (*range.upper < range.key) {
        std::swap(range.key, *range.upper);
      }
    }
    return range;
  }

  Operation RandomRead(std::size_t keyspace) {
    Operation read = RandomRange(random_.OneIn(2) ? kGet : kScan, keyspace);
    read.reverse = random_.OneIn(3);
    read.limit = random_.OneIn(4) ? SIZE_MAX : 1 + random_.Below(3);
    return read;
  }

  Operation RandomWrite(std::size_t keyspace) {
    if (random_.OneIn(20 + key_count_)) {
      return RandomRange(kDeleteRange, keyspace);
    }
    Operation write{.kind = static_cast<Operation::Kind>(random_.Below(5)),
                    .keyspace = keyspace,
                    .key = RandomKey(),
                    .value = std::to_string(random_.Below(1000))};
    if (write.kind != kAdd && is_dense_ && !random_.OneIn(8)) {
      // Values of 512 to 2,048 bytes are separated by a flush, and return to a dense table.
      write.value =
          SimilarValue(random_.Below(1'000'000), random_.Below(random_.OneIn(6) ? 2'400 : 300));
    } else if (write.kind != kAdd && random_.OneIn(8)) {
      // From 27 numbers on, a value is separated.
      for (std::uint64_t left = random_.Below(seed_ % 2 == 0 ? 40 : 90); left > 0; --left) {
        write.value += std::to_string(random_.Next());
      }
    }
    return write;
  }

  // A key that is written while it is being loaded may end up with either value.
  bool RacesWithLoad(const Operation& write) const {
    return load_ && !write.is_read() && write.keyspace == load_->keyspace &&
           (write.kind == kDeleteRange || load_->rows.contains(write.key));
  }

  void WriteToReference(Operation write, std::int64_t now) {
    if (write.keyspace == kExpiringKeyspace && write.lifetime_ms == 0) {
      write.lifetime_ms = kDefaultLifetimeMs;
    }
    reference_.Write(write, now);
    ++changes_;
  }

  bool RefusesLast(std::span<const Operation> writes) {
    return writes.back().kind == kAdd &&
           RocksDbReference::RefusesLast(writes, reference_.Get(writes.back(), Now()));
  }

  void ExpectRefusal(const Result<void>& result) const {
    ASSERT_FALSE(result) << "step " << step_;
    EXPECT_EQ(result.error().code, ErrorCode::kInvalidArgument) << result.error().Describe();
  }

  void WriteOne(Operation write, bool may_expire = true) {
    if (RacesWithLoad(write)) {
      return;
    }
    WriteOptions options;
    if (may_expire && random_.OneIn(3)) {
      write.lifetime_ms = 1 + static_cast<std::int64_t>(random_.Below(random_.OneIn(2) ? 20 : 500));
      options.expire_after = milliseconds(write.lifetime_ms);
    }
    if (RefusesLast({&write, 1})) {
      return ExpectRefusal(WriteTo(keyspaces_[write.keyspace], write, options));
    }
    WriteToReference(write, Now());
    WriteTo(keyspaces_[write.keyspace], write, options).value();
  }

  void WriteBatchOf(int count) {
    WriteBatch batch;
    std::vector<Operation> writes;
    bool is_refused = false;
    for (int i = 0; i < count; ++i) {
      const Operation& write = writes.emplace_back(RandomWrite(AnyKeyspace()));
      if (RacesWithLoad(write) || (RefusesLast(writes) && !random_.OneIn(40))) {
        writes.pop_back();
      } else {
        is_refused = is_refused || RefusesLast(writes);
        WriteTo(batch.For(keyspaces_[write.keyspace]), write);
      }
    }
    if (is_refused) {
      return ExpectRefusal(keyspaces_[0].Write(batch));
    }
    for (const Operation& write : writes) {
      WriteToReference(write, Now());
    }
    keyspaces_[0].Write(batch).value();
  }

  void WriteHotKey() {
    const Operation write = RandomWrite(AnyKeyspace());
    for (int i = 0; i < 50; ++i) {
      WriteOne(write, false);
      random_.OneIn(8) ? StepSnapshots() : Wait(random_.Below(2));
    }
  }

  // Leaves a run of tombstones, which scans learn to skip.
  void DeleteOneByOne(const Operation& range) {
    for (const auto& [key, value] : reference_.Read(range, Now())) {
      WriteOne({.kind = kDelete, .keyspace = range.keyspace, .key = key});
    }
  }

  void Wait(std::uint64_t duration_ms) {
    engine_.scheduler().Advance(milliseconds(duration_ms));
    ++changes_;
  }

  void Compare(const Operation& read) {
    const Database& keyspace = keyspaces_[read.keyspace];
    ASSERT_EQ(ReadFrom(keyspace, read, nullptr), reference_.Read(read, Now())) << "step " << step_;
    for (const auto& [ours, theirs, time] : snapshots_) {
      ASSERT_EQ(ReadFrom(keyspace, read, &ours), reference_.Read(read, time, theirs))
          << "in a snapshot at step " << step_;
    }
  }

  void CompareEverything() {
    for (std::size_t keyspace = 0; keyspace < kKeyspaceCount; ++keyspace) {
      Compare({.kind = kScan, .keyspace = keyspace});
    }
  }

  void StepSnapshots() {
    if (snapshots_.size() < 3 && random_.Below(5) < 2) {
      snapshots_.emplace_back(keyspaces_[0].TakeSnapshot(), reference_.TakeSnapshot(), Now());
    } else if (!snapshots_.empty()) {
      random_.OneIn(2) ? snapshots_.pop_front() : snapshots_.pop_back();
    }
  }

  void StepTransaction() {
    if (!open_) {
      if (random_.OneIn(3)) {
        open_ = OpenTransaction{keyspaces_[0].Begin(), changes_, reference_.TakeSnapshot(), Now()};
      }
      return;
    }
    const bool commits = random_.OneIn(4);
    const std::size_t keyspace = random_.Below(kExpiringKeyspace);
    Transaction& transaction = open_->transaction.For(keyspaces_[keyspace]);
    if (commits || random_.OneIn(2)) {
      Operation& write = open_->writes.emplace_back(RandomWrite(keyspace));
      // An add that is refused in the snapshot would fail the reads that follow.
      if (!commits && write.kind == kAdd &&
          (RocksDbReference::RefusesLast(open_->writes, std::nullopt) ||
           RocksDbReference::RefusesLast(
               open_->writes,
               reference_.Get(write, open_->time_at_begin, open_->reference_at_begin)))) {
        write.kind = kPut;
      }
      WriteTo(transaction, open_->log.emplace_back(write, Rows{}).first);
    } else {
      const Operation read = RandomRead(keyspace);
      open_->log.emplace_back(read, ReadFrom(transaction, read));
    }
    if (commits) {
      Commit(*std::exchange(open_, std::nullopt));
    }
  }

  // A transaction that commits must have read what it would have read running alone at this point.
  void Commit(OpenTransaction open) {
    if (std::ranges::any_of(open.log, [this](auto& entry) { return RacesWithLoad(entry.first); })) {
      return;
    }
    const std::int64_t now = Now();
    bool is_refused = false;
    for (std::size_t count = 1; count <= open.writes.size(); ++count) {
      is_refused = is_refused || RefusesLast(std::span(open.writes).first(count));
    }
    const Result<void> committed = open.transaction.Commit();
    if (is_refused && (committed || committed.error().code != ErrorCode::kConflict)) {
      return ExpectRefusal(committed);
    }
    if (!committed) {
      ASSERT_EQ(committed.error().code, ErrorCode::kConflict) << committed.error().Describe();
      ASSERT_NE(open.changes_at_begin, changes_) << "a conflict without a cause at step " << step_;
      return;
    }
    for (const auto& [operation, rows] : open.log) {
      if (operation.is_read()) {
        ASSERT_EQ(rows, reference_.Read(operation, now)) << "not serializable at step " << step_;
      } else {
        WriteToReference(operation, now);
      }
    }
  }

  void BeginLoad() {
    const std::size_t keyspace = random_.Below(kExpiringKeyspace);
    load_ = OpenLoad{keyspaces_[keyspace].BeginBulkLoad().value(), keyspace};
    for (std::uint64_t left = 1 + random_.Below(key_count_ / 3); left > 0; --left) {
      load_->rows[RandomKey()] =
          std::to_string(step_) + std::string(random_.OneIn(4) ? 600 : 0, 'b');
    }
    for (const auto& [key, value] : load_->rows) {
      load_->load.Put(key, value).value();
    }
  }

  void FinishLoad() {
    load_->load.Finish().value();
    for (const auto& [key, value] : load_->rows) {
      WriteToReference({.keyspace = load_->keyspace, .key = key, .value = value}, Now());
    }
    load_.reset();
  }

  void Open() {
    MergeOperators operators;
    for (std::size_t keyspace = 0; keyspace < kKeyspaceCount; ++keyspace) {
      operators[keyspace == 0 ? "" : std::to_string(keyspace)] = {
          .merge = std::bind_front(MergeIn, keyspace), .associative = keyspace == 1};
    }
    engine_.Open(options_, operators).value();
    OpenKeyspaces();
  }

  void OpenKeyspaces() {
    keyspaces_[0] = engine_.Handle();
    keyspaces_[1] = keyspaces_[0].Keyspace("1").value();
    keyspaces_[2] =
        keyspaces_[0].Keyspace("2", {.expire_after = milliseconds(kDefaultLifetimeMs)}).value();
  }

  void DropHandles() {
    load_.reset();
    open_.reset();
    snapshots_.clear();
    keyspaces_ = {};
  }

  void RecreateKeyspace() {
    const std::size_t keyspace = 1 + random_.Below(2);
    DropHandles();
    engine_.Handle().DropKeyspace(std::to_string(keyspace)).value();
    reference_.Recreate(keyspace);
    OpenKeyspaces();
  }

  void Reopen() {
    DropHandles();
    switch (random_.Below(4)) {
      case 0: engine_.Close().value(); break;
      case 1: engine_.CrashByKill(); break;
      case 2: ReplaceWithCheckpoint(); break;
      default: engine_.engine().Sync().value(); engine_.CrashByPowerLoss(random_);
    }
    Open();
  }

  void ReplaceWithCheckpoint() {
    engine_.engine().Checkpoint("/copy").value();
    engine_.CrashByKill();
    FileSystem& files = engine_.memory();
    DeleteCopy(files, kTestDirectory);
    files.CreateDirectory(kTestDirectory).value();
    const std::vector<std::string> names = files.List("/copy").value();
    for (const std::string& name : names) {
      files.Link(JoinPath("/copy", name), JoinPath(kTestDirectory, name)).value();
    }
    DeleteCopy(files, "/copy");
  }

  const std::uint64_t seed_;
  const bool is_dense_;
  Random random_;
  Options options_ = SmallOptions();
  TestEngine engine_;
  RocksDbReference reference_;
  const std::uint64_t key_count_;
  int step_ = 0;
  std::uint64_t changes_ = 0;  // Counts writes and waits, which can cause conflicts.
  std::array<Database, kKeyspaceCount> keyspaces_;
  std::deque<std::tuple<Snapshot, RocksDbReference::Snapshot, std::int64_t>> snapshots_;
  std::optional<OpenTransaction> open_;
  std::optional<OpenLoad> load_;
};

void RunSeed(std::uint64_t seed) { Comparison(seed).Run(3'000); }

class Differential : public testing::TestWithParam<std::uint64_t> {};

TEST_P(Differential, MatchesRocksDb) { ForSeeds(1 + 6 * GetParam(), 6, RunSeed); }
INSTANTIATE_TEST_SUITE_P(Seeds, Differential, testing::Range<std::uint64_t>(0, 4));

void RunDenseSeed(std::uint64_t seed, Compression compression) {
  Comparison comparison(seed, compression);
  comparison.Run(1'500);
  EXPECT_GT(comparison.dense_files().Of(compression), 0u);
}

TEST(DenseDifferential, MatchesRocksDbWithPages) {
  ForSeeds(1, 4, [](std::uint64_t seed) { RunDenseSeed(seed, Compression::kDense); });
}

TEST(DenseDifferential, MatchesRocksDbWithZstdDictionaries) {
  ForSeeds(2, 2, [](std::uint64_t seed) { RunDenseSeed(seed, Compression::kZstd); });
}

TEST(DifferentialSoak, MatchesRocksDb) {
  Soak(1'000, [](std::uint64_t seed) {
    RunSeed(seed);
    Comparison(seed, seed % 3 == 0 ? Compression::kZstd : Compression::kDense).Run(3'000);
  });
}

}  // namespace
}  // namespace firn::differential_test
