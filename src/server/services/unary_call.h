// SPDX-License-Identifier: Apache-2.0
//
// A gRPC call with one request and one response. It keeps itself alive from its request until End.
// One thread has it at a time, starting with the loop, and must not touch it after ending it.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "rpc/server_call.h"
#include "server/services/exchange.h"
#include "server/services/refusal.h"
#include "server/services/service_context.h"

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

class UnaryCall : public ServerCall, public CallContext {
 public:
  UnaryCall(const ServiceContext& node, Method method)
      : ServerCall(Shape::kUnary), node_(node), method_(method) {}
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
  // The caller is permitted to make the request. Runs on the loop, so it must not block.
  virtual void Begin() = 0;

  // Each ends the call.
  void Succeed() { End(RpcStatus{}); }
  void Refuse(const RpcError& refusal) { End(StatusOf(refusal)); }
  void Refuse(CommandStatus status, RequestKind kind) {
    Refuse(RpcErrorOf(status, kind, LeaderOf(node_.replica)));
  }
  void Conclude(const std::optional<RpcError>& refusal) {
    if (refusal) {
      Refuse(*refusal);
    } else {
      Succeed();
    }
  }

  bool IsClosed() const { return !node_.availability.is_open(); }
  // Whether a follower may forward the request to the leader.
  bool MayForward() const { return FindMetadata("firn-forward") != "no"; }

  const ServiceContext& node_;

 private:
  virtual google::protobuf::Message& request() = 0;
  virtual const google::protobuf::Message& response() const = 0;
  void OnMessage(std::string_view bytes) final;
  void OnClose() final { is_abandoned_.store(true, std::memory_order_relaxed); }

  const Method method_;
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

// How a chore is refused that would have to wait for too many others.
RpcError TooManyChores();

// Does its work in one go on a thread of a pool.
template <typename Request, typename Response>
class TaskCall final : public TypedCall<Request, Response> {
 public:
  using Task = std::function<std::optional<RpcError>(const Request&, Response&)>;
  enum class Length : std::uint8_t {
    kShort,  // On the workers.
    kChore,  // After other long work; refused when too much of it waits or the node is closed.
  };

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
      this->Refuse(TooManyChores());
    }
  }

  const Length length_;
  const Task task_;
};

}  // namespace firn::server
