// SPDX-License-Identifier: Apache-2.0
//
// The changes of a range of keys, in order and without a gap. A directory and firn.v1 have them in
// a change log, and etcd's API in its history. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cli/store/store.h"
#include "firn/write_batch.h"

namespace firn::cli {

class EtcdConnection;
struct ClientContext;
struct StoreFlags;

struct KeyChange {
  std::uint64_t revision = 0;  // In a directory, the sequence number.
  BatchEntry entry{};          // A deleted range is cut to the watched one.
  std::int64_t lease = 0;
  std::optional<std::chrono::system_clock::time_point> write_time{};  // See ChangeStream.
};

class ChangeFeed {
 public:
  // Returns false to decline the change, which ends the feed.
  using Visitor = std::function<bool(const KeyChange&)>;

  virtual ~ChangeFeed() = default;

  // Passes on some whole revisions, or waits up to `wait` for one. After kUnavailable, Reconnect
  // may help. kScanExpired means that the store lacks the changes from next_revision on.
  virtual Reply<Done> Poll(std::chrono::milliseconds wait, const Visitor& visit) = 0;
  virtual Reply<Done> Reconnect() = 0;
  // The visitor has accepted every change before this revision.
  virtual std::uint64_t next_revision() const = 0;
};

// Without a first revision, a feed starts after the last acknowledged write.
struct FeedRequest {
  KeySpan keys{};
  std::optional<std::uint64_t> first_revision{};
};

// `flags` must outlive the result.
Reply<std::unique_ptr<ChangeFeed>> OpenDirectoryFeed(const StoreFlags& flags,
                                                     const FeedRequest& request);

// An empty name is the default keyspace.
Reply<std::unique_ptr<ChangeFeed>> OpenFirnFeed(const ClientContext& context,
                                                const std::string& keyspace,
                                                const FeedRequest& request);

// The argument counts the calls, from 0.
using EtcdConnector = std::function<Reply<std::unique_ptr<EtcdConnection>>(std::size_t attempt)>;
Reply<std::unique_ptr<ChangeFeed>> OpenEtcdFeed(EtcdConnector connect, const FeedRequest& request);

// For a feed that is to go on from `next`, in a store whose last revision is `last`.
inline Reply<Done> CheckIsReached(std::uint64_t next, std::uint64_t last) {
  if (next <= last + 1) {
    return Done{};
  }
  return client::Failure{client::FailureKind::kScanExpired,
                         "revision " + std::to_string(next) +
                             " is ahead of this store, which is at " + std::to_string(last) +
                             ": it is another one, or has been restored"};
}

}  // namespace firn::cli
