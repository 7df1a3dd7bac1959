// SPDX-License-Identifier: Apache-2.0
#include "rpc/reflection_service.h"

#include <google/protobuf/descriptor.pb.h>

#include <set>

#include "grpc/reflection/v1alpha/reflection.pb.h"

namespace firn::server {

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
