// SPDX-License-Identifier: Apache-2.0
//
// The framing of gRPC over HTTP/2. It assumes that the requests in flight fit the server's flow
// control windows. Otherwise the server resets a call, which ends the benchmark.
#pragma once

#include <nghttp2/nghttp2.h>

#include <unordered_map>

#include "rivals/wire/connection.h"

namespace firn::bench {

class GrpcConnection : public WireConnection {
 public:
  GrpcConnection(Socket socket, const RecordModel& model);

 protected:
  // `path` must be a literal.
  void StartCall(WireCall& call, std::string_view path, std::string_view request);
  virtual void OnResponse(WireCall& call, std::string_view response) = 0;

 private:
  struct Frame {
    std::uint8_t type;
    std::uint8_t flags;
    std::size_t stream;
    std::string_view payload;
  };
  struct Stream {
    WireCall* call = nullptr;
    std::string incomplete_message;
    bool has_response = false;
  };

  void AppendFrame(const Frame& frame);
  void AppendHeaders(std::string_view path);
  void Decode(std::string_view& bytes, Calls& finished) override;
  void OnFrame(const Frame& frame, Calls& finished);
  void OnData(Stream& stream, std::string_view bytes);
  // Throws if these are trailers, and their status is not OK.
  void CheckHeaders(std::string_view block, bool are_trailers);

  std::unique_ptr<nghttp2_hd_inflater, decltype(&nghttp2_hd_inflate_del)> inflater_{
      nullptr, nghttp2_hd_inflate_del};
  std::unordered_map<std::size_t, Stream> streams_;
  std::size_t next_stream_ = 1;
  std::size_t unacknowledged_bytes_ = 0;
  std::string_view last_path_;
  std::string body_;
};

}  // namespace firn::bench
