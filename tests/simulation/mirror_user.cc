// SPDX-License-Identifier: Apache-2.0
#include "simulation/mirror_user.h"

#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "db/database_handle.h"
#include "db/remote/mutations.h"
#include "db/transaction_attempts.h"
#include "simulation/transaction_client.h"

namespace firn::simulation {
namespace {

Error FailureOfBody() { return {ErrorCode::kAlreadyExists, "the body has failed"}; }

ScanOptions ScanOptionsOf(const Span& span) {
  return {.lower = std::string(span.start), .upper = std::optional<std::string>(span.end)};
}

WriteBatch BatchOf(const std::vector<Mutation>& mutations) {
  WriteBatch batch;
  for (const Mutation& mutation : mutations) {
    const std::string_view key = mutation.span.start;
    if (mutation.kind == Mutation::Kind::kDelete) {
      mutation.span.is_range ? batch.DeleteRange(key, mutation.span.end) : batch.Delete(key);
    } else if (mutation.kind == Mutation::Kind::kAdd) {
      batch.AddWithExpiry(key, std::stoll(std::string(mutation.value)), mutation.time);
    } else if (mutation.expiry == Mutation::Expiry::kAt) {
      batch.Put(key, mutation.value, std::chrono::system_clock::time_point(mutation.time));
    } else {
      batch.Put(key, mutation.value);
    }
  }
  return batch;
}

}  // namespace

MirrorUser::MirrorUser(Role role, const Database& database, SimulatedConnection& connection,
                       MirrorHistory& history, std::size_t handle, std::uint64_t seed)
    : role_(role),
      database_(database),
      remote_(internal::DatabaseHandle::Of(database).remote()),
      connection_(connection),
      history_(history),
      handle_(handle),
      random_(seed) {}

void MirrorUser::Step(bool is_ending) {
  if (is_idle() && !is_ending && random_.OneIn(2)) {
    runner_.Start(MakeCall());
  }
  runner_.Step();
}

// A plain read follows each other call at once, when the mirror is most likely to lack something.
Task<void> MirrorUser::MakeCall() {
  constexpr std::array kCalls = {&MirrorUser::WritePlainly, &MirrorUser::ReadSnapshot,
                                 &MirrorUser::RunTransaction, &MirrorUser::Transact,
                                 &MirrorUser::Transact};
  Result<void> outcome;
  if (role_ == Role::kAllCalls && !random_.OneIn(4)) {
    const auto call = kCalls[random_.Below(kCalls.size())];
    outcome = co_await (this->*call)();
  }
  const Result<void> read = co_await ReadPlainly();
  for (const Result<void>& each : {outcome, read}) {
    using enum ErrorCode;
    if (const ErrorCode code = each ? kUnavailable : each.error().code;
        code != kUnavailable && code != kUnknownOutcome && code != kSnapshotLost &&
        code != kConflict) {
      context().violation("a call with a mirror fails: " + each.error().Describe());
    }
  }
  co_return {};
}

Task<void> MirrorUser::ReadPlainly() {
  const MirrorStatus::State state = remote_->mirror()->GetStatus().state;
  context().CountIf(state == MirrorStatus::State::kBehind, "mirrors: reads behind the lag");
  MirrorRead read = BeginRead(MirrorRead::Kind::kPlain);
  const Source plain;
  const Task<void> task = random_.OneIn(6) ? Count(read) : ReadSome(plain, read);
  FIRN_CO_TRY(co_await task);
  EndRead(read);
  context().CountIf(read.start == read.end, "mirrors: local reads");
  Record(std::move(read));
  co_return {};
}

Task<void> MirrorUser::WritePlainly() {
  const std::vector<Mutation> mutations = DrawMutations();
  const WriteBatch batch = BatchOf(mutations);
  std::vector<remote::Mutation> sent;
  FIRN_CO_TRY(remote::AppendMutations(batch.encoded(), {}, sent));
  const Task<void> commit = RecordCommit(remote_->Write(std::move(sent), {}), mutations, {});
  co_return co_await commit;
}

Task<void> MirrorUser::ReadSnapshot() {
  MirrorRead read = BeginRead(MirrorRead::Kind::kSnapshot);
  const Source source{
      .snapshot = std::make_shared<remote::ReadView>(remote_, remote::ReadView::Use::kSnapshot)};
  FIRN_CO_TRY(co_await source.snapshot->Open());
  EndRead(read);
  for (std::uint64_t count = 1 + random_.Below(3); count > 0; --count) {
    co_await runner_.SleepFor(1 + random_.Below(random_.OneIn(8) ? 60 : 3));
    const std::uint64_t began = connection_.link().now();
    FIRN_CO_TRY(co_await ReadSome(source, read));
    context().CountIf(connection_.link().now() == began, "mirrors: local reads of snapshots");
  }
  Record(std::move(read));
  co_return {};
}

Task<void> MirrorUser::RunTransaction() {
  MirrorRead read = BeginRead(MirrorRead::Kind::kSnapshot);
  remote::RemoteTransaction transaction(remote_);
  FIRN_CO_TRY(co_await RunBody(transaction, read));
  EndRead(read);
  Record(read);
  co_return co_await WriteAndCommit(transaction, read);
}

// The loop is that of db/transaction_attempts.h. Without holds it may starve, so it gives up early.
Task<void> MirrorUser::Transact() {
  constexpr int kRunsOfBodyMax = 4;
  const bool fails = random_.OneIn(4);
  const bool writes = !fails && random_.OneIn(2);
  const std::unique_ptr<TransactionAttempts> attempts = AsynchronousAttemptsOf(database_);
  for (int attempt = 1;; ++attempt) {
    MirrorRead read =
        BeginRead(fails ? MirrorRead::Kind::kFailedTransact : MirrorRead::Kind::kReadOnlyTransact);
    Transaction handle = attempts->Begin();
    remote::RemoteTransaction& transaction = remote::RemoteTransaction::Of(handle);
    Result<void> outcome = co_await RunAttempt(transaction, read, writes);
    if (!outcome) {
      const Result<void> valid = co_await transaction.ValidateFailure();
      outcome = valid ? outcome : valid;
    }
    if (attempts->EndAttempt(handle, outcome)) {
      context().CountIf(attempt == 1 && !writes, "mirrors: reruns without writes");
      context().CountIf(attempt == 1 && writes, "mirrors: reruns with writes");
      if (attempt < kRunsOfBodyMax) {
        continue;
      }
      co_return {};
    }
    if (!outcome && outcome.error() != FailureOfBody()) {
      co_return outcome;
    }
    context().CountIf(transaction.view().snapshot() == nullptr,
                      "mirrors: transactions without a snapshot");
    if (!writes) {
      EndRead(read);
      Record(std::move(read));
    }
    co_return {};
  }
}

Task<void> MirrorUser::RunAttempt(remote::RemoteTransaction& transaction, MirrorRead& read,
                                  bool writes) {
  FIRN_CO_TRY(co_await RunBody(transaction, read));
  if (read.kind == MirrorRead::Kind::kFailedTransact) {
    co_return FailureOfBody();
  }
  const Task<void> commit = writes ? WriteAndCommit(transaction, read) : transaction.SendCommit({});
  co_return co_await commit;
}

Task<void> MirrorUser::WriteAndCommit(remote::RemoteTransaction& transaction,
                                      const MirrorRead& read) {
  const std::vector<Mutation> mutations = DrawMutations();
  transaction.Write(BatchOf(mutations));
  return RecordCommit(transaction.SendCommit({}), mutations, read.reads);
}

Task<void> MirrorUser::RunBody(remote::RemoteTransaction& transaction, MirrorRead& read) {
  const Source source{.transaction = &transaction};
  for (std::uint64_t count = 1 + random_.Below(3); count > 0; --count) {
    const bool was_local = !read.reads.empty() && transaction.view().snapshot() == nullptr;
    FIRN_CO_TRY(co_await ReadSome(source, read));
    context().CountIf(was_local && transaction.view().snapshot() != nullptr,
                      "mirrors: moves to a snapshot");
    if (random_.OneIn(4)) {
      co_await runner_.SleepFor(1 + random_.Below(random_.OneIn(8) ? 60 : 3));
    }
  }
  co_return {};
}

Task<void> MirrorUser::ReadSome(const Source& source, MirrorRead& read) {
  return random_.OneIn(3) ? Scan(source, read) : Get(source, read);
}

Task<void> MirrorUser::Get(const Source& source, MirrorRead& read) {
  std::vector<std::string_view> keys(random_.OneIn(2) ? 1 : 2 + random_.Below(2));
  for (std::string_view& key : keys) {
    key = DrawSpan(/*is_range=*/false).start;
  }
  const Task<remote::Values> task =
      source.transaction != nullptr ? source.transaction->ReadKeys(keys, ReadMode::kValues)
      : source.snapshot != nullptr
          ? source.snapshot->MultiGet({}, keys, ReadMode::kValues)
          : remote::MultiGetOn(remote_, nullptr, {}, keys, ReadMode::kValues);
  FIRN_CO_TRY_ASSIGN(const remote::Values values, co_await task);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    read.reads.push_back({.span = Span::Key(kDefaultKeyspace, keys[i]), .has_expiries = false});
    if (values[i]) {
      read.reads.back().rows[{kDefaultKeyspace, std::string(keys[i])}] = {.value = *values[i]};
    }
  }
  co_return {};
}

Task<void> MirrorUser::Scan(const Source& source, MirrorRead& read) {
  SeenSpan seen{.span = DrawSpan(/*is_range=*/true)};
  const ScanOptions options = ScanOptionsOf(seen.span);
  const bool is_forward = !random_.OneIn(3);
  const std::unique_ptr<remote::PagedIterator> rows =
      source.transaction != nullptr ? source.transaction->NewPagedIterator(options)
      : source.snapshot != nullptr
          ? remote::NewPagedIterator(source.snapshot, nullptr, options)
          : remote::NewPagedIterator(remote::ViewFor(remote_, nullptr), nullptr, options);
  rows->LeavePagesToCaller();
  for (is_forward ? rows->SeekToFirst() : rows->SeekToLast();;
       is_forward ? rows->Next() : rows->Prev()) {
    FIRN_CO_TRY(co_await rows->FinishMove());
    if (!rows->valid()) {
      break;
    }
    seen.rows[{kDefaultKeyspace, std::string(rows->key())}] = {
        .value = std::string(rows->value()), .expires = rows->expires().value_or(kNoExpiry)};
  }
  read.reads.push_back(std::move(seen));
  co_return rows->status();
}

Task<void> MirrorUser::Count(MirrorRead& read) {
  read.reads.push_back({.span = DrawSpan(/*is_range=*/true)});
  const ScanOptions options = ScanOptionsOf(read.reads.back().span);
  const Task<std::uint64_t> task = remote::CountOn(remote_, {}, options);
  FIRN_CO_TRY_ASSIGN(read.count, co_await task);
  co_return {};
}

// Later calls settle an unknown outcome first, so such a write counts as the handle's too.
Task<void> MirrorUser::RecordCommit(Task<void> commit, std::vector<Mutation> mutations,
                                    std::vector<SeenSpan> reads) {
  const std::size_t own = history_.writes.size();
  history_.writes.push_back({.handle = handle_});
  TransactionRecord record{.start = context().clocks.TrueNow(),
                           .reads = std::move(reads),
                           .mutations = std::move(mutations)};
  connection_.ObserveNextCommit([this, own, record](const Outcome& outcome) mutable {
    if (outcome.code == Outcome::Code::kApplied) {
      record.end = context().clocks.TrueNow();
      record.is_punctual = context().clocks.IsPunctualSince(record.start);
      history_.writes[own].revision = record.revision =
          outcome.revision + connection_.link().restores * kRevisionsPerRestore;
      context().history.records.push_back(record);
    }
  });
  const Result<void> committed = co_await commit;
  history_.writes[own].ended = ++history_.ticks;
  co_return committed;
}

// Most spans lie within the keys of a partial mirror. A reader uses only those, so it continues
// while the cluster is unavailable.
Span MirrorUser::DrawSpan(bool is_range) {
  const bool is_inner = role_ == Role::kReader || !random_.OneIn(3);
  const std::size_t first =
      is_inner ? 1 + random_.Below(4) : random_.Below(kTransactionKeys.size());
  const std::size_t end = first + 1 + random_.Below(is_inner ? 5 - first : 6);
  Span span{.is_range = is_range, .start = kTransactionKeys[first]};
  if (is_range && end < kTransactionKeys.size()) {
    span.end = kTransactionKeys[end];
  }
  return span;
}

std::vector<Mutation> MirrorUser::DrawMutations() {
  using enum Mutation::Kind;
  constexpr std::array kKinds = {kPut, kPut, kPut, kPut, kDelete, kAdd};
  std::vector<Mutation> mutations(1 + random_.Below(3));
  for (Mutation& mutation : mutations) {
    mutation.kind = kKinds[random_.Below(kKinds.size())];
    mutation.span = DrawSpan(mutation.kind == kDelete && random_.OneIn(3));
    if (mutation.kind == kDelete) {
      continue;
    }
    mutation.value = context().history.Intern(std::to_string(1 + random_.Below(99'999)));
    const UnixTime lifetime(1 + random_.Below(random_.OneIn(2) ? 200 : 2'000));
    if (mutation.kind == kAdd) {
      mutation.add_mode = Mutation::AddMode::kChecked;
      mutation.expiry = Mutation::Expiry::kAfter;
      mutation.time = lifetime;
    } else if (random_.OneIn(3)) {
      mutation.expiry = Mutation::Expiry::kAt;
      mutation.time = context().clocks.TrueNow() + lifetime;
    }
  }
  return mutations;
}

MirrorRead MirrorUser::BeginRead(MirrorRead::Kind kind) {
  later_refreshes_ = connection_.link().later_refreshes;
  return {.kind = kind,
          .handle = handle_,
          .began = ++history_.ticks,
          .start = context().clocks.TrueNow()};
}

void MirrorUser::EndRead(MirrorRead& read) {
  read.ended = ++history_.ticks;
  read.end = context().clocks.TrueNow();
}

// The mirror has learned the cluster's time up to a lag before the read.
void MirrorUser::Record(MirrorRead read) {
  read.is_punctual = context().clocks.IsPunctualSince(read.start - history_.lags[handle_]) &&
                     later_refreshes_ == connection_.link().later_refreshes;
  context().CountIf(read.is_punctual, "mirrors: reads checked for late expiry");
  history_.reads.push_back(std::move(read));
}

}  // namespace firn::simulation
