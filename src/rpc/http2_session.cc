// SPDX-License-Identifier: Apache-2.0
#include "rpc/http2_session.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "limits/limit.h"

// nghttp2 has this since 1.67. The library may be newer than the header was.
// NOLINTNEXTLINE(readability-identifier-naming): nghttp2's name.
extern "C" [[gnu::weak]] void nghttp2_option_set_glitch_rate_limit(nghttp2_option* option,
                                                                   std::uint64_t burst,
                                                                   std::uint64_t rate);

namespace firn::rpc {

namespace {

using namespace std::chrono_literals;

constexpr std::int32_t kStreamWindowBytes = 1 << 20;
constexpr std::int32_t kConnectionWindowBytes = 16 << 20;
constexpr std::size_t kFrameBytes = std::size_t{16} << 10;
constexpr std::size_t kFrameHeaderBytes = 9;
constexpr std::size_t kQueuedFramesMax = 2'000;
// What a call costs besides its metadata and large messages.
constexpr std::size_t kCallStateBytes = 2'048;
// A header block that expands to this many times the limit ends the connection.
constexpr std::size_t kHeaderBombFactor = 32;

// A frame that carries no request costs one credit, and so does a reset that the client provokes.
// Credit comes back with time and with response data, which honest clients acknowledge.
constexpr std::int64_t kCreditMax = 10'000;
constexpr auto kCreditInterval = 1ms;
constexpr std::int64_t kCreditPerDataFrame = 4;
constexpr std::int64_t kCreditPerCall = 4;  // For frames that cross the end of a refused call.
constexpr std::size_t kFreeDataBytes = 1'024;
constexpr std::int64_t kCostOfLargeHeaders = 100;
// Cancelling a call that has been quiet for this long is free.
constexpr auto kRapidResetTime = 1s;

constexpr auto kCheckInterval = 5'000ms;
constexpr auto kUrgentCheckInterval = 50ms;
constexpr auto kKeepaliveTime = 60s;
constexpr auto kKeepaliveTimeout = 20s;
constexpr auto kIdleTimeMax = 15min;
constexpr auto kConnectionAgeMax = 60min;
// A partial request or a unary response has to advance by one frame in this time.
constexpr auto kStallTimeout = 60s;
constexpr auto kStallTimeoutInDrain = 500ms;

constexpr std::array<std::uint8_t, 8> kGoAwayPing = {'g', 'o', 'a', 'w', 'a', 'y'};

std::string_view ViewOf(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

nghttp2_nv Header(std::string_view name, std::string_view value, std::uint8_t flags = 0) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), flags};
}

// The JSON gateway's clients may prefix their metadata with grpc-metadata-.
bool IsMetadata(std::string_view name) {
  return !name.starts_with("grpc-") || name.starts_with("grpc-metadata-");
}

nghttp2_nv StaticHeader(std::string_view name, std::string_view value) {
  return Header(name, value, NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE);
}

}  // namespace

// NOLINTBEGIN(readability-function-size): nghttp2 fixes the parameters.
struct Http2Session::Callbacks {
  static Http2Session& Self(void* session) { return *static_cast<Http2Session*>(session); }

  static int OnBeginFrame(nghttp2_session*, const nghttp2_frame_hd* frame, void* session) {
    // Frames that turn out to be useful get their credit back.
    Self(session).frame_cost_ =
        frame->type == NGHTTP2_DATA && frame->length >= kFreeDataBytes ? 0 : 1;
    Self(session).credit_ -= Self(session).frame_cost_;
    Self(session).ignored_frames_ -= frame->length < kFreeDataBytes ? 1 : 0;
    const bool is_valid =
        frame->type != NGHTTP2_HEADERS || Self(session).MayHaveHeaders(frame->stream_id);
    return is_valid ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
  }

  static int OnBeginHeaders(nghttp2_session*, const nghttp2_frame*, void* session) {
    Self(session).head_ = {};
    Self(session).other_method_.clear();
    Self(session).authority_.clear();
    Self(session).unknown_path_.clear();
    return 0;
  }

  static int OnHeader(nghttp2_session*, const nghttp2_frame*, const std::uint8_t* name,
                      std::size_t name_size, const std::uint8_t* value, std::size_t value_size,
                      std::uint8_t, void* session) {
    Http2Session& self = Self(session);
    self.AddHeader(ViewOf(name, name_size), ViewOf(value, value_size));
    if (self.head_.bytes / kHeaderBombFactor > self.options_.metadata_bytes_max) {
      NoteLimitReached(Limit::kHeaderSize);
      return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    return 0;
  }

  static int OnData(nghttp2_session*, std::uint8_t, std::int32_t stream_id,
                    const std::uint8_t* bytes, std::size_t size, void* session) {
    Self(session).received_data_bytes_ += size;
    if (ServerCall* call = Self(session).FindCall(stream_id)) {
      call->http2().received_bytes += size;
      if (call->http2().received_bytes > call->http2().content_length.value_or(UINT64_MAX)) {
        Self(session).ResetStream(stream_id, NGHTTP2_PROTOCOL_ERROR);
        return 0;
      }
      Self(session).Refund();
      Self(session).FeedCall(*call, ViewOf(bytes, size));
    }
    return 0;
  }

  static int OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* session) {
    Http2Session& self = Self(session);
    const nghttp2_frame_hd& head = frame->hd;
    if (head.type == NGHTTP2_HEADERS && !IsWellFormed(frame->headers, self.head_)) {
      self.ResetStream(head.stream_id, NGHTTP2_PROTOCOL_ERROR);
    } else if (head.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
      self.Refund();
      self.StartCall(head.stream_id);
    }
    if (head.type == NGHTTP2_SETTINGS) {
      self.has_settings_ = true;
    } else if (head.type == NGHTTP2_PING) {
      if (self.final_goaway_at_ != net::EventLoop::kNever &&
          std::ranges::equal(frame->ping.opaque_data, kGoAwayPing)) {
        self.SubmitFinalGoAway();
      }
    } else if (head.type == NGHTTP2_RST_STREAM) {
      const ServerCall* call = self.FindCall(head.stream_id);
      if (call != nullptr && (call->http2().has_sent_headers ||
                              self.now() - call->http2().progress_at >= kRapidResetTime)) {
        self.Refund();
      }
    } else if (EndsStream(head)) {
      if (ServerCall* call = self.FindCall(head.stream_id)) {
        if (call->http2().received_bytes < call->http2().content_length.value_or(0)) {
          self.ResetStream(head.stream_id, NGHTTP2_PROTOCOL_ERROR);
          return 0;
        }
        self.Refund();
        call->http2().is_half_closed = true;
        self.FeedCall(*call, {});
      }
    }
    return 0;
  }

  static int OnFrameSent(nghttp2_session* handle, const nghttp2_frame* frame, void* session) {
    const nghttp2_frame_hd& head = frame->hd;
    if (head.type == NGHTTP2_RST_STREAM) {
      Self(session).last_reset_id_ = std::max(Self(session).last_reset_id_, head.stream_id);
      const std::uint32_t code = frame->rst_stream.error_code;
      Self(session).credit_ -= code == NGHTTP2_NO_ERROR || code == NGHTTP2_CANCEL ? 0 : 1;
    } else if (head.type == NGHTTP2_GOAWAY &&
               Self(session).final_goaway_at_ != net::EventLoop::kNever) {
      nghttp2_submit_ping(handle, 0, kGoAwayPing.data());  // Submitted earlier, it would overtake.
    } else if (EndsStream(head)) {
      Self(session).AddCredit(kCreditPerCall);
      if (nghttp2_session_get_stream_remote_close(handle, head.stream_id) == 0) {
        nghttp2_submit_rst_stream(handle, 0, head.stream_id, NGHTTP2_NO_ERROR);
      }
    }
    return 0;
  }

  static int OnFrameNotSent(nghttp2_session* handle, const nghttp2_frame* frame, int error, void*) {
    if (error == NGHTTP2_ERR_FRAME_SIZE_ERROR) {
      nghttp2_submit_rst_stream(handle, 0, frame->hd.stream_id, NGHTTP2_INTERNAL_ERROR);
    }
    return 0;
  }

  static int OnStreamClosed(nghttp2_session*, std::int32_t stream_id, std::uint32_t,
                            void* session) {
    if (ServerCall* call = Self(session).FindCall(stream_id)) {
      Self(session).CloseCall(*call);
    }
    return 0;
  }

  // nghttp2 pulls only what flow control allows, which is the backpressure on the call's producer.
  // The bytes bypass its buffer, and FinishDataFrame follows at once.
  static ssize_t ReadResponse(nghttp2_session*, std::int32_t stream_id, std::uint8_t*,
                              std::size_t size, std::uint32_t* flags, nghttp2_data_source*,
                              void* session) {
    Http2Session& self = Self(session);
    ServerCall* const found = self.FindCall(stream_id);
    const bool ends_body = found != nullptr && !found->http2().is_grpc && found->final_status() &&
                           found->final_status()->ok();
    if (found == nullptr || (!found->has_pending_output() && !ends_body)) {
      return NGHTTP2_ERR_DEFERRED;
    }
    ServerCall& call = *found;
    const bool had_room = call.HasRoom();
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    self.output_->append(kFrameHeaderBytes, '\0');
    const std::size_t count = call.ReadOutput(*self.output_, size);
    self.NoteProgress(call, count);
    self.pace_.NoteRead(count);
    self.state_->is_reader.store(self.pace_.is_reader(), std::memory_order_relaxed);
    self.AddCredit(count >= kMessagePrefixBytes ? kCreditPerDataFrame : 0);
    if (!had_room && call.HasRoom()) {
      self.writable_.push_back(stream_id);
    }
    if (!call.has_pending_output() && call.final_status()) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (call.http2().is_grpc) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        self.SubmitTrailers(call);
      }
    }
    return static_cast<ssize_t>(count);
  }

  // Fills in the header, and pauses at the limit of Produce. Frames are never padded.
  static int FinishDataFrame(nghttp2_session*, nghttp2_frame*, const std::uint8_t* header,
                             std::size_t size, nghttp2_data_source*, void* session) {
    std::string& out = *Self(session).output_;
    std::copy_n(header, kFrameHeaderBytes, &out[out.size() - size - kFrameHeaderBytes]);
    return out.size() < Self(session).output_bytes_max_ ? 0 : NGHTTP2_ERR_PAUSE;
  }

  static bool IsWellFormed(const nghttp2_headers& frame, const RequestHead& head) {
    return frame.cat == NGHTTP2_HCAT_REQUEST
               ? head.validator.IsValidRequest()
               : head.validator.IsValidTrailer() && EndsStream(frame.hd);
  }

  static bool EndsStream(const nghttp2_frame_hd& head) {
    return (head.type == NGHTTP2_DATA || head.type == NGHTTP2_HEADERS) &&
           (head.flags & NGHTTP2_FLAG_END_STREAM) != 0;
  }
};
// NOLINTEND(readability-function-size): see above.

Http2Session::Http2Session(const SessionOptions& options, std::shared_ptr<ConnectionState> state,
                           Transport& transport)
    : options_(options),
      state_(std::move(state)),
      transport_(transport),
      unsent_(std::make_shared<ResponseAccount>(state_->budget.total(), state_->mailbox)),
      credit_(kCreditMax),
      credited_at_(now()),
      opened_at_(now()),
      heard_at_(now()),
      busy_at_(now()),
      next_timer_(now() + options.handshake_timeout) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_option* settings = nullptr;
  nghttp2_session_callbacks_new(&callbacks);
  nghttp2_option_new(&settings);
  FIRN_CHECK(callbacks != nullptr && settings != nullptr);
  nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, Callbacks::OnBeginFrame);
  nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, Callbacks::OnBeginHeaders);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::OnHeader);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::OnData);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::OnFrame);
  nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, Callbacks::OnFrameSent);
  nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, Callbacks::OnFrameNotSent);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::OnStreamClosed);
  nghttp2_session_callbacks_set_send_data_callback(callbacks, Callbacks::FinishDataFrame);
  nghttp2_option_set_no_auto_window_update(settings, 1);
  nghttp2_option_set_no_http_messaging(settings, 1);  // HeaderValidator does that.
  nghttp2_option_set_no_closed_streams(settings, 1);
  nghttp2_option_set_max_continuations(settings, 8 + options.metadata_bytes_max / kFrameBytes);
  // nghttp2's own limit counts honest cancellations too, and misses provoked resets.
  nghttp2_option_set_stream_reset_rate_limit(settings, UINT32_MAX, UINT32_MAX);
  // Its limit on glitches counts the honest data that crosses the refusal of a large request.
  if (nghttp2_option_set_glitch_rate_limit != nullptr) {
    nghttp2_option_set_glitch_rate_limit(settings, UINT32_MAX, UINT32_MAX);
  }
  const int created = nghttp2_session_server_new2(&session_, callbacks, this, settings);
  FIRN_CHECK(created == 0);
  nghttp2_option_del(settings);
  nghttp2_session_callbacks_del(callbacks);

  const std::array<nghttp2_settings_entry, 2> announced = {{
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, options.streams_max},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindowBytes},
  }};
  nghttp2_submit_settings(session_, 0, announced.data(), announced.size());
  nghttp2_session_set_local_window_size(session_, 0, 0, kConnectionWindowBytes);
}

// nghttp2_session_del does not report the streams that it closes.
Http2Session::~Http2Session() {
  while (!calls_.empty()) {
    CloseCall(*calls_.back());
  }
  nghttp2_session_del(session_);
  for (std::function<void()>& task : parked_) {
    state_->mailbox->Post(std::move(task));
  }
}

void Http2Session::Receive(std::string_view bytes) {
  if (has_failed_ || is_terminating_) {
    return;
  }
  heard_at_ = now();
  ping_deadline_ = net::EventLoop::kNever;
  const std::int64_t earned = (heard_at_ - credited_at_) / kCreditInterval;
  credited_at_ += earned * kCreditInterval;
  AddCredit(earned);
  ignored_frames_ = frames_.CountShorterThan(kFreeDataBytes, bytes);
  const ssize_t parsed = nghttp2_session_mem_recv(
      session_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  has_failed_ = parsed < 0;
  if (received_data_bytes_ >= kFrameBytes && !has_failed_) {
    nghttp2_session_consume_connection(session_, std::exchange(received_data_bytes_, 0));
  }
  if (parsed == NGHTTP2_ERR_FLOODED || parsed == NGHTTP2_ERR_TOO_MANY_CONTINUATIONS) {
    NoteLimitReached(Limit::kOverheadFrames);
  }
  credit_ -= ignored_frames_;
  // Not from a callback, where nghttp2 would go on parsing the terminated session.
  if (credit_ < 0 && !has_failed_) {
    NoteLimitReached(Limit::kOverheadFrames);
    is_terminating_ = true;
    nghttp2_session_terminate_session(session_, NGHTTP2_ENHANCE_YOUR_CALM);
  }
}

void Http2Session::AddCredit(std::int64_t frames) {
  credit_ = std::min(credit_ + frames, kCreditMax);
}

bool Http2Session::WantsInput() const {
  return nghttp2_session_get_outbound_queue_size(session_) < kQueuedFramesMax;
}

// nghttp2 ignores headers on a stream that the client has ended or skipped. They are an error,
// unless they may have crossed a reset of ours.
bool Http2Session::MayHaveHeaders(std::int32_t stream_id) {
  if (stream_id > last_stream_id_) {
    last_stream_id_ = stream_id;
    return true;
  }
  return stream_id <= last_reset_id_ ||
         nghttp2_session_get_stream_remote_close(session_, stream_id) == 0;
}

void Http2Session::AddHeader(std::string_view name, std::string_view value) {
  constexpr std::size_t kOverheadBytes = 32;  // RFC 9113, section 6.5.2.
  const HeaderName known = FindHeaderName(name);
  head_.validator.Add(known, name, value);
  head_.bytes += name.size() + value.size() + kOverheadBytes;
  if (head_.bytes > options_.metadata_bytes_max) {
    return;
  }
  switch (known) {
    case HeaderName::kPath: head_.factory = FindFactory(value); break;
    case HeaderName::kMethod:
      head_.is_post = value == "POST";
      if (!head_.is_post) {
        other_method_ = value;
      }
      break;
    case HeaderName::kAuthority:
      if (options_.http) {
        authority_ = value;
      }
      break;
    case HeaderName::kContentType:
      head_.is_grpc =
          value.starts_with("application/grpc") && !value.starts_with("application/grpc-");
      break;
    case HeaderName::kGrpcEncoding: head_.encoding = ParseMessageEncoding(value); break;
    case HeaderName::kGrpcAcceptEncoding:
      head_.accepts_gzip = head_.accepts_gzip || value.contains("gzip");
      break;
    case HeaderName::kGrpcTimeout:
      if (const auto timeout = options_.enforces_deadlines ? ParseTimeout(value) : std::nullopt) {
        head_.deadline = now() + *timeout;
      }
      break;
    case HeaderName::kOther:
      if (IsMetadata(name)) {
        head_.metadata.reserve(3);  // As many as Firn's clients send.
        head_.metadata.emplace_back(name, DecodeMetadataValue(name, value));
      }
      break;
    case HeaderName::kScheme:
    case HeaderName::kTe:
    case HeaderName::kContentLength:
    case HeaderName::kUserAgent:
    case HeaderName::kConnectionSpecific: break;
  }
}

const CallFactory* Http2Session::FindFactory(std::string_view path) {
  const MethodMap& methods = options_.methods;
  if (last_method_ == methods.end() || last_method_->first != path) {
    last_method_ = methods.find(path);
  }
  if (last_method_ == methods.end()) {
    unknown_path_ = path;
    last_method_ = methods.find("");
  }
  return last_method_ == methods.end() ? nullptr : &last_method_->second;
}

bool Http2Session::IsGrpcCall() const {
  return head_.is_grpc && head_.is_post && state_->list != net::AddressList::kSecond;
}

RpcStatus Http2Session::CheckHead() {
  if (head_.bytes > options_.metadata_bytes_max) {
    credit_ -= kCostOfLargeHeaders;
    return RefusedAtLimit(Limit::kHeaderSize, "the request has " + std::to_string(head_.bytes) +
                                                  " bytes of metadata, the limit is " +
                                                  std::to_string(options_.metadata_bytes_max) +
                                                  ": send less, or raise --metadata-max");
  }
  if (credit_ < 0 || !state_->budget.Admits(kCallStateBytes + head_.bytes)) {
    return options_.overloaded;
  }
  if (!IsGrpcCall()) {
    return {};
  }
  if (head_.encoding == MessageEncoding::kUnsupported) {
    return Refused(RpcCode::kUnimplemented, Cause::kUnsupported,
                   "the request's grpc-encoding is not supported: use gzip",
                   {{"grpc-accept-encoding", "identity,gzip,deflate"}});
  }
  if (head_.factory == nullptr) {
    return Refused(RpcCode::kUnimplemented, Cause::kUnknownMethod,
                   "unknown method " + Printable(unknown_path_, 128));
  }
  return options_.admit ? options_.admit(head_.metadata) : RpcStatus{};
}

std::shared_ptr<ServerCall> Http2Session::NewCall(bool is_admitted) const {
  if (is_admitted && IsGrpcCall()) {
    return (*head_.factory)();
  }
  if (is_admitted && options_.http && head_.factory == nullptr &&
      state_->list != net::AddressList::kFirst) {
    return options_.http(
        {head_.is_post ? "POST" : std::string_view(other_method_), authority_, unknown_path_});
  }
  return std::make_shared<ServerCall>(ServerCall::Shape::kUnary);
}

void Http2Session::StartCall(std::int32_t stream_id) {
  has_seen_request_ = true;
  RpcStatus admission = CheckHead();
  const bool is_grpc = IsGrpcCall();
  // Large headers may have hidden the content type.
  const bool is_too_large = head_.bytes > options_.metadata_bytes_max;
  const bool is_refused_as_http =
      !is_grpc && (!is_too_large || (options_.http && head_.factory == nullptr));
  ServerCall& call = *calls_.emplace_back(NewCall(admission.ok()));
  if (calls_.size() == options_.streams_max) {  // The client now queues its calls.
    NoteLimitReached(Limit::kCallsPerConnection);
  }
  const CallFactory* factory = is_grpc ? head_.factory : nullptr;
  call.AttachTo(*this, state_, factory != nullptr ? factory->metrics : nullptr);
  Http2Stream& stream = call.http2();
  stream.id = stream_id;
  stream.index = calls_.size() - 1;
  busy_at_ = stream.progress_at;
  nghttp2_session_set_stream_user_data(session_, stream_id, &call);
  last_call_ = &call;
  stream.is_grpc = admission.ok() ? is_grpc : !is_refused_as_http;
  if (!admission.ok()) {
    return stream.is_grpc ? call.Finish(std::move(admission))
                          : call.RefuseHttp(is_too_large ? 431 : 503, admission.message);
  }
  stream.content_length = head_.validator.content_length();
  stream.deadline = head_.deadline;
  next_timer_ = std::min(next_timer_, stream.deadline);
  call.BeginRequest({.metadata = std::move(head_.metadata),
                     .encoding = is_grpc ? head_.encoding : MessageEncoding::kIdentity,
                     .accepts_gzip = head_.accepts_gzip,
                     .list_limit = factory != nullptr ? &factory->list_limit : nullptr,
                     .state_bytes = kCallStateBytes + head_.bytes});
}

ServerCall* Http2Session::FindCall(std::int32_t stream_id) const {
  if (last_call_ == nullptr || last_call_->http2().id != stream_id) {
    last_call_ =
        static_cast<ServerCall*>(nghttp2_session_get_stream_user_data(session_, stream_id));
  }
  return last_call_;
}

void Http2Session::FeedCall(ServerCall& call, std::string_view bytes) {
  if (call.WantsInput()) {
    if (call.http2().is_grpc && !call.has_pending_input() && !bytes.empty()) {
      call.http2().input_began_at = call.http2().progress_at = now();  // A message begins.
    }
    NoteProgress(call, bytes.size());
    call.ReceiveData(bytes);
  }
  call.http2().unacknowledged_bytes += bytes.size();
  if (call.WantsInput() && !call.IsInputPaused()) {
    nghttp2_session_consume_stream(session_, call.http2().id,
                                   std::exchange(call.http2().unacknowledged_bytes, 0));
  }
}

void Http2Session::NoteProgress(ServerCall& call, std::size_t bytes) const {
  call.http2().bytes_since_progress += bytes;
  if (call.http2().bytes_since_progress >= kFrameBytes) {
    call.http2().bytes_since_progress = 0;
    call.http2().progress_at = now();
  }
}

// The reset may be stuck behind a full socket, which must not keep the call alive.
void Http2Session::ResetStream(std::int32_t stream_id, std::uint32_t error_code) {
  nghttp2_submit_rst_stream(session_, 0, stream_id, error_code);
  if (ServerCall* call = FindCall(stream_id)) {
    nghttp2_session_set_stream_user_data(session_, stream_id, nullptr);
    CloseCall(*call);
  }
}

void Http2Session::CloseCall(ServerCall& call) {
  calls_.back()->http2().index = call.http2().index;
  std::swap(calls_[call.http2().index], calls_.back());
  call.Close();
  last_call_ = nullptr;
  calls_.pop_back();
}

void Http2Session::Schedule(ServerCall& call) {
  if (!std::exchange(call.http2().is_scheduled, true)) {
    scheduled_.push_back(call.http2().id);
    SchedulePaceCheck();
    transport_.RequestFlush();
  }
}

void Http2Session::Resume(const ServerCall& call) {
  writable_.push_back(call.http2().id);
  transport_.RequestFlush();
}

// The backlog can also shrink without any event on this connection, hence the timer.
void Http2Session::Park(std::function<void()> task) {
  parked_.push_back(std::move(task));
  next_timer_ = std::min(next_timer_, now() + kUrgentCheckInterval);
  transport_.RequestFlush();
}

bool Http2Session::Produce(std::string& out, std::size_t bytes_max) {
  output_bytes_max_ = bytes_max;
  for (bool may_resume = !has_failed_; may_resume;) {
    ResumeProducers();
    const std::size_t bytes_before = out.size();
    for (;;) {
      if (out.size() >= bytes_max) {
        return true;
      }
      const std::uint8_t* frame = nullptr;
      output_ = &out;
      const ssize_t size = nghttp2_session_mem_send(session_, &frame);
      output_ = nullptr;
      if (size < 0) {
        has_failed_ = true;
        return false;
      }
      if (size == 0 && out.size() < bytes_max) {
        break;
      }
      out.append(ViewOf(frame, static_cast<std::size_t>(size)));
    }
    may_resume = out.size() > bytes_before &&
                 (!writable_.empty() || !parked_.empty() || !scheduled_.empty());
  }
  return false;
}

void Http2Session::NoteUnsent(std::size_t bytes) {
  pace_.NoteDrained(unsent_.bytes() - std::min(unsent_.bytes(), bytes));
  unsent_.Resize(bytes);
  if (bytes > 0) {
    SchedulePaceCheck();
  }
}

void Http2Session::ResumeProducers() {
  for (std::size_t i = 0; i < writable_.size(); ++i) {  // A call may resume its input meanwhile.
    if (ServerCall* call = FindCall(writable_[i]); call != nullptr && call->is_open()) {
      FeedCall(*call, {});
      call->NotifyIfWritable();
    }
  }
  writable_.clear();
  for (std::size_t left = parked_.size(); left > 0 && !state_->budget.IsBacklogged(); --left) {
    parked_.front()();
    parked_.pop_front();
  }
  for (std::size_t i = 0; i < scheduled_.size(); ++i) {  // Closing a call may schedule others.
    if (ServerCall* call = FindCall(scheduled_[i])) {
      call->http2().is_scheduled = false;
      Submit(*call);
    }
  }
  scheduled_.clear();
}

void Http2Session::Submit(ServerCall& call) {
  if (call.http2().is_reset) {
    // Clients report REFUSED_STREAM as kUnavailable and resume a watch elsewhere. They also retry
    // calls that have no response headers, so never send it for a unary call, which may be a write.
    const bool is_resumable =
        (is_draining_ || call.http2().is_evicted) && call.shape() != ServerCall::Shape::kUnary;
    ResetStream(call.http2().id, is_resumable ? NGHTTP2_REFUSED_STREAM : NGHTTP2_CANCEL);
  } else if (!call.http2().is_grpc) {
    SubmitHttp(call);
  } else if (!call.has_pending_output() && call.final_status()) {
    SubmitTrailers(call);  // They need no flow-control window.
  } else if (std::exchange(call.http2().has_sent_headers, true)) {
    nghttp2_session_resume_data(session_, call.http2().id);
  } else {
    const std::array headers = {StaticHeader(":status", "200"),
                                StaticHeader("content-type", "application/grpc"),
                                StaticHeader("grpc-encoding", "gzip")};
    const nghttp2_data_provider body{.source = {.ptr = nullptr},
                                     .read_callback = Callbacks::ReadResponse};
    nghttp2_submit_response(session_, call.http2().id, headers.data(), call.sends_gzip() ? 3 : 2,
                            &body);
  }
}

void Http2Session::SubmitHttp(ServerCall& call) {
  Http2Stream& stream = call.http2();
  if (call.final_status() && !call.final_status()->ok()) {
    ResetStream(stream.id, NGHTTP2_CANCEL);
  } else if (std::exchange(stream.has_sent_headers, true)) {
    nghttp2_session_resume_data(session_, stream.id);
  } else {
    const std::string status = std::to_string(stream.http_status);
    const std::array headers = {Header(":status", status),
                                Header("content-type", stream.content_type)};
    const nghttp2_data_provider body{.source = {.ptr = nullptr},
                                     .read_callback = Callbacks::ReadResponse};
    const bool is_empty = !call.has_pending_output() && call.final_status();
    nghttp2_submit_response(session_, stream.id, headers.data(), headers.size(),
                            is_empty ? nullptr : &body);
  }
}

void Http2Session::SubmitTrailers(const ServerCall& call) {
  if (call.http2().has_sent_headers && call.final_status()->ok() &&
      call.final_status()->trailers.empty()) [[likely]] {
    const nghttp2_nv ok = StaticHeader("grpc-status", "0");
    nghttp2_submit_trailer(session_, call.http2().id, &ok, 1);
    return;
  }
  std::vector<nghttp2_nv> headers;
  if (!call.http2().has_sent_headers) {
    headers = {StaticHeader(":status", "200"), StaticHeader("content-type", "application/grpc")};
  }
  const RpcStatus& status = *call.final_status();
  MetadataList trailers = EncodeTrailers(status);
  if (options_.sends_causes && status.cause != Cause::kUnspecified) {
    trailers.emplace_back(kCauseTrailer, Name(status.cause));
    trailers.emplace_back(kEffectTrailer, Name(status.effect));
  }
  for (const auto& [name, value] : trailers) {
    headers.push_back(Header(name, value));
  }
  nghttp2_submit_headers(session_, NGHTTP2_FLAG_END_STREAM, call.http2().id, nullptr,
                         headers.data(), headers.size(), nullptr);
}

void Http2Session::OnTimer() {
  next_timer_ = now() + (is_draining_ || !parked_.empty() ? kUrgentCheckInterval : kCheckInterval);
  const std::uint64_t shortages = state_->budget.total().shortages;
  const bool is_memory_wanted = std::exchange(shortages_seen_, shortages) != shortages;
  for (const std::shared_ptr<ServerCall>& call : calls_) {
    CheckCall(*call, is_memory_wanted);
  }
  if (now() >= pace_check_at_) {
    CheckPace();
  }
  next_timer_ = std::min(next_timer_, pace_check_at_);
  CheckLiveness();
}

void Http2Session::SchedulePaceCheck() {
  if (pace_check_at_ == net::EventLoop::kNever) {
    pace_check_at_ = now() + ReadPace::kCheckInterval;
    next_timer_ = std::min(next_timer_, pace_check_at_);
  }
}

// While memory is short, evicts the responses that the client does not read. A stream with an open
// window on a connection that keeps pace only waits for its turn.
void Http2Session::CheckPace() {
  pace_check_at_ = net::EventLoop::kNever;
  if (unsent_.bytes() == 0 && std::ranges::none_of(calls_, &ServerCall::has_pending_output)) {
    return pace_.NoteProgress();
  }
  SchedulePaceCheck();
  const bool is_full = state_->budget.total().is_full();
  const bool connection_lags = pace_.Check();
  if (is_full && connection_lags && unsent_.bytes() > 0) {
    has_failed_ = true;
    return NoteEviction(Limit::kUnreadResponse, state_->budget.total(), state_->address, now());
  }
  for (const std::shared_ptr<ServerCall>& call : calls_) {
    Http2Stream& stream = call->http2();
    if (call->has_pending_output() && stream.pace.Check() && call->IsOutputContended() &&
        (connection_lags ||
         nghttp2_session_get_stream_remote_window_size(session_, stream.id) <= 0)) {
      Evict(*call, Limit::kUnreadResponse);
    } else if (call->has_pending_output() && call->CheckOverrun(now())) {
      Evict(*call, Limit::kSlowResponse);
    }
  }
}

void Http2Session::Evict(ServerCall& call, Limit limit) {
  call.http2().is_evicted = true;
  NoteEviction(limit, state_->budget.total(), state_->address, now());
  pace_.ForgetReads();
  state_->is_reader = false;
  call.Abort(
      Interrupted(RpcCode::kUnavailable, CauseOf(limit),
                  "the response was not read while --request-memory was short: read faster"));
}

void Http2Session::CheckCall(ServerCall& call, bool is_memory_wanted) {
  if (call.http2().deadline <= now()) {
    return call.Abort(
        Interrupted(RpcCode::kDeadlineExceeded, Cause::kCancelled, "Deadline Exceeded"));
  }
  next_timer_ = std::min(next_timer_, call.http2().deadline);
  const auto stalled = now() - call.http2().progress_at;
  // Streams may wait for their clients for as long as their services allow.
  const bool awaits_reader = call.shape() == ServerCall::Shape::kUnary && call.has_pending_output();
  const bool awaits_writer =
      call.WantsInput() && !call.IsInputPaused() &&
      (call.shape() != ServerCall::Shape::kBidirectional || call.has_pending_input());
  if (is_draining_ && call.has_pending_output() && stalled >= kStallTimeoutInDrain) {
    call.Abort(Interrupted(RpcCode::kUnavailable, Cause::kNodeStopping, "the node is stopping"));
  } else if ((awaits_reader || awaits_writer) && stalled >= kStallTimeout) {
    NoteLimitReached(Limit::kStalledClient);
    RpcStatus status = Interrupted(RpcCode::kUnavailable, CauseOf(Limit::kStalledClient),
                                   "the request did not arrive in time: send it again");
    if (awaits_writer && call.shape() != ServerCall::Shape::kBidirectional) {
      status.effect = Effect::kNotApplied;  // The only message is incomplete.
    }
    call.Abort(std::move(status));
  } else if (const std::size_t bytes = call.reserved_input_bytes();
             awaits_writer && is_memory_wanted && bytes > ConnectionBudget::kGuaranteedBytes &&
             now() - call.http2().input_began_at > TransferTimeOf(bytes)) {
    NoteLimitReached(Limit::kSlowRequest);
    call.Abort(options_.overloaded);
  }
}

void Http2Session::CheckLiveness() {
  if ((!has_settings_ && now() >= opened_at_ + options_.handshake_timeout) || is_terminating_ ||
      now() >= ping_deadline_) {
    has_failed_ = true;
  }
  if (has_failed_) {
    return;
  }
  if (now() >= heard_at_ + kKeepaliveTime && ping_deadline_ == net::EventLoop::kNever) {
    ping_deadline_ = now() + kKeepaliveTimeout;
    nghttp2_submit_ping(session_, 0, nullptr);
  }
  if (now() >= final_goaway_at_) {
    SubmitFinalGoAway();
  }
  if (!calls_.empty()) {
    busy_at_ = now();
  }
  if (options_.renews_connections &&
      now() >= std::min(busy_at_ + kIdleTimeMax, opened_at_ + kConnectionAgeMax)) {
    GoAway();
  }
}

void Http2Session::BeginDrain() {
  is_draining_ = true;
  next_timer_ = now();
}

// Calls already in flight are still served. The ping ack shows that they have all arrived.
void Http2Session::GoAway() {
  if (!has_failed_ && !std::exchange(is_going_away_, true)) {
    final_goaway_at_ = now() + kKeepaliveTimeout;
    nghttp2_submit_shutdown_notice(session_);
  }
}

void Http2Session::SubmitFinalGoAway() {
  final_goaway_at_ = net::EventLoop::kNever;
  nghttp2_submit_goaway(session_, 0, nghttp2_session_get_last_proc_stream_id(session_),
                        NGHTTP2_NO_ERROR, nullptr, 0);
}

bool Http2Session::IsFinished() const {
  return nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0;
}

}  // namespace firn::rpc
