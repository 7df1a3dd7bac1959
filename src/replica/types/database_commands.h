// SPDX-License-Identifier: Apache-2.0
//
// The commands behind DatabaseService, which Command::operations holds in encoded form
// (docs/internals/format/raft-log.md, "Transactions"). They own none of their bytes. Decoding fails
// with kCorruption for anything that the state machine could not apply.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/options.h"
#include "firn/result.h"
#include "format/expiry.h"
#include "replica/types/command.h"
#include "replica/types/span.h"

namespace firn {

inline constexpr std::size_t kKeyspaceNameBytesMax = 1024;

// Holds if the span has `count` live rows, and none is newer than `revision` (I-R44).
struct ReadCheck {
  Span span{};
  std::uint64_t count = 0;
  std::uint64_t revision = 0;

  friend bool operator==(const ReadCheck&, const ReadCheck&) = default;
};

struct Mutation {
  enum class Kind : std::uint8_t { kPut = 0, kDelete = 1, kAdd = 2, kAppend = 3 };
  enum class Expiry : std::uint8_t { kOfKeyspace = 0, kNever = 1, kAfter = 2, kAt = 3 };
  // An unchecked add takes any value but a bare integer for 0, and wraps around. The others need
  // kClusterLevel. If one add of a commit is checked, all are.
  enum class AddMode : std::uint8_t { kUnchecked = 0, kChecked = 1, kReturnsSum = 2 };

  Kind kind = Kind::kPut;
  Span span{};                             // Only a delete may have a range.
  std::string_view value{};                // kAdd: decimal text.
  Expiry expiry = Expiry::kOfKeyspace;     // Only a put may have kAt.
  std::chrono::milliseconds time{0};       // Positive for kAfter and kAt.
  AddMode add_mode = AddMode::kUnchecked;  // For kAdd.

  friend bool operator==(const Mutation&, const Mutation&) = default;
};

struct CommitCommand {
  std::uint64_t hold = 0;  // The hold that it ends, or 0.
  // The latest time of its reads. The maximum makes it conflict, for reads of another cluster.
  UnixTime read_time{0};
  std::uint64_t value_bytes_max = kValueBytesMax;  // For appends. Members' settings may differ.
  // The name of each named keyspace in the spans. The user was authorized for these names.
  std::map<std::uint32_t, std::string_view> keyspaces{};
  std::vector<ReadCheck> checks{};
  std::vector<Mutation> mutations{};

  friend bool operator==(const CommitCommand&, const CommitCommand&) = default;
};
std::string Encode(const CommitCommand& commit);
Result<CommitCommand> DecodeCommit(std::string_view bytes);

// A list of decoded mutations can take twenty times their bytes, so large commits stay encoded.
struct EncodedMutations {
  template <typename Visit>
  void ForEach(const Visit& visit) const {
    for (Decoder in(bytes); !in.done();) {
      visit(TakeCheckedMutation(in));
    }
  }
  static Mutation TakeCheckedMutation(Decoder& in);

  std::uint64_t count = 0;
  std::string_view bytes{};
};
struct SplitCommit {
  CommitCommand head;  // Has no mutations.
  EncodedMutations mutations;
};
void PutMutation(std::string& out, const Mutation& mutation);
// Returns nullopt if it is malformed.
std::optional<Mutation> TakeMutation(Decoder& in);
std::string Encode(const SplitCommit& commit);
// Decodes no mutation. Requires CheckDatabaseCommand to have passed.
SplitCommit SplitCheckedCommit(std::string_view bytes);

// The details of a commit's outcome. With kApplied, they are the sums that it has asked for,
// encoded like the packed field CommitResponse.sums. After a failed add, they are the start of its
// key.
void PutSum(std::string& details, std::int64_t sum);
std::vector<std::int64_t> DecodeSums(std::string_view details);
inline constexpr std::size_t kRefusedKeyBytesMax = 64;  // Part of the format.
std::string EncodeRefusedKey(std::string_view key);
// Returns a key of the same length. Only its first kRefusedKeyBytesMax bytes are the same.
std::string DecodeRefusedKey(std::string_view details);

struct KeyspaceCommand {
  enum class Kind : std::uint8_t {
    kCreate = 0,  // Unless it exists. Then sets the options.
    kSetOptions = 1,
    kDrop = 2,
    kKeepChanges = 3,
    kKeepChangesAtLeast = 4,
  };

  Kind kind = Kind::kCreate;
  std::string_view name{};   // Empty for the last two kinds, which concern the whole database.
  std::uint32_t number = 0;  // For kDrop.
  KeyspaceOptions options{};
  std::chrono::milliseconds keep_changes_for{0};
};
std::string Encode(const KeyspaceCommand& command);
Result<KeyspaceCommand> DecodeKeyspaceCommand(std::string_view bytes);

// Takes a hold for the command's author, renews it if there are no spans, or releases it if the
// timeout is 0.
struct HoldCommand {
  std::uint64_t id = 0;
  std::chrono::milliseconds timeout{0};
  std::vector<Span> spans{};
};
std::string Encode(const HoldCommand& hold);
Result<HoldCommand> DecodeHold(std::string_view bytes);

inline bool IsDatabaseCommand(const Command& command) {
  return command.kind >= Command::Kind::kCommit;
}
// Decodes any of them, or a list of commits (commit_list.h).
Result<void> CheckDatabaseCommand(const Command& command);

// What one of them writes, at most.
struct WriteEstimate {
  std::uint64_t operations = 0;  // Without its result and its changes.
  std::uint64_t range_delete_bytes = 0;
  bool consumes_space = false;
};
WriteEstimate EstimateWrites(const Command& command);

}  // namespace firn
