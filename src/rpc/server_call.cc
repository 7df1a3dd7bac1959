// SPDX-License-Identifier: Apache-2.0
#include "rpc/server_call.h"

#include <google/protobuf/message.h>

#include <algorithm>
#include <utility>

#include "limits/limit.h"
#include "rpc/deferred_list.h"
#include "rpc/http2_session.h"

namespace firn::rpc {
namespace {

// Only batches have a deferred list.
RpcStatus MessageTooLarge(std::size_t bytes, std::size_t bytes_max, const ListLimit* list) {
  return RefusedAtLimit(
      Limit::kMessageSize,
      "Received message larger than max (" + std::to_string(bytes) + " vs. " +
          std::to_string(bytes_max) + ")" +
          (list != nullptr && list->deferred.field_number != 0 ? ", which grows with --batch-max"
                                                               : ""));
}

}  // namespace

RpcStatus AnonymousMessageTooLarge() {
  return RefusedAtLimit(Limit::kAnonymousSize, "the request is larger than " +
                                                   std::to_string(kAnonymousMessageBytesMax) +
                                                   " bytes, the limit for this method: send less");
}

ServerCall::~ServerCall() {
  if (connection_ != nullptr) {
    connection_->budget.Release(state_bytes_ + queued_bytes_ + input_bytes_);
  }
}

void ServerCall::AttachTo(Http2Session& session, std::shared_ptr<ConnectionState> state,
                          CallMetrics* metrics) {
  session_ = &session;
  connection_ = std::move(state);
  metrics_ = metrics;
  started_at_ = http2_.input_began_at = http2_.progress_at = session.now();
  if (metrics_ != nullptr) {
    metrics_->NoteStarted();
  }
}

void ServerCall::BeginRequest(RequestHeaders headers) {
  state_bytes_ = headers.state_bytes;
  connection_->budget.Charge(state_bytes_);
  list_limit_ = headers.list_limit;
  metadata_ = std::move(headers.metadata);
  encoding_ = headers.encoding;
  // Most clients accept gzip by default. Only those that also send it want to pay for it.
  sends_gzip_ = encoding_ == MessageEncoding::kGzip && headers.accepts_gzip;
  OnStart();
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

// Parses complete messages in place and copies only the remainder.
void ServerCall::ReceiveData(std::string_view bytes) {
  if (!http2_.is_grpc) [[unlikely]] {
    has_all_input_ = http2_.is_half_closed;
    return OnBody(bytes);
  }
  if (input_.empty()) {
    bytes.remove_prefix(DeliverMessages(bytes));
    if (!bytes.empty()) {
      input_.reserve(input_bytes_);  // The whole message, if it has been charged.
      input_ = bytes;
    }
  } else if (const std::size_t used = DeliverMessages(input_.append(bytes)); used > 0) {
    input_.substr(used).swap(input_);
  }
  if (!WantsInput() || !ReserveInput(input_.size())) {
    std::string().swap(input_);
  } else if (http2_.is_half_closed && (input_.empty() || !IsInputPaused())) {
    has_all_input_ = true;
    if (shape_ == Shape::kBidirectional && input_.empty()) {
      OnHalfClose();
    } else {
      Finish(Refused(RpcCode::kInternal, Cause::kInvalidRequest,
                     "the request ended without a complete message"));
    }
  }
}

void ServerCall::OnBody(std::string_view) {
  if (http2_.is_half_closed) {
    RefuseHttp(415, "this port serves only gRPC over HTTP/2");
  }
}

void ServerCall::BeginHttpResponse(int status, std::string content_type) {
  if (is_open()) {
    http2_.http_status = status;
    http2_.content_type = std::move(content_type);
    session_->Schedule(*this);
  }
}

void ServerCall::RefuseHttp(int status, const std::string& reason) {
  BeginHttpResponse(status, "text/plain");
  AppendOutput(Rope(reason + "\n"));
  Finish({});
}

// Returns the number of bytes consumed. A client that reads no responses is not read from either.
std::size_t ServerCall::DeliverMessages(std::string_view bytes) {
  std::string_view rest = bytes;
  while (WantsInput() && !IsInputPaused() && rest.size() >= kMessagePrefixBytes) {
    const std::size_t length = DecodeMessageLength(rest);
    if (const std::size_t limit = session_->options().message_bytes_max; length > limit) {
      Finish(MessageTooLarge(length, limit, list_limit_));
      break;
    }
    const std::size_t framed = kMessagePrefixBytes + length;
    if ((length > kAnonymousMessageBytesMax && !MayExpandLargeMessage()) || !ReserveInput(framed) ||
        rest.size() < framed) {
      break;
    }
    const std::string_view message = rest.substr(kMessagePrefixBytes, length);
    if (rest.front() == 0) [[likely]] {
      Deliver(message, rest.size() - framed);
    } else if (const std::optional<std::string> inflated = Decompress(message)) {
      Deliver(*inflated, rest.size() - framed);
    } else {
      break;
    }
    rest.remove_prefix(framed);
  }
  return bytes.size() - rest.size();
}

bool ServerCall::MayExpandLargeMessage() {
  if (large_messages_ == LargeMessages::kUnasked) {
    large_messages_ = LargeMessages::kAsked;
    OnLargeMessage();
  }
  return large_messages_ == LargeMessages::kAccepted;
}

void ServerCall::AcceptLargeMessages() {
  large_messages_ = LargeMessages::kAccepted;
  ResumeInput();
}

// Returns nullopt if it has finished the call or paused the input.
std::optional<std::string> ServerCall::Decompress(std::string_view message) {
  if (encoding_ == MessageEncoding::kIdentity) {
    Finish(Refused(RpcCode::kInternal, Cause::kInvalidRequest,
                   "the request is compressed but has no grpc-encoding"));
    return std::nullopt;
  }
  const std::size_t limit = session_->options().message_bytes_max;
  std::string inflated;
  RpcStatus status = Inflate(message, std::min(limit, kAnonymousMessageBytesMax), inflated);
  if (status.code == RpcCode::kResourceExhausted && limit > kAnonymousMessageBytesMax) {
    if (!MayExpandLargeMessage()) {
      return std::nullopt;
    }
    const std::size_t room = input_bytes_ + connection_->budget.Room();
    status = Inflate(message, std::min(limit, room), inflated);
    if (status.code == RpcCode::kResourceExhausted && room < limit) {
      connection_->budget.NoteRefusal();
      status = session_->options().overloaded;
    } else if (status.code == RpcCode::kResourceExhausted) {
      NoteLimitReached(Limit::kMessageSize);
    }
  }
  if (!status.ok()) {
    Finish(std::move(status));
    return std::nullopt;
  }
  return ReserveInput(inflated.size()) ? std::optional(std::move(inflated)) : std::nullopt;
}

// A stream stays charged for the input behind the message.
void ServerCall::Deliver(std::string_view message, std::size_t bytes_behind) {
  has_all_input_ = shape_ != Shape::kBidirectional;
  http2_.input_began_at = http2_.progress_at = session_->now();
  if (metrics_ != nullptr) {
    metrics_->NoteReceived(message.size());
  }
  OnMessage(message);
  if (shape_ == Shape::kBidirectional && input_bytes_ > bytes_behind) {
    connection_->budget.Release(std::exchange(input_bytes_, bytes_behind) - bytes_behind);
  }
}

void ServerCall::NoteQueue(std::size_t bytes, bool is_full) {
  if (bytes > queued_bytes_) {
    connection_->budget.Charge(bytes - queued_bytes_);
  } else if (bytes < queued_bytes_) {
    connection_->budget.Release(queued_bytes_ - bytes);
  }
  queued_bytes_ = bytes;
  const bool throttles = is_full || (bytes > 0 && !connection_->budget.HasRoomFor(bytes));
  if (std::exchange(is_throttled_, throttles) && !throttles) {
    ResumeInput();
  }
}

bool ServerCall::TryAddStateBytes(std::size_t bytes) {
  if (!connection_->budget.Admits(bytes)) {
    return false;
  }
  connection_->budget.Charge(bytes);
  state_bytes_ += bytes;
  return true;
}

void ServerCall::ResumeInput() {
  if (WantsInput()) {
    // The pause was not the client's fault.
    http2_.input_began_at = http2_.progress_at = session_->now();
    session_->Resume(*this);
  }
}

// A message is reserved whole when its length is known. Small ones were admitted with their call.
bool ServerCall::ReserveInput(std::size_t bytes) {
  constexpr std::size_t kSmallBytes = 1'024;
  if (bytes <= std::max(input_bytes_, kSmallBytes)) {
    return true;
  }
  if (!connection_->budget.Admits(bytes - input_bytes_)) {
    Finish(session_->options().overloaded);
    return false;
  }
  connection_->budget.Charge(bytes - std::exchange(input_bytes_, bytes));
  return true;
}

std::optional<std::size_t> ServerCall::Parse(std::string_view bytes,
                                             google::protobuf::Message& request) {
  constexpr std::size_t kFewFields = 8;  // Admitted with the call.
  const google::protobuf::Descriptor& type = *request.GetDescriptor();
  const DeferredList& deferred = list_limit_->deferred;
  std::optional<SplitRequest> split = SplitOffList(bytes, deferred);
  if (split && split->is_too_long) {
    NoteLimitReached(Limit::kOperations);
    Finish(deferred.refusal);
    return std::nullopt;
  }
  const std::string_view parsed = split ? std::string_view(split->rest) : bytes;
  FieldCount count = CountFields(
      parsed, type, {.list = *list_limit_, .budget_bytes = connection_->budget.total_limit()});
  if (!count.status.ok()) {
    Finish(std::move(count.status));
    return std::nullopt;
  }
  are_fields_known_ = count.are_all_known;
  // A deferred list is charged for the command that it becomes. That is never larger than the list,
  // or than half of the largest message.
  const std::size_t objects =
      count.fields * kParsedFieldBytes +
      (split ? std::min(split->elements.size(), session_->options().message_bytes_max / 2) : 0);
  if ((split || count.fields > kFewFields) &&
      !ReserveInput(std::max(input_bytes_, bytes.size()) + objects)) {
    return std::nullopt;
  }
  if (!request.ParseFromArray(parsed.data(), static_cast<int>(parsed.size()))) {
    Finish(MalformedRequest(type));
    return std::nullopt;
  }
  if (split) {
    AttachList(std::move(split->elements), deferred, request);
  }
  return bytes.size() + objects;
}

bool ServerCall::Compresses(std::size_t bytes) const {
  constexpr std::size_t kCompressedBytesMin = 512;
  return sends_gzip_ && bytes >= kCompressedBytesMin;
}

Rope ServerCall::Frame(const google::protobuf::MessageLite& message,
                       std::string_view encoded_fields) const {
  return FrameSized(message, encoded_fields, encoded_fields.size() + message.ByteSizeLong());
}

Rope ServerCall::FrameSized(const google::protobuf::MessageLite& message,
                            std::string_view encoded_fields, std::size_t length) const {
  std::string framed = EncodeMessagePrefix(false, length);
  framed.reserve(kMessagePrefixBytes + length);
  framed.append(encoded_fields).resize(kMessagePrefixBytes + length);
  message.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(framed.data()) +
                                          kMessagePrefixBytes + encoded_fields.size());
  if (Compresses(length)) [[unlikely]] {
    const std::string compressed = Gzip(std::string_view(framed).substr(kMessagePrefixBytes));
    framed = EncodeMessagePrefix(true, compressed.size()) + compressed;
  }
  return Rope(std::move(framed));
}

void ServerCall::Respond(const RpcStatus& status, const google::protobuf::MessageLite& response,
                         std::optional<std::chrono::nanoseconds> now,
                         std::string_view encoded_fields) {
  const std::size_t length = status.ok() ? encoded_fields.size() + response.ByteSizeLong() : 0;
  if (length > INT32_MAX) [[unlikely]] {
    NoteLimitReached(Limit::kResponseSize);
    return Respond(Interrupted(RpcCode::kResourceExhausted, CauseOf(Limit::kResponseSize),
                               "the response exceeds 2 GiB: ask for fewer keys"),
                   response);
  }
  Rope framed = status.ok() ? FrameSized(response, encoded_fields, length) : Rope();
  if (connection_->mailbox->IsLoopThread() && session_ != nullptr) {
    SendFramed(std::move(framed));
    if (now && metrics_ != nullptr) {
      std::exchange(metrics_, nullptr)->NoteEndedAfter(status.code, *now - started_at_);
    }
    return Finish(status);
  }
  // The response counts at once, so that other workers see it. The task's reference also keeps a
  // call whose stream has closed alive until its handler has returned.
  connection_->budget.AddBacklog(framed.size());
  PostToLoop([self = shared_from_this(), framed = std::move(framed), status = status]() mutable {
    self->connection_->budget.RemoveBacklog(framed.size());
    self->SendFramed(std::move(framed));
    self->Finish(std::move(status));
  });
}

void ServerCall::SendSerialized(Rope message, std::size_t gzip_bytes_max) {
  const bool compresses = Compresses(message.size()) && message.size() <= gzip_bytes_max;
  if (compresses) [[unlikely]] {
    message = Rope(Gzip(message.ReadAll()));
  }
  if (metrics_ != nullptr) {
    metrics_->NoteSent(message.size());
  }
  AppendOutput(Rope(EncodeMessagePrefix(compresses, message.size())));
  AppendOutput(std::move(message));
}

void ServerCall::SendFramed(Rope&& framed) {
  if (metrics_ != nullptr && !framed.empty()) {
    metrics_->NoteSent(framed.size() - kMessagePrefixBytes);
  }
  AppendOutput(std::move(framed));
}

void ServerCall::AppendOutput(Rope&& bytes) {
  if (!is_open() || bytes.empty()) {
    return;
  }
  if (output_.empty()) {
    http2_.progress_at = session_->now();
  }
  if (shape_ == Shape::kUnary) {
    connection_->budget.AddBacklog(bytes.size());
  }
  output_.Append(std::move(bytes));
  ChargeOutput();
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
    http2_.is_reset = http2_.has_sent_headers;  // Trailers cannot follow half a message.
    status_.reset();
  }
  Finish(std::move(status));
}

std::size_t ServerCall::ReadOutput(std::string& out, std::size_t bytes_max) {
  const std::size_t count = output_.Read(out, bytes_max);
  http2_.pace.NoteRead(count);
  if (output_.empty()) {
    http2_.pace.NoteProgress();
  }
  if (http2_.pace.is_reader() && output_charge_.account() != nullptr) {
    output_charge_.account()->NoteReader();
  }
  ReleaseOutput(count);
  return count;
}

void ServerCall::NotifyIfWritable() {
  if (HasRoom()) {
    OnWritable();
  }
}

void ServerCall::ReleaseOutput(std::size_t bytes) {
  if (bytes > 0) {
    ChargeOutput();
    connection_->budget.RemoveBacklog(shape_ == Shape::kUnary ? bytes : 0);
  }
}

bool ServerCall::IsOutputContended() const {
  return output_charge_.account() != nullptr ? output_charge_.account()->IsContended()
                                             : connection_->budget.total().is_full();
}

void ServerCall::ChargeOutput() {
  const std::size_t held = output_.held_bytes();
  if (output_charge_.account() != nullptr) {
    output_charge_.Resize(held);
  } else if (held > output_bytes_) {
    connection_->budget.Charge(held - std::exchange(output_bytes_, held));
  } else {
    connection_->budget.Release(std::exchange(output_bytes_, held) - held);
  }
}

const std::shared_ptr<ResponseAccount>& ServerCall::OpenAccount() {
  if (output_charge_.account() == nullptr) {
    output_charge_ = ResponseCharge(
        std::make_shared<ResponseAccount>(connection_->budget.total(), connection_->mailbox));
    if (connection_->is_reader) {
      output_charge_.account()->NoteReader();
    }
  }
  return output_charge_.account();
}

void ServerCall::Close() {
  CountEnd(RpcCode::kCancelled);
  session_ = nullptr;
  if (!output_.empty()) {
    ReleaseOutput(std::exchange(output_, {}).size());
  }
  OnClose();
}

}  // namespace firn::rpc
