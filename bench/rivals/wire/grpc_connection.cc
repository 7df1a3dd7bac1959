// SPDX-License-Identifier: Apache-2.0
#include "rivals/wire/grpc_connection.h"

#include "base/coding.h"
#include "base/rpc_encoding.h"

namespace firn::bench {
namespace {

constexpr std::size_t kFrameBytesMax = 16384;
constexpr std::size_t kWindowBytes = 1 << 30;

std::string EncodeWindow(std::size_t bytes) {
  std::string encoded;
  AppendBigEndian(encoded, bytes, 4);
  return encoded;
}

}  // namespace

GrpcConnection::GrpcConnection(Socket socket, const RecordModel& model)
    : WireConnection(std::move(socket), model) {
  nghttp2_hd_inflater* inflater = nullptr;
  Expect(nghttp2_hd_inflate_new(&inflater) == 0, "cannot create a header decoder");
  inflater_.reset(inflater);
  output() = NGHTTP2_CLIENT_MAGIC;
  const std::string setting = {0, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE};
  AppendFrame({NGHTTP2_SETTINGS, 0, 0, setting + EncodeWindow(kWindowBytes)});
  AppendFrame({NGHTTP2_WINDOW_UPDATE, 0, 0, EncodeWindow(kWindowBytes)});
}

void GrpcConnection::StartCall(WireCall& call, std::string_view path, std::string_view request) {
  AppendHeaders(path);
  body_.assign(rpc::EncodeMessagePrefix(false, request.size())).append(request);
  for (std::string_view rest = body_; !rest.empty();) {
    const std::string_view payload = rest.substr(0, kFrameBytesMax);
    rest.remove_prefix(payload.size());
    const std::uint8_t flags = rest.empty() ? NGHTTP2_FLAG_END_STREAM : NGHTTP2_FLAG_NONE;
    AppendFrame({NGHTTP2_DATA, flags, next_stream_, payload});
  }
  streams_[next_stream_].call = &call;
  next_stream_ += 2;
}

void GrpcConnection::AppendFrame(const Frame& frame) {
  AppendBigEndian(output(), frame.payload.size(), 3);
  AppendBigEndian(output(), frame.type, 1);
  AppendBigEndian(output(), frame.flags, 1);
  AppendBigEndian(output(), frame.stream, 4);
  output() += frame.payload;
}

// Like gRPC's libraries, it adds the headers to HPACK's dynamic table, and then sends indexes.
void GrpcConnection::AppendHeaders(std::string_view path) {
  std::string block = "\x83\x86";  // POST and http, from the static table.
  if (std::exchange(last_path_, path) == path) {
    block += "\xC1\xC0\xBF\xBE";  // The four newest entries.
  } else {
    for (const auto& [name, value] : {std::pair{":path", path},
                                      {":authority", "127.0.0.1"},
                                      {"content-type", "application/grpc"},
                                      {"te", "trailers"}}) {
      block += '\x40';  // A new entry. Lengths below 127 are encoded like varints.
      PutString(block, name);
      PutString(block, value);
    }
  }
  AppendFrame({NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, next_stream_, block});
}

void GrpcConnection::Decode(std::string_view& bytes, Calls& finished) {
  for (Decoder decoder(bytes);; bytes = decoder.rest()) {
    const std::size_t size = ParseBigEndian(decoder.Bytes(3));
    const Frame frame{decoder.Little<std::uint8_t>(), decoder.Little<std::uint8_t>(),
                      ParseBigEndian(decoder.Bytes(4)), decoder.Bytes(size)};
    if (!decoder.ok()) {
      return;
    }
    OnFrame(frame, finished);
  }
}

void GrpcConnection::OnFrame(const Frame& frame, Calls& finished) {
  switch (frame.type) {
    case NGHTTP2_DATA:
      OnData(streams_.at(frame.stream), frame.payload);
      unacknowledged_bytes_ += frame.payload.size();
      if (unacknowledged_bytes_ >= kWindowBytes / 2) {  // Only a scan needs the stream's update.
        const std::string increment = EncodeWindow(std::exchange(unacknowledged_bytes_, 0));
        AppendFrame({NGHTTP2_WINDOW_UPDATE, 0, 0, increment});
        AppendFrame({NGHTTP2_WINDOW_UPDATE, 0, frame.stream, increment});
      }
      break;
    case NGHTTP2_HEADERS: {
      const bool are_trailers = (frame.flags & NGHTTP2_FLAG_END_STREAM) != 0;
      CheckHeaders(frame.payload, are_trailers);
      if (are_trailers) {
        const auto stream = streams_.extract(frame.stream);
        Expect(stream && stream.mapped().has_response, "a call ended without a response");
        finished.push_back(stream.mapped().call);
      }
      break;
    }
    case NGHTTP2_SETTINGS:
    case NGHTTP2_PING:
      if ((frame.flags & NGHTTP2_FLAG_ACK) == 0) {
        AppendFrame(
            {frame.type, NGHTTP2_FLAG_ACK, 0, frame.type == NGHTTP2_PING ? frame.payload : ""});
      }
      break;
    case NGHTTP2_RST_STREAM:
      return Expect(!streams_.contains(frame.stream), "the server reset a call");
    default: Expect(frame.type != NGHTTP2_GOAWAY, "the server sent GOAWAY");
  }
}

void GrpcConnection::OnData(Stream& stream, std::string_view bytes) {
  std::string& buffer = stream.incomplete_message;
  if (!buffer.empty()) {
    bytes = buffer.append(bytes);
  }
  while (bytes.size() >= rpc::kMessagePrefixBytes) {
    const std::size_t size = rpc::DecodeMessageLength(bytes);
    if (bytes.size() < rpc::kMessagePrefixBytes + size) {
      break;
    }
    stream.has_response = true;
    OnResponse(*stream.call, bytes.substr(rpc::kMessagePrefixBytes, size));
    bytes.remove_prefix(rpc::kMessagePrefixBytes + size);
  }
  if (bytes.data() != buffer.data()) {
    buffer = bytes;
  }
}

void GrpcConnection::CheckHeaders(std::string_view block, bool are_trailers) {
  std::string status;
  std::string message;
  for (int flags = 0; (flags & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
    nghttp2_nv header{};
    const ssize_t used = nghttp2_hd_inflate_hd2(inflater_.get(), &header, &flags,
                                                reinterpret_cast<const std::uint8_t*>(block.data()),
                                                block.size(), 1);
    Expect(used >= 0, "cannot decode the headers of a response");
    block.remove_prefix(static_cast<std::size_t>(used));
    const std::string_view name(reinterpret_cast<char*>(header.name), header.namelen);
    const std::string_view value(reinterpret_cast<char*>(header.value), header.valuelen);
    if (name == "grpc-status") {
      status = value;
    } else if (name == "grpc-message") {
      message = value;
    }
  }
  nghttp2_hd_inflate_end_headers(inflater_.get());
  if (are_trailers && status != "0") {
    throw std::runtime_error("a call failed with gRPC status " + status + ": " + message);
  }
}

}  // namespace firn::bench
