// SPDX-License-Identifier: Apache-2.0
//
// Runs calls: sends a request, judges what comes of it (failure.h), and sends it again where
// that is right, until it has succeeded, failed for good, or run out of time. It knows paths and
// bytes, not message types; client.h puts the types on.
//
// Thread-safe. No lock is held while something is sent or anybody is called back.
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
#include "client/methods.h"
#include "client/options.h"
#include "client/transport.h"

namespace firn::client {

// --- Endpoints.
//
// Which node to ask next. The leader for as long as it is believed to lead; without one the nodes
// in turn. A leader need not be among the addresses that the client was given.

// Not thread-safe: the client's mutex guards it.
class Endpoints {
 public:
  // At least one address; asked in this order.
  explicit Endpoints(std::vector<std::string> addresses) : addresses_(std::move(addresses)) {}

  const std::string& Next() const { return leader_.empty() ? addresses_[turn_] : leader_; }
  const std::string& leader() const { return leader_; }  // Empty: none is believed.

  void Leads(std::string address) { leader_ = std::move(address); }
  // A node answered well, so it is where to go on.
  void Serves(const std::string& address) {
    if (leader_.empty()) {
      leader_ = address;
    }
  }
  // Of the node that failed: news about a node that is no longer asked change nothing, so that many
  // calls that fail together move on by one.
  void Fails(const std::string& address) {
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

  // Whether a node was there to be asked, in the order in which this becomes known.
  void IsThere() { away_.clear(); }
  void IsAway(const std::string& address, std::chrono::nanoseconds now) {
    away_since_ = away_.empty() ? now : away_since_;
    away_.insert(address);
  }
  // For how long nobody has been there: at this address, or at any where it is empty.
  std::chrono::nanoseconds AwayFor(const std::string& address, std::chrono::nanoseconds now) const {
    const auto is_away = [this](const std::string& known) { return away_.contains(known); };
    const bool all_are = address.empty()
                             ? std::all_of(addresses_.begin(), addresses_.end(), is_away)
                             : is_away(address);
    return all_are ? now - away_since_ : std::chrono::nanoseconds(0);
  }

 private:
  std::vector<std::string> addresses_;
  std::size_t turn_ = 0;
  std::string leader_;
  std::set<std::string> away_;
  std::chrono::nanoseconds away_since_{0};
};

// --- Sessions.
//
// The request ids of a client. A session is opened when the first write asks for an id, and again
// after the cluster has forgotten it. The cluster remembers the results of the last 1,024 sequences
// of a session, so no id is given out that is far ahead of one still in use: who asks then waits.
//
// Thread-safe. Calls back outside its lock, from within the call that made the id available.

struct RequestTag {
  std::uint64_t session = 0;  // 0: without an id.
  std::uint64_t sequence = 0;

  friend bool operator==(const RequestTag&, const RequestTag&) = default;
};

class Sessions {
 public:
  static constexpr std::uint64_t kWindow = 768;  // Below what a session remembers, with room.

  // A failure: no session could be opened this time, for this reason.
  using Taker = std::function<void(const Reply<RequestTag>&)>;

  // `open` begins to open a session and ends in a call of Opened. It runs outside the lock, at most
  // once at a time.
  explicit Sessions(std::function<void()> open) : open_(std::move(open)) {}

  void Take(Taker taker) FIRN_EXCLUDES(mutex_);
  // The request is over, however it ended, and is not sent again.
  void Return(const RequestTag& tag) FIRN_EXCLUDES(mutex_);
  // With a failure all who wait are told.
  void Opened(const Reply<std::uint64_t>& session) FIRN_EXCLUDES(mutex_);
  // The cluster knows this session no more.
  void Expired(std::uint64_t session) FIRN_EXCLUDES(mutex_);
  // The one that is open; 0: none.
  std::uint64_t current() const FIRN_EXCLUDES(mutex_);

 private:
  struct Grant {
    Taker taker;
    Reply<RequestTag> tag;
  };
  // Serves those who wait, as far as the window allows; says whether a session has to be opened.
  bool Serve(std::vector<Grant>& grants) FIRN_REQUIRES(mutex_);
  void Hand(const std::vector<Grant>& grants, bool must_open) FIRN_EXCLUDES(mutex_);

  const std::function<void()> open_;
  mutable Mutex mutex_;
  std::uint64_t session_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_opening_ FIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t last_sequence_ FIRN_GUARDED_BY(mutex_) = 0;
  std::set<std::uint64_t> in_use_ FIRN_GUARDED_BY(mutex_);
  std::deque<Taker> waiting_ FIRN_GUARDED_BY(mutex_);
};

// --- Caller.

struct CallSetup {
  MethodInfo method;
  // The request with this id in it. Called again only when a new session makes a new id.
  std::function<std::string(const RequestTag&)> encode;
  CallOptions options{};
  // How an attempt is made, where it is not by sending the request.
  std::function<void(Sending, std::function<void(Attempt)>)> send{};
};

// The world, as the client sees it.
struct Surroundings {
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

  Caller(ClientOptions options, Surroundings surroundings);
  // As Close.
  ~Caller();
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  // `done` is called exactly once, and must be short: it has a thread of the transport.
  void Start(CallSetup setup, Done done) FIRN_EXCLUDES(mutex_);
  // The same, and blocks until it has ended.
  Reply<Answer> Await(CallSetup setup) FIRN_EXCLUDES(mutex_);
  // Ends every call with kClosed, also those to come, and blocks until all have called back. Not
  // from within such a callback.
  void Close() FIRN_EXCLUDES(mutex_);

  std::string leader() const FIRN_EXCLUDES(mutex_);  // Empty: none is believed to lead.
  bool is_closing() const FIRN_EXCLUDES(mutex_);
  Transport& transport() const { return *world_.transport; }

 private:
  class Call;

  // The request ids for one node alone, or for whoever leads where none is named: a call that asks
  // only one node must not depend on another for its id.
  Sessions& SessionsAt(const std::string& endpoint) FIRN_EXCLUDES(mutex_);
  void OpenSession(const std::string& endpoint) FIRN_EXCLUDES(mutex_);
  bool NobodyIsThere(const std::string& endpoint) const FIRN_EXCLUDES(mutex_);
  void Run(CallSetup setup, Done done, bool has_id) FIRN_EXCLUDES(mutex_);
  void CallEnds() FIRN_EXCLUDES(mutex_);

  const ClientOptions options_;
  const Surroundings world_;
  mutable Mutex mutex_;
  ConditionVariable call_ended_;
  bool is_closing_ FIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t calls_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::string, std::unique_ptr<Sessions>> sessions_ FIRN_GUARDED_BY(mutex_);
  Endpoints endpoints_ FIRN_GUARDED_BY(mutex_);
  Random random_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::client
