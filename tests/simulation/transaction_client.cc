// SPDX-License-Identifier: Apache-2.0
#include "simulation/transaction_client.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "replica/types/commit_list.h"
#include "wal/operations.h"

namespace firn::simulation {
namespace {

constexpr std::string_view kExpiringKeyspace = "expiring";
constexpr std::chrono::milliseconds kKeyspaceLifetime{900};
// The memtable folds no operand into such a value, and an append to it is refused.
constexpr std::size_t kLongValueBytes = 600;

bool FitsKvService(const CommitCommand& commit) {
  const auto is_plain = [&](const Mutation& mutation) {
    return mutation.kind <= Mutation::Kind::kDelete &&
           mutation.expiry <= Mutation::Expiry::kNever &&
           (!mutation.span.is_range ||
            (mutation.span.end && commit.mutations.size() == 1 && commit.checks.empty()));
  };
  return commit.keyspaces.empty() && commit.hold == 0 && !commit.mutations.empty() &&
         std::ranges::all_of(commit.mutations, is_plain) &&
         (commit.checks.empty() || (commit.checks.size() == 1 && !commit.checks[0].span.is_range));
}

std::vector<Mutation> WithKeyspaceLifetimes(const CommitCommand& commit) {
  std::vector<Mutation> mutations = commit.mutations;
  for (Mutation& mutation : mutations) {
    const std::uint32_t number = mutation.span.keyspace;
    if (mutation.expiry == Mutation::Expiry::kOfKeyspace && number != kDefaultKeyspace &&
        commit.keyspaces.at(number) == kExpiringKeyspace) {
      mutation.expiry = Mutation::Expiry::kAfter;
      mutation.time = kKeyspaceLifetime;
    }
  }
  return mutations;
}

}  // namespace

void TransactionClient::Step(bool is_ending) {
  if (is_idle() && !is_ending) {
    Begin();
  }
  if (sender_.is_idle() && !not_run_.empty()) {
    sender_.Send({.kind = Command::Kind::kCommit, .operations = not_run_.back().encoded},
                 not_run_.back().on_done);
    not_run_.pop_back();
  }
  if (reader_ != nullptr && !reader_->Step(is_ending)) {
    TakeReads();
  }
  if (attempt_ != nullptr && reader_ == nullptr && sender_.is_idle()) {
    if (attempt_->unread.empty()) {
      Commit();
    } else if (TestReplica* node = context_.DrawNode(random_)) {
      reader_ = std::make_unique<SnapshotReader>(context_, *node, attempt_->unread.back(),
                                                 random_.Next());
      attempt_->unread.pop_back();
    }
  }
  if (!sender_.is_idle()) {
    sender_.Step();
  }
}

// A commit needs no snapshot, so the transaction continues.
void TransactionClient::Disconnect(const TestReplica& node) {
  if (reader_ != nullptr && &reader_->node() == &node) {
    context_.CountIf(!reader_->record().reads.empty(), "lost snapshots");
    TakeReads();
  }
}

Span TransactionClient::DrawSpan(bool is_range) {
  std::uint32_t keyspace = kDefaultKeyspace;
  if (!keyspaces_.empty() && random_.OneIn(3)) {
    const auto& named = random_.OneIn(2) ? *keyspaces_.begin() : *keyspaces_.rbegin();
    attempt_->commit.keyspaces.insert(named);
    keyspace = named.first;
  }
  const std::size_t first = random_.Below(kTransactionKeys.size());
  const std::size_t end = first + 1 + random_.Below(4);
  Span span{.keyspace = keyspace, .is_range = is_range, .start = kTransactionKeys[first]};
  if (is_range && end < kTransactionKeys.size()) {
    span.end = kTransactionKeys[end];
  }
  return span;
}

Mutation TransactionClient::DrawMutation() {
  using enum Mutation::Kind;
  constexpr std::array kKinds = {kPut, kPut, kPut, kDelete, kDelete, kAdd, kAdd, kAppend};
  const Mutation::Kind kind = kKinds[random_.Below(kKinds.size())];
  Mutation mutation{.kind = kind, .span = DrawSpan(kind == kDelete && random_.OneIn(3))};
  if (kind == kDelete) {
    return mutation;
  }
  std::string value = kind == kAppend ? "x" : random_.OneIn(4) ? "-" : "";
  value += std::to_string(1 + random_.Below(99'999));
  if (kind == kPut && random_.OneIn(6)) {
    value.resize(kLongValueBytes, '.');
  } else if (kind == kPut && random_.OneIn(4)) {
    value = " " + value + " ";
  }
  mutation.add_mode = kind == kAdd ? attempt_->add_mode : mutation.add_mode;
  mutation.value = context_.history.Intern(value);
  mutation.expiry = static_cast<Mutation::Expiry>(random_.Below(kind == kPut ? 4 : 3));
  if (mutation.expiry >= Mutation::Expiry::kAfter) {
    mutation.time = UnixTime(1 + random_.Below(random_.OneIn(2) ? 400 : 3'000));
  }
  if (mutation.expiry == Mutation::Expiry::kAt) {
    mutation.time += context_.clocks.TrueNow();
  }
  return mutation;
}

void TransactionClient::Begin() {
  if (context_.DrawNode(random_) == nullptr) {
    return;
  }
  if (!sender_.has_session()) {
    return sender_.OpenSession();
  }
  if (random_.OneIn(12)) {
    return ChangeKeyspace();
  }
  attempt_ = std::make_shared<Attempt>();
  attempt_->commit.value_bytes_max = kLongValueBytes;
  attempt_->add_mode = static_cast<Mutation::AddMode>(random_.Below(3));
  attempt_->unread.resize(random_.OneIn(2) ? 1 : random_.Below(3));
  for (std::vector<Span>& spans : attempt_->unread) {
    std::generate_n(std::back_inserter(spans), 1 + random_.Below(3),
                    [this] { return DrawSpan(random_.OneIn(2)); });
  }
  std::generate_n(std::back_inserter(attempt_->commit.mutations), random_.Below(4),
                  [this] { return DrawMutation(); });
  if (std::exchange(has_conflicted_, false) && !attempt_->unread.empty() && random_.OneIn(2)) {
    Hold();
  }
}

void TransactionClient::Hold() {
  const HoldCommand hold{.id = random_.Next() | 1,
                         .timeout = UnixTime(50 + random_.Below(500)),
                         .spans = attempt_->unread.back()};
  attempt_->commit.hold = hold.id;
  sender_.Send({.kind = Command::Kind::kHold, .operations = context_.history.Intern(Encode(hold))},
               [](const Outcome&) {});
}

void TransactionClient::TakeReads() {
  const std::unique_ptr<SnapshotReader> reader = std::move(reader_);
  const TransactionRecord& snapshot = reader->record();
  if (snapshot.revision == 0) {
    attempt_ = nullptr;
    return;
  }
  keyspaces_ = snapshot.keyspaces;
  attempt_->term = attempt_->members.empty() ? reader->term() : attempt_->term;
  attempt_->members.insert(reader->node().id());
  attempt_->commit.read_time = std::max(attempt_->commit.read_time, snapshot.time);
  for (const SeenSpan& read : snapshot.reads) {
    attempt_->reads.push_back(read);
    attempt_->commit.checks.push_back({read.span, read.rows.size(), snapshot.revision});
  }
}

void TransactionClient::Commit() {
  const std::shared_ptr<const Attempt> attempt = std::exchange(attempt_, nullptr);
  if (attempt->commit.mutations.empty() && attempt->members.size() < 2) {
    return;  // Its hold has to time out.
  }
  ReadyCommit commit = Prepare(attempt);
  random_.OneIn(4) ? SendInList(std::move(commit))
                   : sender_.Send(CommandOf(*attempt), commit.on_done);
}

TransactionClient::ReadyCommit TransactionClient::Prepare(
    const std::shared_ptr<const Attempt>& attempt) {
  const TransactionRecord record{.start = context_.clocks.TrueNow(),
                                 .keyspaces = attempt->commit.keyspaces,
                                 .reads = attempt->reads,
                                 .mutations = WithKeyspaceLifetimes(attempt->commit)};
  return {.encoded = context_.history.Intern(Encode(attempt->commit)),
          .on_done = [this, attempt, record](const Outcome& outcome) {
            has_conflicted_ = has_conflicted_ || outcome.code == Outcome::Code::kConditionFailed;
            CountOutcome(*attempt, outcome.code);
            Record(record, outcome);
          }};
}

// Each attempt leaves out other commits, as members with different roles or limits do.
void TransactionClient::SendInList(ReadyCommit commit) {
  std::vector<ReadyCommit> commits;
  for (std::uint64_t count = 1 + random_.Below(2); count > 0; --count) {
    attempt_ = std::make_shared<Attempt>();
    attempt_->commit.value_bytes_max = kLongValueBytes;
    attempt_->add_mode = static_cast<Mutation::AddMode>(random_.Below(3));
    attempt_->commit.mutations.push_back(DrawMutation());
    commits.push_back(Prepare(std::exchange(attempt_, nullptr)));
  }
  const auto place = static_cast<std::ptrdiff_t>(random_.Below(commits.size() + 1));
  commits.insert(commits.begin() + place, std::move(commit));
  const auto encode = [this, commits] {
    std::string list;
    for (const ReadyCommit& each : commits) {
      AppendListedCommit(list, random_.OneIn(8) ? std::string_view() : each.encoded);
    }
    return context_.history.Intern(list);
  };
  sender_.Send({.kind = Command::Kind::kCommitList},
               std::bind_front(&TransactionClient::TakeListed, this, commits), encode);
}

void TransactionClient::TakeListed(const std::vector<ReadyCommit>& commits,
                                   const Outcome& outcome) {
  const std::vector<Outcome> outcomes = OutcomesOfCommits(outcome).value();
  if (outcomes.size() != commits.size()) {
    return context_.violation("a list of commits has the wrong number of outcomes");
  }
  ++context_.counts["lists of commits"];
  for (std::size_t i = 0; i < commits.size(); ++i) {
    if (outcomes[i].code == Outcome::Code::kNotRun) {
      ++context_.counts["commits that have not run"];
      not_run_.push_back(commits[i]);
    } else {
      commits[i].on_done(outcomes[i]);
    }
  }
}

Command TransactionClient::CommandOf(const Attempt& attempt) {
  if (!FitsKvService(attempt.commit)) {
    return {.kind = Command::Kind::kCommit,
            .operations = context_.history.Intern(Encode(attempt.commit))};
  }
  ++context_.counts["plain writes among transactions"];
  Command command;
  for (const SeenSpan& read : attempt.reads) {
    command.condition = {.kind = Condition::Kind::kAbsent, .key = read.span.start};
    if (!read.rows.empty()) {
      command.condition.kind = Condition::Kind::kRevision;
      command.condition.revision = read.rows.begin()->second.revision;
    }
  }
  std::string operations;
  for (const Mutation& mutation : attempt.commit.mutations) {
    if (mutation.span.end) {
      command.kind = Command::Kind::kDeleteRange;
      EncodeRangeDelete(operations, mutation.span.start, mutation.span.end);
    } else if (mutation.kind == Mutation::Kind::kDelete) {
      EncodeDelete(operations, mutation.span.start);
    } else {
      EncodePut(operations, mutation.span.start, mutation.value);
    }
  }
  command.operations = context_.history.Intern(operations);
  return command;
}

void TransactionClient::CountOutcome(const Attempt& attempt, Outcome::Code code) {
  context_.CountIf(code == Outcome::Code::kConditionFailed, "conflicts");
  context_.CountIf(code == Outcome::Code::kNoKeyspace, "commits to dropped keyspaces");
  context_.CountIf(code == Outcome::Code::kValueTooLarge, "refused appends");
  context_.CountIf(code == Outcome::Code::kNotAnInteger, "refused adds");
  if (code == Outcome::Code::kApplied && !attempt.reads.empty()) {
    TestReplica* leader = context_.cluster.Leader();
    ++context_.counts["commits with reads"];
    context_.CountIf(attempt.members.size() > 1, "commits with reads of two members");
    context_.CountIf(attempt.commit.hold != 0, "commits with holds");
    context_.CountIf(leader != nullptr && leader->machine().state().term > attempt.term,
                     "commits across elections");
  }
}

void TransactionClient::ChangeKeyspace() {
  KeyspaceCommand change{.name = "lasting"};
  TransactionRecord record{.kind = TransactionRecord::Kind::kCreate,
                           .start = context_.clocks.TrueNow()};
  if (std::exchange(context_.must_enable_changes, false)) {
    change = {.kind = KeyspaceCommand::Kind::kKeepChanges, .keep_changes_for = kKeepChangesFor};
  } else if (!keyspaces_.empty() && random_.OneIn(3)) {
    const auto& [number, name] = *keyspaces_.begin();
    change = {.kind = KeyspaceCommand::Kind::kDrop, .name = name, .number = number};
    record.kind = TransactionRecord::Kind::kDrop;
  } else if (random_.OneIn(2)) {
    change = {.name = kExpiringKeyspace,
              .options = {.compression = Compression::kNone, .expire_after = kKeyspaceLifetime}};
  }
  record.keyspaces = {{change.number, change.name}};
  sender_.Send(
      {.kind = Command::Kind::kKeyspace, .operations = context_.history.Intern(Encode(change))},
      [this, record, has_name = !change.name.empty()](const Outcome& outcome) {
        if (has_name) {
          Record(record, outcome);
        }
      });
}

void TransactionClient::Record(TransactionRecord record, const Outcome& outcome) {
  switch (outcome.code) {
    case Outcome::Code::kApplied: record.sums = DecodeSums(outcome.details); break;
    case Outcome::Code::kNotAnInteger: record.kind = TransactionRecord::Kind::kRefusedAdd; break;
    case Outcome::Code::kNoKeyspace: record.kind = TransactionRecord::Kind::kNoKeyspace; break;
    case Outcome::Code::kConditionFailed:
    case Outcome::Code::kValueTooLarge: return;
    case Outcome::Code::kClocksDisagree:
      if (!context_.clocks.IsPunctualSince(record.start)) {
        return;
      }
      [[fallthrough]];
    default:
      return context_.violation("a transaction has the unexpected outcome " +
                                std::to_string(static_cast<int>(outcome.code)));
  }
  record.end = context_.clocks.TrueNow();
  record.is_punctual = context_.clocks.IsPunctualSince(record.start);
  record.revision = outcome.revision;
  context_.history.records.push_back(std::move(record));
}

}  // namespace firn::simulation
