// SPDX-License-Identifier: Apache-2.0
//
// Implements firn::ChangeStream over the rows of the change log.
#include "firn/change_stream.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/database_handle.h"
#include "db/read/change_reader.h"
#include "db/read/database_iterator.h"
#include "db/remote/remote_changes.h"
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
  LocalChanges(std::shared_ptr<Engine> engine, SequenceNumber seen, bool is_ahead)
      : engine_(std::move(engine)), seen_(seen), is_ahead_(is_ahead) {}

 private:
  Result<std::optional<Change>> ReadNext() override {
    if (is_ahead_) {
      return LostWrite(seen_);
    }
    for (;;) {
      FIRN_TRY_ASSIGN(const bool has_operation, SkipHiddenOperations());
      if (has_operation) {
        break;
      }
      FIRN_TRY_ASSIGN(const bool has_row, TakeRow());
      if (!has_row) {
        return std::optional<Change>();
      }
    }
    FIRN_TRY_ASSIGN(const BatchOperation operation, DecodeOperation(rest_));
    seen_ = seen_.Next();
    entry_row_ = row_;
    Change change{.sequence = seen_.value, .entry = EntryFor(operation)};
    const Result<bool> continues = SkipHiddenOperations();
    if (!continues) {  // A retry returns this change.
      seen_ = {change.sequence - 1};
      rest_ = {};
      return continues.error();
    }
    change.ends_batch = !*continues;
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

  BatchEntry EntryFor(const BatchOperation& operation) {
    BatchEntry entry = EntryOf(operation);
    entry.keyspace = "";
    if (operation.kind == Kind::kMerge) {
      // An operand from an early release has no write time, and counts as written when it is read.
      SetOperandTimes(WriteTimeOf(operation.value).value_or(engine_->UnixNow()),
                      LifetimeOf(operation.value), entry);
    }
    if (!IsKeyspaceKey(operation.key)) {
      return entry;
    }
    entry.key.remove_prefix(kKeyspacePrefixBytes);
    const std::uint32_t number = NumberOf(operation.key);
    if (number == 0) {  // A keyspace was dropped.
      return {
          .kind = BatchEntry::Kind::kDeleteRange, .key = "", .value = "", .keyspace = entry.key};
    }
    keyspace_ = engine_->keyspaces().NameOf(number).value();  // Cached by IsHidden.
    entry.keyspace = keyspace_;
    if (entry.upper) {
      entry.upper = NumberOf(*entry.upper) == number
                        ? std::optional(entry.upper->substr(kKeyspacePrefixBytes))
                        : std::nullopt;
    }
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
      rest_ = after;
      seen_ = seen_.Next();
    }
    return false;
  }

  const std::shared_ptr<Engine> engine_;
  SequenceNumber seen_;
  const bool is_ahead_;  // The follower saw writes that this database does not have.
  std::shared_ptr<const std::string> row_;
  std::string_view rest_;
  SequenceNumber batch_end_;
  // Backing storage for the last entry returned.
  std::shared_ptr<const std::string> entry_row_;
  std::string keyspace_;
};

}  // namespace

Result<ChangeStream> Database::ChangesSince(std::uint64_t sequence) const {
  if (is_remote()) {
    FIRN_TRY(handle().remote()->CheckOpen());
    return ChangeStream(
        remote::RemoteChangesSince(handle().remote(), handle().keyspace(), sequence));
  }
  FIRN_TRY(handle().engine().CheckOpen());
  const SequenceNumber seen{sequence};
  FIRN_TRY_ASSIGN(const bool is_ahead, handle().engine().IsUnassigned(seen));
  return ChangeStream(std::make_unique<LocalChanges>(handle().engine_reference(), seen, is_ahead));
}

ChangeStream::ChangeStream(std::unique_ptr<internal::ChangeReader> implementation)
    : implementation_(std::move(implementation)) {}
ChangeStream::ChangeStream(ChangeStream&&) noexcept = default;
ChangeStream& ChangeStream::operator=(ChangeStream&&) noexcept = default;
ChangeStream::~ChangeStream() = default;
Result<std::optional<Change>> ChangeStream::Next() { return implementation_->Next(); }
std::optional<std::chrono::system_clock::time_point> ChangeStream::write_time() const {
  return implementation_->write_time();
}

}  // namespace firn
