// SPDX-License-Identifier: Apache-2.0
#include "db/remote/remote_changes.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/remote/spans.h"
#include "format/expiry.h"

namespace firn::remote {
namespace {

std::chrono::milliseconds SaturatedTime(std::uint64_t time_ms) {
  return std::chrono::milliseconds(std::min<std::uint64_t>(time_ms, INT64_MAX));
}

class PagedChanges final : public internal::ChangeReader {
 public:
  PagedChanges(std::shared_ptr<RemoteDatabase> database, ChangeRequest request)
      : ChangeReader(request.wait, database->clock()),
        database_(std::move(database)),
        scope_(std::move(request.scope)),
        page_{.revision = request.sequence} {}

  Result<void> Open() {
    if (wait().count() > 0) {
      FIRN_TRY_ASSIGN(feed_, database_->connection().Follow(position(), Waker()));
    }
    return {};
  }

 private:
  bool is_current() const override { return feed_ != nullptr && feed_->is_current(); }
  std::uint64_t sequence() const override {
    return next_ == page_.changes.size() ? page_.revision : page_.changes[next_ - 1].revision;
  }

  void StopSource() const override {
    if (feed_ != nullptr) {
      feed_->Stop();
    }
  }

  ChangePosition position() const {
    ChangePosition after{.revision = page_.revision, .cluster_id = page_.cluster_id};
    if (scope_) {
      after.scope = SpanOf(IdOf(scope_->keyspace), scope_->keys.lower, scope_->keys.upper);
    }
    return after;
  }

  // Returns nullopt if a feed has no page yet.
  Result<std::optional<ChangePage>> FetchPage() {
    if (feed_ != nullptr) {
      return feed_->Take();
    }
    FIRN_TRY_ASSIGN(ChangePage page, database_->connection().Changes(position()));
    return std::optional(std::move(page));
  }

  Result<std::optional<Change>> ReadNext() override {
    FIRN_TRY(database_->CheckOpen());
    while (next_ == page_.changes.size()) {
      FIRN_TRY_ASSIGN(std::optional<ChangePage> page, FetchPage());
      if (!page) {
        return std::optional<Change>();
      }
      page_ = *std::move(page);
      next_ = 0;
      if (Mirror* const mirror = database_->mirror(); mirror != nullptr && !page_.changes.empty()) {
        mirror->NoteChangesRead(page_);
      }
      if (page_.changes.empty() && !page_.has_more && feed_ == nullptr) {
        return std::optional<Change>();
      }
    }
    const ChangeRecord& record = page_.changes[next_++];
    return std::optional(Change{
        .sequence = record.revision, .entry = EntryFor(record), .ends_batch = record.ends_commit});
  }

  BatchEntry EntryFor(const ChangeRecord& record) {
    const Mutation& mutation = record.mutation;
    // The keyspace that a URL names stands for a database of its own.
    const bool is_root = scope_ && scope_->keyspace == database_->root();
    BatchEntry entry{.kind = mutation.kind,
                     .key = mutation.key,
                     .value = mutation.value,
                     .upper = mutation.upper,
                     .keyspace = is_root ? "" : mutation.keyspace.name};
    if (mutation.kind == BatchEntry::Kind::kAdd) {
      entry.value = delta_ = std::to_string(mutation.delta);
    }
    if (mutation.kind == BatchEntry::Kind::kAdd || mutation.kind == BatchEntry::Kind::kAppend) {
      const std::uint64_t lifetime = mutation.expire_after_ms;
      SetOperandTimes(SaturatedTime(record.time_ms),
                      lifetime != 0 ? std::optional(SaturatedTime(lifetime)) : std::nullopt, entry);
    } else if (mutation.expires_at_ms != 0) {
      entry.expires = TimePointOf(SaturatedTime(mutation.expires_at_ms));
    }
    return entry;
  }

  const std::shared_ptr<RemoteDatabase> database_;
  const std::optional<ChangeRequest::Scope> scope_;
  std::unique_ptr<ChangeFeed> feed_;  // Only for a stream that waits.
  ChangePage page_;
  std::size_t next_ = 0;
  std::string delta_;  // Backs the last entry.
};

}  // namespace

Result<std::unique_ptr<internal::ChangeReader>> RemoteChangesSince(
    std::shared_ptr<RemoteDatabase> database, ChangeRequest request) {
  FIRN_TRY(database->CheckOpen());
  auto changes = std::make_unique<PagedChanges>(std::move(database), std::move(request));
  FIRN_TRY(changes->Open());
  return std::unique_ptr<internal::ChangeReader>(std::move(changes));
}

}  // namespace firn::remote
