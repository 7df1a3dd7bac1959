// SPDX-License-Identifier: Apache-2.0
//
// Connects a method of the table to the gRPC transport. Handlers see neither of these classes.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "rpc/server_call.h"
#include "server/service/call_context.h"
#include "server/service/guarded_stream.h"
#include "server/service/incoming_call.h"
#include "server/service/outbox.h"

namespace firn::server {

// Keeps itself alive from its request until End. One thread owns it at a time, starting with the
// loop, and must not touch it after ending it (I-S1).
class GrpcUnaryCall : public rpc::ServerCall, public CallContext {
 public:
  explicit GrpcUnaryCall(const BoundMethod& method);
  ~GrpcUnaryCall() override;

  std::string_view Metadata(std::string_view name) const final { return FindMetadata(name); }
  Credentials GetCredentials() const final;
  bool IsTrusted() const final;
  void Post(std::function<void()> task) final;
  bool IsAbandoned() const final { return is_abandoned_.load(std::memory_order_relaxed); }
  bool MayHaveUnknownFields() const final { return !are_fields_known(); }
  std::weak_ptr<const void> IdentifyConnection() const final { return weak_connection(); }
  void PostRead(OwnedLane& workers, std::function<void()> task) final;
  void SendEncodedFields() final;
  bool TryChargeState(std::size_t bytes) final { return TryAddStateBytes(bytes); }
  void End(const rpc::RpcStatus& status) final;

 private:
  // The transport still takes the call for a unary one. So it bounds the time for which the client
  // may leave responses unread, and never resets it in a way that invites a repetition.
  bool has_early_responses() const { return method().row.handler.type != RpcType::kUnary; }
  void OnLargeMessage() final;
  void OnMessage(std::string_view bytes) final;
  void OnClose() final;
  const std::shared_ptr<rpc::ResponseAccount>& account() final { return OpenAccount(); }
  void BeginWait(const std::function<void()>& wait) final;

  std::shared_ptr<rpc::ServerCall> self_;
  std::optional<CallCounts::InFlight> in_flight_;
  std::chrono::nanoseconds begun_{0};
  // A task that is posted from within OnMessage runs at its end, and bypasses the loop's mailbox.
  std::function<void()> next_task_;
  bool is_in_on_message_ = false;  // Only the loop uses these two.
  std::atomic<bool> is_abandoned_{false};
  // For memory, or its inner calls may have. Only the loop changes it, while it owns the call.
  bool has_waited_ = false;
};

// Passes requests to a GuardedStream, and sends what its handler puts into the Outbox.
class GrpcStreamCall final : public rpc::ServerCall, private IncomingCall {
 public:
  // With kServerStreaming, the stream opens when its only request has arrived.
  GrpcStreamCall(const BoundMethod& method, Shape shape);

 private:
  std::string_view Metadata(std::string_view name) const override { return FindMetadata(name); }
  Credentials GetCredentials() const override;

  void OnStart() override;
  void OnLargeMessage() override;
  void OnMessage(std::string_view bytes) override;
  void OnHalfClose() override;
  void OnWritable() override;
  void OnClose() override;
  void Open();
  void AdvanceQueue();

  const bool is_duplex_;
  std::shared_ptr<Outbox> outbox_;         // Set from OnStart on.
  std::shared_ptr<GuardedStream> stream_;  // Null unless the stream is open.
  std::optional<CallCounts::InFlight> in_flight_;
};

}  // namespace firn::server
