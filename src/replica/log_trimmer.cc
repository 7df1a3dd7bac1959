// SPDX-License-Identifier: Apache-2.0
#include "replica/log_trimmer.h"

#include <algorithm>
#include <cstdint>

#include "base/check.h"

namespace firn {
namespace {

// Log retention for a peer that responds but lags (for example, on a full disk), as a multiple of
// log_bytes_kept.
constexpr std::uint64_t kKeptForLaggingPeers = 4;

// A node that needs space flushes once this much of its log is applied but not flushed.
constexpr std::uint64_t kUnflushedBytesWhenLow = std::uint64_t{1} << 20;

}  // namespace

Result<void> LogTrimmer::Tick(const ReplicaState& flushed, const Demands& demands) {
  static_cast<void>(release_.Take());
  FIRN_TRY(FlushIfDue(flushed, demands.needs_space));
  RaftLog& log = *node_.log;
  const LogIndex last = LastUnneeded(flushed.index, demands);
  if (last >= log.FirstIndex() && !demands.needs_all_entries) {
    log.Trim(last);
    node_.machine->SetMinLogSegment(log.min_live_segment());
  }
  if (flushed.min_log_segment > released_ && !is_busy() && !demands.needs_all_segments) {
    released_ = flushed.min_log_segment;
    release_.Start([&log, min_live = released_] { return log.ReleaseSegments(min_live); });
  }
  return {};
}

Result<void> LogTrimmer::FlushIfDue(const ReplicaState& flushed, bool needs_space) const {
  StateMachine& machine = *node_.machine;
  const std::uint64_t unflushed_bytes =
      node_.log->BytesOf(flushed.index.Next(), machine.state().index.Next());
  // Entries that write nothing, such as failed transactions, never fill a memtable.
  if (unflushed_bytes > context_.config.log_bytes_kept + context_.node.engine.memtable_bytes) {
    FIRN_TRY(machine.engine().for_replica().FlushSoon());
  }
  if (needs_space && (flushed.min_log_segment < machine.state().min_log_segment ||
                      unflushed_bytes > kUnflushedBytesWhenLow)) {
    FIRN_TRY(machine.FlushSoon());
  }
  return {};
}

LogIndex LogTrimmer::LastUnneeded(LogIndex flushed, const Demands& demands) const {
  const std::uint64_t bytes_kept = context_.config.log_bytes_kept;
  LogIndex last = std::min(node_.log->TrimPoint(demands.needs_space ? 0 : bytes_kept), flushed);
  // A peer that needs more log than its snapshot holds is slower than the writers, and would pin
  // the log for ever. It gets a newer snapshot instead (I-R10). The store's size is no bound,
  // because it can grow as fast as the log. Trimming less than a segment frees nothing.
  for (const CheckpointSource::Pin& pin : demands.pinned) {
    const std::uint64_t bytes_max =
        std::max({kKeptForLaggingPeers * bytes_kept, context_.node.log_segment_bytes,
                  demands.needs_space ? 0 : pin.checkpoint_bytes});
    if (pin.index >= node_.log->TrimPoint(bytes_max)) {
      last = std::min(last, pin.index);
    }
  }
  // Keep entries for responsive peers: a snapshot costs more, and needs space for a second store.
  const LogIndex oldest = node_.log->TrimPoint(kKeptForLaggingPeers * bytes_kept);
  for (const PeerProgress& peer : demands.peers) {
    if (peer.recently_active && peer.match >= oldest) {
      last = std::min(last, peer.match);
    }
  }
  return last;
}

}  // namespace firn
