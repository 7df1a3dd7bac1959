// SPDX-License-Identifier: Apache-2.0
#include "server/service/reflection_service.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <atomic>

#include "grpc/reflection/v1alpha/reflection.pb.h"
#include "limits/limit.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

// A response is far larger than its request, so the next request waits until it has been sent.
class ReflectionStream final
    : public TypedStream<ReflectionService, grpc::reflection::v1alpha::ServerReflectionRequest,
                         grpc::reflection::v1alpha::ServerReflectionResponse> {
 public:
  using TypedStream::TypedStream;

 private:
  using Request = RequestType;
  using Response = ResponseType;
  using File = google::protobuf::FileDescriptor;

  void Receive(const Request& request, const Verdict&) override {
    Response response;
    *response.mutable_original_request() = request;
    response.set_valid_host(request.host());
    if (!Answer(request, response)) {
      response.mutable_error_response()->set_error_code(static_cast<int>(rpc::RpcCode::kNotFound));
      response.mutable_error_response()->set_error_message("no such file, symbol or extension");
    }
    const auto admitted = outbox_->Admit(response.ByteSizeLong());
    if (!admitted) {
      return outbox_->End(rpc::RefusedAtLimit(
          Limit::kRequestMemory, "unread responses have used up --request-memory: try again"));
    }
    is_sending_ = true;
    outbox_->PutAndPause(Encode(response));
  }
  bool IsBusy() const override { return is_sending_; }
  void HasRoomAgain() override { is_sending_ = false; }
  void ReceiveEnd() override { outbox_->End({}); }

  bool Answer(const Request& request, Response& response) const {
    const auto& pool = *google::protobuf::DescriptorPool::generated_pool();
    std::set<const File*> added;
    switch (request.message_request_case()) {
      case Request::kListServices:
        for (const std::string& service : service_.services()) {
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

  std::atomic<bool> is_sending_{false};
};

}  // namespace

ReflectionService::ReflectionService(const rpc::MethodMap& methods) {
  for (const auto& [path, factory] : methods) {
    if (!path.empty()) {
      services_.insert(path.substr(1, path.rfind('/') - 1));
    }
  }
}

// The two versions have the same messages.
std::span<const Method> ReflectionService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
       .rule = Everybody(),
       .handler = DuplexStream<ReflectionStream>()},
      {.path = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
       .rule = Everybody(),
       .handler = DuplexStream<ReflectionStream>()},
  };
  return kMethods;
}

}  // namespace firn::server
