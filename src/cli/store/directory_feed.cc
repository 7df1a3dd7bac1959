// SPDX-License-Identifier: Apache-2.0
//
// Follows the change log of a directory with a reader. The write-ahead log is no substitute: it is
// released at each flush, and lacks bulk loads.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "cli/common/path_kind.h"
#include "cli/store/change_feed.h"
#include "cli/store/directory_command.h"
#include "cli/store/directory_opener.h"
#include "env/thread_scheduler.h"
#include "firn/reader.h"

namespace firn::cli {
namespace {

// Cuts a deleted range to `keys`. Returns whether the entry concerns any of them.
bool NarrowTo(const KeySpan& keys, BatchEntry& entry) {
  if (entry.kind != BatchEntry::Kind::kDeleteRange) {
    return entry.key >= keys.start && (keys.end.empty() || entry.key < keys.end);
  }
  entry.key = std::max<std::string_view>(entry.key, keys.start);
  if (!keys.end.empty() && (!entry.upper || *entry.upper > keys.end)) {
    entry.upper = keys.end;
  }
  return !entry.upper || entry.key < *entry.upper;
}

class DirectoryFeed final : public ChangeFeed {
 public:
  DirectoryFeed(const StoreFlags& flags, const FeedRequest& request)
      : flags_(flags), keys_(request.keys), next_(request.first_revision) {}

  Reply<Done> Poll(std::chrono::milliseconds wait, const Visitor& visit) override {
    constexpr int kChangesPerPollMax = 1'000;
    for (int count = 0; count < kChangesPerPollMax; ++count) {
      Result<std::optional<Change>> change = changes_->Next();
      if (!change) {
        return Explain(change.error());
      }
      if (!*change) {
        scheduler_->Pause(count == 0 ? wait : std::chrono::milliseconds(0));
        return CatchUp();
      }
      BatchEntry& entry = (*change)->entry;
      if (entry.keyspace == flags_.keyspace && NarrowTo(keys_, entry) &&
          !visit({.revision = (*change)->sequence,
                  .entry = entry,
                  .write_time = changes_->write_time()})) {
        break;
      }
      next_ = (*change)->sequence + 1;
    }
    return Done{};
  }

  Reply<Done> Reconnect() override {
    changes_.reset();
    FIRN_TRY_ASSIGN(auto engine, AsReply(flags_.opener->Follow(flags_.directory, {})));
    reader_ = Reader(std::move(engine));
    if (!flags_.keyspace.empty()) {
      FIRN_TRY(AsReply(reader_.database().Keyspace(flags_.keyspace)));
    }
    const std::uint64_t last = reader_.GetStatus().sequence;
    next_ = next_.value_or(last + 1);
    FIRN_TRY(CheckIsReached(*next_, last));
    FIRN_TRY_ASSIGN(changes_, AsReply(reader_.database().ChangesSince(*next_ - 1)));
    return Done{};
  }

  std::uint64_t next_revision() const override { return *next_; }

 private:
  // A new reader gets more memory if it needs that, and finds tables that have turned cold.
  Reply<Done> CatchUp() {
    const Result<void> current = reader_.CatchUp();
    if (current) {
      return Done{};
    }
    return client::Failure{current.error().code == ErrorCode::kNotFound
                               ? client::FailureKind::kScanExpired
                               : client::FailureKind::kUnavailable,
                           current.error().Describe()};
  }

  client::Failure Explain(const Error& error) const {
    if (error.code != ErrorCode::kNotFound) {
      return AsFailure(error);
    }
    return {client::FailureKind::kScanExpired,
            flags_.directory + " lacks the changes from revision " + std::to_string(*next_) +
                " on: they have expired, its writer has kept none, or it has been restored"};
  }

  const StoreFlags& flags_;
  const KeySpan keys_;
  std::optional<std::uint64_t> next_;
  const std::shared_ptr<Scheduler> scheduler_ = MakeThreadScheduler();
  Reader reader_;
  std::optional<ChangeStream> changes_;
};

}  // namespace

Reply<std::unique_ptr<ChangeFeed>> OpenDirectoryFeed(const StoreFlags& flags,
                                                     const FeedRequest& request) {
  if (!RejectNodeDirectory(flags.directory)) {
    return InvalidRequest(
        flags.directory +
        " belongs to a node: watch its keys with --endpoints, and those of etcd's API with --etcd");
  }
  FIRN_TRY(AsReply(RequireSource(flags.directory, PathKind::kDatabase)));
  FIRN_TRY_ASSIGN(const auto retention, AsReply(ReadChangeRetention(flags.directory)));
  if (retention.count() == 0) {
    return client::Failure{
        client::FailureKind::kRefused,
        flags.directory +
            " keeps no changes: set the option keep_changes_for (also named change_retention) in "
            "the program that writes it, or if only commands do, run 'firn flush --data " +
            flags.directory + " --keep-changes 1h'"};
  }
  std::unique_ptr<ChangeFeed> feed = std::make_unique<DirectoryFeed>(flags, request);
  FIRN_TRY(feed->Reconnect());
  return feed;
}

}  // namespace firn::cli
