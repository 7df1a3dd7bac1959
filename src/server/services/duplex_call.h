// SPDX-License-Identifier: Apache-2.0
//
// A bidirectional gRPC stream: requests go to a RequestListener, responses come from an Outbox.
#pragma once

#include <memory>
#include <string>

#include "rpc/server_call.h"
#include "server/services/exchange.h"
#include "server/services/service_context.h"

namespace firn::server {

class DuplexCall final : public ServerCall, private Caller {
 public:
  // `prototype` is the default instance of the request type.
  DuplexCall(const ServiceContext& node, Method method, const google::protobuf::Message* prototype,
             MakeListener make);

 private:
  std::string Metadata(const std::string& name) const override {
    return std::string(FindMetadata(name));
  }
  Credentials GetCredentials() const override;

  void OnStart() override;
  void OnMessage(std::string_view bytes) override;
  void OnHalfClose() override;
  void OnWritable() override;
  void OnClose() override;

  const ServiceContext& node_;
  const Method method_;
  const google::protobuf::Message& prototype_;
  const MakeListener make_;
  const std::shared_ptr<Outbox> outbox_ = std::make_shared<Outbox>();
  std::shared_ptr<RequestListener> listener_;  // Null if the stream was refused.
  RpcCode outcome_ = RpcCode::kCancelled;
};

}  // namespace firn::server
