// SPDX-License-Identifier: Apache-2.0
#include "rpc/standard_services.h"

#include <google/protobuf/descriptor.pb.h>

#include <set>

#include "grpc/health/v1/health.pb.h"
#include "grpc/reflection/v1alpha/reflection.pb.h"

namespace firn::server {

// --- Health service.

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

// --- Reflection service.

namespace {

class ReflectionCall final : public ServerCall {
 public:
  explicit ReflectionCall(const std::set<std::string>& services)
      : ServerCall(Shape::kBidirectional), services_(services) {}

 private:
  using Request = grpc::reflection::v1alpha::ServerReflectionRequest;
  using Response = grpc::reflection::v1alpha::ServerReflectionResponse;
  using File = google::protobuf::FileDescriptor;

  void OnMessage(std::string_view bytes) override {
    Response response;
    if (!Parse(bytes, *response.mutable_original_request())) {
      return;
    }
    response.set_valid_host(response.original_request().host());
    if (!Answer(response.original_request(), response)) {
      response.mutable_error_response()->set_error_code(static_cast<int>(RpcCode::kNotFound));
      response.mutable_error_response()->set_error_message("no such file, symbol or extension");
    }
    SendFramed(Frame(response));
  }
  void OnHalfClose() override { Finish({}); }

  bool Answer(const Request& request, Response& response) const {
    const auto& pool = *google::protobuf::DescriptorPool::generated_pool();
    std::set<const File*> added;
    switch (request.message_request_case()) {
      case Request::kListServices:
        for (const std::string& service : services_) {
          response.mutable_list_services_response()->add_service()->set_name(service);
        }
        return true;
      case Request::kFileByFilename:
        return AddFile(pool.FindFileByName(request.file_by_filename()), added, response);
      case Request::kFileContainingSymbol:
        return AddFile(pool.FindFileContainingSymbol(request.file_containing_symbol()), added,
                       response);
      case Request::kAllExtensionNumbersOfType:  // No message of ours has extensions.
        response.mutable_all_extension_numbers_response()->set_base_type_name(
            request.all_extension_numbers_of_type());
        return pool.FindMessageTypeByName(request.all_extension_numbers_of_type()) != nullptr;
      default: return false;
    }
  }

  // Adds the file and everything that it imports.
  static bool AddFile(const File* file, std::set<const File*>& added, Response& response) {
    if (file == nullptr || !added.insert(file).second) {
      return false;
    }
    google::protobuf::FileDescriptorProto described;
    file->CopyTo(&described);
    response.mutable_file_descriptor_response()->add_file_descriptor_proto(
        described.SerializeAsString());
    for (int i = 0; i < file->dependency_count(); ++i) {
      AddFile(file->dependency(i), added, response);
    }
    return true;
  }

  const std::set<std::string>& services_;
};

}  // namespace

void AddReflectionMethods(MethodMap& methods) {
  std::set<std::string> services = {"grpc.reflection.v1alpha.ServerReflection"};
  for (const auto& [path, factory] : methods) {
    if (!path.empty()) {
      services.insert(path.substr(1, path.rfind('/') - 1));
    }
  }
  // The two versions have the same messages.
  for (const std::string version : {"v1", "v1alpha"}) {
    methods["/grpc.reflection." + version + ".ServerReflection/ServerReflectionInfo"] = [services] {
      return std::make_shared<ReflectionCall>(services);
    };
  }
}

}  // namespace firn::server
