// SPDX-License-Identifier: Apache-2.0
#include "rpc/server_call.h"

#include <google/protobuf/message_lite.h>

#include <algorithm>
#include <utility>

#include "rpc/http2_session.h"

namespace firn::server {

ServerCall::~ServerCall() {
  if (connection_ != nullptr) {
    connection_->budget.Release(state_bytes_ + input_bytes_);
  }
}

std::string_view ServerCall::FindMetadata(std::string_view name) const {
  const auto found = std::ranges::find(metadata_, name, &MetadataList::value_type::first);
  return found == metadata_.end() ? std::string_view() : found->second;
}

void ServerCall::PostToLoop(std::function<void()> task) const {
  // The task may end this call, and the server with it, before Post returns.
  std::shared_ptr(connection_->mailbox)->Post(std::move(task));
}

void ServerCall::RunWhenWritable(std::function<void()> task) {
  if (session_ != nullptr && connection_->budget.IsBacklogged()) [[unlikely]] {
    session_->Park(std::move(task));
  } else {
    task();
  }
}

// --- Requests.

// Parses complete messages in place and copies only the remainder.
void ServerCall::ReceiveData(std::string_view bytes) {
  if (input_.empty()) {
    input_ = bytes.substr(DeliverMessages(bytes));
  } else if (const std::size_t used = DeliverMessages(input_.append(bytes)); used > 0) {
    input_.substr(used).swap(input_);
  }
  if (!WantsInput() || !ReserveInput(input_.size())) {
    std::string().swap(input_);
  } else if (is_half_closed_ && (input_.empty() || HasRoom())) {
    has_all_input_ = true;
    if (shape_ == Shape::kBidirectional && input_.empty()) {
      OnHalfClose();
    } else {
      Finish({RpcCode::kInternal, "the request ended without a complete message"});
    }
  }
}

// Returns the number of bytes consumed. A client that reads no responses is not read from either.
std::size_t ServerCall::DeliverMessages(std::string_view bytes) {
  std::string_view rest = bytes;
  while (WantsInput() && HasRoom() && rest.size() >= kMessagePrefixBytes) {
    const std::size_t length = DecodeMessageLength(rest);
    if (const std::size_t limit = session_->options().message_bytes_max; length > limit) {
      Finish({RpcCode::kResourceExhausted, "Received message larger than max (" +
                                               std::to_string(length) + " vs. " +
                                               std::to_string(limit) + ")"});
      break;
    }
    const std::size_t framed = kMessagePrefixBytes + length;
    if (!ReserveInput(framed) || rest.size() < framed) {
      break;
    }
    Deliver(rest.front() != 0, rest.substr(kMessagePrefixBytes, length));
    rest.remove_prefix(framed);
  }
  return bytes.size() - rest.size();
}

void ServerCall::Deliver(bool is_compressed, std::string_view message) {
  std::string inflated;
  if (is_compressed) [[unlikely]] {
    if (encoding_ == MessageEncoding::kIdentity) {
      return Finish({RpcCode::kInternal, "the request is compressed but has no grpc-encoding"});
    }
    if (RpcStatus status = Inflate(message, session_->options().message_bytes_max, inflated);
        !status.ok()) {
      return Finish(std::move(status));
    }
    if (!ReserveInput(inflated.size())) {
      return;
    }
    message = inflated;
  }
  has_all_input_ = shape_ != Shape::kBidirectional;
  progress_at_ = session_->now();
  if (metrics_ != nullptr) {
    metrics_->NoteReceived(message.size());
  }
  OnMessage(message);
  if (shape_ == Shape::kBidirectional && input_bytes_ > 0) {
    connection_->budget.Release(std::exchange(input_bytes_, 0));
  }
}

// A message is reserved whole when its length is known. Small ones were admitted with their call.
bool ServerCall::ReserveInput(std::size_t bytes) {
  constexpr std::size_t kSmallBytes = 1'024;
  if (bytes <= std::max(input_bytes_, kSmallBytes)) {
    return true;
  }
  if (!connection_->budget.HasRoomFor(bytes - input_bytes_)) {
    Finish(session_->options().overloaded);
    return false;
  }
  connection_->budget.Charge(bytes - std::exchange(input_bytes_, bytes));
  return true;
}

bool ServerCall::Parse(std::string_view bytes, google::protobuf::MessageLite& request) {
  if (request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return true;
  }
  Finish({RpcCode::kInternal, "the request is not a valid " + request.GetTypeName()});
  return false;
}

// --- Responses.

bool ServerCall::Compresses(std::size_t bytes) const {
  constexpr std::size_t kCompressedBytesMin = 512;
  return sends_gzip_ && bytes >= kCompressedBytesMin;
}

Rope ServerCall::Frame(const google::protobuf::MessageLite& message) const {
  const std::size_t length = message.ByteSizeLong();
  std::string framed = EncodeMessagePrefix(false, length);
  framed.resize(kMessagePrefixBytes + length);
  message.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(framed.data()) +
                                          kMessagePrefixBytes);
  if (Compresses(length)) [[unlikely]] {
    const std::string compressed = Gzip(std::string_view(framed).substr(kMessagePrefixBytes));
    framed = EncodeMessagePrefix(true, compressed.size()) + compressed;
  }
  return Rope(std::move(framed));
}

void ServerCall::Respond(RpcStatus status, const google::protobuf::MessageLite& response) {
  if (status.ok() && response.ByteSizeLong() > INT32_MAX) [[unlikely]] {
    status = {RpcCode::kResourceExhausted, "the response exceeds 2 GiB: ask for fewer keys"};
  }
  Rope framed = status.ok() ? Frame(response) : Rope();
  if (connection_->mailbox->IsLoopThread() && session_ != nullptr) {
    SendFramed(std::move(framed));
    return Finish(std::move(status));
  }
  // The response counts at once, so that other workers see it. The task's reference also keeps a
  // call whose stream has closed alive until its handler has returned.
  connection_->budget.AddBacklog(framed.size());
  PostToLoop([self = shared_from_this(), framed = std::move(framed),
              status = std::move(status)]() mutable {
    self->connection_->budget.RemoveBacklog(framed.size());
    self->SendFramed(std::move(framed));
    self->Finish(std::move(status));
  });
}

void ServerCall::SendSerialized(Rope message) {
  const bool compresses = Compresses(message.size());
  if (compresses) [[unlikely]] {
    message = Rope(Gzip(message.ReadAll()));
  }
  if (metrics_ != nullptr) {
    metrics_->NoteSent(message.size());
  }
  AppendOutput(Rope(EncodeMessagePrefix(compresses, message.size())));
  AppendOutput(std::move(message));
}

void ServerCall::SendFramed(Rope framed) {
  if (metrics_ != nullptr && !framed.empty()) {
    metrics_->NoteSent(framed.size() - kMessagePrefixBytes);
  }
  AppendOutput(std::move(framed));
}

void ServerCall::AppendOutput(Rope bytes) {
  if (!is_open() || bytes.empty()) {
    return;
  }
  if (output_.empty()) {
    progress_at_ = session_->now();
  }
  connection_->budget.Charge(bytes.size());
  if (shape_ == Shape::kUnary) {
    connection_->budget.AddBacklog(bytes.size());
  }
  output_.Append(std::move(bytes));
  session_->Schedule(*this);
}

void ServerCall::Finish(RpcStatus status) {
  if (is_open()) {
    CountEnd(status.code);
    status_ = std::move(status);
    session_->Schedule(*this);
  }
}

void ServerCall::CountEnd(RpcCode code) {
  if (metrics_ != nullptr) {
    std::exchange(metrics_, nullptr)->NoteEnded(code, started_at_);
  }
}

void ServerCall::Abort(RpcStatus status) {
  if (session_ != nullptr && !output_.empty()) {
    ReleaseOutput(std::exchange(output_, {}).size());
    is_reset_ = has_sent_headers_;  // Trailers cannot follow half a message.
    status_.reset();
  }
  Finish(std::move(status));
}

void ServerCall::ReleaseOutput(std::size_t bytes) {
  if (bytes > 0) {
    connection_->budget.Release(bytes);
    connection_->budget.RemoveBacklog(shape_ == Shape::kUnary ? bytes : 0);
  }
}

void ServerCall::Close() {
  CountEnd(RpcCode::kCancelled);
  session_ = nullptr;
  ReleaseOutput(std::exchange(output_, {}).size());
  OnClose();
}

}  // namespace firn::server
