// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/json_gateway.h"

#include <google/protobuf/message.h>

#include <atomic>
#include <chrono>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "rpc/field_count.h"
#include "rpc/http/body_charge.h"
#include "rpc/http/cross_origin.h"
#include "rpc/http/http_message.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/json_encoding.h"
#include "server/service/call_context.h"
#include "server/service/freed_memory.h"
#include "server/service/guarded_stream.h"
#include "server/service/outbox.h"

namespace firn::server {

namespace {

// Clients older than 3.4 use the /v3beta prefix.
const BoundMethod* FindByPath(const MethodTable& methods, std::string_view path) {
  for (const std::string_view version : {"/v3", "/v3beta"}) {
    if (path.starts_with(version) && path.substr(version.size()).starts_with('/')) {
      return methods.FindJson(path.substr(version.size()));
    }
  }
  return nullptr;
}

}  // namespace

// State common to unary and streaming calls. `Interface` is the handler's view of the call.
template <typename Interface>
class JsonGateway::Call : public Interface {
 public:
  Call(JsonGateway& gateway, const BoundMethod& method, rpc::HttpRequest request,
       std::shared_ptr<rpc::ResponseWriter> writer)
      : Interface(method),
        gateway_(gateway),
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
  std::string_view Metadata(std::string_view name) const override {
    const std::string_view plain = http_.Header(name);
    return plain.empty() ? http_.Header("grpc-metadata-" + std::string(name)) : plain;
  }
  Credentials GetCredentials() const override {
    return {
        .token = TokenFrom(std::string(Metadata("token")), std::string(Metadata("authorization"))),
        .certificate_name = http_.certificate_name,
        .address = http_.address,
        .is_trusted = IsTrustedRequest(http_.trust, http_.headers, this->method().row.path)};
  }

 protected:
  // Checks the caller of a large body, counts the fields and charges them to the budget. Calls
  // `then` on a thread of the gateway, with OK if the body may be parsed. `then` must own the call.
  void AdmitBody(const std::function<void(const rpc::RpcStatus&)>& then) {
    if (http_.body.size() <= rpc::kAnonymousMessageBytesMax) {
      return then(ChargeFields());
    }
    this->method().AdmitLargeMessage(
        GetCredentials(), false, [this, then](const rpc::RpcStatus& status) {
          gateway_.lane_.Submit(
              [this, then, status] { then(status.ok() ? ChargeFields() : status); });
        });
  }

  JsonGateway& gateway_;
  const rpc::HttpRequest http_;
  const std::shared_ptr<rpc::ResponseWriter> writer_;
  rpc::CallMetrics& metrics_ = *this->method().metrics;
  const std::chrono::nanoseconds started_at_ = this->method().counts->Now();

 private:
  rpc::RpcStatus ChargeFields() {
    if (http_.charge == nullptr) {
      return {};
    }
    const rpc::FieldCount count = rpc::CountJsonFields(
        http_.body,
        {.list = this->method().list_limit, .budget_bytes = http_.charge->budget_bytes()});
    if (!count.status.ok()) {
      return count.status;
    }
    const std::size_t decoded = http_.body.size() / 4 * 3;  // From base64.
    return http_.charge->Resize(http_.body.size() + decoded + count.fields * rpc::kParsedFieldBytes)
               ? rpc::RpcStatus{}
               : kErrTooManyRequests;
  }
};

// One request and one response.
class JsonGateway::Unary final : public Call<CallContext>,
                                 public std::enable_shared_from_this<Unary> {
 public:
  using Call::Call;

  void Begin() {
    // The message, its serialization, and base64 in a string that grows by doubling.
    SetResponseCost({.free_bytes = 1'024, .copies = 5});
    AdmitBody(std::bind_front(&Unary::Answer, shared_from_this()));
  }

  void Post(std::function<void()> task) override { gateway_.lane_.Submit(std::move(task)); }
  bool IsAbandoned() const override { return writer_->account()->is_closed(); }
  void End(const rpc::RpcStatus& status) override {
    RecordEnd(status, method().counts->Now() - started_at_);
    gateway_.lane_.Submit([self = std::exchange(until_end_, nullptr), status] {
      if (status.ok()) {
        self->metrics_.NoteSent(self->exchange_->response().ByteSizeLong());
      }
      self->metrics_.NoteEnded(status.code, self->started_at_);
      self->writer_->Send(status.ok()
                              ? rpc::HttpResponse{.body = ToJson(self->exchange_->response())}
                              : JsonFailure(status));
      self->exchange_->DropResponse();
      ReturnFreedMemory(self->reservation());
      self->reservation().Resize(0);
    });
  }

 private:
  Exchange& exchange() override { return *exchange_; }
  const std::shared_ptr<rpc::ResponseAccount>& account() override { return writer_->account(); }

  void Answer(const rpc::RpcStatus& admission) {
    if (const rpc::RpcStatus parsed =
            admission.ok() ? FromJson(http_.body, exchange_->request()) : rpc::RpcStatus{};
        !parsed.ok()) {
      return writer_->Send(JsonFailure(parsed));
    }
    until_end_ = shared_from_this();
    metrics_.NoteStarted();
    if (!admission.ok()) {
      return End(admission);
    }
    metrics_.NoteReceived(exchange_->request().ByteSizeLong());
    Start();
  }

  const std::unique_ptr<Exchange> exchange_ = method().row.handler.new_exchange();
  std::shared_ptr<Unary> until_end_;
};

// A streaming call. All requests arrive in one body, and responses may continue afterwards. One
// thread at a time works on a stream.
class JsonGateway::Stream final : public Call<IncomingCall>,
                                  public std::enable_shared_from_this<Stream> {
 public:
  using Call::Call;

  void Begin() { AdmitBody(std::bind_front(&Stream::Open, shared_from_this())); }

 private:
  void Open(const rpc::RpcStatus& admission) {
    if (const rpc::RpcStatus parsed = admission.ok() ? ParseRequests() : admission; !parsed.ok()) {
      return writer_->Send(JsonFailure(parsed));
    }
    metrics_.NoteStarted();
    Listen();
    if (stream_ != nullptr && requests_.empty()) {
      stream_->ReceiveEnd();
    }
    DeliverRequests();
    Run();
  }

  rpc::RpcStatus ParseRequests() {
    for (std::string_view rest = http_.body; !rest.empty();) {
      const std::string_view object = TakeObject(rest);
      if (!object.contains('{')) {
        continue;  // Trailing text after the last object.
      }
      requests_.emplace_back(method().row.handler.request().New());
      if (rpc::RpcStatus parsed = FromJson(object, *requests_.back()); !parsed.ok()) {
        return parsed;
      }
    }
    return {};
  }

  // Goes only as fast as the handler works and the client reads. Once the handler has all requests,
  // only the body remains charged.
  void DeliverRequests() {
    if (stream_ == nullptr) {
      return;
    }
    GuardedStream::Queue queue = stream_->Advance();
    while (!requests_.empty() && !queue.is_full && outbox_->HasRoom()) {
      const std::size_t bytes = requests_.front()->ByteSizeLong();
      metrics_.NoteReceived(bytes);
      stream_->Receive(std::move(requests_.front()), bytes + rpc::kParsedFieldBytes);
      requests_.pop_front();
      if (requests_.empty()) {
        stream_->ReceiveEnd();
      }
      queue = stream_->Advance();
    }
    if (requests_.empty() && queue.bytes == 0 && http_.charge != nullptr) {
      http_.charge->Resize(http_.body.size());
    }
  }

  // The outbox and the writer keep the stream alive until it ends.
  void Listen() {
    const std::shared_ptr<Stream> self = shared_from_this();
    stream_ = GuardedStream::Open(*this, outbox_);
    outbox_->Open({.wake = [self] { self->Wake(); },
                   .has_room_again =
                       [self] {
                         if (self->stream_ != nullptr) {
                           self->stream_->HasRoomAgain();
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
      gateway_.lane_.Submit([self = shared_from_this()] { self->Run(); });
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
    if (method().row.handler.type == RpcType::kUnary) {
      writer_->Send({.body = std::move(json)});
      return Leave(rpc::RpcCode::kOk);
    }
    BeginResponse(rpc::RpcCode::kOk);
    std::string line = "{\"result\":";
    line.reserve(line.size() + json.size() + 2);
    writer_->Write(std::move(line.append(json).append("}\n")));
  }

  void End(const rpc::RpcStatus& status) {
    if (method().row.handler.type == RpcType::kUnary) {
      writer_->Send(JsonFailure(status));
    } else {
      BeginResponse(status.code);
      writer_->Write(status.ok() ? "" : StreamFailure(status));
      writer_->End();
    }
    Leave(is_cancelled_ ? rpc::RpcCode::kCancelled : status.code);
  }

  // The first message or error decides the HTTP status.
  void BeginResponse(rpc::RpcCode code) {
    if (!std::exchange(has_begun_, true)) {
      writer_->Begin({.status = HttpStatusOf(code)});
    }
  }

  void Leave(rpc::RpcCode code) {
    metrics_.NoteEnded(code, started_at_);
    has_ended_ = true;
    if (stream_ != nullptr) {
      stream_->Leave();
      stream_ = nullptr;
    }
    outbox_->Close();
  }

  std::string TextOf(const std::string& bytes) const {
    const std::unique_ptr<google::protobuf::Message> message(method().row.handler.response().New());
    static_cast<void>(message->ParseFromString(bytes));
    return ToJson(*message);
  }

  static constexpr std::size_t kJsonExpansion = 3;

  const std::shared_ptr<Outbox> outbox_ =
      std::make_shared<Outbox>(writer_->account(), kJsonExpansion);
  std::shared_ptr<GuardedStream> stream_;
  std::deque<std::unique_ptr<google::protobuf::Message>> requests_;  // Not yet delivered.
  bool has_begun_ = false;
  bool has_ended_ = false;
  std::atomic<bool> is_cancelled_{false};
  std::atomic<unsigned> wakes_{1};  // Pending wake-ups; 0 if no thread is running the stream.
};

JsonGateway::~JsonGateway() {
  MutexLock lock(mutex_);
  while (open_calls_ > 0) {
    idle_.Wait(mutex_);
  }
}

void JsonGateway::Handle(rpc::HttpRequest request, std::shared_ptr<rpc::ResponseWriter> writer) {
  const BoundMethod* method = FindByPath(methods_, request.path);
  if (method == nullptr) {
    return writer->Send(JsonFailure({rpc::RpcCode::kNotFound, "Not Found"}));
  }
  if (request.method != "POST" && request.method != "PUT" && request.method != "DELETE") {
    return writer->Send(JsonFailure({rpc::RpcCode::kUnimplemented, "Method Not Allowed"}));
  }
  if (rpc::IsFromAnotherOrigin(request)) {
    return writer->Send(
        JsonFailure({rpc::RpcCode::kPermissionDenied,
                     "permission denied: the request comes from a web page on another origin; "
                     "serve the page from this address or use a non-browser client"}));
  }
  gate_.Enter([this, method, request = std::move(request),
               writer = std::move(writer)](bool is_admitted) mutable {
    if (!is_admitted) {
      return writer->Send(JsonFailure({rpc::RpcCode::kUnavailable, kNotCaughtUp}));
    }
    if (method->row.handler.new_stream != nullptr) {
      lane_.Submit(std::bind_front(
          &Stream::Begin,
          std::make_shared<Stream>(*this, *method, std::move(request), std::move(writer))));
    } else {
      lane_.Submit(std::bind_front(
          &Unary::Begin,
          std::make_shared<Unary>(*this, *method, std::move(request), std::move(writer))));
    }
  });
}

}  // namespace firn::server
