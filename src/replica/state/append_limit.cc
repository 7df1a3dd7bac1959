// SPDX-License-Identifier: Apache-2.0
#include "replica/state/append_limit.h"

#include <forward_list>
#include <set>
#include <utility>

#include "base/check.h"
#include "format/operand.h"

namespace firn {
namespace {

constexpr std::size_t kBoundedValueBytesMin = 512;
constexpr std::size_t kBoundsMemoryBytesMax = std::size_t{8} << 20;
constexpr std::size_t kBytesPerBound = 112;
constexpr std::uint64_t kCounterBytesMax = 20;

// What the mutations of one commit do to the length of a value.
struct Growth {
  void Apply(const Mutation& mutation) {
    if (mutation.kind == Mutation::Kind::kAppend) {
      bytes += mutation.value.size();
      ends_with_append = true;
    } else {
      const bool adds = mutation.kind == Mutation::Kind::kAdd;
      *this = {.bytes = adds ? kCounterBytesMax : mutation.value.size(), .keeps_old_value = false};
    }
  }

  std::uint64_t bytes = 0;
  bool keeps_old_value = true;
  bool ends_with_append = false;
};

// Returns it for each key to which the commit appends.
std::map<std::string, Growth> GrowthOf(const EncodedMutations& mutations) {
  std::set<std::pair<std::uint32_t, std::string_view>> appended;
  mutations.ForEach([&appended](const Mutation& mutation) {
    if (mutation.kind == Mutation::Kind::kAppend) {
      appended.emplace(mutation.span.keyspace, mutation.span.start);
    }
  });
  std::map<std::string, Growth> keys;
  std::forward_list<StoredRange> ranges;
  GroupWrites deleted;  // Points into `ranges`.
  mutations.ForEach([&](const Mutation& mutation) {
    if (mutation.span.is_range) {
      for (StoredRange& range : StoredRangesOf(mutation.span, true)) {
        const auto& [lower, upper] = ranges.emplace_front(std::move(range));
        keys.erase(keys.lower_bound(lower), keys.lower_bound(upper));
        deleted.Record({.kind = Kind::kRangeDelete, .key = lower, .value = upper}, 0);
      }
    } else if (appended.contains({mutation.span.keyspace, mutation.span.start})) {
      const std::string key = StoredKeyOf(mutation.span.keyspace, mutation.span.start);
      keys.try_emplace(key, Growth{.keeps_old_value = !deleted.Find(key)})
          .first->second.Apply(mutation);
    }
  });
  return keys;
}

}  // namespace

Result<bool> AppendLimit::Allows(const SplitCommit& commit, GroupBatch& batch) {
  const std::uint64_t bytes_max = commit.head.value_bytes_max;
  for (const auto& [key, growth] : GrowthOf(commit.mutations)) {
    bool fits = !growth.ends_with_append || growth.bytes <= bytes_max;
    if (fits && growth.keeps_old_value) {
      FIRN_TRY_ASSIGN(fits, IsAtMost(key, bytes_max - growth.bytes, batch));
    }
    if (!fits) {
      return false;
    }
  }
  return true;
}

Result<bool> AppendLimit::IsAtMost(const std::string& key, std::uint64_t bytes_max,
                                   GroupBatch& batch) {
  const auto bound = bounds_.find(key);
  if (bound != bounds_.end()) {
    const Bound& known = bound->second;
    if (known.bytes <= bytes_max ||
        (batch.time < known.exact_until && known.range_deletes == range_deletes_)) {
      return known.bytes <= bytes_max;
    }
  }
  FIRN_TRY_ASSIGN(const TracedRead read, batch.Read(key));
  const std::size_t bytes = read.value ? read.value->size() : 0;
  const Bound exact{bytes, read.trace.expires == UnixTime{0} ? UnixTime::max() : read.trace.expires,
                    range_deletes_};
  // An expired value keeps its bound, because the time may be turned back.
  if (bound != bounds_.end() && read.value) {
    bound->second = exact;
  } else if (bytes >= kBoundedValueBytesMin) {
    if (memory_bytes_ > kBoundsMemoryBytesMax) {
      bounds_.clear();
      memory_bytes_ = 0;
    }
    bounds_.emplace(key, exact);
    memory_bytes_ += key.size() + kBytesPerBound;
  }
  return bytes <= bytes_max;
}

void AppendLimit::UpdateBound(const BatchOperation& operation) {
  range_deletes_ += operation.kind == Kind::kRangeDelete ? 1 : 0;
  const auto bound = bounds_.find(operation.key);
  if (bound == bounds_.end()) {
    return;
  }
  if (operation.kind == Kind::kMerge &&
      WithoutTimes(operation.value).kind == OperandKind::kAppend) {
    bound->second = {.bytes = bound->second.bytes + WithoutTimes(operation.value).bytes.size()};
  } else {
    memory_bytes_ -= bound->first.size() + kBytesPerBound;
    bounds_.erase(bound);
  }
}

}  // namespace firn
