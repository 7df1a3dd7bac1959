// SPDX-License-Identifier: Apache-2.0
// docs/internals/protocol/peer.md, "Consistency checks", defines the encoding and the checksums.
#include "replica/consistency_checker.h"

#include <algorithm>
#include <bit>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/hash.h"
#include "db/read/database_iterator.h"
#include "replica/types/identity.h"

namespace firn {
namespace {

// Comparison points to keep. A node that lags further is compared at later ones.
constexpr std::size_t kPointsMax = 64;

// The interval between row hashes doubles with the size of the store from here on, so that the
// bytes read for each entry stay constant. Members of different sizes meet at the longer interval.
constexpr std::uint64_t kBytesPerRowInterval = std::uint64_t{256} << 20;

}  // namespace

std::string Encode(const ChecksumReport& sum) {
  std::string out;
  out.push_back(static_cast<char>(sum.kind));
  PutVarint(out, sum.index.value);
  PutLittle(out, sum.sum);
  return out;
}

Result<ChecksumReport> DecodeChecksumReport(std::string_view bytes) {
  Decoder in(bytes);
  const auto kind = static_cast<ChecksumReport::Kind>(in.Little<std::uint8_t>());
  const ChecksumReport sum{.kind = kind, .index = {in.Varint()}, .sum = in.Little<std::uint64_t>()};
  if (!in.ok() || !in.done() ||
      (kind != ChecksumReport::Kind::kHistory && kind != ChecksumReport::Kind::kRows)) {
    return MalformedMessage("checksum message", bytes);
  }
  return sum;
}

std::function<Result<std::uint64_t>()> PrepareRowHash(const Engine& engine, Retention retention) {
  ScanOptions options;
  options.fill_cache = false;  // Do not evict the clients' working set.
  return [rows = std::shared_ptr(engine.NewSequencedIterator(options)),
          retention = std::move(retention)]() -> Result<std::uint64_t> {
    std::uint64_t sum = 0;
    for (rows->SeekToFirst(); rows->valid(); rows->Next()) {
      if (retention.Forgets(rows->key())) {
        continue;
      }
      sum = Mix64(sum, Hash64(rows->key()));
      sum = Mix64(sum, Hash64(rows->value()));
      sum = Mix64(sum, rows->sequence().value);
      if (const std::optional<UnixTime> expires = rows->expires()) {
        sum = Mix64(sum, static_cast<std::uint64_t>(expires->count()));
      }
    }
    FIRN_TRY(rows->status());
    return sum;
  };
}

std::uint64_t RowHashInterval(std::uint64_t shortest, std::uint64_t store_bytes) {
  return shortest * std::bit_ceil(store_bytes / kBytesPerRowInterval + 1);
}

void ConsistencyChecker::NoteApplied(const StateMachine& machine) {
  const ReplicaState& state = machine.state();
  if (state.index.value % context_.config.history_checksum_interval == 0) {
    Announce({ChecksumReport::Kind::kHistory, state.index, state.checksum}, state.membership);
  }
  const std::uint64_t interval = context_.config.row_checksum_interval;
  if (state.index.value % interval == 0 && !hash_.is_in_flight() &&
      state.index.value %
              RowHashInterval(interval, machine.engine().for_replica().store_size().total) ==
          0) {
    hashing_ = state.index;
    hash_.Start([engine = machine.shared_engine(),
                 hash = PrepareRowHash(machine.engine(), RetentionOf(state))] { return hash(); });
  }
}

void ConsistencyChecker::Receive(NodeId from, const ChecksumReport& sum) {
  sums_[{sum.index, sum.kind}][from] = sum.sum;
  has_new_sums_ = true;
  while (sums_.size() > kPointsMax) {
    sums_.erase(sums_.begin());
  }
}

void ConsistencyChecker::Announce(const ChecksumReport& sum, const Membership& membership) {
  Receive(context_.config.id, sum);
  for (const NodeId node : membership.AllMembers()) {
    if (node != context_.config.id) {
      context_.peers.Send({.kind = PeerMessageKind::kChecksum, .to = node, .bytes = Encode(sum)});
    }
  }
}

Result<void> ConsistencyChecker::Turn(const Membership& membership) {
  // A failed scan is not fatal: reads of the bad rows report the error, and others still work.
  if (const auto hash = hash_.Take(); hash && *hash) {
    Announce({ChecksumReport::Kind::kRows, hashing_, **hash}, membership);
  }
  if (std::exchange(has_new_sums_, false)) {
    for (const auto& [key, sums] : sums_) {
      FIRN_TRY(Compare(key, sums, membership));
    }
  }
  return {};
}

Result<void> ConsistencyChecker::Compare(const Key& key,
                                         const std::map<NodeId, std::uint64_t>& sums,
                                         const Membership& membership) const {
  const auto own = sums.find(context_.config.id);
  if (own == sums.end()) {
    return {};
  }
  std::map<std::uint64_t, std::size_t> votes;
  std::size_t known = 0;
  for (const NodeId voter : membership.voters) {
    if (const auto sum = sums.find(voter); sum != sums.end()) {
      ++votes[sum->second];
      ++known;
    }
  }
  const std::size_t majority = membership.voters.size() / 2 + 1;
  const auto winner =
      std::ranges::find_if(votes, [&](const auto& vote) { return vote.second >= majority; });
  const bool nobody_can_win = known == membership.voters.size() && winner == votes.end();
  if ((winner == votes.end() || winner->first == own->second) && !nobody_can_win) {
    return {};
  }
  std::string text = std::string("this node has diverged from its peers: the checksum of the ") +
                     (key.second == ChecksumReport::Kind::kRows ? "rows" : "history") +
                     " at index " + std::to_string(key.first.value) + " is";
  for (const auto& [node, sum] : sums) {
    text += (node == sums.begin()->first ? " " : ", ") + FormatId(sum) + " on node " +
            std::to_string(node.value);
  }
  return Error{ErrorCode::kCorruption,
               text + (nobody_can_win ? "; no checksum has a majority"
                                      : "; keep the directory for inspection, remove the node, and "
                                        "rejoin with an empty one")};
}

}  // namespace firn
