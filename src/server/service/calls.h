// SPDX-License-Identifier: Apache-2.0
//
// Unary, server-streaming and bidirectional gRPC calls, on which the services build.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "rpc/server_call.h"
#include "server/access/access_guard.h"
#include "server/member/rpc_error.h"
#include "server/member/status_queries.h"
#include "server/service/call_context.h"
#include "server/service/service_context.h"

namespace firn::server {

// Serves `method` with calls that are constructed from the node, the method and `arguments`.
template <typename Call, typename... Arguments>
void AddMethod(MethodMap& methods, const ServiceContext& node, Method method,
               const Arguments&... arguments) {
  methods[PathOf(method)] = [&node, method, arguments...] {
    return std::make_shared<Call>(node, method, arguments...);
  };
}

Credentials CredentialsOf(const ServerCall& call);

// A call of a method with an access rule. It identifies its caller before it takes a large message.
class ServiceCall : public ServerCall {
 protected:
  ServiceCall(Shape shape, const ServiceContext& node, Method method)
      : ServerCall(shape), node_(node), method_(method) {}

  const ServiceContext& node_;
  const Method method_;

 private:
  // Whether an earlier request of this call has passed a check with auth enabled.
  virtual bool IsAdmitted() const { return false; }
  void OnLargeMessage() final;
};

// --- Unary call.
//
// The call keeps itself alive from its request until End. One thread owns it at a time, starting
// with the loop, and must not touch it after ending it.

class UnaryCall : public ServiceCall, public CallContext {
 public:
  UnaryCall(const ServiceContext& node, Method method) : ServiceCall(Shape::kUnary, node, method) {}
  ~UnaryCall() override;

  std::string Metadata(const std::string& name) const final {
    return std::string(FindMetadata(name));
  }
  Credentials GetCredentials() const final { return CredentialsOf(*this); }
  void Post(std::function<void()> task) final;
  bool IsAbandoned() const final { return is_abandoned_.load(std::memory_order_relaxed); }
  void PostRead(WorkerPool& workers, std::function<void()> task) final;
  void End(const RpcStatus& status) final;

 protected:
  // Called once the request is authorized. Runs on the loop, so it must not block.
  virtual void Begin() = 0;

  // Each ends the call.
  void Succeed() { End(RpcStatus{}); }
  void Refuse(const RpcError& error) { End(StatusOf(error)); }
  void Refuse(CommandStatus status, RequestKind kind) {
    Refuse(RpcErrorOf(status, kind, LeaderOf(node_.replica)));
  }
  void Conclude(const std::optional<RpcError>& error) {
    End(error ? StatusOf(*error) : RpcStatus{});
  }

  bool IsClosed() const { return !node_.availability.is_open(); }
  // Whether a follower may forward the request to the leader.
  bool MayForward() const { return FindMetadata("firn-forward") != "no"; }

 private:
  virtual google::protobuf::Message& request() = 0;
  virtual const google::protobuf::Message& response() const = 0;
  void OnMessage(std::string_view bytes) final;
  void OnClose() final;

  std::shared_ptr<ServerCall> self_;
  std::optional<std::chrono::nanoseconds> begun_;
  std::atomic<bool> is_abandoned_{false};
};

template <typename Request, typename Response>
class TypedCall : public UnaryCall {
 public:
  using UnaryCall::UnaryCall;

 protected:
  Request request_;
  Response response_;

 private:
  google::protobuf::Message& request() final { return request_; }
  const google::protobuf::Message& response() const final { return response_; }
};

enum class TaskLength : std::uint8_t {
  kShort,  // On the workers.
  kLong,   // On the maintenance queue; rejected if that is full or the node is closed.
};

// Runs as a single task on a thread pool.
template <typename Request, typename Response>
class TaskCall final : public TypedCall<Request, Response> {
 public:
  using Task = std::function<std::optional<RpcError>(const Request&, Response&)>;
  using Length = TaskLength;

  TaskCall(const ServiceContext& node, Method method, Length length, Task task)
      : TypedCall<Request, Response>(node, method), length_(length), task_(std::move(task)) {}

 private:
  void Begin() override {
    const ServiceContext& node = this->node_;
    const auto perform = [this] { this->Conclude(task_(this->request_, this->response_)); };
    if (length_ == Length::kShort) {
      node.workers.Post(perform);
    } else if (this->IsClosed()) {
      this->Refuse(node.availability.WhyClosed());
    } else if (!node.maintenance.PostUnlessBusy(node.limits.maintenance_max, perform)) {
      this->Refuse(Overloaded("too many flushes and compactions are queued", kRetryMs));
    }
  }

  static constexpr std::uint64_t kRetryMs = 1'000;
  const Length length_;
  const Task task_;
};

// --- Stream call.
//
// A gRPC call with one request and many responses. The next response is produced only when the
// client has taken the last. The call keeps itself alive until it has ended; a thread must not
// touch it after sending a response or ending it.

class StreamCall : public ServiceCall, public TaskRunner {
 public:
  StreamCall(const ServiceContext& node, Method method)
      : ServiceCall(Shape::kServerStreaming, node, method) {}

  void Post(std::function<void()> task) final { PostToLoop(std::move(task)); }

 protected:
  virtual google::protobuf::Message& request() = 0;
  // Begin runs once the call is authorized on an open node, OnSendReady when the next response is
  // due. Both run on the loop, so they must not block.
  virtual void Begin() = 0;
  virtual void OnSendReady() = 0;

  // Lets `watch` cancel the call if it stalls. Returns false if the watch is full.
  bool RegisterWith(StreamWatch& watch);

  void Send(const google::protobuf::Message& response);
  // Each ends the call.
  void SendLast(const google::protobuf::Message& response) { End({}, Frame(response)); }
  void Succeed() { End({}); }
  void Refuse(const RpcError& error) { End(StatusOf(error)); }

  // Whether the store is known to have every write acknowledged before the call.
  bool is_fresh() const { return is_fresh_; }
  // Whether users or roles have changed since the last permission check. Call before each read.
  bool HasAccessChanged() const { return node_.guard.revision() != permitted_at_; }
  // Checks the caller again, then continues on the loop or ends the call. Any thread.
  void Reauthorize(std::function<void()> then);

 private:
  void OnMessage(std::string_view bytes) final;
  void OnWritable() final;
  void OnClose() final;
  void Admit(std::function<void()> then);
  void End(RpcStatus status, Rope last = {});
  void Write(Rope framed);
  void ReleaseIfDone();

  std::shared_ptr<ServerCall> self_;
  std::uint64_t permitted_at_ = 0;  // The auth revision.
  bool is_fresh_ = false;
  bool awaits_room_ = false;
  bool has_ended_ = false;
  bool is_closed_ = false;
  StreamWatch* watch_ = nullptr;
  std::uint64_t watched_ = 0;
};

// --- Duplex call.
//
// A bidirectional gRPC stream: requests go to a RequestListener, responses come from an Outbox.

class DuplexCall final : public ServiceCall, private Caller {
 public:
  // `prototype` is the default instance of the request type.
  DuplexCall(const ServiceContext& node, Method method, const google::protobuf::Message* prototype,
             MakeListener make);

 private:
  std::string Metadata(const std::string& name) const override {
    return std::string(FindMetadata(name));
  }
  Credentials GetCredentials() const override { return CredentialsOf(*this); }

  bool IsAdmitted() const override { return listener_ != nullptr && listener_->IsAdmitted(); }
  void OnStart() override;
  void OnMessage(std::string_view bytes) override;
  void OnHalfClose() override;
  void OnWritable() override;
  void OnClose() override;
  void AdvanceQueue();

  const google::protobuf::Message& prototype_;
  const MakeListener make_;
  const std::shared_ptr<Outbox> outbox_ = std::make_shared<Outbox>();
  std::shared_ptr<RequestListener> listener_;  // Null if the stream was refused.
};

}  // namespace firn::server
