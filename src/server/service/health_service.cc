// SPDX-License-Identifier: Apache-2.0
#include "server/service/health_service.h"

#include "grpc/health/v1/health.pb.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

HealthCheckResponse::ServingStatus ServingStatusOf(const HealthService& service) {
  return service.is_serving() ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING;
}

void AnswerCheck(HealthService& service, CallContext& call, const HealthCheckRequest& request,
                 HealthCheckResponse& response) {
  if (!service.Knows(request.service())) {
    return call.End(
        rpc::Refused(rpc::RpcCode::kNotFound, rpc::Cause::kInvalidRequest, "no such service"));
  }
  response.set_status(ServingStatusOf(service));
  call.End({});
}

void AnswerHealthList(HealthService& service, CallContext& call,
                      const grpc::health::v1::HealthListRequest&,
                      grpc::health::v1::HealthListResponse& response) {
  const HealthCheckResponse::ServingStatus status = ServingStatusOf(service);
  auto& statuses = *response.mutable_statuses();
  statuses[""].set_status(status);
  for (const std::string& name : service.services()) {
    statuses[name].set_status(status);
  }
  call.End({});
}

}  // namespace

// Runs until the client cancels it. A client that reads slowly gets only the latest status. The
// service's mutex guards the fields.
class HealthService::Watcher final
    : public TypedStream<HealthService, HealthCheckRequest, HealthCheckResponse> {
 public:
  using TypedStream::TypedStream;

  void SendIfChanged() {
    const auto status =
        is_known_ ? ServingStatusOf(service_) : HealthCheckResponse::SERVICE_UNKNOWN;
    if (status != sent_.status() && !std::exchange(is_sending_, true)) {
      sent_.set_status(status);
      outbox_->PutAndPause(Encode(sent_));
    }
  }

 private:
  void Receive(const HealthCheckRequest& request, const Verdict&) override {
    const MutexLock lock(service_.mutex_);
    is_known_ = service_.Knows(request.service());
    service_.watchers_.insert(this);
    SendIfChanged();
  }
  void HasRoomAgain() override {
    const MutexLock lock(service_.mutex_);
    is_sending_ = false;
    SendIfChanged();
  }
  void Leave() override {
    const MutexLock lock(service_.mutex_);
    service_.watchers_.erase(this);
  }

  bool is_known_ = false;
  bool is_sending_ = false;
  HealthCheckResponse sent_;
};

void HealthService::SetServing(bool serving) {
  const MutexLock lock(mutex_);
  if (is_serving_.exchange(serving) != serving) {
    for (Watcher* watcher : watchers_) {
      watcher->SendIfChanged();
    }
  }
}

std::span<const Method> HealthService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/grpc.health.v1.Health/Check",
       .rule = Everybody(),
       .handler = Unary<AnswerCheck>()},
      {.path = "/grpc.health.v1.Health/List",
       .rule = Everybody(),
       .handler = Unary<AnswerHealthList>()},
      {.path = "/grpc.health.v1.Health/Watch",
       .rule = Everybody(),
       .handler = ServerStream<Watcher>()},
  };
  return kMethods;
}

}  // namespace firn::server
