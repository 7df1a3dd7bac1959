// SPDX-License-Identifier: Apache-2.0
#include "server/member/shared_key_mark.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "base/archive_key_trailer.h"
#include "base/check.h"
#include "base/coding.h"
#include "db/directory/plaintext_warning.h"
#include "db/engine.h"
#include "env/posix_file_system.h"
#include "wal/operations.h"

namespace firn::server {
namespace {

constexpr std::string_view kKeyMarksKey =
    "\xff\xff\xff\xff"
    "x";

struct KeyMarks {
  // A directory that the row lists has had the file, so only its operator can have deleted it.
  bool PassTo(std::uint64_t directory) const {
    return !has_file.contains(directory) &&
           std::ranges::any_of(has_file, [](const auto& entry) { return entry.second; });
  }

  std::optional<std::string> row;
  std::map<std::uint64_t, bool> has_file{};  // By the directory's id.
};

// A restore has its own file, so it ignores the row of the cluster that it came from.
Result<KeyMarks> ReadKeyMarks(const Replica& replica) {
  FIRN_TRY_ASSIGN(const TracedRead read, replica.engine()->Get(kKeyMarksKey, {}));
  if (!read.value) {
    return KeyMarks{};
  }
  KeyMarks marks{.row = std::string(*read.value)};
  Decoder in(*marks.row);
  const bool is_own = in.Varint() == replica.identity().cluster;
  for (std::uint64_t left = is_own ? in.Varint() : 0; left > 0 && in.ok(); --left) {
    const std::uint64_t directory = in.Varint();
    marks.has_file[directory] = in.Varint() != 0;
  }
  return marks;
}

}  // namespace

SharedKeyMark::SharedKeyMark(cluster::BlockingReplica blocking, OwnedLane& workers,
                             std::string directory, bool has_archive, std::function<void()> on_set)
    : blocking_(std::move(blocking)),
      workers_(workers),
      directory_(std::move(directory)),
      has_archive_(has_archive),
      on_set_(std::move(on_set)),
      is_set_(NeedsPlaintextWarning(*PosixFileSystem(), directory_)) {}

rpc::MetadataList SharedKeyMark::TrailersAfter(bool reads_row) const {
  const Replica& replica = blocking_.replica;
  bool is_due = false;
  if (!is_set_ && reads_row && replica.cluster_level() >= kClusterLevel) {
    const Result<KeyMarks> marks = ReadKeyMarks(replica);
    is_due = !marks || marks->PassTo(replica.identity().directory);
  }
  return is_due || is_set_ ? rpc::MetadataList{{kArchiveKeyTrailer, "true"}} : rpc::MetadataList();
}

void SharedKeyMark::MaybeShareInBackground() {
  const std::chrono::nanoseconds now = blocking_.scheduler.clock().Now();
  if (now < due_at_ || blocking_.replica.cluster_level() < kClusterLevel ||
      blocking_.replica.etcd().leader == NodeId{} || is_busy_.exchange(true)) {
    return;
  }
  due_at_ = now + std::chrono::seconds(1);
  workers_.Submit([this] {
    static_cast<void>(Share());  // The next round tries again.
    is_busy_ = false;
  });
}

Result<void> SharedKeyMark::Share() {
  const Identity& self = blocking_.replica.identity();
  FIRN_TRY_ASSIGN(KeyMarks marks, ReadKeyMarks(blocking_.replica));
  if (!is_set_ && marks.PassTo(self.directory)) {  // Its entry may still be only in the log.
    if (blocking_.CatchUp() != CommandStatus::kDone) {
      return {};
    }
    FIRN_TRY_ASSIGN(marks, ReadKeyMarks(blocking_.replica));
  }
  if (!is_set_ && marks.PassTo(self.directory)) {
    FIRN_TRY(WriteEncryptionMark(*PosixFileSystem(), directory_));
    is_set_ = true;
    on_set_();
  }
  if (marks.has_file[self.directory] == is_set_) {
    return {};
  }
  std::string row;
  PutVarint(row, self.cluster);
  PutVarint(row, marks.has_file.size());
  // A deletion clears every entry, because those of former members would stay set for ever.
  for (const auto& [directory, has_file] : marks.has_file) {
    PutVarint(row, directory);
    PutVarint(row, is_set_ && (has_file || directory == self.directory) ? 1 : 0);
  }
  std::string operations;
  EncodePut(operations, kKeyMarksKey, row);
  blocking_.Write(operations,
                  {.kind = marks.row ? Condition::Kind::kValue : Condition::Kind::kAbsent,
                   .key = kKeyMarksKey,
                   .value = marks.row ? *marks.row : std::string_view()});
  return {};
}

}  // namespace firn::server
