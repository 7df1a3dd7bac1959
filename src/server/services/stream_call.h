// SPDX-License-Identifier: Apache-2.0
//
// A gRPC call with one request and many responses. The next response is produced only when the
// client has taken the last. The call keeps itself alive until it has ended; a thread must not
// touch it after sending a response or ending it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "rpc/server_call.h"
#include "server/services/access_guard.h"
#include "server/services/refusal.h"
#include "server/services/service_context.h"

namespace firn::server {

class StreamCall : public ServerCall, public TaskRunner {
 public:
  StreamCall(const ServiceContext& node, Method method)
      : ServerCall(Shape::kServerStreaming), node_(node), method_(method) {}

  void Post(std::function<void()> task) final { PostToLoop(std::move(task)); }

 protected:
  virtual google::protobuf::Message& request() = 0;
  // Begin runs once the caller is permitted, GoOn when the next response is due. Both run on the
  // loop, so they must not block.
  virtual void Begin() = 0;
  virtual void GoOn() = 0;

  // Lets `watch` cancel the call if it stalls. Returns false if the watch is full.
  bool BeWatchedBy(StreamWatch& watch);

  void Send(const google::protobuf::Message& response);
  // Each ends the call.
  void SendLast(const google::protobuf::Message& response) { End({}, Frame(response)); }
  void Succeed() { End({}); }
  void Refuse(const RpcError& refusal) { End(StatusOf(refusal)); }

  // Whether the store is known to hold all that was acknowledged before the call.
  bool is_fresh() const { return is_fresh_; }
  // Whether users or roles have changed since the last permission check. Ask before each read.
  bool HasAccessChanged() const { return node_.guard.revision() != permitted_at_; }
  // Checks the caller again, then continues on the loop or ends the call. Any thread.
  void AdmitAgain(std::function<void()> then);

  const ServiceContext& node_;

 private:
  void OnMessage(std::string_view bytes) final;
  void OnWritable() final;
  void OnClose() final;
  void Admit(std::function<void()> then);
  void End(RpcStatus status, Rope last = {});
  void Write(Rope framed);
  void ReleaseIfDone();

  const Method method_;
  std::shared_ptr<ServerCall> self_;
  std::uint64_t permitted_at_ = 0;  // The auth revision.
  bool is_fresh_ = false;
  bool awaits_room_ = false;
  bool has_ended_ = false;
  bool is_closed_ = false;
  StreamWatch* watch_ = nullptr;
  std::uint64_t watched_ = 0;
};

}  // namespace firn::server
