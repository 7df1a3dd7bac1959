// SPDX-License-Identifier: Apache-2.0
//
// Deterministic keys, values and key distributions, for both benchmarks. Not thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <memory>
#include <numeric>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"

namespace firn::bench {

enum class KeyOrder : std::uint8_t {
  kSequential,
  kShuffled,  // Each once.
  kUniform,
  kHot,      // Uniform over one key in a hundred.
  kZipfian,  // Theta 0.99, with popular keys scattered.
  kLatest,   // Zipfian, counted back from the newest.
};

// Draws from [0, keys) with a uniform, hot, zipfian or latest distribution. The last two follow
// YCSB (Gray et al. 1994) and take O(keys) time to construct.
class KeyChooser {
 public:
  KeyChooser(KeyOrder order, std::uint64_t keys, std::uint64_t seed)
      : order_(order), keys_(keys), random_(seed) {
    if (order == KeyOrder::kZipfian || order == KeyOrder::kLatest) {
      for (std::uint64_t rank = 1; rank <= keys; ++rank) {
        zeta_ += std::pow(static_cast<double>(rank), -kTheta);
      }
      eta_ = (1 - std::pow(2 / static_cast<double>(keys), 1 - kTheta)) / (1 - zeta2_ / zeta_);
    }
  }
  std::uint64_t Next() {
    if (order_ == KeyOrder::kUniform) {
      return random_.Below(keys_);
    }
    if (order_ == KeyOrder::kHot) {
      const std::uint64_t hot = std::max<std::uint64_t>(keys_ / 100, 1);
      return random_.Below(hot) * (keys_ / hot);
    }
    std::uint64_t rank = std::min(ZipfianRank(), keys_ - 1);
    return order_ == KeyOrder::kLatest ? rank : SplitMix64(rank) % keys_;
  }

 private:
  // Inverse transform sampling: exact for the first two ranks and approximate beyond.
  std::uint64_t ZipfianRank() {
    const double uniform = static_cast<double>(random_.Next() >> 11) * 0x1p-53;
    if (uniform * zeta_ < zeta2_) {
      return uniform * zeta_ < 1 ? 0 : 1;
    }
    const double fraction = std::pow(eta_ * uniform - eta_ + 1, 1 / (1 - kTheta));
    return static_cast<std::uint64_t>(static_cast<double>(keys_) * fraction);
  }

  static constexpr double kTheta = 0.99;
  const KeyOrder order_;
  const std::uint64_t keys_;
  Random random_;
  const double zeta2_ = 1 + std::pow(0.5, kTheta);  // The weight of the first two ranks.
  double zeta_ = 0;                                 // The weight of all ranks.
  double eta_ = 0;
};

// The keys accessed by thread `index` of `parts`.
struct KeyPlan {
  KeyOrder order = KeyOrder::kSequential;
  std::uint64_t entries = 1;
  std::uint64_t count = 1;  // Operations of this thread.
  unsigned index = 0;
  unsigned parts = 1;
  std::uint64_t seed = 0;
};

// Precomputes expensive orders so that they are not timed. Those repeat after `count` keys.
class KeySequence {
 public:
  explicit KeySequence(const KeyPlan& plan)
      : plan_(plan), chooser_(plan.order, plan.entries, plan.seed * 1000 + plan.index) {
    const std::uint64_t first = plan.entries * plan.index / plan.parts;
    if (plan.order == KeyOrder::kSequential) {
      next_ = first;
    } else if (plan.order == KeyOrder::kShuffled) {
      // Every thread computes the same permutation and keeps its own part.
      std::vector<std::uint32_t> all(plan.entries);
      std::iota(all.begin(), all.end(), 0);
      Random random(plan.seed);
      for (std::uint64_t i = plan.entries; i > 1; --i) {
        std::swap(all[i - 1], all[random.Below(i)]);
      }
      drawn_.assign(all.data() + first, all.data() + plan.entries * (plan.index + 1) / plan.parts);
    } else if (plan.order != KeyOrder::kUniform) {
      drawn_.resize(plan.count);
      std::ranges::generate(drawn_, [&] { return static_cast<std::uint32_t>(chooser_.Next()); });
    }
  }
  std::uint64_t Next() {
    if (plan_.order == KeyOrder::kUniform) {
      return chooser_.Next();
    }
    if (next_ == (drawn_.empty() ? plan_.entries : drawn_.size())) {
      next_ = 0;
    }
    return drawn_.empty() ? next_++ : drawn_[next_++];
  }

 private:
  const KeyPlan plan_;
  KeyChooser chooser_;
  std::uint64_t next_ = 0;
  std::vector<std::uint32_t> drawn_;
};

// Fills [begin, end) with `number` in zero-padded decimal, two digits per division.
inline void WriteDigits(std::uint64_t number, char* begin, char* end) {
  static constexpr auto kPairs = [] {
    std::array<char, 200> pairs{};
    for (std::size_t i = 0; i < 100; ++i) {
      pairs[2 * i] = static_cast<char>('0' + i / 10);
      pairs[2 * i + 1] = static_cast<char>('0' + i % 10);
    }
    return pairs;
  }();
  while (number > 0 && end - begin >= 2) {
    end -= 2;
    std::copy_n(kPairs.data() + 2 * (number % 100), 2, end);
    number /= 100;
  }
  if (end > begin && number > 0) {
    *--end = static_cast<char>('0' + number % 10);
  }
  std::fill(begin, end, '0');
}

struct EntryFormat {
  std::size_t key_bytes = 16;
  std::size_t value_bytes = 100;
  bool scattered = false;  // Keys are "user" plus 19 digits, ignoring key_bytes.
  bool hashed = false;     // Keys are binary hashes. key_bytes must be a multiple of 8.

  std::size_t bytes() const { return (scattered ? 23 : key_bytes) + value_bytes; }
};

// Returns bytes that compress to about 50%.
inline std::string HalfCompressibleBytes(std::size_t size) {
  std::string bytes(size, '\0');
  Random random(301);
  for (std::size_t i = 0; i < size; ++i) {
    bytes[i] = i % 100 < 50 ? static_cast<char>(random.Next()) : bytes[i - 50];
  }
  return bytes;
}

// Fills `bytes`, whose size must be a multiple of 8, with a hash of `seed`.
inline void FillWithHash(std::uint64_t seed, std::string& bytes) {
  for (std::size_t i = 0; i < bytes.size(); i += 8) {
    const std::uint64_t word = SplitMix64(seed);
    std::memcpy(bytes.data() + i, &word, 8);
  }
}

// Values are slices of a pool that is shared between copies. A key is valid until the next one is
// made.
class EntryMaker {
 public:
  // Values overlap at random in a small pool, and compress to about 50%.
  explicit EntryMaker(const EntryFormat& format)
      : EntryMaker(format,
                   HalfCompressibleBytes((std::size_t{1} << kPoolBits) + format.value_bytes)) {
    slices_ = 0;
  }
  // Values are the consecutive slices of `pool`, and repeat only after the last one.
  EntryMaker(const EntryFormat& format, std::string pool)
      : format_(format),
        key_(format.scattered ? "user" : ""),
        slices_(pool.size() / std::max<std::size_t>(format.value_bytes, 1)),
        pool_(std::make_shared<const std::string>(std::move(pool))) {
    key_.resize(format.bytes() - format.value_bytes);
  }
  std::string_view Key(std::uint64_t number) {
    if (format_.hashed) {
      FillWithHash(number, key_);
      return key_;
    }
    WriteDigits(format_.scattered ? SplitMix64(number) : number,
                key_.data() + (format_.scattered ? 4 : 0), key_.data() + key_.size());
    return key_;
  }
  // Returns a key that is never written and sorts near Key(number).
  std::string_view MissingKey(std::uint64_t number) {
    Key(number);
    key_.back() = '.';
    return key_;
  }
  std::string_view Value(std::uint64_t i) const {
    const std::uint64_t offset = slices_ > 0 ? i % slices_ * format_.value_bytes
                                             : i * 0x9E3779B97F4A7C15 >> (64 - kPoolBits);
    return {pool_->data() + offset, format_.value_bytes};
  }
  std::size_t bytes() const { return format_.bytes(); }

 private:
  static constexpr unsigned kPoolBits = 20;
  EntryFormat format_;
  std::string key_;
  std::size_t slices_;  // 0 if the values overlap.
  std::shared_ptr<const std::string> pool_;
};

}  // namespace firn::bench
