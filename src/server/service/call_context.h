// SPDX-License-Identifier: Apache-2.0
//
// A handler's view of a unary call, independent of the transport (gRPC or JSON over HTTP).
#pragma once

#include <google/protobuf/message.h>

#include <chrono>
#include <functional>
#include <utility>

#include "env/owned_lane.h"
#include "server/access/access.h"
#include "server/access/task_runner.h"
#include "server/service/incoming_call.h"

namespace firn::server {

class CallContext;

// The typed arguments of a unary handler. The transport owns them until the call has ended.
class Exchange {
 public:
  virtual ~Exchange() = default;
  virtual google::protobuf::Message& request() = 0;
  virtual const google::protobuf::Message& response() const = 0;
  virtual void RunHandler(CallContext& call) = 0;
};

// Lives until End, which must be called exactly once. The handler and posted tasks run on the
// thread that sends responses, so they must be short and must not block.
class CallContext : public IncomingCall, public TaskRunner {
 public:
  // Sends the response if `status` is OK. Any thread.
  virtual void End(const rpc::RpcStatus& status) = 0;
  // Whether the client is known to be gone, so building a response would be wasted work.
  virtual bool IsAbandoned() const { return false; }
  // Runs a task that builds the response on a worker. The call may delay the task while the client
  // has a backlog of responses, or skip it if the client is gone. Any thread.
  virtual void PostRead(OwnedLane& workers, std::function<void()> task) {
    workers.Submit(std::move(task));
  }

  // The caller's permissions; unrestricted if auth is disabled.
  const Access& access() const { return access_; }
  // Whether the store is known to have every write acknowledged before the call.
  bool is_fresh() const { return is_fresh_; }
  // Reauthorizes the caller and reruns the handler. Used when the auth state changed mid-call.
  void Restart() { Authorize(true); }
  // Whether the auth state has changed since the call was authorized. Check after choosing a read's
  // snapshot and before responding.
  bool NeedsRestart() const { return method().auth_revision() != access_.revision(); }

 protected:
  using IncomingCall::IncomingCall;

  virtual Exchange& exchange() = 0;
  // Runs the handler if the parsed request is authorized, and otherwise ends the call (I-S5).
  void Start() { Authorize(false); }
  // Call from End, for a method that is counted.
  void RecordEnd(const rpc::RpcStatus& status, std::chrono::nanoseconds latency) {
    CallCounts& counts = *method().counts;
    counts.RecordLatency(method().row.group, latency);
    if (counts.load().is_active()) [[unlikely]] {
      NoteLoad(status, latency);
    }
  }

 private:
  void NoteLoad(const rpc::RpcStatus& status, std::chrono::nanoseconds latency);
  void Authorize(bool has_changed);

  Access access_;
  bool is_fresh_ = false;
};

}  // namespace firn::server
