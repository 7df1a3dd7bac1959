// SPDX-License-Identifier: Apache-2.0
#include "replica/types/database_commands.h"

#include <algorithm>
#include <optional>

#include "base/check.h"
#include "base/coding.h"
#include "format/keyspace_row.h"
#include "replica/types/commit_list.h"

namespace firn {
namespace {

// The modes of a checked add are stored as the next two kinds.
constexpr int kLastKind = static_cast<int>(Mutation::Kind::kAppend);

[[gnu::cold, gnu::noinline]] Error MalformedCommand(std::string_view what) {
  return {ErrorCode::kCorruption, std::string("group: malformed ").append(what)};
}

void PutDuration(std::string& out, std::chrono::milliseconds duration) {
  PutVarint(out, static_cast<std::uint64_t>(duration.count()));
}

std::chrono::milliseconds TakeDuration(Decoder& in) {
  return std::chrono::milliseconds(std::min<std::uint64_t>(in.Varint(), INT64_MAX));
}

bool IsKeyspaceName(std::string_view name) {
  return !name.empty() && name.size() <= kKeyspaceNameBytesMax;
}

bool FitsEngine(const Mutation& mutation) {
  const Span& span = mutation.span;
  const std::size_t prefix = span.keyspace == kDefaultKeyspace ? 0 : kKeyspacePrefixBytes;
  return prefix + std::max(span.start.size(), span.end.value_or("").size()) <= kKeyBytesMax &&
         mutation.value.size() <= kValueBytesMax - kExpiryBytes;
}

// Decodes what follows the span. Returns false if it is malformed.
bool TakeAfterSpan(Decoder& in, Mutation& mutation) {
  const auto head = in.Little<std::uint8_t>();
  mutation.kind = static_cast<Mutation::Kind>(head & 15);
  if (const int mode = (head & 15) - kLastKind; mode == 1 || mode == 2) {
    mutation.kind = Mutation::Kind::kAdd;
    mutation.add_mode = static_cast<Mutation::AddMode>(mode);
  }
  mutation.expiry = static_cast<Mutation::Expiry>(head >> 4);
  const bool is_delete = mutation.kind == Mutation::Kind::kDelete;
  const bool has_time = mutation.expiry >= Mutation::Expiry::kAfter;
  mutation.value = is_delete ? std::string_view() : in.String();
  mutation.time = has_time ? TakeDuration(in) : mutation.time;
  const auto expiry_max =
      mutation.kind == Mutation::Kind::kPut ? Mutation::Expiry::kAt : Mutation::Expiry::kAfter;
  return mutation.kind <= Mutation::Kind::kAppend && mutation.expiry <= expiry_max &&
         (!mutation.span.is_range || is_delete) && (!has_time || mutation.time.count() != 0) &&
         FitsEngine(mutation);
}

bool NamesKeyspaceOf(const CommitCommand& commit, const Span& span) {
  return span.keyspace == kDefaultKeyspace || commit.keyspaces.contains(span.keyspace);
}

// Decodes what precedes the mutations.
Result<void> TakeCommitHead(Decoder& in, CommitCommand& commit) {
  commit.hold = in.Varint();
  commit.read_time = TakeDuration(in);
  commit.value_bytes_max = in.Varint();
  for (std::uint64_t count = in.Varint(); count > 0; --count) {
    const std::uint64_t number = in.Varint();
    const std::string_view name = in.String();
    if (number == kDefaultKeyspace || number >= kChangesNumber || !IsKeyspaceName(name) ||
        !commit.keyspaces.emplace(static_cast<std::uint32_t>(number), name).second) {
      return MalformedCommand("keyspace");
    }
  }
  for (std::uint64_t count = in.Varint(); count > 0; --count) {
    const std::optional<Span> span = TakeSpan(in);
    if (!span || !NamesKeyspaceOf(commit, *span)) {
      return MalformedCommand("span");
    }
    commit.checks.push_back({.span = *span, .count = in.Varint(), .revision = in.Varint()});
  }
  return {};
}

// Decodes a commit, but passes each mutation and their declared count to `visit`. Most callers need
// no list of them. Flattened, because the calls cost more than the decoding.
template <typename Visit>
[[gnu::flatten]] Result<void> VisitCommit(std::string_view bytes, CommitCommand& head,
                                          const Visit& visit) {
  Decoder in(bytes);
  FIRN_TRY(TakeCommitHead(in, head));
  const std::uint64_t total = in.Varint();
  for (std::uint64_t i = 0; i < total; ++i) {
    const std::optional<Span> span = TakeSpan(in);
    if (!span || !NamesKeyspaceOf(head, *span)) {
      return MalformedCommand("span");
    }
    Mutation mutation{.span = *span};
    if (!TakeAfterSpan(in, mutation)) {
      return MalformedCommand("mutation");
    }
    visit(mutation, total);
  }
  if (!in.ok() || !in.done()) {
    return MalformedCommand("commit");
  }
  return {};
}

std::size_t EstimateEncodedBytes(const CommitCommand& commit) {
  constexpr std::size_t kFramingBytes = 16;
  const auto bytes_of = [](const Span& span) {
    return kFramingBytes + span.start.size() + (span.end ? span.end->size() : 0);
  };
  std::size_t bytes = 2 * kFramingBytes;
  for (const auto& [number, name] : commit.keyspaces) {
    bytes += kFramingBytes + name.size();
  }
  for (const ReadCheck& check : commit.checks) {
    bytes += bytes_of(check.span);
  }
  for (const Mutation& mutation : commit.mutations) {
    bytes += bytes_of(mutation.span) + mutation.value.size();
  }
  return bytes;
}

}  // namespace

void PutMutation(std::string& out, const Mutation& mutation) {
  PutSpan(out, mutation.span);
  const int kind = mutation.add_mode == Mutation::AddMode::kUnchecked
                       ? static_cast<int>(mutation.kind)
                       : kLastKind + static_cast<int>(mutation.add_mode);
  out.push_back(static_cast<char>(kind | static_cast<int>(mutation.expiry) << 4));
  if (mutation.kind != Mutation::Kind::kDelete) {
    PutString(out, mutation.value);
  }
  if (mutation.expiry >= Mutation::Expiry::kAfter) {
    PutDuration(out, mutation.time);
  }
}

std::string Encode(const CommitCommand& commit) {
  std::string out;
  out.reserve(EstimateEncodedBytes(commit));
  PutVarint(out, commit.hold);
  PutDuration(out, commit.read_time);
  PutVarint(out, commit.value_bytes_max);
  PutVarint(out, commit.keyspaces.size());
  for (const auto& [number, name] : commit.keyspaces) {
    PutVarint(out, number);
    PutString(out, name);
  }
  PutVarint(out, commit.checks.size());
  for (const ReadCheck& check : commit.checks) {
    PutSpan(out, check.span);
    PutVarint(out, check.count);
    PutVarint(out, check.revision);
  }
  PutVarint(out, commit.mutations.size());
  for (const Mutation& mutation : commit.mutations) {
    PutMutation(out, mutation);
  }
  return out;
}

Result<CommitCommand> DecodeCommit(std::string_view bytes) {
  CommitCommand commit;
  FIRN_TRY(VisitCommit(bytes, commit, [&commit](const Mutation& mutation, std::uint64_t total) {
    commit.mutations.reserve(std::min(total, kGroupOperationsMax));
    commit.mutations.push_back(mutation);
  }));
  return commit;
}

[[gnu::flatten]] std::optional<Mutation> TakeMutation(Decoder& in) {
  const std::optional<Span> span = TakeSpan(in);
  if (!span) {
    return std::nullopt;
  }
  Mutation mutation{.span = *span};
  return TakeAfterSpan(in, mutation) ? std::optional(mutation) : std::nullopt;
}

[[gnu::flatten]] Mutation EncodedMutations::TakeCheckedMutation(Decoder& in) {
  const std::optional<Mutation> mutation = TakeMutation(in);
  FIRN_CHECK(mutation.has_value());
  return *mutation;
}

std::string Encode(const SplitCommit& commit) {
  FIRN_CHECK(commit.head.mutations.empty());
  std::string out = Encode(commit.head);
  out.pop_back();  // Its count of mutations.
  PutVarint(out, commit.mutations.count);
  out += commit.mutations.bytes;
  return out;
}

SplitCommit SplitCheckedCommit(std::string_view bytes) {
  Decoder in(bytes);
  SplitCommit commit;
  TakeCommitHead(in, commit.head).value();
  commit.mutations = {.count = in.Varint(), .bytes = in.rest()};
  return commit;
}

void PutSum(std::string& details, std::int64_t sum) {
  const auto bits = static_cast<std::uint64_t>(sum);
  PutVarint(details, sum < 0 ? ~(bits << 1) : bits << 1);
}

std::vector<std::int64_t> DecodeSums(std::string_view details) {
  std::vector<std::int64_t> sums;
  for (Decoder in(details); in.ok() && !in.done();) {
    const std::uint64_t bits = in.Varint();
    sums.push_back(static_cast<std::int64_t>(bits % 2 == 1 ? ~(bits >> 1) : bits >> 1));
  }
  return sums;
}

std::string EncodeRefusedKey(std::string_view key) {
  std::string details;
  PutVarint(details, key.size());
  return details.append(key.substr(0, kRefusedKeyBytesMax));
}

std::string DecodeRefusedKey(std::string_view details) {
  Decoder in(details);
  const std::uint64_t bytes = std::min<std::uint64_t>(in.Varint(), kKeyBytesMax);
  std::string key(in.rest());
  key.resize(bytes);
  return key;
}

std::string Encode(const KeyspaceCommand& command) {
  const KeyspaceOptions& options = command.options;
  std::string out(1, static_cast<char>(command.kind));
  PutString(out, command.name);
  PutLittle(out, command.number);
  PutDuration(out, command.keep_changes_for);
  PutVarint(out, options.compression ? 1 + static_cast<std::uint64_t>(*options.compression) : 0);
  if (options.expire_after) {
    PutDuration(out, *options.expire_after);
  }
  return out;
}

Result<KeyspaceCommand> DecodeKeyspaceCommand(std::string_view bytes) {
  using enum KeyspaceCommand::Kind;
  Decoder in(bytes);
  KeyspaceCommand command{.kind = static_cast<KeyspaceCommand::Kind>(in.Little<std::uint8_t>()),
                          .name = in.String(),
                          .number = in.Little<std::uint32_t>(),
                          .keep_changes_for = TakeDuration(in)};
  const std::uint64_t codec = in.Varint();
  if (!in.done()) {
    command.options.expire_after = TakeDuration(in);
  }
  if (!in.ok() || !in.done() || command.kind > kKeepChangesAtLeast ||
      (command.kind <= kDrop ? !IsKeyspaceName(command.name) : !command.name.empty()) ||
      codec > 1 + static_cast<std::uint64_t>(Compression::kDense)) {
    return MalformedCommand("keyspace command");
  }
  if (codec > 0) {
    command.options.compression = static_cast<Compression>(codec - 1);
  }
  return command;
}

std::string Encode(const HoldCommand& hold) {
  std::string out;
  PutVarint(out, hold.id);
  PutDuration(out, hold.timeout);
  for (const Span& span : hold.spans) {
    PutSpan(out, span);
  }
  return out;
}

Result<HoldCommand> DecodeHold(std::string_view bytes) {
  Decoder in(bytes);
  HoldCommand hold{.id = in.Varint(), .timeout = TakeDuration(in)};
  while (!in.done()) {
    const std::optional<Span> span = TakeSpan(in);
    if (!span) {
      return MalformedCommand("span");
    }
    hold.spans.push_back(*span);
  }
  if (!in.ok() || hold.id == 0) {
    return MalformedCommand("hold");
  }
  return hold;
}

Result<void> CheckDatabaseCommand(const Command& command) {
  if (command.kind == Command::Kind::kCommit) {
    CommitCommand head;
    FIRN_TRY(VisitCommit(command.operations, head, [](const Mutation&, std::uint64_t) {}));
  } else if (command.kind == Command::Kind::kKeyspace) {
    FIRN_TRY(DecodeKeyspaceCommand(command.operations));
  } else if (command.kind == Command::Kind::kCommitList) {
    FIRN_TRY_ASSIGN(const std::vector<std::string_view> commits,
                    DecodeCommitList(command.operations));
    for (const std::string_view commit : commits) {
      FIRN_TRY(commit.empty() ? Result<void>()
                              : CheckDatabaseCommand(ListedCommand(command, commit)));
    }
  } else {
    FIRN_TRY(DecodeHold(command.operations));
  }
  return {};
}

// A range delete may be split around the keyspaces.
WriteEstimate EstimateWrites(const Command& command) {
  constexpr std::uint64_t kBoundBytes = 2 * kKeyspacePrefixBytes;
  WriteEstimate estimate;
  if (command.kind == Command::Kind::kKeyspace) {
    const auto kind = DecodeKeyspaceCommand(command.operations).value().kind;
    estimate = {.operations = 3,
                .range_delete_bytes = kind == KeyspaceCommand::Kind::kDrop ? kBoundBytes : 0,
                .consumes_space = kind == KeyspaceCommand::Kind::kCreate};
  } else if (command.kind == Command::Kind::kCommit) {
    const auto add = [&estimate](const Mutation& mutation, std::uint64_t) {
      const Span& span = mutation.span;
      estimate.operations += span.is_range ? 2 : 1;
      estimate.consumes_space |= mutation.kind != Mutation::Kind::kDelete;
      if (span.is_range) {
        estimate.range_delete_bytes +=
            kBoundBytes + span.start.size() + span.end.value_or("").size();
      }
    };
    CommitCommand head;
    VisitCommit(command.operations, head, add).value();
  } else if (command.kind == Command::Kind::kCommitList) {
    ForEachListedCommit(command, [&estimate](const Command& commit) {
      const WriteEstimate part = EstimateWrites(commit);
      estimate.operations += part.operations + 1;  // Its first row of changes, or its time mark.
      estimate.range_delete_bytes += part.range_delete_bytes;
      estimate.consumes_space |= part.consumes_space;
    });
  }
  return estimate;
}

}  // namespace firn
