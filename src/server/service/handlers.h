// SPDX-License-Identifier: Apache-2.0
//
// Turns a handler into the `handler` of its row. A unary handler is a function, and a stream's is a
// class derived from TypedStream. Either receives the service whose table lists it.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <memory>
#include <new>
#include <tuple>
#include <typeinfo>

#include "server/service/call_context.h"
#include "server/service/grpc_call.h"
#include "server/service/method.h"
#include "server/service/stream_handler.h"

namespace firn::server {
namespace erased {

template <typename Message>
const google::protobuf::Message& Prototype() {
  return Message::default_instance();
}

template <auto Function, typename Service, typename Request, typename Response, typename... State>
class TypedExchange final : public Exchange {
 public:
  google::protobuf::Message& request() override { return request_; }
  const google::protobuf::Message& response() const override { return response_; }
  void DropResponse() override { Response().Swap(&response_); }
  void RunHandler(CallContext& call) override {
    Function(*static_cast<Service*>(call.method().service), call, request_, response_,
             std::get<State>(state_)...);
  }

 private:
  Request request_;
  Response response_;
  std::tuple<State...> state_;
};

// Contains its exchange, so that a call takes one allocation. Methods whose exchanges have similar
// sizes share one instantiation, because each is slow to compile.
inline constexpr std::size_t kExchangeSizeStep = 64;

template <std::size_t Bytes>
class SizedGrpcCall final : public GrpcUnaryCall {
 public:
  static std::shared_ptr<rpc::ServerCall> Make(const BoundMethod& bound) {
    return std::make_shared<SizedGrpcCall>(bound);
  }

  explicit SizedGrpcCall(const BoundMethod& bound)
      : GrpcUnaryCall(bound), exchange_(bound.row.handler.construct_exchange(storage_)) {}
  ~SizedGrpcCall() override { exchange_->~Exchange(); }

 private:
  Exchange& exchange() override { return *exchange_; }

  alignas(Exchange) std::byte storage_[Bytes];
  Exchange* const exchange_;
};

template <auto Function, typename Service, typename Request, typename Response, typename... State>
constexpr MethodHandler Unary(void (*)(Service&, CallContext&, const Request&, Response&,
                                       State&...)) {
  using Arguments = TypedExchange<Function, Service, Request, Response, State...>;
  static_assert(alignof(Arguments) == alignof(Exchange));
  constexpr std::size_t kSteps = (sizeof(Arguments) + kExchangeSizeStep - 1) / kExchangeSizeStep;
  return {.service = &typeid(Service),
          .type = RpcType::kUnary,
          .request = Prototype<Request>,
          .response = Prototype<Response>,
          .new_grpc_call = SizedGrpcCall<kSteps * kExchangeSizeStep>::Make,
          .construct_exchange = [](void* at) -> Exchange* { return new (at) Arguments; },
          .new_exchange = [] { return std::unique_ptr<Exchange>(new Arguments); }};
}

template <typename Handler, rpc::ServerCall::Shape Shape>
constexpr MethodHandler Stream(RpcType type) {
  return {.service = &typeid(typename Handler::ServiceType),
          .type = type,
          .request = Prototype<typename Handler::RequestType>,
          .response = Prototype<typename Handler::ResponseType>,
          .new_grpc_call = [](const BoundMethod& method) -> std::shared_ptr<rpc::ServerCall> {
            return std::make_shared<GrpcStreamCall>(method, Shape);
          },
          .new_stream = [](const StreamContext& stream) -> std::shared_ptr<StreamHandler> {
            return std::make_shared<Handler>(stream);
          }};
}

}  // namespace erased

// `Function` is `void(Service&, CallContext&, const Request&, Response&)` and must end the call. It
// may take a fifth parameter, `State&`. That object is part of the call, so a callback that refers
// only to it fits a std::function without an allocation.
template <auto Function>
constexpr MethodHandler Unary() {
  return erased::Unary<Function>(Function);
}

// Like Unary, for a method with a stream of responses that soon ends. The handler sends all but the
// last with CallContext::SendEncodedFields. Not for a method that has a JSON route.
template <auto Function>
constexpr MethodHandler WithEarlyResponses() {
  MethodHandler handler = Unary<Function>();
  handler.type = RpcType::kServerStream;
  return handler;
}

// The transport delivers exactly one request. The handler must not outlive its client by much,
// because shutdown waits for it.
template <typename Handler>
constexpr MethodHandler ServerStream() {
  return erased::Stream<Handler, rpc::ServerCall::Shape::kServerStreaming>(RpcType::kServerStream);
}

// The transport delivers any number of requests. If `type` allows only one, the handler enforces
// that.
template <typename Handler>
constexpr MethodHandler DuplexStream(RpcType type = RpcType::kBidiStream) {
  return erased::Stream<Handler, rpc::ServerCall::Shape::kBidirectional>(type);
}

}  // namespace firn::server
