// SPDX-License-Identifier: Apache-2.0
//
// gRPC statuses, the HTTP/2 encoding of messages, timeouts and metadata, and an output buffer.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace firn::server {

// --- Status.
//
// The outcome of a call, as gRPC defines it.

// The numbers go on the wire.
enum class RpcCode : std::uint8_t {
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
  kUnauthenticated = 16,
};

// Names are in lower case. If a name ends in "-bin", the transport encodes its value in base64.
using MetadataList = std::vector<std::pair<std::string, std::string>>;

struct RpcStatus {
  RpcCode code = RpcCode::kOk;
  std::string message{};
  MetadataList trailers{};

  bool ok() const { return code == RpcCode::kOk; }
};

// --- Wire format.

// Each message starts with a compression flag and a 32-bit big-endian length.
inline constexpr std::size_t kMessagePrefixBytes = 5;
std::string EncodeMessagePrefix(bool is_compressed, std::size_t length);
std::size_t DecodeMessageLength(std::string_view prefix);

enum class MessageEncoding : std::uint8_t { kIdentity, kGzip, kDeflate, kUnsupported };
MessageEncoding ParseMessageEncoding(std::string_view name);

std::string Gzip(std::string_view message);
// Decodes gzip or deflate. Stops with kResourceExhausted once the output exceeds `bytes_max`.
RpcStatus Inflate(std::string_view compressed, std::size_t bytes_max, std::string& out);

// Parses a grpc-timeout such as "250m". Returns nothing if it is malformed or longer than a year.
std::optional<std::chrono::nanoseconds> ParseTimeout(std::string_view text);

// Returns the value of a request header as handlers see it. Invalid base64 becomes empty.
std::string DecodeMetadataValue(std::string_view name, std::string_view value);
// Returns the headers that end a call.
MetadataList EncodeTrailers(const RpcStatus& status);

// --- Rope.
//
// A queue of bytes on their way to a client. Large pieces can be shared between ropes, so an event
// that goes to thousands of watchers is in memory once. Not thread-safe.

class Rope {
 public:
  Rope() = default;
  explicit Rope(std::string bytes) : tail_(std::move(bytes)), size_(tail_.size()) {}

  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

  void Append(std::string_view bytes) {
    if (pieces_.empty() && read_ > 0) {
      SealTail();  // Otherwise what was read would never be freed.
    }
    tail_.append(bytes);
    size_ += bytes.size();
  }

  void AppendShared(std::shared_ptr<const std::string> bytes) {
    SealTail();
    size_ += bytes->size();
    pieces_.push_back(std::move(bytes));
  }

  // Requires that nothing was read from `other`.
  void Append(Rope other) {
    if (empty()) {
      *this = std::move(other);
      return;
    }
    for (auto& piece : other.pieces_) {
      AppendShared(std::move(piece));
    }
    Append(other.tail_);
  }

  // Moves bytes from the front into `out`, and returns how many.
  std::size_t Read(std::span<char> out) {
    const std::size_t count = std::min(out.size(), size_);
    for (std::size_t done = 0; done < count;) {
      const std::string& front = pieces_.empty() ? tail_ : *pieces_.front();
      const std::size_t copied = front.copy(out.data() + done, count - done, read_);
      done += copied;
      read_ += copied;
      if (read_ == front.size()) {
        pieces_.empty() ? std::string().swap(tail_) : pieces_.pop_front();
        read_ = 0;
      }
    }
    size_ -= count;
    return count;
  }

  std::string ReadAll() {
    std::string all(size_, '\0');
    Read(all);
    return all;
  }

 private:
  void SealTail() {
    if (!tail_.empty()) {
      pieces_.push_back(std::make_shared<const std::string>(std::exchange(tail_, {})));
    }
  }

  std::list<std::shared_ptr<const std::string>> pieces_;  // These come before the tail.
  std::string tail_;
  std::size_t size_ = 0;
  std::size_t read_ = 0;  // Offset into the first piece, or into the tail if there is none.
};

}  // namespace firn::server
