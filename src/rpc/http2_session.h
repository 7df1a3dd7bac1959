// SPDX-License-Identifier: Apache-2.0
//
// gRPC over one HTTP/2 connection, without the socket: bytes and time go in, bytes come out.
// nghttp2 does the framing, HPACK and flow control. Http2Session validates headers, maps streams to
// calls and enforces the limits in docs/reference/limits.md. It belongs to one event loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "rpc/frame_counter.h"
#include "rpc/header_validator.h"
#include "rpc/read_pace.h"
#include "rpc/response_account.h"
#include "rpc/server_call.h"

struct nghttp2_session;

namespace firn::rpc {

// The pseudo-headers of a request that is not a gRPC call.
struct HttpTarget {
  std::string_view method;
  std::string_view authority;
  std::string_view path;  // With the query.
};
using HttpCallFactory = std::function<std::shared_ptr<ServerCall>(const HttpTarget&)>;

struct SessionOptions {
  MethodMap methods{};
  HttpCallFactory http{};  // Without it, such requests get a 415.
  // Optional. May refuse any gRPC call before it starts.
  std::function<RpcStatus(const MetadataList&)> admit{};
  std::size_t message_bytes_max = std::size_t{4} << 20;
  std::size_t metadata_bytes_max = std::size_t{8} << 10;
  std::uint32_t streams_max = 1'024;
  std::chrono::milliseconds handshake_timeout{5'000};
  // Ask clients to reconnect after an hour, or after 15 idle minutes, so that they rebalance.
  bool renews_connections = true;
  // Off for the etcd API, whose Go client retries a call that times out on the server first.
  bool enforces_deadlines = true;
  // The answer to a request that does not fit into the RequestBudget.
  RpcStatus overloaded = Refused(RpcCode::kResourceExhausted, CauseOf(Limit::kRequestMemory),
                                 "too many requests are in progress: retry");
  // Adds the cause and the effect of a failure to its trailers. Off for the etcd API.
  bool sends_causes = false;
};

class Http2Session {
 public:
  // What the session needs from its connection.
  class Transport {
   public:
    virtual std::chrono::nanoseconds Now() const = 0;
    // Produce should be called before the loop sleeps.
    virtual void RequestFlush() = 0;

   protected:
    ~Transport() = default;
  };

  // `options` and `transport` outlive the session.
  Http2Session(const SessionOptions& options, std::shared_ptr<ConnectionState> state,
               Transport& transport);
  ~Http2Session();  // Closes the calls that are left.
  Http2Session(const Http2Session&) = delete;
  Http2Session& operator=(const Http2Session&) = delete;

  void Receive(std::string_view bytes);
  // Appends output until `out` has about `bytes_max`. Returns whether there may be more.
  bool Produce(std::string& out, std::size_t bytes_max);
  // How much of that output the socket has yet to take.
  void NoteUnsent(std::size_t bytes);

  std::chrono::nanoseconds next_timer() const { return next_timer_; }
  void OnTimer();

  // The server is about to stop: calls whose clients do not read get half a second from now on.
  void BeginDrain();
  // Asks the client to start no more calls. The session finishes when the last one has.
  void GoAway();

  // False while too many frames wait for a client that does not read.
  bool WantsInput() const;
  // Nothing more will be produced: send what is left, and close.
  bool IsFinished() const;
  // Close at once.
  bool has_failed() const { return has_failed_; }
  bool has_seen_request() const { return has_seen_request_; }

  // These are for its calls.
  const SessionOptions& options() const { return options_; }
  std::chrono::nanoseconds now() const { return transport_.Now(); }
  // The call has something to submit.
  void Schedule(ServerCall& call);
  // The call takes input again.
  void Resume(const ServerCall& call);
  // Runs the task once the backlog has shrunk.
  void Park(std::function<void()> task);

 private:
  struct Callbacks;

  // The header block being received. HTTP/2 does not interleave them.
  struct RequestHead {
    const CallFactory* factory = nullptr;
    bool is_post = false;
    bool is_grpc = false;
    bool accepts_gzip = false;
    MessageEncoding encoding = MessageEncoding::kIdentity;
    std::chrono::nanoseconds deadline = net::EventLoop::kNever;
    MetadataList metadata{};
    std::size_t bytes = 0;
    HeaderValidator validator{};
  };

  bool MayHaveHeaders(std::int32_t stream_id);
  void AddHeader(std::string_view name, std::string_view value);
  const CallFactory* FindFactory(std::string_view path);
  bool IsGrpcCall() const;
  RpcStatus CheckHead();
  std::shared_ptr<ServerCall> NewCall(bool is_admitted) const;
  void StartCall(std::int32_t stream_id);
  ServerCall* FindCall(std::int32_t stream_id) const;
  void FeedCall(ServerCall& call, std::string_view bytes);
  void ResetStream(std::int32_t stream_id, std::uint32_t error_code);
  void CloseCall(ServerCall& call);
  void NoteProgress(ServerCall& call, std::size_t bytes) const;

  void ResumeProducers();
  void Submit(ServerCall& call);
  void SubmitHttp(ServerCall& call);
  void SubmitTrailers(const ServerCall& call);
  void SubmitFinalGoAway();

  void AddCredit(std::int64_t frames);
  void Refund() { AddCredit(std::exchange(frame_cost_, 0)); }
  void CheckCall(ServerCall& call, bool is_memory_wanted);
  void SchedulePaceCheck();
  void CheckPace();
  void Evict(ServerCall& call, Limit limit);
  void CheckLiveness();

  const SessionOptions& options_;
  const std::shared_ptr<ConnectionState> state_;
  Transport& transport_;
  nghttp2_session* session_ = nullptr;

  RequestHead head_;
  // Parts of head_ that a call of a known method does not need.
  std::string other_method_;  // Unless it is POST.
  std::string authority_;
  std::string unknown_path_;
  MethodMap::const_iterator last_method_ = options_.methods.end();  // Clients tend to repeat it.
  mutable ServerCall* last_call_ = nullptr;  // Consecutive frames tend to belong to one call.
  std::size_t received_data_bytes_ = 0;      // Not yet returned to the connection's window.
  std::int32_t last_stream_id_ = 0;
  std::int32_t last_reset_id_ = 0;
  std::vector<std::shared_ptr<ServerCall>> calls_;
  std::vector<std::int32_t> scheduled_;      // Streams with something to submit.
  std::vector<std::int32_t> writable_;       // Streams that have room again, for output or input.
  std::list<std::function<void()>> parked_;  // Tasks that wait for the backlog to shrink.

  std::string* output_ = nullptr;  // Set while nghttp2 produces a frame.
  std::size_t output_bytes_max_ = 0;
  ResponseCharge unsent_;
  std::uint64_t shortages_seen_ = state_->budget.total().shortages;  // At the last timer.
  ReadPace pace_;
  std::chrono::nanoseconds pace_check_at_ = net::EventLoop::kNever;

  // How many more frames that do no useful work the client may send.
  std::int64_t credit_;
  std::int64_t frame_cost_ = 0;  // Charged for the current frame.
  std::int64_t ignored_frames_ = 0;
  std::chrono::nanoseconds credited_at_;
  FrameCounter frames_;

  const std::chrono::nanoseconds opened_at_;
  std::chrono::nanoseconds heard_at_;
  std::chrono::nanoseconds busy_at_;
  std::chrono::nanoseconds next_timer_;
  std::chrono::nanoseconds ping_deadline_ = net::EventLoop::kNever;
  std::chrono::nanoseconds final_goaway_at_ = net::EventLoop::kNever;
  bool has_settings_ = false;
  bool has_seen_request_ = false;
  bool is_draining_ = false;
  bool is_going_away_ = false;
  bool is_terminating_ = false;
  bool has_failed_ = false;
};

}  // namespace firn::rpc
