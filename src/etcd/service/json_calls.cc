// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/json_calls.h"

#include <atomic>
#include <string_view>
#include <utility>
#include <vector>

#include "etcd/service/etcd_error.h"
#include "etcd/service/json_text.h"

namespace firn::server {
namespace {

using google::protobuf::Message;

}  // namespace

// What both kinds know: who calls, and where the answer goes.
class JsonCalls::Call {
 public:
  Call(JsonCalls& calls, const MethodHandler& method, HttpRequest request,
       std::shared_ptr<ResponseWriter> writer)
      : calls_(calls), method_(method), request_(std::move(request)), writer_(std::move(writer)) {
    calls_.Add();
  }
  ~Call() { calls_.Remove(); }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  // Metadata are headers, with or without the prefix of gRPC's gateway.
  std::string MetadataOf(const std::string& name) const {
    const std::string_view plain = request_.Header(name);
    return std::string(plain.empty() ? request_.Header("grpc-metadata-" + name) : plain);
  }
  Credentials CredentialsOf() const {
    return {.token = TokenFrom(MetadataOf("token"), MetadataOf("authorization")),
            .certificate_name = request_.certificate_name,
            .address = request_.address};
  }

  WorkerPool& threads() const { return calls_.threads_; }
  const MethodHandler& method() const { return method_; }
  const std::string& body() const { return request_.body; }
  ResponseWriter& writer() const { return *writer_; }

 private:
  JsonCalls& calls_;
  const MethodHandler& method_;
  const HttpRequest request_;
  const std::shared_ptr<ResponseWriter> writer_;
};

// One request and one response.
class JsonCalls::Once final : public CallContext, public std::enable_shared_from_this<Once> {
 public:
  template <typename... Arguments>
  explicit Once(Arguments&&... arguments) : call_(std::forward<Arguments>(arguments)...) {}

  void Begin() {
    if (const RpcStatus parsed = FromJson(call_.body(), *asked_); !parsed.ok()) {
      return call_.writer().Send(Failure(parsed));
    }
    const std::shared_ptr<Once> held = shared_from_this();  // It may end before this returns.
    until_end_ = held;
    call_.method().answer(*this, *asked_, *response_);
  }

  std::string Metadata(const std::string& name) const override { return call_.MetadataOf(name); }
  Credentials GetCredentials() const override { return call_.CredentialsOf(); }
  void Post(std::function<void()> task) override { call_.threads().Post(std::move(task)); }
  void End(const RpcStatus& status) override {
    call_.threads().Post([self = std::exchange(until_end_, nullptr), status] {
      self->call_.writer().Send(status.ok() ? HttpResponse{.body = ToJson(*self->response_)}
                                            : Failure(status));
    });
  }

 private:
  const Call call_;
  const std::unique_ptr<Message> asked_{call_.method().request->New()};
  const std::unique_ptr<Message> response_{call_.method().response->New()};
  std::shared_ptr<Once> until_end_;
};

// Both sides go on speaking, though the client has said all that it will. What is done for a stream
// is done by one thread at a time.
class JsonCalls::Stream final : public Caller, public std::enable_shared_from_this<Stream> {
 public:
  template <typename... Arguments>
  explicit Stream(Arguments&&... arguments) : call_(std::forward<Arguments>(arguments)...) {}

  void Begin() {
    std::vector<std::unique_ptr<Message>> requests;
    for (std::string_view rest = call_.body(); !rest.empty();) {
      const std::string_view object = TakeObject(rest);
      if (object.find('{') == std::string_view::npos) {
        continue;  // What stands after the last.
      }
      requests.emplace_back(call_.method().request->New());
      if (const RpcStatus parsed = FromJson(object, *requests.back()); !parsed.ok()) {
        return call_.writer().Send(Failure(parsed));
      }
    }
    if (!call_.method().answers_once) {
      call_.writer().Begin({});
    }
    Listen();
    for (const std::unique_ptr<Message>& request : requests) {
      if (listener_ != nullptr) {
        listener_->Receive(*request);
      }
    }
    if (listener_ != nullptr) {
      listener_->ReceiveEnd();
    }
    Run();
  }

  std::string Metadata(const std::string& name) const override { return call_.MetadataOf(name); }
  Credentials GetCredentials() const override { return call_.CredentialsOf(); }

 private:
  // Outbox and writer hold the stream until it has ended.
  void Listen() {
    const std::shared_ptr<Stream> self = shared_from_this();
    listener_ = call_.method().listen(*this, outbox_);
    outbox_->Open({.wake = [self] { self->Wake(); },
                   .has_room_again =
                       [self] {
                         if (self->listener_ != nullptr) {
                           self->listener_->HasRoomAgain();
                         }
                       }});
    call_.writer().Listen({.has_room_again = [self] { self->Wake(); },
                           .cancelled =
                               [self] {
                                 self->is_cancelled_ = true;
                                 self->Wake();
                               }});
  }

  // Any thread.
  void Wake() {
    if (wakes_.fetch_add(1) == 0) {
      call_.threads().Post([self = shared_from_this()] { self->Run(); });
    }
  }

  // Goes on for as long as it is woken meanwhile.
  void Run() {
    unsigned seen = wakes_;
    do {
      SendAll();
    } while (!wakes_.compare_exchange_strong(seen, 0));
  }

  void SendAll() {
    while (!has_ended_) {
      if (is_cancelled_) {
        return End(StatusOf(EtcdError::kStopped));
      }
      if (!call_.writer().HasRoom()) {
        return;
      }
      Outbox::Next next = outbox_->Take();
      if (next.end) {
        return End(*next.end);
      }
      if (!next.message) {
        return;
      }
      SendOne(TextOf(next.message->ReadAll()));
    }
  }

  void SendOne(std::string json) {
    if (call_.method().answers_once) {
      call_.writer().Send({.body = std::move(json)});
      return Leave();
    }
    call_.writer().Write("{\"result\":" + json + "}\n");
  }

  void End(const RpcStatus& status) {
    if (call_.method().answers_once) {
      call_.writer().Send(Failure(status));
    } else {
      call_.writer().Write(status.ok() ? "" : StreamFailure(status));
      call_.writer().End();
    }
    Leave();
  }

  void Leave() {
    has_ended_ = true;
    if (listener_ != nullptr) {
      listener_->Leave();
      listener_ = nullptr;
    }
    outbox_->Close();
  }

  std::string TextOf(const std::string& bytes) const {
    const std::unique_ptr<Message> message(call_.method().response->New());
    static_cast<void>(message->ParseFromString(bytes));
    return ToJson(*message);
  }

  const Call call_;
  const std::shared_ptr<Outbox> outbox_ = std::make_shared<Outbox>();
  std::shared_ptr<RequestListener> listener_;
  bool has_ended_ = false;
  std::atomic<bool> is_cancelled_{false};
  std::atomic<unsigned> wakes_{1};  // Since it was last seen to; 0: no thread is at it.
};

JsonCalls::~JsonCalls() {
  MutexLock lock(mutex_);
  while (under_way_ > 0) {
    changed_.Wait(mutex_);
  }
}

void JsonCalls::Start(const MethodHandler& method, HttpRequest request,
                      std::shared_ptr<ResponseWriter> writer) {
  if (method.listen) {
    threads_.Post([stream = std::make_shared<Stream>(*this, method, std::move(request),
                                                     std::move(writer))] { stream->Begin(); });
  } else {
    threads_.Post([once = std::make_shared<Once>(*this, method, std::move(request),
                                                 std::move(writer))] { once->Begin(); });
  }
}

void JsonCalls::Add() {
  MutexLock lock(mutex_);
  ++under_way_;
}

void JsonCalls::Remove() {
  MutexLock lock(mutex_);
  if (--under_way_ == 0) {
    changed_.NotifyAll();
  }
}

}  // namespace firn::server
