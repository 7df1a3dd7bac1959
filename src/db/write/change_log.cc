// SPDX-License-Identifier: Apache-2.0
#include "db/write/change_log.h"

#include <algorithm>
#include <string>

#include "base/check.h"
#include "format/keyspace.h"
#include "wal/operations.h"

namespace firn {
namespace {

struct RowEnd {
  std::size_t bytes;
  std::uint64_t operations;
};

// Finds the end of the first row: as many operations as fit, but at least one.
RowEnd EndOfRow(std::string_view operations) {
  if (operations.size() <= kChangeRowBytesSoft) {
    return {operations.size(), 0};
  }
  RowEnd row{0, 0};
  std::string_view rest = operations;
  while (!rest.empty()) {
    FIRN_CHECK(DecodeOperation(rest).has_value());  // The batch is in the log.
    const std::size_t end = operations.size() - rest.size();
    if (row.operations > 0 && end > kChangeRowBytesSoft) {
      break;
    }
    row = {end, row.operations + 1};
  }
  return row;
}

}  // namespace

std::string ChangeKey(SequenceNumber first) {
  std::string key = KeyspacePrefix(kChangesNumber);
  for (int shift = 56; shift >= 0; shift -= 8) {
    key.push_back(static_cast<char>(first.value >> shift));
  }
  return key;
}

SequenceNumber FirstSequenceIn(std::string_view key) {
  SequenceNumber first;
  for (const char byte : key.substr(kKeyspacePrefixBytes)) {
    first.value = first.value << 8 | static_cast<std::uint8_t>(byte);
  }
  return first;
}

std::string ChangeValue(std::string_view operations, UnixTime now, std::chrono::seconds retention) {
  const UnixTime expires =
      EndAfter(now, std::min(retention, std::chrono::floor<std::chrono::seconds>(UnixTime::max())));
  return WithExpiry(expires, operations);
}

void InsertChange(Memtable& memtable, const WrittenBatch& batch, UnixTime now,
                  std::chrono::seconds retention) {
  std::string_view rest = batch.operations;
  SequenceNumber first = batch.first;
  while (!rest.empty()) {
    const RowEnd row = EndOfRow(rest);
    memtable.Insert(batch.last, Kind::kPutWithExpiry, ChangeKey(first),
                    ChangeValue(rest.substr(0, row.bytes), now, retention));
    rest.remove_prefix(row.bytes);
    first.value += row.operations;
  }
}

// The next sequence comes from the clock, so that two restores of one backup differ as well. It
// stays below 2^53, exact as a double, until the year 2088.
SequenceNumber SkipLostSequences(Memtable& memtable, SequenceNumber last, UnixTime now) {
  constexpr UnixTime kYear2019 = std::chrono::seconds(1'546'300'800);
  constexpr std::int64_t kSequencesPerMillisecond = 4096;
  constexpr std::int64_t kMillisecondsMax = (std::int64_t{1} << 53) / kSequencesPerMillisecond;
  constexpr std::uint64_t kSkippedMin = std::uint64_t{1} << 24;
  const auto by_clock = static_cast<std::uint64_t>(
      std::clamp<std::int64_t>((now - kYear2019).count(), 0, kMillisecondsMax) *
      kSequencesPerMillisecond);
  const SequenceNumber skipped_to{std::max(last.value + kSkippedMin, by_clock)};
  memtable.Insert(skipped_to, Kind::kPut, ChangeKey(last.Next()), "");
  return skipped_to;
}

}  // namespace firn
