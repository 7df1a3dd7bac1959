// SPDX-License-Identifier: Apache-2.0
#include "replica/state/database_writer.h"

#include <algorithm>
#include <chrono>
#include <forward_list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "format/operand.h"
#include "limits/limit.h"
#include "replica/state/needed_rows.h"
#include "replica/state/read_checks.h"
#include "replica/types/commit_list.h"
#include "replica/types/origin.h"

namespace firn {
namespace {

// Decoding the group has checked the operations.
template <typename Visit>
void ForEachOperation(const Command& command, const Visit& visit) {
  FIRN_CHECK(VisitOperations(command.operations, [&](const BatchOperation& operation) {
               visit(operation);
               return Result<void>();
             }).has_value());
}

Result<bool> ConditionHolds(const Condition& condition, GroupBatch& batch) {
  if (condition.kind == Condition::Kind::kNone) {
    return true;
  }
  FIRN_TRY_ASSIGN(const TracedRead read, batch.Read(condition.key, ReadModeOf(condition)));
  switch (condition.kind) {
    case Condition::Kind::kAbsent: return !read.value.has_value();
    case Condition::Kind::kValue: return read.value == condition.value;
    case Condition::Kind::kRevision: return read.value && read.sequence.value == condition.revision;
    case Condition::Kind::kNone: break;
  }
  return true;
}

bool HasKeyUnderMark(const Command& write) {
  bool has_key = IsKeyspaceKey(write.condition.key);
  ForEachOperation(write, [&has_key](const BatchOperation& operation) {
    has_key = has_key || IsKeyspaceKey(operation.key);
  });
  return has_key;
}

Mutation MutationOf(const BatchOperation& operation) {
  const bool is_put = operation.kind == Kind::kPut;
  return {.kind = is_put ? Mutation::Kind::kPut : Mutation::Kind::kDelete,
          .span = operation.kind == Kind::kRangeDelete
                      ? Span::Range(kDefaultKeyspace, operation.key, operation.value)
                      : Span::Key(kDefaultKeyspace, operation.key),
          .value = is_put ? operation.value : std::string_view(),
          .expiry = Mutation::Expiry::kNever};
}

using Lifetimes = std::map<std::uint32_t, std::chrono::milliseconds>;  // Of named keyspaces.

// A put gets its time of expiry, and an operand a lifetime that counts from the group's time.
// Returns false if the uncertainty, which a lifetime keeps for good, exceeds both it and a minute.
bool ResolveExpiry(Mutation& mutation, const Lifetimes& lifetimes, const GroupBatch& batch) {
  using enum Mutation::Expiry;
  if (mutation.kind == Mutation::Kind::kDelete) {
    mutation.expiry = kNever;
  } else if (mutation.expiry == kOfKeyspace) {
    const std::uint32_t keyspace = mutation.span.keyspace;
    mutation.time = keyspace == kDefaultKeyspace ? UnixTime{0} : lifetimes.at(keyspace);
    mutation.expiry = mutation.time.count() > 0 ? kAfter : kNever;
  }
  if (mutation.expiry == kAt) {
    mutation.time = ClusterTimeOf(mutation.time, batch.wall_offset);
  } else if (mutation.expiry == kAfter) {
    if (batch.uncertainty > std::max<UnixTime>(mutation.time, std::chrono::minutes(1))) {
      return false;
    }
    mutation.time = EndAfter(batch.uncertainty, mutation.time);
    if (mutation.kind == Mutation::Kind::kPut) {
      mutation.expiry = kAt;
      mutation.time = EndAfter(batch.time, mutation.time);
    }
  }
  return true;
}

struct MutationSurvey {
  bool has_key_under_mark = false;
  bool has_append = false;
  bool has_checked_add = false;
  bool has_uncertain_lifetime = false;
};

MutationSurvey SurveyOf(const EncodedMutations& mutations, const Lifetimes& lifetimes,
                        const GroupBatch& batch) {
  MutationSurvey survey;
  mutations.ForEach([&](Mutation mutation) {
    survey.has_key_under_mark |= IsKeyUnderMark(mutation.span);
    survey.has_append |= mutation.kind == Mutation::Kind::kAppend;
    survey.has_checked_add |= mutation.add_mode != Mutation::AddMode::kUnchecked;
    survey.has_uncertain_lifetime |= !ResolveExpiry(mutation, lifetimes, batch);
  });
  return survey;
}

std::string OperandOf(const Mutation& mutation, UnixTime now) {
  const bool adds = mutation.kind == Mutation::Kind::kAdd;
  std::string operand =
      EncodeOperand(adds ? OperandKind::kAdd : OperandKind::kAppend, mutation.value);
  if (mutation.expiry == Mutation::Expiry::kAfter) {
    operand = WithLifetime(operand, mutation.time);
  }
  return WithWriteTime(operand, now);
}

}  // namespace

Result<void> DatabaseWriter::Load() {
  FIRN_TRY_ASSIGN(row_, ReadDatabaseRow(engine_));
  stored_row_ = row_;
  if (!row_.has_keyspaces) {
    return {};
  }
  Iterator rows = engine_.NewIterator({.prefix = KeyspaceRowKey("")});
  for (rows.SeekToFirst(); rows.valid(); rows.Next()) {
    const std::string_view name = UserKeyOf(rows.key());
    FIRN_TRY_ASSIGN(const std::optional<KeyspaceRow> row, DecodeKeyspaceRow(name, rows.value()));
    RememberKeyspace(name, *row);
  }
  return rows.status();
}

Result<Outcome> DatabaseWriter::Run(const Command& command, GroupBatch& batch) {
  if (command.kind == Command::Kind::kWrite) {
    return RunWrite(command, batch);
  }
  if (command.kind == Command::Kind::kDeleteRange) {
    std::string_view range = command.operations;
    FIRN_TRY_ASSIGN(const BatchOperation operation, DecodeOperation(range));
    return DeleteRange(MutationOf(operation).span, {}, batch);
  }
  if (command.kind == Command::Kind::kHold || batch.time == UnixTime{0}) {
    return Error{ErrorCode::kCorruption, "group: a hold, or a transaction without a time"};
  }
  if (command.kind == Command::Kind::kCommit) {
    return RunCommit(command.operations, batch);
  }
  if (command.kind == Command::Kind::kCommitList) {
    return RunCommitList(command.operations, batch);
  }
  FIRN_TRY_ASSIGN(const KeyspaceCommand decoded, DecodeKeyspaceCommand(command.operations));
  return RunKeyspaceCommand(decoded, batch);
}

// Its operations are in the engine's encoding already.
Result<Outcome> DatabaseWriter::RunWrite(const Command& command, GroupBatch& batch) {
  if (row_.has_keyspaces && HasKeyUnderMark(command)) {
    return batch.OutcomeOf(Outcome::Code::kReservedKey);
  }
  FIRN_TRY_ASSIGN(const bool holds, ConditionHolds(command.condition, batch));
  if (!holds) {
    return batch.OutcomeOf(Outcome::Code::kConditionFailed);
  }
  const ChangeWriter::KeyspaceNames no_keyspaces;
  ChangeWriter changes(row_, batch, no_keyspaces);
  std::uint64_t count = 0;
  ForEachOperation(command, [&](const BatchOperation& operation) {
    if (operation.key == kClusterLevelKey) {
      batch.cluster_level_row = operation.value;
    } else if (operation.key == kOriginKey) {
      batch.origin_row = operation.value;
    } else if (!operation.key.starts_with(kReservedPrefix)) {
      changes.Add(MutationOf(operation), batch.NextRevision() + count);
    }
    append_limit_.NoteWrite(operation);
    ++count;
  });
  batch.WriteEncoded(command.operations, count);
  Outcome outcome = batch.OutcomeOf(Outcome::Code::kApplied);
  changes.Finish();
  return outcome;
}

// One pass over the mutations decides the outcome, and a second writes them.
Result<Outcome> DatabaseWriter::RunCommit(std::string_view encoded, GroupBatch& batch) {
  const SplitCommit commit = SplitCheckedCommit(encoded);
  Lifetimes lifetimes;
  for (const auto& [number, name] : commit.head.keyspaces) {
    const std::optional<KeyspaceRow> row = FindKeyspace(name);
    if (!row || row->number != number) {
      return batch.OutcomeOf(Outcome::Code::kNoKeyspace);
    }
    lifetimes.emplace(number, row->expire_after_ms);
  }
  const MutationSurvey survey = SurveyOf(commit.mutations, lifetimes, batch);
  if (row_.has_keyspaces &&
      (survey.has_key_under_mark ||
       std::ranges::any_of(commit.head.checks, IsKeyUnderMark, &ReadCheck::span))) {
    return batch.OutcomeOf(Outcome::Code::kReservedKey);
  }
  FIRN_TRY_ASSIGN(const bool is_current, AreReadsCurrent(commit.head, batch, row_.has_keyspaces));
  if (!is_current) {
    return batch.OutcomeOf(Outcome::Code::kConditionFailed);
  }
  AddVerdict verdict;
  if (survey.has_checked_add) {
    const AddSetting setting{
        .now = batch.time,
        .read = [&batch](std::string_view key) { return batch.Read(key); },
        .resolve_expiry = [&](Mutation& mutation) { ResolveExpiry(mutation, lifetimes, batch); }};
    FIRN_TRY_ASSIGN(verdict, CheckAdds(commit.mutations, setting));
    if (verdict.code != Outcome::Code::kApplied) {
      return Outcome{verdict.code, batch.LastRevision(), EncodeRefusedKey(verdict.key)};
    }
  }
  if (survey.has_append) {
    FIRN_TRY_ASSIGN(const bool fits, append_limit_.Allows(commit, batch));
    if (!fits) {
      NoteLimitReached(Limit::kWriteSize);
      return batch.OutcomeOf(Outcome::Code::kValueTooLarge);
    }
  }
  if (survey.has_uncertain_lifetime) {
    return batch.OutcomeOf(Outcome::Code::kClocksDisagree);
  }
  if (commit.mutations.count == 0) {  // The store must reach the revision that a client gets.
    batch.operations += EncodeTimeMark();
    ++batch.count;
  }
  ChangeWriter changes(row_, batch, commit.head.keyspaces);
  Outcome outcome;
  std::forward_list<std::string> sums;
  auto checked = verdict.adds.begin();
  commit.mutations.ForEach([&](Mutation mutation) {
    ResolveExpiry(mutation, lifetimes, batch);
    if (mutation.kind != Mutation::Kind::kAdd || !survey.has_checked_add) {
      WriteMutation(mutation, batch);
      return changes.Add(mutation, batch.LastRevision());
    }
    if (mutation.add_mode == Mutation::AddMode::kReturnsSum) {
      PutSum(outcome.details, checked->sum);
    }
    WriteSum(mutation, *checked, sums.emplace_front(std::to_string(checked->sum)), batch, changes);
    ++checked;
  });
  outcome.revision = batch.LastRevision();
  changes.Finish();
  return outcome;
}

// A put spares later reads the operands. Followers still get the add, as they always have, unless
// they would miscount it.
void DatabaseWriter::WriteSum(Mutation add, const CheckedAdd& checked, std::string_view text,
                              GroupBatch& batch, ChangeWriter& changes) {
  const Mutation put{
      .kind = Mutation::Kind::kPut,
      .span = add.span,
      .value = text,
      .expiry = checked.expires == UnixTime{0} ? Mutation::Expiry::kNever : Mutation::Expiry::kAt,
      .time = checked.expires};
  WriteMutation(put, batch);
  add.add_mode = Mutation::AddMode::kUnchecked;
  changes.Add(checked.was_padded ? put : add, batch.LastRevision());
}

Result<Outcome> DatabaseWriter::RunCommitList(std::string_view encoded, GroupBatch& batch) {
  FIRN_TRY_ASSIGN(const std::vector<std::string_view> commits, DecodeCommitList(encoded));
  std::vector<Outcome> outcomes(commits.size());
  for (std::size_t i = 0; i < commits.size(); ++i) {
    FIRN_TRY_ASSIGN(outcomes[i], commits[i].empty() ? batch.OutcomeOf(Outcome::Code::kNotRun)
                                                    : RunCommit(commits[i], batch));
  }
  Outcome outcome = batch.OutcomeOf(Outcome::Code::kListed);
  outcome.details = EncodeListedOutcomes(outcomes);
  return outcome;
}

Outcome DatabaseWriter::DeleteRange(const Span& range, std::string_view dropped_name,
                                    GroupBatch& batch) {
  const Mutation mutation{
      .kind = Mutation::Kind::kDelete, .span = range, .expiry = Mutation::Expiry::kNever};
  const ChangeWriter::KeyspaceNames names{{range.keyspace, dropped_name}};
  ChangeWriter changes(row_, batch, names, !dropped_name.empty());
  WriteMutation(mutation, batch);
  changes.Add(mutation, batch.LastRevision());
  Outcome outcome = batch.OutcomeOf(Outcome::Code::kApplied);
  changes.Finish();
  return outcome;
}

void DatabaseWriter::WriteMutation(const Mutation& mutation, GroupBatch& batch) {
  if (mutation.span.is_range) {
    std::vector<StoredRange> ranges = StoredRangesOf(mutation.span, row_.has_keyspaces);
    if (ranges.empty()) {  // It still takes a revision.
      ranges.emplace_back();
    }
    for (const StoredRange& range : ranges) {
      const BatchOperation operation{Kind::kRangeDelete, range.lower, range.upper};
      append_limit_.NoteWrite(operation);
      batch.Write(operation);
    }
    return;
  }
  BatchOperation operation{.kind = Kind::kPut, .key = mutation.span.start, .value = mutation.value};
  std::string key;
  if (mutation.span.keyspace != kDefaultKeyspace) {
    operation.key = key = StoredKeyOf(mutation.span.keyspace, mutation.span.start);
  }
  std::string stored;
  if (mutation.kind == Mutation::Kind::kDelete) {
    operation.kind = Kind::kDelete;
  } else if (mutation.kind != Mutation::Kind::kPut) {
    operation.kind = Kind::kMerge;
    operation.value = stored = OperandOf(mutation, batch.time);
  } else if (mutation.expiry == Mutation::Expiry::kAt) {
    operation.kind = Kind::kPutWithExpiry;
    operation.value = stored = WithExpiry(mutation.time, mutation.value);
  }
  append_limit_.NoteWrite(operation);
  batch.Write(operation);
}

Result<Outcome> DatabaseWriter::RunKeyspaceCommand(const KeyspaceCommand& command,
                                                   GroupBatch& batch) {
  using enum KeyspaceCommand::Kind;
  if (command.kind == kKeepChanges || command.kind == kKeepChangesAtLeast) {
    const bool has_kept = row_.keeps_changes();
    if (command.kind == kKeepChanges || command.keep_changes_for > row_.keep_changes_for) {
      row_.keep_changes_for = command.keep_changes_for;
    }
    if (!has_kept && row_.keeps_changes()) {
      FIRN_TRY(StartChanges(batch));
    } else if (has_kept && !row_.keeps_changes()) {
      RestartChanges(batch);
      batch.Write({Kind::kRangeDelete, ChangeRowKey(0), ChangeRowKey(batch.NextRevision())});
    }
    return batch.OutcomeOf(Outcome::Code::kApplied);
  }
  const std::optional<KeyspaceRow> row = FindKeyspace(command.name);
  if (!row && command.kind == kCreate) {
    return CreateKeyspace(command, batch);
  }
  if (!row || (command.kind == kDrop && row->number != command.number)) {
    return batch.OutcomeOf(Outcome::Code::kNoKeyspace);
  }
  if (command.kind != kDrop) {
    return WriteKeyspace(command.name, row->With(command.options), batch);
  }
  batch.Write({.kind = Kind::kDelete, .key = KeyspaceRowKey(command.name), .value = {}});
  keyspaces_.erase(keyspaces_.find(command.name));
  return DeleteRange(Span::Range(row->number, {}, std::nullopt), command.name, batch);
}

Result<void> DatabaseWriter::StartChanges(GroupBatch& batch) {
  RestartChanges(batch);
  if (keyspace_count() == 0) {
    const CommitCommand no_keys{.checks = {{Span{.is_range = true}}}};
    FIRN_TRY_ASSIGN(const bool is_empty, AreReadsCurrent(no_keys, batch, row_.has_keyspaces));
    row_.empty_at = is_empty ? row_.last_change : 0;
  }
  return {};
}

std::optional<KeyspaceRow> DatabaseWriter::FindKeyspace(std::string_view name) const {
  const auto found = keyspaces_.find(name);
  return found != keyspaces_.end() ? std::optional(found->second) : std::nullopt;
}

void DatabaseWriter::RememberKeyspace(std::string_view name, const KeyspaceRow& row) {
  keyspaces_[std::string(name)] = row;
  if (row.compression) {
    engine_.for_replica().BindCodec(row.number, *row.compression);
  }
}

Result<Outcome> DatabaseWriter::CreateKeyspace(const KeyspaceCommand& command, GroupBatch& batch) {
  const std::optional<KeyspaceRow> next = FindKeyspace("");
  const std::uint32_t number = next ? next->number : kFirstKeyspaceNumber;
  if (keyspace_count() >= kKeyspacesMax || number + 1 >= kChangesNumber) {
    NoteLimitReached(Limit::kKeyspaces);
    return batch.OutcomeOf(Outcome::Code::kTooManyKeyspaces);
  }
  if (!row_.has_keyspaces) {
    FIRN_TRY_ASSIGN(const bool is_free, batch.stored->retry().Run([this] {
      return HoldInStore({ReadCheck{kSpanUnderMark}}, engine_, false);
    }));
    if (!is_free || batch.IndexWrites().HasValueIn(kKeyspaceMark, kKeyspacesEnd)) {
      return batch.OutcomeOf(Outcome::Code::kKeysUnderMark);
    }
    // Expired keys would return if the time were turned back.
    batch.Write({.kind = Kind::kRangeDelete, .key = kKeyspaceMark, .value = kKeyspacesEnd});
    append_limit_ = {};
    row_.has_keyspaces = true;
  }
  WriteKeyspace("", {.number = number + 1}, batch);
  return WriteKeyspace(command.name, KeyspaceRow{.number = number}.With(command.options), batch);
}

Outcome DatabaseWriter::WriteKeyspace(std::string_view name, const KeyspaceRow& row,
                                      GroupBatch& batch) {
  batch.Write({.kind = Kind::kPut, .key = KeyspaceRowKey(name), .value = Encode(row)});
  RememberKeyspace(name, row);
  return batch.OutcomeOf(Outcome::Code::kApplied);
}

void DatabaseWriter::RestartChanges(GroupBatch& batch) {
  batch.recent_changes.NoteGap();
  if (row_.keeps_changes()) {
    row_.last_change = batch.LastRevision();
    row_.empty_at = 0;
  }
}

void DatabaseWriter::FinishGroup(GroupBatch& batch) {
  if (std::exchange(stored_row_, row_) != row_) {
    batch.Write({.kind = Kind::kPut, .key = kDatabaseRowKey, .value = Encode(row_)});
  }
}

}  // namespace firn
