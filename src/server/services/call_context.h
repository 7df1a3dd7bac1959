// SPDX-License-Identifier: Apache-2.0
//
// A call as those who answer it see it, whichever way it came: over gRPC or as JSON over HTTP.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "rpc/support/worker_pool.h"
#include "rpc/wire_format.h"
#include "server/services/access_control.h"
#include "server/services/rpc_counts.h"

namespace firn::server {

// --- Outbox.
//
// What a stream has to say to its client, until it is sent. Whoever speaks never waits: he asks
// first whether there is room. What sends is woken when there is something again. Thread-safe.

class Outbox {
 public:
  struct Callbacks {
    // Called under the mutex, at most once until Take has found nothing: what sends is to look.
    std::function<void()> wake;
    // Somebody was told that there was no room, and now there is.
    std::function<void()> has_room_again;
  };

  // Of whoever sends, before anything is said.
  void Open(Callbacks callbacks) FIRN_EXCLUDES(mutex_);
  // Nothing is sent, and no callback is started, after this.
  void Close() FIRN_EXCLUDES(mutex_);

  void Put(Rope message) FIRN_EXCLUDES(mutex_);
  // After all that was put. The first counts.
  void End(RpcStatus status) FIRN_EXCLUDES(mutex_);
  bool HasRoom() const FIRN_EXCLUDES(mutex_);

  // What comes next: a message, or how the stream ends; nothing: wait to be woken.
  struct Next {
    std::optional<Rope> message{};
    std::optional<RpcStatus> end{};
  };
  Next Take() FIRN_EXCLUDES(mutex_);

 private:
  void Wake() FIRN_REQUIRES(mutex_);

  mutable Mutex mutex_;
  Callbacks callbacks_ FIRN_GUARDED_BY(mutex_);
  std::deque<Rope> messages_ FIRN_GUARDED_BY(mutex_);
  std::size_t bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<RpcStatus> end_ FIRN_GUARDED_BY(mutex_);
  bool is_open_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_woken_ FIRN_GUARDED_BY(mutex_) = false;  // Take has not found nothing since.
  mutable bool was_full_ FIRN_GUARDED_BY(mutex_) = false;
};

// --- Exchange.

class AccessGuard;

// The client of a call. Constant while the call lasts.
class Caller {
 public:
  virtual ~Caller() = default;
  // The first value of metadata, or of a header, with this name in lower case; empty: none. Any
  // client can send any of it: identity is in the credentials.
  virtual std::string Metadata(const std::string& name) const = 0;
  virtual Credentials GetCredentials() const = 0;
};

// Where somebody goes on who was told something in a thread that must not be held up.
class TaskRunner {
 public:
  virtual ~TaskRunner() = default;
  // Runs the task soon. Any thread.
  virtual void Post(std::function<void()> task) = 0;
};

// One request and one response. Lives until End was called, once. Tasks run in the thread that
// sends answers: they are short and do not wait.
class CallContext : public Caller, public TaskRunner {
 public:
  // With the response as it is, if the status is OK. Any thread.
  virtual void End(const RpcStatus& status) = 0;
  // Whether the client is known to have gone, so that building a response would be wasted work.
  virtual bool IsAbandoned() const { return false; }
  // Runs a task that builds the response on a worker. The exchange may delay it while its client
  // has many responses to read, or end without it if the client has gone. Any thread.
  virtual void PostRead(WorkerPool& workers, std::function<void()> task) {
    workers.Post(std::move(task));
  }

  // What the caller was found to be permitted; all, where users are disabled.
  const Access& access() const { return access_; }
  // Whether the store is known to hold all that was acknowledged before the call.
  bool is_fresh() const { return is_fresh_; }
  // Checks the caller anew and runs the handler again: the log refused the command, since what is
  // permitted has changed.
  void Restart();
  // Whether users or roles have changed since the call was let in. To be asked once it is decided
  // which state of the store a read shows, and before it is shown.
  bool NeedsRestart() const;

 private:
  friend class AccessGuard;

  const AccessGuard* guard_ = nullptr;
  Method method_{};
  const google::protobuf::Message* request_ = nullptr;
  std::function<void()> handler_;
  Access access_;
  bool is_fresh_ = false;
};

// Takes the requests of a stream and answers them by an outbox. GuardedStream alone implements it
// for transports: it passes on to a StreamHandler what the caller is permitted.
class RequestListener {
 public:
  virtual ~RequestListener() = default;
  virtual void Receive(const google::protobuf::Message& request) = 0;
  // The client says no more, but listens.
  virtual void ReceiveEnd() {}
  // The client is gone. Nothing is called after it.
  virtual void Leave() {}
  virtual void HasRoomAgain() {}
};
// Made when a stream begins; null: the outbox was ended.
using MakeListener =
    std::function<std::shared_ptr<RequestListener>(const Caller&, std::shared_ptr<Outbox>)>;

}  // namespace firn::server
