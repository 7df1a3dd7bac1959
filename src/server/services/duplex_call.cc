// SPDX-License-Identifier: Apache-2.0
#include "server/services/duplex_call.h"

#include <utility>

#include "server/services/unary_call.h"

namespace firn::server {

DuplexCall::DuplexCall(const ServiceContext& node, Method method,
                       const google::protobuf::Message* prototype, MakeListener make)
    : ServerCall(Shape::kBidirectional),
      node_(node),
      method_(method),
      prototype_(*prototype),
      make_(std::move(make)) {}

Credentials DuplexCall::GetCredentials() const { return CredentialsOf(*this); }

// The session keeps the call alive until OnClose, which removes the callbacks.
void DuplexCall::OnStart() {
  node_.counts.Begin();
  listener_ = make_(*this, outbox_);
  const auto wake = [this] { PostToLoop([this, self = shared_from_this()] { OnWritable(); }); };
  outbox_->Open({.wake = wake, .has_room_again = [this] { listener_->HasRoomAgain(); }});
}

void DuplexCall::OnMessage(std::string_view bytes) {
  const std::unique_ptr<google::protobuf::Message> request(prototype_.New());
  if (listener_ != nullptr && Parse(bytes, *request)) {
    listener_->Receive(*request);
  }
}

void DuplexCall::OnHalfClose() {
  if (listener_ != nullptr) {
    listener_->ReceiveEnd();
  }
}

void DuplexCall::OnWritable() {
  while (is_open() && HasRoom()) {
    Outbox::Next next = outbox_->Take();
    if (next.message) {
      SendSerialized(*std::move(next.message));
    } else if (next.end) {
      outcome_ = next.end->code;
      Finish(*std::move(next.end));
    } else {
      return;
    }
  }
}

void DuplexCall::OnClose() {
  if (listener_ != nullptr) {
    listener_->Leave();
  }
  outbox_->Close();
  node_.counts.Count(method_, outcome_);
  node_.counts.Done();
}

}  // namespace firn::server
