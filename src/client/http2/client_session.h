// SPDX-License-Identifier: Apache-2.0
//
// The client side of gRPC on one HTTP/2 connection, as bytes in and bytes out. Not thread-safe.
//
// Requests wait for the server's SETTINGS. None is therefore sent to a port that speaks another
// protocol, or that rejects the client's certificate after the handshake, as in TLS 1.3.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "client/http2/exchange.h"
#include "firn/result.h"

namespace firn::client::http2 {

struct SessionOptions {
  std::string authority{};
  bool has_tls = false;
  std::string token{};
  bool is_lasting = false;  // See OutgoingRequest.
};

class ClientSession {
 public:
  // A stream that is not read buffers at most one message and this many bytes.
  static constexpr std::uint32_t kStreamWindowBytes = 4 << 20;
  // A program may have thousands of lasting ones.
  static constexpr std::uint32_t kLastingWindowBytes = 512 << 10;

  ClientSession(SessionOptions options, ReadyList& ready);
  ~ClientSession();
  ClientSession(const ClientSession&) = delete;
  ClientSession& operator=(const ClientSession&) = delete;

  // Starts over for another socket, and keeps the requests. Requires !is_established().
  void Restart();

  void Add(const ExchangePtr& exchange);
  // Lets the server send more, if the exchange's messages have all been taken.
  void Resume(Exchange& exchange);
  // Ends an exchange that has not ended yet, and resets its stream.
  void Abort(Exchange& exchange, Attempt end);
  void AbortAll(const Attempt& end);
  void Ping() { nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr); }

  // After an error of either, the connection is unusable.
  Result<void> Receive(std::string_view bytes);
  // Appends a bounded amount of output, or nothing if there is none.
  Result<void> Produce(Instant now, std::string& out);

  // Reports that the socket has taken all output.
  void OnOutputWritten();

  // Returns whether a part of an incomplete message has arrived since the last call.
  bool TakeProgress() { return std::exchange(has_progress_, false); }

  bool is_established() const { return is_established_; }
  // Whether Produce has frames other than those of new requests.
  bool has_output() const { return nghttp2_session_want_write(session_) != 0; }
  bool accepts_requests() const;
  // Whether another request would not have to wait for the end of one.
  bool has_free_stream() const;
  std::size_t exchange_count() const { return queue_.size() + streams_.size(); }

 private:
  struct Callbacks;

  Exchange* Find(std::int32_t stream) const;
  void SubmitQueued(Instant now);
  std::int32_t Submit(const Exchange& exchange, Instant now);
  void OnStreamFrame(const nghttp2_frame_hd& header);
  void End(Exchange& exchange, Attempt end);

  const SessionOptions options_;
  ReadyList& ready_;
  nghttp2_session* session_ = nullptr;
  std::list<ExchangePtr> queue_;  // These wait for SETTINGS or for the stream limit.
  std::unordered_map<std::int32_t, ExchangePtr> streams_;
  std::vector<std::int32_t> ending_when_sent_;
  std::vector<nghttp2_nv> headers_;  // Reused by each request.
  bool is_established_ = false;
  bool has_progress_ = false;
  bool has_goaway_ = false;
  std::uint32_t protocol_error_ = NGHTTP2_NO_ERROR;
};

}  // namespace firn::client::http2
