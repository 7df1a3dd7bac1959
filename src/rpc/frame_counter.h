// SPDX-License-Identifier: Apache-2.0
//
// Counts the HTTP/2 frames in a client's input. nghttp2 has no callback for frames of unknown types
// or closed streams, so a flood of them would go unnoticed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

namespace firn::rpc {

class FrameCounter {
 public:
  // Takes the next piece of the input, which may end anywhere.
  std::int64_t CountShorterThan(std::size_t limit, std::string_view bytes) {
    std::int64_t count = 0;
    while (offset_ < bytes.size()) {
      length_ = length_ << 8 | static_cast<unsigned char>(bytes[offset_++]);
      if (++length_bytes_ % kLengthBytes == 0) {
        count += length_ < limit ? 1 : 0;
        offset_ += kRestOfHeaderBytes + std::exchange(length_, 0);
      }
    }
    offset_ -= bytes.size();
    return count;
  }

 private:
  static constexpr std::size_t kPrefaceBytes = 24;
  static constexpr std::size_t kLengthBytes = 3;
  static constexpr std::size_t kRestOfHeaderBytes = 6;

  std::size_t offset_ = kPrefaceBytes;  // Position of the next frame-length byte.
  std::size_t length_ = 0;
  std::size_t length_bytes_ = 0;
};

}  // namespace firn::rpc
