// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/json_gateway.h"

#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>

#include <atomic>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "etcd/service/etcd_error.h"
#include "etcd/service/etcd_node.h"
#include "etcd/service/maintenance_methods.h"
#include "rpc/wire_format.h"
#include "server/http/http_message.h"

namespace firn::server {

// --- JSON encoding of messages and errors, matching etcd's gateway.

std::string ToJson(const google::protobuf::Message& message);
// Treats empty input as an empty object.
RpcStatus FromJson(std::string_view json, google::protobuf::Message& message);
// Returns `text` as a quoted JSON string.
std::string Quoted(const std::string& text);

HttpResponse Failure(const RpcStatus& status);
// Formats an error as the last line of a stream.
std::string StreamFailure(const RpcStatus& status);

// Consumes the next of several concatenated objects, or the rest of `text` if there is none.
std::string_view TakeObject(std::string_view& text);

namespace {

using google::protobuf::Message;

// Matches etcd's gateway.
int HttpStatusOf(RpcCode code) {
  switch (code) {
    case RpcCode::kOk: return 200;
    case RpcCode::kInvalidArgument:
    case RpcCode::kOutOfRange: return 400;
    case RpcCode::kUnauthenticated: return 401;
    case RpcCode::kPermissionDenied: return 403;
    case RpcCode::kNotFound: return 404;
    case RpcCode::kCancelled: return 408;
    case RpcCode::kAlreadyExists:
    case RpcCode::kAborted: return 409;
    case RpcCode::kFailedPrecondition: return 412;
    case RpcCode::kResourceExhausted: return 429;
    case RpcCode::kUnimplemented: return 501;
    case RpcCode::kUnavailable: return 503;
    case RpcCode::kDeadlineExceeded: return 504;
    default: return 500;
  }
}

}  // namespace

std::string ToJson(const Message& message) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  static_cast<void>(google::protobuf::util::MessageToJsonString(message, &json, options));
  return json;
}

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

std::string Quoted(const std::string& text) {
  etcdserverpb::LeaseGrantResponse holder;
  holder.set_error(text);
  const std::string json = ToJson(holder);  // {"error":"…"}
  constexpr std::string_view kBefore = "{\"error\":";
  return text.empty() ? "\"\"" : json.substr(kBefore.size(), json.size() - kBefore.size() - 1);
}

HttpResponse Failure(const RpcStatus& status) {
  const std::string text = Quoted(status.message);
  return {.status = HttpStatusOf(status.code),
          .body = "{\"error\":" + text + ",\"message\":" + text +
                  ",\"code\":" + std::to_string(static_cast<int>(status.code)) + "}"};
}

std::string StreamFailure(const RpcStatus& status) {
  const int http = HttpStatusOf(status.code);
  return "{\"error\":{\"grpc_code\":" + std::to_string(static_cast<int>(status.code)) +
         ",\"http_code\":" + std::to_string(http) + ",\"message\":" + Quoted(status.message) +
         "}}\n";
}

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

// --- Routing and monitoring endpoints.

void JsonGateway::Handle(HttpRequest request, std::shared_ptr<ResponseWriter> writer) {
  if (request.method == "GET" || request.method == "HEAD") {
    return pages_.Post([this, path = std::move(request.path), query = std::move(request.query),
                        writer = std::move(writer)] { writer->Send(Page(path, query)); });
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
                 "permission denied: a browser's page of another origin sends this "
                 "request; serve the page from this address, or ask from a program"}));
  }
  gate_.Enter([this, method, request = std::move(request),
               writer = std::move(writer)](bool is_admitted) mutable {
    if (!is_admitted) {
      return writer->Send(
          Failure({RpcCode::kUnavailable,
                   "etcdserver: this member has not caught up with its cluster since it started: "
                   "ask another member, or check the quorum with `firn status`"}));
    }
    calls_.Start(*method, std::move(request), std::move(writer));
  });
}

HttpResponse JsonGateway::Page(const std::string& path, const std::string& query) const {
  if (path == "/version") {
    return {.body = std::string("{\"etcdserver\":\"") + kEtcdVersion + "\",\"etcdcluster\":\"" +
                    kEtcdClusterVersion + "\"}"};
  }
  const bool is_serializable = ("&" + query + "&").find("&serializable=true&") != std::string::npos;
  if (path == "/livez" || (path == "/health" && is_serializable)) {
    return Health(Probe::kLiveness);
  }
  if (path == "/health" || path == "/readyz") {
    return Health(Probe::kReadiness);
  }
  if (path == "/metrics") {
    return {.type = "text/plain; version=0.0.4; charset=utf-8", .body = Metrics()};
  }
  return Failure({RpcCode::kNotFound, "Not Found"});
}

// Liveness ignores the quorum: restarting a healthy survivor would not bring it back.
HttpResponse JsonGateway::Health(Probe probe) const {
  const ReplicaStatus status = node_.node.replica.Status();
  const std::string reason = status.failure                  ? status.failure->Describe()
                             : probe == Probe::kLiveness     ? ""
                             : status.raft.leader.value == 0 ? "RAFT NO LEADER"
                             : status.is_catching_up         ? "CATCHING UP"
                                                             : "";
  return {.status = reason.empty() ? 200 : 503,
          .body = std::string("{\"health\":\"") + (reason.empty() ? "true" : "false") +
                  "\",\"reason\":" + Quoted(reason) + "}"};
}

// Firn's metrics, plus the etcd metrics that alerts commonly use.
std::string JsonGateway::Metrics() const {
  const ReplicaStatus status = node_.node.replica.Status();
  const auto gauge = [](const std::string& name, const std::string& help, std::int64_t value) {
    return "# HELP " + name + " " + help + "\n# TYPE " + name + " gauge\n" + name + " " +
           std::to_string(value) + "\n";
  };
  return render_metrics_() +
         gauge("etcd_server_has_leader", "Whether this node knows a leader.",
               status.raft.leader.value != 0 ? 1 : 0) +
         gauge("etcd_server_is_leader", "Whether this node leads.",
               status.raft.role == RaftRole::kLeader ? 1 : 0) +
         gauge("etcd_mvcc_db_total_size_in_bytes", "Bytes in tables and memtables.",
               StoredBytes(*node_.node.replica.engine()));
}

// --- JSON calls.

namespace {

using google::protobuf::Message;

}  // namespace

// State common to unary and streaming calls.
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

  // Reads metadata from a header, with or without the grpc-gateway prefix.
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

// A streaming call. All requests arrive in one body, and responses may continue afterwards. One
// thread at a time works on a stream.
class JsonCalls::Stream final : public Caller, public std::enable_shared_from_this<Stream> {
 public:
  template <typename... Arguments>
  explicit Stream(Arguments&&... arguments) : call_(std::forward<Arguments>(arguments)...) {}

  void Begin() {
    std::vector<std::unique_ptr<Message>> requests;
    for (std::string_view rest = call_.body(); !rest.empty();) {
      const std::string_view object = TakeObject(rest);
      if (object.find('{') == std::string_view::npos) {
        continue;  // Trailing text after the last object.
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
  // The outbox and the writer keep the stream alive until it ends.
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

  // Thread-safe.
  void Wake() {
    if (wakes_.fetch_add(1) == 0) {
      call_.threads().Post([self = shared_from_this()] { self->Run(); });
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
  std::atomic<unsigned> wakes_{1};  // Pending wake-ups; 0 if no thread is running the stream.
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
