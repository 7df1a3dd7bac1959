// SPDX-License-Identifier: Apache-2.0
#include "replica/state/change_rows.h"

#include <algorithm>
#include <bit>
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

}  // namespace

std::string ChangeRowKey(std::uint64_t revision) {
  std::string key(kChangeRowPrefix);
  PutLittle(key, std::byteswap(revision));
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

ChangeWriter::ChangeWriter(DatabaseRow& database, GroupBatch& batch, const KeyspaceNames& keyspaces,
                           bool drops_keyspace)
    : database_(database),
      batch_(batch),
      keyspaces_(keyspaces),
      row_{.previous = database.last_change,
           .time = batch.wall_time(),
           .drops_keyspace = drops_keyspace,
           .commit = {.value_bytes_max = 0}} {}

void ChangeWriter::AddToRow(const Mutation& mutation, std::uint64_t revision) {
  if (row_bytes_ >= kChangeRowBytes) {
    EndRow(false);
  }
  const Span& span = mutation.span;
  row_.commit.mutations.push_back(mutation);
  row_.revisions.push_back(revision);
  if (span.keyspace != kDefaultKeyspace) {
    row_.commit.keyspaces.try_emplace(span.keyspace, keyspaces_.at(span.keyspace));
  }
  row_bytes_ +=
      kBytesPerChange + span.start.size() + span.end.value_or("").size() + mutation.value.size();
}

void ChangeWriter::EndRow(bool ends_commit) {
  const UnixTime start = batch_.time + std::min(batch_.uncertainty, database_.keep_changes_for);
  const UnixTime expires = EndAfter(start, database_.keep_changes_for);
  row_.ends_commit = ends_commit;
  ended_.push_back({row_.revisions.back(), WithExpiry(expires, EncodeChangeRow(row_))});
  row_.previous = row_.revisions.back();
  row_.revisions.clear();
  row_.commit.mutations.clear();
  row_.commit.keyspaces.clear();
  row_bytes_ = 0;
}

// A row that the engine could not take is left out, and followers learn that they have missed it.
void ChangeWriter::Finish() {
  constexpr std::size_t kBytesForOtherRows = std::size_t{8} << 20;
  if (row_.revisions.empty()) {
    return batch_.recent_changes.EndCommit();
  }
  batch_.recent_changes.NoteGap();
  EndRow(true);
  for (EncodedRow& row : ended_) {
    const std::string value = std::move(row.value);
    database_.last_change = row.last_revision;
    if (value.size() <= kValueBytesMax &&
        batch_.operations.size() + value.size() <= kBatchBytesMax - kBytesForOtherRows) {
      EncodePut(batch_.operations, ChangeRowKey(row.last_revision), value, Kind::kPutWithExpiry);
      ++batch_.count;
    }
  }
}

}  // namespace firn
