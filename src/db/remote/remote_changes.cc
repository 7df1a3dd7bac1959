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

std::chrono::milliseconds SaturatedTime(std::uint64_t milliseconds) {
  return std::chrono::milliseconds(std::min<std::uint64_t>(milliseconds, INT64_MAX));
}

class PagedChanges final : public internal::ChangeReader {
 public:
  PagedChanges(std::shared_ptr<RemoteDatabase> database, std::optional<Span> scope,
               std::uint64_t revision)
      : database_(std::move(database)), scope_(scope), page_{.revision = revision} {}

 private:
  Result<std::optional<Change>> ReadNext() override {
    FIRN_TRY(database_->CheckOpen());
    while (next_ == page_.changes.size()) {
      FIRN_TRY_ASSIGN(page_,
                      database_->connection().Changes(page_.revision, page_.cluster_id, scope_));
      next_ = 0;
      if (page_.changes.empty() && !page_.has_more) {
        return std::optional<Change>();
      }
    }
    const ChangeRecord& record = page_.changes[next_++];
    return std::optional(Change{
        .sequence = record.revision, .entry = EntryFor(record), .ends_batch = record.ends_commit});
  }

  BatchEntry EntryFor(const ChangeRecord& record) {
    const Mutation& mutation = record.mutation;
    BatchEntry entry{.kind = mutation.kind,
                     .key = mutation.key,
                     .value = mutation.value,
                     .upper = mutation.upper,
                     .keyspace = scope_ ? "" : mutation.keyspace.name};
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
  const std::optional<Span> scope_;  // Refers to the database's root.
  ChangePage page_;
  std::size_t next_ = 0;
  std::string delta_;  // Backs the last entry.
};

}  // namespace

std::unique_ptr<internal::ChangeReader> RemoteChangesSince(std::shared_ptr<RemoteDatabase> database,
                                                           const Keyspaces::Reference& keyspace,
                                                           std::uint64_t revision) {
  std::optional<Span> scope;
  if (keyspace != nullptr && keyspace == database->root()) {
    scope = Span{.keyspace = IdOf(keyspace)};
  }
  return std::make_unique<PagedChanges>(std::move(database), scope, revision);
}

}  // namespace firn::remote
