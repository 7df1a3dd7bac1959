// SPDX-License-Identifier: Apache-2.0
//
// A batch of point reads for a thread that must neither wait nor work for long, such as an event
// loop. MultiGetInMemory reads all keys from one state, or gives up. The keys share one buffer, and
// so do the values. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/read/read_mode.h"
#include "db/read/read_trace.h"
#include "format/expiry.h"

namespace firn {

// Like TracedRead, but does not own the value.
struct ValueView {
  static ValueView Of(const TracedRead& read) {
    return {read.value, read.sequence, read.trace.expires};
  }

  std::optional<std::string_view> value;
  SequenceNumber sequence;
  UnixTime expires{0};  // 0: never.
};

class CachedReads {
 public:
  // Callers leave a longer batch to a thread that may wait.
  static constexpr std::size_t kKeysMax = 256;
  // Bounds the keys and the values together.
  static constexpr std::size_t kBytesMax = std::size_t{256} << 10;
  // Each of these keys may have a chain of operands.
  static constexpr std::size_t kMergedKeysMax = 16;

  enum class Outcome : std::uint8_t {
    kRead,
    kNeedsSnapshot,  // A key has an expiry or merge operands.
    kGaveUp,         // A read needs the disk, has failed, or exceeds a bound.
  };

  explicit CachedReads(std::size_t expected_keys) { contents_.reads.reserve(expected_keys); }

  void AddKey(std::string_view key, ReadMode mode = ReadMode::kValues,
              std::string_view prefix = {}) {
    contents_.reads.push_back(
        {.key = {contents_.keys.size(), prefix.size() + key.size()}, .mode = mode});
    if (!prefix.empty()) {
      contents_.keys.append(prefix);
    }
    contents_.keys.append(key);
  }
  std::size_t size() const { return contents_.reads.size(); }

  // These require the outcome kRead.

  ValueView operator[](std::size_t index) const {
    const KeyRead& read = contents_.reads[index];
    return read.value
               ? ValueView{read.value->In(contents_.values), read.sequence, read.trace.expires}
               : ValueView{};
  }
  std::size_t value_bytes() const { return contents_.values.size(); }
  // The state that was read.
  SequenceNumber sequence() const { return contents_.sequence; }
  UnixTime time() const { return contents_.time; }

  // These are for the ReadPath, which fills in the results.

  struct Extent {
    std::string_view In(const std::string& buffer) const { return {buffer.data() + offset, bytes}; }

    std::size_t offset;
    std::size_t bytes;
  };
  struct KeyRead {
    Extent key;
    ReadMode mode;
    bool has_operands = false;
    std::optional<Extent> value{};
    SequenceNumber sequence{};
    ReadTrace trace{};
  };
  struct Contents {
    std::vector<KeyRead> reads;
    std::string keys;
    std::string values;
    SequenceNumber sequence;
    UnixTime time{0};
  };
  Contents& contents() { return contents_; }

 private:
  Contents contents_;
};

}  // namespace firn
