// SPDX-License-Identifier: Apache-2.0
//
// One epoch keeps the View alive for the whole batch. A reference would need a lock, and the caller
// might release the last one, which closes files. A merge operator must not run in an epoch, so
// keys with operands are read afterwards, from the snapshot.
#include "db/read/cached_reads.h"

#include <algorithm>
#include <array>
#include <span>

#include "base/epoch.h"
#include "base/prefetch.h"
#include "db/read/point_read.h"
#include "db/read/read_path.h"
#include "db/read/snapshot_handle.h"

namespace firn {

class ReadPath::CachedReadCall {
 public:
  using Outcome = CachedReads::Outcome;

  CachedReadCall(const ReadPath& path, CachedReads& batch, const Snapshot* snapshot)
      : path_(path), batch_(batch.contents()), snapshot_(snapshot) {}

  Outcome Run() {
    if (const Outcome outcome = ReadInEpoch(); outcome != Outcome::kRead) {
      return outcome;
    }
    for (KeyRead& read : batch_.reads) {
      if (!read.has_operands) [[likely]] {
        path_.CountRead(read.trace, read.value.has_value());
      } else if (ReadMerged(read) != Outcome::kRead) {
        return Outcome::kGaveUp;
      }
    }
    return Outcome::kRead;
  }

 private:
  using KeyRead = CachedReads::KeyRead;

  struct FoundValue {
    std::optional<ReadContext> read_context;  // Keeps a decoded value alive.
    Found version;
  };

  // Without a snapshot, the sequence, the View and the time were all current at one instant (I-E2).
  const View& ChooseState() {
    const EngineState& state = path_.state_;
    if (snapshot_ != nullptr) {
      const internal::SnapshotHandle& handle = snapshot_->handle();
      batch_.sequence = handle.sequence();
      batch_.time = path_.TimeToRead(snapshot_);
      return handle.view() != nullptr ? *handle.view() : *state.tree.view().Peek();
    }
    for (;;) {
      const SequenceNumber latest = state.snapshots.latest();
      const View& view = *state.tree.view().Peek();
      batch_.time = state.setup.ReadTime();
      if (latest == state.snapshots.latest()) {
        batch_.sequence = std::max(latest, view.oldest_readable);
        return view;
      }
    }
  }

  Outcome ReadInEpoch() {
    std::vector<PointRead> group;
    group.reserve(std::min(batch_.reads.size(), kReadsAtOnce));
    const EpochGuard guard;
    const View& view = ChooseState();
    for (std::span rest(batch_.reads); !rest.empty(); rest = rest.subspan(group.size())) {
      group.clear();
      for (const KeyRead& read : rest.first(std::min(rest.size(), kReadsAtOnce))) {
        group.emplace_back(view, LookupFor(read.key.In(batch_.keys), batch_.sequence, read.mode));
      }
      if (const Outcome outcome = ReadGroup(view, group, rest); outcome != Outcome::kRead) {
        return outcome;
      }
    }
    return Outcome::kRead;
  }

  // Finds all values before it copies any, so that their cache misses overlap too.
  Outcome ReadGroup(const View& view, std::span<PointRead> group, std::span<KeyRead> reads) {
    if (group.size() > 1) {
      std::ranges::for_each(group, &PointRead::PrefetchBlocks);
    }
    std::array<FoundValue, kReadsAtOnce> values;
    Outcome outcome = Outcome::kRead;
    for (std::size_t i = 0; i < group.size() && outcome == Outcome::kRead; ++i) {
      outcome = FindValue(view, group[i], reads[i], values[i]);
    }
    for (std::size_t i = 0; i < group.size() && outcome == Outcome::kRead; ++i) {
      if (const Found& found = values[i].version) {
        outcome = StoreValue(found->value, found->sequence, reads[i]);
      }
    }
    return outcome;
  }

  Outcome FindValue(const View& view, const PointRead& search, KeyRead& read, FoundValue& value) {
    constexpr std::size_t kPrefetchedValueBytes = 256;
    ReadContext& read_context = value.read_context.emplace();
    read_context.SetOwner(&view);
    read_context.StayInMemory();
    Result<Found> found = search.Find(read_context, read.trace);
    if (found && *found && (**found).kind != Kind::kPut) [[unlikely]] {
      read.has_operands = (**found).kind == Kind::kMerge;
      if (snapshot_ == nullptr && (read.has_operands || HasExpiry((**found).kind))) {
        return Outcome::kNeedsSnapshot;
      }
      if (read.has_operands) {
        return ++merged_keys_ <= CachedReads::kMergedKeysMax ? Outcome::kRead : Outcome::kGaveUp;
      }
      found = path_.ValueOf(view, search.lookup(), *found, {read.mode, snapshot_, read.trace},
                            read_context);
    }
    if (!found || read_context.has_given_up()) {
      return Outcome::kGaveUp;
    }
    value.version = *found;
    if (value.version) {
      const std::string_view bytes = value.version->value;
      PrefetchLines(bytes.data(), std::min(bytes.size(), kPrefetchedValueBytes));
    }
    return Outcome::kRead;
  }

  Outcome ReadMerged(KeyRead& read) {
    const auto merged = path_.GetInMemory(read.key.In(batch_.keys), snapshot_, read.mode);
    if (!merged || !*merged) {
      return Outcome::kGaveUp;
    }
    const TracedRead& result = **merged;
    read.trace = result.trace;
    return result.value ? StoreValue(*result.value, result.sequence, read) : Outcome::kRead;
  }

  Outcome StoreValue(std::string_view value, SequenceNumber sequence, KeyRead& read) {
    std::string& values = batch_.values;
    value = read.mode == ReadMode::kValues ? value : "";
    if (batch_.keys.size() + values.size() + value.size() > CachedReads::kBytesMax) {
      return Outcome::kGaveUp;
    }
    if (values.empty()) {  // The first value predicts the others.
      values.reserve(std::min(value.size() * batch_.reads.size(), CachedReads::kBytesMax));
    }
    read.value = {values.size(), value.size()};
    read.sequence = sequence;
    values.append(value);
    return Outcome::kRead;
  }

  const ReadPath& path_;
  CachedReads::Contents& batch_;
  const Snapshot* const snapshot_;
  std::size_t merged_keys_ = 0;
};

CachedReads::Outcome ReadPath::MultiGetInMemory(CachedReads& batch,
                                                const Snapshot* snapshot) const {
  return batch.contents().keys.size() <= CachedReads::kBytesMax && CheckReadable(snapshot)
             ? CachedReadCall(*this, batch, snapshot).Run()
             : CachedReads::Outcome::kGaveUp;
}

}  // namespace firn
