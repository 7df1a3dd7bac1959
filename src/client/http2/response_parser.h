// SPDX-License-Identifier: Apache-2.0
//
// Turns the headers and data of one HTTP/2 stream into gRPC's messages and status. Not thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "client/calls/transport.h"

namespace firn::client::http2 {

class ResponseParser {
 public:
  void AddHeader(std::string_view name, std::string_view value);
  void AddData(std::string_view bytes);

  bool has_begun() const { return header_bytes_ > 0; }
  // If true, the stream must be reset, and Finish says why.
  bool is_malformed() const { return defect_ != nullptr; }
  bool has_message() const { return length_ == message_.size(); }
  // Whether any bytes have not been taken.
  bool has_data() const { return !prefix_.empty(); }

  // Requires has_message().
  std::string TakeMessage();
  // Returns the status of a stream that has ended.
  Attempt Finish();

 private:
  // Adds to the current message, and returns the number of bytes used.
  std::size_t Fill(std::string_view bytes);

  std::size_t header_bytes_ = 0;
  unsigned http_status_ = 0;
  bool is_grpc_ = false;
  std::optional<rpc::RpcCode> code_;
  std::string text_;
  rpc::MetadataList metadata_;
  const char* defect_ = nullptr;

  std::string prefix_;
  std::optional<std::size_t> length_;  // Set once the prefix is complete.
  std::string message_;
  std::string backlog_;  // The bytes after a complete message. Flow control bounds them.
  std::size_t backlog_used_ = 0;
};

}  // namespace firn::client::http2
