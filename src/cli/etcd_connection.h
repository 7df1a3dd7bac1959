// SPDX-License-Identifier: Apache-2.0
//
// A blocking client for the etcd API. Not thread-safe.
#pragma once

#include <google/protobuf/message_lite.h>
#include <grpcpp/channel.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/generic/generic_stub.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "cli/command_line.h"
#include "firn/result.h"

namespace firn::cli {

class EtcdConnection {
 public:
  EtcdConnection(std::string endpoint, const std::shared_ptr<grpc::Channel>& channel)
      : endpoint_(std::move(endpoint)), stub_(channel) {}

  ~EtcdConnection();

  // Empty before Authenticate.
  const std::string& token() const { return token_; }

  // `user` is "name:password", or "name" to read the password from standard input.
  Result<void> Authenticate(const std::string& user);

  // Parses each response into `response` and calls `on_response`.
  Result<void> Call(
      const std::string& method, const google::protobuf::MessageLite& request,
      google::protobuf::MessageLite& response,
      const std::function<Result<void>()>& on_response = [] { return Result<void>(); });

 private:
  Result<void> LogIn(const std::string& name, const std::string& password);

  const std::string endpoint_;
  grpc::GenericStub stub_;
  grpc::CompletionQueue queue_;
  std::string token_;
};

// Declares the connection flags, and sets an action that runs after authenticating.
void RunConnected(const Command& command, std::function<Result<int>(EtcdConnection&)> action);

}  // namespace firn::cli
