// SPDX-License-Identifier: Apache-2.0
//
// A handler's view of a unary call, independent of the transport (gRPC or JSON over HTTP).
#pragma once

#include <google/protobuf/message.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "env/owned_lane.h"
#include "rpc/response_account.h"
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
  // Empties the response and frees its memory, which Clear would keep.
  virtual void DropResponse() = 0;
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
  // has a backlog of responses, and ends instead if the client is gone. Any thread.
  virtual void PostRead(OwnedLane& workers, std::function<void()> task);

  // Fields of the response that the handler has encoded itself. They are sent before those of the
  // response object. Not for a method that has a JSON route.
  std::string& encoded_fields() { return encoded_fields_; }

  // Sends them as a response of their own, and empties them. Only for a handler that
  // WithEarlyResponses has made, on the loop.
  virtual void SendEncodedFields() { FIRN_CHECK(false, method().row.path); }

  // Charges the request budget for state that lasts as long as the call, on the loop. Returns false
  // if the budget has no room. Only a call with early responses has such a budget.
  virtual bool TryChargeState(std::size_t) { return true; }

  // Reserves memory for a response of this size in all. A handler whose response may be large calls
  // this as the response grows. If it fails, the handler stops and calls RetryWithMemory.
  bool Reserve(std::size_t response_bytes) {
    return response_bytes <= reserved_bytes_ || ReserveMore(response_bytes);
  }
  bool is_over_budget() const { return refused_bytes_ > 0; }
  // Drops the response, waits for memory, and posts `task`. Without a task it authorizes the caller
  // and runs the handler again. Ends the call instead if the client leaves. Any thread.
  void RetryWithMemory(std::function<void()> task = nullptr);
  // Like End, for a handler that has not reserved its response and may run again.
  void EndRead(const rpc::RpcStatus& status);
  // Counts the memory of the call's responses, and those of its inner calls.
  virtual const std::shared_ptr<rpc::ResponseAccount>& account() = 0;

  // False if the transport has found every field and enum value of the request in the schema.
  virtual bool MayHaveUnknownFields() const { return true; }
  // Tells the calls of one connection from those of others, if the transport can.
  virtual std::weak_ptr<const void> IdentifyConnection() const { return {}; }
  // The caller's permissions; unrestricted if auth is disabled.
  const Access& access() const { return access_; }
  // Whether the store is known to have every write acknowledged before the call.
  bool is_fresh() const { return is_fresh_; }
  // Reauthorizes the caller and reruns the handler. Used when the auth state changed mid-call.
  void Restart() { Authorize(true); }
  // Whether the auth state has changed since the call was authorized. Check after choosing a read's
  // snapshot and before responding.
  bool NeedsRestart() const { return method().auth_revision() != access_.revision(); }
  // For a handler that goes on after its command was applied. Whatever ends the call from now on,
  // such as a denial after a restart, cannot claim that the request had no effect.
  void NoteApplied() { has_applied_ = true; }

 protected:
  using IncomingCall::IncomingCall;

  void set_is_fresh(bool is_fresh) { is_fresh_ = is_fresh; }
  bool has_applied() const { return has_applied_; }

  // How a transport's responses use memory.
  struct ResponseCost {
    std::size_t free_bytes;  // Up to this size, a response needs no reservation.
    std::size_t copies;      // The most memory while it is encoded, as a multiple of its size.
  };
  void SetResponseCost(ResponseCost cost) {
    reserved_bytes_ = cost.free_bytes;
    copies_ = cost.copies;
  }
  // The transport frees this once it has dropped the response and charged the encoded one.
  rpc::ResponseCharge& reservation() { return reservation_; }
  // Runs `wait`, and ensures that the account is closed when the client leaves.
  virtual void BeginWait(const std::function<void()>& wait) { wait(); }

  virtual Exchange& exchange() = 0;
  // Runs the handler if the parsed request is authorized, and otherwise ends the call (I-S5).
  void Start() { Authorize(false); }
  // Call from End, for a method that is counted.
  void RecordEnd(const rpc::RpcStatus& status, std::chrono::nanoseconds latency) {
    RecordEndOf(method(), exchange().request(), status.ok(), latency);
  }
  // The same for an operation that counts as a call of another method.
  void RecordEndOf(const BoundMethod& counted, const google::protobuf::Message& request, bool is_ok,
                   std::chrono::nanoseconds latency) {
    counted.counts->RecordLatency(counted.row.group, latency);
    if (counted.counts->load().is_active()) [[unlikely]] {
      NoteLoad(counted, request, is_ok, latency);
    }
  }

 private:
  void NoteLoad(const BoundMethod& counted, const google::protobuf::Message& request, bool is_ok,
                std::chrono::nanoseconds latency);
  void Authorize(bool has_changed);
  std::size_t ResponseBytes() {
    return encoded_fields_.size() + exchange().response().ByteSizeLong();
  }
  bool ReserveMore(std::size_t response_bytes);
  void AwaitMemory(const std::function<void()>& task);

  Access access_;
  bool is_fresh_ = false;
  bool has_applied_ = false;

  std::string encoded_fields_;
  rpc::ResponseCharge reservation_;
  std::size_t copies_ = 1;
  std::uint64_t ticket_ = 0;
  // These are sizes of the response.
  std::size_t reserved_bytes_ = 0;
  std::size_t refused_bytes_ = 0;
  std::size_t awaited_bytes_ = 0;
};

}  // namespace firn::server
