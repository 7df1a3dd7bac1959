// SPDX-License-Identifier: Apache-2.0
#include "server/firn/storage_service.h"

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "db/tree/view.h"
#include "firn/v1/storage.pb.h"
#include "limits/limit.h"
#include "replica/backup/backup_format.h"
#include "replica/backup/backup_source.h"
#include "server/access/prefix_access.h"
#include "server/firn/operator_validation.h"
#include "server/firn/snapshots_call.h"
#include "server/firn/watched_stream.h"
#include "server/member/replica_failure.h"
#include "server/service/handlers.h"
#include "server/usage/file_sizes.h"
#include "server/usage/space_usage.h"

namespace firn::server {
namespace {

// Streams a backup (replica/backup/backup_source.h), holding one part in memory until the client
// has read it. A slow client does not stall the node, because the remaining data stays on disk. The
// copying thread owns the fields.
class BackupSender final
    : public WatchedStream<StorageService, v1::BackupRequest, v1::BackupResponse>,
      public std::enable_shared_from_this<BackupSender> {
 public:
  using WatchedStream::WatchedStream;

 private:
  static constexpr std::uint64_t kBackupRetryMs = 10'000;

  void Receive(const v1::BackupRequest& request, const Verdict& verdict) override {
    if (!service_.availability.is_open()) {
      return Refuse(service_.availability.WhyClosed());
    }
    if (!RegisterWith(service_.backups, verdict)) {
      return Refuse(Overloaded(CauseOf(Limit::kBackups),
                               "too many backups are running on this node", kBackupRetryMs));
    }
    request_ = request;
    permitted_at_ = verdict.access.revision();
    service_.replica.Read([self = shared_from_this()](CommandStatus status) {
      self->service_.copying.Submit([self, status] { self->Accept(status); });
    });
  }

  // Shutdown aborts the backup, which could otherwise take hours.
  void HasRoomAgain() override {
    if (service_.availability.is_open()) {
      service_.copying.Submit([self = shared_from_this()] { self->SendPart(); });
    } else {
      Refuse(service_.availability.WhyClosed());
    }
  }

  // Sends an empty response to acknowledge the call, because the first part may wait for a flush.
  void Accept(CommandStatus status) {
    if (const rpc::RpcStatus permitted = stream_.Recheck(request_, permitted_at_);
        !permitted.ok()) {
      return outbox_->End(permitted);
    }
    if (status != CommandStatus::kDone) {
      return outbox_->End(StatusOfFailure(status, RequestKind::kRead, service_.replica));
    }
    Send({});
  }

  void SendPart() {
    if (const rpc::RpcStatus permitted = stream_.Recheck(request_, permitted_at_);
        !permitted.ok()) {
      return outbox_->End(permitted);
    }
    const auto admitted = outbox_->Admit(kBackupPartBytesMax);
    if (!admitted) {
      return;
    }
    if (!source_) {
      Result<std::unique_ptr<BackupSource>> begun = service_.replica.BeginBackup();
      if (!begun) {
        return Refuse(RpcErrorOf(begun.error()));
      }
      source_ = Pin<BackupSource>(*std::move(begun), service_.registry, "backup",
                                  service_.replica.engine()->LatestSequence().value);
    }
    const std::shared_ptr<BackupSource> source = source_->lock();
    if (source == nullptr) {
      return;
    }
    Result<std::string> part = source->Next();
    if (!part) {
      return Refuse(RpcErrorOf(part.error()));
    }
    if (part->empty()) {
      return outbox_->End({.trailers = service_.key_mark.Trailers()});
    }
    v1::BackupResponse response;
    response.set_part(*std::move(part));
    Send(response);
  }

  v1::BackupRequest request_;
  std::uint64_t permitted_at_ = 0;                     // Auth revision of the last check.
  std::optional<std::weak_ptr<BackupSource>> source_;  // Unset before the first part.
};

// Ends the call with the status of `task`, unless the node is closed or the queue is full.
void RunMaintenance(StorageService& service, CallContext& call,
                    std::function<rpc::RpcStatus()> task) {
  constexpr std::uint64_t kQueueRetryMs = 1'000;
  if (!service.availability.is_open()) {
    return call.End(StatusOf(service.availability.WhyClosed()));
  }
  if (!service.maintenance.TrySubmit(service.limits.maintenance_max,
                                     [&call, task = std::move(task)] { call.End(task()); })) {
    NoteLimitReached(Limit::kMaintenanceQueue);
    call.End(StatusOf(Overloaded(CauseOf(Limit::kMaintenanceQueue),
                                 "too many flushes and compactions are queued", kQueueRetryMs)));
  }
}

void AnswerFlushMemTable(StorageService& service, CallContext& call,
                         const v1::FlushMemTableRequest&, v1::FlushMemTableResponse& response) {
  RunMaintenance(service, call, [&service, &response] {
    const Result<FlushResult> flushed = service.replica.engine()->Flush();
    if (!flushed) {
      return StatusOf(RpcErrorOf(flushed.error()));
    }
    if (flushed->table.entries > 0) {
      response.set_sstable(flushed->table.name);
      response.set_entries(flushed->table.entries);
      response.set_size_bytes(flushed->table.size_bytes);
    }
    return rpc::RpcStatus{};
  });
}

void AnswerTriggerCompaction(StorageService& service, CallContext& call,
                             const v1::TriggerCompactionRequest& request,
                             v1::TriggerCompactionResponse& response) {
  RunMaintenance(service, call, [&service, &request, &response] {
    const auto asked = Validate(request);
    if (const auto* error = std::get_if<RpcError>(&asked)) {
      return StatusOf(*error);
    }
    const auto& levels = std::get<LevelsToCompact>(asked);
    const std::shared_ptr<Engine> engine = service.replica.engine();
    const Result<CompactionResult> compacted =
        levels.all ? engine->CompactRange({}) : engine->CompactLevel(levels.level);
    if (!compacted) {
      return StatusOf(RpcErrorOf(compacted.error()));
    }
    response.set_tables_read(compacted->tables_merged + compacted->tables_moved);
    response.set_tables_written(compacted->tables_written + compacted->tables_moved);
    response.set_bytes_read(compacted->bytes_read);
    response.set_bytes_written(compacted->bytes_written);
    return rpc::RpcStatus{};
  });
}

void AddStall(std::chrono::nanoseconds duration, const char* cause,
              v1::GetStorageStatsResponse& response) {
  v1::Stall& stall = *response.add_stalls();
  stall.set_cause(cause);
  stall.set_duration_us(static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(duration).count()));
}

using SizesByName = std::map<std::string, FileSizes>;

void AddCurrentFiles(const Engine& engine, SizesByName& sizes) {
  engine.CurrentViewReference()->version->ForEachFile([&sizes](int, const TableMeta& file) {
    sizes.try_emplace(Describe(file.name), SizesOfFile(file));
  });
}

void AnswerGetLevels(StorageService& service, CallContext& call, const v1::GetLevelsRequest&,
                     v1::GetLevelsResponse& response) {
  service.workers.Submit([&service, &call, &response] {
    const std::shared_ptr<Engine> engine = service.replica.engine();
    SizesByName sizes;
    AddCurrentFiles(*engine, sizes);
    const std::vector<LevelInfo> levels = engine->Levels();
    const std::vector<BlobFileInfo> blob_files = engine->BlobFiles();
    AddCurrentFiles(*engine, sizes);  // A compaction may have ended meanwhile.
    for (const LevelInfo& level : levels) {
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
        sstable.set_uncompressed_bytes(sizes[table.name].uncompressed_bytes);
        sstable.set_saved_bytes(sizes[table.name].saved_bytes);
      }
    }
    for (const BlobFileInfo& file : blob_files) {
      v1::BlobFile& described = *response.add_blob_files();
      described.set_name(file.name);
      described.set_size_bytes(file.size_bytes);
      described.set_garbage_bytes(file.garbage_bytes);
      described.set_uncompressed_bytes(sizes[file.name].uncompressed_bytes);
      described.set_saved_bytes(sizes[file.name].saved_bytes);
    }
    call.EndRead({});
  });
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

void AnswerGetStorageStats(StorageService& service, CallContext& call,
                           const v1::GetStorageStatsRequest&,
                           v1::GetStorageStatsResponse& response) {
  service.workers.Submit([&service, &call, &response] {
    const std::shared_ptr<Engine> engine = service.replica.engine();
    const Statistics statistics = engine->GetStatistics();
    response.set_space_amplification(SpaceAmplification(*engine));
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
    const Measured all = Measure(service.timings, statistics);
    const Measured recent = service.past.Since(all);
    AddTiming("write to the log", all.log_writes, recent.log_writes, response);
    AddTiming("apply of an entry", all.applies, recent.applies, response);
    AddTiming("call that writes", all.writes, recent.writes, response);
    AddTiming("call that reads", all.reads, recent.reads, response);
    for (const LatencyCause& cause :
         DiagnoseLatency(recent, LatencyWindow::kLength, service.replica.Status())) {
      response.add_slow_because(cause.sentence);
    }
    call.EndRead({});
  });
}

// A total would reveal that a prefix has keys. Everybody may know the size of the whole store.
Access::Denial AuthorizeSpaceUsage(const AccessQuery& query,
                                   const v1::GetSpaceUsageRequest& request) {
  const bool is_permitted =
      request.prefix().empty()
          ? request.keyspace().empty() || MayListKeyspace(query.access(), request.keyspace())
          : MayReadPrefix(query.access(), request.keyspace(), request.prefix());
  return FirstOf(query.access().IsKnown(),
                 is_permitted ? Access::Denial::kNone : Access::Denial::kDenied);
}

void FillSpace(const Space& space, v1::Space& proto) {
  proto.set_bytes(space.bytes);
  proto.set_old_bytes(space.old_bytes);
  proto.set_keys(space.keys);
}

void FillApiSpace(const AreaSpace& area, v1::ApiSpace& proto) {
  if (area.area != Area::kOther) {
    proto.set_api(area.area == Area::kEtcd ? v1::API_ETCD : v1::API_FIRN);
  }
  proto.set_keyspace(area.keyspace);
  FillSpace(area.total, *proto.mutable_total());
  FillSpace(area.other, *proto.mutable_other());
  for (const PrefixSpace& prefix : area.prefixes) {
    v1::PrefixSpace& added = *proto.add_prefixes();
    added.set_prefix(prefix.prefix);
    added.set_depth(static_cast<std::uint32_t>(prefix.depth));
    FillSpace(prefix.space, *added.mutable_space());
  }
}

void MeasureAndEnd(StorageService& service, CallContext& call, SpaceQuery query,
                   v1::GetSpaceUsageResponse& response) {
  if (call.IsAbandoned()) {
    return call.End(StatusOf(Cancelled()));
  }
  query.may_read = std::bind_front(MayReadPrefix, call.access());
  query.may_list = std::bind_front(MayListKeyspace, call.access());
  query.now = service.replica.ClusterNow();
  const Result<std::vector<AreaSpace>> areas = MeasureSpace(*service.replica.engine(), query);
  if (!areas) {
    RpcError error = RpcErrorOf(areas.error());
    if (!query.keyspace.empty() && areas.error().code == ErrorCode::kNotFound) {
      error.cause = rpc::Cause::kKeyspaceNotFound;
      error.effect = rpc::Effect::kNotApplied;
      error.reason = v1::ErrorDetail::KEYSPACE_NOT_FOUND;
    }
    return call.End(StatusOf(error));
  }
  if (call.NeedsRestart()) {
    return call.Post([&call] { call.Restart(); });
  }
  for (const AreaSpace& area : *areas) {
    if (area.area == Area::kChanges) {
      FillSpace(area.total, *response.mutable_changes());
    } else {
      FillApiSpace(area,
                   area.area == Area::kKeyspace ? *response.add_keyspaces() : *response.add_apis());
    }
  }
  response.set_keyspace(query.keyspace);
  const FileSizes files = SizesOfAllFiles(*service.replica.engine());
  response.mutable_files()->set_uncompressed_bytes(files.uncompressed_bytes);
  response.mutable_files()->set_stored_bytes(files.stored_bytes);
  response.mutable_files()->set_saved_bytes(files.saved_bytes);
  call.EndRead({});
}

void QueueMeasurement(StorageService& service, CallContext& call, const SpaceQuery& query,
                      v1::GetSpaceUsageResponse& response) {
  constexpr std::size_t kWaitingMax = 8;
  constexpr std::uint64_t kMeasureRetryMs = 1'000;
  if (!service.measuring.TrySubmit(kWaitingMax, [&service, &call, &response, query] {
        MeasureAndEnd(service, call, query, response);
      })) {
    NoteLimitReached(Limit::kEstimateQueue);
    call.End(StatusOf(Overloaded(CauseOf(Limit::kEstimateQueue),
                                 "too many estimates of space are queued", kMeasureRetryMs)));
  }
}

void AnswerGetSpaceUsage(StorageService& service, CallContext& call,
                         const v1::GetSpaceUsageRequest& request,
                         v1::GetSpaceUsageResponse& response) {
  auto query = Validate(request);
  if (const auto* error = std::get_if<RpcError>(&query)) {
    return call.End(StatusOf(*error));
  }
  const auto measure = [&service, &call, &response, asked = std::get<SpaceQuery>(query)] {
    QueueMeasurement(service, call, asked, response);
  };
  if (request.keyspace().empty() || call.is_fresh() || service.replica.etcd().leader == NodeId{}) {
    return measure();
  }
  // This node may have yet to apply the creation of the keyspace.
  service.replica.Read([&call, measure](CommandStatus) { call.Post(measure); });
}

// Leaves out its own calls, whose responses would otherwise top the list of an idle node.
void AnswerGetLoad(StorageService& service, CallContext& call, const v1::GetLoadRequest& request,
                   v1::GetLoadResponse& response) {
  call.PostRead(service.workers, [&service, &call, &request, &response] {
    LoadSampler::Report report =
        service.load.Read(std::chrono::nanoseconds(static_cast<std::int64_t>(request.since_ns())));
    response.set_until_ns(static_cast<std::uint64_t>(report.until.count()));
    response.set_duration_ns(static_cast<std::uint64_t>(report.duration.count()));
    for (auto& [source, amount] : report.events) {
      if (source.method == call.method().row.name()) {
        continue;
      }
      v1::LoadSample& sample = *response.add_samples();
      sample.set_method(std::string(source.method));
      sample.set_client(std::move(source.client));
      sample.set_user(std::move(source.user));
      sample.set_key(std::move(source.key));
      sample.set_keyspace(std::move(source.keyspace));
      sample.set_requests(amount.requests);
      sample.set_bytes_in(amount.bytes_in);
      sample.set_bytes_out(amount.bytes_out);
      sample.set_seconds(amount.seconds);
    }
    call.EndRead({});
  });
}

}  // namespace

std::span<const Method> StorageService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/firn.v1.StorageService/FlushMemTable",
       .rule = Administrator(),
       .handler = Unary<AnswerFlushMemTable>()},
      {.path = "/firn.v1.StorageService/TriggerCompaction",
       .rule = Administrator(),
       .handler = Unary<AnswerTriggerCompaction>()},
      {.path = "/firn.v1.StorageService/GetLevels",
       .rule = Administrator(),  // The response contains keys.
       .handler = Unary<AnswerGetLevels>()},
      {.path = "/firn.v1.StorageService/GetStorageStats",
       .rule = AnyUser(),
       .handler = Unary<AnswerGetStorageStats>()},
      {.path = "/firn.v1.StorageService/GetSpaceUsage",
       .rule = ByRequest<AuthorizeSpaceUsage>(
           "a login, any access to its keyspace, and read access to the prefix if it has one",
           AuthFreshness::kQuorumIfAny),
       .handler = Unary<AnswerGetSpaceUsage>()},
      {.path = "/firn.v1.StorageService/GetLoad",
       .rule = Administrator(),  // The response contains keys, users and addresses.
       .handler = Unary<AnswerGetLoad>()},
      {.path = "/firn.v1.StorageService/Backup",
       .rule = Administrator(),
       .handler = ServerStream<BackupSender>()},
      {.path = "/firn.v1.StorageService/Snapshots",
       .rule = Administrator(),  // The response contains users and addresses.
       .handler = Unary<AnswerSnapshots>()},
  };
  return kMethods;
}

}  // namespace firn::server
