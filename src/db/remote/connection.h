// SPDX-License-Identifier: Apache-2.0
//
// The boundary between libfirn and libfirn_client. libfirn builds iterators and transactions from
// the four calls of DatabaseService. A Connection makes those calls, and has all that needs another
// library: sockets, TLS and encoding. proto/firn/v1/database.proto explains the fields.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/socket_watcher.h"
#include "firn/options.h"
#include "firn/result.h"
#include "firn/write_batch.h"
#include "firn/write_outcome.h"

namespace firn::remote {

// The views of a request stay valid during the call. Those of a response point into its buffer.
using ResponseBuffer = std::shared_ptr<const std::string>;

struct KeyspaceId {
  std::string_view name{};  // Empty for the database's own keys.
  std::uint32_t number = 0;
};

struct Span {
  KeyspaceId keyspace{};
  std::string_view lower{};
  std::optional<std::string_view> upper{};  // Exclusive. Unset: through the last key.
  bool is_key = false;                      // The span is only `lower`.
};

struct ReadPoint {
  std::uint64_t cluster_id = 0;
  std::uint64_t revision = 0;
  std::uint64_t time_ms = 0;
};

struct Mutation {
  KeyspaceId keyspace{};
  BatchEntry::Kind kind = BatchEntry::Kind::kPut;  // Never kMerge.
  std::string_view key{};
  std::string_view value{};                 // For kPut and kAppend.
  std::optional<std::string_view> upper{};  // For kDeleteRange.
  std::int64_t delta = 0;                   // For kAdd.
  // At most one is set. Otherwise the keyspace's lifetime applies.
  std::uint64_t expire_after_ms = 0;
  std::uint64_t expires_at_ms = 0;
  bool never_expires = false;
  bool returns_sum = false;  // For a kAdd.
};

struct ChangeRecord {
  std::uint64_t revision = 0;
  Mutation mutation{};
  std::uint64_t time_ms = 0;
  bool ends_commit = false;
  bool drops_keyspace = false;
};

struct ChangePage {
  std::vector<ChangeRecord> changes{};
  std::uint64_t revision = 0;
  std::uint64_t cluster_id = 0;
  bool has_more = false;
  ResponseBuffer buffer{};
};

struct ChangePosition {
  std::uint64_t revision = 0;
  std::uint64_t cluster_id = 0;  // 0 if unknown.
  std::optional<Span> scope{};   // Unset: all keyspaces.
  bool accepts_recent = false;
};

// A snapshot on one member, and the hold that was taken with it. The connection renews both. The
// destructor releases them, and does not wait for the network. Thread-safe.
class ServerSnapshot {
 public:
  virtual ~ServerSnapshot() = default;
  // Starts to release the hold, if there is one.
  virtual void EndHold() = 0;
};

struct Query {
  enum class Content : std::uint8_t { kValues, kKeys, kCount, kEstimate };

  Span span{};
  std::uint32_t limit = 0;
  bool is_reverse = false;
  Content content = Content::kValues;
};

// A linearizable read that allows a partial response.
struct ReadRequest {
  enum class Opens : std::uint8_t { kNever, kAlways, kIfRest };

  std::vector<Query> queries{};
  ServerSnapshot* snapshot = nullptr;
  Opens opens = Opens::kNever;  // Ignored with a snapshot.
  std::uint32_t page_bytes = 0;
  std::vector<Span> hold{};                 // Requires kAlways.
  std::chrono::milliseconds hold_limit{0};  // Counts from the grant.
  // The caller starts again by itself after kSnapshotLost, so it need not wait for a silent member.
  bool can_restart = false;
  const ChangePosition* changes = nullptr;  // Not with a snapshot.
};

struct Entry {
  std::string_view key{};
  std::string_view value{};
  std::uint64_t expires_at_ms = 0;
};

struct QueryResult {
  std::vector<Entry> entries{};
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;
  std::optional<Span> rest{};
};

// The connection has checked it against the request: each query has a result, entries are in order
// and lie in the span but not in its rest, the first query has made progress, and a snapshot is
// there if one was asked for.
struct ReadResponse {
  std::vector<QueryResult> results{};
  ReadPoint point{};
  std::shared_ptr<ServerSnapshot> snapshot{};
  ResponseBuffer buffer{};
  // These three answer a request for changes. The page ends at the point, unless it has more.
  std::optional<ChangePage> changes{};
  std::uint64_t clock_min_ms = 0;
  std::uint64_t clock_max_ms = 0;
};

struct Check {
  Span span{};
  std::uint64_t count = 0;
};

struct CommitRequest {
  ReadPoint point{};  // Ignored without checks.
  std::vector<Check> checks{};
  std::vector<Mutation> mutations{};
  ServerSnapshot* snapshot = nullptr;  // The commit ends its hold.
  bool releases_snapshot = false;      // Nothing reads from it afterwards.
};

// A malformed response leaves both fields unset, because the commit has succeeded nevertheless.
struct CommitResponse {
  std::uint64_t revision = 0;        // Of its last mutation, or the current one if it has none.
  std::vector<std::int64_t> sums{};  // For the mutations that ask, in order.
};

// The pages that members push, in order. It moves to another member by itself. It keeps few pages
// that have not been taken, and the member then waits. Nothing here blocks. The first Take starts
// it.
class ChangeFeed {
 public:
  virtual ~ChangeFeed() = default;
  // Returns nullopt if no page has arrived. After an error, the next call starts again.
  virtual Result<std::optional<ChangePage>> Take() = 0;
  // Whether it has no page left, and its member has confirmed that it had caught up.
  virtual bool is_current() const = 0;
  // Ends its call for good. Thread-safe.
  virtual void Stop() = 0;
};

struct KeyspaceInfo {
  std::uint32_t number = 0;
  std::uint64_t expire_after_ms = 0;
};

struct MirrorSettings {
  std::chrono::milliseconds lag{0};
  std::string prefix{};
  std::optional<std::size_t> memory_bytes{};
};

// What a URL asks of libfirn. The Connection itself handles all its other parts.
struct UrlSettings {
  std::string keyspace{};  // Empty for the default keyspace.
  std::optional<MirrorSettings> mirror{};
};

// A read or a commit in flight. Its request must stay valid and unchanged until it is destroyed.
// Destroying it cancels it, and waits until its callback has returned. So no callback may destroy
// its own, or one that has not ended.
template <typename T>
class Pending {
 public:
  // Runs once, when the outcome is known: on any thread, and perhaps before the start has returned.
  // It must not block. It may start operations and take the outcome, or leave both to an event
  // loop.
  using Callback = std::function<void(Pending&)>;

  virtual ~Pending() = default;
  // Sends it, with all that have started so far. Until then it may wait for others.
  virtual void Send() = 0;
  // Like Send, at the end of an event loop's turn. This thread may do the connection's I/O and run
  // its callbacks, now and when `watcher` finds a response. That may be null.
  virtual void SendFromLoop(const std::shared_ptr<SocketWatcher>& /*watcher*/) { Send(); }
  // Ends it at once, like an interrupt, unless it has ended. Thread-safe.
  virtual void Cancel() = 0;
  // For the callback, at most once. Its `rest` runs after the callbacks of all outcomes that have
  // arrived with this one, and the destructor waits for that too.
  virtual void Postpone(std::function<void()> rest) = 0;
  // Decodes the outcome. Call it at most once, and not before the callback.
  virtual Result<T> Take() = 0;
  // Blocks like Connection::Read until it has ended, and takes the outcome. Call Send first.
  virtual Result<T> Await() = 0;
};
using PendingRead = Pending<ReadResponse>;
using PendingCommit = Pending<CommitResponse>;

// Thread-safe. Calls block, and retry on other members until their deadline. Errors:
//   kUnavailable     nothing was written
//   kUnknownOutcome  the write may or may not be applied; later calls settle it first
//   kSnapshotLost    the snapshot's member has dropped it or cannot be reached
//   kNotFound        a keyspace is missing, or changes are lost
//   kConflict, kInvalidArgument, kNoSpace, kUnsupported, kCorruption, kIo, kClosed
// A forked child gets its own sockets and sessions. Its parent's snapshots return kClosed there.
class Connection {
 public:
  virtual ~Connection() = default;

  virtual UrlSettings url_settings() const = 0;

  virtual Result<ReadResponse> Read(const ReadRequest& request) = 0;
  // Applies the request at most once.
  virtual Result<CommitResponse> Commit(const CommitRequest& request) = 0;
  // These two do not block. Operations that are in flight together may run in any order. If the
  // start fails, nothing was sent, and the callback does not run.
  virtual Result<std::unique_ptr<PendingRead>> StartRead(const ReadRequest& request,
                                                         PendingRead::Callback callback) = 0;
  virtual Result<std::unique_ptr<PendingCommit>> StartCommit(const CommitRequest& request,
                                                             PendingCommit::Callback callback) = 0;
  // Grows while a long request or response is moving, which tells a slow link from an outage.
  virtual std::uint64_t CountTransferSteps() = 0;
  // See Database::Settle.
  virtual Result<WriteOutcome> Settle(std::string_view write_id) = 0;
  // Does not wait for a change.
  virtual Result<ChangePage> Changes(const ChangePosition& after) = 0;
  // Does not block. `wake` runs on any thread after each page and error, also just after the feed
  // was destroyed, and must not block.
  virtual Result<std::unique_ptr<ChangeFeed>> Follow(const ChangePosition& after,
                                                     std::function<void()> wake) = 0;

  // Writes only if the keyspace is missing or has other options.
  virtual Result<KeyspaceInfo> OpenKeyspace(std::string_view name, bool may_create,
                                            const KeyspaceOptions& options) = 0;
  virtual Result<void> DropKeyspace(const KeyspaceId& keyspace) = 0;
  virtual Result<std::vector<std::string>> ListKeyspaces() = 0;

  // Ends the calls in flight that use no snapshot, and the sessions. Later calls return kClosed,
  // except for reads from snapshots. Sockets and threads end with the last snapshot.
  virtual void Close() = 0;
};

struct ConnectOptions {
  std::chrono::milliseconds keep_changes_for{0};  // Raises the cluster's setting to this.
  // See OptionValues for these two.
  bool (*is_interrupted)() = nullptr;
  std::chrono::nanoseconds (*call_age)() = nullptr;
};

// Returns once the cluster has proved that it serves DatabaseService to this user.
using Connector = Result<std::shared_ptr<Connection>> (*)(std::string_view url,
                                                          const ConnectOptions& options);

// Changes with every edit of this file after a release, so that two libraries from different
// releases refuse each other.
inline constexpr int kConnectionVersion = 4;

// libfirn_client calls this when it is loaded.
[[gnu::visibility("default")]] void RegisterConnector(int version, Connector connector);

}  // namespace firn::remote
