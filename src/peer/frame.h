// SPDX-License-Identifier: Apache-2.0
//
// The frames that follow the peer handshake (docs/internals/protocol/peer.md). FrameDecoder takes
// bytes in pieces of any size and yields messages. It treats input as untrusted: lengths are
// checked before buffering, and memory grows with the bytes received, not the length announced. Not
// thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "firn/result.h"
#include "replica/types/peer_message.h"

namespace firn {

inline constexpr std::size_t kFrameHeaderBytes = 9;
// A keepalive with no payload.
inline constexpr std::uint8_t kHeartbeatFrame = 0;

std::string EncodeFrame(PeerMessageKind kind, std::string_view payload);
std::string EncodeHeartbeat();
// Requires a locally encoded frame.
inline bool IsHeartbeat(std::string_view frame) { return frame[4] == kHeartbeatFrame; }

class FrameDecoder {
 public:
  using Take = std::function<void(PeerMessageKind, std::string)>;

  explicit FrameDecoder(std::size_t payload_bytes_max) : payload_bytes_max_(payload_bytes_max) {}

  // Calls `take` for each complete message. Errors are fatal to the stream: kInvalidArgument for an
  // oversized frame, kUnsupported for an unknown kind, kCorruption for a checksum mismatch.
  Result<void> Feed(std::string_view bytes, const Take& take);

  // A stream that ends while this is false was truncated.
  bool is_between_frames() const { return header_have_ == 0; }

 private:
  Result<void> CheckHeader() const;
  Result<void> CheckPayload() const;
  std::uint32_t length() const;
  std::uint8_t kind() const { return static_cast<std::uint8_t>(header_[4]); }

  const std::size_t payload_bytes_max_;
  std::array<char, kFrameHeaderBytes> header_{};
  std::size_t header_have_ = 0;
  std::string payload_;
};

}  // namespace firn
