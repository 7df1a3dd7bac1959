// SPDX-License-Identifier: Apache-2.0
#include "rpc/health_service.h"

#include "grpc/health/v1/health.pb.h"

namespace firn::server {

// Handles Check and Watch. A Watch runs until the client cancels it.
class HealthService::Call final : public ServerCall {
 public:
  Call(HealthService& service, bool watches)
      : ServerCall(watches ? Shape::kServerStreaming : Shape::kUnary),
        service_(service),
        watches_(watches) {}

  void SendIfChanged() {
    const auto status = !is_known_             ? Response::SERVICE_UNKNOWN
                        : service_.is_serving_ ? Response::SERVING
                                               : Response::NOT_SERVING;
    if (status != sent_.status() && HasRoom()) {
      sent_.set_status(status);
      SendFramed(Frame(sent_));
    }
  }

 private:
  using Response = grpc::health::v1::HealthCheckResponse;

  void OnMessage(std::string_view bytes) override {
    grpc::health::v1::HealthCheckRequest request;
    if (!Parse(bytes, request)) {
      return;
    }
    is_known_ = request.service().empty() || service_.services_.contains(request.service());
    if (watches_) {
      MutexLock lock(service_.mutex_);
      service_.watchers_.insert(this);
      SendIfChanged();
    } else if (is_known_) {
      SendIfChanged();
      Finish({});
    } else {
      Finish({RpcCode::kNotFound, "no such service"});
    }
  }
  void OnWritable() override { SendIfChanged(); }
  void OnClose() override {
    MutexLock lock(service_.mutex_);
    service_.watchers_.erase(this);
  }

  HealthService& service_;
  const bool watches_;
  bool is_known_ = false;
  Response sent_;
};

void HealthService::AddMethods(MethodMap& methods) {
  methods["/grpc.health.v1.Health/Check"] = [this] { return std::make_shared<Call>(*this, false); };
  methods["/grpc.health.v1.Health/Watch"] = [this] { return std::make_shared<Call>(*this, true); };
}

void HealthService::SetServing(bool serving) {
  MutexLock lock(mutex_);
  if (is_serving_.exchange(serving) != serving) {
    for (Call* call : watchers_) {
      call->PostToLoop([call, alive = call->shared_from_this()] { call->SendIfChanged(); });
    }
  }
}

}  // namespace firn::server
