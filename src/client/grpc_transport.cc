// SPDX-License-Identifier: Apache-2.0
//
// A call in flight owns itself while gRPC uses it, and is also registered in a set so that it can
// be cancelled.
#include "client/grpc_transport.h"

#include <grpc/support/log.h>
#include <grpcpp/alarm.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/channel_arguments.h>
#include <grpcpp/support/client_callback.h>
#include <grpcpp/version_info.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "client/calls/transport.h"
#include "client/calls/wire_cause.h"
#include "rpc/library_log.h"

#if defined(__SANITIZE_THREAD__)
#define FIRN_THREAD_SANITIZER
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define FIRN_THREAD_SANITIZER
#endif
#endif

#ifdef FIRN_THREAD_SANITIZER
#include <sanitizer/tsan_interface.h>
#endif

namespace firn::client {
namespace {

// gRPC's libraries are not instrumented, so ThreadSanitizer cannot see them pass an object between
// threads. These tell it that what precedes the handover happens before what follows the takeover.
#ifdef FIRN_THREAD_SANITIZER
void AnnotateHandover(void* object) { __tsan_release(object); }
void AnnotateTakeover(void* object) { __tsan_acquire(object); }
#else
void AnnotateHandover(void*) {}
void AnnotateTakeover(void*) {}
#endif

using std::chrono::milliseconds;

rpc::RpcStatus StatusOfCall(const grpc::Status& status, const grpc::ClientContext& context) {
  // A code that gRPC does not define must not wrap around to one that it does.
  const unsigned code = std::min(static_cast<unsigned>(status.error_code()), 255U);
  rpc::RpcStatus converted{.code = static_cast<rpc::RpcCode>(code),
                           .message = status.error_message()};
  if (!status.ok()) {
    for (const auto& [name, value] : context.GetServerTrailingMetadata()) {
      converted.trailers.emplace_back(std::string(name.data(), name.size()),
                                      std::string(value.data(), value.size()));
    }
  }
  return converted;
}

void AddMetadataOf(const OutgoingRequest& outgoing, grpc::ClientContext& context) {
  if (!outgoing.may_forward) {
    context.AddMetadata("firn-forward", "no");
  }
  for (const auto& [name, value] : outgoing.metadata) {
    context.AddMetadata(name, value);
  }
}

// Only gRPC's message proves that a call never had a connection. Its peer() does not: that
// may stay unresolved until the node answers.
bool WasSent(const rpc::RpcStatus& status) {
  return status.code != rpc::RpcCode::kUnavailable ||
         !HasCause(status.message, WireCause::kNeverConnected);
}

// Translates gRPC's error messages into actionable ones.
void Explain(const rpc::RpcStatus& status, Attempt& attempt) {
  const auto has = [&status](WireCause cause) { return HasCause(status.message, cause); };
  if (attempt.code == rpc::RpcCode::kResourceExhausted && has(WireCause::kMessageTooLarge)) {
    attempt.detail.reason = Reason::kRefused;  // The node never received it.
    attempt.text = "the request exceeds the node's size limit: " + attempt.text;
  } else if (attempt.code == rpc::RpcCode::kDeadlineExceeded && has(WireCause::kDeadlinePassed)) {
    attempt.text = "timed out waiting for a response";
  } else if (!attempt.was_sent &&
             (has(WireCause::kConnectionClosed) || has(WireCause::kPeerNeedsTls))) {
    attempt.text += "; the node may require TLS or a client certificate";
  } else if (!attempt.was_sent && has(WireCause::kPeerLacksTls)) {
    attempt.text += "; the node does not use TLS";
  } else if (!attempt.was_sent && has(WireCause::kTlsFailed)) {
    attempt.text +=
        "; a certificate may be missing, expired, revoked, for another host or from another "
        "authority";
  }
}

// Returns the deadline `delay` from now, on gRPC's monotonic clock.
gpr_timespec DeadlineAfter(std::chrono::milliseconds delay) {
  return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                      gpr_time_from_millis(delay.count(), GPR_TIMESPAN));
}

Attempt ReadResponse(const grpc::ByteBuffer& buffer) {
  std::vector<grpc::Slice> slices;
  if (!buffer.Dump(&slices).ok()) {
    return {.code = rpc::RpcCode::kInternal, .text = "cannot read the response"};
  }
  Attempt attempt;
  attempt.response.reserve(buffer.Length());
  for (const grpc::Slice& slice : slices) {
    attempt.response.append(reinterpret_cast<const char*>(slice.begin()), slice.size());
  }
  return attempt;
}

// A gRPC channel must not be destroyed on a gRPC callback thread. Its destructor waits for those
// threads, and a thread that waits for itself goes on to use a freed queue. A call's context
// references its channel, so the transport, whose thread may block, must release the channel last.
// It therefore waits for every TrackedContext first.

struct CallsInFlight {
  Mutex mutex;
  ConditionVariable released;
  bool is_cancelled FIRN_GUARDED_BY(mutex) = false;
  std::size_t count FIRN_GUARDED_BY(mutex) = 0;
  std::unordered_set<grpc::ClientContext*> contexts FIRN_GUARDED_BY(mutex);
};

// Owns one call's context and stub, and releases them together.
class TrackedContext {
 public:
  TrackedContext(std::shared_ptr<CallsInFlight> calls, std::shared_ptr<grpc::GenericStub> stub)
      : calls_(std::move(calls)), stub_(std::move(stub)) {
    const MutexLock lock(calls_->mutex);
    ++calls_->count;
    calls_->contexts.insert(&*context_);
    if (calls_->is_cancelled) {
      context_->TryCancel();
    }
  }

  ~TrackedContext() {
    {
      const MutexLock lock(calls_->mutex);
      calls_->contexts.erase(&*context_);
    }
    context_.reset();
    stub_.reset();
    const MutexLock lock(calls_->mutex);
    --calls_->count;
    calls_->released.NotifyAll();
  }

  grpc::ClientContext& context() { return *context_; }
  grpc::GenericStub& stub() { return *stub_; }

 private:
  const std::shared_ptr<CallsInFlight> calls_;
  std::optional<grpc::ClientContext> context_{std::in_place};
  std::shared_ptr<grpc::GenericStub> stub_;
};

// A server-streaming call whose responses are read on demand.
//
// The call lives until OnDone, whether the reader drains or abandons it. Reads start outside gRPC's
// reactions, so a hold keeps gRPC from finishing the call. The hold is released at the end of the
// stream or when the stream is abandoned.

using BidiReactor = grpc::ClientBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer>;

class StreamReactor final : public BidiReactor, public std::enable_shared_from_this<StreamReactor> {
 public:
  explicit StreamReactor(std::unique_ptr<TrackedContext> tracked) : tracked_(std::move(tracked)) {}

  void Begin(const OutgoingRequest& outgoing) FIRN_EXCLUDES(mutex_) {
    const grpc::Slice slice(outgoing.request);
    request_ = grpc::ByteBuffer(&slice, 1);
    {
      const MutexLock lock(mutex_);
      self_ = shared_from_this();
      tracked_->stub().PrepareBidiStreamingCall(&tracked_->context(), outgoing.path,
                                                grpc::StubOptions(), this);
    }
    AddHold();
    StartWriteLast(&request_, grpc::WriteOptions());
    StartCall();
  }

  void Read(milliseconds timeout, const std::function<void(Attempt)>& done) FIRN_EXCLUDES(mutex_) {
    std::optional<Attempt> end;
    {
      const MutexLock lock(mutex_);
      FIRN_CHECK(!done_);
      end = end_;
      if (!end) {
        done_ = done;
        SetAlarm(timeout);
      }
    }
    if (end) {
      return done(*end);
    }
    StartRead(&response_);
  }

  // Cancels the call. No reads may follow.
  void Abandon() FIRN_EXCLUDES(mutex_) {
    {
      const MutexLock lock(mutex_);
      if (tracked_) {
        tracked_->context().TryCancel();
      }
    }
    ReleaseHold();
  }

  void OnReadDone(bool ok) override FIRN_EXCLUDES(mutex_) {
    if (!ok) {
      return ReleaseHold();  // OnDone delivers the status.
    }
    Attempt attempt = ReadResponse(response_);
    response_.Clear();
    TakeReader()(std::move(attempt));
  }

  // gRPC's final callback.
  void OnDone(const grpc::Status& status) override FIRN_EXCLUDES(mutex_) {
    AnnotateTakeover(this);
    std::shared_ptr<StreamReactor> self;
    std::unique_ptr<TrackedContext> tracked;
    bool timed_out = false;
    {
      const MutexLock lock(mutex_);
      self = std::move(self_);
      tracked = std::move(tracked_);
      timed_out = timed_out_;
    }
    Attempt end = AttemptOf(StatusOfCall(status, tracked->context()));
    tracked.reset();  // The callback may destroy the transport.
    end.is_end = status.ok();
    if (timed_out && !status.ok()) {
      end = {.code = rpc::RpcCode::kDeadlineExceeded, .text = "timed out reading from the stream"};
    }
    bool is_awaited = false;
    {
      const MutexLock lock(mutex_);
      end_ = end;
      is_awaited = done_ != nullptr;
    }
    if (is_awaited) {
      TakeReader()(std::move(end));
    }
  }

 private:
  std::function<void(Attempt)> TakeReader() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    ++read_id_;
    alarm_->Cancel();
    return std::exchange(done_, nullptr);
  }

  void SetAlarm(milliseconds timeout) FIRN_REQUIRES(mutex_) {
    alarm_ = std::make_shared<grpc::Alarm>();
    alarm_->Set(DeadlineAfter(timeout), [self = weak_from_this(), read_id = read_id_](bool is_due) {
      if (const auto call = self.lock(); call && is_due) {
        call->OnReadTimeout(read_id);
      }
    });
  }

  void OnReadTimeout(std::uint64_t read_id) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    if (read_id == read_id_ && tracked_) {
      timed_out_ = true;
      tracked_->context().TryCancel();
    }
  }

  void ReleaseHold() FIRN_EXCLUDES(mutex_) {
    bool is_first = false;
    {
      const MutexLock lock(mutex_);
      is_first = !std::exchange(is_released_, true);
    }
    if (is_first) {
      AnnotateHandover(this);  // Without the hold, gRPC may run OnDone on a thread of its own.
      RemoveHold();
    }
  }

  grpc::ByteBuffer request_;
  grpc::ByteBuffer response_;
  Mutex mutex_;
  std::shared_ptr<StreamReactor> self_
      FIRN_GUARDED_BY(mutex_);  // Keeps the call alive until OnDone.
  std::unique_ptr<TrackedContext> tracked_ FIRN_GUARDED_BY(mutex_);  // Null after OnDone.
  std::function<void(Attempt)> done_ FIRN_GUARDED_BY(mutex_);
  std::shared_ptr<grpc::Alarm> alarm_ FIRN_GUARDED_BY(mutex_);  // Times out the current read.
  std::uint64_t read_id_ FIRN_GUARDED_BY(mutex_) = 0;
  bool timed_out_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_released_ FIRN_GUARDED_BY(mutex_) = false;
  std::optional<Attempt> end_ FIRN_GUARDED_BY(mutex_);
};

class GrpcStream final : public ResponseStream {
 public:
  explicit GrpcStream(std::shared_ptr<StreamReactor> call) : call_(std::move(call)) {}
  ~GrpcStream() override { call_->Abandon(); }
  void Read(milliseconds timeout, std::function<void(Attempt)> done) override {
    call_->Read(timeout, done);
  }

 private:
  const std::shared_ptr<StreamReactor> call_;
};

// Owns itself until OnDone.
class UnaryReactor final : public grpc::ClientUnaryReactor {
 public:
  UnaryReactor(std::unique_ptr<TrackedContext> tracked, std::function<void(Attempt)> done)
      : tracked_(std::move(tracked)), done_(std::move(done)) {}

  static void Begin(std::unique_ptr<UnaryReactor> call, const OutgoingRequest& outgoing) {
    grpc::ClientContext& context = call->tracked_->context();
    context.set_deadline(DeadlineAfter(outgoing.timeout));
    const grpc::Slice slice(outgoing.request);
    call->request_ = grpc::ByteBuffer(&slice, 1);
    call->tracked_->stub().PrepareUnaryCall(&context, outgoing.path, grpc::StubOptions(),
                                            &call->request_, &call->response_, call.get());
    call.release()->StartCall();  // OnDone deletes it.
  }

  void OnReadInitialMetadataDone(bool has_begun) override { has_begun_ = has_begun; }

  void OnDone(const grpc::Status& status) override {
    const std::unique_ptr<UnaryReactor> self(this);
    Attempt attempt = status.ok() ? ReadResponse(response_)
                                  : AttemptOf(StatusOfCall(status, tracked_->context()));
    attempt.has_begun = has_begun_;
    tracked_.reset();  // The callback may destroy the transport.
    done_(std::move(attempt));
  }

 private:
  std::unique_ptr<TrackedContext> tracked_;
  const std::function<void(Attempt)> done_;
  grpc::ByteBuffer request_;
  grpc::ByteBuffer response_;
  bool has_begun_ = false;
};

std::shared_ptr<grpc::ChannelCredentials> CredentialsFor(const TlsOptions& tls) {
  if (!tls.is_on) {
    return grpc::InsecureChannelCredentials();
  }
  return grpc::SslCredentials({.pem_root_certs = tls.authorities,
                               .pem_private_key = tls.key,
                               .pem_cert_chain = tls.certificate});
}

// Shares no connection with other channels, and ignores proxies set in the environment.
grpc::ChannelArguments DirectChannelArguments() {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  return arguments;
}

// Reconnects to a restarted node within a second.
grpc::ChannelArguments ChannelArguments(int connection) {
  grpc::ChannelArguments arguments = DirectChannelArguments();
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 50);
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 1'000);  // Also the connect timeout.
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt("firn.connection", connection);
  arguments.SetMaxReceiveMessageSize(-1);  // The node bounds what it sends.
  return arguments;
}

class GrpcTransport final : public Transport {
 public:
  explicit GrpcTransport(const ClientOptions& options)
      : credentials_(CredentialsFor(options.tls)),
        token_(options.token),
        connections_(static_cast<std::size_t>(std::max(options.connections, 1))) {}

  // All calls must have finished or been cancelled.
  ~GrpcTransport() override {
    const MutexLock lock(calls_->mutex);
    while (calls_->count > 0) {
      calls_->released.Wait(calls_->mutex);
    }
  }

  void Send(OutgoingRequest outgoing, std::function<void(Attempt)> done) override {
    UnaryReactor::Begin(std::make_unique<UnaryReactor>(Prepare(outgoing), std::move(done)),
                        outgoing);
  }

  std::unique_ptr<ResponseStream> Open(OutgoingRequest outgoing) override {
    auto call = std::make_shared<StreamReactor>(Prepare(outgoing));
    call->Begin(outgoing);
    return std::make_unique<GrpcStream>(std::move(call));
  }

  // The lock keeps the contexts alive. TryCancel only requests cancellation.
  void CancelAll() override {
    const MutexLock lock(calls_->mutex);
    calls_->is_cancelled = true;
    for (grpc::ClientContext* context : calls_->contexts) {
      context->TryCancel();
    }
  }

  void Cancel(CancelFlag& flag) override { flag = true; }
  bool Await(Waiter& waiter, const std::function<void()>& start,
             InterruptCheck is_interrupted) override {
    start();
    for (;;) {
      {
        const MutexLock lock(waiters_mutex_);
        if (!waiter.is_done) {
          waiter.wakeup.WaitFor(waiters_mutex_, std::chrono::milliseconds(1));
        }
        if (waiter.is_done) {
          return true;
        }
      }
      if (is_interrupted != nullptr && is_interrupted()) {
        return false;
      }
    }
  }
  void Notify(Waiter& waiter) override {
    const MutexLock lock(waiters_mutex_);
    waiter.is_done = true;
    waiter.wakeup.NotifyOne();
  }

 private:
  Mutex waiters_mutex_;
  // One node's channels, used round robin.
  struct Node {
    std::vector<std::shared_ptr<grpc::GenericStub>> stubs;
    std::size_t turn = 0;
  };

  std::unique_ptr<TrackedContext> Prepare(const OutgoingRequest& outgoing) {
    auto tracked = std::make_unique<TrackedContext>(calls_, StubFor(outgoing.endpoint));
    if (!token_.empty()) {
      tracked->context().AddMetadata("token", token_);
    }
    AddMetadataOf(outgoing, tracked->context());
    return tracked;
  }

  std::shared_ptr<grpc::GenericStub> StubFor(const std::string& endpoint) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    Node& node = nodes_[endpoint];
    const std::size_t turn = node.turn++ % connections_;
    if (turn == node.stubs.size()) {
      node.stubs.push_back(std::make_shared<grpc::GenericStub>(grpc::CreateCustomChannel(
          endpoint, credentials_, ChannelArguments(static_cast<int>(turn)))));
    }
    return node.stubs[turn];
  }

  const std::shared_ptr<grpc::ChannelCredentials> credentials_;
  const std::string token_;
  const std::size_t connections_;
  const std::shared_ptr<CallsInFlight> calls_ = std::make_shared<CallsInFlight>();
  Mutex mutex_;
  std::map<std::string, Node> nodes_ FIRN_GUARDED_BY(mutex_);
};

// The set of pending alarms is shared with their callbacks, which may outlive GrpcAlarms. An alarm
// owns its callback, so the callback must not own the alarm.
class GrpcAlarms final : public Alarms {
 public:
  void After(std::chrono::milliseconds delay, std::function<void()> wake) override {
    const auto alarm = std::make_shared<grpc::Alarm>();
    const MutexLock lock(waiting_->mutex);  // Held across Set, so CancelAll cannot miss it.
    waiting_->alarms.emplace(alarm.get(), alarm);
    alarm->Set(DeadlineAfter(waiting_->is_cancelled ? std::chrono::milliseconds(0) : delay),
               [key = alarm.get(), waiting = waiting_, wake = std::move(wake)](bool) {
                 waiting->Remove(key);
                 wake();
               });
  }

  void CancelAll() override {
    const MutexLock lock(waiting_->mutex);
    waiting_->is_cancelled = true;
    for (const auto& [key, alarm] : waiting_->alarms) {
      alarm->Cancel();
    }
  }

 private:
  struct Waiting {
    void Remove(grpc::Alarm* key) FIRN_EXCLUDES(mutex) {
      const MutexLock lock(mutex);
      alarms.erase(key);
    }

    Mutex mutex;
    bool is_cancelled FIRN_GUARDED_BY(mutex) = false;
    std::unordered_map<grpc::Alarm*, std::shared_ptr<grpc::Alarm>> alarms FIRN_GUARDED_BY(mutex);
  };

  const std::shared_ptr<Waiting> waiting_ = std::make_shared<Waiting>();
};

}  // namespace

std::shared_ptr<Transport> MakeGrpcTransport(const ClientOptions& options) {
  return std::make_shared<GrpcTransport>(options);
}

std::shared_ptr<Alarms> MakeGrpcAlarms() { return std::make_shared<GrpcAlarms>(); }

rpc::RpcStatus SendOnce(const TlsOptions& tls, const OutgoingRequest& outgoing,
                        google::protobuf::MessageLite& response) {
  grpc::GenericStub stub(
      grpc::CreateCustomChannel(outgoing.endpoint, CredentialsFor(tls), DirectChannelArguments()));
  grpc::CompletionQueue queue;
  grpc::ClientContext context;
  context.set_deadline(DeadlineAfter(outgoing.timeout));
  AddMetadataOf(outgoing, context);
  const grpc::Slice slice(outgoing.request);
  const grpc::ByteBuffer request(&slice, 1);
  grpc::ByteBuffer received;
  grpc::Status status;
  const auto call = stub.PrepareUnaryCall(&context, outgoing.path, request, &queue);
  call->StartCall();
  call->Finish(&received, &status, &status);
  void* tag = nullptr;
  bool is_ok = false;
  while (queue.Next(&tag, &is_ok)) {  // The call's end is the only event.
    queue.Shutdown();
  }
  if (!status.ok()) {
    return StatusOfCall(status, context);
  }
  const Attempt read = ReadResponse(received);
  if (read.code != rpc::RpcCode::kOk || !response.ParseFromString(read.response)) {
    return {.code = rpc::RpcCode::kInternal, .message = "malformed response"};
  }
  return {};
}

std::string_view TrailerOf(const rpc::RpcStatus& status, std::string_view name) {
  for (const auto& [each, value] : status.trailers) {
    if (each == name) {
      return value;
    }
  }
  return {};
}

Attempt AttemptOf(const rpc::RpcStatus& status) {
  Attempt attempt{.code = status.code};
  if (!status.ok()) {
    attempt.text = status.message;
    attempt.detail = ReadErrorDetail(status.trailers);
    attempt.was_sent = WasSent(status);
    Explain(status, attempt);
  }
  return attempt;
}

void CaptureGrpcLog() {
#if GRPC_CPP_VERSION_MAJOR == 1 && GRPC_CPP_VERSION_MINOR < 65
  gpr_set_log_function([](gpr_log_func_args* line) {
    rpc::LogGrpcMessage(line->message, line->severity == GPR_LOG_SEVERITY_ERROR);
  });
#else
  rpc::CaptureLibraryLog();  // Later releases log through Abseil.
#endif
}

}  // namespace firn::client
