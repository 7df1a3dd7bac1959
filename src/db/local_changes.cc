// SPDX-License-Identifier: Apache-2.0
#include "db/local_changes.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/engine_core.h"
#include "db/read/database_iterator.h"
#include "db/write/change_log.h"
#include "format/keyspace.h"
#include "format/operand.h"
#include "wal/operations.h"

namespace firn {

namespace {

Error LostWrite(SequenceNumber seen) {
  return {ErrorCode::kNotFound,
          "write " + std::to_string(seen.value) +
              " is not in this database, which was restored or lost unsynced writes: copy all keys "
              "again from a snapshot"};
}

class LocalChanges final : public internal::ChangeReader {
 public:
  LocalChanges(std::shared_ptr<Engine> engine, ChangeRequest request, bool is_ahead)
      : ChangeReader(request.wait, engine->clock()),
        engine_(std::move(engine)),
        scope_(std::move(request.scope)),
        seen_{request.sequence},
        is_ahead_(is_ahead),
        is_dropped_(own_keyspace() != nullptr && own_keyspace()->is_dropped) {}
  ~LocalChanges() override {
    if (is_watching_ && !is_inherited()) {
      watchers().Remove(this);
    }
  }

 private:
  WriteWatchers& watchers() const { return engine_->core().state.snapshots.watchers(); }
  const internal::Keyspace* own_keyspace() const {
    return scope_ ? scope_->keyspace.get() : nullptr;
  }
  std::uint64_t sequence() const override { return seen_.value; }

  // Reads no further than the writes so far, or those to other keys could keep it busy for ever.
  Result<bool> FindOperation() {
    FIRN_TRY_ASSIGN(bool has_operation, SkipHiddenOperations());
    if (has_operation) {
      return true;
    }
    const SequenceNumber latest = engine_->LatestSequence();
    while (!has_operation && seen_ < latest) {
      FIRN_TRY(TakeRow());
      FIRN_TRY_ASSIGN(has_operation, SkipHiddenOperations());
    }
    return has_operation;
  }

  Result<std::optional<Change>> EndOfChanges() {
    if (is_dropped_) {
      return DroppedKeyspace(*own_keyspace());
    }
    if (wait().count() > 0) {
      const std::string prefix = own_keyspace() != nullptr ? own_keyspace()->prefix : "";
      const bool may_have_missed =
          watchers().Watch(this, scope_ ? prefix + scope_->keys.lower : "", seen_.value, Waker());
      is_watching_ = true;
      FIRN_TRY(engine_->CheckOpen());
      if (may_have_missed && engine_->LatestSequence() > seen_) {
        signal().Raise();
      }
    }
    if (const auto view = engine_->CurrentViewReference(); view->follow_error != nullptr) {
      return *view->follow_error;
    }
    return std::optional<Change>();
  }

  Result<std::optional<Change>> ReadNext() override {
    if (is_ahead_) {
      return LostWrite(seen_);
    }
    if (is_watching_ && seen_ >= batch_end_) {
      const SequenceNumber quiet_until{watchers().QuietUntil(this, seen_.value)};
      seen_ = std::max(seen_, std::min(quiet_until, engine_->LatestSequence()));
    }
    FIRN_TRY_ASSIGN(const bool has_operation, FindOperation());
    if (!has_operation) {
      return EndOfChanges();
    }
    FIRN_TRY_ASSIGN(const BatchOperation operation, DecodeOperation(rest_));
    seen_ = seen_.Next();
    entry_row_ = row_;
    Change change{.sequence = seen_.value, .entry = EntryFor(operation)};
    follows_drop_ = own_keyspace() != nullptr && NumberOf(operation.key) == 0;
    const Result<bool> continues = SkipHiddenOperations();
    if (!continues) {  // A retry returns this change.
      seen_ = {change.sequence - 1};
      rest_ = {};
      follows_drop_ = false;
      return continues.error();
    }
    change.ends_batch = !*continues;
    if (scope_ && change.entry.kind == BatchEntry::Kind::kDeleteRange) {
      CutToScope(change.entry);
    }
    return std::optional(change);
  }

  // Loads the row with the operation after `seen_`. Returns false if there is none yet.
  Result<bool> TakeRow() {
    if (engine_->LatestSequence() <= seen_) {
      return false;
    }
    const SequenceNumber wanted = seen_.Next();
    ScanOptions options;
    options.prefix = KeyspacePrefix(kChangesNumber);
    const auto rows = engine_->NewSequencedIterator(options);
    rows->SeekForPrev(ChangeKey(wanted));
    FIRN_TRY(rows->status());
    if (rows->valid() && rows->value().empty() && wanted <= rows->sequence()) {
      if (FirstSequenceIn(rows->key()) < wanted) {
        return LostWrite(seen_);
      }
      seen_ = batch_end_ = rows->sequence();
      return true;
    }
    if (rows->valid()) {
      row_ = std::make_shared<const std::string>(rows->value());
      rest_ = *row_;
      for (SequenceNumber next = FirstSequenceIn(rows->key()); next < wanted && !rest_.empty();
           next = next.Next()) {
        FIRN_TRY(DecodeOperation(rest_));
      }
      if (!rest_.empty()) {
        batch_end_ = rows->sequence();
        return true;
      }
    }
    return Error{ErrorCode::kNotFound,
                 "the changes after write " + std::to_string(seen_.value) +
                     " are not retained: copy all keys again from a snapshot, and check "
                     "Options::keep_changes_for"};
  }

  // Followers do not see empty ranges, the database's own rows, or writes to dropped keyspaces.
  Result<bool> IsHidden(const BatchOperation& operation) const {
    if (operation.kind == Kind::kRangeDelete && operation.Tombstone({}).IsEmpty()) {
      return true;
    }
    if (scope_) {
      return follows_drop_ || !IsInScope(operation);
    }
    if (!IsKeyspaceKey(operation.key)) {
      return false;
    }
    const std::uint32_t number = NumberOf(operation.key);
    if (number == 0) {
      return operation.kind != Kind::kDelete;
    }
    FIRN_TRY_ASSIGN(const std::string name, engine_->keyspaces().NameOf(number));
    return name.empty();
  }

  // Returns the operation with the keys that its user wrote.
  static BatchEntry UserEntryOf(const BatchOperation& operation) {
    BatchEntry entry = EntryOf(operation);
    if (IsKeyspaceKey(operation.key)) {
      entry.key.remove_prefix(kKeyspacePrefixBytes);
      entry.upper = entry.upper && NumberOf(*entry.upper) == NumberOf(operation.key)
                        ? std::optional(entry.upper->substr(kKeyspacePrefixBytes))
                        : std::nullopt;
    }
    return entry;
  }

  // The drop of an earlier keyspace with the same name counts too: a copy may have its keys.
  bool IsInScope(const BatchOperation& operation) const {
    const internal::Keyspace* const keyspace = own_keyspace();
    if (IsKeyspaceKey(operation.key) != (keyspace != nullptr)) {
      return false;
    }
    BatchEntry entry = UserEntryOf(operation);
    if (keyspace != nullptr && NumberOf(operation.key) != keyspace->number) {
      return NumberOf(operation.key) == 0 && operation.kind == Kind::kDelete &&
             entry.key == keyspace->name;
    }
    const ScanBounds& keys = scope_->keys;
    if (entry.kind != BatchEntry::Kind::kDeleteRange) {
      return entry.key >= keys.lower && (!keys.upper || entry.key < *keys.upper);
    }
    CutToScope(entry);
    return !entry.upper || entry.key < *entry.upper;
  }

  void CutToScope(BatchEntry& range) const {
    const ScanBounds& keys = scope_->keys;
    range.key = std::max<std::string_view>(range.key, keys.lower);
    if (keys.upper && (!range.upper || *keys.upper < *range.upper)) {
      range.upper = *keys.upper;
    }
  }

  BatchEntry EntryFor(const BatchOperation& operation) {
    BatchEntry entry = UserEntryOf(operation);
    entry.keyspace = "";
    if (operation.kind == Kind::kMerge) {
      // An operand from an early release has no write time, and counts as written when it is read.
      const UnixTime written = WriteTimeOf(operation.value).value_or(engine_->UnixNow());
      SetOperandTimes(Shifted(written, engine_->WallOffset()), LifetimeOf(operation.value), entry);
    } else if (entry.expires && ExpiryOf(operation.value) >= UnixTime{0}) {
      entry.expires = TimePointOf(Shifted(ExpiryOf(operation.value), engine_->WallOffset()));
    }
    if (!IsKeyspaceKey(operation.key)) {
      return entry;
    }
    const std::uint32_t number = NumberOf(operation.key);
    if (number == 0) {  // A keyspace was dropped.
      return {
          .kind = BatchEntry::Kind::kDeleteRange, .key = "", .value = "", .keyspace = entry.key};
    }
    // Without a scope, IsHidden has cached the name.
    keyspace_ = scope_ ? own_keyspace()->name : engine_->keyspaces().NameOf(number).value();
    entry.keyspace = keyspace_;
    return entry;
  }

  // Returns whether the current batch has another visible operation, which `rest_` then starts
  // with.
  Result<bool> SkipHiddenOperations() {
    while (seen_ < batch_end_) {
      if (rest_.empty()) {
        FIRN_TRY(TakeRow());
      }
      std::string_view after = rest_;
      FIRN_TRY_ASSIGN(const BatchOperation operation, DecodeOperation(after));
      FIRN_TRY_ASSIGN(const bool is_hidden, IsHidden(operation));
      if (!is_hidden) {
        return true;
      }
      if (std::exchange(follows_drop_, false)) {
        is_dropped_ = is_dropped_ || NumberOf(operation.key) == own_keyspace()->number;
      }
      rest_ = after;
      seen_ = seen_.Next();
    }
    return false;
  }

  const std::shared_ptr<Engine> engine_;
  const std::optional<ChangeRequest::Scope> scope_;
  SequenceNumber seen_;
  const bool is_ahead_;  // The follower saw writes that this database does not have.
  bool is_dropped_;      // The keyspace of the scope.
  // A drop deletes the keyspace's row and then its keys. A stream with a scope reports the first,
  // and learns from the second whether the keyspace was its own.
  bool follows_drop_ = false;
  bool is_watching_ = false;
  std::shared_ptr<const std::string> row_;
  std::string_view rest_;
  SequenceNumber batch_end_;
  // Backing storage for the last entry returned.
  std::shared_ptr<const std::string> entry_row_;
  std::string keyspace_;
};

}  // namespace

Result<std::unique_ptr<internal::ChangeReader>> LocalChangesSince(std::shared_ptr<Engine> engine,
                                                                  ChangeRequest request) {
  FIRN_TRY(engine->CheckOpen());
  if (request.wait.count() > 0 && engine->core().writes != nullptr &&
      engine->options().change_retention().count() == 0) {
    return Error{ErrorCode::kNotFound,
                 "the database keeps no changes to wait for: open it with the option "
                 "keep_changes_for, which is also named change_retention"};
  }
  FIRN_TRY_ASSIGN(const bool is_ahead, engine->IsUnassigned({request.sequence}));
  return std::unique_ptr<internal::ChangeReader>(
      std::make_unique<LocalChanges>(std::move(engine), std::move(request), is_ahead));
}

}  // namespace firn
