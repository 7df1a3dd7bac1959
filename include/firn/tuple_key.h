// SPDX-License-Identifier: Apache-2.0
//
// Composite keys that sort by their parts, so that no custom comparator is needed:
//
//   database.Put(firn::TupleKey("order", customer, -3.5), …);
//   database.Scan(firn::TupleRange("order", customer));
//   auto [kind, id, price] = *firn::ParseTupleKey<std::string, std::int64_t, double>(key);
//
// Uses FoundationDB's tuple encoding, for which most languages have a library. A part can be text
// or bytes (std::string and views), a 64-bit integer, a double, a bool, or std::nullopt, which
// sorts first. Integers and doubles each sort by value, with all integers before all doubles.
#pragma once

#include <bit>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "firn/options.h"

namespace firn {

namespace internal {

enum class TupleCode : std::uint8_t {
  kNothing = 0x00,
  kBytes = 0x01,
  kText = 0x02,
  kIntegerZero = 0x14,  // Plus the byte length if positive, minus it if negative.
  kDouble = 0x21,
  kFalse = 0x26,
  kTrue = 0x27,
};

inline void PutCode(std::string& out, TupleCode code) { out.push_back(static_cast<char>(code)); }

inline void PutBigEndian(std::string& out, std::uint64_t value, int bytes) {
  for (int shift = 8 * (bytes - 1); shift >= 0; shift -= 8) {
    out.push_back(static_cast<char>(value >> shift));
  }
}

// An embedded zero byte is escaped as 00 FF; a lone zero terminates the text.
inline void PutPart(std::string& out, std::string_view text) {
  PutCode(out, TupleCode::kText);
  for (const char byte : text) {
    out.push_back(byte);
    if (byte == '\0') {
      out.push_back('\xFF');
    }
  }
  out.push_back('\0');
}
inline void PutPart(std::string& out, const char* text) { PutPart(out, std::string_view(text)); }
inline void PutPart(std::string& out, const std::string& text) {
  PutPart(out, std::string_view(text));
}
inline void PutPart(std::string& out, std::nullopt_t) { PutCode(out, TupleCode::kNothing); }
inline void PutPart(std::string& out, bool value) {
  PutCode(out, value ? TupleCode::kTrue : TupleCode::kFalse);
}

template <std::integral Integer>
  requires(!std::same_as<Integer, bool>)
void PutPart(std::string& out, Integer value) {
  const bool is_negative = std::cmp_less(value, 0);
  const std::uint64_t size = is_negative ? std::uint64_t{0} - static_cast<std::uint64_t>(value)
                                         : static_cast<std::uint64_t>(value);
  const int bytes = static_cast<int>(std::bit_width(size) + 7) / 8;
  const int zero = static_cast<int>(TupleCode::kIntegerZero);
  out.push_back(static_cast<char>(is_negative ? zero - bytes : zero + bytes));
  PutBigEndian(out, is_negative ? ~size : size, bytes);
}

// Flips all bits of a negative number, and only the sign bit otherwise.
inline void PutPart(std::string& out, double value) {
  const auto bits = std::bit_cast<std::uint64_t>(value);
  constexpr std::uint64_t kSign = std::uint64_t{1} << 63;
  PutCode(out, TupleCode::kDouble);
  PutBigEndian(out, (bits & kSign) != 0 ? ~bits : bits | kSign, 8);
}

class TupleReader {
 public:
  explicit TupleReader(std::string_view key) : rest_(key) {}
  bool done() const { return rest_.empty(); }

  bool Take(std::string& text) {
    if (!TakeCode(TupleCode::kText) && !TakeCode(TupleCode::kBytes)) {
      return false;
    }
    text.clear();
    while (!rest_.empty()) {
      const char byte = rest_.front();
      rest_.remove_prefix(1);
      if (byte == '\0' && (rest_.empty() || rest_.front() != '\xFF')) {
        return true;
      }
      text.push_back(byte);
      rest_.remove_prefix(byte == '\0' ? 1 : 0);
    }
    return false;
  }

  template <std::integral Integer>
    requires(!std::same_as<Integer, bool>)
  bool Take(Integer& value) {
    const int sign_and_bytes = rest_.empty() ? 99
                                             : static_cast<std::uint8_t>(rest_.front()) -
                                                   static_cast<int>(TupleCode::kIntegerZero);
    const int bytes = sign_and_bytes < 0 ? -sign_and_bytes : sign_and_bytes;
    if (bytes > 8 || rest_.size() < static_cast<std::size_t>(bytes) + 1) {
      return false;
    }
    rest_.remove_prefix(1);
    std::uint64_t size = TakeBigEndian(bytes);
    if (sign_and_bytes < 0) {
      const std::uint64_t mask =
          bytes == 8 ? ~std::uint64_t{0} : (std::uint64_t{1} << 8 * bytes) - 1;
      size = ~size & mask;
      value = static_cast<Integer>(std::uint64_t{0} - size);
      return std::is_signed_v<Integer> && std::cmp_less(value, 0) &&
             std::uint64_t{0} - static_cast<std::uint64_t>(value) == size;
    }
    value = static_cast<Integer>(size);
    return !std::cmp_less(value, 0) && static_cast<std::uint64_t>(value) == size;
  }

  bool Take(double& value) {
    if (!TakeCode(TupleCode::kDouble) || rest_.size() < 8) {
      return false;
    }
    const std::uint64_t stored = TakeBigEndian(8);
    constexpr std::uint64_t kSign = std::uint64_t{1} << 63;
    value = std::bit_cast<double>((stored & kSign) != 0 ? stored & ~kSign : ~stored);
    return true;
  }

  bool Take(bool& value) {
    value = TakeCode(TupleCode::kTrue);
    return value || TakeCode(TupleCode::kFalse);
  }

  template <typename Part>
  bool Take(std::optional<Part>& value) {
    if (TakeCode(TupleCode::kNothing)) {
      value.reset();
      return true;
    }
    return Take(value.emplace());
  }

 private:
  bool TakeCode(TupleCode code) {
    if (rest_.empty() || rest_.front() != static_cast<char>(code)) {
      return false;
    }
    rest_.remove_prefix(1);
    return true;
  }
  std::uint64_t TakeBigEndian(int bytes) {
    std::uint64_t value = 0;
    for (int i = 0; i < bytes; ++i) {
      value = value << 8 | static_cast<std::uint8_t>(rest_[static_cast<std::size_t>(i)]);
    }
    rest_.remove_prefix(static_cast<std::size_t>(bytes));
    return value;
  }

  std::string_view rest_;
};

}  // namespace internal

// Encodes `parts` as a key.
template <typename... Parts>
std::string TupleKey(const Parts&... parts) {
  std::string key;
  (internal::PutPart(key, parts), ...);
  return key;
}

// Returns the range of keys that begin with `parts`, including TupleKey(parts...) itself.
template <typename... Parts>
ScanOptions TupleRange(const Parts&... parts) {
  ScanOptions range;
  range.lower = TupleKey(parts...);
  range.upper = range.lower + '\xFF';  // FF never starts a part, but can continue a longer string.
  return range;
}

// Decodes a tuple key. Returns nullopt if the number or types of its parts do not match. Use
// std::optional for a part that may be null.
template <typename... Parts>
std::optional<std::tuple<Parts...>> ParseTupleKey(std::string_view key) {
  std::tuple<Parts...> parts;
  internal::TupleReader reader(key);
  const bool fits =
      std::apply([&reader](Parts&... part) { return (reader.Take(part) && ...); }, parts);
  return fits && reader.done() ? std::optional(std::move(parts)) : std::nullopt;
}

}  // namespace firn
