// SPDX-License-Identifier: Apache-2.0
//
// One gRPC call. Services derive from ServerCall, which splits the request
// into messages and buffers the response; Http2Session moves the bytes.
//
// A call belongs to the event loop of its connection, and nothing in it may block. The session
// holds a reference until the stream closes. A handler that works asynchronously holds one too.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "net/accepted_socket.h"
#include "net/event_loop.h"
#include "rpc/call_metrics.h"
#include "rpc/field_count.h"
#include "rpc/http2_stream.h"
#include "rpc/request_budget.h"
#include "rpc/response_account.h"
#include "rpc/rope.h"
#include "rpc/wire_format.h"

namespace google::protobuf {
class Message;
class MessageLite;
}  // namespace google::protobuf

namespace firn::rpc {

class Http2Session;
class ServerCall;

// A larger message is buffered, decompressed and parsed only for a caller whose identity is known.
inline constexpr std::size_t kAnonymousMessageBytesMax = std::size_t{16} << 10;
// Counts a larger message for a method that needs no login, and returns the answer.
RpcStatus AnonymousMessageTooLarge();

struct CallFactory : std::function<std::shared_ptr<ServerCall>()> {
  using function::function;
  // Optional. Also counts the calls that the session rejects. Must outlive the server.
  CallMetrics* metrics = nullptr;
  ListLimit list_limit{};
};
// Keyed by "/package.Service/Method". The empty path handles unlisted methods.
using MethodMap = std::map<std::string, CallFactory, std::less<>>;

// Shared by a connection's calls, which may keep it alive after the connection closes.
struct ConnectionState {
  ConnectionBudget budget;
  const std::shared_ptr<net::LoopMailbox> mailbox;
  // The client's identity. Only the transport sets it, before the first call.
  std::string address{};
  std::string certificate_name{};  // The verified common name, or empty.
  bool has_certificate = false;    // A verified one, even if it names no user.
  net::Trust trust = net::Trust::kNone;
  net::AddressList list =
      net::AddressList::kOnly;         // The first serves only gRPC, the second no gRPC.
  std::atomic<bool> is_reader{false};  // See ReadPace.
};

class ServerCall : public std::enable_shared_from_this<ServerCall> {
 public:
  enum class Shape : std::uint8_t { kUnary, kServerStreaming, kBidirectional };

  explicit ServerCall(Shape shape) : shape_(shape) {}
  virtual ~ServerCall();
  ServerCall(const ServerCall&) = delete;
  ServerCall& operator=(const ServerCall&) = delete;

  // Any thread may use these from OnStart on.

  // Returns the first value of a request header, or an empty string.
  std::string_view FindMetadata(std::string_view name) const;
  const MetadataList& metadata() const { return metadata_; }
  const ConnectionState& connection() const { return *connection_; }
  ConnectionBudget& budget() { return connection_->budget; }
  std::weak_ptr<const ConnectionState> weak_connection() const { return connection_; }
  void PostToLoop(std::function<void()> task) const;
  // Answers a unary call, once. The response is ignored unless the status is OK. A caller that has
  // just read the clock passes `now`.
  void Respond(const RpcStatus& status, const google::protobuf::MessageLite& response,
               std::optional<std::chrono::nanoseconds> now = std::nullopt,
               std::string_view encoded_fields = {});
  // Serializes a response for SendFramed. Its `encoded_fields` precede those of `message`.
  Rope Frame(const google::protobuf::MessageLite& message,
             std::string_view encoded_fields = {}) const;

  // These belong to the loop. Sending to a call that has ended does nothing.

  void SendFramed(Rope&& framed);
  // A message above `gzip_bytes_max` is never compressed.
  void SendSerialized(Rope message, std::size_t gzip_bytes_max = SIZE_MAX);
  // Ends the call after the messages sent so far.
  void Finish(RpcStatus status);
  // Ends the call now. A client that is in the middle of the response sees kCancelled.
  void Abort(RpcStatus status);
  // Runs the task now, or once the client has taken enough of its responses.
  void RunWhenWritable(std::function<void()> task);

  // If this is false, the producer should wait for OnWritable.
  bool HasRoom() const { return output_.size() < kOutputBytes; }
  bool is_open() const { return session_ != nullptr && !status_; }

  // These are for the session, not for services.

  // What the headers of an admitted request say.
  struct RequestHeaders {
    MetadataList metadata;
    MessageEncoding encoding = MessageEncoding::kIdentity;
    bool accepts_gzip = false;
    const ListLimit* list_limit = nullptr;
    std::size_t state_bytes = 0;  // Charged to the budget for as long as the call exists.
  };
  // Comes first. `metrics` may be null.
  void AttachTo(Http2Session& session, std::shared_ptr<ConnectionState> state,
                CallMetrics* metrics);
  // Calls OnStart. The session finishes a rejected call instead.
  void BeginRequest(RequestHeaders headers);
  void ReceiveData(std::string_view bytes);
  // Answers a request that is not a gRPC call.
  void RefuseHttp(int status, const std::string& reason);
  // Moves response bytes to the end of `out`, and returns how many.
  std::size_t ReadOutput(std::string& out, std::size_t bytes_max);
  void NotifyIfWritable();
  void Close();

  Http2Stream& http2() { return http2_; }
  const Http2Stream& http2() const { return http2_; }
  Shape shape() const { return shape_; }
  bool WantsInput() const { return is_open() && !has_all_input_; }
  bool IsInputPaused() const {
    return !HasRoom() || is_throttled_ || large_messages_ == LargeMessages::kAsked;
  }
  bool sends_gzip() const { return sends_gzip_; }
  bool has_pending_input() const { return !input_.empty(); }
  bool has_pending_output() const { return !output_.empty(); }
  // See ResponseAccount::IsContended. Requires pending output, so that no worker opens the account.
  bool IsOutputContended() const;
  // See ResponseAccount::CheckOverrun. Requires pending output too.
  bool CheckOverrun(std::chrono::nanoseconds now) const {
    return output_charge_.account() != nullptr && output_charge_.account()->CheckOverrun(now);
  }
  // The memory that the request which is arriving holds.
  std::size_t reserved_input_bytes() const {
    return http2_.is_grpc ? input_bytes_ : http2_.received_bytes;
  }
  const std::optional<RpcStatus>& final_status() const { return status_; }

 protected:
  // Counts the fields, charges them to the budget, and only then parses. Returns the memory that
  // the request takes. Finishes the call and returns nullopt if it is invalid or above a limit.
  std::optional<std::size_t> Parse(std::string_view bytes, google::protobuf::Message& request);
  // See FieldCount::are_all_known. Refers to the last request that was parsed.
  bool are_fields_known() const { return are_fields_known_; }
  // Opens the account on first use, which must precede all output. Without one the output counts
  // against the connection, which suits short responses. For the thread that owns the call.
  const std::shared_ptr<ResponseAccount>& OpenAccount();
  // Charges the connection until the call is destroyed, unless its budget has no room.
  bool TryAddStateBytes(std::size_t bytes);
  // Answers OnLargeMessage, for the rest of the call.
  void AcceptLargeMessages();
  // Charges a stream for the requests that wait in its service. Flow control stops the client while
  // the queue is full, or while the budget has no room to double the queue.
  void NoteQueue(std::size_t bytes, bool is_full);
  // For a request that is not a gRPC call: SendFramed sends the body as it is, Finish ends it, and
  // an error resets the stream.
  void BeginHttpResponse(int status, std::string content_type);
  // kCancelled unless the call was finished.
  RpcCode outcome() const { return status_ ? status_->code : RpcCode::kCancelled; }

 private:
  static constexpr std::size_t kOutputBytes = std::size_t{64} << 10;

  enum class LargeMessages : std::uint8_t { kUnasked, kAsked, kAccepted };

  virtual void OnStart() {}
  // The next message exceeds kAnonymousMessageBytesMax. Input pauses until the call finishes or
  // calls AcceptLargeMessages.
  virtual void OnLargeMessage() { Finish(AnonymousMessageTooLarge()); }
  // The bytes are valid until this returns. Called once, unless the call is bidirectional.
  virtual void OnMessage(std::string_view) {}
  // The client of a bidirectional call has sent its last message.
  virtual void OnHalfClose() {}
  // Replaces the three above if the request is not a gRPC call. The stream is half-closed for the
  // last part, which may be empty.
  virtual void OnBody(std::string_view);
  virtual void OnWritable() {}
  // The stream has closed, with or without a response. Nothing is called after this.
  virtual void OnClose() {}

  std::size_t DeliverMessages(std::string_view bytes);
  bool MayExpandLargeMessage();
  std::optional<std::string> Decompress(std::string_view message);
  void Deliver(std::string_view message, std::size_t bytes_behind);
  bool ReserveInput(std::size_t bytes);
  void ResumeInput();
  // `length` is the size of `encoded_fields` plus what ByteSizeLong has just returned.
  Rope FrameSized(const google::protobuf::MessageLite& message, std::string_view encoded_fields,
                  std::size_t length) const;
  bool Compresses(std::size_t bytes) const;
  void AppendOutput(Rope&& bytes);
  void CountEnd(RpcCode code);
  void ReleaseOutput(std::size_t bytes);
  void ChargeOutput();

  const Shape shape_;
  std::shared_ptr<ConnectionState> connection_;
  const ListLimit* list_limit_ = nullptr;
  MetadataList metadata_;
  MessageEncoding encoding_ = MessageEncoding::kIdentity;
  bool sends_gzip_ = false;
  // Charged to the budget, as are input_bytes_ and output_.
  std::size_t state_bytes_ = 0;
  std::size_t queued_bytes_ = 0;

  Http2Session* session_ = nullptr;  // Null once the stream has closed.
  CallMetrics* metrics_ = nullptr;   // Null once the call has ended.
  std::chrono::nanoseconds started_at_{0};
  Http2Stream http2_;

  std::string input_;  // A partial message, or messages held back while the input is paused.
  std::size_t input_bytes_ = 0;
  LargeMessages large_messages_ = LargeMessages::kUnasked;
  bool is_throttled_ = false;
  bool has_all_input_ = false;
  bool are_fields_known_ = false;

  Rope output_;
  ResponseCharge output_charge_;
  std::size_t output_bytes_ = 0;  // Charged to the connection instead.
  std::optional<RpcStatus> status_;
};

}  // namespace firn::rpc
