// SPDX-License-Identifier: Apache-2.0
//
// A cache-line-blocked Bloom filter (Putze, Sanders, Singler 2007). A key's hash selects one
// 512-bit line and a few bits in it, so a query costs one cache miss. Lines are unevenly loaded, so
// the false positive rate is slightly above a classic filter's: 1.1% at 10 bits per key.
//
// Stored as an array of lines (docs/internals/format/table.md, "Filter"). Hashes are Hash64 of the
// key.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "base/check.h"

namespace firn {

inline constexpr unsigned kBloomBitsPerKeyMax = 32;
inline constexpr unsigned kBloomProbesMax = 14;
inline constexpr std::size_t kBloomLineBytes = 64;

struct alignas(kBloomLineBytes) BloomLine {
  std::array<std::uint64_t, 8> words{};
};

class BloomFilter {
 public:
  // Excludes nothing.
  BloomFilter() = default;
  // Builds a filter. Duplicate hashes are allowed. With 0 bits it excludes nothing.
  BloomFilter(std::span<const std::uint64_t> hashes, unsigned bits_per_key);
  // Loads a stored filter. Requires 1 to kBloomProbesMax probes, or no lines.
  BloomFilter(std::vector<BloomLine> lines, unsigned probes)
      : lines_(std::move(lines)), probes_(probes) {}

  // Returns false only if no key with this hash was added.
  bool MayContain(std::uint64_t hash) const {
    if (lines_.empty()) {
      return true;
    }
    return MayContain(lines_[LineOf(hash, lines_.size())], hash, probes_);
  }
  // MayContain in two steps, for callers that hold part of a filter: find the line, then probe it.
  static std::size_t LineOf(std::uint64_t hash, std::size_t lines) {
    __extension__ using Wide = unsigned __int128;
    return static_cast<std::size_t>((static_cast<Wide>(hash) * lines) >> 64);
  }
  static bool MayContain(const BloomLine& line, std::uint64_t hash, unsigned probes) {
    // Give the default setting a loop of constant length.
    return probes == kUsualProbes ? HasAll(line, hash, kUsualProbes) : HasAll(line, hash, probes);
  }
  // Prefetches the line that MayContain reads.
  [[gnu::always_inline]] void Prefetch(std::uint64_t hash) const {
    if (!lines_.empty()) {
      __builtin_prefetch(&lines_[LineOf(hash, lines_.size())]);
    }
  }

  bool empty() const { return lines_.empty(); }
  unsigned probes() const { return probes_; }
  std::size_t bits() const { return bytes().size() * 8; }
  std::string_view bytes() const {
    return {reinterpret_cast<const char*>(lines_.data()), lines_.size() * kBloomLineBytes};
  }

  // Returns how many bits each key sets in its line. The classic optimum is ln 2 probes per bit.
  // Overloaded lines do better with fewer, which also makes queries cheaper.
  static unsigned ProbesFor(unsigned bits_per_key) {
    return std::clamp((bits_per_key * 3 + 2) / 5, 1u, kBloomProbesMax);
  }

 private:
  static constexpr std::uint64_t kBitMultiplier = 0x9E3779B97F4A7C15;
  static constexpr std::uint64_t kSecondMultiplier = 0xD6E8FEB86659FD93;

  static constexpr unsigned kUsualProbes = 6;  // For 10 bits per key.

  [[gnu::always_inline]] static bool HasAll(const BloomLine& line, std::uint64_t hash,
                                            unsigned probes) {
    std::uint64_t all = 1;
    std::uint64_t bits = hash * kBitMultiplier;
    for (unsigned i = 0; i < probes; ++i, bits = NextBits(hash, bits, i)) {
      all &= line.words[bits >> 61] >> ((bits >> 55) & 63);
    }
    return all != 0;
  }
  // Each probe uses nine bits. When the word runs out, derive another from the hash.
  static std::uint64_t NextBits(std::uint64_t hash, std::uint64_t bits, unsigned probe) {
    return probe == 6 ? hash * kSecondMultiplier : bits << 9;
  }

  std::vector<BloomLine> lines_;
  unsigned probes_ = 0;
};

inline BloomFilter::BloomFilter(std::span<const std::uint64_t> hashes, unsigned bits_per_key) {
  FIRN_CHECK(bits_per_key <= kBloomBitsPerKeyMax, bits_per_key);
  if (hashes.empty() || bits_per_key == 0) {
    return;
  }
  constexpr std::size_t kLineBits = kBloomLineBytes * 8;
  probes_ = ProbesFor(bits_per_key);
  lines_.resize((hashes.size() * bits_per_key + kLineBits - 1) / kLineBits);
  for (const std::uint64_t hash : hashes) {
    BloomLine& line = lines_[LineOf(hash, lines_.size())];
    std::uint64_t bits = hash * kBitMultiplier;
    for (unsigned i = 0; i < probes_; ++i, bits = NextBits(hash, bits, i)) {
      line.words[bits >> 61] |= std::uint64_t{1} << ((bits >> 55) & 63);
    }
  }
}

}  // namespace firn
