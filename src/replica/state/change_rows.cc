// SPDX-License-Identifier: Apache-2.0
#include "replica/state/change_rows.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn {
namespace {

// A row ends once it has this size, so that a small page decodes little that it does not return.
constexpr std::size_t kChangeRowBytes = std::size_t{64} << 10;
constexpr std::size_t kBytesPerChange = 16;

constexpr std::uint64_t kEndsCommit = 1;
constexpr std::uint64_t kDropsKeyspace = 2;

std::string EncodeChangeRow(const ChangeRow& row) {
  std::string out;
  PutVarint(out, (row.ends_commit ? kEndsCommit : 0) | (row.drops_keyspace ? kDropsKeyspace : 0));
  PutVarint(out, row.previous);
  PutVarint(out, static_cast<std::uint64_t>(row.time.count()));
  PutString(out, Encode(row.commit));
  for (std::uint64_t previous = row.previous; const std::uint64_t revision : row.revisions) {
    PutVarint(out, revision - std::exchange(previous, revision));
  }
  return out;
}

// A row that the engine could not take is left out, and followers learn that they have missed it.
void WriteChangeRow(const ChangeRow& row, DatabaseRow& database, GroupBatch& batch) {
  constexpr std::size_t kBytesForOtherRows = std::size_t{8} << 20;
  const UnixTime start = batch.time + std::min(batch.uncertainty, database.keep_changes_for);
  const UnixTime expires = EndAfter(start, database.keep_changes_for);
  const std::string value = WithExpiry(expires, EncodeChangeRow(row));
  database.last_change = row.revisions.back();
  if (value.size() <= kValueBytesMax &&
      batch.operations.size() + value.size() <= kBatchBytesMax - kBytesForOtherRows) {
    EncodePut(batch.operations, ChangeRowKey(database.last_change), value, Kind::kPutWithExpiry);
    ++batch.count;
  }
}

}  // namespace

std::string ChangeRowKey(std::uint64_t revision) {
  std::string key(kChangeRowPrefix);
  PutLittle(key, __builtin_bswap64(revision));
  return key;
}

Result<ChangeRow> DecodeChangeRow(std::string_view bytes) {
  Decoder in(bytes);
  const std::uint64_t flags = in.Varint();
  ChangeRow row{.previous = in.Varint(),
                .time = UnixTime(in.Varint()),
                .ends_commit = (flags & kEndsCommit) != 0,
                .drops_keyspace = (flags & kDropsKeyspace) != 0};
  FIRN_TRY_ASSIGN(row.commit, DecodeCommit(in.String()));
  for (std::uint64_t revision = row.previous; in.ok() && !in.done();) {
    revision += in.Varint();
    row.revisions.push_back(revision);
  }
  if (!in.ok() || row.revisions.empty() || row.revisions.size() != row.commit.mutations.size()) {
    return Error{ErrorCode::kCorruption, "a row of the change feed is malformed"};
  }
  return row;
}

void WriteChanges(const ChangeRow& changes, DatabaseRow& database, GroupBatch& batch) {
  const std::vector<Mutation>& mutations = changes.commit.mutations;
  for (std::size_t next = 0; next < mutations.size();) {
    ChangeRow row{.previous = database.last_change,
                  .time = batch.time,
                  .drops_keyspace = changes.drops_keyspace,
                  .commit = {.value_bytes_max = 0}};
    for (std::size_t bytes = 0; next < mutations.size() && bytes < kChangeRowBytes; ++next) {
      const Mutation& mutation = row.commit.mutations.emplace_back(mutations[next]);
      const Span& span = mutation.span;
      row.revisions.push_back(changes.revisions[next]);
      if (span.keyspace != kDefaultKeyspace) {
        row.commit.keyspaces.emplace(span.keyspace, changes.commit.keyspaces.at(span.keyspace));
      }
      bytes += kBytesPerChange + span.start.size() + span.end.value_or("").size() +
               mutation.value.size();
    }
    row.ends_commit = next == mutations.size();
    WriteChangeRow(row, database, batch);
  }
}

}  // namespace firn
