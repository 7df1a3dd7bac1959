// SPDX-License-Identifier: Apache-2.0
//
// StorageService (proto/firn/v1/storage.proto) inspects, flushes, compacts and backs up the local
// store. Flushes and compactions run serially on one dedicated thread, and backups on another.
#include "server/service/service_context.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <utility>

#include "firn/v1/storage.pb.h"
#include "replica/backup_source.h"
#include "server/firn/operator_validation.h"
#include "server/firn/write_validation.h"
#include "server/service/calls.h"

namespace firn::server {
namespace {

// --- Backup call.
//
// Streams a backup (replica/backup_source.h), holding one part in memory until the client has read
// it. A slow client does not stall the node, because the remaining data stays on disk.

class BackupCall final : public StreamCall {
 public:
  using StreamCall::StreamCall;

 private:
  google::protobuf::Message& request() override { return request_; }

  void Begin() override {
    if (!RegisterWith(node_.backups)) {
      return Refuse(Overloaded("too many backups are running on this node", kBackupRetryMs));
    }
    node_.replica.Read([this](CommandStatus status) {
      status_ = status;
      node_.copying.Post([this] { Accept(); });
    });
  }

  // Sends an empty response to acknowledge the call, because the first part may wait for a flush.
  void Accept() {
    if (HasAccessChanged()) {
      return Reauthorize([this] { node_.copying.Post([this] { Accept(); }); });
    }
    if (status_ == CommandStatus::kDone) {
      Send(response_);
    } else {
      Refuse(RpcErrorOf(status_, RequestKind::kRead, LeaderOf(node_.replica)));
    }
  }

  // Shutdown aborts the backup, which could otherwise take hours.
  void OnSendReady() override {
    if (node_.availability.is_open()) {
      node_.copying.Post([this] { ReadPart(); });
    } else {
      Refuse(node_.availability.WhyClosed());
    }
  }

  void ReadPart() {
    if (source_ == nullptr) {
      Result<std::unique_ptr<BackupSource>> source = node_.replica.BeginBackup();
      if (!source) {
        return Refuse(RpcErrorOf(source.error()));
      }
      source_ = *std::move(source);
    }
    Result<std::string> part = source_->Next();
    if (!part) {
      return Refuse(RpcErrorOf(part.error()));
    }
    if (part->empty()) {
      return Succeed();
    }
    response_.set_part(*std::move(part));
    Send(response_);
  }

  static constexpr std::uint64_t kBackupRetryMs = 10'000;
  CommandStatus status_ = CommandStatus::kStopped;
  std::unique_ptr<BackupSource> source_;
  v1::BackupRequest request_;
  v1::BackupResponse response_;
};

// --- Storage service.

using MaybeError = std::optional<RpcError>;

MaybeError Flush(const ServiceContext& node, const v1::FlushMemTableRequest&,
                 v1::FlushMemTableResponse& response) {
  const Result<FlushResult> flushed = node.replica.engine()->Flush();
  if (!flushed) {
    return RpcErrorOf(flushed.error());
  }
  if (flushed->table.entries > 0) {
    response.set_sstable(flushed->table.name);
    response.set_entries(flushed->table.entries);
    response.set_size_bytes(flushed->table.size_bytes);
  }
  return std::nullopt;
}

MaybeError Compact(const ServiceContext& node, const v1::TriggerCompactionRequest& request,
                   v1::TriggerCompactionResponse& response) {
  const auto asked = Validate(request);
  if (const auto* error = std::get_if<RpcError>(&asked)) {
    return *error;
  }
  const auto& levels = std::get<LevelsToCompact>(asked);
  const std::shared_ptr<Engine> engine = node.replica.engine();
  const Result<CompactionResult> compacted =
      levels.all ? engine->CompactRange({}) : engine->CompactLevel(levels.level);
  if (!compacted) {
    return RpcErrorOf(compacted.error());
  }
  response.set_tables_read(compacted->tables_merged + compacted->tables_moved);
  response.set_tables_written(compacted->tables_written + compacted->tables_moved);
  response.set_bytes_read(compacted->bytes_read);
  response.set_bytes_written(compacted->bytes_written);
  return std::nullopt;
}

void AddStall(std::chrono::nanoseconds duration, const char* cause,
              v1::GetStorageStatsResponse& response) {
  v1::Stall& stall = *response.add_stalls();
  stall.set_cause(cause);
  stall.set_duration_us(static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(duration).count()));
}

// Estimates the ratio of table bytes to the bytes left after a full compaction. Uses the deepest
// non-empty level for the latter, since newer data at worst overwrites it.
double SpaceAmplification(const std::vector<LevelInfo>& levels) {
  std::uint64_t total = 0;
  std::uint64_t deepest = 0;
  for (const LevelInfo& level : levels) {
    total += level.total_bytes;
    if (level.total_bytes > 0) {
      deepest = level.total_bytes;
    }
  }
  return deepest == 0 ? 1 : static_cast<double>(total) / static_cast<double>(deepest);
}

MaybeError GetLevels(const ServiceContext& node, const v1::GetLevelsRequest&,
                     v1::GetLevelsResponse& response) {
  for (const LevelInfo& level : node.replica.engine()->Levels()) {
    v1::Level& described = *response.add_levels();
    described.set_level(static_cast<std::uint32_t>(level.level));
    described.set_total_bytes(level.total_bytes);
    described.set_max_bytes(level.max_bytes);
    described.set_sorted(level.sorted);
    for (const TableInfo& table : level.tables) {
      v1::SSTable& sstable = *described.add_sstables();
      sstable.set_name(table.name);
      sstable.set_size_bytes(table.size_bytes);
      sstable.set_entries(table.entries);
      sstable.set_min_key(table.min_key);
      sstable.set_max_key(table.max_key);
    }
  }
  return std::nullopt;
}

void AddTiming(const std::string& what, const Histogram::Values& all,
               const Histogram::Values& recent, v1::GetStorageStatsResponse& response) {
  constexpr double kMedian = 0.5;
  constexpr double kP99 = 0.99;
  v1::Timing& timing = *response.add_timings();
  timing.set_what(what);
  timing.set_count(all.count());
  timing.set_total_us(all.sum);
  timing.set_median_us(all.Quantile(kMedian));
  timing.set_p99_us(all.Quantile(kP99));
  timing.set_recent_median_us(recent.Quantile(kMedian));
}

MaybeError GetStorageStats(const ServiceContext& node, const v1::GetStorageStatsRequest&,
                           v1::GetStorageStatsResponse& response) {
  const std::shared_ptr<Engine> engine = node.replica.engine();
  const Statistics statistics = engine->GetStatistics();
  response.set_space_amplification(SpaceAmplification(engine->Levels()));
  response.set_memory_budget(engine->options().memory_budget_bytes);
  response.set_read_amplification(statistics.ReadAmplification());
  response.set_write_amplification(statistics.WriteAmplification());
  response.set_point_reads(statistics.gets);
  response.set_blocks_consulted(statistics.blocks_consulted);
  response.set_filter_checks(statistics.filter_checks);
  response.set_filter_rejections(statistics.filter_useful);
  response.set_filter_false_positives(statistics.filter_false_positives);
  response.set_cache_hits(statistics.cache_hits);
  response.set_cache_misses(statistics.cache_misses);
  response.set_memory_bytes(statistics.memtable_bytes + statistics.cache_bytes);
  AddStall(statistics.delay_memtables, "memtables", response);
  AddStall(statistics.delay_level0, "level 0", response);
  AddStall(statistics.delay_debt, "compaction debt", response);
  const Measured all = Measure(node.timings, statistics);
  const Measured recent = node.past.Since(all);
  AddTiming("write to the log", all.log_writes, recent.log_writes, response);
  AddTiming("apply of an entry", all.applies, recent.applies, response);
  AddTiming("call that writes", all.writes, recent.writes, response);
  AddTiming("call that reads", all.reads, recent.reads, response);
  for (const std::string& cause :
       DiagnoseLatency(recent, LatencyWindow::kLength, IsDiskFull(node.replica.Status()))) {
    response.add_slow_because(cause);
  }
  return std::nullopt;
}

template <typename Request, typename Response>
void AddTask(MethodMap& methods, const ServiceContext& node, Method method, TaskLength length,
             MaybeError (*task)(const ServiceContext&, const Request&, Response&)) {
  AddMethod<TaskCall<Request, Response>>(methods, node, method, length,
                                         std::bind_front(task, std::cref(node)));
}

}  // namespace

void AddStorageService(MethodMap& methods, const ServiceContext& node) {
  AddTask(methods, node, Method::kFlushMemTable, TaskLength::kLong, Flush);
  AddTask(methods, node, Method::kTriggerCompaction, TaskLength::kLong, Compact);
  AddTask(methods, node, Method::kGetLevels, TaskLength::kShort, GetLevels);
  AddTask(methods, node, Method::kGetStorageStats, TaskLength::kShort, GetStorageStats);
  AddMethod<BackupCall>(methods, node, Method::kBackup);
}

}  // namespace firn::server
