// SPDX-License-Identifier: Apache-2.0
#include "db/remote/remote_transaction.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "db/remote/mutations.h"
#include "db/remote/spans.h"

namespace firn::remote {

RemoteTransaction::RemoteTransaction(const std::shared_ptr<RemoteDatabase>& remote,
                                     std::shared_ptr<Hold> hold, FirstKeys likely_keys,
                                     ReadView::Use use)
    : OpenTransaction(remote->identity()),
      hold_(std::move(hold)),
      view_(std::make_shared<ReadView>(remote, use, hold_)),
      likely_keys_(std::move(likely_keys)) {}

void RemoteTransaction::EndHold() {
  if (hold_ != nullptr) {
    hold_->End();
  }
}

void RemoteTransaction::Select(const Keyspaces::Reference& keyspace) { selected_ = keyspace; }

void RemoteTransaction::SetWriteOptions(const WriteOptions& options) { write_options_ = options; }

Result<void> RemoteTransaction::CheckUsable() const {
  FIRN_TRY(failure);
  FIRN_TRY(view_->database().CheckOpen());
  if (view_->is_lost()) {  // The caller may have taken a failed scan for a complete one.
    return Error{ErrorCode::kSnapshotLost,
                 "the transaction has lost its snapshot: start a new one"};
  }
  return view_->status();
}

const std::shared_ptr<KeyspaceInTransaction>& RemoteTransaction::Current() {
  std::shared_ptr<KeyspaceInTransaction>& current = keyspaces_[IdOf(selected_).number];
  if (current == nullptr) {
    current = std::make_shared<KeyspaceInTransaction>();
    current->keyspace = selected_;
  }
  return current;
}

Result<std::optional<std::string>> RemoteTransaction::Get(std::string_view key, ReadMode mode) {
  FIRN_TRY_ASSIGN(Values values, ReadKeys({&key, 1}, mode).Wait());
  return std::move(values.front());
}

Result<Values> RemoteTransaction::MultiGet(std::span<const std::string_view> keys) {
  return ReadKeys(keys, ReadMode::kValues).Wait();
}

Task<Values> RemoteTransaction::ReadKeys(std::span<const std::string_view> keys, ReadMode mode) {
  FIRN_CO_TRY(CheckUsable());
  KeyspaceInTransaction& current = *Current();
  std::vector<OwnWrites::Effect> effects;
  std::vector<std::string_view> needed;
  for (const std::string_view key : keys) {
    if (!effects.emplace_back(current.writes.EffectOn(key, current.writes.count())).replaces) {
      needed.push_back(key);
    }
  }
  FIRN_CO_TRY_ASSIGN(Values stored, co_await ReadStored(needed, mode));
  Values values(keys.size());
  for (std::size_t i = 0, next = 0; i < keys.size(); ++i) {
    if (!effects[i].replaces) {
      values[i] = std::move(stored[next++]);
      current.checks.AddKey(keys[i], values[i].has_value());
    }
    FIRN_CO_TRY(effects[i].ApplyTo(keys[i], values[i], mode));
  }
  co_return values;
}

Task<Values> RemoteTransaction::ReadStored(std::span<const std::string_view> keys, ReadMode mode) {
  constexpr std::size_t kFirstKeysMax = 16;
  const KeyspaceId keyspace = IdOf(selected_);
  if (keys.size() != 1 || mode != ReadMode::kValues) {
    co_return co_await view_->MultiGet(keyspace, keys, mode);
  }
  FIRN_CO_TRY(co_await Prefetch(keys.front()));
  FIRN_CO_TRY_ASSIGN(Values values, co_await view_->MultiGet(keyspace, keys, mode));
  if (std::vector<std::string>& first = first_keys_[keyspace.number];
      first.size() < kFirstKeysMax && std::ranges::count(first, keys.front()) == 0) {
    first.emplace_back(keys.front());
  }
  co_return values;
}

// The view keeps the values. A key gets its check only when the body reads it.
Task<void> RemoteTransaction::Prefetch(std::string_view key) {
  const KeyspaceId keyspace = IdOf(selected_);
  const auto likely = likely_keys_.extract(keyspace.number);
  if (!likely || std::ranges::count(likely.mapped(), key) == 0) {
    co_return {};
  }
  const std::vector<std::string_view> keys(likely.mapped().begin(), likely.mapped().end());
  FIRN_CO_TRY(co_await view_->MultiGet(keyspace, keys, ReadMode::kValues));
  co_return {};
}

Iterator RemoteTransaction::NewIterator(const ScanOptions& options) {
  return Iterator(NewPagedIterator(options));
}

std::unique_ptr<PagedIterator> RemoteTransaction::NewPagedIterator(const ScanOptions& options) {
  if (const Result<void> usable = CheckUsable(); !usable) {
    return remote::NewPagedIterator(usable.error(), selected_, options);
  }
  if (const Result<ScanBounds> bounds = BoundsOf(options); bounds && records_scan_bounds) {
    AddStoredKeys(SpanOf(IdOf(selected_), bounds->lower, bounds->upper), scan_bounds_);
  }
  return remote::NewPagedIterator(view_, selected_, options, Current());
}

void RemoteTransaction::Write(const WriteBatch& batch) {
  if (failure) {
    failure = AddWrites(batch.encoded());
  }
}

Result<void> RemoteTransaction::AddWrites(std::string_view operations) {
  FIRN_TRY(view_->status());
  KeyspaceInTransaction& current = *Current();
  operations = current.writes.Keep(operations);
  const std::size_t first = mutations_.size();
  FIRN_TRY(AppendMutations(operations, IdOf(current.keyspace), mutations_));
  if (write_options_) {
    FIRN_TRY(ApplyWriteOptions(*write_options_, std::span(mutations_).subspan(first)));
  } else {
    mutations_without_options_ = mutations_.size();
  }
  return current.writes.Add(operations,
                            write_options_ ? write_options_->expire_after : std::nullopt);
}

std::vector<Check> RemoteTransaction::Checks() const {
  std::vector<Check> checks;
  for (const auto& [number, used] : keyspaces_) {
    used->checks.Finish(IdOf(used->keyspace), checks);
  }
  return checks;
}

Task<void> RemoteTransaction::ExplainDrop(const Error& not_found) const {
  for (const auto& [number, used] : keyspaces_) {
    if (used->writes.count() > 0) {
      FIRN_CO_TRY_ASSIGN(const bool exists,
                         co_await view_->database().HasKeyspace(IdOf(used->keyspace)));
      if (!exists) {
        co_return not_found;
      }
    }
  }
  co_return Error{
      ErrorCode::kConflict,
      "a keyspace that the transaction read was dropped; nothing was written, run it again"};
}

Result<void> RemoteTransaction::Commit(const WriteOptions& options) {
  return SendCommit(options).Wait();
}

Task<void> RemoteTransaction::SendCommit(WriteOptions options) {
  FIRN_CO_TRY(failure);
  if (mutations_.empty() && !view_->is_lost()) {
    has_validated_ = true;
    co_return co_await view_->Validate();  // Read-only: all reads came from one state.
  }
  FIRN_CO_TRY(CheckUsable());
  FIRN_CO_TRY(ApplyWriteOptions(options, std::span(mutations_).first(mutations_without_options_)));
  if (const auto opened_at = view_->opened_at()) {
    run_time_ = view_->database().clock().Now() - *opened_at;
  }
  const CommitRequest request{.point = view_->point(),  // It is known if there is a check.
                              .checks = Checks(),
                              .mutations = mutations_,
                              .snapshot = view_->snapshot(),
                              .releases_snapshot = view_.use_count() == 1};
  has_sent_commit_ = true;
  const Result<CommitResponse> response = co_await view_->database().Commit(request);
  Result<void> committed = response ? Result<void>() : response.error();
  if (!committed && committed.error().code == ErrorCode::kNotFound) {
    committed = co_await ExplainDrop(committed.error());
  }
  has_conflicted_ = !committed && committed.error().code == ErrorCode::kConflict;
  co_return committed;
}

Task<void> RemoteTransaction::ValidateFailure() {
  return has_sent_commit_ || std::exchange(has_validated_, true) ? ReadyTask<void>({})
                                                                 : view_->Validate();
}

TransactionKeys RemoteTransaction::UsedKeys() const {
  TransactionKeys keys{.used = {.reads = {},
                                .writes = KeysWrittenBy(mutations_),
                                .renewed = KeysRenewedBy(mutations_)},
                       .scan_bounds = scan_bounds_};
  for (const Check& check : Checks()) {
    AddStoredKeys(check.span, keys.used.reads);
  }
  return keys;
}

void RemoteTransaction::AddUsedKeyspaces(KeyspacesByNumber& keyspaces) const {
  for (const auto& [number, used] : keyspaces_) {
    keyspaces.emplace(number, used->keyspace);
  }
}

}  // namespace firn::remote
