// SPDX-License-Identifier: Apache-2.0
//
// A server's HTTP/2 frames, written without nghttp2.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <string>

#include "base/rpc_code.h"
#include "base/rpc_encoding.h"

namespace firn::client::http2::frames {

inline std::string Word(std::size_t number) {
  return rpc::EncodeMessagePrefix(false, number).substr(1);
}

inline std::string Frame(char type, char flags, std::size_t stream, const std::string& payload) {
  return Word(payload.size()).substr(1) + type + flags + Word(stream) + payload;
}

inline std::string Settings(std::size_t streams_max = 100) {
  return Frame(NGHTTP2_SETTINGS, 0, 0,
               Word(NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS).substr(2) + Word(streams_max)) +
         Frame(NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, "");
}

// Names and values must be shorter than 127 bytes.
inline std::string Headers(std::size_t stream, const rpc::MetadataList& headers, bool is_end) {
  std::string block;
  for (const auto& [name, value] : headers) {
    block.append({'\0', static_cast<char>(name.size())}).append(name);
    block.append(1, static_cast<char>(value.size())).append(value);
  }
  return Frame(NGHTTP2_HEADERS, static_cast<char>(NGHTTP2_FLAG_END_HEADERS | (is_end ? 1 : 0)),
               stream, block);
}

inline std::string Head(std::size_t stream) {
  return Headers(stream, {{":status", "200"}, {"content-type", "application/grpc"}}, false);
}
inline std::string Data(std::size_t stream, const std::string& bytes) {
  return Frame(NGHTTP2_DATA, 0, stream, bytes);
}
inline std::string Message(const std::string& bytes) { return '\0' + Word(bytes.size()) + bytes; }
inline std::string Ok(std::size_t stream) { return Headers(stream, {{"grpc-status", "0"}}, true); }
inline std::string Response(std::size_t stream, const std::string& message) {
  return Head(stream) + Data(stream, Message(message)) + Ok(stream);
}
inline std::string Refuse(std::size_t stream) {
  return Frame(NGHTTP2_RST_STREAM, 0, stream, Word(NGHTTP2_REFUSED_STREAM));
}
inline std::string GoAway(std::size_t last) {
  return Frame(NGHTTP2_GOAWAY, 0, 0, Word(last) + Word(0));
}

}  // namespace firn::client::http2::frames
