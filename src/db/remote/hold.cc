// SPDX-License-Identifier: Apache-2.0
#include "db/remote/hold.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "db/remote/mutations.h"
#include "db/remote/spans.h"

namespace firn::remote {
namespace {

constinit thread_local Hold* first_hold_of_thread = nullptr;

}  // namespace

std::vector<ScanBounds> RangesOf(const Keyspaces::Reference& keyspace, const KeySet& stored) {
  if (keyspace == nullptr) {
    std::vector<ScanBounds> ranges = stored.RangesIn({"", std::string(kKeyspaceMark)});
    for (ScanBounds& range : stored.RangesIn({std::string(kKeyspacesEnd), std::nullopt})) {
      ranges.push_back(std::move(range));
    }
    return ranges;
  }
  std::vector<ScanBounds> ranges = stored.RangesIn({keyspace->prefix, keyspace->end});
  for (ScanBounds& range : ranges) {
    const std::string upper = range.upper.value_or(keyspace->end);
    range.lower.erase(0, kKeyspacePrefixBytes);
    range.upper =
        upper != keyspace->end ? std::optional(upper.substr(kKeyspacePrefixBytes)) : std::nullopt;
  }
  return ranges;
}

Hold::Hold(const Footprint& footprint, KeyspacesByNumber keyspaces, std::chrono::milliseconds limit)
    : keyspaces_(std::move(keyspaces)), limit_(limit) {
  KeySet wanted = footprint.reads;
  wanted.AddAll(footprint.writes);
  KeySet renewed;
  for (const std::string& key : footprint.renewed) {
    renewed.AddRange({key, KeyAfter(key)});
  }
  for (const auto& [number, keyspace] : keyspaces_) {
    AddRanges(IdOf(keyspace), RangesOf(keyspace, wanted), RangesOf(keyspace, renewed));
  }
}

// The leader has little memory for holds, so one range stands for very many. A renewed key
// inside a range is named again, because the leader checks the expiry of single keys only.
void Hold::AddRanges(const KeyspaceId& keyspace, std::vector<ScanBounds> ranges,
                     std::vector<ScanBounds> renewed) {
  constexpr std::size_t kHoldBytesMax = 128 << 10;
  constexpr std::size_t kSpanBytes = 64;
  const auto bytes_of = [&keyspace](const std::vector<ScanBounds>& all) {
    std::size_t bytes = 0;
    for (const ScanBounds& range : all) {
      bytes += kSpanBytes + keyspace.name.size() + 2 * range.lower.size();
    }
    return bytes;
  };
  const std::size_t bytes_max = kHoldBytesMax / keyspaces_.size();
  if (bytes_of(ranges) > bytes_max) {
    ranges = {ScanBounds{ranges.front().lower, ranges.back().upper}};
  }
  std::erase_if(renewed, [&ranges](const ScanBounds& key) {
    const auto same = std::ranges::lower_bound(ranges, key.lower, {}, &ScanBounds::lower);
    return key.upper != KeyAfter(key.lower) ||
           (same != ranges.end() && same->lower == key.lower && same->upper == key.upper);
  });
  if (bytes_of(ranges) + bytes_of(renewed) <= bytes_max) {
    ranges.insert(ranges.end(), renewed.begin(), renewed.end());
  }
  for (ScanBounds& range : ranges) {
    const ScanBounds& kept = ranges_.emplace_back(std::move(range));
    AddStoredKeys(spans_.emplace_back(SpanOf(keyspace, kept.lower, kept.upper)), keys_);
  }
}

// An outer hold of this thread ends even if it has other keys: a third hold may wait for it, and be
// ahead of this one in the queue.
void Hold::AddTo(ReadRequest& request) {
  if (is_requested_.exchange(true)) {
    return;
  }
  for (Hold* other = first_hold_of_thread; other != nullptr; other = other->next_of_thread_) {
    if (other != this && other->is_granted()) {
      other->outcome_.is_disturbed = true;
      other->End();
    }
  }
  request.hold = spans_;
  request.hold_limit = limit_;
}

void Hold::End() {
  if (const std::shared_ptr<ServerSnapshot> snapshot = LockSnapshot()) {
    snapshot->EndHold();
  }
}

void Hold::MakeWayFor(const CommitRequest& request) {
  for (Hold* hold = first_hold_of_thread; hold != nullptr; hold = hold->next_of_thread_) {
    const std::shared_ptr<ServerSnapshot> snapshot = hold->LockSnapshot();
    if (snapshot == nullptr || snapshot.get() == request.snapshot) {
      continue;
    }
    if (const KeySet written = KeysWrittenBy(request.mutations); written.Overlaps(hold->keys_)) {
      hold->outcome_.own_writes.AddAll(written);
      snapshot->EndHold();
    } else if (hold->yields_to_any_write_) {
      hold->outcome_.has_yielded = true;
      snapshot->EndHold();
    }
  }
}

Hold::ThreadScope::ThreadScope(std::shared_ptr<Hold> hold) : hold_(std::move(hold)) {
  if (hold_ != nullptr) {
    hold_->next_of_thread_ = std::exchange(first_hold_of_thread, hold_.get());
  }
}

Hold::ThreadScope::~ThreadScope() {
  for (Hold** link = &first_hold_of_thread; *link != nullptr; link = &(*link)->next_of_thread_) {
    if (*link == hold_.get()) {
      *link = hold_->next_of_thread_;
      break;
    }
  }
}

}  // namespace firn::remote
