// SPDX-License-Identifier: Apache-2.0
#include "db/read/multi_get.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {

namespace {

// Enough to fill a device's queue. Each suspended read may pin an index partition.
constexpr std::size_t kSuspendedMax = 128;

}  // namespace

Result<ReadPath::MultiGetCall::Values> ReadPath::MultiGetCall::Run(
    std::span<const std::string_view> keys, std::span<const SequenceNumber> sequences,
    const Snapshot* snapshot, std::span<TracedRead> traces) && {
  traces_ = traces;
  snapshot_ = snapshot;
  values_.resize(keys.size());
  end_ = keys.size();
  std::vector<PointRead> reads;
  reads.reserve(std::min(keys.size(), kReadsAtOnce));
  for (std::size_t first = 0; first < end_; first += kReadsAtOnce) {
    reads.clear();
    for (std::size_t i = first; i < std::min(end_, first + kReadsAtOnce); ++i) {
      reads.emplace_back(view_,
                         LookupFor(keys[i], sequences[std::min(i, sequences.size() - 1)], mode_));
    }
    for (PointRead& read : reads) {
      read.PrefetchBlocks();
    }
    for (std::size_t i = 0; i < reads.size() && first + i < end_; ++i) {
      if (Progress progress{.index = first + i}; !Advance(reads[i], progress)) [[unlikely]] {
        suspended_.push_back({reads[i], std::move(progress)});
      }
    }
    while (suspended_.size() > kSuspendedMax) {
      ResumeOldest();
    }
  }
  while (!suspended_.empty()) {
    ResumeOldest();
  }
  if (error_) {
    return *std::move(error_);
  }
  values_.resize(end_);
  return std::move(values_);
}

void ReadPath::MultiGetCall::Store(std::size_t index, std::string value) {
  bytes_ += value.size();
  values_[index] = std::move(value);
  while (bytes_ > bytes_max_ && end_ > 1) {
    if (const std::optional<std::string> dropped = std::exchange(values_[--end_], std::nullopt)) {
      bytes_ -= dropped->size();
    }
  }
}

void ReadPath::MultiGetCall::ResumeOldest() {
  auto& [read, progress] = suspended_.front();
  if (progress.index >= end_ || Advance(read, progress)) {
    suspended_.pop_front();
  } else {
    suspended_.splice(suspended_.end(), suspended_, suspended_.begin());
  }
}

bool ReadPath::MultiGetCall::Advance(const PointRead& read, Progress& progress) {
  for (;;) {
    ReadContext read_context;
    read_context.SetOwner(&view_);
    read_context.SetFillCache(caching_ != ReadCaching::kNothing);
    read_context.SetSuspension(&progress.suspension);
    Result<bool> is_done = ReadVersion(read, progress, read_context);
    if (!is_done) [[unlikely]] {
      if (read_context.is_suspended()) {
        return false;
      }
      error_ = std::move(is_done).error();
      end_ = progress.index;
      return true;
    }
    if (*is_done) [[likely]] {
      return true;
    }
  }
}

Result<bool> ReadPath::MultiGetCall::ReadVersion(const PointRead& newest, Progress& progress,
                                                 ReadContext& read_context) {
  std::unique_ptr<Operands>& operands = progress.operands;
  const PointRead& read = operands != nullptr ? *operands->older : newest;
  ReadTrace& trace = operands != nullptr ? operands->trace : progress.trace;
  Found found = progress.reference;
  if (found) [[unlikely]] {
    found->value = progress.reference_bytes;
  } else {
    FIRN_TRY_ASSIGN(found, read_context.resumed_step() == Suspension::Step::kNone
                               ? read.Find(read_context, trace)
                               : read.Resume(read_context, trace));
  }
  if (found && found->kind == Kind::kMerge) [[unlikely]] {
    if (operands == nullptr) {
      operands = std::make_unique<Operands>(view_, newest.lookup());
      operands->newest = found->sequence;
    }
    operands->older.emplace(view_, operands->chain.Add(*found));
    return false;
  }
  if (operands != nullptr || (found && found->kind != Kind::kPut)) {
    Result<Found> value = ValueOf(read, found, progress, read_context);
    if (read_context.is_suspended() && !progress.reference) {
      progress.reference = found;
      progress.reference_bytes = found->value;
    }
    FIRN_TRY_ASSIGN(found, std::move(value));
  }
  path_.CountRead(progress.trace, found.has_value());
  if (found) {
    if (!traces_.empty()) {
      traces_[progress.index].sequence = found->sequence;
      traces_[progress.index].trace = progress.trace;
    }
    Store(progress.index, ValueIn(*found, mode_, read_context));
  }
  return true;
}

// Suspends only to load a separated value.
Result<Found> ReadPath::MultiGetCall::ValueOf(const PointRead& read, const Found& version,
                                              Progress& progress, ReadContext& read_context) const {
  const ValueRead value_read{mode_, snapshot_, progress.trace};
  if (progress.operands == nullptr) {
    if (caching_ == ReadCaching::kKeys) {
      read_context.CacheOnlyMetadata();
    }
    return path_.ValueOf(view_, read.lookup(), version, value_read, read_context);
  }
  FIRN_TRY_ASSIGN(const Found base, WithLoadedValue(view_, version, mode_, read_context));
  read_context.LeaveEpoch();
  const ValueContext context = path_.ValueContextFor(mode_);
  FIRN_TRY_ASSIGN(MergeResult merged, progress.operands->chain.ApplyTo(base, context));
  if (!merged.bytes || path_.HasExpired(merged.expires, value_read)) {
    return Found{};
  }
  return Found({.sequence = progress.operands->newest,
                .kind = Kind::kPut,
                .value = read_context.KeepValue(*std::move(merged.bytes))});
}

}  // namespace firn
