// SPDX-License-Identifier: Apache-2.0
#include "db/engine_mirror_store.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/fork.h"
#include "base/text/byte_size.h"
#include "db/engine.h"
#include "db/read/database_iterator.h"
#include "env/volatile_file_system.h"
#include "format/expiry.h"
#include "format/operand.h"
#include "wal/operations.h"

namespace firn {
namespace {

UnixTime MirrorTime(std::uint64_t time_ms) {
  return UnixTime(std::min<std::uint64_t>(time_ms, INT64_MAX));
}

// The snapshot owns the engine.
class EngineRows final : public remote::MirrorRows {
 public:
  explicit EngineRows(const Engine& engine)
      : engine_(engine), snapshot_(engine.for_replica().TakeTimedSnapshot()) {}

  std::uint64_t version() const override { return snapshot_->sequence(); }

  Result<Row> Get(std::string_view key, ReadMode mode) const override {
    FIRN_TRY_ASSIGN(TracedRead read, engine_.Get(key, {.snapshot = &*snapshot_}, mode));
    const auto expires = static_cast<std::uint64_t>(read.value ? read.trace.expires.count() : 0);
    return Row{std::move(read.value), expires};
  }

  Result<void> Scan(const ScanBounds& bounds, bool is_reverse, ReadMode mode,
                    const Visitor& visit) const override {
    ScanOptions options;
    options.lower = bounds.lower;
    options.upper = bounds.upper;
    options.snapshot = &*snapshot_;
    const std::unique_ptr<internal::DatabaseIterator> rows = engine_.NewSequencedIterator(options);
    if (mode == ReadMode::kKeysOnly) {
      rows->SkipValues();
    }
    for (is_reverse ? rows->SeekToLast() : rows->SeekToFirst(); rows->valid();
         is_reverse ? rows->Prev() : rows->Next()) {
      const auto expires =
          static_cast<std::uint64_t>(rows->expires().value_or(UnixTime{0}).count());
      if (!visit({rows->key(), rows->value(), expires}, rows->sequence().value)) {
        break;
      }
    }
    return rows->status();
  }

 private:
  const Engine& engine_;
  const ForkSafe<Snapshot> snapshot_;
};

class EngineStore final : public remote::MirrorStore {
 public:
  EngineStore(std::shared_ptr<Engine> engine, std::size_t memory_bytes)
      : engine_(std::move(engine)), memory_bytes_(memory_bytes) {}

  void Add(const remote::Mutation& mutation, std::uint64_t time_ms) override {
    using enum BatchEntry::Kind;
    if (mutation.kind == kDeleteRange) {
      EncodeRangeDelete(operations_, mutation.key, mutation.upper);
    } else if (mutation.kind == kDelete) {
      EncodeDelete(operations_, mutation.key);
    } else if (mutation.kind != kPut) {
      EncodePut(operations_, mutation.key, OperandOf(mutation, time_ms), Kind::kMerge);
    } else if (mutation.expires_at_ms != 0) {
      EncodePut(operations_, mutation.key,
                WithExpiry(MirrorTime(mutation.expires_at_ms), mutation.value),
                Kind::kPutWithExpiry);
    } else {
      EncodePut(operations_, mutation.key, mutation.value);
    }
  }

  void EndCommit() override { ended_bytes_ = operations_.size(); }

  Result<std::shared_ptr<const remote::MirrorRows>> Publish(std::uint64_t time_ms) override {
    if (rows_ != nullptr && ended_bytes_ == 0 && time_ms == time_ms_) {
      return rows_;
    }
    time_ms_ = time_ms;
    engine_->for_replica().SetTime(MirrorTime(time_ms));
    if (ended_bytes_ > 0) {
      FIRN_TRY(WriteEndedCommits());
    }
    return rows_ = std::make_shared<const EngineRows>(*engine_);
  }

  bool has_room() const override { return engine_->for_replica().HasRoom(); }

  // The margin after a compaction keeps a store that is nearly full from compacting all the time.
  Result<void> MakeRoom(const std::function<void()>& release_old_rows) override {
    if (!has_room()) {
      FIRN_TRY(engine_->Flush());
    }
    if (unchecked_bytes_ < memory_bytes_ / 64) {
      return {};
    }
    unchecked_bytes_ = 0;
    if (CountTableBytes() <= memory_bytes_ / 2) {
      return {};
    }
    release_old_rows();
    FIRN_TRY(engine_->CompactRange({}));
    if (CountTableBytes() <= memory_bytes_ / 8 * 3) {
      return {};
    }
    return Error{ErrorCode::kNoSpace, "the keys do not fit the mirror's memory of " +
                                          text::RoundedSize(memory_bytes_) +
                                          ": raise mirror_memory in the URL, or set mirror_prefix"};
  }

  std::uint64_t CountMemoryBytes() const override {
    const Statistics statistics = engine_->GetStatistics();
    return statistics.memtable_bytes + statistics.cache_bytes + CountTableBytes();
  }

 private:
  static std::string OperandOf(const remote::Mutation& mutation, std::uint64_t time_ms) {
    std::string operand = mutation.kind == BatchEntry::Kind::kAdd
                              ? EncodeOperand(OperandKind::kAdd, std::to_string(mutation.delta))
                              : EncodeOperand(OperandKind::kAppend, mutation.value);
    if (mutation.expire_after_ms != 0) {
      operand = WithLifetime(operand, MirrorTime(mutation.expire_after_ms));
    }
    return WithWriteTime(operand, MirrorTime(time_ms));
  }

  // The applied state is the time, which lets compactions drop what has expired by then.
  Result<void> WriteEndedCommits() {
    constexpr std::size_t kKeptBytesMax = 64 << 10;
    std::string state;
    PutVarint(state, time_ms_);
    const ReplicaWrite replica{.first_sequence = engine_->LatestSequence().Next(), .state = state};
    CommitRequest request;
    request.operations = std::string_view(operations_).substr(0, ended_bytes_);
    request.replica = &replica;
    request.may_wait = false;
    request.is_replayed = true;
    WriteOptions options;
    options.applied_index = replica.first_sequence.value;
    FIRN_TRY(engine_->Write(request, options));
    unchecked_bytes_ += ended_bytes_;
    operations_.erase(0, std::exchange(ended_bytes_, 0));
    if (operations_.capacity() > kKeptBytesMax) {
      operations_.shrink_to_fit();
    }
    return {};
  }

  std::uint64_t CountTableBytes() const {
    std::uint64_t bytes = 0;
    for (const LevelInfo& level : engine_->Levels()) {
      for (const TableInfo& table : level.tables) {
        bytes += table.size_bytes;
      }
    }
    for (const BlobFileInfo& blobs : engine_->BlobFiles()) {
      bytes += blobs.size_bytes;
    }
    return bytes;
  }

  const std::shared_ptr<Engine> engine_;
  const std::size_t memory_bytes_;
  std::string operations_;
  std::size_t ended_bytes_ = 0;  // These first operations are whole commits.
  std::uint64_t time_ms_ = 0;
  std::shared_ptr<const remote::MirrorRows> rows_;
  std::atomic<std::size_t> unchecked_bytes_{0};
};

Result<Retention> RetentionOfMirror(const AppliedPoint& applied) {
  const UnixTime time =
      applied.state.empty() ? UnixTime{0} : MirrorTime(Decoder(applied.state).Varint());
  Retention retention;
  retention.time = retention.time_floor = time;
  return retention;
}

}  // namespace

Result<std::shared_ptr<remote::MirrorStore>> OpenMirrorStore(std::shared_ptr<Scheduler> scheduler,
                                                             std::size_t memory_bytes) {
  Options options;
  options.in_memory = true;
  options.wal = false;
  options.compression = Compression::kLz4;
  options.memory_budget_bytes = memory_bytes / 2;
  options.memtable_bytes = std::min(options.memtable_bytes, memory_bytes / 8);
  options.table_bytes = std::min(options.table_bytes, memory_bytes / 16);
  Environment environment{.files = std::make_shared<VolatileFileSystem>(),
                          .scheduler = std::move(scheduler),
                          .retention = RetentionOfMirror};
  FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine,
                  Engine::Open(std::move(environment), "mirror", options));
  return std::shared_ptr<remote::MirrorStore>(
      std::make_shared<EngineStore>(std::move(engine), memory_bytes));
}

}  // namespace firn
