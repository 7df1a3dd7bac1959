// SPDX-License-Identifier: Apache-2.0
//
// The client's retry loop, with endpoint selection and request ids. Caller sends a request,
// classifies the result (failure.h) and retries until the call succeeds, fails permanently or times
// out. It works on method paths and bytes; client.h adds the message types.
//
// Caller is thread-safe and holds no lock while sending or running callbacks.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/random.h"
#include "client/failure.h"
#include "client/options.h"
#include "client/transport.h"
#include "firn/v1/cluster.pb.h"
#include "firn/v1/kv.pb.h"
#include "firn/v1/storage.pb.h"

namespace firn::client {

// --- Methods.
//
// The path and retry policy of each unary RPC in proto/firn/v1. MethodOf<Request> looks up an RPC
// by its request type.

enum class RetryPolicy : std::uint8_t {
  kAlways,         // Idempotent.
  kWithRequestId,  // Idempotent because it carries a request id.
  kIfNotApplied,   // Retried only if the previous attempt certainly had no effect.
};

struct MethodInfo {
  const char* path;
  RetryPolicy retry = RetryPolicy::kAlways;
  bool is_slow = false;  // One attempt may use the whole call's timeout.
};

template <typename Request>
struct MethodOf;

#define FIRN_CLIENT_METHOD(service, name, retry, is_slow)                                 \
  template <>                                                                             \
  struct MethodOf<v1::name##Request> {                                                    \
    using Response = v1::name##Response;                                                  \
    static constexpr MethodInfo kInfo{"/firn.v1." #service "/" #name, RetryPolicy::retry, \
                                      is_slow};                                           \
  }

FIRN_CLIENT_METHOD(KVService, Get, kAlways, false);
FIRN_CLIENT_METHOD(KVService, Put, kWithRequestId, false);
FIRN_CLIENT_METHOD(KVService, Delete, kWithRequestId, false);
FIRN_CLIENT_METHOD(KVService, Scan, kAlways, false);
FIRN_CLIENT_METHOD(KVService, BatchWrite, kWithRequestId, false);
FIRN_CLIENT_METHOD(KVService, CompareAndSet, kWithRequestId, false);
FIRN_CLIENT_METHOD(KVService, OpenSession, kAlways, false);
FIRN_CLIENT_METHOD(KVService, CloseSession, kAlways, false);
FIRN_CLIENT_METHOD(StorageService, FlushMemTable, kAlways, true);
FIRN_CLIENT_METHOD(StorageService, TriggerCompaction, kAlways, true);
FIRN_CLIENT_METHOD(StorageService, GetLevels, kAlways, false);
FIRN_CLIENT_METHOD(StorageService, GetStorageStats, kAlways, false);
FIRN_CLIENT_METHOD(ClusterService, GetStatus, kAlways, false);
FIRN_CLIENT_METHOD(ClusterService, AddMember, kAlways, true);
FIRN_CLIENT_METHOD(ClusterService, PromoteMember, kIfNotApplied, true);
FIRN_CLIENT_METHOD(ClusterService, RemoveMember, kIfNotApplied, true);
FIRN_CLIENT_METHOD(ClusterService, TransferLeadership, kIfNotApplied, true);

#undef FIRN_CLIENT_METHOD

template <typename Request>
using ResponseTo = typename MethodOf<Request>::Response;

// --- Caller.

// Picks the next node to try: the presumed leader, or round robin if there is none. The leader need
// not be one of the configured addresses. Not thread-safe: the client's mutex guards it.
class Endpoints {
 public:
  // Requires at least one address. They are tried in order.
  explicit Endpoints(std::vector<std::string> addresses) : addresses_(std::move(addresses)) {}

  const std::string& Next() const { return leader_.empty() ? addresses_[turn_] : leader_; }
  const std::string& leader() const { return leader_; }  // Empty if unknown.

  void SetLeader(std::string address) { leader_ = std::move(address); }
  // Sticks with a node that responded successfully, unless a leader is known.
  void OnSuccess(const std::string& address) {
    if (leader_.empty()) {
      leader_ = address;
    }
  }
  // Advances only if the failed node is the current one, so that many calls failing together
  // advance by a single node.
  void OnFailure(const std::string& address) {
    if (address == leader_) {
      leader_.clear();
      if (addresses_[turn_] != address) {
        return;
      }
    }
    if (addresses_[turn_] == address) {
      turn_ = (turn_ + 1) % addresses_.size();
    }
  }

  // Record whether a node was reachable, in the order the results arrive.
  void MarkReachable() { unreachable_.clear(); }
  void MarkUnreachable(const std::string& address, std::chrono::nanoseconds now) {
    unreachable_since_ = unreachable_.empty() ? now : unreachable_since_;
    unreachable_.insert(address);
  }
  // Returns how long `address` has been unreachable, or all endpoints if it is empty.
  std::chrono::nanoseconds UnreachableFor(const std::string& address,
                                          std::chrono::nanoseconds now) const {
    const auto is_unreachable = [this](const std::string& known) {
      return unreachable_.contains(known);
    };
    const bool all_down = address.empty()
                              ? std::all_of(addresses_.begin(), addresses_.end(), is_unreachable)
                              : is_unreachable(address);
    return all_down ? now - unreachable_since_ : std::chrono::nanoseconds(0);
  }

 private:
  std::vector<std::string> addresses_;
  std::size_t turn_ = 0;
  std::string leader_;
  std::set<std::string> unreachable_;
  std::chrono::nanoseconds unreachable_since_{0};
};

// --- Sessions.
//
// Allocates request ids. A session is opened on the first write and reopened after it expires. The
// cluster keeps the results of a session's last 1,024 sequences, so a request waits if its id would
// be too far ahead of the oldest one in flight.
//
// Thread-safe. Callbacks run outside the lock, in the call that made the id available.

struct RequestTag {
  std::uint64_t session = 0;  // 0 means no id.
  std::uint64_t sequence = 0;

  friend bool operator==(const RequestTag&, const RequestTag&) = default;
};

class Sessions {
 public:
  static constexpr std::uint64_t kWindow = 768;  // Safely below the 1,024 results a session keeps.

  // Receives an id, or the reason why no session could be opened.
  using Callback = std::function<void(const Reply<RequestTag>&)>;

  // `open` starts opening a session and must lead to a call of Opened. It runs outside the lock,
  // and at most one is in flight.
  explicit Sessions(std::function<void()> open) : open_(std::move(open)) {}

  void Take(Callback callback) FIRN_EXCLUDES(mutex_);
  // Releases the id of a finished request, which must not be retried.
  void Return(const RequestTag& tag) FIRN_EXCLUDES(mutex_);
  // A failure is reported to all waiters.
  void Opened(const Reply<std::uint64_t>& session) FIRN_EXCLUDES(mutex_);
  // Records that the cluster has dropped this session.
  void Expired(std::uint64_t session) FIRN_EXCLUDES(mutex_);
  // Returns the open session, or 0.
  std::uint64_t current() const FIRN_EXCLUDES(mutex_);

 private:
  struct Grant {
    Callback callback;
    Reply<RequestTag> tag;
  };
  // Grants ids to waiters as the window allows. Returns whether a session must be opened.
  bool Serve(std::vector<Grant>& grants) FIRN_REQUIRES(mutex_);
  void Deliver(const std::vector<Grant>& grants, bool must_open) FIRN_EXCLUDES(mutex_);

  const std::function<void()> open_;
  mutable Mutex mutex_;
  std::uint64_t session_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_opening_ FIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t last_sequence_ FIRN_GUARDED_BY(mutex_) = 0;
  std::set<std::uint64_t> in_use_ FIRN_GUARDED_BY(mutex_);
  std::deque<Callback> waiting_ FIRN_GUARDED_BY(mutex_);
};

// --- Caller.

struct CallSpec {
  MethodInfo method;
  // Serializes the request with this id. Called again only if a new session changes the id.
  std::function<std::string(const RequestTag&)> encode;
  CallOptions options{};
  // If set, replaces Transport::Send for each attempt.
  std::function<void(OutgoingRequest, std::function<void(Attempt)>)> send{};
};

// The client's injectable dependencies.
struct Dependencies {
  std::shared_ptr<Transport> transport;
  std::shared_ptr<Alarms> alarms;
  std::shared_ptr<const Clock> clock;
  std::uint64_t seed = 0;
};

class Caller {
 public:
  // A response, and the node that it came from.
  struct Answer {
    std::string response;
    std::string endpoint;
  };
  using Done = std::function<void(Reply<Answer>)>;

  Caller(ClientOptions options, Dependencies dependencies);
  // Calls Close.
  ~Caller();
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  // `done` is called exactly once and must be quick, because it runs on a transport thread.
  void Start(CallSpec spec, Done done) FIRN_EXCLUDES(mutex_);
  // Blocking version of Start.
  Reply<Answer> Await(CallSpec spec) FIRN_EXCLUDES(mutex_);
  // Fails all current and future calls with kClosed, and waits for their callbacks. Must not be
  // called from such a callback.
  void Close() FIRN_EXCLUDES(mutex_);

  std::string leader() const FIRN_EXCLUDES(mutex_);  // Empty if unknown.
  bool is_closing() const FIRN_EXCLUDES(mutex_);
  Transport& transport() const { return *deps_.transport; }

 private:
  class Call;

  // Returns the id allocator for a node, or for the leader if `endpoint` is empty. A call pinned to
  // one node must not depend on another for its id.
  Sessions& SessionsAt(const std::string& endpoint) FIRN_EXCLUDES(mutex_);
  void OpenSession(const std::string& endpoint) FIRN_EXCLUDES(mutex_);
  bool AllUnreachable(const std::string& endpoint) const FIRN_EXCLUDES(mutex_);
  void OnCallFinished() FIRN_EXCLUDES(mutex_);

  const ClientOptions options_;
  const Dependencies deps_;
  mutable Mutex mutex_;
  ConditionVariable call_ended_;
  bool is_closing_ FIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t calls_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::string, std::unique_ptr<Sessions>> sessions_ FIRN_GUARDED_BY(mutex_);
  Endpoints endpoints_ FIRN_GUARDED_BY(mutex_);
  Random random_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::client
