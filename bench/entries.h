// SPDX-License-Identifier: Apache-2.0
//
// The bytes of keys and values, the same for all engines. An entry has a number; its key is that
// number in decimal with leading zeros, or, scattered, a hash of it, so that keys made in order lie
// anywhere, as YCSB has them. Values are cut from a pool in which half of every hundred bytes
// repeats the other half, so they compress to about a half.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"

namespace firn::bench {

// --- Entries.

struct EntryForm {
  std::size_t key_bytes = 16;
  std::size_t value_bytes = 100;
  bool scattered = false;  // Keys are "user" and 19 digits whatever key_bytes says.

  std::size_t bytes() const { return (scattered ? 23 : key_bytes) + value_bytes; }
};

// For one thread. The views hold until the next call of the same function.
class EntryMaker {
 public:
  explicit EntryMaker(const EntryForm& form);

  std::string_view Key(std::uint64_t number);
  // One that is never put, next to the key of that number.
  std::string_view MissingKey(std::uint64_t number);
  // Of the i-th write.
  std::string_view Value(std::uint64_t i) const;

 private:
  void Digits(std::uint64_t number);

  const EntryForm form_;
  std::string key_;
  std::string missing_;
  std::shared_ptr<const std::string> pool_;
};

// --- Key sequence.
//
// In which order entries are asked for. The same seed gives the same order. What is dear to draw is
// drawn before the clock starts.

enum class KeyOrder : std::uint8_t {
  kInOrder,
  kShuffled,  // Each once.
  kUniform,
  kHot,      // Uniform over one key in a hundred.
  kZipfian,  // 0.99, popular keys anywhere.
  kLatest,   // Zipfian, counted back from the newest.
};

// What the part `index` of `parts` threads asks for.
struct KeyPlan {
  KeyOrder order = KeyOrder::kInOrder;
  std::uint64_t entries = 1;
  std::uint64_t count = 1;  // Operations of this thread.
  unsigned index = 0;
  unsigned parts = 1;
  std::uint64_t seed = 0;
};

// For one thread.
class KeySequence {
 public:
  explicit KeySequence(const KeyPlan& plan);

  // In [0, entries); with kLatest how far back from the newest. After `count` numbers it begins
  // anew.
  std::uint64_t Next() {
    if (order_ == KeyOrder::kUniform) {
      return random_.Below(entries_);
    }
    if (order_ == KeyOrder::kInOrder) {
      return next_ < entries_ ? next_++ : (next_ = 0)++;
    }
    if (next_ == drawn_.size()) {
      next_ = 0;
    }
    return drawn_[next_++];
  }

 private:
  void Shuffle(const KeyPlan& plan);
  void Draw(const KeyPlan& plan);

  const KeyOrder order_;
  const std::uint64_t entries_;
  Random random_;
  std::uint64_t next_ = 0;
  std::vector<std::uint32_t> drawn_;
};

}  // namespace firn::bench
