// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/json_gateway.h"

#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>
#include <nlohmann/json.hpp>

#include <atomic>
#include <chrono>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "replica/etcd_rows.h"
#include "rpc/field_count.h"
#include "rpc/http/body_charge.h"
#include "rpc/http/cross_origin.h"
#include "rpc/http/http_message.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"

namespace firn::server {

// --- JSON encoding of messages and errors, matching etcd's gateway.

namespace {

using google::protobuf::Message;

// Matches etcd's gateway.
int HttpStatusOf(RpcCode code) {
  switch (code) {
    case RpcCode::kOk: return 200;
    case RpcCode::kInvalidArgument:
    case RpcCode::kFailedPrecondition:
    case RpcCode::kOutOfRange: return 400;
    case RpcCode::kUnauthenticated: return 401;
    case RpcCode::kPermissionDenied: return 403;
    case RpcCode::kNotFound: return 404;
    case RpcCode::kCancelled: return 499;
    case RpcCode::kAlreadyExists:
    case RpcCode::kAborted: return 409;
    case RpcCode::kResourceExhausted: return 429;
    case RpcCode::kUnimplemented: return 501;
    case RpcCode::kUnavailable: return 503;
    case RpcCode::kDeadlineExceeded: return 504;
    default: return 500;
  }
}

std::string ToJson(const Message& message) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  static_cast<void>(google::protobuf::util::MessageToJsonString(message, &json, options));
  return json;
}

// Treats empty input as an empty object.
RpcStatus FromJson(std::string_view json, Message& message) {
  if (json.find_first_not_of(" \t\r\n") == std::string_view::npos) {
    return RpcStatus{};
  }
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;  // As etcd does: a client may be newer.
  const auto parsed = google::protobuf::util::JsonStringToMessage(
      google::protobuf::StringPiece(json.data(), json.size()), &message, options);
  return parsed.ok() ? RpcStatus{}
                     : RpcStatus{RpcCode::kInvalidArgument, std::string(parsed.message())};
}

// Replaces invalid UTF-8, because an error message may quote the request.
std::string Dump(const nlohmann::ordered_json& json) {
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

// Clients of etcd 3.5 and earlier read `error`, and in a stream `grpc_code` and `http_code`.
// The tests of etcd 3.4 also depend on the order of the fields.
HttpResponse Failure(const RpcStatus& status) {
  return {.status = HttpStatusOf(status.code),
          .body = Dump(
              {{"error", status.message}, {"message", status.message}, {"code", status.code}})};
}

// Formats an error as the last line of a stream.
std::string StreamFailure(const RpcStatus& status) {
  const nlohmann::ordered_json error = {{"code", status.code},
                                        {"message", status.message},
                                        {"grpc_code", status.code},
                                        {"http_code", HttpStatusOf(status.code)}};
  return Dump({{"error", error}}) + "\n";
}

// Consumes the next of several concatenated objects, or the rest of `text` if there is none.
std::string_view TakeObject(std::string_view& text) {
  int depth = 0;
  bool is_text = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (is_text) {
      i += c == '\\' ? 1 : 0;
      is_text = c != '"';
    } else if (c == '"') {
      is_text = true;
    } else if (c == '{') {
      ++depth;
    } else if (c == '}' && --depth == 0) {
      const std::string_view object = text.substr(0, i + 1);
      text.remove_prefix(i + 1);
      return object;
    }
  }
  return std::exchange(text, {});
}

}  // namespace

// --- JSON calls.

// State common to unary and streaming calls. `Interface` is the handler's view of the call.
template <typename Interface>
class JsonGateway::Call : public Interface {
 public:
  Call(JsonGateway& gateway, const MethodHandler& handler, HttpRequest request,
       std::shared_ptr<ResponseWriter> writer)
      : gateway_(gateway),
        handler_(handler),
        http_(std::move(request)),
        writer_(std::move(writer)) {
    MutexLock lock(gateway_.mutex_);
    ++gateway_.open_calls_;
  }
  ~Call() override {
    MutexLock lock(gateway_.mutex_);
    if (--gateway_.open_calls_ == 0) {
      gateway_.idle_.NotifyAll();
    }
  }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  // Reads metadata from a header, with or without the grpc-gateway prefix.
  std::string Metadata(const std::string& name) const override {
    const std::string_view plain = http_.Header(name);
    return std::string(plain.empty() ? http_.Header("grpc-metadata-" + name) : plain);
  }
  Credentials GetCredentials() const override {
    return {.token = TokenFrom(Metadata("token"), Metadata("authorization")),
            .certificate_name = http_.certificate_name,
            .address = http_.address};
  }

 protected:
  // Checks the caller of a large body, counts the fields and charges them to the budget. Calls
  // `then` on a thread of the gateway, with OK if the body may be parsed. `then` must own the call.
  void AdmitBody(const std::function<void(const RpcStatus&)>& then) {
    if (http_.body.size() <= kAnonymousMessageBytesMax) {
      return then(ChargeFields());
    }
    gateway_.node_.server.guard.AdmitLargeMessage(
        {.method = handler_.method, .credentials = GetCredentials()},
        [this, then](const RpcStatus& status) {
          gateway_.threads_.Post(
              [this, then, status] { then(status.ok() ? ChargeFields() : status); });
        });
  }

  JsonGateway& gateway_;
  const MethodHandler& handler_;
  const HttpRequest http_;
  const std::shared_ptr<ResponseWriter> writer_;
  CallMetrics& metrics_ = *handler_.metrics;
  const std::chrono::nanoseconds started_at_ = gateway_.node_.server.clock.Now();

 private:
  RpcStatus ChargeFields() {
    if (http_.charge == nullptr) {
      return {};
    }
    const FieldCount count = CountJsonFields(
        http_.body, {.list = handler_.list_limit, .budget_bytes = http_.charge->budget_bytes()});
    if (!count.status.ok()) {
      return count.status;
    }
    const std::size_t decoded = http_.body.size() / 4 * 3;  // From base64.
    return http_.charge->Resize(http_.body.size() + decoded + count.fields * kParsedFieldBytes)
               ? RpcStatus{}
               : kErrTooManyRequests;
  }
};

// One request and one response.
class JsonGateway::Unary final : public Call<CallContext>,
                                 public std::enable_shared_from_this<Unary> {
 public:
  using Call::Call;

  void Begin() { AdmitBody(std::bind_front(&Unary::Answer, shared_from_this())); }

  void Post(std::function<void()> task) override { gateway_.threads_.Post(std::move(task)); }
  void End(const RpcStatus& status) override {
    const ServiceContext& server = gateway_.node_.server;
    server.counts.Count(handler_.method, status.code);
    server.counts.RecordLatency(handler_.method, server.clock.Now() - begun_);
    gateway_.threads_.Post([self = std::exchange(until_end_, nullptr), status] {
      if (status.ok()) {
        self->metrics_.NoteSent(self->response_->ByteSizeLong());
      }
      self->metrics_.NoteEnded(status.code, self->started_at_);
      self->writer_->Send(status.ok() ? HttpResponse{.body = ToJson(*self->response_)}
                                      : Failure(status));
    });
  }

 private:
  void Answer(const RpcStatus& admission) {
    if (const RpcStatus parsed = admission.ok() ? FromJson(http_.body, *message_) : RpcStatus{};
        !parsed.ok()) {
      return writer_->Send(Failure(parsed));
    }
    until_end_ = shared_from_this();
    metrics_.NoteStarted();
    if (!admission.ok()) {
      return End(admission);
    }
    metrics_.NoteReceived(message_->ByteSizeLong());
    handler_.answer(*this, *message_, *response_);
  }

  const std::unique_ptr<Message> message_{handler_.request->New()};
  const std::unique_ptr<Message> response_{handler_.response->New()};
  const std::chrono::nanoseconds begun_ = gateway_.node_.server.clock.Now();
  std::shared_ptr<Unary> until_end_;
};

// A streaming call. All requests arrive in one body, and responses may continue afterwards. One
// thread at a time works on a stream.
class JsonGateway::Stream final : public Call<Caller>, public std::enable_shared_from_this<Stream> {
 public:
  using Call::Call;

  void Begin() { AdmitBody(std::bind_front(&Stream::Open, shared_from_this())); }

 private:
  void Open(const RpcStatus& admission) {
    if (const RpcStatus parsed = admission.ok() ? ParseRequests() : admission; !parsed.ok()) {
      return writer_->Send(Failure(parsed));
    }
    metrics_.NoteStarted();
    Listen();
    if (listener_ != nullptr && requests_.empty()) {
      listener_->ReceiveEnd();
    }
    DeliverRequests();
    Run();
  }

  RpcStatus ParseRequests() {
    for (std::string_view rest = http_.body; !rest.empty();) {
      const std::string_view object = TakeObject(rest);
      if (object.find('{') == std::string_view::npos) {
        continue;  // Trailing text after the last object.
      }
      requests_.emplace_back(handler_.request->New());
      if (RpcStatus parsed = FromJson(object, *requests_.back()); !parsed.ok()) {
        return parsed;
      }
    }
    return {};
  }

  // Goes only as fast as the handler works and the client reads. Once the handler has all requests,
  // only the body remains charged.
  void DeliverRequests() {
    if (listener_ == nullptr) {
      return;
    }
    RequestListener::Queue queue = listener_->Advance();
    while (!requests_.empty() && !queue.is_full && outbox_->HasRoom()) {
      const std::size_t bytes = requests_.front()->ByteSizeLong();
      metrics_.NoteReceived(bytes);
      listener_->Receive(std::move(requests_.front()), bytes + kParsedFieldBytes);
      requests_.pop_front();
      if (requests_.empty()) {
        listener_->ReceiveEnd();
      }
      queue = listener_->Advance();
    }
    if (requests_.empty() && queue.bytes == 0 && http_.charge != nullptr) {
      http_.charge->Resize(http_.body.size());
    }
  }

  // The outbox and the writer keep the stream alive until it ends.
  void Listen() {
    const std::shared_ptr<Stream> self = shared_from_this();
    listener_ = handler_.listen(*this, outbox_);
    outbox_->Open({.wake = [self] { self->Wake(); },
                   .has_room_again =
                       [self] {
                         if (self->listener_ != nullptr) {
                           self->listener_->HasRoomAgain();
                         }
                       }});
    writer_->Listen({.has_room_again = [self] { self->Wake(); },
                     .cancelled =
                         [self] {
                           self->is_cancelled_ = true;
                           self->Wake();
                         }});
  }

  // Thread-safe.
  void Wake() {
    if (wakes_.fetch_add(1) == 0) {
      gateway_.threads_.Post([self = shared_from_this()] { self->Run(); });
    }
  }

  // Repeats if woken while running.
  void Run() {
    unsigned seen = wakes_;
    do {
      SendAll();
    } while (!wakes_.compare_exchange_strong(seen, 0));
  }

  void SendAll() {
    while (!has_ended_) {
      if (is_cancelled_) {
        return End(kErrStopped);
      }
      if (!writer_->HasRoom()) {
        return;
      }
      Outbox::Next next = outbox_->Take();
      DeliverRequests();
      if (next.end) {
        return End(*next.end);
      }
      if (!next.message) {
        return;
      }
      metrics_.NoteSent(next.message->size());
      SendOne(TextOf(next.message->ReadAll()));
    }
  }

  void SendOne(std::string json) {
    if (handler_.has_single_response) {
      writer_->Send({.body = std::move(json)});
      return Leave(RpcCode::kOk);
    }
    BeginResponse(RpcCode::kOk);
    writer_->Write("{\"result\":" + json + "}\n");
  }

  void End(const RpcStatus& status) {
    if (handler_.has_single_response) {
      writer_->Send(Failure(status));
    } else {
      BeginResponse(status.code);
      writer_->Write(status.ok() ? "" : StreamFailure(status));
      writer_->End();
    }
    Leave(is_cancelled_ ? RpcCode::kCancelled : status.code);
  }

  // The first message or error decides the HTTP status.
  void BeginResponse(RpcCode code) {
    if (!std::exchange(has_begun_, true)) {
      writer_->Begin({.status = HttpStatusOf(code)});
    }
  }

  void Leave(RpcCode code) {
    metrics_.NoteEnded(code, started_at_);
    has_ended_ = true;
    if (listener_ != nullptr) {
      listener_->Leave();
      listener_ = nullptr;
    }
    outbox_->Close();
  }

  std::string TextOf(const std::string& bytes) const {
    const std::unique_ptr<Message> message(handler_.response->New());
    static_cast<void>(message->ParseFromString(bytes));
    return ToJson(*message);
  }

  const std::shared_ptr<Outbox> outbox_ = std::make_shared<Outbox>();
  std::shared_ptr<RequestListener> listener_;
  std::deque<std::unique_ptr<Message>> requests_;  // Not yet delivered.
  bool has_begun_ = false;
  bool has_ended_ = false;
  std::atomic<bool> is_cancelled_{false};
  std::atomic<unsigned> wakes_{1};  // Pending wake-ups; 0 if no thread is running the stream.
};

// --- Routing.

JsonGateway::~JsonGateway() {
  MutexLock lock(mutex_);
  while (open_calls_ > 0) {
    idle_.Wait(mutex_);
  }
}

void JsonGateway::Handle(HttpRequest request, std::shared_ptr<ResponseWriter> writer) {
  if (!request.path.starts_with("/v3")) {
    return monitor_.Handle(std::move(request), writer);
  }
  const MethodHandler* method = methods_.Find(request.path);
  if (method == nullptr) {
    return writer->Send(Failure({RpcCode::kNotFound, "Not Found"}));
  }
  if (request.method != "POST" && request.method != "PUT" && request.method != "DELETE") {
    return writer->Send(Failure({RpcCode::kUnimplemented, "Method Not Allowed"}));
  }
  if (IsFromAnotherOrigin(request)) {
    return writer->Send(
        Failure({RpcCode::kPermissionDenied,
                 "permission denied: the request comes from a web page on another origin; "
                 "serve the page from this address or use a non-browser client"}));
  }
  gate_.Enter([this, method, request = std::move(request),
               writer = std::move(writer)](bool is_admitted) mutable {
    if (!is_admitted) {
      return writer->Send(
          Failure({RpcCode::kUnavailable,
                   "etcdserver: this member has not caught up with its cluster since it started: "
                   "try another member, or check the quorum with `firn status`"}));
    }
    if (method->listen) {
      threads_.Post(std::bind_front(
          &Stream::Begin,
          std::make_shared<Stream>(*this, *method, std::move(request), std::move(writer))));
    } else {
      threads_.Post(std::bind_front(
          &Unary::Begin,
          std::make_shared<Unary>(*this, *method, std::move(request), std::move(writer))));
    }
  });
}

}  // namespace firn::server
