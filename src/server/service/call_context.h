// SPDX-License-Identifier: Apache-2.0
//
// A handler's view of calls and streams, independent of the transport (gRPC or JSON over HTTP).
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "net/worker_pool.h"
#include "server/access/access.h"
#include "server/access/credentials.h"
#include "server/service/outbox.h"
#include "server/service/rpc_counts.h"

namespace firn::server {

class AccessGuard;

// The client of a call. Immutable during the call.
class Caller {
 public:
  virtual ~Caller() = default;
  // Returns the first metadata or header value for the lower-case `name`, or "". Clients control
  // these values, so use the credentials for identity.
  virtual std::string Metadata(const std::string& name) const = 0;
  virtual Credentials GetCredentials() const = 0;
};

// Lets a callback move its work off a thread that must not block.
class TaskRunner {
 public:
  virtual ~TaskRunner() = default;
  // Runs the task soon. Any thread.
  virtual void Post(std::function<void()> task) = 0;
};

// A unary call. Lives until End, which must be called exactly once. Posted tasks run on the thread
// that sends responses, so they must be short and must not block.
class CallContext : public Caller, public TaskRunner {
 public:
  // Sends the response if `status` is OK. Any thread.
  virtual void End(const RpcStatus& status) = 0;
  // Whether the client is known to be gone, so building a response would be wasted work.
  virtual bool IsAbandoned() const { return false; }
  // Runs a task that builds the response on a worker. The call may delay the task while the client
  // has a backlog of responses, or skip it if the client is gone. Any thread.
  virtual void PostRead(WorkerPool& workers, std::function<void()> task) {
    workers.Post(std::move(task));
  }

  // The caller's permissions; unrestricted if auth is disabled.
  const Access& access() const { return access_; }
  // Whether the store is known to have every write acknowledged before the call.
  bool is_fresh() const { return is_fresh_; }
  // Reauthorizes the caller and reruns the handler. Used when the auth state changed mid-call.
  void Restart();
  // Whether the auth state has changed since the call was authorized. Check after choosing a read's
  // snapshot and before responding.
  bool NeedsRestart() const;

 private:
  friend class AccessGuard;

  const AccessGuard* guard_ = nullptr;
  Method guarded_method_{};
  const google::protobuf::Message* request_ = nullptr;
  std::function<void()> handler_;
  Access access_;
  bool is_fresh_ = false;
};

// Receives a stream's requests from the transport and responds through an Outbox. The only
// implementation is GuardedStream, which passes authorized requests to a StreamHandler.
class RequestListener {
 public:
  virtual ~RequestListener() = default;
  // `bytes` is the memory that the request takes.
  virtual void Receive(std::unique_ptr<google::protobuf::Message> request, std::size_t bytes) = 0;

  struct Queue {
    std::size_t bytes = 0;  // The memory of the requests that wait.
    bool is_full = false;   // The transport must deliver no more until the outbox wakes it.
  };
  // Starts on the requests that wait. The transport calls this after each Receive, and after it has
  // taken messages from the outbox or found none.
  virtual Queue Advance() = 0;
  // Whether a request has passed a check with auth enabled.
  virtual bool IsAdmitted() const = 0;
  // The client has half-closed.
  virtual void ReceiveEnd() {}
  // The client has disconnected. This is the last call.
  virtual void Leave() {}
  virtual void HasRoomAgain() {}
};
// Called when a stream starts. Returns null if it has ended the outbox instead.
using MakeListener =
    std::function<std::shared_ptr<RequestListener>(const Caller&, std::shared_ptr<Outbox>)>;

}  // namespace firn::server
